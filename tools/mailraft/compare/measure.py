"""Real clusters of three servers, of each design in turn, on this machine.

Every measurement gets a fresh cluster, and the designs take turns, so that whatever else the
machine does hits all alike; what is reported is the median of the runs. Each result is saved as
soon as it is known, and a series that was cut short goes on where it ended."""
import collections
import hashlib
import json
import os
import platform
import shutil
import statistics
import struct
import subprocess
import time

from mailraft.bench import costs, turns
from mailraft.bench.clusters import Failed, Mailraft
from mailraft.bench.fail_over import fail_over
from mailraft.compare import drawing
from mailraft.compare.page import Lines, figures, heading, paragraph, table
from mailraft.harness import inputs, resp

# Clients, and commands in a pipeline.
LOADS = {"1 client": (1, 1), "16 clients": (16, 1), "64 clients": (64, 1), "256 clients": (256, 1),
         "16 clients, pipeline of 16": (16, 16)}
FAIL_OVER, PATH = "fail-over", "the path of a write"
VALUE_SIZE = 256
COUNTED_WRITES = 2000
# As in bench/count.c, without the allocations.
COUNTS = ("locks taken", "of these, contended", "waits for a condition",
          "wake-ups given", "fdatasync", "messages sent (sendmsg, send)")


ATTEMPTS = 3  # at each measurement: on a busy machine leadership may move in the midst of one


def attempt(say, place, measure_in):
    """What measure_in(place) finds in a new place, where it may have failed before; None when that was
    always so: all else that was measured is kept."""
    for number in range(ATTEMPTS):
        try:
            return measure_in("%s-%d" % (place, number))
        except (Failed, OSError, resp.Refusal, subprocess.SubprocessError) as error:
            say("    attempt %d of %d failed: %s" % (number + 1, ATTEMPTS, error))
    return None


def run_load(cluster, what, seconds):
    load = turns.Load(what, *LOADS[what], value=VALUE_SIZE)
    row = turns.Turns(cluster.build, cluster.directory, seconds).load(cluster, cluster.find()[0], load, seconds)
    if row["errors"]:
        raise Failed(row["said"])
    return {"rps": row["rate"], "p50_latency_ms": row["p50"], "p99_latency_ms": row["p99"]}


# ---- what a write passes through ----

def counters(server):
    """The values of COUNTS, and the voluntary context switches by kind of thread."""
    switches = collections.Counter()
    for name, (_, sleeps) in costs.thread_counts(server.popen.pid).items():
        switches[name.rstrip("0123456789 ")] += sleeps
    with open(server.environment["COUNT_FILE"], "rb") as file:
        return struct.unpack("Q8x5Q", file.read()), switches


def write_one_by_one(server, count):
    with resp.Connection(server.address, 30) as client:
        for i in range(count):
            client.ask("SET", "k%d" % (i % 100), "x" * VALUE_SIZE)


def path_of_a_write(cluster):
    """For the leader and one follower: what one committed write of a single client costs."""
    number = cluster.leader(cluster.servers)
    roles = {"leader": cluster.servers[number], "follower": cluster.servers[number % 3 + 1]}
    write_one_by_one(roles["leader"], 200)
    before = {role: counters(server) for role, server in roles.items()}
    write_one_by_one(roles["leader"], COUNTED_WRITES)
    found = {}
    for role, server in roles.items():
        counts, switches = counters(server)
        found[role] = {"counts": [(b - a) / COUNTED_WRITES for a, b in zip(before[role][0], counts)],
                       "threads": len(server.thread_states()),
                       "switches": {name: n / COUNTED_WRITES for name, n in (switches - before[role][1]).items()}}
    return found


# ---- the machine ----

def sync_seconds(directory, count=200):
    """What one small fdatasync takes here, in the median."""
    path = os.path.join(directory, "probe")
    took = []
    file = os.open(path, os.O_CREAT | os.O_WRONLY, 0o600)
    try:
        os.write(file, bytes(count * 512))
        os.fsync(file)
        for i in range(count):
            os.pwrite(file, b"x" * 512, i * 512)
            begun = time.monotonic()
            os.fdatasync(file)
            took.append(time.monotonic() - begun)
    finally:
        os.close(file)
        os.unlink(path)
    return statistics.median(took)


def machine(directory):
    return ("%s, Linux %s, %d CPUs, initial load %.1f; one fdatasync of 512 bytes took %.0f "
            "µs" % (platform.machine(), platform.release(), os.cpu_count(),
                              os.getloadavg()[0], sync_seconds(directory) * 1e6))


# ---- all of it ----

class Measured:
    """A series of measurements, kept in DIRECTORY/measured.json."""

    def __init__(self, designs, raftd, directory, runs, seconds, kills):
        self.designs, self.raftd, self.directory = designs, raftd, directory
        self.runs, self.seconds, self.kills = runs, seconds, kills
        self.path = os.path.join(directory, "measured.json")
        with open(raftd, "rb") as program:
            self.setup = [hashlib.sha256(program.read()).hexdigest(), runs, seconds, kills]
        # Each run begins with another design: none is always first.
        self.plan = [(run, what, designs[(run + i) % len(designs)]) for run in range(runs)
                     for what in [*LOADS, FAIL_OVER, PATH] for i in range(len(designs))]
        self.machine = machine(directory)
        self.results = {}
        self.resume()

    def resume(self):
        """Takes over an unfinished series of the same raftd with the same options."""
        try:
            saved = inputs.read_object(self.path)
            if saved["setup"] == self.setup and len(saved["results"]) < len(self.plan):
                self.results = {tuple(key): value for key, value in saved["results"]}
        except (FileNotFoundError, ValueError, KeyError, TypeError):
            pass  # there is nothing to go on with

    def add(self, key, value):
        self.results[key] = value
        with open(self.path + ".new", "w", encoding="utf-8") as file:
            json.dump({"setup": self.setup, "results": list(self.results.items())}, file)
        os.replace(self.path + ".new", self.path)

    def missing(self):
        return [key for key in self.plan if key not in self.results]

    def of(self, what, pick):
        """For each design, pick() of each of its results."""
        return [[pick(value) for key, value in self.results.items() if key[1:] == (what, design)]
                for design in self.designs]


def measure_one(found, what, design, where):
    cluster = Mailraft(where, os.path.dirname(found.raftd), design, design, counted=what == PATH,
                       settings=["background-sync 0ms"] if what == PATH else [])
    for server in cluster.servers.values():
        server.environment["COUNT_FILE"] = server.data + ".counts"
    try:
        cluster.start().leader(cluster.servers)
        if what == PATH:
            return path_of_a_write(cluster)
        if what == FAIL_OVER:
            return [fail_over(cluster) for _ in range(found.kills)]
        return run_load(cluster, what, found.seconds)
    finally:
        cluster.end()
        shutil.rmtree(where, ignore_errors=True)


def measure(found, say):
    """Takes the measurements that are missing. One that keeps failing is left out."""
    work = os.path.join(found.directory, "run-%d" % os.getpid())
    os.makedirs(work)
    todo, begun = found.missing(), time.monotonic()
    if found.results:
        say("keeping %d of %d measurements from %s" % (len(found.results), len(found.plan), found.path))
    try:
        for done, (run, what, design) in enumerate(todo):
            rest = ", about %d s to go" % ((time.monotonic() - begun) / done * (len(todo) - done)) if done else ""
            say("[%d/%d%s] run %d: %s, %s" % (done + 1, len(todo), rest, run + 1, design, what))
            value = attempt(say, os.path.join(work, str(done)),
                            lambda where: measure_one(found, what, design, where))
            if value is not None:
                found.add((run, what, design), value)
    finally:
        shutil.rmtree(work, ignore_errors=True)


# ---- the report: a series is (title, a list of values for each design, decimal places) ----

def load_series(found):
    for load in LOADS:
        yield "writes per second, " + load, found.of(load, lambda result: result["rps"]), 0
    for name, words in (("p50_latency_ms", "median"), ("p99_latency_ms", "99th percentile")):
        yield "latency of 1 client, %s, ms" % words, found.of("1 client", lambda result: result[name]), 3


def fail_over_series(found):
    yield "from killing the leader to the next write, ms", [sum(runs, []) for runs in found.of(FAIL_OVER, list)], 1


def cost_series(found, role):
    yield role + ": locks taken for one write", found.of(PATH, lambda run: run[role]["counts"][0]), 2
    yield role + ": hand-offs for one write (a thread goes to sleep)", found.of(
        PATH, lambda run: sum(run[role]["switches"].values())), 2


def path_series(found):
    for role in ("leader", "follower"):
        locks, hand_offs = cost_series(found, role)
        yield role + ": threads", found.of(PATH, lambda run: run[role]["threads"]), 0
        yield locks
        for i, words in enumerate(COUNTS[1:], 1):
            yield "%s: %s" % (role, words), found.of(PATH, lambda run: run[role]["counts"][i]), 2
        yield hand_offs
        switches = found.of(PATH, lambda run: run[role]["switches"])
        for name in sorted({name for runs in switches for run in runs for name in run if run[name] >= 0.05}):
            yield "%s: of these, thread “%s”" % (role, name), [[run.get(name, 0) for run in runs] for runs in switches], 2


def rows(series):
    def cell(values, places):
        if not values:
            return "not measured"
        middle, low, high = ("%.*f" % (places, pick(values)) for pick in (statistics.median, min, max))
        return middle if low == high else Lines([middle, low + " … " + high])

    return [[title] + [cell(values, places) for values in each] for title, each, places in series]


def plots(found):
    """The main results as bar charts."""
    series = [*load_series(found), *fail_over_series(found), *cost_series(found, "leader"), *cost_series(found, "follower")]
    charts = {title: drawing.bar_chart(title, [
        (design, round(statistics.median(values), places) if values else None, (min(values), max(values)) if values else None)
        for design, values in zip(found.designs, each)]) for title, each, places in series if any(each)}
    words = "Measured on this machine. A bar is the median; its whisker spans the lowest and the highest value."
    if found.missing():
        words += " %d of %d measurements are missing: run the same command again to add them." % (
            len(found.missing()), len(found.plan))
    return [paragraph(words), figures(charts)]


def times(runs):
    return "1 run" if runs == 1 else "%d runs" % runs


def blocks(found):
    runs = found.runs
    columns = [""] + found.designs
    return [heading(2, "What a committed write passes through"),
            paragraph("Per write, with three servers and one client that writes %d values of %d bytes sequentially; "
                      "the median of %s. A preloaded library counts the C library's locks and calls. A hand-off is a "
                      "voluntary context switch: a thread waits for another thread, another host or the disk. The "
                      "numbers include heartbeats and segment preallocation." %
                      (COUNTED_WRITES, VALUE_SIZE, times(runs))),
            table(columns, rows(path_series(found)), numbers=True),
            heading(2, "Measured side by side"),
            paragraph("Three servers on one machine and one disk, settings as shipped; each "
                      "design's cluster runs alone, one after the other, in %s. %s. Where the "
                      "ranges of two designs overlap, these runs do not tell them apart." %
                      (times(runs), found.machine)),
            heading(3, "Throughput and latency"),
            paragraph("raftbench's load, SET of %d bytes to the leader: the median of the runs, and "
                      "below it the slowest and the fastest." % VALUE_SIZE),
            table(columns, rows(load_series(found)), numbers=True),
            heading(3, "Fail-over"),
            paragraph("The leader's process is killed; until a write through another server "
                      "succeeds. %d kills a run." % found.kills),
            table(columns, rows(fail_over_series(found)), numbers=True)]
