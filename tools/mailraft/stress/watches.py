"""RAFT.WATCH: a writer increments two counters in one transaction, and watchers follow them from server to server.

The values number the changes, so a gap, a duplicate or half a transaction is visible in each watcher's events."""
import contextlib
import time
from typing import Any, NamedTuple

from mailraft.harness import history, resp
from mailraft.harness.patience import Patience
from mailraft.stress.counterexample import Finding, Step
from mailraft.stress.workload import Client, Workload

RESUME_TRIES = 3  # a server may have compacted the history that another one still has
CATCH_UP_SECONDS = 60  # for a watcher to reach the final value


class Event(NamedTuple):
    revision: int
    values: tuple[int, ...]  # of both counters; fewer if a change lacks one
    floor: int | None = None  # only for an initial state: the value acknowledged before the watch began
    step: Step | None = None  # its arrival


def stream_violations(events: list[Event], final: int) -> list[str]:
    wrong: list[str] = []
    last = Event(0, (0, 0))
    for event in events:
        if len(event.values) != 2 or event.values[0] != event.values[1]:
            return [Finding(f"revision {event.revision} shows part of a transaction: {event.values}", [event.step])]
        value, previous = event.values[0], last.values[0]
        if event.floor is not None and value < max(event.floor, previous):
            wrong.append(Finding(f"a new watch began with value {value}, after {max(event.floor, previous)}",
                                 (last.step, event.step)))
        if event.floor is None and (value != previous + 1 or event.revision <= last.revision):
            wrong.append(Finding(f"value {value} at revision {event.revision} followed {previous} at {last.revision}",
                                 (last.step, event.step)))
        last = event
    if last.values[0] < final:
        wrong.append(Finding(f"a watch stopped at value {last.values[0]} of {final}", [last.step]))
    return wrong


def violations(streams: list[list[Event]], final: int, attempted: int) -> list[str]:
    """`attempted` counts the increments that were acknowledged or have an unknown outcome."""
    wrong = [violation for events in streams for violation in stream_violations(events, final)]
    revisions: dict[tuple[int, ...], int] = {}
    for event in (event for events in streams for event in events):
        if max(event.values, default=0) > attempted:
            wrong.append(Finding(f"a watch showed {event.values} after only {attempted} increments", [event.step]))
        if event.floor is None and revisions.setdefault(event.values, event.revision) != event.revision:
            wrong.append(Finding(f"values {event.values} have revisions {revisions[event.values]} and "
                                 f"{event.revision}", [event.step]))
    return wrong


class Watcher:
    def __init__(self) -> None:
        self.events: list[Event] = []
        self.revision: int | None = None  # to resume from
        self.compactions = 0  # in a row
        self.resumes = 0
        self.client: Client | None = None  # that follows the watch
        self.floor = 0
        self.state: dict[bytes, int] = {}  # the initial state, while it is incomplete

    def follow(self, connection: resp.Connection, prefix: str, floor: int, seconds: float) -> None:
        """Begins or resumes the watch, and receives its events for some time."""
        self.floor, self.state = floor, {}
        try:
            connection.ask("raft.watch", prefix, *(() if self.revision is None else ("from", self.revision)))
            self.resumes += self.revision is not None
            until = time.monotonic() + seconds
            while (left := until - time.monotonic()) > 0 or self.revision is None:
                if self.revision is not None:
                    connection.socket.settimeout(left)
                self.receive(*connection.answer()[1:])
        except resp.Refusal as refusal:
            self.compactions += refusal.args[0].startswith(b"COMPACTED")
            if self.compactions >= RESUME_TRIES:
                self.revision, self.compactions = None, 0
            raise

    def receive(self, kind: bytes, *payload: Any) -> None:
        if kind == b"state":
            self.state.update(zip(payload[::3], map(int, payload[1::3])))
        elif kind == b"now":
            self.record(Event(payload[0], tuple(self.state.values()) or (0, 0), self.floor))
        elif kind == b"changes":
            changed = {change[1]: int(change[2]) for change in payload[1] if change[0] == b"set"}
            if self.revision is None:
                self.state.update(changed)
            else:
                self.record(Event(payload[0], tuple(changed.values())))

    def record(self, event: Event) -> None:
        if self.client:
            now = history.now_ns()
            event = event._replace(step=Step(now, now, self.client.address, self.client.name,
                                             f"watch: revision {event.revision}, values {event.values}"))
        self.events.append(event)
        self.revision, self.compactions = event.revision, 0

    def has_reached(self, value: int) -> bool:
        return bool(self.events) and max(self.events[-1].values, default=0) >= value


class Watches(Workload):
    name = "watches"
    promise = "a watch delivers every change once, in order"
    clients = 4  # two writers, two watchers

    def __init__(self, cluster: Any, seed: int) -> None:
        super().__init__(cluster, seed)
        self.watchers = [Watcher(), Watcher()]
        self.acknowledged = [0]  # values
        self.unknown: list[int] = []  # times

    def requirements(self) -> list[tuple[object, ...]]:
        return [("raft.watch", self.key(""))]

    def turn(self, client: Client, number: int) -> None:
        if number < len(self.watchers):
            self.follow(client, self.watchers[number], client.dice.uniform(0.1, 1.5))
            return
        reply = client.transaction(("incr", self.key("a")), ("incr", self.key("b")))
        if reply.status == resp.DONE:
            self.acknowledged.append(reply.value[0])
        elif reply.status == resp.UNKNOWN:
            self.unknown.append(history.now_ns())

    def follow(self, client: Client, watcher: Watcher, seconds: float) -> None:
        floor, watcher.client = self.acknowledged[-1], client
        with contextlib.closing(client):
            client.attempt(lambda connection: watcher.follow(connection, self.key(""), floor, seconds))

    def changes(self) -> int:
        return sum(event.floor is None for watcher in self.watchers for event in watcher.events)

    def has_evidence(self) -> bool:
        return self.changes() > 0

    def check(self, client: Client) -> tuple[list[str], str]:
        final = max(self.acknowledged)
        for watcher in self.watchers:
            patience, seconds = Patience(CATCH_UP_SECONDS * self.cluster.slow), 0.1
            while not watcher.has_reached(final) and patience.is_left():
                self.follow(client, watcher, seconds)
                seconds = min(2 * seconds, 2)
        streams = [watcher.events for watcher in self.watchers]
        restarts = sum(event.floor is not None for events in streams for event in events[1:])
        return (violations(streams, final, len(self.acknowledged) - 1 + len(self.unknown)),
                f"{self.changes()} changes, {sum(watcher.resumes for watcher in self.watchers)} resumptions, "
                f"{restarts} restarts after compaction")
