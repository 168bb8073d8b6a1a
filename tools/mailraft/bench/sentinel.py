"""Time from kill -9 of the master to the next acknowledged write of a stock redis-py Sentinel client, for mailraft
and for Redis with three sentinels (down-after-milliseconds 1000)."""
import importlib
import statistics
import subprocess
import time
from typing import Any

from mailraft.bench import clusters, turns
from mailraft.harness.patience import Stuck
from mailraft.harness.sentinel import MASTER_NAME
from mailraft.stress import pauses

RETRY_SECONDS = 0.01
TIMEOUT_SECONDS = 60


def outage_ms(ports: list[int], master: subprocess.Popen[bytes]) -> float:
    try:
        redis = importlib.import_module("redis")  # no other part needs it
    except ImportError as error:
        raise Stuck("redis-py is missing; install python3-redis") from error
    with redis.Sentinel([("127.0.0.1", port) for port in ports], socket_timeout=5).master_for(MASTER_NAME) as client:
        client.set("key", "before")
        start = time.monotonic()
        master.kill()
        master.wait()
        while time.monotonic() - start < TIMEOUT_SECONDS:
            try:
                client.set("key", "after")
                return (time.monotonic() - start) * 1000
            except redis.RedisError:
                time.sleep(RETRY_SECONDS)
    raise Stuck(f"no write was acknowledged within {TIMEOUT_SECONDS} s of the kill")


def measure_mailraft(bench: Any) -> float:
    cluster = clusters.Mailraft(bench.new_directory(), bench.options.build, raftd=bench.options.raftd,
                                settings=[f"sentinel-name {MASTER_NAME}"])
    offset = cluster.cluster.add_sentinel_ports()
    with bench.started(cluster):
        leader = cluster.servers[cluster.leader(cluster.servers)]
        time.sleep(pauses.REST_SECONDS)
        return outage_ms([server.port + offset for server in cluster.servers.values()], leader.popen)


def measure_redis(bench: Any) -> float:
    system = pauses.Sentinel(bench.new_directory(), None)
    nodes = system.nodes + system.watchers
    try:
        for node in nodes:
            node.spawn()
        master = pauses.wait_for_leader(system)
        time.sleep(pauses.REST_SECONDS)
        return outage_ms([node.port for node in system.watchers], master.popen)
    finally:
        for node in nodes:
            node.kill()


def measure(bench: Any) -> dict[str, list[float]]:
    """Each kill gets a new cluster, because Sentinel delays a failover that follows another."""
    found: dict[str, list[float]] = {"mailraft": [], "Redis Sentinel": []}
    for number in range(bench.options.rounds):
        bench.note(f"Sentinel failover {number + 1} of {bench.options.rounds}")
        found["mailraft"].append(measure_mailraft(bench))
        found["Redis Sentinel"].append(measure_redis(bench))
    return found


def show(found: dict[str, list[float]]) -> None:
    print("kill -9 of the master, to the next write acknowledged to a redis-py Sentinel client:\n")
    turns.table(["servers", "kills", "median ms", "worst"],
                [[name, str(len(times)), f"{statistics.median(times):.0f}", f"{max(times):.0f}"]
                 for name, times in found.items()])
