"""`raftlab new pre-vote`: correct designs get full marks in both flows, and half-solutions fail for their reason."""
import re
import shlex
import subprocess
import sys

import pytest

from lab_tool import RELEASE_ONLY, SOLUTIONS, edit, failures, grade, in_ci, raftlab

sys.path.append(str(SOLUTIONS))

from pre_vote import HANDLER, LOOPS, MISTAKES, SHARED, SOLUTION, VARIATIONS  # noqa: E402

pytestmark = [pytest.mark.extended, RELEASE_ONLY]


def new(directory, edits):
    assert raftlab("new", "pre-vote", directory).returncode == 0
    edit(directory, edits)
    return directory


@pytest.mark.parametrize("name", in_ci(VARIATIONS, "reference"))
def test_a_correct_design_gets_full_marks(tmp_path, name):
    result = grade(new(tmp_path, SOLUTION + VARIATIONS[name]))
    assert (failures(result), result["points"], result["of"]) == ({}, 100, 100)


def test_the_unchanged_primer_fails(tmp_path):
    result = grade(new(tmp_path, []))
    assert (result["points"], result["of"]) == (2, 100)
    assert failures(result)["per-state-rejoin"]["rule"] == failures(result)["dispatch-rejoin"]["rule"] == "pre-vote"


@pytest.mark.parametrize("edits, other", [(LOOPS, "dispatch"), (HANDLER, "per-state")], ids=["loops", "handler"])
def test_each_flow_is_graded_by_itself(tmp_path, edits, other):
    done = raftlab("grade", new(tmp_path, SHARED + edits), "--time-limit=60", "per-state-rejoin", "dispatch-rejoin")
    assert re.findall(r"^FAIL +0/14 +(\S+)", done.stdout, re.M) == [other + "-rejoin"]
    assert done.returncode == 1 and done.stdout.endswith("14 of 28 points\n")


@pytest.mark.parametrize("name", in_ci(MISTAKES, "handler-stays-pre-candidate", "loop-leader-grants"))
def test_a_half_solution_fails_for_its_reason(tmp_path, name):
    mistake = MISTAKES[name]
    failure = failures(grade(new(tmp_path, SOLUTION + mistake.edits), mistake.test))[mistake.test]
    assert re.search(mistake.seen, failure["seen"]), failure


@pytest.mark.nightly
def test_tests_that_cannot_run_earn_nothing(tmp_path):
    done = raftlab("grade", new(tmp_path, SOLUTION), "--real-time")
    assert done.returncode == 1 and done.stdout.endswith("0 of 100 points; 18 of 18 tests did not run\n")


@pytest.mark.nightly
def test_the_handouts_commands_work(tmp_path):
    handout = (new(tmp_path / "myvote", SOLUTION) / "README.md").read_text()
    for words in map(shlex.split, re.findall(r"^    raftlab ((?:grade|play) .*)", handout, re.M)):
        done = raftlab(*words, "--time-limit=60", cwd=tmp_path)
        assert done.returncode == 0, done.stdout
    diffs = [subprocess.run(command.split(), cwd=tmp_path / "myvote", capture_output=True, text=True).stdout
             for command in re.findall(r"^    (diff .*)", handout, re.M)]
    assert ["PRE_CANDIDATE" in diff for diff in diffs] == [True, True]
