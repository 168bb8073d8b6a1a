"""Messages, jobs and large replies, relative to one durable server of the current Redis."""
import os
import sys
from collections.abc import Sequence
from typing import Any

from mailraft.bench import clusters, turns
from mailraft.bench.turns import Load
from mailraft.harness import resp

OURS, THROUGH_LOG = "mailraft", "publish-path log"
KEYS, MEMBERS, HASHES, LARGE_KEYS, LARGE_BYTES = 20000, 50000, 1000, 16, 100000
BODY = "v" * 100
FOLLOWER = "FOLLOWER"  # in a load's options: the port of another server
HERE = os.path.dirname(__file__)


def command(words: str, reply: str) -> tuple[str, ...]:
    return "--command", words, "--expect", reply


def receivers(count: int, words: str, reply: str) -> tuple[str, ...]:
    return "--receive", words, "--expect", reply, "--receivers", str(count)


def subscribers(count: int) -> tuple[str, ...]:
    return receivers(count, "SUBSCRIBE channel", "*3\r\n$7\r\nmessage\r\n$7\r\nchannel\r\n$100\r\n")


def list_jobs(workers: int) -> tuple[str, ...]:
    return command(f"LPUSH list {BODY}", ":") + receivers(workers, "BRPOP list 0", "*2\r\n$4\r\nlist\r\n$100\r\n")


def stream_jobs(workers: int) -> tuple[str, ...]:
    return command(f"XADD stream * body {BODY}", "$") + receivers(
        workers, "XREADGROUP GROUP workers __rand_int__ COUNT 1 BLOCK 0 STREAMS stream >",
        "*1\r\n*2\r\n$6\r\nstream\r\n*1\r\n")


def custom(name: str, clients: int, pipeline: int, options: tuple[str, ...], keys: int = KEYS) -> Load:
    return Load(name, clients, pipeline, keys=keys, options=options)


def remote(load: Load) -> Load:
    return load._replace(name=load.name + " on another server", options=(*load.options, "--receiver-port", FOLLOWER))


SET, PUBLISH = command(f"SET set:__rand_int__ {BODY}", "+OK\r\n"), command(f"PUBLISH channel {BODY}", ":")
SETS = custom("SET, 32 x 8", 32, 8, SET)
PUBLISHES = custom("PUBLISH, 32 x 8", 32, 8, PUBLISH)
SUBSCRIBED = custom("PUBLISH, 32 x 8, to 4 subscribers", 32, 8, PUBLISH + subscribers(4))
MESSAGE = remote(custom("One message at a time to a subscriber", 1, 1, PUBLISH + subscribers(1)))
LIST_JOB = custom("LPUSH to a blocked worker", 1, 1, list_jobs(1))
STREAM_JOB = custom("XADD to a blocked worker", 1, 1, stream_jobs(1))
REMOTE = [MESSAGE, remote(LIST_JOB), remote(STREAM_JOB)]
ALSO_THROUGH_LOG = [SETS, PUBLISHES, SUBSCRIBED, MESSAGE]

# Each load, and its target as a share of Redis' rate.
TARGETS: dict[Load, float | None] = {
    SETS: None, PUBLISHES: 0.45, SUBSCRIBED: 0.45, remote(SUBSCRIBED): None,
    custom("Pairs of SET and PUBLISH, 1 x 100", 1, 100, SET + PUBLISH): 0.5,
    LIST_JOB: 0.35, STREAM_JOB: 0.35,
    custom("LPUSH to one of 500 blocked workers", 1, 1, list_jobs(500)): 0.35,
    custom("XADD to one of 500 blocked workers", 1, 1, stream_jobs(500)): 0.35,
    **dict.fromkeys(REMOTE),
    Load("GET, 1 client", 1, value=len(BODY), gets=100, keys=KEYS): 0.35,
    Load("GET, 8", 8, value=len(BODY), gets=100, keys=KEYS): 0.5,
    Load("GET, 1 client, at a follower", 1, value=len(BODY), gets=100, keys=KEYS, at_follower=True): None,
    custom("ZRANGE of 50 with scores, 32 x 8", 32, 8, command("ZRANGE ranks 1000 1049 WITHSCORES", "*100\r\n")): 0.85,
    Load("GET of 100 KB, 8", 8, value=LARGE_BYTES, gets=100, keys=LARGE_KEYS, first=turns.OTHER_KEYS): 0.85,
    custom("HGETALL of 20 fields, 32 x 8", 32, 8, command("HGETALL hash:__rand_int__", "*40\r\n"), HASHES): 0.85,
    Load("BullMQ jobs, 32 at a time", 32, program=("node", os.path.join(HERE, "bullmq_jobs.js"))): 0.6,
    Load("RQ jobs, 4 workers", 4, program=(sys.executable, os.path.join(HERE, "rq_jobs.py"))): 0.6,
}
LIBRARY_TIME_FACTOR = 4  # BullMQ and RQ complete few jobs in a short round
LOG_OF_SET = 0.9
REMOTE_P99_MS = 25  # half of the default heartbeat interval


class Turns(turns.Turns):
    def load(self, contender: Any, port: int, load: Load, seconds: float, before: Sequence[str] = ()) -> Any:
        options = tuple(str(contender.follower(port)) if word == FOLLOWER else word for word in load.options)
        seconds *= LIBRARY_TIME_FACTOR if load.program else 1
        return super().load(contender, port, load._replace(options=options), seconds, before)


def prepare(run: turns.Turns, server: Any) -> None:
    run.fill([server], KEYS, "--value", len(BODY))
    run.fill([server], LARGE_KEYS, "--value", LARGE_BYTES, "--first", turns.OTHER_KEYS)
    fields = [word for field in range(20) for word in (f"field{field}", "v" * 30)]
    with resp.Connection(f"127.0.0.1:{server.find()[0]}", 30) as connection:
        connection.ask("XGROUP", "CREATE", "stream", "workers", 0, "MKSTREAM")
        for first in range(0, MEMBERS, 500):
            connection.ask("ZADD", "ranks", *(word for rank in range(first, first + 500)
                                              for word in (str(rank * 1.37), f"member:{rank}")))
        for first in range(0, HASHES, 100):
            connection.ask_as_one(("HSET", f"hash:{key:012}", *fields) for key in range(first, first + 100))


def measure(bench: Any) -> Any:
    directory, options = bench.new_directory(), bench.options
    run = Turns(options.build, bench.directory, options.seconds)
    servers = [clusters.Redis(directory, options.build, program=clusters.CURRENT_REDIS),
               clusters.Mailraft(directory, options.build, OURS, raftd=options.raftd)]
    if options.versus:
        servers.append(clusters.Mailraft(directory, options.versus, "the other build", raftd=options.raftd))
    logged = clusters.Mailraft(directory, options.build, THROUGH_LOG, raftd=options.raftd, settings=[THROUGH_LOG])
    with bench.started(*servers, logged):
        for server in (*servers, logged):
            prepare(run, server)
        rows = run.time_all([*servers, logged], ALSO_THROUGH_LOG, options.rounds, bench.note)
        logged.end()
        others = [load for load in TARGETS if load not in ALSO_THROUGH_LOG]
        return turns.summary(run.time_all(servers, others, options.rounds, bench.note, rows), {})
