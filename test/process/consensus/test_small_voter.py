"""A server whose vote would lower the quota below the stored data stays a learner."""
import os
import re
import resource
import unittest
from pathlib import Path

import pytest
import redis

from advised import Advised
from cluster import BUILD, CALM, SLOW, TOP, limited, run, wait_until
from small_disks import MIB

pytestmark = pytest.mark.extended
HELD = r"stays a learner: its vote would lower the memory quota from \w+ to %s, below the stored data"


class SmallVoter(Advised):
    def fill(self, count, megabytes=3):
        self.leader = self.start(count, CALM)
        self.client = self.leader.client()
        for number in range(megabytes):
            self.client.set(number, "x" * MIB)
        self.small = self.servers.add_server()

    def start_small(self, maxmemory="2mb"):
        self.small.init()
        self.small.start("--maxmemory", maxmemory)

    def assert_held(self, size="2MiB"):
        number = self.small.number
        why = self.says(f"server {number}: it " + HELD % size, "why")
        self.assertIn(f"raftctl member promote {number} --force", why)
        self.assertIn("the cluster needs attention", why)
        self.assertFalse(self.members()[number])
        self.assertTrue(self.client.set("still", "writable"))

    def assert_refused(self, *words):
        code, text = self.raftctl("member", *words)
        self.assertEqual(code, 69, text)
        self.assertRegex(text, r"(?s)memory quota from \w+ to 2MiB.*below the stored data.*--force")

    def install_waits_for_vote(self):
        """Runs the last step of a new server's install script."""
        script = Path(TOP, "tools/raftctl/deploy/install").read_text()
        functions = "".join(re.findall(r"^(?:fail|member_remark|wait_for_vote)\(\) {.*?^}\n", script, re.M | re.S))
        return run("sh", "-euc", functions + "wait_for_vote", env={
            "PATH": f"{BUILD}:{os.environ['PATH']}", "config": self.servers.config, "id": "3", "bundle": "server-3"})

    def assert_writes_stop(self):
        self.wait_for_voters(self.servers.running())
        self.says(f"server {self.small.number}: it sets the memory quota", "why", "refused", "OOM")
        self.says(f"exceeds maxmemory.*server {self.small.number}: it sets the memory quota", "why")
        self.assertRaisesRegex(redis.ResponseError, "OOM", self.client.set, "more", 1)

    @unittest.skipIf(SLOW > 1, "a sanitizer needs more memory than the limit allows")
    def test_a_join_with_little_memory(self):
        self.fill(2, megabytes=36)
        self.assertEqual(run(*self.small.words("--init", "--join", self.leader.address))[0], 0)
        self.small.start(prepare=limited({resource.RLIMIT_DATA: 256 * MIB}))
        self.assert_held("31MiB")
        self.says("promotion +warn +it " + HELD % "31MiB", "health", "--voter", 3)
        for server in (self.leader, self.small):
            wait_until("it is logged", lambda: "event=promotion_held" in server.log())
        code, text = self.install_waits_for_vote()
        self.assertEqual(code, 75, text)
        self.assertRegex(text, HELD % "31MiB" + ".*promote 3 --force")

        self.client.delete(*range(20))
        self.says(r"3 +voter .* lowers the memory quota from \w+ to 31MiB", "member", "list")
        code, text = self.install_waits_for_vote()
        self.assertEqual(code, 0, text)
        self.assertRegex(text, r"warning: this server lowers the memory quota from \w+ to 31MiB")
        wait_until("it is logged", lambda: any("event=quota_lowered" in one.log() for one in self.servers.running()))

    def test_add_survives_a_failover_and_needs_force(self):
        self.fill(3)
        self.start_small()
        self.assert_refused("add", 4)
        self.leader.kill()
        self.leader.start()
        wait_until("all have joined", lambda: all(one.info().get("raft_session") for one in self.servers.running()))
        self.assert_held()
        self.assert_refused("promote", 4)
        self.assertRegex(self.raftctl("member", "promote", 4, "--force")[1], "4 +voter .* lowers the memory quota")
        self.assert_writes_stop()

    def test_every_order_for_a_learner(self):
        self.fill(2)
        self.start_small()
        self.assertEqual(self.raftctl("member", "add", 3, "--learner")[0], 0)
        self.says("3 +learner .* its vote would lower the memory quota", "member", "list")
        for words in (("promote", 3), ("replace", 2, 3), ("set", 1, 2, 3)):
            self.assert_refused(*words)
        self.says("the cluster is healthy", "why")
        self.assertEqual(self.raftctl("member", "promote", 3, "--force")[0], 0)
        self.assert_writes_stop()

    def test_a_replacement_completes_once_the_server_is_enlarged(self):
        self.fill(3)
        dead = self.servers.others(self.leader)[0]
        self.lose(dead)
        self.start_small()
        self.assert_refused("replace", dead.number, 4)
        self.assertTrue(self.client.set("still", "writable"))
        self.small.kill()
        self.small.start()
        self.wait_for_voters(self.servers.running())

    def test_add_with_force(self):
        self.fill(1)
        self.start_small()
        self.assertEqual(self.raftctl("member", "add", 2, "--force")[0], 0)
        self.assert_writes_stop()
