"""The slowest answers, while the log gets new files and snapshots are taken."""
import os
import threading

from mailraft.bench import clusters, loads, turns

LOAD = turns.Load("SET, 64", 64)
SETTINGS = [*clusters.SMALL_FILES, "segment-bytes 4MiB"]  # in seconds as much happens as else in minutes
SNAPSHOTS = 5  # that each server is asked for in a run
SNAPSHOTS_LEAST = 3  # of the leader's, else the run counts for nothing
ATTEMPTS = 6  # each twice as long as the one before, until so many snapshots have been taken


class Meanwhile:
    """Asks all servers for snapshots, and counts the files that begin in a directory."""

    def __init__(self, cluster, directory, seconds):
        self.directory, self.seconds, self.over = directory, seconds, threading.Event()
        self.seen = set(os.listdir(directory))
        self.first = len(self.seen)
        self.threads = [threading.Thread(target=self.ask, args=(cluster, number))
                        for number in cluster.servers] + [threading.Thread(target=self.watch)]
        for thread in self.threads:
            thread.start()

    def ask(self, cluster, number):
        while not self.over.wait(self.seconds / SNAPSHOTS):
            cluster.ask(number, "raft.snapshot")

    def watch(self):
        while not self.over.wait(0.05):
            self.seen |= set(os.listdir(self.directory))

    def end(self):
        """How many files have begun."""
        self.over.set()
        for thread in self.threads:
            thread.join()
        return len(self.seen) - self.first


def time_mailraft(run, cluster, seconds):
    """A run, and what the leader says of it."""
    leader = cluster.leader(cluster.servers)
    for number in cluster.servers:
        cluster.ask(number, "config", "resetstat")
    taken = cluster.status(leader)["raft_snapshots_taken"]
    meanwhile = Meanwhile(cluster, os.path.join(cluster.directory, str(leader), "log"), seconds)
    try:
        row = run.time(cluster, LOAD, seconds)
    finally:
        segments = meanwhile.end()
    status = cluster.status(leader)
    return {**row, "segments": segments, "snapshots": status["raft_snapshots_taken"] - taken,
            "rounds": [status["raft_loop_%s" % what] / 1000 for what in (
                "us_p999", "us_max", "nodisk_us_max", "cpu_us_max")]}


def time_one(run, contender, seconds):
    if not isinstance(contender, clusters.Mailraft):
        return run.time(contender, LOAD, seconds)
    for attempt in range(ATTEMPTS):
        row = time_mailraft(run, contender, seconds * 2 ** attempt)
        if row["snapshots"] >= SNAPSHOTS_LEAST:
            return row
    raise clusters.Failed("%s took only %d snapshots" % (contender.name, row["snapshots"]))


def measure(bench):
    """Of each contender the run whose p99 is the median, and all its runs."""
    run = turns.Turns(bench.options.build, bench.directory, 0)
    runs = {}
    with bench.started(*loads.contenders(bench, ["sync", *clusters.DESIGNS], settings=SETTINGS)) as servers:
        run.fill(servers)
        for done in range(bench.options.rounds):
            bench.note("tail latency, round %d of %d" % (done + 1, bench.options.rounds))
            for contender in turns.rotated(servers, done):
                runs.setdefault(contender.name, []).append(time_one(run, contender, 5 * bench.options.seconds))
    return [{"server": name, **sorted(rows, key=lambda row: row["p99"])[len(rows) // 2], "runs": rows}
            for name, rows in runs.items()]


def show(found):
    print("Tail latency of 64 clients' writes during segment rotation and snapshots (multiples of p50 in brackets). "
          "The leader sends no replies during a round; its longest round is shown in total, without disk waits, and as "
          "CPU time. The remainder is preemption.\n")
    turns.table(
        ["", "segments, snapshots", "p50 ms", "p99", "p99.9", "longest", "longest round ms", "without the disk",
         "CPU time"],
        [[row["server"], "%d, %d" % (row["segments"], row["snapshots"]) if "rounds" in row else "-",
          "%.2f" % row["p50"], *("%.1f (%.1f)" % (row[key], row[key] / max(row["p50"], 0.001))
                                 for key in ("p99", "p999", "longest")),
          *("%.1f" % round for round in row.get("rounds", [])[1:])] + ["-"] * (0 if "rounds" in row else 3)
         for row in found])
