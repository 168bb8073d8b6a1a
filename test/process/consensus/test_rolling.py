"""An upgrade while the cluster works: servers of the build before and of this one side by side.

`make rolling` builds each release, and runs this against it."""
import contextlib
import os
import shutil
import signal
import time
import unittest

import pytest
import redis

from cluster import BUILD, CALM, RAFTCTL, RAFTD, RAFTDUMP, TOP, Load, run, wait_until
from fixtures import newest_level
from store_limits import ADD
from small_disks import MIB, SETTINGS, SmallDisks
from diverging import NO_TRAIL, begin_dispute, compact_past, is_disputed, lose_a_write
from local_reads import local_reader, read_until_local
from observing import wait_until_it_serves
from wire import Wire, alternate, logged_reads

PREVIOUS = os.environ.get("PREVIOUS_RAFTD")
# 0.1.0 has no collections, scripts or quotas.
FROM_0_1 = bool(PREVIOUS) and " 0.1." in run(PREVIOUS, "--version")[1]
# 0.3.0 has the commands, error texts, readmission and disputes of level 9.
FROM_BEFORE_0_3 = FROM_0_1 or bool(PREVIOUS) and " 0.2." in run(PREVIOUS, "--version")[1]
# 0.4.0 accepts values of 32 MiB.
FROM_BEFORE_0_4 = FROM_BEFORE_0_3 or bool(PREVIOUS) and " 0.3." in run(PREVIOUS, "--version")[1]
# 0.5.0 has level 11.
FROM_SAME_LEVEL = bool(PREVIOUS) and " 0.5." in run(PREVIOUS, "--version")[1] and newest_level() == 11
FROM_0_2 = FROM_BEFORE_0_3 and not FROM_0_1
# Snapshots all the time; and files so small that who was away lacks what the others' logs have let go.
SMALL_LOGS = "snapshot-log-bytes 64KiB\nsnapshot-ratio 0\ntrailing-entries 20\n"
SMALL_FILES = ("segment-bytes 1MiB\nclient-input-bytes 512KiB\nmax-value-bytes 256KiB\n"
               "message-bytes 256KiB\n")
# None has a timeout, so a server that waits never replies.
BLOCKING = ("BLPOP app:a 0", "BRPOP app:a 0", "BLMOVE app:a app:b LEFT LEFT 0", "BRPOPLPUSH app:a app:b 0",
            "BLMPOP 0 1 app:a LEFT", "BZPOPMIN app:a 0", "BZPOPMAX app:a 0", "BZMPOP 0 1 app:a MIN",
            "XREAD BLOCK 0 STREAMS app:a 0", "XREAD BLOCK 0 STREAMS app:a $")


def write_values(server, keys, tag="x"):
    """Sets each key to 50,000 bytes. 0.1.0 lets its log, or a snapshot that it keeps for a lagging follower, take the
    space of its next snapshot, and then stays full after an upgrade too. While it runs, the writes wait for both."""
    running = server.cluster.running()
    old = [other for other in running if FROM_0_1 and other.popen.args[0] == PREVIOUS]

    def reached(servers, field, index):
        return all(other.info().get(field, -1) >= index for other in servers)
    with server.client() as client:
        for key in keys:
            client.set(key, tag * 50000)
            if old and key % 10 == 0:
                commit = client.info("raft")["raft_commit_index"]
                wait_until("no follower lags", lambda: reached(running, "raft_durable_index", commit))
                # A snapshot is due every 21 values.
                wait_until("0.1.0 has taken its snapshots", lambda: reached(old, "raft_snapshot_index", commit - 40))


def free_space(server, *delete):
    """Runs the command `delete` and waits until writes resume. After 0.1.0 the quota only warns, so the logs can fill
    to their end before a snapshot fails. They then refuse even deletes until they have borrowed a segment."""
    def accepts(*words):
        with contextlib.suppress(redis.ResponseError):
            return client.execute_command(*words)
    with server.client() as client:
        if FROM_0_1:
            wait_until("the delete is accepted", lambda: accepts(*delete))
        else:
            client.execute_command(*delete)
        wait_until("writes resume", lambda: accepts("SET", "k", "x" * 50000))


@unittest.skipUnless(PREVIOUS, "make rolling builds the version before, and runs this")
@pytest.mark.separate
class Rolling(SmallDisks):
    def old_cluster(self, settings=CALM, cluster=None):
        """All on the build before, which has made the directories."""
        cluster = cluster or self.cluster(settings=settings)
        for server in cluster.servers:
            how = "--bootstrap" if server.number == 1 else "--init"
            code, text = run(PREVIOUS, *server.words(how)[1:])
            self.assertEqual(code, 0, text)
            server.start(binary=PREVIOUS)
        self.old_level = cluster.wait_for_leader().info()["raft_feature_level"]
        wait_until("all report that level", lambda: self.levels(cluster) == {self.old_level})
        return cluster

    def wait_for_newest_level(self, cluster):
        wait_until("the newest level holds everywhere", lambda: self.levels(cluster) == {newest_level()})

    def change(self, server, **options):
        """Ends it in an orderly way, and starts it on the other build, or the same."""
        self.assertEqual(server.end(signal.SIGTERM), 0)
        server.start(**options)

    def lead(self, cluster, server):
        """Makes it the leader."""
        def leads():
            leader = cluster.leader()
            if leader is not None and leader is not server:
                try:
                    with leader.client(patient=False) as client:
                        client.execute_command("RAFT.TRANSFER", server.number)
                except redis.RedisError:
                    pass
            return leader is server
        wait_until("server %d leads" % server.number, leads)

    def levels(self, cluster):
        return {server.info().get("raft_feature_level") for server in cluster.running()}

    def test_a_first_start_names_the_server_to_upgrade(self):
        cluster = self.cluster(settings=CALM)
        code, text = run(PREVIOUS, *cluster[3].words("--init")[1:])
        self.assertEqual(code, 0, text)
        cluster[3].start(binary=PREVIOUS)
        for server in cluster.servers[:2]:
            server.start("--auto-init")
        wait_until("the new servers log the advice",
                   lambda: all("server 3 runs an older release" in server.log() for server in cluster.servers[:2]))
        self.change(cluster[3])
        self.wait_for_newest_level(cluster)

    test_a_first_start_names_the_server_to_upgrade.__test__ = not FROM_SAME_LEVEL

    def test_larger_default_values_wait_for_the_last_server(self):
        cluster = self.old_cluster(CALM + "segment-bytes 64MiB\n")
        value = "v" * 32 * MIB
        self.change(cluster[1])
        self.change(cluster[2])
        self.lead(cluster, cluster[1])
        client = cluster[1].client()
        wait_until("the old limit applies", lambda: client.info("clients")["max_value_bytes"] == 8 * MIB)
        self.assertRaisesRegex(redis.ResponseError, "client-input-bytes", client.set, "key", value)
        # A server that has not met the old one accepts the value, and the old one must be able to store it.
        cluster[3].end(signal.SIGTERM)
        self.change(cluster[1])
        cluster.wait_until_joined()
        self.assertTrue(client.set("key", value))
        cluster[3].start(binary=PREVIOUS)
        cluster.wait_until_equal()
        self.change(cluster[3])
        wait_until("the new limit applies", lambda: client.info("clients")["max_value_bytes"] == 32 * MIB)
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    test_larger_default_values_wait_for_the_last_server.__test__ = FROM_BEFORE_0_4

    def test_bitmaps_and_conditions_wait_for_the_last_server(self):
        cluster = self.old_cluster()
        self.assertEqual(Wire(self, cluster[1]).pipeline(["SET", "bits", "@" * 5000], "SET lock me"), ["+OK"] * 2)
        for server in cluster.servers[:2]:
            self.change(server)
        self.lead(cluster, cluster[1])
        ask = Wire(self, cluster[1])
        script = ask("SCRIPT", "LOAD", "return redis.call(unpack(ARGV))")
        digests = cluster.wait_until_equal()
        newer = {"SETBIT bits 1 0": 1, "BITCOUNT bits": 4999, "PFADD visits a": 1, "SET lock you IFEQ me": "+OK",
                 "DELIFEQ lock you": 1, "ZRANK none m WITHSCORE": None, "HSCAN none 0 NOVALUES": ["0", []]}
        for command in newer:
            self.assertIn("upgrade every server", ask(command), command)
            self.assertRegex(ask.pipeline("MULTI", "SET other 1", command, "EXEC")[-1], "^-", command)
        for command in "SETBIT bits 1 0", "SET lock you IFEQ me":
            self.assertRegex(ask("EVALSHA", script, 0, *command.split()), "^-ERR", command)
        self.assertEqual(cluster.wait_until_equal(), digests)
        self.change(cluster[3])
        self.wait_for_newest_level(cluster)
        self.assertEqual(Wire(self, cluster[3]).pipeline(*newer), list(newer.values()))
        cluster.wait_until_equal()

    test_bitmaps_and_conditions_wait_for_the_last_server.__test__ = FROM_BEFORE_0_3

    def test_stored_errors_keep_their_text_while_mixed(self):
        """A script stores each error in a key, and a session caches those of writes."""
        cluster = self.old_cluster()
        self.change(cluster[1])
        self.lead(cluster, cluster[1])
        for user in "app", "other":
            self.assertEqual(Wire(self, cluster[1])("ACL SETUSER %s on >pw ~* +@read +@write" % user), "+OK")
        app, other = Wire(self, cluster[1], "app", "pw"), Wire(self, cluster[1], "other", "pw")
        own, full, foreign = app("RAFT.SESSION OPEN"), app("RAFT.SESSION OPEN"), other("RAFT.SESSION OPEN")
        app.pipeline(*(["SET", "k%d" % number, "v"] for number in range(257)))
        self.assertEqual(app.pipeline(*(["RAFT.BIND", "k%d" % number, full] for number in range(256))), [1] * 256)
        self.assertEqual(app.pipeline(["SET", "large", "x" * 600000], ["HSET", "hash", "a" * 60000, 1]), ["+OK", 1])
        failing = {"has ended, or never was": ["RAFT.BIND", "k256", 2 ** 40],
                   "is not this user's": ["RAFT.BIND", "k256", foreign],
                   "and may have no more": ["RAFT.BIND", "k256", full]}
        for serial, (text, words) in enumerate(failing.items(), 1):
            self.assertIn(text, app("RAFT.DO", own, serial, *words))
        failing.update({"a number of 1 and up": ["RAFT.BIND", "k256", "x"],
                        "the answer would have": ["MGET"] + ["large"] * 1000,
                        "takes too long": ["HSCAN", "hash", 0, "MATCH", "*" + "a" * 30000 + "b"]})
        store = "local text = redis.pcall(unpack(ARGV)).err redis.call('append', 'errors', text) return text"
        for text, words in failing.items():
            self.assertIn(text, app("EVAL", store, 0, *words))
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
        for server in cluster.servers[1:]:
            self.change(server)
        self.wait_for_newest_level(cluster)
        self.assertIn("has ended, or never was", app("RAFT.DO", own, 1, "RAFT.BIND", "k256", 2 ** 40))
        self.assertIn("has expired, was closed", app("RAFT.DO", own, 4, "RAFT.BIND", "k256", 2 ** 40))
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    test_stored_errors_keep_their_text_while_mixed.__test__ = FROM_0_2  # 0.1.0 has no scripts

    def check_collections_work(self, cluster):
        for server in cluster.running():
            with server.client(username="app", password="pw") as client:
                self.assertTrue(client.set("app:dated", 1, pxat=2 ** 42))
                self.assertEqual(client.eval("return redis.call('rpush', KEYS[1], 'x')", 1, "app:mixed"), 1)
                self.assertEqual(client.blpop("app:mixed"), ("app:mixed", "x"))

    def check_collections_are_refused(self, cluster):
        for server in cluster.running():
            with server.client(username="app", password="pw") as client:
                session = client.execute_command("raft.session", "open")
                with self.assertRaises(redis.ResponseError):
                    client.execute_command("set", "app:lock", "held", "nx", "session", session)
                for words in (["eval", "return redis.call('incr', 'app:n')", 0], ["select", 1], ["move", "app:n", 1]):
                    with self.assertRaises(redis.ResponseError):
                        client.execute_command(*words)
                self.assertTrue(client.set("app:dated", 1, pxat=2 ** 42))
                for add in ADD.values():
                    with self.assertRaisesRegex(redis.ResponseError, "unknown command|upgrade"):
                        client.execute_command(*add("app:collection", 1))
            wire = Wire(self, server, "app", "pw")
            for command in BLOCKING:
                self.assertRegex(str(wire(command)), "^-.*(unknown command|upgrade)", command)
            wire.close()

    def check_while_mixed(self, cluster, level):
        """Nobody uses what one of them does not know, and all else goes on."""
        self.assertEqual(self.levels(cluster), level)
        if FROM_0_1:
            self.check_collections_are_refused(cluster)
        else:
            self.check_collections_work(cluster)
        code, text = run(RAFTCTL, "status", "-c", cluster.config)
        self.assertEqual(code, 0, text)
        self.assertIn("3 of 3 voters follow it", text)
        for server in cluster.servers:
            with server.client() as client:
                client.set("large", "x" * 1000000)
                self.assertEqual(client.strlen("large"), 1000000)
                client.delete("order")
                with client.pipeline(transaction=False) as pipeline:
                    for number in range(300):
                        pipeline.append("order", "%d," % number)
                    pipeline.get("order")
                    self.assertEqual(pipeline.execute()[-1], "".join("%d," % n for n in range(300)))
            if FROM_BEFORE_0_3:
                self.assertEqual(server.info().get("raft_follower_reads", 0), 0)
            alternate(self, Wire(self, server), "pairs", 20)
            self.assertEqual(logged_reads(server) == 0, FROM_BEFORE_0_3)

    def test_local_reads_beside_older_servers(self):
        cluster = self.old_cluster()
        new = cluster[3]
        self.change(new)
        wait_until("it listens", new.info)
        new.client().config_set("readonly-reads", "local")
        self.lead(cluster, new)
        wire = local_reader(self, new, None)
        self.lead(cluster, cluster[1])
        self.assertEqual([wire("SET key own"), wire("GET key")], ["+OK", "own"])
        if not FROM_BEFORE_0_3:  # older leaders give no read index
            read_until_local(self, wire, new, "own")

    def test_server_by_server_under_load(self):
        cluster = self.old_cluster(CALM + SMALL_LOGS)
        level = self.levels(cluster)
        with cluster.wait_for_leader().client() as client:
            client.execute_command("acl", "setuser", "app", "on", ">pw", "~app:*", "+@read", "+@write")
            session = client.execute_command("raft.session", "open", "ttl", 600000)
        load = Load(cluster.servers)
        load.wait_for_more(300)
        for server in cluster.servers:
            self.change(server)
            load.wait_for_more(200)
            # Each leads once, over whatever the others run.
            for leader in cluster.servers:
                self.lead(cluster, leader)
                load.wait_for_more(100)
            if server is not cluster.servers[-1]:
                self.check_while_mixed(cluster, level)
        self.wait_for_newest_level(cluster)
        wait_until("all are registered",
                   lambda: all(server.info().get("raft_session") for server in cluster.running()))
        load.wait_for_more(200)
        load.stop()
        load.check(self, cluster)
        # What the new one can do works now.
        for follower in cluster.followers():
            wait_until_it_serves(follower)
        for server in cluster.servers:
            alternate(self, Wire(self, server), "pairs", 20)
            self.assertGreater(logged_reads(server), 0)
        with cluster[2].client(username="app", password="pw") as client:
            own = client.execute_command("raft.session", "open")
            self.assertEqual(client.execute_command("raft.do", own, 1, "incr", "app:n"), 1)
            self.assertTrue(client.execute_command("set", "app:lock", "held", "nx", "session", own))
            self.assertEqual(client.eval("return {redis.call('move', KEYS[1], 1), redis.call('select', 1), "
                                         "redis.call('pttl', KEYS[1]) > 0}", 1, "app:dated"), [1, "OK", 1])
            for kind, add in ADD.items():
                self.assertTrue(client.execute_command(*add("app:" + kind, 1)))
            self.assertEqual(Wire(self, cluster[2], "app", "pw")("BLPOP app:list 0"), ["app:list", "1"])
            with self.assertRaises(redis.ResponseError):  # it is as old as the cluster
                client.execute_command("raft.do", session, 1, "incr", "app:n")
        new = cluster.add_server()
        new.init()
        new.start()
        code, text = run(RAFTCTL, "member", "-c", cluster.config, "replace", "3", "4")
        self.assertEqual(code, 0, text)
        self.assertEqual(cluster[3].process.wait(30), 77)
        cluster[3].process = None
        self.change(cluster[2], binary=PREVIOUS)
        if self.old_level == newest_level():
            self.assertEqual(len(set(cluster.wait_until_equal())), 1)
            return
        # After the level has risen there is no way back, which is said.
        self.assertEqual(cluster[2].process.wait(30), 78, cluster[2].log()[-1000:])
        self.assertRegex(cluster[2].log(), "snap.* by another version of this program: .*: (start a newer|upgrade)")
        cluster[2].process = None
        cluster[2].start()
        cluster.wait_until_equal()
        self.assertNotIn("has lost entries", cluster[2].log())

    def test_an_old_stream_gets_groups_once_all_are_upgraded(self):
        cluster = self.old_cluster()
        Wire(self, cluster[1]).pipeline("XADD s 1-1 f v", "XADD s 2-1 f v", "XADD s 3-1 f v", "XDEL s 2-1")
        refused = ("XGROUP CREATE s g 0", "XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "XACK s g 1-1", "XSETID s 9",
                   "XPENDING s g", "XPENDING s g - + 1", "XCLAIM s g c 0 1-1", "XAUTOCLAIM s g c 0 0", "XINFO GROUPS s")
        for upgraded in cluster.servers[:-1]:
            self.change(upgraded)
            for leader in upgraded, cluster.servers[-1]:
                self.lead(cluster, leader)
                for ask in (Wire(self, server) for server in cluster.servers):
                    for command in refused:
                        self.assertRegex(str(ask(command)), "^-.*(unknown command|upgrade)", command)
                    self.assertRegex(str(ask("EVAL", "return redis.call(unpack(ARGV))", 0, *refused[0].split())), "^-")
                    self.assertRegex(str(ask.pipeline("MULTI", "XDEL s 1-1", refused[0], "EXEC")[-1]), "^-")
        self.change(cluster.servers[-1])
        self.wait_for_newest_level(cluster)
        self.assertEqual(Wire(self, cluster[1])(refused[0]), "+OK")
        self.assertEqual([entry[0] for entry in Wire(self, cluster[2])(refused[1])[0][1]], ["1-1", "3-1"])
        self.assertEqual(Wire(self, cluster[3])(refused[2]), 1)
        for server in cluster.servers:
            self.change(server)
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
        self.assertEqual(Wire(self, cluster[3])("XPENDING s g"), [1, "3-1", "3-1", [["c", "1"]]])

    test_an_old_stream_gets_groups_once_all_are_upgraded.__test__ = FROM_0_2  # 0.1.0 has no streams

    def test_command_rules_wait_for_the_last_server(self):
        cluster = self.old_cluster()
        self.assertEqual(Wire(self, cluster[1])("ACL SETUSER app on >pw ~* +@read +@write"), "+OK")
        for server in cluster.servers[:2]:
            self.change(server)
        cluster.wait_until_equal()
        for command in "ACL SETUSER app -flushall", "ACL SETUSER x redis-categories", "RAFT.USER SET app -flushall":
            self.assertIn("upgrade every server", Wire(self, cluster[1])(command))
        self.change(cluster[3])
        self.wait_for_newest_level(cluster)
        self.assertEqual(Wire(self, cluster[1])("ACL SETUSER app -flushall"), "+OK")
        cluster.wait_until_equal()
        replies = Wire(self, cluster[3], "app", "pw").pipeline("PING", ["EVAL", "return 1", 0], "FLUSHALL")
        self.assertEqual([str(reply).split()[0] for reply in replies], ["+PONG", "1", "-NOPERM"])

    test_command_rules_wait_for_the_last_server.__test__ = FROM_BEFORE_0_3

    def test_no_way_back_costs_no_data(self):
        """All are started on the old build by mistake: they refuse a newer level, and what they hold stays."""
        cluster = self.old_cluster()
        with cluster.wait_for_leader().client() as client:
            client.set("kept", "yes")
        for server in cluster.servers:
            self.change(server)
        self.wait_for_newest_level(cluster)
        cluster.wait_until_equal()
        for server in cluster.servers:
            self.change(server, binary=PREVIOUS)
        for server in cluster.servers if self.old_level < newest_level() else ():
            self.assertIn(server.process.wait(30), (65, 78), server.log()[-1000:])
            server.process = None
            server.start()
        with cluster.wait_for_leader().client() as client:
            self.assertEqual(client.get("kept"), "yes")
        self.assertNotIn("has lost entries", "".join(server.log() for server in cluster.servers))

    def test_a_wiped_server_comes_back_while_mixed(self):
        cluster = self.old_cluster()
        self.change(cluster[1])
        for leader in cluster.servers[:2]:
            self.lead(cluster, leader)
            cluster[3].kill()
            shutil.rmtree(cluster[3].data)
            cluster[3].init()
            cluster[3].start()
            wait_until("identity mismatch", lambda: cluster[3].info().get("raft_may_vote") == 0)
            cluster.wait_until_equal()
            code, text = run(RAFTCTL, "member", "-c", cluster.config, "readmit", "3")
            if leader is cluster[1] and FROM_BEFORE_0_3:
                self.assertEqual(code, 69, text)
                self.assertIn("can be readmitted when all servers run this version", text)
                self.assertIn("run raftctl upgrade", text)
            else:
                self.assertEqual(code, 0, text)
        # The readmission that the old leader began completes at the newest level.
        self.change(cluster[2])
        wait_until("it votes", lambda: cluster[3].info().get("raft_voting") == 1)
        for server in cluster.servers:
            wait_until("all count", lambda: server.info().get("raft_unrecognised_servers") == 0)

    def test_snapshots_from_one_to_the_other(self):
        cluster = self.old_cluster(CALM + SMALL_LOGS + SMALL_FILES)
        self.change(cluster[1])
        new, old, third = cluster.servers
        for leader, behind, binary in ((new, old, PREVIOUS), (old, new, RAFTD)):
            self.lead(cluster, leader)
            behind.kill()
            with leader.client() as client:
                last = leader.info()["raft_last_index"]
                for number in range(50):
                    client.set("key-%d" % number, "x" * 100000 + leader.data)
            wait_until("its log has let go what the other one lacks", lambda:
                       leader.info().get("raft_log_first_index", 0) > last + 1)
            behind.start(binary=binary)
            cluster.wait_until_equal()
            self.assertGreaterEqual(behind.info()["raft_snapshots_installed"], 1)
            with behind.client() as client:
                self.assertEqual(client.get("key-49"), "x" * 100000 + leader.data)
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
        self.assertNotRegex(third.log(), "damaged|corrupt")

    def test_there_is_a_way_back_until_all_are_new(self):
        cluster = self.old_cluster()
        with cluster.wait_for_leader().client() as client:
            for number in range(100):
                client.set("key-%d" % number, number)
        for _ in range(2):
            for server in cluster.servers[:2]:
                self.change(server)
                self.lead(cluster, server)
                with server.client() as client:
                    client.incr("counter")
            for server in cluster.servers[:2]:
                self.change(server, binary=PREVIOUS)
                self.lead(cluster, server)
                with server.client() as client:
                    client.incr("counter")
        cluster.wait_until_equal()
        with cluster[1].client() as client:
            self.assertEqual(client.get("counter"), "8")
            self.assertEqual(client.dbsize(), 101)

    def test_a_held_level_keeps_the_way_back(self):
        cluster = self.old_cluster(CALM + SMALL_LOGS)
        load = Load(cluster.servers)

        def roll(servers, *flags, **options):
            for server in servers:
                self.assertEqual(server.end(signal.SIGTERM), 0)
                server.start(*flags, **options)
                self.lead(cluster, server)
                load.wait_for_more()

        def upgrade():
            return run(RAFTCTL, "upgrade", "-c", cluster.config)

        roll(cluster.servers[:2], "--hold-feature-level", "yes")
        code, text = upgrade()
        self.assertEqual(code, 69, text)
        self.assertIn("server 3 runs an older release", text)
        roll(cluster.servers[2:], "--hold-feature-level", "yes")
        for server in cluster.servers:
            self.lead(cluster, server)
            load.wait_for_more()
            self.assertEqual(run(RAFTCTL, "snapshot", str(server.number), "-c", cluster.config)[0], 0)
        self.assertEqual(self.levels(cluster), {self.old_level})
        roll(cluster.servers, binary=PREVIOUS)
        roll(cluster.servers, "--hold-feature-level", "yes")
        self.assertEqual(self.levels(cluster), {self.old_level})
        self.assertEqual(upgrade(), (0, "feature level raised from %d to %d\n" % (self.old_level, newest_level())))
        self.wait_for_newest_level(cluster)
        self.assertIn("already at feature level", upgrade()[1])
        with cluster.wait_for_leader().client() as client:
            self.assertEqual(client.config_get("hold-feature-level"), {"hold-feature-level": "yes"})
        load.stop()
        load.check(self, cluster)

    test_a_held_level_keeps_the_way_back.__test__ = not FROM_SAME_LEVEL

    def test_upgrades_and_ways_back_while_leaders_are_killed(self):
        code, text = run(os.path.join(TOP, "tools", "raftstress"), "run", "--build", BUILD, "--other-build",
                         os.path.dirname(PREVIOUS), "--servers", "3", "--nemesis", "rolling,kill:leader",
                         "--rounds", "2", "--interval", "1.5s", "--least", "5", "--progress", "60s",
                         cwd=self.directory)
        self.assertEqual(code, 0, text)
        self.assertRegex(text, r"rolling upgrade of .* restarts, one at a time, with .* and back")
        self.assertIn("WATCH and EXEC lose no update | kept", text)
        verdict = r'skipped \| server 1 lacks "eval ' if FROM_0_1 else "kept"
        self.assertRegex(text, r"a script is atomic.* \| " + verdict)

    def test_data_above_the_disk_quota_stays_writable(self):
        small = self.cluster_on_small_disks(24 * MIB, "1MiB", SETTINGS + "trailing-entries 0\nsnapshot-ratio 0\n")
        cluster = self.old_cluster(cluster=small)
        keys = range(165)
        write_values(cluster[1], keys)
        for server in cluster.servers:
            code, text = run(RAFTCTL, "ok-to-stop", "-c", cluster.config, "--wait=30s", str(server.number))
            self.assertEqual(code, 0, text)
            self.change(server)
            self.lead(cluster, server)
            write_values(server, keys)
        quota = wait_until("the quota is logged", lambda: cluster[1].info().get("raft_disk_quota_bytes"))
        self.assertGreater(cluster[1].info()["raft_state_bytes"], quota)
        write_values(cluster[1], keys)
        with self.assertRaisesRegex(redis.ResponseError, "NOSPACE"):
            write_values(cluster[1], range(1000))
        free_space(cluster[1], "FLUSHALL")
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    test_data_above_the_disk_quota_stays_writable.__test__ = FROM_0_1  # later releases enforce the quota

    def old_dispute(self):
        """0.1.0 compares no digests, so there the dispute begins with the upgrade."""
        cluster = self.old_cluster(CALM + NO_TRAIL)
        if not FROM_0_1:
            return cluster, *begin_dispute(cluster, binary=PREVIOUS)
        leader = cluster.wait_for_leader()
        wrong, away = cluster.others(leader)
        away.kill()
        compact_past(leader, leader.info()["raft_last_index"])
        lose_a_write(cluster, wrong, binary=PREVIOUS)
        cluster.wait_until_equal()
        return cluster, leader, wrong, away

    def check_dispute_goes_on(self, cluster, intact, wrong, away, **options):
        """The intact servers commit without the third, and only its removal ends their alarm."""
        wrong.kill()
        away.start(**options)
        with intact.client() as client:
            self.assertTrue(client.set("after", 1))
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
        self.assertEqual([is_disputed(intact), away.info()["raft_state_copied"]], [True, 1])
        code, text = run(RAFTCTL, "member", "remove", str(wrong.number), "-c", cluster.config)
        self.assertEqual(code, 0, text)
        wait_until("the dispute ends", lambda: not any(map(is_disputed, cluster.running())))

    def test_cold_upgrade_in_a_dispute(self):
        cluster, intact, wrong, away = self.old_dispute()
        for server in intact, wrong:
            server.kill()
        for server in intact, wrong:
            server.start()
        wait_until("both are in dispute", lambda: is_disputed(intact) and is_disputed(wrong))
        self.check_dispute_goes_on(cluster, intact, wrong, away)

    def test_rolling_upgrade_in_a_dispute(self):
        cluster, intact, wrong, away = self.old_dispute()
        for server in intact, wrong:
            self.change(server)
            self.lead(cluster, intact)
        wait_until("both are in dispute", lambda: is_disputed(intact) and is_disputed(wrong))
        if not FROM_BEFORE_0_3:
            self.check_dispute_goes_on(cluster, intact, wrong, away, binary=PREVIOUS)
            return
        # The previous release would count its copy as a witness, so it gets none.
        wrong.kill()
        away.start(binary=PREVIOUS)
        wait_until("it follows", lambda: away.info().get("raft_leader_id") == intact.number)
        with intact.client(patient=False) as client, self.assertRaises(redis.RedisError):
            client.set("blocked", 1)
        self.assertLess(away.info()["raft_last_index"], intact.info()["raft_log_first_index"])
        away.kill()
        wrong.start()
        self.check_dispute_goes_on(cluster, intact, wrong, away)

    if not FROM_0_1:  # it compares no digests
        def test_a_leader_of_the_previous_release_does_not_count_a_copy(self):
            cluster, intact, wrong, away = self.old_dispute()
            self.change(intact)
            self.lead(cluster, intact)
            away.start()
            wait_until("it is a copy", lambda: away.info().get("raft_state_copied") == 1)
            cluster.wait_until_equal()
            self.lead(cluster, wrong)
            deadline = time.monotonic() + 2  # ten comparisons
            with wrong.client() as client:
                while time.monotonic() < deadline:
                    client.incr("n")
                    self.assertTrue(all(map(is_disputed, cluster.servers)))

    def upgrade_at_the_disk_quota(self, upgrade):
        """24 MiB leave a quota of about 150 values. 0.1.0 fills the disk unless its settings keep the log short."""
        log_bytes, short = ("1MiB", "trailing-entries 0\nsnapshot-ratio 0\n") if FROM_0_1 else ("6MiB", "")
        cluster = self.old_cluster(cluster=self.cluster_on_small_disks(24 * MIB, log_bytes, SETTINGS + CALM + short))

        def write(tag):
            write_values(cluster[1], range(140), tag)
        write("a")
        write("b")
        upgrade(cluster, write)
        self.wait_for_newest_level(cluster)
        write("e")
        with cluster[1].client() as client:
            with self.assertRaisesRegex(redis.ResponseError, "NOSPACE"):
                for key in range(140, 1000):
                    client.set(key, "f" * 50000)
            self.assertEqual(client.mget(0, 139), ["e" * 50000] * 2)
        free_space(cluster[1], "DEL", *range(70, 1000))
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def test_cold_upgrade_at_the_disk_quota(self):
        def upgrade(cluster, _):
            for server in cluster.servers:
                server.kill()
            for server in cluster.servers:
                server.start()
        self.upgrade_at_the_disk_quota(upgrade)

    def test_rolling_upgrade_and_back_at_the_disk_quota(self):
        def upgrade(cluster, write):
            self.change(cluster[2])
            self.lead(cluster, cluster[2])
            write("c")
            self.change(cluster[2], binary=PREVIOUS)
            cluster.wait_until_equal()
            for server in cluster.servers:
                self.change(server)
                self.lead(cluster, server)
                write("d")
        self.upgrade_at_the_disk_quota(upgrade)

    def test_directories_of_before_open(self):
        """All at once, after a crash; also as a file, for raftdump."""
        cluster = self.old_cluster(CALM + SMALL_LOGS)
        load = Load(cluster.servers)
        load.wait_for_more(500)
        for server in cluster.servers:
            server.kill()
        load.stop()
        for server in cluster.servers:
            code, text = run(RAFTDUMP, server.data)
            self.assertEqual(code, 0, text)
            server.start()
        cluster.wait_for_leader()
        load.check(self, cluster)
