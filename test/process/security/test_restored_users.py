"""raftd --restore brings back no withdrawn access by accident."""
import os

import pytest

from cluster import CALM, RAFTCTL, Case, run, wait_until
from wire import Wire

pytestmark = pytest.mark.extended


class RestoredUsers(Case):
    def setUp(self):
        super().setUp()
        self.backup = os.path.join(self.directory, "backup.snap")
        old = self.cluster(1, CALM + "requirepass old\nuser former on >pw ~* +@all\n")
        old.password = "old"
        with old.start().wait_for_leader().client() as client:
            client.set("key", "value", ex=1000)
        self.assertEqual(run(RAFTCTL, "-c", old.config, "backup", self.backup)[0], 0)

    def restore(self, name, settings, *options):
        server = self.cluster(1, CALM + settings, name=name)[1]
        return server, *run(*server.words("--restore", self.backup, *options))

    def logins(self, server, password):
        server.cluster.password = password
        server.start()
        wait_until("it serves", server.cluster.leader)
        self.assertIn(server.client().ttl("key"), range(1, 1001))
        wire = Wire(self, server)
        return [login for login in ("default old", "default new", "former pw", "app pw")
                if wire("AUTH " + login) == "+OK"]

    def test_a_difference_needs_a_choice(self):
        for name, settings, users in (("password", "requirepass new\n", "default"),
                                      ("lines", "requirepass old\nuser app on >pw\n", "app, former"),
                                      ("rights", "requirepass old\nuser former on >pw ~* +@read\n", "former")):
            server, code, text = self.restore(name, settings)
            self.assertEqual(code, 64, text)
            self.assertIn("Users in the backup: default, former.", text)
            self.assertIn(f"these users: {users}. ", text)
            self.assertFalse(os.path.exists(server.data))
        self.assertEqual(self.restore("same", "requirepass old\nuser former on >pw ~* +@all\n")[1], 0)
        self.assertEqual(self.restore("typo", "", "--keep-users", "both")[1], 64)

    def test_the_chosen_users_are_the_only_ones(self):
        for name, source, lines, password, expected in (
                ("a", "backup", "user app on >pw\n", "old", ["default old", "former pw"]),
                ("b", "config", "user app on >pw\n", "new", ["default new", "app pw"]),
                ("c", "config", "", "new", ["default new"])):
            server, code, text = self.restore(name, "requirepass new\n" + lines, "--keep-users", source)
            self.assertEqual(code, 0, text)
            self.assertEqual(self.logins(server, password), expected)
