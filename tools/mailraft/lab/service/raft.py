"""Plays Raft for three replicas of a service. It has no messages and no clock: a test says who leads, what is
committed and when each replica learns of it. Every such order of events is possible in a real cluster."""
from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from mailraft.lab import bench
from mailraft.lab.lockstep import pipe

SERVERS, STEP_FRAMES_MAX, ROUNDS_MAX, LOG_MAX, STORY_LINES_MAX = (1, 2, 3), 1000, 100, 10000, 100000
Frame = dict[str, Any]


@dataclass(frozen=True, eq=False)
class Entry:
    index: int
    term: int
    server: int  # that proposed it
    command: Any  # None is a no-op
    request: int | None  # the ID of the request that the server was handling
    newest_request: int  # the ID of the last request that the server had received


@dataclass(frozen=True)
class Snapshot:
    index: int
    server: int
    state: Any


class Replica(bench.Program):
    """One process of the service, and what its Raft knows."""
    fields: dict[str, dict[str, type]] = {
        "propose": {"command": object}, "reply": {"id": int, "result": object}, "refuse": {"id": int},
        "state": {"state": object}, "done": {}}

    def __init__(self, raft: Raft, number: int) -> None:
        super().__init__(raft, number)
        self.raft, self.term, self.leads = raft, 0, False
        self.log: list[Entry] = []  # while it leads, or believes so
        self.applied = self.commit_index = self.newest_request = 0
        self.saved: Snapshot | None = None  # its latest
        self.restored: Snapshot | None = None  # the last one that this process was given
        self.input: Frame = {}  # of the current step
        self.output: list[Frame] = []

    def give(self, kind: str, **fields: Any) -> None:
        self.raft.note(self, f"<- {kind} {json.dumps(fields) if fields else ''}")
        self.send(kind, **fields)

    def step(self, kind: str, **fields: Any) -> None:
        """Gives the service one input, and handles its output up to the `done` frame."""
        self.input, self.output = {"type": kind, **fields}, []
        self.give(kind, **fields)
        pipe.read_until(self, self.is_done, f'"done" after the {kind} frame')

    def is_done(self) -> bool:
        return bool(self.output) and self.output[-1]["type"] == "done"

    def take(self, line: bytes) -> None:
        if self.is_done():
            self.fail("protocol", 'wrote a frame after "done"')
        if len(self.output) == STEP_FRAMES_MAX:
            self.fail("flood", f"wrote {STEP_FRAMES_MAX} frames for one input: is something sent in a loop?")
        frame = self.parse(line)
        self.output.append(frame)
        kind = frame["type"]
        if kind != "done":
            self.raft.note(self, f"-> {kind} {json.dumps({name: frame[name] for name in self.fields[kind]})}")
        if kind == "propose":
            self.give("proposed", index=self.append(frame["command"]) if self.leads else 0, term=self.term)
        elif kind in ("reply", "refuse"):
            self.raft.on_reply(self, frame)

    def append(self, command: Any, is_own: bool = True) -> int:
        if len(self.log) == LOG_MAX:
            self.fail("flood", f"has {LOG_MAX} entries in its log: is something proposed in a loop?")
        request = self.input["id"] if is_own and self.input["type"] == "request" else None
        self.log.append(Entry(len(self.log) + 1, self.term, self.number, command, request,
                              self.newest_request if is_own else 0))
        self.raft.entries.append(self.log[-1])
        return len(self.log)


class Raft:
    def __init__(self, command: str, directory: str, patience: int) -> None:
        self.command, self.directory, self.patience = command, directory, patience
        self.servers = {number: Replica(self, number) for number in SERVERS}
        self.leader = self.servers[1]  # of the newest term; others may believe that they still lead
        self.term = 0
        self.committed: list[Entry] = []
        self.entries: list[Entry] = []  # all that were ever proposed
        self.story: list[str] = []
        self.on_reply: Callable[[Replica, Frame], None] = lambda _server, _frame: None

    def note(self, server: Replica | None, line: str) -> None:
        if len(self.story) < STORY_LINES_MAX or server is None:
            self.story.append((f"server {server.number} {line[:400]}" if server else line).rstrip() + "\n")

    def fate_of(self, entry: Entry) -> str:
        if entry.index > len(self.committed):
            return "not committed"
        winner = self.committed[entry.index - 1]
        return "committed" if winner is entry else f"overwritten by an entry of term {winner.term}"

    def elect(self, number: int, keep: int = LOG_MAX) -> None:
        """The new leader has the first `keep` of the uncommitted entries. The old one is not told."""
        server, log = self.servers[number], self.leader.log
        self.term += 1
        if server is not self.leader:
            log = log[:len(self.committed) + keep]
        self.note(None, f"Raft: server {number} is elected in term {self.term}; its log ends at index {len(log)}")
        if server.leads:
            self.step_down(number)
        self.leader, server.term, server.leads, server.log = server, self.term, True, list(log)
        server.append(None, is_own=False)
        server.step("role", term=self.term, leader=True)

    def step_down(self, number: int) -> None:
        server = self.servers[number]
        if server.term < self.term:
            server.term, server.leads = self.term, False
            server.step("role", term=self.term, leader=False)

    def commit(self) -> None:
        """Commits the leader's whole log. No replica applies it yet."""
        if len(self.committed) < len(self.leader.log):
            self.committed = list(self.leader.log)
            self.note(None, f"Raft: the log of server {self.leader.number} is committed up to {len(self.committed)}")
        self.leader.commit_index = len(self.committed)

    def apply(self, number: int, count: int = LOG_MAX) -> None:
        """Applies entries that the server already knows to be committed."""
        server = self.servers[number]
        for entry in self.committed[server.applied:server.commit_index][:count]:
            server.applied = entry.index
            server.step("apply", index=entry.index, term=entry.term, command=entry.command)

    def catch_up(self, number: int, count: int = LOG_MAX) -> None:
        """The server learns the current term and commit index, and applies entries."""
        self.step_down(number)
        self.servers[number].commit_index = len(self.committed)
        self.apply(number, count)

    def settle(self, *followers: int) -> None:
        """Commits and applies until the leader proposes no more. These followers keep up."""
        for _ in range(ROUNDS_MAX):
            self.commit()
            for number in (self.leader.number, *followers):
                self.catch_up(number)
            if len(self.committed) == len(self.leader.log):
                return
        self.leader.fail("flood", "keeps proposing commands, although no request arrives")

    def snapshot(self, number: int) -> None:
        server = self.servers[number]
        server.step("snapshot")
        states = [frame["state"] for frame in server.output if frame["type"] == "state"]
        if len(states) != 1:
            server.fail("protocol", f"wrote {len(states)} state frames after a snapshot frame; it must write one")
        server.saved = Snapshot(server.applied, number, states[0])

    def install(self, number: int) -> None:
        """Gives a follower a new snapshot of the leader, if that is ahead of it."""
        if self.servers[number].applied < self.leader.applied:
            self.snapshot(self.leader.number)
            self.send_snapshot(number)

    def send_snapshot(self, number: int) -> None:
        """Gives the leader's last snapshot to a server that has applied less."""
        self.step_down(number)
        self.servers[number].saved = self.leader.saved
        self.restore(self.servers[number])

    def restore(self, server: Replica) -> None:
        server.restored = server.saved
        server.applied = server.commit_index = server.saved.index if server.saved else 0
        if server.saved:
            server.step("restore", index=server.saved.index, state=server.saved.state)

    def restart(self, number: int) -> None:
        """Starts a new process from the server's last snapshot. If it was the leader, it is elected again."""
        server = self.servers[number]
        self.note(None, f"Raft: server {number} restarts")
        server.stop()
        server.launch()
        server.term, server.leads = 0, False
        self.restore(server)
        if server is self.leader:
            self.elect(number)
