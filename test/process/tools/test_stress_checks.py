"""Each check of raftstress fails when it must, and reports what it cannot decide. test_stress.py has the checks of
ledgers, terms, resources and expiry."""
import argparse
import os
import random
import re
import signal
import sys
import time
import xml.etree.ElementTree
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import pytest

from cluster import BUILD, PATIENCE, TOP, Case, run, wait_until

from mailraft.harness import history, resp
from mailraft.harness.patience import NotSetUp, Stuck
from mailraft.stress import attach, checks, directories, leases, nemesis, picture, recovery, servers, shortages, vitals
from mailraft.stress.run import Fault, Run
from mailraft.stress.steps import Steps

pytestmark = pytest.mark.extended

RAFTSTRESS = [sys.executable, os.path.join(TOP, "tools", "raftstress"), "run", "--build", BUILD, "--servers", "3"]
SECOND = 10**9


def impatient(module):
    return mock.patch(f"mailraft.stress.{module}.Patience", return_value=SimpleNamespace(is_left=lambda: False))


class WithServers(Case):
    def start(self, name, count=1, settings=()):
        cluster = servers.Cluster(os.path.join(self.directory, name), BUILD, count, "per-state", [*settings], "inside")
        self.addCleanup(cluster.end_all)
        cluster.found()
        cluster.wait_for_leader(PATIENCE)
        return cluster

    def assert_verdict(self, verdict, state, words):
        self.assertEqual(verdict.state, state, verdict)
        self.assertRegex(verdict.words, words)


class ServerChecks(WithServers):
    def diverged(self):
        """Two unrelated servers that pose as one cluster, with different values at the same index."""
        cluster, other = self.start("a"), self.start("b")
        other[1].number = 2
        cluster.servers.append(other[1])
        cluster.everybody.append(other[1])

        def write_to_the_shorter_log():
            infos = cluster.ask(PATIENCE)
            behind = min(infos, key=lambda number: int(infos[number]["raft_last_index"]))
            if infos[1]["raft_last_index"] == infos[2]["raft_last_index"]:
                return True
            cluster.write(cluster[behind])

        for server in cluster.servers:
            cluster.write(server)
        wait_until("the logs have the same length", write_to_the_shorter_log)
        return cluster

    def test_diverged_servers(self):
        cluster = self.diverged()
        self.assert_verdict(checks.digests(cluster), "BROKEN", "digests differ")
        self.assert_verdict(attach.AttachedRun.digests(SimpleNamespace(cluster=cluster)), "BROKEN", "differ")
        self.assertEqual(checks.stop_all(cluster), [])
        self.assert_verdict(checks.logs_agree(cluster, BUILD), "BROKEN", r"entry \d+: server 1 has")

    def test_a_server_that_dies_during_shutdown(self):
        cluster = self.start("a")
        cluster[1].stop()
        self.assertEqual(cluster.ended, [])
        cluster[1].start()
        cluster.wait_for_leader(PATIENCE)
        cluster[1].signal(signal.SIGSTOP)
        cluster[1].stop(meanwhile=cluster[1].process.kill)
        self.assertEqual(cluster.ended, ["server 1 exited with status -9 after SIGTERM"])

    def test_a_server_that_was_paused_after_its_exit_restarts_unpaused(self):
        cluster = self.start("a")
        cluster[1].process.kill()
        cluster[1].process.wait()
        cluster[1].signal(signal.SIGSTOP)
        cluster[1].start()
        self.assertFalse(cluster[1].is_paused)

    def test_a_fault_ordered_during_a_pause_is_sent_afterwards(self):
        cluster = self.start("a")
        cluster[1].spoil("clocks", "clock-jump=1h")
        cluster[1].signal(signal.SIGSTOP)
        cluster[1].spoil("clocks", "")
        cluster[1].signal(signal.SIGCONT)
        cluster[1].send_missed_faults()
        with resp.Connection(cluster[1].address, PATIENCE) as connection:
            self.assertLess(int(connection.ask("time")[0]), time.time() + 600)

    def test_a_server_that_ignores_failed_syncs(self):
        for indexes, violations in ((5, 5, 6, 6), []), ((5, 6, 7, 8), ["server 1 ignored failed syncs of its log"]):
            victim = mock.Mock(number=1, **{"disk.disturbed.return_value": 0})
            fault = nemesis.Disk(SimpleNamespace(ended=[]), random.Random(1))
            fault.choose = lambda _: [victim]
            fault.begin("failed")
            victim.disk.disturbed.return_value = 1
            for index in indexes:
                with mock.patch.object(resp, "info", return_value={"raft_durable_index": str(index)}):
                    fault.go_on()
            self.assertEqual(fault.cluster.ended, violations)

    def test_a_server_that_dies_or_complains(self):
        cluster = self.start("a")
        self.assert_verdict(checks.no_complaint(cluster, []), "kept", "1 logs")
        cluster[1].process.kill()
        cluster[1].process.wait()
        self.assertRegex(checks.stop_all(cluster)[0], "status -9 after SIGTERM")
        self.assertRegex(cluster.ended[0], "server 1 exited unexpectedly")
        self.assert_verdict(checks.logs_agree(cluster, BUILD), "unclear", "no entry is in two logs")
        with open(cluster[1].log_path, "a") as log:
            log.write("level=error room=storage msg=surprise\n")
        self.assert_verdict(checks.no_complaint(cluster, []), "BROKEN", "surprise")
        self.assert_verdict(checks.no_complaint(cluster, ["surprise"]), "kept", "1 logs")

    def test_a_log_in_json(self):
        cluster = self.start("a", settings=["log-format json"])
        wait_until("the election is logged", cluster.leaderships)
        self.assert_verdict(checks.no_complaint(cluster, []), "kept", "1 logs")
        with open(cluster[1].log_path, "a") as log:
            log.write('{"time":"2026-01-01T00:00:00Z","level":"error","room":"storage","msg":"surprise","n":1}\n')
        self.assert_verdict(checks.no_complaint(cluster, []), "BROKEN", "surprise")
        self.assert_verdict(checks.no_complaint(cluster, ['storage msg="surprise" n=1']), "kept", "1 logs")

    def test_a_server_that_is_down_and_corrupt(self):
        cluster = self.start("a")
        self.assertEqual(checks.stop_all(cluster), [])
        with impatient("checks"):
            self.assert_verdict(checks.digests(cluster), "BROKEN", "did not converge")
            with self.assertRaisesRegex(Stuck, "does not reply to a read"):
                checks.read_all(cluster, {"key"}, os.path.join(self.directory, "history"))
        Path(cluster[1].data, "metadata").write_bytes(b"x" * 8192)
        self.assert_verdict(checks.logs_agree(cluster, BUILD), "BROKEN", "server 1")

    def test_a_failed_mount_leaves_the_server_its_data(self):
        cluster = self.start("a")
        with mock.patch.multiple(shortages.Full, see_mounts_alone=mock.DEFAULT, call=mock.Mock(side_effect=NotSetUp)):
            with self.assertRaises(NotSetUp):
                shortages.Full(cluster, random.Random(1)).begin("one")
        cluster.heal()
        cluster.wait_for_leader(PATIENCE)
        self.assertEqual(cluster.ended, [])

    def test_bit_flips_that_are_never_detected(self):
        fault = directories.Flip(None, None)
        fault.victim, fault.found, fault.flip, fault.start = mock.Mock(number=1), 0, mock.Mock(), lambda: ""
        with self.assertRaisesRegex(NotSetUp, "logged no corruption"):
            fault.restart_damaged()

    def test_set_back_does_not_depend_on_the_log(self):
        """Servers rate-limit the lines about connections."""
        cluster = self.start("a", 3)
        Steps(cluster)
        fault = directories.SetBack(cluster, random.Random(1))
        with mock.patch.object(servers.Server, "log_text", return_value=""):
            fault.begin("one")
            self.assertRegex(fault.end(), "detected")
        other = next(server for server in cluster.servers if server is not fault.victim)
        self.assertFalse(directories.knows_start(other, fault.victim.number, 1000))
        # The record of a lost directory, which had more starts, says nothing about its successor.
        wipe = directories.Wipe(cluster, random.Random(1))
        with mock.patch.object(wipe, "choose_one", return_value=fault.victim):
            wipe.begin("one")
        wipe.end()
        self.assertTrue(directories.knows_start(other, fault.victim.number, 1))
        self.assertFalse(directories.knows_start(other, fault.victim.number, 2))

    def test_a_shortage_does_not_wait_for_the_victim_of_another(self):
        cluster = self.start("a")
        shortages.Descriptors(cluster, random.Random(1)).begin("all")
        second = shortages.Descriptors(cluster, random.Random(1))
        with mock.patch("mailraft.stress.shortages.answers", side_effect=AssertionError("it cannot reply")):
            second.begin("all")
            cluster[1].process.kill()
            cluster[1].process.wait()
            self.assertFalse(second.wait_until_started(cluster[1]))
        self.assertEqual(second.hit, {1})

    def test_a_paused_server_makes_no_progress(self):
        cluster = self.start("a")
        cluster[1].signal(signal.SIGSTOP)
        self.assertIsNone(recovery.first_write(cluster.servers, cluster.write, 0.2))
        resumed_ns = history.now_ns()
        cluster[1].signal(signal.SIGCONT)
        self.assertGreater(recovery.first_write(cluster.servers, cluster.write, PATIENCE)["t0"], resumed_ns)


class HistoryChecks(WithServers):
    def test_linearizability(self):
        path = os.path.join(self.directory, "history")
        recorder = history.Recorder(path)
        recorder.add(1, ("set", "k", "1"), 1, resp.DONE, t1=2)
        recorder.add(2, ("get", "k"), 3, resp.DONE, None, t1=4)
        recorder.close()
        self.assert_verdict(checks.linearizable(BUILD, path), "BROKEN", "get")
        Path(path).write_text("{")
        self.assert_verdict(checks.linearizable(BUILD, path), "unclear", "history:1")

    def test_progress(self):
        """Writes are (sent, acknowledged), in seconds. `pressure` is the share of time that the host is overloaded."""
        for healings, writes, pressure, state in (
                ([(10, 20)], [(10, 12)], 0, "kept"),
                ([(10, 20)], [(10, 12)], 1, "kept"),
                ([(10, 20)], [(10, 14)], 0, "BROKEN"),
                ([(10, 20)], [(10, 14)], 0.4, "unclear"),
                ([(10, 20)], [(10, 19)], 0.4, "BROKEN"),
                ([(10, 20)], [(9, 11), (11, 14)], 0, "BROKEN"),  # a late reply to an earlier write
                ([(10, 12)], [(10, 14)], 0, "unclear"),  # the next fault came too early
                ([(0, 9), (10, 20)], [(0, 1), (10, 14)], 0, "BROKEN"),
                ([(15, 20)], [(10, 14)], 0, "BROKEN"),
                ([], [(10, 14)], 0, "unclear")):
            shortage = vitals.Shortage()
            shortage.seen = [(at * SECOND, at * pressure) for at in range(30)]
            operations = [{"op": "set", "st": "ok", "t0": t0 * SECOND, "t1": t1 * SECOND} for t0, t1 in writes]
            operations += [{"op": kind, "st": status, "t0": 10 * SECOND, "t1": 11 * SECOND}
                           for kind, status in (("get", "ok"), ("set", "unknown"))]
            verdict = checks.progress([(a * SECOND, b * SECOND) for a, b in healings], operations, shortage)
            self.assertEqual(verdict.state, state, (healings, writes, pressure, verdict))

    def test_checks_without_evidence(self):
        self.assert_verdict(checks.ledgers([]), "unclear", "nothing to check")
        self.assert_verdict(checks.ledgers([{"op": "append", "k": "ledger1", "st": "ok", "v": "1,"}]),
                            "unclear", "not read")
        self.assert_verdict(checks.terms(2, 0, 30, 6), "unclear", "no server")
        with mock.patch("mailraft.stress.leases.HOLDERS", 0):
            held = leases.Leases(SimpleNamespace(clocks=None), 1)
        self.assert_verdict(held.judge(), "unclear", "0 keys")
        held.left.append(leases.Lease("lease", 100, 0))
        self.assert_verdict(held.judge(), "BROKEN", "did not expire")


class Verdicts(WithServers):
    def without_servers(self, least=0):
        options = argparse.Namespace(seed=1, build=BUILD, servers=1, design="step", set=[], network="inside",
                                     other_build=None, least=least, interval=0.01, progress=0.05)
        one = Run(options, os.path.join(self.directory, str(time.monotonic_ns())))
        one.why = one.show = lambda *_: ""
        return one

    def played(self, failure=None, proofs=("done",), least=0, heals=True):
        """A run without servers, whose faults have these effects and are followed by the failure."""
        one = self.without_servers(least)

        def drive():
            one.clients = True
            for proof in proofs:
                one.faults.append(Fault("kill", "one", not one.faults))
                one.faults[-1].proof, one.faults[-1].ended_ns = proof, history.now_ns()
            if failure:
                raise failure

        one.drive, one.heal = drive, lambda: setattr(one, "healed_ns", history.now_ns())
        if not heals:
            one.heal = mock.Mock(side_effect=Stuck("no leader"))
        one.collect = one.judge = lambda: None
        one.go()
        return one

    def test_only_a_failure_of_the_cluster_is_a_violation(self):
        for arguments, state in (({}, "kept"), ({"proofs": (None, "done")}, "kept"),
                                 ({"proofs": (None,)}, "unclear"), ({"proofs": (None, None)}, "unclear"),
                                 ({"proofs": ()}, "unclear"), ({"least": 1}, "unclear"),
                                 ({"failure": NotSetUp("mount: denied")}, "unclear"),
                                 ({"failure": KeyError("a bug")}, "unclear"),
                                 ({"failure": KeyError("a bug"), "heals": False}, "unclear"),
                                 ({"heals": False}, "BROKEN"),
                                 ({"failure": Stuck("no leader")}, "BROKEN")):
            self.assertEqual(self.played(**arguments).state(), state, arguments)

    def test_a_check_that_crashes_hides_no_violation(self):
        one = self.without_servers()
        one.healed_ns = history.now_ns()
        violation = checks.Verdict(checks.LINEARIZABLE, "BROKEN", "")
        one.judge_history = lambda: [violation]
        with mock.patch("mailraft.stress.checks.digests", side_effect=KeyError("a bug")), \
                mock.patch("mailraft.stress.checks.stop_all", return_value=["status -6"]):
            one.attempt(one.judge)
        self.assertIn(violation, one.verdicts)
        self.assertEqual(one.wrong, ["status -6"])
        self.assertIn("a bug", one.undecided[0])

    def test_an_outage_that_begins_after_the_first_write(self):
        one = self.without_servers()
        one.cluster.write = lambda _: None
        one.well()
        one.await_progress()
        one.cluster.write = lambda _: time.sleep(0.1)
        one.rest()
        self.assertRegex(one.progress().words, "no write for")
        one.cluster.write = mock.Mock(side_effect=OSError)
        with impatient("recovery"), self.assertRaisesRegex(Stuck, "no server acknowledged a write"):
            one.rest()

    def test_a_crashed_client_leaves_the_history_unchecked(self):
        one = self.without_servers()
        one.clients = SimpleNamespace(stop=lambda: False, directory=os.path.join(self.directory, "clients"))
        os.mkdir(one.clients.directory)
        one.collect()
        self.assertEqual([verdict.state for verdict in one.verdicts + one.judge_history()], ["unclear", "unclear"])

    def test_the_picture_has_a_lane_for_any_server_id(self):
        fault = Fault("kill", "one", True)
        fault.hit = {70}
        members = [SimpleNamespace(number=number, ended_ns=[]) for number in (5, 70)]
        cluster = SimpleNamespace(everybody=members, leaderships=lambda: [(fault.began_ns, members[1], 1, True)],
                                  knows_leader=True)
        drawn = xml.etree.ElementTree.fromstring(picture.svg(SimpleNamespace(
            cluster=cluster, faults=[fault], began_ns=fault.began_ns, healed_ns=fault.began_ns + 1, wall_ns=0), []))
        heights = [float(part.get("y")) for part in drawn if "server 70" in "".join(part.itertext())]
        self.assertEqual([(y - 18) // picture.LANE for y in heights], [1, 1, 1])

    def test_bad_options_are_refused_before_the_run(self):
        for words, sentence in ((["--out", __file__ + "/out"], "is not a writable directory"),
                                (["--save", self.directory], "is a directory"), (["--progress", "nan"], "--progress")):
            code, text = run(*RAFTSTRESS, *words, cwd=self.directory)
            self.assertEqual(code, 64, text)
            self.assertIn(sentence, text)

    def test_an_incomplete_history_is_not_checked(self):
        self.assert_verdict(*self.played().judge_history(), "unclear", "incomplete")

    def test_bad_settings(self):
        for setting, words in (("hartbeat 20ms", 'did you mean "heartbeat"'), ("", "KEY VALUE")):
            code, text = run(*RAFTSTRESS, "--set", setting, cwd=self.directory)
            self.assertEqual(code, 64, text)
            self.assertIn(words, text)
            self.assertNotIn("Traceback", text)

    def test_a_cluster_that_never_starts(self):
        build = Path(self.directory, "other")
        build.mkdir()
        (build / "raftd").symlink_to("/bin/false")
        code, text = run(*RAFTSTRESS, "--other-build", str(build), cwd=self.directory)
        self.assertEqual(code, 2, text)
        self.assertIn("| the cluster started | unclear |", text)
        self.assertNotIn("Traceback", text)

    @pytest.mark.nightly
    def test_the_next_fault_does_not_hide_an_outage(self):
        code, text = run(*RAFTSTRESS, "--nemesis", "kill:all", "--rounds", "2", "--seed", "1", "--least",
                         "1", "--set", "election-timeout 2s..2500ms", "--progress", "1s", cwd=self.directory,
                         timeout=3 * PATIENCE)
        self.assertIn(code, (1, 2), text)  # 2 if the host is overloaded
        self.assertRegex(text, r"resume after healing within 1 s \| (BROKEN|unclear) \| no write for")
        outages = re.findall(r"kill -9 of all [^|]*\|[^|]*\| ([\d.]+) s", text)
        self.assertEqual([float(seconds) > 2.5 for seconds in outages], [True, True], text)
