"""The replicated memory quota, on real servers."""
import os
import resource
import shutil
import unittest

import pytest
import redis

from cluster import RAFTCTL, SLOW, Case, limited, run, wait_until
from store_limits import OOM, SMALL

pytestmark = pytest.mark.extended

MIB = 1 << 20


def maxmemory(server):
    with server.client() as client:
        return int(client.config_get("maxmemory")["maxmemory"])


def wait_for_quota(server, size):
    wait_until("the quota is %d" % size, lambda: server.info().get("raft_memory_quota_bytes") == size)


class Maxmemory(Case):
    def fill(self, server, value_size=100000):
        with server.client() as client, self.assertRaisesRegex(redis.ResponseError, OOM):
            for number in range(1000):
                client.set("key%d" % number, "x" * value_size)

    def test_the_quota_survives_failover_and_snapshot_install(self):
        servers = self.cluster(settings=SMALL).start()
        follower, lagging = servers.followers()
        wait_until("it has joined", lambda: lagging.info().get("raft_session"))
        lagging.kill()
        client = follower.client()
        client.config_set("maxmemory", "5mb")
        self.assertEqual(maxmemory(follower), 5 * MIB)
        self.fill(follower)
        self.assertEqual(client.dbsize(), 53)
        for server in servers.running():  # a restarted server does not retain entries for the lagging one
            server.client().execute_command("RAFT.SNAPSHOT")
            server.kill()
            server.start()
        servers.wait_for_leader()
        lagging.start()
        wait_for_quota(lagging, 5 * MIB)
        self.assertEqual(lagging.info()["raft_snapshots_installed"], 1)
        self.assertEqual(maxmemory(lagging), 5 * MIB)
        servers.wait_for_leader().kill()
        client = servers.wait_for_leader().client()
        self.assertRaisesRegex(redis.ResponseError, OOM, client.set, "more", 1)
        self.assertRegex(client.execute_command("RAFT.HEALTH"), "(?s)ready:1.*memory:warn.*-OOM")
        client.delete("key0")
        self.assertTrue(client.set("more", 1))
        self.assertEqual(len(set(servers.wait_until_equal())), 1)

    @unittest.skipIf(SLOW > 1, "a sanitizer needs more memory than the limit allows")
    def test_the_default_protects_the_smallest_voter(self):
        servers = self.cluster().start()
        small = servers.followers()[0]
        small.kill()
        small.start(prepare=limited({resource.RLIMIT_DATA: 256 * MIB}))
        wait_for_quota(small, 32 * MIB)
        self.assertEqual(small.info()["raft_memory_quota_source"], "derived")
        self.fill(small)
        small.client().execute_command("RAFT.SNAPSHOT")
        self.assertEqual(len(set(servers.wait_until_equal())), 1)

    def test_settings_and_the_warning(self):
        server = self.cluster(1, SMALL + "maxmemory 1000\nmaxmemory-policy noeviction\n").start()[1]
        wait_for_quota(server, 1000)
        client = server.client()
        for used, verdict in ((799, "ok"), (800, "warn")):
            client.set("k", "x" * (used - 81))
            self.assertIn("memory:" + verdict, client.execute_command("RAFT.HEALTH"))
            self.assertEqual(client.info("memory")["used_memory_dataset"], used)
        for words, error in ((("maxmemory-policy", "allkeys-lfu"), "nearest is allkeys-lru"),
                             (("maxmemory", 5, "maxmemory-policy", "lru"), "must be noeviction"),
                             (("maxmemory", "lots"), "must be a size"),
                             (("heartbeat", "10ms", "maxmemory", 5), "separate command")):
            self.assertRaisesRegex(redis.ResponseError, error, client.execute_command, "CONFIG", "SET", *words)
        for value, expected in ((0, 0), ("auto", 1000)):
            client.execute_command("CONFIG", "SET", "maxmemory", value, "maxmemory-policy", "noeviction")
            self.assertEqual(client.info("memory")["maxmemory"], expected)

    def test_a_backup_carries_the_quota(self):
        servers = self.cluster(1, SMALL).start()
        server = servers[1]
        server.client().config_set("maxmemory", 1000)
        self.fill(server, 100)
        backup = os.path.join(self.directory, "backup")
        self.assertEqual(run(RAFTCTL, "backup", backup, "-c", servers.config)[0], 0)
        server.kill()
        shutil.rmtree(server.data)
        self.assertEqual(run(*server.words("--restore", backup))[0], 0)
        server.start()
        self.assertRaisesRegex(redis.ResponseError, OOM, servers.wait_for_leader().client().set, "more", 1)
