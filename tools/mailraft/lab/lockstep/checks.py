"""The safety rules that are checked after every step. Each holds for every correct Raft.

Messages are opaque. The rules about quorums therefore use only when a message was sent, and its sender's term.
The rules about votes and logs apply to what a program reports. bench.py checks the applied commands."""
from __future__ import annotations

from dataclasses import dataclass, field
from typing import NoReturn

from mailraft.lab.course import Failure
from mailraft.lab.lockstep.view import View


@dataclass
class History:
    """What is known about one server, across its restarts."""
    view: View = View()
    promised: View = View()  # its state when it last sent a message
    votes: dict[int, int | None] = field(default_factory=dict)  # its first vote, by term
    terms_heard: dict[int, int] = field(default_factory=dict)  # by sender: its highest term in a delivered message
    newest_input: int = 0  # the frame number at which its newest message or command was created


@dataclass(frozen=True)
class Commit:
    entry_term: int
    server: int
    term: int


def fail(number: int, rule: str, seen: str) -> NoReturn:
    raise Failure(rule, f"server {number} (me = {number - 1}) {seen}")


class Checks:
    def __init__(self, count: int) -> None:
        self.servers = {number: History() for number in range(1, count + 1)}
        self.majority = count // 2 + 1
        self.leaders: dict[int, int] = {}  # by term
        self.commits: dict[int, Commit] = {}  # by index
        self.previous_terms: dict[tuple[int, int], int] = {}  # by (index, term)

    def received(self, number: int, frame: int, sender: int, term: int) -> None:
        history = self.servers[number]
        history.newest_input = max(history.newest_input, frame)
        history.terms_heard[sender] = max(history.terms_heard.get(sender, 0), term)

    def sent(self, number: int) -> None:
        history = self.servers[number]
        view = history.promised = history.view
        first = history.votes[view.term] = history.votes.get(view.term) or view.vote
        if view.vote is None and first is not None:
            fail(number, "one vote per term", f"cleared its vote for server {first} within term {view.term}")
        if view.vote not in (first, self.leaders.get(view.term)):  # recording the winner is harmless
            fail(number, "one vote per term", f"voted for server {view.vote} in term {view.term}, after voting for "
                 f"server {first}")

    def applied(self, number: int, index: int, proposed: int) -> None:
        """`proposed`: the frame number at which the command was created."""
        reached = sum(history.newest_input > proposed for history in self.servers.values())
        if reached < self.majority:
            fail(number, "commit needs a quorum",
                 f"applied index {index}, which can have reached only {reached} of {len(self.servers)} servers")

    def started(self, number: int, view: View) -> None:
        history = self.servers[number]
        history.view, promised = view, history.promised
        if view.term < promised.term:
            lost = f"term {promised.term}"
        elif view.term == promised.term and promised.vote not in (None, view.vote):
            lost = f"its vote for server {promised.vote} in term {promised.term}"
        # A leader may send entries before it has saved them.
        elif not promised.leads and not view.holds(promised.last, promised.term_at(promised.last)) and promised.log:
            lost = f"entry {promised.last} of term {promised.term_at(promised.last)}"
        else:
            self.changed(number, view)
            return
        fail(number, "durability", f"restarted without {lost}, which it had when it last sent a message")

    def changed(self, number: int, view: View) -> None:
        before, self.servers[number].view = self.servers[number].view, view
        if view.term < before.term:
            fail(number, "monotonic terms", f"went from term {before.term} to {view.term}")
        if view.leads:
            self.check_election(number, view.term)
        if view.log is not None:
            self.check_kept_entries(number, before, view)
            self.check_log_matching(number, view)
            self.check_commits(number, view)

    def check_election(self, number: int, term: int) -> None:
        if self.leaders.setdefault(term, number) != number:
            fail(number, "election safety", f"leads term {term}, as did server {self.leaders[term]}")
        voters = {number} | {sender for sender, heard in self.servers[number].terms_heard.items() if heard >= term}
        if len(voters) < self.majority:
            fail(number, "election needs a quorum",
                 f"leads term {term} with at most {len(voters)} of {len(self.servers)} votes of that term")

    def check_kept_entries(self, number: int, before: View, view: View) -> None:
        if before.leads and view.leads and before.term == view.term:
            for index in range(before.base + 1, before.last + 1):
                if not view.holds(index, before.term_at(index)):
                    fail(number, "leader append-only", f"removed entry {index} while leading term {view.term}")
        for index, commit in self.commits.items():
            # A leader of a term before the commit may lack the entry, and may overwrite it on a minority.
            if view.term < commit.term or view.holds(index, commit.entry_term):
                continue
            entry = f"entry {index} of term {commit.entry_term}, which server {commit.server} committed in term " \
                    f"{commit.term}"
            if view.leads:
                fail(number, "leader completeness", f"leads term {view.term} without {entry}")
            if before.term_at(index) == commit.entry_term:
                fail(number, "committed entries stay", f"deleted {entry}")

    def check_log_matching(self, number: int, view: View) -> None:
        previous = self.commits[view.base].entry_term if view.base in self.commits else None
        for index, term in enumerate(view.log or (), view.base + 1):
            if previous is not None and self.previous_terms.setdefault((index, term), previous) != previous:
                fail(number, "log matching", f"has entry {index} of term {term} after an entry of term {previous}, "
                     f"but its leader wrote it after one of term {self.previous_terms[index, term]}")
            previous = term

    def check_commits(self, number: int, view: View) -> None:
        for index, term in zip(range(view.base + 1, view.commit + 1), view.log or ()):
            commit = self.commits.get(index)
            if commit is None:
                copies = sum(history.view.holds(index, term) for history in self.servers.values())
                if copies < self.majority:
                    fail(number, "commit needs a quorum", f"committed entry {index} of term {term}, which only "
                         f"{copies} of {len(self.servers)} servers have")
                self.commits[index] = Commit(term, number, view.term)
            elif commit.entry_term != term:
                fail(number, "state machine safety", f"committed entry {index} of term {term}, where server "
                     f"{commit.server} committed one of term {commit.entry_term}")
