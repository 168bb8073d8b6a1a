"""A test that raftlab did not run earns nothing, and counts in the total."""
import json
import shutil

import pytest

from lab_tool import RELEASE_ONLY, SOLUTIONS, raftlab

pytestmark = [pytest.mark.extended, RELEASE_ONLY]
THREAD = "import threading; threading.Thread(target=threading.Event().wait, daemon=True).start()\n"


@pytest.fixture
def lab(tmp_path):
    raftlab("new", 2, "--language", "python", tmp_path)
    shutil.copy(SOLUTIONS / "raft.py", tmp_path)
    return tmp_path


def prepend(lab, line):
    (lab / "raft.py").write_text(line + (lab / "raft.py").read_text())


def grade(lab, *words):
    return raftlab("grade", lab, "--time-limit=60", *words)


@pytest.mark.nightly
def test_a_thread_does_not_shrink_the_total(lab):
    prepend(lab, THREAD)
    done = grade(lab)
    assert (done.returncode, done.stdout.splitlines()[-1]) == (1, "20 of 100 points; 16 of 20 tests did not run")


@pytest.mark.parametrize("line, options, status", [(THREAD, [], 1), ("", ["--real-time"], 0)])
def test_only_real_time_by_request_excuses_a_skipped_test(lab, line, options, status):
    prepend(lab, line)
    done = grade(lab, "agreement", "figure-8", "--json", *options)
    result = json.loads(done.stdout)
    assert (done.returncode, result["points"], result["of"]) == (status, 5, 15)
    assert [(test["ran"], test["failure"] and test["failure"]["rule"]) for test in result["tests"]] == [
        (True, None), (False, "not run")]


def test_running_nothing_is_no_success(lab):
    done = grade(lab, "figure-8", "--real-time")
    assert done.returncode == 1 and "\nskip   0/10  figure-8" in done.stdout
    assert done.stdout.endswith("0 of 10 points; 1 of 1 tests did not run\n")
    done = raftlab("play", lab, "figure-8", "--real-time", "--time-limit=60")
    assert done.returncode == 64 and "needs virtual time" in done.stderr


@pytest.mark.parametrize("options", [[], ["--real-time"]])
def test_a_program_that_does_not_start_gets_0_of_100(lab, options):
    prepend(lab, "oops\n")
    done = grade(lab, "--json", *options)
    result = json.loads(done.stdout)
    assert (done.returncode, result["points"], result["of"]) == (1, 0, 100)
    assert all(test["failure"] for test in result["tests"])
