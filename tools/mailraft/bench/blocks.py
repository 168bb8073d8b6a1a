"""Turns the results of `make figures` into the generated blocks of the published pages."""
import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from mailraft.bench import disks, memory, recovery, targets
from mailraft.bench import chart, everyday, gateway, library, per_machine, replicated, round_trips, scripts, turns
from mailraft.bench.spread import figure, spread
from mailraft.stress import checks

Results = dict[str, Any]  # the description of the run under "run", and each part of raftbench under its name
Rows = list[dict[str, Any]]  # from turns.summary

OURS = targets.DESIGN
README_LOADS = ("SET, 1 client", "SET, 64", "GET, 64")
FAULT_NAMES = {"partition:leader": "isolated", "kill:leader": "killed", "pause:leader": "paused",
               "stall:leader": "stalled"}
NOT_MEASURED = "*Not measured: run `make figures`.*"
CHART, EVERYDAY_CHART = "figures/sustained.svg", "figures/everyday.svg"  # relative to docs/


class Measure(NamedTuple):
    words: str
    values: Sequence[float]


def table(titles: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    return "\n".join([f"| {' | '.join(titles)} |", "|---" * len(titles) + "|",
                      *(f"| {' | '.join(row)} |" for row in rows)])


def measure_table(title: str, measures: Iterable[Measure]) -> str:
    return table([title, "Median (range)", "Rounds"],
                 ([words, spread(values), str(len(values))] for words, values in measures))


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


def throughput_cells(rows: Rows, load: str) -> list[str]:
    return [*(spread(values_of(rows, load, server)) for server in (OURS, "Redis", "etcd")),
            spread(ratios(rows, load, "Redis")), spread(ratios(rows, load, "etcd"))]


def throughput_table(rounds: int, rows: Iterable[Sequence[str]]) -> str:
    return table([f"Load ({rounds} rounds)", "mailraft ops/s", "Redis ops/s", "etcd ops/s", "÷ Redis", "÷ etcd"], rows)


def loads(results: Results) -> str:
    """A load has one figure on the page, so this omits those that the comparisons with current Redis show."""
    rows, elsewhere = results["headline"], {load.name for load in (*replicated.LOADS, *everyday.TARGETS)}
    return throughput_table(rounds_of(rows), ([load, *throughput_cells(rows, load)]
                                              for load in load_names(rows) if load not in elsewhere))


def pipelines(results: Results) -> str:
    return measure_table("ops/s ÷ Redis", (
        Measure(row["load"][0].upper() + row["load"][1:], row["rounds"])
        for row in results["multiplexed"]["ratios"]))


def designs(results: Results) -> str:
    rows = results["designs"]
    others = [server for server in dict.fromkeys(row["server"] for row in rows) if server != OURS]
    return table([f"ops/s ÷ {OURS} ({rounds_of(rows)} rounds)", *load_names(rows)],
                 ([design, *(spread(ratios(rows, load, OURS, server=design)) for load in load_names(rows))]
                  for design in others))


def slow_disks(results: Results) -> str:
    found = results["disks"]
    return throughput_table(rounds_of(next(iter(found.values()))), (
        [f"{sync} syncs: {load}", *throughput_cells(rows, load)]
        for sync, rows in found.items() for load in load_names(rows)))


def failing_disks(results: Results) -> str:
    """The comparison with Redis is in the table of slow disks."""
    found = results["disk-targets"]
    return measure_table("mailraft alone", (
        Measure(words[0].upper() + words[1:], found[key])
        for key, words, _, _ in disks.TARGETS if key in found and not key.startswith("mixed")))


# ---- against the current Redis ----

def everyday_name(load: turns.Load, server: str) -> str:
    return str(load.name) if server == everyday.OURS else f"{load.name}, `{server}`"


def logged_publishes(rows: Rows) -> Measure:
    publishes, sets = (values_of(rows, load.name, everyday.THROUGH_LOG) for load in (everyday.PUBLISHES, everyday.SETS))
    return Measure(f"{everyday_name(everyday.PUBLISHES, everyday.THROUGH_LOG)}: ops/s ÷ SET",
                   [rate / max(base, 1) for rate, base in zip(publishes, sets)])


def remote_latencies(rows: Rows) -> list[Measure]:
    remote = [*((load, everyday.OURS) for load in everyday.REMOTE), (everyday.MESSAGE, everyday.THROUGH_LOG)]
    return [Measure(f"{everyday_name(load, server)}: p99 in ms", values_of(rows, load.name, server, "p99"))
            for load, server in remote]


def everyday_loads(results: Results) -> str:
    rows = results["everyday"]
    shown = [*((load, everyday.OURS) for load in everyday.TARGETS),
             *((load, everyday.THROUGH_LOG) for load in everyday.ALSO_THROUGH_LOG if load != everyday.SETS)]
    rates = table([f"Load ({rounds_of(rows)} rounds)", "mailraft ops/s", "Redis ops/s", "÷ Redis"], (
        [everyday_name(load, server), *(spread(values_of(rows, load.name, one)) for one in (server, "Redis")),
         spread(ratios(rows, load.name, "Redis", server=server))] for load, server in shown))
    return rates + "\n\n" + measure_table("mailraft alone", [logged_publishes(rows), *remote_latencies(rows)])


def script_table(rows: Rows, server: str = scripts.OURS) -> str:
    return table([f"Load ({rounds_of(rows)} rounds)", f"{server} ops/s", "Redis ops/s", "÷ Redis",
                  "The leader's CPU ÷ Redis", "Operations per sync"], (
        [load, *(spread(values_of(rows, load, one)) for one in (server, "Redis")),
         *(spread(ratios(rows, load, "Redis", key, server)) for key in ("rate", "leader_cpu")),
         spread(values_of(rows, load, server, "per_sync"))] for load in load_names(rows)))


def cost_per_machine(results: Results) -> str:
    rows = results["per-machine"]
    return table([f"The busiest server's CPU ÷ Redis ({rounds_of(rows)} rounds)", "Clients spread over all servers",
                  "All clients at the leader"],
                 ([load, *(spread(ratios(rows, load, "Redis", "busiest_cpu", server))
                           for server in (per_machine.SPREAD, per_machine.OURS))] for load in load_names(rows)))


def local_reads(rows: Rows) -> list[Measure]:
    return [Measure(f"{load}, {place}", ratios(rows, load, "Redis", server=place))
            for place in (round_trips.NEAR, round_trips.APART) for load in load_names(rows)]


def trips(found: dict[str, Any]) -> str:
    counts = table([f"Latency in round trips ({rounds_of(found['rows'])} commands)", "At the leader", "At a follower"],
                   ([name, *map(spread, both)] for name, both in found["trips"].items()))
    return counts + "\n\n" + measure_table("ops/s ÷ Redis", local_reads(found["rows"]))


def fastest_form(rows: Rows, load: str, system: str) -> str:
    """Redis with replicas is measured with and without WAIT, and is judged by the higher median rate."""
    forms = (system, replicated.WITHOUT_WAIT) if system == replicated.THEIRS else (system,)
    rates: dict[str, float] = {row["server"]: row["rate"] for row in rows if row["load"] == load}
    return max(forms, key=lambda form: rates.get(form, 0))


def comparison(rows: Rows, prefix: str = "") -> str:
    def ratio(load: turns.Load, other: str) -> str:
        return "" if other == replicated.OURS else spread(ratios(rows, load.name, other, server=replicated.OURS))
    return table([f"Load ({rounds_of(rows)} rounds)", "System", "ops/s", "p50 ms", "p99 ms", "mailraft ÷ system"], (
        [prefix + load.name, server,
         *(spread(values_of(rows, load.name, server, key)) for key in ("rate", "p50", "p99")),
         ratio(load, server)] for load in replicated.LOADS
        for server in (row["server"] for row in rows if row["load"] == load.name)))


def zones(results: Results) -> str:
    rows = results["zones"]
    times = values_of(rows, replicated.FOLLOWER_GET.name, replicated.OURS, "p50")
    return f"{comparison(rows, '1 ms apart: ')}\n\nA lone GET at a follower has a p50 of {spread(times)} ms."


def sustained_table(found: dict[str, Any]) -> str:
    runs, load = {row["server"]: row["runs"][0] for row in found["rows"]}, replicated.SUSTAINED.name
    titles = [f"{load} ({found['keys']:,} keys, {len(runs[replicated.OURS]['series'])} s)", "ops/s",
              "Slowest second, ops", "p99 ms", "Slowest write, ms", "Snapshots or rewrites begun", "Errors"]
    ratio = ratios(found["rows"], load, replicated.THEIRS, server=replicated.OURS)
    return table(titles, (
        [name, *map(figure, (run["rate"], min(rate for rate, _ in run["series"]), run["p99"], run["longest"])),
         str(run["compactions"]), f"{run['errors']:,}"] for name, run in runs.items())
    ) + f"\n\nops/s ÷ {replicated.THEIRS}: {spread(ratio)}."


def sustained(results: Results) -> str:
    return f"{sustained_table(results['sustained'])}\n\n![Throughput and p99 of each second]({CHART})"


def charts(results: Results) -> dict[str, str]:
    """The text of each chart, by its path in the checkout."""
    found = {}
    if "sustained" in results:
        rows = results["sustained"]["rows"]
        found[f"docs/{CHART}"] = chart.draw({row["server"]: row["runs"][0]["series"] for row in rows})
    if "everyday" in results:
        found[f"docs/{EVERYDAY_CHART}"] = chart.draw_ratios(
            "Throughput of three mailraft servers ÷ one Redis: median and range",
            {load.name: ratios(results["everyday"], load.name, "Redis", server=everyday.OURS)
             for load in everyday.TARGETS})
    return found


def show(part: str, rows: Rows) -> None:
    """Prints a part for raftbench."""
    turns.show_costs(rows)
    print(BLOCKS[part][1]({part: rows}) + "\n")


def show_scripts(rows: Rows) -> None:
    show("scripts", rows)
    if any(row["server"] == scripts.OTHER for row in rows):
        print(script_table(rows, scripts.OTHER) + "\n")


def library_table(found: dict[str, Any]) -> str:
    count = len(next(iter(found["loads"].values()))[library.OURS])
    return table([f"Load ({count} rounds)", "libmailraft ops/s", f"libraft {found['version']} ops/s", "÷ libraft",
                  "CPU ÷ libraft"], (
        [load, *(spread([run["rate"] for run in rounds[system]]) for system in (library.OURS, library.THEIRS)),
         *(spread(library.ratios(rounds, key)) for key in ("rate", "cpu"))] for load, rounds in found["loads"].items()))


def gateway_tables(found: dict[str, Any]) -> str:
    def ratios(load: str, key: str, other: str) -> str:
        return spread(gateway.ratios(found, load, key, other))
    count = len(found["loads"][gateway.SHORT][gateway.OURS])
    loads = table([f"Load ({count} rounds)", "ops/s", "ops/s ÷ direct", "p50 ÷ HAProxy", "CPU ÷ HAProxy",
                   "The leader's CPU ÷ direct"], (
        [load, spread([row["rate"] for row in ways[gateway.OURS]]), ratios(load, "rate", gateway.DIRECT),
         ratios(load, "p50", gateway.HAPROXY), ratios(load, "own_cpu", gateway.HAPROXY),
         ratios(load, "leader_cpu", gateway.DIRECT)] for load, ways in found["loads"].items()))
    pauses = table(["The leader's fault", "Pause behind raftgate, ms", "Pause at a surviving server, ms"], (
        [fault, *(spread([row[way] for row in rows]) for way in (gateway.OURS, gateway.DIRECT))]
        for fault, rows in found["pauses"].items()))
    return (f"{loads}\n\n{pauses}\n\n"
            f"With {gateway.IDLE_CLIENTS:,} idle clients, raftgate takes {figure(found['idle_mib'])} MiB.")


def show_library(found: dict[str, Any]) -> None:
    print(library_table(found) + "\n")


def show_round_trips(found: dict[str, Any]) -> None:
    print(trips(found) + "\n")


def show_sustained(found: dict[str, Any]) -> None:
    print(sustained_table(found) + "\n")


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
            for part in ("faults", "power") for system in results.get(part, {}).get("systems", [])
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


def power_loss(results: Results) -> str:
    systems = results["power"]["systems"]
    return table(["System", f"Acknowledged writes lost in {len(systems[0]['faults'])} power cuts", "Other findings"],
                 ([system_name(system) + (f", `{system['setting']}`" if system["setting"] else ""), losses(system)[1],
                   "; ".join(["not linearizable"] * (system["verdicts"].get(checks.LINEARIZABLE) == checks.BROKEN)
                             + other_findings(system)) or "none"] for system in systems))


def show_power(found: dict[str, Any]) -> None:
    print(power_loss({"power": found}) + "\n")


def failover(results: Results) -> str:
    times = results["kills"][OURS]
    return f"Over {len(times)} kills: {spread(times)} ms."


def restart(results: Results) -> str:
    found = results["recovery"]
    return measure_table(f"With {found['keys']:,} keys",
                         (Measure(words, found[key]) for key, words in recovery.MEASURES.items()))


def memory_per_key(results: Results) -> str:
    found = results["memory"]
    return table([f"Bytes per key ({found['keys']:,} keys, {len(found['rows'][0]['Redis'])} rounds)", *memory.SYSTEMS],
                 ([f"Values of {row['value_size']} bytes", *(spread(row[system]) for system in memory.SYSTEMS)]
                  for row in found["rows"]))


# ---- the remaining ratios ----

def baseline(results: Results) -> str:
    rows = results["headline"]
    return table([f"Load ({rounds_of(rows)} rounds)", "ops/s ÷ baseline", "p99 ÷ baseline", "CPU ÷ baseline"],
                 ([load, *(spread(ratios(rows, load, "bound", key)) for key in ("rate", "p99", "cpu"))]
                  for load in targets.OF_BOUND))


def other_measures(results: Results) -> Iterator[Measure]:
    if "tails" in results:
        runs, = (row["runs"] for row in results["tails"] if row["server"] == OURS)
        for key, words in (("p99", "p99"), ("p999", "p99.9")):
            yield Measure(f"SET, 64, during frequent snapshots: {words} ÷ p50",
                          [run[key] / max(run["p50"], 1e-9) for run in runs])
    for part, words in (("locks", "Lock and unlock"), ("groups", "XADD, XREADGROUP and XACK")):
        if part in results:
            rows = results[part]
            yield Measure(f"{words}, 64: ops/s ÷ Redis", ratios(rows, rows[0]["load"], "Redis", server="mailraft"))


def other_ratios(results: Results) -> str:
    measures = list(other_measures(results))
    return "\n\n".join([baseline(results) if "headline" in results else NOT_MEASURED,
                        measure_table("Measure", measures) if measures else NOT_MEASURED])


# ---- the run as a whole ----

def timed_runs(found: Any) -> Iterator[dict[str, Any]]:
    """Every run of the load generator that the results hold."""
    if isinstance(found, dict) and "runs" in found:
        yield from found["runs"]
    elif isinstance(found, (dict, list)):
        for inner in found.values() if isinstance(found, dict) else found:
            yield from timed_runs(inner)


def origins(runs: Sequence[dict[str, Any]]) -> Iterator[str]:
    """The machine and the programs of each run that contributed parts."""
    machine: dict[str, str] = {}
    for run in runs:
        if run["machine"] != machine:
            machine = run["machine"]
            yield (f"- **Machine:** one {machine['kind']} with {machine['cores']} cores ({machine['cpu']}), "
                   f"{machine['memory']} of memory and {machine['file_system']}; {machine['system']}, Linux "
                   f"{machine['kernel']}. **All servers and the load generator share these {machine['cores']} cores "
                   "and one disk.**")
        versions = ", ".join(" ".join(pair) for pair in run["versions"].items())
        parts = ": " + ", ".join(f"`{part}`" for part in run["seconds"]) if len(runs) > 1 else ""
        yield f"- **Programs:** {versions}. Measured on {run['date']} at commit {run['commit']}{parts}."


def all_runs(results: Results) -> list[dict[str, Any]]:
    return [results["run"], *results["run"].get("earlier", [])]


def description(results: Results) -> str:
    runs = list(timed_runs(results))
    lines = list(origins(all_runs(results)))
    if runs:
        lines.append(f"- **Disturbances** in {len(runs):,} timed loads: {sum(one['errors'] for one in runs):,} error "
                     f"replies and {sum(one['moved'] for one in runs)} leader changes. Other work, such as write-back "
                     f"and the waiting systems' snapshots, used {spread([one['others'] for one in runs])} cores.")
    if failed := [part for run in all_runs(results) for part in run["failed"]]:
        lines[-1] += f" Parts that failed at least once: {', '.join(dict.fromkeys(failed))}."
    return "\n".join(lines)


def readme_faults(results: Results) -> str:
    without_power = {system["title"]: losses(system)[1] for system in results.get("power", {}).get("systems", [])
                     if not system["setting"]}
    return table(["System", "Acknowledged writes lost", "Stale reads", "Writes lost in power cuts"],
                 ([*losses(system), without_power.get(system["title"], "Not measured")]
                  for system in results["faults"]["systems"]))


def readme_speed(results: Results) -> str:
    """From the comparison with replicas, or else from the short loads."""
    part, ours = ("replicated", replicated.OURS) if "replicated" in results else ("headline", OURS)
    if part not in results:
        return NOT_MEASURED
    rows = results[part]
    machine = next((run for run in all_runs(results) if part in run["seconds"]), results["run"])["machine"]
    titles = {replicated.THEIRS: "three Redis with WAITAOF", "Redis": "one Redis", "etcd": "three etcd"}
    others = [other for other in titles if any(row["server"] == other for row in rows)]
    return table([f"Load, clients ({machine['cores']} cores, {rounds_of(rows)} rounds)", "ops/s", "p99 ms",
                  *(f"ops/s ÷ {titles[other]}" for other in others)],
                 ([load, spread(values_of(rows, load, ours)), spread(values_of(rows, load, ours, "p99")),
                   *(spread(ratios(rows, load, fastest_form(rows, load, other), server=ours)) for other in others)]
                  for load in README_LOADS))


# The name in the page's marker: the part that the block needs, and its text.
BLOCKS: dict[str, tuple[str, Callable[[Results], str]]] = {
    "faults": ("faults", faults), "loads": ("headline", loads), "pipelines": ("multiplexed", pipelines),
    "designs": ("designs", designs), "failover": ("kills", failover), "power": ("power", power_loss),
    "slow-disks": ("disks", slow_disks), "failing-disks": ("disk-targets", failing_disks),
    "restart": ("recovery", restart), "memory": ("memory", memory_per_key), "ratios": ("run", other_ratios),
    "readme-faults": ("faults", readme_faults), "readme-speed": ("run", readme_speed),
    "replicated": ("replicated", lambda results: comparison(results["replicated"])), "zones": ("zones", zones),
    "sustained": ("sustained", sustained), "everyday": ("everyday", everyday_loads),
    "per-machine": ("per-machine", cost_per_machine),
    "scripts": ("scripts", lambda results: script_table(results["scripts"])),
    "library": ("library", lambda results: library_table(results["library"])),
    "gateway": ("gateway", lambda results: gateway_tables(results["gateway"])),
    "round-trips": ("round-trips", lambda results: trips(results["round-trips"])),
    "everyday-chart": ("everyday", lambda _: f"![Throughput relative to one Redis, by load]({EVERYDAY_CHART})"),
}


def render(results: Results) -> dict[str, str]:
    """The text of every block, by name. Empty results give placeholders."""
    texts = {name: text(results) if part in results else NOT_MEASURED for name, (part, text) in BLOCKS.items()}
    return {"run": description(results) if results else NOT_MEASURED, **texts}
