"""The results directory.

results.jsonl has a line for each finished step and is only appended to. COMMIT/ holds the first seed, and the logs and
files of each step."""
import json
import os
import subprocess
import time
from dataclasses import asdict, dataclass
from pathlib import Path

from .step import Step

DIRTY = "+dirty"


def git(*words: str) -> str:
    return subprocess.run(["git", "--no-optional-locks", *words], check=True, stdout=subprocess.PIPE, text=True).stdout


def current_commit() -> str:
    """Ends in DIRTY if there are uncommitted or untracked files."""
    changes = git("status", "--porcelain", "--untracked-files=all")
    return git("rev-parse", "--short=8", "HEAD").strip() + (DIRTY if changes else "")


@dataclass(frozen=True)
class Result:
    step: str
    commit: str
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


class Results:
    def __init__(self, directory: Path) -> None:
        self.directory, self.path = directory, directory / "results.jsonl"
        self.all = read_results(self.path)

    def add(self, result: Result) -> None:
        self.all.append(result)
        with self.path.open("a") as file:
            file.write("\n" + json.dumps(asdict(result)))  # the newline ends a torn line
            file.flush()
            os.fsync(file.fileno())

    def last(self, step: Step) -> Result | None:
        return next((result for result in reversed(self.all) if result.step == step.name), None)

    def passed_at(self, step: Step, commit: str) -> bool:
        last = self.last(step)
        return last is not None and last.passed and last.commit == commit and not commit.endswith(DIRTY)

    def first_seed(self, commit: str) -> int:
        path = self.directory / commit / "seed"
        if not path.exists() or not path.read_text():
            path.write_text(str(int(time.time()) * 100_000))
        return int(path.read_text())
