"""Clients that run transactions of reads and appends on a few lists.

They start together in turns, because transactions that take a millisecond would rarely overlap by chance."""
import argparse
import collections
import contextlib
import itertools
import random
import re
import threading
import time
from typing import Any

from mailraft.harness import history, resp
from mailraft.stress import target_run
from mailraft.stress.counterexample import Operation
from mailraft.stress.target_cluster import TargetCluster

KEYS = 4  # in use at a time
APPENDS_A_KEY = 32
STEPS_MAX = 4
TRANSACTIONS_A_TURN = 2  # of each client; the second begins just after others have committed
IDLE_SECONDS = 0.5  # a client that has had no commit for this long pauses as long: its server may be a standby
Step = tuple[str, str, str | None]  # ("read", key, None) or ("append", key, value)
Transaction = list[Operation]


class Generator:
    """Thread: any."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.names = (f"list{number}" for number in itertools.count(1))
        self.keys = list(itertools.islice(self.names, KEYS))
        self.issued: collections.Counter[str] = collections.Counter()
        self.refused: collections.Counter[str] = collections.Counter()

    def step(self, dice: random.Random) -> Step:
        slot = dice.randrange(KEYS)
        key = self.keys[slot]
        if dice.randrange(5) < 3:
            return "read", key, None
        self.issued[key] += 1
        if self.issued[key] - self.refused[key] >= APPENDS_A_KEY:
            self.keys[slot] = next(self.names)
        return "append", key, f"{self.issued[key]},"

    def steps(self, dice: random.Random) -> list[Step]:
        with self.lock:
            return [self.step(dice) for _ in range(dice.randint(1, STEPS_MAX))]

    def note_refusal(self, steps: list[Step]) -> None:
        """Otherwise, servers that refuse everything would use the keys up."""
        with self.lock:
            self.refused.update(key for kind, key, _ in steps if kind == "append")


def as_list(text: str | None) -> str | None:
    """In raftcheck's form, in which a space ends each element. A damaged element stays one that was never written."""
    if not text:
        return None
    return re.sub(r"[^!-~]", "?", text if text.endswith(",") else text + "?,").replace(",", " ")


def execute(store: Any, steps: list[Step], client: int) -> Transaction:
    t0, reads = history.now_ns(), []
    status: str = resp.DONE
    try:
        reads = store.transact(steps)
    except resp.Refusal:
        status = resp.REFUSED
    except OSError:
        status = resp.UNKNOWN
    shared = {"c": client, "via": store.address, "t0": t0, "t1": history.now_ns(), "st": status}
    return [{"op": "append", "k": key, "v": as_list(value), **shared} if value else
            {"op": "get", "k": key, **({"out": as_list(reads.pop(0))} if reads else {}), **shared}
            for _, key, value in steps]


class Clients(target_run.Clients):
    """If the target is linearizable, the clients of single keys run too, and get half of the rate."""

    def __init__(self, options: argparse.Namespace, cluster: TargetCluster, directory: str) -> None:
        self.generator = Generator()
        self.transactions: list[Transaction] = []
        rate = options.rate / (1 + cluster.target.is_linearizable)
        super().__init__(argparse.Namespace(**{**vars(options), "rate": rate}), cluster, directory)

    def count_register_clients(self) -> int:
        return super().count_threads() if self.cluster.target.is_linearizable else 0

    def count_threads(self) -> int:
        return self.count_register_clients() + int(self.options.clients)

    def work(self, number: int) -> None:
        if number < self.count_register_clients():
            super().work(number)
            return
        target, node = self.cluster.target, self.cluster.servers[number % len(self.cluster.servers)]
        dice = random.Random(f"{self.options.seed} {number}")
        turn_seconds = TRANSACTIONS_A_TURN * self.options.clients / self.options.rate
        committed_at = time.monotonic()
        while not self.over.wait(turn_seconds - (time.monotonic() - self.began) % turn_seconds):
            commits = self.counts[number][resp.DONE]
            with contextlib.suppress(OSError, resp.Refusal):
                self.take_turn(number, target.connect(node, target.call_seconds), dice)
            if self.counts[number][resp.DONE] > commits:
                committed_at = time.monotonic()
            elif time.monotonic() > committed_at + IDLE_SECONDS:
                self.over.wait(IDLE_SECONDS)
        self.finished.append(number)

    def take_turn(self, number: int, store: Any, dice: random.Random) -> None:
        with contextlib.closing(store):
            for _ in range(TRANSACTIONS_A_TURN):
                steps = self.generator.steps(dice)
                transaction = execute(store, steps, number + 1)
                self.transactions.append(transaction)
                status = transaction[0]["st"]
                self.counts[number][status] += 1
                if status == resp.UNKNOWN:
                    return
                if status == resp.REFUSED:
                    self.generator.note_refusal(steps)
                elif any(value for _, _, value in steps):
                    self.writes.append(transaction[0]["t0"])
