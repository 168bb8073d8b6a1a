"""Compares mailraft with a Redis that also has each write on two of three disks before the client continues."""
import os
import re
import signal
import subprocess
from typing import Any

from mailraft.bench import clusters, networks, turns
from mailraft.bench.turns import Load
from mailraft.harness import launcher, resp
from mailraft.harness.patience import Stuck, free_ports

OURS, THEIRS = "mailraft", "Redis with replicas"
WITHOUT_WAIT = THEIRS + ", without WAIT"
ZONES = networks.Place("three zones", 1000, 0)
LOADS = [Load("SET, 1 client", 1), Load("SET, 64", 64), Load("GET, 64", 64, gets=100)]
FOLLOWER_GET = Load("GET, 1 client, at a follower", 1, gets=100, at_follower=True)
SUSTAINED = Load("SET, 64 x 16", 64, 16, options=("--series",))
KEYS, SUSTAINED_KEYS = 20000, 3000000


def info(port: int, section: str) -> str:
    with resp.Connection(f"127.0.0.1:{port}", 60) as connection:
        return str(connection.ask("INFO", section).decode())


class ReplicatedRedis(clusters.Contender):
    """A master and two replicas that sync every write, and rewrite their AOFs as by default.

    A WAITAOF that arrives together with its write can take a second, unless other clients' commands prompt the
    replicas to acknowledge again. A WAIT before it avoids that, but costs a second round trip to the replicas."""
    speech = ("--waitaof", "--wait-first")

    def __init__(self, directory: str, build: str, trip_us: int = 0) -> None:
        super().__init__(THEIRS)
        self.build, self.trip_us = build, trip_us
        self.proxy: subprocess.Popen[str] | None = None
        self.servers = []
        *ports, self.proxy_port = free_ports(4)
        for port in ports:
            own, _ = clusters.place(directory, f"Redis {port}", False)
            words = [clusters.CURRENT_REDIS, "--port", str(port), "--bind", "127.0.0.1", "--dir", own, "--save", "",
                     "--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", "0"]
            if port != ports[0]:
                words += ["--replicaof", "127.0.0.1", str(self.proxy_port if trip_us else ports[0])]
            self.servers.append(launcher.Process(words, own + ".log", port))

    def start(self) -> "ReplicatedRedis":
        master = self.servers[0]
        if self.trip_us:  # the proxy delays only what the caller sends, so that direction gets the whole round trip
            self.proxy = networks.start_proxy(self.build)
            networks.tell(self.proxy, "link", 2, 1, self.proxy_port, master.port)
            networks.tell(self.proxy, "rule", 2, 1, 0, self.trip_us, self.trip_us, 0, 0)
        for server in self.servers:
            server.spawn(process_group=0)
            server.wait_for_port()
        with resp.Connection(master.address, 60) as connection:
            connection.ask("SET", "started", 1)
            if connection.ask("WAITAOF", 1, 2, 30000) != [1, 2]:
                raise Stuck("the replicas of Redis do not sync:\n" + master.log_text()[-1000:])
        return self

    def end(self) -> None:
        for server in self.servers:
            if server.process and server.process.poll() is None:
                os.killpg(server.process.pid, signal.SIGKILL)  # with a child that rewrites the AOF
            server.kill()
        if self.proxy:
            self.proxy.communicate()

    def find(self) -> tuple[int, list[int]]:
        return self.servers[0].port, [server.popen.pid for server in self.servers]


def ours(bench: Any, in_zones: bool) -> Any:
    directory, options = bench.new_directory(), bench.options
    if in_zones:
        return networks.Distant(directory, options.build, ZONES, raftd=options.raftd)
    return clusters.Mailraft(directory, options.build, raftd=options.raftd)


def theirs(bench: Any, in_zones: bool) -> Any:
    return ReplicatedRedis(bench.new_directory(), bench.options.build, ZONES.trip if in_zones else 0)


def measure(bench: Any, in_zones: bool = False) -> Any:
    options = bench.options
    run, keys = turns.Turns(options.build, bench.directory, options.seconds), min(options.keys, KEYS)
    servers = [ours(bench, in_zones), theirs(bench, in_zones)]
    if not in_zones:
        servers += [clusters.Redis(bench.new_directory(), options.build, program=clusters.CURRENT_REDIS),
                    clusters.Etcd(bench.new_directory())]
    with bench.started(*servers):
        run.fill(servers, keys)
        plain = clusters.Contender(WITHOUT_WAIT, servers[1].find)
        plain.speech, plain.reads = ("--waitaof",), False
        servers.insert(2, plain)
        rows = run.time_all(servers, [load._replace(keys=keys) for load in LOADS], options.rounds, bench.note)
        if in_zones:
            run.seconds = min(run.seconds, 0.5)  # enough for a median latency
            run.time_all(servers[:1], [FOLLOWER_GET._replace(keys=keys)], options.rounds, bench.note, rows)
    return turns.summary(rows, {})


def compactions(port: int) -> int:
    """The snapshots or AOF rewrites that the server has begun."""
    pattern = r"^(?:aof_rewrites|raft_snapshots_taken|raft_snapshot_going_on):(\d+)"
    return sum(map(int, re.findall(pattern, info(port, "raft") or info(port, "persistence"), re.M)))


def measure_sustained(bench: Any, in_zones: bool = False) -> dict[str, Any]:
    """One system at a time, so that neither pays for the other's background work."""
    options = bench.options
    run = turns.Turns(options.build, bench.directory, options.sustain)
    load, rows = SUSTAINED._replace(keys=min(options.keys, SUSTAINED_KEYS)), {}
    for create in (ours, theirs):
        with bench.started(create(bench, in_zones)) as (server,):
            bench.note(f"{server.name}: storing {load.keys:,} keys, then {options.sustain} s of load")
            filled = run.run(server, server.find()[0], "--fill", "--keys", load.keys, 64, 64, 1)
            if filled["errors"] > load.keys // 100:  # an election may refuse a few keys, which the load then adds
                raise Stuck(f"{server.name} cannot be filled: {filled['said']}")
            port = server.find()[0]
            before = compactions(port)
            rows[load, server.name] = [{**run.time(server, load), "compactions": compactions(port) - before}]
    return {"keys": load.keys, "rows": turns.summary(rows, {})}
