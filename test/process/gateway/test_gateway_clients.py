"""What a client of raftgate keeps while it moves between servers."""
import random
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import PATIENCE, wait_until
from gateways import WithGateway, calm_down
from mailraft.harness import resp

pytestmark = pytest.mark.extended


class Clients(WithGateway):
    def setUp(self):
        super().setUp()
        self.start(relayed=True)
        calm_down(self.members)
        self.other = self.wire()

    def lose_replies(self, wire, *commands, until):
        """The commands run, but their replies do not reach the gateway before it has moved the client."""
        for relay in self.relays.values():
            relay.drop_output()
        wire.send(*commands)
        wait_until("the commands have run", until)
        for relay in self.relays.values():
            relay.cut()


class State(Clients):
    def test_protocol_database_name_and_reply_mode(self):
        wire = self.wire()
        wire.pipeline("HELLO 3 SETNAME first", "SELECT 3", "CLIENT SETNAME second", "HSET h f v")
        wire.send("CLIENT REPLY OFF", "INCR n")
        self.move()
        wire.send("INCR n", "CLIENT REPLY ON", "CLIENT REPLY SKIP")
        self.assertEqual(wire.read(), "+OK")
        self.move()
        wire.send("INCR n", "HGETALL h")
        self.assertEqual(resp.read_value(wire.file), ("%", [("$", b"f"), ("$", b"v")]))
        self.assertEqual(wire.pipeline("GET n", "CLIENT GETNAME", "RESET"), ["3", "second", "+RESET"])
        self.move()
        self.assertEqual(wire.pipeline("GET n", "CLIENT GETNAME"), [None, None])
        self.assertEqual(self.gateway.dropped(), {})

    def test_watch_and_multi(self):
        calm, disturbed, spoilt = self.wire(), self.wire(), self.wire()
        for wire, key in (calm, "a"), (disturbed, "b"):
            self.assertEqual(wire.pipeline(f"WATCH {key}", "MULTI", f"INCR {key}"), ["+OK", "+OK", "+QUEUED"])
        self.assertRegex(spoilt.pipeline("MULTI", "INCR c", "INCR")[2], "^-ERR wrong number")
        self.other("SET b 7")
        self.move()
        self.assertEqual(calm.pipeline("INCR a", "EXEC"), ["+QUEUED", [1, 2]])
        self.assertIsNone(disturbed("EXEC"))
        self.assertRegex(spoilt("EXEC"), "^-EXECABORT")
        self.assertEqual(self.other("MGET a b c"), ["2", "7", None])

    def test_a_login_moves_until_its_password_is_withdrawn(self):
        self.other("ACL SETUSER app on >old ~* +@all")
        wire = self.wire("app", "old")
        self.move()
        self.assertEqual(wire("ACL WHOAMI"), "app")
        self.other("ACL SETUSER app resetpass >new")
        self.move()
        self.assertEqual(wire.read(), "")
        self.assertEqual(self.wire()("ACL WHOAMI"), "default")  # it may get the same lane
        self.assertNotIn("old", self.gateway.log_text().split())

    def test_state_that_cannot_move_disconnects_only_its_client(self):
        monitor = self.wire()
        self.assertEqual(monitor("MONITOR"), "+OK")
        self.move()
        while monitor.read():
            pass
        self.assertEqual(self.gateway.dropped(), {"pinned": 1})
        self.assertEqual(self.other("PING"), "+PONG")

    def test_writes_whose_replies_were_lost_run_once(self):
        wire, direct = self.wire(), self.members[1].client()
        wire("RPUSH jobs a b c")
        self.lose_replies(wire, "LPOP jobs", "INCR n", "GET n", "MULTI", "INCR n", "LPOP jobs", "EXEC",
                          until=lambda: direct.get("n"))
        self.assertEqual([wire.read() for _ in range(7)], ["a", 1, "1", "+OK", "+QUEUED", "+QUEUED", [2, "b"]])
        self.assertEqual(wire.pipeline("GET n", "LRANGE jobs 0 -1"), ["2", ["c"]])
        self.assertGreater(self.gateway.metrics()["resent_bytes_total"], 0)


class Blocking(Clients):
    def test_pops_and_stream_reads_miss_nothing(self):
        popper, reader = self.wire(), self.wire()
        self.other("XADD s 1-1 old entry")
        popper.send("BLPOP jobs 0")
        reader.send("XREAD BLOCK 0 STREAMS s $")
        self.wait_for_blocked(2)
        self.move()
        self.wait_for_blocked(2)
        self.assertEqual(self.other("PING"), "+PONG")
        for relay in self.relays.values():
            relay.drop_output()
        direct = self.members[1].client()
        direct.xadd("s", {"new": "entry"}, "2-1")
        direct.rpush("jobs", "first", "second")
        for relay in self.relays.values():
            relay.cut()
        self.assertEqual(popper.read(), ["jobs", "first"])
        self.assertEqual(reader.read(), [["s", [["2-1", ["new", "entry"]]]]])
        self.assertEqual(self.other("LRANGE jobs 0 -1"), ["second"])

    def test_moves_neither_shorten_nor_restart_a_timeout(self):
        wire, began = self.wire(), time.monotonic()
        wire.send("BLPOP nothing 2")
        with ThreadPoolExecutor(1) as pool:
            reply = pool.submit(lambda: (wire.read(), time.monotonic() - began))
            wait_until("the pop times out", lambda: self.move() or reply.done())
        self.assertIsNone(reply.result()[0])
        self.assertGreater(reply.result()[1], 1.95)

    def test_a_blocked_client_that_leaves_takes_no_job(self):
        wire = self.wire()
        wire.send("BLPOP jobs 0")
        self.wait_for_blocked(1)
        wire.close()
        self.wait_for_blocked(0)
        self.assertEqual(self.other.pipeline("RPUSH jobs a", "LLEN jobs"), [1, 1])


class Departures(Clients):
    def test_quit_kill_and_malformed_input_close_the_client(self):
        quitter, killed, malformed = self.wire(), self.wire(), self.wire()
        self.assertEqual(quitter.pipeline("INCR n", "QUIT", "INCR n"), [1, "+OK", ""])
        killed("CLIENT SETNAME victim")
        wait_until("it is killed", lambda: self.other(f"CLIENT KILL ID {killed('CLIENT ID')}") == 1)
        self.assertEqual(killed.read(), "")
        malformed.socket.sendall(b"*1\r\n$x\r\n")
        self.assertRegex(malformed.read(), "^-ERR Protocol error")
        self.assertEqual(malformed.read(), "")
        self.assertEqual(self.other("GET n"), "1")

    def test_short_connections_reuse_lanes_without_their_state(self):
        for count in range(1, 101):
            wire = self.wire()
            self.assertEqual(wire.pipeline("INCR n", "SELECT 1", "MULTI"), [count, "+OK", "+OK"])
            wire.close()
        for _ in range(50):
            wire = self.wire()
            wire.send("GET sent", "INCR sent")
            wire.socket.shutdown(socket.SHUT_WR)
            self.assertEqual([type(wire.read()) for _ in range(2)][1:] + [wire.read()], [int, ""])
        self.assertEqual(self.other("GET sent"), "50")

    @pytest.mark.nightly
    def test_writes_of_clients_that_have_closed_survive_a_move(self):
        """The gateway resends them for only a second, so a busy host may need another attempt."""
        def attempt():
            key = f"n{time.monotonic_ns()}"
            relay = self.relays[self.server_in_use()]
            relay.hold_input()
            for _ in range(30):
                with socket.create_connection((self.gateway.host, self.gateway.port)) as client:
                    client.sendall(resp.command(["INCR", key]))
            relay.cut()
            wait_until("they are gone", lambda: self.gateway.metrics()["clients"] == 1)
            time.sleep(1)
            count = int(self.other("GET", key) or 0)
            self.assertLessEqual(count, 30)
            return count == 30
        wait_until("all 30 writes are executed", attempt)


class Large(Clients):
    def test_a_large_value_moves_in_both_directions(self):
        wire, value = self.wire(), random.randbytes(1 << 20).decode("latin-1")
        data = resp.command(["APPEND", "k", value.encode("latin-1")])
        wire.socket.sendall(data[:600000])
        self.move()
        wire.socket.sendall(data[600000:])
        self.assertEqual(wire.read(), len(value))
        wire.send(*["GET k"] * 12)
        self.assertTrue(wire.read() == value)
        self.move()
        self.assertEqual([wire.read() == value for _ in range(11)], [True] * 11)

    @pytest.mark.nightly
    def test_a_pipeline_of_40_mb_that_is_written_before_it_is_read(self):
        wire, pairs = self.wire(), 20000
        wire.socket.settimeout(10 * PATIENCE)
        for first in range(0, pairs, 100):
            wire.send(*(words for n in range(first, first + 100) for words in (("SET", "k", f"{n:2000}"), "GET k")))
            if first == pairs // 2:
                self.move()
        for number in range(pairs):
            self.assertEqual((wire.read(), wire.read()), ("+OK", f"{number:2000}"))

    def test_a_client_that_does_not_read_delays_no_other(self):
        self.other("SET", "k", "x" * 100000)
        stalled = self.wire()
        stalled.send(*["GET k"] * 200, "INCR n")
        for count in range(1, 20):
            self.assertEqual(self.other("INCR other"), count)
        self.assertEqual([len(stalled.read()) for _ in range(200)] + [stalled.read()], [100000] * 200 + [1])


class Deferred(WithGateway):
    def test_a_watch_behind_reads_that_wait_for_their_client(self):
        self.start("client-output-bytes 1MiB")
        calm_down(self.members)
        wire, other, size = self.wire(), self.wire(), 2_000_000
        other("SET", "k", "x" * size)
        wire.send(*["GET k"] * 4, "WATCH w", "INCR n")
        self.assertEqual([other("INCR other") for _ in range(20)], list(range(1, 21)))
        self.assertEqual([len(wire.read()) for _ in range(4)] + [wire.read(), wire.read()], [size] * 4 + ["+OK", 1])
        self.assertEqual(self.gateway.dropped(), {})
