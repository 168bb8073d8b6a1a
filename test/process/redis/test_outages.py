"""ttl-counts-outages. The servers restart with their clocks a night ahead."""
import os

import pytest
from cluster import CALM, RAFTCTL, Case, run, wait_until
from wire import Wire

pytestmark = pytest.mark.extended
COUNTS = "ttl-counts-outages yes\n"
HOUR = 3600


class Outages(Case):
    def start(self, count, settings):
        self.group = self.cluster(count, CALM + "leader-wait 30s\nforward-timeout 30s\n" + settings).start()
        return Wire(self, self.group[1])

    def restart(self, hours, *options):
        for server in self.group.running():
            server.kill()
        for server in self.group.servers:
            server.start("--allow-faults", "--election-timeout", "50s..60s", *options)
        for setting in f"fault clock-jump={hours}h", CALM:
            for server in self.group.servers:
                wait_until("the server listens", server.info)
                self.assertEqual(Wire(self, server)("CONFIG SET " + setting), "+OK")
        return Wire(self, self.group[1])

    def test_the_first_command_finds_no_overdue_key_and_sessions_survive(self):
        wire = self.start(3, COUNTS)
        session = wire("RAFT.SESSION OPEN TTL 600000")
        wire.pipeline(f"SET lock 1 SESSION {session}", f"SET day 1 EX {24 * HOUR}",
                      f"HSETEX hash EX {24 * HOUR} FIELDS 1 day 1")
        for hours, first in (8, "GET code"), (16, "GETDEL code"):
            wire("EVAL", "for i = 1, 20000 do redis.call('set', i, 1, 'ex', 500) end", 0)
            self.assertEqual(wire("HSETEX codes EX 600 FIELDS 1 a 1"), 1)
            self.assertEqual(wire.pipeline("SET code 1 EX 600", "SAVE"), ["+OK", "+OK"])
            wire = self.restart(hours)
            self.assertEqual(wire.pipeline(first, "DBSIZE", "GET lock"), [None, 3, "1"])
            self.assertAlmostEqual(wire("TTL day"), (24 - hours) * HOUR, delta=300)
            self.assertAlmostEqual(wire("HTTL hash FIELDS 1 day")[0], (24 - hours) * HOUR, delta=300)
            self.assertAlmostEqual(wire("TTL lock"), 450, delta=150)
        self.group.wait_until_equal()

    def test_an_outage_that_was_not_counted_is_not_counted_later(self):
        self.start(1, COUNTS)("SET old 1 EX 600")
        wire = self.restart(8, "--ttl-counts-outages", "no")
        self.assertEqual(wire.pipeline("GET old", "SET new 1 EX 600"), ["1", "+OK"])
        self.assertEqual(self.restart(8)("MGET old new"), ["1", "1"])
        self.assertEqual(self.restart(9)("MGET old new"), [None, None])

    def test_the_age_of_a_backup_counts_once(self):
        self.start(1, COUNTS)(f"SET day 1 EX {24 * HOUR}")
        path = os.path.join(self.directory, "backup")
        self.assertEqual(run(RAFTCTL, "--config", self.group.config, "backup", path)[0], 0)
        self.group = self.cluster(1, COUNTS + "leader-wait 30s\n", name="restored")
        self.assertEqual(run(*self.group[1].words("--restore", path, "--subtract-age", "5h"))[0], 0)
        self.assertAlmostEqual(self.restart(8)("TTL day"), 16 * HOUR, delta=300)
