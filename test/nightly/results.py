"""The results directory, and which of its results apply to the current tree.

results.jsonl has a line for each finished step and is only appended to. KEY/ holds the first seed and the
logs and files of each step and command, where KEY is a digest of the tracked files that the step can depend on.

RELEASE has the same format. It is tracked, so that a release's run can continue on another machine."""
import hashlib
import json
import os
import subprocess
import time
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from .step import Inputs, Step

DIRTY = "dirty"
RELEASE = "test/nightly/release.jsonl"


def git(*words: str) -> str:
    return subprocess.run(["git", "--no-optional-locks", *words], check=True, stdout=subprocess.PIPE, text=True).stdout


def digest(entries: list[str]) -> str:
    return hashlib.sha256("\0".join(entries).encode()).hexdigest()[:16]


def command_digest(step: Step) -> str:
    return digest([step.command, str(step.cpu_seconds), *(need.command for need in step.needs)])


@dataclass(frozen=True)
class Tree:
    commit: str
    changes: str  # uncommitted and untracked files
    keys: dict[Inputs, str]

    @staticmethod
    def current() -> "Tree":
        commit = git("rev-parse", "--short=8", "HEAD").strip()
        entries = {entry.partition("\t")[2]: entry for entry in git("ls-tree", "-rz", commit).split("\0")}
        entries.pop(RELEASE, None)
        keys = {inputs: digest([entry for path, entry in entries.items() if inputs.include(path)]) for inputs in Inputs}
        return Tree(commit, git("status", "--porcelain", "--untracked-files=all", f":!{RELEASE}"), keys)

    def key(self, step: Step) -> str:
        return DIRTY if self.changes else self.keys[step.inputs]


@dataclass(frozen=True)
class Result:
    step: str
    commit: str
    key: str
    command: str  # a digest, because the key does not cover the file that lists the steps
    passed: bool
    wall_seconds: float
    cpu_seconds: float  # of the processes that the step waited for
    log: str
    seed: int | None


def read_results(path: Path) -> list[Result]:
    results = []
    for line in path.read_text().splitlines() if path.exists() else []:
        try:
            results.append(Result(**json.loads(line)))
        except (ValueError, TypeError):
            continue  # empty, or torn by a crash: that step runs again
    return results


def without_log(result: Result) -> Result:
    return replace(result, log="")


class Results:
    def __init__(self, directory: Path, release: bool) -> None:
        self.directory, self.path = directory, directory / "results.jsonl"
        own = read_results(self.path)
        known = set(map(without_log, own))
        self.all = [result for result in (read_results(Path(RELEASE)) if release else []) if result not in known] + own

    def add(self, result: Result) -> None:
        self.all.append(result)
        with self.path.open("a") as file:
            file.write("\n" + json.dumps(asdict(result)))  # the newline ends a torn line
            file.flush()
            os.fsync(file.fileno())

    def save_release(self, steps: list[Step], tree: Tree) -> None:
        """Keeps the results that apply to this tree, failures included. The logs stay on this machine."""
        kept = [without_log(result) for step in steps for result in self.on_tree(step, tree)]
        Path(RELEASE).write_text("".join(json.dumps(asdict(result)) + "\n" for result in kept))

    def on_tree(self, step: Step, tree: Tree) -> list[Result]:
        return [result for result in self.all if result.step == step.name and result.key == tree.key(step) != DIRTY
                and result.command == command_digest(step)]

    def state(self, step: Step, tree: Tree) -> tuple[str, Result | None]:
        """Returns passed, failed, stale or missing, and the result that decides it."""
        if results := self.on_tree(step, tree):
            return "passed" if results[-1].passed else "failed", results[-1]
        results = [result for result in self.all if result.step == step.name]
        return ("stale", results[-1]) if results else ("missing", None)

    def first_seed(self, key: str) -> int:
        path = self.directory / key / "seed"
        if not path.exists() or not path.read_text():
            path.write_text(str(int(time.time()) * 100_000))
        return int(path.read_text())
