"""Draws random commands on consumer groups, valid and invalid, for test_redis_groups.py.

Idle times are set to whole multiples of UNIT_MS and limits lie halfway between, so the clock decides nothing."""
import time

from collection_commands import CALL, CALL_RESP3, GENERIC, IDS, KEYS, STREAM, fill, may_block, named, with_wrong_arity

UNIT_MS = 10 ** 8
BEGIN_MS = int(time.time() * 1000)


def group(d):
    return d.choice([b"g", b"g", b"g", b"h", b"streams"] if d.chance(0.97) else [b"", b"g\x00", b"g" * 600])


def consumer(d):
    return d.choice([b"a", b"b", b"c"] if d.chance(0.95) else [b"", b"streams", b"\xff", b"a" * 600])


def entry(d):
    if d.chance(0.02):
        return d.choice(IDS)
    return b"%d-1" % (d.position() if d.large else d.randint(0, d.clock + 1)) if d.chance(0.6) else d.id()


def entries(d):
    return d.many(lambda: [entry(d)], 6)


def idle_limit(d):
    return d.choice([b"0", b"0", b"0", b"-1", b"%d" % (UNIT_MS // 2), b"%d" % (3 * UNIT_MS // 2)]) \
        if d.chance(0.98) else b"x"


def xgroup(d):
    name = d.word(b"CREATE", b"CREATE", b"CREATE", b"SETID", b"SETID", b"CREATECONSUMER", b"DELCONSUMER",
                  b"DESTROY" if d.chance(0.02 if d.large else 0.5) else b"SETID")
    words = [name, d.key(), group(d)]
    if name.upper().endswith(b"CONSUMER"):
        return words + [consumer(d)]
    if name.upper() == b"DESTROY":
        return words
    options = [[b"MKSTREAM"]] * (name.upper() == b"CREATE" or d.chance(0.05)) * (1 + d.chance(0.1))
    return words + [d.choice([b"0", b"$", d.id()]), *d.some(*options, [b"ENTRIESREAD", d.integer()])]


def xreadgroup(d):
    keys = d.keys() if d.chance(0.3) else [d.key()]
    options = [[b"GROUP", group(d), consumer(d)]] * (d.chance(0.99) + d.chance(0.02)) + [[b"NOACK"]] * d.chance(0.1)
    if d.large or d.chance(0.7):
        options.append([b"COUNT", b"%d" % d.randint(1, 60) if d.large else d.count()])
    if d.chance(0.08):
        options.append([b"BLOCK", d.choice([b"1", b"1", b"1", b"-1", b"x"])])
    d.shuffle(options)
    ids = [b">" if d.chance(0.7) else d.choice([b"0", d.id()]) for _ in keys]
    return [*sum(options, []), d.word(b"STREAMS"), *keys, *ids]


def xclaim(d):
    idle = d.choice([0, 1, 2]) * UNIT_MS
    options = d.some([b"FORCE"], [b"JUSTID"], [b"RETRYCOUNT", d.integer()],
                     d.choice([[b"IDLE", b"%d" % idle], [b"IDLE", d.choice([b"-5", b"x", b"9" * 15])],
                               [b"TIME", b"%d" % (BEGIN_MS - idle)], [b"time", d.choice([b"-1", b"x", b"9" * 15])]]))
    return [d.key(), group(d), consumer(d), idle_limit(d), *entries(d), *options,
            *([b"LASTID", d.id()] if d.chance(0.1) else [])]


def xpending(d):
    if d.chance(0.3):
        return [d.key(), group(d)]
    return [d.key(), group(d), *([b"IDLE", idle_limit(d)] if d.chance(0.4) else []), d.id_bound(b"-"),
            d.id_bound(b"+"), d.count(), *d.some([consumer(d)])]


def xinfo(d):
    full = [d.word(b"FULL"), *([] if d.large else d.some([b"COUNT", d.count()]))]
    name, *more = d.choice([[b"GROUPS"], [b"GROUPS"], [b"CONSUMERS", group(d)], [b"STREAM"], [b"STREAM", *full]])
    return [d.word(name), d.key(), *more]


def xsetid(d):
    return [d.key(), d.choice([d.id(), b"%d" % d.clock, b"%d-2" % d.clock]),
            *d.some([b"ENTRIESADDED", d.choice([d.count(), b"%d" % (2 * d.size)])], [b"MAXDELETEDID", d.id()])]


GROUPS = {
    **named("XGROUP", xgroup), **named("XREADGROUP", xreadgroup), **named("XCLAIM", xclaim),
    **named("XPENDING", xpending), **named("XINFO", xinfo), **named("XSETID", xsetid),
    **named("XACK", lambda d: [d.key(), group(d), *entries(d)]),
    **named("XAUTOCLAIM", lambda d: [d.key(), group(d), consumer(d), idle_limit(d), d.id_bound(b"-"),
                                     *d.some([b"COUNT", d.count()], [b"JUSTID"])]),
    **named("XADD", lambda d: d.xadd(d.key(), d.new_id())),
    **named("XDEL", lambda d: [d.key(), *entries(d)]),
    b"XTRIM": STREAM[b"XTRIM"],
}
WEIGHTS = {b"XGROUP": 3, b"XREADGROUP": 6, b"XCLAIM": 3, b"XPENDING": 3, b"XINFO": 3, b"XACK": 2, b"XAUTOCLAIM": 3,
           b"XADD": 5, b"XDEL": 2}
NAMES = [name for name in GROUPS for _ in range(WEIGHTS.get(name, 1))]
WHOLE_KEYS = [b"DEL", b"RENAME", b"COPY", b"SET", b"EXPIRE"]


def draw_command(draw):
    draw.near = draw.randrange(draw.size)
    if draw.chance(0.001 if draw.large else 0.02):
        name = draw.choice(WHOLE_KEYS)
        return [name, *GENERIC[name](draw)]
    name = draw.choice(NAMES)
    return [name, *GROUPS[name](draw)]


def draw_step(draw):
    words = draw_command(draw)
    if draw.chance(0.05) or (may_block(words) and draw.chance(0.7)):
        more = [draw_command(draw) for _ in range(draw.randint(0, 2))]
        return [[b"MULTI"], *[with_wrong_arity(draw, command) for command in (words, *more)], [b"EXEC"]]
    if draw.chance(0.08) and not may_block(words):
        return [[b"EVAL", draw.choice([CALL, CALL_RESP3]), b"0", *with_wrong_arity(draw, words)]]
    return [words if may_block(words) else with_wrong_arity(draw, words)]


def draw_steps(draw, count):
    steps = [[[b"SET", b"string0", b"1"]]]
    for key, size in zip(KEYS["stream"], (draw.size * 3 // 4, min(draw.size // 2, 200), 0)):
        steps.append(fill(draw, "stream", key, size) + [[b"XGROUP", b"CREATE", key, b"g", b"0", b"MKSTREAM"]])
    if draw.large:
        steps.append([[b"XREADGROUP", b"GROUP", b"g", name, b"COUNT", b"%d" % (draw.size // 5), b"STREAMS", b"stream0",
                       b">"] for name in (b"a", b"b")])
    return steps + [draw_step(draw) for _ in range(count)]
