"""Jobs lost, error replies and the longest pause under each fault, in this build and the one that --versus names."""
import signal
import time
from collections.abc import Callable
from statistics import median
from typing import Any, NamedTuple

from mailraft.bench import networks, queue_load, regression, turns
from mailraft.bench.regression import OTHER, THIS
from mailraft.harness import resp
from mailraft.harness.launcher import wait_for
from mailraft.harness.patience import Stuck

PLACE = networks.Place("20 ms apart", 20000, 0)
OUTAGE_SECONDS = 6  # long enough for commands to time out
EXPIRING_KEYS = 150000
KEYS_PER_SCRIPT = 10000
SET_KEYS = "for key = tonumber(ARGV[1]), ARGV[2] - 1 do redis.call('SET', key, 1, 'PXAT', ARGV[3]) end"
# A median is worse if it exceeds the other build's by this factor, plus a margin for the timing of the fault.
FACTOR = 1.5
MARGINS = {"jobs_lost": 3, "errors": 10, "pause": 0.3}
VIOLATIONS = {"writes_lost": "lost an acknowledged write", "jobs_repeated": "delivered a job twice"}
Run = dict[str, float]
Row = dict[str, Any]  # a fault's name, and the runs of both builds


def stop_leader(cluster: Any, how: int) -> list[int]:
    leader = cluster.leader()
    cluster.servers[leader].signal(how)
    cluster.servers[leader].popen.wait()
    return [leader]


def restart(cluster: Any) -> list[int]:
    return stop_leader(cluster, signal.SIGTERM)


def fail_over(cluster: Any) -> list[int]:
    stopped = stop_leader(cluster, signal.SIGKILL)
    cluster.leader()
    return stopped


def outage(cluster: Any) -> list[int]:
    followers = sorted(set(cluster.servers) - {cluster.leader()})
    for number in followers:
        cluster.servers[number].kill()
    time.sleep(OUTAGE_SECONDS)
    return followers


class Fault(NamedTuple):
    name: str
    strike: Callable[[Any], list[int]]  # returns the servers to start again
    during_expiry: bool = False


FAULTS = [Fault("restart of the leader", restart), Fault("restart during a mass expiry", restart, True),
          Fault("crash of the leader", fail_over), Fault("crash during a mass expiry", fail_over, True),
          Fault(f"outage of {OUTAGE_SECONDS} s", outage)]


def set_keys(connection: Any, expiry: float) -> None:
    for first in range(0, EXPIRING_KEYS, KEYS_PER_SCRIPT):
        connection.ask("EVAL", SET_KEYS, 0, first, first + KEYS_PER_SCRIPT, int(expiry * 1000))


def begin_mass_expiry(address: str) -> None:
    """Returns just after the keys' common expiry date, which must lie beyond the time that it takes to set them."""
    allowed = 2.0
    with resp.Connection(address, queue_load.SOCKET_SECONDS) as connection:
        set_keys(connection, expiry := time.time() + allowed)
        while time.time() > expiry:
            allowed *= 2
            set_keys(connection, expiry := time.time() + allowed)
    time.sleep(max(expiry + 0.1 - time.time(), 0))


def run_once(bench: Any, build: str, fault: Fault) -> Run:
    options = bench.options
    with bench.started(networks.Distant(bench.new_directory(), build, PLACE, tools=options.build,
                                        raftd=options.raftd)) as (cluster,):
        addresses = [server.address for server in cluster.servers.values()]
        with queue_load.QueueLoad(addresses) as load:
            wait_for("the workers to take jobs", lambda: len(load.received) > 3 * queue_load.WORKERS)
            if fault.during_expiry:
                begin_mass_expiry(addresses[0])
            began, earlier_errors = time.monotonic(), len(load.errors)
            for number in fault.strike(cluster):
                cluster.start_again(number)
            cluster.leader(cluster.servers)
            ended = time.monotonic()
            wait_for("a write after the " + fault.name, lambda: load.has_written_since(ended))
        with resp.Connection(addresses[0], queue_load.SOCKET_SECONDS) as connection:
            return {**load.losses(connection), "errors": len(load.errors) - earlier_errors,
                    "pause": load.longest_pause(began)}


def add_rounds(bench: Any, fault: Fault, row: Row, count: int) -> None:
    for done in range(count):
        for name, build in turns.rotated(regression.builds(bench.options), done):
            try:
                row[name].append(run_once(bench, build, fault))
            except (OSError, resp.Refusal) as error:
                raise Stuck(f"{fault.name}, {build}: {error}") from error


def values(row: Row, build: str, key: str) -> list[float]:
    return [run[key] for run in row[build]]


def is_worse(row: Row) -> bool:
    return any(median(values(row, THIS, key)) > FACTOR * median(values(row, OTHER, key)) + margin
               for key, margin in MARGINS.items())


def failures(rows: list[Row]) -> list[str]:
    found = [f"{row['fault']}: this build {text}" for row in rows for key, text in VIOLATIONS.items()
             if any(values(row, THIS, key))]
    return found + [f'"{row["fault"]}" is worse than in the other build' for row in rows if is_worse(row)]


def measure(bench: Any) -> list[Row]:
    options = bench.options
    regression.require_versus(options)
    rows = []
    for fault in FAULTS:
        bench.note(fault.name)
        row: Row = {"fault": fault.name, THIS: [], OTHER: []}
        add_rounds(bench, fault, row, options.rounds)
        if is_worse(row):
            bench.note("repeating a possible regression: " + fault.name)
            add_rounds(bench, fault, row, regression.REPEAT * options.rounds)
        rows.append(row)
    for failure in failures(rows):
        bench.note(failure)
        bench.failed = True
    return rows


def cell(found: list[float], digits: int) -> str:
    middle, least, most = (f"{round(value, digits):,g}" for value in (median(found), min(found), max(found)))
    return middle if least == most else f"{middle} ({least}–{most})"


def show(rows: list[Row]) -> None:
    columns = {"jobs_lost": f"Jobs lost by {queue_load.WORKERS} workers", "errors": "Error replies",
               "pause": "Longest pause, s"}
    turns.table(["Fault", *(title for text in columns.values() for title in (text, "other build")), "Pairs", "Result"],
                [[row["fault"], *(cell(values(row, build, key), 2) for key in columns for build in (THIS, OTHER)),
                  str(len(row[THIS])), "**worse**" if is_worse(row) else "no worse"] for row in rows])
