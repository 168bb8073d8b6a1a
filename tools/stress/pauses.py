"""Measure the write pause after the leader is killed or paused. Runs three servers each of mailraft, etcd, and
Redis with three sentinels. Clients at every node write small values with a 200 ms timeout. The pause lasts from
the fault until a write started after it is acknowledged.

All systems use their default timeouts, except that the sentinels detect a failure after 1 s instead of 30 s.
Redis replicates asynchronously, and so may lose acknowledged writes."""
import base64
import contextlib
import http.client
import json
import os
import shutil
import signal
import statistics
import time

from lib.harness import launcher, resp
from lib.harness.launcher import Process, wait_for
from lib.harness.patience import free_ports
from lib.harness.probe import Probe
from stress.servers import SETTINGS

ANSWER_SECONDS = 0.2
WRITERS_A_NODE = 4
REST_SECONDS = 0.5  # between two faults, when all nodes are well again
FAULTS = {signal.SIGKILL: "kill -9 of the leader", signal.SIGSTOP: "SIGSTOP of the leader"}


class Resp:
    @staticmethod
    def connect(node):
        return resp.Connection(node.address, ANSWER_SECONDS)

    @staticmethod
    def write(connection):
        connection.ask("set", "key", "value")


class Mailraft(Resp):
    """Its nodes are those of every run, without anything that spoils their disks."""
    title = "mailraft"

    def __init__(self, directory, build):
        cluster = launcher.Cluster(os.path.join(directory, "mailraft"), build)
        cluster.create("stress", 3, SETTINGS)
        cluster.init()
        self.nodes = cluster.servers

    def leader(self):
        """When all follow it; else None."""
        infos = [resp.info(node.address, 1) for node in self.nodes]
        leaders = [node for node, info in zip(self.nodes, infos) if info["raft_state"] == "leader"]
        same = len({info["raft_leader_id"] for info in infos}) == 1
        return leaders[0] if len(leaders) == 1 and same else None


class Etcd:
    title = "etcd"

    def __init__(self, directory, _build):
        self.nodes = launcher.etcd_servers(directory)

    @staticmethod
    def connect(node, seconds=ANSWER_SECONDS):
        return http.client.HTTPConnection("127.0.0.1", node.port, timeout=seconds)

    @staticmethod
    def post(connection, path, body):
        connection.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
        answer = connection.getresponse()
        text = answer.read()
        if answer.status != 200:
            raise ConnectionError(text)
        return json.loads(text)

    def leader(self):
        found = []
        for node in self.nodes:
            connection = self.connect(node, 1)
            status = self.post(connection, "/v3/maintenance/status", {})
            connection.close()
            found.append((status["header"]["member_id"], status.get("leader"), node))
        leaders = [node for member, leader, node in found if member == leader]
        return leaders[0] if len(leaders) == 1 and len({leader for _, leader, _ in found}) == 1 else None

    def write(self, connection):
        text = base64.b64encode(b"value").decode()
        self.post(connection, "/v3/kv/put", {"key": text, "value": text})


class Sentinel(Resp):
    """A node that was master once must find out that it is one no more, before it counts as well again."""
    title = "redis-server with sentinels"

    def __init__(self, directory, _build):
        ports = free_ports(6)
        # The guard knows what it must end by the command line, which Redis else changes.
        usual = "bind 127.0.0.1\nset-proc-title no\n"
        self.nodes, self.watchers = [], []
        for number, port in enumerate(ports[:3]):
            path = os.path.join(directory, "redis%d" % number)
            os.makedirs(path)
            with open(path + ".conf", "w", encoding="ascii") as config:
                config.write(usual + "port %d\ndir %s\nappendonly yes\nappendfsync always\nsave \"\"\n" % (
                    port, path))
                if number:
                    config.write("replicaof 127.0.0.1 %d\n" % ports[0])
            self.nodes.append(Process(["redis-server", path + ".conf"], path + ".log", port))
        for port in ports[3:]:
            path = os.path.join(directory, "sentinel%d" % port)
            with open(path + ".conf", "w", encoding="ascii") as config:
                config.write(usual + "port %d\nsentinel monitor it 127.0.0.1 %d 2\n"
                             "sentinel down-after-milliseconds it 1000\n"
                             "sentinel failover-timeout it 2000\n" % (port, ports[0]))
            self.watchers.append(Process(["redis-server", path + ".conf", "--sentinel"], path + ".log", port))

    @staticmethod
    def ask(port, *words):
        with resp.Connection("127.0.0.1:%d" % port, 1) as connection:
            return connection.ask(*words)

    def leader(self):
        masters = {self.ask(watcher.port, "sentinel", "get-master-addr-by-name", "it")[1]
                   for watcher in self.watchers}
        known = [dict(zip(*[iter(self.ask(watcher.port, "sentinel", "master", "it"))] * 2))
                 for watcher in self.watchers]
        ready = all(names[b"num-slaves"] == b"2" and names[b"num-other-sentinels"] == b"2" and
                    names[b"flags"] == b"master" for names in known)
        found = [node for node in self.nodes if {b"%d" % node.port} == masters]
        if not ready or not found:
            return None
        state = self.ask(found[0].port, "info", "replication")
        return found[0] if b"role:master" in state and state.count(b"state=online") == 2 else None


def wait_for_leader(system):
    def leader():
        with contextlib.suppress(OSError, resp.Refusal, http.client.HTTPException, KeyError):
            return system.leader()
    return wait_for("a leader of " + system.title, leader)


def measure(kind, directory, build, times, say):
    """{fault: seconds of each}"""
    system = kind(directory, build)
    processes = system.nodes + getattr(system, "watchers", [])
    found = {fault: [] for fault in FAULTS}
    try:
        for node in processes:
            node.spawn()
        wait_for_leader(system)
        with Probe(system.nodes * WRITERS_A_NODE, system.write, 0.01, system.connect) as probe:
            wait_for("the first write", lambda: probe.writes)
            for fault in list(FAULTS) * times:
                leader = wait_for_leader(system)
                time.sleep(REST_SECONDS)
                found[fault].append(probe.time_failover(leader, fault))
                say("%s, %s: %.2f s" % (system.title, FAULTS[fault], found[fault][-1]))
        return found
    finally:
        for node in processes:
            node.kill()


def run(directory, build, times, say):
    """The table, as (columns, rows)."""
    rows = []
    for kind, program in ((Mailraft, None), (Etcd, "etcd"), (Sentinel, "redis-server")):
        if program and shutil.which(program) is None:
            say("%s is left out: there is no %s on the PATH" % (kind.title, program))
            continue
        for fault, silences in measure(kind, directory, build, times, say).items():
            rows.append((kind.title, FAULTS[fault], "%d" % times, "%.2f s" % statistics.median(silences),
                         "%.2f s" % max(silences)))
    return ("servers", "fault", "times", "without a write: median", "worst"), rows
