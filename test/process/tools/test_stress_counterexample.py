"""raftstress explains a violation: its operations in seconds from the start, with their servers and faults."""
import os
import xml.etree.ElementTree
from types import SimpleNamespace

import pytest

from cluster import BUILD, Case

from mailraft.harness import history, resp
from mailraft.stress import checks, counterexample, locks, picture, queues, workload

pytestmark = pytest.mark.extended

SECOND = 10**9
BEGAN = 86400 * SECOND


def at(seconds):
    return BEGAN + int(seconds * SECOND)


def run_with(*verdicts):
    servers = [SimpleNamespace(number=number, address=f"host{number}:1", ended_ns=[]) for number in (1, 2, 3)]
    fault = SimpleNamespace(began_ns=at(2), ended_ns=at(4), words="isolate 3", hit={3})
    return SimpleNamespace(began_ns=BEGAN, healed_ns=at(6), wall_ns=0, faults=[fault], verdicts=verdicts,
                           cluster=SimpleNamespace(everybody=servers, leaderships=list, knows_leader=True))


class Counterexamples(Case):
    def test_a_stale_read(self):
        path = os.path.join(self.directory, "history")
        recorder = history.Recorder(path)
        for server, operation, seconds, answer in ((2, ("set", "other", "0"), 0.5, None),
                                                   (1, ("set", "k", "new"), 1, None), (3, ("get", "k"), 3, None)):
            recorder.via = f"host{server}:1"
            recorder.add(server, operation, at(seconds), resp.DONE, answer, at(seconds + 0.25))
        recorder.close()
        verdict = checks.linearizable(BUILD, path, BEGAN)
        self.assertRegex(verdict.words, r"client 1 +1.0000 s \.\. 1.2500 s {5}\[=\] +put")
        self.assertRegex(verdict.words, r"client 3 +3.0000 s \.\. 3.2500 s {9}\[=\] +get")
        self.assertNotRegex(verdict.words, r"\d{9}")
        run = run_with(verdict)
        found = counterexample.Counterexamples(run)
        self.assertEqual([rows for _, rows in found.tables()], [[
            ("A1", "1.0000 s", "1.2500 s", "1", "1", 'set k "new": OK', "none yet"),
            ("A2", "3.0000 s", "3.2500 s", "3", "3", "get k: nil", "1: isolate 3")]])
        chart = xml.etree.ElementTree.fromstring(picture.svg(run, [], found.all_marks()))
        lines = [line for line in chart.iter("line") if line.get("class") == "marked"]
        self.assertEqual([(int(line.get("y1")) - 18) // picture.LANE + 1 for line in lines], [1, 3])
        self.assertAlmostEqual(float(lines[1].get("x1")), picture.Canvas(run).x(at(3)), 0)

    def test_the_final_reads_do_not_set_the_scale(self):
        operations = [{"t1": at(1), "st": "ok"}] * 2 + [{"t1": at(6.5), "st": "ok"}] * 900
        self.assertIn(">2/s<", picture.svg(run_with(), operations))

    def test_workloads_show_their_operations(self):
        client = workload.Client(None, "c", 0)
        client.address = "host2:1"
        reply = client.described(workload.Reply(resp.DONE, 1, at(5), at(5.5)), ("rpush", "q", b"e"))
        holds = [locks.Hold(7, 0, 1, 0, 2, reply.step), locks.Hold(7, 3, 4, 3, 5)]
        run = run_with(checks.verdict("list", list(queues.list_violations([queues.Push(b"e", reply)], [], [])), ""),
                       checks.verdict("kept", [], "nothing to show"),
                       checks.verdict("lock", locks.violations(holds, lambda a, b: b - a), ""))
        self.assertEqual([rows for _, rows in counterexample.Counterexamples(run).tables()], [
            [(label, "5.0000 s", "5.5000 s", "2", "c", "rpush q e: 1", "none; fault 1 ended 1.00 s earlier")]
            for label in ("A1", "B1")])
