"""The status of a nightly run, as Markdown."""
from collections import Counter

from .results import DIRTY, Results, Tree
from .step import Step

STATES = ("passed", "failed", "stale", "missing")


def duration(seconds: float) -> str:
    minutes, rest = divmod(round(seconds), 60)
    return f"{minutes // 60}:{minutes % 60:02}:{rest:02}"


def tally(steps: list[Step], results: Results, tree: Tree) -> str:
    counts = Counter(results.state(step, tree)[0] for step in steps)
    return ", ".join(f"{counts[state]} {state}" for state in STATES if counts[state])


def row(name: str, steps: list[Step], results: Results, tree: Tree) -> str:
    latest = [result for step in steps if (result := results.state(step, tree)[1])]
    commits = dict.fromkeys(result.commit + ("+dirty" if result.key == DIRTY else "") for result in latest)
    notes = [f"first seed {seed}" for seed in sorted({result.seed for result in latest if result.seed})]
    for step in steps:
        failures = sum(not result.passed for result in results.on_tree(step, tree))
        if failures and results.state(step, tree)[0] == "passed":
            notes.append(f"{step.name} passed after failing {failures}x")
    cells = (name, tally(steps, results, tree), ", ".join(commits),
             duration(sum(result.wall_seconds for result in latest)),
             duration(sum(result.cpu_seconds for result in latest)), "; ".join(notes))
    return f"| {' | '.join(cells)} |"


def status(steps: list[Step], results: Results, tree: Tree, each_step: bool) -> str:
    rows: dict[str, list[Step]] = {}
    for step in steps:
        rows.setdefault(step.name if each_step else step.group, []).append(step)
    lines = ["| Step | Result | Commit | Wall time | CPU time | Notes |", "|---|---|---|---|---|---|"]
    lines += [row(name, members, results, tree) for name, members in sorted(rows.items())] + [""]
    states = {step.name: results.state(step, tree) for step in steps}
    details = [f"- failed: {name} ({result.log or 'on another machine'})"
               for name, (state, result) in states.items() if result and state == "failed"]
    for wanted in ("stale", "missing"):
        names = []
        for name, members in sorted(rows.items()):
            matching = [step.name for step in members if states[step.name][0] == wanted]
            names += [name] if len(matching) == len(members) else matching
        details += [f"- {wanted}: {' '.join(names)}"] if names else []
    lines += [*details, ""] if details else []
    where = tree.commit + (" with uncommitted changes, so no result counts" if tree.changes else "")
    return "\n".join([*lines, f"nightly at {where}: {tally(steps, results, tree)}"])
