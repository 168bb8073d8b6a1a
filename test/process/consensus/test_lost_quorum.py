"""A majority is lost for good: what is left of the cluster becomes a new one, and nothing mixes."""
import contextlib
import json
import os
import shutil
import signal
import subprocess
import time
from pathlib import Path

import pytest

from cluster import (CALM, RAFTCTL, RAFTDUMP, SLOW, Case, Load, die_with_parent, run, wait_until)

pytestmark = pytest.mark.extended

WRITES = 200


class LostQuorum(Case):
    def change(self, cluster, *words):
        code, text = run(RAFTCTL, "member", "-c", cluster.config, *words)
        self.assertEqual(code, 0, text)

    def force(self, server, old, *words, code=0):
        got, text = run(*server.words("--force-new-cluster", old, *words))
        self.assertEqual(got, code, text)
        return text

    def written(self, cluster):
        with cluster.wait_for_leader().client() as client:
            for number in range(WRITES):
                client.set("key-%d" % number, "value-%d" % number)
            client.incrby("counter", 41)

    def check_written(self, server):
        with server.client() as client:
            self.assertEqual(client.get("counter"), "41")
            self.assertEqual(client.dbsize(), WRITES + 1)
            self.assertEqual(client.get("key-%d" % (WRITES - 1)), "value-%d" % (WRITES - 1))

    def move_away(self, server):
        old = server.data + ".old"
        os.rename(server.data, old)
        return old

    def test_no_run_changes_a_corrupt_source(self):
        cluster = self.cluster(1, CALM + "segment-bytes 256KiB\nclient-input-bytes 128KiB\nmessage-bytes 64KiB\n"
                                         "max-value-bytes 32KiB\nmax-key-bytes 1KiB\ntrailing-entries 0\n").start()
        server = cluster[1]
        with server.client() as client:
            for _ in range(30):
                client.set("counter", "x" * 30000)
            client.delete("counter")
            client.execute_command("RAFT.SNAPSHOT")
        wait_until("the log is compacted", lambda: server.info()["raft_log_first_index"] > 10)
        self.written(cluster)
        server.kill()
        old = Path(self.move_away(server))
        snapshots = {path: path.read_bytes() for path in old.glob("snapshots/*.snap")}

        def leaves_source_alone(*words, code):
            def files():
                return {path: path.is_file() and (path.read_bytes(), path.stat().st_mtime_ns) for path in old.rglob("*")}
            before = files()
            text = self.force(server, str(old), *words, code=code)
            run(RAFTDUMP, str(old))
            after = files()
            self.assertEqual([path for path in {*before, *after} if before.get(path) != after.get(path)], [])
            return text
        leaves_source_alone(code=64)
        for path, good in snapshots.items():
            path.write_bytes(good[:-40] + bytes([good[-40] ^ 1]) + good[-39:])
        self.assertIn("snapshot is not used", leaves_source_alone(code=66))
        leaves_source_alone("--yes", "--incomplete", code=66)
        for path, good in snapshots.items():
            path.write_bytes(good)
        (old / "LOCK").unlink()
        (old / "peers").unlink()
        leaves_source_alone("--yes", code=0)
        server.start()
        self.check_written(cluster.wait_for_leader())

    def test_two_of_three_are_lost(self):
        cluster = self.cluster(settings=CALM).start()
        self.written(cluster)
        cluster.wait_until_equal()
        before = cluster[2].info()
        for server in cluster.servers:
            server.kill()
        old = self.move_away(cluster[2])
        # It says what may be lost, and does nothing of its own accord.
        text = self.force(cluster[2], old, code=64)
        self.assertIn("ends with entry %d of term %d" % (before["raft_last_index"],
                                                         before["raft_current_term"]), text)
        self.assertIn("Lost: any writes acknowledged after that entry", text)
        self.assertIn("Never run its servers 1, 3 again", text)
        self.assertRegex(text, "add --yes.*MAILRAFT_MAY_LOSE in options.consent")
        self.assertFalse(os.path.exists(cluster[2].data))
        self.force(cluster[2], old, "--yes")
        cluster[2].start()
        alone = wait_until("it leads", lambda: cluster.leader([cluster[2]]))
        after = alone.info()
        self.assertNotEqual(after["raft_incarnation"], before["raft_incarnation"])
        self.assertNotEqual(after["raft_directory_id"], before["raft_directory_id"])
        self.assertGreater(after["raft_current_term"], before["raft_current_term"])
        self.assertGreater(after["raft_last_index"], before["raft_last_index"])
        self.assertEqual(after["raft_members"], 1)
        self.check_written(alone)
        # Members come by the usual commands, under numbers that were never used.
        code, text = run(RAFTCTL, "member", "-c", cluster.config, "add", "3")
        self.assertEqual(code, 69, text)
        self.assertIn("IDs are never reused", text)
        new = []
        for _ in range(2):
            new.append(cluster.add_server())
            new[-1].init()
            new[-1].start()
            self.change(cluster, "add", str(new[-1].number))
        cluster.wait_until_equal()
        for server in new:
            self.check_written(server)
        # One of the old ones comes back, and is refused; both say why.
        term = cluster.leader([cluster[2], *new]).info()["raft_current_term"]
        cluster[1].start()
        wait_until("it says why", lambda: "two clusters share this name" in cluster[1].log())
        wait_until("they say why", lambda: "two clusters share this name" in cluster[2].log())
        back = wait_until("it answers", cluster[1].info)  # its peers' port is open before its clients'
        self.assertEqual(back["raft_incarnation"], before["raft_incarnation"])
        self.assertNotEqual(back["raft_state"], "leader")
        # Together with another one it would be the old cluster; the new one goes on untouched.
        cluster[3].start()
        wait_until("the old cluster", lambda: cluster.leader([cluster[1], cluster[3]]))
        with cluster[1].client() as client:
            client.set("of", "the old one")
        alone.end(signal.SIGTERM)
        with wait_until("a leader", lambda: cluster.leader(new)).client() as client:
            self.assertIsNone(client.get("of"))
            client.set("of", "the new one")
        with cluster[3].client() as client:
            self.assertEqual(client.get("of"), "the old one")
        self.assertGreaterEqual(new[0].info()["raft_current_term"], term)

    def test_the_newest_of_a_majority_has_all_that_was_acknowledged(self):
        """Killed under load: each write was on the disks of two, so on one of these two."""
        cluster = self.cluster(settings=CALM).start()
        load = Load(cluster.servers)
        load.wait_for_more(500)
        for server in cluster.servers:
            server.kill()
        load.stop()
        code, text = run(RAFTDUMP, cluster[2].data, cluster[3].data)
        self.assertEqual(code, 0, text)
        line = text.splitlines()[-1]
        self.assertRegex(line, r"^newest    \S+: it ends with entry \d+ of term \d+")
        server = next(s for s in cluster.servers if line.split()[1] == s.data + ":")
        self.force(server, self.move_away(server), "--yes")
        server.start()
        wait_until("it leads", lambda: cluster.leader([server]))
        load.check(self, cluster)

    def test_a_later_term_is_newer_than_a_longer_log(self):
        cluster = self.cluster(settings=CALM).start()
        leader = cluster.wait_for_leader()
        others = cluster.followers()
        clients = [leader.raw() for _ in range(40)]
        for client in clients:  # a login is confirmed only with a quorum
            client.sendall(b"DBSIZE\r\n")
            self.assertEqual(client.recv(100), b":0\r\n")
        for server in others:
            server.kill()
        # What it appends now is on no other disk, and never committed.
        for client in clients:
            client.sendall(b"SET never committed\r\n")
        wait_until("its log is longer", lambda: leader.info().get("raft_durable_index", 0) > 30)
        leader.kill()
        for client in clients:
            client.close()
        for server in others:
            server.start()
        with cluster.wait_for_leader(others).client() as client:
            client.set("indeed", "committed")
        cluster.wait_until_equal()
        self.assertLess(others[0].info()["raft_last_index"], 30)
        for server in others:
            server.kill()
        paths = [leader.data, others[0].data]
        code, text = run(RAFTDUMP, *paths)
        self.assertEqual(code, 0, text)
        self.assertRegex(text.splitlines()[-1], "^newest    %s: .*; %s ends with" %
                         (paths[1], paths[0]))
        code, text = run(RAFTDUMP, "--json", *paths)
        newest = json.loads(text.splitlines()[-1])
        self.assertEqual((newest["kind"], newest["path"]), ("newest", paths[1]))
        # Directories of two clusters have no order.
        other = self.cluster(count=1, name="other")
        other[1].init()
        code, text = run(RAFTDUMP, paths[0], other[1].data)
        self.assertEqual(code, 78, text)
        self.assertIn("only directories of one cluster can be compared", text)

    def test_killed_in_the_midst(self):
        """The old directory stays what it was, and the new one is whole or can be made again."""
        cluster = self.cluster(settings=CALM).start()
        self.written(cluster)
        cluster.wait_until_equal()
        for server in cluster.servers:
            server.kill()
        old = self.move_away(cluster[1])
        words = cluster[1].words("--force-new-cluster", old, "--yes")
        made = 0
        for tenths in range(0, 15):
            began = time.monotonic()
            process = subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                       preexec_fn=die_with_parent)
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(0.01 * tenths * SLOW)
            process.kill()
            process.wait()
            self.assertEqual(run(RAFTDUMP, old)[0], 0, "killed after %.3f s" % (time.monotonic() - began))
            if os.path.exists(os.path.join(cluster[1].data, "metadata")):
                made += 1
                self.assertEqual(run(RAFTDUMP, cluster[1].data)[0], 0)
                shutil.rmtree(cluster[1].data)
        if made == 0:
            self.force(cluster[1], old, "--yes")
            shutil.rmtree(cluster[1].data)
        self.force(cluster[1], old, "--yes")
        cluster[1].start()
        wait_until("it leads", lambda: cluster.leader([cluster[1]]))
        self.check_written(cluster[1])
        cluster[1].kill()
        # Whoever finds the lost servers after all goes on as if nothing had been done.
        shutil.rmtree(cluster[1].data)
        os.rename(old, cluster[1].data)
        for server in cluster.servers:
            server.start()
        self.check_written(cluster.wait_for_leader())

    def test_refused(self):
        cluster = self.cluster(settings=CALM).start()
        self.written(cluster)
        cluster.wait_until_equal()
        old = cluster[1].data
        self.assertIn("move it away first", self.force(cluster[1], old, "--yes", code=73))
        cluster[1].data += ".new"
        self.assertIn("another process holds it", self.force(cluster[1], old, "--yes", code=75))
        self.assertIn("--force-new-cluster DIR", run(*cluster[1].words("--yes"))[1])
        for server in cluster.servers:
            server.kill()
        self.assertIn("belongs to server 2", self.force(cluster[1], cluster[2].data, "--yes",
                                                        code=78))
        self.assertEqual(run(*cluster[1].words("--force-new-cluster", old + "/none"))[0], 66)
        # A directory that is blank, and one that was wiped and got its data again.
        shutil.rmtree(cluster[3].data)
        cluster[3].init()
        blank = self.move_away(cluster[3])
        self.assertIn("contains no entries", self.force(cluster[3], blank, "--yes", code=66))
        os.rename(blank, cluster[3].data)
        cluster[1].data = old
        for server in cluster.servers:
            server.start()
        wait_until("identity mismatch", lambda: cluster[3].info().get("raft_may_vote") == 0)
        cluster.wait_until_equal()
        cluster[3].kill()
        wiped = self.move_away(cluster[3])
        text = self.force(cluster[3], wiped, "--yes", code=64)
        self.assertIn("The loss may be large: its server had been wiped", text)
        self.assertIn("--incomplete", text)
        self.assertFalse(os.path.exists(cluster[3].data))
        self.force(cluster[3], wiped, "--yes", "--incomplete")
        cluster[3].start()
        wait_until("it leads", lambda: cluster.leader([cluster[3]]))
        self.check_written(cluster[3])
