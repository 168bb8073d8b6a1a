"""Acknowledged writes lost by mailraft, etcd and Redis with Sentinel, under one fault schedule and under power loss."""
import os
import subprocess
import sys
from typing import Any

from mailraft.bench import turns
from mailraft.harness import TOP, inputs, launcher
from mailraft.harness.patience import Stuck
from mailraft.stress import checks, systems

SYSTEMS = ("mailraft", "etcd", "redis-sentinel")
# Each target with its settings. The last one must lose writes, or the others' results would mean nothing.
WITHOUT_POWER = (*((name, "") for name in SYSTEMS), ("redis-sentinel", "appendfsync everysec"))
POWER_CUTS = 5
HAS_VERDICT = (0, 1, 2)  # exit statuses of raftstress


def read_result(directory: str) -> dict[str, Any]:
    """A system that lost writes has a result. One whose keys were not read back at the end has none."""
    try:
        facts = inputs.read_object(os.path.join(directory, "run.json"), limit_mib=64)
    except (OSError, inputs.BadInput) as error:
        raise Stuck(f"raftstress left no result: {error}") from None
    if not facts["system"].get("inserts"):
        reasons = "; ".join(words for _, state, words in facts["verdicts"] if state != checks.KEPT)
        raise Stuck(f"the lost writes of {facts['system']['title']} were not counted: {reasons}")
    return {**facts["system"], "state": facts["state"], "unknown": facts["operations"].get("unknown", 0),
            "verdicts": {guarantee: state for guarantee, state, _ in facts["verdicts"]},
            "faults": [[fault["schedule"], fault["silence_s"]] for fault in facts["faults"]]}


def read_results(out: str) -> list[dict[str, Any]]:
    results: list[dict[str, Any]] = [
        {**read_result(os.path.join(out, f"{place}-{name}")), "is_control": systems.ALL[name].is_control}
        for place, name in enumerate(SYSTEMS, 1)]
    schedules = [[fault for fault, _ in result["faults"]] for result in results]
    if not schedules[0] or any(schedule != schedules[0] for schedule in schedules):
        raise Stuck("not every system completed the fault schedule")
    return results


def raftstress(bench: Any, command: str, out: str, *words: str) -> int:
    status = subprocess.run([sys.executable, os.path.join(TOP, "tools", "raftstress"), command, "--out", out,
                             "--build", bench.options.build, *words],
                            stdout=subprocess.DEVNULL, preexec_fn=launcher.die_with_parent).returncode
    if status not in HAS_VERDICT:
        raise Stuck(f"raftstress {command} exited with status {status}")
    return status


def reports(bench: Any) -> str:
    """The reports stay in raftbench-faults, in --directory: they are the evidence for a lost write."""
    out = os.path.join(bench.options.directory, "raftbench-faults")
    bench.note("faults: the reports are in " + out)
    return out


def measure(bench: Any) -> dict[str, Any]:
    out = reports(bench)
    status = raftstress(bench, "compare", out, "--interval", str(bench.options.fault_seconds),
                        *(word for name in SYSTEMS for word in ("--target", name)))
    results = read_results(out)
    bench.failed |= status == 1
    return {"fault_seconds": bench.options.fault_seconds, "systems": results}


def read_power_result(directory: str, setting: str) -> dict[str, Any]:
    result: dict[str, Any] = {**read_result(directory), "setting": setting, "is_control": bool(setting)}
    if len(result["faults"]) != POWER_CUTS or result["verdicts"].get(checks.EFFECTIVE) != checks.KEPT:
        raise Stuck(f"not every power cut of {result['title']} had an effect")
    if setting and not result["lost"]:
        raise Stuck(f"{result['title']} lost no write with {setting}, so the power cuts prove nothing")
    return result


def measure_power(bench: Any) -> dict[str, Any]:
    """A run of its own, because Redis loses writes in the schedule's failovers however it syncs."""
    out, results = reports(bench), []
    for place, (name, setting) in enumerate(WITHOUT_POWER, 1):
        directory = os.path.join(out, f"power-{place}-{name}")
        status = raftstress(bench, "run", directory, "--target", name, "--nemesis", "power:all", "--interval", "4s",
                            "--rounds", str(POWER_CUTS), *(["--set", setting] if setting else []))
        results.append(read_power_result(directory, setting))
        bench.failed |= status == 1 and not setting
    return {"systems": results}


def show(found: dict[str, Any]) -> None:
    turns.table(["system", "acknowledged writes lost", "stale reads", "time without service"],
                [[f"{one['title']} {one['version']}", f"{one['lost']:,} of {one['inserts']:,}",
                  f"{one['stale']:,} of {one['reads']:,}", f"{sum(seconds for _, seconds in one['faults']):.1f} s"]
                 for one in found["systems"]])
