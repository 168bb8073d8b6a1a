"""Clients that move to another server and resend neither write twice nor overwrite their later writes."""
import itertools
import math
import select
import signal
import socket
import threading
import time
import urllib.error
import urllib.request

import pytest

from cluster import CALM, PATIENCE, RAFTCTL, Case, free_http_base, run, wait_until
from wire import Wire

pytestmark = pytest.mark.extended

SHEDDING = "shed-clients yes\n"


class Balancer(Case):
    def start(self, settings):
        self.base = free_http_base(3)
        self.group = self.cluster(3, f"http-base 127.0.0.1:{self.base}\n{settings}").start()
        self.server = self.group.followers()[0]
        wait_until("it is ready", lambda: self.check() == 200)

    def check(self, path="/readyz?balancer"):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(f"http://127.0.0.1:{self.base + self.server.number}{path}", timeout=PATIENCE) as reply:
                return reply.status
        except urllib.error.HTTPError as error:
            return error.code

    def test_a_leaderless_server_is_drained_only_if_it_sheds(self):
        self.start(SHEDDING)
        for other in self.group.others(self.server):
            other.kill()
        wait_until("it is drained", lambda: self.check() == 404)
        self.assertEqual(self.check("/readyz"), 503)
        self.assertEqual(Wire(self, self.server)("CONFIG SET shed-clients no"), "+OK")
        wait_until("the balancer must close its connections", lambda: self.check() == 503)

    def test_a_write_waits_for_its_outcome_through_an_outage(self):
        self.start(SHEDDING + "election-timeout 2s..3s\n")
        stays, idle = Wire(self, self.server), Wire(self, self.server)
        self.assertEqual([stays("INCR n"), idle("GET n")], [1, "1"])
        self.assertEqual(idle("CONFIG SET leader-wait 300ms forward-timeout 1s"), "+OK")
        self.check()
        others = self.group.others(self.server)
        for other in others:
            other.signal(signal.SIGSTOP)
        wait_until("they are frozen", lambda: all(other.is_stopped() for other in others))
        stays.send("INCR n")
        self.assertEqual(idle.read(), "")  # it is shed after both timeouts have passed
        self.assertEqual(Wire(self, self.server)("CONFIG SET leader-wait 30s forward-timeout 30s"), "+OK")
        for other in others:
            other.signal(signal.SIGCONT)
        self.assertEqual([stays.read(), stays("GET n")], [2, "2"])

    def test_a_stopping_server_is_drained_and_waits_for_a_pipeline(self):
        self.start(CALM + "stop-grace 0ms\nstop-timeout 10m\n")
        wire = Wire(self, self.server)
        wire.socket.sendall(b"INCR n\r\nINCR")
        self.assertEqual(wire.read(), 1)
        self.server.signal(signal.SIGTERM)
        wait_until("it is drained", lambda: self.check() == 404)
        time.sleep(0.6)  # a connection without an effect has been cut by now
        wire.socket.sendall(b" n\r\n")
        self.assertEqual([wire.read(), wire.read()], [2, ""])


class Thaw(Case):
    def test_a_frozen_server_drops_the_write_of_a_client_that_has_left(self):
        group = self.cluster(3, "election-timeout 500ms..1s\nleader-wait 30s\n").start()
        frozen, other = group.followers()
        left, stays = Wire(self, frozen), Wire(self, frozen)
        self.assertEqual([left("GET key"), stays("GET key")], [None, None])
        frozen.signal(signal.SIGSTOP)
        wait_until("it is frozen", frozen.is_stopped)
        left.send("SET key old")
        left.socket.shutdown(socket.SHUT_WR)  # the server sees the same as after a close
        stays.send("SET other 1")
        other.client().set("key", "new")
        time.sleep(1.2)
        frozen.signal(signal.SIGCONT)
        self.assertEqual([left.read(), stays.read(), stays("GET key")], ["", "+OK", "new"])

    def test_it_also_drops_it_if_the_client_leaves_just_after_the_thaw(self):
        group = self.cluster(3, "election-timeout 500ms..1s\nleader-wait 60s\n").start()
        frozen = group.followers()[0]
        others = group.others(frozen)
        left, stays = Wire(self, frozen), Wire(self, frozen)
        self.assertEqual([left("GET key"), stays("GET key")], [None, None])
        for other in others:
            other.kill()
        wait_until("it has no leader", lambda: not frozen.info().get("raft_leader_id"))
        frozen.signal(signal.SIGSTOP)
        wait_until("it is frozen", frozen.is_stopped)
        left.send("SET key old")
        stays.send("SET other 1")
        time.sleep(1.2)
        frozen.signal(signal.SIGCONT)
        self.assertEqual(Wire(self, frozen)("PING"), "+PONG")  # so it has read the earlier input
        left.socket.shutdown(socket.SHUT_WR)
        for other in others:
            other.start()
        self.assertEqual([stays.read(), stays("GET key")], ["+OK", None])


class MasterSwitch(Case):
    def setUp(self):
        super().setUp()
        self.group = self.cluster(3, CALM + "leader-wait 30s\n").with_sentinels().start()
        self.old = self.group.wait_for_leader()
        self.new, self.peer = self.group.others(self.old)
        self.events = Wire(self, self.peer.sentinel)
        self.events("SUBSCRIBE +switch-master")
        for server in self.group.servers:
            self.assertEqual(self.master(server), self.old.port)

    def master(self, server):
        return int(Wire(self, server.sentinel)("SENTINEL get-master-addr-by-name test")[1])

    def transfer(self):
        words = RAFTCTL, "-c", self.group.config, "transfer", str(self.new.number)
        wait_until("the transfer", lambda: run(*words)[0] == 0)

    def test_the_switch_waits_for_a_transaction_but_not_for_ever(self):
        wire = Wire(self, self.old)
        self.assertEqual(wire("WATCH key"), "+OK")
        began = time.monotonic()
        self.transfer()
        self.assertEqual(self.master(self.peer), self.new.port)
        self.assertGreater(time.monotonic() - began, 1.1)
        self.assertRegex(self.events.read()[2], f" {self.old.port} .* {self.new.port}$")
        self.assertEqual(wire.pipeline("MULTI", "INCR key", "EXEC")[2], [1])

    def test_the_hold_splits_no_pipeline(self):
        """go-redis would resend all of it to the new master. Each read ends between two commands."""
        def attempt():
            """Returns whether the switch waited, unless the host was too slow to tell."""
            wire, times = Wire(self, self.old), [time.monotonic()]
            wire.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            transfer = threading.Thread(target=self.transfer)
            transfer.start()
            end = math.inf
            while times[-1] < end:
                wire.send("INCR n")
                times.append(time.monotonic())
                time.sleep(0.005)
                if not transfer.is_alive():
                    end = min(end, times[-1] + 0.15)
            has_waited = not select.select([self.events.socket], [], [], 0)[0]
            was_prompt = time.monotonic() - times[0] < 0.45 and max(b - a for a, b in itertools.pairwise(times)) < 0.03
            self.assertEqual(self.events.read()[1], "+switch-master")
            self.assertEqual({type(wire.read()) for _ in times[1:]}, {int})
            self.old, self.new = self.new, self.old
            self.assertEqual({self.master(server) for server in self.group.servers}, {self.old.port})
            return (has_waited or was_prompt) and [has_waited]
        self.assertEqual(wait_until("a prompt attempt", attempt), [True])

    def test_a_stop_outlasts_a_long_hold(self):
        """redis-py does not retry in Sentinel mode, so a close in place of the reply would end an RQ worker."""
        watcher, held = Wire(self, self.old), Wire(self, self.old)
        self.assertEqual([watcher("WATCH key"), held("GET key")], ["+OK", None])  # the watcher prolongs the hold
        self.transfer()
        held.send("INCR key")
        self.old.signal(signal.SIGTERM)
        self.assertEqual([held.read(), held.read()], [1, ""])

    def test_an_outage_answers_a_pipeline_that_has_written(self):
        wire = Wire(self, self.old)
        self.assertEqual(wire("CONFIG SET leader-wait 8s"), "+OK")  # longer than three election timeouts
        wire.send("RPUSH requests job", "BLPOP replies 0", "DEL replies", "PUBLISH done 1")
        self.assertEqual(wire.read(), 1)
        wait_until("it is blocked", lambda: self.old.client().info("clients")["blocked_clients"] == 1)
        for other in self.group.others(self.old):
            other.kill()
        self.assertEqual([wire.read()[:12] for _ in range(4)], ["-CLUSTERDOWN"] * 3 + [""])

    def test_idle_clients_leave_before_the_server_is_cut_off(self):
        """redis-py does not retry in Sentinel mode, so RQ fails a job that ends while its connection is here."""
        idle, blocked = Wire(self, self.old), Wire(self, self.old)
        self.assertEqual(idle("INCR n"), 1)
        self.assertEqual(blocked("CONFIG SET leader-wait 1m election-timeout 300ms..400ms"), "+OK")
        blocked.send("BLPOP jobs 0")
        wait_until("it is blocked", lambda: self.old.client().info("clients")["blocked_clients"] == 1)
        others = self.group.others(self.old)
        for other in others:
            other.signal(signal.SIGSTOP)
        self.assertEqual(idle.read(), "")
        for other in others:
            other.signal(signal.SIGCONT)
        self.group.wait_for_leader().client().rpush("jobs", "job")
        self.assertEqual(blocked.read(), ["jobs", "job"])

    def test_node_redis_gets_more_time_to_move(self):
        wire = Wire(self, self.old)
        self.assertEqual(wire.pipeline("CLIENT SETINFO LIB-NAME node-redis", "GET key"), ["+OK", None])
        began = time.monotonic()
        self.transfer()
        self.events.read()
        self.assertEqual(wire("INCR key"), 1)
        self.assertGreater(time.monotonic() - began, 1.9)

    def test_the_old_master_drops_what_a_client_sent_before_it_moved(self):
        def attempt():
            """Returns the replies, unless the host was too slow to close within the hold."""
            transaction, moves, stays = (Wire(self, self.old) for _ in range(3))
            self.assertEqual([transaction("WATCH key"), moves("GET key"), stays("GET key")], ["+OK", None, None])
            began = time.monotonic()
            self.transfer()
            wait_until("the old master knows", lambda: self.old.info().get("raft_leader_id") == self.new.number)
            moves.send("SET key old")
            moves.socket.shutdown(socket.SHUT_WR)
            stays.send("EXISTS other")
            was_prompt = time.monotonic() - began < 1.1
            replies = [moves.read(), stays.read(), stays("GETDEL key")]
            transaction.close()
            self.old, self.new = self.new, self.old
            self.assertEqual({self.master(server) for server in self.group.servers}, {self.old.port})
            return was_prompt and replies
        self.assertEqual(wait_until("a prompt attempt", attempt), ["", 0, None])
