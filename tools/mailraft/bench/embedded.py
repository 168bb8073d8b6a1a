#!/usr/bin/python3
"""embedded.py - writes a second through a library: mailraft beside canonical/raft, by turns.

    tools/mailraft/bench/embedded.py BUILD_DIR [ROUNDS]

Three servers with an empty machine, in three processes and in one; 16-byte writes, of which so many are
under way. Medians, as a Markdown table. `make bench-embedded` builds what this needs, and runs it."""
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile

NAMES = {"embedded": "mailraft", "embedded_raft": "canonical/raft"}
SECONDS = "2"


def measure(program, how, window):
    directory = tempfile.mkdtemp(prefix="embedded-")
    try:
        done = subprocess.run([program, how, SECONDS, str(window), "16", directory], text=True,
                              stdout=subprocess.PIPE, timeout=60, check=True)
        return tuple(map(int, re.match(r"(\d+) writes/s, p50 (\d+) us", done.stdout).groups()))
    finally:
        shutil.rmtree(directory)


def main():
    build, rounds = sys.argv[1], int((sys.argv[2:] or ["3"])[0])
    print("| servers in | in flight | %s | ratio |" % " | ".join(
        "%s: writes/s, p50" % name for name in NAMES.values()))
    print("|---|---|---|---|---|")
    for how in ("three", "one"):
        for window in (1, 16, 256):
            runs = {name: [] for name in NAMES}
            for done in range(rounds):
                for name, found in list(runs.items())[::-1 if done % 2 else 1]:
                    found.append(measure(os.path.join(build, name), how, window))
            middle = {name: [statistics.median(column) for column in zip(*found)]
                      for name, found in runs.items()}
            cells = ["%s, %d µs" % (format(int(rate), ","), took) for rate, took in middle.values()]
            first, second = (rate for rate, _ in middle.values())
            print("| %s process%s | %d | %s | %.2f |" % (
                how, "es" if how == "three" else "", window, " | ".join(cells), first / second),
                flush=True)


main()
