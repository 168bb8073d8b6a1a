"""Runs the checkout's raftlab."""
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from cluster import BUILD, TOP

SOLUTIONS = Path(TOP, "test", "lab")
RELEASE_ONLY = pytest.mark.skipif(os.path.basename(BUILD) != "release", reason="raftlab uses the release build")


def in_ci(names, *chosen):
    """Parameters, of which all but the chosen ones are left to the nightly tier."""
    return [name if name in chosen else pytest.param(name, marks=pytest.mark.nightly) for name in names]


def raftlab(*words, **options):
    done = subprocess.run([sys.executable, os.path.join(TOP, "tools/raftlab"), *map(str, words)], capture_output=True,
                          text=True, timeout=600, **options)
    assert "Traceback" not in done.stderr, done.stderr
    return done


def grade(directory, *words):
    done = raftlab("grade", directory, "--json", "--time-limit=60", *words)
    assert done.stderr == ""  # no compiler warning
    return json.loads(done.stdout)


def failures(result):
    return {test["name"]: test["failure"] for test in result["tests"] if test["failure"]}


def edit(directory, edits):
    """Each edit is a file's name, a text that occurs in it once, and its replacement."""
    for name, old, new in edits:
        text = (directory / name).read_text()
        assert text.count(old) == 1, old
        (directory / name).write_text(text.replace(old, new))
