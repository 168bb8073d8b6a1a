"""Measures which servers serve. Each gets writes at a steady rate, and none waits for an earlier one: a run's clients
do wait, so they would overstate an outage by their timeout."""
import collections
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

from mailraft.harness import resp

SERVED_SECONDS = 1  # a server serves if it acknowledged a write that was sent this recently
IN_FLIGHT_MAX = 40  # for each server


class Ack(NamedTuple):
    server: int
    sent: float
    received: float


class Probes:
    def __init__(self, cluster: Any, nodes: dict[int, Any], value: str) -> None:
        self.cluster, self.nodes, self.value = cluster, nodes, value
        self.acks: list[Ack] = []
        self.failures: collections.Counter[int] = collections.Counter()  # by server
        self.over = threading.Event()
        self.thread = threading.Thread(target=self.work, daemon=True)
        self.thread.start()

    def work(self) -> None:
        # With an adapter each write in flight is a process, and too many would starve the servers.
        in_flight = min(IN_FLIGHT_MAX, round(2 * self.cluster.call_seconds / self.cluster.retry_seconds))
        pools = {server: ThreadPoolExecutor(in_flight) for server in self.nodes}
        while not self.over.wait(self.cluster.retry_seconds):
            for server, pool in pools.items():
                pool.submit(self.write, server)
        for pool in pools.values():
            pool.shutdown(wait=False, cancel_futures=True)

    def write(self, server: int) -> None:
        sent = time.monotonic()
        try:
            self.cluster.write(self.nodes[server], self.value, self.cluster.call_seconds)
            self.acks.append(Ack(server, sent, time.monotonic()))
        except (OSError, resp.Refusal):
            self.failures[server] += 1

    def close(self) -> None:
        self.over.set()
        self.thread.join()

    def first_acks(self, since: float) -> dict[int, float]:
        """When each server first acknowledged a write that was sent after `since`."""
        return {ack.server: ack.received for ack in self.acks[::-1] if ack.sent >= since}

    def longest_gap(self, began: float, ended: float) -> float:
        times = sorted([began, ended, *(ack.received for ack in self.acks[:] if began < ack.received < ended)])
        return max(later - earlier for earlier, later in zip(times, times[1:]))
