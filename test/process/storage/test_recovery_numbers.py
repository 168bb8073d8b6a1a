"""Session IDs and revisions never repeat or fall after disaster recovery."""
import os
import shutil

import pytest
import redis

from cluster import RAFTCTL, Case, run, wait_until
from fixtures import LEVEL_DUE_KEYS, fixture_file, newest_level

pytestmark = pytest.mark.extended

SMALL = "segment-bytes 2MiB\nclient-input-bytes 1MiB\nmax-value-bytes 512KiB\n"


class RecoveryNumbers(Case):
    def setUp(self):
        super().setUp()
        self.servers = self.cluster(count=1, settings=SMALL).start()
        self.server = self.servers[1]

    def open_sessions(self):
        with self.server.client() as client:
            return [client.execute_command("RAFT.SESSION", "OPEN") for _ in range(20)]

    def check_recovery(self, *how):
        """Recovers twice from the same stale data, losing twenty sessions each time."""
        lost = self.open_sessions()
        for _ in range(2):
            self.server.kill()
            shutil.rmtree(self.server.data)
            os.makedirs(os.path.join(self.server.data, "lost+found"))
            code, text = run(*self.server.words(*how))
            self.assertEqual(code, 0, text)
            self.server.start()
            self.servers.wait_for_leader()
            fresh = self.open_sessions()
            self.assertGreater(min(fresh), max(lost))
            self.assertLess(max(fresh), 2 ** 53)
            with self.server.client() as client:
                with self.assertRaisesRegex(redis.ResponseError, "^NOSESSION"):
                    client.execute_command("RAFT.DO", lost[-1], 1, "INCR", "n")
                self.assertEqual(client.execute_command("RAFT.DO", fresh[-1], 1, "INCR", "n"), 1)
                with self.assertRaisesRegex(redis.ResponseError, "^COMPACTED"):
                    client.execute_command("RAFT.WATCH", "n", "FROM", lost[-1])
            lost = fresh

    def test_restore(self):
        backup = os.path.join(self.directory, "backup.snap")
        code, text = run(RAFTCTL, "backup", backup, "-c", self.servers.config)
        self.assertEqual(code, 0, text)
        self.check_recovery("--restore", backup)

    def test_force_new_cluster(self):
        self.server.kill()
        stale = shutil.copytree(self.server.data, self.server.data + ".stale")
        self.server.start()
        self.servers.wait_for_leader()
        self.check_recovery("--force-new-cluster", stale, "--yes")

    def test_a_held_feature_level_is_kept(self):
        old = os.path.join(self.directory, "old")
        os.mkdir(old)
        self.assertEqual(run("tar", "--no-same-owner", "-xf", fixture_file(LEVEL_DUE_KEYS, False), cwd=old)[0], 0)
        for how in (("--restore", old + "/backup.snap", "--keep-users", "config"),
                    ("--force-new-cluster", old + "/1", "--yes")):
            for hold, level in ("yes", LEVEL_DUE_KEYS), ("no", newest_level()):
                self.server.kill()
                shutil.rmtree(self.server.data)
                code, text = run(*self.server.words(*how, "--hold-feature-level", hold))
                self.assertEqual(code, 0, text)
                start = len(self.server.log())
                self.server.start("--hold-feature-level", "yes")
                wait_until("the level is logged", lambda: "feature level is" in self.server.log()[start:])
                self.assertIn(f'feature level is {level}"', self.server.log()[start:])

    def test_force_new_cluster_creates_nothing_inside_its_source(self):
        self.server.kill()
        source = self.server.data
        os.symlink(source, source + ".link")
        for inside in source + "/new", source + ".link/log/a/b":
            code, text = run(*self.server.words("--data", inside, "--force-new-cluster", source, "--yes"))
            self.assertEqual(code, 64, text)
            self.assertIn("is inside the source", text)
            self.assertFalse(os.path.exists(inside))

    def test_the_index_jump_is_not_reported_as_lag(self):
        backup = os.path.join(self.directory, "backup.snap")
        self.assertEqual(run(RAFTCTL, "backup", backup, "-c", self.servers.config)[0], 0)
        restored = self.cluster(name="restored", settings=SMALL)
        for number, how in (1, ["--restore", backup]), (2, ["--init"]):
            code, text = run(*restored[number].words(*how))
            self.assertEqual(code, 0, text)
            restored[number].start()
        absent = wait_until("a leader reports on server 3",
                            lambda: restored[1].info().get("raft_peer_3") or restored[2].info().get("raft_peer_3"))
        self.assertIn(absent["trails"], range(1, 1000))
