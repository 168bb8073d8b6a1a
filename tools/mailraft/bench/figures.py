#!/usr/bin/python3
"""Measures everything on docs/performance.md in one run, and publishes it. `make figures` calls this program.

Each part is a raftbench process, and is saved in BUILD/figures.json when it ends. A part that fails is tried once more,
after the others. Whatever was measured is published. Exit status: 0 all is published; 1 a part is missing, or a system
broke a guarantee."""
import argparse
import hashlib
import json
import os
import shlex
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

sys.path[0] = str(Path(__file__).resolve().parents[2])
sys.dont_write_bytecode = True
from mailraft.bench import blocks, clusters, host, publish  # noqa: E402
from mailraft.harness import BUILD, TOP, inputs, launcher  # noqa: E402


class Part(NamedTuple):
    options: str
    seconds: int  # on an idle machine with two cores


# With short loads, the rounds are a multiple of the number of systems, so that each takes each position equally often.
PLAN = {
    "faults": Part("--fault-seconds 10", 275),
    "power": Part("", 240),
    "headline": Part("--rounds 12 --seconds 0.5", 275),
    "per-machine": Part("--rounds 6 --seconds 0.5", 52),
    "round-trips": Part("--rounds 15 --seconds 0.3", 65),
    "designs": Part("--rounds 6 --seconds 0.5", 60),
    "multiplexed": Part("--rounds 6 --seconds 0.4", 40),
    "kills": Part("--design per-state --kills 50", 25),
    "disks": Part("--design per-state --rounds 4 --seconds 0.4", 70),
    "disk-targets": Part("--rounds 3 --seconds 0.5", 40),
    "tails": Part("--design per-state --rounds 3 --seconds 0.6", 35),
    "locks": Part("--rounds 6 --seconds 0.4", 10),
    "groups": Part("--rounds 6 --seconds 0.4", 10),
    "recovery": Part("--rounds 3 --data 128", 30),
    "memory": Part("--rounds 2 --keys 10000000", 30),
    "everyday": Part("--rounds 3 --seconds 0.4", 115),
    "scripts": Part("--rounds 10 --seconds 0.8", 150),
    "library": Part("--rounds 4 --seconds 1", 80),
    "gateway": Part("--rounds 6 --seconds 0.7", 90),
    "replicated": Part("--rounds 10 --seconds 1.5", 275),
    "zones": Part("--rounds 3 --seconds 1", 45),
    "sustained": Part("--sustain 120", 340),
}
SMOKE = "--rounds 1 --seconds 0.1 --kills 2 --data 8 --keys 20000 --fault-seconds 3 --sustain 3"
TIMEOUT_FACTOR, TIMEOUT_SECONDS_MIN = 3, 180


def note(message: str) -> None:
    print("figures: " + message, file=sys.stderr, flush=True)


def save(results: blocks.Results, path: Path) -> None:
    """Atomically, so that an interrupted run keeps its finished parts."""
    temporary = path.with_suffix(".tmp")
    temporary.write_text(publish.encode(results))
    temporary.replace(path)


def describe(build: str, directory: str, is_smoke: bool) -> dict[str, Any]:
    """What all parts of one run must have in common."""
    return {"machine": host.machine(directory), "versions": host.versions(build), "smoke": is_smoke,
            "raftd_sha256": hashlib.sha256(Path(build, "raftd").read_bytes()).hexdigest()}


def run_part(name: str, words: list[str]) -> Any:
    """The part's results, or None. raftbench may save results and still fail: it has then found a violation."""
    with tempfile.TemporaryDirectory() as directory:
        path = os.path.join(directory, "part.json")
        with subprocess.Popen([sys.executable, os.path.join(TOP, "tools", "raftbench"), "--only", name, "--json", path,
                               *words], preexec_fn=launcher.die_with_parent) as process:
            try:
                process.wait(max(TIMEOUT_FACTOR * PLAN[name].seconds, TIMEOUT_SECONDS_MIN))
            except subprocess.TimeoutExpired:
                note(f"{name} takes too long; stopping it")
                process.terminate()
        if not os.path.exists(path):
            return None
        return json.loads(Path(path).read_text(), parse_float=lambda text: float(f"{float(text):.6g}")).get(name)


def measure(results: blocks.Results, path: Path, common: list[str]) -> None:
    """Adds the parts that `results` lacks."""
    run = results["run"]
    for name, part in [*PLAN.items()] * 2:
        if name in results or name not in run.get("parts", PLAN):
            continue
        words = shlex.split(part.options) + (shlex.split(SMOKE) if run["smoke"] else [])
        note(shlex.join(["raftbench", "--only", name, *words]))
        os.sync()  # the previous part's write-back must not slow this one
        began = time.monotonic()
        found = run_part(name, common + words)
        seconds = round(time.monotonic() - began)
        note(f"{name} {'failed after' if found is None else 'took'} {seconds} s")
        if found is None:
            run["failed"].append(name)
        else:
            results[name], run["seconds"][name] = found, seconds
        save(results, path)


def begin(path: Path, description: dict[str, Any], resume: bool) -> blocks.Results:
    if resume:
        results = inputs.read_object(str(path))
        changed = [key for key, value in description.items() if results.get("run", {}).get(key) != value]
        if changed:
            raise inputs.BadInput(f"{path}: cannot resume, because this has changed: {', '.join(changed)}")
        return results
    if path.exists():
        path.replace(path.with_suffix(".previous.json"))
    return {"run": {**description, "date": time.strftime("%Y-%m-%d"), "commit": host.commit(), "seconds": {},
                    "failed": []}}


def keep_others(results: blocks.Results, published: blocks.Results, parts: Sequence[str]) -> None:
    """Limits a new run to `parts`. It takes over the other published parts, with the descriptions of their runs."""
    results["run"].update(parts=list(parts), earlier=[])
    for run in blocks.all_runs(published):
        if kept := {name: seconds for name, seconds in run["seconds"].items() if name not in parts}:
            results.update({name: published[name] for name in kept})
            results["run"]["earlier"].append({**run, "earlier": [], "seconds": kept,
                                              "failed": [name for name in run["failed"] if name in kept]})


def missing_programs(build: str, description: dict[str, Any], parts: Sequence[str]) -> list[str]:
    unknown = [name for name, version in description["versions"].items() if version == "unknown"]
    return [*clusters.missing(build, parts), *unknown]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default=BUILD, help="directory of raftd (default: build/release)")
    parser.add_argument("--only", nargs="+", choices=list(PLAN), metavar="PART",
                        help=f"measure these parts, and keep the other published ones: {', '.join(PLAN)}")
    parser.add_argument("--resume", action="store_true", help="measure only the parts that the last run lacks")
    parser.add_argument("--smoke", action="store_true",
                        help="test this program with tiny loads; writes only to BUILD/figures-smoke")
    options = parser.parse_args()
    directory = os.path.dirname(os.path.abspath(options.build))
    out = Path(options.build, "figures-smoke") if options.smoke else Path(TOP)
    path = Path(options.build, "figures-smoke.json" if options.smoke else "figures.json")
    try:
        description = describe(options.build, directory, options.smoke)
        if missing := missing_programs(options.build, description, options.only or list(PLAN)):
            sys.exit(f"figures: missing {', '.join(missing)}; run tools/setup bench")
        results = begin(path, description, options.resume)
        if options.only and not options.resume:
            keep_others(results, publish.read_results(Path(TOP, publish.RESULTS)), options.only)
        measure(results, path, ["--build", options.build, "--directory", directory])
        note(f"the results are in {path}; tools/mailraft/bench/publish.py publishes them again")
        publish.publish(results, out)
    except (OSError, inputs.BadInput) as error:
        sys.exit(f"figures: {error}")
    problems = [f"{name} was not measured; add --resume to FIGURES to repeat it"
                for name in results["run"].get("parts", PLAN) if name not in results] + blocks.violations(results)
    for problem in problems:
        note(problem)
    note(f"published in {out}, after {sum(results['run']['seconds'].values())} s of measurements")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
