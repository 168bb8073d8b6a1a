"""The part `quick`: a few loads in each design, compared with the build that --versus names in the same run, or else
with the ratios that --keep recorded on this host."""
import json
import os
from statistics import median
from typing import Any

from mailraft.bench import clusters, loads, regression, turns
from mailraft.harness import BUILD, INSTALLED, inputs
from mailraft.harness.patience import Stuck

FILE = os.path.join("." if INSTALLED else os.path.dirname(BUILD), "raftbench-reference.json")
RATIOS = {"of_bound": "the baseline's", "of_redis": "Redis'"}
WORSE = 0.8

Ratios = dict[str, dict[str, float]]
Slowdown = tuple[str, str, float, float]  # the load and server, the ratio's name, its value, and the recorded value


def ratios(found: list[dict[str, Any]]) -> Ratios:
    """{"load, server": {"of_bound": ..., "of_redis": ...}} of mailraft's designs."""
    return {f"{row['load']}, {row['server']}": {key: round(row[key], 3) for key in RATIOS if row[key] is not None}
            for row in found if row["server"] in clusters.DESIGNS}


def worse(now: Ratios, before: Ratios) -> list[Slowdown]:
    return [(which, key, now[which][key], kept) for which, those in before.items() if which in now
            for key, kept in those.items() if now[which].get(key, 0) < WORSE * kept]


def recorded() -> Ratios:
    try:
        kept = inputs.read_object(FILE) if os.path.exists(FILE) else {}
        for which, those in kept.items():
            if not isinstance(those, dict) or not all(key in RATIOS and isinstance(ratio, (int, float))
                                                      for key, ratio in those.items()):
                raise inputs.BadInput(f'{FILE}: "{which}" does not hold ratios')
        return kept
    except (inputs.BadInput, OSError) as error:
        raise Stuck(f"{error}; record it again with --keep") from error


def against_record(bench: Any, run: Any) -> dict[str, Any]:
    before = {} if bench.options.keep else recorded()
    with bench.started(*loads.contenders(bench, ["sync", *clusters.DESIGNS])) as servers:
        run.fill(servers)
        rows = run.time_all(servers, turns.QUICK, bench.options.rounds, bench.note)
        suspects = {which.rpartition(", ")[0] for which, *_ in worse(ratios(turns.summary(rows, {})), before)}
        regression.measure_again(bench, run, servers, [load for load in turns.QUICK if load.name in suspects], rows)
    found = turns.summary(rows, {})
    slower = worse(ratios(found), before)
    bench.failed |= bool(slower)
    unrecorded = sorted({which.rpartition(", ")[2] for which in ratios(found) if which not in before})
    if bench.options.keep:
        with open(FILE, "w") as file:
            print(json.dumps(ratios(found), indent=1), file=file)
        bench.note(f"recorded the ratios in {FILE}")
    elif unrecorded:
        bench.note(f"not compared: {', '.join(unrecorded)}; add --versus BUILD, or record a reference with --keep")
    return {"rows": found, "worse": slower, "compared": not unrecorded}


def against_build(bench: Any, run: Any) -> dict[str, Any]:
    options = bench.options
    found: list[dict[str, Any]] = []
    for design in clusters.DESIGNS:
        directory = bench.new_directory()
        with bench.started(*(clusters.Mailraft(directory, build, name, design, raftd=options.raftd)
                             for name, build in regression.builds(options))) as both:
            run.fill(both)
            found += [{**row, "load": f"{row['load']}, {design}"}
                      for row in regression.time_pairs(bench, run, both, turns.QUICK, WORSE)]
    bench.failed |= any(median(row["rate"]) < WORSE for row in found)
    return {"pairs": found}


def measure(bench: Any) -> dict[str, Any]:
    options = bench.options
    run = turns.Turns(options.build, bench.directory, options.seconds)
    return against_build(bench, run) if options.versus and not options.keep else against_record(bench, run)


def show(found: dict[str, Any]) -> None:
    if "pairs" in found:
        regression.show(found["pairs"], WORSE)
        return
    loads.show(found["rows"])
    for which, key, now, kept in found["worse"]:
        print(f"**WORSE**: {which}: {now:.2f} of {RATIOS[key]} commands per second; it was {kept:.2f}")
    if found["compared"] and not found["worse"]:
        print(f"No ratio is worse by a fifth than those of {FILE}.")
