"""A described target whose adapter talks to a queue."""
import contextlib
import time
from typing import Any

from mailraft.harness import inputs
from mailraft.harness.patience import ANSWER_SECONDS, Patience
from mailraft.stress.adapters.target import Adapted, AdapterStore
from mailraft.stress.counterexample import Operation, shorten
from mailraft.stress.messages.ledger import FIRST_PROBE, TRIAL, Caller, Ledger
from mailraft.stress.target import Store

QUIET_SECONDS = 5  # the default of redelivery-seconds, for an adapter without acknowledge()
UNKNOWN_SECONDS = 1  # a receiver's pause after an error, because each unknown outcome can excuse an anomaly
SHORT = 16  # characters; a longer value of a probe is meant to fill a packet


class Probe(AdapterStore):
    """Wherever raftstress writes a key to see whether a server serves, a queue gets a message."""
    target: "Queue"

    def set(self, key: str, value: str) -> None:
        ledger = self.target.ledger
        number = next(ledger.probes)
        ledger.send(Caller(self.connection, self.address, self.seconds, number),
                    f"probe.{number - FIRST_PROBE + 1}" + f".{value}" * (len(value) > SHORT))


class Session:
    """A connection that is never shared: closing it must give its unacknowledged messages back to the broker.

    Its methods connect if they need to, and raise OSError or resp.Refusal."""

    def __init__(self, target: "Queue", node: Any, number: int, seconds: float) -> None:
        self.target, self.node, self.number, self.seconds = target, node, number, max(seconds, target.call_seconds)
        self.caller: Caller | None = None

    def connected(self) -> Caller:
        if self.caller and not self.caller.connection.is_worth_keeping():
            self.close()
        self.caller = self.caller or Caller(self.target.new_connection(self.node), self.node.address, self.seconds,
                                            self.number)
        return self.caller

    def send(self, message: str) -> Operation:
        return self.target.ledger.send(self.connected(), message)

    def consume(self, acknowledges: bool = True) -> Operation:
        """Returns the receive. A message that was not acknowledged ends the connection, as if its client had died."""
        caller = self.connected()
        receive = self.target.ledger.receive(caller)
        if receive["out"] is not None and self.target.has_acknowledge:
            is_acknowledged = False
            try:
                if acknowledges:
                    self.target.ledger.acknowledge(caller, receive["out"])
                    is_acknowledged = True
            finally:
                if not is_acknowledged:
                    self.close()
        return receive

    def close(self) -> None:
        if self.caller:
            self.caller.connection.close()
        self.caller = None


class Queue(Adapted):
    interface = "queue"

    def __init__(self, path: str, build: str, values: dict[str, list[str]]) -> None:
        super().__init__(path, build, values)
        self.delivery, self.is_ordered = self.value("delivery"), self.value("ordered").lower() == "yes"
        self.has_acknowledge = "acknowledge" in self.host.functions
        if self.has_acknowledge and "redelivery-seconds" not in values:
            raise inputs.BadInput(f"{path}: redelivery-seconds is missing. The adapter has acknowledge(), so add a "
                                  'line such as "redelivery-seconds 35": a little more than the broker may take to '
                                  "deliver an unacknowledged message again")
        self.redelivery_seconds = int(self.value("redelivery-seconds", str(QUIET_SECONDS)))
        self.ledger = Ledger()

    def connect(self, node: Any, seconds: float) -> Store:
        return Probe(self, node, seconds)

    def connect_for_audit(self, node: Any, seconds: float) -> Store:
        return self.connect(node, seconds)

    def try_out(self, node: Any) -> None:
        """Without this, a send() to the wrong queue would look like a system that loses messages.

        Any message will do: probes may be ahead of this one, and arrive faster than one client can take them."""
        self.ledger.is_ready = True
        with contextlib.closing(Session(self, node, TRIAL, ANSWER_SECONDS)) as session:
            session.send(f"trial.{time.monotonic_ns()}")
            patience = Patience(ANSWER_SECONDS)
            while (found := session.consume()["out"]) is None:
                if not patience.is_left():
                    raise ConnectionError("receive() did not return the message that send() had sent")
        if found not in self.ledger.sent:
            raise ConnectionError(f"receive() returned {shorten(found)}, which send() has never sent")
