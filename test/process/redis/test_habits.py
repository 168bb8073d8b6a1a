"""What operators of Redis expect: BGSAVE, ACL LOG, ACL files, memory fields, and advice on what is missing."""
import os
import time
from pathlib import Path
from types import SimpleNamespace

import pytest
from beside_redis import BesideRedis
from cluster import CALM, RAFTD, Case, keeps_clients, run, wait_until
from wire import Wire

pytestmark = pytest.mark.extended


class Saves(Case):
    def test_every_server_saves_and_reports_the_same_date(self):
        cluster = self.cluster(settings=CALM + "trailing-entries 0\n").start()
        wires = [Wire(self, server) for server in cluster.servers]
        self.assertEqual(wires[0]("SET n 0"), "+OK")
        cluster.wait_until_equal()
        date, = {wire("LASTSAVE") for wire in wires}
        self.assertAlmostEqual(date, time.time(), delta=600)
        for origin in wires:
            origin("INCR n")
            index = cluster.wait_for_leader().info()["raft_commit_index"]
            self.assertEqual(origin("BGSAVE SCHEDULE"), "+Background saving started")
            for server, wire in zip(cluster.servers, wires):
                wait_until("LASTSAVE rises", lambda wire=wire, date=date: wire("LASTSAVE") > date)
                self.assertGreater(server.info()["raft_snapshot_index"], index)
            date, = {wire("LASTSAVE") for wire in wires}
        self.assertAlmostEqual(date, time.time(), delta=60)
        away, follower = cluster.followers()
        away.kill()
        replies = Wire(self, follower).pipeline("BGSAVE", "SAVE", "SAVE", "GET n")
        self.assertEqual(replies[1:], ["+OK", "+OK", "3"])
        latest = Wire(self, follower)("LASTSAVE")
        self.assertGreaterEqual(latest, date + 3)
        follower.kill()
        for server in away, follower:
            server.start()
            cluster.wait_until_equal()
            wait_until("it agrees", lambda server=server: Wire(self, server)("LASTSAVE") == latest)

    @keeps_clients
    def test_lastsave_stays_while_the_snapshot_cannot_be_requested(self):
        cluster = self.cluster(2, CALM + "leader-wait 50ms\n").start()
        wire = Wire(self, cluster.followers()[0])
        self.assertEqual(wire("SAVE"), "+OK")
        date = wire("LASTSAVE")
        self.assertGreater(date, 0)
        wire("CONFIG SET forward-timeout 100ms")
        cluster.wait_for_leader().kill()
        self.assertRegex(wire("SAVE"), "^-(CLUSTERDOWN|TIMEOUT) ")
        self.assertEqual(wire("LASTSAVE"), date)


class AgainstRedis(BesideRedis):
    def test_acl_log(self):
        def play(server):
            root = Wire(self, server)
            root("ACL SETUSER u on >pw ~a* resetchannels &c +@all -del -config|get")
            user = Wire(self, server, "u", "pw")
            user("AUTH u wrong")
            user.pipeline("SET a 1", "DEL a", "GET b", "GET a", "DEL a", "PUBLISH d m", "CONFIG GET x", "MULTI",
                          "GET b", "EXEC")
            for call in "'del', 'a'", "'get', 'z'", "'publish', 'e', 'm'":
                user("EVAL", f"return redis.pcall({call})", 0)
            root("ACL DRYRUN u GET dry")
            story = [entry[:10] for entry in root("ACL LOG")]
            self.assertEqual(len(story), 9)
            user.pipeline(*[f"GET k{n}" for n in range(200)])
            story += [[entry[7] for entry in root("ACL LOG " + count)] for count in ("", "1000", "0", "-1")]
            return story + root.pipeline("ACL LOG x", "ACL LOG 1 2", "ACL LOG RESET", "ACL LOG", "BGSAVE x", "SAVE x")
        self.assertEqual(play(self.one), play(SimpleNamespace(port=self.redis_port)))


class OneServer(Case):
    def setUp(self):
        super().setUp()
        self.file = Path(self.directory, "users.acl")
        self.file.write_text("user default on nopass sanitize-payload ~* &* alldbs +@all -commandlog\n")
        self.server = self.cluster(1, f"aclfile {self.file}\n").start()[1]
        self.root = Wire(self, self.server)

    def test_rules_of_valkey(self):
        self.assertEqual(self.root.pipeline("ACL LOAD", "ACL SETUSER u ALLDBS"), ["+OK", "+OK"])
        for rule in "db=1,2", "resetdbs":
            self.file.write_text(f"user u on {rule}\n")
            self.assertIn("users.acl:1: word 4: a user cannot be restricted to databases", self.root("ACL LOAD"))

    def test_blanks_in_patterns_are_escaped(self):
        self.root("ACL", "SETUSER", "u", "~a\nuser b", "&c d", "+get")
        self.assertIn(r"user u off ~a\x0auser\x20b resetchannels &c\x20d -@all +get", self.root("ACL LIST"))
        self.assertIn(r"&c\x20d", self.root("ACL GETUSER u"))
        self.assertEqual(self.root("ACL", "DRYRUN", "u", "GET", "a\nuser b"), "+OK")

    def test_only_a_withdrawal_closes_subscribers(self):
        for rule in "+subscribe", "+subscribe|news":
            for withdrawal in "-subscribe", "resetchannels &other", "resetkeys":
                self.root(f"ACL SETUSER u reset on >pw %R~a* &news {rule}")
                subscriber = Wire(self, self.server, "u", "pw")
                subscriber("SUBSCRIBE news")
                for grant in "+get", "&more", "%W~a*", "allkeys", "allchannels", "+@write":
                    self.assertEqual(self.root.pipeline(f"ACL SETUSER u {grant}", "PUBLISH news m"), ["+OK", 1], grant)
                    self.assertEqual(subscriber.read(), ["message", "news", "m"])
                self.root(f"ACL SETUSER u {withdrawal}")
                self.assertEqual(subscriber.read(), "", withdrawal)

    def test_redis_py_parses_the_acl_log(self):
        self.root("ACL SETUSER u on >pw +@all")
        Wire(self, self.server, "u", "pw").pipeline("GET k", ("EVAL", "redis.call('get', 'k')", 0))
        script, direct = self.server.client().acl_log()
        self.assertEqual((script["context"], direct["client-info"]["user"]), ("lua", "u"))

    def test_memory_fields(self):
        self.root("SETRANGE k 1000000 x")
        memory = self.server.client().info("memory")
        self.assertEqual(memory["used_memory_overhead"] + memory["used_memory"], memory["used_memory_rss"])
        self.assertEqual((memory["used_memory"], memory["used_memory_dataset"]), (1000001 + 1 + 80,) * 2)
        self.assertEqual(memory["used_memory_peak_human"], f"{memory['used_memory_peak'] / 2 ** 20:.2f}M")
        self.assertEqual(memory["total_system_memory"], os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGESIZE"))
        self.assertEqual(memory["used_memory_human"], "976.64K")
        self.assertAlmostEqual(float(memory["used_memory_dataset_perc"].rstrip("%")),
                               100 * memory["used_memory"] / memory["used_memory_rss"], delta=0.0051)

    def test_the_sampled_resident_size_follows_the_data(self):
        client = self.server.client()
        before = client.info("memory")["used_memory_rss"]
        for key in range(32):
            client.set(key, bytes([key]) * 2 ** 20)
        wait_until("it grows", lambda: client.info("memory")["used_memory_rss"] > before + 2 ** 24)

    def test_hints(self):
        code, text = run(RAFTD, "--save", "60", "1", "--appendonly=yes", "--requirepass", "--dir")
        self.assertEqual(code, 64)
        self.assertRegex(text.strip(), "^raftd: --save .*raftctl backup\nraftd: --appendonly .*before the reply$")
        self.assertIn("before the reply", self.root("CONFIG SET AppendOnly no"))
        self.assertRegex(self.root("CLUSTER FAILOVER"), "^-ERR unknown subcommand .*raftctl transfer")
        code, text = run("redis-cli", "-p", str(self.server.port), "--rdb", os.path.join(self.directory, "dump.rdb"))
        self.assertNotEqual(code, 0)
        self.assertIn("raftctl backup", text)
