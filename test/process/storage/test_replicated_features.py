"""Field TTLs, logged messages, notify-keyspace-events and SAVE, through a restore and on full disks."""
import os

import pytest

from cluster import CALM, RAFTCTL, run, wait_until
from small_disks import MIB, SETTINGS, SmallDisks
from wire import Wire

pytestmark = pytest.mark.extended

BALANCED = CALM + "redis-mode standalone\npublish-path log\n"
EXPIRED = "__keyevent@0__:hexpired"


class Features(SmallDisks):
    def prepare(self, server):
        wire = Wire(self, server)
        self.assertEqual(wire.pipeline("CONFIG SET notify-keyspace-events Eh", "HSET h z 1 a 2 m 3 b 4",
                                       "HEXPIRE h 9000 FIELDS 1 a", "HEXPIREAT h 9000000000 FIELDS 1 m", "SAVE"),
                         ["+OK", 4, [1], [1], "+OK"])
        return wire

    def subscribe(self, server):
        wire = Wire(self, server)
        self.assertEqual(wire.pipeline("SUBSCRIBE news", "SUBSCRIBE " + EXPIRED)[1], ["subscribe", EXPIRED, 2])
        return wire

    def check_fields(self, wire):
        self.assertEqual(wire.pipeline("HKEYS h", "HEXPIRETIME h FIELDS 2 z m"), [list("zamb"), [-1, 9000000000]])
        self.assertIn(wire("HTTL h FIELDS 1 a")[0], range(8000, 9002))

    def check_delivery(self, wire, subscribers):
        wait_until("PUBLISH is accepted", lambda: isinstance(wire("PUBLISH news last"), int))
        wait_until("HPEXPIRE is accepted", lambda: wire("HPEXPIRE h 1 FIELDS 1 b") == [1])
        for subscriber in subscribers:
            self.assertCountEqual([subscriber.read()[1:], subscriber.read()[1:]], [["news", "last"], [EXPIRED, "h"]])

    def test_restore(self):
        old = self.cluster(count=1, settings=BALANCED).start()
        saved = self.prepare(old[1]).pipeline("PUBLISH news old", "LASTSAVE")[1]
        backup = os.path.join(self.directory, "backup.snap")
        new = self.cluster(name="new", cluster_id="new", settings=BALANCED)
        for words in (RAFTCTL, "-c", old.config, "backup", backup), new[1].words("--restore", backup):
            code, text = run(*words)
            self.assertEqual(code, 0, text)
        for server in new.servers[1:]:
            server.init()
        for server in new.servers:
            server.start()
        new.wait_until_joined()
        for server in new.servers:
            wire = Wire(self, server)
            self.check_fields(wire)
            self.assertEqual(wire("LASTSAVE"), saved)
        self.check_delivery(wire, [self.subscribe(server) for server in new.servers])
        self.assertEqual(len(set(new.wait_until_equal())), 1)

    def test_full_disks(self):
        cluster = self.cluster_on_small_disks(12 * MIB, settings=SETTINGS + BALANCED).start()
        wire = self.prepare(cluster.followers()[0])
        fillers = [self.fill(server) for server in cluster.servers]
        wait_until("the disks are full", lambda: str(wire("PUBLISH", "other", "x" * 60000)).startswith("-NOSPACE"))
        subscribers = [self.subscribe(server) for server in cluster.servers]
        self.assertRegex(wire("PUBLISH", "news", "x" * 60000), "^-NOSPACE")
        self.assertRegex(wire("SAVE"), "^-")
        self.check_fields(wire)
        for filler in fillers:
            os.unlink(filler)
        self.check_delivery(wire, subscribers)
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
