"""All contenders by turns: each load of each one, round after round in one run.

What is timed, and what is counted apart, on servers of their own, as counting costs time. Costs are of one
command and of all servers of a contender together."""
import json
import os
import re
import shutil
import statistics
import struct
import subprocess
import time
from typing import NamedTuple

from mailraft.bench.clusters import Failed
from mailraft.harness import TOP, progress
from mailraft.harness.launcher import memory_kib


KEYS = 100000
OTHER_KEYS = 1000000  # values of other sizes go to keys from here on
NODE_PATH = os.environ.get("NODE_PATH") or os.path.join(TOP, "build", "node", "node_modules")


class Load(NamedTuple):
    """`rate` commands a second are due, whatever was answered; 0: the next ones follow the answers."""
    name: str
    clients: int
    pipeline: int = 1
    value: int = 256
    gets: int = 0
    rate: int = 0
    keys: int = KEYS
    first: int = 0
    pairs: bool = False  # writes and reads alternate
    at_follower: bool = False  # if the contender has one
    ioredis: bool = False  # the clients are tasks of tasks.js, which share a connection
    options: tuple[str, ...] = ()  # more options for load.c
    program: tuple[str, ...] = ()  # runs instead of load.c, with the port, the clients and the seconds


SMALL = [Load("SET, 1 client", 1), Load("SET, 16", 16), Load("SET, 64", 64), Load("SET, 256", 256),
         Load("SET, 64 x 16", 64, 16)]
QUICK = SMALL + [Load("GET, 64", 64, gets=100)]
ALL = SMALL + [Load("SET, 64, 16 bytes", 64, value=16, first=OTHER_KEYS),
               Load("SET, 64, 1 KiB", 64, value=1024, first=OTHER_KEYS),
               Load("half GET, 64", 64, gets=50), Load("GET, 1 client", 1, gets=100),
               Load("GET, 64", 64, gets=100), Load("GET, 64 x 16", 64, 16, gets=100)]
HEADLINE = SMALL + [load for load in ALL if load.gets == 100]
OF_DESIGNS = [load for load in QUICK if load.clients in (1, 64)]
OPEN = [Load("%s SET/s" % format(rate, ","), 64, rate=rate) for rate in (1000, 4000, 10000, 20000, 40000)]
BUSY_AT_MOST = 0.8  # of what a contender reached in a closed loop: beyond it an open loop shows a queue

COUNTED_SECONDS = 0.4
EVENTS = ["raw_syscalls:sys_enter", "syscalls:sys_enter_futex"]
TIMED = ["rate", "p50", "p99", "p999", "longest", "cpu", "leader_cpu", "waits", "preempted", "disk", "memory"]
COUNTED = ["calls", "futexes", "locks", "allocations"]


def written_to(directory):
    """Bytes that the whole machine has written to the disk of a directory, the file system's own
    included: what /proc/PID/io says is of whole folios, up to megabytes for a byte. 0 where the disk is
    not known."""
    device = os.stat(directory).st_dev
    try:
        with open("/sys/dev/block/%d:%d/stat" % (os.major(device), os.minor(device))) as stat:
            return int(stat.read().split()[6]) * 512
    except OSError:
        return 0


def machine_used():
    """Microseconds of processor that all have used, and that the host of a virtual machine has taken."""
    with open("/proc/stat") as stat:
        user, nice, system, _, _, irq, softirq, steal = map(int, stat.readline().split()[1:9])
    return (user + nice + system + irq + softirq + steal) * 1000000 / os.sysconf("SC_CLK_TCK")


def perf_counts():
    """Whether perf is here and may count system calls."""
    if shutil.which("perf") is None:
        return False
    done = subprocess.run(["perf", "stat", "-e", ",".join(EVENTS), "true"], stdout=subprocess.DEVNULL,
                          stderr=subprocess.PIPE, text=True)
    return done.returncode == 0 and "<not" not in done.stderr


def cpu_us(pid):
    return time.clock_gettime_ns(~pid << 3 | 2) / 1000  # a process's clock: clock_getcpuclockid(3)


def rotated(contenders, done):
    """The order of the round after `done` others; the first round has the given order.

    A run inherits the snapshots and write-back of the one before it. So the rounds form a balanced Latin square:
    in n rounds (2n if n is odd) each of n contenders takes each position, and follows each other one, equally often."""
    contenders = list(contenders)
    count = len(contenders)
    zigzag = [(place + 1) // 2 if place % 2 else -(place // 2) % count for place in range(count)]
    order = [contenders[zigzag.index((symbol + done) % count)] for symbol in zigzag]
    return order[::-1] if count % 2 and done // count % 2 else order


def used(pids, directory):
    """Of all these processes and their threads: microseconds of processor, how often a thread slept
    and how often it was put aside; and bytes to the disk by anybody."""
    cpu = waits = preempted = 0
    for pid in pids:
        cpu += cpu_us(pid)
        for task in os.listdir("/proc/%d/task" % pid):
            try:
                with open("/proc/%d/task/%s/status" % (pid, task)) as status:
                    text = status.read()
            except OSError:
                continue  # it has just ended
            if "State:\tZ" in text:
                raise ProcessLookupError("process %d is dead" % pid)
            waits += int(re.search(r"\nvoluntary_ctxt_switches:\s+(\d+)", text).group(1))
            preempted += int(re.search(r"\nnonvoluntary_ctxt_switches:\s+(\d+)", text).group(1))
    return {"cpu": cpu, "leader_cpu": cpu_us(pids[0]), "waits": waits, "preempted": preempted,
            "disk": written_to(directory)}


def counted(contender):
    with open(contender.counts, "rb") as file:
        return struct.unpack("QQ", file.read(16))


class Turns:
    def __init__(self, build, directory, seconds):
        self.program = os.path.join(build, "load")
        self.directory, self.seconds = directory, seconds

    def run(self, contender, port, *words, before=()):
        """What load.c says of a run; `before` are words before the command."""
        words = [*before, self.program, *contender.speech, *words[:-3], str(port), *words[-3:]]
        return self.result(contender, words)

    def result(self, contender, words):
        done = subprocess.run(list(map(str, words)), stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              text=True, env={**os.environ, "NODE_PATH": NODE_PATH})
        if done.returncode != 0:
            raise Failed("%s: %s" % (contender.name, done.stderr.strip() or "%s exited with status %d" % (
                words[0], done.returncode)))
        return {**json.loads(done.stdout), "said": done.stderr.strip()}

    def load(self, contender, port, load, seconds, before=()):
        if load.program:
            return self.result(contender, [*before, *load.program, port, load.clients, seconds])
        if load.ioredis:
            return self.result(contender, [*before, "node", os.path.join(os.path.dirname(__file__), "tasks.js"),
                                           port, load.clients, seconds, load.keys, load.value, load.gets])
        words = ["--keys", load.keys, "--first", load.first, "--value", load.value, "--gets", load.gets]
        words += ["--rate", load.rate] if load.rate else []
        words += ["--pairs"] if load.pairs else []
        return self.run(contender, port, *words, *load.options, load.clients, load.pipeline, seconds, before=before)

    def time(self, contender, load, seconds=None):
        """One load: what load.c says, and what it cost the servers."""
        port, pids = contender.find()
        try:
            began, machine = time.monotonic(), machine_used()
            before, cpu_before = used(pids, self.directory), list(map(cpu_us, pids))
            row = self.load(contender, contender.follower(port) if load.at_follower else port, load,
                            seconds or self.seconds)
            row["busiest_cpu"] = max(cpu_us(pid) - then for pid, then in zip(pids, cpu_before)) / row["sent"]
            after = used(pids, self.directory)
            machine, took = machine_used() - machine, time.monotonic() - began
            memory = sum(memory_kib(pid) for pid in pids) / 1024
        except OSError as error:
            raise Failed("a server of %s exited: %s" % (contender.name, error))
        row["load_cpu"], row["moved"] = row["cpu"], contender.find()[0] != port
        rest = machine - row["load_cpu"] * row["sent"] - (after["cpu"] - before["cpu"])
        row["others"] = max(rest / took / 1e6, 0)  # processors that others kept busy
        return {**row, "memory": memory, **{key: (after[key] - before[key]) / row["sent"] for key in after}}

    def count(self, contender, load, perf):
        """System calls, those of them for locks and wake-ups, locks and allocations of a command."""
        port, pids = contender.find()
        file = os.path.join(self.directory, "perf")
        words = []
        if perf:
            words = ["perf", "stat", "-x,", "-o", file, "-e", ",".join(EVENTS), "-p",
                     ",".join(map(str, pids)), "--"]
        before = counted(contender) if contender.counts else None
        sent = self.load(contender, port, load, COUNTED_SECONDS, words)["sent"]
        own = [(now - then) / sent for now, then in zip(counted(contender), before)] if before else [None] * 2
        calls = [None, None]
        if perf:
            with open(file) as lines:
                found = {line.split(",")[2]: line.split(",")[0] for line in lines if "sys_enter" in line}
            calls = [int(found[event]) / sent for event in EVENTS]
        return dict(zip(COUNTED, calls + own))

    def fill(self, contenders, keys=KEYS, *options):
        """All keys are there, files have been made and memory touched: no server is new when it is
        timed."""
        for contender in contenders:
            said = self.run(contender, contender.find()[0], "--fill", "--keys", keys, *options, 64, 16, 1)
            if said["errors"]:
                raise Failed("%s cannot be filled: %s" % (contender.name, said["said"]))

    def time_all(self, contenders, loads, rounds, note, rows=None):
        """{(load, contender): its runs}, added to `rows`."""
        rows = {} if rows is None else rows
        shown = progress.Progress(rounds * len(loads) * len(contenders))
        for done in range(rounds):
            note("round %d of %d" % (done + 1, rounds))
            for load in loads:
                able = [contender for contender in contenders if contender.reads or not load.gets]
                for _ in range(len(contenders) - len(able)):
                    shown.next()
                for contender in rotated(able, done):
                    shown.next()
                    reached = [run["rate"] for run in rows.get((SMALL[2], contender.name), [])]
                    if load.rate and reached and load.rate > BUSY_AT_MOST * min(reached):
                        continue
                    row = self.time(contender, load)
                    if row["errors"]:
                        note("%s, %s: %d errors; %s" % (contender.name, load.name, row["errors"],
                                                        row["said"]))
                    if row["moved"]:
                        note("%s, %s: the leader changed meanwhile" % (contender.name, load.name))
                    rows.setdefault((load, contender.name), []).append(row)
        progress.draw("")
        return rows

    def count_all(self, contenders, loads, note):
        """{(load, contender): counts of a command}"""
        perf = perf_counts()
        if not perf:
            note("system calls are not counted: perf is missing or not permitted")
        self.fill(contenders)
        return {(load, contender.name): self.count(contender, load, perf)
                for load in loads for contender in contenders if contender.reads or not load.gets}


def summary(rows, counts):
    """A list of what is known of each load and contender, in the order they were measured in. Ratios are
    of runs in the same round: the machine's own ups and downs fall on both."""
    found = []
    for (load, name), runs in rows.items():
        median = {key: statistics.median(run[key] for run in runs) for key in TIMED}
        rates = [run["rate"] for run in runs]
        for other, key in (("bound", "of_bound"), ("Redis", "of_redis")):
            ratios = [rate / max(base["rate"], 1) for rate, base in zip(rates, rows.get((load, other), []))]
            median[key] = statistics.median(ratios) if ratios else None
        found.append({"load": load.name, "server": name, "open": load.rate, **median,
                      "spread": (max(rates) - min(rates)) / 2 / max(median["rate"], 1),
                      "errors": sum(run["errors"] for run in runs),
                      **counts.get((load, name), dict.fromkeys(COUNTED)), "runs": runs})
    return found


def number(figure):
    """Three digits, or all before the point."""
    if figure is None:
        return "-"
    return format(figure, ",.0f" if figure >= 100 else ".1f" if figure >= 10 else ".2f")


def table(titles, rows):
    print("| %s |\n%s|" % (" | ".join(titles), "|---" * len(titles)))
    for row in rows:
        print("| %s |" % " | ".join(row))
    print(flush=True)


def show_ratios(found):
    """A row for each load, a column for each server: the table for people in a hurry."""
    servers = list(dict.fromkeys(row["server"] for row in found))
    closed = [row for row in found if not row["open"]]
    cells = {(row["load"], row["server"]): "%s (%s, %s)" % (
        number(row["rate"]), number(row["of_bound"]), number(row["of_redis"])) for row in closed}
    print("Commands per second (relative to the no-consensus baseline, and to Redis):\n")
    table(["", *servers], [[load, *(cells.get((load, server), "-") for server in servers)]
                           for load in dict.fromkeys(row["load"] for row in closed)])


def show_costs(found):
    table(["", "server", "ops/s", "±", "p50, p99, p99.9 ms", "CPU µs", "leader's CPU µs", "sleeps", "preempted",
           "bytes to disk", "memory MiB"],
          [[row["load"], row["server"], number(row["rate"]), "%.0f %%" % (100 * row["spread"]),
            "%.3f, %.2f, %.2f" % (row["p50"], row["p99"], row["p999"]),
            *(number(row.get(key)) for key in ("cpu", "leader_cpu", "waits", "preempted", "disk", "memory"))] +
           (["%d errors" % row["errors"]] if row["errors"] else []) for row in found])
    others = [run["others"] for row in found for run in row["runs"]]
    print("Background load during the measurement: %.2f CPUs (median), %.2f at most. Lower is more "
          "reliable.\n" % (statistics.median(others), max(others)))


def show_counts(found):
    rows = [row for row in found if any(row[key] is not None for key in COUNTED)]
    if rows:
        print("Per command, summed over all servers, in a separate run:\n")
        table(["", "server", "system calls", "of these futex", "locks", "allocations"],
              [[row["load"], row["server"], *(number(row[key]) for key in COUNTED)] for row in rows])
