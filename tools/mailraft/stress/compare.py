"""Run one fault schedule against several systems, and write one page with the acknowledged writes that each lost,
its stale reads and its time without service.

Redis with Sentinel and etcd with serializable reads are controls: they are not linearizable, so the test must
catch them. All other targets must pass.

Exit status: 0 every result is as expected; 1 a target that must pass failed; 2 a run was inconclusive, or a
control was not caught. Other statuses are those of raftstress run."""
import html
import os
import subprocess
import sys
from pathlib import Path
from typing import Any, NamedTuple

from mailraft.harness import launcher
from mailraft.stress import checks, picture, summary
from mailraft.stress.target import Target

Table = tuple[list[str], list[list[str]]]
NOTES = ("Lost writes are counted among keys that are written once; a key is lost if no server returns it after "
         "healing. A read is stale if its value had been overwritten "
         "by an acknowledged write before the read began. Time without service adds up each fault's longest time "
         "without an acknowledged write, even if that write was lost later; it depends mostly on each system's "
         "timeouts, which --election-timeout makes equal.")


class Result(NamedTuple):
    target: Target
    facts: dict[str, Any]  # run.json
    folder: str

    def is_caught(self) -> bool:
        return any(state == checks.BROKEN and promise in (checks.LINEARIZABLE, checks.ISOLATED, *checks.DELIVERY)
                   for promise, state, _ in self.facts["verdicts"])

    def status(self) -> int:
        if self.target.is_control:
            return 0 if self.is_caught() else 2
        return {checks.KEPT: 0, checks.BROKEN: 1}.get(self.facts["state"], 2)

    def outcome(self) -> str:
        if self.target.is_control:
            return "fails, as it must" if self.is_caught() else "control NOT caught: inconclusive"
        return "passes" if self.status() == 0 else str(summary.verdict(self.facts))

    def schedule(self) -> list[str]:
        return [fault["schedule"] for fault in self.facts["faults"]]

    def title(self) -> str:
        version = self.facts["system"]["version"]
        return self.target.title + (f" ({version})" if version else "")

    def row(self) -> list[str]:
        system = self.facts["system"]
        counts = [f"{system[part]:,} of {system[whole]:,}" if part in system else "not measured"
                  for part, whole in (("lost", "inserts"), ("stale", "reads"))]
        if system.get("partial"):
            counts[0] += f"; {system['partial']:,} are missing on some servers"
        downtime = sum(fault["silence_s"] for fault in self.facts["faults"])
        return [self.title(), *counts, f"{downtime:.1f} s" if self.facts["faults"] else "not measured",
                system["timeouts"], self.outcome()]


class Comparison:
    def __init__(self, results: list[Result], command: str, load: float) -> None:
        self.results, self.command, self.load = results, command, load
        self.schedule = max((result.schedule() for result in results), key=len)

    def is_complete(self) -> bool:
        return all(result.schedule() == self.schedule for result in self.results)

    def status(self) -> int:
        statuses = {result.status() for result in self.results}
        return 1 if 1 in statuses else 0 if statuses == {0} and self.is_complete() else 2

    def title(self) -> str:
        outcomes = ("all results are as expected", "a system failed", "inconclusive")
        return "raftstress compare: " + outcomes[self.status()]

    def method(self) -> str:
        return (f"{self.results[0].facts['servers']} servers per system, {len(self.schedule)} faults. The host has "
                f"{os.cpu_count()} CPUs; its load average was up to {self.load:.1f}."
                + ("" if self.is_complete() else " Not every system completed the schedule."))

    def tables(self) -> list[Table]:
        pauses = [[f"{fault['silence_s']:.2f} s" for fault in result.facts["faults"]] for result in self.results]
        rows = [[f"{place + 1}. {fault}", *(column[place] if place < len(column) else "not run" for column in pauses)]
                for place, fault in enumerate(self.schedule)]
        baseline = ["no fault", *(f"{result.facts['baseline_silence_s']:.2f} s" for result in self.results)]
        return [(["system", "acknowledged writes lost", "stale reads", "time without service", "timeouts", "verdict"],
                 [result.row() for result in self.results]),
                (["longest time without a write", *(result.target.title for result in self.results)],
                 [baseline, *rows])]

    def markdown(self) -> str:
        parts = [f"# {self.title()}", self.method(),
                 *("\n".join(summary.markdown_table(*table)) for table in self.tables()), NOTES]
        for result in self.results:
            parts += [f"Settings of {summary.text(result.title())}:",
                      "\n".join("    " + line for line in result.facts["system"]["settings"].splitlines())]
        return "\n\n".join([*parts, f"Repeat it: `{self.command}`"])

    def page(self) -> str:
        parts = [f"<h1>{self.title()}</h1><p>{self.method()}</p>",
                 *(summary.html_table(*table) for table in self.tables()), f"<p>{NOTES}</p>"]
        for result in self.results:
            parts += [f'<h2>{html.escape(result.title())}</h2><p>{html.escape(result.outcome().capitalize())}. '
                      f'<a href="{html.escape(result.folder)}/report.html">Full report</a></p>',
                      result.facts["timeline"], f"<pre>{html.escape(result.facts['system']['settings'])}</pre>"]
        parts.append(f"<h2>Repeat it</h2><pre>{html.escape(self.command)}</pre>")
        return str(picture.PAGE % (self.title(), "\n".join(parts)))


def run(targets: list[tuple[str, Target]], run_words: list[str], out: str, command: str) -> int:
    """`targets` are (argument of --target, target); `run_words` start one run. Returns the exit status."""
    results, load = [], os.getloadavg()[0]
    for place, (argument, target) in enumerate(targets, 1):
        print(f"---- {target.title} ({place} of {len(targets)})", file=sys.stderr, flush=True)
        folder = f"{place}-{target.name}"
        Path(out, folder, summary.FILE).unlink(missing_ok=True)
        status = subprocess.run([*run_words, "--target", argument, "--out", os.path.join(out, folder)],
                                stdout=subprocess.DEVNULL, preexec_fn=launcher.die_with_parent).returncode
        if status not in (0, 1, 2):
            return status if status > 0 else 2
        results.append(Result(target, summary.load(os.path.join(out, folder)), folder))
        load = max(load, os.getloadavg()[0])
    comparison = Comparison(results, command, load)
    Path(out, "compare.md").write_text(comparison.markdown() + "\n", "utf-8")
    Path(out, "compare.html").write_text(comparison.page(), "utf-8")
    print(f"{comparison.markdown()}\n\nThe page is {os.path.join(out, 'compare.html')}")
    return comparison.status()
