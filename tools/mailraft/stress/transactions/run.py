"""A run with an adapter that has transact(). The transactions have a history file of their own."""
import json
import os
from typing import Any

from mailraft.stress import checks
from mailraft.stress.adapters.run import AdapterRun
from mailraft.stress.transactions import clients, final_reads, verdict

FILE = "transactions.jsonl"


class TransactionRun(AdapterRun):
    def start_clients(self) -> None:
        self.clients = clients.Clients(self.options, self.cluster, os.path.join(self.directory, "clients"))

    def collect(self) -> None:
        try:
            super().collect()
        finally:
            self.collect_transactions()

    def collect_transactions(self) -> None:
        audit = final_reads.Audit(self.cluster, self.clients.transactions)
        audit.run()
        self.unread = len(audit.unread())
        self.transactions = sorted(self.clients.transactions + audit.reads, key=lambda steps: int(steps[0]["t0"]))
        operations = [{"tx": number, **step} for number, steps in enumerate(self.transactions, 1) for step in steps]
        with open(os.path.join(self.directory, FILE), "w", encoding="ascii") as file:
            file.writelines(json.dumps(operation, separators=(",", ":")) + "\n" for operation in operations)
        self.operations += operations

    def judge_history(self) -> list[Any]:
        registers = super().judge_history() if self.cluster.target.is_linearizable else []
        if not self.is_complete:
            return [checks.Verdict(checks.ISOLATED, checks.UNCLEAR, "the history is incomplete"), *registers]
        return [verdict.judge(self.cluster, os.path.join(self.directory, FILE), self.transactions, self.unread),
                *registers]
