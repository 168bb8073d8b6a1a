"""Revisions as fencing tokens (RAFT.GET, RAFT.CAS): one holder after the other, each with a larger one,
whoever leads, and whatever became of the cluster."""
import os
import shutil
import signal
import threading
import time

import pytest
import redis

from cluster import CALM, PATIENCE, Case, run, wait_until

pytestmark = pytest.mark.extended


class Revisions(Case):
    def take(self, client, name):
        """Takes what another one had, as a lock is taken. (revision before, revision after) or None."""
        found = client.execute_command("RAFT.GET", "lock")
        before = 0 if found is None else found[1]
        after = client.execute_command("RAFT.CAS", "lock", before, name)
        return None if after is None else (before, after)

    def test_one_holder_at_a_time_while_leaders_are_killed(self):
        cluster = self.cluster().start()
        taken, ended = [], threading.Event()

        def compete(number):
            while not ended.is_set():
                server = cluster.servers[number % 3]
                try:
                    with server.client(patient=False, socket_timeout=PATIENCE) as client:
                        while not ended.is_set():
                            got = self.take(client, "client-%d" % number)
                            if got is not None:
                                taken.append(got)
                except redis.RedisError:
                    time.sleep(0.02)  # whether it took the lock is not known: it would ask

        threads = [threading.Thread(target=compete, args=(number,)) for number in range(6)]
        for thread in threads:
            thread.start()
        try:
            for _ in range(3):
                count = len(taken)
                wait_until("it goes on", lambda: len(taken) > count + 50)
                leader = cluster.wait_for_leader()
                leader.kill()
                cluster.wait_for_leader()
                leader.start()
        finally:
            ended.set()
            for thread in threads:
                thread.join()
        # Nobody took over from the same holder, and each token is larger than the one before it.
        self.assertEqual(len({before for before, _ in taken}), len(taken))
        self.assertEqual(len({after for _, after in taken}), len(taken))
        for before, after in taken:
            self.assertGreater(after, before)
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def tokens(self, server, count=20):
        with server.client() as client:
            return [self.take(client, "holder")[1] for _ in range(count)]

    def check_rise(self, before, server):
        with server.client() as client:
            value, revision = client.execute_command("RAFT.GET", "lock")
            self.assertEqual(value, "holder")
            self.assertLessEqual(revision, before[-1])
        self.assertGreater(self.tokens(server)[0], before[-1])

    def test_they_rise_after_a_restore(self):
        old = self.cluster(count=1, name="old", cluster_id="old").start()
        before = self.tokens(old[1])
        with old[1].client() as client:
            index = int(client.execute_command("RAFT.SNAPSHOT"))
        folder = os.path.join(old[1].data, "snapshots")
        name = wait_until("a snapshot", lambda: [
            name for name in os.listdir(folder)
            if name.startswith("%020d-" % index) and name.endswith(".snap")])[0]
        new = self.cluster(count=1, name="new", cluster_id="new", settings=CALM)
        code, text = run(*new[1].words("--restore", os.path.join(folder, name)))
        self.assertEqual(code, 0, text)
        new[1].start()
        new.wait_for_leader()
        self.check_rise(before, new[1])

    def test_they_rise_after_a_lost_quorum(self):
        cluster = self.cluster(settings=CALM).start()
        before = self.tokens(cluster.wait_for_leader())
        cluster.wait_until_equal()
        for server in cluster.servers:
            server.end(signal.SIGKILL)
        old = cluster[2].data + ".old"
        shutil.move(cluster[2].data, old)
        code, text = run(*cluster[2].words("--force-new-cluster", old, "--yes"))
        self.assertEqual(code, 0, text)
        cluster[2].start()
        self.check_rise(before, wait_until("it leads", lambda: cluster.leader([cluster[2]])))
