"""Unmodified client libraries under load, and an account of what became of each of their operations.

The programs are libraries/writer.*. Each input line "KIND ID COUNT" starts one operation, concurrently with earlier
ones, and the program prints "ID ok" or "ID ERROR" when the library returns. A client increments the field ID of its
hash COUNT times, in the way that KIND names. A producer enqueues a job, whose worker appends ID to $JOBS_DONE.
Celery also appends it to $JOBS_DONE.requeued if a worker had put the job back into the queue."""
import collections
import contextlib
import itertools
import json
import os
import re
import signal
import subprocess
import sys
import threading
from pathlib import Path

from cluster import TOP, die_with_parent
from line_program import INSTALLED, SOURCES

NODE_PATH = Path(TOP, "build/node/node_modules")
CURRENT_PYTHON = Path(TOP, "build/queues/bin/python")
IN_FLIGHT_MAX = 8
BACKLOG_MAX = 20  # jobs that wait for a worker
# redis-py sends the long pipeline in two parts.
OPERATIONS = [("command", 1), ("pipeline", 10), ("transaction", 2), ("script", 1)] * 3 + [("pipeline", 200)]
REFUSAL = re.compile(r"CLUSTERDOWN|ClusterDown|nothing was executed|\bTIMEOUT\b|\bBUSY\b|UNBLOCKED")


class Client:
    """`label` names the library in the manual. It gets an operation at every `period`th tick."""

    def __init__(self, label, *command, period=1):
        self.label, self.command, self.period = label, command, period
        self.name = re.sub(r"\W+", "-", label)
        self.counts = []  # by ID
        self.results = {}
        self.operations = itertools.cycle(OPERATIONS)

    def start(self, case, access):
        self.case, self.access = case, access
        self.log = Path(case.directory, self.name + ".log")
        self.done = Path(case.directory, self.name + ".done")
        self.done.touch()
        self.process = self.spawn(self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        threading.Thread(target=self.collect, daemon=True).start()

    def spawn(self, command, **streams):
        def end():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        environment = {**os.environ, "JOBS_DONE": str(self.done), "NODE_PATH": str(NODE_PATH)}
        words = [*self.access.prefix, *command, self.access.mode, self.name, *self.access.addresses]
        with self.log.open("a") as log:
            process = subprocess.Popen(words, **{"stdin": subprocess.DEVNULL, "stdout": log, **streams}, stderr=log,
                                       env=environment, text=True, start_new_session=True, preexec_fn=die_with_parent)
        self.case.addCleanup(end)
        return process

    def collect(self):
        for line in self.process.stdout:
            number, _, result = line.strip().partition(" ")
            self.results[int(number)] = result

    def has_room(self):
        return len(self.counts) - len(self.results) < IN_FLIGHT_MAX

    def tick(self, number):
        if number % self.period == 0 and self.has_room() and self.process.poll() is None:
            kind, count = next(self.operations)
            self.counts.append(count)
            print(kind, len(self.counts) - 1, count, file=self.process.stdin, flush=True)

    def supervise(self):
        assert self.process.poll() is None, f"{self.label} has exited:\n{self.log.read_text()[-3000:]}"

    def acknowledged(self):
        return {number for number, result in self.results.copy().items() if result == "ok"}

    def progress(self):
        return len(self.acknowledged())

    def has_finished(self):
        return len(self.results) == len(self.counts)

    def executions(self, store):
        """How often each operation was executed. A part of a pipeline counts as a fraction."""
        return {int(number): int(count) / self.counts[int(number)] for number, count in store.hscan_iter(self.name)}

    def account(self, store):
        executions = self.executions(store)
        errors = collections.Counter(result for result in self.results.values() if result != "ok")
        lines = [*errors.elements(), *self.log.read_text(errors="replace").splitlines()]
        kinds = {OPERATIONS[number % len(OPERATIONS)][0] for number, result in self.results.items() if result != "ok"}
        duplicates = sum(count > 1 for count in executions.values())
        return {"operations": len(self.counts), "errors": errors.total(), "texts": dict(errors.most_common(3)),
                "failed_kinds": sorted(kinds),
                "refusals": sum(bool(REFUSAL.search(line)) for line in lines),
                "unanswered": len(self.counts) - len(self.results),
                "duplicates": duplicates, "written_twice": duplicates,
                "lost": sum(executions.get(number, 0) < 1 for number in self.acknowledged()), "exits": 0}


class Queue(Client):
    """A producer and a worker. Like a service manager, this restarts a worker that exits."""

    def start(self, case, access):
        super().start(case, access)
        self.requeued = Path(f"{self.done}.requeued")
        self.requeued.touch()
        self.exits = 0
        self.start_worker()

    def start_worker(self):
        self.worker = self.spawn([*self.command[:-1], self.command[-1] + "-worker"])

    def supervise(self):
        super().supervise()
        if self.worker.poll() is not None:
            self.exits += 1
            self.start_worker()

    def finished(self):
        return [int(line) for line in self.done.read_text().split("\n")[:-1]]

    def has_room(self):
        later = range(max(self.finished(), default=0), len(self.counts))
        return super().has_room() and sum(self.results.get(number) == "ok" for number in later) < BACKLOG_MAX

    def progress(self):
        return len(self.finished())

    def has_finished(self):
        return super().has_finished() and self.acknowledged() <= set(self.finished())

    def executions(self, store):
        return collections.Counter(self.finished())

    def account(self, store):
        first_deliveries = self.executions(store) - collections.Counter(map(int, self.requeued.read_text().split()))
        return {**super().account(store), "exits": self.exits,
                "written_twice": sum(count > 1 for count in first_deliveries.values())}


def release(version):
    return ".".join(version.strip().split(".")[:2])


def node_library(kind, label, package, **options):
    version = json.loads((NODE_PATH / package / "package.json").read_text())["version"]
    return kind(f"{label} {release(version)}", "node", SOURCES + "/writer.js", label.lower(), **options)


def python_library(kind, label, package, python, **options):
    version = subprocess.check_output(
        [python, "-c", f"import importlib.metadata as m; print(m.version('{package}'))"], text=True)
    return kind(f"{label} {release(version)}", python, SOURCES + "/writer.py", label.lower(), **options)


def common_libraries(python=sys.executable):
    """Those of `tools/setup extended`."""
    return [python_library(Client, "redis-py", "redis", python), node_library(Client, "ioredis", "ioredis"),
            node_library(Client, "node-redis", "@redis/client"), node_library(Queue, "BullMQ", "bullmq", period=3)]


def all_libraries():
    assert CURRENT_PYTHON.exists(), "run tools/setup extended and tools/setup libraries"
    go, sidekiq = (release(subprocess.check_output(["dpkg-query", "-Wf", "${Version}", package], text=True))
                   for package in ("golang-gopkg-redis.v5-dev", "ruby-sidekiq"))
    libraries = [Client(f"go-redis {go}", INSTALLED + "/go-writer", "default"),
                 Client(f"go-redis {go}, MaxRetries 3", INSTALLED + "/go-writer", "retries"),
                 python_library(Queue, "Celery", "celery", CURRENT_PYTHON, period=3),
                 python_library(Queue, "RQ", "rq", CURRENT_PYTHON, period=10),
                 Queue(f"Sidekiq {sidekiq}", "ruby", SOURCES + "/writer.rb", "sidekiq", period=3)]
    return sorted(common_libraries(CURRENT_PYTHON) + libraries, key=lambda each: isinstance(each, Queue))
