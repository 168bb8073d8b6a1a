"""Times single writes while something happens to a cluster, such as a failover or a snapshot."""
import contextlib
import signal
import threading
import time
from typing import Any, Callable, Sequence

from mailraft.harness import resp
from mailraft.harness.launcher import Process, wait_for


class Probe:
    """Inside a `with` block, one thread per entry of `servers` writes to it, with `pause` seconds between writes."""

    def __init__(self, servers: Sequence[Process], write: Callable[[Any], object], pause: float = 0,
                 connect: Callable[[Process], Any] = lambda server: resp.Connection(server.address, 60)) -> None:
        self.write, self.pause, self.connect = write, pause, connect
        self.writes: list[tuple[float, float]] = []  # when each was sent and acknowledged
        self.errors: set[str] = set()
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.run, args=(server,), daemon=True) for server in servers]

    def __enter__(self) -> "Probe":
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def run(self, server: Process) -> None:
        while not self.stopping.wait(self.pause):
            try:
                with contextlib.closing(self.connect(server)) as connection:
                    while not self.stopping.is_set():
                        sent = time.monotonic()
                        self.write(connection)
                        self.writes.append((sent, time.monotonic()))
                        self.stopping.wait(self.pause)
            except (OSError, resp.Refusal) as error:
                self.errors.add(str(error))

    def time_failover(self, leader: Process, fault: int) -> float:
        """Sends SIGKILL or SIGSTOP to the leader, and brings it back after the failover.

        Returns the seconds from the signal until a write sent after it was acknowledged."""
        earlier, began = len(self.writes), time.monotonic()
        leader.popen.send_signal(fault)
        acknowledged = wait_for("a write after the leader failed",
                                lambda: [done for sent, done in self.writes[earlier:] if sent > began])
        if fault == signal.SIGKILL:
            leader.kill()
            leader.start()
        else:
            leader.signal(signal.SIGCONT)
        return min(acknowledged) - began
