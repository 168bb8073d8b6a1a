"""A run with an adapter. Any failure may be the adapter's, so only a complete history can show a violation."""
from typing import Any, Callable

from mailraft.harness.patience import NotSetUp
from mailraft.stress import checks
from mailraft.stress.adapters.host import OPERATIONS
from mailraft.stress.target_run import TargetRun, acknowledged


class AdapterRun(TargetRun):
    def show(self, words: str) -> None:
        if self.cluster.target.mistake():
            raise NotSetUp("the adapter has a mistake")
        super().show(words)

    def attempt(self, part: Callable[[], object]) -> None:
        if not self.cluster.target.mistake():
            super().attempt(part)

    def executed_refusal(self) -> str:
        refused = self.cluster.target.refused
        errors = [refused[read["k"], read["out"]] for read in acknowledged(self.operations, "get")
                  if (read["k"], read["out"]) in refused]
        return (f"not_executed() returned True for a write whose value was read later ({errors[0]}). Return False for "
                "this error, unless the system's documentation rules out that it was executed.") if errors else ""

    def conclude(self) -> None:
        mistake = self.cluster.target.mistake() or self.executed_refusal()
        if mistake:
            if self.clients:
                self.clients.stop()
            self.cluster.stop()
            self.verdicts, self.measures = [checks.Verdict(checks.ADAPTER_WORKS, checks.UNCLEAR, mistake)], {}
            return
        super().conclude()
        self.verdicts = [verdict._replace(state=checks.UNCLEAR)
                         if verdict.state == checks.BROKEN and verdict.promise not in checks.SAFETY else verdict
                         for verdict in self.verdicts]

    def logs(self) -> list[tuple[str, str]]:
        return [*super().logs(), ("the adapter", self.cluster.target.host.log_text())]

    def notes(self) -> list[tuple[str, str]]:
        errors: list[Any] = sorted(self.cluster.target.host.errors.copy().items())
        lines = [f"{count:6} {function}(), {outcome}: {message}" if function in OPERATIONS else
                 f"{count:6} {function}(): {message}" for (function, _, outcome), (count, message) in errors]
        return [*([("Errors of the adapter's calls: count, outcome and first message", "\n".join(lines))]
                  if lines else []), *super().notes()]
