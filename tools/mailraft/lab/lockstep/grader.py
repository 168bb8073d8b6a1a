"""Grades a program in any language: in virtual time if the program supports it, otherwise in real time."""
from __future__ import annotations

import itertools
import textwrap
from random import Random
from typing import Any

from mailraft.lab import bench, piped
from mailraft.lab.course import LABS, Failure, purpose_of
from mailraft.lab.lockstep import pipe
from mailraft.lab.lockstep.cluster import Cluster
from mailraft.lab.lockstep.stage import OPENING, Stage
from mailraft.lab.lockstep.syllabus import TESTS, Test


class Probe(bench.Server):
    """Asks a program whether it supports lockstep, using only the frames that every program knows."""
    fields = {**bench.FIELDS, "t": {}}
    lockstep: bool | None = None

    def handle(self, frame: dict[str, Any]) -> None:
        if frame["type"] == "s":
            self.lockstep = frame.get("lockstep") is True

    def ask(self) -> bool:
        try:
            self.start()
            self.send("G", id=bench.POLL_ID)
            pipe.read_until(self, lambda: self.lockstep is not None, "an s frame in reply to G")
        finally:
            self.stop()
        return bool(self.lockstep)


class Grader(piped.Grader):
    def __init__(self, directory: str, settings: dict[str, Any], patience: int, lab: int, real_time: bool) -> None:
        """Builds and probes the program, because what it supports decides which tests can run."""
        super().__init__(directory, settings, patience)
        self.lab, self.real_time, self.warnings = lab, real_time, ""
        self.broken: Failure | None = None
        try:
            self.warnings = super().build([])
            host = bench.Bench(settings["command"], directory, 3, Random(1), patience)
            self.real_time = real_time or not Probe(host, 1).ask()
        except Failure as failure:
            self.broken = failure
        self.tests = TESTS[lab]

    def build(self, _: object) -> str:
        if self.broken:
            raise self.broken
        return self.warnings

    def scenario_of(self, test: Any) -> Any:
        """What plays this test in real time: itself, a scenario file of the same name, or None."""
        namesakes = (one for one in LABS[self.lab].tests if (one.kind, one.name) == ("portable", test.path))
        return test if test.kind == "portable" else next(namesakes, None)

    def can_run(self, test: Any) -> bool:
        return not self.real_time or self.scenario_of(test) is not None

    def run(self, test: Any, seed: int | None = None, record: bool = False) -> Failure | None:
        failure: Failure | None
        if self.real_time:
            failure = super().run(self.scenario_of(test)._replace(name=test.name), seed, record)
            return failure
        test = Test(*test)
        for played in test.seeds if seed is None else [seed]:
            cluster, failure = self.play(test, played)
            if test.kind == "repeated" and not failure:
                failure = difference(cluster, self.play(test, played)[0])
            if failure:
                failure.seed = played
                break
        if failure or record:
            self.record(test, played, cluster, failure)
        return failure

    def play(self, test: Test, seed: int) -> tuple[Cluster, Failure | None]:
        script = None if test.play else piped.script_of(test)
        cluster = Cluster(self.settings["command"], self.directory, script.servers if script else test.servers, seed,
                          self.patience)
        player: Any = piped.Player(script, cluster) if script else Stage(cluster, self.lab)
        try:
            for server in cluster.servers.values():
                server.start()
            cluster.settle()
            if test.play:
                test.play(player)
                player.recover()
            else:
                player.play(player.script.lines)
        except Failure as found:
            return cluster, explained(found, cluster, player.place, test)
        finally:
            for server in cluster.live():
                server.stop()
        return cluster, None


def explained(found: Failure, cluster: Cluster, place: str, test: Test) -> Failure:
    """Adds the time, the test's step, every server's state and the test's hint."""
    rule, seen = found.rule, found.seen
    if rule in ("progress", "expectation") and (timeout_ms := cluster.fixed_timeout_ms()):
        rule, seen = "random timeouts", f"no leader: the servers campaign together, every {timeout_ms} ms"
    states = [f"server {server.number}: {'' if server.process else 'down; was '}{server.view}"
              for server in cluster.servers.values()]
    cluster.note(None, "FAILED: " + seen, name="Failed", text=seen)
    for line in states:
        cluster.note(None, line)
    failure = Failure(rule, "\n".join([f"at {cluster.now:.3f} s: {place}", seen, *states]))
    if not test.play and rule in ("progress", "expectation"):
        failure.hint = purpose_of(test)
    elif test.play and place != OPENING and rule == found.rule and rule not in ("protocol", "hang", "flood"):
        failure.hint = textwrap.fill(" ".join((test.play.__doc__ or "").split()), 90)
    return failure


def difference(first: Cluster, second: Cluster) -> Failure | None:
    for pair in itertools.zip_longest(first.behaviour, second.behaviour):
        if pair[0] != pair[1]:
            one, other = (f"at {event[0] / 1000:.3f} s, server {event[1]} {event[2]}" if event else "nothing more"
                          for event in pair)
            return Failure("determinism", f"two runs with the same seed differ\nfirst:  {one}\nsecond: {other}")
    return None
