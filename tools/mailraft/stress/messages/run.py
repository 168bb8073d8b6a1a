"""A run with an adapter for a queue."""
import json
import math
import os
from typing import Any

from mailraft.harness import history, resp
from mailraft.stress import checks
from mailraft.stress.adapters.run import AdapterRun
from mailraft.stress.counterexample import Operation
from mailraft.stress.messages import clients, verdict
from mailraft.stress.messages.drain import Drain
from mailraft.stress.run import Fault

RESTARTS = ("kill", "crashes", "power")


class QueueRun(AdapterRun):
    def start_clients(self) -> None:
        self.clients = clients.Clients(self.options, self.cluster, os.path.join(self.directory, "clients"))

    def collect(self) -> None:
        queue = self.cluster.target
        all_report = self.clients.stop()
        self.cluster.over.set()  # the search for the leader may send probes
        queue.ledger.stop_sends()
        self.unfinished = "the queue was not drained, because the cluster did not recover"
        if self.healed_ns:
            self.say(f"draining about {queue.ledger.backlog()} messages, until every server has been empty for "
                     f"{queue.redelivery_seconds} s")
            queue.close_idle()
            self.unfinished = Drain(queue, self.cluster.servers, self.progress_limit()).run()
        self.operations = sorted(queue.ledger.operations, key=lambda operation: int(operation["t0"]))
        with open(self.history, "w", encoding="ascii") as file:
            file.writelines(json.dumps(operation, separators=(",", ":")) + "\n" for operation in self.operations)
        self.is_complete = all_report

    def sends(self) -> list[Operation]:
        return [operation for operation in self.operations if operation["op"] == "send"]

    def progress(self) -> Any:
        return checks.progress(list(self.healings()), self.sends() + self.probes, self.shortage, self.progress_limit())

    def judge_history(self) -> list[Any]:
        if not self.is_complete:
            return [checks.Verdict(checks.NO_MESSAGE_LOST, checks.UNCLEAR, "the history is incomplete")]
        verdicts, counts = verdict.judge(self.cluster.target, self.history, self.operations, self.unfinished)
        self.measures = {**counts, "inserts": counts["confirmed"]} if counts and not self.unfinished else {}
        return [*verdicts, self.exposure()]

    def restarts_all(self, fault: Fault) -> bool:
        return fault.name in RESTARTS and bool(fault.proof) and len(fault.hit) == len(self.cluster.servers)

    def failover(self) -> str:
        """The evidence of one, or why none is needed. A sweep has other patterns that need one."""
        servers = self.cluster.servers
        for fault in self.faults:
            if fault.failover:
                return str(fault.failover)
            if self.restarts_all(fault):
                return "all servers were restarted"
        claims = [(at - self.wall_ns, node) for at, node, _, begins in self.cluster.leaderships() if begins]
        leaders = {*[node for at, node in claims if at < self.began_ns][-1:],
                   *(node for at, node in claims if at >= self.began_ns)}
        if self.cluster.knows_leader and len(leaders) > 1:
            return "the leader changed"
        is_exempt = len(servers) < 3 or not self.cluster.target.fails_over or self.options.has_patterns
        return "no failover is required" if is_exempt else ""

    def count_queued(self, sends: list[Operation]) -> int:
        """How many of these messages no client had received when all servers were stopped."""
        first = {one["out"]: one["t0"] for one in reversed(self.operations) if one.get("out") is not None}
        stops = [fault.began_ns for fault in self.faults if self.restarts_all(fault)]
        return sum(any(send["t1"] < stop < first.get(send["v"], math.inf) for stop in stops) for send in sends)

    def exposure(self) -> checks.Verdict:
        """No send can be confirmed while all servers are down. Such a fault puts the backlog at risk instead."""
        confirmed = [send for send in self.sends() if send["st"] == resp.DONE and send["c"] < history.CLIENTS_END]
        during = sum(any(fault.began_ns <= send["t0"] and send["t1"] <= (fault.ended_ns or 0) for fault in self.faults)
                     for send in confirmed)
        queued = self.count_queued(confirmed)
        risks = f"{during} sends were confirmed during faults" + (
            f", and {queued} messages were queued when all servers stopped" if queued else "")
        failover = self.failover()
        gaps = [] if failover else ["there was no failover; add a fault such as kill:leader"]
        gaps += [] if during or queued else ["no send was confirmed during a fault; add kill:all, or a fault that "
                                             "leaves a majority running"]
        return checks.Verdict(checks.QUEUE_EXPOSED, checks.UNCLEAR if gaps else checks.KEPT,
                              "; ".join(gaps) or f"{risks}; {failover}")
