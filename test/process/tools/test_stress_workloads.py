"""The workloads of raftstress pass on one store and fail on two unrelated ones; each rule of their checkers fails."""
import os
import random
from types import SimpleNamespace
from unittest import mock

import pytest

from cluster import BUILD, PATIENCE, Case, wait_until

from mailraft.harness import resp
from mailraft.stress import locks, optimistic, pubsub, scripts, servers, stalls, watches, workloads
from mailraft.stress.network import HELD

pytestmark = pytest.mark.extended

MS = 10**6


class Checkers(Case):
    def expect(self, found, words):
        if words is None:
            self.assertEqual(list(found), [])
        else:
            self.assertRegex("; ".join(found), words)

    def test_watch_and_exec(self):
        first = optimistic.INITIAL, "1 a", "ok"
        for second, final, words in ((("1 a", "2 b", "ok"), "2 b", None),
                                     (("1 a", "2 b", "unknown"), "2 b", None),
                                     (("1 a", "2 b", "unknown"), "1 a", None),
                                     ((optimistic.INITIAL, "1 b", "aborted"), "1 a", None),
                                     ((optimistic.INITIAL, "1 b", "ok"), "1 b", 'committed "1 a"'),
                                     (("1 a", "2 b", "aborted"), "2 b", "took effect"),
                                     (("1 a", "2 b", "fail"), "2 b", "took effect"),
                                     (("1 c", "2 b", "aborted"), "1 a", '"1 c" was read'),
                                     (("1 a", "2 b", "ok"), "3 c", "never written")):
            attempts = [optimistic.Attempt(*first), optimistic.Attempt(*second)]
            self.expect(optimistic.violations(attempts, final), words)

    def test_locks(self):
        """A hold is (token, granted, released), in milliseconds."""
        for holds, rate, words in (([(1, 0, 50), (2, 60, 70)], 1, None),
                                   ([(1, 0, None), (2, 995, None)], 1, None),
                                   ([(1, 0, None), (2, 600, None)], 2, None),
                                   ([(1, 0, None), (2, 600, None)], 1, "while token 1 held"),
                                   ([(1, 0, 50), (2, 40, 70)], 1, "while token 1 held"),
                                   ([(2, 0, 50), (1, 60, 70)], 1, "token 1 was granted after token 2"),
                                   ([(1, 0, 50), (1, 60, 70)], 1, "two holders")):
            holds = [locks.Hold(token, at * MS, at * MS, at * MS, end and end * MS) for token, at, end in holds]
            self.expect(locks.violations(holds, lambda since, until: rate * (until - since)), words)

    def test_pubsub(self):
        acknowledged = {("a", number) for number in (1, 2, 4, 5)}
        for numbers, words in (([2, 4, 5], None), ([1, 2, 4, 3], None), ([1, 4], "a gap"), ([1, 3, 4], "a gap"),
                               ([2, 1], "wrong order"), ([1, 1], "wrong order")):
            self.expect(pubsub.violations([pubsub.Message("a", number) for number in numbers], acknowledged), words)

    def test_watches(self):
        start = [(1, (0, 0), 0), (5, (1, 1))]
        for more, other, words in (([(7, (2, 2))], [], None),
                                   ([(9, (3, 3), 2)], [], None),
                                   ([(7, (3, 3))], [], "value 3 at revision 7 followed 1"),
                                   ([(5, (1, 1)), (7, (2, 2))], [], "value 1 at revision 5 followed 1"),
                                   ([(4, (2, 2))], [], "at revision 4 followed"),
                                   ([(7, (2,))], [], "part of a transaction"),
                                   ([(9, (2, 2), 3)], [], "began with value 2, after 3"),
                                   ([(9, (4, 4), 2)], [], "after only 3 increments"),
                                   ([], [], "stopped at value 1 of 2"),
                                   ([(7, (2, 2))], [start + [(8, (2, 2))]], "have revisions 7 and 8")):
            streams = [[watches.Event(*event) for event in events] for events in [start + more, *other]]
            self.expect(watches.violations(streams, 2, 3), words)

    def test_scripts(self):
        one, two = scripts.State(1, (90, 110, 100, 100)), scripts.State(2, (90, 110, 95, 105))
        for results, unknown, reads, final, words in (
                ([one, two], 0, [one], two, None),
                ([one], 1, [], two, None),
                ([one], 0, [], two, "2 transfers remain of 1"),
                ([one, two], 0, [], one, "1 transfers remain of 2"),
                ([one], 1, [two], one, "the highest seen was 2"),
                ([one, one], 0, [], two, "2 scripts were executed as transfer 1"),
                ([one], 0, [scripts.State(0, (90, 100, 100, 100))], one, "after transfer 0 the balances"),
                ([one], 0, [scripts.State(1, two.balances)], one, "transfer 1 left both")):
            self.expect(scripts.violations(results, unknown, reads, final), words)


class OnServers(Case):
    NAMES = ("watch-exec", "locks", "watches", "scripts")

    def start(self, name):
        cluster = servers.Cluster(os.path.join(self.directory, name), BUILD, 1, "per-state", [], "inside")
        self.addCleanup(cluster.end_all)
        cluster.found()
        cluster.wait_for_leader(PATIENCE)
        return cluster

    def verdicts(self, cluster, names, seed=1):
        running = [workloads.ALL[name](cluster, seed) for name in names]
        for workload in running:
            workload.start()
        return {workload.name: workload.finish() for workload in running}

    def test_one_store_passes(self):
        for name, verdict in self.verdicts(self.start("a"), (*self.NAMES, "pubsub")).items():
            self.assertEqual(verdict.state, "kept", (name, verdict))

    def test_two_unrelated_stores_fail(self):
        cluster = self.start("a")
        cluster.servers.append(self.start("b")[1])
        left, seeds = set(self.NAMES), iter(range(1000))

        def all_have_failed():
            seed = next(seeds)
            cluster.prefix = f"{seed}:"
            verdicts = self.verdicts(cluster, sorted(left), seed)
            left.difference_update(name for name, verdict in verdicts.items() if verdict.state == "BROKEN")
            return not left

        # A watcher on the wrong store waits for changes that never come.
        with (mock.patch("mailraft.stress.workload.SWITCH_ONE_IN", 1),
              mock.patch("mailraft.stress.watches.CATCH_UP_SECONDS", 0.1)):
            wait_until("every workload has failed", all_have_failed, 5 * PATIENCE)

    def test_a_missing_command_is_skipped_and_named(self):
        cluster = self.start("a")
        with mock.patch.object(resp.Connection, "say", return_value=resp.Error(b"ERR unknown command")):
            for verdict in self.verdicts(cluster, workloads.ALL).values():
                self.assertEqual(verdict.state, "skipped")
                self.assertRegex(verdict.words, r'server 1 lacks "[a-z].*" \(ERR unknown command')

    def test_a_crashed_client_is_inconclusive(self):
        with mock.patch.object(scripts.Scripts, "turn", side_effect=KeyError):
            self.assertEqual(self.verdicts(self.start("a"), ["scripts"])["scripts"].state, "unclear")


class Stalls(Case):
    def test_links_are_held_and_released_one_by_one(self):
        rules = []
        members = [SimpleNamespace(number=number, is_paused=False) for number in (1, 2, 3)]
        cluster = SimpleNamespace(servers=members, running=lambda: members, leader=lambda: members[1],
                                  network=SimpleNamespace(set=rules.append))
        fault = stalls.Stall(cluster, random.Random(1))
        with mock.patch("time.monotonic") as clock:
            clock.return_value = 0
            fault.disturb("replies")
            for clock.return_value in (tenth / 10 for tenth in range(200)):
                fault.go_on()
        self.assertEqual(rules[0], {(1, 2): HELD, (3, 2): HELD})
        self.assertEqual({tuple(sorted(held)) for held in rules}, {(), ((1, 2),), ((3, 2),), ((1, 2), (3, 2))})
        self.assertEqual(fault.hit, {2})
