"""Disks that are really full: each server's data lies in a small filesystem of its own."""
import contextlib
import os
import re
import select
import subprocess
import time
import unittest

import pytest
import redis

from cluster import CALM, HEAVY, RAFTCTL, SLOW, WAITS, Case, free_ports, run, wait_until
from observing import get
from wire import Wire, logged_reads
from small_disks import MIB, SETTINGS, SmallDisks, resize, see_mounts_alone

pytestmark = pytest.mark.extended

SETTINGS_LARGE = "segment-bytes 16MiB\nclient-input-bytes 8MiB\nmax-value-bytes 6MiB\nsnapshot-log-bytes %s\n"


class FirstStartWithoutSpace(SmallDisks):
    def test_the_same_command_succeeds_once_there_is_space(self):
        cluster = self.cluster_on_small_disks(16 * MIB)
        founder = cluster[1]
        for size in 4096, MIB // 2:
            resize([founder], size)
            code, text = run(*founder.words("--auto-init"))
            self.assertEqual((code, "No space left" in text), (74, True), text)
        resize([founder], 16 * MIB)
        for server in cluster.servers:
            server.start("--auto-init")
        with cluster.wait_for_leader().client() as client:
            self.assertTrue(client.set("key", 1))


class DiskFull(SmallDisks):
    @staticmethod
    def snapshot_thread_taken(server):
        return len(re.findall("snapshot of entry [0-9]+ taken", server.log()))

    def test_reads_after_writes_stay_out_of_a_full_log(self):
        cluster = self.cluster_on_small_disks(12 * MIB).start()
        fillers = [self.fill(server) for server in cluster.servers]
        with cluster.wait_for_leader().client() as client:
            value = self.write_until(client, "NOSPACE")["full:0"]

        def logs_reads(server):
            before = logged_reads(server)
            replies = Wire(self, server).pipeline(*[("SET", "another", "x" * 4000), "GET full:0"] * 5)
            self.assertEqual(replies[1::2], [value] * 5)
            return logged_reads(server) > before
        for server in cluster.servers:
            wait_until("reads are not logged", lambda server=server: not logs_reads(server))
        for filler in fillers:
            os.unlink(filler)
        for server in cluster.servers:
            wait_until("reads are logged again", lambda server=server: logs_reads(server))

    def test_all_disks_full_reads_go_on_and_then_writes(self):
        cluster = self.cluster_on_small_disks(12 * MIB).start()
        leader = cluster.wait_for_leader()
        fillers = [self.fill(server) for server in cluster.servers]
        with leader.client() as client:
            done = self.write_until(client, "NOSPACE")
            self.assertGreater(len(done), 0)
            for key, value in done.items():
                self.assertEqual(client.get(key), value)
            with self.assertRaisesRegex(redis.ResponseError, "NOSPACE"):
                client.set("another", "x" * 60000)
            with self.assertRaisesRegex(redis.ResponseError, "NOSPACE"):
                client.eval("return redis.call('set', KEYS[1], ARGV[1])", 1, "another", "x" * 60000)
            self.assertEqual(client.eval_ro("return redis.call('exists', KEYS[1])", 1, "another"), 0)
            self.assertEqual(client.get("another"), None)
            # Followers that batched more entries have a little more room than the leader.
            self.assertEqual(client.delete("x" * 32000), 0)
        code, text = wait_until("raftctl tells", lambda: (lambda done: done if "writes are refused"
                                in done[1] else None)(run(RAFTCTL, "status", "-c", cluster.config)))
        self.assertEqual(code, 69)
        self.assertGreaterEqual(text.count("the disk is full: writes are rejected"), 2, text)
        for server in cluster.servers:
            self.assertIsNone(server.process.poll(), "server %d has ended" % server.number)
        for filler in fillers:
            os.unlink(filler)
        leader = cluster.wait_for_leader()

        def writes():
            with leader.client() as client:
                try:
                    return client.set("another", "x" * 60000)
                except redis.ResponseError:
                    return False
        wait_until("disk space is available again", writes)
        wait_until("raftctl is content", lambda: run(RAFTCTL, "status", "-c", cluster.config)[0] == 0)
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def start_with_probes(self):
        """Returns the cluster, and a function that tells whether a server passes /readyz."""
        cluster = self.cluster_on_small_disks(12 * MIB, settings=SETTINGS + CALM)
        cluster.init()
        ports = self.http_ports = dict(zip(cluster.servers, free_ports(3)))
        for server, port in ports.items():
            server.start(f"--http-bind=127.0.0.1:{port}")
        cluster.wait_until_joined()
        return cluster, lambda server: get(ports[server], "/readyz?voter")[0] == 200

    def test_servers_stay_ready_while_all_disks_are_full(self):
        cluster, is_ready = self.start_with_probes()
        writer = Wire(self, cluster.wait_for_leader())
        self.assertEqual(writer("MSET a 1 b 1 c 1 kept 1"), "+OK")
        for server in cluster.servers:
            self.fill(server)
        # Unlike a SET, this uses up the log even above the disk quota.
        wait_until("all are full", lambda: writer("DEL", "x" * 30000) is not None
                   and all(server.info()["raft_full"] for server in cluster.servers))
        for server, key in zip(cluster.servers, "abc"):
            wait_until("it is ready", lambda server=server: is_ready(server))
            self.assertEqual(Wire(self, server).pipeline(f"GET {key}", f"DEL {key}"), ["1", 1])
        code, text = run(RAFTCTL, "health", "-c", cluster.config)
        self.assertEqual(code, 69, text)
        self.assertRegex(text, "DEGRADED\n +room +fail")

    def test_one_full_server_is_not_ready(self):
        cluster, is_ready = self.start_with_probes()
        leader = cluster.wait_for_leader()
        full, other = cluster.others(leader)
        self.fill(full)
        writer = Wire(self, leader)
        wait_until("it is full", lambda: writer("DEL", "x" * 30000) == 0 and full.info()["raft_full"])
        wait_until("only it is not ready", lambda: list(map(is_ready, (full, other, leader))) == [False, True, True])

    def test_a_balancer_cuts_no_connection_of_a_full_follower(self):
        cluster, is_ready = self.start_with_probes()
        leader = cluster.wait_for_leader()
        full = cluster.others(leader)[0]
        writer, idle, busy = Wire(self, leader), Wire(self, full), Wire(self, full)
        self.assertEqual([idle("GET n"), busy("WATCH n")], [None, "+OK"])
        self.fill(full)
        wait_until("it is full", lambda: writer("DEL", "x" * 30000) == 0 and not is_ready(full))

        def is_drained():
            return get(self.http_ports[full], "/readyz?balancer")[0] == 404
        wait_until("it is drained", is_drained)
        wait_until("it closes idle connections", lambda: is_drained() and select.select([idle.socket], [], [], 0)[0])
        self.assertEqual(idle.read(), "")
        operator = Wire(self, full)
        self.assertEqual(operator("GET n"), None)
        self.assertEqual(busy.pipeline("MULTI", "INCR n", "EXEC")[-1], [1])
        self.assertEqual([busy.read(), operator("GET n")], ["", "1"])

    def test_workers_at_a_full_follower_keep_waiting_and_get_their_jobs(self):
        cluster = self.cluster_on_small_disks(16 * MIB).start()
        leader = cluster.wait_for_leader()
        full = cluster.others(leader)[0]
        writer, early, late = Wire(self, leader), Wire(self, full), Wire(self, full)
        early.send("BLPOP jobs 0")
        self.fill(full)
        wait_until("it is full", lambda: writer("DEL", "x" * 30000) == 0 and full.info()["raft_full"])

        def is_stale():
            with contextlib.closing(Wire(self, full)) as watcher:
                return "not receiving changes" in str(watcher.pipeline("HELLO 3", "RAFT.WATCH other"))
        wait_until("its state is stale", lambda: writer("DEL", "x" * 30000) == 0 and is_stale())
        late.send("BLPOP jobs 0")
        wait_until("both wait", lambda: full.client().info("clients")["blocked_clients"] == 2)
        writer("RPUSH jobs one two")
        self.assertEqual([early.read(), late.read()], [["jobs", "one"], ["jobs", "two"]])

    def test_a_full_leader_hands_over(self):
        cluster = self.cluster_on_small_disks(24 * MIB, settings=SETTINGS + CALM).start()
        leader = cluster.wait_for_leader()
        filler = self.fill(leader)
        with leader.client() as client:
            for count in range(400):
                def writes():
                    try:
                        return client.set("key:%d" % count, "x" * 10000)
                    except redis.ResponseError as error:
                        self.assertIn("NOSPACE", str(error))
                        return False
                wait_until("a server has room", writes)
        others = [server for server in cluster.servers if server is not leader]
        wait_until("another leads", lambda: cluster.leader() in others)
        self.assertIn("transferring leadership to it", leader.log())
        os.unlink(filler)
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def test_the_other_voter_that_is_left_is_full(self):
        """Whatever is written: nobody could commit it."""
        for size in (60000, 4000000):
            with self.subTest(size=size):
                cluster = self.cluster_on_small_disks(160 * MIB, settings=SETTINGS_LARGE + HEAVY + WAITS).start()
                leader = cluster.wait_for_leader()
                full, other = [server for server in cluster.servers if server is not leader]
                filler = self.fill(full)  # with space for a snapshot it would compact and keep up
                with leader.client() as client:
                    wait_until("one is behind", lambda:
                               all(client.set("k", "x" * size) for _ in range(1 + MIB // size)) and
                               int(full.info()["raft_last_index"]) <
                               int(leader.info()["raft_last_index"]) - 2)
                    wait_until("the leader knows", lambda: "disk is full" in
                               run(RAFTCTL, "status", "-c", cluster.config)[1])
                    other.kill()
                    begun = time.monotonic()
                    with self.assertRaisesRegex(redis.ResponseError, "NOSPACE"):
                        while True:
                            client.set("k", "x" * size)
                    self.assertLess(time.monotonic() - begun, 10 * SLOW)
                    code, text = run(RAFTCTL, "status", "-c", cluster.config)
                    self.assertEqual(code, 69, text)
                    self.assertIn("full", text)
                    os.unlink(filler)
                    wait_until("disk space is available again", lambda: self.writes(client, size))
                cluster.end_all()

    @staticmethod
    def writes(client, size):
        try:
            return client.set("k", "x" * size)
        except redis.ResponseError:
            return False

    def test_snapshots_meet_full_disks_too(self):
        cluster = self.cluster_on_small_disks(16 * MIB, "2MiB").start()
        leader = cluster.wait_for_leader()
        done = {}
        with leader.client() as client:
            def write(count):
                key, value = "key:%d" % (count % 400), ("%d " % count) * 2000
                try:
                    client.set(key, value)
                    done[key] = value
                    return True
                except redis.ResponseError as error:
                    self.assertTrue(str(error).startswith("NOSPACE"), error)
                    done.pop(key, None)  # an attempt before this one may have been executed
                    return False
            for count in range(400):
                self.assertTrue(write(count))
            wait_until("everybody takes snapshots",
                       lambda: all(self.snapshot_thread_taken(s) > 0 for s in cluster.servers))
            # Room for a segment perhaps, not for a snapshot.
            fillers = [self.fill(server, MIB) for server in cluster.servers]
            refused = next((count for count in range(400, 4000) if not write(count)), None)
            self.assertIsNotNone(refused, "the disks are never full")

            def snapshot_fails(server):
                self.fill(server, MIB)  # compaction frees space in the background
                with contextlib.suppress(redis.ResponseError):
                    client.delete("absent")  # without a new entry, the last snapshot would do
                with server.client() as asker:
                    try:
                        asker.execute_command("RAFT.SNAPSHOT")
                        return False
                    except redis.ResponseError:
                        return True
            for server in cluster.servers:
                wait_until("a snapshot fails", lambda: snapshot_fails(server))
                self.assertRegex(server.log(), "snapshot of entry [0-9]+ cannot be written, will retry: .*No space "
                                               "left")
            for key, value in done.items():
                self.assertEqual(client.get(key), value)
            for server in cluster.servers:
                self.assertIsNone(server.process.poll(), "server %d has ended" % server.number)
            taken = [self.snapshot_thread_taken(server) for server in cluster.servers]
            for filler in fillers:
                os.unlink(filler)
            wait_until("snapshots are taken again", lambda: all(
                self.snapshot_thread_taken(s) > n for s, n in zip(cluster.servers, taken)))
            wait_until("disk space is available again", lambda: write(refused))
            for key, value in done.items():
                self.assertEqual(client.get(key), value)
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def test_a_follower_that_the_data_outgrew_catches_up_after_deletes(self):
        cluster = self.cluster_on_small_disks(256 * MIB, settings=SETTINGS + CALM).start()
        leader = cluster.wait_for_leader()
        small = cluster.others(leader)[0]
        resize([small], 12 * MIB)
        with leader.client() as client:
            for key in range(400):
                client.set(key, "x" * 50000)
            wait_until("its snapshot finds no space", lambda: "No space left on device" in small.log())
            self.assertLess(small.info()["raft_last_index"], leader.info()["raft_last_index"])
            client.flushall()
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def test_a_snapshot_that_finds_no_room_where_it_is_sent(self):
        cluster = self.cluster_on_small_disks(64 * MIB, "2MiB").start()
        leader = cluster.wait_for_leader()
        lagging = next(server for server in cluster.servers if server is not leader)
        filler = self.fill(lagging, MIB)
        held = lagging.info()["raft_last_index"]
        lagging.kill()
        with leader.client() as client:
            def forgets():
                for count in range(400):
                    client.set("key:%d" % count, ("%d " % count) * 2000)
                return leader.info()["raft_log_first_index"] > held + 1
            wait_until("the leader forgets what the other lacks", forgets)
            lagging.start()
            wait_until("the snapshot finds no room", lambda: re.search(
                "cannot be received, requesting it again: .*No space left on device",
                lagging.log()))
            self.assertIsNone(lagging.process.poll())
            client.set("in the midst of it", 1)
            os.unlink(filler)
            wait_until("the snapshot is received", lambda: re.search(
                "snapshot of entry [0-9]+ received and loaded", lagging.log()))
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)


@pytest.mark.nightly
class FileSystems(Case):
    def check_full_volume(self, kind):
        cluster = self.cluster(1, settings=SETTINGS % "1GiB")
        server = cluster[1]
        image = server.data + ".image"
        os.makedirs(server.data, exist_ok=True)
        with open(image, "wb") as file:
            file.truncate(320 * MIB)
        self.assertEqual(run("mkfs." + kind, image)[0], 0)
        if not see_mounts_alone() or run("mount", "-o", "loop", image, server.data)[0] != 0:
            self.skipTest("cannot mount an image with " + kind)
        self.addCleanup(subprocess.run, ["umount", "-l", server.data], check=True)
        self.addCleanup(cluster.end_all)
        cluster.start().wait_for_leader().client().set("key", "value")
        for size in "1M", "4k":
            run("dd", "if=/dev/zero", "of=%s/filler%s" % (server.data, size), "bs=" + size)
            run("sync", "-f", server.data)
        for _ in range(2):
            with cluster.wait_for_leader().client() as client:
                for _ in range(20):
                    self.assertEqual(client.delete("absent"), 0)
                self.assertEqual(client.get("key"), "value")
            server.kill()
            server.start()

    def test_a_full_ext4_volume_serves_and_restarts(self):
        self.check_full_volume("ext4")

    def test_a_full_xfs_volume_serves_and_restarts(self):
        self.check_full_volume("xfs")

    def test_a_full_btrfs_volume_serves_and_restarts(self):
        self.check_full_volume("btrfs")


if __name__ == "__main__":
    unittest.main()
