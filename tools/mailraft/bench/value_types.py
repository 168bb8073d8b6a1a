"""Measures the time per operation and the longest step of one large value of each type.

No mailraft server runs: test/unit/kv/bench_collections.c drives the store. Prints a Markdown table, and exits with
status 1 if a target is missed."""
import argparse
import math
import subprocess
import sys

# The commands that add and remove one element; # is a running number.
TYPES = {"list": ("rpush k element:#", "lpop k"),
         "hash": ("hset k field:# value:#", "hdel k field:#"),
         "set": ("sadd k member:#", "srem k member:#"),
         "sorted set": ("zadd k # member:#", "zrem k member:#"),
         "stream": ("xadd k 1700#-0 event completed job #", "xdel k 1700#-0")}
STEPS = ["write", "snapshot", "del", "expiry", "install", "restore"]
STEP_MS_MAX = 50


def run(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def print_row(*cells: str) -> None:
    print("| " + " | ".join(cells) + " |", flush=True)


def print_head(*cells: str) -> None:
    print_row(*cells)
    print("|---" * len(cells) + "|")


def measure_times(program: str, count: int, types: list[str]) -> list[str]:
    missed = []
    for name in types:
        lines = [line.split() for line in run(program, "time", str(count), *TYPES[name]).splitlines()]
        times = {int(size): int(ns) for kind, size, ns in lines if kind == "size"}
        steps = {step: max(float(ms) for _, other, ms in lines if other == step) for step in STEPS}
        if name == types[0]:
            print_head("type", *(f"ns at {size:,}" for size in times), *(f"{step}, ms" for step in STEPS))
        print_row(name, *map(str, times.values()), *(f"{ms:.2f}" for ms in steps.values()))
        missed += [f"{name}: {step} above {STEP_MS_MAX} ms" for step, ms in steps.items() if ms > STEP_MS_MAX]
        if times[count] > times[1] * max(2, math.log2(count)):
            missed.append(f"{name}: time per operation grows faster than log n")
    return missed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="path of bench_collections")
    parser.add_argument("--elements", type=int, default=10 ** 7, help="size of the timed value")
    parser.add_argument("--types", nargs="+", choices=list(TYPES), default=list(TYPES), help="types to measure")
    options = parser.parse_args()
    if options.elements < 1:
        parser.error("--elements must be at least 1")
    if missed := measure_times(options.program, options.elements, options.types):
        sys.exit("missed: " + "; ".join(missed))


if __name__ == "__main__":
    main()
