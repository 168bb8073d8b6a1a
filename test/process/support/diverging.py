"""Makes the state of a server diverge, and forces snapshots."""
import signal
import struct
from pathlib import Path

from cluster import RAFTCTL, run, wait_until

# A leader with so small a limit keeps few entries for an absent follower.
NO_TRAIL = ("trailing-entries 0\nsnapshot-log-bytes 64KiB\nsnapshot-ratio 0\nsegment-bytes 1MiB\n"
            "client-input-bytes 512KiB\nmax-value-bytes 256KiB\nmessage-bytes 256KiB\n")


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def head_size(snapshot):
    configuration, _, sessions = struct.unpack_from("<III", snapshot, 112)
    return 128 + configuration + sessions


def with_state_of(snapshot, other):
    """A valid snapshot file with the head of `snapshot` and the state of `other`."""
    data = snapshot[:head_size(snapshot)] + other[head_size(other):-16]
    data += struct.pack("<QI", len(data) + 16, 0)
    return data + struct.pack("<I", crc32c(data))


def snapshot_after_set(cluster, server, value):
    with server.client() as client:
        client.set("key", value)
        cluster.wait_until_equal()
        client.execute_command("RAFT.SNAPSHOT")
    return max(Path(server.data, "snapshots").glob("*.snap"))


def lose_a_write(cluster, server, **binary):
    """Restarts the server from a snapshot that lacks an applied write."""
    stale = snapshot_after_set(cluster, server, "stale-value").read_bytes()
    newest = snapshot_after_set(cluster, server, "fresh-value")
    server.end(signal.SIGTERM)
    newest.write_bytes(with_state_of(newest.read_bytes(), stale))
    server.start(**binary)


def compact_past(leader, index):
    with leader.client() as client:
        def has_compacted():
            client.set("filler", "x" * 200000)
            client.execute_command("RAFT.SNAPSHOT")
            return leader.info()["raft_log_first_index"] > index + 1
        wait_until("the log is compacted", has_compacted)


def begin_dispute(cluster, **binary):
    """Returns the leader, a server that differs from it, and a stopped server that needs a snapshot."""
    leader = cluster.wait_for_leader()
    wrong, away = cluster.others(leader)
    away.kill()
    compact_past(leader, leader.info()["raft_last_index"])
    lose_a_write(cluster, wrong, **binary)
    wait_until("both are in dispute", lambda: all(map(is_disputed, (leader, wrong))))
    # The leader has no majority during the restart, so the other server may have won an election.
    wait_until("it leads", lambda: run(RAFTCTL, "transfer", str(leader.number), "-c", cluster.config)[0] == 0)
    return leader, wrong, away


def is_disputed(server):
    return server.info().get("raft_disputed") == 1
