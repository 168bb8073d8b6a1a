"""Starts raftgate on free loopback ports, and reads its metrics."""
import contextlib
import http.client
import os
from collections.abc import Sequence

from mailraft.harness.launcher import Process, wait_for
from mailraft.harness.patience import Stuck, free_ports

SECONDS = 120  # after which a gateway that does not reply, get ready or exit is broken


class Gateway(Process):
    def __init__(self, build: str, directory: str, servers: Sequence[str], *options: str) -> None:
        """`servers` are the arguments HOST:PORT."""
        port, self.http_port = free_ports(2)
        super().__init__([os.path.join(build, "raftgate"), f"--listen={self.host}:{port}",
                          f"--http={self.host}:{self.http_port}", *options, *servers],
                         os.path.join(directory, f"raftgate-{port}.log"), port)

    def start(self) -> None:
        self.spawn()
        self.wait_until_ready()

    def get(self, path: str) -> tuple[int, str]:
        with contextlib.closing(http.client.HTTPConnection(self.host, self.http_port, timeout=SECONDS)) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()

    def is_ready(self) -> bool:
        if self.popen.poll() is not None:
            raise Stuck(f"raftgate exited with status {self.popen.returncode}:\n{self.log_text()[-1000:]}")
        try:
            return self.get("/readyz")[0] == 200
        except ConnectionError:
            return False

    def wait_until_ready(self) -> None:
        wait_for("raftgate to be ready", self.is_ready, SECONDS)

    def metrics(self) -> dict[str, float]:
        """By name and labels, without the prefix raftgate_."""
        def page() -> str:
            status, text = self.get("/metrics")
            return text if status == 200 else ""  # a busy host can stall the gateway
        lines = (line.rpartition(" ") for line in wait_for("raftgate's metrics", page, SECONDS).splitlines()
                 if not line.startswith("#"))
        return {name.removeprefix("raftgate_"): float(value) for name, _, value in lines if name}

    def by_cause(self, metric: str) -> dict[str, int]:
        """The causes that have occurred."""
        return {name.split('"')[1]: int(value) for name, value in self.metrics().items()
                if name.startswith(metric + "{") and value}

    def moves(self) -> int:
        return sum(self.by_cause("moves_total").values())

    def dropped(self) -> dict[str, int]:
        return self.by_cause("clients_dropped_total")

    def end(self, number: int) -> int:
        """Signals, and returns the exit status."""
        self.signal(number)
        status, self.process = self.popen.wait(SECONDS), None
        return status
