"""With default settings and 2 GiB of memory, ordinary work on a large backlog is not refused, and costly work fits."""
import ctypes
import datetime
import json
import os
import resource
import sys
import unittest
import uuid

import pytest
import redis

from cluster import PATIENCE, SLOW, TOP, Case, die_with_parent, limited, run, wait_until

pytestmark = pytest.mark.nightly

HERE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
BACKLOG = 100_000
MILLION = 1_000_000
CHUNK = 5000
MEMORY = 2 << 30


def order(number):
    return json.dumps({"id": number, "to": f"customer{number}@example.com", "text": "lorem ipsum " * 77})


def show_a_cgroup_limit():
    """The process reads a limit of MEMORY from files in a mount namespace of its own. Nothing enforces that limit."""
    new_mount_namespace, recursive_private = 0x20000, 0x44000
    libc = ctypes.CDLL(None)
    assert libc.unshare(new_mount_namespace) == 0 and libc.mount(None, b"/", None, recursive_private, None) == 0
    assert libc.mount(b"none", b"/sys/fs/cgroup", b"tmpfs", 0, None) == 0
    os.mkdir("/sys/fs/cgroup/memory")
    for name in ("memory.max", "memory/memory.limit_in_bytes"):
        with open("/sys/fs/cgroup/" + name, "w") as file:
            print(MEMORY, file=file)
    die_with_parent()


@unittest.skipIf(SLOW > 1, "a sanitizer needs more memory than the limit allows")
class SmallServer(Case):
    prepare = staticmethod(limited({resource.RLIMIT_DATA: MEMORY}))

    def setUp(self):
        super().setUp()
        cluster = self.cluster(1, "segment-bytes 64MiB\n")  # the default, which the harness lowers
        cluster.init()
        self.server = cluster[1]
        self.server.start(prepare=self.prepare)
        wait_until("it has a quota", lambda: self.server.info().get("raft_memory_quota_bytes"))
        self.client = self.server.client(patient=False, decode_responses=False)

    def seed(self, count, statements, *arguments):
        for first in range(0, count, CHUNK):
            self.client.eval(f"for i = {first}, {min(first + CHUNK, count) - 1} do {statements} end", 0, *arguments)

    def timed(self, name, function):
        """Prints the server's CPU time."""
        def seconds():
            info = self.client.info("cpu")
            return info["used_cpu_user"] + info["used_cpu_sys"]
        before = seconds()
        try:
            return function()
        finally:
            print(f"{seconds() - before:.2f} s: {name}")

    def measure(self, *command):
        """Returns the reply or the error."""
        try:
            return self.timed(" ".join(map(str, command))[:70], lambda: self.client.execute_command(*command))
        except redis.ResponseError as error:
            return error


class Libraries(SmallServer):
    def test_rq_empties_a_queue(self):
        import rq  # not at the top: every tier imports this file, and tools/setup test does not install it
        queue = rq.Queue(connection=self.client)
        template = queue.enqueue("json.loads", order(0))
        self.seed(BACKLOG, "local id = ARGV[2] .. i redis.call('copy', ARGV[1], 'rq:job:' .. id) "
                  "redis.call('rpush', ARGV[3], id)", template.key, str(uuid.uuid4())[:31], queue.key)
        self.assertEqual(queue.empty(), BACKLOG + 1)
        self.assertLess(self.client.dbsize(), 10)

    def test_rq_cleans_a_registry(self):
        import rq
        registry = rq.Queue(connection=self.client).finished_job_registry
        self.seed(3 * BACKLOG, "redis.call('zadd', ARGV[1], 1 + i % 2 * 2^40, ARGV[2] .. i)", registry.key,
                  str(uuid.uuid4())[:30])
        registry.cleanup()
        self.assertEqual(self.client.zcard(registry.key), 3 * BACKLOG // 2)

    def test_celery_purges_a_queue(self):
        import celery
        app = celery.Celery(broker=f"redis://127.0.0.1:{self.server.port}/0")
        self.addCleanup(app.close)
        app.send_task("mail", [order(0)[:300]])
        self.seed(BACKLOG, "redis.call('lpush', 'celery', ARGV[1])", self.client.rpop("celery"))
        self.assertEqual(app.control.purge(), BACKLOG)

    def test_huey_releases_due_tasks(self):
        directory = os.path.join(TOP, "build", "huey")
        self.assertTrue(os.path.exists(directory), "run tools/setup huey")
        sys.path.append(directory)
        import huey
        storage = huey.RedisHuey("q", host="127.0.0.1", port=self.server.port).storage
        self.seed(BACKLOG, "redis.call('zadd', ARGV[1], i, i .. ARGV[2])", storage.schedule_key, order(0))
        self.assertEqual(len(storage.read_schedule(datetime.datetime.now())), BACKLOG)
        self.assertEqual(storage.schedule_size(), 0)


def node_test(case):
    def test(self):
        code, text = run("node", os.path.join(HERE, "node", "backlog.js"), case, str(self.server.port),
                         env={**os.environ, "NODE_PATH": os.path.join(TOP, "build", "node", "node_modules")},
                         timeout=3 * PATIENCE)
        self.assertEqual(code, 0, text[:2000])
    return test


for name in """bullmq_trim bullmq_clean bullmq_release bullmq_drain bullmq_above_quota bullmq_bulk bullmq_flow
               bull_trim bull_release bull_drain bull_bulk bee_release""".split():
    setattr(Libraries, "test_" + name, node_test(name))


class Collections(SmallServer):
    def test_sets_of_a_million_members(self):
        self.seed(MILLION, "redis.call('sadd', 'a', 'user:' .. i) redis.call('sadd', 'b', 'user:' .. i + 500000)")
        for command, count in (("SUNIONSTORE c a b", 1_500_000), ("SINTERSTORE c a b", 500_000),
                               ("SDIFFSTORE c a b", 500_000), ("SINTERCARD 2 a a", MILLION)):
            self.assertEqual(self.measure(*command.split()), count, command)
        self.assertEqual(len(self.client.smembers("a")), MILLION)

    def test_sorted_sets_of_a_million_members(self):
        self.seed(MILLION, "redis.call('zadd', 'a', i, 'user:' .. i) redis.call('zadd', 'b', i, 'user:' .. i + 500000)")
        for command, count in (("ZUNIONSTORE c 2 a b", 1_500_000), ("ZINTERSTORE c 2 a a", MILLION),
                               ("ZDIFFSTORE c 2 a b", 500_000), ("ZRANGESTORE c a 0 -1", MILLION),
                               ("ZREMRANGEBYSCORE c 0 499999", 500_000)):
            self.assertEqual(self.measure(*command.split()), count, command)
        self.assertEqual(len(self.client.zrange("a", 0, -1, withscores=True)), MILLION)


class FullServer(SmallServer):
    """Each entry uses up a budget while the data fills the quota. Running out of memory would end the server."""

    def fill(self, statements, *arguments):
        with self.assertRaisesRegex(redis.ResponseError, "^OOM"):
            self.seed(20 * MILLION, statements, *arguments)

    def make_room(self, statements):
        """Deletes just enough for the quota to admit another entry."""
        self.seed(2 * CHUNK, statements)
        self.client.set("admitted", 1)

    def report_peak(self):
        peak = self.server.memory_kib("VmHWM") << 10
        print(f"peak resident memory: {peak >> 20} MiB")
        self.assertLess(peak, MEMORY)

    def exhaust_memory(self):
        """A script that holds a full heap, a command's largest reply, its own, and as many writes as it may."""
        limits = self.client.info("clients")
        count = limits["max_answer_bytes"] // (MILLION + 100)
        writes = limits["script_max_memory"] * 98 // 100 // 4250
        script = """local all, value = redis.call('lrange', 'large', 1, ARGV[1]), ('v'):rep(4000)
                    for i = 1, ARGV[3] do local garbage = all[1] .. i end
                    for i = 1, ARGV[2] do redis.call('set', 'new' .. i, value) end
                    return all"""
        garbage = limits["script_max_memory"] // MILLION - count - 20
        self.assertRegex(str(self.measure("EVAL", script, 0, count, 2 * writes, garbage)), "script-max-memory")
        self.assertEqual(len(self.measure("EVAL", script, 0, count, writes, garbage)), count)
        self.report_peak()

    def add_large_list(self):
        for number in range(140):
            self.client.rpush("large", str(number).ljust(MILLION))

    def test_with_tiny_keys(self):
        self.add_large_list()
        self.fill("redis.call('zadd', i, 1, 'a') redis.call('expire', i, 9999)")
        self.make_room("redis.call('del', i)")
        self.exhaust_memory()


@unittest.skipUnless(os.geteuid() == 0, "a mount namespace needs root")
class FullContainer(FullServer):
    """A cgroup counts resident memory, whose peak is checked. An rlimit also counts the gaps of a fragmented heap."""
    prepare = staticmethod(show_a_cgroup_limit)

    def test_with_large_collections(self):
        self.assertEqual(self.server.info()["raft_memory_quota_bytes"], (MEMORY - (256 << 20)) // 2)
        self.add_large_list()
        self.seed(2 * MILLION, "redis.call('zadd', 'z', i * 7919 % 2000003, 'user:' .. i)")
        self.fill("redis.call('hset', 'h', i, ARGV[1])", "v" * 480)
        self.make_room("redis.call('hdel', 'h', i)")
        for script in ("for i = 1, 1e9 do redis.call('hset', 'h', i * 7919 % 1200000, 'x') end",
                       "for i = 1, 1e9 do redis.call('set', i, 1, 'ex', 9999) end",
                       "for i = 1, 1e9 do redis.call('zincrby', 'z', i, 'user:' .. i * 7919 % 2000000) end",
                       "for i = 1, 1e9 do redis.call('zrank', 'z', 'user:' .. i * 7919 % 2000000) end",
                       "for i = 1, 1e9 do redis.call('zrangestore', 'c', 'z', 0, 300000) end",
                       "while true do end"):
            self.assertRegex(str(self.measure("EVAL", script, 0)), "script-max-")
        for command in ("ZUNIONSTORE u 3 z z z WEIGHTS 1 -3 7", "ZINTERCARD 9 z z z z z z z z z",
                        "ZRANDMEMBER z -9000000"):
            self.assertRegex(str(self.measure(*command.split())), "max-(steps|memory|answer)")
        transaction = self.client.pipeline()
        for _ in range(40):
            transaction.zrangestore("c", "z", 0, 99999)
        self.assertRaisesRegex(redis.ResponseError, "command-max-", self.timed, "MULTI ZRANGESTORE",
                               transaction.execute)
        self.exhaust_memory()
