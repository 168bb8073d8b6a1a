"""A bulk load with redis-cli --pipe into a cluster with the shipped cluster.conf.

BULK_BYTES sets the size. The default of 2 GB needs memory and disk space for three copies and their logs."""
import contextlib
import os
import re
import subprocess
import threading
from pathlib import Path

import pytest

from cluster import PATIENCE, RAFTCTL, TOP, Case, die_with_parent, run, wait_until
from mailraft.stress.overload.client import Client, command
from mailraft.stress.overload.loads import Bulk, value

VALUE_BYTES = 20_000
COUNT = int(os.environ.get("BULK_BYTES", 2_000_000_000)) // VALUE_BYTES


@pytest.mark.nightly
class BulkLoad(Case):
    def shipped_cluster(self):
        """Only the ports differ from the shipped file."""
        cluster = self.cluster()
        Path(cluster.config).write_text(re.sub(r"(?m)^server (\d) .*\n", lambda m: cluster[int(m[1])].config_line(),
                                               Path(TOP, "cluster.conf").read_text()))
        return cluster.start()

    def kill_leader(self, cluster, spared):
        """On a busy host, leadership may have moved to the server that takes the load."""
        def other_leader():
            leader = cluster.leader()
            if leader is not spared:
                return leader
            run(RAFTCTL, "-c", cluster.config, "transfer", str(cluster.others(spared)[0].number))
        leader = wait_until("another server leads", other_leader)
        leader.kill()
        return leader

    def test_a_pipe_at_a_follower_survives_a_leader_kill(self):
        cluster = self.shipped_cluster()
        follower = cluster.followers()[0]
        output = Path(self.directory, "redis-cli.out")
        with output.open("w") as file:
            pipe = subprocess.Popen(["redis-cli", "-p", str(follower.port), "--pipe"], stdin=subprocess.PIPE,
                                    stdout=file, stderr=file, preexec_fn=die_with_parent)
        self.addCleanup(pipe.kill)

        def feed():
            with contextlib.suppress(BrokenPipeError), pipe.stdin:  # the output says why redis-cli exited
                for i in range(COUNT):
                    if i == COUNT - 1:
                        is_killed.wait()
                    pipe.stdin.write(command("SET", f"bulk:0:{i}", value(0, i, VALUE_BYTES)))

        # The load continues during the kill, and cannot end before it.
        is_killed = threading.Event()
        threading.Thread(target=feed, daemon=True).start()
        with follower.client() as client:
            wait_until("a third of the keys are stored", lambda: client.dbsize() >= COUNT // 3
                       or pipe.poll() is not None or output.stat().st_size, 10 * PATIENCE)
        killed = self.kill_leader(cluster, follower)
        is_killed.set()
        status, text = pipe.wait(10 * PATIENCE), output.read_text()
        self.assertEqual((status, text.splitlines()[-1]), (0, f"errors: 0, replies: {COUNT}"), text[:1000])

        self.assertEqual(follower.client().dbsize(), COUNT)
        read_back, = Bulk(1, COUNT, VALUE_BYTES).verify()
        self.assertIsNone(Client(follower.port, PATIENCE).run(read_back))
        killed.start()
        applied = follower.client().info("raft")["raft_last_applied"]
        wait_until("the killed server catches up", lambda: killed.info().get("raft_last_applied", 0) >= applied,
                   5 * PATIENCE)
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
