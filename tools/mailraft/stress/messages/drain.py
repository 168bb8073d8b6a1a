"""Takes the remaining messages after healing.

An empty reply proves little: a broker hides a message that it has delivered until the acknowledgement is overdue. So
the drain ends only when every server has been empty for the target's redelivery-seconds."""
import contextlib
import time
from multiprocessing.pool import ThreadPool
from typing import Any

from mailraft.harness import resp
from mailraft.harness.patience import ANSWER_SECONDS
from mailraft.stress.counterexample import Operation
from mailraft.stress.messages.ledger import DRAIN
from mailraft.stress.messages.target import UNKNOWN_SECONDS, Queue, Session

PAUSE_SECONDS = 0.2


class Drain:
    """Gives up when it has found no new message for `seconds`, besides twice the redelivery time."""

    def __init__(self, queue: Queue, nodes: list[Any], seconds: float) -> None:
        self.queue = queue
        self.sessions = [Session(queue, node, DRAIN, ANSWER_SECONDS) for node in nodes]
        self.limit = seconds + 2 * queue.redelivery_seconds
        self.quiet_since = self.progressed_at = time.monotonic()
        self.taken: set[str] = set()
        self.obstacle = ""  # the last reason why the queue did not count as empty

    def is_overdue(self) -> bool:
        return time.monotonic() > self.progressed_at + self.limit or bool(self.queue.mistake())

    def disturb(self, session: Session, obstacle: str) -> None:
        self.quiet_since, self.obstacle = time.monotonic(), f"server {session.node.number}: {obstacle:.200}"

    def empty(self, session: Session) -> Operation | None:
        """Returns the receive that found the server empty. A follower may refuse instead."""
        while not self.is_overdue():
            try:
                receive = session.consume()
            except (OSError, resp.Refusal) as error:
                if isinstance(error, OSError) or session.caller is None:  # or the acknowledgement was refused
                    self.disturb(session, str(error))
                    time.sleep(UNKNOWN_SECONDS)
                return None
            if receive["out"] is None:
                return receive
            self.disturb(session, "it keeps delivering messages; check acknowledge()" if self.queue.has_acknowledge
                         else "it keeps delivering messages")
            if receive["out"] in self.queue.ledger.sent and receive["out"] not in self.taken:
                self.taken.add(receive["out"])
                self.progressed_at = time.monotonic()
        return None

    def run(self) -> str:
        """Returns why it did not finish, or "" after it has marked the last receive as final."""
        with contextlib.ExitStack() as stack:
            for session in self.sessions:
                stack.callback(session.close)
            pool = stack.enter_context(ThreadPool(1 if self.queue.is_ordered else len(self.sessions)))
            while not self.is_overdue():
                began = time.monotonic()
                empty = [receive for receive in pool.map(self.empty, self.sessions) if receive]
                if not empty and self.quiet_since < began:
                    self.disturb(self.sessions[-1], "like all others, it refuses receive()")
                if began >= self.quiet_since + self.queue.redelivery_seconds and not self.is_overdue():
                    empty[-1]["final"] = True
                    return ""
                time.sleep(PAUSE_SECONDS)
        return f"the drain did not finish, and found no new message for {self.limit:g} s ({self.obstacle})"
