"""Under any limits, a transaction or script does what it does in Redis, or nothing at all."""
import hashlib
import os
import random
import types

import pytest

from beside_redis import BesideRedis
from cluster import CALM, wait_until
from wire import Wire

pytestmark = pytest.mark.extended

# Runs the commands in ARGV, each preceded by its length, and ignores their errors.
SCRIPT = """local replies, at = {}, 1
while at <= #ARGV do
    local reply = redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
    replies[#replies + 1] = type(reply) == 'table' and reply.err and 'failed' or reply
    at = at + ARGV[at] + 1
end
return replies"""
COMMANDS = """rpush list V V V; rpush list V V V; lrange list 0 -1; lpop list N; ltrim list N -1;
    lmove list other LEFT RIGHT;
    lrange other 0 -1; del list; del other; hset hash M V M V; hmget hash M M M; hdel hash M; zadd zset N V N V;
    zrange zset 0 -1 withscores; zpopmin zset N; zunionstore union 2 zset zset; zremrangebyrank zset 0 N; sadd set M M;
    srem set M; set a V; set b V get; get a; getdel b; mget a b a b a b; append a V; append a V; setrange b 300 V;
    rename a b; copy list other replace; incr count; incr list; lpop list x; expire a 9000; persist a; dbsize;
    keys zse?; keys nothing; publish channel M""".split(";")
DUMP = ("lrange list {0} {0}", "lrange other {0} {0}", "zrange zset {0} {0} withscores", "zrange union {0} {0}",
        "hget hash m{0}", "sismember set m{0}")
SUMMARY = ("get a", "get b", "get count", "llen list", "llen other", "zcard zset", "zcard union", "dbsize")


def draw(rng, value_max):
    words = {"V": lambda: rng.choice("xyz") * rng.randint(1, value_max), "N": lambda: rng.randint(1, 9),
             "M": lambda: "m%d" % rng.randint(0, 5)}
    return [words[word]() if word in words else word for word in rng.choice(COMMANDS).split()]


def draw_entry(rng, value_max):
    commands = [draw(rng, value_max) for _ in range(rng.randint(1, 7))]
    script = ["eval", SCRIPT, 0] + [word for command in commands[1:] for word in (len(command), *command)]
    return rng.choice([["multi", *commands, "exec"], ["multi", *commands, "exec"], [script],
                       ["multi", commands[0], script, "exec"]])


def content(wire):
    """Each reply is one element, which no limit refuses."""
    return wire.pipeline(*SUMMARY, *(line.format(i) for line in DUMP for i in range(6))) + [
        ttl > 0 for ttl in wire.pipeline("ttl a", "ttl b")]


class LimitsUndo(BesideRedis):
    settings = CALM + "max-value-bytes 1KiB\nmax-answer-bytes 4KiB\n"

    def test_as_in_redis_or_not_at_all(self):
        first = int(os.environ.get("SEED", 1))
        for seed in range(first, first + int(os.environ.get("SEEDS", 3))):
            print("seed", seed)
            self.compare(seed)

    def compare(self, seed):
        rng = random.Random(seed)
        value_max = rng.randint(len(SCRIPT), 900)
        limits = f"max-value-bytes {value_max}\nmax-answer-bytes {rng.randint(1024, 2500)}\n"
        cluster = self.cluster(3, CALM + limits, name=f"seed-{seed}").start()
        server = rng.choice(cluster.servers)
        reference = types.SimpleNamespace(port=self.redis_port)
        ours, theirs = Wire(self, server), Wire(self, reference)
        wait_until("the server accepts writes", lambda: ours("flushall") == "+OK")
        theirs("flushall")
        refused = 0
        for _ in range(150):
            entry = draw_entry(rng, value_max)
            reply = ours.pipeline(*entry)[-1]
            if isinstance(reply, str):
                self.assertRegex(reply, "^-ERR .*max-.*; nothing in this (transaction|script) was executed$")
                refused += 1
            else:
                self.assertEqual(reply, theirs.pipeline(*entry)[-1], entry)
            self.assertEqual(content(ours), content(theirs), entry)
        self.assertTrue(10 < refused < 120, refused)
        # No client waited at the other servers, nor does one while this server replays its log.
        digests = set(cluster.wait_until_equal())
        server.kill()
        server.start()
        self.assertEqual(set(cluster.wait_until_equal()), digests)
        self.assertEqual(len(digests), 1)
        for each in cluster.servers:
            each.kill()

    def test_nobody_observes_an_undone_entry(self):
        client, watcher, subscriber = (Wire(self, self.one) for _ in range(3))
        self.assertEqual(client("config set notify-keyspace-events KA"), "+OK")
        client("rpush", "queue", *["x" * 1000] * 5)
        subscriber("psubscribe *")
        watcher("watch queue new")
        script = "redis.call('publish', 'channel', 1) redis.call('del', 'queue') return 1"
        reply = client.pipeline("multi", "set new 1", "publish channel 1", ["eval", script, 0],
                                "select 1", "setrange other 5000 x", "exec")[-1]
        self.assertRegex(reply, "^-ERR .*; nothing in this transaction was executed$")
        self.assertEqual(client("script", "exists", hashlib.sha1(script.encode()).hexdigest()), [0])
        self.assertEqual(client("llen queue"), 5)
        self.assertEqual(watcher.pipeline("multi", "set last 1", "exec")[-1], ["+OK"])
        self.assertEqual(subscriber.read(), ["pmessage", "*", "__keyspace@0__:last", "set"])
