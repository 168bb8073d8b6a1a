"""Records every call of send(), receive() and acknowledge(). A message that it missed would look unexpected, or lost.

Thread: any."""
import itertools
import threading
from typing import NamedTuple

from mailraft.harness import history, resp
from mailraft.stress.adapters.processes import Connection
from mailraft.stress.counterexample import Operation

KEY = "queue"
DRAIN, TRIAL, FIRST_PROBE = range(history.CLIENTS_END, history.CLIENTS_END + 3)  # numbers of clients


class Caller(NamedTuple):
    connection: Connection
    via: str  # the address of its server
    seconds: float  # the limit for a call
    number: int


class Ledger:
    def __init__(self) -> None:
        self.operations: list[Operation] = []
        self.sent: set[str] = set()  # with any outcome
        self.received: set[str] = set()
        self.confirmed = 0
        self.probes = itertools.count(FIRST_PROBE)  # each is a sender of its own, and so has no order to keep
        self.changed = threading.Condition()
        self.sending, self.takes_sends = 0, True
        self.is_ready = False  # the cluster has formed

    def call(self, caller: Caller, operation: Operation, *arguments: str) -> Operation:
        """Raises OSError or resp.Refusal, like the connection."""
        operation |= {"k": KEY, "c": caller.number, "via": caller.via, "t0": history.now_ns(), "st": resp.UNKNOWN}
        try:
            reply = caller.connection.call(operation["op"], caller.seconds, *arguments)
            operation |= {"st": resp.DONE, **({"out": reply} if operation["op"] == "receive" else {})}
        except resp.Refusal:
            operation["st"] = resp.REFUSED
            raise
        finally:
            operation["t1"] = history.now_ns()
            self.operations.append(operation)
        return operation

    def send(self, caller: Caller, message: str) -> Operation:
        with self.changed:
            if not self.takes_sends:
                raise ConnectionError("the drain has begun")
            self.sent.add(message)
            self.sending += 1
        operation, is_early = {"op": "send", "v": message}, not self.is_ready
        try:
            return self.call(caller, operation, message)
        finally:
            if is_early and operation["st"] == resp.DONE:  # a server may discard its data when it joins
                operation["st"] = resp.UNKNOWN
            with self.changed:
                self.confirmed += operation["st"] == resp.DONE
                self.sending -= 1
                self.changed.notify_all()

    def receive(self, caller: Caller) -> Operation:
        operation = self.call(caller, {"op": "receive"})
        if operation["out"] is not None:
            self.received.add(operation["out"])
        return operation

    def acknowledge(self, caller: Caller, message: str) -> None:
        """The message must be the last that the caller has received."""
        self.call(caller, {"op": "acknowledge", "v": message})

    def backlog(self) -> int:
        """An estimate."""
        return max(self.confirmed - len(self.received), 0)

    def stop_sends(self) -> None:
        """Waits for those in flight. Every call has a time limit."""
        with self.changed:
            self.takes_sends = False
            self.changed.wait_for(lambda: not self.sending)
