"""The operations behind a violation, in seconds from the start, with their servers and the faults in effect."""
import re
import string
from typing import Any, Container, Iterable, Iterator, NamedTuple

from mailraft.harness import history

Operation = dict[str, Any]  # a line of the history
COLUMNS = ("from", "to", "server", "client", "operation", "faults in effect")
OUTCOMES = {"unknown": "outcome unknown", "fail": "refused"}
VALUE_SHOWN = 60  # characters
# The lines of raftcheck's report that show an operation, and the other places where it prints a time.
RAFTCHECK_ROW = re.compile(r"^  line (\d+) +client (\d+) +(\d+) \.\. (\d{12,}|.{12}) ", re.M)
RAFTCHECK_TIME = re.compile(r"(^  after |^  The first inconsistent reply is .* at )(\d+)", re.M)


class Step(NamedTuple):
    t0: int  # as history.now_ns()
    t1: int
    via: str  # the address of the server; "" if there is none
    client: str
    words: str
    label: str = ""  # if the finding names its steps itself


class Finding(str):
    """A sentence about a violation that carries the steps which show it."""
    steps: list[Step]

    def __new__(cls, sentence: str, steps: Iterable[Step | None] = ()) -> "Finding":
        finding = super().__new__(cls, sentence)
        finding.steps = sorted({one for one in steps if one})
        return finding


def steps_of(*sentences: str) -> list[Step]:
    return [step for sentence in sentences if isinstance(sentence, Finding) for step in sentence.steps]


def spell(value: object) -> str:
    if isinstance(value, list):
        return f"[{', '.join(map(spell, value if len(value) <= 6 else [*value[:3], ..., *value[-3:]]))}]"
    if isinstance(value, bytes):
        value = value.decode(errors="replace")
    return "nil" if value is None else "..." if value is ... else f'"{value}"' if isinstance(value, str) else str(value)


def shorten(value: object) -> str:
    text = spell(value)
    return text if len(text) <= VALUE_SHOWN else f"{text[:VALUE_SHOWN // 2]}...{text[-VALUE_SHOWN // 2:]}"


def step(operation: Operation) -> Step:
    values = [shorten(operation[name]) for name in ("old", "v") if name in operation]
    request = [operation["op"], operation["k"], *values]
    replies = [shorten(operation[name]) for name in ("out", "ok", "found") if name in operation]
    reply = OUTCOMES.get(operation["st"]) or " ".join(replies) or "OK"
    client = "final read" if operation["c"] == history.CLIENTS_END else str(operation["c"])
    return Step(operation["t0"], operation["t1"], operation.get("via", ""), client, f"{' '.join(request)}: {reply}")


def finding(sentence: str, *operations: Operation) -> Finding:
    return Finding(sentence, map(step, operations))


def seconds(at_ns: int, began_ns: int) -> str:
    return f"{(at_ns - began_ns) / 1e9:.4f} s"


def from_raftcheck(report: str, operations: list[Operation], began_ns: int) -> Finding:
    """Rewrites the times in raftcheck's report. `operations` are the lines of the file that it checked."""
    def row(match: re.Match[str]) -> str:
        start, end = (seconds(int(word), began_ns) if word.strip().isdigit() else word for word in match.group(3, 4))
        return f"  line {match[1]:<6} client {match[2]:<10} {start:>12} .. {end:<12} "

    shown = [operations[int(match[1]) - 1] for match in RAFTCHECK_ROW.finditer(report)]
    text = RAFTCHECK_TIME.sub(lambda match: match[1] + seconds(int(match[2]), began_ns), RAFTCHECK_ROW.sub(row, report))
    return finding(text, *shown)


class Mark(NamedTuple):
    """A step as the report shows it."""
    label: str  # on the chart and in the table, such as A2
    step: Step
    server: int | None


class Counterexamples:
    def __init__(self, run: Any) -> None:
        self.run = run
        numbers = {server.address: server.number for server in run.cluster.everybody}
        explained = [(promise, steps_of(words)) for promise, _, words in run.verdicts if steps_of(words)]
        self.marks = {promise: [Mark(one.label or f"{letter}{row}", one, numbers.get(one.via))
                                for row, one in enumerate(steps, 1)]
                      for letter, (promise, steps) in zip(string.ascii_uppercase, explained)}

    def all_marks(self) -> list[Mark]:
        return [mark for marks in self.marks.values() for mark in marks]

    def faults(self, one: Step) -> str:
        """The faults that overlap the step, or else the last one before it."""
        begun = [(number, fault) for number, fault in enumerate(self.run.faults, 1) if fault.began_ns <= one.t1]
        active = [f"{number}: {fault.words}" for number, fault in begun
                  if fault.ended_ns is None or fault.ended_ns >= one.t0]
        if active or not begun:
            return "; ".join(active) or "none yet"
        number, last = max(begun, key=lambda pair: int(pair[1].ended_ns))
        return f"none; fault {number} ended {(one.t0 - last.ended_ns) / 1e9:.2f} s earlier"

    def tables(self, allowed: Container[str] = ()) -> Iterator[tuple[tuple[str, ...], list[tuple[str, ...]]]]:
        """`allowed` has the guarantees that the system does not promise."""
        for promise, marks in self.marks.items():
            yield (f'{"allowed exception" if promise in allowed else "counterexample"} to "{promise}"', *COLUMNS), [
                (label, seconds(one.t0, self.run.began_ns), seconds(one.t1, self.run.began_ns),
                 str(server or one.via or "-"), one.client or "-", one.words, self.faults(one))
                for label, one, server in marks]
