"""Editing a configured password or user changes no login, so health warns until the cluster follows."""
import signal
from pathlib import Path

import pytest
from cluster import RAFTCTL, Case, run, wait_until

pytestmark = pytest.mark.extended
APP = "user app on >old ~* +@all\n"


class ConfiguredLogins(Case):
    def start(self, settings):
        self.members = self.cluster(1, settings)
        self.members.password = "root"
        self.server = self.members.start()[1]
        self.assertEqual(self.check(), "password:ok")

    def command(self, *words):
        with self.server.client() as client:
            return client.execute_command(*words)

    def check(self):
        return next(line for line in self.command("RAFT.HEALTH").splitlines() if line.startswith("password:"))

    def expect_warning(self, text):
        wait_until("health warns", lambda: self.check().startswith("password:warn") and text in self.check())

    def edit(self, old, new):
        config = Path(self.members.config)
        config.write_text(config.read_text().replace(old, new))

    def test_an_edited_user_line(self):
        self.start("requirepass root\n" + APP)
        self.edit(">old", ">hush")
        self.server.signal(signal.SIGHUP)
        self.expect_warning("in user app,")
        status, output = run(RAFTCTL, "health", "-c", self.members.config)
        self.assertEqual((status, "in user app," in output, "hush" in output), (0, True, False), output)
        self.assertIn("next: make the configured user match", output)
        self.server.kill()
        self.server.start()
        self.members.wait_for_leader()
        self.expect_warning("in user app,")
        self.command("ACL", "SETUSER", "app", ">hush")
        self.expect_warning("in user app,")
        self.command("ACL", "SETUSER", "app", "<old")
        self.assertEqual(self.check(), "password:ok")

    def test_deleting_an_outdated_line_ends_the_warning(self):
        self.start("requirepass root\n" + APP)
        self.command("ACL", "SETUSER", "app", "-set")
        self.expect_warning("in user app,")
        self.edit(APP, "")
        self.server.signal(signal.SIGHUP)
        wait_until("the warning ends", lambda: self.check() == "password:ok")

    def test_the_first_user_lines_of_a_running_cluster(self):
        self.members = self.cluster(1).start()
        self.server = self.members[1]
        self.edit("cluster-id", APP + "user job off\ncluster-id")
        self.server.signal(signal.SIGHUP)
        self.expect_warning("in user app and 1 more")

    def test_a_secret_that_is_replaced_without_a_signal(self):
        link = Path(self.directory, "password")
        for name in "root", "hush":
            link.with_name(name).write_text(name)
        link.symlink_to("root")
        self.start(f"requirepass-file {link}\n")
        link.with_name("next").symlink_to("hush")
        link.with_name("next").rename(link)
        self.expect_warning("requirepass is not a password")
        wait_until("it is logged", lambda: "requirepass is not a password" in self.server.log())
        self.command("ACL", "SETUSER", "default", ">hush")
        self.assertEqual(self.check(), "password:ok")

    def test_an_edited_aclfile(self):
        file = Path(self.directory, "users.acl")
        file.write_text("user app on sanitize-payload >old ~app:* resetchannels -@all +@read +set\n")
        self.start(f"requirepass root\naclfile {file}\n")
        self.command("ACL", "SETUSER", "default", ">second")
        self.assertEqual(self.check(), "password:ok")
        file.write_text(file.read_text().replace(">old", ">hush"))
        self.expect_warning("ACL LOAD")
        self.command("ACL", "LOAD")
        self.assertEqual(self.check(), "password:ok")
