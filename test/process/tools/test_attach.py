"""raftstress on a cluster that runs already: it is well afterwards, however the run ends, with its own
data, and nothing else."""
import os
import shutil
import signal
import subprocess
import sys

import pytest

from cluster import BUILD, PATIENCE, RAFTCLUSTER, RAFTCTL, TOP, Case, run, wait_until

pytestmark = pytest.mark.nightly

RAFTSTRESS = os.path.join(TOP, "tools", "raftstress")


class Attach(Case):
    def start(self, *allowed):
        """By raftcluster, as people do."""
        self.servers = self.cluster()
        for name in ("raftd", "raftctl"):
            os.symlink(os.path.join(BUILD, name), os.path.join(self.directory, name))
        script = shutil.copy(RAFTCLUSTER, os.path.join(self.directory, "raftcluster"))
        self.raftcluster = (script, "--config", self.servers.config, "--data", self.servers.directory)
        self.addCleanup(run, *self.raftcluster, "stop")
        self.do("start", *allowed)
        with self.servers[1].client() as client:
            client.set("theirs", "1")

    def do(self, *words):
        code, text = run(*self.raftcluster, "--wait", "%ds" % PATIENCE, *words)
        self.assertEqual(code, 0, text)
        return text

    def words(self, *more):
        return [sys.executable, RAFTSTRESS, "run", "--build", BUILD, "--least", "5", "--interval", "1.5s",
                "--progress", "%ds" % PATIENCE, "--cluster", self.servers.config, *more]

    def stress(self, *more):
        return run(*self.words(*more), cwd=self.directory, timeout=3 * PATIENCE,
                   env=dict(os.environ, TMPDIR=self.directory))

    def check_that_all_is_well(self):
        """And known to raftcluster, whose files say which process is which."""
        text = self.do("status")
        self.assertNotIn("is not running", text)
        self.assertIn("3 of 3 voters follow it", text)
        self.assertEqual(run(RAFTCTL, "fault", "-c", self.servers.config), (0, "no faults\n"))
        for server in self.servers.servers:
            with server.client() as client:
                self.assertEqual(client.keys("*"), ["theirs"])

    def test_faults_of_all_kinds(self):
        self.start("--allow-faults")
        code, text = self.stress("--allow-kill", "--nemesis", "partition:leader,kill:majority,pause:leader",
                                 "--rounds", "1")
        self.assertEqual(code, 0, text)
        self.assertRegex(text, r"linearizable \| kept \| \d{3,} operations")
        self.assertIn("all replicas are identical | kept", text)
        self.assertIn("every fault had an effect | kept | 3 faults", text)
        self.assertIn("2 processes killed by signal 9", text)
        self.check_that_all_is_well()

    def begin(self, fault, *more):
        """A run, in the middle of a fault."""
        process = subprocess.Popen(self.words("--interval", "%ds" % PATIENCE, "--nemesis", *more),
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                   cwd=self.directory, env=dict(os.environ, TMPDIR=self.directory))
        self.addCleanup(process.kill)
        for line in process.stderr:
            if fault in line:
                return process
        self.fail("it ends before there is a fault")

    def test_cut_off_in_the_middle(self):
        self.start("--allow-faults")
        process = self.begin("partition, halves", "partition:halves")
        process.send_signal(signal.SIGINT)
        text, _ = process.communicate(timeout=PATIENCE)
        self.assertIn(process.returncode, (0, 2), text)  # 2: there was no time to work before
        self.assertRegex(text, r"linearizable \| kept")
        self.check_that_all_is_well()
        process = self.begin("kill -9 of all", "kill:all", "--allow-kill")
        process.kill()
        process.communicate(timeout=PATIENCE)
        wait_until("its directory is gone", lambda: not any(
            name.startswith("raftstress") for name in os.listdir(self.directory)))
        self.check_that_all_is_well()

    def test_without_faults(self):
        self.start()
        code, text = self.stress("--seconds", "2")
        self.assertEqual(code, 0, text)
        self.assertIn("its servers were started without --allow-faults, so network faults are", text)
        self.check_that_all_is_well()
        for words, expected, sentence in (
                (["--nemesis", "partition"], 64, "partition cannot be injected into this cluster; its servers were"),
                (["--nemesis", "kill"], 64, "without --allow-kill no process is touched"),
                (["--servers", "3"], 64, "not allowed with --cluster"),
                (["--network", "proxy"], 64, "not allowed with --cluster")):
            code, text = self.stress(*words)
            self.assertEqual(code, expected, text)
            self.assertIn(sentence, text)
        self.do("kill", "3")
        code, text = self.stress()
        self.assertEqual(code, 69, text)
        self.assertIn("server 3 is unreachable", text)
        self.do("stop")
        code, text = self.stress()
        self.assertEqual(code, 69, text)
        self.assertIn("start the cluster first", text)
