"""One pattern on a new cluster. It runs in a process of its own, because it may enter a network namespace."""
import contextlib
import math
import os
import re
import select
import subprocess
import time
from pathlib import Path
from typing import Any, NamedTuple

from mailraft.harness import resp
from mailraft.harness.patience import ANSWER_SECONDS, NotSetUp, Patience, Stuck
from mailraft.stress import network, servers, systems
from mailraft.stress.partitions.patterns import Pattern
from mailraft.stress.partitions.writers import VALUE, Writers
from mailraft.stress.run import Guard
from mailraft.stress.target import Target, overridden
from mailraft.stress.target_cluster import TargetCluster

SERVED_SECONDS = 1  # a server served if it acknowledged a write in this last part of the partition
TIMEOUTS_MAX = 10  # election timeouts without a write, where service is guaranteed
PATIENCE_SECONDS = 20
Result = dict[str, Any]  # tools/page/README.md lists the fields


class Setup(NamedTuple):
    target: Target
    network: str
    design: str
    seconds: float  # of the partition


class Trial:
    """Measures any system."""

    def __init__(self, pattern: Pattern, setup: Setup, directory: str) -> None:
        self.pattern, self.setup, self.target = pattern, setup, setup.target
        self.cluster = self.make_cluster(directory)
        self.nodes: dict[int, Any] = {}  # by their numbers in the pattern
        self.result: Result = {}

    def make_cluster(self, directory: str) -> Any:
        return TargetCluster(directory, self.target.build, self.pattern.servers, self.target)

    def start(self) -> None:
        try:
            self.cluster.found()
            self.cluster.wait_for_leader(60)
            for node in self.cluster.servers:
                self.target.write(node, ANSWER_SECONDS)
            leader = self.cluster.wait_for_leader(60)
        except Stuck as problem:
            raise NotSetUp(f"before the partition: {problem}") from None
        self.nodes = dict(enumerate(sorted(self.cluster.servers, key=lambda node: node is not leader), 1))

    def cut(self, pairs: list[list[int]]) -> None:
        rule = network.Rule(mtu=self.pattern.mtu) if self.pattern.mtu else network.CUT
        self.cluster.network.set({(self.nodes[a].number, self.nodes[b].number): rule for a, b in pairs})

    def leader(self) -> int:
        """0 if there is none. Without terms, a new leader counts before the old one."""
        claims = [(-1, 0)]
        for number, node in self.nodes.items():
            with contextlib.suppress(OSError, resp.Refusal):
                if (term := self.target.leads(node)) is not None:
                    claims.append((term, number))
        return max(claims)[1]

    def served(self, writers: Writers) -> set[int]:
        return set(writers.first_acks(time.monotonic() - SERVED_SECONDS))

    def partition(self, writers: Writers) -> None:
        if self.leader() != 1:
            raise NotSetUp("the leader changed before the partition")
        if self.pattern.lagging:
            self.cut([[1, server] for server in self.pattern.lagging])
            self.target.write(self.nodes[1], ANSWER_SECONDS)
        self.cut(self.pattern.cut)
        began = time.monotonic()
        time.sleep(self.setup.seconds)
        self.result.update(outage_ms=math.ceil(1000 * writers.longest_gap(began, time.monotonic())),
                           served=sorted(self.served(writers)), leader=self.leader())

    def heal(self, writers: Writers) -> None:
        self.cluster.network.heal()
        healed, patience = time.monotonic(), Patience(PATIENCE_SECONDS)
        while len(first := writers.first_acks(healed)) < len(self.nodes) and patience.is_left():
            pass
        has_rejoined = len(first) == len(self.nodes)
        self.result["rejoin_ms"] = math.ceil(1000 * (max(first.values()) - healed)) if has_rejoined else None

    def audit(self, keys: list[str]) -> None:
        patience = Patience(PATIENCE_SECONDS)
        while "lost" not in self.result:
            leader = self.cluster.wait_for_leader(180)
            try:
                with contextlib.closing(self.target.connect_for_audit(leader, ANSWER_SECONDS)) as store:
                    self.result["lost"] = sum(store.get(key) != VALUE.encode() for key in keys)
            except (OSError, resp.Refusal) as error:
                if not patience.is_left():
                    raise Stuck(f"after healing, keys cannot be read: {error}") from None
        if self.result["lost"] and not self.target.is_control:
            raise Stuck(f"{self.result['lost']} of {len(keys)} acknowledged writes were lost")
        if not keys:
            raise NotSetUp("no write was acknowledged")

    def run(self) -> None:
        self.start()
        with contextlib.closing(Writers(self.target, self.nodes)) as writers:
            self.partition(writers)
            self.heal(writers)
        self.audit([ack.key for ack in writers.acks])

    def logs(self) -> str:
        roles = {node: f" ({number} in the graph)" for number, node in self.nodes.items()}
        return "".join(f"==== server {node.number}{roles.get(node, '')}\n{node.log_text()}\n"
                       for node in self.cluster.servers)


class JudgedTrial(Trial):
    """Also holds mailraft to its guarantees of availability."""

    def make_cluster(self, directory: str) -> Any:
        given = systems.lines(overridden({"shed-clients": "yes"}, self.target.given)).splitlines()
        self.sheds = "shed-clients yes" in given
        return servers.Cluster(os.path.join(directory, "cluster"), self.target.build, self.pattern.servers,
                               self.setup.design, given, self.setup.network)

    def start(self) -> None:
        """Server 1 is made the leader, so that the logs and the diagnosis use the pattern's numbers."""
        super().start()
        patience = Patience(PATIENCE_SECONDS)
        while self.cluster.wait_for_leader(60).number != 1 and patience.is_left():
            self.raftctl("transfer", "1")
        self.nodes = dict(enumerate(self.cluster.servers, 1))
        self.timeout_ms = int(resp.info(self.nodes[1].address, ANSWER_SECONDS)["raft_election_timeout_ms"])
        self.subscribers = {number: resp.Connection(node.address, ANSWER_SECONDS)
                            for number, node in self.nodes.items()}
        for subscriber in self.subscribers.values():
            subscriber.ask("SUBSCRIBE", "silent")

    def raftctl(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([self.cluster.raftctl, *words, *(f"-s{node.address}" for node in self.cluster.servers)],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def is_ready(self, server: int) -> bool:
        with resp.Connection(self.nodes[server].address, ANSWER_SECONDS) as connection:
            return bool(re.search(rb"^ready:1", connection.ask("RAFT.HEALTH"), re.M))

    def has_shed(self, server: int) -> bool:
        return bool(select.select([self.subscribers[server].socket], [], [], 0)[0])

    def problems(self, writers: Writers) -> list[str]:
        leader, served = self.leader(), self.served(writers)
        found = ["a majority is connected, but has no leader"] if self.pattern.must_serve and not leader else []
        for server in self.nodes:
            if server in served:
                found += [] if self.is_ready(server) else [f"server {server} serves, but is not ready"]
            elif leader and server in self.pattern.neighbours(leader):
                found.append(f"server {server} has a two-way link to the leader, but does not serve")
            elif self.is_ready(server):
                found.append(f"server {server} is ready, but does not serve")
            elif self.sheds and not self.has_shed(server):
                found.append(f"server {server} does not serve, but keeps its clients")
        why = self.raftctl("why")
        self.result["why"] = why.stdout
        if why.returncode == 0 and len(served) < len(self.nodes):
            found.append("raftctl why finds no problem, although a server does not serve")
        return found

    def partition(self, writers: Writers) -> None:
        """The partition lasts longer while a check fails, so a slow host cannot fail it."""
        super().partition(writers)
        patience = Patience(PATIENCE_SECONDS)
        while (problems := self.problems(writers)) and patience.is_left():
            time.sleep(0.2)
        if problems:
            self.result["failure"] = "; ".join(problems)
        elif self.pattern.must_serve and self.result["outage_ms"] > TIMEOUTS_MAX * self.timeout_ms:
            is_busy = os.getloadavg()[0] > (os.cpu_count() or 1)
            self.result["unclear" if is_busy else "failure"] = (
                f"the outage exceeded {TIMEOUTS_MAX} election timeouts" + (", on a busy host" if is_busy else ""))

    def heal(self, writers: Writers) -> None:
        super().heal(writers)
        if self.result["rejoin_ms"] is None:
            raise Stuck(f"a server does not serve {PATIENCE_SECONDS} s after the healing")


def run(pattern: Pattern, setup: Setup, logs: Path) -> Result:
    with Guard() as directory:
        trial = (JudgedTrial if isinstance(setup.target, systems.Mailraft) else Trial)(pattern, setup, directory)
        try:
            trial.run()
        except (NotSetUp, OSError, resp.Refusal) as problem:
            trial.result["unclear"] = str(problem)
        except Stuck as problem:
            trial.result["unclear" if setup.target.is_control else "failure"] = str(problem)
        trial.cluster.look_for_ends()
        if trial.cluster.ended:
            trial.result["failure" if trial.nodes else "unclear"] = "; ".join(trial.cluster.ended)
        logs.write_text(trial.logs(), "utf-8")
        return trial.result
