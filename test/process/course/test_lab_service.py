"""Lab 5: correct designs get full marks, and each mistake is reported with its cause."""
import itertools
import json
import pathlib
import random
import shutil
import sys

import pytest

from lab_tool import RELEASE_ONLY, SOLUTIONS, failures, grade, in_ci, raftlab
from mailraft.lab.service.history import History, Violation

sys.path.append(str(SOLUTIONS))

from service_variations import MISTAKES, VARIATIONS, edited  # noqa: E402

pytestmark = [pytest.mark.extended, RELEASE_ONLY]
CLASSICS = ("doubled-retry", "reply-for-an-overwritten-entry", "deposed-leader-reads", "snapshot-forgets-the-table")


def new(directory, edits=None):
    assert raftlab("new", 5, directory).returncode == 0
    if edits is not None:
        (directory / "service.py").write_text(edited(edits))
    return directory


@pytest.mark.nightly
@pytest.mark.parametrize("name", VARIATIONS)
def test_a_correct_design_gets_full_marks(tmp_path, name):
    result = grade(new(tmp_path, VARIATIONS[name]))
    assert (failures(result), result["points"], result["of"]) == ({}, 100, 100)


@pytest.mark.nightly
def test_a_solution_in_go_gets_full_marks(tmp_path):
    raftlab("new", 5, "--command", "exec results/service", tmp_path)
    shutil.copy(SOLUTIONS / "service.go", tmp_path)
    settings = json.loads((tmp_path / "lab.json").read_text())
    (tmp_path / "lab.json").write_text(json.dumps({**settings, "build": "go build -o results/service service.go"}))
    assert grade(tmp_path)["points"] == 100


@pytest.mark.nightly
def test_the_starter_gets_no_points(tmp_path):
    result = grade(new(tmp_path))
    assert result["points"] == 0 and {failure["rule"] for failure in failures(result).values()} == {"leader replies"}


@pytest.mark.parametrize("name", in_ci(MISTAKES, *CLASSICS))
def test_a_mistake_is_reported_with_its_cause(tmp_path, name):
    mistake = MISTAKES[name]
    failure = failures(grade(new(tmp_path, mistake.edits), mistake.test))[mistake.test]
    assert failure["rule"] == mistake.rule and mistake.seen in failure["seen"], failure
    assert "== FAILED" in pathlib.Path(failure["files"]["story"]).read_text()


@pytest.mark.nightly
@pytest.mark.parametrize("name", CLASSICS)
def test_the_search_finds_a_mistake_by_itself(tmp_path, name):
    assert grade(new(tmp_path, MISTAKES[name].edits), "search")["points"] == 0


@pytest.mark.nightly
@pytest.mark.parametrize("code, rule, seen", [
    ("1 % 0", "crash", "ZeroDivisionError"),
    ("while True: pass", "hang", "endless loop"),
    ("while True: self.propose(1)", "flood", "for one input"),
    ("self.refuse(request_id)", "protocol", "has answered"),
    ("self.reply(99, 1)", "protocol", "never got"),
    ("self._write('reply', id=request_id)", "protocol", 'without a valid "result"'),
    ("self.on_apply = lambda *_: self.propose(None)", "flood", "keeps proposing")])
def test_accidents_are_grades(tmp_path, code, rule, seen):
    line = "place = self.propose(request)"
    new(tmp_path, [(line, f"{code}\n        {line}")])
    failure = failures(grade(tmp_path, "appends", f"--time-limit={2 if rule == 'hang' else 60}"))["appends"]
    assert failure["rule"] == rule and seen in failure["seen"], failure


def test_wrong_usage_is_explained(tmp_path):
    lab, other = new(tmp_path / "lab"), tmp_path / "other"
    for words, complaint in ((("new", 5, "--solved", other), "one starter"),
                             (("new", "pre-vote", "--design=dispatch", other), "both flows"),
                             (("grade", lab, "--lab=2"), "own directory"), (("grade", lab, "--real-time"), "no clock"),
                             (("play", lab, "x.scn"), "choose from appends")):
        done = raftlab(*words)
        assert done.returncode == 64 and complaint in done.stderr and not other.exists(), done.stderr


def results_of(order):
    value, results = "", {}
    for operation in order:
        value += operation.text if operation.kind == "append" else ""
        results[operation] = value if operation.kind == "get" else len(value)
    return results


def test_the_checker_agrees_with_a_search_of_all_orders():
    verdicts = []
    for seed in range(500):
        draw, history = random.Random(seed), History()
        kinds = {client: draw.choice(("append", "append", "get")) for client in "abcd"}
        events = draw.sample([*kinds] * 2, 8) + ["z", "z"]  # a client's first event is its request
        model = History()
        stand_ins = {client: model.begin(client, kind, "x") for client, kind in {**kinds, "z": "get"}.items()}
        orders = [[*order, stand_ins["z"]] for order in itertools.permutations(list(stand_ins.values())[:4])]
        results = results_of(draw.choice(orders))
        victim = draw.choice(model.operations)
        results[victim] = results_of(draw.choice(orders))[victim]
        ends = {client: len(events) - events[::-1].index(client) for client in stand_ins}
        legal = any(results_of(order) == results and all(
            ends[later.client] > events.index(earlier.client) for earlier, later in itertools.combinations(order, 2))
            for order in orders)
        begun = {}
        try:
            for client in events:
                if client in begun:
                    history.finish(begun[client], results[stand_ins[client]])
                else:
                    begun[client] = history.begin(client, stand_ins[client].kind, "x")
            verdicts.append(True)
        except Violation:
            verdicts.append(False)
        assert verdicts[-1] == legal, seed
    assert 50 < sum(verdicts) < 450
