"""A healthy cluster slows heavy clients down, and refuses nothing. Small limits keep the loads small."""
import concurrent.futures
import pathlib
import signal
import socket

import pytest

from cluster import BUILD, CALM, HEAVY, SLOW, Case, keeps_clients, wait_until
from mailraft.stress import network
from wire import Wire

pytestmark = pytest.mark.extended

SMALL = "client-input-bytes 2MiB\nmax-value-bytes 1MiB\nsegment-bytes 17MiB\n" \
        "client-output-bytes 1MiB\nclients-memory-bytes 16MiB\n"
VALUE = "v" * 1000000


def together(work, items):
    with concurrent.futures.ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(work, items))


def lengths(replies):
    return [len(reply) if reply.startswith("v") else reply for reply in replies]


class Memory(Case):
    def start(self, count=1, settings=""):
        cluster = self.cluster(count, HEAVY + SMALL + settings).start()
        return cluster.followers()[0] if count > 1 else cluster[1]

    def test_a_bulk_load_at_every_server_has_no_holes(self):
        cluster = self.start(3, "uncommitted-bytes 256KiB\nclient-mail-bytes 1MiB\n").cluster
        replies = together(lambda server: Wire(self, server).pipeline(
            *[("RPUSH", server.number, VALUE[:100000])] * 100), cluster.servers)
        self.assertEqual(replies, [list(range(1, 101))] * 3)

    def test_commands_in_flight_do_not_get_their_client_evicted(self):
        server = self.start(3, "client-mail-bytes 256MiB\n")
        wire = Wire(self, server)
        self.assertEqual(set(wire.pipeline(*[("SET", "key", VALUE[:200000])] * 500)), {"+OK"})

    def test_a_small_command_in_pieces_holds_too_little_to_be_evicted(self):
        server = self.start()
        wire, observer = Wire(self, server), server.client()
        number = str(wire("CLIENT ID"))

        def field(name):
            return int(observer.client_list(client_id=[number])[0][name])
        for sent, piece in enumerate((b"ECHO", b" hel"), 1):
            wire.socket.sendall(piece)
            wait_until("the server has read the piece", lambda: field("qbuf") == 4 * sent)
        self.assertLess(field("tot-mem"), 16 * 1024)
        wire.socket.sendall(b"lo\r\n")
        self.assertEqual(wire.read(), "hello")

    def test_many_connections_write_read_and_pop_a_large_value_each(self):
        server = self.start(3)
        wires = [Wire(self, server) for _ in range(60)]
        self.assertCountEqual(together(lambda wire: wire("RPUSH", "jobs", VALUE), wires), range(1, 61))
        for command in "LINDEX jobs 0", "BLPOP jobs 0":
            for wire in wires:
                wire.send(command)
            replies = together(Wire.read, wires)
            self.assertEqual(lengths(one if isinstance(one, str) else one[1] for one in replies), [len(VALUE)] * 60)

    def test_pipelined_pops_lose_nothing(self):
        wire = Wire(self, self.start())
        wire.pipeline(*["LPOP jobs"] * 2000)  # the port now expects small replies
        wire.pipeline(*[("RPUSH", "jobs", VALUE[:200000])] * 200)
        self.assertEqual(lengths(wire.pipeline(*["LPOP jobs"] * 200)), [200000] * 200)

    def test_large_replies_to_writes_follow_many_small_ones(self):
        wire = Wire(self, self.start())
        wire.pipeline("SET small v", ("SET", "large", VALUE[:40000]))
        replies = wire.pipeline(*["GETEX small EX 900"] * 3000, *["GETEX large EX 900"] * 1000)
        self.assertEqual(lengths(replies), [1] * 3000 + [40000] * 1000)

    def test_large_reads_between_writes_follow_many_small_ones(self):
        server, large = self.start(), VALUE[:40000]
        Wire(self, server)("HSET", "hash", "field", large)
        # A value that is no string; one that the pipeline itself stores; and the same, stored by another client.
        for read, write in ("HGET hash field", "INCR n"), ("GET k", ("SET", "k", large)), ("GET k", "INCR n"):
            replies = Wire(self, server).pipeline(*["INCR n", "GET n"] * 3000, write, *["INCR n", read, read] * 500)
            self.assertEqual(replies.count(large), 1000, read)

    def test_reads_that_are_larger_than_expected_wait_and_keep_their_order(self):
        server = self.start(3)
        wire, writer = Wire(self, server), Wire(self, server)
        wire("SET", "large", VALUE[:500000])
        wire.pipeline(*["GET small"] * 2000)
        wire.send(*["GET large", "STRLEN large"] * 100, "DEL large")
        seen = []
        for _ in range(100):
            seen += [len(wire.read()), wire.read()]
            if len(seen) < 20:
                writer("APPEND large v")
        self.assertEqual(seen, sorted(seen))
        self.assertEqual((seen[0], seen[-1], wire.read()), (500000, 500009, 1))

    def test_a_pipeline_is_sent_and_closed_before_any_reply_is_read(self):
        wire, key = Wire(self, self.start(settings="client-stall-timeout %ds\n" % (10 * SLOW))), "k" * 2000
        wire.socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 65536)
        wire("SET", key, VALUE[:10000])
        wire.send(*[("GET", key)] * 5000)
        wire.socket.shutdown(socket.SHUT_WR)
        self.assertEqual(lengths(wire.read() for _ in range(5001)), [10000] * 5000 + [""])


class Deadlines(Case):
    def test_a_light_client_does_not_wait_for_the_whole_backlog(self):
        server = self.cluster(1, CALM).start()[1]
        light, *heavy = [Wire(self, server) for _ in range(11)]
        for wire in light, *heavy:
            wire("SADD", "set", *range(200))
        server.signal(signal.SIGSTOP)
        for wire in heavy:
            wire.send(*["SUNIONSTORE copy set", "INCR n"] * 500)
        light.send("INCR n")
        server.signal(signal.SIGCONT)
        self.assertLess(light.read(), 1000)

    def lose_the_majority(self, cluster, connections):
        server = cluster.followers()[0]
        wires = [Wire(self, server) for _ in range(connections)]
        for wire in wires:
            wait_until("it is logged in", lambda: wire("EXISTS n") == 0)
        for other in cluster.others(server):
            other.end(signal.SIGKILL)
        wait_until("it has no leader", lambda: server.info()["raft_leader_id"] == 0)
        return wires

    @keeps_clients
    def test_waiting_connections_fail_as_not_executed_without_a_leader(self):
        wires = self.lose_the_majority(self.cluster(settings="leader-wait 300ms\n").start(), 300)
        for wire in wires:
            wire.send(*["INCR n"] * 30)
        self.assertEqual({wire.read() for wire in wires for _ in range(30)},
                         {"-CLUSTERDOWN no leader is known; nothing was executed",
                          "-CLUSTERDOWN the leader could not be reached; nothing was executed"})

    @keeps_clients
    def test_uploads_that_wait_for_memory_fail_together_without_a_leader(self):
        cluster = self.cluster(settings=SMALL + "leader-wait 1s\n").start()
        wires = self.lose_the_majority(cluster, 80)
        replies = together(lambda wire: wire("SET", "key", VALUE), wires)
        self.assertEqual({reply.split()[0] for reply in replies}, {"-CLUSTERDOWN"})
        self.assertLess(sum("no leader is known" in reply for reply in replies), 20)  # these waited one by one

    def test_short_commands_outlast_the_timeout_at_a_follower(self):
        cluster = self.cluster(settings=HEAVY + "forward-timeout %dms\n" % (1000 * SLOW)).start()
        heavy, light = (Wire(self, server) for server in cluster.followers())
        members = 2500 // SLOW  # sanitizers slow an allocation down by much more than SLOW
        light("SADD", "set", *range(members))
        heavy.pipeline(*["INCR n"] * 5000)  # opens the window
        heavy.send(*["SINTERSTORE copy set set"] * 1000)
        self.assertEqual(heavy.read(), members)
        self.assertEqual(light.pipeline("SCARD copy", "INCR n"), [members, 5001])
        self.assertEqual({heavy.read() for _ in range(999)}, {members})

    def test_a_value_outlasts_the_timeouts_on_slow_links(self):
        cluster = self.cluster(settings=CALM + "forward-timeout %dms\n" % (1500 * SLOW))
        proxy = network.Proxy([], BUILD)
        self.addCleanup(proxy.process.communicate)
        for server in cluster.servers:
            server.peer_address = "127.0.0.1:%d" % server.peer_port
            proxy.servers.append(server)
            proxy.add(server)
        for server in cluster.servers:
            server.own_config = server.data + ".conf"
            pathlib.Path(server.own_config).write_text(
                pathlib.Path(cluster.config).read_text() + proxy.dial_lines(server))
        term = cluster.start().wait_for_leader().info()["raft_current_term"]
        for pair in proxy.pairs:
            proxy.tell("rate %d %d 1000000" % pair)
        replies = together(lambda server: Wire(self, server)("SET", server.number, VALUE * 3), cluster.followers())
        self.assertEqual(replies, ["+OK", "+OK"])
        self.assertEqual(cluster.wait_for_leader().info()["raft_current_term"], term)
