"""Clusters under a memory cap and on small file systems: filled, failed over, emptied and filled again."""
import os
import pathlib
import re
import signal

import pytest
import redis

from cluster import CALM, RAFTCTL, SLOW, WAITS, run, wait_until
from mailraft.harness import resp
from small_disks import MIB, SETTINGS, SmallDisks, resize
from memory_cap import CAP, STACKS, start_capped

pytestmark = pytest.mark.extended

VALUE_BYTES = 50000


def memory(server, field):
    status = pathlib.Path("/proc/%d/status" % server.process.pid).read_text()
    return int(re.search(field + r":\s+(\d+)", status)[1]) * 1024


def stack_bytes(server):
    """Each thread but the first has a stack of 8 MiB, which an rlimit counts in full."""
    return (len(os.listdir("/proc/%d/task" % server.process.pid)) - 1) * 8 * MIB


def value_of(key):
    return key.ljust(VALUE_BYTES, ".")


class ResourceLimits(SmallDisks):
    def start(self, disk_bytes, more=""):
        cluster = self.cluster_on_small_disks(disk_bytes, settings=SETTINGS + more)
        cluster.init()
        for server in cluster.servers:
            start_capped(server)
        wait_until("the quota is logged", lambda: all(s.info().get("raft_disk_quota_bytes") for s in cluster.servers))
        return cluster

    def fill(self, client, prefix, refusal):
        """Writes until the refusal comes, and returns the acknowledged keys."""
        keys = []
        with self.assertRaisesRegex(redis.ResponseError, refusal):
            while len(keys) * VALUE_BYTES < CAP:
                key = "%s:%d" % (prefix, len(keys))
                client.set(key, value_of(key))
                keys.append(key)
        return keys

    def cycle(self, cluster, number, refusal):
        """Returns the peak resident memory of any server."""
        leader = cluster.wait_for_leader()
        client = next(server for server in cluster.servers if server is not leader).client()
        session = client.execute_command("RAFT.SESSION", "OPEN", "TTL", 600000)
        client.set("lease", 1)
        keys = self.fill(client, number, refusal)
        self.assertGreater(len(keys) * VALUE_BYTES, 3 * MIB)
        kind = "disk" if refusal == "NOSPACE" else "memory"
        self.assertRegex(leader.client().execute_command("RAFT.HEALTH"),
                         "(?s)ready:1.*:warn the data uses .* %s quota" % kind)
        peak = memory(leader, "VmHWM")
        self.assertIsNone(leader.process.poll())
        leader.kill()
        for key in keys:
            self.assertEqual(client.get(key), value_of(key))
        client.execute_command("RAFT.SESSION", "KEEPALIVE", session)
        self.assertTrue(client.pexpire("lease", 10))
        wait_until("the key expires", lambda: client.dbsize() == len(keys))
        code, text = run(RAFTCTL, "backup", "-c", cluster.config, "--force", os.path.join(self.directory, "backup"))
        self.assertEqual(code, 0, text)
        if SLOW == 1:
            self.assertLessEqual(max(stack_bytes(server) for server in cluster.servers if server is not leader), STACKS)
        if number % 2:
            client.flushall()
        else:
            self.assertEqual(client.delete(*keys), len(keys))
        start_capped(leader)
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
        return max(peak, *(memory(server, "VmHWM") for server in cluster.servers))

    def run_cycles(self, rounds, disk_bytes, refusal):
        cluster = self.start(disk_bytes, "" if SLOW == 1 else "maxmemory 20mb\n")
        peak = max(self.cycle(cluster, number, refusal) for number in range(rounds))
        print("%s, %d rounds: peak resident memory %d MiB, cap %d MiB" % (refusal, rounds, peak // MIB, CAP // MIB))

    def test_disk_fills_twice(self):
        self.run_cycles(2, 16 * MIB, "NOSPACE")

    def test_memory_fills_twice(self):
        self.run_cycles(2, 100 * MIB, "maxmemory")

    @pytest.mark.nightly
    def test_disk_fills_ten_times(self):
        self.run_cycles(10, 48 * MIB, "NOSPACE")

    @pytest.mark.nightly
    def test_memory_fills_ten_times(self):
        self.run_cycles(10, 100 * MIB, "maxmemory")

    def test_scripts_need_only_the_memory_that_they_use(self):
        cluster = self.cluster(1, SETTINGS % "1GiB")
        cluster.init()
        start_capped(cluster[1])
        client = cluster.wait_for_leader().client()
        for size in 1, 8 * MIB, 1, 4 * MIB:
            self.assertEqual(client.eval("return #string.rep('x', ARGV[1])", 0, size), size)

    def test_a_disk_filled_by_the_script_cache_recovers(self):
        client = self.cluster_on_small_disks(12 * MIB).start().wait_for_leader().client()
        with self.assertRaisesRegex(redis.ResponseError, "NOSPACE"):
            for number in range(1000):
                client.script_load(value_of("return %d --" % number))
        wait_until("the scripts are flushed", lambda: client.pipeline(False).script_flush().execute(False) == [True])
        wait_until("writes resume", lambda: client.pipeline(False).set("a", 1).execute(False) == [True])

    def test_followers_at_their_log_limit_store_the_entries_that_block_all_others(self):
        settings = SETTINGS.replace("64KiB", "128KiB") + f"election-timeout {4 * SLOW}s..{5 * SLOW}s\n" + WAITS
        # The leader's disk limits how much it leaves uncommitted.
        cluster = self.cluster_on_small_disks(256 * MIB, settings=settings).start()
        leader, followers = cluster.wait_for_leader(), cluster.followers()
        resize(followers, 12 * MIB)
        client = leader.client()
        wait_until("the quota falls", lambda: 0 < leader.info().get("raft_disk_quota_bytes", 0) < 4 * MIB)
        cluster.wait_until_equal()
        connections = [leader.raw() for _ in range(76)]
        for connection in connections:  # a first command needs a quorum
            self.addCleanup(connection.close)
            connection.sendall(b"DBSIZE\r\n")
            self.assertEqual(connection.recv(16), b":0\r\n")
        warm_up = client.pipeline(False)  # large replies open the leader's window, and take no log space
        for _ in range(400):
            warm_up.eval("return string.rep(ARGV[1], 2000)", 0, "v" * 100)
        warm_up.execute()
        last = leader.info()["raft_last_index"] + len(connections)
        # The leader accepts them all before it learns that no follower can snapshot them.
        for follower in followers:
            follower.signal(signal.SIGSTOP)
        for number, connection in enumerate(connections):
            # So large that a segment which refuses one still has the reserve for deletes.
            connection.sendall(resp.command(["SCRIPT", "LOAD", ("return %d --" % number).ljust(110000, ".")]))
        wait_until("the leader has appended them", lambda: leader.info()["raft_last_index"] >= last)
        for follower in followers:
            follower.signal(signal.SIGCONT)
        wait_until("they commit", lambda: leader.info()["raft_commit_index"] >= last)
        wait_until("the scripts are flushed", lambda: client.pipeline(False).script_flush().execute(False) == [True])
        wait_until("writes resume", lambda: client.pipeline(False).set("a", 1).execute(False) == [True])
        resize(followers, 64 * MIB)  # one that the quorum did not need is still behind
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def test_a_restored_cluster_derives_its_own_quotas(self):
        small = self.start(16 * MIB)
        keys = self.fill(small[1].client(), "old", "NOSPACE")
        backup = os.path.join(self.directory, "backup")
        self.assertEqual(run(RAFTCTL, "backup", "-c", small.config, backup)[0], 0)
        small.end_all()
        restored = self.cluster(name="restored", settings="maxmemory 8mb\n")
        for server in restored.servers:
            self.assertEqual(run(*server.words("--restore", backup))[0], 0)
            server.start()
        wait_until("the disk quota rises", lambda: restored[1].info().get("raft_disk_quota_bytes", 0) > 16 * MIB)
        client = restored[1].client()
        keys += self.fill(client, "new", "maxmemory")
        self.assertAlmostEqual(len(keys) * VALUE_BYTES, 8 * MIB, delta=2 * VALUE_BYTES)
        self.assertEqual(client.mget(keys), [value_of(key) for key in keys])

    def test_a_fallback_snapshot_leaves_space_for_the_next(self):
        leader = self.start(48 * MIB).wait_for_leader()
        client = leader.client()
        for key in range(180):  # 60% of the quota, with hardly any log
            client.setrange(key, VALUE_BYTES, ".")
        for number in range(2):
            client.set("changed", number)
            client.execute_command("RAFT.SNAPSHOT")
        wait_until("one snapshot is left", lambda: len(os.listdir(os.path.join(leader.data, "snapshots"))) == 1)

    def test_pipelined_overwrites_wait_for_compaction(self):
        cluster = self.start(12 * MIB, CALM + WAITS)  # after an election, a resent write may time out
        pipeline = cluster.wait_for_leader().client().pipeline(transaction=False)
        for number in range(500):  # twice the size of the disk
            pipeline.set(number % 40, value_of(str(number)))
        self.assertTrue(all(pipeline.execute()))
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def test_follower_installs_a_snapshot_without_a_second_copy(self):
        if SLOW > 1:
            self.skipTest("a sanitizer changes memory use")
        cluster = self.cluster(settings=SETTINGS % "1GiB" + "trailing-entries 0\nmaxmemory 0\n").start()
        follower = cluster.followers()[0]
        others = [server for server in cluster.servers if server is not follower]
        client = others[0].client()
        pipeline = client.pipeline(transaction=False)
        for key in range(2000):
            pipeline.setrange(key, VALUE_BYTES, ".")
        pipeline.execute()
        cluster.wait_until_equal()
        last = follower.client().execute_command("RAFT.SNAPSHOT")
        steady, mapped = memory(follower, "VmRSS"), memory(follower, "VmData")
        follower.kill()
        for key in map(str, range(60)):
            client.set(key, value_of(key))
        for server in others:
            server.client().execute_command("RAFT.SNAPSHOT")
        wait_until("the logs are compacted", lambda: all(s.info()["raft_log_first_index"] > last + 1 for s in others))
        start_capped(follower, mapped + 50 * MIB)
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
        self.assertEqual(follower.info()["raft_snapshots_installed"], 1)
        self.assertLess(memory(follower, "VmHWM"), 1.25 * steady)
