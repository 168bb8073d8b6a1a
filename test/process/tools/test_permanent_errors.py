"""Commands that run until stopped exit on errors that no retry can cure, and backups export their time."""
import pathlib
import re
import select
import shutil
import socket
import subprocess
import threading
import time

import pytest

from cluster import CALM, PATIENCE, RAFTCTL, Case, die_with_parent, run, wait_until

pytestmark = pytest.mark.extended


class PermanentErrors(Case):
    def setUp(self):
        super().setUp()
        self.servers = self.cluster(1, settings=CALM).start()
        self.backups = pathlib.Path(self.directory, "backups")
        self.backups.mkdir()

    def spawn(self, command, *words):
        process = subprocess.Popen([RAFTCTL, command, "-c", self.servers.config, *words], text=True,
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE, preexec_fn=die_with_parent)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        self.assertTrue(process.stdout.readline())
        return process

    def assert_exits(self, process, code, text):
        errors = process.communicate(timeout=PATIENCE)[1]
        self.assertEqual(process.returncode, code, errors)
        self.assertIn(text, errors)

    def test_a_changed_password_ends_backup_and_watch(self):
        backup, watch = self.spawn("backup", "--every", "1s", self.backups), self.spawn("watch")
        self.servers[1].client().execute_command("ACL", "SETUSER", "default", "resetpass", ">changed")
        self.assert_exits(backup, 69, "NOAUTH")
        self.servers[1].kill()  # closes the connection that was open before the change
        self.servers[1].start()
        self.assert_exits(watch, 69, "restart it with valid credentials")

    def test_a_missing_directory_ends_backup(self):
        backup = self.spawn("backup", "--every", "1s", self.backups)
        shutil.rmtree(self.backups.rename(self.backups.with_name("moved")), ignore_errors=True)
        self.assert_exits(backup, 66, "giving up")

    def test_a_backup_that_cannot_be_verified_ends_backup(self):
        backup = self.spawn("backup", "--every", "1s", self.backups)
        snapshots = pathlib.Path(self.servers[1].data, "snapshots")

        def corrupt_the_next():
            for path in [*snapshots.glob("*.snap"), *self.backups.glob("*.snap")]:
                try:
                    with open(path, "r+b") as file:
                        file.seek(8)
                        file.write(b"none")
                except FileNotFoundError:
                    pass
            return backup.poll() is not None
        wait_until("the exit", corrupt_the_next)
        self.assert_exits(backup, 65, "restart with the new raftctl")

    def test_a_newer_level_is_not_called_corruption(self):
        listener = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(listener.close)

        def relay(near):
            with near, socket.create_connection(("127.0.0.1", self.servers[1].port)) as far:
                while data := (ready := select.select([near, far], [], [])[0][0]).recv(1 << 20):
                    data = re.sub(rb"(?<=raft_feature_level:)\d\d", b"99", data).replace(b"old format", b"new format")
                    (far if ready is near else near).sendall(data)

        def serve():
            while True:
                threading.Thread(target=relay, args=listener.accept()[:1], daemon=True).start()
        threading.Thread(target=serve, daemon=True).start()
        self.servers[1].client().set("key", "old format")
        for target in "-", self.backups / "one.snap":
            code, text = run(RAFTCTL, "-s", f"127.0.0.1:{listener.getsockname()[1]}", "backup", target)
            self.assertEqual(code, 78, text)
            self.assertRegex(text, "feature level 99.*upgrade raftctl")

    def test_the_time_of_the_last_backup_is_exported(self):
        metrics = self.backups / "backup.prom"
        words = [RAFTCTL, "backup", "-c", self.servers.config, "--metrics", metrics]
        for target in [self.backups / "one.snap"], ["--keep", "1", self.backups], ["--keep", "1", self.backups]:
            metrics.unlink(missing_ok=True)
            before = int(time.time())
            code, text = run(*words, *target)
            self.assertEqual(code, 0, text)
            found = re.search(r'^mailraft_backup_last_success_timestamp_seconds{cluster_id="test"} (\d+)$',
                              metrics.read_text(), re.M)
            self.assertTrue(before <= int(found[1]) <= time.time())
        metrics.write_text("old")
        self.assertEqual(run(*words, self.backups / "one.snap")[0], 73)
        self.assertEqual(metrics.read_text(), "old")

    def test_a_metrics_error_does_not_disturb_the_schedule(self):
        """After an exit, each restart by a supervisor would rotate an older backup away."""
        metrics = pathlib.Path(self.directory, "missing", "backup.prom")
        backup = self.spawn("backup", "--every", "1s", "--keep", "2", "--metrics", metrics, self.backups)
        self.assertIn("--metrics", backup.stderr.readline())
        metrics.parent.mkdir()
        wait_until("the next backup", lambda: metrics.exists() or backup.poll() is not None)
        self.assertIsNone(backup.poll())
