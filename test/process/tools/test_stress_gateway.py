"""raftstress --gateway: its rule can fail, and real runs keep it."""
import json
import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from cluster import BUILD, PATIENCE, TOP, Case, run
from conftest import is_privileged
from mailraft.stress import gateway_run

RAFTSTRESS = os.path.join(TOP, "tools", "raftstress"), "run", "--gateway", "--build", BUILD
SECOND = 10 ** 9


@pytest.mark.extended
class Rule(Case):
    def test_only_a_timeout_without_a_majority_is_excused(self):
        for status, error, hit, fault_seconds, state in (
                ("unknown", "timed out", {1, 2}, 60, "kept"), ("unknown", "EXECUTED, but", {1}, 1, "kept"),
                ("fail", "NOSPACE the disk", {1}, 1, "kept"), ("unknown", "timed out", {1}, 60, "BROKEN"),
                ("unknown", "connection closed", {1, 2, 3}, 1, "BROKEN"), ("unknown", "TIMEOUT", {1}, 1, "BROKEN"),
                ("fail", "CLUSTERDOWN no leader", {1, 2, 3}, 60, "BROKEN")):
            operation = {"c": 1, "op": "incr", "k": "k", "t0": 0, "t1": 50 * SECOND, "st": status, "error": error}
            fault = SimpleNamespace(began_ns=0, ended_ns=fault_seconds * SECOND, hit=hit)
            self.assertEqual(gateway_run.outcomes([operation], [fault], 3, 1).state, state, operation)
        self.assertEqual(gateway_run.outcomes([], [], 3, 0).state, "unclear")

    def test_options_that_it_excludes(self):
        for words in ("--target", "etcd"), ("--cluster", "cluster.conf"), ("--nemesis", "members:replace"):
            code, text = run(*RAFTSTRESS, *words)
            self.assertEqual(code, 64, text)
            self.assertIn("not allowed with --gateway", text)


@pytest.mark.nightly
class Runs(Case):
    def check_passes(self, *words):
        code, text = run(*RAFTSTRESS, "--servers", "3", "--least", "5", "--rate", "300", "--progress", f"{PATIENCE}s",
                         "--out", "out", *words, cwd=self.directory, timeout=20 * PATIENCE)
        self.assertEqual(code, 0, text)
        facts = json.loads(Path(self.directory, "out/run.json").read_text())
        verdicts = {promise: evidence for promise, _, evidence in facts["verdicts"]}
        self.assertRegex(verdicts[gateway_run.PROMISE], r" [1-9]\d* moves;.* 0 timed out")

    def test_every_usual_fault(self):
        self.check_passes("--rounds", "1")

    def test_hosts_that_vanish(self):
        if not is_privileged():
            self.skipTest("network namespaces need root and /dev/net/tun")
        self.check_passes("--network", "netns", "--rounds", "2", "--nemesis", "vanish,partition,crashes,reset")
