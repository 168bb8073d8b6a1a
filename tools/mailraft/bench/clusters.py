"""What is measured: mailraft's servers, Debian's Redis and etcd, and the bound (bound.c), each started in a
directory of its own and loaded in the same way."""
import json
import os
import re
import shutil
import subprocess

from mailraft.harness import TOP, etcd, launcher, resp
from mailraft.harness.launcher import Process
from mailraft.harness.patience import Stuck as Failed, free_ports
from mailraft.harness.preload import preload

DESIGNS = list(launcher.DESIGNS)
# A file of the log has to hold the largest command: with these settings 2 MiB are enough for it.
SMALL_FILES = ["max-value-bytes 512KiB", "client-input-bytes 1MiB"]
CURRENT_REDIS = os.environ.get("CURRENT_REDIS") or os.path.join(TOP, "build/references/redis/bin/redis-server")
WITH_CURRENT_REDIS = {"everyday", "replicated", "zones", "sustained", "sustained-zones", "per-machine", "round-trips",
                      "scripts"}
HAPROXY = "/usr/sbin/haproxy"
SWEEPS = {"sweep", "sweep-memory"}


class Contender:
    """Servers of one kind. `find` returns the port to load and the pids of all of them, the leader's
    first. `counts` is the file that count.c writes for them, if they are there to be counted.
    `speech` are words for load.c."""
    speech: tuple[str, ...] = ()
    reads, count = True, 3

    def __init__(self, name, find=None, counts=None):
        self.name, self.counts = name, counts
        if find:
            self.find = find

    def follower(self, leader_port):
        """The port of a follower; of the server itself if there is only one."""
        return leader_port

    def environment(self, build):
        """With it a process is counted, if it is to be."""
        if self.counts is None:
            return {}
        return {**preload(os.path.join(os.path.abspath(build), "count.so")), "COUNT_FILE": self.counts}


def place(directory, name, counted):
    """A new directory for a contender, and the file that its counts go to."""
    made = os.path.join(directory, re.sub(r"\W+", "-", name) + ("-counted" if counted else ""))
    os.makedirs(made)
    return made, made + ".counts" if counted else None


def leader_first(leader, servers):
    return [server.popen.pid for server in sorted(servers, key=lambda server: server is not leader)]


class Mailraft(Contender):
    def __init__(self, directory, build, name="mailraft", design=None, count=3, raftd=(),
                 settings=(), counted=False):
        self.directory, counts = place(directory, name, counted)
        super().__init__(name, counts=counts)
        self.build, self.count = build, count
        self.cluster = launcher.Cluster(self.directory, build, design or DESIGNS[0], raftd)
        self.cluster.create("bench", count, "".join(line + "\n" for line in settings))
        self.servers = {server.number: server for server in self.cluster.servers}
        self.peer_ports = [server.peer_port for server in self.cluster.servers]
        for server in self.cluster.servers:
            server.environment = self.environment(build)

    def start(self):
        self.cluster.init()
        for server in self.cluster.servers:
            server.start()
        self.leader()
        return self

    def end(self):
        self.cluster.end_all()

    def leader(self, others=()):
        """The number of the leader, once a majority and all of `others` follow it."""
        words = [os.path.join(self.build, "raftctl"), "status", "-c", self.cluster.config, "--wait=30s", "-w",
                 "json"]
        for number in others:
            words += ["--with", str(number)]
        done = subprocess.run(words, stdout=subprocess.PIPE, text=True)
        if done.returncode != 0:
            raise Failed("the cluster has no leader:\n" + done.stdout)
        return json.loads(done.stdout)["leader"]

    def find(self):
        leader = self.servers[self.leader()]
        return leader.port, leader_first(leader, self.servers.values())

    def follower(self, leader_port):
        return next((server.port for server in self.servers.values() if server.port != leader_port), leader_port)

    def ask(self, number, *words):
        """The answer as text; nothing if the server is not there. It starts no process: some parts ask
        often while they measure."""
        try:
            with resp.Connection(self.servers[number].address, None) as connection:
                answer = connection.say(*words)
        except OSError:
            return ""
        return answer.decode() if isinstance(answer, bytes) else str(answer)

    def status(self, number):
        """Its own words about itself, numbers only."""
        return {key: int(value) for key, value in
                re.findall(r"^(\w+):(\d+)\r?$", self.ask(number, "raft.status"), re.M)}


class Single(Contender):
    """One process that has to be found only once."""

    def start(self):
        self.process.start()
        return self

    def end(self):
        self.process.kill()

    def find(self):
        return self.process.port, [self.process.popen.pid]


class Redis(Single):
    """One server that syncs each write before it answers."""
    count = 1

    def __init__(self, directory, build, counted=False, program="redis-server"):
        directory, counts = place(directory, "Redis", counted)
        super().__init__("Redis", counts=counts)
        port, = free_ports(1)
        self.process = Process(
            [program, "--port", str(port), "--dir", directory, "--save", "", "--appendonly", "yes",
             "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0", "--bind", "127.0.0.1",
             "--maxclients", "12000"], directory + ".log", port)
        self.process.environment = self.environment(build)


class Bound(Single):
    """What three processes reach that do nothing but write and answer. It answers OK to any command."""
    reads = False

    def __init__(self, directory, build, how="sync", counted=False):
        name = "bound" if how == "sync" else "bound, " + how
        directory, counts = place(directory, name, counted)
        super().__init__(name, counts=counts)
        port, = free_ports(1)
        self.process = Process([os.path.join(build, "bound"), str(port), directory, how],
                               directory + ".log", port)
        self.process.environment = self.environment(build)

    def find(self):
        return self.process.port, self.process.said(r"^(\d+) (\d+) (\d+)$")


class Etcd(Contender):
    speech = ("--etcd",)

    def __init__(self, directory, counted=False):
        self.directory, _ = place(directory, "etcd", counted)
        super().__init__("etcd")  # Go calls no library for its locks: there is nothing to count
        self.servers = etcd.local_cluster(self.directory, "--logger", "zap", "--log-level", "error",
                                          "--quota-backend-bytes", str(8 << 30))

    def start(self):
        for server in self.servers:
            server.spawn()
        for server in self.servers:
            server.wait_for_port()
        self.find()
        return self

    def end(self):
        for server in self.servers:
            server.kill()

    def find(self):
        leader = launcher.wait_for("a leader of etcd", lambda: etcd.leader(self.servers), 30)
        return leader.port, leader_first(leader, self.servers)


def missing(build, parts):
    """What these parts of raftbench need, and is not there."""
    needs, own = [], ["raftd", "raftctl"]
    if set(parts) - {"idle", "kills", "snapshots", "adversaries", "sentinel", "large-values", "recovery",
                     "fault-regression", "gateway", "library", *SWEEPS}:
        needs.append("redis-server")
        own += ["bound", "load", "count.so"]
    elif set(parts) & {"snapshots", "recovery", "gateway"}:
        own.append("load")
    if "sentinel" in parts and not needs:
        needs.append("redis-server")
    if set(parts) & SWEEPS:
        needs.append(CURRENT_REDIS)
    if "gateway" in parts:
        needs.append(HAPROXY)
        own.append("raftgate")
    if "library" in parts:
        own.append("embedded")
    if "secure" in parts:
        needs.append("openssl")
    if set(parts) & {"loads", "headline", "disks", "faults", "power", "replicated"}:
        needs.append("etcd")
    if "disks" in parts:
        needs.append("strace")
    if set(parts) & {"disks", "disk-targets", "multiplexed", "regression"}:
        own.append("slow.so")
    if set(parts) & WITH_CURRENT_REDIS:
        needs.append(CURRENT_REDIS)
        own.append("proxy")
    if "fault-regression" in parts:
        own.append("proxy")
    if set(parts) & {"everyday", "scripts"}:
        needs.append("node")
    if set(parts) & {"faults", "power"}:
        own += ["raftcheck", "raftdump", "proxy", "switch"]
    return [name for name in needs if shutil.which(name) is None] + [
        path for path in (os.path.join(build, name) for name in own) if not os.path.exists(path)]
