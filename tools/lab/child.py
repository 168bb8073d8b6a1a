"""Runs a student's program within limits. They stop accidents, not attacks."""
import contextlib
import os
import signal
import subprocess

from lab.course import Failure, read

MEMORY_MIB, FILE_MIB, BUILD_SECONDS = 1024, 64, 60


def start(command, cpu_seconds, **options):
    """In a process group of its own, so that `end` also ends its children."""
    limits = ["prlimit", "--core=0", "--cpu=%d:%d" % (cpu_seconds, cpu_seconds + 2),
              "--data=%d" % (MEMORY_MIB << 20), "--fsize=%d" % (FILE_MIB << 20)]
    options.setdefault("env", {**os.environ, "PYTHONHASHSEED": "0"})  # the same order of sets in every run
    return subprocess.Popen(limits + command, start_new_session=True, **options)


def end(process):
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


def run(command, cpu_seconds, output, **options):
    """Returns the exit status; a program that sleeps forever counts as out of CPU time."""
    with open(output, "wb") as file:
        process = start(command, cpu_seconds, stdin=subprocess.DEVNULL, stdout=file, stderr=file, **options)
    try:
        for _ in range(20 * cpu_seconds):  # in steps, so that time spent suspended does not count
            with contextlib.suppress(subprocess.TimeoutExpired):
                return process.wait(1)
        return -signal.SIGXCPU
    finally:
        end(process)


def build(command, where, results):
    """Runs a compiler or a linker, and returns its warnings."""
    log = os.path.join(results, "build.log")
    status = run(command, BUILD_SECONDS, log, cwd=where)
    said = read(log)[:4000]
    if status != 0:
        raise Failure("compile error", said.strip() or ending(status))
    return said


def ending(status):
    if status == -signal.SIGXFSZ:
        return "printed more than %d MiB" % FILE_MIB
    return signal.strsignal(-status) if status < 0 else "exited with status %d" % status
