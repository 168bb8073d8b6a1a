"""A server's state as its `t` frame reports it."""
from __future__ import annotations

import itertools
from dataclasses import dataclass
from typing import Any

ROLES = ("follower", "candidate", "leader")


@dataclass(frozen=True)
class View:
    """Only the term and the leadership are always known."""
    term: int = 0
    role: str = "follower"
    vote: int | None = None  # numbered from 1
    commit: int = 0
    base: int = 0
    log: tuple[int, ...] | None = None  # the terms of the entries after `base`

    @property
    def leads(self) -> bool:
        return self.role == "leader"

    @property
    def last(self) -> int:
        return self.base + len(self.log or ())

    def term_at(self, index: int) -> int | None:
        return self.log[index - self.base - 1] if self.log and self.base < index <= self.last else None

    def holds(self, index: int, term: int | None) -> bool:
        """Whether the entry may be in this log or its snapshot. An unreported log may hold anything."""
        return self.log is None or index <= self.base or self.term_at(index) == term

    def runs(self) -> list[tuple[int, int, int]]:
        """The log as (first index, term, number of entries)."""
        found, first = [], self.base + 1
        for term, entries in itertools.groupby(self.log or ()):
            count = len(list(entries))
            found.append((first, term, count))
            first += count
        return found

    def __str__(self) -> str:
        parts = [f"{self.role} in term {self.term}"]
        if self.vote is not None:
            parts.append(f"voted for {self.vote}")
        if self.base:
            parts.append(f"snapshot {self.base}")
        if self.log is not None:
            terms = (f"{term}x{count}" if count > 8 else " ".join([str(term)] * count)
                     for _, term, count in self.runs())
            parts += [f"commit {self.commit}", f"log [{' '.join(terms)}]"]
        return ", ".join(parts)


def view_of(frame: dict[str, Any]) -> View:
    """Raises ValueError with the field that is invalid and what it must be."""
    role, vote, log = frame.get("role"), frame.get("vote"), frame.get("log")
    commit, base = frame.get("commit", 0), frame.get("base", 0)
    if role is not None and (role not in ROLES or (role == "leader") != frame["leader"]):
        raise ValueError('"role" must be "follower", "candidate" or "leader", and agree with "leader"')
    if vote is not None and type(vote) is not int:
        raise ValueError('"vote" must be a server ID or null')
    for name, index in (("commit", commit), ("base", base)):
        if type(index) is not int or index < 0:
            raise ValueError(f'"{name}" must be a log index, or 0')
    if log is not None and not (isinstance(log, list) and all(type(term) is int and term > 0 for term in log)):
        raise ValueError('"log" must list the term of each entry, without a placeholder for index 0')
    return View(frame["term"], "leader" if frame["leader"] else role or "follower",
                None if vote is None or vote < 0 else vote + 1, commit, base, None if log is None else tuple(log))
