"""A run against a target, with the same clients for every system. They use only GET and SET.

Each client stays with one node. It reads and overwrites shared registers, and inserts keys that are never overwritten.
An inserted key that is missing at the end is a lost write."""
import collections
import contextlib
import math
import os
import random
import threading
import time
from typing import Any

from lib.harness import history, resp
from lib.harness.patience import ANSWER_SECONDS, Patience, Stuck
from stress import checks
from stress.run import OPERATIONS_A_KEY, Run
from stress.target import Store
from stress.target_cluster import TargetCluster

FAULTS = ("kill", "crashes", "pause", "stutter", "partition", "flap", "stall", "delay", "loss", "duplicate", "reorder",
          "reset", "vanish")
TIMEOUT_SECONDS = 1
RETRY_SECONDS = 0.05
INSERTED = "insert"  # the prefix of keys
Operation = dict[str, Any]


def acknowledged(operations: list[Operation], kind: str) -> list[Operation]:
    return [operation for operation in operations if operation["op"] == kind and operation["st"] == resp.DONE]


def lost_writes(operations: list[Operation]) -> tuple[list[Operation], int]:
    """The acknowledged inserts that the final read did not find, and the number that it looked for."""
    final = {read["k"]: read["out"] for read in acknowledged(operations, "get") if read["k"].startswith(INSERTED)}
    inserts = [write for write in acknowledged(operations, "set") if write["k"] in final]
    return [write for write in inserts if final[write["k"]] != write["v"]], len(inserts)


def stale_reads(operations: list[Operation]) -> tuple[list[Operation], int]:
    """The register reads whose value had certainly been overwritten before they began, and the number of all."""
    writes = collections.defaultdict(list)
    for write in acknowledged(operations, "set"):
        writes[write["k"]].append(write)
    reads = [read for read in acknowledged(operations, "get") if not read["k"].startswith(INSERTED)]

    def is_stale(read: Operation) -> bool:
        written = -math.inf if read["out"] is None else next(
            (write["t1"] for write in writes[read["k"]] if write["v"] == read["out"]), math.inf)
        return any(written < write["t0"] and write["t1"] < read["t0"] for write in writes[read["k"]])

    return list(filter(is_stale, reads)), len(reads)


class Clients:
    def __init__(self, options: Any, cluster: TargetCluster, directory: str) -> None:
        os.makedirs(directory)
        self.options, self.cluster, self.directory = options, cluster, directory
        self.began = time.monotonic()
        self.over = threading.Event()
        self.counts = [dict.fromkeys((resp.DONE, resp.UNKNOWN, resp.REFUSED), 0) for _ in range(options.clients)]
        self.finished: list[int] = []
        self.threads = [threading.Thread(target=self.work, args=(number,), daemon=True)
                        for number in range(options.clients)]
        for thread in self.threads:
            thread.start()

    def total(self) -> tuple[int, ...]:
        return tuple(map(sum, zip(*(counts.values() for counts in self.counts))))

    def tell(self, servers: object) -> None:
        """The members of a target never change."""

    def stop(self) -> bool:
        """Returns whether every client has written its history."""
        self.over.set()
        for thread in self.threads:
            thread.join()
        return len(self.finished) == len(self.threads)

    def choose(self, dice: random.Random, unique: str) -> tuple[str, ...]:
        key_seconds = OPERATIONS_A_KEY * self.options.keys / self.options.rate
        register = f"key{dice.randrange(self.options.keys)}.{int((time.monotonic() - self.began) / key_seconds)}"
        return dice.choice((("get", register), ("get", register), ("set", register, unique),
                            ("set", INSERTED + unique, unique)))

    def work(self, number: int) -> None:
        target, node = self.cluster.target, self.cluster.servers[number % len(self.cluster.servers)]
        dice = random.Random(f"{self.options.seed} {number}")
        store: Store | None = None
        serial, client = 0, number + 1
        with contextlib.closing(history.Recorder(os.path.join(self.directory, f"{client}.history"))) as recorder:
            while not self.over.wait(dice.uniform(0, 2 * self.options.clients / self.options.rate)):
                try:
                    store = store or target.connect(node, TIMEOUT_SECONDS)
                except (OSError, resp.Refusal):
                    time.sleep(RETRY_SECONDS)
                    continue
                serial += 1
                status = self.execute(store, self.choose(dice, f"{number + 1}.{serial}"), recorder, client)
                self.counts[number][status] += 1
                if status != resp.DONE:
                    client += len(self.threads) if status == resp.UNKNOWN else 0  # the old one may still be active
                    store.close()
                    store = None
                    time.sleep(RETRY_SECONDS)
        if store:
            store.close()
        self.finished.append(number)

    def execute(self, store: Store, operation: tuple[str, ...], recorder: Any, client: int) -> str:
        t0, value = history.now_ns(), None
        status: str = resp.DONE
        try:
            if operation[0] == "get":
                value = store.get(operation[1])
            else:
                store.set(*operation[1:])
        except resp.Refusal as refusal:
            status = resp.REFUSED if refusal.args[0].startswith(self.cluster.target.rejections) else resp.UNKNOWN
        except OSError:
            status = resp.UNKNOWN
        recorder.add(client, operation, t0, status, value)
        return status


class TargetRun(Run):
    def make_cluster(self) -> TargetCluster:
        return TargetCluster(self.directory, self.options.build, self.options.servers, self.options.system)

    def start_cluster(self) -> None:
        self.cluster.found()
        self.cluster.wait_for_leader(60)

    def start_clients(self) -> None:
        self.clients = Clients(self.options, self.cluster, os.path.join(self.directory, "clients"))

    def rest(self) -> None:
        """Every system meets every fault in a healthy state, however long its recovery takes."""
        self.cluster.wait_for_leader()
        self.observe(min(self.options.interval / 2, 2))

    def wait_until_healthy(self) -> None:
        self.cluster.wait_for_leader()

    def read_all(self, keys: set[str], path: str) -> None:
        with contextlib.closing(history.Recorder(path)) as recorder:
            left, patience = sorted(keys), Patience(60)
            while left:
                try:
                    node = self.cluster.leader() or self.dice.choice(self.cluster.servers)
                    with contextlib.closing(self.cluster.target.connect_for_audit(node, ANSWER_SECONDS)) as store:
                        while left:
                            t0 = history.now_ns()
                            recorder.add(history.CLIENTS_END, ("get", left[-1]), t0, resp.DONE, store.get(left[-1]))
                            left.pop()
                except (OSError, resp.Refusal) as error:
                    if not patience.is_left():
                        raise Stuck(f"after healing, {len(left)} keys cannot be read: {error}") from None

    def judge(self) -> None:
        self.cluster.look_for_ends()
        self.cluster.stop()
        super().judge()

    def check_servers(self) -> None:
        self.check([self.progress])

    def check_history(self) -> list[Any]:
        (lost, inserts), (stale, reads) = lost_writes(self.operations), stale_reads(self.operations)
        self.measures = {"lost": len(lost), "inserts": inserts, "stale": len(stale), "reads": reads}
        return [checks.linearizable(self.options.build, self.history),
                checks.decided("no acknowledged write is lost",
                               [f"{len(lost)} of {inserts} inserted keys, such as {write['k']}" for write in lost[:1]],
                               inserts, f"{inserts} inserted keys"),
                checks.decided("no read is stale",
                               [f"{len(stale)} of {reads} reads, such as one of {read['k']}" for read in stale[:1]],
                               reads, f"{reads} reads")]

    def complaints(self) -> list[Any]:
        return []

    def why(self) -> str:
        return ""

    def what_was_done(self) -> None:
        """Scenarios are for mailraft only."""

    def system(self) -> dict[str, object]:
        target = self.cluster.target
        return {"title": target.title, "version": target.version(), "settings": target.settings(), **self.measures}
