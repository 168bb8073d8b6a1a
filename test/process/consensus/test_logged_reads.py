"""A read that follows a write in flight on its connection goes through the log."""
import signal

import pytest

from cluster import CALM, Case, wait_until
from observing import wait_until_it_serves
from client_cache import Cache
from wire import Wire, alternate, logged_reads

pytestmark = pytest.mark.extended

PATIENT = "leader-wait 60s\nforward-timeout 60s\n"  # an election then causes no error
SMALL_LOG = ("snapshot-log-bytes 64KiB\nsnapshot-ratio 0\ntrailing-entries 20\nsegment-bytes 1MiB\n"
             "client-input-bytes 512KiB\nmax-value-bytes 256KiB\nmessage-bytes 256KiB\n")


class LoggedReads(Case):
    def verified_cluster(self, settings):
        """A follower logs reads only once the leader has compared its state."""
        cluster = self.cluster(settings=settings).start()
        for follower in cluster.followers():
            wait_until_it_serves(follower)
        return cluster

    def assert_equal_states(self, cluster):
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def test_a_mixed_pipeline_shares_syncs_and_plain_reads_stay_out_of_the_log(self):
        cluster = self.verified_cluster(CALM)
        leader = cluster.wait_for_leader()
        for server in leader, cluster.others(leader)[0]:
            wire, before = Wire(self, server), leader.info()["raft_syncs"]
            wire("CONFIG RESETSTAT")
            alternate(self, wire, server.number, 1000)
            self.assertLess(leader.info()["raft_syncs"] - before, 100)
            logged = logged_reads(server)
            self.assertGreater(logged, 900)
            self.assertEqual(wire.pipeline(*[("GET", server.number)] * 100), ["1000"] * 100)
            self.assertEqual(logged_reads(server), logged)
            with server.client() as client:
                self.assertEqual(client.info("commandstats")["cmdstat_get"]["calls"], 1100)

    def test_replies_are_those_of_plain_reads_and_no_state_changes(self):
        cluster = self.verified_cluster(PATIENT + SMALL_LOG + "max-answer-bytes 256KiB\n")
        follower = cluster.followers()[0]
        wire = Wire(self, follower)
        wire.pipeline("SELECT 3", "SET s text PXAT 4398046511104", "HSET h f v", "ZADD z 1.5 m", "XADD x 1-1 f v",
                      ("RPUSH", "l", *["x" * 100] * 3000))
        reads = ["GET s", "GET h", "PEXPIRETIME s", "MGET s none", "HGETALL h", "ZRANGE z 0 -1 WITHSCORES", "KEYS s*",
                 "SCAN 0 MATCH h COUNT 1000", "DBSIZE", "XREAD STREAMS x 0", "SRANDMEMBER none", "LRANGE l 0 -1",
                 ("EVAL_RO", "return redis.call('get', KEYS[1])", 1, "s"),
                 ("EVAL_RO", "return redis.call('del', 's')", 0)]
        expected = wire.pipeline(*reads)
        self.assertIn("max-answer-bytes", expected[reads.index("LRANGE l 0 -1")])
        self.assertEqual(wire.pipeline("SET s text KEEPTTL", *reads)[1:], expected)
        self.assertEqual(logged_reads(follower), len(reads))
        self.assertIn(wire.pipeline("SET t 1 EX 100", "TTL t")[1], (99, 100))
        self.assertAlmostEqual(wire.pipeline("SET t 1", "TTL s")[1], wire("TTL s"), delta=600)  # by the date
        self.assert_equal_states(cluster)
        for server in cluster.servers:
            server.end(signal.SIGKILL)
        for server in cluster.servers:
            server.start()
        cluster.wait_until_joined()
        self.assert_equal_states(cluster)
        self.assertEqual(Wire(self, follower).pipeline("SELECT 3", *reads[:3])[1:], expected[:3])

    def test_with_transactions_blocking_commands_and_acls(self):
        cluster = self.verified_cluster(PATIENT)
        follower = cluster.followers()[0]
        self.assertEqual(Wire(self, follower)("ACL SETUSER app on >pw ~app:* +@read +@write"), "+OK")
        wire = Wire(self, follower, "app", "pw")
        replies = wire.pipeline("INCR app:n", "GET other", "GET app:n", "WATCH app:n", "MULTI", "INCR app:n",
                                "GET app:n", "EXEC", "GET app:n", "RPUSH app:l a", "LLEN app:l", "BLPOP app:l 0",
                                "LLEN app:l")
        self.assertRegex(replies.pop(1), "^-NOPERM")
        self.assertEqual(replies, [1, "1", "+OK", "+OK", "+QUEUED", "+QUEUED", [2, "2"], "2", 1, 1, ["app:l", "a"], 0])

    def test_a_logged_read_is_tracked(self):
        cluster = self.verified_cluster(PATIENT)
        leader = cluster.wait_for_leader()
        writer = Wire(self, leader)
        writer("SET k 0")
        for server in leader, cluster.others(leader)[0]:
            for options in "", "noloop":
                cache, before = Cache(self, server, options), logged_reads(server)
                cache.sync()
                self.assertEqual(cache.pipeline("SET other 1", "GET k", "SET other 2")[1], writer("GET k"))
                self.assertEqual((logged_reads(server), cache.sync()), (before + 1, []))
                writer("SET k 3")
                self.assertEqual(cache.sync(), [["k"]])

            cache = Cache(self, server)
            cache.send("SET other 1", "GET k", "SET k 4")
            self.assertEqual((cache.read(), cache.read(), cache.pushes), ("+OK", "3", []))
            self.assertEqual((cache.read(), cache.pushes), ("+OK", [["k"]]))

    def test_reads_keep_their_position_in_a_failover(self):
        cluster = self.verified_cluster(PATIENT)
        leader = cluster.wait_for_leader()
        wires = [Wire(self, server) for server in cluster.others(leader)]
        leader.signal(signal.SIGSTOP)
        for key, wire in enumerate(wires):
            wire.send(*[(name, key) for _ in range(200) for name in ("INCR", "GET")])
        wait_until("the reads are in flight", lambda: all(map(logged_reads, cluster.others(leader))))
        leader.end(signal.SIGKILL)
        for wire in wires:
            self.assertEqual([int(wire.read()) for _ in range(400)], sorted([*range(1, 201)] * 2))
        self.assert_equal_states(cluster)

    def test_after_a_snapshot_install(self):
        cluster = self.verified_cluster(PATIENT + SMALL_LOG)
        leader = cluster.wait_for_leader()
        absent, other = cluster.others(leader)
        missing = absent.info()["raft_last_index"] + 100
        absent.end(signal.SIGKILL)
        wire = Wire(self, other)
        wait_until("the log is compacted", lambda: alternate(self, wire, "k" * 500, 500) and
                   leader.info()["raft_log_first_index"] > missing)
        absent.start()
        cluster.wait_until_joined()
        wait_until_it_serves(absent)
        alternate(self, Wire(self, absent), "k" * 500, 100)
        self.assertGreater(logged_reads(absent), 0)
        self.assertGreater(absent.info()["raft_snapshots_installed"], 0)
        self.assert_equal_states(cluster)

    def test_large_replies_exceed_the_queue_between_servers(self):
        cluster = self.verified_cluster(PATIENT + SMALL_LOG + "window-bytes 1MiB\npeer-queue-bytes 2MiB\n")
        follower = cluster.followers()[0]
        wire, value = Wire(self, follower), "v" * 250000
        wire("SET", "large", value)
        alternate(self, wire, "small", 100)  # the port now expects small replies
        replies = wire.pipeline(*["APPEND large x", "GET large"] * 200)
        self.assertEqual([len(reply) for reply in replies[1::2]], [*range(len(value) + 1, len(value) + 201)])

    def test_replies_far_beyond_the_output_limit_all_arrive(self):
        server = self.cluster(count=1, settings="client-output-bytes 1MiB\n").start()[1]
        wire = Wire(self, server)
        wire("SET", "large", "v" * 200000)
        alternate(self, wire, "small", 100)
        wire.send("INCR n", *["GET large"] * 300, "INCR n")
        first, *reads, last = (wire.read() for _ in range(302))
        self.assertEqual((first, last), (1, 2))
        self.assertEqual({reply[:5] for reply in reads}, {"vvvvv"})
