"""raftsim partitions and raftstress partitions: the patterns, the verdicts and the reports."""
import collections
import itertools
import json
import os
from pathlib import Path

import pytest

from cluster import BUILD, TOP, Case, run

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

    def test_the_scenario_repeats_the_run(self):
        path = Path(self.directory, "run.scn")
        for row in simulate("--paper", "isolated-leader", "ring"):
            result = row["results"][0]
            path.write_text(result["scenario"].rpartition("heal\n")[0] + f"expect leader {result['leader']}\n")
            status, text = run(RAFTSIM, "why", "--json", path)
            for reason in json.loads(text)["reasons"]:
                self.assertIn(reason["text"], result["why"])
            self.assertIn(status, (0, 69))

    def test_bad_input(self):
        for words, expected, says in ((["3/9-9"], 64, "--list"), (["-n3", "ring"], 64, "3 servers"),
                                      (["--scenario"], 64, "one pattern"), (["--html", self.directory], 74, "write")):
            status, text = run(RAFTSIM, "partitions", *words)
            self.assertEqual(status, expected, text)
            self.assertIn(says, text)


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
    def test_only_sentinel_loses_writes(self):
        status, results = self.sweep("compare", "--partitions", "3/1-2,1-3")
        self.assertEqual((status, [result["lost"] > 0 for result in results]), (0, [False, False, True]))

    def test_a_run_explains_a_partition_without_a_leader(self):
        _, text = run(RAFTSTRESS, "run", "--build", BUILD, "--servers", "3", "--nemesis", "partition:all", "--rounds",
                      "1", "--interval", "2s", "--workload", "none", "--rate", "200", "--out", self.directory)
        self.assertIn("Partitions that left no leader: 1.", text)
        self.assertIn("no leader", text.partition("No leader at the end of: partition")[2])
        self.assertEqual(len(list(Path(self.directory, "cluster").glob("*.log"))), 3)
