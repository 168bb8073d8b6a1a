"""A server that has lost the end of its log must not help to elect a leader that lacks acknowledged writes."""
import signal
import struct
from pathlib import Path

import pytest
from cluster import CALM, RAFTCTL, RAFTDUMP, Case, run, wait_until
from damage import KEYS, SMALL_SEGMENTS, used_segments

HEADER = 4096


def delete_newest_segments(directory):
    newest = used_segments(directory)[-1]
    for path in Path(directory).glob("log/*.seg"):
        if path >= newest:
            path.unlink()


def zero_newest_segment(directory):
    newest = used_segments(directory)[-1]
    newest.write_bytes(newest.read_bytes()[:HEADER].ljust(newest.stat().st_size, b"\0"))


def end_mark(directory):
    return struct.unpack_from("<Q", Path(directory, "metadata").read_bytes(), 272)[0]


class LostLogEnd(Case):
    @pytest.mark.extended
    def test_why_names_the_intact_server_when_two_disks_forget_synced_writes(self):
        cluster = self.cluster(settings=CALM + SMALL_SEGMENTS).start()
        intact = cluster.wait_for_leader()
        cluster.wait_until_equal()
        damaged = cluster.followers()
        older = {path: path.read_bytes() for server in damaged for path in used_segments(server.data)}
        for _ in range(2):  # the first mark may cover only what the copies hold
            marks = {server: end_mark(server.data) for server in damaged}
            with intact.client() as client:
                client.incr("count")
            wait_until("the marks advance", lambda: all(end_mark(each.data) > marks[each] for each in damaged))
        for server in *damaged, intact:
            server.kill()
        for path, content in older.items():
            path.write_bytes(content)
        for server in *damaged, intact:
            server.start()
        self.assertEqual([wait_until("it replies", each.info)["raft_repairing"] for each in damaged], [1, 1])
        wait_until("the source is named", lambda: f"--id {intact.number} --data DIR --force-new-cluster DIR.old,"
                   in " ".join(run(RAFTCTL, "-c", cluster.config, "why")[1].split()))

    def check(self, damage, how):
        cluster = self.cluster(settings=CALM + SMALL_SEGMENTS).start()
        intact = cluster.wait_for_leader()
        cluster.wait_until_equal()
        damaged, behind = cluster.followers()
        behind.kill()
        with intact.client() as client:
            for key in range(KEYS):
                client.set(key, "x" * 10000)
        intact.kill()
        damaged.end(how)
        self.assertEqual(run(RAFTDUMP, damaged.data)[0], 0)
        damage(damaged.data)
        code, text = run(RAFTDUMP, damaged.data)
        self.assertEqual(code, 65, text)
        self.assertIn("the end is missing", text)

        damaged.start()
        self.assertEqual(wait_until("it reports its state", damaged.info)["raft_repairing"], 1)
        self.assertIn("the end of the log is missing", damaged.log())
        behind.start()
        intact.start()
        if how == signal.SIGTERM:
            self.assertRegex(damaged.log(), r"it once reached entry \d+ ")
        else:
            self.assertIn("it once reached beyond entry", damaged.log())
        cluster.wait_for_leader()
        wait_until("it is repaired", lambda: damaged.info().get("raft_repairing") == 0)
        cluster.wait_until_equal()
        with damaged.client() as client:
            self.assertEqual(client.dbsize(), KEYS)

    def test_deleted_after_a_clean_stop(self):
        self.check(delete_newest_segments, signal.SIGTERM)

    @pytest.mark.extended
    def test_zeroed_after_a_crash(self):
        self.check(zero_newest_segment, signal.SIGKILL)
