#!/usr/bin/python3
"""Writes the table of what each library sees in a restart and in a crash into docs/failures.md."""
import argparse
import json
import re
import sys
from pathlib import Path
from typing import Any

PAGE = Path("docs/failures.md")
RESULTS = Path("docs/figures/restarts.json")
TABLE = re.compile(r"(?<=<!-- restart table -->\n).*?(?=<!-- end -->)", re.S)
# By the name of the test in test/process/redis/test_restarts.py.
COLUMNS = {"test_restart_haproxy": "Restart, HAProxy", "test_restart_sentinel": "Restart, Sentinel",
           "test_restart_name": "Restart, one name", "test_crash_haproxy": "Crash, HAProxy",
           "test_crash_learner": "Crash, local learner"}
HARM = {"errors": "{} error{}", "unanswered": "**{} call{} hung**", "duplicates": "**{} duplicate{}**",
        "lost": "**{} lost**", "exits": "**{} worker exit{}**"}


def cell(account: dict[str, Any]) -> str:
    found = [text.format(f"{account[kind]:,}", "s" * (account[kind] != 1))
             for kind, text in HARM.items() if account[kind]]
    return ", ".join(found) or "Nothing"


def span(numbers: list[int]) -> str:
    return f"{min(numbers):,}" + f" to {max(numbers):,}" * (min(numbers) != max(numbers))


def table(results: dict[str, Any]) -> str:
    runs = [results[name] for name in COLUMNS]
    rows = [["Library", *COLUMNS.values()]]
    rows += [[label, *(cell(run["libraries"][label]) for run in runs)] for label in runs[0]["libraries"]]
    lines = [f"| {' | '.join(row)} |" for row in rows]
    lines.insert(1, "|---" * len(rows[0]) + "|")
    operations = span([account["operations"] for run in runs for account in run["libraries"].values()])
    faults, cores, load = (span([run[key] for run in runs]) for key in ("faults", "cores", "load"))
    return "\n".join(["", *lines, "", f"Each column is one run of {faults} restarts or crashes, with {operations} "
                      f"operations per library, on {cores} cores with a load average of {load}.", "", ""])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__ + " Run it from the top of the source tree.")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--check", action="store_true", help="write nothing, and fail if the table is stale")
    choice.add_argument("--results", type=Path, metavar="DIR", help="first import the results of test_restarts.py")
    options = parser.parse_args()
    if options.results:
        paths = {name: options.results / f"{name}.json" for name in COLUMNS}
        if missing := [name for name, path in paths.items() if not path.exists()]:
            sys.exit(f"{options.results} has no result of {', '.join(missing)}: see the output of those tests")
        results = {name: json.loads(path.read_text()) for name, path in paths.items()}
        RESULTS.write_text(json.dumps(results, indent=1) + "\n")
    old = PAGE.read_text("utf-8")
    new, count = TABLE.subn(lambda _: table(json.loads(RESULTS.read_text())), old)
    if count != 1:
        sys.exit(f"expected one <!-- restart table --> in {PAGE}, followed by <!-- end -->")
    if not options.check:
        PAGE.write_text(new, "utf-8")
    elif new != old:
        sys.exit(f"the table in {PAGE} differs from {RESULTS}: run make docs")
    return 0


if __name__ == "__main__":
    sys.exit(main())
