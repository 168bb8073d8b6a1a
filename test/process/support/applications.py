"""Unmodified client libraries under load, and an account of what became of each of their operations.

The programs are libraries/writer.*. Each input line "KIND ID COUNT" starts one operation, concurrently with earlier
ones, and the program prints "ID ok" or "ID ERROR" when the library returns. A client increments the field ID of its
hash COUNT times, in the way that KIND names. A producer enqueues a job, whose worker appends ID to $JOBS_DONE.
Celery also appends it to $JOBS_DONE.requeued if a worker had put the job back into the queue. A publisher's worker is
a subscriber. A client with WATCH reads the length of its list, and appends "ID LENGTH" in a transaction."""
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
import time
from pathlib import Path

from cluster import TOP, die_with_parent
from line_program import SOURCES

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
        self.sent_at = []  # by ID
        self.slowest = 0  # seconds of an operation, which show whether the library's own timeout has passed
        self.results = {}
        self.has_stopped = False  # it made no progress after a fault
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
        environment = {**os.environ, **self.access.environment, "JOBS_DONE": str(self.done),
                       "NODE_PATH": str(NODE_PATH), "PYTHONPATH": os.path.join(TOP, "tools")}
        words = [*self.access.prefix, *command, self.access.mode, self.name, *self.access.addresses]
        with self.log.open("a") as log, self.access.host.inside():
            process = subprocess.Popen(words, **{"stdin": subprocess.DEVNULL, "stdout": log, **streams}, stderr=log,
                                       env=environment, text=True, start_new_session=True, preexec_fn=die_with_parent)
        self.case.addCleanup(end)
        return process

    def collect(self):
        for line in self.process.stdout:
            number, _, result = line.strip().partition(" ")
            self.slowest = max(self.slowest, time.monotonic() - self.sent_at[int(number)])
            self.results[int(number)] = result

    def has_room(self):
        return len(self.counts) - len(self.results) < IN_FLIGHT_MAX

    def tick(self, number):
        if number % self.period == 0 and self.has_room() and self.process.poll() is None:
            kind, count = next(self.operations)
            self.counts.append(count)
            self.sent_at.append(time.monotonic())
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
        duplicates = sum(count > 1 for count in executions.values())
        return {"operations": len(self.counts), "errors": errors.total(), "texts": dict(errors.most_common(3)),
                "refusals": sum(bool(REFUSAL.search(line)) for line in lines),
                "unanswered": len(self.counts) - len(self.results), "stopped": int(self.has_stopped),
                "duplicates": duplicates, "written_twice": duplicates, "slowest": round(self.slowest, 1),
                "lost": sum(executions.get(number, 0) < 1 for number in self.acknowledged())}


class Watcher(Client):
    """A lost update is a transaction that ran although another one had changed the list since it was read."""

    def entries(self, store):
        return [tuple(map(int, entry.split())) for entry in store.lrange(self.name, 0, -1)]

    def executions(self, store):
        return collections.Counter(number for number, _ in self.entries(store))

    def account(self, store):
        entries = self.entries(store)
        unseen = ({other for other, _ in entries[length:at]} - {number} for at, (number, length) in enumerate(entries))
        return {**super().account(store), "lost_updates": sum(map(bool, unseen))}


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
        """The last job is done. Those that were enqueued concurrently with it can still follow."""
        return super().has_finished() and max(self.acknowledged()) in self.finished()

    def executions(self, store):
        return collections.Counter(self.finished())

    def account(self, store):
        first_deliveries = self.executions(store) - collections.Counter(map(int, self.requeued.read_text().split()))
        return {**super().account(store), "exits": self.exits,
                "written_twice": sum(count > 1 for count in first_deliveries.values())}


class RecoveringQueue(Queue):
    """It delivers a job again if its worker has not finished it after some time."""

    def has_finished(self):
        return super().has_finished() and self.acknowledged() <= set(self.finished())


class Subscription(Queue):
    """A publisher and a subscriber. Messages count once the subscriber has received one."""

    def start(self, case, access):
        super().start(case, access)
        self.first_counted = 0

    def tick(self, number):
        super().tick(number)
        if self.done.stat().st_size == 0:
            self.first_counted = len(self.counts)

    def has_room(self):
        return Client.has_room(self)

    def account(self, store):
        received, acknowledged = sorted(set(self.finished())), self.acknowledged()
        missed = {number for number in acknowledged.difference(received) if number >= self.first_counted}
        gaps = [self.sent_at[after] - self.sent_at[before] for before, after in zip(received, received[1:])
                if not missed.isdisjoint(range(before, after))]
        return {**super().account(store), "lost": 0, "missed": len(missed), "gap": round(max(gaps, default=0), 2)}


def release(version):
    return ".".join(version.strip().split(".")[:2])


def node_label(name, package):
    return f"{name} {release(json.loads((NODE_PATH / package / 'package.json').read_text())['version'])}"


def python_label(name, package, python):
    code = f"import importlib.metadata as m; print(m.version('{package}'))"
    return f"{name} {release(subprocess.check_output([python, '-c', code], text=True))}"


def common_libraries(python=sys.executable):
    """Those of `tools/setup extended`."""
    in_python, in_node = (python, SOURCES + "/writer.py"), ("node", SOURCES + "/writer.js")
    clients = [(python_label("redis-py", "redis", python), in_python, "redis-py"),
               (node_label("ioredis", "ioredis"), in_node, "ioredis"),
               (node_label("node-redis", "@redis/client"), in_node, "node-redis")]
    return [*(Client(label, *program, role) for label, program, role in clients),
            # With OpenSSL 3.6, Python repeats one connection's EPIPE on the thread's others, which would cause resends.
            Client("go-redis 9 (imitation)", sys.executable, SOURCES + "/writer.py", "go-redis"),
            *(Watcher(f"WATCH in {role}", *program, role + "-watch", period=3) for _, program, role in clients),
            *(Subscription(f"Pub/sub in {role}", *program, role + "-pubsub") for _, program, role in clients),
            RecoveringQueue(node_label("BullMQ", "bullmq"), *in_node, "bullmq", period=3)]


def all_libraries():
    assert CURRENT_PYTHON.exists(), "run tools/setup extended and tools/setup libraries"
    in_python = CURRENT_PYTHON, SOURCES + "/writer.py"
    sidekiq = release(subprocess.check_output(["dpkg-query", "-Wf", "${Version}", "ruby-sidekiq"], text=True))
    queues = [Queue(python_label("Celery", "celery", CURRENT_PYTHON), *in_python, "celery", period=3),
              Queue(python_label("RQ", "rq", CURRENT_PYTHON), *in_python, "rq", period=10),
              Queue(f"Sidekiq {sidekiq}", "ruby", SOURCES + "/writer.rb", "sidekiq", period=3)]
    order = Client, RecoveringQueue, Queue, Watcher, Subscription
    return sorted(common_libraries(CURRENT_PYTHON) + queues, key=lambda each: order.index(type(each)))
