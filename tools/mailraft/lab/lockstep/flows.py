"""Grades a copy of the primer that has both control flows. Each test runs once with each."""
from __future__ import annotations

from typing import Any

from mailraft.lab import piped
from mailraft.lab.course import PRE_VOTE, Failure
from mailraft.lab.lockstep import grader
from mailraft.lab.lockstep.syllabus import PRE_VOTE_TESTS, TESTS
from mailraft.lab.primer import FLOWS

PRIMER_LAB = 3  # the last lab that the primer passes


class Grader:
    """Has the same methods as grader.Grader. The program takes the name of a flow as its argument."""

    def __init__(self, directory: str, settings: dict[str, Any], patience: int, lab: Any, real_time: bool) -> None:
        builder = piped.Grader(directory, settings, patience)
        self.results, self.real_time, self.warnings = builder.results, real_time, ""
        self.tests = [test._replace(name=f"{flow}-{test.name}")
                      for flow in FLOWS for test in (PRE_VOTE_TESTS if lab == PRE_VOTE else TESTS[lab])]
        self.graders: dict[str, grader.Grader] = {}
        self.broken: Failure | None = None
        try:
            self.warnings = builder.build([])
        except Failure as failure:
            self.broken = failure
            return
        for flow in FLOWS:
            self.graders[flow] = grader.Grader(directory, {"command": f"{settings['command']} {flow}"}, patience,
                                               PRIMER_LAB if lab == PRE_VOTE else lab, real_time)
        self.real_time = any(one.real_time for one in self.graders.values())

    def build(self, _: object) -> str:
        if self.broken:
            raise self.broken
        return self.warnings

    def graders_of(self, test: Any) -> list[grader.Grader]:
        """A student's own scenario names no flow, and is played with both."""
        named = [one for flow, one in self.graders.items() if test.name.startswith(flow + "-")]
        return named or list(self.graders.values())

    def can_run(self, test: Any) -> bool:
        return all(one.can_run(test) for one in self.graders_of(test))

    def run(self, test: Any, seed: int | None = None, record: bool = False) -> Failure | None:
        failures = (one.broken or one.run(test, seed, record) for one in self.graders_of(test))
        return next(filter(None, failures), None)
