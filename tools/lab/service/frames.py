"""Connects a service to the grader, through the frames that README.md describes. You need not change this file."""
from __future__ import annotations

import json
import sys
from abc import ABC, abstractmethod
from typing import Any


class Replica(ABC):
    """Calls the `on_` methods, which service.py describes, one at a time: you need no threads and no locks."""

    def propose(self, command: Any) -> tuple[int, int] | None:
        """Asks Raft to append any JSON value to the log. Returns the entry's index and term at once, or None if this
        server is not the leader. The entry may never be committed."""
        self._write("propose", command=command)
        answer = json.loads(sys.stdin.readline())
        return (answer["index"], answer["term"]) if answer["index"] else None

    def reply(self, request_id: int, result: Any) -> None:
        """Gives a client the result of its request."""
        self._write("reply", id=request_id, result=result)

    def refuse(self, request_id: int) -> None:
        """Tells a client to retry. This promises nothing: the request may still be executed."""
        self._write("refuse", id=request_id)

    @abstractmethod
    def on_request(self, request_id: int, request: dict[str, Any]) -> None: ...

    @abstractmethod
    def on_apply(self, index: int, term: int, command: Any) -> None: ...

    @abstractmethod
    def on_role(self, term: int, is_leader: bool) -> None: ...

    @abstractmethod
    def on_snapshot(self) -> Any: ...

    @abstractmethod
    def on_restore(self, index: int, state: Any) -> None: ...

    def run(self) -> None:
        self._output, sys.stdout = sys.stdout, sys.stderr  # print() goes to the story
        for line in iter(sys.stdin.readline, ""):
            frame = json.loads(line)
            kind = frame.pop("type")
            if kind == "request":
                self.on_request(frame.pop("id"), frame)
            elif kind == "apply":
                self.on_apply(frame["index"], frame["term"], frame["command"])
            elif kind == "role":
                self.on_role(frame["term"], frame["leader"])
            elif kind == "snapshot":
                self._write("state", state=self.on_snapshot())
            elif kind == "restore":
                self.on_restore(frame["index"], frame["state"])
            self._write("done")

    def _write(self, kind: str, **fields: Any) -> None:
        print(json.dumps({"type": kind, **fields}), file=self._output, flush=True)
