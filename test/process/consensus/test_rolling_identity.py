"""Upgrades of a cluster in which server 3 was wiped, rolled back or readmitted under the earlier release.

`make rolling` builds each release, and runs this against it."""
import os
import shutil
import signal
import unittest

import pytest
import redis

from cluster import RAFTCTL, RAFTD, Case, run, wait_until
from fixtures import newest_level
from upgrading import IS_TOO_OLD, PREVIOUS


@unittest.skipUnless(PREVIOUS, "make rolling builds the version before, and runs this")
@pytest.mark.separate
class RollingIdentity(Case):
    def setUp(self):
        super().setUp()
        self.servers = self.cluster()
        self.member = self.servers[3]
        self.acknowledged = []
        for server in self.servers.servers:
            self.make_old(server, "--bootstrap" if server.number == 1 else "--init")
            server.start(binary=PREVIOUS)
        self.write()
        self.old_level = self.servers.wait_for_leader().info()["raft_feature_level"]

    def make_old(self, server, how):
        code, text = run(PREVIOUS, *server.words(how)[1:])
        self.assertEqual(code, 0, text)

    def write(self):
        """Writes a new key through every running server."""
        for server in self.servers.running():
            wait_until("server %d knows the leader" % server.number, lambda: server.info().get("raft_leader_id"))
            key = "key-%d" % len(self.acknowledged)
            with server.client() as client:
                self.assertTrue(client.set(key, key))
            self.acknowledged.append(key)

    def restart(self, server, binary):
        if server.process is not None:
            self.assertEqual(server.end(signal.SIGTERM), 0)
        server.start(binary=binary)
        self.write()

    def wait_for_mismatch(self):
        wait_until("server 3 may not vote", lambda: self.member.info().get("raft_may_vote") == 0)
        for server in self.servers.others(self.member):
            wait_until("server %d reports the mismatch" % server.number,
                       lambda: server.info().get("raft_unrecognised_3"))

    def wait_for_three_voters(self):
        def votes(server):
            info = server.info()
            return info.get("raft_may_vote") == 1 and info["raft_unrecognised_servers"] == 0
        wait_until("all three vote", lambda: all(map(votes, self.servers.servers)))

    def readmit(self):
        """Repeats the order, because a new leader may refuse it at first."""
        def is_readmitted():
            code, text = run(RAFTCTL, "member", "readmit", "3", "-c", self.servers.config)
            print(text)
            return code == 0 or self.member.info().get("raft_may_vote") == 1
        wait_until("server 3 is readmitted", is_readmitted)

    # ---- what happens to server 3 before the upgrade ----

    def wipe(self, binary=PREVIOUS):
        self.member.kill()
        shutil.rmtree(self.member.data)
        self.make_old(self.member, "--init")
        self.restart(self.member, binary)
        self.wait_for_mismatch()

    def roll_back(self):
        copy = self.member.data + ".copy"
        self.assertEqual(self.member.end(signal.SIGTERM), 0)
        shutil.copytree(self.member.data, copy)
        self.restart(self.member, PREVIOUS)
        self.servers.wait_until_equal()
        self.member.kill()
        shutil.rmtree(self.member.data)
        os.rename(copy, self.member.data)
        self.restart(self.member, PREVIOUS)
        wait_until("server 3 may not vote", lambda: self.member.info().get("raft_may_vote") == 0)

    def readmit_half(self):
        """The others commit the readmission. Server 3 never receives it, and stays down."""
        self.wipe()
        self.servers.wait_until_equal()
        self.member.signal(signal.SIGSTOP)
        others = self.servers.others(self.member)

        def is_committed():
            with self.servers.wait_for_leader(others).client() as client:
                try:
                    return client.execute_command("RAFT.MEMBER", "READMIT", 3)
                except redis.ResponseError as error:
                    print(error)
                    return False
        wait_until("the readmission is committed", is_committed)
        self.member.kill()
        self.write()

    def readmit_fully(self):
        self.wipe()
        self.readmit()
        self.wait_for_three_voters()

    # ---- upgrades ----

    def upgrade_cold(self):
        for server in self.servers.running():
            server.kill()
        for server in self.servers.servers:
            server.start()
        self.write()

    def upgrade_rolling(self):
        """In the order of docs/upgrades.md."""
        for number in 3, 1, 2:
            self.restart(self.servers[number], RAFTD)

    def finish(self, needs_order):
        wait_until("the newest level holds everywhere", lambda: all(
            server.info().get("raft_feature_level") == newest_level() for server in self.servers.servers))
        if needs_order:
            self.assertEqual(self.member.info()["raft_may_vote"], 0)
            self.readmit()
        self.wait_for_three_voters()
        self.assertEqual(len(set(self.servers.wait_until_equal())), 1)
        # Without another server, an election and a write both need server 3.
        leader = self.servers.wait_for_leader()
        (self.servers[1] if leader is self.member else leader).kill()
        self.servers.wait_for_leader()
        self.write()
        for server in self.servers.running():
            with server.client() as client:
                self.assertEqual(client.mget(self.acknowledged), self.acknowledged)

    def test_wiped_cold(self):
        self.wipe()
        self.upgrade_cold()
        self.finish(needs_order=True)

    def test_wiped_rolling(self):
        self.wipe()
        self.upgrade_rolling()
        self.finish(needs_order=True)

    def test_rolled_back_cold(self):
        self.roll_back()
        self.upgrade_cold()
        self.finish(needs_order=True)

    def test_rolled_back_rolling(self):
        self.roll_back()
        self.upgrade_rolling()
        self.finish(needs_order=True)

    def test_half_readmitted_cold(self):
        self.readmit_half()
        self.upgrade_cold()
        self.finish(needs_order=False)

    def test_half_readmitted_rolling(self):
        self.readmit_half()
        self.upgrade_rolling()
        self.finish(needs_order=False)

    def test_readmitted_cold(self):
        self.readmit_fully()
        self.upgrade_cold()
        self.finish(needs_order=False)

    def test_readmitted_rolling(self):
        self.readmit_fully()
        self.upgrade_rolling()
        self.finish(needs_order=False)

    def test_downgrade_with_a_wiped_peer_on_record(self):
        """Server 2 keeps the feature level down while this build records both directories of server 3."""
        one = self.servers[1]
        self.restart(one, RAFTD)
        self.restart(self.member, RAFTD)
        self.wipe(RAFTD)
        self.assertEqual(one.info()["raft_feature_level"], self.old_level)
        self.restart(self.member, PREVIOUS)
        self.restart(one, PREVIOUS)
        self.wait_for_mismatch()
        for server in one, self.member:
            self.assertNotRegex(server.log(), "damaged|corrupt")
        self.readmit()
        self.wait_for_three_voters()
        self.upgrade_rolling()
        self.finish(needs_order=False)

    for mixed in (test_wiped_rolling, test_rolled_back_rolling, test_half_readmitted_rolling, test_readmitted_rolling,
                  test_downgrade_with_a_wiped_peer_on_record):
        mixed.__test__ = not IS_TOO_OLD
