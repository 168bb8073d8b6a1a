"""Measures how long a healed cluster needs to acknowledge a write."""
import contextlib
import threading
from typing import Any, Callable, Iterable

from mailraft.harness import history, resp
from mailraft.harness.patience import Patience


def first_write(servers: Iterable[Any], write: Callable[[Any], object], seconds: float) -> dict[str, Any] | None:
    """Writes through all servers concurrently, so that an unresponsive one does not delay the result.

    Returns the first acknowledged write as an operation of a history, or None after `seconds`."""
    over = threading.Event()
    acknowledged: list[dict[str, Any]] = []

    def retry(server: Any) -> None:
        while not over.is_set():
            began_ns = history.now_ns()
            with contextlib.suppress(OSError, resp.Refusal):
                write(server)
                acknowledged.append({"op": "set", "st": resp.DONE, "t0": began_ns, "t1": history.now_ns()})
                return
            over.wait(0.02)

    for server in servers:
        threading.Thread(target=retry, args=(server,), daemon=True).start()
    patience = Patience(seconds)
    try:
        while not acknowledged and patience.is_left():
            pass
    finally:
        over.set()
    return acknowledged[0] if acknowledged else None
