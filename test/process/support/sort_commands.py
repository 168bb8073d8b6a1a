"""Draws random SORT and SORT_RO commands, and changes of the keys that their patterns select.

Redis leaves two orders open, which are avoided: equal weights under ALPHA, and a set that is not sorted."""
from collection_commands import CALL, CALL_RESP3, KEYS, Draw

Words = list[bytes]

NUMBERS = [b"0", b"-0", b"1", b"1.0", b"01", b"+2", b"2", b"10", b"-3.5", b"1e2", b"0x10", b"inf", b"-inf", b".5"]
ELEMENTS = [*NUMBERS, b"a", b"B", b"ab", b"*", b"a->f", b"\xff", b"e" * 300]
NUMERIC_PATTERNS = [b"w:*", b"h:*->w", b"*", b"none:*", b"h:*", b"w:*->w", b"h:*->"]
UNIQUE_PATTERNS = [b"u:*:*", b"h:*->u"]


def element(draw: Draw, key: bytes) -> bytes:
    """Only the second key of each type holds anything but numbers."""
    return bytes(draw.choice(ELEMENTS if key.endswith(b"1") else NUMBERS))


def weight(draw: Draw) -> bytes:
    return bytes(draw.choice(NUMBERS if draw.chance(0.99) else [b"x", b"nan", b"1 ", b"1e999"]))


def addition(draw: Draw, kind: str, key: bytes) -> Words:
    if kind == "zset":
        return [b"ZADD", key, *draw.many(lambda: [b"%d" % draw.randint(0, 3), element(draw, key)], 8)]
    return [b"RPUSH" if kind == "list" else b"SADD", key, *draw.many(lambda: [element(draw, key)], 8)]


def change(draw: Draw) -> Words:
    name, kind = draw.choice(ELEMENTS), draw.choice(["list", "set", "zset"])
    key = draw.choice(KEYS[kind][:2])
    return list(draw.choice([[b"SET", b"w:" + name, weight(draw)], [b"HSET", b"h:" + name, b"w", weight(draw)],
                             [b"DEL", b"w:" + name], [b"HDEL", b"h:" + name, b"w"], [b"DEL", key],
                             [b"SETBIT", b"paged:" + name, b"40000", b"1"], addition(draw, kind, key)]))


def sort(draw: Draw) -> Words:
    kind = draw.choice(["list", "set", "zset"])
    key = draw.choice(KEYS[kind][:2] if draw.chance(0.9) else [b"missing", b"h:1", b"u:1:*"])
    name = b"SORT_RO" if draw.chance(0.3) else b"SORT"
    stores = draw.chance(0.3 if name == b"SORT" else 0.02)
    is_alpha = draw.chance(0.5)
    patterns = UNIQUE_PATTERNS if is_alpha else NUMERIC_PATTERNS
    by = b"nosort" if draw.chance(0.2) and (stores or kind != "set") else draw.choice(patterns)
    gets = [[b"get", draw.choice([b"#", b"fixed", b"", b"paged:*", *NUMERIC_PATTERNS, *UNIQUE_PATTERNS])]
            for _ in range(3)]
    options = draw.some([b"BY", by], [b"LIMIT", draw.count(), draw.count()], [b"DESC"], [b"asc"], *gets)
    destination = [b"STORE", draw.choice([b"list2", b"list2", b"store", b"string0"])]
    words = [name, key, *[b"ALPHA"] * is_alpha, *options, *destination * stores]
    return words + [draw.choice([b"BY", b"GET", b"LIMIT", b"STORE"])] * draw.chance(0.02)


def draw_step(draw: Draw) -> list[Words]:
    if draw.chance(0.3):
        return [change(draw)]
    words = sort(draw)
    if draw.chance(0.1):
        return [[b"EVAL", draw.choice([CALL, CALL_RESP3]), b"0", *words]]
    step = [words, [b"LRANGE", b"list2", b"0", b"-1"], [b"TTL", b"string0"]]
    return [[b"WATCH", b"list2"], *step, [b"MULTI"], sort(draw), [b"EXEC"]] if draw.chance(0.1) else step


def draw_steps(draw: Draw, count: int) -> list[list[Words]]:
    start = [[b"SET", b"string0", b"1", b"EX", b"100000"]]
    for name, rank in zip(ELEMENTS, draw.sample(range(100), len(ELEMENTS))):
        start += [[b"SET", b"u:%s:*" % name, b"%d" % rank], [b"HSET", b"h:" + name, b"u", b"%d" % (100 - rank)]]
    start += [addition(draw, kind, key) for kind in ("list", "set", "zset") for key in KEYS[kind][:2]]
    return [start] + [draw_step(draw) for _ in range(count)]
