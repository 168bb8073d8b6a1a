"""Slow disks: every system with 1 ms and 5 ms syncs, and mailraft against its targets for such disks."""
import os
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from statistics import median
from typing import Any, Callable

from mailraft.bench import clusters, loads, turns
from mailraft.bench.turns import Load
from mailraft.harness.launcher import Process, wait_for
from mailraft.harness.patience import Stuck
from mailraft.harness.preload import preload
from mailraft.harness.probe import Probe

KEYS = 2000  # few, so that a slow disk fills them quickly
LONE = Load("SET, 1 client", 1, keys=KEYS)
WRITERS = Load("SET, 64", 64, keys=KEYS)
MOSTLY_READS = Load("90% GET, 64", 64, gets=90, keys=KEYS)
READER = Load("GET, 1 client", 1, gets=100, keys=KEYS)
FIXED_RATE = Load("2,000 SET/s", 64, rate=2000, keys=KEYS)
FEW_WRITERS = Load("SET, 16", 16, keys=KEYS)
LARGE = Load("SET, 8 MB", 2, value=8_000_000, keys=4, first=turns.OTHER_KEYS)
SYNC_MS, SLOW_MS, STOPPED_MS = 5, 50, 3_600_000
OTHER = "the other build"

Figures = dict[str, float]


def processes(contender: Any) -> list[Process]:
    if isinstance(contender, clusters.Mailraft):
        return list(contender.servers.values())
    return list(contender.servers) if isinstance(contender, clusters.Etcd) else [contender.process]


def set_sync(servers: list[Process], ms: int) -> None:
    """From now on a sync takes at least this long, including one that is in progress."""
    for server in servers:
        with open(server.environment["SYNC_FILE"], "r+b") as file:
            file.write(struct.pack("=Q", ms * 1000))


def delay_syncs(contender: Any, build: str, ms: int) -> None:
    """Call before the contender starts. Go bypasses libc, so strace delays etcd, by `ms` on top of the real sync."""
    for server in processes(contender):
        if isinstance(contender, clusters.Etcd):
            server.command[:0] = ["strace", "-D", "-f", "--seccomp-bpf", "-qq", "-o", os.devnull,
                                  "-e", "trace=fdatasync", "-e", f"inject=fdatasync:delay_exit={ms * 1000}"]
            continue
        path = server.log_path + ".sync"
        with open(path, "wb") as file:
            file.write(struct.pack("=Q", ms * 1000))
        server.environment = {**preload(os.path.join(os.path.abspath(build), "slow.so")), "SYNC_FILE": path}


def fill(run: turns.Turns, contenders: list[Any]) -> None:
    for contender in contenders:
        said = run.run(contender, contender.find()[0], "--fill", "--keys", KEYS, 64, 4, 1)
        if said["errors"]:
            raise Stuck(f"{contender.name} cannot be filled: {said['said']}")


# ---- every system ----

def measure(bench: Any) -> dict[str, Any]:
    run, found = turns.Turns(bench.options.build, bench.directory, bench.options.seconds), {}
    for ms in (1, SYNC_MS):
        bench.note(f"syncs of {ms} ms")
        contenders = loads.contenders(bench, ["sync", *clusters.DESIGNS, "etcd"])
        for contender in contenders:
            delay_syncs(contender, bench.options.build, ms)
        with bench.started(*contenders):
            fill(run, contenders)
            rows = run.time_all(contenders, [LONE, WRITERS, MOSTLY_READS], bench.options.rounds, bench.note)
        found[f"{ms} ms"] = turns.summary(rows, {})
    return found


def show(found: dict[str, Any]) -> None:
    for sync, rows in found.items():
        print(f"With syncs of {sync}:\n")
        turns.show_ratios(rows)
        turns.show_costs(rows)


# ---- the targets ----

def timed(run: turns.Turns, contender: Any, load: Load, seconds: float = 0, port: int = 0) -> Figures:
    row: dict[str, Any] = run.load(contender, port or contender.find()[0], load, seconds or run.seconds)
    if row["errors"]:
        raise Stuck(f"{contender.name}, {load.name}: {row['errors']} errors; {row['said']}")
    return row


def relative_rates(run: turns.Turns, contenders: list[Any], load: Load, done: int) -> Figures:
    """The first contender's rate relative to each of the others'."""
    rates = {contender.name: timed(run, contender, load)["rate"] for contender in turns.rotated(contenders, done)}
    return {rival.name: rates[contenders[0].name] / rates[rival.name] for rival in contenders[1:]}


def on_cloud_disk(run: turns.Turns, ours: Any, rivals: list[Any], done: int) -> Figures:
    port = ours.find()[0]
    with ThreadPoolExecutor(1) as pool:
        writers = pool.submit(timed, run, ours, WRITERS, run.seconds + 0.3, port)
        read = timed(run, ours, READER, port=port)
        writers.result()
    lone, fixed = timed(run, ours, LONE), timed(run, ours, FIXED_RATE)
    mixed = relative_rates(run, [ours, *rivals], MOSTLY_READS, done)
    return {"read_p50": read["p50"] / SYNC_MS, "read_p99": read["p99"] / SYNC_MS,
            "fixed_rate": fixed["p50"] / lone["p50"], **{"mixed, " + rival: ratio for rival, ratio in mixed.items()}}


def with_one_slow_disk(run: turns.Turns, ours: Any) -> Figures:
    """The clients stay with the server that led when the disk became slow."""
    found, healthy = {}, timed(run, ours, FEW_WRITERS)["p50"]
    for role in ("follower", "leader"):
        leader = ours.servers[ours.leader(ours.servers)]
        slow = leader if role == "leader" else next(server for server in processes(ours) if server is not leader)
        set_sync([slow], SLOW_MS)
        found["slow_" + role] = timed(run, ours, FEW_WRITERS, 2 * run.seconds, leader.port)["p50"] / healthy
        set_sync([slow], 0)
    return found


def outage_ms(ours: Any) -> float:
    """The longest pause between writes through the followers, in two seconds or more after the leader's disk stops."""
    leader = ours.servers[ours.leader(ours.servers)]
    followers = [server for server in processes(ours) if server is not leader]
    with Probe(followers, lambda client: client.ask("SET", "outage", "x"), 0.001) as probe:
        wait_for("writes through the followers", lambda: len(probe.writes) > 50)
        began = time.monotonic()
        set_sync([leader], STOPPED_MS)
        try:
            wait_for("writes after the leader's disk stopped", lambda: probe.writes[-1][0] > began + 2)
        finally:
            set_sync([leader], 0)
    times = [began, *sorted(done for _, done in probe.writes if done > began)]
    return 1000 * max(after - before for before, after in zip(times, times[1:]))


def elections_with_large_values(run: turns.Turns, ours: Any) -> int:
    before = ours.status(ours.leader(ours.servers))["raft_current_term"]
    timed(run, ours, LARGE, 4 * run.seconds)
    return int(ours.status(ours.leader(ours.servers))["raft_current_term"] - before)


def on_this_disk(run: turns.Turns, ours: Any, other: Any, done: int) -> Figures:
    return {f"{OTHER}: {load.name}": relative_rates(run, [ours, other], load._replace(keys=KEYS), done)[OTHER]
            for load in turns.QUICK}


def measure_targets(bench: Any) -> dict[str, list[float]]:
    """Each figure, once per round."""
    run = turns.Turns(bench.options.build, bench.directory, bench.options.seconds)
    redis, ours, *versus = contenders = loads.contenders(bench, clusters.DESIGNS[:1])
    for contender in contenders:
        delay_syncs(contender, bench.options.build, 0)
    found: dict[str, list[float]] = {}

    def repeat(what: str, ms: int, rounds: int, part: Callable[[int], Figures]) -> None:
        bench.note(what)
        set_sync([server for contender in contenders for server in processes(contender)], ms)
        for done in range(rounds):
            for key, figure in part(done).items():
                found.setdefault(key, []).append(figure)

    rounds, few = bench.options.rounds, min(bench.options.rounds, 3)
    with bench.started(*contenders):
        fill(run, contenders)
        if versus:
            repeat("this machine's disk", 0, rounds, lambda done: on_this_disk(run, ours, versus[0], done))
        repeat("5 ms syncs", SYNC_MS, few, lambda done: on_cloud_disk(run, ours, [redis, *versus], done))
        repeat("one slow disk", 0, few, lambda _: with_one_slow_disk(run, ours))
        repeat("a fast disk stops", 0, few, lambda _: {"outage_fast": outage_ms(ours)})
        repeat("a 5 ms disk stops", SYNC_MS, few, lambda _: {"outage_cloud": outage_ms(ours)})
        repeat("8 MB values", 0, 1, lambda _: {"elections": elections_with_large_values(run, ours)})
    return found


AT_LEAST, AT_MOST = "at least", "at most"
TARGETS = [
    ("read_p50", "5 ms syncs: GET with 64 concurrent writers, p50 in syncs", AT_MOST, 0.2),
    ("read_p99", "5 ms syncs: GET with 64 concurrent writers, p99 in syncs", AT_MOST, 1),
    ("fixed_rate", "5 ms syncs: 2,000 SET/s, p50 relative to a lone write", AT_MOST, 1.6),
    ("mixed, " + OTHER, "5 ms syncs: 90% GET, ops/s relative to the other build", AT_LEAST, 0.95),
    ("mixed, Redis", "5 ms syncs: 90% GET, ops/s relative to one Redis", AT_LEAST, 1),
    ("slow_follower", "a follower's syncs take 50 ms: SET p50 relative to healthy", AT_MOST, 2),
    ("slow_leader", "the leader's syncs take 50 ms: SET p50 relative to healthy", AT_MOST, 2),
    ("outage_fast", "the leader's fast disk stops: ms without writes", AT_MOST, 1000),
    ("outage_cloud", "the leader's 5 ms disk stops: ms without writes", AT_MOST, 1000),
    ("elections", "8 MB values: elections", AT_MOST, 0),
    *((f"{OTHER}: {load.name}", f"{load.name}: ops/s relative to the other build", AT_LEAST, 0.95)
      for load in turns.QUICK),
]


def show_targets(found: dict[str, list[float]]) -> None:
    rows = []
    for key, what, side, target in TARGETS:
        if key not in found:
            rows.append([what, "-", "-", f"{side} {target:,}", "needs --versus"])
            continue
        figure = median(found[key])
        met = figure >= target if side == AT_LEAST else figure <= target
        rows.append([what, turns.number(figure), f"{turns.number(min(found[key]))} to {turns.number(max(found[key]))}",
                     f"{side} {target:,}", "met" if met else "**missed**"])
    turns.table([clusters.DESIGNS[0], "median", "range", "target", ""], rows)
