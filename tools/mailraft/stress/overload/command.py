"""Put a healthy cluster under heavy load, with default settings and a memory limit. It may slow down,
but no server may exit, no client may get an error, and no data may be lost or duplicated."""
import argparse
import os
import random
import shlex
import shutil
import sys
from dataclasses import replace
from pathlib import Path

from mailraft.harness import resp
from mailraft.harness.patience import Stuck
from mailraft.stress.overload import plan as plans
from mailraft.stress.overload.run import run
from mailraft.stress.overload.systems import Mailraft, Redis, System
from mailraft.stress.run import Guard

EXIT_BROKEN, EXIT_UNCLEAR = 1, 2
PATIENCE_SECONDS = 120
EPILOG = """Exit status: 0 all checks passed; 1 a check failed; 2 the servers did not start; 64 usage error;
66 missing program; 70 internal error; 73 all checks passed, but the report could not be saved."""


def main(options: argparse.Namespace) -> int:
    if options.seed is None:
        options.seed = random.randrange(1 << 31)
    plan = plans.PROFILES[options.profile] if options.profile else plans.draw(options.seed)
    plan = replace(plan, design=options.design or plan.design)
    lines = [f"profile {options.profile}" if options.profile else f"seed {options.seed}",
             *(["control: one redis-server"] if options.control else plan.cluster_lines()), *map(str, plan.loads)]
    heading = "\n  ".join(lines)
    print(heading, flush=True)
    if options.dry_run:
        return 0
    build = os.path.realpath(options.build)
    programs = [build + "/raftd"] + ([build + "/proxy"] if plan.slow_link else [])
    for program in ["redis-server"] if options.control else programs:
        if not shutil.which(program):
            advice = "install it for --control" if options.control else "run make, or choose another --build"
            print(f"raftstress: {program} not found; {advice}", file=sys.stderr)
            return os.EX_NOINPUT
    with Guard() as directory:
        status, lines = judge(Redis(plan, directory, options.progress) if options.control else
                              Mailraft(plan, directory, options.progress, build, options.set))
        report = "\n".join(lines + (["replay: " + replay_line(options)] if status else []))
        print(report, flush=True)
        if status or options.out:
            out = options.out or f"raftstress-overload-{options.profile or options.seed}"
            if not save(Path(directory), Path(out), f"{heading}\n{report}\n"):
                return status or os.EX_CANTCREAT
    return status


def judge(system: System) -> tuple[int, list[str]]:
    """Returns the exit status and the report's lines."""
    try:
        try:
            system.start()
        except (Stuck, OSError, resp.Refusal) as problem:
            return EXIT_UNCLEAR, [f"unclear: the servers did not start: {problem}"]
        result = run(system)
        return EXIT_BROKEN if result.is_broken else 0, result.lines()
    finally:
        system.stop()


def replay_line(options: argparse.Namespace) -> str:
    words = ["--profile", options.profile] if options.profile else ["--seed", str(options.seed)]
    words += ["--design", options.design] if options.design else []
    words += ["--progress", f"{options.progress:g}"] if options.progress != PATIENCE_SECONDS else []
    words += [word for line in options.set for word in ("--set", line)]
    words += ["--control"] if options.control else ["--build", os.path.relpath(options.build)]
    return shlex.join([sys.argv[0], "overload", *words])


def save(directory: Path, out: Path, report: str) -> bool:
    """Omits the data directories, which can take gigabytes."""
    try:
        out.mkdir(parents=True, exist_ok=True)
        (out / "report.txt").write_text(report, "utf-8")
        for path in (*directory.glob("*.log"), *directory.glob("*.conf")):
            shutil.copy(path, out)
    except OSError as problem:
        print(f"raftstress: cannot save the report and logs: {problem}", file=sys.stderr)
        return False
    print(f"report and logs: {out}")
    return True
