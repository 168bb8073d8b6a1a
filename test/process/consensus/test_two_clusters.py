"""Two clusters that meet both warn, and stay ready."""
import os
import signal
from pathlib import Path

import pytest

from cluster import CALM, RAFTCTL, Case, run, wait_until

pytestmark = pytest.mark.extended
SECRET = "cluster-secret 0123456789abcdef0123\n"


def health(server):
    return server.client().execute_command("RAFT.HEALTH")


class TwoClusters(Case):
    def setUp(self):
        super().setUp()
        self.servers = self.cluster(3, CALM + SECRET + "handshake-timeout 500ms\n").start()
        self.servers[1].client().set("kept", 1)
        self.servers.wait_until_equal()
        self.new = self.servers[3]
        self.new.own_config = os.path.join(self.directory, "new.conf")

    def set_aside(self, secret=SECRET):
        """Server 3's host is to hold a cluster of its own."""
        self.new.kill()
        os.rename(self.new.data, self.new.data + ".old")
        Path(self.new.own_config).write_text(
            f"cluster-id test\n{self.new.config_line()}{secret}segment-bytes 17MiB\nhandshake-timeout 500ms\n")

    def start_new(self, *options):
        code, text = run(*self.new.words(*options))
        self.assertEqual(code, 0, text)
        self.new.start()
        wait_until("it leads", lambda: self.new.info().get("raft_state") == "leader")

    def assert_both_warn(self):
        for server in self.servers.running():
            wait_until("it warns, and is ready", lambda: server.info() and all(
                line in health(server) for line in ("clusters:warn two clusters meet", "ready:1")))
        code, why = run(RAFTCTL, "why", "-c", self.new.own_config)
        self.assertEqual(code, 0, why)
        self.assertRegex(why, "(?s)two clusters meet.*needs attention.*runbooks.md#two-clusters-share-a-name")
        self.assertIn("two clusters meet", run(RAFTCTL, "why", "-s", self.servers[1].address)[1])

        for server in self.servers.others(self.new):
            server.end(signal.SIGKILL)
        wait_until("the warning ends", lambda: "clusters:ok" in health(self.new))

    def test_the_lost_site_returns_after_a_forced_recovery(self):
        self.servers.end_all()
        self.set_aside()
        self.start_new("--force-new-cluster", self.new.data + ".old", "--yes")
        self.assertIn("clusters:ok", health(self.new))
        self.servers[1].start()
        self.servers[2].start()
        self.assert_both_warn()

    def test_a_restore_beside_the_surviving_cluster(self):
        backup = os.path.join(self.directory, "backup")
        self.assertEqual(run(RAFTCTL, "backup", "-c", self.servers.config, backup)[0], 0)
        self.set_aside()
        self.start_new("--restore", backup)
        self.assert_both_warn()

    def test_another_id_at_the_members_address(self):
        self.new.number = 7
        self.set_aside()
        self.start_new("--bootstrap")
        self.assert_both_warn()

    def test_a_server_without_the_secret_causes_no_warning(self):
        self.set_aside(secret="cluster-secret another-secret-0123456\n")
        self.start_new("--bootstrap")
        wait_until("they meet", lambda: all("authentication failed" in one.log() for one in self.servers.running()))
        for server in self.servers.running():
            self.assertIn("clusters:ok", health(server))
