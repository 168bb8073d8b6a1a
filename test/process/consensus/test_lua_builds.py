"""Servers with different builds of Lua."""
import os
import shutil
import signal

import pytest
import redis

from cluster import CALM, PATIENCE, RAFTCTL, RAFTD, Case, run, wait_until

pytestmark = pytest.mark.extended

CHECK = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../../tools/package/check-lua")
SCRIPT = "return redis.call('incr', 'runs')"


def accepts_scripts(server):
    try:
        return server.client().eval(SCRIPT, 0)
    except redis.ResponseError as error:
        assert "different builds of Lua" in str(error), error
        return False


class LuaBuilds(Case):
    def setUp(self):
        """The other build's self-test computes different numbers."""
        super().setUp()
        self.other = shutil.copy(RAFTD, self.directory)
        with open(self.other, "r+b") as file:
            file.seek(file.read().index(b"x * 1103515245"))
            file.write(b"x * 1103515243")

    def record(self, cluster):
        wait_until("a script runs", lambda: accepts_scripts(cluster[1]))
        for server in cluster.running():
            wait_until("the record", lambda server=server: "requires the Lua fingerprint" in server.log())

    def assert_refuses_to_start(self, server):
        server.start(binary=self.other)
        self.assertEqual(server.process.wait(PATIENCE), 78)
        server.process = None
        self.assertIn("this build of Lua could change the results", server.log())

    def test_the_fingerprints_are_pinned(self):
        code, text = run(CHECK, RAFTD)
        self.assertEqual(code, 0, text)
        code, text = run(CHECK, self.other, "x86_64")
        self.assertEqual(code, 1, text)

    def test_another_build_is_refused_after_a_script_and_may_restore(self):
        cluster = self.cluster(1).start()
        server = cluster[1]
        server.client().set("a", 1)
        server.end(signal.SIGTERM)
        server.start(binary=self.other)
        self.assertEqual(cluster.wait_for_leader().client().eval_ro("return redis.call('get', 'a')", 0), "1")
        server.end(signal.SIGTERM)
        server.start()
        cluster.wait_for_leader()
        self.record(cluster)
        server.end(signal.SIGTERM)
        self.assert_refuses_to_start(server)

        new = self.cluster(1, name="new")
        code, text = run(self.other, *new[1].words("--force-new-cluster", server.data, "--yes")[1:])
        self.assertEqual((code, "this build of Lua" in text), (78, True), text)

        server.start()
        cluster.wait_for_leader()
        backup = os.path.join(self.directory, "backup")
        code, text = run(RAFTCTL, "backup", "-c", cluster.config, backup)
        self.assertEqual(code, 0, text)
        server.end(signal.SIGTERM)
        self.assert_refuses_to_start(server)  # from the snapshot

        self.assertEqual(run(self.other, *new[1].words("--restore", backup)[1:])[0], 0)
        new[1].start(binary=self.other)
        new.wait_for_leader().client().set("a", 2)
        self.assertNotIn("requires the Lua fingerprint", new[1].log())
        self.record(new)
        self.assertEqual(new[1].client().get("runs"), "2")

    def test_a_mixed_cluster_runs_no_scripts_and_an_absent_member_is_refused(self):
        cluster = self.cluster(settings=CALM).start()
        odd = cluster[3]
        odd.end(signal.SIGTERM)
        odd.start(binary=self.other)
        wait_until("the conflict", lambda: "scripts are disabled" in cluster[1].log())
        self.assertFalse(accepts_scripts(cluster[1]))
        with self.assertRaisesRegex(redis.ResponseError, "different builds of Lua"):
            cluster[1].client().pipeline().set("a", 1).eval(SCRIPT, 0).execute()
        self.assertEqual(odd.client().incr("a"), 1)

        odd.end(signal.SIGTERM)
        odd.start()
        wait_until("the end of the conflict", lambda: "scripts are enabled" in cluster[1].log())
        odd.end(signal.SIGTERM)
        self.record(cluster)
        odd.start(binary=self.other)
        wait_until("the refusal", lambda: "server 3 has the Lua fingerprint" in odd.log())
        self.assertEqual(cluster[1].client().eval(SCRIPT, 0), 2)
        self.assertEqual(wait_until("the client port", odd.info)["raft_leader_id"], 0)
        odd.end(signal.SIGTERM)
        odd.start()
        cluster.wait_until_equal()
        self.assertEqual(odd.client().get("runs"), "2")
