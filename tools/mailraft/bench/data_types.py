"""Throughput of writes to collections, relative to SET on the same cluster, measured with redis-benchmark."""
import csv
import statistics
import subprocess
from typing import Any

from mailraft.bench import clusters, turns
from mailraft.harness.patience import Stuck

COMMANDS = ["SET", "LPUSH", "LPOP", "HSET", "SADD", "ZADD"]  # one extra LPUSH run keeps LPOP's list from emptying
CLIENTS = 64
PIPELINES = [1, 16]
KEYS = 100000  # also the number of distinct fields and members
TARGET = 0.85


def rate(port: int, command: str, pipeline: int, requests: int) -> float:
    done = subprocess.run(["redis-benchmark", "-p", str(port), "--csv", "-t", command, "-c", str(CLIENTS), "-d", "256",
                           "-P", str(pipeline), "-r", str(KEYS), "-n", str(requests)], capture_output=True, text=True)
    rows = list(csv.DictReader(done.stdout.splitlines()))
    if done.returncode != 0 or len(rows) != 1:
        raise Stuck("redis-benchmark -t %s: %s" % (command, done.stderr.strip()))
    return float(rows[0]["rps"])


def measure(bench: Any) -> list[dict[str, Any]]:
    options, rows = bench.options, []
    with bench.started(clusters.Mailraft(bench.new_directory(), options.build, raftd=options.raftd)) as (cluster,):
        port = cluster.find()[0]
        for pipeline in PIPELINES:
            bench.note("collections: %d x %d" % (CLIENTS, pipeline))
            batch = CLIENTS * pipeline
            requests = batch * max(1, round(rate(port, "SET", pipeline, 50 * batch) * options.seconds / batch))
            rate(port, "LPUSH", pipeline, requests)
            rounds = [{command: rate(port, command, pipeline, requests) for command in turns.rotated(COMMANDS, done)}
                      for done in range(options.rounds)]
            rows += [{"command": command, "pipeline": pipeline,
                      "rate": statistics.median(rates[command] for rates in rounds),
                      "of_set": statistics.median(rates[command] / rates["SET"] for rates in rounds),
                      "rounds": [rates[command] / rates["SET"] for rates in rounds]}
                     for command in COMMANDS]
    return rows


def show(rows: list[dict[str, Any]]) -> None:
    turns.table(["", "commands/s", "of SET", "target %.2f" % TARGET],
                [["%s, %d x %d" % (row["command"], CLIENTS, row["pipeline"]), turns.number(row["rate"]),
                  "%.2f" % row["of_set"], "" if row["command"] == "SET" else "met" if row["of_set"] >= TARGET
                  else "missed"] for row in rows])
