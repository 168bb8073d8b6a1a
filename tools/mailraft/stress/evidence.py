"""Checks the faults against the history: what a fault rules out must not have happened.

If it did, a process escaped the fault, or a client did not talk to the server that the history names. The run then
shows nothing about the system, neither a pass nor a violation."""
import bisect
import math
from collections.abc import Iterator
from typing import Any, Generic, NamedTuple, TypeVar

from mailraft.harness import history, resp
from mailraft.stress.counterexample import Finding, Operation, finding, steps_of

State = TypeVar("State")
LOCAL = ("receive", "acknowledge")  # a client library may complete these without a reply from its server
ADVICE = "Check that each client talks only to its own server, without failover, redirects or a cache"


class Barriers(NamedTuple):
    links: frozenset[tuple[int, int]]  # (from, to) that pass no packet
    unplugged: frozenset[int]  # hosts that not even clients reach


class Timeline(Generic[State]):
    """The periods in which a state certainly held. Call `end` before a change, and `begin` after it."""

    def __init__(self) -> None:
        self.begins: list[int] = []
        self.ends: list[float] = []
        self.states: list[State] = []

    def current(self) -> State | None:
        return self.states[-1] if self.ends and self.ends[-1] == math.inf else None

    def begin(self, state: State) -> None:
        if state != self.current():
            self.end()
            self.begins.append(history.now_ns())
            self.ends.append(math.inf)
            self.states.append(state)

    def end(self) -> None:
        if self.ends:
            self.ends[-1] = min(self.ends[-1], history.now_ns())

    def throughout(self, t0: int, t1: int) -> State | None:
        place = bisect.bisect_left(self.begins, t0) - 1
        return self.states[place] if place >= 0 and t1 < self.ends[place] else None


def reachable(source: int, servers: list[int], barriers: Barriers) -> set[int]:
    found = [source]
    for sender in found:
        found += [other for other in servers if other not in found and (sender, other) not in barriers.links]
    return set(found)


def replies_of_the_absent(operations: list[Operation], nodes: dict[str, Any], network: Timeline[Barriers]
                          ) -> Iterator[str]:
    """Operations that were sent to a server after it was stopped, and acknowledged before it came back."""
    for operation in operations:
        node = nodes.get(operation.get("via", ""))
        if node and operation["st"] == resp.DONE and operation["op"] not in LOCAL:
            times = operation["t0"], operation["t1"]
            barriers = network.throughout(*times)
            state = "unplugged" if barriers and node.number in barriers.unplugged else node.downtime.throughout(*times)
            if state:
                yield finding(f"server {node.number} acknowledged an operation that was sent while it was {state}",
                              operation)


def newest_value(read: Operation) -> object:
    """A transaction reads a list, in which a space ends each element."""
    return read["out"][:-1].rpartition(" ")[2] + " " if "tx" in read and read.get("out") else read.get("out")


def values_across_cuts(operations: list[Operation], nodes: dict[str, Any], network: Timeline[Barriers]
                       ) -> Iterator[str]:
    """Values that were written and read within one partition, at servers that no path connected. Values are unique."""
    writes = {(write["k"], write["v"]): write for write in operations
              if "v" in write and write["op"] not in LOCAL and write.get("via") in nodes}
    servers = [node.number for node in nodes.values()]
    for read in operations:
        if (write := writes.get((read["k"], newest_value(read)))) and read.get("via") in nodes:
            source, destination = nodes[write["via"]].number, nodes[read["via"]].number
            barriers = network.throughout(write["t0"], read["t1"]) if write["t0"] < read["t1"] else None
            if barriers and destination not in reachable(source, servers, barriers):
                yield finding(f"a value went from server {source} to server {destination} while the network between "
                              "them was cut", write, read)


def contradictions(operations: list[Operation], servers: list[Any], network: Timeline[Barriers]) -> list[str]:
    """One finding for each kind, with its first example."""
    nodes = {server.address: server for server in servers}
    findings: list[str] = []
    for search, advice in ((replies_of_the_absent, "and that only the target's commands start servers"),
                           (values_across_cuts, "and that the servers share no file or socket")):
        if found := list(search(operations, nodes, network)):
            findings.append(Finding(f"{found[0]} ({len(found)} such cases). {ADVICE}, {advice}", steps_of(found[0])))
    return findings
