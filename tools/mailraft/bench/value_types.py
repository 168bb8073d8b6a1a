"""Measures the time per operation and the longest step of one large value of each type, and compares memory with Redis.

No mailraft server runs: test/unit/kv/bench_collections.c drives the store. Prints Markdown tables, and exits with
status 1 if a target is missed."""
import argparse
import math
import os
import re
import subprocess
import sys
import tempfile
import time

# The commands that add and remove one element; # is a running number.
TYPES = {"list": ("rpush k element:#", "lpop k"),
         "hash": ("hset k field:# value:#", "hdel k field:#"),
         "set": ("sadd k member:#", "srem k member:#"),
         "sorted set": ("zadd k # member:#", "zrem k member:#"),
         "stream": ("xadd k 1700#-0 event completed job #", "xdel k 1700#-0")}
SMALL_HASH = "hset user:# name user# email user#@example.com visits # state active"
STEPS = ["write", "snapshot", "del", "expiry", "install", "restore"]
STEP_MS_MAX = 50
MEMORY_RATIO_MAX = 1.25
FILL = """for i = ARGV[1], ARGV[2] do
    local words = {}
    for j = 3, #ARGV do words[j - 2] = string.gsub(ARGV[j], '#', i) end
    redis.call(unpack(words))
end"""


def run(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def used_memory(path: str) -> int:
    return int(re.findall(r"^used_memory:(\d+)", run("redis-cli", "-e", "-s", path, "INFO", "memory"), re.M)[0])


def print_row(*cells: str) -> None:
    print("| " + " | ".join(cells) + " |", flush=True)


def print_head(*cells: str) -> None:
    print_row(*cells)
    print("|---" * len(cells) + "|")


def redis_bytes(count: int, command: str) -> int:
    with tempfile.TemporaryDirectory() as directory:
        path = os.path.join(directory, "redis")
        with subprocess.Popen(["redis-server", "--port", "0", "--unixsocket", path, "--save", "", "--dir", directory],
                              stdout=subprocess.DEVNULL) as server:
            try:
                deadline = time.monotonic() + 30
                while not os.path.exists(path):
                    if server.poll() is not None or time.monotonic() > deadline:
                        sys.exit("redis-server does not start")
                    time.sleep(0.01)
                before = used_memory(path)
                for first in range(1, count + 1, 100000):
                    run("redis-cli", "-e", "-s", path, "EVAL", FILL, "0", str(first), str(min(first + 99999, count)),
                        *command.split())
                return used_memory(path) - before
            finally:
                server.terminate()


def compare_memory(program: str, count: int, types: list[str]) -> list[str]:
    missed = []
    print_head(f"{count:,} elements, bytes each", "mailraft", "Redis", "ratio")
    for name, command in [("hashes of 4 fields", SMALL_HASH)] + [(name, TYPES[name][0]) for name in types]:
        ours, theirs = int(run(program, "memory", str(count), command)), redis_bytes(count, command)
        print_row(name, f"{ours / count:.1f}", f"{theirs / count:.1f}", f"{ours / theirs:.2f}")
        if ours > MEMORY_RATIO_MAX * theirs:
            missed.append(f"{name}: memory above {MEMORY_RATIO_MAX} times Redis'")
    return missed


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
    parser.add_argument("--elements", type=int, default=10 ** 7, help="size of the timed value; 0: skip")
    parser.add_argument("--memory", type=int, default=10 ** 6, help="elements for the memory comparison; 0: skip")
    parser.add_argument("--types", nargs="+", choices=list(TYPES), default=list(TYPES), help="types to measure")
    options = parser.parse_args()
    missed = []
    for measure, count in (measure_times, options.elements), (compare_memory, options.memory):
        if count > 0:
            missed += measure(options.program, count, options.types)
            print()
    if missed:
        sys.exit("missed: " + "; ".join(missed))


if __name__ == "__main__":
    main()
