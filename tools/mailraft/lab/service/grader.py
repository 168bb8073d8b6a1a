"""Creates and grades lab 5."""
from __future__ import annotations

import os
import textwrap
from typing import Any

from mailraft.lab import child
from mailraft.lab.course import HERE, Failure, read, write
from mailraft.lab.service.clients import Clients
from mailraft.lab.service.raft import SERVERS, Raft
from mailraft.lab.service.syllabus import TESTS, Test

ACCIDENTS = ("crash", "hang", "flood", "protocol")  # a test's hint does not explain these


def starter(command: str | None) -> tuple[dict[str, str], dict[str, str]]:
    """The files and the settings of a new lab."""
    if command:
        return {}, {"command": command}
    return ({name: read(HERE, "service", name) for name in ("service.py", "frames.py")},
            {"command": child.SERVICE_COMMAND})


class Grader:
    """Has the same methods as linked.Grader."""
    real_time, tests = False, TESTS

    def __init__(self, directory: str, settings: dict[str, Any], patience: int) -> None:
        self.directory, self.settings, self.patience = directory, settings, patience
        self.results = os.path.join(directory, "results")

    def build(self, _: object) -> str:
        os.makedirs(self.results, exist_ok=True)
        command = self.settings.get("build")
        return str(child.build(command, self.directory, self.results)) if command else ""

    def run(self, test: Test, seed: int | None = None, record: bool = False) -> Failure | None:
        story = os.path.join(self.results, test.name + ".txt")
        for played in test.seeds if seed is None else [seed]:
            raft = Raft(self.settings["command"], self.directory, self.patience)
            if failure := play(test, raft, played):
                failure.files, failure.seed = {"story": story}, played if len(test.seeds) > 1 else None
                break
        if failure or record:
            write(story, "".join(raft.story))
        return failure


def play(test: Test, raft: Raft, seed: int) -> Failure | None:
    clients = Clients(raft, seed)
    try:
        for server in raft.servers.values():
            server.launch()
        raft.elect(1)
        raft.settle(*SERVERS)
        test.play(clients, raft)
        clients.check_replicas()
    except Failure as found:
        raft.note(None, "\n== FAILED: " + found.seen)
        failure = Failure(found.rule, f"step: {clients.place}\n{found.seen}")
        if found.rule not in ACCIDENTS:
            failure.hint = textwrap.fill(" ".join((test.play.__doc__ or "").split()), 90)
        return failure
    finally:
        for server in raft.servers.values():
            server.stop()
    return None
