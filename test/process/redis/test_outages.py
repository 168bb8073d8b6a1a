"""Expiry dates and ttl-counts-outages. The servers restart with their clocks a night ahead."""
import os
import signal
import subprocess
import time

import cluster
import pytest
from backup_dates import set_date
from cluster import CALM, PATIENCE, RAFTCTL, SLOW, Case, run, wait_until
from fixtures import fixture_cluster, fixture_file
from wire import Wire

pytestmark = pytest.mark.extended
PAUSES = "ttl-counts-outages no\n"
PATIENT = "leader-wait 30s\nforward-timeout 30s\n"
HOUR = 3600


class Restarts(Case):
    def start(self, count, settings):
        self.group = self.cluster(count, CALM + PATIENT + settings).start()
        return Wire(self, self.group[1])

    def restart(self, hours, *options, waiting=None, delay_ms=0):
        """`waiting` is a command that each server gets before the election, on a connection in self.waiters."""
        for server in self.group.running():
            server.kill()
        for server in self.group.servers:
            server.start("--allow-faults", "--election-timeout", "50s..60s", *options)
        self.waiters = []
        for server in self.group.servers:
            wait_until("the server listens", server.info, 10 * PATIENCE)  # it may replay a million keys
            delays = [f" {other.number} delay={delay_ms}ms" for other in self.group.others(server) if delay_ms]
            self.assertEqual(Wire(self, server)("CONFIG", "SET", "fault", f"clock-jump={hours}h" + "".join(delays)),
                             "+OK")
            if waiting:
                self.waiters.append(Wire(self, server))
                self.waiters[-1].send(waiting)
        timers = f"election-timeout {6 * delay_ms}ms..{12 * delay_ms}ms" if delay_ms else CALM
        for server in self.group.servers:
            self.assertEqual(Wire(self, server)("CONFIG SET " + timers), "+OK")
        return Wire(self, self.group[1])

    def store(self, wire, count, date):
        for first in range(0, count, 20000):
            self.assertIsNone(wire("EVAL", "for i = ARGV[1], ARGV[2] do redis.call('set', i, 1, 'exat', ARGV[3]) end",
                                   0, first + 1, min(count, first + 20000), date))


class Dates(Restarts):
    def test_the_first_command_finds_no_overdue_key_or_field(self):
        wire = self.start(3, PAUSES)
        self.assertEqual(wire("SET lock 1 EX 600"), "+OK")
        firsts = "GET code", "GETDEL code", "HGET codes a", ("EVAL", "return redis.call('hget', 'codes', 'a')", 0)
        for hours, first in enumerate(firsts, 1):
            date = int(time.time()) + hours * HOUR - 60
            self.store(wire, 5000, date - 1)
            self.assertEqual(wire.pipeline(f"SET code 1 EXAT {date}", f"HSETEX codes EXAT {date} FIELDS 1 a 1"),
                             ["+OK", 1])
            wire = self.restart(hours, waiting=first)
            self.assertEqual([waiter.read() for waiter in self.waiters], [None] * 3)
            self.assertEqual(wire("KEYS [^c]*"), ["lock"])
            wait_until("the overdue keys are deleted", lambda: wire("DBSIZE") == 1)
        self.group.wait_until_equal()

    def test_a_sole_voter_that_was_paused_serves_no_overdue_key(self):
        wire = self.start(1, "")
        writer = Wire(self, self.group[1])
        date_ms = int((time.time() + 2.5) * 1000)
        self.assertEqual([writer(f"SET {key} 1 PXAT {date_ms}") for key in "ab"], ["+OK"] * 2)
        self.group[1].signal(signal.SIGSTOP)
        time.sleep(3)
        wire.send("GET a")
        writer.send("GETDEL b")
        self.group[1].signal(signal.SIGCONT)
        self.assertEqual([wire.read(), writer.read()], [None, None])

    def test_a_sole_voter_that_was_paused_serves_no_key_whose_ttl_has_run_out(self):
        wire = self.start(1, "")
        self.assertEqual(wire("SET a 1 PX 2500"), "+OK")
        self.group[1].signal(signal.SIGSTOP)
        time.sleep(3)
        wire.send("GET a")
        self.group[1].signal(signal.SIGCONT)
        self.assertIsNone(wire.read())

    @pytest.mark.nightly
    def test_a_million_overdue_keys_delay_no_command(self):
        wire = self.start(3, "")
        self.store(wire, 10 ** 6, int(time.time()) + HOUR)
        ttl_ms = int(5000 * SLOW)
        session = wire(f"RAFT.SESSION OPEN TTL {ttl_ms}")
        self.assertEqual(wire(f"SET lock 1 SESSION {session}"), "+OK")
        # The deletions, with a delayed round trip for each burst of ticks, take longer than the TTL.
        self.restart(8, "--forward-timeout", "600s", waiting=f"RAFT.SESSION KEEPALIVE {session}",
                     delay_ms=ttl_ms // 10)
        self.waiters[0].socket.settimeout(600)
        self.assertEqual([waiter.read() for waiter in self.waiters], ["+OK"] * 3)
        left, last, lock = self.waiters[0].pipeline("DBSIZE", "GET 999999", "GET lock")
        self.assertEqual([last, lock], [None, "1"])
        self.assertGreater(left, 500000, "the commands have waited for the deletions")


class MassExpiry(Restarts):
    KEYS = 100000

    def start_at_level_11(self):
        """Only below level 12 do commands wait until the overdue keys are deleted."""
        group = fixture_cluster(self.cluster(), 11, scripts=False)
        subprocess.run(["tar", "--no-same-owner", "-xf", fixture_file(11, False, "")], cwd=group.directory, check=True)
        with open(group.config, "a") as config:
            config.write(PATIENT + "hold-feature-level yes\n")
        for server in group.servers:
            server.start("--allow-faults")
        group.wait_until_joined()
        self.assertEqual(Wire(self, group.wait_for_leader()).pipeline("FLUSHALL", "RAFT.MAXMEMORY auto"), ["+OK"] * 2)
        return group

    def prepare(self, holds=False):
        """Stores keys that expire in an hour, on one server of each design. Elections do not happen by themselves."""
        self.addCleanup(setattr, cluster, "DESIGN", cluster.DESIGN)
        cluster.DESIGN = "mixed"
        self.group = self.start_at_level_11() if holds else self.cluster(3, CALM + PATIENT).start("--allow-faults")
        self.leader = self.group.wait_for_leader()
        self.wires = {server: Wire(self, server) for server in (*self.group.followers(), self.leader)}
        for wire in self.wires.values():
            self.assertEqual(wire.pipeline("CONFIG SET election-timeout 60s..60s", "DBSIZE"), ["+OK", 0])
        self.date = int(time.time()) + HOUR
        self.store(self.wires[self.leader], self.KEYS, self.date)

    def fault(self, server, own, links):
        words = own + "".join(f" {other.number} {links}" for other in self.group.others(server))
        self.assertEqual(self.wires[server]("CONFIG", "SET", "fault", words), "+OK")

    def test_a_transfer_holds_no_command(self):
        self.prepare()
        jump = f"clock-jump={self.date - int(time.time()) - 4}s"
        for server in self.wires:
            self.fault(server, jump, "delay=100ms")
        wait_until("keys expire", lambda: self.wires[self.leader]("DBSIZE") < self.KEYS)
        for server, wire in self.wires.items():
            self.assertEqual(self.wires[self.group.wait_for_leader()]("RAFT.TRANSFER", server.number), server.number)
            self.assertGreater(wire("DBSIZE"), 0, "the command has waited for the expiry")

    @pytest.mark.nightly  # test_compat.py uses the ports of this fixture
    def test_a_long_hold_is_reported_and_passes_no_pop(self):
        self.prepare(holds=True)
        followers, ask = self.group.others(self.leader), self.wires[self.leader]
        self.assertEqual(ask("RPUSH jobs a"), 1)
        for follower in followers:
            self.fault(follower, "clock-jump=2h", "delay=2s")
        wait_until("keys expire", lambda: ask("DBSIZE") < self.KEYS)
        self.fault(self.leader, "clock-jump=2h", "delay=1ms")  # to the leader, this looks like a pause
        wait_until("it holds commands", lambda: self.leader.info()["raft_expiry_hold_ms"] > 0)
        for follower in followers:
            self.fault(follower, "clock-jump=2h", "delay=20s")
        wait_until("it is logged", lambda: "event=expiry_hold" in self.leader.log())
        self.assertRegex(ask("RAFT.HEALTH"), "(?s)ready:1.*expiry:warn commands have been held")
        self.assertIn("while overdue keys expire", run(RAFTCTL, "--config", self.group.config, "why")[1])
        for wire in ask, self.wires[followers[0]]:
            self.assertEqual(wire("CONFIG SET forward-timeout 300ms"), "+OK")
            self.assertRegex(wire("BRPOP jobs 1"), "^-BUSY the leader is expiring overdue keys")
            self.assertRegex(wire("SET key 1"), "^-(BUSY|TIMEOUT) .*the leader is expiring overdue keys")
        for follower in followers:
            follower.kill()
            follower.start("--allow-faults")
            wait_until("it listens", follower.info)
            self.wires[follower] = Wire(self, follower)
            self.fault(follower, "clock-jump=2h", "delay=1ms")
        wait_until("the hold ends", lambda: "commands are no longer held" in self.leader.log())
        self.assertEqual(self.leader.client().llen("jobs"), 1)


class Outages(Restarts):
    def test_the_first_command_finds_no_overdue_key_and_sessions_survive(self):
        wire = self.start(3, "")
        session = wire("RAFT.SESSION OPEN TTL 600000")
        wire.pipeline(f"SET lock 1 SESSION {session}", f"SET day 1 EX {24 * HOUR}",
                      f"HSETEX hash EX {24 * HOUR} FIELDS 1 day 1")
        for hours, first in (8, "GET code"), (16, "GETDEL code"):
            wire("EVAL", "for i = 1, 20000 do redis.call('set', i, 1, 'ex', 500) end", 0)
            self.assertEqual(wire("HSETEX codes EX 600 FIELDS 1 a 1"), 1)
            self.assertEqual(wire.pipeline("SET code 1 EX 600", "SAVE"), ["+OK", "+OK"])
            wire = self.restart(hours)
            self.assertEqual(wire.pipeline(first, "HGET codes a", "GET lock"), [None, None, "1"])
            wait_until("the overdue keys are deleted", lambda: wire("DBSIZE") == 3)
            self.assertAlmostEqual(wire("TTL day"), (24 - hours) * HOUR, delta=300)
            self.assertAlmostEqual(wire("HTTL hash FIELDS 1 day")[0], (24 - hours) * HOUR, delta=300)
            self.assertAlmostEqual(wire("TTL lock"), 450, delta=150)
        self.group.wait_until_equal()

    def test_an_outage_that_was_not_counted_is_not_counted_later(self):
        self.start(1, "")("SET old 1 EX 600")
        wire = self.restart(8, "--ttl-counts-outages", "no")
        self.assertEqual(wire.pipeline("GET old", "SET new 1 EX 600"), ["1", "+OK"])
        self.assertEqual(self.restart(8)("MGET old new"), ["1", "1"])
        self.assertEqual(self.restart(9)("MGET old new"), [None, None])

    def test_the_age_of_a_backup_counts_once(self):
        self.start(1, "")(f"SET day 1 EX {24 * HOUR}")
        path = os.path.join(self.directory, "backup")
        self.assertEqual(run(RAFTCTL, "--config", self.group.config, "backup", path)[0], 0)
        set_date(path, time.time() - 2 * HOUR)
        # By default the anchor counts the rest of the 8 hours. An explicit age is the whole age.
        for name, options, hours in ("default", (), 8), ("explicit", ("--subtract-age", "5h"), 5):
            self.group = self.cluster(1, "leader-wait 30s\n", name=name)
            self.assertEqual(run(*self.group[1].words("--restore", path, *options))[0], 0)
            self.assertAlmostEqual(self.restart(8)("TTL day"), (24 - hours) * HOUR, delta=300)

    def test_a_restore_warns_if_the_age_is_unknown(self):
        self.start(1, PAUSES)("SET code 1 EX 600")
        path = os.path.join(self.directory, "backup")
        self.assertEqual(run(RAFTCTL, "--config", self.group.config, "backup", path)[0], 0)
        for name, date, *options in ("dated", time.time()), ("aged", 0, "--subtract-age", "0s"), ("undated", 0):
            set_date(path, date)
            status, output = run(*self.cluster(1, name=name)[1].words("--restore", path, *options))
            self.assertEqual((status, "resume where they were" in output), (0, name == "undated"), output)
