"""A run against a target, with the same clients for every system. They use GET and SET, and an adapter's cas.

Each client stays with one node. It reads and overwrites shared registers, and inserts keys that are never overwritten.
An inserted key that no server returns at the end is a lost write. Each node also has a client that only reads: on a
node that is cut off, the others soon wait for a write."""
import collections
import contextlib
import math
import operator
import os
import random
import threading
import time
from typing import Any

from mailraft.harness import history, resp
from mailraft.harness.patience import ANSWER_SECONDS, Patience, Stuck
from mailraft.stress import checks, contention, evidence, failover, power
from mailraft.stress.adapters.processes import tail
from mailraft.stress.counterexample import Finding, finding, steps_of
from mailraft.stress.partitions.fault import PatternPartition
from mailraft.stress.run import OPERATIONS_A_KEY, Fault, Run
from mailraft.stress.target import Store
from mailraft.stress.target_cluster import TargetCluster

FAULTS = ("kill", "crashes", "pause", "stutter", "partition", "flap", "stall", "delay", "loss", "duplicate", "reorder",
          "reset", "vanish", "power")
OUTAGES = ("kill", "pause", "partition", "stall", "vanish", "power")  # the faults that make a host useless throughout
REPLICA_SECONDS = 10
INSERTED = "insert"  # the prefix of keys
Operation = dict[str, Any]
Example = list[Operation]  # the offending operation, then those that prove it


def acknowledged(operations: list[Operation], kind: str) -> list[Operation]:
    return [operation for operation in operations if operation["op"] == kind and operation["st"] == resp.DONE]


def missing_writes(operations: list[Operation]) -> tuple[list[Example], list[Example], int]:
    """The acknowledged inserts that no final read found, and those that only some found, each with the reads that
    missed it. Also returns the number of inserts that were looked for."""
    final = collections.defaultdict(list)
    for read in acknowledged(operations, "get"):
        if read["k"].startswith(INSERTED):
            final[read["k"]].append(read)
    inserts = sorted((write for write in acknowledged(operations, "set") if write["k"] in final),
                     key=operator.itemgetter("t0"))
    lost: list[Example] = []
    partial: list[Example] = []
    for write in inserts:
        misses = [read for read in final[write["k"]] if read["out"] != write["v"]]
        if misses:
            (lost if len(misses) == len(final[write["k"]]) else partial).append([write, *misses])
    return lost, partial, len(inserts)


def stale_reads(operations: list[Operation]) -> tuple[list[Example], int]:
    """The register reads whose value had certainly been overwritten before they began, each with the write that
    replaced the value and the one that wrote it. Also returns the number of all register reads."""
    writes = collections.defaultdict(list)
    for write in acknowledged(operations, "set") + [cas for cas in acknowledged(operations, "cas") if cas["ok"]]:
        writes[write["k"]].append(write)
    reads = sorted((read for read in acknowledged(operations, "get") if not read["k"].startswith(INSERTED)),
                   key=operator.itemgetter("t0"))
    stale = []
    for read in reads:
        source = [write for write in writes[read["k"]] if write["v"] == read["out"]][:1]
        written = source[0]["t1"] if source else -math.inf if read["out"] is None else math.inf
        newer = [write for write in writes[read["k"]] if written < write["t0"] and write["t1"] < read["t0"]]
        if newer:
            stale.append([read, newer[0], *source])
    return stale, len(reads)


def count_reads_after_writes(operations: list[Operation]) -> int:
    """The register reads that began after a write to their key was acknowledged. No others can be stale."""
    written: dict[str, float] = collections.defaultdict(lambda: math.inf)
    for write in acknowledged(operations, "set"):
        written[write["k"]] = min(written[write["k"]], write["t1"])
    return sum(written[read["k"]] < read["t0"] for read in acknowledged(operations, "get")
               if not read["k"].startswith(INSERTED))


def first_of(examples: list[Example], sentence: str) -> list[str]:
    return [finding(f"{len(examples)} of {sentence} {example[0]['k']}", *example) for example in examples[:1]]


class Clients:
    def __init__(self, options: Any, cluster: TargetCluster, directory: str) -> None:
        os.makedirs(directory)
        self.options, self.cluster, self.directory = options, cluster, directory
        self.began = time.monotonic()
        self.over = threading.Event()
        self.first_contender = options.clients + len(cluster.servers)  # the last ones before it only read
        self.contenders = contention.CONTENDERS_A_NODE * len(cluster.servers) * cluster.target.has_cas
        self.rate = options.rate * (1 - contention.SHARE * cluster.target.has_cas)  # of the other clients
        numbers = range(self.count_threads())
        self.counts = [dict.fromkeys((resp.DONE, resp.UNKNOWN, resp.REFUSED), 0) for _ in numbers]
        self.finished: list[int] = []
        self.writes = collections.deque([0] * options.clients, options.clients)  # t0 of the latest successes
        self.threads = [threading.Thread(target=self.work, args=(number,), daemon=True) for number in numbers]
        for thread in self.threads:
            thread.start()

    def count_threads(self) -> int:
        return int(self.first_contender + self.contenders)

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

    def choose(self, dice: random.Random, unique: str, only_reads: bool) -> tuple[str, ...]:
        key_seconds = OPERATIONS_A_KEY * self.options.keys / self.options.rate
        register = f"key{dice.randrange(self.options.keys)}.{int((time.monotonic() - self.began) / key_seconds)}"
        if only_reads:
            return "get", register
        return dice.choice((("get", register), ("get", register), ("set", register, unique),
                            ("set", INSERTED + unique, unique)))

    def work(self, number: int) -> None:
        target, node = self.cluster.target, self.cluster.servers[number % len(self.cluster.servers)]
        dice = random.Random(f"{self.options.seed} {number}")
        store: Store | None = None
        serial, client = 0, number + 1
        contender = None if number < self.first_contender else contention.Contender(
            self.began, self.contenders / (contention.SHARE * self.options.rate))
        pause = contender.pause if contender else lambda: dice.uniform(0, 2 * self.first_contender / self.rate)
        with contextlib.closing(history.Recorder(os.path.join(self.directory, f"{client}.history"))) as recorder:
            while not self.over.wait(pause()):
                try:
                    store = store or target.connect(node, target.call_seconds)
                except (OSError, resp.Refusal):
                    time.sleep(target.retry_seconds)
                    continue
                serial += 1
                unique = f"{number + 1}.{serial}"
                operation = (("set", INSERTED + unique, unique) if self.cluster.only_inserts.is_set() else
                             contender.choose(unique) if contender else
                             self.choose(dice, unique, number >= self.options.clients))
                status, reply = self.execute(store, operation, recorder, client)
                self.counts[number][status] += 1
                if status != resp.DONE:
                    client += len(self.threads) if status == resp.UNKNOWN else 0  # the old one may still be active
                    store.close()
                    store = None
                    time.sleep(target.retry_seconds)
                elif contender:
                    contender.learn(operation, reply)
        if store:
            store.close()
        self.finished.append(number)

    def execute(self, store: Store, operation: tuple[str, ...], recorder: Any, client: int) -> tuple[str, object]:
        """Returns the status and the reply."""
        t0, value = history.now_ns(), None
        recorder.via = store.address
        status: str = resp.DONE
        try:
            value = getattr(store, operation[0])(*operation[1:])
        except resp.Refusal as refusal:
            status = resp.REFUSED if refusal.args[0].startswith(self.cluster.target.rejections) else resp.UNKNOWN
        except OSError:
            status = resp.UNKNOWN
        recorder.add(client, operation, t0, status, value)
        if status == resp.DONE and operation[0] == "set":
            self.writes.append(t0)
        return status, value


class TargetRun(Run):
    clients: Any  # None until the cluster has started

    def make_cluster(self) -> TargetCluster:
        return TargetCluster(self.directory, self.options.build, self.options.servers, self.options.system,
                             self.cuts_power())

    def cuts_power(self) -> bool:
        return any(name.partition(":")[0] == power.Power.name for name in self.options.nemesis)

    def start_cluster(self) -> None:
        self.cluster.found()

    def start_clients(self) -> None:
        self.clients = Clients(self.options, self.cluster, os.path.join(self.directory, "clients"))

    def play(self, chosen: dict[str, str]) -> None:
        """A fault tests nothing while the clients still wait for their timeouts from the last one."""
        since = max((fault.ended_ns for fault in self.faults), default=0)
        patience = Patience(self.progress_limit())
        while self.clients.writes[0] <= since and patience.is_left():
            self.show("waiting for the clients' writes")
        is_idle = self.clients.writes[-1] <= since
        super().play(chosen)
        if is_idle:
            self.faults[-1].excuse = f"no client's write was acknowledged in the {self.progress_limit():g} s before it"

    def needs_failover(self, fault: Fault, one: Any) -> bool:
        if len(self.cluster.servers) < 3 or not self.cluster.target.fails_over:
            return False
        if isinstance(one, PatternPartition):
            return one.isolates_leader()
        return fault.name in OUTAGES and fault.target in ("leader", "minority") and len(one.hit) == 1

    def sustain(self, going_on: list[tuple[Fault, Any]]) -> None:
        """A fault of the leader alone must show a failover. Until then, stalled links deliver nothing."""
        fault, one = going_on[0]
        if len(going_on) > 1 or not self.needs_failover(fault, one):
            super().sustain(going_on)
            return
        leader = {one.nodes[1].number} if isinstance(one, PatternPartition) else one.hit
        others = [node for node in self.cluster.servers if node.number not in leader]
        limit = self.options.interval if self.options.has_interval else failover.LIMIT_SECONDS
        excuse, one.excuse = one.excuse, failover.advice(self.options.has_interval)
        with contextlib.closing(failover.Watch(self.cluster.target, others)) as watch:
            while not watch.proof and time.monotonic() < watch.began + limit:
                self.pass_time(0.1, fault.words)
        if watch.proof:
            fault.failover, one.excuse = watch.proof, excuse
        self.pass_time(watch.began + self.options.interval - time.monotonic(), fault.words, [one.go_on])

    def rest(self) -> None:
        """Every system meets every fault in a healthy state, however long its recovery takes."""
        self.cluster.wait_for_leader()
        self.observe(min(self.options.interval / 2, 2))

    def wait_until_healthy(self) -> None:
        self.cluster.wait_for_leader()

    def read_all(self, keys: set[str], path: str) -> None:
        """Reads every key through the leader, then asks the other nodes for the inserts that it lacks."""
        with contextlib.closing(history.Recorder(path)) as recorder:
            left, patience = sorted(keys), Patience(60)
            missing: list[str] = []
            while left:
                node = self.cluster.leader() or self.dice.choice(self.cluster.servers)
                try:
                    self.read_each(self.cluster.target.connect_for_audit(node, ANSWER_SECONDS), left, recorder, missing)
                except (OSError, resp.Refusal) as error:
                    if not patience.is_left() or self.cluster.target.mistake():
                        raise Stuck(f"after healing, {len(left)} keys cannot be read: {error}") from None
            for other in [other for other in self.cluster.servers if missing and other is not node]:
                self.read_replica(other, list(missing), recorder)

    def read_replica(self, node: Any, left: list[str], recorder: Any) -> None:
        patience = Patience(REPLICA_SECONDS)
        while left:
            try:
                self.read_each(self.cluster.target.connect_to_replica(node, ANSWER_SECONDS), left, recorder, [])
            except resp.Refusal:
                return  # a follower may refuse reads
            except OSError as error:
                if not patience.is_left():
                    self.say(f"the final reads omit server {node.number}: {error!s:.120}")
                    return

    @staticmethod
    def read_each(store: Store, left: list[str], recorder: Any, missing: list[str]) -> None:
        """Removes each key from `left` once it is read, and adds absent inserts to `missing`. Closes the store."""
        with contextlib.closing(store):
            recorder.via = store.address
            while left:
                t0, value = history.now_ns(), store.get(left[-1])
                recorder.add(history.CLIENTS_END, ("get", left[-1]), t0, resp.DONE, value)
                key = left.pop()
                if key.startswith(INSERTED) and value != key.removeprefix(INSERTED).encode():
                    missing.append(key)

    def judge(self) -> None:
        self.cluster.look_for_ends()
        self.cluster.stop()
        super().judge()

    def conclude(self) -> None:
        self.cluster.stop()  # a cluster that did not start is not judged, and still runs
        direct = [] if self.cluster.sidecar else self.operations  # a sidecar chooses the server
        self.doubts = self.cluster.doubts + evidence.contradictions(direct, self.cluster.servers,
                                                                    self.cluster.network.barriers)
        super().conclude()
        if self.doubts:
            self.verdicts.sort(key=lambda verdict: bool(verdict.promise != checks.EFFECTIVE))  # the cause comes first
            self.verdicts = [verdict._replace(state=checks.UNCLEAR, words="not judged, because a fault did not hold")
                             if verdict.state == checks.BROKEN or verdict.promise in checks.SAFETY else verdict
                             for verdict in self.verdicts]
            self.measures = {}

    def effects(self) -> Any:
        if self.doubts:
            return checks.Verdict(checks.EFFECTIVE, checks.UNCLEAR,
                                  Finding("; ".join(self.doubts), steps_of(*self.doubts)))
        return super().effects()

    def check_servers(self) -> None:
        self.check([self.progress])

    def check_history(self) -> list[Any]:
        operations = [operation for operation in self.operations if "tx" not in operation]
        (lost, partial, inserts), (stale, reads) = missing_writes(operations), stale_reads(operations)
        self.measures = {"lost": len(lost), "partial": len(partial), "inserts": inserts, "stale": len(stale),
                         "reads": reads}
        return [checks.linearizable(self.options.build, self.history, self.began_ns),
                checks.decided(checks.NONE_LOST, first_of(lost, f"{inserts} inserted keys, such as"),
                               inserts, f"{inserts} inserted keys"),
                checks.decided(checks.NONE_STALE,
                               first_of(stale, f"{reads} reads, such as one of")
                               + first_of(partial, f"{inserts} inserted keys are missing on some servers, such as"),
                               count_reads_after_writes(operations), f"{reads} reads"),
                *([contention.one_winner(operations)] if self.cluster.target.has_cas else [])]

    def complaints(self) -> list[Any]:
        return []

    def note_outage(self, fault: str) -> None:
        self.outages.append((fault, "No server claimed to lead."))

    def notes(self) -> list[tuple[str, str]]:
        limits = [power.LIMITS] if self.cuts_power() else []
        if all(state == checks.KEPT or promise in (*checks.SAFETY, checks.LOADED)
               for promise, state, _ in self.verdicts):
            return limits
        return limits + [(f"End of the log of {whose}", tail(text) or "(empty)") for whose, text in self.logs()]

    def logs(self) -> list[tuple[str, str]]:
        sidecar = self.cluster.sidecar
        return [*super().logs(), *([("the sidecars", sidecar.log_text())] if sidecar else [])]

    def why(self) -> str:
        return ""

    def what_was_done(self) -> None:
        """Scenarios are for mailraft only."""

    def system(self) -> dict[str, object]:
        target = self.cluster.target
        return {"title": target.title, "version": target.version(), "settings": target.settings(),
                "timeouts": target.timeouts(), **self.measures}
