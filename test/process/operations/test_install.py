"""make install, and tools/setup on a system without apt."""
import os
import shutil
import unittest
from pathlib import Path

import pytest

from cluster import SLOW, TOP, Case, run
from conftest import is_privileged

pytestmark = pytest.mark.extended

# Private mounts, ports and process IDs: the checkout is covered, and no server outlives the script.
ISOLATED = ["unshare", "--mount-proc", "--net", "--pid", "--kill-child", "sh", "-ec",
            'mount -t tmpfs tmpfs "$0"; ip link set lo up; setpriv --reuid=65534 --regid=65534 --clear-groups "$@"',
            TOP]
SINGLE = "raftd --data single & raftctl status --wait; "
# A script for each program, and a pattern for its output. Later scripts use the files of earlier ones.
JOBS = {
    "raftd": (SINGLE + "redis-cli -p 6001 incrby n 42; kill $!; wait $!", "^42$"),
    "raftcluster": ('raftcluster -c "$SHARE/cluster.conf" start', "leader"),
    "raftctl": (SINGLE + "raftctl backup backup.snap; raftdump backup.snap", "^snapshot "),
    "raftdump": ("raftdump log single", 'incrby "n" "42"'),
    "raftrecord": (SINGLE + "raftrecord --listen 7777 --to 6001 -- redis-cli -p 7777 incr n", "^43$"),
    "raftgate": (SINGLE + "raftgate localhost & until redis-cli get n; do sleep 0.1; done; kill $!; wait $!", "^43$"),
    "raftcheck": ("grep incr history.jsonl; raftcheck history.jsonl", "linearizable"),
    "raftsim": ('raftsim play "$SHARE/scenarios/12-fail-over.scn"', "all held"),
    "raftpipe": ("raftlab new 1 piped --command 'raftpipe --json'; raftlab play piped first-election", "^ok "),
    "raftlab": ("raftlab check; raftlab new 1 primer --primer; raftlab grade primer one-server;"
                " raftlab new 1 lab --solved; raftlab grade lab check_raft first-election", "(?s)1 of 1 .*20 of 20"),
    "raftstress": ("raftstress new-target mine; test -s mine/system.target;"
                   " raftstress run --servers 3 --seconds 1 --interval 1s --nemesis kill:leader --network proxy"
                   " --clients 2 --least 1 --progress 60s", r"^\| kill"),
    "raftbench": ("raftbench --only kills --only snapshots --design step --kills 1 --data 8", r"^\| step \| 1 \|"),
    "raftcompare": ("raftcompare --no-measure --out report; cat report/report.md", "Figure 2, rule by rule"),
}


class Install(Case):
    @unittest.skipIf(SLOW > 1, "uses the release build")
    def test_every_program_works_without_the_checkout(self):
        if not is_privileged():
            self.skipTest("needs root")
        os.chmod(self.directory, 0o755)
        prefix, home = Path(self.directory, "opt"), Path(self.directory, "home")
        home.mkdir()
        os.chown(home, 65534, 65534)
        code, text = run("flock", "Makefile", "make", "-s", "install", "DESTDIR=" + self.directory, "PREFIX=/opt",
                         cwd=TOP, timeout=900)
        self.assertEqual(code, 0, text)
        self.assertEqual(set(os.listdir(prefix / "bin")), set(JOBS))
        for path in ("doc/mailraft/docs/install.md", "doc/mailraft/examples/lock.py",
                     "doc/mailraft/examples/mailraft-gateway.service",
                     "mailraft/prometheus/mailraft.rules.yml", *(f"man/man1/{name}.1" for name in JOBS)):
            self.assertTrue((prefix / "share" / path).is_file(), path)
        for name in JOBS:
            self.assertEqual(run("bash", prefix / "share/bash-completion/completions" / name), (0, ""))
            self.assertEqual(run("zsh", "-n", prefix / "share/zsh/vendor-completions" / f"_{name}"), (0, ""))
        environment = {"PATH": f"{prefix}/bin:/usr/local/bin:/usr/bin:/usr/sbin", "SHARE": f"{prefix}/share/mailraft",
                       "HOME": str(home), "TMPDIR": str(home), "CC": os.environ.get("CC", "gcc")}
        for script, pattern in JOBS.values():
            code, text = run(*ISOLATED, "sh", "-ec", script, cwd=home, env=environment, timeout=600)
            self.assertEqual(code, 0, script + "\n" + text)
            self.assertRegex(text, "(?m)" + pattern)


class SetupWithoutApt(Case):
    def setup_with(self, *programs, gcc_version=16):
        """Runs tools/setup with only these programs, and stand-ins for make and gcc."""
        for name in ("dirname", "nproc", "pkg-config", "python3", *programs):
            os.symlink(shutil.which(name, path="/usr/bin"), Path(self.directory, name))
        for name, script in (("make", "echo building"),
                             ("gcc", f'[ "$1" != -dumpversion ] && exec /usr/bin/gcc "$@"; echo {gcc_version}')):
            Path(self.directory, name).write_text(f"#!/bin/sh\n{script}\n")
            Path(self.directory, name).chmod(0o755)
        return run(os.path.join(TOP, "tools", "setup"), env={"PATH": self.directory})

    def test_builds_if_the_libraries_are_present(self):
        code, text = self.setup_with("protoc", "protoc-gen-nanopb")
        self.assertEqual((code, text.splitlines()[-1]), (0, "building"), text)

    def test_lists_what_is_missing(self):
        code, text = self.setup_with("protoc")
        self.assertEqual(code, 69, text)
        self.assertRegex(text, r"run setup again:\n  protoc-gen-nanopb \(Debian: nanopb\)\n$")

    def test_names_the_compilers_if_gcc_is_old(self):
        code, text = self.setup_with("protoc", "protoc-gen-nanopb", gcc_version=14)
        self.assertEqual(code, 69, text)
        self.assertIn("needs GCC 16", text)
