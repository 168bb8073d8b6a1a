"""Measure the write pause after the leader is killed or paused, for three servers each of mailraft, etcd, and
Redis with three sentinels. Clients at every node write small values with a 200 ms timeout. The pause lasts from
the fault until a write started after it is acknowledged.

All systems use their default timeouts, except that the sentinels detect a failure after 1 s instead of 30 s.
Redis replicates asynchronously, and so may lose acknowledged writes."""
import base64
import http.client
import json
import os
import shutil
import signal
import statistics
import subprocess
import threading
import time

from lib.harness import resp
from lib.harness.patience import Patience, Stuck, free_ports
from stress.servers import Cluster

ANSWER_SECONDS = 0.2
WRITERS_A_NODE = 4
REST_SECONDS = 0.5  # between two faults, when all nodes are well again
FAULTS = {"kill": "kill -9 of the leader", "pause": "SIGSTOP of the leader"}


class Node:
    """A process, and how to start it again."""

    def __init__(self, words, port, log):
        self.words, self.port, self.log, self.process = words, port, log, None

    def start(self):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(self.words, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            start_new_session=True)

    def signal(self, number):
        self.process.send_signal(number)
        if number == signal.SIGKILL:
            self.process.wait()


class Mailraft:
    """Its nodes are those of every run, without anything that spoils their disks."""
    title = "mailraft"

    def __init__(self, directory, build):
        cluster = Cluster(os.path.join(directory, "mailraft"), build, 3, "per-state", [], "inside")
        self.nodes = []
        for server in cluster.servers:
            server.disk = None
            server.make("--bootstrap" if server.number == 1 else "--init")
            self.nodes.append(Node(server.words(), server.address, server.log))

    @staticmethod
    def info(node):
        with resp.Connection(node.port, 1) as connection:
            return dict(line.split(":", 1) for line in connection.ask("info", "raft").decode().splitlines()
                        if ":" in line)

    def leader(self):
        """When all follow it; else None."""
        infos = [self.info(node) for node in self.nodes]
        leaders = [node for node, info in zip(self.nodes, infos) if info["raft_state"] == "leader"]
        same = len({info["raft_leader_id"] for info in infos}) == 1
        return leaders[0] if len(leaders) == 1 and same else None

    @staticmethod
    def connect(node):
        return resp.Connection(node.port, ANSWER_SECONDS)

    @staticmethod
    def write(connection):
        connection.ask("set", "key", "value")


class Etcd:
    title = "etcd"

    def __init__(self, directory, _build):
        ports = [free_ports(2) for _ in range(3)]
        everybody = ",".join("n%d=http://127.0.0.1:%d" % (number, peer)
                             for number, (peer, _) in enumerate(ports))
        self.nodes = []
        for number, (peer, client) in enumerate(ports):
            data = os.path.join(directory, "etcd%d" % number)
            self.nodes.append(Node([
                "etcd", "--name", "n%d" % number, "--data-dir", data, "--initial-cluster", everybody,
                *("--%s=http://127.0.0.1:%d" % pair for pair in (
                    ("listen-peer-urls", peer), ("initial-advertise-peer-urls", peer),
                    ("listen-client-urls", client), ("advertise-client-urls", client)))],
                client, data + ".log"))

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


class Sentinel:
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
            self.nodes.append(Node(["redis-server", path + ".conf"], port, path + ".log"))
        for port in ports[3:]:
            path = os.path.join(directory, "sentinel%d" % port)
            with open(path + ".conf", "w", encoding="ascii") as config:
                config.write(usual + "port %d\nsentinel monitor it 127.0.0.1 %d 2\n"
                             "sentinel down-after-milliseconds it 1000\n"
                             "sentinel failover-timeout it 2000\n" % (port, ports[0]))
            self.watchers.append(Node(["redis-server", path + ".conf", "--sentinel"], port, path + ".log"))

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

    @staticmethod
    def connect(node):
        return resp.Connection("127.0.0.1:%d" % node.port, ANSWER_SECONDS)

    @staticmethod
    def write(connection):
        connection.ask("set", "key", "value")


class Writers:
    """Thread: one for each."""

    def __init__(self, system):
        self.system, self.over = system, threading.Event()
        self.done = []  # when a write was acknowledged; appended to by all
        self.threads = [threading.Thread(target=self.run, args=(node,)) for node in system.nodes
                        for _ in range(WRITERS_A_NODE)]
        for thread in self.threads:
            thread.start()

    def run(self, node):
        connection = None
        while not self.over.is_set():
            try:
                connection = connection or self.system.connect(node)
                asked = time.monotonic()
                self.system.write(connection)
                self.done.append((asked, time.monotonic()))
            except (OSError, resp.Refusal, http.client.HTTPException):
                if connection is not None:
                    connection.close()
                connection = None
            self.over.wait(0.01)
        if connection is not None:
            connection.close()

    def stop(self):
        self.over.set()
        for thread in self.threads:
            thread.join()


def wait_for(what, seconds=60):
    """The first thing that `what` returns, but for None; errors mean that it is not ready yet."""
    patience = Patience(seconds)
    while True:
        try:
            found = what()
        except (OSError, resp.Refusal, http.client.HTTPException, KeyError):
            found = None
        if found is not None:
            return found
        if not patience.is_left():
            raise Stuck("it does not come to rest within %d s" % seconds)


def disturb(system, writers, fault):
    """One fault; returns the seconds without a write, asked for after it began."""
    leader = wait_for(system.leader)
    time.sleep(REST_SECONDS)
    began = time.monotonic()
    leader.signal(signal.SIGKILL if fault == "kill" else signal.SIGSTOP)
    began = max(began, time.monotonic() - 0.05)  # a process may take its time to end
    first = wait_for(lambda: min((done for asked, done in list(writers.done) if asked > began), default=None))
    if fault == "kill":
        leader.start()
    else:
        leader.signal(signal.SIGCONT)
    return first - began


def measure(kind, directory, build, times, say):
    """{fault: seconds of each}"""
    system = kind(directory, build)
    processes = system.nodes + getattr(system, "watchers", [])
    writers = None
    try:
        for node in processes:
            node.start()
        wait_for(system.leader)
        writers = Writers(system)
        wait_for(lambda: writers.done or None)
        found = {fault: [] for fault in FAULTS}
        for _ in range(times):
            for fault, silences in found.items():
                silences.append(disturb(system, writers, fault))
                say("%s, %s: %.2f s" % (system.title, FAULTS[fault], silences[-1]))
        return found
    finally:
        if writers:
            writers.stop()
        for node in processes:
            if node.process and node.process.poll() is None:
                node.signal(signal.SIGKILL)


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
