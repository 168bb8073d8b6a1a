"""raftlab's grades can be trusted: correct solutions get 100 points, and mistakes fail for the right reason.
The solutions are in test/lab. `make labs` sets ALL_LABS, and grades every variation in every lab."""
import json
import os
import pathlib
import shutil
import subprocess
import sys

import pytest

from cluster import BUILD, TOP
from mailraft.lab.lockstep.syllabus import TESTS

SOLUTIONS = pathlib.Path(TOP, "test", "lab")
sys.path.append(str(SOLUTIONS))

import mistakes_c  # noqa: E402
from mistakes import MISTAKES, NEED_A_REPORT, PER_STATE_MISTAKES  # noqa: E402
from variations import NO_REPORT, PER_STATE, VARIATIONS, edited  # noqa: E402

pytestmark = [pytest.mark.extended,
              pytest.mark.skipif(os.path.basename(BUILD) != "release", reason="raftlab uses the release build")]
LABS = (1, 2, 3, 4)


def raftlab(*words):
    done = subprocess.run([os.path.join(TOP, "tools", "raftlab"), *map(str, words)], capture_output=True, text=True,
                          timeout=1800)
    assert done.returncode in (0, 1) and "Traceback" not in done.stderr, done.stderr
    return done.stdout


def grade(directory, *words, limit=60):
    return json.loads(raftlab("grade", "--json", "--time-limit", limit, directory, *words))


def grade_python(directory, edits, lab, *tests, **options):
    if not (directory / "lab.json").exists():
        raftlab("new", 1, "--language", "python", directory)
    (directory / "raft.py").write_text(edited(edits))
    return grade(directory, "--lab", lab, *tests, **options)


def assert_full_marks(result):
    assert [(test["name"], test["failure"]) for test in result["tests"] if test["failure"]] == []
    assert (result["points"], result["of"], result["real_time"]) == (100, 100, False)


def failure_of(result):
    test, = result["tests"]
    assert test["points"] == 0 and test["of"] > 0
    return test["failure"]


@pytest.mark.nightly
@pytest.mark.parametrize("lab", LABS)
@pytest.mark.parametrize("name", VARIATIONS if os.environ.get("ALL_LABS") else ["reference", "thesis"])
def test_a_correct_solution_gets_full_marks(tmp_path, name, lab):
    assert_full_marks(grade_python(tmp_path, VARIATIONS[name], lab))


@pytest.mark.nightly
@pytest.mark.parametrize("name", MISTAKES)
def test_a_mistake_breaks_its_rule(tmp_path, name):
    mistake = MISTAKES[name]
    edits = [*mistake.base, (mistake.old, mistake.new)]
    assert failure_of(grade_python(tmp_path, edits, mistake.lab, mistake.test))["rule"] == mistake.rule
    if name not in NEED_A_REPORT:
        assert failure_of(grade_python(tmp_path, edits + NO_REPORT, mistake.lab, mistake.test))["rule"] != "crash"


@pytest.mark.nightly
@pytest.mark.parametrize("name", PER_STATE_MISTAKES)
def test_a_mistake_in_a_loop_breaks_its_rule(tmp_path, name):
    mistake = PER_STATE_MISTAKES[name]
    raftlab("new", mistake.lab, "--language", "python", "--design", "per-state", tmp_path)
    (tmp_path / "raft.py").write_text(edited([(mistake.old, mistake.new)], PER_STATE))
    assert failure_of(grade(tmp_path, mistake.test))["rule"] == mistake.rule


@pytest.mark.nightly
@pytest.mark.parametrize("name", mistakes_c.MISTAKES)
def test_a_mistake_in_c_fails_for_its_reason(tmp_path, name):
    mistake = mistakes_c.MISTAKES[name]
    raftlab("new", mistake.lab, "--design", mistake.design, "--solved", tmp_path)
    file = tmp_path / "server" / mistake.path
    file.write_text(mistakes_c.planted(mistake, file.read_text()))
    failure = failure_of(grade(tmp_path, mistake.test))
    assert failure["rule"] != "compile error"
    assert mistake.reason in " ".join("{rule} {seen} {hint}".format(**failure).split())


def test_the_edits_fit_the_solutions():
    for mistake in mistakes_c.MISTAKES.values():
        mistakes_c.planted(mistake, pathlib.Path(TOP, "server", mistake.path).read_text())
    for edits in [*VARIATIONS.values(), *([*one.base, (one.old, one.new)] for one in MISTAKES.values())]:
        compile(edited(edits), "raft.py", "exec")
    for mistake in PER_STATE_MISTAKES.values():
        compile(edited([(mistake.old, mistake.new)], PER_STATE), "raft.py", "exec")


def test_each_lab_has_100_points():
    assert [sum(test.points for test in TESTS[lab]) for lab in LABS] == [100] * len(LABS)


def test_a_failure_repeats_exactly_and_shows_the_logs(tmp_path):
    mistake, runs = MISTAKES["commits-old-term"], []
    for _ in range(2):
        failure = failure_of(grade_python(tmp_path, [(mistake.old, mistake.new)], 2, "figure-8"))
        runs.append({**failure, **{kind: pathlib.Path(path).read_text() for kind, path in failure["files"].items()}})
    assert runs[0] == runs[1]
    assert "(d) server 1 is cut off" in runs[0]["seen"] and "its own term" in runs[0]["hint"]
    assert "server 5: leader in term 4, voted for 5, commit 1, log [1 2]" in runs[0]["seen"]
    assert "server 3 is follower in term 3, voted for 1, commit 1, log [1 1]" in runs[0]["story"]
    assert '"log": 2, "terms": [[1, 1], [2, 2]]' in runs[0]["page"]


def test_figure_7_is_the_papers(tmp_path):
    grade_python(tmp_path, [], 2, "late-reply")
    raftlab("play", tmp_path, "figure-7", "--lab", 2)
    story = (tmp_path / "results" / "figure-7.txt").read_text().partition("the network heals")[0]
    logs = {line.split()[2]: line.partition("log [")[2][:-1] for line in story.splitlines() if "log [" in line}
    assert list(logs.values()) == ["1 1 1 4 4 5 5 6 6 6", "1 1 1 4 4 5 5 6 6", "1 1 1 4", "1 1 1 4 4 5 5 6 6 6 6",
                                   "1 1 1 4 4 5 5 6 6 6 7 7", "1 1 1 4 4 4 4", "1 1 1 2 2 2 2 2 2 2 2"]


@pytest.mark.nightly
@pytest.mark.parametrize("name", ["always-truncates", "commits-alone", "vote-not-restored", "application-not-told"])
def test_the_searches_find_mistakes_by_themselves(tmp_path, name):
    mistake = MISTAKES[name]
    result = grade_python(tmp_path, [(mistake.old, mistake.new)], mistake.lab, "search-3", "search-5")
    assert result["points"] < result["of"]


def test_a_fixed_timeout_is_named_in_any_test(tmp_path):
    edits = [("time.monotonic() + random.uniform(*ELECTION_TIMEOUT_SECONDS)", "time.monotonic() + 0.305")]
    assert failure_of(grade_python(tmp_path, edits, 1, "first-election"))["rule"] == "random timeouts"


@pytest.mark.parametrize("code, rule, seen", [
    ("1 % 0", "crash", "ZeroDivisionError"),
    ("while True: pass", "hang", "endless loop"),
    ("while True: self.send(self.peers[0], 0)", "flood", "in one step"),
    ("self.log = [[0, None]]", "protocol", "placeholder"),
    ("self.vote = 'me'", "protocol", '"vote" must be'),
    ("self._write('t', term=0, leader=False); time.sleep(0.2)", "protocol", "after the t frame")])
def test_accidents_are_grades(tmp_path, monkeypatch, code, rule, seen):
    monkeypatch.setenv("PYTHONUNBUFFERED", "1")  # common in containers; it must not change a grade
    edits = [("self.reset_election_timer()  # the leader is alive", code + "\n        return {}")]
    failure = failure_of(grade_python(tmp_path, edits, 1, "first-election", limit=2 if rule == "hang" else 60))
    assert failure["rule"] == rule and seen in failure["seen"] and failure["files"], failure


@pytest.mark.nightly
@pytest.mark.parametrize("language", ["python", "go"])
def test_a_starter_runs_in_virtual_time_and_gets_no_points(tmp_path, language):
    raftlab("new", 1, "--language", language, tmp_path)
    result = grade(tmp_path)
    assert (result["points"], result["of"], result["real_time"]) == (0, 100, False)
    assert {test["failure"]["rule"] for test in result["tests"]} == {"progress", "expectation"}


@pytest.mark.nightly
def test_python_with_a_thread_runs_in_real_time(tmp_path):
    edits = [("import time\n", "import threading\nimport time\nthreading.Timer(600, print).start()\n")]
    result = grade_python(tmp_path, edits, 1, "no-majority")
    assert result["real_time"] and result["points"] == result["of"]


@pytest.mark.nightly
def test_go_runs_in_virtual_time_only_if_it_describes_its_state(tmp_path):
    raftlab("new", 1, "--language", "go", tmp_path)
    shutil.copy(SOLUTIONS / "raft.go", tmp_path)
    assert_full_marks(grade(tmp_path))
    (tmp_path / "raft.go").write_text((SOLUTIONS / "raft.go").read_text().replace("DescribeState", "unused"))
    result = grade(tmp_path, "no-majority")
    assert result["real_time"] and result["points"] == result["of"]
