"""Takes down what a run has made, however the run ends: guard.py DIRECTORY

Waits until its standard input is closed, which happens when the run is over, and when its process was
killed. Then it ends every process that was started with a path below DIRECTORY, leaves the cluster as it was
that the run was attached to, if any, and removes DIRECTORY."""
import contextlib
import os
import shutil
import signal
import sys
import time

ATTACHED = "attached.json"  # in DIRECTORY: what must be undone (attach.py)
REAPER = "reaper"  # DIRECTORY/REAPER is in the command line of each reaper.py, whose descendants may have any
KILL_SECONDS = 60


def processes_of(directory, name=""):
    """Those that have a path below the directory as a word of their command line."""
    beginning = os.fsencode(os.path.join(directory, name))
    for pid in os.listdir("/proc"):
        if not pid.isdigit() or int(pid) == os.getpid():
            continue
        try:
            with open("/proc/%s/cmdline" % pid, "rb") as file:
                words = file.read().split(b"\0")
        except OSError:
            continue  # it has ended meanwhile
        if any(word.startswith(beginning) for word in words):
            yield int(pid)


def main():
    directory = os.path.realpath(sys.argv[1])
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: None)  # ignored, but not by what is started here
    print("ready", flush=True)
    sys.stdin.buffer.read()
    deadline = time.monotonic() + KILL_SECONDS
    while (reapers := list(processes_of(directory, REAPER))) and time.monotonic() < deadline:
        for pid in reapers:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)
        time.sleep(0.02)
    left = list(processes_of(directory))
    while left:
        for pid in left:
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
        time.sleep(0.02)
        left = list(processes_of(directory))
    if os.path.exists(os.path.join(directory, ATTACHED)):
        from mailraft.stress import attach
        attach.clean_up(directory)
    shutil.rmtree(directory, ignore_errors=True)


if __name__ == "__main__":
    main()
