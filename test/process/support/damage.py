"""A small data directory of several segments, for tests that corrupt or replace its files."""
from pathlib import Path

from cluster import wait_until

SMALL_SEGMENTS = ("segment-bytes 256KiB\nclient-input-bytes 128KiB\nmessage-bytes 64KiB\n"
                  "max-value-bytes 32KiB\nmax-key-bytes 1KiB\n")
KEYS = 70


def fill(server, snapshot):
    """Writes three segments. Returns the index of a snapshot taken in the second one, or 0."""
    covered = 0
    with server.client() as client:
        for key in range(KEYS):
            client.set(key, ("<key %d>" % key).ljust(10000, "x"))
            if snapshot and key == 30:
                client.execute_command("RAFT.SNAPSHOT")
                covered = wait_until("a snapshot", lambda: server.info()["raft_snapshot_index"])
    wait_until("there is a spare segment", lambda: server.info()["raft_log_segments"] == 4)
    return covered


def used_segments(directory):
    return [path for path in sorted(Path(directory).glob("log/*.seg")) if path.read_bytes()[4096:].strip(b"\0")]
