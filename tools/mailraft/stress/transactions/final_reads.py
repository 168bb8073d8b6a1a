"""Reads every list after healing, to find lost appends.

Below strict serializability, any read may be stale. So a list that lacks a committed append is read again, on every
server and for some time, and only the most complete read counts as final."""
import collections
import contextlib
import time
from typing import Any

from mailraft.harness import history, resp
from mailraft.harness.patience import ANSWER_SECONDS, Patience
from mailraft.stress.counterexample import Operation
from mailraft.stress.target_run import REPLICA_SECONDS
from mailraft.stress.transactions.clients import Transaction, execute

UNREAD_SECONDS = 60  # for a first read of each list
PAUSE_SECONDS = 0.5


def elements(read: Operation) -> set[str]:
    return set((read.get("out") or "").split())


def committed_elements(transactions: list[Transaction]) -> dict[str, set[str]]:
    """For every key. A transaction has committed if it was acknowledged, or if one of its appends was read."""
    seen: dict[str, set[str]] = collections.defaultdict(set)
    for step in (step for transaction in transactions for step in transaction):
        seen[step["k"]] |= elements(step)
    committed: dict[str, set[str]] = {key: set() for key in seen}
    for transaction in transactions:
        appends = [(step["k"], step["v"].strip()) for step in transaction if step["op"] == "append"]
        if transaction[0]["st"] == resp.DONE or any(element in seen[key] for key, element in appends):
            for key, element in appends:
                committed[key].add(element)
    return committed


class Audit:
    def __init__(self, cluster: Any, transactions: list[Transaction]) -> None:
        self.cluster = cluster
        self.expected = committed_elements(transactions)
        self.reads: list[Transaction] = []
        self.best: dict[str, Operation] = {}

    def count_missing(self, read: Operation) -> int:
        return len(self.expected[read["k"]] - elements(read))

    def unread(self) -> list[str]:
        return [key for key in self.expected if key not in self.best]

    def unsettled(self) -> list[str]:
        return self.unread() + [key for key, read in self.best.items() if self.count_missing(read)]

    def ask(self, node: Any) -> None:
        with contextlib.closing(self.cluster.target.connect(node, ANSWER_SECONDS)) as store:
            for key in self.unsettled():
                [read] = execute(store, [("read", key, None)], history.CLIENTS_END)
                if read["st"] != resp.DONE:
                    return
                self.reads.append([read])
                self.best[key] = min(read, self.best.get(key, read), key=self.count_missing)

    def ask_all(self) -> None:
        leader = self.cluster.leader()
        for node in sorted(self.cluster.servers, key=lambda node: node is not leader):
            with contextlib.suppress(OSError, resp.Refusal):
                self.ask(node)

    def run(self) -> None:
        for left, seconds in ((self.unread, UNREAD_SECONDS), (self.unsettled, REPLICA_SECONDS)):
            patience = Patience(seconds)
            while left() and patience.is_left() and not self.cluster.target.mistake():
                self.ask_all()
                time.sleep(PAUSE_SECONDS if left() else 0)
        for read in self.best.values():
            read["final"] = True
