#!/usr/bin/python3
"""table.py BENCH_KV [KEYS...] - the key-value table by itself: what a SET and a GET take and what memory
a key does, at 10,000 to 10,000,000 keys of 256 bytes; and Redis' memory for as many of the same.

No server of mailraft runs: test/unit/kv/bench_kv.c times the machine. Prints a Markdown table."""
import os
import re
import subprocess
import sys
import tempfile
import time

KEYS = [10 ** 4, 10 ** 5, 10 ** 6, 10 ** 7]
SAID = re.compile(r"new +(\d+) ns, SET +(\d+) ns \(in batches +(\d+)\), GET +(\d+) ns \( *(\d+)\), +(\d+) "
                  r"bytes a key, longest insert (\d+) us")
FILL = """for i = ARGV[1], ARGV[2] do
    redis.call('SET', string.format('key:%012d', i), string.rep('v', 256))
end"""


def fail(sentence):
    sys.exit("table.py: " + sentence)


def ask(path, *words):
    done = subprocess.run(["redis-cli", "-e", "-s", path, *words], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True)
    if done.returncode != 0:
        fail("redis-cli %s: %s" % (words[0], done.stdout.strip()))
    return done.stdout


def used_memory(path):
    return int(re.search(r"^used_memory:(\d+)", ask(path, "INFO", "memory"), re.M).group(1))


def redis_bytes(keys):
    """What a key takes of a Redis server that holds so many and nothing else."""
    with tempfile.TemporaryDirectory() as directory:
        path = os.path.join(directory, "redis")
        with subprocess.Popen(["redis-server", "--port", "0", "--unixsocket", path, "--save", "", "--dir",
                               directory], stdout=subprocess.DEVNULL) as server:
            try:
                deadline = time.monotonic() + 10
                while not os.path.exists(path):
                    if server.poll() is not None or time.monotonic() > deadline:
                        fail("redis-server does not start")
                    time.sleep(0.01)
                before = used_memory(path)
                for first in range(0, keys, 100000):
                    ask(path, "EVAL", FILL, "0", str(first), str(min(first + 100000, keys) - 1))
                if int(ask(path, "DBSIZE")) != keys:
                    fail("redis-server is missing keys")
                return (used_memory(path) - before) / keys
            finally:
                server.terminate()


def main():
    if len(sys.argv) < 2:
        fail("usage: table.py BENCH_KV [KEYS...]")
    print("| keys | new key ns | SET ns, in batches | GET ns, in batches | longest insert µs | bytes a key |"
          " Redis' |\n" + "|---" * 7 + "|")
    for keys in map(int, sys.argv[2:] or KEYS):
        done = subprocess.run([sys.argv[1], "speed", str(keys)], stdout=subprocess.PIPE, text=True)
        said = SAID.search(done.stdout)
        if done.returncode != 0 or said is None:
            fail("%s said %r" % (sys.argv[1], done.stdout))
        new, write, write_batch, read, read_batch, size, longest = said.groups()
        print("| %s | %s | %s, %s | %s, %s | %s | %s | %.0f |" % (
            format(keys, ","), new, write, write_batch, read, read_batch, longest, size,
            redis_bytes(keys)), flush=True)


if __name__ == "__main__":
    main()
