"""Random replies have the distributions of Redis', also within a pipeline or a transaction."""
import collections

import redis

from beside_redis import BesideRedis
from cluster import Case

CELLS = 8
CALLS = 4000
# Two samples of one distribution over 64 pairs exceed this chi-squared value less than once in 10^9.
CHI_SQUARED_MAX = 160
POP = "local name = redis.call('spop', 'set') redis.call('sadd', 'set', name) return name"
DRAWS = [("EVAL", "return math.random(8)", 0), ("EVAL_RO", "return math.floor(math.random() * 8)", 0),
         ("EVAL", POP, 0), ("SRANDMEMBER", "set"), ("HRANDFIELD", "hash"), ("ZRANDMEMBER", "zset"),
         ("EVAL_RO", "return redis.call('srandmember', 'set')", 0)]
LIMITER = """local time = redis.call('TIME')
if redis.call('ZCARD', KEYS[1]) >= 100 then return 0 end
redis.call('ZADD', KEYS[1], time[1], time[1] .. '/' .. math.random(2000000000) .. '/' .. math.random(2000000000))
return 1"""


def call(client, command, count, atomic):
    pipeline = client.pipeline(transaction=atomic)
    for _ in range(count):
        pipeline.execute_command(*command)
    return pipeline.execute()


def pairs(client, command, atomic):
    replies = [int(reply) for reply in call(client, command, CALLS, atomic)]
    return collections.Counter(zip(replies[::2], replies[1::2]))


class Distributions(BesideRedis):
    def test_consecutive_replies(self):
        clients = self.one.client(), redis.Redis(port=self.redis_port)
        self.addCleanup(clients[1].close)
        for client in clients:
            for member in range(CELLS):
                client.sadd("set", member)
                client.hset("hash", member, 1)
                client.zadd("zset", {member: member})
        for command in DRAWS:
            for atomic in (False, True):
                ours, theirs = (pairs(client, command, atomic) for client in clients)
                value = sum((ours[pair] - theirs[pair]) ** 2 / total for pair, total in (ours + theirs).items())
                self.assertLess(value, CHI_SQUARED_MAX, (command, atomic))


class Replicated(Case):
    def test_a_limiter_with_random_names_admits_its_limit(self):
        cluster = self.cluster().start()
        admitted = sum(sum(call(server.client(), ("EVAL", LIMITER, 1, "limit"), 120, False))
                       for server in cluster.servers)
        self.assertEqual(admitted, 100)
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def test_pipelined_scripts_draw_different_numbers(self):
        cluster = self.cluster().start()
        for name in ("EVAL", "EVAL_RO"):
            command = (name, "return ('%.17g'):format(math.random())", 0)
            numbers = [number for server in cluster.servers for number in call(server.client(), command, 500, False)]
            self.assertEqual(len(set(numbers)), 1500)
