"""The part `sweep`: the CPU time of every command in a pipeline, relative to one durable server of the current Redis.

sweep_cases.py has the commands. CPU time is compared, not rates, so a busy host disturbs the results little."""
import contextlib
import fnmatch
import functools
import time
from collections.abc import Callable, Iterator, Sequence
from statistics import median
from typing import Any

from mailraft.bench import clusters, sweep_cases, turns
from mailraft.bench.spread import figure, spread
from mailraft.bench.sweep_cases import Case, Row, Table
from mailraft.bench.sweep_client import Pipeline
from mailraft.bench.sweep_lines import Size, Variables, encode, expand
from mailraft.harness import progress, resp
from mailraft.harness.patience import Stuck

SMALL, LARGE, TENFOLD = Size("small", 10, 100), Size("large", 1000, 100000), Size("10 x large", 10000, 1000000)
GROWTH_MAX = 1.5  # of the ratio to Redis, from LARGE to TENFOLD. It exceeds 1 by the noise and a factor of log n.
TURN_US = 4000  # of CPU time on the slowest system
TURN_LINES_MAX, DISTINCT_LINES_MAX, DISTINCT_BYTES_MAX = 4000, 200, 100000
NO_SNAPSHOTS = ("snapshot-log-bytes 8GiB", "snapshot-apply-time 0")  # Redis does not rewrite its AOF either
SETTINGS = (*NO_SNAPSHOTS, "election-timeout 2s..3s")  # a busy host must not cause an election


def read_table(port: int) -> Table:
    with resp.Connection(f"127.0.0.1:{port}", 30) as connection:
        entries = [entry for command in connection.ask("COMMAND") for entry in (command, *command[9])]
    return {entry[0].decode(): Row(entry[1], frozenset(map(bytes.decode, entry[2])), entry[3],
                                   frozenset(map(bytes.decode, entry[6]))) for entry in entries}


def is_selected(names: Sequence[str], table: Table, patterns: Sequence[str] | None) -> bool:
    """Whether --command matches one of these commands, or a category of it."""
    words = [word for name in names for word in (name, name.partition("|")[0], *table[name].categories)]
    return not patterns or any(fnmatch.filter(words, pattern.lower()) for pattern in patterns)


@functools.cache
def data_of(name: str, size: Size) -> bytes:
    return encode(expand(sweep_cases.DATA[name], Variables(size)))


def settled_cpu_us(pids: Sequence[int]) -> list[float]:
    """The clock of another process lags while its threads run, so this gives them time to fall asleep."""
    time.sleep(0.0003)
    return [turns.cpu_us(pid) for pid in pids]


class Load:
    """One case at one size, on one system that holds its data."""

    def __init__(self, port: int, case: Case, line: str, size: Size) -> None:
        self.line, self.variables = line, Variables(size)
        self.distinct: list[bytes] = []
        with Pipeline(port) as pipeline:
            pipeline.run(encode([["FLUSHALL"]]) + b"".join(data_of(name, size) for name in case.data()))
        if "$session" in line:
            with resp.Connection(f"127.0.0.1:{port}", 30) as connection:
                self.variables["session"] = connection.ask("RAFT.SESSION", "OPEN", "TTL", 600000)

    def commands(self, count: int) -> bytes:
        if "$serial" in self.line:
            return b"".join(encode(expand(self.line, self.variables)) for _ in range(count))
        while len(self.distinct) < min(count, DISTINCT_LINES_MAX) and sum(map(len, self.distinct)) < DISTINCT_BYTES_MAX:
            self.distinct.append(encode(expand(self.line, self.variables)))
        repeats, rest = divmod(count, len(self.distinct))
        return b"".join(self.distinct) * repeats + b"".join(self.distinct[:rest])

    def cpu_us(self, pipeline: Pipeline, pids: Sequence[int], count: int) -> float:
        """Runs the line so often. Returns the CPU time per line of the busiest of these processes."""
        commands = self.commands(count)
        before = settled_cpu_us(pids)
        if self.line == "QUIT":
            for _ in range(count):
                pipeline.connect_and_quit()
        else:
            pipeline.run(commands)
        return max(1, *(end - start for start, end in zip(before, settled_cpu_us(pids)))) / count


class Systems:
    def __init__(self, cluster: Any, redis: Any) -> None:
        port, pids = cluster.find()
        follower = next(server for server in cluster.servers.values() if server.port != port)
        # The port, and the processes whose time counts. The leader works for a follower's clients too.
        self.places = {"Redis": redis.find(), "leader": (port, pids[:1]),
                       "follower": (follower.port, [follower.popen.pid, pids[0]])}

    def measure(self, case: Case, size: Size, rounds: int) -> dict[str, list[float]]:
        """Microseconds per line at each place, in each round."""
        ours = Load(self.places["leader"][0], case, case.line, size)
        loads = {"Redis": Load(self.places["Redis"][0], case, case.redis or case.line, size), "leader": ours,
                 **({} if size == TENFOLD else {"follower": ours})}
        with contextlib.ExitStack() as stack:
            pipelines = {place: stack.enter_context(Pipeline(self.places[place][0])) for place in loads}

            def turn(place: str, count: int) -> float:
                return loads[place].cpu_us(pipelines[place], self.places[place][1], count)
            count = lines_per_turn(lambda count: max(turn(place, count) for place in loads))
            times: dict[str, list[float]] = {place: [] for place in loads}
            for done in range(rounds):
                for place in turns.rotated(loads, done):
                    times[place].append(turn(place, count))
        return times

    def row(self, case: Case, rounds: int) -> dict[str, Any]:
        """A case that misses a target is measured again, for three times the rounds in all."""
        sizes = (SMALL, LARGE, TENFOLD) if case.has_size() else (SMALL,)
        times = {size.name: self.measure(case, size, rounds) for size in sizes}
        row = {"case": case.name, "limit": case.limit, "us": times}
        for size in sizes if any(misses(row)) else ():
            for place, more in self.measure(case, size, 2 * rounds).items():
                times[size.name][place] += more
        return row


def lines_per_turn(us_per_line: Callable[[int], float]) -> int:
    """Also warms the systems up. One slow turn may be due to background work, so it takes two to stop."""
    count, slow_turns = 1, 0
    while slow_turns < 2 and count < TURN_LINES_MAX:
        us = us_per_line(count)
        if us * count >= TURN_US / 2:
            slow_turns += 1
        else:
            count, slow_turns = min(TURN_LINES_MAX, int(TURN_US / us)), 0
    return count


def ratios(times: dict[str, list[float]]) -> dict[str, list[float]]:
    return {place: [ours / theirs for ours, theirs in zip(own, times["Redis"])]
            for place, own in times.items() if place != "Redis"}


def measure(bench: Any) -> list[dict[str, Any]]:
    options, directory = bench.options, bench.new_directory()
    rows: list[dict[str, Any]] = []
    with bench.started(clusters.Mailraft(directory, options.build, raftd=options.raftd, settings=SETTINGS),
                       clusters.Redis(directory, options.build, program=clusters.CURRENT_REDIS)) as (cluster, redis):
        systems = Systems(cluster, redis)
        table = read_table(systems.places["leader"][0])
        if missing := sweep_cases.without_case(table):
            raise Stuck(f"sweep_cases.py has no case for {', '.join(missing)}")
        cases = [case for case in sweep_cases.cases_of(table)
                 if set(case.commands(table)) <= table.keys()
                 and is_selected(case.commands(table), table, options.command)]
        if not cases:
            raise Stuck(f"no case matches --command {' '.join(options.command)}; give a name or a category, like @list")
        for number, case in enumerate(cases, 1):
            progress.draw(f"sweep: case {number} of {len(cases)}")
            try:
                rows.append(systems.row(case, options.rounds))
            except (Stuck, OSError) as error:
                bench.note(f"sweep: {case.name}: {error}")
                bench.failed = True
    progress.draw("")
    return rows


# ---- verdicts and output ----

COLUMNS = [(size.name, place) for size in (SMALL, LARGE) for place in ("leader", "follower")] + [
    (TENFOLD.name, "leader")]


def cells(row: dict[str, Any]) -> dict[tuple[str, str], list[float]]:
    return {(size, place): found for size, times in row["us"].items() for place, found in ratios(times).items()}


def worst(row: dict[str, Any]) -> float:
    return max(median(found) for found in cells(row).values())


def growth(row: dict[str, Any]) -> float | None:
    found = cells(row)
    if (TENFOLD.name, "leader") not in found:
        return None
    return median(found[TENFOLD.name, "leader"]) / median(found[LARGE.name, "leader"])


def misses(row: dict[str, Any]) -> Iterator[str]:
    if worst(row) > row["limit"]:
        yield "CPU"
    if (growth(row) or 0) > GROWTH_MAX and median(cells(row)[TENFOLD.name, "leader"]) > 1:
        yield "growth"


def show(rows: list[dict[str, Any]]) -> None:
    if not rows:
        return
    print("CPU time in a pipeline ÷ Redis, worst last. " + "; ".join(
        f"{size.name}: {size.elements:,} elements or {size.value_bytes:,} bytes" for size in (SMALL, LARGE)) + ".\n")
    turns.table(["", "small, leader: µs", *(", ".join(column) for column in COLUMNS), "growth", "target", ""],
                [[f"`{row['case']}`", figure(median(row["us"][SMALL.name]["leader"])),
                  *(spread(cells(row)[column]) if column in cells(row) else "" for column in COLUMNS),
                  turns.number(growth(row)), f"{row['limit']:g}",
                  f"**missed**: {', '.join(misses(row))}" if any(misses(row)) else "met"]
                 for row in sorted(rows, key=lambda row: worst(row) / float(row["limit"]))])
    at_leader = [median(found) for row in rows for (_, place), found in cells(row).items() if place == "leader"]
    print(f"The leader's median is {figure(median(at_leader))}. "
          f"{sum(any(misses(row)) for row in rows)} of {len(rows)} cases miss a target.\n")
