"""Runs the random comparisons against Redis 8, which `tools/setup newer` installs. test_redis_collections.py describes
the method. Each exception here is a difference that docs/redis.md covers under "Newer versions of Redis"."""
import random
from types import SimpleNamespace

import pytest

import collection_commands
import group_commands
import group_comparison
import sort_commands
import string_commands
from current_redis import OTHER_FIELDS, Current, called, is_avoided
from wire import Wire

pytestmark = pytest.mark.nightly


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
            allowed = [[reply == "+OK"
                        for reply in wire.pipeline(*(f"ACL DRYRUN {user} {call}" for call in self.calls))]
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
