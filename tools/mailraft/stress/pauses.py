"""Measure the write pause after the leader is killed or paused. Runs three servers each of mailraft, etcd, and
Redis with three sentinels. Clients at every node write small values with a 200 ms timeout. The pause lasts from
the fault until a write started after it is acknowledged.

All systems use their default timeouts, except that the sentinels detect a failure after 1 s instead of 30 s.
Redis replicates asynchronously, and so may lose acknowledged writes."""
import contextlib
import os
import shutil
import signal
import statistics
import time
from pathlib import Path

from mailraft.harness import etcd, launcher, resp, sentinel
from mailraft.harness.launcher import Process, wait_for
from mailraft.harness.patience import free_ports
from mailraft.harness.probe import Probe
from mailraft.stress.servers import SETTINGS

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
        self.nodes = etcd.local_cluster(directory)

    @staticmethod
    def connect(node):
        return etcd.Client(node.address, ANSWER_SECONDS)

    def leader(self):
        return etcd.leader(self.nodes)

    @staticmethod
    def write(client):
        client.set("value", "value")


class Sentinel(Resp):
    """A node that was master once must find out that it is one no more, before it counts as well again."""
    title = "redis-server with sentinels"

    def __init__(self, directory, _build):
        def process(name, port, *options):
            path = os.path.join(directory, "%s%d" % (name, port))
            return Process(["redis-server", path + ".conf", *options], path + ".log", port)

        self.nodes = [process("redis", port) for port in free_ports(3)]
        self.watchers = [process("sentinel", port, "--sentinel") for port in free_ports(3)]
        master = self.nodes[0].address
        # The guard knows what it must end by the command line, which Redis else changes.
        usual = "set-proc-title no\n"
        for node in self.nodes:
            data = Path(node.log_path).with_suffix("")
            data.mkdir(parents=True)
            Path(node.command[1]).write_text(sentinel.server_config(node.address, master) + usual +
                                             'dir %s\nappendonly yes\nappendfsync always\nsave ""\n' % data)
        timeouts = sentinel.settings({"down-after-milliseconds": "1000", "failover-timeout": "2000"})
        for watcher in self.watchers:
            Path(watcher.command[1]).write_text(sentinel.sentinel_config(watcher.address, master, 3) + usual + timeouts)

    def leader(self):
        addresses = [watcher.address for watcher in self.watchers]
        master = sentinel.master_of(addresses[0])
        return {node.address: node for node in self.nodes}[master] if sentinel.is_healthy(addresses, master) else None


def wait_for_leader(system):
    def leader():
        with contextlib.suppress(OSError, resp.Refusal, KeyError):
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
