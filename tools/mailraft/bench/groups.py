"""Consumer group throughput: 64 clients each add an entry to one stream, read one and acknowledge it."""
from typing import Any

from mailraft.bench import clusters, turns
from mailraft.harness import resp

TARGET = 0.6  # of one Redis' rate
COMMANDS_PER_ENTRY = 3


def measure(bench: Any) -> Any:
    directory, options = bench.new_directory(), bench.options
    run = turns.Turns(options.build, bench.directory, options.seconds)
    with bench.started(clusters.Redis(directory, options.build),
                       clusters.Mailraft(directory, options.build, raftd=options.raftd)) as servers:
        for server in servers:
            with resp.Connection("127.0.0.1:%d" % server.find()[0], 10) as connection:
                connection.ask("xgroup", "create", "stream", "workers", 0, "mkstream")
            server.speech = ("--group",)
        return turns.summary(run.time_all(servers, [turns.Load("group, 64", 64)], options.rounds, bench.note), {})


def show(rows: Any) -> None:
    redis_runs = next(row["runs"] for row in rows if row["server"] == "Redis")

    def ratio_range(row: Any) -> str:
        ratios = [run["rate"] / max(base["rate"], 1) for run, base in zip(row["runs"], redis_runs)]
        return "%.2f to %.2f" % (min(ratios), max(ratios))
    turns.table(["", "server", "entries/s", "of Redis", "range", "errors"],
                [[row["load"], row["server"], turns.number(row["rate"] / COMMANDS_PER_ENTRY),
                  turns.number(row["of_redis"]), ratio_range(row), str(row["errors"])] for row in rows])
    turns.show_costs(rows)
