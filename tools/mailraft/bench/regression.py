"""Everyday commands relative to the build that --versus names: SET, GET, small transactions and locks."""
from statistics import median
from typing import Any

from mailraft.bench import clusters, locks, turns
from mailraft.bench.turns import Load
from mailraft.harness import resp
from mailraft.harness.patience import Stuck

TARGET = 0.95


def loads(release_sha: str) -> dict[Load, tuple[str, ...]]:
    """The load generator's options for each load."""
    return {Load("SET, 64", 64): (),
            Load("SET, 64 x 16", 64, 16): (),
            Load("GET, 64", 64, gets=100): (),
            Load("GET, 64 x 16", 64, 16, gets=100): (),
            Load("MULTI with two SETs, 64", 64): ("--multi",),
            Load("lock and unlock, 64", 64): ("--lock", release_sha)}


def load_release_script(cluster: Any) -> str:
    with resp.Connection("127.0.0.1:%d" % cluster.find()[0], 10) as connection:
        return str(connection.ask("script", "load", locks.RELEASE).decode())


def measure(bench: Any) -> list[dict[str, Any]]:
    directory, options = bench.new_directory(), bench.options
    if not options.versus:
        raise Stuck("needs --versus with the directory of another build, such as the last release's")
    run = turns.Turns(options.build, bench.directory, options.seconds)
    with bench.started(*(clusters.Mailraft(directory, build, name, raftd=options.raftd)
                         for name, build in (("this", options.build), ("other", options.versus)))) as both:
        run.fill(both)
        release_sha, = {load_release_script(cluster) for cluster in both}
        pairs: dict[Load, list[dict[str, Any]]] = {}
        for done in range(options.rounds):
            bench.note("round %d of %d" % (done + 1, options.rounds))
            for load, speech in loads(release_sha).items():
                for cluster in both:
                    cluster.speech = speech
                pairs.setdefault(load, []).append({cluster.name: run.time(cluster, load)
                                                   for cluster in turns.rotated(both, done)})
    return [{"load": load.name, "errors": sum(row["errors"] for pair in own for row in pair.values()),
             **{key: [pair["this"][key] / max(pair["other"][key], 1e-9) for pair in own] for key in ("rate", "cpu")}}
            for load, own in pairs.items()]


def median_and_range(ratios: list[float]) -> str:
    return "%.2f (%.2f to %.2f)" % (median(ratios), min(ratios), max(ratios))


def show(rows: list[dict[str, Any]]) -> None:
    turns.table(["Relative to the other build", "ops/s", "CPU per operation", "target %.2f" % TARGET, "errors"],
                [[row["load"], median_and_range(row["rate"]), median_and_range(row["cpu"]),
                  "met" if median(row["rate"]) >= TARGET else "**missed**", str(row["errors"])] for row in rows])
