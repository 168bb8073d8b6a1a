"""Commands per second through libmailraft and through Debian's libraft. embedded.c is the program of both."""
import contextlib
import json
import os
import select
import subprocess
import tempfile
from pathlib import Path
from typing import IO, Any, NamedTuple

from mailraft.bench import host, turns
from mailraft.harness.launcher import die_with_parent
from mailraft.harness.patience import Stuck as Failed, free_ports

OURS, THEIRS = "mailraft", "libraft"
SERVERS = 3
PATIENCE_SECONDS = 60


class Load(NamedTuple):
    name: str
    size: int
    in_flight: int
    style: str = "callbacks"


# Each load, and its target as a multiple of libraft's rate.
TARGETS: dict[Load, float] = {
    Load("One command at a time", 256, 1): 1.1, Load("64 in flight", 256, 64): 2.5,
    Load("64 threads", 256, 64, "threads"): 2.5, Load("64 KiB commands, 16 in flight", 65536, 16): 2}


def next_line(outputs: list[IO[bytes]], seconds: float) -> tuple[IO[bytes], bytes]:
    """From the first output that has one. It is empty if that server has exited."""
    ready = select.select(outputs, [], [], seconds)[0]
    if not ready:
        raise Failed("no leader reported in time")
    return ready[0], ready[0].readline()


def watch(servers: list[subprocess.Popen[bytes]], seconds: float) -> dict[str, float]:
    """The leader's rate, and the microseconds of CPU that all servers use for a command."""
    leader, line = next_line([server.stdout for server in servers if server.stdout], PATIENCE_SECONDS)
    if line:
        before = sum(turns.cpu_us(server.pid) for server in servers)
        line = next_line([leader], seconds + PATIENCE_SECONDS)[1]
    if not line or any(server.poll() is not None for server in servers):
        raise Failed("a server exited")
    used = sum(turns.cpu_us(server.pid) for server in servers) - before
    found = json.loads(line)
    if found["errors"]:
        raise Failed(f"{found['errors']} commands failed")
    return {"rate": found["rate"], "cpu": used / found["completed"]}


def time_load(program: str, directory: str, system: str, load: Load, seconds: float) -> dict[str, float]:
    """On a new cluster, which is gone afterwards."""
    ports = free_ports(SERVERS)
    with tempfile.TemporaryDirectory(dir=directory) as place, contextlib.ExitStack() as running:
        log_path, servers = Path(place, "log"), []
        log = running.enter_context(log_path.open("ab"))
        for number in range(1, SERVERS + 1):
            os.mkdir(data := os.path.join(place, str(number)))
            words = [program, system, number, data, *ports, load.size, load.in_flight, load.style, seconds]
            servers.append(running.enter_context(subprocess.Popen(
                list(map(str, words)), bufsize=0, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log,
                preexec_fn=die_with_parent)))
            running.callback(servers[-1].kill)
        try:
            found = watch(servers, seconds)
        except Failed as failed:
            raise Failed(f"{system}, {load.name}: {failed}\n{log_path.read_text(errors='replace')[-1000:]}") from None
    return found


def measure(bench: Any) -> dict[str, Any]:
    """libraft's version, and for each load and system the results of each round."""
    options = bench.options
    program = os.path.join(options.build, "embedded")
    loads: dict[str, Any] = {load.name: {OURS: [], THEIRS: []} for load in TARGETS}
    for done in range(options.rounds):
        bench.note(f"round {done + 1} of {options.rounds}")
        for load in TARGETS:
            for system in turns.rotated([OURS, THEIRS], done):
                loads[load.name][system].append(time_load(program, bench.directory, system, load, options.seconds))
    return {"version": host.output_of("pkg-config", "--modversion", "raft") or "unknown", "loads": loads}


def ratios(rounds: dict[str, list[dict[str, float]]], key: str) -> list[float]:
    """libmailraft's values of one load, divided by libraft's in the same round."""
    return [ours[key] / theirs[key] for ours, theirs in zip(rounds[OURS], rounds[THEIRS], strict=True)]
