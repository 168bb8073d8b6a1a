"""A fault of raftstress reaches every process of its host, and the history must agree with the faults."""
import json
import os
import signal
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from cluster import Case, wait_until

from mailraft.harness import history
from mailraft.stress import checks, contention, evidence, process_tree, reaper, summary

# Three processes that leave the command's group, its session and its descendants.
ESCAPES = ("setsid sh -c 'echo $$; exec sleep 9999' & (setsid env -i sh -c 'echo $$; exec sleep 9999' &); "
           "(sh -c 'trap \"\" TERM HUP; echo $$; exec sleep 9999' &)")


class Reapers(Case):
    def start(self, command, pids=0, may_daemonise=True):
        """Returns the reaper, and the IDs that the command prints."""
        started = os.open(os.devnull, os.O_WRONLY)
        order = {"words": ["sh", "-c", command], "identity": {}, "may_daemonise": may_daemonise, "started": started}
        process = subprocess.Popen([sys.executable, "-IBS", reaper.__file__, "mark", json.dumps(order)],
                                   pass_fds=[started], stdout=subprocess.PIPE)
        os.close(started)
        self.addCleanup(process.communicate)
        self.addCleanup(process.terminate)
        return process, [int(process.stdout.readline()) for _ in range(pids)]

    def assert_gone(self, pids):
        self.assertEqual([pid for pid in pids if os.path.exists(f"/proc/{pid}")], [])

    def test_daemons_are_paused_resumed_and_killed(self):
        process, pids = self.start(ESCAPES, 3)
        self.assertTrue(process_tree.freeze([process.pid]))
        self.assertEqual([Path(f"/proc/{pid}/stat").read_text().split()[2] for pid in pids], ["T"] * 3)
        process_tree.signal_all([process.pid], signal.SIGCONT)
        self.assertTrue(all(map(process_tree.is_running, pids)))
        process.terminate()
        self.assertEqual(process.wait(), -signal.SIGKILL)
        self.assert_gone(pids)

    def test_no_fork_escapes_a_freeze(self):
        process, _ = self.start("echo 1; for n in 1 2; do while :; do (setsid sleep 0.1 &); done & done", 1)
        for _ in range(5):
            self.assertTrue(process_tree.freeze([process.pid]))
            self.assertEqual(list(filter(process_tree.is_running, process_tree.descendants([process.pid]))), [])
            process_tree.signal_all([process.pid], signal.SIGCONT)

    def test_a_server_has_exited_when_its_last_daemon_has(self):
        process, pids = self.start(ESCAPES, 3)
        wait_until("the command has exited", lambda: set(process_tree.descendants([process.pid])) == set(pids))
        self.assertIsNone(process.poll())
        process_tree.send(pids, signal.SIGUSR1)
        self.assertEqual(process.wait(), -signal.SIGUSR1)

    def test_a_failed_start_and_an_init_command_leave_no_process(self):
        for status, may_daemonise in ((3, True), (0, False)):
            process, pids = self.start(f"setsid sleep 9999 & echo $!; exit {status}", 1, may_daemonise)
            self.assertEqual(process.wait(), status)
            self.assert_gone(pids)


def operation(kind, via, t0, t1, status="ok", **fields):
    return {"op": kind, "k": "key", "c": 1, "via": f"host{via}", "t0": t0, "t1": t1, "st": status, **fields}


@pytest.fixture
def servers():
    return [SimpleNamespace(number=number, address=f"host{number}", downtime=evidence.Timeline())
            for number in (1, 2, 3)]


def hold(monkeypatch, timeline, state):
    """From time 10 to time 20."""
    monkeypatch.setattr(history, "now_ns", lambda: 10)
    timeline.begin(state)
    monkeypatch.setattr(history, "now_ns", lambda: 20)
    timeline.end()


@pytest.mark.parametrize("via,t0,t1,status,found", [
    (1, 11, 19, "ok", "paused"), (3, 11, 19, "ok", "unplugged"), (2, 11, 19, "ok", ""), (1, 9, 12, "ok", ""),
    (1, 11, 21, "ok", ""), (1, 21, 22, "ok", ""), (1, 11, 19, "unknown", ""), (1, 11, 19, "fail", "")])
def test_an_absent_server_acknowledges_nothing(monkeypatch, servers, via, t0, t1, status, found):
    network = evidence.Timeline()
    hold(monkeypatch, servers[0].downtime, "paused")
    hold(monkeypatch, network, evidence.Barriers(frozenset(), frozenset({3})))
    findings = evidence.contradictions([operation("set", via, t0, t1, status, v="a")], servers, network)
    assert [f"while it was {found} " in finding for finding in findings] == [True] * bool(found)


@pytest.mark.parametrize("links,written,read,is_found", [
    ({(1, 2), (1, 3)}, 11, 19, True), ({(1, 2), (3, 2)}, 11, 19, True), ({(1, 2)}, 11, 19, False),
    ({(2, 1), (3, 1)}, 11, 19, False), ({(1, 2), (1, 3)}, 9, 19, False), ({(1, 2), (1, 3)}, 11, 21, False)])
def test_no_value_crosses_a_partition(monkeypatch, servers, links, written, read, is_found):
    network = evidence.Timeline()
    hold(monkeypatch, network, evidence.Barriers(frozenset(links), frozenset()))
    operations = [operation("set", 1, written, 30, "unknown", v="a"), operation("get", 2, 15, read, out="a")]
    assert len(evidence.contradictions(operations, servers, network)) == is_found


@pytest.mark.parametrize("outcomes,state", [((True, False), checks.KEPT), ((True, True), checks.BROKEN),
                                            ((False, False), checks.UNCLEAR), ((True,), checks.UNCLEAR)])
def test_a_value_has_one_winner(outcomes, state):
    attempts = [operation("cas", 1, 1, 2, old="a", v=str(number), ok=ok) for number, ok in enumerate(outcomes)]
    assert contention.one_winner(attempts).state == state


def test_attempts_that_never_overlap_show_nothing():
    attempts = [operation("cas", 1, t0, t0 + 1, old="a", v=str(t0), ok=t0 == 1) for t0 in (1, 3)]
    assert contention.one_winner(attempts).state == checks.UNCLEAR


def test_a_list_crosses_no_partition(monkeypatch, servers):
    network = evidence.Timeline()
    hold(monkeypatch, network, evidence.Barriers(frozenset({(1, 2), (1, 3)}), frozenset()))
    operations = [operation("append", 1, 11, 12, v="7 ", tx=1), operation("get", 2, 15, 16, out="3 7 ", tx=2)]
    assert len(evidence.contradictions(operations, servers, network)) == 1


def test_markdown_cells_stay_text():
    assert summary.markdown_table(["<b>*a*|_b_"], [["[c](d) &lt; 1<2 not_executed"]]) == [
        r"| \<b>\*a\*\|\_b_ |", "|---|", r"| [c\](d) \&lt; 1<2 not_executed |"]
