"""Corrupt and replaced files are reported, and following the printed advice recovers the cluster."""
import os
import re
import shutil
import time
from pathlib import Path

import pytest

from advised import Advised
from cluster import CALM, RAFTCTL, run, wait_until
from damage import KEYS, SMALL_SEGMENTS, fill, used_segments


def rename_over(path, data):
    path.with_name("copy").write_bytes(data)
    path.with_name("copy").rename(path)


class Files(Advised):
    def take(self, step, findings):
        if named := re.match(r"stop each server, .* --data DIR (.*)\. Repeat that with --yes", step):
            def force(server, *words):
                return run(*server.words(*named[1].replace("DIR", server.data).split(), *words))

            def recoverable(server):
                server.kill()
                os.rename(server.data, server.data + ".old")
                end = re.search(r"ends with entry (\d+) of term (\d+)", force(server)[1])
                return int(end[2]), int(end[1])
            server, config = max(self.servers.running(), key=recoverable), Path(self.servers.config)
            code, text = force(server, "--yes")
            self.assertEqual(code, 0, text)
            config.write_text(re.sub(r"(?m)^server .*\n", "", config.read_text()) + server.config_line())
            server.start()
        elif named := re.match(r"stop server (\d+), move its data directory away, .* raftd (\S+), start", step):
            server = self.servers[int(named[1])]
            server.kill()
            os.rename(server.data, server.data + ".old")
            server.make(named[2])
            server.start()
        super().take(step, findings)

    def corrupt_logs(self, count, offsets):
        fill(self.start(count, CALM + SMALL_SEGMENTS), snapshot=False)
        self.servers.wait_until_equal()
        for server in self.servers.running():
            server.kill()
        for number, offset in enumerate(offsets, 1):
            with used_segments(self.servers[number].data)[1].open("r+b") as segment:
                segment.seek(offset)
                segment.write(bytes(4096))
            self.servers[number].start()

    def test_a_sole_server_with_a_corrupt_log(self):
        self.corrupt_logs(1, [50000])
        self.assertNotIn("waiting for", self.says("waiting will not help", "why"))
        self.assertIn("--force-new-cluster OLD --incomplete", self.servers[1].log())
        self.follow_advice(tolerated=0)

    @pytest.mark.nightly
    def test_all_logs_are_corrupt(self):
        self.corrupt_logs(3, [50000, 0, 150000])  # server 2 reports the shortest log, but has lost only a header
        self.says("--force-new-cluster", "why")
        self.follow_advice(tolerated=0)
        self.assertEqual(self.servers[2].client().exists(*range(KEYS)), KEYS)

    @pytest.mark.nightly
    def test_a_stopped_server_has_the_intact_log(self):
        self.corrupt_logs(3, [50000, 100000])
        self.assertNotIn("--force-new-cluster", self.says("(lost entries.*){2}", "why"))
        self.follow_advice(tolerated=1)

    @pytest.mark.nightly
    def test_the_directory_of_the_leader_is_replaced(self):
        leader = self.start()
        os.rename(leader.data, leader.data + ".moved")
        shutil.copytree(leader.data + ".moved", leader.data)
        self.says("deleted or replaced", "why")
        self.follow_advice(tolerated=1)

    @pytest.mark.extended
    def test_the_log_of_a_sole_server_is_replaced(self):
        server = self.start(1, SMALL_SEGMENTS)
        path, = used_segments(server.data)
        rename_over(path, path.read_bytes())
        server.client().set("late", "value")
        command = re.search(r"raftctl (import \S+)", self.says("raftctl import", "why"))[1]
        rescue = self.cluster(1, name="rescue", cluster_id="rescue").start()
        code, text = run(RAFTCTL, "-c", rescue.config, *command.split())
        self.assertEqual((code, rescue[1].client().mget("kept", "late")), (0, ["value"] * 2), text)

    @pytest.mark.nightly
    def test_an_older_copy_overwrites_the_log_between_writes(self):
        server = self.start(1, SMALL_SEGMENTS)
        path, = used_segments(server.data)
        older = path.read_bytes()
        server.client().set("lost", "value")
        with path.open("r+b") as segment:
            segment.write(older)
        server.client().set("later", "value")
        self.says("deleted or replaced", "why")

    @pytest.mark.nightly
    def test_new_segments_snapshots_and_elections_raise_no_alarm(self):
        self.start(3, CALM + SMALL_SEGMENTS + "trailing-entries 0\n")
        deadline = time.monotonic() + 15
        while time.monotonic() < deadline:
            with self.servers.wait_for_leader().client() as client:
                for key in range(100):
                    client.set(key, "x" * 10000)
            for number in 1, 2, 3:
                self.raftctl("snapshot", number)
            self.raftctl("transfer")
        for server in self.servers.running():
            self.assertGreater(server.info()["raft_log_first_index"], 1)
            self.assertNotIn("files_deleted", server.log())

    @pytest.mark.nightly
    def test_each_file_is_watched(self):
        server = self.start(1, SMALL_SEGMENTS)
        fill(server, snapshot=True)
        data = Path(server.data)
        paths = [data / "metadata", data / "peers", *data.glob("log/*.seg"), *data.glob("snapshots/*.snap")]

        def alarm():
            info = server.info()
            return info["raft_log_deleted"] or info["raft_snapshot_deleted"]
        for path in paths:
            path.touch()
            os.link(path, data.with_name("link-to-" + path.name))
        closed = used_segments(data)[1]
        rename_over(closed, closed.read_bytes())
        time.sleep(3.5)  # three checks
        self.assertNotIn("files_deleted", server.log())
        for path in paths:
            good = path.read_bytes()
            kept = 20000 if path in used_segments(data) else 0
            bad = good[:kept].ljust(len(good), b"\0")
            for replace in Path.write_bytes, rename_over:
                original = data.with_name("original")
                os.link(path, original)
                replace(path, bad)
                wait_until("%s of %s is noticed" % (replace.__name__, path.name), alarm)
                with original.open("r+b") as file:
                    file.write(good)
                original.rename(path)
                original.unlink(missing_ok=True)
                wait_until("the alarm ends", lambda: not alarm())
        rename_over(data / "LOCK", b"")
        wait_until("the lost lock is noticed", alarm)
