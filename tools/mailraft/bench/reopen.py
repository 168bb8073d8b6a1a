"""Measures how soon a killed server with a state on disk serves again, for a small and a large database.

    python3 -m mailraft.bench.reopen PROGRAM [SMALL_MIB LARGE_MIB]

PROGRAM is the replicated SQLite example; `make bench-reopen` builds it. Fails if the large database takes more than
twice as long, or if a start writes more than a few pages."""
import re
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from mailraft.harness.launcher import die_with_parent
from mailraft.harness.patience import free_ports

ROUNDS = 9
LOADS = 32  # commands that fill either database, so that the logs are equal
TAIL = 200  # commands after the snapshot
WRITTEN_BYTES_MAX = 1 << 20


class Node:
    """A cluster of one server."""

    def __init__(self, program: str, directory: Path, mib: int) -> None:
        peer_port, self.port = free_ports(2)
        self.mib = mib
        config = directory / f"{mib}.conf"
        config.write_text(f"cluster-id reopen\nserver 1 127.0.0.1:{peer_port} client=127.0.0.1:{self.port}\n"
                          "admin-port yes\nforward-timeout 600s\nleader-wait 60s\nsnapshot-apply-time 0s\n"
                          "log-level error\n")
        self.words = [program, "1", str(directory / str(mib)), str(config)]
        self.process = self.start()

    def start(self) -> "subprocess.Popen[str]":
        return subprocess.Popen(self.words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                preexec_fn=die_with_parent)

    def ask(self, sql: str) -> None:
        assert self.process.stdout
        print(sql, file=self.process.stdin, flush=True)
        if not (reply := self.process.stdout.readline()).startswith("ok"):
            sys.exit(f"reopen: {sql}: {reply}")

    def fill(self) -> None:
        self.ask("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        for _ in range(LOADS):
            self.ask(f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {self.mib * 256 // LOADS}) "
                     "INSERT INTO t(v) SELECT zeroblob(4000) FROM n")
        with socket.create_connection(("127.0.0.1", self.port)) as admin:
            admin.sendall(b"RAFT.SNAPSHOT\r\n")
            if not (reply := admin.recv(200)).startswith(b":"):
                sys.exit(f"reopen: no snapshot: {reply!r}")
        for _ in range(TAIL):
            self.ask("INSERT INTO t(v) VALUES(1)")
        self.kill()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def restart(self) -> tuple[float, int]:
        """Returns the seconds until a read succeeds, and the bytes written until then."""
        began = time.monotonic()
        self.process = self.start()
        self.ask("SELECT max(id) FROM t")
        seconds = time.monotonic() - began
        written = int(re.findall(r"wchar: (\d+)", Path(f"/proc/{self.process.pid}/io").read_text())[0])
        self.kill()
        return seconds, written


def main() -> int:
    program, *sizes = sys.argv[1:]
    with tempfile.TemporaryDirectory(prefix="reopen-") as directory:
        nodes = [Node(program, Path(directory), int(mib)) for mib in sizes or ("200", "2048")]
        for node in nodes:
            node.fill()
        rounds = [[node.restart() for node in nodes] for _ in range(ROUNDS)]
    print("| Database | Serves after, median (range) | Most bytes written |\n|---|---|---|")
    medians = []
    for node, runs in zip(nodes, zip(*rounds)):
        ms = [seconds * 1000 for seconds, _ in runs]
        medians.append(statistics.median(ms))
        print(f"| {node.mib} MiB | {medians[-1]:.0f} ms ({min(ms):.0f} to {max(ms):.0f}) | "
              f"{max(written for _, written in runs):,} |")
    print(f"\nRatio: {medians[-1] / medians[0]:.2f}; the target is at most 2.")
    rewrites = any(written > WRITTEN_BYTES_MAX for each in rounds for _, written in each)
    return int(medians[-1] > 2 * medians[0] or rewrites)


if __name__ == "__main__":
    sys.exit(main())
