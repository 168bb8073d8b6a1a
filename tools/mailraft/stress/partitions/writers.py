"""Writes that arrive at every server at a steady rate, each on a new connection, so none waits for an earlier one."""
import contextlib
import itertools
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

from mailraft.harness import resp
from mailraft.stress.target import Target

EVERY_SECONDS = 0.05
TIMEOUT_SECONDS = 1
VALUE = "v" * 2000  # larger than a packet


class Ack(NamedTuple):
    server: int
    key: str
    sent: float
    received: float


class Writers:
    def __init__(self, target: Target, nodes: dict[int, Any]) -> None:
        self.target, self.nodes = target, nodes
        self.acks: list[Ack] = []
        self.over = threading.Event()
        self.thread = threading.Thread(target=self.work, daemon=True)
        self.thread.start()

    def work(self) -> None:
        serials = itertools.count()
        with ThreadPoolExecutor(2 * len(self.nodes) * round(TIMEOUT_SECONDS / EVERY_SECONDS)) as pool:
            while not self.over.wait(EVERY_SECONDS):
                for server in self.nodes:
                    pool.submit(self.write, server, f"key{next(serials)}")

    def write(self, server: int, key: str) -> None:
        sent = time.monotonic()
        with contextlib.suppress(OSError, resp.Refusal):
            with contextlib.closing(self.target.connect(self.nodes[server], TIMEOUT_SECONDS)) as store:
                store.set(key, VALUE)
            self.acks.append(Ack(server, key, sent, time.monotonic()))

    def close(self) -> None:
        self.over.set()
        self.thread.join()

    def first_acks(self, since: float) -> dict[int, float]:
        """When each server first acknowledged a write that was sent after `since`."""
        return {ack.server: ack.received for ack in self.acks[::-1] if ack.sent >= since}

    def longest_gap(self, began: float, ended: float) -> float:
        times = sorted([began, ended, *(ack.received for ack in self.acks[:] if began < ack.received < ended)])
        return max(later - earlier for earlier, later in zip(times, times[1:]))
