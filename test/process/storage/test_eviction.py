"""Eviction on real servers."""
import os
import subprocess
from pathlib import Path

import pytest

from cluster import CALM, RAFTCTL, RAFTDUMP, Case, run, wait_until
from fixtures import fixture_cluster, fixture_file
from small_disks import SmallDisks
from store_limits import OOM, SMALL
from wire import Wire

pytestmark = pytest.mark.extended

MIB = 1 << 20
VALUE = "v" * 910  # with its key, about 1,000 bytes
CACHE = "maxmemory 1mb\nmaxmemory-policy allkeys-lru\n"


def used(server):
    return server.info()["raft_state_bytes"]


def policy(server):
    with server.client() as client:
        return client.config_get("maxmemory-policy")["maxmemory-policy"]


def health(server):
    with server.client() as client:
        return client.execute_command("RAFT.HEALTH")


def evicted(server):
    with server.client() as client:
        return client.info("stats")["evicted_keys"]


class Caches(Case):
    def wait_for_policy(self, servers, wanted):
        wait_until("the policy is " + wanted, lambda: {policy(server) for server in servers.running()} == {wanted})

    def overfill(self, server, prefix, count=3000, database=0, *, burst=500):
        wire = Wire(self, server)
        wire("SELECT", database)
        for first in range(0, count, burst):
            replies = wire.pipeline(*[("SET", f"{prefix}{n}", VALUE) for n in range(first, first + burst)])
            self.assertEqual(set(replies), {"+OK"})

    def assert_full_and_equal(self, servers, quota=MIB):
        wait_until("the data fits", lambda: used(servers.wait_for_leader()) <= quota)
        self.assertEqual(len(set(servers.wait_until_equal())), 1)
        self.assertGreater(used(servers.wait_for_leader()), 0.97 * quota)


class Eviction(Caches):
    def test_a_cache_beside_locks_survives_failover_install_and_restore(self):
        servers = self.cluster(settings=SMALL + CALM).start()
        follower, lagging = servers.followers()
        lagging.kill()
        client = follower.client()
        client.execute_command("CONFIG", "SET", "eviction-databases", "1 3", "maxmemory", "1mb",
                               "maxmemory-policy", "allkeys-lru")
        self.assertEqual(client.config_get("eviction-databases"), {"eviction-databases": "1,3"})
        self.assertEqual(client.info("memory")["maxmemory_policy"], "allkeys-lru")
        client.rpush("queue", "job")
        cache = follower.client(db=1)
        session = cache.execute_command("RAFT.SESSION", "OPEN", "TTL", 600000)
        cache.execute_command("SET", "lock", "me", "SESSION", session)
        self.overfill(follower, "a", database=1)
        self.assert_full_and_equal(servers)
        self.assertEqual(evicted(follower), 3001 - cache.dbsize())
        self.assertIn("memory:ok", health(follower))
        self.assertRegex(run(RAFTDUMP, "--entries", follower.data)[1], r'evict up to \d+ keys: "a\d+" in db 1')
        self.assertNotRegex(run(RAFTCTL, "why", "-c", servers.config)[1], "quota|maxmemory")

        for server in servers.running():  # a restarted server does not retain entries for the lagging one
            server.client().execute_command("RAFT.SNAPSHOT")
            server.kill()
            server.start()
        servers.wait_for_leader()
        lagging.start()
        servers.wait_until_joined()
        self.assertEqual(lagging.info()["raft_snapshots_installed"], 1)
        self.assertEqual(run(RAFTCTL, "transfer", str(lagging.number), "-c", servers.config)[0], 0)
        self.overfill(lagging, "b", database=1)
        self.assert_full_and_equal(servers)
        backup = os.path.join(self.directory, "backup")
        self.assertEqual(run(RAFTCTL, "backup", backup, "-c", servers.config)[0], 0)

        restored = self.cluster(1, SMALL, name="restored")
        self.assertEqual(run(*restored[1].words("--restore", backup))[0], 0)
        restored[1].start()
        restored.wait_until_joined()
        self.overfill(restored[1], "c", database=1)
        self.assert_full_and_equal(restored)
        self.assertEqual(restored[1].client().lrange("queue", 0, -1), ["job"])
        self.assertEqual(restored[1].client(db=1).get("lock"), "me")

    def test_keys_outside_the_policy_warn_and_then_stop_writes(self):
        servers = self.cluster(1, SMALL + "maxmemory 100000\nmaxmemory-policy volatile-lru\n").start()
        self.wait_for_policy(servers, "volatile-lru")
        wire = Wire(self, servers[1])
        self.assertEqual(set(wire.pipeline(*[("SET", f"t{n}", VALUE, "EX", 600) for n in range(300)])), {"+OK"})
        self.assertIn("memory:ok", health(servers[1]))
        self.overfill(servers[1], "kept", 85, burst=1)
        self.assertRegex(health(servers[1]), "memory:warn.*cannot be evicted use 8")
        self.assertIn(OOM, [wire("SET", f"more{n}", VALUE) for n in range(20)][-1])
        wait_until("only those are left", lambda: wire("KEYS t*") == [])
        self.assertEqual(len(wire("KEYS kept*")), 85)
        self.assertEqual(servers[1].info()["raft_quota_exceeded"], 1)

    def test_an_eviction_is_an_event(self):
        servers = self.cluster(settings=SMALL + CALM + "notify-keyspace-events Ee\n").start()
        follower = servers.followers()[0]
        client, watcher, subscriber, tracker, stream = (Wire(self, follower) for _ in range(5))
        client("SET key value")
        subscriber("SUBSCRIBE __keyevent@0__:evicted")
        watcher("WATCH key")
        for command in ("HELLO 3", "CLIENT TRACKING on", "GET key"):
            tracker(command)
        stream("HELLO 3")
        stream("RAFT.WATCH", "key")
        self.assertEqual(client("CONFIG SET maxmemory 1 maxmemory-policy allkeys-lru"), "+OK")
        self.assertEqual(subscriber.read(), ["message", "__keyevent@0__:evicted", "key"])
        self.assertEqual(tracker.read(), ["invalidate", ["key"]])
        wait_until("RAFT.WATCH reports it", lambda: "['del', 'key']" in str(stream.read()))
        self.assertEqual(watcher.pipeline("MULTI", "GET key", "EXEC")[-1], None)

    def test_files_count_only_if_all_voters_agree(self):
        servers = self.cluster(settings=SMALL + CALM + CACHE).start()
        self.wait_for_policy(servers, "allkeys-lru")
        odd, other = servers.followers()
        odd.kill()
        odd.start("--maxmemory-policy", "volatile-lru")
        servers.wait_until_joined()
        self.wait_for_policy(servers, "noeviction")
        self.assertRegex(health(other), "memory:warn.*maxmemory-policy is not in force")
        wire = Wire(self, other)
        self.assertEqual(wire("CONFIG SET maxmemory-policy volatile-lru"), "+OK")
        self.wait_for_policy(servers, "volatile-lru")
        self.assertIn("memory:ok", health(other))
        for pair, error in (("maxmemory-policy volatile-ttl", "nearest is volatile-lru"),
                            ("eviction-databases 16", "from 0 to 15"),
                            ("maxmemory-policy noeviction timeout 0", "separate command")):
            self.assertIn(error, wire("CONFIG SET " + pair))
        self.assertEqual(wire("CONFIG SET maxmemory-policy auto"), "+OK")
        self.assertEqual(policy(other), "noeviction")

    def test_keys_that_are_read_only_at_followers_stay(self):
        servers = self.cluster(settings=SMALL + CALM + CACHE).start()
        self.wait_for_policy(servers, "allkeys-lru")
        leader = servers.wait_for_leader()
        reader = Wire(self, servers.followers()[0])
        self.overfill(leader, "hot", 50, burst=50)
        for number in range(60):
            self.overfill(leader, f"cold{number}:", 50, burst=50)
            values = reader("MGET", *[f"hot{n}" for n in range(50)])
        self.assertGreater(servers.followers()[0].info()["raft_follower_reads"], 0)
        self.assertGreater(evicted(leader), 1900)
        self.assertGreater(values.count(VALUE), 45)

    def test_a_backlog_larger_than_the_cache_and_a_lowered_quota_refuse_no_write(self):
        servers = self.cluster(settings=CALM + CACHE).start()
        self.wait_for_policy(servers, "allkeys-lru")
        leader = servers.wait_for_leader()
        self.overfill(leader, "burst", 10000, burst=10000)
        self.assert_full_and_equal(servers)
        wire = Wire(self, leader)
        self.assertEqual(wire("CONFIG SET maxmemory 0"), "+OK")
        wire.pipeline(*[("MSET", *(word for n in range(1000) for word in (f"{m}:{n}", 1))) for m in range(100)])
        self.assertEqual(wire("CONFIG SET maxmemory 1mb"), "+OK")
        self.overfill(leader, "during", 500)
        self.assert_full_and_equal(servers)

    def test_a_flood_of_copies_refuses_no_other_write(self):
        servers = self.cluster(1, CACHE).start()
        self.wait_for_policy(servers, "allkeys-lru")
        wire = Wire(self, servers[1])
        self.overfill(servers[1], "old", 1000)
        commands = []
        for n in range(200):
            commands += [("SET", "large", "v" * 20000)] if n % 20 == 0 else []
            commands += [("COPY", "large", f"copy{n}"), ("SET", f"new{n}", "v"),
                         ("EVAL", "return redis.call('set', KEYS[1], 'v')", 1, f"scripted{n}")]
        replies = wire.pipeline(*commands)
        refused = {command[0] for command, reply in zip(commands, replies, strict=True) if OOM in str(reply)}
        self.assertLessEqual(refused, {"COPY"})
        wait_until("the data fits", lambda: used(servers[1]) <= MIB)

    def test_undelete_leaves_out_just_the_evicted_keys(self):
        servers = self.cluster(1, CACHE).start()
        self.wait_for_policy(servers, "allkeys-lru")
        wire = Wire(self, servers[1])
        backup = os.path.join(self.directory, "backup")
        self.overfill(servers[1], "old", 1000)
        self.assertEqual(run(RAFTCTL, "backup", backup, "-c", servers.config)[0], 0)
        self.overfill(servers[1], "new", 500)
        wire.pipeline(*[("SET", f"new{n}", VALUE) for n in range(500)])  # the leader names victims that are spared
        self.assert_full_and_equal(servers)
        kept = set(wire("KEYS old*"))
        self.assertLess(len(kept), 700)
        wire("FLUSHALL")
        code, text = run(RAFTCTL, "undelete", backup, "--match", "*", "-c", servers.config)
        self.assertEqual(code, 0, text)
        self.assertIn(f"left out {1000 - len(kept)} keys that were evicted", text)
        self.assertEqual(set(wire("KEYS *")), kept)

    def test_eviction_begins_after_the_upgrade(self):
        servers = fixture_cluster(self.cluster(), 12, False, "")
        subprocess.run(["tar", "--no-same-owner", "-xf", fixture_file(12, False, "")],
                       cwd=servers.directory, check=True)
        with Path(servers.config).open("a") as config:
            config.write("hold-feature-level yes\nmaxmemory-policy allkeys-lru\n")
        for server in servers.servers:
            server.start()
        servers.wait_until_joined()
        leader = servers.wait_for_leader()
        wire = Wire(self, leader)
        self.assertRegex(wire("CONFIG SET maxmemory-policy allkeys-lru"), "^-ERR .*level")
        self.assertEqual(wire("CONFIG SET maxmemory 2mb maxmemory-policy noeviction"), "+OK")
        self.assertEqual(policy(leader), "noeviction")
        self.assertIn("finish any upgrade", health(leader))
        self.assertEqual(run(RAFTCTL, "upgrade", "-c", servers.config)[0], 0)
        self.wait_for_policy(servers, "allkeys-lru")
        self.overfill(servers.wait_for_leader(), "new")
        self.assert_full_and_equal(servers, 2 * MIB)


class FullDisks(Caches, SmallDisks):
    def test_the_disk_quota_evicts_and_a_full_disk_stops_it_only_while_it_lasts(self):
        servers = self.cluster_on_small_disks(16 * MIB).start()
        leader = servers.wait_for_leader()
        self.assertEqual(Wire(self, leader)("CONFIG SET maxmemory-policy allkeys-lru"), "+OK")
        quota = wait_until("a disk quota", lambda: leader.info()["raft_disk_quota_bytes"])
        self.overfill(leader, "a", 3 * quota // 1000, burst=100)
        self.assertGreater(evicted(leader), quota // 1000)
        self.assertNotIn("disk quota", health(leader))

        fillers = [self.fill(server) for server in servers.servers]
        self.write_until(leader.client(), "NOSPACE")
        for filler in fillers:
            os.remove(filler)
        for server in servers.servers:  # a failed snapshot is retried only after a pause, and the log fills meanwhile
            admin = Wire(self, server)
            wait_until("a snapshot fits", lambda admin=admin: isinstance(admin("RAFT.SNAPSHOT"), int))
        wait_until("no disk is full", lambda: not any(server.info()["raft_full"] for server in servers.servers))
        wire = Wire(self, servers.wait_for_leader())
        wait_until("writes resume", lambda: wire("SET", "k", VALUE) == "+OK")
        wait_until("the quota returns", lambda: servers.wait_for_leader().info()["raft_disk_quota_bytes"] > 0.9 * quota)
        self.overfill(servers.wait_for_leader(), "b", quota // 1000, burst=100)
        self.assertEqual(len(set(servers.wait_until_equal())), 1)
