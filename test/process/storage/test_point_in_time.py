"""Point-in-time recovery: raftctl backup --follow, --from and --verify DIR, and raftctl writes."""
import contextlib
import datetime
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time
from unittest import mock

import pytest
import redis

from cluster import CALM, PATIENCE, RAFTCTL, Case, Load, run, wait_until
from fixtures import FIXTURES, fixture_cluster
from small_disks import MIB, SmallDisks, see_mounts_alone
from archives import SMALL_LOG, Archives, fill, sample

pytestmark = pytest.mark.extended


def now():
    return datetime.datetime.now(datetime.timezone.utc)


def pause():
    """A time that is clearly after all earlier writes, and before all later ones."""
    time.sleep(0.4)
    moment = now()
    time.sleep(0.4)
    return moment


def flip(path, offset, bits=0xff):
    data = bytearray(path.read_bytes())
    data[offset] ^= bits
    path.write_bytes(data)


class Undo(Archives):
    def test_a_flushall_is_undone_from_the_archive(self):
        cluster = self.cluster(1).start()
        client = cluster[1].client()
        self.follow(cluster, "--metrics", self.top / "backup.prom")
        client.mset({"a": "hidden", b"\xff": "2"})
        client.pipeline().rpush("list", "x").get("a").incr("n").execute()
        cluster[1].client(db=3).eval("return redis.call('set', KEYS[1], math.random(1000))", 1, "scripted")
        client.execute_command("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all")
        before, moment = sample(cluster[1]), pause()
        client.flushall()
        after = self.archived(cluster[1])

        writes = self.writes("--around", moment.isoformat())
        self.assertEqual([(write["command"], write["keys"][:1], write["db"], write["multi"]) for write in writes],
                         [("mset", ["a"], 0, False), ("rpush", ["list"], 0, True), ("incrby", ["n"], 0, True),
                          ("eval", ["scripted"], 3, False), ("raft.user", [], 0, False), ("flushall", [], 0, False),
                          ("set", ["marker"], 0, False)])
        self.assertEqual(self.writes("--around", (moment - datetime.timedelta(hours=1)).isoformat()), [])
        flush = writes[-2]
        code, text = run(RAFTCTL, "writes", self.archive, "%d..%d" % (flush["index"], flush["index"]))
        self.assertEqual((code, text), (0, "%d %s db 0 flushall\n" % (flush["index"], flush["date"])))
        self.assertNotIn("hidden", run(RAFTCTL, "writes", self.archive)[1])

        self.assert_stops_at(after)
        self.assert_stops_at(before, "--before", flush["index"])
        self.assert_stops_at(before, "--before", flush["date"])
        zone = datetime.timezone(datetime.timedelta(hours=-5))
        self.assert_stops_at(before, "--through", moment.astimezone(zone).isoformat())
        restored = self.cluster(1, name="restored")
        self.assertEqual(run(*restored[1].words("--restore", str(self.output)))[0], 0)
        restored[1].start()
        restored.wait_until_joined()
        self.assertEqual(restored[1].client(username="app", password="secret").mget("a", "n", "marker"),
                         ["hidden", "1", None])
        wait_until("the metric", (self.top / "backup.prom").exists)
        self.assertIn("\nmailraft_archive_last_success_timestamp_seconds{", (self.top / "backup.prom").read_text())

    def test_a_flushall_is_undone_from_a_data_directory_that_stays_unchanged(self):
        cluster = self.cluster(1).start()
        server = cluster[1]
        data = pathlib.Path(server.data)
        server.client().set("early", 1)
        early = sample(server)
        server.client().execute_command("RAFT.SNAPSHOT")
        server.client().set("late", 2)
        before, moment = sample(server), pause()
        server.client().flushall()
        server.client().execute_command("RAFT.SNAPSHOT")
        self.assert_fails(self.recover(source=data), 75, "stop it first")
        server.kill()
        files = {path: path.stat().st_mtime_ns for path in data.rglob("*")}
        writes = self.writes("--around", moment.isoformat(), source=data)
        self.assertEqual([write["command"] for write in writes], ["set", "set", "flushall"])
        self.assert_stops_at(before, "--through", moment.isoformat(), source=data)
        self.assert_recovers(early, before, source=data)
        self.assertEqual(self.recovered("--before", early[0], source=data)[0], early[0] - 1)
        self.assertIn("cluster test through", run(RAFTCTL, "backup", "--verify", self.output)[1])
        self.assertIn("recoverable: entries 1..", run(RAFTCTL, "backup", "--verify", data)[1])
        other = self.cluster(1, name="other").start()
        self.assert_fails(run(RAFTCTL, "-c", other.config, "undelete", data, "--through", moment.isoformat(),
                              "--match", "*", "--ignore-gap"), 0,
                          "restored 2 keys")
        self.assertEqual({path: path.stat().st_mtime_ns for path in data.rglob("*")}, files)

    def test_mistakes_are_named(self):
        cluster = self.cluster(1).start()
        self.assert_fails(self.recover(), 66, "neither an archive nor a data directory")
        self.follow(cluster)
        index, _ = self.archived(cluster[1])
        for point in "2026-01-31T12:00:00", "2026-02-30T12:00:00Z", "yesterday", "0":
            self.assert_fails(self.recover("--before", point), 64, "expected a log index, or a time with a zone")
        self.assert_fails(self.recover("--through", index + 100), 66, "lacks entry %d" % (index + 1))
        self.assert_fails(self.recover("--through", 1), 66, "no base backup")
        self.assert_fails(self.recover("--through", "2001-01-01T00:00:00Z"), 66, "no entry that early")
        self.assertEqual(list(self.top.glob("recovered*")), [])
        self.assert_fails(self.recover("--through", "2999-01-01T00:00:00Z"), 0, "before the requested time")
        self.assert_fails(run(RAFTCTL, "backup", "--from", self.archive, self.output), 73, "--force replaces it")
        self.assert_fails(run(RAFTCTL, "backup", "--from", self.archive, "-"), 64, "name a file")
        self.assert_fails(run(RAFTCTL, "backup", "--before", "5", self.output), 64, "need --from")
        part = self.archive / "mailraft.new.99999999.part"  # as of an archiver in another PID namespace
        part.touch()
        self.assert_fails(run(RAFTCTL, "backup", "-c", cluster.config, "--follow", self.archive), 75,
                          "another raftctl")
        self.assertTrue(part.exists())

    def test_the_runbook_finds_the_first_flushall(self):
        cluster = self.cluster(1).start()
        self.follow(cluster)
        cluster[1].client().pipeline().flushall().execute()
        cluster[1].client().flushall()
        self.archived(cluster[1])
        runbook = (pathlib.Path(__file__).parents[3] / "docs/runbooks.md").read_text()
        script = "\n".join(re.findall(r"^(?:when=|index=.*flushall).*", runbook, re.M)) + "\necho $index"
        path = os.path.dirname(os.path.abspath(RAFTCTL)) + ":" + os.environ["PATH"]
        found = subprocess.check_output(["bash", "-ec", script], cwd=self.top, env={"PATH": path})
        self.assertEqual(int(found), self.writes()[0]["index"])

    def test_password_hashes_need_the_right_to_take_a_backup(self):
        server = self.cluster(1).start()[1]
        admin = server.client(decode_responses=False)
        admin.execute_command("ACL", "SETUSER", "reader", "on", ">pw", "~*", "+@all", "-raft.backup")
        reader = server.client(username="reader", password="pw", decode_responses=False)
        self.assertIn(b"#****", reader.execute_command("RAFT.LOG", 1, 99999))
        self.assertNotIn(b"#****", admin.execute_command("RAFT.BACKUP", "LOG", 1, 99999))
        with self.assertRaises(redis.exceptions.NoPermissionError):
            reader.execute_command("RAFT.BACKUP", "LOG", 1, 99999)
        with self.assertRaisesRegex(redis.ResponseError, "positive log index"):
            admin.execute_command("RAFT.BACKUP", "LOG", 0, 1)


@pytest.mark.nightly
class Damage(Archives):
    def three_files(self):
        """Each start of the archiver begins a file, and takes a base before that file's sample."""
        self.servers = self.cluster(1).start()
        samples = []
        for count in 1, 2, 3:
            self.servers[1].client().incr("n")
            archiver = self.follow(self.servers)
            wait_until("the base", lambda: len(self.bases()) == count)
            self.servers[1].client().incr("n")
            samples.append(self.archived(self.servers[1]))
            archiver.kill()
            archiver.wait()
        return samples

    def test_corrupt_truncated_and_missing_files_are_reported(self):
        first, second, third = self.three_files()
        path = max(path for path in self.logs() if int(path.stem) <= second[0])
        intact = path.read_bytes()
        for damage, text in ((lambda: flip(path, -1), "is corrupt at entry"),
                             (lambda: path.write_bytes(intact[:64]), "is truncated or corrupt at entry"),
                             (lambda: flip(path, 10), "its header is corrupt")):
            damage()
            for result in (self.recover("--through", second[0]), run(RAFTCTL, "writes", self.archive),
                           run(RAFTCTL, "backup", "--verify", self.archive)):
                self.assert_fails(result, 65, text)
                self.assertIn(path.name, result[1])
            self.assert_recovers(first, third)
            path.write_bytes(intact)
        flip(self.bases()[1], -30)
        self.assert_fails(run(RAFTCTL, "backup", "--verify", self.archive), 65, self.bases()[1].name)
        self.assert_recovers(second)
        path.unlink()
        self.assertEqual(len(self.ranges()), 2)
        self.assertNotEqual(self.recover("--through", second[0])[0], 0)

    def test_a_missing_newest_file_is_reported_until_it_is_fetched_again(self):
        cluster = self.cluster(1).start()
        archiver = self.follow(cluster)
        self.archived(cluster[1])
        archiver.kill()
        archiver.wait()
        archiver = self.follow(cluster)
        last = self.archived(cluster[1])
        newest = self.logs()[-1]
        wait_until("it is marked as the newest", newest.with_suffix(".log.newest").exists)
        archiver.kill()
        archiver.wait()
        newest.unlink()
        for result in run(RAFTCTL, "backup", "--verify", self.archive), self.recover():
            self.assert_fails(result, 65, newest.name + ", the newest log file, is missing")
        self.recovered("--through", re.search(r"--through (\d+)", self.recover()[1])[1])
        self.follow(cluster)
        wait_until("the archive is whole", lambda: run(RAFTCTL, "backup", "--verify", self.archive)[0] == 0)
        self.assert_recovers(last)

    def test_a_corrupt_size_in_the_open_file_is_not_taken_for_its_end(self):
        cluster = self.cluster(1).start()
        archiver = self.follow(cluster)
        for _ in range(3):
            self.archived(cluster[1])
        archiver.kill()
        archiver.wait()
        path = self.logs()[-1]
        intact = path.read_bytes()
        self.assertEqual(intact[24:32], bytes(8), "the file is open")
        last = 64
        while (end := last + int.from_bytes(intact[last + 4:last + 8], "little")) < len(intact):
            last = end
        path.write_bytes(intact[:-5])
        self.assert_fails(self.recover(), 0, path.name + " ends with an incomplete entry")
        for record in last, 64:
            path.write_bytes(intact)
            flip(path, record + 7, 2)
            for result in (self.recover(), run(RAFTCTL, "writes", self.archive),
                           run(RAFTCTL, "backup", "--verify", self.archive)):
                self.assert_fails(result, 65, path.name + " is corrupt at entry")
        self.follow(cluster)
        wait_until("the report", lambda: "is corrupt at entry" in self.printed())

    def test_empty_files_are_reported(self):
        self.three_files()
        oldest, newest = self.logs()[0], self.logs()[-1]
        newest.write_bytes(b"")
        self.assert_fails(self.recover(), 0, newest.name + " is empty")
        oldest.write_bytes(b"")
        self.assert_fails(run(RAFTCTL, "backup", "--verify", self.archive), 65, oldest.name + " is corrupt")

    def test_restarts_do_not_rotate_the_recovery_window_away(self):
        cluster = self.cluster(1).start()
        samples = []
        for _ in range(6):
            cluster[1].client().incr("n")
            written = sample(cluster[1])[0]
            archiver = self.follow(cluster, "--every", "1h", "--keep", "2")
            wait_until("the base", lambda index=written: int(self.bases()[-1].name.split("-")[-2]) >= index)
            wait_until("rotation", lambda: len(self.bases()) <= 4)
            samples.append(self.archived(cluster[1]))
            archiver.kill()
            archiver.wait()
        self.assert_recovers(*samples)

    def test_a_restart_fetches_again_what_the_newest_file_has_lost(self):
        samples = self.three_files()
        for damage in (lambda path: path.write_bytes(path.read_bytes()[:-5]), lambda path: flip(path, -1),
                       lambda path: flip(path, 10)):
            damage(self.logs()[-1])
            archiver = self.follow(self.servers)
            samples.append(self.archived(self.servers[1]))
            archiver.kill()
            archiver.wait()
            self.assertEqual(len(self.ranges()), 1)
        for base in self.bases()[1:]:
            base.unlink()
        self.assert_recovers(*samples)
        self.assertIn("is corrupt at entry", self.printed())
        self.assertIn("was renamed", self.printed())

    def test_a_corrupt_data_directory_is_reported(self):
        server = self.cluster(1).start()[1]
        server.client().set("a", 1)
        early = sample(server)
        for value in "to be corrupted", "later", "last":
            server.client().set("a", value)
        server.kill()
        segment = min(pathlib.Path(server.data, "log").glob("*.seg"))
        flip(segment, segment.read_bytes().index(b"to be corrupted"))
        self.assert_fails(self.recover(source=server.data), 65, "its last entries may be lost")
        self.assert_recovers(early, source=server.data)


class OtherClusters(Archives):
    def test_a_restored_cluster_ends_the_archiver_and_adds_nothing(self):
        cluster = self.cluster(1).start()
        archiver = self.follow(cluster)
        last = self.archived(cluster[1])
        cluster[1].kill()
        shutil.rmtree(cluster[1].data)
        self.assertEqual(run(*cluster[1].words("--restore", str(self.bases()[0])))[0], 0)
        cluster[1].start()
        self.assertEqual(archiver.wait(PATIENCE), 78)
        self.assertIn("restored or different cluster", self.printed())
        self.assertEqual(self.follow(cluster).wait(PATIENCE), 78)
        self.assertEqual(run(RAFTCTL, "backup", "-c", cluster.config, "--keep", "1", self.archive)[0], 0)
        self.assert_fails(self.recover(), 0, "another cluster and is ignored")
        self.assert_stops_at(last)

    def test_a_rolled_back_cluster_is_refused(self):
        cluster = self.cluster(1).start()
        server = cluster[1]
        server.kill()
        shutil.copytree(server.data, self.top / "copy")
        server.start()
        cluster.wait_until_joined()
        archiver = self.follow(cluster)
        last = self.archived(server)
        archiver.kill()
        archiver.wait()
        server.kill()
        shutil.rmtree(server.data)
        shutil.copytree(self.top / "copy", server.data)
        server.start()
        cluster.wait_until_joined()
        for _ in "shorter log", "longer log":
            self.assertEqual(self.follow(cluster).wait(PATIENCE), 78)
            fill(server, 320)
        self.assertEqual(self.printed().count("was rolled back"), 2)
        self.assert_stops_at(last)

    def restart(self, cluster, times):
        for _ in range(times):
            cluster[1].kill()
            cluster[1].start()
            cluster.wait_until_joined()
            cluster[1].client().incr("restarts")

    def roll_back_to_an_earlier_term(self):
        cluster = self.cluster(1, SMALL_LOG).start()
        server = cluster[1]
        server.kill()
        shutil.copytree(server.data, self.top / "copy")
        self.restart(cluster, 3)
        archiver = self.follow(cluster)
        last = self.archived(server)
        archiver.kill()
        archiver.wait()
        server.kill()
        shutil.rmtree(server.data)
        shutil.copytree(self.top / "copy", server.data)
        self.restart(cluster, 1)
        return cluster, last

    def assert_refused(self, cluster, last):
        self.assertEqual(self.follow(cluster).wait(PATIENCE), 78)
        self.assertIn("was rolled back", self.printed())
        self.assert_stops_at(last)

    def test_a_rollback_to_an_earlier_term_is_refused(self):
        self.assert_refused(*self.roll_back_to_an_earlier_term())

    def test_a_rollback_is_refused_after_the_archived_entry_was_compacted(self):
        cluster, last = self.roll_back_to_an_earlier_term()
        fill(cluster[1], 3 * 1024)
        cluster[1].client().execute_command("RAFT.SNAPSHOT")
        segments = pathlib.Path(cluster[1].data, "log")
        wait_until("compaction", lambda: len(list(segments.glob("*.seg"))) < 6)
        fill(cluster[1], 64)
        self.restart(cluster, 3)  # the leader's term passes the archive's, but not that of its first entry
        self.assertGreater(cluster[1].info()["raft_log_first_index"], last[0] + 1)
        self.assert_refused(cluster, last)

    def compact_past(self, server, index):
        fill(server, 8 * 1024)
        server.client().execute_command("RAFT.SNAPSHOT")
        segments = pathlib.Path(server.data, "log")
        wait_until("compaction", lambda: server.info()["raft_log_first_index"] > index + 100 and
                   len(list(segments.glob("*.seg"))) < 8)

    def rotate_out(self, cluster, base):
        archiver = self.follow(cluster, "--keep", "1")
        wait_until("rotation", lambda: not base.exists())
        archiver.kill()
        archiver.wait()

    def test_rotation_spares_the_history_before_a_rollback_that_looks_like_a_gap(self):
        cluster = self.cluster(1, SMALL_LOG).start()
        server = cluster[1]
        server.kill()
        shutil.copytree(server.data, self.top / "copy")
        self.restart(cluster, 1)
        archiver = self.follow(cluster)
        last = self.archived(server)
        archiver.kill()
        archiver.wait()
        server.kill()
        shutil.rmtree(server.data)
        shutil.copytree(self.top / "copy", server.data)
        self.restart(cluster, 3)
        self.compact_past(server, last[0])
        self.rotate_out(cluster, self.bases()[0])
        kept = list(self.archive.glob("through-*"))
        self.assertEqual(len(kept), 1)
        self.assertIn("a rollback cannot be ruled out", self.printed())
        self.assert_recovers(last, source=kept[0])

    def test_a_gap_without_a_restart_keeps_nothing(self):
        cluster = self.cluster(1, SMALL_LOG).start()
        wait_until("a whole second", lambda: cluster[1].client().info("server")["uptime_in_seconds"] >= 2)
        archiver = self.follow(cluster)
        last = self.archived(cluster[1])
        archiver.kill()
        archiver.wait()
        self.compact_past(cluster[1], last[0])
        self.rotate_out(cluster, self.bases()[0])
        self.assertIn("gap in", self.printed())
        self.assertEqual(list(self.archive.glob("through-*")), [])


class Gaps(Archives):
    def test_a_gap_is_reported_and_followed_by_a_base(self):
        cluster = self.cluster(1, SMALL_LOG).start()
        archiver = self.follow(cluster)
        before = self.archived(cluster[1])
        archiver.send_signal(signal.SIGSTOP)
        cluster[1].client().incr("n")
        lost, moment = sample(cluster[1]), pause()
        fill(cluster[1], 8 * 1024)
        cluster[1].client().execute_command("RAFT.SNAPSHOT")
        wait_until("compaction", lambda: cluster[1].info()["raft_log_first_index"] > lost[0] + 100)
        archiver.send_signal(signal.SIGCONT)
        wait_until("a new base", lambda: len(self.bases()) == 2)
        self.assertIn("gap in %s: entries" % self.archive, self.printed())
        self.assert_recovers(before, self.archived(cluster[1]))
        self.assertEqual(len(self.ranges()), 2)
        self.assert_fails(self.recover("--through", lost[0]), 66, "lacks entry")
        self.assert_fails(self.recover("--through", moment.isoformat()), 66, "are missing")

    @pytest.mark.nightly
    def test_a_base_is_taken_if_the_log_starts_right_after_the_archive(self):
        cluster = self.cluster(1, SMALL_LOG).start()
        server = cluster[1]
        archiver = self.follow(cluster)

        def segment_starts():
            """The index in each segment's first record, which follows the segment's and the batch's headers."""
            starts = set()
            for path in pathlib.Path(server.data, "log").glob("*.seg"):
                with contextlib.suppress(FileNotFoundError):
                    starts.add(int.from_bytes(path.read_bytes()[4096 + 64 + 8:][:8], "little"))
            return starts - {0}

        def stop_before_a_new_segment():
            archiver.send_signal(signal.SIGCONT)
            index, _ = self.archived(server)
            archiver.send_signal(signal.SIGSTOP)
            fill(server, 32)
            return not self.has_entry(index + 1) and index + 1 in segment_starts() and index + 1
        first = wait_until("a new segment", stop_before_a_new_segment)
        server.kill()  # drops the connection and the hold
        server.start()
        cluster.wait_until_joined()
        for _ in range(5):
            server.client().incr("n")
        server.client().execute_command("RAFT.SNAPSHOT")
        wait_until("compaction", lambda: min(segment_starts()) == first)
        archiver.send_signal(signal.SIGCONT)
        wait_until("a new base", lambda: len(self.bases()) == 2)
        self.assertNotIn("gap in", self.printed())

    def test_the_log_is_kept_for_a_stopped_archiver(self):
        cluster = self.cluster(1, SMALL_LOG).start()
        archiver = self.follow(cluster)
        self.archived(cluster[1])
        archiver.send_signal(signal.SIGSTOP)
        fill(cluster[1], 2048)
        middle = sample(cluster[1])
        cluster[1].client().execute_command("RAFT.SNAPSHOT")
        archiver.send_signal(signal.SIGCONT)
        self.assert_recovers(self.archived(cluster[1]), middle)
        self.assertEqual((len(self.ranges()), len(self.bases())), (1, 1))


class Holds(Case):
    def check_hold(self, design):
        with mock.patch("cluster.DESIGN", design):
            leader = self.cluster(1, SMALL_LOG + CALM).start().wait_for_leader()
        with leader.client() as client:
            client.execute_command("RAFT.BACKUP", "LOG", 2, 0)
            fill(leader, 2048)
            client.execute_command("RAFT.SNAPSHOT")
            client.set("after", "the snapshot")
            self.assertLessEqual(leader.info()["raft_log_first_index"], 2)
            client.execute_command("RAFT.BACKUP", "LOG", sample(leader)[0], 0)
            wait_until("compaction", lambda: leader.info()["raft_log_first_index"] > 2)

    def test_per_state(self):
        self.check_hold("per-state")

    def test_dispatch(self):
        self.check_hold("dispatch")

    def test_step(self):
        self.check_hold("step")


@pytest.mark.nightly
class Failovers(Archives):
    def survive(self, design):
        with mock.patch("cluster.DESIGN", design):
            cluster = self.cluster(3, SMALL_LOG).start()
            self.follow(cluster, "--every", "2s", "--keep", "3")
            first_log = wait_until("a log file", self.logs)[0]
            load = Load(cluster.servers, threads=2)
            self.addCleanup(load.stopping.set)
            for _ in range(4):
                samples = []
                for _ in range(3):
                    load.wait_for_more(30)
                    fill(cluster.wait_for_leader(), 256)
                    samples.append(sample(cluster.wait_for_leader()))
                leader = cluster.wait_for_leader()
                leader.kill()
                samples.append(self.archived(cluster.wait_for_leader()))
                self.check_copy(samples)
                leader.start()
                cluster.wait_until_joined()
            wait_until("rotation", lambda: not first_log.exists())
            load.stop()
            self.check_copy([self.archived(cluster.wait_for_leader())])
            self.assertGreater(cluster.wait_for_leader().info()["raft_log_first_index"], 100)
            client = cluster.wait_for_leader().client()  # only a new base rotates, and it needs a write
            wait_until("three bases", lambda: client.incr("rotate") and len(self.bases()) == 3)
            self.assertNotIn("gap in", self.printed())

    def check_copy(self, samples):
        """Links keep the files from rotation. Only the oldest base stays, for the longest replay."""
        copy = self.top / "copy"
        shutil.rmtree(copy, ignore_errors=True)
        copy.mkdir()

        def link_all():
            try:
                for path in [*self.logs(), self.bases()[0], *self.logs()]:
                    if not (copy / path.name).exists():
                        os.link(path, copy / path.name)
                return True
            except FileNotFoundError:
                return False
        wait_until("a copy", link_all)
        base = int(next(copy.glob("*.snap")).name.split("-")[-2])
        self.assert_recovers(*[(index, digest) for index, digest in samples[:-1] if index >= base], samples[-1],
                             source=copy)

    def test_per_state(self):
        self.survive("per-state")

    def test_dispatch(self):
        self.survive("dispatch")

    def test_step(self):
        self.survive("step")

    def test_followers_keep_the_log_for_the_next_leader(self):
        cluster = self.cluster(3, SMALL_LOG + CALM).start()
        archiver = self.follow(cluster)
        leader = cluster.wait_for_leader()
        self.archived(leader)
        wait_until("the holds", lambda: all("cmdstat_raft.backup" in server.client().info("commandstats")
                                            for server in cluster.servers))
        archiver.send_signal(signal.SIGSTOP)
        fill(leader, 2048)
        middle = sample(leader)
        for server in cluster.servers:
            server.client().execute_command("RAFT.SNAPSHOT")
        leader.kill()
        archiver.send_signal(signal.SIGCONT)
        self.assert_recovers(self.archived(cluster.wait_for_leader()), middle)
        self.assertEqual((len(self.ranges()), len(self.bases())), (1, 1))

    def test_a_follower_supplies_what_the_leader_installed_as_a_snapshot(self):
        cluster = self.cluster(3, SMALL_LOG + CALM).start()
        archiver = self.follow(cluster)
        leader = cluster.wait_for_leader()
        keeper, late = cluster.followers()
        keeper.client().config_set("trailing-entries", 100000)
        self.archived(leader)
        archiver.send_signal(signal.SIGSTOP)
        late.kill()
        fill(leader, 8 * 1024)
        middle = sample(leader)
        leader.client().execute_command("RAFT.SNAPSHOT")
        late.start()
        cluster.wait_until_equal()
        self.assertGreater(late.info()["raft_log_first_index"], 100)
        wait_until("the transfer", lambda: run(RAFTCTL, "transfer", "-c", cluster.config, str(late.number))[0] == 0)
        archiver.send_signal(signal.SIGCONT)
        self.assert_recovers(self.archived(late), middle)
        self.assertEqual((len(self.ranges()), len(self.bases())), (1, 1))


@pytest.mark.nightly
class Dates(Archives):
    def test_times_are_right_after_an_outage_and_at_a_leader_with_a_wrong_clock(self):
        cluster = self.cluster(3, CALM).start("--allow-faults")
        self.follow(cluster)
        self.archived(cluster.wait_for_leader())
        for server in cluster.servers:
            server.kill()
        time.sleep(2)  # log time stands still
        for server in cluster.servers:
            server.start("--allow-faults")
        cluster.wait_until_joined()
        wrong = cluster.followers()[0]
        wrong.client().config_set("fault", "clock-jump=1h")
        wait_until("the transfer", lambda: run(RAFTCTL, "transfer", "-c", cluster.config, str(wrong.number))[0] == 0)
        wait_until("the offset is known", lambda: wrong.info()["raft_clock_ahead_ms"])
        wrong.client().set("kept", 1)
        cluster.wait_until_equal()
        before, moment = sample(wrong), pause()
        wrong.client().flushall()
        self.archived(wrong)
        self.assert_stops_at(before, "--through", moment.isoformat())

    def test_a_held_level_has_no_dates_until_it_is_raised(self):
        cluster = fixture_cluster(self.cluster(), 8)
        subprocess.run(["tar", "--no-same-owner", "-xf", os.path.join(FIXTURES, "level-8.tar.xz")],
                       cwd=cluster.directory, check=True)
        for server in cluster.servers:
            server.start("--hold-feature-level=yes")
        cluster.wait_until_joined()
        self.follow(cluster)
        early = self.archived(cluster.wait_for_leader())
        self.assertEqual({write["date"] for write in self.writes()}, {None})
        self.assert_fails(self.recover("--through", now().isoformat()), 66, "need feature level 9")
        self.assertEqual(run(RAFTCTL, "upgrade", "-c", cluster.config)[0], 0)
        late, moment = self.archived(cluster.wait_for_leader()), pause()
        self.archived(cluster.wait_for_leader())
        self.assert_recovers(early)
        self.assert_stops_at(late, "--through", moment.isoformat())

    def test_a_compacted_data_directory_has_dates(self):
        server = self.cluster(1, SMALL_LOG.replace("trailing-entries 2\n", "")).start()[1]
        for _ in range(30):
            pipeline = server.client().pipeline(transaction=False)
            for number in range(1000):
                pipeline.set(number, "v")
            pipeline.execute()
        server.client().execute_command("RAFT.SNAPSHOT")
        server.client().incr("n")
        before, moment = sample(server), pause()
        self.assertGreater(server.info()["raft_log_first_index"], 20000)
        server.client().flushall()
        server.kill()
        self.assert_stops_at(before, "--through", moment.isoformat(), source=server.data)


@pytest.mark.nightly
class FullDisks(Archives, SmallDisks):
    def test_a_stopped_archiver_does_not_fill_the_servers_disks(self):
        cluster = self.cluster_on_small_disks(24 * MIB).start()
        archiver = self.follow(cluster)
        self.archived(cluster.wait_for_leader())
        archiver.send_signal(signal.SIGSTOP)
        fill(cluster.wait_for_leader(), 48 * 1024)
        archiver.send_signal(signal.SIGCONT)
        wait_until("a new base", lambda: len(self.bases()) == 2)
        self.assert_recovers(self.archived(cluster.wait_for_leader()))
        self.assertIn("gap in", self.printed())

    def test_archiving_resumes_when_its_disk_has_space(self):
        if not see_mounts_alone():
            self.skipTest("only root can mount a small filesystem")
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", self.archive], check=True)
        self.addCleanup(subprocess.run, ["umount", "-l", self.archive], check=True)
        cluster = self.cluster(1).start()
        self.follow(cluster)
        fill(cluster[1], 2048)
        middle = sample(cluster[1])
        wait_until("the report", lambda: "No space left" in self.printed())
        subprocess.run(["mount", "-o", "remount,size=16m", self.archive], check=True)
        self.assert_recovers(self.archived(cluster[1]), middle)
        self.assertEqual(run(RAFTCTL, "backup", "--verify", self.archive)[0], 0)
