"""Large replies share their bytes with the store. They must stay intact, and count as client memory."""
import random
import socket

import pytest

from blocked_clients import PATIENT, Blocking
from cluster import CALM, WAITS, wait_until
from gateways import WithGateway
from wire import Wire

pytestmark = pytest.mark.extended

MIB = 1 << 20
LARGE = 12 * MIB  # more than the sockets' buffers take
ROOMY = CALM + "segment-bytes 16MiB\nclient-input-bytes 13MiB\nmax-value-bytes 12800KiB\n"


def value_of(size, seed=0):
    return random.Random(seed).randbytes(size).decode("latin-1")


def memory(server):
    with server.client() as client:
        return client.info("memory")


class LargeReplies(Blocking):
    def begin_reading(self, server, *words):
        """A client whose reply has begun, and mostly waits in the server."""
        before = memory(server)["client_output_bytes"]
        wire = Wire(self, server)
        wire.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        wire.send(words)
        self.assertEqual(wire.socket.recv(2, socket.MSG_PEEK), b"$1")
        wait_until("the reply is charged", lambda: memory(server)["client_output_bytes"] > before + LARGE // 2)
        return wire

    def assert_same(self, got, expected, what=None):
        if got != expected:
            self.fail(f"{what}: got {got!r:.200}")  # a difference of megabytes is of no use

    def test_a_reply_outlives_every_change_of_its_key(self):
        server = self.cluster(1, ROOMY + "maxmemory-policy allkeys-lru\n").start().wait_for_leader()
        writer, value, other = Wire(self, server), value_of(LARGE), value_of(LARGE, 1)
        for change in (("SET", "k", other), ("DEL", "k"), ("APPEND", "k", "more"), ("SETRANGE", "k", LARGE - 4, "edit"),
                       ("SETBIT", "k", 8 * LARGE - 1, 1), ("PEXPIRE", "k", 1), ("FLUSHALL",),
                       ("CONFIG", "SET", "maxmemory", "1mb")):
            writer("SET", "k", value[:-1])
            writer("APPEND", "k", value[-1])  # now the block has room, in which the next APPEND writes
            reader = self.begin_reading(server, "GET", "k")
            self.assertNotRegex(str(writer(*change)), "^-")
            if change[0] in ("PEXPIRE", "CONFIG"):
                wait_until("the key is gone", lambda: writer("EXISTS k") == 0)
            self.assertGreater(memory(server)["clients_memory_bytes"], LARGE)
            self.assert_same(reader.read(), value, change[0])
            self.assertEqual(reader("PING"), "+PONG")
        wait_until("all is given back", lambda: memory(server)["clients_memory_bytes"] < MIB)
        self.assertEqual(memory(server)["client_output_bytes"], 0)

    def test_a_reply_outlives_a_snapshot_install(self):
        cluster = self.start_with_faults(PATIENT + ROOMY + "trailing-entries 0\nlog-memory-bytes 16KiB\n")
        leader, server, value = cluster.wait_for_leader(), cluster.followers()[0], value_of(LARGE)
        Wire(self, leader)("SET", "k", value)
        cluster.wait_until_equal()
        reader = self.begin_reading(server, "GET", "k")
        self.fault(cluster, "isolate", server.number)
        known = leader.info()["raft_last_index"]

        def compacted():
            leader.client().set("k", "x" * LARGE)
            for other in cluster.others(server):
                other.client().execute_command("RAFT.SNAPSHOT")
            return all(other.info()["raft_log_first_index"] > known + 1 for other in cluster.others(server))
        wait_until("the log is compacted", compacted)
        self.fault(cluster, "heal")
        wait_until("the snapshot is installed", lambda: server.info()["raft_snapshots_installed"] > 0)
        self.assert_same(reader.read(), value)

    def test_every_way_to_the_client_gives_the_same_bytes(self):
        cluster = self.cluster(settings=CALM + WAITS).start()
        a, b, c = value_of(20000), value_of(200000, 1), value_of(1500000, 2)
        writer = Wire(self, cluster.wait_for_leader())
        writer.pipeline(("MSET", "a", a, "b", b, "c", c, "empty", ""), ("HSET", "h", "f", c))
        cases = [("GET a", a), ("GET b", b), ("GET c", c), ("GETRANGE c 5 -6", c[5:-5]),
                 ("SUBSTR c 100 30099", c[100:30100]), ("MGET a empty c b a", [a, "", c, b, a]),
                 ("HGET h f", c), ("HGETALL h", ["f", c]),
                 (("EVAL_RO", "return #redis.call('GET', KEYS[1])", 1, "c"), len(c))]
        commands, replies = [command for command, _ in cases], [reply for _, reply in cases]
        for server in cluster.wait_for_leader(), cluster.followers()[0]:
            for protocol in 2, 3:
                wire = Wire(self, server)
                wire("HELLO", protocol)
                self.assert_same(wire("MGET b absent c"), [b, wire("GET absent"), c])  # RESP2 converts it
                for command, reply in cases:
                    self.assert_same(wire(command), reply, command)
                self.assert_same(wire.pipeline(*commands), replies)
                self.assert_same(wire.pipeline("SET x y", *commands)[1:], replies)
                self.assert_same(wire.pipeline("INFO", *commands)[1:], replies)  # these wait in their slots
                self.assert_same(wire.pipeline("MULTI", *commands, "EXEC")[-1], replies)
                wire.send("CLIENT REPLY SKIP", "GET c")
                self.assertEqual(wire("CLIENT TRACKING ON"), "+OK")
                self.assert_same(wire.pipeline(*commands), replies)

    def test_info_totals_follow_the_connections(self):
        server = self.cluster(1, ROOMY).start().wait_for_leader()
        Wire(self, server)("SET", "k", value_of(LARGE))
        reader, sender = self.begin_reading(server, "GET", "k"), Wire(self, server)
        sender.socket.sendall(b"*2\r\n$4\r\nECHO\r\n$%d\r\n" % (2 * MIB) + b"x" * MIB)
        wait_until("the partial command is counted", lambda: MIB <= memory(server)["client_input_bytes"] < 4 * MIB)
        reader.close()
        sender.close()
        wait_until("neither is counted", lambda: memory(server)["client_input_bytes"] < MIB // 4 and
                   memory(server)["client_output_bytes"] == 0)


class ThroughGateway(WithGateway):
    def test_a_record_has_the_size_of_the_whole_reply(self):
        self.start(CALM)
        wire, small, large = self.wire(), value_of(20000), value_of(1500000, 1)
        wire.pipeline(("MSET", "small", small, "large", large), ("HSET", "h", "f", large))
        replies = wire.pipeline("GET small", "MGET large small", "HGET h f", "PING")
        self.assertTrue(replies == [small, [large, small], large, "+PONG"])
