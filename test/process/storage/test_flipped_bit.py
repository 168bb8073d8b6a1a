"""Data that is corrupt in memory reaches no snapshot and no backup, and costs no good file."""
import signal
import subprocess
import unittest
from pathlib import Path

import pytest
import redis

from cluster import CALM, RAFTCTL, Case, run, wait_until
from diverging import NO_TRAIL, compact_past

pytestmark = pytest.mark.extended

VALUE = b"balance-of-account=100"
FLIPPED = b"balance-of-account=101"
MAPPING_BYTES_MAX = 32 << 20  # larger ones are reservations


def store_value(client):
    """No log entry contains the whole value."""
    client.set("cold", VALUE[:10])
    client.append("cold", VALUE[10:])


def flip_in_memory(server):
    process = Path("/proc", str(server.process.pid))
    try:
        memory = (process / "mem").open("r+b", buffering=0)
    except OSError as error:
        raise unittest.SkipTest(f"cannot write to the memory of a child process: {error}") from error
    with memory:
        for line in (process / "maps").read_text().splitlines():
            low, high = (int(address, 16) for address in line.split()[0].split("-"))
            if line.split()[1] != "rw-p" or high - low > MAPPING_BYTES_MAX:
                continue
            try:
                memory.seek(low)
                data = memory.read(high - low)
            except OSError:  # unmapped meanwhile
                continue
            at = -1
            while (at := data.find(VALUE, at + 1)) >= 0:
                memory.seek(low + at)
                memory.write(FLIPPED)


def corrupt_snapshots(server):
    """Changes the value. Adding CRC-32C's polynomial keeps every checksum valid."""
    for path in Path(server.data, "snapshots").glob("*.snap"):
        data = bytearray(path.read_bytes())
        at = data.index(VALUE[:10]) + 10
        for offset, byte in enumerate(0x105EC76F1.to_bytes(5, "little")):
            data[at + offset] ^= byte
        path.write_bytes(data)


def contents(directory):
    return {path: path.read_bytes() for path in Path(directory).rglob("*") if path.is_file() and path.suffix != ".tmp"}


class FlippedBit(Case):
    def begin(self, count, settings=CALM):
        self.servers = self.cluster(count, settings).start()
        server = self.servers.wait_for_leader()
        client = server.client(decode_responses=False)
        self.addCleanup(client.close)
        store_value(client)
        return server, client

    def raftctl(self, *words):
        return run(RAFTCTL, "-c", self.servers.config, *words)

    def test_a_leader_reloads_and_its_backup_has_the_right_value(self):
        leader, client = self.begin(3)
        with client.pubsub() as subscriber:
            subscriber.subscribe("news")
            messages = subscriber.listen()
            next(messages)
            client.eval("redis.call('incr', 'n') redis.call('publish', 'news', 'first')", 0)
            flip_in_memory(leader)
            self.assertEqual(client.get("cold"), FLIPPED)
            backup = Path(self.directory, "backup.snap")
            code, text = self.raftctl("backup", backup, str(leader.number))
            self.assertEqual(code, 0, text)
            client.publish("news", "second")
            self.assertEqual([next(messages)["data"] for _ in range(2)], [b"first", b"second"])
        self.assertIn(VALUE, backup.read_bytes())
        self.assertIn("must reload its corrupt state", leader.log())
        self.assertEqual(client.mget("cold", "n"), [VALUE, b"1"])
        info = leader.info()
        self.assertEqual((info["raft_snapshot_mismatches"], info["raft_state_corrupt"]), (1, 0))

    def test_a_server_that_cannot_reload_serves_under_an_alarm(self):
        server, client = self.begin(1)
        client.execute_command("RAFT.SNAPSHOT")
        corrupt_snapshots(server)
        client.set("other", "kept")
        flip_in_memory(server)
        with self.assertRaisesRegex(redis.ResponseError, "snapshot failed"):
            client.execute_command("RAFT.SNAPSHOT")
        self.assertEqual(client.get("other"), b"kept")
        for command, status in ("health", 0), ("status", 69), ("why", 69):
            code, text = self.raftctl(command)
            self.assertEqual((code, "fail verification" in text), (status, True), text)
        rescue = self.cluster(1, CALM, name="rescue", cluster_id="rescue").start()
        with rescue.wait_for_leader().client(decode_responses=False) as copy:
            code, text = run(RAFTCTL, "-c", rescue.config, "import", f"redis://127.0.0.1:{server.port}")
            self.assertEqual((code, copy.get("other")), (0, b"kept"), text)
        client.delete("cold")
        wait_until("a retry succeeds", lambda: server.info()["raft_state_corrupt"] == 0)

    def test_a_snapshot_that_would_not_load_is_no_backup_and_rotates_none(self):
        server, client = self.begin(1)
        backups = Path(self.directory, "backups")
        backups.mkdir()
        self.assertEqual(self.raftctl("backup", "--keep", "1", backups)[0], 0)
        good = contents(backups)
        client.set("large", "x" * 1200000)
        client.execute_command("RAFT.SNAPSHOT")
        corrupt_snapshots(server)
        for target in ("--keep", "1", backups), (backups / "single.snap",):
            code, text = self.raftctl("backup", *target)
            self.assertEqual((code, "does not match its digest" in text), (65, True), text)
        self.assertEqual(contents(backups), good)
        stream = subprocess.run([RAFTCTL, "-c", self.servers.config, "backup", "-"], capture_output=True, check=False)
        self.assertEqual((stream.returncode, b"does not match its digest" in stream.stderr), (65, True))

    def test_a_sole_voter_with_a_gap_exits_and_keeps_its_files(self):
        server, _ = self.begin(1, CALM + NO_TRAIL)
        first_segment = min(Path(server.data, "log").glob("*.seg"))
        compact_past(server, server.info()["raft_last_index"] + 12)
        wait_until("a segment is removed", lambda: not first_segment.exists())
        server.end(signal.SIGTERM)

        def check_refusal():
            before = contents(server.data)
            code, text = run(*server.words())
            self.assertEqual((code, "no other voter" in text), (65, True), text)
            self.assertTrue(contents(server.data) == before)

        intact = contents(Path(server.data, "snapshots"))
        corrupt_snapshots(server)
        check_refusal()
        for path in intact:
            path.unlink()
        check_refusal()
        for path, data in intact.items():
            path.write_bytes(data)
        server.start()
        with self.servers.wait_for_leader().client(decode_responses=False) as client:
            self.assertEqual(client.get("cold"), VALUE)
