"""A pattern as a fault of raftstress run: --nemesis partition:PATTERN. It measures the service of any system."""
import math
import secrets
import time
from typing import Any, Callable

from mailraft.harness import resp
from mailraft.harness.patience import NotSetUp, Patience, Stuck
from mailraft.stress import network
from mailraft.stress.nemesis import OnNetwork, most_affected
from mailraft.stress.partitions import patterns
from mailraft.stress.partitions.judge import Judge
from mailraft.stress.partitions.probes import SERVED_SECONDS, Probes

PATIENCE_SECONDS = 20
REFUSALS = 5  # after which a healthy server counts as one that never takes writes


def eventually(condition: Callable[[], object]) -> bool:
    patience = Patience(PATIENCE_SECONDS)
    while not condition():
        if not patience.is_left():
            return False
    return True


class PatternPartition(OnNetwork):
    """Servers are numbered by their roles in the pattern, except in calls to the cluster."""
    name = "partition"

    def begin(self, target: str) -> str:
        self.pattern = patterns.named(self.cluster.build, target)
        self.judge = Judge(self.cluster, self.pattern) if self.cluster.is_mailraft else None
        self.service: dict[str, Any] = {}  # tools/page/README.md lists the fields
        try:
            leader = self.judge.make_first_lead() if self.judge else self.cluster.wait_for_leader()
        except Stuck as problem:
            raise NotSetUp(f"before the partition: {problem}") from None
        self.nodes = dict(enumerate(sorted(self.cluster.servers, key=lambda node: node is not leader), 1))
        value = secrets.token_urlsafe(3 * self.pattern.mtu // 2) or "v"  # exceeds the MTU even if it is compressed
        self.probes = Probes(self.cluster, self.nodes, value)
        try:
            self.prepare()
            return str(super().begin(target))
        except BaseException:
            self.close()
            raise

    def prepare(self) -> None:
        """Finds how many servers take writes without a fault, and makes the pattern's logs lag."""
        def has_settled(server: int) -> bool:
            may_refuse = server != 1 and not self.judge
            return server in self.probes.first_acks(0) or (may_refuse and self.probes.failures[server] >= REFUSALS)

        if not eventually(lambda: all(map(has_settled, self.nodes))):
            raise NotSetUp(f"before the partition, a server did not acknowledge a {len(self.probes.value)}-byte write")
        self.serving = len(self.probes.first_acks(0))
        try:
            if self.judge:
                self.judge.watch()
        except (OSError, resp.Refusal) as error:
            raise NotSetUp(f"before the partition: {error}") from None
        if self.cluster.knows_leader and self.leader() != 1:
            raise NotSetUp("the leader changed before the partition")
        if self.pattern.lagging:
            self.cut([[1, server] for server in self.pattern.lagging])
            since = time.monotonic()
            if not eventually(lambda: 1 in self.probes.first_acks(since)):
                raise NotSetUp("no log can lag, because the leader acknowledges no write without all servers")

    def cut(self, pairs: list[list[int]]) -> None:
        links = [(self.nodes[sender].number, self.nodes[receiver].number) for sender, receiver in pairs]
        self.hit = most_affected(links)
        self.cluster.network.set(dict.fromkeys(links, network.Rule(mtu=self.pattern.mtu) if self.pattern.mtu
                                               else network.CUT))

    def disturb(self, target: str) -> str:
        self.cut(self.pattern.cut)
        self.began = time.monotonic()
        order = [node.number for node in self.nodes.values()]
        roles = "" if order == sorted(order) else f" (its servers are {', '.join(map(str, order))} here)"
        return f"partition, {self.pattern.shape or 'pattern'} {target}{roles}"

    def isolates_leader(self) -> bool:
        """Whether the leader has no link left, while the others can elect a new one."""
        links = [pair for server in self.nodes if server != 1 for pair in ([1, server], [server, 1])]
        return self.pattern.must_serve and not self.pattern.mtu and all(pair in self.pattern.cut for pair in links)

    def leader(self) -> int:
        """0 if there is none. Without terms, a new leader counts before the old one."""
        terms = self.cluster.claims()
        claims = [(terms[node.number], role) for role, node in self.nodes.items() if node.number in terms]
        return max(claims)[1] if claims and (self.cluster.knows_leader or len(claims) == 1) else 0

    def served(self) -> set[int]:
        """A long call-seconds must not reach back to writes from before the partition took effect."""
        now = time.monotonic()
        return set(self.probes.first_acks(now - min(SERVED_SECONDS * self.cluster.call_seconds,
                                                    (now - self.began) / 2)))

    def end(self) -> str | None:
        try:
            self.service.update(outage_ms=math.ceil(1000 * self.probes.longest_gap(self.began, time.monotonic())),
                                served=sorted(self.served()), leader=self.leader())
            if self.judge:
                self.service.update(self.judge.verdict(self.leader, self.served, self.service["outage_ms"]))
        finally:
            self.healed = time.monotonic()
            proof: str | None = super().end()
        # Followers need not talk to each other, and in other systems they need not send large packets.
        must_be_used = any(1 in pair for pair in self.pattern.cut) and (self.judge or not self.pattern.mtu)
        return proof or (None if must_be_used else "the servers sent nothing that these links drop")

    def aftermath(self) -> dict[str, Any]:
        has_rejoined = eventually(lambda: len(self.probes.first_acks(self.healed)) >= self.serving)
        times = sorted(self.probes.first_acks(self.healed).values())
        self.close()
        self.service["rejoin_ms"] = math.ceil(1000 * (times[self.serving - 1] - self.healed)) if has_rejoined else None
        if self.judge and not has_rejoined:
            self.service.setdefault("failure", f"a server does not serve {PATIENCE_SECONDS} s after the healing")
        return self.service

    def close(self) -> None:
        self.probes.close()
        if self.judge:
            self.judge.close()
