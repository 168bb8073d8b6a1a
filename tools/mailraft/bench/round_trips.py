"""How many round trips between servers a command takes, and the rate of local reads, which take none."""
import time
from typing import Any, NamedTuple

from mailraft.bench import clusters, networks, replicated, turns
from mailraft.bench.turns import Load
from mailraft.harness import resp
from mailraft.harness.patience import Stuck

FAR = networks.Place("round trips dominate", 15000, 0)  # the longest with the default timeouts
PAUSE_SECONDS = 0.2
NEAR, APART = "on one host", "1 ms between servers"
LOCAL_GETS = [Load("Local GET, 1 client, at the leader", 1, gets=100, keys=1000),
              Load("Local GET, 1 client, at a follower", 1, gets=100, keys=1000, at_follower=True)]
LOCAL_OF_REDIS = 0.65


class Command(NamedTuple):
    words: str
    reply: Any
    most: tuple[int, int]  # the target, in round trips at the leader and at a follower
    mode: str = "READWRITE"
    lease: str = "0ms"
    pause_seconds: float = 0


COMMANDS = {
    "SET": Command("SET key value", b"OK", (1, 2)),
    "BRPOP on a queue that has jobs": Command("BRPOP jobs 1", [b"jobs", b"job"], (1, 2)),
    "GET": Command("GET key", b"value", (1, 1)),
    "GET with `read-lease 100ms`, after a pause of 200 ms":
        Command("GET key", b"value", (0, 1), lease="100ms", pause_seconds=PAUSE_SECONDS),
    "Local GET, after a pause of 200 ms": Command("GET key", b"value", (0, 0), "READONLY", pause_seconds=PAUSE_SECONDS),
}


def count_trips(port: int, command: Command, rounds: int) -> list[float]:
    trips = []
    with resp.Connection(f"127.0.0.1:{port}", 10) as connection:
        connection.ask(command.mode)
        for _ in range(rounds + 1):
            time.sleep(command.pause_seconds)
            began = time.monotonic()
            reply = connection.say(*command.words.split())
            trips.append((time.monotonic() - began) * 1e6 / FAR.trip)
            if reply != command.reply:
                raise Stuck(f"{command.words} returned {reply!r}")
    return trips[1:]  # the first command also confirms the login


def cluster_at(bench: Any, name: str, place: networks.Place) -> Any:
    cluster = networks.Distant(bench.new_directory(), bench.options.build, place, ["readonly-reads local"], name=name,
                               raftd=bench.options.raftd)
    cluster.speech = ("--readonly",)
    return cluster


def measure(bench: Any) -> dict[str, Any]:
    options, trips = bench.options, {}
    with bench.started(cluster_at(bench, "far", FAR)) as (cluster,):
        leader, port = cluster.leader(), cluster.find()[0]
        cluster.ask(leader, "RPUSH", "jobs", *["job"] * 2 * (options.rounds + 1))
        for name, command in COMMANDS.items():
            cluster.ask(leader, "CONFIG", "SET", "read-lease", command.lease)
            trips[name] = [count_trips(one, command, options.rounds) for one in (port, cluster.follower(port))]
    run = turns.Turns(options.build, bench.directory, options.seconds)
    with bench.started(clusters.Redis(bench.new_directory(), options.build, program=clusters.CURRENT_REDIS),
                       cluster_at(bench, NEAR, networks.PLACES[0]),
                       cluster_at(bench, APART, replicated.ZONES)) as servers:
        run.fill(servers, LOCAL_GETS[0].keys)
        rows = run.time_all(servers, LOCAL_GETS, options.rounds, bench.note)
    return {"trips": trips, "rows": turns.summary(rows, {})}
