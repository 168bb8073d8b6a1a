"""Catch-up, restart and snapshot times, each round on a new cluster. snapshots.py examines one such round in depth."""
import time
from typing import Any

from mailraft.bench import clusters, snapshots, turns
from mailraft.bench.spread import spread
from mailraft.harness import log_events
from mailraft.harness.inputs import MIB
from mailraft.harness.patience import Stuck
from mailraft.harness.probe import Probe

DATA_MIB_MIN = 8  # a quarter of it must fill a segment
MEASURES = {
    "catch_up": "A follower catches up from the leader's log: entries/s",
    "replay": "A server restarts from its log: entries/s",
    "load": "A server restarts from its snapshot: seconds",
    "snapshot": "The leader takes a snapshot while one client writes: seconds",
    "longest_write": "That client's slowest write: ms",
    "install": "A follower receives and loads the snapshot: seconds",
    "install_of_disk": "The speed of that install, relative to writing and syncing one file",
}


def take_snapshot(cluster: Any, leader: int) -> dict[str, float]:
    with Probe([cluster.servers[leader]], lambda client: client.ask("SET", "probe", "x")) as probe:
        began = time.monotonic()
        reply = cluster.ask(leader, "raft.snapshot")
        seconds = time.monotonic() - began
    if not reply.isdigit() or probe.errors or not probe.writes:
        raise Stuck(f"the snapshot or its writer failed: {'; '.join([reply, *probe.errors])}")
    return {"snapshot": seconds, "longest_write": 1000 * max(done - sent for sent, done in probe.writes)}


def compact_logs(cluster: Any, leader: int, follower: int, index: int) -> None:
    """Drops the entries before `index` on both running servers, because leadership may move to the other one."""
    other, = set(cluster.servers) - {leader, follower}
    snapshots.wait_for(cluster, other, "raft_last_applied", cluster.status(leader)["raft_commit_index"])
    cluster.ask(other, "raft.snapshot")
    for number in (leader, other):
        snapshots.wait_for(cluster, number, "raft_log_first_index", index)


def install_snapshot(cluster: Any, follower: int, leader: int) -> dict[str, float]:
    commit = cluster.status(leader)["raft_commit_index"]
    cluster.servers[follower].start()
    snapshots.wait_for(cluster, follower, "raft_last_applied", commit)
    size, ms, _ = cluster.servers[follower].said(log_events.SNAPSHOT_RECEIVED)
    seconds, mib = max(ms, 1) / 1000, size / MIB
    return {"install": seconds,
            "install_of_disk": mib / seconds / snapshots.disk_rate(cluster.directory, max(round(mib), 1))}


def one_round(cluster: Any, keys: int) -> dict[str, float]:
    leader = cluster.leader(cluster.servers)
    follower = leader % 3 + 1
    catch_up_seconds, _ = snapshots.catch_up(cluster, follower, leader, 0, keys)
    replay_seconds, entries = snapshots.restart(cluster, follower)
    cluster.servers[follower].kill()
    snapshots.fill(cluster, leader, 0, keys // 2)  # more than a segment, so that the follower needs the snapshot
    taken = take_snapshot(cluster, leader)
    compact_logs(cluster, leader, follower, entries + keys // 8)
    return {"catch_up": keys / catch_up_seconds, "replay": entries / replay_seconds, **taken,
            **install_snapshot(cluster, follower, leader), "load": snapshots.restart(cluster, follower)[0]}


def measure(bench: Any) -> dict[str, Any]:
    options, rounds = bench.options, []
    if options.data < DATA_MIB_MIN:
        raise Stuck(f"--data must be at least {DATA_MIB_MIN}")
    keys = options.data * MIB // snapshots.VALUE
    for done in range(options.rounds):
        bench.note(f"recovery: round {done + 1} of {options.rounds}")
        with bench.started(clusters.Mailraft(bench.new_directory(), options.build, raftd=options.raftd,
                                             settings=snapshots.settings(options.data))) as (cluster,):
            rounds.append(one_round(cluster, keys))
    return {"keys": keys, **{key: [one[key] for one in rounds] for key in MEASURES}}


def show(found: dict[str, Any]) -> None:
    turns.table([f"{found['keys']:,} keys", "median (range)"],
                [[words, spread(found[key])] for key, words in MEASURES.items()])
