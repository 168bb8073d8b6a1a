"""Linux, macOS and the BSDs."""
from __future__ import annotations

import contextlib
import fcntl
import os
import resource
import shlex
import signal
import subprocess
import sys
from typing import Any


def start(command: str | list[str], cpu_seconds: int, memory_bytes: int, file_bytes: int,
          **options: Any) -> subprocess.Popen[bytes]:
    """Starts a process within these limits, as far as the system supports them."""
    limits = {resource.RLIMIT_CORE: (0, 0), resource.RLIMIT_CPU: (cpu_seconds, cpu_seconds + 2),
              resource.RLIMIT_FSIZE: (file_bytes, file_bytes)}
    if sys.platform == "linux":  # what this limit counts differs between systems
        limits[resource.RLIMIT_DATA] = memory_bytes, memory_bytes

    def set_limits() -> None:
        for kind, values in limits.items():
            with contextlib.suppress(ValueError, OSError):  # a lower limit is already in force
                resource.setrlimit(kind, values)

    return subprocess.Popen(command, start_new_session=True, preexec_fn=set_limits, **options)


def end(process: subprocess.Popen[bytes]) -> None:
    """Kills the process and its children."""
    with contextlib.suppress(ProcessLookupError, PermissionError):  # macOS refuses a group of zombies
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


def lock(directory: str, wait: bool) -> int:
    """Returns a descriptor that holds the lock until it is closed. Raises BlockingIOError if it is taken."""
    descriptor = os.open(directory, os.O_RDONLY)
    fcntl.flock(descriptor, fcntl.LOCK_EX | (0 if wait else fcntl.LOCK_NB))
    return descriptor


def command_line(words: list[str]) -> str:
    """Quotes a command for the user's shell."""
    return shlex.join(words)
