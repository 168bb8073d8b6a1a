"""SENTINEL, ROLE and failover events, and unmodified Sentinel clients that lose the leader."""
import json
import os
import select
import signal
import subprocess
import time

import pytest
import redis
from redis.sentinel import Sentinel

from cluster import CALM, PATIENCE, RAFTCTL, SLOW, TOP, Case, die_with_parent, keeps_clients, run, wait_until
from mailraft.harness.authority import Authority

pytestmark = pytest.mark.extended

HOST = "127.0.0.1"
CLUSTER_MODE = "redis-mode cluster\n"
SHORT_WAITS = f"leader-wait {500 * SLOW}ms\nforward-timeout {SLOW}s\n"


def isolate(cluster, victim):
    """Cuts the links between servers. Clients can still reach the victim."""
    code, text = run(RAFTCTL, "fault", "-c", cluster.config, "isolate", str(victim.number))
    assert code == 0, text


def start(cluster):
    cluster.with_sentinels().init()
    for server in cluster.servers:
        server.start("--allow-faults")
    wait_until("all servers vote", lambda: all(server.info().get("raft_voting") for server in cluster.servers))
    return cluster.wait_for_leader()


def failed_ports(server):
    nodes = server.client().execute_command("CLUSTER NODES")
    return [int(address.split(":")[1]) for address, node in nodes.items()
            if "fail" in node["flags"].split(",") and not node["connected"]]


class Protocol(Case):
    def test_every_server_describes_the_cluster(self):
        cluster = self.cluster(3, CALM + "sentinel-name mymaster\nredirect yes\n")
        leader = start(cluster)
        ports = {server.port for server in cluster.servers}
        for server in cluster.servers:
            client = server.sentinel.client()
            wait_until("all peers are connected", lambda: not failed_ports(server))
            master = client.sentinel_master("mymaster")
            self.assertEqual([master[key] for key in ("port", "flags", "quorum", "num-slaves", "num-other-sentinels")],
                             [leader.port, "master", 2, 2, 2])
            self.assertEqual(client.sentinel_masters(), {"mymaster": master})
            self.assertEqual(client.sentinel_get_master_addr_by_name("mymaster"), (HOST, leader.port))
            wait_until("all followers are offered", lambda: dict.fromkeys(ports - {leader.port}, "slave") == {
                row["port"]: row["flags"] for row in client.sentinel_slaves("mymaster")})
            self.assertEqual(client.execute_command("SENTINEL", "REPLICAS", "mymaster"),
                             client.execute_command("SENTINEL", "SLAVES", "mymaster"))
            self.assertEqual({row["port"] for row in client.sentinel_sentinels("mymaster")},
                             {other.sentinel.port for other in cluster.others(server)})
            role = server.client().role()
            if server is leader:
                self.assertEqual((role[0], {int(row[1]) for row in role[2]}), ("master", ports - {leader.port}))
            else:
                self.assertEqual(role[:4], ["slave", HOST, leader.port, "connected"])
        self.assertIsNone(client.sentinel_get_master_addr_by_name("other"))
        with self.assertRaisesRegex(redis.ResponseError, "No such master.*'mymaster'"):
            client.sentinel_master("other")

    def test_a_kill_is_published_and_marked(self):
        cluster = self.cluster(3, CALM + CLUSTER_MODE)
        old = start(cluster)
        subscriptions = [server.sentinel.client().pubsub() for server in cluster.followers()]
        for subscription in subscriptions:
            subscription.subscribe("+switch-master")
            self.assertEqual(subscription.get_message(timeout=PATIENCE)["type"], "subscribe")
        old.kill()
        new = cluster.wait_for_leader()
        for subscription in subscriptions:
            self.assertEqual(subscription.get_message(timeout=PATIENCE)["data"],
                             f"test {HOST} {old.port} {HOST} {new.port}")
        for server in cluster.running():
            wait_until("the dead server is marked", lambda: failed_ports(server) == [old.port])
            wait_until("only the old leader is down", lambda: [old.port] == [
                row["port"] for row in server.sentinel.client().sentinel_slaves("test") if row["is_sdown"]])
        old.start()
        wait_until("the mark is cleared", lambda: not failed_ports(new))

    def test_the_events_that_move_node_redis_are_delayed_without_a_release(self):
        cluster = self.cluster(3, CALM)
        old = start(cluster)
        peer = cluster.followers()[0]
        peer.sentinel.client().sentinel_masters()
        subscription = peer.sentinel.client().pubsub()
        subscription.subscribe("+sdown", "+slave")
        for _ in range(2):
            self.assertEqual(subscription.get_message(timeout=PATIENCE)["type"], "subscribe")
        began = time.monotonic()
        old.kill()
        event = subscription.get_message(timeout=PATIENCE)
        self.assertGreater(time.monotonic() - began, 1.5)
        while event["channel"] != "+slave":
            event = subscription.get_message(timeout=PATIENCE)
        self.assertRegex(event["data"], rf"^slave {HOST}:\d+ {HOST} \d+ @ test {HOST} \d+$")

    def test_every_server_marks_a_frozen_follower(self):
        """Its links stay open, so only the leader can notice."""
        cluster = self.cluster(3, "election-timeout 1s..1200ms\n" + CLUSTER_MODE)
        start(cluster)
        frozen = cluster.followers()[0]
        others = cluster.others(frozen)

        def marked(server):
            sentinel = server.sentinel.client()
            return ([row["port"] for row in sentinel.sentinel_slaves("test") if row["is_sdown"]],
                    [row["port"] for row in sentinel.sentinel_sentinels("test") if row["is_sdown"]],
                    failed_ports(server))
        frozen.signal(signal.SIGSTOP)
        for server in others:
            wait_until("it is marked", lambda: marked(server) == ([frozen.port], [frozen.sentinel.port], [frozen.port]))
        frozen.signal(signal.SIGCONT)
        for server in others:
            wait_until("the mark is cleared", lambda: marked(server) == ([], [], []))

    def test_no_server_offers_an_unhealthy_follower(self):
        cluster = self.cluster(3, CALM)
        leader = start(cluster)
        victim, other = cluster.followers()

        def offered():
            return {row["port"] for row in other.sentinel.client().sentinel_slaves("test") if row["flags"] == "slave"}
        cut = f"cut {leader.number} to {victim.number}"
        for words, ports in (cut, {other.port}), ("heal", {victim.port, other.port}):
            code, text = run(RAFTCTL, "fault", "-c", cluster.config, *words.split())
            self.assertEqual(code, 0, text)
            wait_until("a follower offers only the healthy followers", lambda: offered() == ports)

    def test_a_stalled_leader_does_not_name_itself(self):
        """A sole voter stays the leader, so only the stall can mark it."""
        cluster = self.cluster(1, CALM).with_sentinels()
        cluster.init()
        server = cluster[1]
        server.start_on_faulty_disk()
        self.addCleanup(server.disk.order)
        client = cluster.wait_for_leader().sentinel.client(patient=False)
        self.assertTrue(server.client().set("key", "old"))
        self.assertEqual(client.sentinel_get_master_addr_by_name("test"), (HOST, server.port))
        server.disk.order(stalled=1)
        with server.raw() as writer:
            writer.sendall(b"SET key new\r\n")
            wait_until("the stall is reported", lambda: server.info().get("raft_stalled_ms"))
            self.assertIsNone(client.sentinel_get_master_addr_by_name("test"))
            self.assertTrue(client.sentinel_masters()["test"]["is_sdown"])
            server.disk.order()
            wait_until("it names itself again", lambda: (
                server.sentinel.client().sentinel_get_master_addr_by_name("test") == (HOST, server.port)))

    @keeps_clients
    def test_clients_are_unaffected_until_sentinel_is_used(self):
        cluster = self.cluster(3, SHORT_WAITS)
        old = start(cluster)
        subscription = old.client().pubsub()
        subscription.psubscribe("*")
        self.assertEqual(subscription.get_message(timeout=PATIENCE)["type"], "psubscribe")
        with old.raw() as connection, connection.makefile("rb") as replies:
            isolate(cluster, old)
            for _ in range(4):  # longer than three election timeouts
                connection.sendall(b"GET key\r\n")
                self.assertRegex(replies.readline(), b"^-CLUSTERDOWN")
            self.assertIsNone(subscription.get_message())
            client = old.sentinel.client(patient=False)
            self.assertTrue(client.sentinel_masters()["test"]["is_sdown"])
            self.assertIsNone(client.sentinel_get_master_addr_by_name("test"))
            self.assertEqual(replies.readline(), b"")


class Failover:
    """Subclasses provide connect(), which returns a function that tries to write a key once."""

    def check(self, fault, secure, ask_leader_first):
        settings, options = SHORT_WAITS, {}
        if secure:
            authority = Authority(os.path.join(self.directory, "tls"))
            authority.sign("server", "DNS:localhost", f"IP:{HOST}")
            settings += (f"tls-cert-file {authority.directory}/server.crt\n"
                         f"tls-key-file {authority.directory}/server.key\n"
                         f"tls-ca-cert-file {authority.certificate}\nclient-tls offer\nrequirepass admin-password\n")
            options = {"username": "app", "password": "app-password", "ca": authority.certificate}
        cluster = self.cluster(3, settings)
        cluster.password = "admin-password" if secure else None
        leader = start(cluster)
        if secure:
            leader.client().execute_command("ACL SETUSER app on >app-password ~app:* +@read +@write")
            cluster.wait_until_equal()
        servers = sorted(cluster.servers, key=lambda server: (server is leader) != ask_leader_first)
        write = self.connect([server.sentinel.port for server in servers], **options)
        wait_until("the first write", lambda: write("app:before"))
        fault(cluster, leader)
        wait_until("a write after the fault", lambda: write("app:after"))
        survivor = next(server for server in servers if server is not leader)
        self.assertEqual(survivor.client().mget("app:before", "app:after"), ["written", "written"])

    def test_kill(self):
        self.check(lambda _, leader: leader.kill(), secure=False, ask_leader_first=False)

    def test_kill_with_password_and_tls(self):
        self.check(lambda _, leader: leader.kill(), secure=True, ask_leader_first=True)

    def test_isolation(self):
        self.check(isolate, secure=False, ask_leader_first=False)

    def test_isolation_with_password_and_tls(self):
        self.check(isolate, secure=True, ask_leader_first=True)


class RedisPy(Failover, Case):
    def connect(self, ports, ca=None, **options):
        if ca:
            options.update(ssl=True, ssl_ca_certs=ca)
        options["socket_timeout"] = 2 * PATIENCE  # the failover must not depend on it
        client = Sentinel([(HOST, port) for port in ports], sentinel_kwargs=options, **options).master_for("test")

        def write(key):
            try:
                return client.set(key, "written")
            except redis.RedisError as error:
                print(repr(error))
                return False
        return write


class NodeFailover(Failover):
    def connect(self, ports, **options):
        modules = os.path.join(TOP, "build", "node", "node_modules")
        self.assertTrue(os.path.isdir(modules), "run tools/setup extended")
        process = self.enterContext(subprocess.Popen(
            ["node", os.path.join(TOP, "test", "process", "node", "sentinel_client.js"), self.library,
             json.dumps({"name": "test", "ports": ports, **options})],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env={**os.environ, "NODE_PATH": modules},
            preexec_fn=die_with_parent))
        self.addCleanup(process.kill)

        def write(key):
            print(key, file=process.stdin, flush=True)
            self.assertTrue(select.select([process.stdout], [], [], PATIENCE)[0], "the client hangs")
            reply = process.stdout.readline()
            print(reply)
            return reply == "OK\n"
        return write


class Ioredis(NodeFailover, Case):
    library = "ioredis"


class NodeRedis(NodeFailover, Case):
    library = "node-redis"

    @pytest.mark.nightly
    def test_freeze(self):
        """Only Sentinel's delayed events can move the client."""
        self.check(lambda _, leader: leader.signal(signal.SIGSTOP), secure=False, ask_leader_first=False)
