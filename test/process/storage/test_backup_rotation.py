"""raftctl backup --keep and --every across clock jumps, lost clusters and membership changes."""
import pathlib
import re
import subprocess

import pytest

from cluster import CALM, RAFTCTL, Case, die_with_parent, run, wait_until

pytestmark = pytest.mark.extended


class Rotation(Case):
    def files(self):
        return set(pathlib.Path(self.directory).glob("*.snap"))

    def backup(self, cluster):
        cluster[1].client().incr("n")
        code, text = run(RAFTCTL, "backup", "-c", cluster.config, "--keep", "2", self.directory)
        self.assertEqual(code, 0, text)
        return pathlib.Path(text.split(":")[0])

    def test_backups_dated_in_the_future_do_not_displace_newer_ones(self):
        cluster = self.cluster(1).start()
        for path in self.backup(cluster), self.backup(cluster):
            path.rename(path.with_name(re.sub(r"-\d{4}", "-2999", path.name, count=1)))
        self.assertEqual({self.backup(cluster), self.backup(cluster)}, self.files())

    def test_backups_of_another_incarnation_are_kept(self):
        lost, namesake = self.cluster(1, name="lost").start(), self.cluster(1).start()
        old = [self.backup(lost) for _ in range(2)]
        new = [self.backup(namesake) for _ in range(3)]
        self.assertEqual(self.files(), {*old, *new[1:]})

    def test_periodic_backups_continue_after_the_named_server_is_removed(self):
        cluster = self.cluster(settings=CALM).start()
        leader = cluster.wait_for_leader()
        other = cluster.followers()[0]
        process = subprocess.Popen([RAFTCTL, "backup", "-s", "127.0.0.1:%d" % leader.port, "--every", "1s",
                                    self.directory], stdout=subprocess.DEVNULL, preexec_fn=die_with_parent)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        wait_until("two backups", lambda: other.client().incr("n") and len(self.files()) >= 2)
        code, text = run(RAFTCTL, "member", "-c", cluster.config, "remove", str(leader.number))
        self.assertEqual(code, 0, text)
        leader.kill()
        count = len(self.files())
        wait_until("more backups", lambda: other.client().incr("n") and len(self.files()) >= count + 2)
