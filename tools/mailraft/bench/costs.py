"""What commands, messages, bytes and syncs cost on this machine: a table for `raftsim predict`.

Each thread of the servers tells the kernel's clock what it has worked under several loads, and the servers
count what they did meanwhile. That is as many equations as loads, with few unknowns: costs that explain all of
them best, in parts of what was worked, and are never below zero."""
import json
import operator
import os
import re
import statistics
import subprocess
import urllib.request

from mailraft.bench import clusters, turns
from mailraft.harness.patience import free_ports

LOADS = [turns.Load("1 client", 1), turns.Load("16", 16), turns.Load("64", 64), turns.Load("256", 256),
         turns.Load("64 x 16", 64, 16), turns.Load("64, 4 KiB", 64, value=4096, first=turns.OTHER_KEYS, keys=10000)]
FITTING_ROUNDS = 5000
# What a thread's work is made of, as the table names it; what is sent, synced and woken costs all the same.
WORKERS = ["client", "port", "leader", "follower", "reader"]
NAMES = [worker + what for worker in WORKERS for what in ("-turn", "-command", "-kib")]
NAMES += ["send", "sync-work", "wake-work"]


def thread_counts(pid):
    """{name: (microseconds, sleeps)} that the threads of this name have worked, and how often they had to be
    woken."""
    counts = {}
    for task in os.listdir("/proc/%d/task" % pid):
        base = "/proc/%d/task/%s/" % (pid, task)
        with open(base + "comm") as comm, open(base + "schedstat") as schedstat, open(base + "status") as status:
            name, worked = comm.read().strip(), int(schedstat.read().split()[0]) / 1000
            sleeps = int(re.search(r"\nvoluntary_ctxt_switches:\s+(\d+)", status.read()).group(1))
        before = counts.get(name, (0, 0))
        counts[name] = before[0] + worked, before[1] + sleeps
    return counts


def messages(port):
    """How many a server has sent to its peers."""
    with urllib.request.urlopen("http://127.0.0.1:%d/metrics" % port, timeout=10) as answer:
        return sum(map(int, re.findall(r'^mailraft_peer_sent_messages_total\{.*\} (\d+)$',
                                       answer.read().decode(), re.M)))


class Counted:
    """What all servers have done so far."""

    def __init__(self, cluster, http):
        self.leader = cluster.leader()
        self.threads = {n: thread_counts(server.popen.pid) for n, server in cluster.servers.items()}
        self.status = {n: cluster.status(n) for n in cluster.servers}
        self.sent = {n: messages(http + n) for n in cluster.servers}

    def since(self, before, numbers, key):
        return sum(self.status[n][key] - before.status[n][key] for n in numbers)

    def worked(self, before, numbers, thread):
        """Microseconds and sleeps of these servers' threads."""
        pairs = [(self.threads[n].get(thread, (0, 0)), before.threads[n].get(thread, (0, 0))) for n in numbers]
        return sum(now[0] - then[0] for now, then in pairs), sum(now[1] - then[1] for now, then in pairs)


def equations(load, row, before, after):
    """[(worker, microseconds, {name of a cost: how often})] of one load."""
    leader = after.leader
    followers = [n for n in after.status if n != leader]
    commands, answers = row["sent"], row["sent"] / load.pipeline
    frames = {n: after.sent[n] - before.sent[n] for n in after.sent}

    def equation(worker, worked, sleeps, turns_taken, copies=1, sends=0, syncs=0):
        return worker, worked, {worker + "-turn": turns_taken, worker + "-command": copies * commands,
                                worker + "-kib": copies * commands * load.value / 1024, "send": sends,
                                "sync-work": syncs, "wake-work": max(sleeps - syncs, 0)}

    def own(worker, numbers, **more):
        """Of the servers' own threads, which also sleep in each sync."""
        return equation(worker, *after.worked(before, numbers, "server"),
                        after.since(before, numbers, "raft_loop_rounds"),
                        syncs=after.since(before, numbers, "raft_syncs"), **more)

    return [equation("client", row["load_cpu"] * commands, row["sleeps"], answers),
            equation("port", *after.worked(before, [leader], "clients"), answers),
            own("leader", [leader], sends=answers + frames[leader]),
            own("follower", followers, copies=2),
            equation("reader", *after.worked(before, after.status, "peer-reader"), sum(frames.values()), copies=2)]


def fit(rows):
    """{name: cost}, none below zero, with the smallest squares of the errors in parts of what was worked: one
    after the other is made the best that it can be, again and again."""
    parts = [[counts.get(name, 0) / worked for name in NAMES] for _, worked, counts in rows if worked > 0]
    aims = [sum(column) for column in zip(*parts)]
    products = [[sum(row[a] * row[b] for row in parts) for b in range(len(NAMES))] for a in range(len(NAMES))]
    costs = [0.0] * len(NAMES)
    for _ in range(FITTING_ROUNDS):
        for at, line in enumerate(products):
            rest = aims[at] - sum(map(operator.mul, line, costs)) + line[at] * costs[at]
            costs[at] = max(0.0, rest / line[at]) if line[at] > 0 else 0.0
    return dict(zip(NAMES, costs))


def explained(costs, rows):
    """{worker: the median of the errors, in parts of what it worked}"""
    errors = {}
    for worker, worked, counts in rows:
        errors.setdefault(worker, []).append(abs(sum(costs[name] * count for name, count in counts.items()) / worked - 1))
    return {worker: statistics.median(found) for worker, found in errors.items()}


def machine(bench):
    """What the disk and the scheduler take: machine.c."""
    done = subprocess.run([os.path.join(bench.options.build, "machine"), bench.directory],
                          stdout=subprocess.PIPE, check=True)
    return json.loads(done.stdout)


def measure(bench):
    bench.note("costs: the disk, the scheduler")
    found = machine(bench)
    run = turns.Turns(bench.options.build, bench.directory, bench.options.seconds)
    http, = free_ports(1)
    rows, measured = [("sync", found["sync_work"], {"sync-work": 1})], []
    settings = ["http-base 127.0.0.1:%d" % http]
    with bench.started(clusters.Mailraft(bench.new_directory(), bench.options.build, settings=settings,
                                         raftd=bench.options.raftd)) as (cluster,):
        run.fill([cluster])
        for _ in range(bench.options.rounds):
            for load in LOADS:
                before = Counted(cluster, http)
                row = run.time(cluster, load)
                after = Counted(cluster, http)
                if row["errors"] or before.leader != after.leader:
                    raise clusters.Failed("costs, %s: %s" % (load.name, row["said"] or "the leader changed"))
                measured.append({"load": load.name, "rate": row["rate"], "p50": row["p50"], "p99": row["p99"]})
                rows += equations(load, row, before, after)
    costs = fit(rows)
    off = explained(costs, rows)
    costs.update({"wake": found["wake"], "sync-apart": found["sync_of_three"][5] / 3})
    return {"costs": costs, "sync": [found["sync"][1], found["sync"][8]], "off": off, "measured": measured,
            "rows": rows}


def lines(found):
    """As raftsim reads them."""
    for name, cost in found["costs"].items():
        yield "%s %.3fus" % (name, cost)
    yield "sync %.0fus..%.0fus" % tuple(found["sync"])


def show(found):
    print("Cost model of this host, for `raftsim predict --costs FILE`:\n")
    print("\n".join("    " + line for line in lines(found)) + "\n")
    print("The model matches the measured CPU time to %s.\n" % ", ".join(
        "%.0f %% (%s)" % (100 * off, worker) for worker, off in found["off"].items()))
