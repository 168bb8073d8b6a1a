"""The comparison of two builds under faults: what its clients count, and what fails a release."""
import unittest

import pytest

from cluster import BUILD, CALM, TOP, Case, run, wait_until

from mailraft.bench import fault_regression, queue_load
from mailraft.bench.regression import OTHER, THIS
from mailraft.harness import resp

USUAL = {"jobs_lost": 2, "jobs_repeated": 0, "writes_lost": 0, "errors": 70, "pause": 0.1}


def failures(*runs):
    row = {"fault": "outage", THIS: [{**USUAL, **each} for each in runs], OTHER: [USUAL] * len(runs)}
    return fault_regression.failures([row])


class Verdict(unittest.TestCase):
    def test_a_worse_median_fails(self):
        for worse in {"jobs_lost": 11}, {"errors": 2000}, {"pause": 3.5}:
            self.assertEqual(failures(worse, {}, {}), [], worse)
            self.assertIn('"outage" is worse', *failures(worse, worse, {}))

    def test_one_violation_fails(self):
        for key, text in fault_regression.VIOLATIONS.items():
            self.assertIn(text, *failures({key: 1}, {}, {}))

    def test_the_pause_counts_from_the_fault(self):
        load = queue_load.QueueLoad([])
        load.acknowledged = [(0, 0, 1), (1, 1, 11), (2, 11, 15), (3, 12, 13)]
        self.assertEqual([load.longest_pause(since) for since in (0, 8, 11)], [10, 3, 2])


class Counts(Case):
    def test_missing_and_repeated_jobs_and_missing_writes_are_counted(self):
        server = self.cluster(1, settings=CALM).start().wait_for_leader()
        with queue_load.QueueLoad([server.address]) as load:
            wait_until("a job and a write", lambda: load.received and load.acknowledged)
        with resp.Connection(server.address, 60) as connection:
            self.assertEqual(load.losses(connection), {"jobs_lost": 0, "jobs_repeated": 0, "writes_lost": 0})
            connection.ask("RPOP", "jobs", 3)
            connection.ask("LPUSH", "jobs", *load.received[:1] * 2)
            connection.ask("SREM", "written", load.acknowledged[0][0])
            self.assertEqual(load.losses(connection), {"jobs_lost": 3, "jobs_repeated": 2, "writes_lost": 1})

    @pytest.mark.nightly
    def test_an_outage_is_measured_as_a_pause_with_errors(self):
        _, text = run(f"{TOP}/tools/raftbench", "--build", BUILD, "--versus", BUILD, "--only", "fault-regression",
                      "--rounds", "1", "--directory", self.directory, timeout=600)
        rows = {cells[1]: cells[2:] for line in text.splitlines() if (cells := f" {line}".split(" | "))[1:]}
        self.assertLessEqual({fault.name for fault in fault_regression.FAULTS}, set(rows), text)
        _, _, errors, _, pause, *_ = (cell.split()[0] for cell in rows[fault_regression.FAULTS[-1].name])
        self.assertNotEqual(errors, "0", text)
        self.assertGreater(float(pause), fault_regression.OUTAGE_SECONDS - 1, text)
        self.assertNotIn("this build", text)
