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
from current_redis import OTHER_FIELDS, Current, adapted
from wire import Wire

pytestmark = pytest.mark.nightly


def misleads_counter(words):
    """Whether the command can make a group's `entries-read` wrong. Only mailraft corrects it at the stream's end."""
    return any(word.upper() in (b"ENTRIESREAD", b"LASTID") for word in words)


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
