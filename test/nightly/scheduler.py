"""Runs the preparations, then as many steps at a time as their loads allow, and records each result."""
import math
import queue
import re
import shutil
import threading
import time
from dataclasses import replace
from pathlib import Path

from . import job
from .report import duration
from .results import DIRTY, Result, Results, current_commit
from .step import Load, Step

ATTEMPTS_FOR_CPU_MAX = 20


def next_step(waiting: list[Step], running: list[Step], cores: int) -> Step | None:
    """Foreground and background steps each start in order, except that a step may pass one that waits for a lock."""
    if any(step.load is Load.ALONE for step in running):
        return None
    unlocked = [step for step in waiting if not step.lock or all(step.lock != other.lock for other in running)]
    width = {Load.BACKGROUND: 0, Load.HALF_CORE: 0.5, Load.ONE_CORE: 1, Load.ALL_CORES: cores}
    if step := next((step for step in unlocked if step.load is not Load.BACKGROUND), None):
        if step.load is Load.ALONE:
            return None if running else step
        if sum(width[each.load] for each in (step, *running)) <= cores:
            return step
    if sum(step.load is Load.BACKGROUND for step in running) < cores:
        return next((step for step in unlocked if step.load is Load.BACKGROUND), None)
    return None


class Scheduler:
    def __init__(self, results: Results, commit: str, cores: int, seconds_max: float) -> None:
        self.results, self.commit, self.cores, self.seconds_max = results, commit, cores, seconds_max
        self.began = time.monotonic()
        self.tree_changed = False

    def report(self, text: str) -> None:
        print(f"{duration(time.monotonic() - self.began)} {text}", flush=True)

    def run(self, steps: list[Step]) -> None:
        waiting = sorted(self.prepare(steps), key=lambda step: step.load is not Load.ALONE)
        running: list[Step] = []
        finished: queue.Queue[tuple[Step, Result | OSError]] = queue.Queue()

        def work(step: Step, out: Path, seed: int | None) -> None:
            try:
                finished.put((step, self.execute(step, out, seed)))
            except OSError as error:
                finished.put((step, error))

        while True:
            while self.may_start() and (step := next_step(waiting, running, self.cores)):
                waiting.remove(step)
                running.append(step)
                self.report(f"started {step.name}")
                out = self.directory_of(step)
                uses_seed = re.search(r"\bSEED\b", step.command)
                seed = self.results.first_seed(self.commit) if uses_seed else None
                threading.Thread(target=work, args=(step, out, seed), daemon=True).start()
            if not running:
                return
            step, result = finished.get()
            if isinstance(result, OSError):
                raise result
            running.remove(step)
            self.record(result)

    def may_start(self) -> bool:
        return not self.tree_changed and time.monotonic() - self.began < self.seconds_max

    def prepare(self, steps: list[Step]) -> list[Step]:
        """Returns the steps whose preparations succeeded. The others are recorded as failed."""
        for preparation in dict.fromkeys(need for step in steps for need in step.needs):
            dependents = [step for step in steps if preparation in step.needs]
            if not dependents:
                continue
            self.report(f"preparing {preparation.name}")
            log = self.results.directory / "preparations" / f"{preparation.name}.log"
            log.parent.mkdir(exist_ok=True)
            if not job.run(preparation.command, log, {}, background=False)[0]:
                for step in dependents:
                    self.record(self.result(step, False, 0, 0, log, None))
                steps = [step for step in steps if step not in dependents]
        return steps

    def directory_of(self, step: Step) -> Path:
        out = self.results.directory / self.commit / step.name
        if self.commit.endswith(DIRTY):
            shutil.rmtree(out, ignore_errors=True)
        out.mkdir(parents=True, exist_ok=True)
        return out

    def execute(self, step: Step, out: Path, seed: int | None) -> Result:
        log = out / f"{len(list(out.glob('*.log'))) + 1}.log"
        began, cpu_seconds = time.monotonic(), 0.0
        for _ in range(ATTEMPTS_FOR_CPU_MAX):
            variables = {"OUT": str(out.resolve())} | ({"SEED": str(seed)} if seed else {})
            if step.cpu_seconds:
                variables["CPU"] = str(math.ceil(step.cpu_seconds - cpu_seconds))
            passed, used = job.run(step.command, log, variables, step.load is Load.BACKGROUND)
            cpu_seconds += used
            if not passed or cpu_seconds >= step.cpu_seconds:
                break
        else:
            passed = False
            with log.open("a") as file:
                print(f"run-nightly: the step got {cpu_seconds:.0f} of {step.cpu_seconds} CPU seconds", file=file)
        return self.result(step, passed, time.monotonic() - began, cpu_seconds, log, seed)

    def result(self, step: Step, passed: bool, wall_seconds: float, cpu_seconds: float, log: Path,
               seed: int | None) -> Result:
        return Result(step.name, self.commit, passed, round(wall_seconds, 1), round(cpu_seconds, 1), str(log), seed)

    def record(self, result: Result) -> None:
        if not self.tree_changed and not self.commit.endswith(DIRTY) and current_commit() != self.commit:
            self.tree_changed = True
            self.report(f"the tree has changed: running steps are recorded as {self.commit}{DIRTY}, and no more start")
        if self.tree_changed:
            # Whatever the step has saved for its next attempt is void too.
            for path in (self.results.directory / self.commit / result.step).glob("*.journal"):
                path.unlink()
            result = replace(result, commit=self.commit + DIRTY)
        self.results.add(result)
        times = f"{duration(result.wall_seconds)}, CPU {duration(result.cpu_seconds)}"
        self.report(f"passed  {result.step} ({times})" if result.passed else
                    f"FAILED  {result.step} ({times}): {result.log}")
