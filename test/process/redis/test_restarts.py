"""What unmodified applications see while servers restart or crash.

The nightly tests use default timers, and write their counts to $RESTART_RESULTS if it names a directory.
`make restart-table` publishes those in docs/failures.md. RESTARTS changes the number of faults."""
import contextlib
import itertools
import json
import math
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from access_paths import Haproxy, Learner, Name, Sentinel
from applications import all_libraries, common_libraries
from cluster import CALM, PATIENCE, Case, wait_until

FAULTS = int(os.environ.get("RESTARTS", 20))
# Seconds between ticks. The load is high only while a server stops.
BUSY, RELAXED = 0.02, 0.2
DOWNTIMES = 2, 0  # seconds, in turn
CLIENTS = "redis-py", "ioredis", "node-redis", "go-redis"
RECOVERY = 1.5 * PATIENCE  # BullMQ needs up to a minute to notice a stalled job


class Trial(Case):
    def send_load(self):
        for number in itertools.count():
            if self.interval is None:
                return
            for library in self.libraries:
                library.tick(number)
            time.sleep(self.interval or 0)

    def wait_for(self, what, condition, seconds=None):
        def holds():
            for library in self.libraries:
                library.supervise()
            return all(map(condition, self.libraries))
        wait_until(what, holds, seconds)

    def wait_for_progress(self):
        before = {library: library.progress() for library in self.libraries}
        try:
            self.wait_for("every library makes progress", lambda each: each.progress() > before[each], RECOVERY)
        except AssertionError:
            for library in self.libraries:
                if library.progress() == before[library]:
                    print(f"---- {library.label}\n{library.log.read_text()[-3000:]}", set(library.results.values()))
            raise

    def interrupt(self, access, step, number):
        victim = access.choose_victim(step)
        access.control("ok-to-stop", victim.number)
        self.interval = BUSY
        time.sleep(0.3)
        self.assertEqual(victim.end(number), 0 if number == signal.SIGTERM else -number)
        self.interval = RELAXED
        time.sleep(DOWNTIMES[step % len(DOWNTIMES)])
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
                for step in range(faults):
                    self.interrupt(access, step, number)
            finally:
                self.interval = None
            load.result()
        with contextlib.suppress(AssertionError):  # the accounts show what is missing
            self.wait_for("all operations finish", lambda each: each.has_finished(), RECOVERY)
        store = access.members.wait_for_leader().client()
        accounts = {library.label: library.account(store) for library in libraries}
        print(*accounts.items(), sep="\n")
        if directory := os.environ.get("RESTART_RESULTS"):
            Path(directory, self._testMethodName + ".json").write_text(json.dumps(
                {"faults": faults, "terms": store.info("raft")["raft_current_term"], "cores": os.cpu_count(),
                 "load": round(os.getloadavg()[1]), "libraries": accounts}))
            for log in Path(self.directory).rglob("*.log"):
                Path(directory, f"{self._testMethodName}-{log.name}").write_bytes(log.read_bytes())
        return accounts

    def expect_none(self, accounts, kinds, among=("",)):
        found = {(label, kind): account[kind] for label, account in accounts.items() for kind in kinds.split()
                 if label.startswith(among) and account[kind]}
        self.assertEqual(found, {})


@pytest.mark.extended
class Short(Trial):
    def test_rolling_restart_behind_haproxy(self):
        patient = "leader-wait 30s\nforward-timeout 30s\nstop-grace 4s\nstop-timeout 1m\n"  # for a busy host
        access = Haproxy(self, CALM + patient, {"fall 4": "fall 40"})
        accounts = self.measure(access, common_libraries(), signal.SIGTERM, 3)
        self.expect_none(accounts, "refusals unanswered duplicates lost exits")
        self.expect_none(accounts, "errors", among=("ioredis", "BullMQ"))


@pytest.mark.nightly
class Long(Trial):
    def restart(self, access, resenders=("redis-py",)):
        """Celery records a job after it has popped it, and drops the job if that command meets a close. If the
        command that removes the record meets one, Celery runs the job and also requeues it."""
        accounts = self.measure(access, all_libraries(), signal.SIGTERM, FAULTS)
        self.expect_none(accounts, "refusals unanswered written_twice exits")
        self.expect_none(accounts, "errors", among=("ioredis", "BullMQ", "Celery", "Sidekiq", *resenders))
        for label, account in accounts.items():
            self.assertLessEqual(account["lost"], math.ceil(FAULTS / 20) if label.startswith("Celery") else 0, label)

    def test_restart_haproxy(self):
        self.restart(Haproxy(self, ""))

    def test_restart_sentinel(self):
        self.restart(Sentinel(self, ""), resenders=("node-redis",))

    def test_restart_name(self):
        self.restart(Name(self, ""))

    def test_crash_haproxy(self):
        """Libraries may repeat writes, and workers may lose jobs. The cluster loses nothing."""
        accounts = self.measure(Haproxy(self, ""), all_libraries(), signal.SIGKILL, FAULTS)
        self.expect_none(accounts, "lost", among=(*CLIENTS, "BullMQ"))

    def test_crash_learner(self):
        accounts = self.measure(Learner(self, ""), all_libraries(), signal.SIGKILL, FAULTS)
        self.expect_none(accounts, "errors refusals unanswered duplicates lost exits")
