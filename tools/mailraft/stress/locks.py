"""The lock recipe of docs/clients.md: a key bound to a session, whose revision is the fencing token.

Most holders release the lock. Some abandon it, as a paused process would, so that it expires."""
import dataclasses
import time
from typing import Any, Callable

from mailraft.harness import history, resp
from mailraft.stress.counterexample import Finding, Step
from mailraft.stress.leases import PROMISED
from mailraft.stress.workload import Client, Workload

TTL_MS = 1000
ABANDON_ONE_IN = 8
TRIES = 10  # to acquire the lock with one session


@dataclasses.dataclass
class Hold:
    token: int
    asked_ns: int  # when the read that showed this holder was sent
    granted_ns: int  # and when its reply arrived
    renewed_ns: int  # when the last successful renewal was sent
    released_ns: int | None = None  # when the release was sent
    step: Step | None = None  # the read that showed this holder


def violations(holds: list[Hold], passed_ns: Callable[[int, int], float]) -> list[str]:
    """`passed_ns` measures an interval by the fastest server clock."""
    wrong: list[str] = []
    ordered = sorted(holds, key=lambda hold: hold.token)
    for earlier, later in zip(ordered, ordered[1:]):
        if earlier.token == later.token:
            wrong.append(Finding(f"two holders got token {later.token}", (earlier.step, later.step)))
    successor = None  # of the holders with higher tokens, the one that was granted first
    for hold in reversed(ordered):
        if successor and successor.granted_ns < hold.asked_ns:
            wrong.append(Finding(f"token {hold.token} was granted after token {successor.token}",
                                 (successor.step, hold.step)))
        elif successor and (hold.released_ns is None or successor.granted_ns < hold.released_ns):
            elapsed_ms = passed_ns(hold.renewed_ns, successor.granted_ns) / 1e6
            if elapsed_ms < PROMISED * TTL_MS:
                wrong.append(Finding(f"token {successor.token} was granted while token {hold.token} held the lock, "
                                     f"{elapsed_ms:.0f} ms into its TTL of {TTL_MS} ms", (hold.step, successor.step)))
        if successor is None or hold.granted_ns < successor.granted_ns:
            successor = hold
    return wrong


class Locks(Workload):
    name = "locks"
    promise = "a lock has one holder, and its fencing tokens rise"

    def __init__(self, cluster: Any, seed: int) -> None:
        super().__init__(cluster, seed)
        self.lock = self.key("lock")
        self.holds: list[Hold] = []

    def requirements(self) -> list[tuple[object, ...]]:
        return [("raft.get", self.lock), ("set", self.lock, "owner", "xx", "session", 1)]

    def turn(self, client: Client, number: int) -> None:
        session = client.ask("raft.session", "open", "ttl", TTL_MS)
        if session.status != resp.DONE:
            return
        hold = self.acquire(client, session.value, session.t0)
        if hold:
            self.holds.append(hold)
            renewal = client.ask("raft.session", "keepalive", session.value)
            if renewal.status == resp.DONE:
                hold.renewed_ns = renewal.t0
            if client.dice.randrange(ABANDON_ONE_IN) == 0:
                return
            time.sleep(client.dice.uniform(0, 0.1))
            hold.released_ns = history.now_ns()
        client.ask("raft.session", "close", session.value)

    def acquire(self, client: Client, session: int, opened_ns: int) -> Hold | None:
        owner = client.unique()
        for _ in range(TRIES):
            client.ask("set", self.lock, owner, "nx", "session", session)
            read = client.ask("raft.get", self.lock)
            if read.status == resp.DONE and read.value and read.value[0] == owner.encode():
                return Hold(read.value[1], read.t0, read.t1, opened_ns, step=read.step)
            if self.over.wait(0.05):
                break
        return None

    def has_evidence(self) -> bool:
        return len(self.holds) > 1

    def check(self, client: Client) -> tuple[list[str], str]:
        abandoned = sum(hold.released_ns is None for hold in self.holds)
        return (violations(self.holds, self.cluster.clocks.passed_ns),
                f"{len(self.holds)} holders, of which {abandoned} let the lock expire")
