"""Checks that the clients' results are linearizable. It never interprets a command or a snapshot.

Concurrent appends add different texts, so each result says where in the value some appends are. The results are
linearizable if these places agree, and no operation misses or precedes one that had finished before it began."""
from __future__ import annotations

import json
import re
from dataclasses import dataclass, field
from typing import Any

from mailraft.lab.course import Failure

TEXT = re.compile(r"\[[a-z]\d+\]")


@dataclass(eq=False)
class Operation:
    client: str
    seq: int
    kind: str  # "append" or "get"
    key: str
    text: str  # that an append adds
    after: list[Operation]  # the appends to this key that a client had seen when this operation began
    requests: dict[int, int] = field(default_factory=dict)  # by ID: the server that received it
    end: int | None = None  # the value's length after this append, once a result has shown it
    is_done: bool = False

    def __str__(self) -> str:
        return f"append {self.text} to {self.key}" if self.kind == "append" else \
            f"get {self.key} (client {self.client}, seq {self.seq})"


class Violation(Failure):
    """`suspect` is the operation whose path through the log explains the failure."""

    def __init__(self, rule: str, seen: str, suspect: Operation) -> None:
        super().__init__(rule, seen)
        self.suspect = suspect


def shown(result: Any) -> str:
    text = json.dumps(result)
    return text if len(text) <= 120 else f"{text[:40]}...{text[-77:]}"


class History:
    def __init__(self) -> None:
        self.operations: list[Operation] = []

    def appends(self, key: str) -> list[Operation]:
        return [one for one in self.operations if (one.kind, one.key) == ("append", key)]

    def begin(self, client: str, kind: str, key: str, text: str = "") -> Operation:
        """`text` repeats that of a finished append. By default, the text names the client and the seq."""
        earlier = [one for one in self.operations if one.client == client]
        assert all(one.is_done for one in earlier), "a client has one operation at a time"
        seen = [one for one in self.appends(key) if one.end is not None]
        seq = len(earlier) + 1
        self.operations.append(Operation(client, seq, kind, key, text or f"[{client}{seq}]", seen))
        return self.operations[-1]

    def finish(self, operation: Operation, result: Any) -> None:
        """Raises a Violation, whose text continues the sentence "the server replied RESULT to OPERATION"."""
        operation.is_done = True
        if operation.kind == "get":
            self.check_value(operation, result)
        elif type(result) is not int:
            raise Violation("correct results", "an append returns the value's new length, as an integer", operation)
        else:
            self.place(operation, result)

    def check_value(self, get: Operation, value: Any) -> None:
        if not isinstance(value, str):
            raise Violation("correct results", 'a get returns a string, and "" for a missing key', get)
        known: dict[str, list[Operation]] = {}  # by text, in the order in which they take effect
        for append in self.appends(get.key):
            known.setdefault(append.text, []).append(append)
        texts = TEXT.findall(value)
        if "".join(texts) != value or not known.keys() >= set(texts):
            raise Violation("correct results", f"that is not what clients have appended to {get.key}", get)
        for text in texts:
            if texts.count(text) > len(known[text]):
                raise Violation("exactly once", f"{text} was appended {texts.count(text)} times", known[text][-1])
        ends = {known[found[0]].pop(0): found.end() for found in TEXT.finditer(value)}
        for append in get.after:
            if append not in ends:
                raise Violation("fresh reads", f"{append.text} is missing, although a client had seen it succeed "
                                "before this get was sent", get)
        for append, end in ends.items():
            self.place(append, end)

    def place(self, append: Operation, end: int) -> None:
        start, claim = end - len(append.text), f"so {append.text} ends at length {end}"
        if append.end not in (None, end):
            raise Violation("correct results", f"{claim}, but by an earlier reply it ends at {append.end}", append)
        if start < 0:
            raise Violation("correct results", f"{claim}, but it alone has {len(append.text)} characters", append)
        for other in self.appends(append.key):
            if other is append or other.end is None or start >= other.end:
                continue
            if other in append.after or end > other.end - len(other.text):
                name = other.text + f" of seq {other.seq}" * (other.text == append.text)
                raise Violation("correct results", f"{claim}, but {name} ends at {other.end}"
                                + ", and had succeeded before it was sent" * (other in append.after), append)
        append.end = end
