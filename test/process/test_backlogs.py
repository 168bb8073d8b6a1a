"""With default settings and 2 GiB of memory, ordinary work on a large backlog is not refused."""
import json
import os
import resource
import unittest
import uuid

import celery
import rq

from cluster import PATIENCE, SLOW, TOP, Case, limited, run, wait_until

HERE = os.path.dirname(os.path.abspath(__file__))
BACKLOG = 100_000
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
