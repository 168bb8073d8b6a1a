"""What the comparisons with Redis 8 share. Each exception here is a difference that docs/redis.md lists under "Newer
versions of Redis"."""
import os
import re

import group_comparison
import redis_comparison
from cluster import TOP
from collection_commands import CALL, CALL_RESP3, SHARED_KEYS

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


def consumer_creations(words):
    """Redis 8 creates a consumer even if it delivers nothing to it."""
    upper = [word.upper() for word in words]
    if words[0] in (b"XCLAIM", b"XAUTOCLAIM") and len(words) > 3:
        return [[b"XGROUP", b"CREATECONSUMER", *words[1:4]]]
    if words[0] != b"XREADGROUP":
        return []
    return [[b"XGROUP", b"CREATECONSUMER", key, *words[at + 1:at + 3]]
            for at in range(len(words) - 2) if upper[at] == b"GROUP"
            for key in dict.fromkeys(words[at + 3:]) if key in SHARED_KEYS]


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
