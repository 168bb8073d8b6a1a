#!/usr/bin/python3
"""Writes the table of what each library sees in a restart and in a crash into docs/failures.md."""
import argparse
import json
import re
import sys
from pathlib import Path
from typing import Any

RESULTS = Path("docs/figures/restarts.json")
BLOCK = re.compile(r"(?<=<!-- restart table -->\n).*?(?=<!-- end -->)", re.S)
PAGE = Path("docs/failures.md")
# Each column adds up these tests of test/process/redis/test_restarts.py.
COLUMNS = {"restarts": ("test_restart_haproxy_near", "test_restart_haproxy_far", "test_restart_haproxy_plain",
                        "test_restart_name"),
           "restarts in Sentinel mode": ("test_restart_sentinel_near", "test_restart_sentinel_far"),
           "crashes behind HAProxy": ("test_crash_haproxy",),
           "crashes, freezes, restarts and partitions behind raftgate": ("test_gateway_plain", "test_gateway_tls"),
           "crashes of all servers behind raftgate, with longer timeouts in go-redis and Sidekiq":
               ("test_gateway_outage_plain", "test_gateway_outage_tls")}
TESTS = [name for names in COLUMNS.values() for name in names]
HARM = {"errors": "{} error{}", "unanswered": "**{} call{} hung**", "duplicates": "**{} duplicate{}**",
        "lost": "**{} lost**", "lost_updates": "**{} lost update{}**", "exits": "**{} exit{}**"}


def cell(accounts: list[dict[str, Any]]) -> str:
    if any(account["stopped"] for account in accounts):
        return "**Stopped working**"
    totals = {kind: sum(account.get(kind, 0) for account in accounts) for kind in HARM}
    found = [HARM[kind].format(f"{total:,}", "s" * (total != 1)) for kind, total in totals.items() if total]
    if gaps := [account["gap"] for account in accounts if account.get("missed")]:
        found.append(f"gaps of up to {max(*gaps, 0.1):.1f} s")
    return ", ".join(found) or "nothing"


def span(numbers: list[int]) -> str:
    return f"{min(numbers):,}" + f" to {max(numbers):,}" * (min(numbers) != max(numbers))


def table(results: dict[str, Any]) -> str:
    """A column appears once all its tests have a result."""
    titles = [title for title, names in COLUMNS.items() if set(names) <= set(results)]
    columns = [[results[name] for name in COLUMNS[title]] for title in titles]
    rows = [["Library", *(f"{sum(run['faults'] for run in runs)} {title}" for title, runs in zip(titles, columns))]]
    rows += [[label, *(cell([run["libraries"][label] for run in runs])
                       if all(label in run["libraries"] for run in runs) else "not run" for runs in columns)]
             for label in results[TESTS[0]]["libraries"]]
    harmless = [column[0] for column in zip(*rows) if set(column[1:]) == {"nothing"}]
    unharmed = [row[0] for row in rows if set(row[1:]) == {"nothing"}]
    rows = [[text for title, text in zip(rows[0], row) if title not in harmless]
            for row in rows if row[0] not in unharmed]
    notes = [f"No library noticed the {title}." for title in harmless]
    notes += [f"Unaffected in these runs: {', '.join(unharmed)}."] if unharmed else []
    lines = [f"| {' | '.join(row)} |" for row in rows]
    lines.insert(1, "|---" * len(rows[0]) + "|")
    cores, load = (span([run[key] for runs in columns for run in runs]) for key in ("cores", "load"))
    notes.append(f"Measured on {cores} cores, with a load average of {load}.")
    return "\n".join(["", *lines, "", *notes, "", ""])


def import_results(directory: Path) -> list[str]:
    """Returns the tests that have no result there. They keep their stored results."""
    paths = {name: directory / f"{name}.json" for name in TESTS}
    stored = json.loads(RESULTS.read_text())
    results = {name: json.loads(path.read_text()) if path.exists() else stored[name] for name, path in paths.items()
               if path.exists() or name in stored}
    RESULTS.write_text(json.dumps(results, indent=1) + "\n")
    return [name for name, path in paths.items() if not path.exists()]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__ + " Run it from the top of the source tree.")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--check", action="store_true", help="write nothing, and fail if the table is stale")
    choice.add_argument("--results", type=Path, metavar="DIR", help="first import the results of test_restarts.py")
    options = parser.parse_args()
    missing = import_results(options.results) if options.results else []
    old = PAGE.read_text("utf-8")
    new, count = BLOCK.subn(lambda _: table(json.loads(RESULTS.read_text())), old)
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
