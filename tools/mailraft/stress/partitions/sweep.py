"""Break the links between real servers in every pattern, and check which servers serve.

Each pattern gets a new cluster. By default these are all one-way and two-way patterns of three servers, the named
shapes of five, and links that drop only large packets. "raftsim partitions --help" explains the names and checks.

Exit status: 0 all checks passed; 1 a check failed; 2 a pattern was inconclusive. Other statuses are those of
raftstress run."""
import contextlib
import functools
import json
import statistics
import sys
from pathlib import Path

from mailraft.stress import hosts, summary
from mailraft.stress.partitions import trial, workers, writers
from mailraft.stress.partitions.patterns import Pattern
from mailraft.stress.partitions.trial import Result, Setup

PAGE = "partitions.html"
ATTEMPTS = 3  # to get as far as the partition


def try_host() -> None:
    hosts.leave_for_new()
    hosts.add_interface(1)


def choose_network() -> str:
    try:
        next(workers.call_all([try_host], 1))
    except hosts.Missing as problem:
        print(f"raftstress: using --network inside, because packets cannot be dropped: {problem}", file=sys.stderr)
        return "inside"
    return "netns"


def run_one(pattern: Pattern, setup: Setup, out: Path, logs: str) -> Result:
    for _ in range(ATTEMPTS):
        result = trial.run(pattern, setup, out / logs)
        if "served" in result or "failure" in result:
            break
    return {**result, "logs": logs}


def seconds(ms: float | None) -> str:
    return "not seen" if ms is None else f"{ms / 1000:.2f} s"


def describe(result: Result) -> str:
    parts = [f"{label}: {result[key]}" for key, label in (("failure", "FAILED"), ("unclear", "inconclusive"))
             if key in result]
    if "served" in result:
        served = ",".join(map(str, result["served"]))
        parts.insert(0, f"leader {result['leader'] or 'none'}, served {served or 'none'}, "
                        f"outage {seconds(result['outage_ms'])}, rejoin {seconds(result.get('rejoin_ms'))}")
    return "; ".join(parts)


def spread(results: list[Result], field: str) -> str:
    values = [result[field] for result in results if result.get(field) is not None]
    return f"{seconds(statistics.median(values))}; {seconds(max(values))}" if values else "not measured"


def totals(patterns: list[Pattern], results: list[Result]) -> dict[str, str]:
    connected = [result for pattern, result in zip(patterns, results) if pattern.must_serve and "served" in result]
    return {"service with a connected majority":
            f"{sum(bool(result.get('served')) for result in connected)} of {len(connected)}",
            "outage there: median; longest": spread(connected, "outage_ms"),
            "rejoin: median; longest": spread(results, "rejoin_ms"),
            **{title: str(sum(bool(result.get(key)) for result in results)) for title, key in
               (("patterns with lost writes", "lost"), ("failed", "failure"), ("inconclusive", "unclear"))}}


def write_report(patterns: list[Pattern], setups: list[Setup], columns: list[list[Result]], out: Path) -> None:
    first = setups[0]
    method = (f"Real processes, --network {first.network}. Each partition lasts at least {first.seconds:g} s, while "
              f"each server gets a write every {1000 * writers.EVERY_SECONDS:g} ms. "
              + "".join(f"{setup.target.title} {setup.target.version()}: {setup.target.timeouts()}. "
                        for setup in setups)
              + ("Losing the packets of one direction stops TCP in both." if first.network == "netns" else ""))
    data = json.dumps({"method": method, "columns": [setup.target.title for setup in setups],
                       "rows": [{"pattern": pattern._asdict(), "results": results}
                                for pattern, results in zip(patterns, zip(*columns))]}).replace("<", "\\u003c")
    (out / "partitions.json").write_text(data + "\n", "utf-8")
    page = Path(first.target.build, "tools/page", PAGE).read_text("utf-8")
    (out / PAGE).write_text(f'{page}<script type="application/json" id="data">{data}</script>\n', "utf-8")


def run(patterns: list[Pattern], setups: list[Setup], out: Path, at_a_time: int) -> int:
    """Returns the exit status."""
    (out / "logs").mkdir(parents=True, exist_ok=True)
    jobs = [(pattern, setup, out, f"logs/{column}-{pattern.name.replace('/', '_')}.txt")
            for pattern in patterns for column, setup in enumerate(setups, 1)]
    finished: dict[int, Result] = {}
    with contextlib.suppress(KeyboardInterrupt):
        for position, result in workers.call_all([functools.partial(run_one, *job) for job in jobs], at_a_time):
            finished[position] = result
            pattern, setup = jobs[position][:2]
            print(f"{len(finished)} of {len(jobs)}: {setup.target.title}, {pattern.name}: {describe(result)}",
                  file=sys.stderr, flush=True)
    results = [finished.get(position, {"unclear": "the sweep was interrupted"}) for position in range(len(jobs))]
    columns = [results[first::len(setups)] for first in range(len(setups))]
    write_report(patterns, setups, columns, out)
    rows = [{"system": setup.target.title, **totals(patterns, column)} for setup, column in zip(setups, columns)]
    print("\n".join(summary.markdown_table(list(rows[0]), [list(row.values()) for row in rows])))
    print(f"\nThe report is {out / PAGE}")
    if len(finished) < len(jobs):
        raise KeyboardInterrupt
    if any("failure" in result for result in results):
        return 1
    return 2 if any("unclear" in result for result in results) else 0
