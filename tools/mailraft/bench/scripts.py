"""Lua scripts and a job queue made of them, relative to one durable server of the current Redis."""
import hashlib
import os
import re
from typing import Any, NamedTuple

from mailraft.bench import clusters, everyday, replicated, turns
from mailraft.bench.turns import Load
from mailraft.harness import resp

OURS, OTHER = "mailraft", "the other build"

RATE_LIMIT_SOURCE = """local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return count"""
MATH_SOURCE = """local sum = 0
for i = 1, 1000 do sum = sum + math.pow(i, 1.5) + math.exp(1 / i) + math.log(i) end
return 1"""


def library(functions: int) -> str:
    """Job queues include one in every script, and each call uses little of it."""
    return "".join(
        f"local function step{i}(job, extra) if job.id then return job.id + extra + {i} end return extra end\n"
        for i in range(functions))


JOB_SOURCE = library(60) + """local job = cjson.decode(ARGV[1])
for i = 1, 10 do redis.call('HSET', KEYS[1], 'field' .. i, step1(job, i)) end
return job.id"""
JOB_SOURCES = [f"-- {number}\n{JOB_SOURCE}" for number in range(24)]
LARGE_SOURCE = f"do\n{library(180)}end\n" * 2 + JOB_SOURCE
JOB_WORDS = 'job:__rand_int__ {"id":7,"name":"mail"}'


def script(source: str, words: str, reply: str) -> tuple[str, ...]:
    return everyday.command(f"EVALSHA {hashlib.sha1(source.encode()).hexdigest()} 1 {words}", reply)


class Target(NamedTuple):
    """As multiples of Redis' values."""
    rate_min: float
    leader_cpu_max: float


RATE_LIMIT = everyday.custom("Rate-limit script, 64 x 16", 64, 16,
                             script(RATE_LIMIT_SOURCE, "rate:__rand_int__ 600000", ":"))
JOB = everyday.custom("Job script of 6 KB, 32 x 4", 32, 4, script(JOB_SOURCE, JOB_WORDS, ":7\r\n"))
JOBS = everyday.custom("Batches of 24 different job scripts, 4 x 1", 4, 1,
                       tuple(word for source in JOB_SOURCES for word in script(source, JOB_WORDS, ":7\r\n")))
LARGE_JOB = everyday.custom("Job script of 40 KB, 32 x 4", 32, 4, script(LARGE_SOURCE, JOB_WORDS, ":7\r\n"))
MATH = everyday.custom("Script of 3,000 pow, exp and log, 8 x 4", 8, 4, script(MATH_SOURCE, "unused", ":1\r\n"))
BULLMQ = Load("BullMQ, 32 producers that do not wait", 32,
              program=("node", os.path.join(everyday.HERE, "bullmq_backlog.js")))
TARGETS = {RATE_LIMIT: Target(0.5, 1.4), JOB: Target(0.55, 1.3), JOBS: Target(0.45, 1.5), LARGE_JOB: Target(0.45, 1.5),
           MATH: Target(0.13, 5), BULLMQ: Target(0.5, 1.4)}
JOBS_PER_SYNC_MIN = 30


def syncs(port: int) -> int:
    """0 for Redis, which does not report them."""
    return sum(map(int, re.findall(r"^raft_syncs:(\d+)", replicated.info(port, "everything"), re.M)))


class Turns(everyday.Turns):
    def time(self, contender: Any, load: Load, seconds: float | None = None) -> Any:
        port = contender.find()[0]
        before = syncs(port)
        row = super().time(contender, load, seconds)
        return {**row, "per_sync": row["sent"] / max(syncs(port) - before, 1)}


def prepare(run: turns.Turns, server: Any) -> None:
    """Creates most keys, so that the first round is like the others."""
    with resp.Connection(f"127.0.0.1:{server.find()[0]}", 30) as connection:
        for source in (RATE_LIMIT_SOURCE, JOB_SOURCE, *JOB_SOURCES, LARGE_SOURCE, MATH_SOURCE):
            connection.ask("SCRIPT", "LOAD", source)
    for load in (RATE_LIMIT, JOB):
        run.fill([server], load.keys, *load.options)


def measure(bench: Any) -> Any:
    directory, options = bench.new_directory(), bench.options
    run = Turns(options.build, bench.directory, options.seconds)
    servers = [clusters.Redis(directory, options.build, program=clusters.CURRENT_REDIS),
               clusters.Mailraft(directory, options.build, OURS, raftd=options.raftd)]
    if options.versus:
        servers.append(clusters.Mailraft(directory, options.versus, OTHER, raftd=options.raftd))
    with bench.started(*servers):
        for server in servers:
            prepare(run, server)
        return turns.summary(run.time_all(servers, list(TARGETS), options.rounds, bench.note), {})
