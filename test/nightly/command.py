"""Runs the checks that do not fit into .ci/run, and records each result. Needs root, and takes hours.

Steps that have passed at this commit are skipped, so an interrupted run continues where it stopped. Exits with status 0
only if all selected steps have passed at this commit, without uncommitted or untracked files."""
import argparse
import fcntl
import math
import os
import signal
import sys
from dataclasses import replace
from pathlib import Path

from . import report
from .results import DIRTY, Results, current_commit
from .scheduler import Scheduler
from .step import Load, Step, Tier

EXIT_USAGE, EXIT_BUSY = 64, 75


def parse(groups: str) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, epilog=f"groups: {groups}")
    parser.add_argument("names", nargs="*", metavar="STEP",
                        help="a group, or one step such as seeds/1 (default: the nightly steps)")
    parser.add_argument("--results", type=Path, default=os.environ.get("NIGHTLY_RESULTS", "build/nightly"),
                        metavar="DIR", help="results and logs (default: $NIGHTLY_RESULTS or build/nightly)")
    parser.add_argument("--release", action="store_true", help="also repeat the mixed-design runs in each design")
    parser.add_argument("--status", action="store_true", help="only print each step's last result, as Markdown")
    parser.add_argument("-v", "--verbose", action="store_true", help="print a row for each step instead of each group")
    parser.add_argument("--minutes", type=float, default=math.inf, metavar="N", help="start no step after N minutes")
    parser.add_argument("--serial", action="store_true", help="run one step at a time")
    return parser.parse_args()


def run(steps: list[Step], options: argparse.Namespace) -> None:
    options.results.mkdir(parents=True, exist_ok=True)
    with open(options.results / "lock", "w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            print(f"run-nightly: another run is using {options.results}; --status shows its progress", file=sys.stderr)
            sys.exit(EXIT_BUSY)
        results, commit = Results(options.results), current_commit()
        if commit.endswith(DIRTY):
            print("run-nightly: the run cannot pass with uncommitted or untracked files; git status lists them")
        pending = [replace(step, load=Load.ALONE) if options.serial else step
                   for step in steps if not results.passed_at(step, commit)]
        Scheduler(results, commit, len(os.sched_getaffinity(0)), options.minutes * 60).run(pending)


def main(steps: list[Step]) -> int:
    """The current directory must be the top of the tree."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # the results are on disk, and the steps end with this process
    steps = [step for step in steps if not step.tier.is_ci]
    groups = " ".join(sorted({step.group for step in steps}))
    options = parse(groups)
    for name in options.names:
        if not any(name in (step.name, step.group) for step in steps):
            print(f"run-nightly: no step '{name}'; --status -v GROUP lists the steps in one of the groups: {groups}",
                  file=sys.stderr)
            return EXIT_USAGE
    if options.names:
        selected = [step for step in steps if {step.name, step.group} & set(options.names)]
    else:
        selected = [step for step in steps if options.release or step.tier is Tier.NIGHTLY]
    if not options.status:
        run(selected, options)
        print()
    results, commit = Results(options.results), current_commit()
    print(report.status(selected, results, commit, options.verbose))
    return 0 if all(results.passed_at(step, commit) for step in selected) else 1
