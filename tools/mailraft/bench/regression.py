"""The headline, everyday and pipelined loads relative to the build that --versus names, in one run."""
import hashlib
from collections.abc import Callable, Sequence
from statistics import median
from typing import Any, NamedTuple

from mailraft.bench import applications, disks, everyday, locks, networks, replicated, scripts, turns
from mailraft.bench.spread import spread
from mailraft.bench.turns import Load
from mailraft.harness.patience import Stuck

LIMIT = 0.9
REPEAT = 2  # a suspect load gets this many times --rounds more
Runs = dict[tuple[Load, str], list[dict[str, Any]]]
THIS, OTHER = "this", "other"
TRANSACTIONS = [Load("MULTI with two SETs, 64", 64, options=("--multi",)),
                Load("lock and unlock, 64", 64, options=("--lock", hashlib.sha1(locks.RELEASE.encode()).hexdigest()))]
BACKLOG = [everyday.custom(f"4 workers drain a backlog with {words.split()[0]}, 1 ms between servers", 4, 1,
                           everyday.command(words, reply))
           for words, reply in (("BRPOP backlog 1", "*2\r\n"), ("BLMOVE backlog running RIGHT LEFT 1", "$100\r\n"))]
# These have their own limit, because the other build may be one whose PUBLISH waits for no receipts.
PUBLISHERS = [everyday.remote(everyday.custom(f"PUBLISH, {clients} x {depth}, to a subscriber", clients, depth,
                                              everyday.PUBLISH + everyday.subscribers(1)))
              for clients, depth in ((50, 1), (1, 1000))]
LIMITS = {load.name: 0.8 for load in PUBLISHERS}
BACKLOG_RATE_MAX = 4000  # jobs per second: each takes a worker at least one round trip


def fill_keys(run: Any, cluster: Any, rounds: int) -> None:
    run.fill([cluster])
    cluster.ask(cluster.leader(), "SCRIPT", "LOAD", locks.RELEASE)


def fill_backlog(run: Any, cluster: Any, rounds: int) -> None:
    jobs = int(BACKLOG_RATE_MAX * (run.seconds + 1) * rounds * len(BACKLOG))
    run.fill([cluster], jobs, *everyday.command(f"LPUSH backlog {everyday.BODY}", ":"))


def fill_everyday(run: Any, cluster: Any, rounds: int) -> None:
    everyday.prepare(run, cluster)


def fill_scripts(run: Any, cluster: Any, rounds: int) -> None:
    scripts.prepare(run, cluster)


class Group(NamedTuple):
    """Loads that share a pair of clusters."""
    loads: Sequence[Load]
    prepare: Callable[[Any, Any, int], None]
    place: networks.Place = networks.PLACES[0]


GROUPS = [Group([*turns.HEADLINE, *TRANSACTIONS, applications.PAIRS, applications.FOLLOWER_PAIRS, applications.TASKS],
                fill_keys),
          Group([applications.SLOW_TASKS], fill_keys, networks.Place("slow disks", 0, disks.SYNC_MS * 1000)),
          Group([load for load in everyday.TARGETS if load.name not in {one.name for one in turns.HEADLINE}],
                fill_everyday),
          Group(PUBLISHERS, fill_everyday),
          Group(list(scripts.TARGETS), fill_scripts),
          Group(BACKLOG, fill_backlog, replicated.ZONES)]


def builds(options: Any) -> list[tuple[str, str]]:
    return [(THIS, options.build), (OTHER, options.versus)]


def measure_again(bench: Any, run: Any, contenders: Sequence[Any], suspects: Sequence[Load], rows: Runs) -> None:
    """Adds rounds to `rows`, because a busy moment of the host looks like a slow server."""
    if suspects:
        bench.note("repeating a possible regression: " + "; ".join(load.name for load in suspects))
        run.time_all(contenders, suspects, REPEAT * bench.options.rounds, bench.note, rows)


def paired(rows: Runs, load: Load) -> dict[str, Any]:
    pairs = list(zip(rows[load, THIS], rows[load, OTHER]))
    return {"load": load.name, "errors": sum(row["errors"] for pair in pairs for row in pair),
            **{key: [this[key] / max(other[key], 1e-9) for this, other in pairs] for key in ("rate", "cpu")}}


def is_below(row: dict[str, Any], limit: float) -> bool:
    return bool(median(row["rate"]) < LIMITS.get(row["load"], limit))


def time_pairs(bench: Any, run: Any, both: Sequence[Any], loads: Sequence[Load], limit: float) -> list[dict[str, Any]]:
    """Each load's ratios. A load whose median is below `limit` is measured again, and all of its pairs count."""
    rows = run.time_all(both, loads, bench.options.rounds, bench.note)
    measure_again(bench, run, both, [load for load in loads if is_below(paired(rows, load), limit)], rows)
    return [paired(rows, load) for load in loads]


def compare(bench: Any, group: Group) -> list[dict[str, Any]]:
    directory, options = bench.new_directory(), bench.options
    run = everyday.Turns(options.build, bench.directory, options.seconds)
    with bench.started(*(networks.Distant(directory, build, group.place, tools=options.build, name=name,
                                          raftd=options.raftd) for name, build in builds(options))) as both:
        for cluster in both:
            group.prepare(run, cluster, (1 + REPEAT) * options.rounds)
        return time_pairs(bench, run, both, group.loads, LIMIT)


def too_slow(rows: list[dict[str, Any]]) -> list[str]:
    return [row["load"] for row in rows if is_below(row, LIMIT)]


def require_versus(options: Any) -> None:
    if not options.versus:
        raise Stuck("needs --versus with the directory of another build, such as the last release's")


def measure(bench: Any) -> list[dict[str, Any]]:
    options = bench.options
    require_versus(options)
    applications.require_ioredis()
    rows = [row for group in GROUPS for row in compare(bench, group)]
    for load in too_slow(rows) if options.fail_if_slower else ():
        bench.note(f'"{load}" is below {LIMITS.get(load, LIMIT)} of the other build')
        bench.failed = True
    return rows


def show(rows: list[dict[str, Any]], limit: float = LIMIT) -> None:
    turns.table(["Relative to the other build", "ops/s", "CPU per operation", "pairs", f"target {limit}", "errors"],
                [[row["load"], spread(row["rate"]), spread(row["cpu"]), str(len(row["rate"])),
                  ("**missed**" if is_below(row, limit) else "met") +
                  (f" ({LIMITS[row['load']]})" if row["load"] in LIMITS else ""), str(row["errors"])] for row in rows])
