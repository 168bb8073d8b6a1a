"""Draws random commands on lists, hashes, sets, sorted sets and streams, valid and invalid.

A step is a list of commands that belong together, such as a transaction. Commands whose effect may differ between two
correct servers work on keys of their own: SPOP on `popped`, XADD * on `auto`, and ranges by member on `lex`, whose
scores are all equal, or on `constant`, which stays a string."""
import functools
import itertools
import random

from redis_sides import FLOATS, NUMBERS

TYPES = ("list", "hash", "set", "zset", "stream")
KEYS = {kind: [b"%s%d" % (kind.encode(), number) for number in range(3)] for kind in (*TYPES, "string")}
SHARED_KEYS = [key for keys in KEYS.values() for key in keys] + [b"", b"\x00\r\n\xff"]
U64_MAX = b"18446744073709551615"
BAD_NUMBERS = [b"", b"x", b"1.5", b"01", b"+1", b"9223372036854775808"]
SCORES = [b"inf", b"-inf", b"+inf", b"1e308", b"-1.7e308", b"4.9e-324", b"2e-324", b"1e-310", b"9007199254740993",
          b"1e22", b"1e23", b"0.0001", b"0.00001", b"1\x00", b"\t1", b"0x1p-1074", b"0x", b"infinit", b"nan(1)"]
IDS = [b"0", b"0-0", b"0-1", b"-", b"+", b"$", b">", b"", b"x", b"1-", b"-1", b"1-x", b"1-2-3", b"1--1", b"+3", b" 3",
       b"03-01", b"3-*", b"(", b"(-", b"(+", b"1" * 130, U64_MAX, b"3-" + U64_MAX, U64_MAX + b"-" + U64_MAX,
       b"18446744073709551616", b"-0", b"3\x00x"]

CALL = b"return redis.call(unpack(ARGV))"
CALL_RESP3 = b"redis.setresp(3) return redis.call(unpack(ARGV))"
# Returns how many elements ARGV[1] picked, how many of them ARGV[2] finds, and whether a positive count repeated one.
PICKS = b"""local picks, seen, found, repeated = redis.call(ARGV[1], KEYS[1], ARGV[3]), {}, 0, 0
for _, pick in ipairs(picks) do
    local reply = redis.call(ARGV[2], KEYS[1], pick)
    if reply and reply ~= 0 then found = found + 1 end
    if seen[pick] and tonumber(ARGV[3]) > 0 then repeated = 1 end
    seen[pick] = true
end
return {#picks, found, repeated}"""


class Draw(random.Random):
    """`size` is the number of distinct elements. Above 100, the first keys start with about that many."""

    def __init__(self, seed, kind, size):
        super().__init__(seed)
        self.kind, self.size, self.large = kind, size, size > 100
        self.clock = size if self.large else 0  # about the newest stream ID
        self.near = 0  # ranges in large values are mostly short, around this position

    def chance(self, share):
        return self.random() < share

    # The inherited methods are exactly uniform, and take three times as long.
    def randint(self, low, high):
        return low + int(self.random() * (high - low + 1))

    def choice(self, options):
        return options[int(self.random() * len(options))]

    def many(self, draw, most=4):
        return [word for _ in range(self.randint(1, most)) for word in draw()]

    def some(self, *options):
        chosen = [option for option in options if self.chance(0.4)] + ([[b"frob"]] if self.chance(0.02) else [])
        self.shuffle(chosen)
        return [word for option in chosen for word in option]

    def word(self, *words):
        word = b"frob" if self.chance(0.02) else self.choice(words)
        return word.lower() if self.chance(0.2) else word

    def key(self, kind=None):
        return self.choice(KEYS[kind or self.kind] if self.chance(0.93) else SHARED_KEYS)

    def keys(self, kind=None):
        return self.many(lambda: [self.key(kind)], 3)

    def counted(self, keys):
        return [b"%d" % len(keys) if self.chance(0.93) else self.choice([b"0", b"-1", b"9", b"1", b"x"]), *keys]

    def position(self):
        return self.near + self.randint(-20, 20) if self.large and self.chance(0.99) else self.randint(-2, self.size)

    @staticmethod
    def element_at(position):
        return b"%d" % position if position % 3 == 0 else b"e%05d" % position + b"." * (position % 7 * 20)

    def element(self):
        if self.chance(0.95):
            return self.element_at(self.position())
        return self.choice([b"", b"\x00", b"e\x00", b"\xff\r\n", b"e" * 300, b"e" * 5000, b"e" * 5000 + b"f"])

    def elements(self):
        return self.many(lambda: [self.element()])

    def value(self):
        return self.choice([self.element(), self.integer(), self.choice(FLOATS)])

    def integer(self):
        return b"%d" % self.randint(-9, 9) if self.chance(0.8) else self.choice(NUMBERS)

    def index(self):
        if self.chance(0.01 if self.large else 0.08):
            return self.choice(NUMBERS)
        return b"%d" % (self.position() if self.large else self.randint(-6, 8))

    def count(self):
        return b"%d" % self.randint(-1, 5) if self.chance(0.93) else self.choice([b"100", *BAD_NUMBERS])

    def picks(self):
        return b"%d" % self.randint(-20, 20) if self.chance(0.93) else self.choice(BAD_NUMBERS)

    def side(self):
        return self.word(b"LEFT", b"RIGHT")

    def timeout(self):
        return b"0.002" if self.chance(0.9) else self.choice([b"-1", b"x", b"", b"nan", b"1e5000"])

    def scan(self):
        pattern = b"*%d" % self.randrange(100) if self.large else self.choice([b"*", b"e*", b"?", b"*[1-4]*", b"3"])
        options = self.some([b"MATCH", pattern]) + ([b"COUNT", self.choice([b"0", b"x"])] if self.chance(0.05) else [])
        # Any drawn key may hold more than one page in a large run, and cursors differ from Redis'.
        key = b"never-written" if self.large else self.key()
        return [key, b"0" if self.chance(0.95) else b"x", b"COUNT", b"1000", *options]

    def score(self):
        if self.chance(0.99 if self.large else 0.75):
            return b"%g" % (self.position() // 2 / 2)
        if self.chance(0.4):
            return b"%r" % (self.uniform(-1, 1) * 10.0 ** self.randint(-20, 20))
        return self.choice(self.choice([SCORES, FLOATS, NUMBERS]))

    def score_bound(self):
        return self.choice([b"", b"", b"("]) + self.score()

    def lex_bound(self):
        if self.chance(0.01 if self.large else 0.25):
            return self.choice([b"-", b"+", b"-", b"+", b"", b"e", b"-e", b"+\x00", b"[", b"("])
        return self.choice([b"[", b"("]) + b"e%05d" % self.position() + self.choice([b"", b"." * 20])

    def lex_key(self):
        return b"lex" if self.chance(0.9) else self.choice([b"missing", b"constant"])

    def by_score(self):
        return [self.key(), self.score_bound(), self.score_bound()]

    def by_lex(self):
        return [self.lex_key(), self.lex_bound(), self.lex_bound()]

    def by_rank(self):
        return [self.key(), self.index(), self.index()]

    def range_options(self, *more):
        rare = [option for option in ([b"REV"], [b"WITHSCORES"]) if self.chance(0.03)]
        return self.some([b"LIMIT", self.count(), self.count()], *more, *rare)

    def zrange(self, *more):
        words = self.choice([self.by_rank(), self.by_score() + [b"BYSCORE"], self.by_lex() + [b"bylex"]])
        both = [b"BYLEX", b"BYSCORE"] if self.chance(0.01) else []
        return words + self.range_options([b"REV"], *more) + both

    def algebra(self):
        keys = self.many(lambda: [self.key(self.choice(["zset", "zset", "set"]))], 3)
        if self.large and self.chance(0.9):
            keys = [key for key in keys if not key.endswith(b"0")] or [b"zset1"]
        return self.counted(keys) + self.some([b"WEIGHTS", *[self.score() for _ in keys]], [b"WITHSCORES"],
                                              [b"AGGREGATE", self.word(b"SUM", b"MIN", b"MAX")])

    def id(self):
        if self.chance(0.01 if self.large else 0.1):
            return self.choice(IDS)
        ms = self.position() if self.large else self.randint(0, self.clock + 1)
        return b"%d" % ms + self.choice([b"", b"-0", b"-1", b"-2"])

    def id_bound(self, unbounded):
        return unbounded if not self.large and self.chance(0.4) else self.choice([b"", b"", b"("]) + self.id()

    def new_id(self):
        self.clock += self.randint(0, 1)
        return self.id() if self.chance(0.1) else b"%d" % self.clock + self.choice([b"", b"-*", b"-*", b"-1", b"-2"])

    def trim(self):
        length = b"%d" % (self.size - self.randint(0, 200)) if self.large else self.count()
        oldest = b"%d" % self.randint(0, 200) if self.large else self.id()
        name, threshold = self.choice([(b"MAXLEN", length), (b"minid", oldest)])
        mode = self.choice([[], [b"="], [b"~"]])
        # Redis derives its default limit from the node size, which the test lowers.
        limited = self.chance(0.1) or (mode == [b"~"] and (self.large or self.chance(0.5)))
        return [name, *mode, threshold] + ([b"LIMIT", self.count()] if limited else [])

    def xadd(self, key, new_id):
        options = [self.trim() for _ in range(2) if self.chance(0.1)] + ([[b"NOMKSTREAM"]] if self.chance(0.1) else [])
        self.shuffle(options)
        return [key, *sum(options, []), new_id, *self.many(lambda: [self.element(), self.value()], 3)]

    def xread(self):
        keys = self.keys()
        options = self.some([b"COUNT", self.count()]) + ([b"COUNT", b"5"] if self.large else [])
        if self.chance(0.1):
            options += self.choice([[b"BLOCK", b"1"], [b"BLOCK", b"-1"], [b"block", b"0.5"], [b"NOACK"],
                                    [b"GROUP", b"g", b"c"]])
        ids = [b"$" if self.chance(0.1) else self.id() for _ in keys]
        # Redis 7.0 lacks the ID `+`; field_commands.py draws it.
        return [*options, self.word(b"STREAMS"), *keys, *[b"-" if word == b"+" else word for word in ids]]


def named(names, draw):
    return dict.fromkeys(names.encode().split(), draw)


LIST = {
    **named("LPUSH RPUSH LPUSHX RPUSHX", lambda d: [d.key(), *d.elements()]),
    **named("LPOP RPOP", lambda d: [d.key(), *d.some([d.count()])]),
    **named("LLEN", lambda d: [d.key()]),
    **named("LINDEX", lambda d: [d.key(), d.index()]),
    **named("LSET", lambda d: [d.key(), d.index(), d.element()]),
    **named("LRANGE", lambda d: d.by_rank()),
    **named("LTRIM", lambda d: [d.key(), d.count(), b"-%d" % d.randint(1, 99)] if d.large else d.by_rank()),
    **named("LINSERT", lambda d: [d.key(), d.word(b"BEFORE", b"AFTER"), d.element(), d.element()]),
    **named("LREM", lambda d: [d.key(), d.picks(), d.element()]),
    **named("LPOS", lambda d: [d.key(), d.element(), *d.some([b"RANK", d.choice([b"1", b"-1", b"-2", d.count()])],
                                                             [b"COUNT", d.count()], [b"MAXLEN", d.count()])]),
    **named("RPOPLPUSH", lambda d: [d.key(), d.key()]),
    **named("LMOVE", lambda d: [d.key(), d.key(), d.side(), d.side()]),
    **named("LMPOP", lambda d: [*d.counted(d.keys()), d.side(), *d.some([b"COUNT", d.count()])]),
    **named("BLPOP BRPOP", lambda d: [*d.keys(), d.timeout()]),
    **named("BRPOPLPUSH", lambda d: [d.key(), d.key(), d.timeout()]),
    **named("BLMOVE", lambda d: [d.key(), d.key(), d.side(), d.side(), d.timeout()]),
    **named("BLMPOP", lambda d: [d.timeout(), *LIST[b"LMPOP"](d)]),
}
HASH = {
    **named("HSET HMSET", lambda d: [d.key(), *d.many(lambda: [d.element(), d.value()])]),
    **named("HSETNX", lambda d: [d.key(), d.element(), d.value()]),
    **named("HGET HEXISTS HSTRLEN", lambda d: [d.key(), d.element()]),
    **named("HMGET HDEL", lambda d: [d.key(), *d.elements()]),
    **named("HLEN HKEYS HVALS HGETALL", lambda d: [d.key()]),
    **named("HINCRBY", lambda d: [d.key(), d.element(), d.integer()]),
    **named("HINCRBYFLOAT", lambda d: [d.key(), d.element(), d.choice([d.integer(), d.choice(FLOATS)])]),
    **named("HRANDFIELD", lambda d: [d.key(), *d.some([d.picks(), *d.some([b"WITHVALUES"])])]),
    **named("HSCAN", lambda d: d.scan()),
}
SET = {
    **named("SADD SREM SMISMEMBER", lambda d: [d.key(), *d.elements()]),
    **named("SISMEMBER", lambda d: [d.key(), d.element()]),
    **named("SCARD SMEMBERS", lambda d: [d.key()]),
    **named("SMOVE", lambda d: [d.key(), d.key(), d.element()]),
    **named("SUNION SINTER SDIFF", lambda d: d.keys()),
    **named("SUNIONSTORE SINTERSTORE SDIFFSTORE", lambda d: [d.choice([d.key(), b"popped"]), *d.keys()]),
    **named("SINTERCARD", lambda d: [*d.counted(d.keys()), *d.some([b"LIMIT", d.count()])]),
    **named("SPOP", lambda d: [d.choice([b"popped", b"popped", b"missing"]), *d.some([d.count()])]),
    **named("SRANDMEMBER", lambda d: [d.key(), *d.some([d.picks()])]),
    **named("SSCAN", lambda d: d.scan()),
}
ZADD_OPTIONS = [b"NX", b"XX", b"GT", b"lt", b"CH", b"INCR"]
ZSET = {
    **named("ZADD", lambda d: [d.key(), *[option for option in ZADD_OPTIONS if d.chance(0.12)],
                               *d.many(lambda: [d.score(), d.element()], d.choice([1, 5]))]),
    **named("ZINCRBY", lambda d: [d.key(), d.score(), d.element()]),
    **named("ZREM ZMSCORE", lambda d: [d.choice([d.key(), d.key(), b"lex"]), *d.elements()]),
    **named("ZSCORE ZRANK ZREVRANK", lambda d: [d.key(), d.element()]),
    **named("ZCARD", lambda d: [d.key()]),
    **named("ZCOUNT ZREMRANGEBYSCORE", lambda d: d.by_score()),
    **named("ZLEXCOUNT ZREMRANGEBYLEX", lambda d: d.by_lex()),
    **named("ZREMRANGEBYRANK", lambda d: d.by_rank()),
    **named("ZRANGE", lambda d: d.zrange([b"WITHSCORES"])),
    **named("ZRANGESTORE", lambda d: [d.key(), *d.zrange()]),
    **named("ZREVRANGE", lambda d: d.by_rank() + d.range_options([b"withscores"])),
    **named("ZRANGEBYSCORE ZREVRANGEBYSCORE", lambda d: d.by_score() + d.range_options([b"WITHSCORES"])),
    **named("ZRANGEBYLEX ZREVRANGEBYLEX", lambda d: d.by_lex() + d.range_options()),
    **named("ZPOPMIN ZPOPMAX", lambda d: [d.key(), *d.some([d.count()])]),
    **named("ZMPOP", lambda d: [*d.counted(d.keys()), d.word(b"MIN", b"MAX"), *d.some([b"COUNT", d.count()])]),
    **named("BZPOPMIN BZPOPMAX", lambda d: [*d.keys(), d.timeout()]),
    **named("BZMPOP", lambda d: [d.timeout(), *ZSET[b"ZMPOP"](d)]),
    **named("ZUNION ZINTER ZDIFF", lambda d: d.algebra()),
    **named("ZUNIONSTORE ZINTERSTORE ZDIFFSTORE", lambda d: [d.key(), *d.algebra()]),
    **named("ZINTERCARD", lambda d: [*d.counted(d.keys()), *d.some([b"LIMIT", d.count()])]),
    **named("ZRANDMEMBER", lambda d: [d.key(), *d.some([d.picks(), *d.some([b"WITHSCORES"])])]),
    **named("ZSCAN", lambda d: d.scan()),
}
STREAM = {
    **named("XADD", lambda d: d.xadd(d.key(), d.new_id()) if d.chance(0.95) else [b"auto", b"*", b"f", d.value()]),
    **named("XLEN", lambda d: [d.choice([d.key(), d.key(), b"auto"])]),
    **named("XRANGE", lambda d: [d.key(), d.id_bound(b"-"), d.id_bound(b"+"), *d.some([b"COUNT", d.count()])]),
    **named("XREVRANGE", lambda d: [d.key(), d.id_bound(b"+"), d.id_bound(b"-"), *d.some([b"count", d.count()])]),
    **named("XREAD", lambda d: d.xread()),
    **named("XDEL", lambda d: [d.key(), *d.many(lambda: [d.id()])]),
    **named("XTRIM", lambda d: [d.key(), *d.trim()]),
}
GENERIC = {
    **named("DEL UNLINK EXISTS MGET", lambda d: d.keys()),
    **named("TYPE PERSIST TTL GET GETDEL GETEX STRLEN INCR", lambda d: [d.key()]),
    **named("SET SETNX GETSET APPEND MSETNX INCRBYFLOAT", lambda d: [d.key(), b"1"]),
    **named("GETRANGE SETRANGE", lambda d: [d.key(), b"0", b"1"]),
    **named("RENAME RENAMENX", lambda d: [d.key(), d.key()]),
    **named("COPY", lambda d: [d.key(), d.key(), *d.some([b"REPLACE"], [b"DB", b"1"])]),
    **named("MOVE", lambda d: [d.key(), b"1"]),
    **named("EXPIRE", lambda d: [d.key(), d.choice([b"100000", b"900000", b"-1"])]),
    **named("EXPIREAT", lambda d: [d.key(), d.choice([b"5000000000", b"1"])]),
    **named("SCAN", lambda d: [b"0", b"COUNT", b"1000", b"TYPE", d.word(*[kind.encode() for kind in KEYS])]),
}
COMMANDS = {"list": LIST, "hash": HASH, "set": SET, "zset": ZSET, "stream": STREAM}
WEIGHTS = {b"LPUSH": 2, b"RPUSH": 2, b"HSET": 2, b"SADD": 5, b"ZADD": 10, b"XADD": 4}
# These read all of a value, so they are drawn less often for large ones.
WHOLE = {b"HKEYS", b"HVALS", b"HGETALL", b"SMEMBERS", b"SUNION", b"SINTER", b"SDIFF", b"SUNIONSTORE", b"SDIFFSTORE"}
PICKERS = {"hash": [b"HRANDFIELD", b"HEXISTS"], "set": [b"SRANDMEMBER", b"SISMEMBER"],
           "zset": [b"ZRANDMEMBER", b"ZSCORE"]}


def may_block(words):
    return words[0].startswith(b"B") or b"BLOCK" in map(bytes.upper, words)


@functools.cache
def cumulative_weights(kind, large):
    names = list(COMMANDS[kind])
    weights = [0.05 if large and name in WHOLE else WEIGHTS.get(name, 1) for name in names]
    return names, list(itertools.accumulate(weights))


def draw_command(draw):
    draw.near = draw.randrange(draw.size)
    if draw.chance(0.01 if draw.large else 0.08):
        name = draw.choice(list(GENERIC))
        return [name, *GENERIC[name](draw)]
    if draw.kind == "zset" and draw.chance(0.04):
        return [b"ZADD", b"lex", *draw.many(lambda: [b"0", draw.element()], 8)]
    names, weights = cumulative_weights(draw.kind, draw.large)
    name = draw.choices(names, cum_weights=weights)[0]
    return [name, *COMMANDS[draw.kind][name](draw)]


def with_wrong_arity(draw, words):
    if draw.chance(0.02) and len(words) > 1:
        return words[:-1]
    if words[0] in (b"ZRANK", b"ZREVRANK"):  # they have an option that Redis 7.0 lacks
        return words
    return words + [draw.word(b"1", b"x")] if draw.chance(0.02) else words


def draw_step(draw):
    words = draw_command(draw)
    if draw.chance(0.05) or (may_block(words) and draw.chance(0.7)):
        more = [draw_command(draw) for _ in range(draw.randint(0, 2))]
        return [[b"MULTI"], *[with_wrong_arity(draw, command) for command in (words, *more)], [b"EXEC"]]
    if draw.chance(0.08) and words[0] != b"SCAN" and not may_block(words):  # Redis 7.0 refuses those in scripts
        return [[b"EVAL", draw.choice([CALL, CALL_RESP3]), b"0", *with_wrong_arity(draw, words)]]
    if draw.chance(0.01) and draw.kind in PICKERS:
        return [[b"EVAL", PICKS, b"1", draw.key(), *PICKERS[draw.kind], draw.picks()]]
    if draw.chance(0.02):
        return [[b"WATCH", draw.key()], words, [b"MULTI"], [b"EXEC"]]
    return [words if may_block(words) else with_wrong_arity(draw, words)]


def fill(draw, kind, key, count):
    """Commands that store about `count` elements, in random order where the type allows it."""
    positions = draw.sample(range(draw.size), count)
    if kind == "stream":
        return [[b"XADD", key, b"%d-1" % at, b"f", draw.element_at(at)] for at in sorted(positions) if draw.large] or [
            [b"XADD", key, b"0-1", b"f", b"v"]]
    name, words_of = {
        "list": (b"RPUSH", lambda at: [draw.element_at(at)]),
        "hash": (b"HSET", lambda at: [draw.element_at(at), b"%d" % at]),
        "set": (b"SADD", lambda at: [draw.element_at(at)]),
        "zset": (b"ZADD", lambda at: [b"0" if key == b"lex" else b"%g" % (at // 2 / 2), draw.element_at(at)]),
    }[kind]
    return [[name, key, *[word for at in positions[first:first + 500] for word in words_of(at)]]
            for first in range(0, count, 500)]


def draw_steps(draw, count):
    steps = [[[b"MSET", b"string0", b"1", b"constant", b"1"]]]
    for kind in TYPES:
        steps.append(fill(draw, kind, KEYS[kind][0], draw.size * 3 // 4 if kind == draw.kind else 4))
    steps.append(fill(draw, draw.kind, KEYS[draw.kind][1], min(draw.size // 2, 200)))
    if draw.kind == "zset":
        steps.append(fill(draw, "zset", b"lex", draw.size * 3 // 4))
    return steps + [draw_step(draw) for _ in range(count)]
