""".ci/run and test/run-nightly, with fake steps in a temporary repository."""
import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

from cluster import PATIENCE, TOP, run, wait_until

sys.path.append(str(Path(TOP, "test")))
from nightly.scheduler import next_step  # noqa: E402
from nightly.step import Load, Step, Tier  # noqa: E402
from nightly.steps import all_steps  # noqa: E402

pytestmark = pytest.mark.extended


class Repository:
    def __init__(self, top: Path) -> None:
        self.top = top
        self.runner = ["command", "--results", "build/results"]
        self.git("init", "-q")
        (top / "build").mkdir()
        self.commit(".gitignore", "/build/\n")

    def git(self, *words: str) -> None:
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.org", *words], cwd=self.top,
                       check=True)

    def commit(self, name: str, text: str) -> None:
        (self.top / name).parent.mkdir(parents=True, exist_ok=True)
        (self.top / name).write_text(text)
        self.git("add", name)
        self.git("commit", "-qm", name)

    def start(self, steps: str, *words: str) -> subprocess.Popen[str]:
        program = (f"import sys; sys.path.append({str(Path(TOP, 'test'))!r}); from nightly.step import *\n"
                   f"from nightly.{self.runner[0]} import main; ONE = Load.ONE_CORE; sys.exit(main([{steps}]))")
        return subprocess.Popen([sys.executable, "-Bc", program, *self.runner[1:], *words], cwd=self.top,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def expect(self, status: int, ending: str, steps: str, *words: str) -> str:
        process = self.start(steps, *words)
        output = process.communicate()[0]
        assert process.returncode == status and output.endswith(ending + "\n"), output
        return output

    def read(self, name: str) -> list[str]:
        path = self.top / "build" / name
        return path.read_text().split() if path.exists() else []


@pytest.fixture
def repository(tmp_path: Path) -> Repository:
    return Repository(tmp_path)


def test_only_unfinished_steps_run_again(repository: Repository) -> None:
    steps = 'Step("a/1", "echo a >>build/ran", ONE), Step("a/2", "echo $SEED >>build/seeds; test -e build/fixed", ONE)'
    assert "- missing: a\n" in repository.expect(1, ": 2 missing", steps, "--status")
    assert "- failed: a/2 (build/results/" in repository.expect(1, ": 1 passed, 1 failed", steps)
    repository.expect(0, ": 1 passed", steps, "a/1")
    repository.expect(64, "groups: a", steps, "b")
    (repository.top / "build/fixed").touch()
    output = repository.expect(0, ": 2 passed", steps, "a")
    seed, again = repository.read("seeds")
    assert f"first seed {seed}; a/2 passed after failing 1x" in output and seed == again
    assert repository.read("ran") == ["a"]


def test_each_step_reports_its_last_commit_and_result(repository: Repository) -> None:
    steps = 'Step("a", "git rev-parse --short=8 HEAD >>build/ran; test ! -e README.md", ONE), Step("b", "true", ONE)'
    repository.expect(0, ": 0 to run; last results: 2 passed", steps)
    repository.commit("README.md", "text")
    repository.expect(1, ": 2 to run; last results: 2 passed", steps, "--status")
    repository.expect(1, ": 1 failed", steps, "a")
    output = repository.expect(1, ": 1 passed, 1 failed", steps, "--status")
    old, new = repository.read("ran")
    assert f"| a | 1 failed | {new} |" in output and f"| b | 1 passed | {old} |" in output


def test_a_new_commit_does_not_resume_from_the_old_files(repository: Repository) -> None:
    steps = 'Step("a", "test ! -e $OUT/a.journal; touch $OUT/a.journal", ONE)'
    repository.expect(0, ": 1 passed", steps)
    repository.commit("main.c", "code")
    repository.expect(0, ": 1 passed", steps)


def test_a_release_needs_its_additional_steps(repository: Repository) -> None:
    steps = 'Step("a", "true", ONE), Step("b", "true", ONE, tier=Tier.RELEASE), Step("c", "false", ONE, tier=Tier.CI)'
    repository.expect(0, ": 1 passed", steps)
    assert "- missing: b\n" in repository.expect(1, ": 1 passed, 1 missing", steps, "--release", "--status")
    repository.expect(0, ": 1 passed", steps, "b")
    repository.expect(0, ": 2 passed", steps, "--release", "--status")


def test_a_dirty_tree_never_counts(repository: Repository) -> None:
    (repository.top / "new.c").touch()
    repository.expect(1, "+dirty: 1 to run; last results: 1 passed", 'Step("a", "true", ONE)')
    (repository.top / "new.c").unlink()
    steps = 'Step("a", "touch new.c", ONE), Step("b", "true", ONE)'
    assert "the tree has changed" in repository.expect(1, "1 passed, 1 missing", steps, "--serial")
    (repository.top / "new.c").unlink()
    repository.expect(1, ": 2 to run; last results: 1 passed, 1 missing", steps, "--status")


def test_a_killed_run_ends_its_steps_and_continues(repository: Repository) -> None:
    steps = """Step("a", "echo a >>build/ran", Load.ALONE), Step("b", '''test ! -e build/began || exit 0
        trap "echo b >build/ended" TERM; sleep 600 & echo b >build/began; wait''', ONE)"""
    with repository.start(steps) as process:
        wait_until("the second step runs", lambda: repository.read("began"))
        repository.expect(75, "--status shows its progress", steps)
        process.kill()
    wait_until("the second step ends", lambda: repository.read("ended"))
    with open(repository.top / "build/results/results.jsonl", "a") as file:
        file.write('\n{"step": "b", "comm')
    repository.expect(0, ": 2 passed", steps)
    assert repository.read("ran") == ["a"]


def test_a_failed_preparation_fails_only_its_steps(repository: Repository) -> None:
    good, bad = 'Preparation("good", "echo good >>build/ran")', 'Preparation("bad", "false; true")'
    steps = f'Step("a", "true", ONE, ({good},)), Step("b", "echo b >>build/ran", ONE, ({good}, {bad}))'
    assert "- failed: b (build/results/preparations/bad.log)" in repository.expect(1, ": 1 passed, 1 failed", steps)
    assert repository.read("ran") == ["good"]


def test_a_search_gets_its_cpu_time_or_fails(repository: Repository) -> None:
    spin = "import time\\nwhile time.process_time() < 0.1: pass"
    steps = f"""Step("busy", "{sys.executable} -c '{spin}'", ONE, cpu_seconds=0.3),
        Step("idle", "true", ONE, cpu_seconds=60)"""
    assert "- failed: idle" in repository.expect(1, ": 1 passed, 1 failed", steps)
    lines = (repository.top / "build/results/results.jsonl").read_text().strip().splitlines()
    assert {result["step"]: result for result in map(json.loads, lines)}["busy"]["cpu_seconds"] >= 0.3


def test_ci_stops_at_a_failure_unless_it_must_keep_going(repository: Repository) -> None:
    repository.runner = ["ci"]
    steps = """Step("a/build", "sleep 0.2; false; true", Load.BACKGROUND, tier=Tier.CI),
        Step("a/tests", "echo a >>build/ran", ONE, tier=Tier.CI), Step("n", "false", ONE),
        Step("b", "true", ONE, (Preparation("bad", "false"),), tier=Tier.CI),
        Step("c", "echo c >>build/ran", Load.BACKGROUND, tier=Tier.CI_IF_NAMED)"""
    repository.expect(1, "not finished: a/tests b\nfailed in step: a/build", steps)
    repository.expect(1, " s)\nfailed in step: a/build b", steps, "--keep-going")
    repository.expect(0, "(budget: 2400 s)", steps, "c")
    repository.expect(64, "runs the others", steps, "n")
    assert repository.read("ran") == ["a", "c"]


def test_a_failure_in_ci_ends_the_background_steps(repository: Repository) -> None:
    repository.runner = ["ci"]
    steps = """Step("a", "flock build/lock -c 'touch build/began; sleep 3600'", Load.BACKGROUND, tier=Tier.CI),
        Step("b", "until test -e build/began; do sleep 0.1; done; false", ONE, tier=Tier.CI)"""
    repository.expect(1, "not finished: a\nfailed in step: b", steps)
    subprocess.run(["flock", "-w", "60", repository.top / "build/lock", "true"], check=True)


def test_the_real_steps_parse_and_name_every_mutant_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(TOP)
    steps = all_steps()
    assert len({step.name for step in steps}) == len(steps)
    commands = [each.command for step in steps for each in (step, *step.needs)]
    subprocess.run(["bash", "-n"], input="\n".join(commands), text=True, check=True)
    named = [name for command in commands if command.startswith("test/planted/run")
             for name in command.partition(" build/release ")[2].split()]
    assert sorted(named) == sorted(path.stem for path in Path("test/planted").glob("*/*.edit"))


def test_the_nightly_tier_runs_in_full_what_ci_shortens(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(TOP)
    steps = all_steps()
    nightly = {step.name for step in steps if step.tier is Tier.NIGHTLY}
    complete = {"compat/build": "rolling", "compat/tests": "rolling", "lint/files": "lint/all-files",
                "extended/unit": "unit-slow", "extended/process": "process/extended-1", "model": "model/standard",
                "asan/tests": "asan/mixed", "tsan/tests": "tsan/mixed", "lint/structure": "lint/mutants"}
    shortens = re.compile("QUICK=|--quick|MODEL=")
    assert {step.name for step in steps if shortens.search(step.command)} == set(complete)
    assert set(complete.values()) <= nightly


def collected(*options: str) -> set[str]:
    status, text = run(sys.executable, "-Bm", "pytest", "test/process", "--collect-only", "-qq", "--tier=standard",
                       "--tier=extended", *options, cwd=TOP, timeout=5 * PATIENCE)
    assert status == 0, text
    found = re.findall(r"^\S*/(\w+)\.py::(.*)", text, re.MULTILINE)
    return {f"{file}.{case.replace('::', '.')}" for file, case in found}


def test_quick_omits_exactly_the_slow_tests_and_no_whole_file() -> None:
    listed = {line for line in Path(TOP, "test/process/slow-tests").read_text().splitlines() if line[:1] != "#"}
    every, quick = collected(), collected("--quick")
    unknown = listed - every - {name.partition("[")[0] for name in every}
    assert not unknown, f"test/process/slow-tests names no standard or extended test: {sorted(unknown)}"
    assert every - quick == {name for name in every if {name, name.partition("[")[0]} & listed}
    emptied = {name.partition(".")[0] for name in every} - {name.partition(".")[0] for name in quick}
    assert not emptied, f"CI would run no test of {sorted(emptied)}"


def test_steps_share_the_machine_as_their_loads_allow() -> None:
    background, half, one, wide, alone = (Step(load.name, "", load) for load in Load)
    locked = Step("locked", "", Load.ONE_CORE, lock="x")
    for waiting, running, expected in (
            ([one], [one, background, background], one), ([one], [one, one], None), ([wide, one], [one], None),
            ([half], [one, half], half), ([half], [half] * 4, None), ([one], [one, half], None),
            ([wide], [background], wide), ([one, background], [wide], background),
            ([background], [background] * 2, None), ([alone, background], [background], None),
            ([background], [alone], None), ([alone], [], alone), ([locked, one], [locked], one)):
        assert next_step(waiting, running, cores=2) == expected, (waiting, running)
