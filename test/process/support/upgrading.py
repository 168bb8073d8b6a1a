"""Clusters of the earlier release whose raftd PREVIOUS_RAFTD names. `make rolling` builds each release."""
import contextlib
import os
import signal
import unittest

import pytest
import redis

from cluster import CALM, RAFTCTL, run, wait_until
from diverging import NO_TRAIL, begin_dispute, compact_past, is_disputed, lose_a_write
from fixtures import newest_level
from small_disks import MIB, SETTINGS, SmallDisks

PREVIOUS = os.environ.get("PREVIOUS_RAFTD")
VERSION = tuple(map(int, run(PREVIOUS, "--version")[1].split()[1].split("."))) if PREVIOUS else ()
# 0.1.0 has no quotas, and compares no digests.
FROM_0_1 = VERSION == (0, 1, 0)
# This build refuses such a server in the handshake.
IS_TOO_OLD = bool(PREVIOUS) and VERSION < (0, 7)
# Snapshots all the time; and files so small that who was away lacks what the others' logs have let go.
SMALL_LOGS = "snapshot-log-bytes 64KiB\nsnapshot-ratio 0\ntrailing-entries 20\n"
SMALL_FILES = ("segment-bytes 1MiB\nclient-input-bytes 512KiB\nmax-value-bytes 256KiB\n"
               "message-bytes 256KiB\n")


def write_values(server, keys, tag="x"):
    """Sets each key to 50,000 bytes. 0.1.0 lets its log, or a snapshot that it keeps for a lagging follower, take the
    space of its next snapshot, and then stays full after an upgrade too. While it runs, the writes wait for both."""
    running = server.cluster.running()
    old = [other for other in running if FROM_0_1 and other.popen.args[0] == PREVIOUS]

    def reached(servers, field, index):
        return all(other.info().get(field, -1) >= index for other in servers)
    with server.client() as client:
        for key in keys:
            client.set(key, tag * 50000)
            if old and key % 10 == 0:
                commit = client.info("raft")["raft_commit_index"]
                wait_until("no follower lags", lambda: reached(running, "raft_durable_index", commit))
                # A snapshot is due every 21 values.
                wait_until("0.1.0 has taken its snapshots", lambda: reached(old, "raft_snapshot_index", commit - 40))


def free_space(server, *delete):
    """Runs the command `delete` and waits until writes resume. After 0.1.0 the quota only warns, so the logs can fill
    to their end before a snapshot fails. They then refuse even deletes until they have borrowed a segment."""
    def accepts(*words):
        with contextlib.suppress(redis.ResponseError):
            return client.execute_command(*words)
    with server.client() as client:
        if FROM_0_1:
            wait_until("the delete is accepted", lambda: accepts(*delete))
        else:
            client.execute_command(*delete)
        wait_until("writes resume", lambda: accepts("SET", "k", "x" * 50000))


@unittest.skipUnless(PREVIOUS, "make rolling builds the earlier releases, and runs this")
@pytest.mark.separate
class Upgrading(SmallDisks):
    def old_cluster(self, settings=CALM, cluster=None):
        """All on the build before, which has made the directories."""
        cluster = cluster or self.cluster(settings=settings)
        for server in cluster.servers:
            how = "--bootstrap" if server.number == 1 else "--init"
            code, text = run(PREVIOUS, *server.words(how)[1:])
            self.assertEqual(code, 0, text)
            server.start(binary=PREVIOUS)
        self.old_level = cluster.wait_for_leader().info()["raft_feature_level"]
        wait_until("all report that level", lambda: self.levels(cluster) == {self.old_level})
        return cluster

    def wait_for_newest_level(self, cluster):
        wait_until("the newest level holds everywhere", lambda: self.levels(cluster) == {newest_level()})

    def change(self, server, **options):
        """Ends it in an orderly way, and starts it on the other build, or the same."""
        self.assertEqual(server.end(signal.SIGTERM), 0)
        server.start(**options)

    def lead(self, cluster, server):
        """Makes it the leader."""
        def leads():
            leader = cluster.leader()
            if leader is not None and leader is not server:
                try:
                    with leader.client(patient=False) as client:
                        client.execute_command("RAFT.TRANSFER", server.number)
                except redis.RedisError:
                    pass
            return leader is server
        wait_until("server %d leads" % server.number, leads)

    def levels(self, cluster):
        return {server.info().get("raft_feature_level") for server in cluster.running()}

    def old_dispute(self):
        """0.1.0 compares no digests, so there the dispute begins with the upgrade."""
        cluster = self.old_cluster(CALM + NO_TRAIL)
        if not FROM_0_1:
            return cluster, *begin_dispute(cluster, binary=PREVIOUS)
        leader = cluster.wait_for_leader()
        wrong, away = cluster.others(leader)
        away.kill()
        compact_past(leader, leader.info()["raft_last_index"])
        lose_a_write(cluster, wrong, binary=PREVIOUS)
        cluster.wait_until_equal()
        return cluster, leader, wrong, away

    def check_dispute_goes_on(self, cluster, intact, wrong, away, **options):
        """The intact servers commit without the third, and only its removal ends their alarm."""
        wrong.kill()
        away.start(**options)
        with intact.client() as client:
            self.assertTrue(client.set("after", 1))
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
        self.assertEqual([is_disputed(intact), away.info()["raft_state_copied"]], [True, 1])
        code, text = run(RAFTCTL, "member", "remove", str(wrong.number), "--settle-dispute", "-c", cluster.config)
        self.assertEqual(code, 0, text)
        wait_until("the dispute ends", lambda: not any(map(is_disputed, cluster.running())))

    def upgrade_at_the_disk_quota(self, upgrade):
        """24 MiB leave a quota of about 150 values. 0.1.0 fills the disk unless its settings keep the log short."""
        log_bytes, short = ("1MiB", "trailing-entries 0\nsnapshot-ratio 0\n") if FROM_0_1 else ("6MiB", "")
        cluster = self.old_cluster(cluster=self.cluster_on_small_disks(24 * MIB, log_bytes, SETTINGS + CALM + short))

        def write(tag):
            write_values(cluster[1], range(140), tag)
        write("a")
        write("b")
        upgrade(cluster, write)
        self.wait_for_newest_level(cluster)
        write("e")
        with cluster[1].client() as client:
            with self.assertRaisesRegex(redis.ResponseError, "NOSPACE"):
                for key in range(140, 1000):
                    client.set(key, "f" * 50000)
            self.assertEqual(client.mget(0, 139), ["e" * 50000] * 2)
        free_space(cluster[1], "DEL", *range(70, 1000))
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
