"""A mailbox for a server in which each state is its own loop. You need not change this file."""
from __future__ import annotations

import sys
import time
from types import SimpleNamespace
from typing import Any

import shim

RECEIVES_MAX = 1000  # without waiting once


class Mail(SimpleNamespace):
    """
    kind        fields           meaning
    "timeout"                    the deadline has passed
    "request"   sender, message  call reply(mail, your reply)
    "reply"     sender, message  the reply to one of your requests; it may come late, twice or never
    "command"   command          leaders only: append it, and call reply(mail, its index) at once
    "snapshot"  index, snapshot  the application's snapshot covers the log up to this index
    """


class Server(shim.Server):
    """Calls `main` once. Time passes only inside `receive`, so you need no threads and no locks."""
    __receives = 0

    def main(self, me: int, count: int, state: Any, snapshot: str) -> None:
        raise NotImplementedError("raft.py must define main")

    def status(self) -> tuple[int, bool]:
        raise NotImplementedError("raft.py must define status")

    def receive(self, deadline: float | None = None) -> Mail:
        """Waits for the next mail. Returns a "timeout" once time.monotonic() has reached the deadline."""
        self.__receives += 1
        if self.__receives > RECEIVES_MAX:
            raise RuntimeError("receive() never waits: " + (
                "change state after put_back()" if self.__pile else "set a new deadline after a timeout"))
        while not self.__pile:
            if deadline is not None and time.monotonic() >= deadline:
                return Mail(kind="timeout")
            self._shim_end_step()
            self.__receives = 0
            self.__collect(self.__next_frame())
        return self.__pile.pop()

    def put_back(self, mail: Mail) -> None:
        """The next `receive` returns this mail again. Use it to leave a message to the next state."""
        self.__pile.append(mail)

    def reply(self, mail: Mail, value: Any) -> None:
        """Replies to a request with any JSON value, or to a command with its index."""
        if mail.kind == "request":
            self._write("r", id=mail.id, message=value)
        elif mail.kind == "command":
            self._shim_report(mail.id, value)
        else:
            raise ValueError(f'only a "request" or a "command" takes a reply, not a "{mail.kind}"')

    def run(self) -> None:
        self.__pile: list[Mail] = []
        self.__frames = self._shim_inputs()
        first = self.__next_frame()
        self.main(first["me"], first["count"], first["state"] or None, first["snapshot"])
        sys.exit("main() returned; it must run the states forever")

    def __next_frame(self) -> Any:
        return next(self.__frames, None) or sys.exit()

    def __collect(self, frame: dict[str, Any]) -> None:
        kind = frame["type"]
        if kind == "R":
            self.__pile.append(Mail(kind="request", sender=frame["from"], message=frame["message"], id=frame["id"]))
        elif kind == "P":
            self.__pile.append(Mail(kind="reply", sender=frame["from"], message=frame["message"]))
        elif kind == "N":
            self.__pile.append(Mail(kind="snapshot", index=frame["index"], snapshot=frame["snapshot"]))
        elif kind == "S" and self.status()[1]:
            self.__pile.append(Mail(kind="command", command=frame["command"], id=frame["id"]))
        elif kind in ("S", "G"):
            self._shim_report(frame["id"], 0)
