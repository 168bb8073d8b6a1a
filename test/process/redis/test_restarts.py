"""What unmodified applications see while servers restart or crash.

The nightly tests use default timers, and write their counts to $RESTART_RESULTS if it names a directory.
`make restart-table` publishes those in docs/failures.md. RESTARTS changes the number of faults. A test starts no
further fault after RESTART_SECONDS."""
import itertools
import json
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from access_paths import Haproxy, Learner, Name, Sentinel
from applications import all_libraries, common_libraries
from cluster import CALM, PATIENCE, SLOW, Case

FAULTS = int(os.environ.get("RESTARTS", 20))
SECONDS = float(os.environ.get("RESTART_SECONDS", "inf"))
RESULTS = os.environ.get("RESTART_RESULTS") and os.path.abspath(os.environ["RESTART_RESULTS"])
# Seconds between ticks. The load is high only while a server stops.
BUSY, RELAXED = 0.02, 0.2
DOWNTIMES = 2, 0  # seconds, in turn
RECOVERY = 1.5 * PATIENCE  # BullMQ needs up to a minute to notice a stalled job
STRAGGLERS = 3 * SLOW  # seconds without a finished job, after which no other is expected


class Trial(Case):
    def setUp(self):
        super().setUp()
        self.deadline, self.faults = time.monotonic() + SECONDS, 0

    def send_load(self):
        for number in itertools.count():
            if self.interval is None:
                return
            for library in self.libraries:
                library.tick(number)
            time.sleep(self.interval or 0)

    def wait_for(self, condition):
        """Returns the libraries for which the condition does not come true."""
        def late():
            for library in self.libraries:
                library.supervise()
            return [library for library in self.libraries if not (library.has_stopped or condition(library))]
        deadline = time.monotonic() + RECOVERY
        while late() and time.monotonic() < deadline:
            time.sleep(0.05)
        return late()

    def wait_for_progress(self):
        before = {library: library.progress() for library in self.libraries}
        for library in self.wait_for(lambda each: each.progress() > before[each]):
            library.has_stopped = True
            print(f"---- {library.label}\n{library.log.read_text()[-3000:]}", set(library.results.values()))

    def interrupt(self, access, number):
        victim = access.choose_victim(self.faults)
        access.control("ok-to-stop", victim.number)
        self.interval = BUSY
        time.sleep(0.3)
        status = victim.end(number)
        self.interval = RELAXED
        time.sleep(DOWNTIMES[self.faults % len(DOWNTIMES)])
        self.faults += 1
        self.assertEqual(status, 0 if number == signal.SIGTERM else -number)
        access.start_again(victim)
        self.wait_for_progress()

    def measure(self, access, libraries, number, faults):
        """Ends a server with the signal `number`, `faults` times. Returns the account of each library."""
        self.libraries, self.interval = libraries, RELAXED
        for library in libraries:
            library.start(self, access)
        with ThreadPoolExecutor(1) as pool:
            load = pool.submit(self.send_load)
            try:
                self.wait_for_progress()
                self.assertEqual([library.label for library in libraries if library.has_stopped], [], "do not start")
                self.interrupt(access, number)
                while self.faults < faults and time.monotonic() < self.deadline:
                    self.interrupt(access, number)
            finally:
                self.interval = None
                load.result()
                accounts = self.report(access) if self.faults else None
        self.expect_none(accounts, "stopped")
        return accounts

    def report(self, access):
        load = os.getloadavg()[0]
        self.wait_for(lambda each: each.has_finished())  # the accounts show what is missing
        before = None
        while (progress := [library.progress() for library in self.libraries]) != before:
            before = progress
            time.sleep(STRAGGLERS)
        store = access.members.wait_for_leader().client()
        accounts = {library.label: library.account(store) for library in self.libraries}
        print(*accounts.items(), sep="\n")
        if RESULTS:
            Path(RESULTS, self._testMethodName + ".json").write_text(json.dumps(
                {"faults": self.faults, "terms": store.info("raft")["raft_current_term"], "cores": os.cpu_count(),
                 "load": round(load), "libraries": accounts}))
            for log in Path(self.directory).rglob("*.log"):
                Path(RESULTS, f"{self._testMethodName}-{log.name}").write_bytes(log.read_bytes())
        return accounts

    def expect_none(self, accounts, kinds, among=("",), but=()):
        """`among` and `but` hold parts of labels."""
        labels = [label for label in accounts
                  if any(part in label for part in among) and not any(part in label for part in but)]
        found = {(label, kind): count for label in labels for kind in kinds.split()
                 if (count := accounts[label].get(kind))}
        self.assertEqual(found, {})


@pytest.mark.extended
class Short(Trial):
    def test_rolling_restart_behind_haproxy(self):
        patient = "leader-wait 30s\nforward-timeout 30s\nstop-grace 4s\nstop-timeout 1m\n"  # for a busy host
        access = Haproxy(self, CALM + patient, round_trip_ms=20)
        access.environment["REDIS_TIMEOUT"] = str(PATIENCE)  # go-redis resends after its timeout of 3 s
        accounts = self.measure(access, common_libraries(), signal.SIGTERM, 3)
        self.expect_none(accounts, "refusals unanswered duplicates lost lost_updates")
        self.expect_none(accounts, "exits", but=["Pub/sub in redis-py"])  # Debian's version does not retry
        self.expect_none(accounts, "errors", among=("ioredis", "BullMQ"))


@pytest.mark.nightly
class Long(Trial):
    def restart(self, access):
        """Celery's duplicates do not count as written twice: it requeues a job that it has begun if one of its
        connections closes. In Sentinel mode, redis-py does not retry.
        Sidekiq's library does not resend a pipeline after its first reply. With TLS it also leaves Nagle's algorithm
        on, so its pipelines pause for a round trip and a delayed acknowledgement, and can be cut there."""
        accounts = self.measure(access, all_libraries(), signal.SIGTERM, FAULTS)
        uses_sentinel = access.mode == "sentinel"
        resenders = ["ioredis", "BullMQ", "Celery", *(["node-redis"] if uses_sentinel else ["redis-py", "RQ"])]
        self.expect_none(accounts, "refusals unanswered lost lost_updates written_twice")
        self.expect_none(accounts, "exits", but=["Pub/sub in redis-py"] * uses_sentinel)
        self.expect_none(accounts, "errors", among=resenders + ["Sidekiq"] * (not access.members.tls))

    def test_crash_haproxy(self):
        """Libraries may repeat writes, and workers may lose jobs. The cluster loses nothing."""
        accounts = self.measure(Haproxy(self), all_libraries(), signal.SIGKILL, FAULTS)
        self.expect_none(accounts, "lost", but=("Celery", "RQ", "Sidekiq"))

    def test_crash_learner(self):
        accounts = self.measure(Learner(self), all_libraries(), signal.SIGKILL, FAULTS)
        self.expect_none(accounts, "errors refusals unanswered duplicates lost lost_updates exits")

    def test_restart_haproxy_plain(self):
        self.restart(Haproxy(self, tls=False))

    def test_restart_haproxy_near(self):
        self.restart(Haproxy(self))

    def test_restart_haproxy_far(self):
        self.restart(Haproxy(self, round_trip_ms=20))

    def test_restart_sentinel_near(self):
        self.restart(Sentinel(self))

    def test_restart_sentinel_far(self):
        self.restart(Sentinel(self, round_trip_ms=20))

    def test_restart_name(self):
        self.restart(Name(self))
