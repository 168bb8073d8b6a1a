"""Runs continuous integration. The budget is 40 minutes on two cores.

Steps that only compute run at the lowest priority, while the others wait for packages and servers. Their output is
in build/ci, and is printed when they finish."""
import argparse
import os
import signal
import subprocess
import sys
import time
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

from . import job
from .step import Load, Preparation, Step, Tier

LOGS = Path("build/ci")
BUDGET_SECONDS = 2400
NIGHTLY_OPTIONS = {"nightly": [], "release": ["--release"]}


def shell(command: str) -> bool:
    return subprocess.run(["bash", "-euo", "pipefail", "-c", command]).returncode == 0


def log_of(step: Step) -> Path:
    return LOGS / f"{step.name.replace('/', '-')}.log"


class Run:
    """Background steps run one at a time, in order. Any other step first waits for those of its group."""

    def __init__(self, keep_going: bool) -> None:
        self.keep_going, self.began = keep_going, time.monotonic()
        self.worker = ThreadPoolExecutor(1)
        self.background: dict[Step, Future[tuple[bool, float]]] = {}
        self.prepared: dict[Preparation, bool] = {}
        self.passed: dict[Step, bool] = {}
        self.times: list[str] = []

    def seconds(self) -> float:
        return time.monotonic() - self.began

    def has_stopped(self) -> bool:
        return not self.keep_going and not all(self.passed.values())

    def prepare(self, need: Preparation) -> bool:
        if need not in self.prepared:
            self.prepared[need] = shell(need.command)
        return self.prepared[need]

    def start(self, step: Step) -> None:
        began = self.seconds()
        print(f"\n==== {step.name} (at {began:.0f} s)", flush=True)
        ready = all(map(self.prepare, step.needs))
        if ready and step.load is Load.BACKGROUND:
            log_of(step).write_text("")
            self.background[step] = self.worker.submit(job.run, step.command, log_of(step), {}, True)
            print(f"queued in the background: {log_of(step)}", flush=True)
        else:
            self.passed[step] = ready and shell(step.command)
        if step in self.passed or self.seconds() - began >= 1:
            self.times.append(f"{self.seconds() - began:5.0f} s  {step.name}")

    def collect(self, awaited: set[str]) -> None:
        """Reports the background steps that have finished, and waits for those of the groups `awaited`."""
        for step, future in list(self.background.items()):
            if future.done() or (step.group in awaited and not self.has_stopped()):
                began = self.seconds()
                self.passed[step], cpu = self.background.pop(step).result()
                print(f"\n==== output of {step.name}\n{log_of(step).read_text(errors='replace')}", flush=True)
                self.times.append(f"{self.seconds() - began:5.0f} s  waiting for {step.name} ({cpu:.0f} CPU seconds)")

    def run(self, steps: list[Step]) -> bool:
        LOGS.mkdir(parents=True, exist_ok=True)
        for step in steps:
            self.collect(set() if step.load is Load.BACKGROUND else {step.group})
            if not self.has_stopped():
                self.start(step)
        self.collect({step.group for step in steps})
        print("", *self.times, f"{self.seconds():5.0f} s  total (budget: {BUDGET_SECONDS} s)", sep="\n", flush=True)
        for title, state in (("not finished", None), ("failed in step", False)):
            if names := [step.name for step in steps if self.passed.get(step) is state]:
                print(f"{title}: {' '.join(names)}", flush=True)
        return all(self.passed.values())


def main(steps: list[Step]) -> None:
    """Does not return. The current directory must be the top of the tree."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # the background steps end with this process
    own = [step for step in steps if step.tier.is_ci]
    groups = " ".join(dict.fromkeys(step.group for step in own))
    parser = argparse.ArgumentParser(prog=".ci/run", description=__doc__, epilog=f"steps: {groups}")
    parser.add_argument("names", nargs="*", metavar="STEP", default=["ci"],
                        help="a step, or a tier: ci (the default), nightly or release")
    parser.add_argument("-k", "--keep-going", action="store_true", help="run the remaining steps after a failure")
    options = parser.parse_intermixed_args()
    for name in options.names:
        if name not in ("ci", *NIGHTLY_OPTIONS) and not any(name in (step.name, step.group) for step in own):
            print(f".ci/run: no step '{name}'; steps: {groups}; test/run-nightly runs the others", file=sys.stderr)
            sys.exit(os.EX_USAGE)
    names = set(options.names)
    selected = [step for step in own if {step.name, step.group} & names or ("ci" in names and step.tier is Tier.CI)]
    passed = not selected or Run(options.keep_going).run(selected)
    for tier, words in NIGHTLY_OPTIONS.items():
        if tier in names and (passed or options.keep_going):
            passed &= subprocess.run(["test/run-nightly", *words]).returncode == 0
    os._exit(0 if passed else 1)  # sys.exit would wait for the background steps


if __name__ == "__main__":
    from .steps import all_steps
    os.environ.pop("PYTHONPATH", None)  # set by .ci/run; the tools must work without it
    main(all_steps())
