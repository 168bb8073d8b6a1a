"""Random commands, the same to Debian's redis-server and to a server of ours: the answers are equal, to
the last byte. What differs on purpose stands in DIFFERENCES, with the reason.

A story is a row of commands over one connection, on few keys, in an empty store; its seed says all of
it. A difference is told as the shortest row that still shows it. COMMANDS=n plays so many commands (a
million takes minutes), SEED=n begins with that story."""
import hashlib
import os
import random
import re
import time
import unittest

import pytest

from beside_redis import BesideRedis
from cluster import CALM
from redis_sides import FLOATS, MIB, NUMBERS, Side, about, short
from spread_side import SpreadSide

STORY_COMMANDS = 100
SECONDS = 20  # without COMMANDS: no more stories after that

# (what the command looks like, its words joined by spaces; what our answer and Redis' become before they
# are compared; why)
DIFFERENCES = [
    (rb"", lambda answer: replaced(answer, rb"\((max-value-bytes|proto-max-bulk-len)\)", b""),
     "the limit of a value is a setting with another name"),
    (rb"(EVAL|SCRIPT)", lambda answer: replaced(answer, rb"nesting of \[\[\.\.\.\]\] is deprecated near '\['",
                                                b"unfinished long string near '<eof>'"),
     "standard Lua 5.1 refuses [[ inside a long string, where Redis reads on to the end of the script"),
    (rb"KEYS", lambda answer: ordered(answer), "Redis says nothing about the order of keys"),
    (rb"SCAN", lambda answer: (answer[0], answer[1] and [answer[1][0], ordered(answer[1][1])])
     if answer[0] == "*" else answer, "the same"),
    (rb"SCAN .*COUNT (?!1000( |$))", lambda answer: answer if answer[0] == "-" else "some keys",
     "which keys a call looks at that may not look at all of them"),
    (rb"(KEYS|SCAN .*MATCH) \*\*+( |$)", lambda answer: without(answer, ("$", b"")),
     "to Redis, the empty key matches '*', but not '**'"),
    (rb"(P?TTL|P?EXPIRETIME)", lambda answer: about(answer),
     "time passes between both; and what is said in the wall clock's time moves with that"),
    (rb"DBSIZE", lambda answer: answer if answer[0] == "-" else "some number",
     "Redis counts keys that have ended until somebody looks at them"),
    (rb"RANDOMKEY", lambda answer: (answer[0], answer[1] is None), "any key will do"),
    (rb"TIME", lambda answer: len(answer[1]) if answer[0] == "*" else answer, "the clock moves"),
]


def replaced(answer, pattern, by):
    return (answer[0], re.sub(pattern, by, answer[1])) if answer[0] == "-" else answer


def ordered(answer):
    return (answer[0], sorted(answer[1])) if answer[0] == "*" else answer


def without(answer, key):
    if answer[0] != "*":
        return answer
    return answer[0], [without(value, key) for value in answer[1] if value != key]


# ---- what is drawn ----

KEYS = [b"a", b"b", b"c", b"d", b"", b"{x}1", b"\x00\r\n\xff", b"k" * 300]
OFFSETS = [b"0", b"1", b"3", b"-1", b"-3", b"-5", b"7", b"20", b"4095", b"4096", b"5000", b"-4096"]


# Calls the command in its arguments, or returns them.
CALL = b"return redis.call(unpack(ARGV))"
ECHO = b"return {KEYS, ARGV}"
ECHO_SHA = hashlib.sha1(ECHO).hexdigest().encode()
CALLED = b"GET SET MGET MSET DEL INCRBY APPEND SETRANGE INCRBYFLOAT RENAME COPY MOVE EXPIRE SETNX TYPE SELECT".split()


class Draw:
    def __init__(self, seed):
        self.random = random.Random(seed)

    def one(self, many):
        return self.random.choice(many)

    def chance(self, share):
        return self.random.random() < share

    def case(self, word):
        return word if self.chance(0.8) else self.one([word.lower(), word.capitalize()])

    def key(self):
        return self.one(KEYS[:4]) if self.chance(0.85) else self.one(KEYS)

    def number(self):
        return b"%d" % self.random.randint(-50, 50) if self.chance(0.6) else self.one(NUMBERS)

    def float(self):
        if self.chance(0.5):
            digits = self.random.randint(0, 20)
            return b"%.*f" % (digits, self.random.uniform(-1, 1) * 10 ** self.random.randint(-3, 12))
        return self.one(FLOATS) if self.chance(0.6) else self.number()

    def offset(self):
        if self.chance(0.01):
            return self.one([b"%d" % (MIB - 1), b"%d" % MIB, b"%d" % (MIB + 1)])
        return self.one(OFFSETS) if self.chance(0.8) else self.number()

    def value(self):
        kind = self.random.random()
        if kind < 0.3:
            return self.number()
        if kind < 0.45:
            return self.float()
        if kind < 0.5:  # around where large values begin
            return bytes([self.random.randrange(256)]) * self.random.randint(4000, 4200)
        if kind < 0.51:
            return b"v" * self.random.randint(60000, 70000)
        return bytes(self.random.choices(b"abc\x00\r\n \xff*", k=self.random.randint(0, 12)))

    def pattern(self):
        if self.chance(0.3):
            return self.one([b"*", b"?", b"", self.key()])
        return bytes(self.random.choices(b"abcdk*?[]^-\\{x}1", k=self.random.randint(1, 6)))

    def seconds(self):
        """So many that no key ends while the story is played, or that it ends at once."""
        if self.chance(0.7):
            return b"%d" % self.random.randint(10 ** 4, 10 ** 9)
        return self.one([b"0", b"-1", b"-9223372036854775808", b"9223372036854776", b"9223372036854775807",
                         b"9223372036854775808", b"x", b"", b"01"])

    def milliseconds(self):
        return self.seconds() + b"000"

    def when(self):
        """In seconds since 1970: long ago, or long from now."""
        return self.seconds() if self.chance(0.4) else b"%d" % self.random.randint(4 * 10 ** 9, 9 * 10 ** 9)

    def lives(self):
        return [[b"EX", self.seconds()], [b"px", self.milliseconds()], [b"EXAT", self.when()],
                [b"PXAT", self.when() + b"000"]]

    def database(self):
        return self.one([b"0", b"1", b"15"]) if self.chance(0.8) else self.number()

    def call(self):
        name = self.one(CALLED)
        return [CALL, b"0", name, *COMMANDS[name](self)]

    def pairs(self):
        return [word for _ in range(self.random.randint(1, 3)) for word in (self.key(), self.value())]

    def keys(self):
        return [self.key() for _ in range(self.random.randint(1, 4))]

    def some(self, options):
        """Some of the options, in any order, each a row of words."""
        chosen = [option for option in options if self.chance(0.7 / len(options))]
        self.random.shuffle(chosen)
        return [word for option in chosen for word in option]


COMMANDS = {
    b"GET": lambda d: [d.key()],
    b"SET": lambda d: [d.key(), d.value(), *d.some([[b"NX"], [b"xx"], [b"GET"], [b"frob"],
                                                           [b"KEEPTTL"], d.one(d.lives())])],
    b"MGET": lambda d: d.keys(),
    b"MSET": lambda d: d.pairs(),
    b"DEL": lambda d: d.keys(),
    b"EXISTS": lambda d: d.keys(),
    b"INCR": lambda d: [d.key()],
    b"INCRBY": lambda d: [d.key(), d.number()],
    b"DECR": lambda d: [d.key()],
    b"DECRBY": lambda d: [d.key(), d.number()],
    b"APPEND": lambda d: [d.key(), d.value()],
    b"STRLEN": lambda d: [d.key()],
    b"GETDEL": lambda d: [d.key()],
    b"DBSIZE": lambda d: [],
    b"SCAN": lambda d: [b"0", b"COUNT", b"1000", *d.some([[b"MATCH", d.pattern()],
                                                          [b"TYPE", d.one([b"string", b"hash"])]])],
    b"FLUSHALL": lambda d: d.some([[b"ASYNC"], [b"x"]]),
    b"GETSET": lambda d: [d.key(), d.value()],
    b"GETRANGE": lambda d: [d.key(), d.offset(), d.offset()],
    b"SUBSTR": lambda d: [d.key(), d.offset(), d.offset()],
    b"SETRANGE": lambda d: [d.key(), d.offset(), d.value()],
    b"MSETNX": lambda d: d.pairs(),
    b"INCRBYFLOAT": lambda d: [d.key(), d.float()],
    b"COPY": lambda d: [d.key(), d.key(), *d.some([[b"REPLACE"], [b"DB", d.database()], [b"DB", b"0"], [b"x"]])],
    b"RENAME": lambda d: [d.key(), d.key()],
    b"RENAMENX": lambda d: [d.key(), d.key()],
    b"UNLINK": lambda d: d.keys(),
    b"TOUCH": lambda d: d.keys(),
    b"TYPE": lambda d: [d.key()],
    b"KEYS": lambda d: [d.pattern()],
    b"RANDOMKEY": lambda d: [],
    b"EXPIRE": lambda d: [d.key(), d.seconds(), *d.some([[b"NX"], [b"XX"], [b"gt"], [b"LT"], [b"x"]])],
    b"PEXPIRE": lambda d: [d.key(), d.milliseconds(), *d.some([[b"NX"], [b"xx"], [b"GT"], [b"LT"]])],
    b"EXPIREAT": lambda d: [d.key(), d.when(), *d.some([[b"NX"], [b"XX"], [b"GT"], [b"LT"]])],
    b"PEXPIREAT": lambda d: [d.key(), d.when() + b"000", *d.some([[b"NX"], [b"XX"], [b"GT"], [b"LT"]])],
    b"PERSIST": lambda d: [d.key()],
    b"TTL": lambda d: [d.key()],
    b"PTTL": lambda d: [d.key()],
    b"EXPIRETIME": lambda d: [d.key()],
    b"PEXPIRETIME": lambda d: [d.key()],
    b"SETEX": lambda d: [d.key(), d.seconds(), d.value()],
    b"PSETEX": lambda d: [d.key(), d.milliseconds(), d.value()],
    b"SETNX": lambda d: [d.key(), d.value()],
    b"GETEX": lambda d: [d.key(), *d.some([[b"PERSIST"], d.one(d.lives()), [b"x"]])],
    b"SELECT": lambda d: [d.database()],
    b"MOVE": lambda d: [d.key(), d.database()],
    b"FLUSHDB": lambda d: d.some([[b"SYNC"], [b"x"]]),
    b"EVAL": lambda d: d.call(),
    b"EVAL_RO": lambda d: d.call(),
    b"EVALSHA": lambda d: [ECHO_SHA, d.database(), *d.keys()],
    b"EVALSHA_RO": lambda d: [d.one([ECHO_SHA.upper(), b"x"]), d.database(), *d.keys()],
    b"SCRIPT": lambda d: d.one([[b"LOAD", ECHO], [b"load", ECHO], [b"EXISTS", ECHO_SHA, b"x"], [b"FLUSH"]]),
    b"PUBLISH": lambda d: [d.key(), d.value()],
    b"SPUBLISH": lambda d: [d.key(), d.value()],
    b"WAIT": lambda d: [b"0", d.one([b"0", b"5", b"-1", b"x"])],
    b"TIME": lambda d: [],
    b"MULTI": lambda d: [],
    b"EXEC": lambda d: [],
    b"DISCARD": lambda d: [],
}
RARE = {b"FLUSHDB": 0.2, b"FLUSHALL": 0.1, b"DBSIZE": 0.3, b"RANDOMKEY": 0.3, b"DISCARD": 0.2}


def draw_command(draw):
    name = draw.random.choices(list(COMMANDS), [RARE.get(name, 1) for name in COMMANDS])[0]
    words = [draw.case(name), *COMMANDS[name](draw)]
    if draw.chance(0.02):
        words.pop()
    if draw.chance(0.02):
        words.append(draw.value()[:300])
    return words or [name]


def draw_story(seed):
    draw = Draw(seed)
    hello = [[b"HELLO", b"3"]] if draw.chance(0.5) else []
    return hello, [draw_command(draw) for _ in range(STORY_COMMANDS)]


# ---- what is answered ----


def as_meant(words, answer):
    command = b" ".join(words).upper()
    for looks, change, _ in DIFFERENCES:
        if re.match(looks, command):
            answer = change(answer)
    return answer


def all_as_meant(commands, answers):
    """Also what EXEC answers: each part as its command's."""
    queued, meant = [], []
    for words, answer in zip(commands, answers):
        name = words[0].upper()
        if answer == ("+", b"QUEUED"):
            queued.append(words)
        elif name == b"MULTI" and answer[0] == "+":
            queued = []
        elif name == b"EXEC" and answer[0] == "*":
            answer = "*", [as_meant(*part) for part in zip(queued, answer[1])]
        else:
            answer = as_meant(words, answer)
        meant.append(answer)
    return meant


def is_undone_for_size(ours, theirs):
    """Redis is given our size limit, but executes the rest of a transaction or script that exceeds it. We undo all
    of it (test_limits_undo.py), so the two states differ from there on."""
    too_large = "string exceeds maximum allowed size"
    return (ours[0] == "-" and too_large.encode() in ours[1] and b"; nothing in this " in ours[1]
            and too_large in repr(theirs))


def first_difference(sides, hello, commands):
    """Plays the commands on both sides. The place of the first one that is answered differently, and
    both answers; or None."""
    begin = [[b"RESET"], *hello, [b"FLUSHALL"], [b"SCRIPT", b"FLUSH"]]
    for side in sides:
        side.send(begin + commands)
    ours, theirs = [side.answers(len(begin) + len(commands))[len(begin):] for side in sides]
    if ours == theirs:
        return None
    ours, theirs = all_as_meant(commands, ours), all_as_meant(commands, theirs)
    for place, (one, other) in enumerate(zip(ours, theirs)):
        if one != other:
            return None if is_undone_for_size(one, other) else (place, one, other)
    return None


def shortest(sides, hello, commands):
    """Leaves out what can be left out, and the difference stays."""
    place = 0
    while place < len(commands):
        fewer = commands[:place] + commands[place + 1:]
        found = first_difference(sides, hello, fewer)
        if found is None:
            place += 1
        else:
            commands = fewer[:found[0] + 1]
    return commands


class Random(BesideRedis):
    settings = CALM + "max-value-bytes 1MiB\n"
    redis_options = ("--proto-max-bulk-len", str(MIB))

    def test_random_commands_have_the_same_answers(self):
        self.compare(Side(self.one.port), 0)

    @pytest.mark.extended
    def test_spread_over_all_servers(self):
        """WAIT counts followers, which this Redis lacks."""
        cluster = self.cluster(3, self.settings + "redis-mode standalone\n", name="three").start()
        self.compare(SpreadSide(cluster), 1100, omitted={b"WAIT"})

    def compare(self, our_side, count, omitted=()):
        wanted = int(os.environ.get("COMMANDS", count))
        seed = int(os.environ.get("SEED", 0)) or random.randrange(1, 10 ** 9)
        sides = [our_side, Side(self.redis_port)]
        for side in sides:
            self.addCleanup(side.close)
        begun = time.monotonic()
        played, first = 0, seed
        while played < wanted if wanted else time.monotonic() - begun < SECONDS:
            hello, commands = draw_story(seed)
            commands = [words for words in commands if words[0].upper() not in omitted]
            found = first_difference(sides, hello, commands)
            if found is not None:
                commands = shortest(sides, hello, commands[:found[0] + 1])
                _, ours, theirs = first_difference(sides, hello, commands) or found
                self.fail("SEED=%d: answered differently:\n%s\nours:  %s\nRedis: %s" % (
                    seed, "\n".join(short(words) for words in hello + commands), short(ours),
                    short(theirs)))
            played += len(commands)
            seed += 1
        print("%d commands, SEED=%d..%d: no difference" % (played, first, seed - 1))
        self.assertGreater(played, 1000)


if __name__ == "__main__":
    unittest.main()
