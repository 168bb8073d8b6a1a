#!/usr/bin/python3
"""Writes the table of what each library sees in a restart and in a crash into docs/failures.md, and its summary into
README.md."""
import argparse
import json
import re
import sys
from pathlib import Path
from typing import Any

RESULTS = Path("docs/figures/restarts.json")
BLOCK = re.compile(r"(?<=<!-- restart table -->\n).*?(?=<!-- end -->)", re.S)
# By the name of the test in test/process/redis/test_restarts.py.
COLUMNS = {"test_restart_haproxy_near": "Restart, HAProxy",
           "test_restart_haproxy_far": "Restart, HAProxy, 20 ms",
           "test_restart_haproxy_plain": "Restart, HAProxy, no TLS",
           "test_restart_sentinel_near": "Restart, Sentinel",
           "test_restart_sentinel_far": "Restart, Sentinel, 20 ms",
           "test_restart_name": "Restart, one name",
           "test_crash_haproxy": "Crash, HAProxy",
           "test_crash_learner": "Crash, local learner"}
HARM = {"errors": "{} error{}", "unanswered": "**{} call{} hung**", "duplicates": "**{} duplicate{}**",
        "lost": "**{} lost**", "lost_updates": "**{} lost update{}**", "exits": "**{} exit{}**", "missed": "{} missed"}
SUMMARY = {"errors": "reported errors", "unanswered": "hung", "stopped": "stopped working",
           "duplicates": "executed a write or job twice", "lost": "lost a write or job", "exits": "had a worker exit"}


def cell(account: dict[str, Any]) -> str:
    if account["stopped"]:
        return "**Stopped working**"
    found = [text.format(f"{account[kind]:,}", "s" * (account[kind] != 1))
             for kind, text in HARM.items() if account.get(kind)]
    return (", ".join(found) or "Nothing") + (f" ({max(account['gap'], 0.1):.1f} s)" if account.get("missed") else "")


def span(numbers: list[int]) -> str:
    return f"{min(numbers):,}" + f" to {max(numbers):,}" * (min(numbers) != max(numbers))


def table(results: dict[str, Any]) -> str:
    runs = [results[name] for name in COLUMNS]
    rows = [["Library", *COLUMNS.values()], ["*Restarts or crashes*", *(f"*{run['faults']}*" for run in runs)]]
    rows += [[label, *(cell(run["libraries"][label]) if label in run["libraries"] else "Not run" for run in runs)]
             for label in runs[0]["libraries"]]
    lines = [f"| {' | '.join(row)} |" for row in rows]
    lines.insert(1, "|---" * len(rows[0]) + "|")
    operations = span([account["operations"] for run in runs for account in run["libraries"].values()])
    cores, load = (span([run[key] for run in runs]) for key in ("cores", "load"))
    return "\n".join(["", *lines, "", f"Each column is one run, with {operations} operations per row, "
                      f"on {cores} cores with a load average of {load}.", "", ""])


def enumeration(labels: list[str]) -> str:
    names = [re.sub(r" [\d.]+$", "", label) for label in labels]
    return " and ".join(filter(None, [", ".join(names[:-1]), names[-1]]))


def summary(results: dict[str, Any]) -> str:
    runs = {name: results[name] for name in COLUMNS if "restart" in name}
    rows = [(name, label, account) for name, run in runs.items() for label, account in run["libraries"].items()]
    writers = [(name, label, account) for name, label, account in rows if not label.startswith(("WATCH", "Pub/sub"))]
    harmed = {label for _, label, account in writers if any(map(account.get, SUMMARY))}
    unharmed = list(dict.fromkeys(label for _, label, _ in writers if label not in harmed))
    sentences = [f"{enumeration(unharmed)} saw no error, duplicate or loss."] if unharmed else []
    for kind, text in SUMMARY.items():
        if found := [(name, label) for name, label, account in writers if account.get(kind)]:
            where = " in Sentinel mode" * all("sentinel" in name for name, _ in found)
            sentences.append(f"{enumeration(list(dict.fromkeys(label for _, label in found)))} {text}{where}.")
    lost_updates = sum(account.get("lost_updates", 0) for _, _, account in rows)
    sentences.append(f"WATCH lost {lost_updates or 'no'} update{'s' * (lost_updates > 1)}; ioredis and node-redis "
                     "can [drop it](docs/failures.md#why-libraries-differ) when they reconnect.")
    raises = any(account.get(kind) for _, label, account in rows if label.startswith("Pub/sub") for kind in SUMMARY)
    sentences.append(f"Subscribers miss messages while they reconnect{', and some raise an error' * raises}.")
    return (f"**Upgrades.** In [{sum(run['faults'] for run in runs.values())} graceful restarts]"
            "(docs/failures.md#what-each-library-sees) under load, with round trips of up to 20 ms, "
            + " ".join(sentences)
            + " If its own server *crashes*, a library can write twice, and a worker can lose a job.\n")


def import_results(directory: Path) -> list[str]:
    """Returns the tests that have no result there. Their columns keep the stored results."""
    paths = {name: directory / f"{name}.json" for name in COLUMNS}
    stored = json.loads(RESULTS.read_text())
    results = {name: json.loads(path.read_text()) if path.exists() else stored[name] for name, path in paths.items()}
    RESULTS.write_text(json.dumps(results, indent=1) + "\n")
    return [name for name, path in paths.items() if not path.exists()]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__ + " Run it from the top of the source tree.")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--check", action="store_true", help="write nothing, and fail if the table is stale")
    choice.add_argument("--results", type=Path, metavar="DIR", help="first import the results of test_restarts.py")
    options = parser.parse_args()
    missing = import_results(options.results) if options.results else []
    results = json.loads(RESULTS.read_text())
    for page, text in (Path("docs/failures.md"), table(results)), (Path("README.md"), summary(results)):
        old = page.read_text("utf-8")
        new, count = BLOCK.subn(lambda _: text, old)
        if count != 1:
            sys.exit(f"expected one <!-- restart table --> in {page}, followed by <!-- end -->")
        if not options.check:
            page.write_text(new, "utf-8")
        elif new != old:
            sys.exit(f"the restart results in {page} differ from {RESULTS}: run make docs")
    if missing:
        sys.exit(f"{options.results} has no result of {', '.join(missing)}, so those columns keep their old results: "
                 "see the output of those tests")
    return 0


if __name__ == "__main__":
    sys.exit(main())
