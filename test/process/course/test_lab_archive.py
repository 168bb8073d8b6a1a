"""The archive of `make lab-archive`, as a student uses it: outside the checkout, with no program but Python.
Set LAB_PYTHON to test another interpreter."""
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import zipfile

import pytest

from cluster import BUILD, TOP

pytestmark = [pytest.mark.extended,
              pytest.mark.skipif(os.path.basename(BUILD) != "release", reason="raftlab uses the release build")]
PYTHON = os.environ.get("LAB_PYTHON", sys.executable)
SOLUTION = pathlib.Path(TOP, "test/lab/raft_per_state.py").read_text()
CAMPAIGN = "votes = {self.me}"
# Selects the transport that Windows uses.
THREADED = ["-c", "import runpy, sys; sys.path.insert(0, 'grader/tools'); from mailraft.lab import channel; "
            "channel.Channel = channel.Threaded; del channel.select; runpy.run_path('raftlab.py')"]


@pytest.fixture
def archive(tmp_path_factory):
    build = tmp_path_factory.mktemp("build")
    subprocess.run(["make", "-s", "lab-archive", f"B={build}", f"LAB_ARCHIVE={build}/raftlab.zip"], cwd=TOP,
                   env={"PATH": os.environ["PATH"]}, check=True)
    with zipfile.ZipFile(build / "raftlab.zip") as file:
        yield file


@pytest.fixture
def home(archive, tmp_path):
    archive.extractall(tmp_path / "Übung [1] & more")
    return tmp_path / "Übung [1] & more" / "raftlab"


def raftlab(home, *words, program=("raftlab.py",)):
    done = subprocess.run([PYTHON, *program, *words], cwd=home, env={"PATH": str(home)}, capture_output=True,
                          text=True, timeout=600)
    assert "Traceback" not in done.stderr, done.stderr
    return done.returncode, done.stdout + done.stderr


def solve(home, source=SOLUTION):
    """Saves the solution as a Windows editor may."""
    assert raftlab(home, "new", "1", "--design", "per-state", "my raft")[0] == 0
    (home / "my raft/raft.py").write_text(source, encoding="utf-8-sig", newline="\r\n")


def failure_of(home, limit=60, **options):
    _, output = raftlab(home, "grade", "my raft", "two-servers", "--json", f"--time-limit={limit}", **options)
    return json.loads(output)["tests"][0]["failure"]


def test_the_archive_contains_no_solution(archive):
    for name in archive.namelist():
        assert not re.search(rb'def advance_commit|raft->voted_for =|class="source"', archive.read(name)), name
        assert not re.search(rb"void advance_commit_index|struct server \*", archive.read(name)), f"{name}: the primer"
        assert not re.search(rb"last_append|answer_pre_vote", archive.read(name)), name


def test_both_transports_give_the_same_run(home):
    solve(home, SOLUTION.replace(CAMPAIGN, CAMPAIGN + "; print('vote → me')"))
    stories = []
    for program in (["raftlab.py"], THREADED):
        status, output = raftlab(home, "play", "my raft", "two-servers", "--lab=4", "--time-limit=60", program=program)
        assert status == 0, output
        stories.append((home / "my raft/results/two-servers.txt").read_text())
    assert stories[0] == stories[1] and "prints: vote → me" in stories[0]
    assert '"name": "BecomeLeader"' in (home / "my raft/results/two-servers.html").read_text()


@pytest.mark.parametrize("design", ["per-state", "dispatch"])
def test_a_starter_runs_and_elects_no_leader(home, design):
    assert "python3 raftlab.py grade 'my raft'" in raftlab(home, "new", "1", "--design", design, "my raft")[1]
    assert "started no election" in failure_of(home)["seen"]


@pytest.mark.parametrize("code, rule, seen", [
    ("1 % 0", "crash", "ZeroDivisionError"),
    pytest.param("time.sleep(600)", "hang", "endless loop", marks=pytest.mark.nightly),
    ("while True: self.send(1, 0)", "flood", "in one step"),
    pytest.param("while True: print('x' * 10 ** 6)", "flood", "printed more than", marks=pytest.mark.nightly),
    ("while True: self.receive(0)", "crash", "set a new deadline"),
    ("while True: self.put_back(self.receive(0))", "crash", "change state")])
def test_accidents_are_grades(home, code, rule, seen):
    solve(home, SOLUTION.replace(CAMPAIGN, code))
    failure = failure_of(home, 2 if rule == "hang" else 60, program=THREADED)
    assert failure["rule"] == rule and seen in failure["seen"], failure


def test_wrong_usage_is_explained(home):
    for option, message in (("--solved", "needs a checkout"), ("--primer", "--primer needs a checkout"),
                            ("--design=step", "per-state and dispatch")):
        status, output = raftlab(home, "new", "1", option, "lab")
        assert status == 64 and message in output and not (home / "lab").exists()
    assert "pre-vote exercise needs a checkout" in raftlab(home, "new", "pre-vote", "lab")[1]
    (home / "lab.json").write_text(json.dumps({"lab": 1, "command": "raft\0"}))
    assert "NUL character" in raftlab(home, "grade", ".")[1]
    (home / "grader").rename(home / "elsewhere")
    assert "unpack the whole archive" in raftlab(home, "--help")[1]


@pytest.mark.parametrize("program", [["raftlab.py"], pytest.param(THREADED, marks=pytest.mark.nightly)])
def test_the_commands_of_lab_5_give_its_solution_full_marks(home, program):
    handout = (home / "lab5.md").read_text()
    new, *commands = map(shlex.split, re.findall(r"^    python3 raftlab.py (.*)", handout, re.M))
    assert raftlab(home, *new)[0] == 0
    (home / "myservice/service.py").write_text(pathlib.Path(TOP, "test/lab/service.py").read_text())
    results = [raftlab(home, *words, "--time-limit=60", program=program) for words in commands]
    assert [output for status, output in results if status] == []
    assert results[0][1].endswith("100 of 100 points\n")


@pytest.mark.nightly
def test_the_handouts_commands_give_the_per_state_solution_full_marks(home):
    handout = (home / "README.md").read_text()
    new, *commands = map(shlex.split, re.findall(r"^    python3 raftlab.py (.*)", handout, re.M))
    assert raftlab(home, *new)[0] == 0
    (home / "myraft/raft.py").write_text(SOLUTION)
    results = [raftlab(home, *words) for words in commands]
    assert [output for status, output in results if status] == []
    assert sum(output.endswith("100 of 100 points\n") for _, output in results) == 4
