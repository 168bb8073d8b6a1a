"""Starts, signals and stops local processes and raftd clusters for the tools and the process tests."""
import contextlib
import ctypes
import glob
import os
import re
import signal
import socket
import subprocess
import time
from pathlib import Path
from typing import Any, Callable, Optional, Sequence, TypeVar

from mailraft.harness.patience import Patience, Stuck, claim_free, free_ports

DESIGNS = ("per-state", "dispatch", "step")
PR_SET_PDEATHSIG = 1
LIBC = ctypes.CDLL(None, use_errno=True)
Value = TypeVar("Value")


def die_with_parent() -> None:
    """Call in a child process: the kernel kills it when the thread that started it exits."""
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def slowness(build: str) -> int:
    """The factor by which this build may be slower than a release build."""
    return {"asan": 3, "tsan": 8, "coverage": 2}.get(os.path.basename(build), 1)


def design_of(design: str, number: int) -> str:
    return DESIGNS[number % len(DESIGNS)] if design == "mixed" else design


def wait_for(what: str, condition: Callable[[], Optional[Value]], seconds: float = 60) -> Value:
    """Returns the first true value of the condition. Raises Stuck on timeout."""
    patience = Patience(seconds)
    while not (value := condition()):
        if not patience.is_left():
            raise Stuck(f"timed out after {seconds:g} s waiting for {what}")
    return value


def memory_kib(pid: int, field: str = "VmRSS") -> int:
    with open(f"/proc/{pid}/status") as status:
        return next(int(line.split()[1]) for line in status if line.startswith(field + ":"))


class Process:
    """A restartable program that listens on a loopback port and writes its output to a log file."""
    host = "127.0.0.1"

    def __init__(self, command: Sequence[str], log_path: str, port: int) -> None:
        self.command, self.log_path, self.port = list(command), log_path, port
        self.environment: dict[str, str] = {}  # added to this process's
        self.process: Optional[subprocess.Popen[bytes]] = None

    @property
    def popen(self) -> subprocess.Popen[bytes]:
        assert self.process, "not started"
        return self.process

    @property
    def address(self) -> str:
        return f"{self.host}:{self.port}"

    def words(self, *more: str) -> list[str]:
        return [*self.command, *more]

    def spawn(self, words: Sequence[str] = (), **options: Any) -> None:
        """Starts the program without waiting for it. The options are those of Popen."""
        with open(self.log_path, "ab") as log:
            options = {"stderr": log, "preexec_fn": die_with_parent, **options}
            self.process = subprocess.Popen(words or self.words(), stdin=subprocess.DEVNULL, stdout=log,
                                            env={**os.environ, **self.environment}, **options)

    def start(self) -> None:
        self.spawn()
        self.wait_for_port()

    def wait_for_port(self) -> None:
        deadline = time.monotonic() + 60
        while self.popen.poll() is None and time.monotonic() < deadline:
            with contextlib.suppress(OSError), socket.create_connection((self.host, self.port)):
                return
            time.sleep(0.01)
        raise Stuck(f"{self.words()[0]} does not start:\n{self.log_text()[-1000:]}")

    def thread_states(self) -> list[tuple[str, str]]:
        """The name and the state letter of each thread."""
        states = []
        for path in glob.glob(f"/proc/{self.popen.pid}/task/*/stat"):
            with contextlib.suppress(OSError):
                states += re.findall(r"\((.*)\) (\w)", Path(path).read_text(errors="replace"))
        return states

    def is_stopped(self) -> bool:
        return {state.upper() for _, state in self.thread_states()} == {"T"}

    def signal(self, number: int) -> None:
        """After SIGSTOP, waits until every thread has stopped."""
        os.kill(self.popen.pid, number)
        if number == signal.SIGSTOP:
            wait_for(f"{self.address} to stop at SIGSTOP", lambda: self.is_stopped() or self.popen.poll() is not None)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def log_text(self) -> str:
        return Path(self.log_path).read_text("utf-8", "replace") if os.path.exists(self.log_path) else ""

    def said(self, pattern: str) -> list[int]:
        """The numbers that the pattern captures in its last match in the log."""
        found = list(re.finditer(pattern, self.log_text(), re.M))
        if not found:
            raise Stuck(f"{self.log_path} does not contain {pattern!r}")
        return [int(number) for number in found[-1].groups()]

    def memory_kib(self, field: str = "VmRSS") -> int:
        return memory_kib(self.popen.pid, field)

    def forget_memory_peak(self) -> None:
        Path(f"/proc/{self.popen.pid}/clear_refs").write_text("5")

    def cpu_seconds(self) -> float:
        return time.clock_gettime(~self.popen.pid << 3 | 2)  # clock_getcpuclockid(3)


class Server(Process):
    """One raftd and its data directory."""

    def __init__(self, cluster: "Cluster", number: int, peer_port: int = 0, port: int = 0) -> None:
        self.cluster, self.number, self.peer_port = cluster, number, peer_port
        self.raftd, self.design = cluster.raftd, design_of(cluster.design, number)
        self.data = os.path.join(cluster.directory, str(number))
        self.own_config = ""  # replaces the cluster's file
        super().__init__([], self.data + ".log", port)

    def words(self, *more: str) -> list[str]:
        return [self.raftd, "--config", self.own_config or self.cluster.config, "--id", str(self.number),
                "--data", self.data, "--design", self.design, *self.cluster.options, *more]

    def config_line(self) -> str:
        return f"server {self.number} 127.0.0.1:{self.peer_port} client={self.address}\n"

    def make(self, option: str) -> None:
        """Creates the data directory with --bootstrap or --init."""
        done = subprocess.run(self.words(option), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        if done.returncode != 0:
            raise Stuck(done.stdout.strip())


class Cluster:
    server_class = Server

    def __init__(self, directory: str, build: str, design: str = DESIGNS[0], options: Sequence[str] = ()) -> None:
        os.makedirs(directory, exist_ok=True)
        self.directory, self.design, self.options = directory, design, options
        self.raftd, self.config = os.path.join(build, "raftd"), os.path.join(directory, "cluster.conf")
        self.servers: list[Server] = []

    def create(self, cluster_id: str, count: int, settings: str) -> None:
        """Writes cluster.conf for `count` servers on free ports."""
        self.servers = [self.server_class(self, number, *free_ports(2)) for number in range(1, count + 1)]
        lines = "".join(server.config_line() for server in self.servers)
        Path(self.config).write_text(f"cluster-id {cluster_id}\n{lines}{settings}")

    def add_sentinel_ports(self) -> int:
        """Gives every server a Sentinel port from its next start. Returns the distance from its client port."""
        offset = next(offset for offset in range(1, 1000)
                      if all(claim_free(server.port + offset) for server in self.servers))
        with open(self.config, "a") as config:
            config.write(f"\nsentinel-port +{offset}\n")
        return offset

    def init(self) -> None:
        """Creates the data directories. The first server bootstraps the cluster."""
        for server in self.servers:
            server.make("--bootstrap" if server is self.servers[0] else "--init")

    def running(self) -> list[Server]:
        return [server for server in self.servers if server.process]

    def end_all(self) -> None:
        for server in self.servers:
            server.kill()
