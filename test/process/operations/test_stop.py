"""A server that is told to end, by SIGTERM or SIGINT: it answers before it goes."""
import re
import signal
import socket
import threading
import time

import pytest

import cluster
from cluster import CALM, PATIENCE, Case, Load, roaming, wait_until
from tls_clusters import Tls
from talkers import CLIENTS, Talker, command

pytestmark = pytest.mark.extended

LONG_GRACE = "stop-timeout 2m\nstop-grace 15s\n"


class Stop(Case):
    def use(self, design):
        before, cluster.DESIGN = cluster.DESIGN, design
        self.addCleanup(setattr, cluster, "DESIGN", before)

    def in_turn(self, design, number):
        """Each server in turn is told to end, and started again, under load. Nobody is left without
        an answer, unless idle for too long, or with one that says that the outcome is unknown."""
        self.use(design)
        servers = self.cluster(settings=CALM, name=design).start()
        stopping = threading.Event()
        ending = None
        talkers = [Talker(servers.servers, i, lambda server: server != ending, stopping) for i in range(CLIENTS)]

        def done():
            return sum(len(talker.done) for talker in talkers)

        def goes_on():
            enough = done() + 10 * CLIENTS
            wait_until("writes go on", lambda: done() >= enough)
        order = [servers.wait_for_leader()]
        order += [server for server in servers.servers if server is not order[0]]
        for server in order:
            goes_on()
            ending = server.number
            self.assertEqual(server.end(number), 0)
            goes_on()
            server.start()
            wait_until("it follows", lambda s=server: s.info().get("raft_leader_id", 0) != 0)
        stopping.set()
        for talker in talkers:
            talker.thread.join(PATIENCE)
            self.assertEqual((talker.thread.is_alive(), talker.wrong), (False, []))
        with servers[1].client() as client:
            for talker in talkers:
                for known, value in ((talker.done, lambda key: key), (talker.refused, lambda key: None)):
                    keys = list(known)
                    for first in range(0, len(keys), 500):
                        part = keys[first:first + 500]
                        self.assertEqual(client.mget(part), [value(key) for key in part])
        self.assertEqual(len(set(servers.wait_until_equal())), 1)

    def test_answers_everybody_per_state(self):
        self.in_turn("per-state", signal.SIGTERM)

    def test_answers_everybody_dispatch(self):
        self.in_turn("dispatch", signal.SIGTERM)

    def test_answers_everybody_dispatch_mailbox(self):
        self.in_turn("dispatch-mailbox", signal.SIGTERM)

    def test_answers_everybody_step(self):
        self.in_turn("step", signal.SIGINT)

    def test_answers_everybody_mixed(self):
        self.in_turn("mixed", signal.SIGTERM)

    def test_refuses_what_is_new_and_lets_the_silent_go(self):
        servers = self.cluster(settings=CALM).start()
        for server in (servers.wait_for_leader(), servers.followers()[0]):
            idle, busy = server.raw(), server.raw()
            busy.sendall(command("SET", "key", "1"))
            self.assertEqual(busy.recv(100), b"+OK\r\n")
            server.signal(signal.SIGTERM)
            heard = b""
            while b"stopping" not in heard:  # it may be the last to be told
                busy.sendall(command("SET", "key", "2"))
                heard = busy.recv(100)
                self.assertRegex(heard, rb"^(\+OK|-CLUSTERDOWN this server is stopping; .*)\r\n$")
            busy.sendall(command("PING") + command("CONFIG", "SET", "heartbeat", "20ms"))
            heard = b""
            while heard.count(b"\r\n") < 2:
                heard += busy.recv(200)
            self.assertRegex(heard, rb"^\+PONG\r\n-CLUSTERDOWN this server is stopping")
            self.assertEqual(idle.recv(100), b"")  # an end, and no reset
            self.assertEqual(busy.recv(100), b"")
            self.assertEqual(server.process.wait(PATIENCE), 0)
            server.process = None
            server.start()
            servers.wait_for_leader()

    def test_a_second_signal_ends_it_at_once(self):
        # Without the grace period, a pause of IDLE_SECONDS in the client lets the server finish.
        servers = self.cluster(settings=CALM + "stop-timeout 10m\nstop-grace 5m\n").start()
        server = servers.followers()[0]
        link = server.raw()

        def insist():
            try:
                while True:
                    link.sendall(command("PING"))
                    if not link.recv(100):
                        return
            except ConnectionError:
                return
        thread = threading.Thread(target=insist, daemon=True)
        thread.start()
        server.signal(signal.SIGTERM)
        wait_until("it was heard", lambda: "stopping because of SIGTERM" in server.log())
        time.sleep(0.3)
        self.assertIsNone(server.process.poll())
        self.assertEqual(server.end(signal.SIGINT), -signal.SIGINT)
        thread.join(PATIENCE)
        server.start()
        wait_until("it is back", lambda: server.info().get("raft_leader_id", 0) != 0)

    def test_insistence_and_silence_are_bounded(self):
        """Nobody to answer a write, and a client that does not leave: it ends all the same."""
        servers = self.cluster(settings=CALM + "stop-timeout 300ms\nforward-timeout 10m\n").start()
        leader = servers.wait_for_leader()
        server = [s for s in servers.servers if s is not leader][0]
        link = server.raw()
        leader.signal(signal.SIGSTOP)
        link.sendall(command("SET", "key", "value"))
        self.assertEqual(server.end(signal.SIGTERM), 0)
        answers = b""
        while True:
            more = link.recv(1000)
            if not more:
                break
            answers += more
        self.assertTrue(re.match(rb"^(-(TIMEOUT|CLUSTERDOWN) .*\r\n)?$", answers), answers)


class Grace(Tls):
    def restart_all(self, servers, connect):
        class Roaming(Load):
            def _client(self, at):
                return roaming(connect(self.servers[at % 3]), [("127.0.0.1", s.port) for s in self.servers])
        load = Roaming(servers.servers)
        self.addCleanup(load.stopping.set)
        for server in [servers.wait_for_leader(), *servers.followers()]:
            load.wait_for_more(200)
            self.assertEqual(server.end(signal.SIGTERM), 0)
            server.start()
            wait_until("it follows", lambda s=server: s.info().get("raft_leader_id", 0) != 0)
        load.stop()
        self.assertEqual((load.refused, load.unknown, load.counter_unknown), ({}, {}, 0))
        self.assertEqual(load.counter_done, len(load.done))
        load.check(self, servers)

    def test_a_rolling_restart_costs_no_error(self):
        servers = self.cluster(settings=CALM + LONG_GRACE + "leader-wait 10s\n").start()
        self.restart_all(servers, lambda server: server.client(patient=False))

    def test_nor_with_tls(self):
        servers = self.prepare(3, LONG_GRACE + "leader-wait 10s\nclient-tls offer\npeer-tls require\n").start()
        self.restart_all(servers, lambda server: self.client(server, patient=False))

    def test_a_transaction_is_finished_and_the_end_comes_with_its_answer(self):
        server = self.cluster(1, LONG_GRACE).start()[1]

        def ask(question, answer):
            link.sendall(question + b"\r\n")
            self.assertEqual(link.recv(100), answer + b"\r\n")

        def drains():
            ask(b"GET key", b"$-1")
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", server.port)) != 0
        with server.raw() as link:
            ask(b"WATCH key", b"+OK")
            server.signal(signal.SIGTERM)
            wait_until("it takes no new connections", drains)
            ask(b"GET key", b"$-1")
            time.sleep(2)  # longer than an idle connection is kept
            ask(b"MULTI", b"+OK")
            ask(b"INCR key", b"+QUEUED")
            ask(b"EXEC", b"*1\r\n:1")
            link.setblocking(False)
            self.assertEqual(link.recv(100), b"")

    def test_a_connection_with_an_unread_command_is_not_idle(self):
        server = self.cluster(1, "stop-timeout 2m\nstop-grace 30s\n").start()[1]
        with server.raw() as link:
            def drains():
                with socket.socket() as probe:
                    refused = probe.connect_ex(("127.0.0.1", server.port)) != 0
                link.sendall(b"PING\r\n")
                self.assertEqual(link.recv(100), b"+PONG\r\n")
                return refused
            server.signal(signal.SIGTERM)
            wait_until("it takes no new connections", drains)
            server.signal(signal.SIGSTOP)
            link.sendall(b"PING\r\n")
            time.sleep(3)  # as long as an idle connection is kept
            server.signal(signal.SIGCONT)
            self.assertEqual(link.recv(100), b"+PONG\r\n")

    def test_commands_are_refused_when_it_is_over(self):
        server = self.cluster(1, "stop-grace 2s\nstop-timeout 1m\n").start()[1]
        with server.raw() as link:
            link.sendall(b"WATCH key\r\n")
            heard = link.recv(100)
            server.signal(signal.SIGTERM)
            while heard in (b"+OK\r\n", b"$-1\r\n"):
                link.sendall(b"GET key\r\n")
                heard = link.recv(100)
            self.assertRegex(heard, b"^-CLUSTERDOWN this server is stopping")
