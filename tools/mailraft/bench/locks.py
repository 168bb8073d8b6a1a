"""Lock throughput: 64 clients each acquire a lock with SET NX PX and release it with a script."""
from typing import Any

from mailraft.bench import clusters, turns
from mailraft.harness import resp

TARGET = 0.6  # of one Redis' rate
RELEASE = "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call('del', KEYS[1])"


def measure(bench: Any) -> Any:
    directory, options = bench.new_directory(), bench.options
    run = turns.Turns(options.build, bench.directory, options.seconds)
    with bench.started(clusters.Redis(directory, options.build),
                       clusters.Mailraft(directory, options.build, raftd=options.raftd)) as servers:
        for server in servers:
            with resp.Connection("127.0.0.1:%d" % server.find()[0], 10) as connection:
                server.speech = ("--lock", connection.ask("script", "load", RELEASE).decode())
        return turns.summary(run.time_all(servers, [turns.Load("lock, 64", 64)], options.rounds, bench.note), {})


def show(rows: Any) -> None:
    turns.table(["", "server", "locks/s", "of Redis", "errors"],
                [[row["load"], row["server"], turns.number(row["rate"] / 2), turns.number(row["of_redis"]),
                  str(row["errors"])] for row in rows])
