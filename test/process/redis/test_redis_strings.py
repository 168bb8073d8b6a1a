"""Sends the same random commands on bitmaps, HyperLogLogs and conditions to mailraft and to redis-server.
test_redis_collections.py describes the method and its variables.

What Redis 7.0 lacks is compared with the current Redis and Valkey that `tools/setup newer` installs."""
import os
from types import SimpleNamespace

import pytest

import string_commands
import redis_comparison
from beside_redis import BesideRedis
from cluster import CALM, TOP
from collection_commands import CALL, CALL_RESP3
from wire import Wire

pytestmark = pytest.mark.extended

REFERENCES = os.path.join(TOP, "build", "references")


def called(words):
    return words[3:] if words[0] == b"EVAL" and words[1] in (CALL, CALL_RESP3) else words


class Strings(redis_comparison.Comparison):
    large_size = 20000

    def compare_strings(self, commands):
        self.compare(["string"], commands, self.large_size)


class Bitmaps(Strings):
    draw_steps = staticmethod(string_commands.bitmap_steps)


class HyperLogLogs(Strings):
    draw_steps = staticmethod(string_commands.hll_steps)

    @staticmethod
    def comparable(words, reply):
        """Only Redis' PFCOUNT writes its estimate into the value."""
        kind, content = reply
        if kind == "$" and content is not None and content.startswith(b"HYLL"):
            return content[:8] + content[16:]
        return reply


class Newer(Strings):
    large_size = 1000

    def setUp(self):
        self.assertTrue(os.path.exists(self.redis_program), "run tools/setup newer")
        super().setUp()

    @staticmethod
    def comparable(words, reply):
        """These versions word the errors of scripts differently from Redis 7.0."""
        kind, content = reply
        if kind == "-" and words[0] == b"EVAL":
            return kind, content[:3]
        if called(words)[0] == b"HSCAN" and kind == "*":
            return content[0], sorted(content[1][1])
        return reply


class CurrentRedis(Newer):
    redis_program = os.path.join(REFERENCES, "redis", "bin", "redis-server")
    draw_steps = staticmethod(string_commands.newer_steps(string_commands.REDIS_COMMANDS))


class Valkey(Newer):
    redis_program = os.path.join(REFERENCES, "valkey", "bin", "valkey-server")
    draw_steps = staticmethod(string_commands.newer_steps(string_commands.VALKEY_COMMANDS))


class Short:
    def test_short(self):
        self.compare_strings(6000)

    @pytest.mark.nightly
    def test_million(self):
        self.compare_strings(10 ** 6)


class BitmapsEqual(Short, Bitmaps):
    pass


class HyperLogLogsEqual(Short, HyperLogLogs):
    pass


@pytest.mark.nightly
class CurrentRedisEquals(Short, CurrentRedis):
    pass


@pytest.mark.nightly
class ValkeyEquals(Short, Valkey):
    pass


class Encodings(BesideRedis):
    settings = CALM

    def test_object_encoding_equals_redis_at_each_threshold(self):
        self.require_redis_7_0()
        writes = [["SET", "k", text] for text in ("", "12", "-0", 2 ** 63 - 1, 2 ** 63, "x" * 44, "x" * 45)]
        writes += ["SETBIT k 40000 1", "PFADD k " + " ".join(map(str, range(99))), "RPUSH k a", "XADD k * f v",
                   "SADD k 1 a", "DEL k"]
        for size in 64, 65:
            writes += [["HSET", "k", "f" * size, "v"], ["HSET", "k", "f", "v" * size], ["ZADD", "k", 1, "m" * size]]
        for count in 128, 129, 512, 513:
            doubled = [number // 2 for number in range(2 * count)]
            writes += [["SADD", "k", *doubled], ["HSET", "k", *doubled], ["ZADD", "k", *doubled]]
        commands = [command for write in writes for command in ("DEL k", write, "OBJECT ENCODING k")]
        ours, theirs = [Wire(self, server).pipeline(*commands, "DEL k", "DEL k", "OBJECT ENCODING", "DEL k", "DEL k",
                                                    "OBJECT x")[2::3]
                        for server in (self.one, SimpleNamespace(port=self.redis_port))]
        self.assertEqual(ours, theirs)
        self.assertEqual(len(set(ours)), 12)
