"""Plays the clients of a service, and explains a wrong reply by what Raft did with the request."""
from __future__ import annotations

from dataclasses import dataclass
from random import Random

from mailraft.lab.course import Failure
from mailraft.lab.service.history import History, Operation, Violation, shown
from mailraft.lab.service.raft import SERVERS, Frame, Raft, Replica

ATTEMPTS_MAX, ENTRIES_SHOWN = 3, 6


@dataclass(frozen=True)
class Request:
    operation: Operation
    process: object  # that received it
    loses_reply: bool


class Clients:
    def __init__(self, raft: Raft, seed: int) -> None:
        self.raft, self.random, self.history = raft, Random(seed), History()
        self.unanswered: dict[int, Request] = {}  # by ID
        self.last_id, self.place = 0, "server 1 is elected"
        raft.on_reply = self.on_reply

    def say(self, text: str) -> None:
        """Names the next step in the story and in a failure."""
        self.place = text
        self.raft.note(None, f"\n== {text}")

    # ---- requests ----

    def send(self, operation: Operation, number: int, loses_reply: bool = False) -> Operation:
        server = self.raft.servers[number]
        self.last_id = server.newest_request = self.last_id + 1
        self.unanswered[self.last_id] = Request(operation, server.process, loses_reply)
        operation.requests[self.last_id] = number
        server.step("request", id=self.last_id, client=operation.client, seq=operation.seq, op=operation.kind,
                    key=operation.key, value=operation.text if operation.kind == "append" else "")
        return operation

    def start(self, client: str, kind: str, key: str, number: int, loses_reply: bool = False) -> Operation:
        """Sends a new operation to a server. Nothing is committed."""
        return self.send(self.history.begin(client, kind, key), number, loses_reply)

    def complete(self, operation: Operation) -> None:
        """Retries at the leader until the operation succeeds. Only the leader applies it."""
        self.raft.settle()
        for _ in range(ATTEMPTS_MAX):
            if not operation.is_done:
                self.send(operation, self.raft.leader.number)
                self.raft.settle()
        if not operation.is_done:
            raise Failure("leader replies", "\n".join([
                f"server {self.raft.leader.number} leads, and has applied its whole log, but gave no result in "
                f"{ATTEMPTS_MAX} attempts to {operation}", *self.path_of(operation)]))

    def do(self, client: str, kind: str, key: str) -> Operation:
        operation = self.history.begin(client, kind, key)
        self.complete(operation)
        return operation

    def expect_done(self, *operations: Operation) -> None:
        for operation in operations:
            if not operation.is_done:
                raise Failure("leader replies", "\n".join([
                    f"server {self.raft.leader.number} has led all along, and has applied its whole log, but gave no "
                    f"result to {operation}", *self.path_of(operation)]))

    def read_all(self) -> None:
        """Finishes all operations, and reads every key at the leader."""
        for operation in self.history.operations:
            if not operation.is_done:
                self.complete(operation)
        for key in sorted({operation.key for operation in self.history.operations}):
            self.do("z", "get", key)

    def check_replicas(self) -> None:
        """The end of every test. A replica's state shows only when it leads."""
        place = self.place
        self.say(f"the clients finish, and read every key, after: {place}")
        self.raft.settle(*SERVERS)
        self.read_all()
        for number in [number for number in SERVERS if number != self.raft.leader.number]:
            self.say(f"server {number} is elected, and a client reads every key, after: {place}")
            self.raft.elect(number)
            self.raft.settle(*SERVERS)
            self.read_all()

    # ---- replies ----

    def on_reply(self, server: Replica, frame: Frame) -> None:
        request = self.unanswered.pop(frame["id"], None)
        if request is None or request.process is not server.process:
            raise Failure("protocol", f"server {server.number} replied to request {frame['id']}, which it never got "
                          "or has answered")
        operation = request.operation
        if frame["type"] == "refuse":
            return
        if request.loses_reply or operation.is_done:
            self.raft.note(None, "Client: " + ("the reply is lost" if request.loses_reply else "no longer waiting"))
            return
        try:
            if operation.kind == "append" and not self.may_be_committed(operation):
                raise Violation("reply after commit", "no committed entry holds this append", operation)
            self.history.finish(operation, frame["result"])
        except Violation as found:
            server.fail(found.rule, "\n".join([
                f"replied {shown(frame['result'])} to {operation}, while {occasion_of(server.input)}:", found.seen,
                *self.path_of(found.suspect), *self.situation_of(server, found.rule)]))

    def may_be_committed(self, operation: Operation) -> bool:
        """Commands are opaque, so any entry counts that a server proposed after it had received the operation."""
        return any(entry.server == number and entry.newest_request >= request
                   for entry in self.raft.committed for request, number in operation.requests.items())

    # ---- explanations; no verdict depends on them ----

    def path_of(self, operation: Operation) -> list[str]:
        lines = []
        for request, number in operation.requests.items():
            fates = [f"index {entry.index} in term {entry.term}, {self.raft.fate_of(entry)}"
                     for entry in self.raft.entries if entry.request == request]
            lines.append(f"  request {request} to server {number}: {'; '.join(fates) or 'no entry in the log'}")
        return [f"the requests for {operation}:", *lines[-ENTRIES_SHOWN:]]

    def situation_of(self, server: Replica, rule: str) -> list[str]:
        name, lines = f"server {server.number}", []
        if server.leads and server is not self.raft.leader:
            lines.append(f"{name} believes that it leads term {server.term}, but server {self.raft.leader.number} "
                         f"leads term {self.raft.term}")
        if rule == "fresh reads" and server.applied < len(self.raft.committed):
            lines.append(f"{name} has applied {server.applied} of {len(self.raft.committed)} committed entries")
        if server.restored:
            lines.append(f"{name} knows entries 1 to {server.restored.index} only from this snapshot of server "
                         f"{server.restored.server}:\n  {shown(server.restored.state)}")
        return lines


def occasion_of(frame: Frame) -> str:
    if frame["type"] == "apply":
        return f"applying index {frame['index']} of term {frame['term']}"
    return f"handling a {frame['type']} frame"
