"""A server that is told to end, by SIGTERM or SIGINT: it answers before it goes."""
import itertools
import re
import select
import signal
import socket
import threading
import time

import pytest

import cluster
from cluster import CALM, PATIENCE, Case, Load, roaming, wait_until
from tls_clusters import Tls
from resenders import Resenders
from talkers import command
from wire import Wire

pytestmark = pytest.mark.extended

LONG_GRACE = "stop-timeout 2m\nstop-grace 15s\n"
PATIENT = "stop-timeout 1m\nleader-wait 30s\nforward-timeout 30s\n"


def restart_under_resenders(case, servers, connect, number=signal.SIGTERM):
    load = Resenders(servers.servers, connect)
    case.addCleanup(load.stopping.set)
    for server in [servers.wait_for_leader(), *servers.followers()]:
        load.wait_for_progress()
        case.assertEqual(server.end(number), 0)
        server.start()
        servers.wait_until_joined()
    load.check(case, servers[1].client())
    case.assertEqual(len(set(servers.wait_until_equal())), 1)


class Stop(Case):
    def use(self, design):
        before, cluster.DESIGN = cluster.DESIGN, design
        self.addCleanup(setattr, cluster, "DESIGN", before)

    def in_turn(self, design, number, settings=""):
        self.use(design)
        servers = self.cluster(settings=CALM + PATIENT + settings, name=design).start()
        restart_under_resenders(self, servers, lambda server: server.raw(), number)

    def test_answers_everybody_per_state(self):
        self.in_turn("per-state", signal.SIGTERM)

    def test_answers_everybody_dispatch(self):
        self.in_turn("dispatch", signal.SIGTERM)

    def test_answers_everybody_dispatch_mailbox(self):
        self.in_turn("dispatch-mailbox", signal.SIGTERM, "stop-grace 0ms\n")

    def test_answers_everybody_step(self):
        self.in_turn("step", signal.SIGINT)

    def test_answers_everybody_mixed(self):
        self.in_turn("mixed", signal.SIGTERM)

    def test_a_busy_subscriber_gets_whole_messages_and_then_the_end(self):
        servers = self.cluster(settings=CALM + PATIENT).start()
        server, other = servers.followers()
        subscriber, publisher = Wire(self, server), other.client()
        subscriber("SUBSCRIBE news")
        wait_until("messages arrive", lambda: publisher.publish("news", 0) is not None and
                   select.select([subscriber.socket], [], [], 0.1)[0])
        server.signal(signal.SIGTERM)
        numbers = itertools.count(1)
        wait_until("it exits", lambda: publisher.publish("news", next(numbers)) < 0 or server.process.poll() == 0)
        received = [int(message[2]) for message in iter(subscriber.read, "") if message[2] != "0"]
        self.assertEqual(received, list(range(1, len(received) + 1)))

    def test_a_subscription_to_sentinel_events_ends_last(self):
        """node-redis would leave the server with commands in flight, and resend them."""
        server = self.cluster(1, LONG_GRACE).with_sentinels().start()[1]
        events, writer = Wire(self, server.sentinel), Wire(self, server)
        events("SENTINEL MASTERS")
        events("PSUBSCRIBE +slave")
        self.assertEqual(writer("WATCH key"), "+OK")
        server.signal(signal.SIGTERM)
        self.assertEqual(select.select([events.socket], [], [], 2.5)[0], [])
        writer.socket.close()
        self.assertEqual(events.read(), "")

    def test_a_second_signal_ends_it_at_once(self):
        # With a short grace period, the server would finish first.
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

    def test_resenders_with_tls(self):
        servers = self.prepare(3, PATIENT + "client-tls offer\n").start()
        context = self.context()
        restart_under_resenders(
            self, servers, lambda server: context.wrap_socket(server.raw(), server_hostname="localhost"))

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

    def test_a_cut_in_the_pause_of_a_pipeline_is_logged(self):
        server = self.cluster(1, LONG_GRACE).start()[1]
        pausing, finished = Wire(self, server), Wire(self, server)
        self.assertEqual([pausing("GET n"), finished("GET n")], [None, None])
        server.signal(signal.SIGTERM)

        def drains():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", server.port)) != 0
        wait_until("it takes no new connections", drains)
        self.assertEqual([finished("INCR n"), finished.read()], [1, ""])
        finished.close()
        self.assertEqual([pausing("INCR n"), pausing.read()], [2, ""])
        time.sleep(0.3)
        pausing.send("INCR n")
        pausing.close()
        self.assertEqual(server.process.wait(PATIENCE), 0)
        self.assertIn("sent more after a write and the cut of their connection: 1;", server.log_text())

    def test_an_endless_transaction_is_cut_without_an_error_and_counted(self):
        server = self.cluster(1, "stop-timeout 8s\n").start()[1]
        wire = Wire(self, server)
        self.assertEqual(wire("WATCH key"), "+OK")
        server.signal(signal.SIGTERM)
        self.assertEqual(wait_until("it is cut", lambda: [reply] if (reply := wire("GET key")) is not None else []),
                         [""])
        self.assertEqual(server.process.wait(PATIENCE), 0)
        self.assertIn("connections cut inside a pipeline or transaction: 1", server.log_text())
