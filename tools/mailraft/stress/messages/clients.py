"""Senders that stay with one server each, and receivers that lag behind them.

The backlog is what a broker can lose. Prompt receivers would take most messages from a server before the cluster
discards that server's state."""
import argparse
import collections
import contextlib
import itertools
import random

from mailraft.harness import resp
from mailraft.stress import target_run
from mailraft.stress.messages.target import UNKNOWN_SECONDS, Queue, Session
from mailraft.stress.target_cluster import TargetCluster

BACKLOG = 1000  # messages; at first, half of those confirmed
BRAKE = 10  # senders are this much slower above twice that backlog. They never stop, because it includes lost messages
SKIP_EVERY = 50  # of a receiver's messages, one is not acknowledged, beginning with the first
POLL_SECONDS = 0.02


class Clients(target_run.Clients):
    def __init__(self, options: argparse.Namespace, cluster: TargetCluster, directory: str) -> None:
        assert isinstance(cluster.target, Queue)
        self.queue = cluster.target
        super().__init__(options, cluster, directory)

    def count_threads(self) -> int:
        return int(self.options.clients) + (1 if self.queue.is_ordered else len(self.cluster.servers))

    def total(self) -> tuple[int, ...]:
        operations = self.queue.ledger.operations[:]
        counts = collections.Counter(one["st"] for one in operations if one["c"] <= len(self.threads))
        return counts[resp.DONE], counts[resp.UNKNOWN], counts[resp.REFUSED]

    def work(self, number: int) -> None:
        node = self.cluster.servers[number % len(self.cluster.servers)]
        with contextlib.closing(Session(self.queue, node, number + 1, self.queue.call_seconds)) as session:
            if number < self.options.clients:
                self.send(session)
            else:
                self.receive(session)
        self.finished.append(number)

    def send(self, session: Session) -> None:
        """Sends get half of the rate."""
        dice, serials = random.Random(f"{self.options.seed} {session.number}"), itertools.count(1)
        ledger, pause_max = self.queue.ledger, 4 * self.options.clients / self.options.rate
        while not self.over.wait(dice.uniform(0, pause_max) * (BRAKE if ledger.backlog() > 2 * BACKLOG else 1)):
            try:
                self.writes.append(session.send(f"{session.number}.{next(serials)}")["t0"])
            except (OSError, resp.Refusal):
                self.over.wait(self.queue.retry_seconds)

    def may_receive(self) -> bool:
        ledger = self.queue.ledger
        return ledger.backlog() > min(ledger.confirmed // 2, BACKLOG) and not self.cluster.only_inserts.is_set()

    def receive(self, session: Session) -> None:
        """The only receiver of an ordered queue moves to the next server whenever it gets no message."""
        servers, messages, pause = self.cluster.servers, 0, 0.0
        while not self.over.wait(pause):
            if not self.may_receive():
                pause = POLL_SECONDS
                continue
            try:
                has_message = session.consume(messages % SKIP_EVERY != 0)["out"] is not None
                messages += has_message
                pause = 0 if has_message else self.queue.retry_seconds
            except (OSError, resp.Refusal) as error:
                pause = UNKNOWN_SECONDS if isinstance(error, OSError) else self.queue.retry_seconds
            if pause and self.queue.is_ordered:
                session.close()
                session.node = servers[(servers.index(session.node) + 1) % len(servers)]
