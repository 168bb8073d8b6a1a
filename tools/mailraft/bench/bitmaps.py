"""Throughput of SETBIT and PFADD with 64 clients, relative to SET on the same cluster."""
import statistics
from typing import Any

from mailraft.bench import clusters, turns

TARGET = 0.85
SET = turns.Load("SET", 64)
# The load generator's option for each load. With --setbit, its keys are the offsets in one string.
LOADS = {SET: (),
         turns.Load("SETBIT, one string of 8 MiB", 64, keys=2 ** 26): ("--setbit",),
         turns.Load("PFADD, one key (dense)", 64, keys=1): ("--pfadd",),
         turns.Load("PFADD, 1,000 keys (sparse)", 64, keys=1000, first=1): ("--pfadd",)}


def measure(bench: Any) -> list[dict[str, Any]]:
    options = bench.options
    run = turns.Turns(options.build, bench.directory, options.seconds)
    runs: dict[turns.Load, list[Any]] = {load: [] for load in LOADS}
    with bench.started(clusters.Mailraft(bench.new_directory(), options.build, raftd=options.raftd)) as (cluster,):
        for done in range(options.rounds):
            bench.note("round %d of %d" % (done + 1, options.rounds))
            for load in turns.rotated(LOADS, done):
                cluster.speech = LOADS[load]
                runs[load].append(run.time(cluster, load))
    return [{"load": load.name, "errors": sum(one["errors"] for one in own),
             **{key: statistics.median(one[key] for one in own) for key in ("rate", "cpu")},
             "of_set": sorted(one["rate"] / max(base["rate"], 1) for one, base in zip(own, runs[SET]))}
            for load, own in runs.items()]


def show(rows: list[dict[str, Any]]) -> None:
    turns.table(["64 clients", "commands/s", "CPU µs", "of SET", "range", "target %.2f" % TARGET, "errors"],
                [[row["load"], turns.number(row["rate"]), turns.number(row["cpu"]),
                  "%.2f" % statistics.median(row["of_set"]), "%.2f to %.2f" % (row["of_set"][0], row["of_set"][-1]),
                  "" if row["load"] == SET.name else "met" if statistics.median(row["of_set"]) >= TARGET else "missed",
                  str(row["errors"])] for row in rows])
