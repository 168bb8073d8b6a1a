"""raftgate against HAProxy and against direct connections. All three lead to the leader of one cluster."""
import contextlib
import itertools
import signal
import time
from collections.abc import Iterator
from pathlib import Path
from statistics import median
from typing import Any

from mailraft.bench import clusters, idle, turns
from mailraft.bench.spread import spread
from mailraft.bench.targets import AT_MOST
from mailraft.harness import resp
from mailraft.harness.gateway import Gateway
from mailraft.harness.launcher import Process, wait_for
from mailraft.harness.patience import Stuck, free_ports
from mailraft.harness.probe import Probe

DIRECT, HAPROXY, OURS = "direct", "HAProxy", "raftgate"
BUSY = [turns.Load("SET, 64", 64), turns.Load("GET, 64", 64, gets=100)]
LONE = [turns.Load("SET, 1 client", 1), turns.Load("GET, 1 client", 1, gets=100)]
SHORT = "connect, GET, close"
KEYS = 10000
IDLE_CLIENTS, IDLE_MIB = 1000, 20
BYSTANDERS = 100  # idle clients during a fault
FAULTS = {"kill": (signal.SIGKILL, 250), "freeze": (signal.SIGSTOP, 1000)}  # with the longest allowed pause in ms
CONFIG = """global
    nbthread 1
listen mailraft
    bind 127.0.0.1:{port}
    mode tcp
    timeout connect 5s
    timeout client 1m
    timeout server 1m
    server leader {leader}
"""
Row = dict[str, float]


@contextlib.contextmanager
def gateway_to(leader: Any, cluster: Any) -> Iterator[Gateway]:
    gateway = Gateway(cluster.build, cluster.directory, [server.address for server in cluster.servers.values()])

    def uses_leader() -> bool:
        gateway.kill()
        gateway.start()
        with resp.Connection(gateway.address, 60) as connection:
            return bool(connection.ask("CLIENT", "ID") // 10 ** 12 == leader.number)
    try:
        wait_for("raftgate to use the leader", uses_leader)
        yield gateway
    finally:
        gateway.kill()


@contextlib.contextmanager
def haproxy_to(leader: Any, cluster: Any) -> Iterator[Process]:
    port, = free_ports(1)
    config = Path(cluster.directory, "haproxy.cfg")
    config.write_text(CONFIG.format(port=port, leader=leader.address))
    haproxy = Process([clusters.HAPROXY, "-db", "-n", "500", "-f", str(config)], f"{config}.log", port)
    try:
        haproxy.start()
        yield haproxy
    finally:
        haproxy.kill()


def accepted_connections() -> int:
    """Of the whole host."""
    names, values = (line.split() for line in Path("/proc/net/snmp").read_text().splitlines() if line[:4] == "Tcp:")
    return int(values[names.index("PassiveOpens")])


def short_connections(address: str, seconds: float) -> Row:
    times: list[float] = []
    accepted, began = accepted_connections(), time.monotonic()
    while (start := time.monotonic()) < began + seconds or not times:
        with resp.Connection(address, 60) as connection:
            connection.ask("GET", "missing")
        times.append(1000 * (time.monotonic() - start))
    return {"sent": len(times), "rate": len(times) / (start - began), "p50": median(times), "errors": 0,
            "handshakes": (accepted_connections() - accepted) / len(times) - 1}


def time_loads(bench: Any, cluster: Any, leader: Any, ways: dict[str, Process]) -> dict[str, dict[str, list[Row]]]:
    """By load and way, a row for each round."""
    run = turns.Turns(bench.options.build, bench.directory, bench.options.seconds)
    run.fill([cluster], KEYS)
    loads = {load.name: load._replace(keys=KEYS) for load in BUSY + LONE}
    rows: dict[str, dict[str, list[Row]]] = {name: {way: [] for way in ways} for name in (*loads, SHORT)}
    for done, name in itertools.product(range(bench.options.rounds), rows):
        for way in turns.rotated(ways, done):
            front = ways[way]
            before = leader.cpu_seconds(), front.cpu_seconds()
            row = (short_connections(front.address, run.seconds) if name == SHORT else
                   run.load(cluster, front.port, loads[name], run.seconds))
            if row["errors"]:
                raise Stuck(f"{way}, {name}: {row['said']}")
            row["leader_cpu"] = 1e6 * (leader.cpu_seconds() - before[0]) / row["sent"]
            row["own_cpu"] = 0 if way == DIRECT else 1e6 * (front.cpu_seconds() - before[1]) / row["sent"]
            rows[name][way].append(row)
    if cluster.leader() != leader.number:
        raise Stuck("the leader changed during the loads; run again on an idle host")
    return rows


def longest_gap_ms(probe: Probe) -> float:
    return 1000 * max(later - earlier for (_, earlier), (_, later) in itertools.pairwise(probe.writes))


def pauses_ms(cluster: Any, number: int) -> Row:
    """The fault hits the leader, which the gateway uses. The direct client is at another server."""
    leader = cluster.servers[cluster.leader(cluster.servers)]
    survivor = next(server for server in cluster.servers.values() if server is not leader)
    with gateway_to(leader, cluster) as gateway, contextlib.ExitStack() as stack:
        wait_for("raftgate to reach all servers", lambda: gateway.metrics()["servers_ready"] == len(cluster.servers))
        for _ in range(BYSTANDERS):
            stack.enter_context(contextlib.closing(resp.Connection(gateway.address, 60))).ask("PING")
        probes = {way: stack.enter_context(Probe([front], lambda client: client.ask("INCR", "n"), 0.002))
                  for way, front in ((OURS, gateway), (DIRECT, survivor))}
        wait_for("writes", lambda: all(len(probe.writes) > 20 for probe in probes.values()))
        probes[OURS].time_failover(leader, number)
        ended = time.monotonic()
        wait_for("writes", lambda: all(probe.writes[-1][0] > ended for probe in probes.values()))
    if probes[OURS].errors:
        raise Stuck(f"a client of raftgate got an error: {probes[OURS].errors.pop()}")
    return {way: longest_gap_ms(probe) for way, probe in probes.items()}


def measure(bench: Any) -> dict[str, Any]:
    """The loads get calm timers, so that the leader stays. The faults get the default ones."""
    def new_cluster(*settings: str) -> Any:
        return bench.started(clusters.Mailraft(bench.new_directory(), bench.options.build, raftd=bench.options.raftd,
                                               settings=settings))
    found: dict[str, Any] = {}
    bench.note("raftgate: loads")
    with new_cluster("election-timeout 3s..6s") as (cluster,):
        leader = cluster.servers[cluster.leader(cluster.servers)]
        with gateway_to(leader, cluster) as gateway:
            found["idle_mib"] = idle.connections_cost(gateway, IDLE_CLIENTS)[0]
        with gateway_to(leader, cluster) as gateway, haproxy_to(leader, cluster) as haproxy:
            found["loads"] = time_loads(bench, cluster, leader, {DIRECT: leader, HAPROXY: haproxy, OURS: gateway})
    bench.note("raftgate: faults")
    with new_cluster() as (cluster,):
        found["pauses"] = {name: [pauses_ms(cluster, number) for _ in range(bench.options.rounds)]
                           for name, (number, _) in FAULTS.items()}
    return found


def show(found: dict[str, Any]) -> None:
    turns.table(["load", "through", "ops/s", "p50 ms", "its CPU µs", "the leader's CPU µs"],
                [[name, way, *(spread([row[key] for row in rows]) for key in ("rate", "p50", "own_cpu", "leader_cpu"))]
                 for name, ways in found["loads"].items() for way, rows in ways.items()])
    turns.table(["the leader's fault", "pause behind raftgate, ms", "at a surviving server"],
                [[name, *(spread([row[way] for row in rows]) for way in (OURS, DIRECT))]
                 for name, rows in found["pauses"].items()])


def ratios(found: dict[str, Any], load: str, key: str, other: str) -> list[float]:
    """raftgate's figure divided by that of another way to connect, for each round."""
    ways = found["loads"][load]
    return [ours[key] / theirs[key] for ours, theirs in zip(ways[OURS], ways[other])]


def targets(found: dict[str, Any]) -> Iterator[tuple[str, float, str, float]]:
    def ratio(load: str, key: str, other: str) -> float:
        return float(median(ratios(found, load, key, other)))
    for name in (*(load.name for load in BUSY + LONE), SHORT):
        yield f"{name}: raftgate's CPU ÷ HAProxy's", ratio(name, "own_cpu", HAPROXY), AT_MOST, 1
    for name in (*(load.name for load in LONE), SHORT):
        yield f"{name}: p50 through raftgate ÷ through HAProxy", ratio(name, "p50", HAPROXY), AT_MOST, 1
    for load in BUSY:
        yield f"{load.name}: the leader's CPU through raftgate ÷ direct", ratio(load.name, "leader_cpu", DIRECT), \
            AT_MOST, 1
    handshakes = median(row["handshakes"] for row in found["loads"][SHORT][OURS])
    yield f"{SHORT}: raftgate's new connections to a server", round(handshakes, 1), AT_MOST, 0
    yield f"raftgate's MiB with {IDLE_CLIENTS:,} idle clients", found["idle_mib"], AT_MOST, IDLE_MIB
    for name, (_, limit) in FAULTS.items():
        yield f"longest pause behind raftgate after a {name}, ms", max(row[OURS] for row in found["pauses"][name]), \
            AT_MOST, limit
