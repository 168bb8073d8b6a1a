"""Turns the results of `make figures` into the generated blocks of docs/performance.md and README.md."""
import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from statistics import median
from typing import Any, NamedTuple

from mailraft.bench import applications, bitmaps, data_types, disks, groups, locks, memory, recovery, targets
from mailraft.bench.spread import figure, spread
from mailraft.stress import checks

Results = dict[str, Any]  # the description of the run under "run", and each part of raftbench under its name
Rows = list[dict[str, Any]]  # from turns.summary

OURS = targets.DESIGN
README_LOADS = ("SET, 1 client", "SET, 64", "GET, 64")
FAULT_NAMES = {"partition:leader": "isolated", "kill:leader": "killed", "pause:leader": "paused",
               "stall:leader": "stalled"}
NOT_MEASURED = "*Not measured: run `make figures`.*"
MET, MISSED = ", met", ", **missed**"


class Target(NamedTuple):
    side: str
    limit: float

    def is_met(self, value: float) -> bool:
        return value >= self.limit if self.side == targets.AT_LEAST else value <= self.limit

    def verdict(self, values: Sequence[float]) -> str:
        sign = "≥" if self.side == targets.AT_LEAST else "≤"
        return f"{sign} {self.limit:,}{MET if self.is_met(median(values)) else MISSED}"


def at_least(limit: float) -> Target:
    return Target(targets.AT_LEAST, limit)


def at_most(limit: float) -> Target:
    return Target(targets.AT_MOST, limit)


class Measure(NamedTuple):
    words: str
    values: Sequence[float]
    target: Target | None = None


def table(titles: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    return "\n".join([f"| {' | '.join(titles)} |", "|---" * len(titles) + "|",
                      *(f"| {' | '.join(row)} |" for row in rows)])


def cell(values: Sequence[float], target: Target | None) -> str:
    return spread(values) + (f"; target {target.verdict(values)}" if target else "")


def measure_table(title: str, measures: Iterable[Measure]) -> str:
    return table([title, "Median (range)", "Rounds", "Target"],
                 ([words, spread(values), str(len(values)), target.verdict(values) if target else ""]
                  for words, values, target in measures))


# ---- loads ----

def load_names(rows: Rows) -> list[str]:
    return list(dict.fromkeys(row["load"] for row in rows))


def values_of(rows: Rows, load: str, server: str, key: str = "rate") -> list[float]:
    """One value for each round."""
    row, = (row for row in rows if (row["load"], row["server"]) == (load, server))
    return [run[key] for run in row["runs"]]


def ratios(rows: Rows, load: str, other: str, key: str = "rate", server: str = OURS) -> list[float]:
    """Within each round. Infinite if the other system completed nothing in it."""
    return [ours / theirs if theirs else math.inf for ours, theirs in
            zip(values_of(rows, load, server, key), values_of(rows, load, other, key), strict=True)]


def rounds_of(rows: Rows) -> int:
    return len(rows[0]["runs"])


def throughput_cells(rows: Rows, load: str, of_redis: float | None) -> list[str]:
    return [*(spread(values_of(rows, load, server)) for server in (OURS, "Redis", "etcd")),
            cell(ratios(rows, load, "Redis"), at_least(of_redis) if of_redis else None),
            spread(ratios(rows, load, "etcd"))]


def throughput_table(rounds: int, rows: Iterable[Sequence[str]]) -> str:
    return table([f"Load ({rounds} rounds)", "mailraft ops/s", "Redis ops/s", "etcd ops/s", "÷ Redis", "÷ etcd"], rows)


def loads(results: Results) -> str:
    rows = results["headline"]
    throughput = throughput_table(rounds_of(rows), ([load, *throughput_cells(rows, load, targets.OF_REDIS.get(load))]
                                                    for load in load_names(rows)))
    columns = [(title, server, key) for title, server in (("mailraft", OURS), ("Redis", "Redis"), ("etcd", "etcd"))
               for key in ("p50", "p99")]
    latency = table(["Latency in ms", *(f"{title} {key}" for title, _, key in columns)],
                    ([load, *(spread(values_of(rows, load, server, key)) for _, server, key in columns)]
                     for load in README_LOADS))
    return f"{throughput}\n\n{latency}"


def pipelines(results: Results) -> str:
    return measure_table("ops/s ÷ Redis", (
        Measure(row["load"][0].upper() + row["load"][1:], row["rounds"], at_least(row["target"]))
        for row in results["multiplexed"]["ratios"]))


def designs(results: Results) -> str:
    rows = results["designs"]
    others = [server for server in dict.fromkeys(row["server"] for row in rows) if server != OURS]
    return table([f"ops/s ÷ {OURS} ({rounds_of(rows)} rounds)", *load_names(rows)],
                 ([design, *(spread(ratios(rows, load, OURS, server=design)) for load in load_names(rows))]
                  for design in others))


def slow_disks(results: Results) -> str:
    limits = {key: limit for key, _, _, limit in disks.TARGETS}
    of_redis = {(f"{disks.SYNC_MS} ms", disks.MOSTLY_READS.name): limits["mixed, Redis"]}
    found = results["disks"]
    return throughput_table(rounds_of(next(iter(found.values()))), (
        [f"{sync} syncs: {load}", *throughput_cells(rows, load, of_redis.get((sync, load)))]
        for sync, rows in found.items() for load in load_names(rows)))


def failing_disks(results: Results) -> str:
    """The comparison with Redis is in the table of slow disks."""
    found = results["disk-targets"]
    return measure_table("mailraft alone", (
        Measure(words[0].upper() + words[1:], found[key], Target(side, limit))
        for key, words, side, limit in disks.TARGETS if key in found and not key.startswith("mixed")))


# ---- faults and recovery ----

def system_name(system: dict[str, Any]) -> str:
    return f"{system['title']} {system['version']}"


def losses(system: dict[str, Any]) -> list[str]:
    partial = f"; {system['partial']:,} more are missing on some servers" if system["partial"] else ""
    return [system_name(system), f"{system['lost']:,} of {system['inserts']:,}{partial}",
            f"{system['stale']:,} of {system['reads']:,}"]


def other_findings(system: dict[str, Any]) -> list[str]:
    """The checks of raftstress that have no column and did not pass."""
    return [f"{guarantee} ({state.lower()})" for guarantee, state in system["verdicts"].items()
            if state in (checks.BROKEN, checks.UNCLEAR)
            and guarantee not in (checks.LINEARIZABLE, checks.NONE_LOST, checks.NONE_STALE)]


def violations(results: Results) -> list[str]:
    """Redis with Sentinel does not claim the guarantees that raftstress checks."""
    return [f"{system['title']} broke a guarantee; see the reports in raftbench-faults"
            for system in results.get("faults", {}).get("systems", [])
            if system["state"] == checks.BROKEN and not system["is_control"]]


def faults(results: Results) -> str:
    systems = results["faults"]["systems"]
    answers = {checks.KEPT: "Yes", checks.BROKEN: "No"}
    schedule = ", ".join(FAULT_NAMES.get(name, name) for name, _ in systems[0]["faults"])
    outcomes = table(["System", "Acknowledged writes lost", "Stale reads", "Unknown outcome", "Linearizable",
                      f"Outage in s: {schedule}"],
                     ([*losses(system), f"{system['unknown']:,}",
                       answers.get(system["verdicts"].get(checks.LINEARIZABLE), "Undecided"),
                       ", ".join(figure(seconds) for _, seconds in system["faults"])] for system in systems))
    lines = [f"Each fault lasted {results['faults']['fault_seconds']} s. The settings were:", ""]
    for system in systems:
        settings = ", ".join(f"`{line}`" for line in system["settings"].splitlines() if line[:1] not in ("", "#"))
        lines.append(f"- {system['title']}: {settings}")
        if findings := other_findings(system):
            lines[-1] += f". **Checks that did not pass:** {'; '.join(findings)}"
    return "\n".join([outcomes, "", *lines])


def failover(results: Results) -> str:
    times = results["kills"][OURS]
    return (f"Over {len(times)} kills: {spread(times)} ms. Target for the median: "
            f"{at_most(targets.FAILOVER_MS).verdict(times)}; for the worst: "
            f"{at_most(targets.WORST_FAILOVER_MS).verdict([max(times)])}.")


def restart(results: Results) -> str:
    found = results["recovery"]
    limits = {"catch_up": at_least(targets.CATCH_UP_RATE), "replay": at_least(targets.RESTART_RATE),
              "install_of_disk": at_least(targets.INSTALL_OF_DISK)}
    return measure_table(f"With {found['keys']:,} keys",
                         (Measure(words, found[key], limits.get(key)) for key, words in recovery.MEASURES.items()))


def memory_per_key(results: Results) -> str:
    found = results["memory"]
    return table([f"Bytes per key ({found['keys']:,} keys, {len(found['rows'][0]['Redis'])} rounds)", *memory.SYSTEMS],
                 ([f"Values of {row['value_size']} bytes", *(spread(row[system]) for system in memory.SYSTEMS)]
                  for row in found["rows"]))


# ---- the remaining targets ----

def baseline(results: Results) -> str:
    rows = results["headline"]
    return table([f"Load ({rounds_of(rows)} rounds)", "ops/s ÷ baseline", "p99 ÷ baseline", "CPU ÷ baseline"],
                 ([load, cell(ratios(rows, load, "bound"), at_least(limit)),
                   cell(ratios(rows, load, "bound", "p99"), at_most(targets.P99_OF_BOUND)),
                   cell(ratios(rows, load, "bound", "cpu"), at_most(targets.CPU_OF_BOUND))]
                  for load, limit in targets.OF_BOUND.items()))


def other_measures(results: Results) -> Iterator[Measure]:
    if "headline" in results:
        load = applications.SETS
        limit, = (one.ratio for one in applications.LEADER if (one.load, one.figure) == (load, "leader_cpu"))
        yield Measure(f"{load.name}: the leader's CPU ÷ Redis",
                      ratios(results["headline"], load.name, "Redis", "leader_cpu"), at_most(limit))
    if "tails" in results:
        runs, = (row["runs"] for row in results["tails"] if row["server"] == OURS)
        for key, words, limit in (("p99", "p99", targets.P99_OF_P50), ("p999", "p99.9", targets.P999_OF_P50)):
            yield Measure(f"SET, 64, during frequent snapshots: {words} ÷ p50",
                          [run[key] / max(run["p50"], 1e-9) for run in runs], at_most(limit))
    for part, words, limit in (("locks", "Lock and unlock", locks.TARGET),
                               ("groups", "XADD, XREADGROUP and XACK", groups.TARGET)):
        if part in results:
            rows = results[part]
            yield Measure(f"{words}, 64: ops/s ÷ Redis", ratios(rows, rows[0]["load"], "Redis", server="mailraft"),
                          at_least(limit))
    for row in results.get("bitmaps", []):
        if row["load"] != bitmaps.SET.name:
            yield Measure(f"{row['load']}, 64: ops/s ÷ SET", row["of_set"], at_least(bitmaps.TARGET))


def collections(results: Results) -> str:
    rows = [row for row in results["collections"] if row["command"] != "SET"]
    return table([f"ops/s ÷ SET ({len(rows[0]['rounds'])} rounds)", *dict.fromkeys(row["command"] for row in rows)],
                 ([f"{data_types.CLIENTS}" + f" x {pipeline}" * (pipeline > 1),
                   *(cell(row["rounds"], at_least(data_types.TARGET)) for row in rows if row["pipeline"] == pipeline)]
                  for pipeline in data_types.PIPELINES))


def other_targets(results: Results) -> str:
    measures = list(other_measures(results))
    return "\n\n".join([baseline(results) if "headline" in results else NOT_MEASURED,
                        collections(results) if "collections" in results else NOT_MEASURED,
                        measure_table("Measure", measures) if measures else NOT_MEASURED])


# ---- the run as a whole ----

def timed_runs(found: Any) -> Iterator[dict[str, Any]]:
    """Every run of the load generator that the results hold."""
    if isinstance(found, dict) and "runs" in found:
        yield from found["runs"]
    elif isinstance(found, (dict, list)):
        for inner in found.values() if isinstance(found, dict) else found:
            yield from timed_runs(inner)


def description(results: Results, tables: str) -> str:
    run, runs = results["run"], list(timed_runs(results))
    machine, versions = run["machine"], ", ".join(" ".join(pair) for pair in run["versions"].items())
    lines = [f"- **Machine:** one {machine['kind']} with {machine['cores']} cores ({machine['cpu']}), "
             f"{machine['memory']} of memory and {machine['file_system']}; {machine['system']}, Linux "
             f"{machine['kernel']}. **All servers and the load generator share these {machine['cores']} cores and "
             "one disk.**",
             f"- **Programs:** {versions}. Measured on {run['date']} at commit {run['commit']}.",
             f"- **Targets:** {tables.count(MET)} met, {tables.count(MISSED)} missed."]
    if runs:
        lines.append(f"- **Disturbances** in {len(runs):,} timed loads: {sum(one['errors'] for one in runs):,} error "
                     f"replies and {sum(one['moved'] for one in runs)} leader changes. Other work, such as write-back "
                     f"and the waiting systems' snapshots, used {spread([one['others'] for one in runs])} cores.")
    if run["failed"]:
        lines[-1] += f" Parts that failed at least once: {', '.join(dict.fromkeys(run['failed']))}."
    return "\n".join(lines)


def readme_faults(results: Results) -> str:
    return table(["System", "Acknowledged writes lost", "Stale reads"], map(losses, results["faults"]["systems"]))


def readme_speed(results: Results) -> str:
    rows, machine = results["headline"], results["run"]["machine"]
    return table([f"Load, clients ({machine['cores']} cores, {rounds_of(rows)} rounds)", "ops/s", "p99 ms",
                  "ops/s ÷ one Redis", "ops/s ÷ three etcd"],
                 ([load, spread(values_of(rows, load, OURS)), spread(values_of(rows, load, OURS, "p99")),
                   spread(ratios(rows, load, "Redis")), spread(ratios(rows, load, "etcd"))] for load in README_LOADS))


# The name in the page's marker: the part that the block needs, and its text.
BLOCKS: dict[str, tuple[str, Callable[[Results], str]]] = {
    "faults": ("faults", faults), "loads": ("headline", loads), "pipelines": ("multiplexed", pipelines),
    "designs": ("designs", designs), "failover": ("kills", failover),
    "slow-disks": ("disks", slow_disks), "failing-disks": ("disk-targets", failing_disks),
    "restart": ("recovery", restart), "memory": ("memory", memory_per_key), "targets": ("run", other_targets),
    "readme-faults": ("faults", readme_faults), "readme-speed": ("headline", readme_speed),
}


def render(results: Results) -> dict[str, str]:
    """The text of every block, by name. Empty results give placeholders."""
    texts = {name: text(results) if part in results else NOT_MEASURED for name, (part, text) in BLOCKS.items()}
    return {"run": description(results, "".join(texts.values())) if results else NOT_MEASURED, **texts}
