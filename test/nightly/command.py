"""Runs the checks that do not fit into .ci/run, and records each result. Needs root, and takes hours.

Steps that have passed on this tree are skipped, so an interrupted run continues where it stopped. Results from a tree
with uncommitted or untracked files never count. Exits with status 0 only if all selected steps have passed on this
tree."""
import argparse
import fcntl
import math
import os
import signal
import sys
from dataclasses import replace
from pathlib import Path

from . import report
from .results import RELEASE, Results, Tree
from .scheduler import Scheduler
from .step import Load, Step

EXIT_USAGE, EXIT_BUSY = 64, 75


def parse(groups: str) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, epilog=f"groups: {groups}")
    parser.add_argument("names", nargs="*", metavar="STEP",
                        help="a group, or one step such as seeds/1 (default: the nightly steps)")
    parser.add_argument("--results", type=Path, default=os.environ.get("NIGHTLY_RESULTS", "build/nightly"),
                        metavar="DIR", help="results and logs (default: $NIGHTLY_RESULTS or build/nightly)")
    parser.add_argument("--release", action="store_true",
                        help=f"also run the steps that only a release needs; count the results in {RELEASE}, "
                             "and update that file for you to commit")
    parser.add_argument("--status", action="store_true", help="only print the results, as Markdown")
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
        results, tree = Results(options.results, options.release), Tree.current()
        if tree.changes:
            print(f"run-nightly: no result will count, because of these uncommitted changes:\n{tree.changes}")
        pending = [replace(step, load=Load.ALONE) if options.serial else step
                   for step in steps if results.state(step, tree)[0] != "passed"]
        Scheduler(results, tree, len(os.sched_getaffinity(0)), options.minutes * 60).run(pending)


def main(steps: list[Step]) -> int:
    """The current directory must be the top of the tree."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # the results are on disk, and the steps end with this process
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
        selected = [step for step in steps if options.release or not step.release_only]
    if not options.status:
        run(selected, options)
        print()
    results, tree = Results(options.results, options.release), Tree.current()
    if options.release and not tree.changes:
        results.save_release(steps, tree)
    print(report.status(selected, results, tree, options.verbose))
    return 0 if all(results.state(step, tree)[0] == "passed" for step in selected) else 1
