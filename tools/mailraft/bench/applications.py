"""Loads as applications produce them, and the leader's share of the work, relative to one durable Redis."""
import os
import shutil
from statistics import median
from typing import Any, NamedTuple

from mailraft.bench import clusters, disks, loads, turns
from mailraft.bench.turns import Load
from mailraft.harness.patience import Stuck

PAIRS = Load("one connection, 2,000 pairs of SET and GET", 1, 4000, gets=50, pairs=True)
FOLLOWER_PAIRS = PAIRS._replace(name=PAIRS.name + ", at a follower", at_follower=True)
TASKS = Load("200 tasks on one ioredis connection, half GET", 200, gets=50, ioredis=True)
SLOW_TASKS = TASKS._replace(name=TASKS.name + ", 5 ms syncs")
FOLLOWER_GETS = Load("GET, 64 x 16, at a follower", 64, 16, gets=100, at_follower=True)
SETS = Load("SET, 64", 64)
PIPELINED_SETS = Load("SET, 64 x 16", 64, 16)


class Target(NamedTuple):
    load: Load
    figure: str  # a key of FIGURES
    ratio: float


FIGURES = {"rate": ("ops/s", disks.AT_LEAST), "leader_cpu": ("the leader's CPU per command", disks.AT_MOST)}
MULTIPLEXED = [Target(PAIRS, "rate", 0.4), Target(FOLLOWER_PAIRS, "rate", 0.4),
               Target(TASKS, "rate", 0.6), Target(SLOW_TASKS, "rate", 0.6)]
LEADER = [Target(FOLLOWER_GETS, "leader_cpu", 0.25), Target(SETS, "rate", 0.75), Target(SETS, "leader_cpu", 1.1),
          Target(PIPELINED_SETS, "rate", 1.0)]


def measure(bench: Any, targets: list[Target]) -> dict[str, Any]:
    options = bench.options
    run = turns.Turns(options.build, bench.directory, options.seconds)
    wanted = list(dict.fromkeys(target.load for target in targets))
    contenders = loads.contenders(bench, clusters.DESIGNS[:1])
    if SLOW_TASKS in wanted:
        for contender in contenders:
            disks.delay_syncs(contender, options.build, 0)
    with bench.started(*contenders):
        run.fill(contenders)
        rows = run.time_all(contenders, [load for load in wanted if load != SLOW_TASKS], options.rounds, bench.note)
        if SLOW_TASKS in wanted:
            disks.set_sync([server for contender in contenders for server in disks.processes(contender)], disks.SYNC_MS)
            run.time_all(contenders, [SLOW_TASKS], options.rounds, bench.note, rows)
    ratios = [{"load": load.name, "server": name, "figure": figure, "target": ratio,
               "rounds": [ours[figure] / max(redis[figure], 1e-9)
                          for ours, redis in zip(rows[load, name], rows[load, "Redis"])]}
              for load, figure, ratio in targets for name in (contender.name for contender in contenders[1:])]
    return {"ratios": ratios, "rows": turns.summary(rows, {})}


def require_ioredis() -> None:
    if shutil.which("node") is None or not os.path.isdir(os.path.join(turns.NODE_PATH, "ioredis")):
        raise Stuck(f"needs node, and ioredis in {turns.NODE_PATH}; run tools/setup bench, or set NODE_PATH")


def measure_multiplexed(bench: Any) -> dict[str, Any]:
    require_ioredis()
    return measure(bench, MULTIPLEXED)


def measure_leader(bench: Any) -> dict[str, Any]:
    return measure(bench, LEADER)


def show(found: dict[str, Any]) -> None:
    turns.show_costs(found["rows"])
    rows = []
    for row in found["ratios"]:
        what, side = FIGURES[row["figure"]]
        figure, target = median(row["rounds"]), row["target"]
        met = figure >= target if side == disks.AT_LEAST else figure <= target
        rows.append([f"{row['load']}: {what}", row["server"], turns.number(figure),
                     f"{turns.number(min(row['rounds']))} to {turns.number(max(row['rounds']))}",
                     f"{side} {target}", "met" if met else "**missed**"])
    turns.table(["Relative to one Redis", "server", "median", "range", "target", ""], rows)
