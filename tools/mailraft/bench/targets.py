"""The per-state design against what it aims at, for those parts of a run that were measured."""
from statistics import median

from mailraft.bench import clusters, turns

DESIGN = clusters.DESIGNS[0]
AT_LEAST, AT_MOST = "at least", "at most"
OF_BOUND = dict(zip((load.name for load in turns.SMALL), (0.83, 0.9, 0.9, 0.85, 0.5)))
OF_REDIS = {"SET, 64": 0.9, "SET, 256": 0.9, "SET, 64 x 16": 1.15, "GET, 64": 0.8}
P99_OF_BOUND, CPU_OF_BOUND = 2, 1.5
P99_OF_P50, P999_OF_P50 = 3, 10
FAILOVER_MS, WORST_FAILOVER_MS = 15, 50
RESTART_RATE, CATCH_UP_RATE = 1000000, 500000  # entries per second
INSTALL_OF_DISK = 0.7


def of_loads(found):
    own, bound = ({row["load"]: row for row in found if row["server"] == name} for name in (DESIGN, "bound"))
    for load, target in OF_BOUND.items():
        yield load + ": ops/s relative to the baseline", own[load]["of_bound"], AT_LEAST, target
    for key, words, target in (("p99", "p99", P99_OF_BOUND), ("cpu", "CPU per write", CPU_OF_BOUND)):
        for load in OF_BOUND:
            yield "%s: %s relative to the baseline" % (load, words), own[load][key] / bound[load][key], AT_MOST, target
    for load, target in OF_REDIS.items():
        if load in own:
            yield load + ": ops/s relative to one Redis", own[load]["of_redis"], AT_LEAST, target


def of_tails(found):
    row = next(row for row in found if row["server"] == DESIGN)
    yield "with snapshots: p99 / p50", row["p99"] / row["p50"], AT_MOST, P99_OF_P50
    yield "with snapshots: p99.9 / p50", row["p999"] / row["p50"], AT_MOST, P999_OF_P50


def of_kills(found):
    times = found[DESIGN]
    yield "fail-over: median ms", times[len(times) // 2], AT_MOST, FAILOVER_MS
    yield "fail-over: worst ms", times[-1], AT_MOST, WORST_FAILOVER_MS


def of_sentinel(found):
    ratio = median(found["mailraft"]) / median(found["Redis Sentinel"])
    yield "client failover time, of Redis Sentinel's", ratio, AT_MOST, 0.5


def of_snapshots(found):
    for key, words, target in (("restart", "restart", RESTART_RATE), ("catch_up", "catch-up", CATCH_UP_RATE)):
        entries, seconds = found[key]
        yield words + ": entries per second", entries / seconds, AT_LEAST, target
    yield ("snapshot install relative to disk speed", found["installed_mib_s"] / found["disk_mib_s"], AT_LEAST,
           INSTALL_OF_DISK)


PARTS = {"loads": of_loads, "small": of_loads, "headline": of_loads, "tails": of_tails, "kills": of_kills,
         "snapshots": of_snapshots, "sentinel": of_sentinel}
