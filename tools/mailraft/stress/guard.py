"""Takes down what a run has made, however the run ends: guard.py DIRECTORY

Waits until its standard input is closed, which happens when the run is over, and when its process was
killed. Then it ends every process that was started with a path below DIRECTORY, leaves the cluster as it was
that the run was attached to, if any, and removes DIRECTORY."""
import contextlib
import glob
import os
import shutil
import signal
import sys
import time

ATTACHED = "attached.json"  # in DIRECTORY: what must be undone (attach.py)
GROUPS = "groups"  # in DIRECTORY: a file for each process group of a target, whose command lines may be anything


def processes_of(directory):
    """Those that have a path below the directory as a word of their command line."""
    beginning = os.fsencode(directory) + b"/"
    for name in os.listdir("/proc"):
        if not name.isdigit() or int(name) == os.getpid():
            continue
        try:
            with open("/proc/%s/cmdline" % name, "rb") as file:
                words = file.read().split(b"\0")
        except OSError:
            continue  # it has ended meanwhile
        if any(word.startswith(beginning) for word in words):
            yield int(name)


def main():
    directory = os.path.realpath(sys.argv[1])
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: None)  # ignored, but not by what is started here
    print("ready", flush=True)
    sys.stdin.buffer.read()
    for path in glob.glob(os.path.join(glob.escape(directory), GROUPS, "*")):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(int(os.path.basename(path)), signal.SIGKILL)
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
