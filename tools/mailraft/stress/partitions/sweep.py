"""Break the links between real servers in every pattern, check the history, and see which servers serve.

Each pattern gets a new cluster, in one "raftstress run --nemesis partition:PATTERN". By default these are all one-way
and two-way patterns of three servers, the named shapes of five, and links that drop only large packets.
"raftsim partitions --help" explains the names. Service is judged for mailraft, and measured for other systems.

Exit status: 0 all checks passed; 1 a check failed; 2 a pattern was inconclusive. Other statuses are those of
raftstress run."""
import contextlib
import json
import os
import shutil
import statistics
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Iterator, NamedTuple

from mailraft.harness import launcher
from mailraft.stress import checks, hosts, interrupts, summary
from mailraft.stress.partitions.patterns import Pattern
from mailraft.stress.summary import seconds
from mailraft.stress.target import Target

PAGE = "partitions.html"
ATTEMPTS = 3  # to get as far as the partition
# How fast a system recovers is measured here, so these only ask that it works.
RUN_OPTIONS = ("--rounds", "1", "--rate", "200", "--least", "1", "--progress", "180")
Result = dict[str, Any]  # tools/page/README.md lists the fields


class Column(NamedTuple):
    target: Target
    run_words: list[str]  # start a run on it


class RunFailed(Exception):
    """A run ended without a verdict. The arguments are its exit status and its output."""


def choose_network() -> str:
    def try_host() -> None:
        hosts.leave_for_new()
        os.close(hosts.add_interface(1))

    try:
        with ThreadPoolExecutor(1) as pool:  # only its thread changes the namespace
            pool.submit(try_host).result()
    except hosts.Missing as problem:
        print(f"raftstress: using --network inside, because packets cannot be dropped: {problem}", file=sys.stderr)
        return "inside"
    return "netns"


def result_of(facts: dict[str, Any], is_control: bool) -> Result:
    """Condenses a run.json. A control may violate safety."""
    def sentences(state: str, promises: set[str]) -> list[str]:
        return [f"{promise}: {'no' if promise == checks.LINEARIZABLE and state == checks.BROKEN else words}"
                for promise, its_state, words in facts["verdicts"] if its_state == state and promise in promises]

    checked = {promise for promise, _, _ in facts["verdicts"]}
    violations, others = sentences(checks.BROKEN, checks.SAFETY), sentences(checks.BROKEN, checked - checks.SAFETY)
    is_decided = (facts["faults"] and checked & {checks.LINEARIZABLE, checks.ISOLATED, *checks.DELIVERY}
                  and not sentences(checks.UNCLEAR, checks.SAFETY | {checks.EFFECTIVE}))
    failures = [] if is_control else violations + others
    doubts = (others if is_control else []) + sentences(checks.UNCLEAR, checked)
    service = (facts["faults"] or [{}])[0].get("service", {})
    result = {**{key: value for key, value in service.items() if key not in ("failure", "unclear")},
              **{key: count for key, count in facts["measures"].items() if key in ("lost", "stale")},
              "safety": "violated" if violations else "kept" if is_decided else "unknown"}
    return {**result, **{key: "; ".join(found) for key, found in (("failure", failures), ("unclear", doubts)) if found}}


class Job:
    """The runs of one pattern on one system."""

    def __init__(self, pattern: Pattern, column: Column, out: Path, place: int) -> None:
        self.pattern, self.column, self.out = pattern, column, out
        self.name = f"{place}-{pattern.name.replace('/', '_')}"
        self.folder = out / "runs" / self.name
        self.attempts = 0
        self.result: Result = {"safety": "unknown", "unclear": "the sweep was interrupted"}

    def start(self) -> None:
        """In a session of its own: after Ctrl-C, a run would go on to check its history."""
        self.attempts += 1
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir(parents=True)
        with open(self.folder / "output.txt", "wb") as output:
            self.process = subprocess.Popen(
                [*self.column.run_words, *RUN_OPTIONS, "--servers", str(self.pattern.servers), "--nemesis",
                 f"partition:{self.pattern.name}", "--out", str(self.folder)], stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL, stderr=output, start_new_session=True, preexec_fn=launcher.die_with_parent)

    def read(self) -> tuple[Result, bool]:
        """Returns the result, and whether the system could be tested at all."""
        if self.process.returncode not in (0, 1, 2) or not (self.folder / summary.FILE).exists():
            raise RunFailed(self.process.returncode, (self.folder / "output.txt").read_text("utf-8", "replace"))
        facts, logs = summary.load(str(self.folder)), f"logs/{self.name}.txt"
        shutil.copy(self.folder / "logs.txt", self.out / logs)
        result = result_of(facts, self.column.target.is_control)
        works = not any(promise in (checks.STARTED, checks.ADAPTER_WORKS) for promise, _, _ in facts["verdicts"])
        if works and not ("failure" in result and self.column.target.name == "mailraft"):
            shutil.rmtree(self.folder / "cluster", ignore_errors=True)  # the data of all patterns could fill the disk
        return {**result, "logs": logs, "report": f"runs/{self.name}/report.html"}, works


def finish_all(jobs: list[Job], at_a_time: int) -> Iterator[Job]:
    """Yields each job when it has its result. Gives up on a described system that has never worked."""
    waiting, running, working = list(jobs), list[Job](), set[Target]()
    try:
        while waiting or running:
            while waiting and len(running) < at_a_time:
                with interrupts.deferred():  # the child gets Ctrl-C too, until it has its own session
                    waiting[0].start()
                    running.append(waiting.pop(0))
            time.sleep(0.05)
            for job in [job for job in running if job.process.poll() is not None]:
                running.remove(job)
                target, (result, works) = job.column.target, job.read()
                working |= {target} if works or not target.directory else set()
                if target in working and not {"served", "failure"} & set(result) and job.attempts < ATTEMPTS:
                    waiting.insert(0, job)
                    continue
                job.result = result
                yield job
                for other in [other for other in waiting if other.column.target is target and target not in working]:
                    waiting.remove(other)
                    other.result = {"safety": "unknown", "unclear": f"not run; see {job.folder / 'report.md'}"}
                    yield other
    finally:
        for job in running:
            job.process.kill()
            job.process.wait()


def describe(result: Result) -> str:
    parts = [f"{label}: {result[key]}" for key, label in (("failure", "FAILED"), ("unclear", "inconclusive"))
             if key in result]
    if "served" in result:
        served = ",".join(map(str, result["served"]))
        parts.insert(0, f"safety {result['safety']}, leader {result['leader'] or 'none'}, served {served or 'none'}, "
                        f"outage {seconds(result['outage_ms'])}, rejoin {seconds(result.get('rejoin_ms'))}")
    return "; ".join(parts)


def spread(results: list[Result], field: str) -> str:
    values = [result[field] for result in results if result.get(field) is not None]
    return f"{seconds(statistics.median(values))}; {seconds(max(values))}" if values else "not measured"


def totals(patterns: list[Pattern], results: list[Result]) -> dict[str, str]:
    connected = [result for pattern, result in zip(patterns, results) if pattern.must_serve and "served" in result]
    return {"safety kept; violated; unknown": "; ".join(str(sum(result["safety"] == word for result in results))
                                                        for word in ("kept", "violated", "unknown")),
            "service with a connected majority":
            f"{sum(bool(result.get('served')) for result in connected)} of {len(connected)}",
            "outage there: median; longest": spread(connected, "outage_ms"),
            "rejoin: median; longest": spread(results, "rejoin_ms"),
            **{title: str(sum(bool(result.get(key)) for result in results)) for title, key in
               (("patterns with lost writes", "lost"), ("failed", "failure"), ("inconclusive", "unclear"))}}


def write_report(patterns: list[Pattern], targets: list[Target], results: list[list[Result]], out: Path,
                 method: str) -> None:
    method += "".join(f" {target.title} {target.version()}".rstrip() + f": {target.timeouts()}." for target in targets)
    data = json.dumps({"method": method, "columns": [target.title for target in targets],
                       "rows": [{"pattern": pattern._asdict(), "results": row}
                                for pattern, row in zip(patterns, zip(*results))]}).replace("<", "\\u003c")
    (out / "partitions.json").write_text(data + "\n", "utf-8")
    page = Path(targets[0].build, "tools/page", PAGE).read_text("utf-8")
    (out / PAGE).write_text(f'{page}<script type="application/json" id="data">{data}</script>\n', "utf-8")


def run(patterns: list[Pattern], columns: list[Column], out: Path, at_a_time: int, method: str) -> int:
    """`method` is the start of the report's description. Returns the exit status."""
    (out / "logs").mkdir(parents=True, exist_ok=True)
    jobs = [Job(pattern, column, out, place) for pattern in patterns for place, column in enumerate(columns, 1)]
    finished = 0
    try:
        with contextlib.suppress(KeyboardInterrupt):
            for finished, job in enumerate(finish_all(jobs, at_a_time), 1):
                print(f"{finished} of {len(jobs)}: {job.column.target.title}, {job.pattern.name}: "
                      f"{describe(job.result)}", file=sys.stderr, flush=True)
    except RunFailed as failure:
        print(failure.args[1], end="", file=sys.stderr)
        return int(failure.args[0]) if failure.args[0] > 2 else os.EX_SOFTWARE
    targets = [column.target for column in columns]
    results = [[job.result for job in jobs if job.column is column] for column in columns]
    write_report(patterns, targets, results, out, method)
    rows = [{"system": target.title, **totals(patterns, column)} for target, column in zip(targets, results)]
    print("\n".join(summary.markdown_table(list(rows[0]), [list(row.values()) for row in rows])))
    if any(job.pattern.must_serve and job.result.get("served") == [] for job in jobs):
        print("\nA connected majority took no writes. If the system was still failing over, raise --interval: "
              "that pattern has not tested a new leader.")
    print(f"\nThe report is {out / PAGE}")
    if finished < len(jobs):
        raise KeyboardInterrupt
    if any("failure" in job.result for job in jobs):
        return 1
    return 2 if any("unclear" in job.result for job in jobs) else 0
