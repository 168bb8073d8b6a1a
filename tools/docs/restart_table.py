#!/usr/bin/python3
"""Writes the tables of what each library sees in a restart and in a crash into docs/failures.md."""
import argparse
import json
import re
import sys
from pathlib import Path
from typing import Any

RESULTS = Path("docs/figures/restarts.json")
BLOCK = re.compile(r"(?<=<!-- restart table -->\n).*?(?=<!-- end -->)", re.S)
PAGE = Path("docs/failures.md")
# The class Table in test/process/redis/test_restarts.py has a test for each fault and set-up.
FAULTS = {"restart": "planned restarts", "crash": "crashes"}
SETUPS = {"gateway": "Gateway", "haproxy": "HAProxy", "sentinel": "Sentinel mode", "redis": "One Redis"}
GATEWAY_ONLY = {"test_silence_gateway": "freezes and partitions of the server in use",
                "test_outage_gateway": "crashes of all servers at once, with timeouts of 60 s in go-redis and Sidekiq"}
TESTS = [*(f"test_{fault}_{setup}" for fault in FAULTS for setup in SETUPS), *GATEWAY_ONLY]
HARM = {"errors": "{} error{}", "unanswered": "**{} call{} hung**", "duplicates": "**{} duplicate{}**",
        "lost": "**{} lost**", "lost_updates": "**{} lost update{}**", "exits": "**{} exit{}**"}
NO_HARM = "nothing"


def cell(account: dict[str, Any]) -> str:
    if account["stopped"]:
        return "**stopped working**"
    found = [text.format(f"{count:,}", "s" * (count != 1))
             for kind, text in HARM.items() if (count := account.get(kind))]
    if account.get("missed"):
        found.append(f"{account['missed']:,} missed")
    return ", ".join(found) or NO_HARM


def span(numbers: list[int]) -> str:
    return f"{min(numbers):,}" + f" to {max(numbers):,}" * (min(numbers) != max(numbers))


def table(results: dict[str, Any], fault: str) -> list[str]:
    runs = [results[f"test_{fault}_{setup}"] for setup in SETUPS]
    rows = [[f"Total in {span([run['faults'] for run in runs])} {FAULTS[fault]}", *SETUPS.values()]]
    rows += [[label, *(cell(run["libraries"][label]) for run in runs)] for label in runs[0]["libraries"]]
    header, *lines = (f"| {' | '.join(row)} |" for row in rows)
    return [header, "|---" * len(rows[0]) + "|", *lines, ""]


def summary(run: dict[str, Any], faults: str) -> str:
    harmed = [f"{label} had {text}" for label, account in run["libraries"].items()
              if (text := cell(account)) != NO_HARM]
    return f"- In {run['faults']} {faults}, {'; '.join(harmed) or 'no library noticed anything'}."


def block(results: dict[str, Any]) -> str:
    cores, load = (span([run[key] for run in results.values()]) for key in ("cores", "load"))
    return "\n".join(["", *(line for fault in FAULTS for line in table(results, fault)),
                      "The gateway was also tested in other failures:", "",
                      *(summary(results[name], faults) for name, faults in GATEWAY_ONLY.items()), "",
                      f"Measured on {cores} cores, with a load average of {load}.", "", ""])


def import_results(directory: Path) -> list[str]:
    """Returns the tests that have no result there. They keep their stored results."""
    paths = {name: directory / f"{name}.json" for name in TESTS}
    stored = json.loads(RESULTS.read_text())
    results = {name: json.loads(path.read_text()) if path.exists() else stored[name] for name, path in paths.items()}
    RESULTS.write_text(json.dumps(results, indent=1) + "\n")
    return [name for name, path in paths.items() if not path.exists()]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__ + " Run it from the top of the source tree.")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--check", action="store_true", help="write nothing, and fail if the tables are stale")
    choice.add_argument("--results", type=Path, metavar="DIR", help="first import the results of test_restarts.py")
    options = parser.parse_args()
    missing = import_results(options.results) if options.results else []
    old = PAGE.read_text("utf-8")
    new, count = BLOCK.subn(lambda _: block(json.loads(RESULTS.read_text())), old)
    if count != 1:
        sys.exit(f"expected one <!-- restart table --> in {PAGE}, followed by <!-- end -->")
    if not options.check:
        PAGE.write_text(new, "utf-8")
    elif new != old:
        sys.exit(f"the restart results in {PAGE} differ from {RESULTS}: run make docs")
    if missing:
        sys.exit(f"{options.results} has no result of {', '.join(missing)}, so their old results stay: "
                 "see the output of those tests")
    return 0


if __name__ == "__main__":
    sys.exit(main())
