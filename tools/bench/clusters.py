"""What is measured: mailraft's servers, Debian's Redis and etcd, and the bound (bound.c), each started in a
directory of its own and loaded in the same way."""
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time
import urllib.request

from lib.harness import resp
from lib.harness.patience import free_ports

DESIGNS = ["per-state", "dispatch", "step"]
# A file of the log has to hold the largest command: with these settings 2 MiB are enough for it.
SMALL_FILES = ["max-value-bytes 512KiB", "client-input-bytes 1MiB"]


class Failed(Exception):
    pass


class Process:
    """Something that listens on a port; ended when the measuring is over."""

    def __init__(self, words, log, port, environment=None):
        self.words, self.log, self.port, self.popen = words, log, port, None
        self.environment = environment

    def start(self):
        self.begin()
        self.wait()

    def begin(self):
        with open(self.log, "ab") as log:
            self.popen = subprocess.Popen(self.words, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                          env=self.environment)

    def wait(self):
        deadline = time.monotonic() + 60
        while True:
            try:
                return socket.create_connection(("127.0.0.1", self.port)).close()
            except OSError:
                if self.popen.poll() is not None or time.monotonic() > deadline:
                    with open(self.log, errors="replace") as log:
                        raise Failed("%s does not start:\n%s" % (self.words[0], log.read()[-1000:]))
                time.sleep(0.01)

    def said(self, pattern):
        """The numbers in the last line of its log that matches."""
        with open(self.log, errors="replace") as log:
            found = re.findall(pattern, log.read(), re.M)
        if not found:
            raise Failed("%s does not say %r" % (self.log, pattern))
        return [int(number) for number in found[-1]]

    def kill(self):
        if self.popen is not None:
            self.popen.send_signal(signal.SIGKILL)
            self.popen.wait()
            self.popen = None

    def memory_kib(self, what="VmRSS"):
        return memory_kib(self.popen.pid, what)

    def forget_memory_peak(self):
        """From now on VmHWM is the most that it holds, and not the most that it ever held."""
        with open("/proc/%d/clear_refs" % self.popen.pid, "w") as clear:
            clear.write("5")

    def cpu_seconds(self):
        return time.clock_gettime_ns(~self.popen.pid << 3 | 2) / 1e9  # clock_getcpuclockid(3)


def memory_kib(pid, what="VmRSS"):
    with open("/proc/%d/status" % pid) as status:
        return next(int(line.split()[1]) for line in status if line.startswith(what + ":"))


class Contender:
    """Servers of one kind. `find` returns the port to load and the pids of all of them. `counts` is the
    file that count.c writes for them, if they are there to be counted. `speech` are words for load.c."""
    speech, reads, count = (), True, 3

    def __init__(self, name, find=None, counts=None):
        self.name, self.counts = name, counts
        if find:
            self.find = find

    def environment(self, build):
        """With it a process is counted, if it is to be."""
        if self.counts is None:
            return None
        return {**os.environ, "LD_PRELOAD": os.path.join(os.path.abspath(build), "count.so"),
                "COUNT_FILE": self.counts}


def place(directory, name, counted):
    """A new directory for a contender, and the file that its counts go to."""
    made = os.path.join(directory, re.sub(r"\W+", "-", name) + ("-counted" if counted else ""))
    os.makedirs(made)
    return made, made + ".counts" if counted else None


class Mailraft(Contender):
    def __init__(self, directory, build, name="mailraft", design=None, count=3, raftd=(),
                 settings=(), counted=False):
        self.directory, counts = place(directory, name, counted)
        super().__init__(name, counts=counts)
        self.build, self.count = build, count
        self.config = os.path.join(self.directory, "cluster.conf")
        self.servers, self.peer_ports = {}, []
        lines = ["cluster-id bench", *settings]
        for number in range(1, count + 1):
            peer, port = free_ports(2)
            self.peer_ports.append(peer)
            data = os.path.join(self.directory, str(number))
            words = [os.path.join(build, "raftd"), "--config", self.config, "--id", str(number),
                     "--data", data, "--design", design or DESIGNS[0], *raftd]
            self.servers[number] = Process(words, data + ".log", port, self.environment(build))
            lines.append("server %d 127.0.0.1:%d client=127.0.0.1:%d" % (number, peer, port))
        with open(self.config, "w") as config:
            config.write("\n".join(lines) + "\n")

    def start(self):
        for number, server in self.servers.items():
            how = "--bootstrap" if number == 1 else "--init"
            subprocess.run(server.words + [how], check=True, stdout=subprocess.DEVNULL)
            server.start()
        self.leader()
        return self

    def end(self):
        for server in self.servers.values():
            server.kill()

    def leader(self, others=()):
        """The number of the leader, once a majority and all of `others` follow it."""
        words = [os.path.join(self.build, "raftctl"), "status", "-c", self.config, "--wait=30s", "-w",
                 "json"]
        for number in others:
            words += ["--with", str(number)]
        done = subprocess.run(words, stdout=subprocess.PIPE, text=True)
        if done.returncode != 0:
            raise Failed("the cluster has no leader:\n" + done.stdout)
        return json.loads(done.stdout)["leader"]

    def find(self):
        return self.servers[self.leader()].port, [s.popen.pid for s in self.servers.values()]

    def ask(self, number, *words):
        """The answer as text; nothing if the server is not there. It starts no process: some parts ask
        often while they measure."""
        try:
            with resp.Connection("127.0.0.1:%d" % self.servers[number].port, None) as connection:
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

    def __init__(self, directory, build, counted=False):
        directory, counts = place(directory, "Redis", counted)
        super().__init__("Redis", counts=counts)
        port, = free_ports(1)
        self.process = Process(
            ["redis-server", "--port", str(port), "--dir", directory, "--save", "", "--appendonly", "yes",
             "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0", "--bind", "127.0.0.1",
             "--maxclients", "12000"], directory + ".log", port, self.environment(build))


class Bound(Single):
    """What three processes reach that do nothing but write and answer. It answers OK to any command."""
    reads = False

    def __init__(self, directory, build, how="sync", counted=False):
        name = "bound" if how == "sync" else "bound, " + how
        directory, counts = place(directory, name, counted)
        super().__init__(name, counts=counts)
        port, = free_ports(1)
        self.process = Process([os.path.join(build, "bound"), str(port), directory, how],
                               directory + ".log", port, self.environment(build))

    def find(self):
        return self.process.port, self.process.said(r"^(\d+) (\d+) (\d+)$")


class Etcd(Contender):
    speech = ("--etcd",)

    def __init__(self, directory, counted=False):
        self.directory, _ = place(directory, "etcd", counted)
        super().__init__("etcd")  # Go calls no library for its locks: there is nothing to count
        ports = [free_ports(2) for _ in range(3)]
        cluster = ",".join("%d=http://127.0.0.1:%d" % (n, peer) for n, (peer, _) in enumerate(ports))
        self.servers = []
        for number, (peer, port) in enumerate(ports):
            data = os.path.join(self.directory, str(number))
            here, there = "http://127.0.0.1:%d" % port, "http://127.0.0.1:%d" % peer
            self.servers.append(Process(
                ["etcd", "--name", str(number), "--data-dir", data, "--initial-cluster", cluster,
                 "--listen-peer-urls", there, "--initial-advertise-peer-urls", there,
                 "--listen-client-urls", here, "--advertise-client-urls", here, "--logger", "zap",
                 "--log-level", "error", "--quota-backend-bytes", str(8 << 30)], data + ".log", port))

    def start(self):
        for server in self.servers:
            server.begin()
        for server in self.servers:
            server.wait()
        self.find()
        return self

    def end(self):
        for server in self.servers:
            server.kill()

    def find(self):
        deadline = time.monotonic() + 30
        while time.monotonic() < deadline:
            for server in self.servers:
                url = "http://127.0.0.1:%d/metrics" % server.port
                with urllib.request.urlopen(url, timeout=10) as answer:
                    if b"\netcd_server_is_leader 1\n" in answer.read():
                        return server.port, [s.popen.pid for s in self.servers]
            time.sleep(0.05)
        raise Failed("etcd has no leader")


def missing(build, parts):
    """What these parts of raftbench need, and is not there."""
    needs, own = [], ["raftd", "raftctl"]
    if set(parts) - {"idle", "kills", "snapshots", "adversaries"}:
        needs.append("redis-server")
        own += ["bound", "load", "count.so"]
    if "secure" in parts:
        needs.append("openssl")
    if "loads" in parts:
        needs.append("etcd")
    return [name for name in needs if shutil.which(name) is None] + [
        path for path in (os.path.join(build, name) for name in own) if not os.path.exists(path)]
