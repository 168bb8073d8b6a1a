"""Writes to a server's process and waits for its reply. Only a hang depends on the host's clock."""
import time
from collections.abc import Callable

from mailraft.lab import bench


def starved_seconds(pid: int) -> float:
    """How long the process has waited for a CPU, if Linux reports it. A busy host must not change a grade."""
    try:
        with open(f"/proc/{pid}/schedstat") as file:
            return int(file.read().split()[1]) / 1e9
    except (OSError, IndexError, ValueError):
        return 0


def read_until(server: bench.Program, done: Callable[[], bool], awaited: str) -> None:
    waited, starved = 0.0, None
    while not done():
        server.channel.write(server.unsent)
        began = time.monotonic()
        server.channel.wait([server.channel], 0.1)
        server.read()
        waited += min(time.monotonic() - began, 0.1)  # more means that the grader itself was stalled
        if waited >= 0.1 and server.process and not done():
            starved = starved_seconds(server.process.pid) if starved is None else starved
            if waited - (starved_seconds(server.process.pid) - starved) > server.bench.patience:
                server.fail("hang", f"has not written {awaited} within {server.bench.patience} s; "
                            "is it in an endless loop, or does it not flush its output?")
