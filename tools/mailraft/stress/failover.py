"""Watches for the failover that a fault of the leader must cause.

A fault that ends before another server takes writes cannot show a split brain or a write that the new leader lacks."""
import contextlib
import threading
import time
from typing import Any

from mailraft.harness import resp

SERVE_SECONDS = 2  # for which another server must acknowledge writes
LIMIT_SECONDS = 60  # of a fault that waits for this
MISSING = (f"no other server acknowledged writes for {SERVE_SECONDS} s, so no failover was tested. %s. If the system "
           'has no automatic failover, add "failover no" to its target')


def advice(has_interval: bool) -> str:
    return MISSING % ("Raise --interval, or leave it out" if has_interval else
                      f"If it needs more than {LIMIT_SECONDS} s, set --interval")


class Watch:
    """Writes to each server itself: the clients of some systems stay with the old leader."""

    def __init__(self, target: Any, others: list[Any]) -> None:
        self.target = target
        self.began = time.monotonic()
        self.over = threading.Event()
        self.proof = ""  # once there was a failover
        for node in others:
            threading.Thread(target=self.write_to, args=(node,), daemon=True).start()

    def write_to(self, node: Any) -> None:
        first = None
        while not self.proof and not self.over.wait(self.target.retry_seconds):
            with contextlib.suppress(OSError, resp.Refusal):
                with contextlib.closing(self.target.connect_to_replica(node, self.target.call_seconds)) as store:
                    store.set(f"failover{node.number}", "1")
                first = first or time.monotonic()
                if time.monotonic() >= first + SERVE_SECONDS:
                    taker = "the sidecar" if self.target.has_sidecar else f"server {node.number}"
                    self.proof = f"{taker} took writes after {first - self.began:.1f} s"

    def close(self) -> None:
        self.over.set()
