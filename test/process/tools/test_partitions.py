"""raftsim partitions and raftstress partitions: the patterns, the verdicts and the reports."""
import collections
import itertools
import json
import os
import signal
import subprocess
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import pytest

from cluster import BUILD, TOP, Case, run
from live_session import Session
from mailraft.stress.partitions import sweep as sweeps

pytestmark = pytest.mark.extended
RAFTSIM = os.path.join(BUILD, "raftsim")
RAFTSTRESS = os.path.join(TOP, "tools", "raftstress")


def simulate(*words):
    status, text = run(RAFTSIM, "partitions", "--json", *words)
    assert status == 0, text
    return [json.loads(line) for line in text.splitlines() if line.startswith("{")]


def result_of(*words):
    return simulate(*words)[0]["results"][0]


def renamings(pattern):
    orders = ((0, 1, *order) for order in itertools.permutations(range(2, pattern["servers"] + 1)))
    return {frozenset((names[a], names[b]) for a, b in pattern["cut"]) for names in orders
            if sorted(names[server] for server in pattern["lagging"]) == pattern["lagging"]}


class Simulated(Case):
    def test_every_set_of_links_is_a_renaming_of_exactly_one_pattern(self):
        families = collections.defaultdict(list)
        for pattern in simulate("--list"):
            families[pattern["servers"], bool(pattern["lagging"])] += renamings(pattern)
        self.assertEqual({family: (len(cuts), len(set(cuts))) for family, cuts in families.items()},
                         {(servers, lags): (2 ** links - 1,) * 2 for servers, links in ((3, 6), (5, 10))
                          for lags in (False, True)})

    def test_pre_vote_and_the_quorum_check_make_a_difference(self):
        self.assertEqual(result_of("3/1-2")["terms"], 0)
        self.assertGreater(result_of("--paper", "3/1-2,2-3")["terms"], 5)
        self.assertEqual(result_of("3/2to1,3to1")["served"], [2, 3])
        self.assertEqual(result_of("--paper", "3/2to1,3to1")["served"], [])

    def test_a_priority_takes_no_server_out_of_service(self):
        rows = simulate("--servers", "3", "--prefer", "2")
        self.assertTrue(all("leader-priority" in row["results"][0]["scenario"] for row in rows))
        simulate("--prefer", "3", "ring", "chain", "star-without-leader")

    def test_the_scenario_repeats_the_run(self):
        path = Path(self.directory, "run.scn")
        for row in simulate("--paper", "isolated-leader", "ring"):
            result = row["results"][0]
            leader = result["leader"] or "none"
            path.write_text(result["scenario"].rpartition("heal\n")[0] + f"expect leader {leader}\n")
            status, text = run(RAFTSIM, "why", "--json", path)
            for reason in json.loads(text)["reasons"]:
                self.assertIn(reason["text"], result["why"])
            self.assertIn(status, (0, 69))

    def test_a_leader_with_a_majority_stays_and_one_without_is_replaced(self):
        self.assertEqual([result_of(name)["leader"] == 1 for name in ("3/1to2", "3/2to1,3to1")], [True, False])

    def test_only_an_old_log_keeps_the_centre_of_a_star_from_leading(self):
        equal, lagging = (row["results"][0] for row in simulate("star-without-leader"))
        self.assertEqual((equal["served"], lagging["served"]), ([2, 3, 4, 5], []))

    def test_a_missing_playground_is_reported(self):
        words = RAFTSIM, "partitions", "3/1-2", "--html", Path(self.directory, "report.html")
        playground = Path(self.directory, "playground/index.html")
        self.assertIn(f"{playground}, which does not exist", run(*words)[1])
        playground.parent.mkdir()
        playground.touch()
        self.assertNotIn("does not exist", run(*words)[1])

    def test_bad_input(self):
        for words, expected, says in ((["3/9-9"], 64, "--list"), (["-n3", "ring"], 64, "3 servers"),
                                      (["--scenario"], 64, "one pattern"), (["--html", self.directory], 74, "write")):
            status, text = run(RAFTSIM, "partitions", *words)
            self.assertEqual(status, expected, text)
            self.assertIn(says, text)


class Live(Session):
    def test_the_live_page_repeats_the_run(self):
        self.start()
        for row in simulate("--paper", "3/1-2", "5/1-2,1-3,1-4,1-5/lag"):
            result = row["results"][0]
            self.post("open", result["scenario"])
            before, after = (max(server["term"] for server in self.post("seek", f"{at}ns")["servers"])
                             for at in (result["cut_ns"], result["cut_ns"] + 4 * 10 ** 9))
            self.assertEqual(after - before, result["terms"])


class Real(Case):
    def sweep(self, *words):
        status, text = run(RAFTSTRESS, *words, "--build", BUILD, "--out", self.directory, timeout=600)
        if status == 66 and "netns" in text:
            self.skipTest("needs root")
        print(text)
        rows = json.loads(Path(self.directory, "partitions.json").read_text())["rows"]
        return status, [result for row in rows for result in row["results"]]

    def test_an_isolated_leader_is_replaced_and_sheds_its_clients(self):
        status, (result,) = self.sweep("partitions", "3/1-2,1-3")
        self.assertEqual((status, result["served"], result["lost"]), (0, [2, 3], 0))
        self.assertEqual(result["safety"], "kept")
        self.assertIn("server 1", result["why"])
        self.assertIn("==== server 3", Path(self.directory, result["logs"]).read_text())

    def test_a_follower_that_cannot_send_is_unready_and_sheds_its_clients(self):
        status, (result,) = self.sweep("partitions", "--network", "inside", "3/2to1")
        self.assertEqual((status, len(result["served"])), (0, 2))

    def test_a_link_that_drops_large_packets_is_noticed(self):
        status, (result,) = self.sweep("partitions", "--network", "netns", "3/1-2,2-3/mtu")
        self.assertEqual((status, result["served"]), (0, [1, 3]))

    @pytest.mark.nightly
    def test_a_server_that_keeps_its_clients_fails(self):
        status, (result,) = self.sweep("partitions", "--set", "leader-wait 60s", "3/1-2,1-3")
        self.assertEqual(status, 1)
        self.assertIn("server 1 does not serve, but keeps its clients", result["failure"])

    @pytest.mark.nightly
    def test_why_names_the_link_to_repair(self):
        status, (_, lagging) = self.sweep("partitions", "star-without-leader")
        self.assertEqual((status, lagging["served"]), (0, []))
        self.assertRegex(" ".join(lagging["why"].split()), r"repair the link between servers \d and \d")

    @pytest.mark.nightly
    def test_an_interrupted_sweep_reports_the_finished_patterns(self):
        with subprocess.Popen([RAFTSTRESS, "partitions", "-j1", "--network", "inside", "--build", BUILD, "--out",
                               self.directory, "chain"], stderr=subprocess.PIPE, text=True, start_new_session=True,
                              preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)) as sweep:
            self.assertIn("1 of 4", sweep.stderr.readline())
            os.killpg(sweep.pid, signal.SIGINT)
            self.assertNotIn("Traceback", sweep.stderr.read())
        first, *_, last = json.loads(Path(self.directory, "partitions.json").read_text())["rows"]
        self.assertEqual((sweep.returncode, len(first["results"][0]["served"])), (130, 2))
        self.assertIn("interrupted", last["results"][0]["unclear"])

    def test_an_interrupt_while_a_run_starts_ends_that_run(self):
        def interrupt_both():
            os.kill(os.getppid(), signal.SIGINT)
            os.kill(os.getpid(), signal.SIGINT)
        job = sweeps.Job(SimpleNamespace(name="any", servers=3), sweeps.Column(None, ["sh", "-c", "exec sleep 60"]),
                         Path(self.directory), 1)
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        with mock.patch.object(sweeps.launcher, "die_with_parent", interrupt_both):
            self.assertRaises(KeyboardInterrupt, list, sweeps.finish_all([job], 1))
        self.assertEqual(job.process.returncode, -signal.SIGKILL)

    @pytest.mark.nightly
    def test_only_sentinel_loses_writes(self):
        status, results = self.sweep("compare", "--partitions", "3/1-2,1-3")
        self.assertEqual((status, [result["lost"] > 0 for result in results]), (0, [False, False, True]))

    def test_bad_usage(self):
        for words, says in (("run --nemesis kill,partition:3/1-2,1-3", "3/1-2,1-3 needs --servers 3"),
                            ("run --nemesis partition:3/9-9", "no pattern is named"),
                            ("run --servers 3 --nemesis partition:3/1-2/mtu", "needs --network netns"),
                            ("run --servers 3 --nemesis partition:3/1-2 --together 2", "not allowed"),
                            ("partitions --target etcd --network inside", "only netns"),
                            ("partitions 3/1-2 --set no-such-key", "invalid setting")):
            status, text = run(RAFTSTRESS, *words.split(), "--build", BUILD, "--out", self.directory)
            self.assertEqual(status, 64, text)
            self.assertIn(says, text)

    def test_a_run_explains_a_partition_without_a_leader(self):
        _, text = run(RAFTSTRESS, "run", "--build", BUILD, "--servers", "3", "--nemesis", "partition:all", "--rounds",
                      "1", "--interval", "2s", "--workload", "none", "--rate", "200", "--out", self.directory)
        self.assertIn("Partitions that left no leader: 1.", text)
        self.assertIn("no leader", text.partition("No leader at the end of: partition")[2])
        self.assertEqual(len(list(Path(self.directory, "cluster").glob("*.log"))), 3)
