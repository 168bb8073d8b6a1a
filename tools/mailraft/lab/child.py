"""Runs a student's program within limits. They stop accidents, not attacks."""
import contextlib
import os
import signal
import subprocess
import sys

from mailraft.lab import host
from mailraft.lab.course import PYTHON_ONLY, Failure, read

MEMORY_MIB, FILE_MIB, BUILD_SECONDS = 1024, 64, 60
PYTHON = "exec python3 -B "
PYTHON_COMMAND, SERVICE_COMMAND = PYTHON + "raft.py", PYTHON + "service.py"
OUT_OF_TIME, FILE_TOO_LARGE = -getattr(signal, "SIGXCPU", 24), -getattr(signal, "SIGXFSZ", 25)  # as exit statuses


def start(command, cpu_seconds, **options):
    """`command`: a list of words, or a string for the shell. Call host.end afterwards."""
    if command in (PYTHON_COMMAND, SERVICE_COMMAND) and PYTHON_ONLY:  # there may be neither a shell nor python3
        command = [sys.executable, "-B", command.removeprefix(PYTHON)]
    # The same order of sets in every run, and the same encoding on every system.
    options.setdefault("env", {**os.environ, "PYTHONHASHSEED": "0", "PYTHONIOENCODING": "utf-8"})
    return host.start(command, cpu_seconds, MEMORY_MIB << 20, FILE_MIB << 20, shell=isinstance(command, str), **options)


def run(command, cpu_seconds, output, **options):
    """Returns the exit status; a program that sleeps forever counts as out of CPU time."""
    with open(output, "wb") as file:
        process = start(command, cpu_seconds, stdin=subprocess.DEVNULL, stdout=file, stderr=file, **options)
    try:
        for _ in range(20 * cpu_seconds):  # in steps, so that time spent suspended does not count
            with contextlib.suppress(subprocess.TimeoutExpired):
                return process.wait(1)
        return OUT_OF_TIME
    finally:
        host.end(process)


def build(command, where, results):
    """Runs a compiler or a linker, and returns its warnings."""
    log = os.path.join(results, "build.log")
    status = run(command, BUILD_SECONDS, log, cwd=where)
    said = read(log)[:4000]
    if status != 0:
        raise Failure("compile error", said.strip() or ending(status))
    return said


def ending(status):
    if status == OUT_OF_TIME:
        return "CPU time limit exceeded"
    if status == FILE_TOO_LARGE:
        return "printed more than %d MiB" % FILE_MIB
    return signal.strsignal(-status) if status < 0 else "exited with status %d" % status
