"""The limits on steps, memory and replies: their defaults, their settings, and a queue that has filled the quota."""
import resource
import unittest

import pytest
import redis

from cluster import CALM, HEAVY, SLOW, WAITS, Case, limited, wait_until

pytestmark = pytest.mark.extended

MIB = 1 << 20
SETTINGS = ("command-max-steps", "command-max-memory", "script-max-steps", "script-max-memory", "max-answer-bytes")


def budgets(server):
    info = server.client().info("clients")
    return [info[name.replace("-", "_")] for name in SETTINGS]


class Budgets(Case):
    @unittest.skipIf(SLOW > 1, "a sanitizer needs more memory than the limit allows")
    def test_the_defaults_follow_the_smallest_voter(self):
        cluster = self.cluster().start()
        small, other = cluster.followers()
        for memory, expected in ((2048, [117440512, 896 * MIB // 3, 10 ** 8, 896 * MIB // 5]),
                                 (256, [25 * 10 ** 6, 128 * MIB, 25 * 10 ** 6, 64 * MIB, 16 * MIB])):
            small.kill()
            small.start(prepare=limited({resource.RLIMIT_DATA: memory * MIB}))
            wait_until("the budgets have followed", lambda: budgets(other)[:len(expected)] == expected)

    def test_each_error_names_a_setting_that_lifts_it_at_once(self):
        cluster = self.cluster(settings=HEAVY + WAITS).start()
        server = cluster.followers()[0]
        client = server.client()
        client.sadd("set", *(f"{number:01000}" for number in range(3000)))
        cases = [("command-max-steps", 10000, ("SUNIONSTORE", "copy", "set")),
                 ("command-max-steps", 10000, ("SADD", "numbers", *range(1000))),
                 ("command-max-steps", 10000, ("SINTERCARD", 2, "set", "set")),
                 ("command-max-memory", MIB, ("ZUNIONSTORE", "copy", 1, "set")),
                 ("script-max-steps", 10000, ("EVAL", "for i = 1, 20000 do end", 0)),
                 ("script-max-memory", MIB, ("EVAL", "return #string.rep('x', 2000000)", 0)),
                 ("max-answer-bytes", 1024, ("SRANDMEMBER", "set", -10000))]
        for setting, value, command in cases:
            client.config_set(setting, value)
            self.assertRaisesRegex(redis.ResponseError, setting, client.execute_command, *command)
            client.config_set(setting, "auto")
            self.assertEqual(client.config_get(setting), {setting: "auto"})
            client.execute_command(*command)

        client.config_set("command-max-steps", 10000)
        transaction = client.pipeline()
        for _ in range(400):
            transaction.incr("count")
        self.assertRaisesRegex(redis.ResponseError, "command-max-steps.*nothing in this", transaction.execute)
        self.assertIsNone(client.get("count"))
        server.kill()  # it replays the entries with the limits that they carry
        server.start()
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def test_a_queue_that_has_filled_the_quota_drains(self):
        cluster = self.cluster(settings=CALM).start()
        client = cluster.followers()[0].client()
        client.config_set("maxmemory", 10000)
        jobs = [f"{number:01000}" for number in range(30)]
        client.rpush("jobs", *jobs)
        self.assertRaisesRegex(redis.ResponseError, "maxmemory", client.rpush, "jobs", "more")
        for job in jobs:
            self.assertEqual(client.blmove("jobs", "running", 0), job)
            self.assertEqual(client.lrem("running", 1, job), 1)
        self.assertEqual(client.rpush("jobs", "more"), 1)
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
