"""What unmodified applications see while servers restart or crash.

The nightly tests use default timers, and write their counts to $RESTART_RESULTS if it names a directory.
`make restart-table` publishes those of the class Table in docs/failures.md. RESTARTS changes the number of faults."""
import itertools
import json
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from access_paths import Gateway, Haproxy, Learner, Name, OneRedis, Sentinel
from applications import all_libraries, common_libraries
from cluster import CALM, PATIENCE, SLOW, Case

FAULTS = int(os.environ.get("RESTARTS", 12))
RESULTS = os.environ.get("RESTART_RESULTS") and os.path.abspath(os.environ["RESTART_RESULTS"])
# Seconds between ticks. The load is high only while a server stops, and for AFTERMATH seconds after its signal.
BUSY, RELAXED, AFTERMATH = 0.02, 0.2, 1
RECOVERY = 1.5 * PATIENCE  # BullMQ needs up to a minute to notice a stalled job
STRAGGLERS = 3 * SLOW  # seconds without a finished job, after which no other is expected


class Trial(Case):
    def setUp(self):
        super().setUp()
        self.faults, self.busy_until = 0, 0

    def send_load(self):
        for number in itertools.count():
            if self.interval is None:
                return
            for library in self.libraries:
                library.tick(number)
            time.sleep(BUSY if time.monotonic() < self.busy_until else self.interval or 0)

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

    def interrupt(self, access, fault):
        victim = access.choose_victim(self.faults)
        access.wait_until_expendable(victim)
        self.interval = BUSY
        time.sleep(0.3)
        fault(access, victim)
        self.faults += 1
        self.wait_for_progress()

    def end(self, access, victim, number):
        self.busy_until = time.monotonic() + AFTERMATH
        self.assertEqual(victim.end(number), 0 if number == signal.SIGTERM else -number)
        self.interval = RELAXED
        time.sleep(access.downtimes[self.faults % len(access.downtimes)])
        access.start_again(victim)
        time.sleep(max(self.busy_until - time.monotonic(), 0))

    def stop(self, access, victim):
        self.end(access, victim, signal.SIGTERM)

    def kill(self, access, victim):
        self.end(access, victim, signal.SIGKILL)

    def sustain(self):
        """The applications must advance while the fault lasts."""
        self.interval = RELAXED
        time.sleep(2)
        self.wait_for_progress()

    def freeze(self, access, victim):
        victim.signal(signal.SIGSTOP)
        self.sustain()
        victim.signal(signal.SIGCONT)

    def cut_from_peers(self, access, victim):
        access.control("fault", "isolate", victim.number)
        self.sustain()
        access.control("fault", "heal")

    def cut_from_all(self, access, victim):
        access.set_cut(victim.number, True)
        self.cut_from_peers(access, victim)
        access.set_cut(victim.number, False)

    def kill_all(self, access, _):
        access.members.end_all()
        self.interval = RELAXED
        for server in access.members.servers:
            server.start()
        access.members.wait_until_joined()

    def measure(self, access, libraries, cycle, faults):
        """Injects the methods in `cycle` in turn, `faults` in all. Returns the account of each library."""
        self.libraries, self.interval, self.planned_faults = libraries, RELAXED, faults
        for library in libraries:
            library.start(self, access)
        with ThreadPoolExecutor(1) as pool:
            load = pool.submit(self.send_load)
            try:
                self.wait_for_progress()
                self.assertEqual([library.label for library in libraries if library.has_stopped], [], "do not start")
                while self.faults < faults:
                    self.interrupt(access, cycle[self.faults % len(cycle)])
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
        store = access.client()
        accounts = {library.label: library.account(store) for library in self.libraries}
        print(*accounts.items(), sep="\n")
        if RESULTS:
            Path(RESULTS, self._testMethodName + ".json").write_text(json.dumps(
                {"faults": self.faults, "cores": os.cpu_count(), "load": round(load), "libraries": accounts}))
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
        accounts = self.measure(access, common_libraries(), [self.stop], 3)
        self.expect_none(accounts, "refusals unanswered duplicates lost lost_updates")
        self.expect_none(accounts, "exits", but=["Pub/sub in redis-py"])  # Debian's version does not retry
        self.expect_none(accounts, "errors", among=("ioredis", "BullMQ"))


@pytest.mark.nightly
class AllLibraries(Trial):
    def restart(self, access):
        """Celery's duplicates do not count as written twice: it requeues a job that it has begun if one of its
        connections closes. In Sentinel mode, redis-py does not retry, so a close can end its subscriber or RQ's worker.
        Sidekiq's library does not resend a pipeline after its first reply. With TLS it also leaves Nagle's algorithm
        on, so its pipelines pause for a round trip and a delayed acknowledgement, and can be cut there."""
        accounts = self.measure(access, all_libraries(), [self.stop], FAULTS)
        uses_sentinel = access.mode == "sentinel"
        resenders = ["ioredis", "BullMQ", "Celery", *(["node-redis"] if uses_sentinel else ["redis-py", "RQ"])]
        self.expect_none(accounts, "refusals unanswered lost lost_updates written_twice")
        self.expect_none(accounts, "exits", but=["Pub/sub in redis-py", "RQ"] * uses_sentinel)
        self.expect_none(accounts, "errors", among=resenders + ["Sidekiq"] * (not access.members.tls))

    def allow_harm(self, access, fault):
        """Libraries may repeat writes, and workers may lose jobs. The servers lose nothing."""
        accounts = self.measure(access, all_libraries(), [fault], FAULTS)
        self.expect_none(accounts, "lost", but=("Celery", "RQ", "Sidekiq"))

    def check_gateway(self, cycle, faults=FAULTS, tls=True):
        """go-redis and Sidekiq resend after their own timeouts of 3 and 5 s, and Sidekiq's pool waits for only 1 s.
        Only a run of single faults for the table keeps those limits."""
        access = Gateway(self, tls=tls)
        if not RESULTS or self.kill_all in cycle:
            access.environment["REDIS_TIMEOUT"] = str(PATIENCE)
        accounts = self.measure(access, all_libraries(), cycle, faults)
        print(access.gateway.log_text())
        self.expect_none(accounts, "errors refusals unanswered duplicates lost lost_updates exits missed")
        with access.host.inside():
            self.assertEqual(access.gateway.dropped(), {})
            self.assertGreaterEqual(access.gateway.moves(), self.faults // 2)


class Table(AllLibraries):
    """Every test uses TLS. Its applications are near the servers at first, and 20 ms away for the second half."""

    def interrupt(self, access, fault):
        access.set_round_trip(0 if self.faults < self.planned_faults / 2 else 20)
        super().interrupt(access, fault)

    def test_restart_gateway(self):
        self.check_gateway([self.stop])

    def test_restart_haproxy(self):
        self.restart(Haproxy(self))

    def test_restart_sentinel(self):
        self.restart(Sentinel(self))

    def test_restart_redis(self):
        self.allow_harm(OneRedis(self), self.stop)

    def test_crash_gateway(self):
        self.check_gateway([self.kill])

    def test_crash_haproxy(self):
        self.allow_harm(Haproxy(self), self.kill)

    def test_crash_sentinel(self):
        self.allow_harm(Sentinel(self), self.kill)

    def test_crash_redis(self):
        self.allow_harm(OneRedis(self), self.kill)

    def test_silence_gateway(self):
        """Each fault hits a leader in one of the two cycles."""
        self.check_gateway([self.freeze, self.cut_from_peers, self.cut_from_all], 6)

    def test_outage_gateway(self):
        self.check_gateway([self.kill_all], 2)


class Long(AllLibraries):
    def test_crash_learner(self):
        """On a busy host, a failover can outlast the libraries' own timeouts, such as the 1 s of Sidekiq's pool."""
        access = Learner(self, "leader-wait 30s\nforward-timeout 30s\n")
        access.environment["REDIS_TIMEOUT"] = str(PATIENCE)
        accounts = self.measure(access, all_libraries(), [self.kill], FAULTS)
        self.expect_none(accounts, "errors refusals unanswered duplicates lost lost_updates exits")

    def test_restart_haproxy_plain(self):
        self.restart(Haproxy(self, tls=False))

    def test_restart_name(self):
        self.restart(Name(self))

    def test_gateway_plain(self):
        """The number of faults in the cycle is odd, so each hits the leader in every other cycle."""
        cycle = [self.kill, self.stop, self.freeze, self.kill, self.cut_from_peers, self.stop, self.cut_from_all]
        self.check_gateway(cycle, 2 * len(cycle), tls=False)

    def test_outage_gateway_plain(self):
        self.check_gateway([self.kill_all], 2, tls=False)
