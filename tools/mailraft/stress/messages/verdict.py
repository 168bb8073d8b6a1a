"""Checks the messages with raftcheck, and turns its report into a verdict for each kind of anomaly."""
import os
import re
import subprocess
from typing import NamedTuple

from mailraft.harness import resp
from mailraft.stress import checks
from mailraft.stress.counterexample import OUTCOMES, Finding, Operation, Step, shorten
from mailraft.stress.messages.ledger import DRAIN, TRIAL
from mailraft.stress.messages.target import Queue

PROMISES = {"lost": checks.NO_MESSAGE_LOST, "unexpected": checks.NO_MESSAGE_UNEXPECTED,
            "duplicate": checks.NO_MESSAGE_TWICE, "reordered": checks.MESSAGES_IN_ORDER}
# The lines of raftcheck's report; see tools/lib/history/collection.c.
FIGURE = re.compile(r"^(\w+): (\d+)(?:, besides (\d+) .* excuse)?( \(allowed\))?$", re.M)
STEP = re.compile(r"^  line (\d+),", re.M)


class Example(NamedTuple):
    sentence: str
    operations: list[Operation]


def step(operation: Operation) -> Step:
    if operation["op"] == "receive":
        words = "receive: " + ("nothing; the drain ends" if operation["out"] is None else shorten(operation["out"]))
    else:
        words = f"{operation['op']} {shorten(operation['v'])}: {OUTCOMES.get(operation['st'], 'confirmed')}"
    client = "probe" if operation["c"] >= TRIAL else "drain" if operation["c"] == DRAIN else str(operation["c"])
    return Step(operation["t0"], operation["t1"], operation["via"], client, words)


def advice(kind: str, operations: list[Operation], queue: Queue) -> str:
    """For an example that a wrong target or adapter can also cause."""
    if kind in ("lost", "unexpected") and any(operation["st"] == resp.REFUSED for operation in operations):
        return " Check that not_executed() returns True only if the call had no effect."
    if kind == "lost" and any(operation.get("out") for operation in operations):
        return f" Check that the broker redelivers within redelivery-seconds ({queue.redelivery_seconds})."
    if kind == "unexpected":
        return " Check that receive() returns only a message's body, and None if there is no message."
    if kind == "duplicate":
        return " Check that the client library does not resend" + (
            ", and that acknowledge() waits for the broker's confirmation." if queue.has_acknowledge else ".")
    return " Check that receive() fetches one message at a time, without prefetch." if kind == "reordered" else ""


def examples(texts: list[str], operations: list[Operation]) -> dict[str, Example]:
    found = {}
    for text in texts:
        title, *_, conclusion = text.split("\n")
        kind, _, name = title.partition(" ")
        found[kind] = Example(f"{name} {conclusion.strip()[0].lower()}{conclusion.strip()[1:]}",
                              [operations[int(line) - 1] for line in STEP.findall(text)])
    return found


def judge(queue: Queue, path: str, operations: list[Operation], unfinished: str
          ) -> tuple[list[checks.Verdict], dict[str, int]]:
    """`path` has the operations, in this order. `unfinished` is the result of the drain. Also returns the figures."""
    done = subprocess.run([os.path.join(queue.build, "raftcheck"), "--delivery", queue.delivery.replace(" ", "-"),
                           *["--ordered"] * queue.is_ordered, "--max-memory", str(checks.RAFTCHECK_MIB), path],
                          capture_output=True, encoding="utf-8", errors="replace")
    head, *texts = done.stdout.strip().split("\n\n")
    figures = {name: rest for name, *rest in FIGURE.findall(head)}
    if done.returncode not in (0, 1, 2) or "confirmed" not in figures:
        return [checks.Verdict(checks.NO_MESSAGE_LOST, checks.UNCLEAR, (done.stdout + done.stderr).strip())], {}
    counts = {name: int(figure[0]) for name, figure in figures.items()}
    found, verdicts = examples(texts, operations), []
    for kind, promise in PROMISES.items():
        count, excused, is_allowed = figures[kind]
        doubt = f", not counting {excused} that receives of unknown outcome may have taken" if excused else ""
        words = f"{count} {kind}{doubt}; {counts['confirmed']} confirmed"
        state = checks.SKIPPED if is_allowed else checks.BROKEN if counts[kind] else checks.KEPT
        if is_allowed:
            words = "not promised: " + words
        if kind in found:
            sentence, shown = found[kind]
            words = Finding(f"{words}. For example, {sentence}{'' if is_allowed else advice(kind, shown, queue)}",
                            map(step, shown))
        elif kind == "lost" and (unfinished or done.returncode == 2):
            state, words = checks.UNCLEAR, f"{unfinished or head.splitlines()[0]}; {counts.get('undrained', 0)} of " \
                                           f"{counts['confirmed']} confirmed messages are missing so far"
        verdicts.append(checks.Verdict(promise, state, words))
    return verdicts, counts
