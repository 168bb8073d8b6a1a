"""raftbench's last table: the targets of targets.py, and those on the ratios that the performance page shows."""
from collections.abc import Iterator
from functools import partial
from statistics import median
from typing import Any

from mailraft.bench import (blocks, everyday, gateway, groups, library, locks, recovery, replicated, round_trips,
                            scripts, targets, turns)
from mailraft.bench.blocks import Rows
from mailraft.bench.targets import AT_LEAST, AT_MOST

Targets = Iterator[tuple[str, float, str, float]]  # the measure, its median, the side and the limit


def rate_against(rows: Rows, load: str, other: str, limit: float) -> Targets:
    yield f"{load}: ops/s ÷ {other}", median(blocks.ratios(rows, load, other, server="mailraft")), AT_LEAST, limit


def of_one_load(rows: Rows, limit: float) -> Targets:
    return rate_against(rows, rows[0]["load"], "Redis", limit)


def of_everyday(rows: Rows) -> Targets:
    for load, limit in everyday.TARGETS.items():
        if limit:
            yield from rate_against(rows, load.name, "Redis", limit)
    words, values = blocks.logged_publishes(rows)
    yield words, median(values), AT_LEAST, everyday.LOG_OF_SET
    for words, values in blocks.remote_latencies(rows):
        yield words, median(values), AT_MOST, everyday.REMOTE_P99_MS


def of_scripts(rows: Rows) -> Targets:
    for load, target in scripts.TARGETS.items():
        yield from rate_against(rows, load.name, "Redis", target.rate_min)
        shares = blocks.ratios(rows, load.name, "Redis", "leader_cpu", scripts.OURS)
        yield f"{load.name}: the leader's CPU ÷ Redis", median(shares), AT_MOST, target.leader_cpu_max
    counts = blocks.values_of(rows, scripts.JOB.name, scripts.OURS, "per_sync")
    yield f"{scripts.JOB.name}: scripts per sync", median(counts), AT_LEAST, scripts.JOBS_PER_SYNC_MIN


def of_library(found: dict[str, Any]) -> Targets:
    for load, limit in library.TARGETS.items():
        shares = library.ratios(found["loads"][load.name], "rate")
        yield f"{load.name}: ops/s ÷ libraft", median(shares), AT_LEAST, limit


def of_replicated(rows: Rows) -> Targets:
    for load in replicated.LOADS:
        if not load.gets:
            yield from rate_against(rows, load.name, blocks.fastest_form(rows, load.name, replicated.THEIRS), 1)


def in_zones(found: Targets) -> Targets:
    return ((f"three zones, {words}", value, side, limit) for words, value, side, limit in found)


def of_zones(rows: Rows) -> Targets:
    yield from in_zones(of_replicated(rows))
    times = blocks.values_of(rows, replicated.FOLLOWER_GET.name, replicated.OURS, "p50")
    two_trips_ms = 2 * replicated.ZONES.trip // 1000
    yield "three zones, GET at a follower: p50 in ms", median(times), AT_MOST, two_trips_ms


def of_sustained(found: dict[str, Any]) -> Targets:
    return rate_against(found["rows"], replicated.SUSTAINED.name, replicated.THEIRS, 1)


def of_round_trips(found: dict[str, Any]) -> Targets:
    for name, both in found["trips"].items():
        for where, trips, most in zip(("the leader", "a follower"), both, round_trips.COMMANDS[name].most):
            yield f"{name}: round trips at {where}", round(median(trips)), AT_MOST, most
    for words, values in blocks.local_reads(found["rows"]):
        yield f"{words}: ops/s ÷ Redis", median(values), AT_LEAST, round_trips.LOCAL_OF_REDIS


def of_recovery(found: dict[str, Any]) -> Targets:
    for key, limit in (("catch_up", targets.CATCH_UP_RATE), ("replay", targets.RESTART_RATE),
                       ("install_of_disk", targets.INSTALL_OF_DISK)):
        yield recovery.MEASURES[key], median(found[key]), AT_LEAST, limit


PARTS: dict[str, Any] = {
    **targets.PARTS, "everyday": of_everyday, "replicated": of_replicated, "zones": of_zones,
    "sustained": of_sustained, "sustained-zones": lambda found: in_zones(of_sustained(found)), "recovery": of_recovery,
    "round-trips": of_round_trips, "scripts": of_scripts, "gateway": gateway.targets, "library": of_library,
    "locks": partial(of_one_load, limit=locks.TARGET), "groups": partial(of_one_load, limit=groups.TARGET)}


def judge(found: blocks.Results) -> list[list[str]]:
    """A row for each target of the parts that were measured."""
    return [[what, turns.number(figure), f"{side} {limit:,}",
             "met" if (figure >= limit if side == AT_LEAST else figure <= limit) else "**missed**"]
            for part, targets_of in PARTS.items() if part in found
            for what, figure, side, limit in targets_of(found[part])]


def show(found: blocks.Results) -> None:
    if rows := judge(found):
        turns.table([targets.DESIGN, "measured", "target", ""], rows)
