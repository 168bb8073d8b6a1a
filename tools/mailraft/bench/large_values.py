"""Elections and pauses in a cluster that holds one very large value, while a client keeps adding to that value."""
import itertools
import time
from typing import Any, Callable

from mailraft.bench import clusters, turns
from mailraft.harness import resp
from mailraft.harness.launcher import wait_for
from mailraft.harness.patience import Stuck
from mailraft.harness.probe import Probe

KEY = "large"
# Per type: the command that adds, the arguments of one element (# is its number), and the command that counts.
TYPES = {"list": ("RPUSH", "element:#", "LLEN"),
         "hash": ("HSET", "field:# value:#", "HLEN"),
         "set": ("SADD", "member:#", "SCARD"),
         "zset": ("ZADD", "# member:#", "ZCARD"),
         "stream": ("XADD", "* job #", "XLEN")}
DEFAULT_TYPES = ["list", "zset"]
DIGITS = 10
BATCH, BATCHES_IN_FLIGHT = 1000, 8
ROUND_MS_MAX = 50
FREED_PER_ROUND_MIN = 1000  # elements; GARBAGE_EACH_TIDY in kv_machine.c allows several times as many
WAIT_SECONDS = 600
SEGMENT_MIB = 4
# Snapshots are taken only on request, and the log is short enough to compact what a stopped follower lacks.
# The servers share a disk, and none knows of the others' snapshots, so all use the log writer throughout.
SETTINGS = [*clusters.SMALL_FILES, f"segment-bytes {SEGMENT_MIB}MiB", "snapshot-log-bytes 1048576MiB",
            "trailing-entries 0", "background-sync 1us"]

Row = dict[str, Any]


class Value:
    """The large value. No element is added twice."""

    def __init__(self, cluster: Any, kind: str) -> None:
        self.cluster, self.kind = cluster, kind
        self.add, element, self.count = TYPES[kind]
        self.words, self.repeats = element.split(), element.count("#")
        self.template = "".join(f"${len(word.replace('#', '0' * DIGITS))}\r\n{word.replace('#', f'%0{DIGITS}d')}\r\n"
                                for word in self.words).encode()
        self.numbers = itertools.count()

    def encode(self, elements: int) -> bytes:
        """One command that adds this many elements. A template is several times faster than resp.command."""
        head = f"*{2 + elements * len(self.words)}\r\n${len(self.add)}\r\n{self.add}\r\n${len(KEY)}\r\n{KEY}\r\n"
        numbers = list(itertools.islice(self.numbers, elements))
        return head.encode() + self.template * elements % tuple(sorted(numbers * self.repeats))

    def push(self, connection: Any) -> None:
        connection.socket.sendall(self.encode(1))
        connection.answer()

    def length(self) -> int:
        return int(ask(self.cluster, self.count, KEY))

    def fill(self, elements: int) -> None:
        """Replaces the commands that an election interrupts."""
        each = 1 if self.kind == "stream" else BATCH  # XADD takes one entry
        while (missing := elements - self.length()) > 0:
            with connect(self.cluster) as connection:
                in_flight = 0
                while missing or in_flight:
                    batch = min(missing, BATCH)
                    commands = [self.encode(min(each, batch - done)) for done in range(0, batch, each)]
                    connection.socket.sendall(b"".join(commands))
                    missing, in_flight = missing - batch, in_flight + len(commands)
                    while in_flight > (BATCHES_IN_FLIGHT * len(commands) if missing else 0):
                        reply, in_flight = connection.next(), in_flight - 1
                        if isinstance(reply, resp.Error) and not reply.startswith((b"TIMEOUT", b"CLUSTERDOWN")):
                            raise Stuck(f"{self.add}: {reply.decode()}")


def connect(cluster: Any, number: int = 0) -> Any:
    return resp.Connection(cluster.servers[number or cluster.leader()].address, WAIT_SECONDS)


def ask(cluster: Any, *words: object, number: int = 0) -> Any:
    """The reply of that server, or of the leader. Raises Stuck for an error."""
    try:
        with connect(cluster, number) as connection:
            return connection.ask(*words)
    except (OSError, resp.Refusal) as error:
        raise Stuck(f"{words[0]}: {error}") from error


def change_key(cluster: Any, *words: object) -> None:
    if ask(cluster, *words) != 1:
        raise Stuck(f"{words[0]} changed no key")


def wait_until_applied(cluster: Any) -> None:
    commit = cluster.status(cluster.leader())["raft_commit_index"]
    wait_for("all servers to catch up", lambda: all(cluster.status(number).get("raft_last_applied", 0) >= commit
                                                    for number in cluster.servers), WAIT_SECONDS)


def wait_until_freed(cluster: Any, elements: int) -> None:
    """Each round frees a part of a removed value. No statistic shows what is left, so this counts rounds."""
    enough = {number: cluster.status(number)["raft_loop_rounds"] + elements // FREED_PER_ROUND_MIN
              for number in cluster.servers}
    wait_for("the rounds that free removed elements", lambda: all(
        cluster.status(number).get("raft_loop_rounds", 0) > rounds for number, rounds in enough.items()), WAIT_SECONDS)


# ---- the steps ----

def take_snapshots(cluster: Any) -> None:
    for number in cluster.servers:
        ask(cluster, "RAFT.SNAPSHOT", number=number)


def install_snapshot(cluster: Any) -> None:
    """The follower restarts from its own snapshot, so the leader's snapshot replaces a value of the same size."""
    leader = cluster.leader(cluster.servers)
    follower = leader % 3 + 1
    cluster.servers[follower].kill()
    last = cluster.status(leader)["raft_last_index"]
    with connect(cluster) as connection:
        for _ in range(2 * SEGMENT_MIB * 16):
            connection.say("SET", "padding", bytes(65536))
    for number in set(cluster.servers) - {follower}:  # either may lead when the follower returns
        ask(cluster, "RAFT.SNAPSHOT", number=number)
        wait_for("log compaction", lambda: bool(cluster.status(number)["raft_log_first_index"] > last + 1))
    cluster.servers[follower].spawn()  # start() allows only a minute for loading the snapshot
    wait_until_applied(cluster)
    if not cluster.status(follower)["raft_snapshots_installed"]:
        raise Stuck(f"server {follower} caught up without a snapshot")


def delete_copy(cluster: Any) -> None:
    change_key(cluster, "COPY", KEY, "copy")
    change_key(cluster, "DEL", "copy")


def expire(cluster: Any) -> None:
    """The next push creates the key again, without a TTL."""
    change_key(cluster, "PEXPIRE", KEY, 100)
    with connect(cluster) as connection:
        wait_for("the key to expire", lambda: bool(connection.say("PTTL", KEY) == -1))


STEPS = {"snapshot": take_snapshots, "snapshot install": install_snapshot, "COPY and DEL": delete_copy,
         "expiry": expire}


def measure_step(value: Value, elements: int, step: Callable[[Any], None]) -> Row:
    cluster = value.cluster
    leader = cluster.leader(cluster.servers)
    term = cluster.status(leader)["raft_current_term"]
    for number in cluster.servers:
        ask(cluster, "CONFIG", "RESETSTAT", number=number)
    with Probe([cluster.servers[leader]], value.push, 0.001) as probe:
        wait_for("the first push", lambda: probe.writes)
        began = time.monotonic()
        step(cluster)
        ended = time.monotonic()
        wait_for("a push after the step", lambda: probe.writes[-1][0] > ended)
        wait_until_applied(cluster)
        wait_until_freed(cluster, elements)
    statuses = [cluster.status(number) for number in cluster.servers]
    return {"seconds": ended - began, "pushes": len(probe.writes), "errors": sorted(probe.errors),
            "push_ms": 1000 * max(done - sent for sent, done in probe.writes),
            "elections": max(status["raft_current_term"] for status in statuses) - term,
            "rounds": [max(status[f"raft_loop_{what}_max"] for status in statuses) / 1000
                       for what in ("us", "nodisk_us", "cpu_us")],
            "waits": [max(status[f"raft_{what}_us_max"] for status in statuses) / 1000
                      for what in ("sync", "metadata", "segment_wait")]}


def measure(bench: Any) -> list[Row]:
    options, rows = bench.options, []
    for kind in options.type or DEFAULT_TYPES:
        with bench.started(clusters.Mailraft(bench.new_directory(), options.build, settings=SETTINGS,
                                             raftd=options.raftd)) as (cluster,):
            bench.note(f"large-values: {kind}, adding {options.elements:,} elements")
            value = Value(cluster, kind)
            value.fill(options.elements)
            wait_until_applied(cluster)
            for name, step in STEPS.items():
                bench.note(f"large-values: {kind}, {name}")
                rows.append({"type": kind, "elements": options.elements, "step": name,
                             **measure_step(value, options.elements, step)})
    return rows


def show(rows: list[Row]) -> None:
    print(f"One key with {rows[0]['elements']:,} elements, while a client adds to it. The longest round of any server "
          "is shown in total, without disk waits, and as CPU time.\n")
    turns.table(["", "s", "pushes", "slowest push ms", "elections", "longest round ms", "without the disk", "CPU time",
                 "longest log sync, metadata sync, segment wait",
                 f"target: no election, {ROUND_MS_MAX} ms"],
                [[f"{row['type']}, {row['step']}", f"{row['seconds']:.1f}", f"{row['pushes']:,}",
                  f"{row['push_ms']:.1f}", str(row["elections"]), *(f"{ms:.1f}" for ms in row["rounds"]),
                  ", ".join(f"{ms:.1f}" for ms in row["waits"]),
                  "**missed**" if row["elections"] or row["errors"] or row["rounds"][0] > ROUND_MS_MAX else "met"]
                 for row in rows])
    for row in rows:
        if row["errors"]:
            print(f"Pushes failed during {row['type']}, {row['step']}: {', '.join(row['errors'])}\n")
