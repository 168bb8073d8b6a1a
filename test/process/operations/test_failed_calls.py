"""A failed system call is reported. It does not turn into "unlimited", "empty" or zero."""
import os
import pathlib
import subprocess
import urllib.request

import pytest

from cluster import ALLOW_PRELOAD, RAFTCTL, TOP, Case, free_http_base, run, wait_until

pytestmark = pytest.mark.extended


class FailedCalls(Case):
    def setUp(self) -> None:
        super().setUp()
        self.top = pathlib.Path(self.directory)
        library = self.top / "failing_calls.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", library,
                        os.path.join(TOP, "test/process/support/failing_calls.c"), "-ldl"], check=True)
        self.preload = {"LD_PRELOAD": str(library), "FAILING_CALLS": self.directory, **ALLOW_PRELOAD}

    def assert_fails(self, call: str, text: str, *words: object) -> None:
        (self.top / call).touch()
        code, output = run(*words, env={**os.environ, **self.preload})
        (self.top / call).unlink()
        self.assertNotEqual(code, 0, output)
        self.assertIn(text, output)

    def test_unmeasured_free_space_keeps_the_disk_quota_and_prevents_a_start(self) -> None:
        cluster = self.cluster(1)
        server = cluster[1]
        server.environment.update(self.preload)
        cluster.start()
        wait_until("a disk quota", lambda: server.info()["raft_disk_quota_bytes"])
        (self.top / "fstatvfs").touch()
        wait_until("the warning", lambda: "free disk space is estimated" in server.log())
        self.assertTrue(server.client().set("key", 1))
        self.assertGreater(server.info()["raft_disk_quota_bytes"], 0)
        server.kill()
        self.assert_fails("fstatvfs", "measure the free space of " + server.data, *server.words())

    def test_an_unreadable_directory_is_not_empty(self) -> None:
        server = self.cluster(1)[1]
        os.makedirs(server.data)
        pathlib.Path(server.data, "other").touch()
        self.assert_fails("readdir", "read directory " + server.data, *server.words("--bootstrap"))
        self.assertEqual(os.listdir(server.data), ["other"])

    def test_an_unreadable_record_of_the_state_machine_is_an_error(self) -> None:
        server = self.cluster(1).start()[1]
        server.kill()
        record = pathlib.Path(server.data, "machine")
        record.unlink()
        record.mkdir()
        self.assert_fails("none", "remove that file", *server.words())

    def test_an_unreadable_record_of_the_state_machine_does_not_prevent_a_recovery(self) -> None:
        server = self.cluster(1).start()[1]
        server.client().set("key", 1)
        server.kill()
        record = pathlib.Path(server.data, "machine")
        record.unlink()
        record.mkdir()
        code, output = run(RAFTCTL, "writes", server.data)
        self.assertEqual(code, 0, output)
        self.assertIn("key", output)

    def test_a_rotation_that_cannot_list_the_backups_is_an_error(self) -> None:
        cluster = self.cluster(1).start()
        (self.top / "backups").mkdir()
        self.assert_fails("scandir", "cannot remove old backups",
                          RAFTCTL, "backup", "-c", cluster.config, "--keep", "1", self.top / "backups")

    def test_an_unmeasured_metric_is_omitted(self) -> None:
        port = free_http_base(1) + 1
        cluster = self.cluster(1, f"http-base 127.0.0.1:{port - 1}\n")
        cluster[1].environment.update(self.preload)
        cluster.start()

        def metrics() -> str:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as reply:
                return str(reply.read().decode())
        self.assertIn("\nprocess_open_fds ", metrics())
        (self.top / "opendir").touch()
        self.assertNotIn("process_open_fds", metrics())
