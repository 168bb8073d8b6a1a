"""Copies of all data directories, taken at different moments, are put back."""
import shutil
import signal
from pathlib import Path

import pytest

from cluster import CALM, RAFTCTL, RAFTD, Case, run, wait_until

pytestmark = pytest.mark.extended

RUNBOOK = '"Volume snapshots" in runbooks.md'


class VolumeSnapshots(Case):
    def put_back(self, compacted):
        """Returns a cluster in which 1 and 2 have lost writes that the stopped server 3 has committed."""
        cluster = self.cluster(settings=CALM + "\ntrailing-entries 0\n").start()
        cluster.wait_until_equal()
        for server in cluster[1], cluster[2]:
            server.signal(signal.SIGSTOP)
            wait_until("it is stopped", lambda s=server: {state for _, state in s.thread_states()} == {"T"})
            shutil.copytree(server.data, server.data + ".copy")
            server.signal(signal.SIGCONT)
        with cluster[3].client() as client:
            for number in range(200):
                client.set("newest", number)
            if compacted:
                client.execute_command("RAFT.SNAPSHOT")
                wait_until("the log is compacted", lambda: cluster[3].info()["raft_snapshot_index"] > 200)
        for number in 3, 2, 1:
            cluster[number].end(signal.SIGKILL)
        for server in cluster[1], cluster[2]:
            shutil.rmtree(server.data)
            shutil.copytree(server.data + ".copy", server.data)
            server.start()
        with cluster.wait_for_leader([cluster[1], cluster[2]]).client() as client:
            client.set("after", 1)
        return cluster

    def check_newest_copy_stops(self, cluster):
        newest = cluster[3]
        newest.start()
        wait_until("server 3 has stopped", lambda: newest.process.poll() is not None)
        self.assertEqual(newest.process.returncode, 78)
        newest.process = None
        self.assertIn(RUNBOOK, newest.log())
        self.assertTrue(Path(newest.data, "ahead-of-leader").exists())
        code, text = run(*newest.words())
        self.assertEqual(code, 78, text)
        self.assertIn(RUNBOOK, text)
        for command in "health", "why":
            code, text = run(RAFTCTL, command, "-c", cluster.config)
            self.assertEqual(code, 69, text)
            self.assertIn("server 3 has committed entries that the leader lacks", text)

    def test_the_running_cluster_is_kept(self):
        cluster = self.put_back(compacted=False)
        self.check_newest_copy_stops(cluster)
        shutil.rmtree(cluster[3].data)
        cluster[3].init()
        cluster[3].start()
        wait_until("3 is readmitted", lambda: run(RAFTCTL, "member", "readmit", "3", "-c", cluster.config)[0] == 0)
        wait_until("all are healthy", lambda: run(RAFTCTL, "health", "-c", cluster.config)[0] == 0)

    def test_the_compacted_newest_copy_is_kept(self):
        cluster = self.put_back(compacted=True)
        self.check_newest_copy_stops(cluster)
        for number in 1, 2:
            cluster[number].end(signal.SIGTERM)
        newest = cluster[3]
        shutil.move(newest.data, newest.data + ".old")
        code, text = run(RAFTD, "-c", cluster.config, "--id", "3", "--data", newest.data,
                         "--force-new-cluster", newest.data + ".old", "--yes")
        self.assertEqual(code, 0, text)
        newest.start()
        with cluster.wait_for_leader([newest]).client() as client:
            self.assertEqual(client.get("newest"), "199")
