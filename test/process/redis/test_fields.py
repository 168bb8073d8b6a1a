"""The order and expiry of hash fields in replicated clusters, and XREAD with `+`."""
import os
import time

import pytest

from cluster import CALM, RAFTCTL, RAFTDUMP, Case, run, wait_until
from mailraft.harness import launcher
from wire import Wire

pytestmark = pytest.mark.extended

DATE_MS = 9 * 10 ** 12
FIELDS = [str(number) for number in range(300, 0, -1)]


class Durability(Case):
    def populate(self, server):
        pairs = [word for field in FIELDS for word in (field, "v")]
        replies = Wire(self, server).pipeline(["HSET", "h", *pairs], "HEXPIRE h 9000 FIELDS 1 1",
                                              f"HPEXPIREAT h {DATE_MS} FIELDS 1 2", "HSETEX h PX 1000 FIELDS 1 brief v")
        self.assertEqual(replies, [len(FIELDS), [1], [1], 1])

    def verify(self, server):
        wire = Wire(self, server)
        wait_until("the brief field expires", lambda: wire("HKEYS h") == FIELDS)
        self.assertEqual(wire("HPEXPIRETIME h FIELDS 2 2 3"), [DATE_MS, -1])
        self.assertIn(wire("HTTL h FIELDS 1 1")[0], range(8000, 9001))

    def test_snapshot_install_restart_and_failover_in_all_designs(self):
        cluster = self.cluster(settings=CALM + "trailing-entries 0\n")
        for server, design in zip(cluster.servers, launcher.DESIGNS):
            server.words = lambda *more, words=server.words, design=design: [*words(*more), "--design", design]
        follower, lagging = cluster.start().followers()
        cluster.wait_until_joined()
        lagging.kill()
        self.populate(follower)
        cluster.wait_until_equal()
        for server in cluster.running():
            server.client().execute_command("RAFT.SNAPSHOT")
        for server in cluster.running():
            server.kill()
            server.start()
        cluster.wait_for_leader()
        lagging.start()
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
        self.verify(lagging)
        self.assertEqual(lagging.info()["raft_snapshots_installed"], 1)
        self.assertEqual(Wire(self, lagging)("HSETEX h PX 500 FIELDS 1 brief v"), 1)
        cluster.wait_for_leader().kill()
        self.verify(cluster.wait_for_leader())
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def test_backup_and_restore(self):
        cluster = self.cluster(1).start()
        self.populate(cluster[1])
        backup = os.path.join(self.directory, "backup")
        restored = self.cluster(1, name="restored")
        for words in ([RAFTCTL, "backup", backup, "-c", cluster.config], [RAFTCTL, "backup", "--verify", backup],
                      [RAFTDUMP, cluster[1].data], restored[1].words("--restore", backup)):
            code, text = run(*words)
            self.assertEqual(code, 0, text)
        restored[1].start()
        self.verify(restored.wait_for_leader())


class Clients(Case):
    def setUp(self):
        super().setUp()
        self.server = self.cluster(1).start()[1]
        self.wire, self.other = Wire(self, self.server), Wire(self, self.server)

    def test_expiry_on_an_idle_server_notifies_subscribers(self):
        self.other.pipeline("CONFIG SET notify-keyspace-events KA", "SUBSCRIBE __keyspace@2__:h")
        self.wire.pipeline("SELECT 2", "HSETEX h PX 20 FIELDS 2 a 1 b 2")
        self.assertEqual([self.other.read()[2] for _ in range(4)], ["hset", "hexpire", "hexpired", "del"])
        self.assertEqual(self.wire(f"HSETEX h PXAT {int(time.time() * 1000) + 300} FIELDS 1 a 1"), 1)
        while self.other.read()[2] != "del":
            pass
        self.assertEqual(self.wire("DBSIZE"), 0)

    def test_watchers_see_expiry_as_a_change(self):
        self.other("RAFT.WATCH h")
        self.assertEqual(self.other.read()[1], "now")
        self.wire("HSETEX h PX 20 FIELDS 1 a 1")
        self.assertIn(["modified", "h", "hash"], self.other.read()[3])
        self.assertEqual(self.other.read()[3], [["modified", "h", "hash"], ["del", "h"]])

    def test_expiry_invalidates_a_cache_although_its_own_write_triggers_it(self):
        self.other.pipeline("HELLO 3", "CLIENT TRACKING ON BCAST PREFIX h NOLOOP", "HSET h stays 1")
        for _ in range(10):
            self.other.send("HSETEX h PX 1 FIELDS 1 a 1", *["SET other 1"] * 1000)
            self.assertIn(["invalidate", ["h"]], [self.other.read() for _ in range(1002)])

    def test_a_session_repeats_the_reply_of_hgetdel(self):
        session, _ = self.wire.pipeline("RAFT.SESSION OPEN", "HSET h a 1")
        self.assertEqual(self.wire.pipeline(*[f"RAFT.DO {session} {number} HGETDEL h FIELDS 1 a" for number in "112"]),
                         [["1"], ["1"], [None]])

    def test_returning_values_needs_read_access(self):
        self.assertEqual(self.wire("ACL SETUSER writer on >secret %W~h +@all -hpersist"), "+OK")
        writer = Wire(self, self.server, "writer", "secret")
        self.assertEqual(writer.pipeline("HSETEX h FIELDS 1 a 1", "HEXPIRE h 9000 FIELDS 1 a"), [1, [1]])
        for command in "HGETEX h", "HGETDEL h", "HTTL h", "HPERSIST h", "HEXPIRE other 1":
            self.assertRegex(writer(command + " FIELDS 1 a"), "^-NOPERM")

    def test_xread_of_the_last_entry_waits_only_for_an_empty_stream(self):
        self.other.send("XREAD BLOCK 0 STREAMS s +")
        wait_until("it blocks", lambda: "blocked_clients:1" in self.wire("INFO clients"))
        self.wire("XADD s 1 f v")
        self.assertEqual(self.other.read(), [["s", [["1-0", ["f", "v"]]]]])
        self.wire.pipeline("XADD s 2 f v", "XADD s 3 f v", "XDEL s 3")
        self.assertEqual(self.other("XREAD BLOCK 0 STREAMS s +"), [["s", [["2-0", ["f", "v"]]]]])
