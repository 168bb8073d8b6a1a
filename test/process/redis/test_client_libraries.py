"""The table of client libraries in docs/clients.md: failover in each mode, and whether a write is resent."""
import os
import re
import signal
import time

import pytest

from cluster import CALM, RAFTCTL, TOP, Case, run, wait_until
from line_program import INSTALLED, RETRIES, SOURCES, Program
from wire import Wire

pytestmark = pytest.mark.nightly


class Library:
    """Subclasses give the command, and `resends`: for each mode, whether a write whose reply is lost runs twice."""

    def start(self, mode, settings):
        cluster = self.cluster(3, settings + "redis-mode cluster\n" * (mode == "cluster")).with_sentinels().start()
        return cluster, cluster.wait_for_leader()

    def connect(self, mode, variant, servers):
        ports = (server.sentinel.port if mode == "sentinel" else server.port for server in servers)
        client = Program(self, *self.command, mode, variant, *ports)
        wait_until("the first write", lambda: client("before").isdigit())
        return client

    def check_failover(self, mode, variant="default"):
        """The leader comes first in the list of addresses, which is the worst case."""
        cluster, leader = self.start(mode, CALM)
        followers = cluster.others(leader)
        client = self.connect(mode, variant, followers[:1] if mode == "single" else [leader, *followers])
        self.assertIs(cluster.wait_for_leader(), leader)
        leader.kill()
        began, errors = time.monotonic(), []
        wait_until("a write succeeds", lambda: (reply := client("after")).isdigit() or errors.append(reply), RETRIES)
        print(f"{mode}, {variant}: failover took {time.monotonic() - began:.1f} s, with {len(errors)} errors")
        self.assertIsNotNone(followers[1].client().get("after"))

    def executions(self, mode, variant="default"):
        """Closes the connection while a write is in the leader's log and cannot commit."""
        cluster, leader = self.start(mode, "election-timeout 5s..6s\n")
        followers = cluster.others(leader)
        client = self.connect(mode, variant, [leader] if mode == "single" else cluster.servers)
        operator, monitor = Wire(self, leader), Wire(self, leader)
        self.assertEqual([operator("GET counter"), monitor("MONITOR")], [None, "+OK"])
        last = leader.info()["raft_last_index"]
        for follower in followers:
            follower.signal(signal.SIGSTOP)
        client.send("counter")
        sender = wait_until("the write arrives", lambda: re.search(r' (\S+)\] "\w+" "counter"', monitor.read()))[1]
        wait_until("it is logged", lambda: leader.info()["raft_last_index"] > last)
        operator.send(("CLIENT", "KILL", sender))  # its reply waits for the frozen servers
        self.assertEqual(Wire(self, leader)("PING"), "+PONG")  # so it has read the earlier input
        for follower in followers:
            follower.signal(signal.SIGCONT)
        self.assertEqual(operator.read(), "+OK")
        reply = client.read()
        wait_until("the client continues", lambda: client("after").isdigit())
        count = int(operator("GET counter"))
        self.assertEqual(reply.isdigit(), count == 2, reply)
        return count

    def check_resending(self, mode):
        self.assertEqual(self.executions(mode), 2 if self.resends[mode] else 1)

    def test_single_failover(self):
        self.check_failover("single")

    def test_single_resending(self):
        self.check_resending("single")

    def test_cluster_failover(self):
        self.check_failover("cluster")

    def test_cluster_resending(self):
        self.check_resending("cluster")


class SentinelLibrary(Library):
    def test_sentinel_failover(self):
        self.check_failover("sentinel")

    def test_sentinel_resending(self):
        self.check_resending("sentinel")


class RedisPy(SentinelLibrary, Case):
    command = os.path.join(TOP, "build", "redis-py", "bin", "python"), "-I", SOURCES + "/client.py", "redis-py"
    resends = {"single": True, "sentinel": False, "cluster": True}

    def test_sentinel_failover_without_retries(self):
        self.check_failover("sentinel", "no-resend")

    def test_single_without_retries(self):
        self.assertEqual(self.executions("single", "no-resend"), 1)

    def test_cluster_without_retries(self):
        self.assertEqual(self.executions("cluster", "no-resend"), 1)


class Ioredis(SentinelLibrary, Case):
    command = "node", SOURCES + "/client.js", "ioredis"
    resends = {"single": True, "sentinel": True, "cluster": True}

    def test_single_without_resending(self):
        self.assertEqual(self.executions("single", "no-resend"), 1)

    def test_sentinel_without_resending(self):
        self.assertEqual(self.executions("sentinel", "no-resend"), 1)


class NodeRedis(SentinelLibrary, Case):
    command = "node", SOURCES + "/client.js", "node-redis"
    resends = {"single": False, "sentinel": True, "cluster": False}


class GoRedis(SentinelLibrary, Case):
    command = os.path.join(INSTALLED, "go-client"), "go-redis"
    resends = {"single": False, "sentinel": False}
    test_cluster_resending = None  # Its cluster client may send the write to a frozen follower.


class Glide(Library, Case):
    command = "node", SOURCES + "/client.js", "glide"
    resends = {"single": False, "cluster": False}


class SocketIo(Case):
    def test_all_users_are_found_after_a_transfer_and_a_restart(self):
        cluster = self.cluster(3, CALM).start()
        count = Program(self, "node", SOURCES + "/socket_io.js", *(server.port for server in cluster.servers))
        wait_until("all users are found", lambda: count("") == "3")
        self.assertEqual(run(RAFTCTL, "transfer", "-c", cluster.config)[0], 0)
        wait_until("they are found after a transfer", lambda: count("") == "3")
        leader = cluster.wait_for_leader()
        leader.kill()
        leader.start()
        wait_until("they are found after a restart", lambda: count("") == "3")
