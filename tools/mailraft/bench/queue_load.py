"""The clients of fault comparisons: busy BRPOP workers and writers, which move to the next server if theirs fails."""
import contextlib
import itertools
import random
import threading
import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from mailraft.harness import resp

WORKERS = 21
JOB_SECONDS = (0.05, 0.15)
JOBS = 50000  # more than the workers can take in four minutes
RETRY_SECONDS = 0.01
SOCKET_SECONDS = 60


class QueueLoad:
    """The clients run inside a `with` block. A client never repeats a command whose outcome is unknown."""

    def __init__(self, addresses: Sequence[str]) -> None:
        self.addresses = addresses
        self.received: list[bytes] = []
        self.acknowledged: list[tuple[int, float, float]] = []  # a write's number, send time and reply time
        self.errors: list[str] = []
        self.numbers = itertools.count()
        self.stopping = threading.Event()
        steps = [*(partial(self.work, random.Random(seed)) for seed in range(WORKERS)), *[self.write] * len(addresses)]
        self.threads = [threading.Thread(target=self.run, args=client, daemon=True) for client in enumerate(steps)]

    def __enter__(self) -> "QueueLoad":
        with resp.Connection(self.addresses[0], SOCKET_SECONDS) as connection:
            connection.ask("LPUSH", "jobs", *range(JOBS))
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def run(self, first: int, step: Callable[[Any], None]) -> None:
        for turn in itertools.count(first):
            address = self.addresses[turn % len(self.addresses)]
            with contextlib.suppress(OSError), resp.Connection(address, SOCKET_SECONDS) as connection:
                while not self.stopping.is_set():
                    try:
                        step(connection)
                    except resp.Refusal as error:
                        self.errors.append(str(error))
                        self.stopping.wait(RETRY_SECONDS)
            if self.stopping.wait(RETRY_SECONDS):
                return

    def work(self, chance: random.Random, connection: Any) -> None:
        if popped := connection.ask("BRPOP", "jobs", 2):
            self.received.append(popped[1])
        self.stopping.wait(chance.uniform(*JOB_SECONDS))

    def write(self, connection: Any) -> None:
        number, sent = next(self.numbers), time.monotonic()
        connection.ask("SADD", "written", number)
        self.acknowledged.append((number, sent, time.monotonic()))

    def has_written_since(self, moment: float) -> bool:
        return any(sent > moment for _, sent, _ in self.acknowledged[-len(self.addresses):])

    def longest_pause(self, since: float) -> float:
        """The longest time, in seconds, for which no server acknowledged a write."""
        times = sorted([since, *(confirmed for _, _, confirmed in self.acknowledged if confirmed > since)])
        return max(later - earlier for earlier, later in itertools.pairwise(times))

    def losses(self, connection: Any) -> dict[str, int]:
        """Call after the clients have stopped."""
        connection.ask("SET", "barrier", 1)  # pops that timed out may still be in the log
        written = set(map(int, connection.ask("SMEMBERS", "written")))
        jobs = self.received + connection.ask("LRANGE", "jobs", 0, -1)
        return {"jobs_lost": JOBS - len(set(jobs)), "jobs_repeated": len(jobs) - len(set(jobs)),
                "writes_lost": sum(number not in written for number, _, _ in self.acknowledged)}
