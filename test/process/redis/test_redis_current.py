"""Runs the random comparisons against Redis 8, which `tools/setup newer` installs. test_redis_collections.py describes
the method. Each exception here is a difference that docs/redis.md lists under "Newer versions of Redis"."""
import os
import random
import re
from types import SimpleNamespace

import pytest

import collection_commands
import group_commands
import group_comparison
import redis_comparison
import sort_commands
import string_commands
from cluster import TOP
from collection_commands import CALL, CALL_RESP3
from wire import Wire

pytestmark = pytest.mark.nightly

NUMBER = re.compile(rb"-?[0-9.]+(e[-+]?[0-9]+)?")
BIT_RANGE = re.compile(rb"( (0|-?[1-9][0-9]{0,17})){2}( bit| byte)?|", re.I)
LAST_ID_ERROR = re.compile(rb"The \+ ID is meaningless in the context of XREADGROUP: .* an empty result set\.")
OTHER_FIELDS = (b"idmp-duration", b"idmp-maxsize", b"pids-tracked", b"iids-tracked", b"iids-added", b"iids-duplicates",
                b"nacked-count")


def called(words):
    return words[3:] if words[0] == b"EVAL" and words[1] in (CALL, CALL_RESP3) else words


def as_number(text):
    return b"%r" % (float(text) + 0) if NUMBER.fullmatch(text) else text


def is_avoided(words):
    """Whether the command can have another effect or error in Redis 8."""
    if words[0] in (b"BITCOUNT", b"BITPOS"):  # Redis 8 rejects a bad range before it looks at the key.
        limits = words[2:] if words[0] == b"BITCOUNT" else words[3:] * (1 + (len(words) == 4))
        return not BIT_RANGE.fullmatch(b"".join(b" " + word for word in limits))
    if words[0] == b"XSETID":  # Redis 8 rejects an ID below the largest deleted one.
        return True
    if words[0] == b"XCLAIM":  # Redis 8 stops a delivery count at the largest integer.
        return any(option == b"RETRYCOUNT" and re.fullmatch(rb"92233720368547758..", count)
                   for option, count in zip(words, words[1:]))
    if words[0] == b"LSET":  # Redis 8.8 truncates the index of a small list to 32 bits.
        return any(NUMBER.fullmatch(word) and len(word) > 9 for word in words[2:3])
    return b"Z" in words[0][:2] and any(word.endswith((b"2e-324", b"1e-400", b"1e-5000")) for word in words)


def misleads_counter(words):
    """Whether the command can make a group's `entries-read` wrong. Only mailraft corrects it at the stream's end."""
    return any(word.upper() in (b"ENTRIESREAD", b"LASTID") for word in words)


def consumer_creations(words):
    """Redis 8 creates a consumer even if it delivers nothing to it."""
    upper = [word.upper() for word in words]
    if words[0] in (b"XCLAIM", b"XAUTOCLAIM") and len(words) > 3:
        return [[b"XGROUP", b"CREATECONSUMER", *words[1:4]]]
    if words[0] != b"XREADGROUP":
        return []
    return [[b"XGROUP", b"CREATECONSUMER", key, *words[at + 1:at + 3]]
            for at in range(len(words) - 2) if upper[at] == b"GROUP"
            for key in dict.fromkeys(words[at + 3:]) if key in collection_commands.SHARED_KEYS]


def adapted(draw_steps, avoids=lambda words: False):
    def draw_adapted(draw, count):
        return [[command for words in step if not is_avoided(called(words)) and not avoids(words)
                 for command in (*consumer_creations(called(words)), words)] for step in draw_steps(draw, count)]
    return staticmethod(draw_adapted)


class Current(redis_comparison.Comparison):
    redis_program = os.path.join(TOP, "build", "references", "redis", "bin", "redis-server")
    omitted_fields = (*OTHER_FIELDS, b"entries-read", b"lag")

    def setUp(self):
        self.assertTrue(os.path.exists(self.redis_program), "run tools/setup newer")
        super().setUp()

    @classmethod
    def comparable(cls, words, reply):
        name, (kind, content) = called(words)[0], reply
        if kind == "-" and content.startswith(b"ERR Unbalanced"):
            return "unbalanced"
        if kind == "-":
            reply = kind, LAST_ID_ERROR.sub(b"Invalid stream ID specified as stream command argument", content)
        if name == b"XINFO":
            return group_comparison.comparable_xinfo(words, reply, cls.omitted_fields)
        if kind != "-" and b"Z" in name[:2]:
            reply = redis_comparison.map_leaves(reply, as_number)
        return group_comparison.Groups.comparable(words, reply)


class Collections(Current):
    draw_steps = adapted(collection_commands.draw_steps)

    def test_all_types(self):
        self.compare(collection_commands.TYPES, 50000, 1500)


class Groups(Current, group_comparison.Groups):
    draw_steps = adapted(group_commands.draw_steps)

    def test_groups(self):
        self.compare(["stream"], 50000, 1500)


class Lag(Groups):
    draw_steps = adapted(group_commands.draw_steps, misleads_counter)
    omitted_fields = OTHER_FIELDS


class Sort(Current):
    draw_steps = staticmethod(sort_commands.draw_steps)

    def test_sort(self):
        self.compare(["list"], 50000, 12)


class Users(Current):
    """Random rules for new and reset users, and the channels and keys that these may then use."""
    rules = "reset on ~* ~a* %R~* %W~* allkeys resetkeys &* &a* &b allchannels resetchannels".split()
    calls = ["PUBLISH ab m", "SPUBLISH b m", "SUBSCRIBE ab", "SSUBSCRIBE c", "PSUBSCRIBE a*",
             "SORT ab STORE c", "SORT_RO ab"]

    def test_channels(self):
        ours, theirs = Wire(self, self.one), Wire(self, SimpleNamespace(port=self.redis_port))
        draw, verdicts = random.Random(1), set()
        for _ in range(3000):
            user, rules = f"u{draw.randrange(5)}", draw.choices(self.rules, k=draw.randint(0, 3))
            change = ["ACL", "DELUSER", user] if draw.random() < 0.3 else ["ACL", "SETUSER", user, *rules, "+@all"]
            if str(theirs(*change)).startswith("-"):  # Redis rejects a pattern that follows *.
                change = ["ACL", "DELUSER", user]
                theirs(*change)
            ours(*change)
            allowed = [[reply == "+OK" for reply in wire.pipeline(*(f"ACL DRYRUN {user} {call}" for call in self.calls))]
                       for wire in (ours, theirs)]
            self.assertEqual(*allowed, change)
            verdicts.update(enumerate(allowed[0]))
        self.assertEqual(len(verdicts), 2 * len(self.calls))


class Bitmaps(Current):
    draw_steps = adapted(string_commands.bitmap_steps)

    def test_bitmaps(self):
        self.compare(["string"], 50000, 20000)


class HyperLogLogs(Current):
    draw_steps = adapted(string_commands.hll_steps)

    @staticmethod
    def comparable(words, reply):
        """Only Redis' PFCOUNT writes its estimate into the value."""
        kind, content = reply
        return content[:8] + content[16:] if kind == "$" and content and content.startswith(b"HYLL") else reply

    def test_hyperloglogs(self):
        self.compare(["string"], 50000, 20000)
