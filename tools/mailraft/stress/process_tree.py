"""Finds, freezes and kills all descendants of some processes, in whatever group, session or namespace they are.

The roots are subreapers (reaper.py), so a process stays their descendant after its parent has exited."""
import collections
import contextlib
import os
import signal
import time
from collections.abc import Iterable, Sequence

FREEZE_SECONDS = 30  # a process stops only after its current disk operation
POLL_SECONDS = 0.001
NOT_RUNNING = {b"T", b"t", b"Z", b"X"}


def status(path: str) -> list[bytes]:
    """The state and the parent's ID from a stat file, or nothing if the process is gone."""
    try:
        with open(path, "rb", buffering=0) as file:
            return file.read(1024).rpartition(b")")[2].split()[:2]
    except (FileNotFoundError, ProcessLookupError, PermissionError):
        return []


def generations(roots: Sequence[int]) -> list[list[int]]:
    """The children of the roots, then their children, and so on."""
    children = collections.defaultdict(list)
    for name in filter(str.isdigit, os.listdir("/proc")):
        if fields := status(f"/proc/{name}/stat"):
            children[int(fields[1])].append(int(name))
    found = [list(roots)]
    while found[-1]:
        found.append([child for parent in found[-1] for child in children.pop(parent, [])])
    return found[1:-1]


def descendants(roots: Sequence[int]) -> list[int]:
    """Parents come before their children."""
    return [pid for generation in generations(roots) for pid in generation]


def is_running(pid: int) -> bool:
    try:
        threads = os.listdir(f"/proc/{pid}/task")
    except (FileNotFoundError, ProcessLookupError):
        return False
    states = {state for thread in threads for state in status(f"/proc/{pid}/task/{thread}/stat")[:1]}
    return not states <= NOT_RUNNING


def send(pids: Iterable[int], number: int) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def freeze(roots: Sequence[int], seconds: float = FREEZE_SECONDS) -> bool:
    """Returns whether all descendants have stopped in time.

    Parents stop first: su and sudo react if they see a child stop, and the caller of vfork cannot stop before its
    child has run. A scan can miss a process that is forked meanwhile, so two scans must agree."""
    deadline, previous = time.monotonic() + seconds, None
    while (found := generations(roots)) != previous or any(is_running(pid) for pids in found for pid in pids):
        previous = found
        for generation in found:
            while generation := list(filter(is_running, generation)):
                send(generation, signal.SIGSTOP)
                time.sleep(POLL_SECONDS)
                if time.monotonic() > deadline:
                    return False
    return True


def signal_all(roots: Sequence[int], number: int) -> None:
    """Children first, so that no parent finds a child stopped, and no orphan gets SIGHUP and SIGCONT."""
    send(reversed(descendants(roots)), number)
