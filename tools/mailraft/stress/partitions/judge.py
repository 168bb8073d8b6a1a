"""Holds mailraft to its guarantees of service during a pattern: who serves, readiness, shedding and raftctl why."""
import os
import re
import select
import subprocess
import time
from typing import Any, Callable

from mailraft.harness import resp
from mailraft.harness.patience import ANSWER_SECONDS, Patience, Stuck
from mailraft.stress import checks
from mailraft.stress.partitions.patterns import Pattern

PROMISE = "servers serve during a partition as specified"
TIMEOUTS_MAX = 10  # election timeouts without a write, where service is guaranteed
PATIENCE_SECONDS = 20


def verdicts(faults: list[Any]) -> list[checks.Verdict]:
    """One verdict on all judged patterns of a run, or none if it had no such pattern."""
    judged = [fault.service for fault in faults if fault.service and {"why", "failure", "unclear"} & set(fault.service)]
    wrong, doubts = ([service[key] for service in judged if key in service] for key in ("failure", "unclear"))
    if doubts and not wrong:
        return [checks.Verdict(PROMISE, checks.UNCLEAR, "; ".join(doubts))]
    return [checks.verdict(PROMISE, wrong, f"{len(judged)} patterns")] if judged else []


class Judge:
    def __init__(self, cluster: Any, pattern: Pattern) -> None:
        self.cluster, self.pattern = cluster, pattern
        self.subscribers: dict[int, resp.Connection] = {}
        self.why = ""

    def raftctl(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([self.cluster.raftctl, *words, *(f"-s{node.address}" for node in self.cluster.servers)],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def make_first_lead(self) -> Any:
        """So that the logs and the diagnosis of a new cluster use the pattern's numbers. Raises Stuck."""
        first, patience = self.cluster.servers[0], Patience(PATIENCE_SECONDS)
        while self.cluster.wait_for_leader(60) is not first:
            if not patience.is_left():
                raise Stuck(f"server {first.number} does not take over the leadership")
            self.raftctl("transfer", str(first.number))
        return first

    def watch(self) -> None:
        """Gives each server an idle client, which it can shed."""
        for role, node in enumerate(self.cluster.servers, 1):
            self.subscribers[role] = resp.Connection(node.address, ANSWER_SECONDS)
            self.subscribers[role].ask("SUBSCRIBE", "silent")
        with resp.Connection(self.cluster.servers[0].address, ANSWER_SECONDS) as connection:
            self.sheds = connection.ask("CONFIG", "GET", "shed-clients")[-1:] == [b"yes"]
            self.timeout_ms = int(re.findall(rb"raft_election_timeout_ms:(\d+)", connection.ask("INFO", "raft"))[0])

    def close(self) -> None:
        for subscriber in self.subscribers.values():
            subscriber.close()

    def is_ready(self, server: int) -> bool:
        with resp.Connection(self.cluster.servers[server - 1].address, ANSWER_SECONDS) as connection:
            return bool(re.search(rb"^ready:1", connection.ask("RAFT.HEALTH"), re.M))

    def has_shed(self, server: int) -> bool:
        return bool(select.select([self.subscribers[server].socket], [], [], 0)[0])

    def problems(self, leader: int, served: set[int]) -> list[str]:
        found = ["a majority is connected, but has no leader"] if self.pattern.must_serve and not leader else []
        for server in self.subscribers:
            if server in served:
                found += [] if self.is_ready(server) else [f"server {server} serves, but is not ready"]
            elif leader and server in self.pattern.neighbours(leader):
                found.append(f"server {server} has a two-way link to the leader, but does not serve")
            elif self.is_ready(server):
                found.append(f"server {server} is ready, but does not serve")
            elif self.sheds and not self.has_shed(server):
                found.append(f"server {server} does not serve, but keeps its clients")
        why = self.raftctl("why")
        self.why = why.stdout
        if why.returncode == 0 and len(served) < len(self.subscribers):
            found.append("raftctl why finds no problem, although a server does not serve")
        return found

    def verdict(self, leader: Callable[[], int], served: Callable[[], set[int]], outage_ms: int) -> dict[str, str]:
        """Call before healing. The partition lasts longer while a check fails, so a slow host cannot fail it."""
        patience = Patience(PATIENCE_SECONDS)
        try:
            while (problems := self.problems(leader(), served())) and patience.is_left():
                time.sleep(0.2)
        except (OSError, resp.Refusal) as error:
            return {"unclear": f"a server's readiness could not be read: {error}"}
        if problems:
            return {"why": self.why, "failure": "; ".join(problems)}
        if self.pattern.must_serve and outage_ms > TIMEOUTS_MAX * self.timeout_ms:
            sentence = f"the outage exceeded {TIMEOUTS_MAX} election timeouts"
            if os.getloadavg()[0] > (os.cpu_count() or 1):
                return {"why": self.why, "unclear": sentence + ", on a busy host"}
            return {"why": self.why, "failure": sentence}
        return {"why": self.why}
