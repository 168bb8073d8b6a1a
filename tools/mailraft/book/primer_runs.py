"""Stages the runs that the primer's chapter draws. The primer's own sources run under raftlab, in virtual time.

Each step states the result that its text describes, so a change of the primer cannot leave a false caption."""
from __future__ import annotations

import contextlib
import tempfile
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from mailraft.lab import child, primer
from mailraft.lab.course import Failure
from mailraft.lab.lockstep.cluster import Cluster, Message
from mailraft.lab.lockstep.stage import Stage

STATE_TEST = "        if (state != CANDIDATE) /* the election is over */\n            break;\n"
PATIENCE_SECONDS = 60


class State(NamedTuple):
    server: int
    role: str
    term: int
    log: tuple[tuple[int, str], ...]  # the term and the value of each entry
    commit: int

    def __str__(self) -> str:
        """Such as "L2:green*,red" for a leader of term 2 that has committed the first of two entries."""
        entries = ",".join(value + "*" * (index <= self.commit) for index, (_, value) in enumerate(self.log, 1))
        return f"{self.role[0].upper()}{self.term}" + (f":{entries}" if entries else "")


class Arrow(NamedTuple):
    sender: int
    target: int
    body: dict[str, Any]
    values: list[str]  # of the entries in it


class Step(NamedTuple):
    text: str
    events: list[Arrow | State]  # each delivered message, and each state that has changed
    states: list[State]  # afterwards


class Run(Stage):
    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster, lab=3)
        self.steps: list[Step] = []
        self.events: list[Arrow | State] = []
        self.restart(*cluster.servers)
        self.known = self.states()

    def value_of(self, command: str) -> str:
        return str(self.cluster.commands[command].words[2])

    def states(self) -> list[State]:
        return [State(number, one.view.role, one.view.term,
                      tuple((term, self.value_of(command))
                            for term, command in (one.written["state"] or {"log": []})["log"]), one.view.commit)
                for number, one in self.cluster.servers.items()]

    def observe(self) -> None:
        before, self.known = self.known, self.states()
        self.events += [state for state in self.known if state not in before]

    def deliver(self, messages: Iterable[Message]) -> None:
        for message in messages:
            self.observe()
            values = [self.value_of(command) for _, command in message.body.get("entries", [])]
            self.events.append(Arrow(message.sender.number, message.target.number, message.body, values))
            super().deliver([message])

    def pass_on(self, sender: int, *targets: int) -> None:
        self.deliver(self.take(sender, *targets))

    def set_color(self, number: int, value: str) -> None:
        self.cluster.propose(self[number], self.cluster.new_command(("set", "color", value)))

    def step(self, expected: str, text: str, skip_to_result: bool = False) -> None:
        self.observe()
        if (seen := " ".join(map(str, self.known))) != expected:
            raise Failure("expectation", f"the primer's servers are {seen}, but '{text}' needs {expected}")
        self.steps.append(Step(text, [] if skip_to_result else self.events, self.known))
        self.events = []


def election(run: Run) -> None:
    run.time_out(1)
    run.time_out(3)
    run.step("C1 F0 C1", "S1 and S3 time out together. Each starts term 1, and votes for itself.", True)
    run.request(run.take(1, 2))
    run.step("L1 F1 C1", "S1's request reaches S2 first. With that vote, S1 has two of three, and leads.")
    run.request(run.take(3, 2))
    run.step("L1 F1 C1", "S2 has already voted in term 1, so it refuses S3.")
    run.deliver(run.take(1, 3)[-1:])
    run.step("L1 F1 F1", "The first heartbeat tells S3 that it has lost.")


def write(run: Run) -> None:
    run.elect(1, [2, 3])
    run.replicate(1, [2, 3])
    run.set_color(1, "green")
    run.step("L1:green F1 F1", "A client sends SET color green. The leader appends it, and the client waits.", True)
    run.request(run.take(1, 2))
    run.step("L1:green* F1:green F1",
             "Once S2 has stored the entry, it is on a majority. S1 commits it, applies it and replies OK.")
    run.pass_on(1, 3)
    run.step("L1:green* F1:green F1:green", "The client did not have to wait for the slower S3.")
    run.pass_on(3, 1)
    run.events.clear()
    run.heartbeat(1, [2, 3])
    run.pass_on(1, 2, 3)
    run.step("L1:green* F1:green* F1:green*",
             "The next heartbeat carries the commit index, and the followers apply it.")


def repair(run: Run) -> None:
    run.elect(3, [1, 2])
    run.set_color(3, "green")
    run.replicate(3, [1, 2])
    run.set_color(3, "red")
    run.elect(2, [1])
    run.set_color(2, "blue")
    run.replicate(2, [1])
    run.elect(1, [2])
    run.step("L3:green*,blue* F3:green*,blue* L1:green*,red",
             "S3 appended red just before it was cut off. The others have committed blue instead.", True)
    run.heartbeat(1, [3])
    run.request(run.take(1, 3))
    run.step("L3:green*,blue* F3:green*,blue* F3:green*,red",
             "S3 is back, and learns of term 3. Its entry 2 is not of term 2, so the check fails.")
    run.request(run.take(1, 3))
    run.step("L3:green*,blue* F3:green*,blue* F3:green*,blue*",
             "S1 steps back by one entry. Entry 1 matches, so blue replaces red, which was never committed.")


def figure_8(run: Run) -> None:
    run.elect(1, [2, 3, 4, 5])
    run.set_color(1, "green")
    run.replicate(1, [2])
    run.step("L1:green F1:green F1 F1 F1", "S1 copies green to S2, and is then cut off.", True)
    run.elect(5, [3, 4])
    run.set_color(5, "red")
    run.step("L1:green F1:green F2 F2 L2:red", "S3 and S4 elect S5. It appends red, and is cut off too.", True)
    run.elect(1, [2, 3, 4])
    run.replicate(1, [2, 3])
    run.step("L3:green F3:green F3:green F3 L2:red",
             "S1 returns, wins term 3 and copies green to S3. A majority has green, yet S1 does not commit it.", True)
    run.elect(5, [2, 3, 4])
    run.set_color(5, "blue")
    run.replicate(5, [1, 2, 3, 4], rounds=3)
    run.step(" ".join(["F4:red*,blue*"] * 4 + ["L4:red*,blue*"]),
             "S1 was right not to. S5's log ends in a later term, so it can still win and overwrite green. "
             "It commits red together with blue, an entry of its own term.", True)


def late_refusal(run: Run) -> Message:
    """Returns a vote reply of term 2 for S1, which still leads term 1."""
    run.time_out(1)
    delayed = run.take(1, 3)
    run.request(run.take(1, 2))
    run.elect(2, [3])
    run.step("L1 L2 F2", "S1 won term 1 with S2's vote. It has not yet heard that S2 has since won term 2.", True)
    run.deliver(delayed)
    return run.take(3, 1)[0]


def vote_reply(run: Run) -> None:
    run.deliver([late_refusal(run)])
    run.step("F2 L2 F2", "Its old request finally reaches S3, which refuses. S1 adopts term 2, follows, "
                         "and ignores the reply.")


def vote_reply_untested(run: Run) -> None:
    reply = late_refusal(run)
    with contextlib.suppress(Failure):  # the grader sees the second leader too
        run.deliver([reply])
    run.step("L2 L2 F2", "S1 adopts term 2, and then finds the majority of term 1 still in its votes. "
                         "A refusal has made it a second leader of term 2.")


class Script(NamedTuple):
    play: Callable[[Run], None]
    servers: int = 3
    design: str = "per-state"
    deleted: str = ""  # from dispatch.c


SCRIPTS = {"election": Script(election), "write": Script(write), "repair": Script(repair),
           "figure-8": Script(figure_8, servers=5), "vote-reply": Script(vote_reply, design="dispatch"),
           "vote-reply-untested": Script(vote_reply_untested, design="dispatch", deleted=STATE_TEST)}


@contextlib.contextmanager
def built(script: Script) -> Iterator[tuple[str, str]]:
    """Yields the command that starts a server, and its directory."""
    files, settings = primer.starter(script.design)
    if script.deleted:
        if script.deleted not in files["dispatch.c"]:
            raise Failure("expectation", f"dispatch.c no longer has the lines {script.deleted!r}")
        files["dispatch.c"] = files["dispatch.c"].replace(script.deleted, "")
    with tempfile.TemporaryDirectory() as directory:
        for name, text in files.items():
            Path(directory, name).write_text(text, "utf-8")
        Path(directory, "results").mkdir()
        child.build(settings["build"], directory, directory)
        yield settings["command"], directory


def play(script: Script) -> list[Step]:
    with built(script) as (command, directory):
        cluster = Cluster(command, directory, script.servers, 1, PATIENCE_SECONDS)
        try:
            run = Run(cluster)
            script.play(run)
            return run.steps
        finally:
            for server in cluster.live():
                server.stop()
