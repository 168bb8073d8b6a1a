"""Commands with many arguments, values of the largest default size, and commands beyond the limits."""
import os
import resource
import signal

import pytest
import redis

from cluster import CALM, HEAVY, RAFTCTL, SLOW, Case, limited, run, wait_until
from small_disks import MIB, SmallDisks
from diverging import compact_past
from wire import Wire

pytestmark = pytest.mark.extended

DEFAULT_SEGMENTS = "segment-bytes 64MiB\n"  # the harness lowers them otherwise
SMALL = "segment-bytes 2MiB\nclient-input-bytes 1MiB\nmax-value-bytes 512KiB\n"
NO_TRAIL = "trailing-entries 0\nsnapshot-log-bytes 1MiB\nsnapshot-ratio 0\n"
TOO_LARGE = "-ERR the command is larger than 1048576 bytes (client-input-bytes)"


def sizes_in_mib(server):
    info = server.client().info("clients")
    return info["max_value_bytes"] // MIB, info["max_command_bytes"] // MIB


class ManyArguments(Case):
    def setUp(self):
        super().setUp()
        self.server = self.cluster(1, CALM + SMALL).start()[1]
        self.wire = Wire(self, self.server)
        self.names = [f"room:{number}:" for number in range(1500)]

    def test_subscriptions(self):
        other = Wire(self, self.server)
        for prefix, publish in ("", "PUBLISH"), ("p", "PUBLISH"), ("s", "SPUBLISH"):
            self.wire.send([prefix + "subscribe", *self.names])
            self.assertEqual(self.wire.read(), [prefix + "subscribe", self.names[0], 1])
            self.assertEqual([self.wire.read()[1] for _ in self.names[1:]], self.names[1:])
            self.assertEqual(other(publish, self.names[-1], "hello"), 1)
            self.assertEqual(self.wire.read()[-1], "hello")
            self.wire.send([prefix + "unsubscribe", *self.names])
            self.assertEqual([self.wire.read()[2] for _ in self.names][-1], 0)

    def test_other_commands_of_the_port(self):
        wire, names = self.wire, self.names
        self.assertEqual(wire("PUBSUB", "NUMSUB", *names)[::2], names)
        self.assertEqual(wire("COMMAND", "GETKEYS", "DEL", *names), names)
        self.assertEqual(wire("ACL", "DELUSER", *names), 0)
        own = wire("CLIENT ID")
        self.assertIn(f"id={own} ", wire("CLIENT", "LIST", "ID", *range(own + 4990, own - 10, -1)))
        prefixes = [word for name in names for word in ("PREFIX", name)]
        self.assertIn("at most 1024 prefixes", wire("CLIENT", "TRACKING", "ON", "BCAST", *prefixes))
        self.assertEqual(wire("CLIENT", "TRACKING", "ON", "BCAST", *prefixes[:2048]), "+OK")
        self.assertEqual(wire("CONFIG", "GET", *names), "-ERR 'config' takes at most 1023 arguments")


class Oversized(Case):
    def test_the_error_takes_the_place_of_the_reply(self):
        wire = Wire(self, self.cluster(1, CALM + SMALL).start()[1])
        large = ("SET", "n", "FLUSHALL\r\n" * 300000)
        self.assertEqual(wire.pipeline("INCR n", large, large, "INCR n"), [1, TOO_LARGE, TOO_LARGE, 2])
        for commands in ("MULTI", large), (("WATCH", *["k" * 1000] * 2000), "MULTI"):
            replies = wire.pipeline(*commands, "INCR n", "EXEC")
            self.assertIn(TOO_LARGE, replies)
            self.assertRegex(replies[-1], "^-EXECABORT")
        wire.send("CLIENT REPLY SKIP", large)
        self.assertEqual(wire("GET n"), "2")

    def test_the_error_waits_for_unread_replies(self):
        server = self.cluster(1, CALM + SMALL + "client-output-bytes 1MiB\n").start()[1]
        wire = Wire(self, server)
        wire("SET", "key", "v" * 400000)
        wire("GET key")
        server.client().execute_command("CONFIG", "SET", "max-value-bytes", 10, "max-key-bytes", 10,
                                        "message-bytes", 1024, "client-input-bytes", 2048)
        replies = wire.pipeline(*(["GET key"] * 3 + [("ECHO", "e" * 2048)]) * 20)
        self.assertEqual([reply[:4] for reply in replies], (["vvvv"] * 3 + ["-ERR"]) * 20)

    def test_it_is_not_buffered_and_must_not_stall(self):
        server = self.cluster(1, CALM + SMALL + f"client-stall-timeout {SLOW}s\n").start()[1]
        with server.raw() as connection:
            connection.sendall(b"*2\r\n$4\r\nECHO\r\n$100000000\r\n" + bytes(24 * MIB))
            self.assertLess(server.client().info("memory")["clients_memory_bytes"], MIB)
            self.assertEqual(connection.recv(100), b"")
        self.assertIn("left a command incomplete", server.log())


class ChangeHistory(Case):
    def test_values_larger_than_the_history_lose_no_notification(self):
        server = self.cluster(1, CALM + "watch-history-bytes 2MiB\nnotify-keyspace-events EA\n").start()[1]
        wire, client, value = Wire(self, server), server.client(), bytes(4 * MIB)
        wire("SUBSCRIBE __keyevent@0__:set")
        for _ in range(4):
            client.mset({"before": 1, "large": value, "after": 1})
            self.assertEqual([wire.read()[2] for _ in range(3)], ["before", "large", "after"])


class DefaultSizes(SmallDisks):
    def test_they_follow_other_settings_and_survive_a_rewrite(self):
        cluster = self.cluster(1, CALM + DEFAULT_SEGMENTS).start()
        server = cluster[1]
        self.assertEqual(sizes_in_mib(server), (32, 33))
        server.client().config_set("client-input-bytes", "20MiB")
        self.assertEqual(sizes_in_mib(server), (8, 20))

        cluster = self.cluster(1, CALM + "client-input-bytes 16MiB\n", name="explicit").start()
        server = cluster[1]
        self.assertEqual(Wire(self, server)("CONFIG SET client-input-bytes 40MiB max-value-bytes 8MiB"), "+OK")
        server.client().config_rewrite()
        server.end(signal.SIGTERM)
        server.start()
        cluster.wait_for_leader()
        self.assertEqual(sizes_in_mib(server), (8, 40))

    @pytest.mark.skipif(SLOW > 1, reason="a sanitizer cannot run under a memory limit")
    def test_little_memory(self):
        cluster = self.cluster(1, CALM + DEFAULT_SEGMENTS)
        cluster.init()
        cluster[1].start(prepare=limited({resource.RLIMIT_DATA: 512 * MIB}))
        self.assertEqual(sizes_in_mib(cluster.wait_for_leader()), (8, 16))

    def test_small_disks(self):
        cluster = self.cluster_on_small_disks(256 * MIB, settings=CALM + DEFAULT_SEGMENTS + "snapshot-log-bytes %s\n")
        self.assertEqual(sizes_in_mib(cluster.start()[1]), (8, 16))

    def test_the_largest_value_at_a_follower_in_a_snapshot_and_in_a_backup(self):
        waits = "leader-wait 60s\nforward-timeout 60s\n"
        cluster = self.cluster(3, HEAVY + DEFAULT_SEGMENTS + NO_TRAIL + waits).start()
        follower, absent = cluster.followers()
        absent.end(signal.SIGKILL)
        last_index = cluster.wait_for_leader().info()["raft_last_index"]
        value = os.urandom(MIB) * 32
        client = follower.client(decode_responses=False)
        self.assertEqual(client.hset("hash", "field", value), 1)
        self.assertTrue(client.pipeline().set("key", value).get("key").execute() == [True, value])
        self.assertTrue(client.eval("return redis.call('set', KEYS[1], ARGV[1])", 1, "key", value[::-1]))
        self.assertRaisesRegex(redis.ResponseError, "max-value-bytes", client.set, "key", value + b"!")
        self.assertRaisesRegex(redis.ResponseError, "client-input-bytes", client.set, "key", value * 2)
        compact_past(cluster.wait_for_leader(), last_index)
        absent.start()
        wait_until("the snapshot is installed", lambda: absent.info().get("raft_snapshots_installed"))
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
        backup = os.path.join(self.directory, "backup.snap")
        self.assertEqual(run(RAFTCTL, "backup", "-c", cluster.config, backup)[0], 0)
        restored = self.cluster(1, HEAVY + DEFAULT_SEGMENTS, name="restored")
        self.assertEqual(run(*restored[1].words("--restore", backup))[0], 0)
        restored[1].start()
        for server in absent, restored.wait_for_leader():
            client = server.client(decode_responses=False)
            self.assertTrue([client.hget("hash", "field"), client.get("key")] == [value, value[::-1]])
