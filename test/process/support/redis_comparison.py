"""Sends the same random commands to mailraft and to redis-server, and compares the replies."""
import gc
import itertools
import os
import random
import re

from beside_redis import BesideRedis
from cluster import CALM
from collection_commands import CALL, CALL_RESP3, KEYS, Draw, draw_steps
from mailraft.harness import resp
from redis_sides import Side, about, short

UNORDERED = {b"HKEYS", b"HVALS", b"SMEMBERS", b"SUNION", b"SINTER", b"SDIFF"}
RANDOM = {b"SPOP", b"SRANDMEMBER", b"HRANDFIELD", b"ZRANDMEMBER"}
SCANS = {b"SCAN": 1, b"SSCAN": 1, b"HSCAN": 2, b"ZSCAN": 2}  # values per element
READ_ALL = {b"list": [b"LRANGE", b"0", b"-1"], b"hash": [b"HGETALL"], b"set": [b"SMEMBERS"], b"string": [b"GET"],
            b"zset": [b"ZRANGE", b"0", b"-1", b"WITHSCORES"], b"stream": [b"XRANGE", b"-", b"+"], b"none": [b"EXISTS"]}
SCAN_OF = {b"hash": b"HSCAN", b"set": b"SSCAN", b"zset": b"ZSCAN"}
ID_TOO_SMALL = b"The ID specified in XADD is equal or smaller than the target stream top item"
END = b"end of the run"
BATCH_STEPS = 128  # a small run is one batch
CYCLE_SEEDS = 200  # each cycle starts with two large runs, one per protocol


def in_order(values, width=1):
    return sorted(values[at:at + width] for at in range(0, len(values), width))


def map_leaves(reply, change):
    kind, content = reply
    if isinstance(content, list):
        return kind, [map_leaves(part, change) for part in content]
    return kind, content and change(content)


def comparable(words, reply):
    """Removes from a reply what two correct servers need not agree on."""
    if words[0] == b"EVAL" and words[1] in (CALL, CALL_RESP3):
        words = words[3:]
    name, (kind, content) = words[0], reply
    if name == b"XADD" and kind == "-" and any(word.endswith(b"-*") for word in words):
        # When the sequence number is exhausted, Redis 7.0 picks the message from an `errno` that it has not set.
        return kind, content.replace(b"Elements are too large to be stored", ID_TOO_SMALL)
    if kind == "-" or content is None:
        return reply
    if b"Z" in name[:2]:  # Redis keeps the sign of a zero score in only one of its encodings.
        kind, content = reply = map_leaves(reply, lambda text: b"0" if text == b"-0" else text)
    if name in RANDOM or words[:3] == [b"XADD", b"auto", b"*"]:
        return map_leaves(reply, lambda _: b"") if content else (kind, b"" if content == b"" else [])
    if name in UNORDERED or name == b"HGETALL":
        return kind, in_order(content, 2 if name == b"HGETALL" else 1)
    if name in SCANS:
        elements = in_order(content[1][1], SCANS[name])
        if name == b"ZSCAN":  # Redis' notation depends on the encoding here.
            elements = [(member, float(score)) for member, (_, score) in elements]
        return kind, content[0], elements
    return about(reply) if name == b"TTL" else reply


def comparable_step(step, replies, comparable):
    queued = [words for words, reply in zip(step, replies) if reply == ("+", b"QUEUED")]
    return [reply if reply == ("+", b"QUEUED")
            else [comparable(*part) for part in zip(queued, reply[1], strict=True)]
            if words == [b"EXEC"] and isinstance(reply[1], list) else comparable(words, reply)
            for words, reply in zip(step, replies)]


class Subject:
    """One of the two servers, with a connection for commands and one for notifications."""

    def __init__(self, case, port):
        self.side, self.subscriber = Side(port), Side(port)
        case.addCleanup(self.side.close)
        case.addCleanup(self.subscriber.close)
        case.assertEqual(self.call(b"CONFIG", b"SET", b"notify-keyspace-events", b"EA"), ("+", b"OK"))
        self.subscriber.send([[b"PSUBSCRIBE", b"__keyevent@*"]])
        self.subscriber.answers(1)

    def replies(self, step):
        return [resp.read_value(self.side.stream) for _ in step]

    def call(self, *words):
        self.side.send([words])
        return self.side.answers(1)[0]

    def events(self):
        events = []
        while (event := resp.read_value(self.subscriber.stream)[1][2:])[1][1] != END:
            events.append(event)
        return events

    def scan(self, name, key):
        cursor, found = b"0", set()
        while True:
            _, (_, cursor), elements = comparable([name], self.call(name, key, cursor, b"COUNT", b"300"))
            found.update(map(tuple, elements))
            if cursor == b"0":
                return found


class Comparison(BesideRedis):
    settings = CALM
    # Nodes of one entry make Redis' approximate trimming exact, as ours is. A high `hz` ends short waits on time.
    redis_options = ("--stream-node-max-entries", "1", "--hz", "500")
    comparable = staticmethod(comparable)
    draw_steps = staticmethod(draw_steps)
    subject_class = Subject

    def exchange(self, steps):
        """Runs the steps on both servers at the same time. Returns a pair of replies per step."""
        pairs = []
        for first in range(0, len(steps), BATCH_STEPS):
            batch = steps[first:first + BATCH_STEPS]
            data = b"".join([resp.command(words) for step in batch for words in step])
            for subject in self.subjects:
                subject.side.connection.sendall(data)
            for step, *pair in zip(batch, *[[subject.replies(step) for step in batch] for subject in self.subjects]):
                pairs.append(pair if pair[0] == pair[1]
                             else [comparable_step(step, replies, self.comparable) for replies in pair])
        return pairs

    def difference(self, protocol, steps, keys):
        """Compares each step, then the events and each key's contents. Returns (position, ours, theirs) or None."""
        start = [[b"HELLO", protocol], [b"FLUSHALL"]]
        pairs = self.exchange([start, *steps, [[b"SET", END, b""]], [[b"TYPE", key] for key in keys]])[1:]
        types = [(key, kind) for key, (_, kind) in zip(keys, pairs[-1][0])]
        types_agree = pairs[-1][0] == pairs[-1][1]
        pairs += itertools.zip_longest(*[subject.events() for subject in self.subjects])
        pairs += self.exchange([[[READ_ALL[kind][0], key, *READ_ALL[kind][1:]]] for key, kind in types])
        for key, kind in types:
            if kind in SCAN_OF and types_agree:
                ours, theirs = [subject.scan(SCAN_OF[kind], key) for subject in self.subjects]
                pairs.append((ours - theirs, theirs - ours))
        return next(((at, *pair) for at, pair in enumerate(pairs) if pair[0] != pair[1]), None)

    def shrink(self, protocol, steps, keys):
        width = len(steps)
        while width := width // 2:
            for at in reversed(range(0, len(steps), width)):
                if self.difference(protocol, steps[:at] + steps[at + width:], keys):
                    steps = steps[:at] + steps[at + width:]
        return steps

    def play(self, kind, seed, large_size):
        """Returns the number of random commands."""
        large = seed % CYCLE_SEEDS < 2
        draw = Draw(seed, kind, large_size if large else 12)
        count = large_size // 10 if large else 100
        protocol, steps, keys = b"%d" % (2 + seed % 2), self.draw_steps(draw, count), [*KEYS[kind], b"lex"]
        if found := self.difference(protocol, steps, keys):
            steps = self.shrink(protocol, steps[:found[0] + 1], keys)
            _, ours, theirs = self.difference(protocol, steps, keys) or found
            commands = "\n".join(short(re.sub(rb"\.{20,}", b"...", b" ".join(words))) for words in sum(steps, [])[-30:])
            self.fail("SEED=%d, RESP%s:\n%s\nours:  %s\nRedis: %s" % (
                seed, protocol.decode(), commands, short(ours), short(theirs)))
        return sum(map(len, steps[-count:]))

    def compare(self, kinds, commands, large_size):
        if self.redis_program == BesideRedis.redis_program:
            self.require_redis_7_0()
        self.subjects = [self.subject_class(self, port) for port in (self.one.port, self.redis_port)]
        gc.disable()  # replies are millions of tuples without reference cycles
        self.addCleanup(gc.enable)
        first = int(os.environ.get("SEED", CYCLE_SEEDS * random.randrange(10 ** 7)))
        for kind in kinds:
            played, seed = 0, first
            while played < int(os.environ.get("COMMANDS", commands)):
                played += self.play(kind, seed, large_size)
                seed += 1
            print("%s: %d commands, SEED=%d..%d: no difference" % (kind, played, first, seed - 1))
