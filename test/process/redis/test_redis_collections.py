"""Sends the same random commands on collections to mailraft and to redis-server, and compares the replies, the keyspace
notifications and the final contents. `comparable` lists the differences that are intended.

A failure prints the shortest sequence that reproduces it. SEED=n starts at that seed, and COMMANDS=n sets the number of
commands per type. A long run spends most of its time in log syncs, unless TMPDIR is a tmpfs such as /dev/shm."""
import functools
import os

import pytest

import field_commands
import sort_commands
from cluster import TOP
from collection_commands import TYPES
from redis_comparison import Comparison, comparable
from spread_side import SpreadSide

pytestmark = pytest.mark.extended


class Short(Comparison):
    def test_all_types(self):
        self.compare(TYPES, 2000, 1500)


class Sort(Comparison):
    draw_steps = staticmethod(sort_commands.draw_steps)

    def test_sort(self):
        self.compare(["list"], 5000, 12)


class HashOrder(Comparison):
    # By default, a value above 64 bytes ends Redis' order.
    redis_options = (*Comparison.redis_options, "--hash-max-listpack-value", "100000")

    @staticmethod
    def comparable(words, reply):
        return reply if words[0] in (b"HKEYS", b"HVALS", b"HGETALL", b"HSCAN") else comparable(words, reply)

    def test_small_hashes(self):
        self.compare(["hash"], 3000, 500)


class ScoreOrder(Comparison):
    redis_options = (*Comparison.redis_options, "--zset-max-listpack-value", "100000")

    @staticmethod
    def comparable(words, reply):
        is_page = words[0] == b"ZSCAN" and reply[0] == "*"
        return comparable(words, reply), is_page and reply[1][1][1][::2]

    def test_small_sorted_sets(self):
        self.compare(["zset"], 3000, 500)


@pytest.mark.nightly
class FieldsInCurrentRedis(Comparison):
    redis_program = os.path.join(TOP, "build", "references", "redis", "bin", "redis-server")
    draw_steps = staticmethod(field_commands.draw_steps)

    def setUp(self):
        self.assertTrue(os.path.exists(self.redis_program), "run tools/setup newer")
        super().setUp()

    @staticmethod
    def comparable(words, reply):
        name = words[3] if words[0] == b"EVAL" else words[0]
        if reply[0] == "-":  # Valkey omits the hash of a script
            return reply[1].split(b" script: ")[0]
        if reply[0] == "*" and name.endswith((b"TTL", b"TIME")):
            return [field_commands.Time(int(text), 1000 if name.startswith(b"HP") else 1) for _, text in reply[1]]
        return comparable(words, reply)

    def test_field_expiry(self):
        self.compare(["hash"], 100000, 1500)


class FieldsInValkey(FieldsInCurrentRedis):
    redis_program = os.path.join(TOP, "build", "references", "valkey", "bin", "valkey-server")
    draw_steps = staticmethod(functools.partial(field_commands.draw_steps, for_valkey=True))


@pytest.mark.nightly
class Spread(Comparison):
    """Each step goes to another server. The notifications come from a follower."""

    def exchange(self, steps):
        self.subjects[0].side = self.spread
        pairs = []
        for step in steps:
            self.spread.move()
            pairs += super().exchange([step])
        return pairs

    def test_all_types(self):
        cluster = self.cluster(3, self.settings + "redis-mode standalone\n", name="three").start()
        self.one, self.spread = cluster.followers()[0], SpreadSide(cluster)
        self.addCleanup(self.spread.close)
        self.compare(TYPES, 10000, 1500)


@pytest.mark.nightly
class Million(Comparison):
    def million(self, kind):
        self.compare([kind], 10 ** 6, 10000)

    def test_list(self):
        self.million("list")

    def test_hash(self):
        self.million("hash")

    def test_set(self):
        self.million("set")

    def test_zset(self):
        self.million("zset")

    def test_stream(self):
        self.million("stream")
