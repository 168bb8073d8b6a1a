"""One replica of your service. It acts through self.propose, self.reply and self.refuse (frames.py)."""
from __future__ import annotations

from typing import Any

import frames


class Service(frames.Replica):
    def __init__(self) -> None:
        self.values: dict[str, str] = {}

    def on_request(self, request_id: int, request: dict[str, Any]) -> None:
        """A client's request, such as {"client": "a", "seq": 1, "op": "append", "key": "x", "value": "[a1]"}.
        A retry has a new `request_id`, and an equal `request`."""
        self.refuse(request_id)  # TODO 1: propose it, and remember who waits.

    def on_apply(self, index: int, term: int, command: Any) -> None:
        """The next committed entry, which any replica may have proposed. `command` is None in a no-op."""
        # TODO 2: execute it, and reply if a client waits for it here.

    def on_role(self, term: int, is_leader: bool) -> None:
        """Raft has won an election, or has entered a newer term without leading it.
        Not every design needs this."""

    def on_snapshot(self) -> Any:
        """Returns any JSON value that can replace all entries applied so far."""
        return None  # TODO 3: return the state.

    def on_restore(self, index: int, state: Any) -> None:
        """`state` is what on_snapshot returned, on any replica, after entry `index`."""
        # TODO 4: replace the state.


Service().run()
