"""Support code shared by the Python tools and the process tests. Imports are relative to tools/."""
import os
import subprocess
import sys
from pathlib import Path

# The checkout, or PREFIX/share/mailraft, which has the same layout.
TOP = str(Path(__file__).resolve().parents[3])
BUILD = os.path.join(TOP, "build", "release")
INSTALLED = not os.path.exists(os.path.join(TOP, "Makefile"))


def open_standard_streams() -> None:
    """Reopens closed standard descriptors, so that no file or socket gets one of their numbers."""
    for number in range(3):
        try:
            os.fstat(number)
        except OSError:
            os.open(os.devnull, os.O_RDWR)


def start_module(name: str, *arguments: str) -> subprocess.Popen[str]:
    """Runs a module such as mailraft.stress.guard in a new session, with pipes as its standard input and output."""
    return subprocess.Popen([sys.executable, "-B", "-m", name, *arguments], stdin=subprocess.PIPE,
                            stdout=subprocess.PIPE, text=True, start_new_session=True,
                            env={**os.environ, "PYTHONPATH": os.path.join(TOP, "tools"), "PYTHONSAFEPATH": "1"})
