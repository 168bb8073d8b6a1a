"""The results directory, and which of its results apply to the current tree.

results.jsonl has a line for each finished step and is only appended to. KEY/ holds the first seed and each step's
logs and files, where KEY is a digest of the tracked files that the step can depend on."""
import hashlib
import json
import os
import subprocess
import time
from dataclasses import asdict, dataclass
from pathlib import Path

from .step import Step

DIRTY = "dirty"


def git(*words: str) -> str:
    return subprocess.run(["git", "--no-optional-locks", *words], check=True, stdout=subprocess.PIPE, text=True).stdout


def digest(entries: list[str]) -> str:
    return hashlib.sha256("\0".join(entries).encode()).hexdigest()[:16]


@dataclass(frozen=True)
class Tree:
    commit: str
    changes: str  # uncommitted and untracked files
    whole_key: str
    code_key: str  # without the documentation

    @staticmethod
    def current() -> "Tree":
        commit = git("rev-parse", "--short=8", "HEAD").strip()
        entries = git("ls-tree", "-rz", commit).split("\0")
        code = [entry for entry in entries if not entry.endswith(".md") and "\tdocs/figures/" not in entry]
        return Tree(commit, git("status", "--porcelain", "--untracked-files=normal"), digest(entries), digest(code))

    def key(self, step: Step) -> str:
        return DIRTY if self.changes else self.whole_key if step.reads_docs else self.code_key


@dataclass(frozen=True)
class Result:
    step: str
    commit: str
    key: str
    passed: bool
    wall_seconds: float
    cpu_seconds: float  # of the processes that the step waited for
    log: str
    seed: int | None


class Results:
    def __init__(self, directory: Path) -> None:
        self.directory, self.path = directory, directory / "results.jsonl"
        self.all: list[Result] = []
        for line in self.path.read_text().splitlines() if self.path.exists() else []:
            try:
                self.all.append(Result(**json.loads(line)))
            except (ValueError, TypeError):
                continue  # empty, or torn by a crash: that step runs again

    def add(self, result: Result) -> None:
        self.all.append(result)
        with self.path.open("a") as file:
            file.write("\n" + json.dumps(asdict(result)))  # the newline ends a torn line
            file.flush()
            os.fsync(file.fileno())

    def on_tree(self, step: Step, tree: Tree) -> list[Result]:
        return [result for result in self.all if result.step == step.name and result.key == tree.key(step) != DIRTY]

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
