"""With default settings and 2 GiB of memory, ordinary work on a large backlog is not refused, and costly work fits."""
import datetime
import json
import os
import resource
import sys
import unittest
import uuid

import celery
import redis
import rq

from cluster import PATIENCE, SLOW, TOP, Case, limited, run, wait_until

HERE = os.path.dirname(os.path.abspath(__file__))
BACKLOG = 100_000
MILLION = 1_000_000
CHUNK = 5000
MEMORY = 2 << 30


def order(number):
    return json.dumps({"id": number, "to": f"customer{number}@example.com", "text": "lorem ipsum " * 77})


@unittest.skipIf(SLOW > 1, "a sanitizer needs more memory than the limit allows")
class SmallServer(Case):
    def setUp(self):
        super().setUp()
        cluster = self.cluster(1)
        cluster.init()
        self.server = cluster[1]
        self.server.start(prepare=limited({resource.RLIMIT_DATA: MEMORY}))
        wait_until("it has a quota", lambda: self.server.info().get("raft_memory_quota_bytes"))
        self.client = self.server.client(patient=False, decode_responses=False)

    def seed(self, count, statements, *arguments):
        for first in range(0, count, CHUNK):
            self.client.eval(f"for i = {first}, {min(first + CHUNK, count) - 1} do {statements} end", 0, *arguments)

    def measure(self, *command):
        """Returns the reply or the error, and prints the server's CPU time."""
        def seconds():
            info = self.client.info("cpu")
            return info["used_cpu_user"] + info["used_cpu_sys"]
        before = seconds()
        try:
            reply = self.client.execute_command(*command)
        except redis.ResponseError as error:
            reply = error
        print(f"{seconds() - before:.2f} s: {' '.join(map(str, command[:6]))[:90]}")
        return reply


class Libraries(SmallServer):
    def test_rq_empties_a_queue(self):
        queue = rq.Queue(connection=self.client)
        template = queue.enqueue("json.loads", order(0))
        self.seed(BACKLOG, "local id = ARGV[2] .. i redis.call('copy', ARGV[1], 'rq:job:' .. id) "
                  "redis.call('rpush', ARGV[3], id)", template.key, str(uuid.uuid4())[:31], queue.key)
        self.assertEqual(queue.empty(), BACKLOG + 1)
        self.assertLess(self.client.dbsize(), 10)

    def test_rq_cleans_a_registry(self):
        registry = rq.Queue(connection=self.client).finished_job_registry
        self.seed(3 * BACKLOG, "redis.call('zadd', ARGV[1], 1 + i % 2 * 2^40, ARGV[2] .. i)", registry.key,
                  str(uuid.uuid4())[:30])
        registry.cleanup()
        self.assertEqual(self.client.zcard(registry.key), 3 * BACKLOG // 2)

    def test_celery_purges_a_queue(self):
        app = celery.Celery(broker=f"redis://127.0.0.1:{self.server.port}/0")
        self.addCleanup(app.close)
        app.send_task("mail", [order(0)[:300]])
        self.seed(BACKLOG, "redis.call('lpush', 'celery', ARGV[1])", self.client.rpop("celery"))
        self.assertEqual(app.control.purge(), BACKLOG)

    def test_huey_releases_due_tasks(self):
        sys.path.append(os.path.join(TOP, "build", "huey"))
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


for name in """bullmq_trim bullmq_clean bullmq_release bullmq_drain bullmq_bulk bullmq_flow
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
    def test_it_survives_the_costliest_entries(self):
        """Each entry uses up a budget while the data fills the quota."""
        self.seed(MILLION, "redis.call('zadd', 'z', i, 'user:' .. i)")
        self.seed(1_700_000, "redis.call('hset', 'h', i, ARGV[1])", "v" * 490)
        self.assertGreater(self.client.info("memory")["used_memory_dataset"], 0.95 * 896 * (1 << 20))
        hold = "local t = {} for i = 1, 50 do t[i] = (('x'):rep(1000) .. i):rep(1000) end "
        self.assertIsNone(self.client.eval(hold, 0))
        for script in (hold + "for i = 1, 1e9 do redis.call('hset', 'h', i * 7919 % 1700000, 'x') end",
                       hold + "for i = 1, 1e9 do redis.call('set', i, ARGV[1]) end",
                       "for i = 1, 1e9 do redis.call('zscore', 'z', 'user:' .. i * 7919 % 1000000) end",
                       "while true do end"):
            self.assertRegex(str(self.measure("EVAL", script, 0, "v" * 1000)), "script-max-")
        for command in ("ZUNIONSTORE u 3 z z z WEIGHTS 1 -3 7", "ZINTERCARD 9 z z z z z z z z z",
                        "ZRANDMEMBER z -7000000"):
            self.assertRegex(str(self.measure(*command.split())), "max-(steps|memory|answer)")
        with open(f"/proc/{self.server.process.pid}/status") as status:
            print(*(line for line in status if line.startswith("VmHWM")))
