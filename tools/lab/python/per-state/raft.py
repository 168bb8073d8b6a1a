"""Your Raft server, with one loop for each state. A loop returns the name of the next state.

It waits in self.receive, and acts through self.reply and self.put_back (loops.py), and through self.send, self.save,
self.apply and self.install (shim.py). For deadlines, use time.monotonic() and random.uniform(): the grader controls
both. Do not sleep or start threads."""
from __future__ import annotations

from typing import Any

import loops

HEARTBEAT_SECONDS = 0.05
ELECTION_TIMEOUT_SECONDS = (0.25, 0.5)


class Raft(loops.Server):
    def main(self, me: int, count: int, state: Any, snapshot: str) -> None:
        """This is server `me` of 0 .. count - 1. `state` is what was saved last, or None."""
        self.term, self.role = 0, "follower"
        # TODO lab 1: set up the state that all loops share. What only one loop needs is a local variable there.
        # TODO lab 3: restore the persistent state here, and save it wherever it changes.
        states = {"follower": self.follower, "candidate": self.candidate, "leader": self.leader}
        while True:
            self.role = states[self.role]()

    def follower(self) -> str:
        while True:
            mail = self.receive(deadline=None)  # TODO lab 1: wait only until the election timeout.
            if mail.kind == "timeout":
                return "candidate"
            elif mail.kind == "request":
                pass  # TODO lab 1: reply to RequestVote and heartbeats; later, to entries and snapshots.
            elif mail.kind == "reply":
                pass  # TODO lab 1: a late reply can still carry a newer term.
            elif mail.kind == "snapshot":
                pass  # TODO lab 4: discard the entries up to mail.index, unless you have a newer snapshot.

    def candidate(self) -> str:
        # TODO lab 1: start an election. Return "leader" as soon as a majority has voted for you.
        while True:
            mail = self.receive(deadline=None)  # TODO lab 1: wait only until the election timeout.
            if mail.kind == "timeout":
                return "candidate"
            elif mail.kind == "request":
                pass  # TODO lab 1: refuse it, or put it back and return "follower".
            elif mail.kind == "reply":
                pass  # TODO lab 1: compare terms, and count the vote.
            elif mail.kind == "snapshot":
                pass  # TODO lab 4: as in the follower.

    def leader(self) -> str:
        # TODO lab 2: set up nextIndex and matchIndex.
        while True:
            mail = self.receive(deadline=None)  # TODO lab 1: wait only until the next heartbeat is due.
            if mail.kind == "timeout":
                pass  # TODO lab 1: send heartbeats.
            elif mail.kind == "request":
                pass  # TODO lab 1: refuse it, or put it back and return "follower".
            elif mail.kind == "reply":
                pass  # TODO lab 1: compare terms; later, track the follower's log, commit and apply.
            elif mail.kind == "command":
                pass  # TODO lab 2: append mail.command, reply with its index, and replicate it.
            elif mail.kind == "snapshot":
                pass  # TODO lab 4: as in the follower.

    def status(self) -> tuple[int, bool]:
        return self.term, self.role == "leader"

    def describe_state(self) -> dict[str, Any]:
        """The grader draws this state on the timeline, and names a broken rule as soon as it shows here."""
        # TODO lab 1: add "vote" (a server or None).
        # TODO lab 2: add "commit" (commitIndex) and "log" (the terms of entries 1, 2, ...).
        # TODO lab 4: add "base" (the snapshot's last index). "log" then starts at entry base + 1.
        return {"role": self.role}


Raft().run()
