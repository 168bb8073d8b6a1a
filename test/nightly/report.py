"""The last commit and result of each step, as Markdown."""
from collections import Counter

from .results import Result, Results
from .step import Step

STATES = ("passed", "failed", "missing")


def duration(seconds: float) -> str:
    minutes, rest = divmod(round(seconds), 60)
    return f"{minutes // 60}:{minutes % 60:02}:{rest:02}"


def state_of(result: Result | None) -> str:
    return "missing" if result is None else "passed" if result.passed else "failed"


def tally(steps: list[Step], results: Results) -> str:
    counts = Counter(state_of(results.last(step)) for step in steps)
    return ", ".join(f"{counts[state]} {state}" for state in STATES if counts[state])


def row(name: str, steps: list[Step], results: Results) -> str:
    latest = [result for step in steps if (result := results.last(step))]
    notes = [f"first seed {seed}" for seed in sorted({result.seed for result in latest if result.seed})]
    failures = Counter((result.step, result.commit) for result in results.all if not result.passed)
    notes += [f"{result.step} passed after failing {count}x"
              for result in latest if result.passed and (count := failures[result.step, result.commit])]
    cells = (name, tally(steps, results), ", ".join(dict.fromkeys(result.commit for result in latest)),
             duration(sum(result.wall_seconds for result in latest)),
             duration(sum(result.cpu_seconds for result in latest)), "; ".join(notes))
    return f"| {' | '.join(cells)} |"


def status(steps: list[Step], results: Results, commit: str, each_step: bool) -> str:
    rows: dict[str, list[Step]] = {}
    for step in steps:
        rows.setdefault(step.name if each_step else step.group, []).append(step)
    lines = ["| Step | Result | Commit | Wall time | CPU time | Notes |", "|---|---|---|---|---|---|"]
    lines += [row(name, members, results) for name, members in sorted(rows.items())] + [""]
    details = [f"- failed: {step.name} ({last.log})"
               for step in steps if (last := results.last(step)) and not last.passed]
    missing = []
    for name, members in sorted(rows.items()):
        names = [step.name for step in members if not results.last(step)]
        missing += [name] if len(names) == len(members) else names
    details += [f"- missing: {' '.join(missing)}"] if missing else []
    lines += [*details, ""] if details else []
    remaining = sum(not results.passed_at(step, commit) for step in steps)
    return "\n".join([*lines, f"nightly at {commit}: {remaining} to run; last results: {tally(steps, results)}"])
