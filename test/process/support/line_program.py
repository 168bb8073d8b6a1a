"""A client program that a test drives through its standard input."""
import os
import select
import subprocess

from cluster import PATIENCE, TOP, die_with_parent

SOURCES = os.path.join(TOP, "test", "process", "libraries")
INSTALLED = os.path.join(TOP, "build", "libraries")
RETRIES = 5 * PATIENCE  # a library's own retries can take minutes


class Program:
    """Replies to each line with one line. `installed` holds its libraries."""

    def __init__(self, case, *words, installed=INSTALLED):
        case.assertTrue(os.path.isdir(installed), "run tools/setup extended and tools/setup libraries")
        self.process = case.enterContext(subprocess.Popen(
            list(map(str, words)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent,
            env={**os.environ, "NODE_PATH": os.path.join(installed, "node_modules")}))
        case.addCleanup(self.process.kill)

    def send(self, line):
        print(line, file=self.process.stdin, flush=True)

    def read(self):
        assert select.select([self.process.stdout], [], [], RETRIES)[0], "the client hangs"
        reply = self.process.stdout.readline()
        assert reply, "the client has exited"
        return reply.strip()

    def __call__(self, line):
        self.send(line)
        return self.read()
