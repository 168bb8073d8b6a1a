"""Draws random commands on bitmaps, HyperLogLogs and conditions, valid and invalid. A step is as in
collection_commands.py."""
from collection_commands import BAD_NUMBERS, CALL, CALL_RESP3, KEYS, with_wrong_arity

EXTREMES = [b"9223372036854775807", b"-9223372036854775808", b"-9223372036854775807", b"4611686018427387904"]
BAD_TYPES = [b"", b"u", b"i", b"u0", b"u64", b"i65", b"I8", b"x8", b"i-1", b"u08"]
STALE = b"HYLL\x01" + bytes(10) + b"\x80"
DIGEST_OF_ABC = b"78af5f94892f3950"
OTHERS = [[b"RPUSH", b"list0", b"a"], [b"SADD", b"set0", b"a"], [b"SET", b"", b""]]


def number(draw, value):
    return b"%d" % value if draw.chance(0.97) else draw.choice(BAD_NUMBERS)


def wrap(draw, words, watches=True):
    """A step that runs the command directly, in a transaction or in a script."""
    words = with_wrong_arity(draw, words)
    if draw.chance(0.05):
        return [[b"MULTI"], words, [b"STRLEN", draw.key()], [b"EXEC"]]
    if draw.chance(0.08):
        return [[b"EVAL", draw.choice([CALL, CALL_RESP3]), b"0", *words]]
    if watches and draw.chance(0.03):
        return [[b"WATCH", draw.key()], words, [b"MULTI"], [b"EXEC"]]
    return [words]


# ---- bitmaps ----

def byte_offset(draw):
    """Often near a page boundary, or near the size at which a string is paged."""
    if draw.reach > 300 and draw.chance(0.6):
        return draw.choice([256, 4096, draw.reach - 4]) + draw.randint(-4, 3)
    return draw.randint(0, draw.reach)


def bit_offset(draw):
    if draw.chance(0.02):
        return draw.choice([b"-1", b"4294967296", b"#", b"#-1", b"#1", *BAD_NUMBERS])
    return b"%d" % (8 * byte_offset(draw) + draw.randint(0, 7))


def bit_range(draw):
    in_bits = draw.chance(0.4)

    def position():
        value = byte_offset(draw) * (8 if in_bits else 1) + draw.randint(0, 7 if in_bits else 0)
        return draw.choice(EXTREMES) if draw.chance(0.03) else number(draw, -value if draw.chance(0.4) else value)
    if in_bits or draw.chance(0.2):
        return [position(), position(), draw.word(b"BIT" if in_bits else b"BYTE")]
    return [position() for _ in range(draw.randint(0, 2))]


def field(draw, verb):
    signed = draw.chance(0.5)
    width = draw.choice([1, 2, 7, 8, 16, 33, 63, 64 if signed else 5, draw.randint(1, 63)])
    kind = draw.choice(BAD_TYPES) if draw.chance(0.01) else b"%s%d" % (b"i" if signed else b"u", width)
    words = [verb, kind, b"#%d" % (8 * byte_offset(draw) // width) if draw.chance(0.3) else bit_offset(draw)]
    if verb == b"GET":
        return words
    value = draw.choice([draw.randint(-3, 3), draw.getrandbits(width), (1 << width - 1) + draw.randint(-1, 1)])
    return words + [draw.choice(EXTREMES) if draw.chance(0.1) else number(draw, value * draw.choice([1, -1]))]


def bitfield(draw):
    def subcommand():
        if draw.chance(0.25):
            return [b"OVERFLOW", draw.word(b"WRAP", b"SAT", b"FAIL")]
        return field(draw, draw.choice([b"GET", b"SET", b"INCRBY"]))
    words = draw.many(subcommand, 5)
    # If every write fails, Redis grows the string without a notification.
    first = field(draw, b"SET") if b"FAIL" in words or b"fail" in words else []
    return [b"BITFIELD", draw.key(), *first, *words]


def contents(draw):
    size = byte_offset(draw)
    return draw.randbytes(size) if draw.chance(0.5) else draw.choice([b"\x00", b"\xff", b"0"]) * size


BITMAP_COMMANDS = [
    *[lambda d: [b"SETBIT", d.key(), bit_offset(d), d.word(b"0", b"1", b"1", b"1")]] * 6,
    *[lambda d: [b"GETBIT", d.key(), bit_offset(d)]] * 2,
    *[lambda d: [b"BITCOUNT", d.key(), *bit_range(d)]] * 4,
    *[lambda d: [b"BITPOS", d.key(), d.word(b"0", b"1", b"0", b"1", b"2"), *bit_range(d)]] * 5,
    *[bitfield] * 6,
    lambda d: [b"BITFIELD_RO", d.key(), *d.many(lambda: field(d, b"GET" if d.chance(0.95) else b"SET"))],
    lambda d: [b"BITOP", d.word(b"AND", b"OR", b"XOR"), d.key(), *d.keys()],
    lambda d: [b"BITOP", d.word(b"NOT"), d.key(), d.key()],
    lambda d: d.choice([[b"SET", d.key(), contents(d)], [b"DEL", d.key()], [b"RENAME", d.key(), d.key()],
                        [b"COPY", d.key(), d.key(), b"REPLACE"], [b"EXPIRE", d.key(), b"100000"]]),
    lambda d: d.choice([[b"APPEND", d.key(), d.randbytes(d.randint(0, 3))], [b"INCRBY", d.key(), b"1"],
                        [b"SETRANGE", d.key(), b"%d" % byte_offset(d), d.randbytes(d.choice([0, 1, 9, 600]))],
                        [b"INCRBYFLOAT", d.key(), b"1"], [b"PERSIST", d.key()]]),
    lambda d: d.choice([[b"GET", d.key()], [b"MGET", *d.keys()], [b"STRLEN", d.key()], [b"TYPE", d.key()],
                        [b"GETRANGE", d.key(), b"%d" % byte_offset(d), b"%d" % byte_offset(d)]]),
]


def bitmap_steps(draw, count):
    draw.reach = draw.size if draw.large else draw.choice([4, 20, 300, 4100, 6000])  # in bytes
    return [OTHERS] + [wrap(draw, draw.choice(BITMAP_COMMANDS)(draw)) for _ in range(count)]


# ---- HyperLogLogs ----

def elements(draw, count):
    return [draw.randbytes(draw.randint(0, 20)) if draw.chance(0.8) else b"%d" % draw.randint(0, 50)
            for _ in range(count)]


def dense_value(draw):
    """Repeats a few registers, which may be saturated or have ranks that no element gives."""
    low = draw.choice([0, 0, 20, 40, 49])
    ranks = [draw.choice([51, draw.randint(low, 51), draw.randint(low, 63)]) for _ in range(4 * draw.randint(1, 9))]
    packed = sum(rank << 6 * at for at, rank in enumerate(ranks)).to_bytes(len(ranks) * 6 // 8, "little")
    cache = (draw.getrandbits(20) if draw.chance(0.2) else 1 << 63).to_bytes(8, "little")
    return b"HYLL" + bytes(4) + cache + (packed * 4096)[:12288]


def sparse_value(draw):
    """Runs that are split and joined arbitrarily."""
    runs, left = [], 16384
    while left:
        length = min(left, draw.choice([draw.randint(1, 4), draw.randint(1, 64), draw.randint(1, 600)]))
        left -= length
        if length <= 4 and draw.chance(0.8):
            runs.append(bytes([0x80 | draw.choice([0, 0, 1, 31]) << 2 | length - 1]))
        else:
            runs.append(bytes([length - 1]) if length <= 64 else (0x4000 | length - 1).to_bytes(2, "big"))
    return STALE + b"".join(runs)


def corrupt_step(draw):
    """Uses a key of its own, because Redis keeps what a command has changed before it fails."""
    value = sparse_value(draw)
    value = draw.choice([value + draw.randbytes(3), value[:draw.randint(0, len(value) - 1)], b"X" + value[1:],
                         value[:4] + draw.choice([b"\x00", b"\x02"]) + value[5:], dense_value(draw)[:-1]])
    return [[b"SET", b"corrupt", value], [b"PFCOUNT", b"corrupt"], [b"PFCOUNT", draw.key(), b"corrupt"],
            [b"PFMERGE", b"corrupt"], [b"PFADD", b"corrupt", *elements(draw, 1)], [b"DEL", b"corrupt"]]


HLL_COMMANDS = [
    *[lambda d: [b"PFADD", d.key(), *elements(d, d.randint(0, 4))]] * 12,
    lambda d: [b"PFADD", d.key(), *elements(d, d.choice([10, 10, 10, 40, 700 if d.chance(0.3) else 0]))],
    *[lambda d: [b"PFCOUNT", d.key()]] * 3,
    lambda d: [b"PFCOUNT", *d.keys()],
    lambda d: [b"PFMERGE", *d.keys()],
    lambda d: [b"GET", d.key()],
    lambda d: d.choice([[b"DEL", d.key()], [b"RENAME", d.key(), d.key()], [b"EXPIRE", d.key(), b"100000"],
                        [b"PERSIST", d.key()], [b"STRLEN", d.key()]]),
]


def hll_step(draw):
    if draw.chance(0.005):
        return corrupt_step(draw)
    if draw.chance(0.005):
        return [[b"SET", draw.key(), draw.choice([dense_value, sparse_value])(draw)]]
    words = draw.choice(HLL_COMMANDS)(draw)
    return wrap(draw, words, watches=words[0] != b"PFCOUNT")  # there Redis writes its cache


def hll_steps(draw, count):
    first = [[b"PFADD", KEYS["string"][0], *elements(draw, 1500)]] if draw.large else []
    return [OTHERS + first] + [hll_step(draw) for _ in range(count)]


# ---- conditions and options of newer versions ----

def value(draw):
    return draw.choice([b"abc", b"abc", b"", b"ifeq", b"get", b"12", bytes(5000)])


def condition(draw, names):
    name = draw.word(*names)
    digests = [DIGEST_OF_ABC, DIGEST_OF_ABC.upper(), b"0" * 16, b"z" * 16]
    return [name, draw.choice(digests) if name.upper().startswith(b"IFD") else value(draw)]


def conditional_set(draw, names):
    """Redis 8 accepts some combinations of conditions by accident, so there is one at most."""
    guard = condition(draw, names) if draw.chance(0.7) else [draw.choice([b"NX", b"XX"])]
    return [b"SET", draw.key(), value(draw), *draw.some(
        guard, [b"GET"], draw.choice([[b"KEEPTTL"], [b"EX", b"100000"], [b"EX", b"0"], [b"EXAT", b"99999999999"]]))]


ALL_CONDITIONS = b"IFEQ", b"IFNE", b"IFDEQ", b"IFDNE"
NEWER_COMMANDS = [
    lambda d: d.choice([[b"SETBIT", d.key(), b"39999", d.word(b"0", b"1")], [b"PERSIST", d.key()]]),
    lambda d: d.choice([[b"ZADD", b"zset0", b"%g" % (d.randint(1, 9) / 2), value(d)],
                        [b"HSET", b"hash0", value(d), b"1"]]),
    lambda d: [d.choice([b"ZRANK", b"ZREVRANK"]), d.key("zset"), value(d), *d.some([b"WITHSCORE"])],
    lambda d: [b"HSCAN", d.key("hash"), b"0", *d.some([b"NOVALUES"], [b"MATCH", d.choice([b"*b*", b"novalues"])]),
               b"COUNT", b"100"],
]
REDIS_COMMANDS = NEWER_COMMANDS + [
    *[lambda d: conditional_set(d, ALL_CONDITIONS)] * 5,
    *[lambda d: [b"DELEX", d.key(), *(condition(d, ALL_CONDITIONS) if d.chance(0.9) else [])]] * 2,
    lambda d: [b"DELEX", d.key(), b"IFDEQ", b"short"],
    lambda d: [b"DIGEST", d.key()],
]
VALKEY_COMMANDS = NEWER_COMMANDS + [
    *[lambda d: conditional_set(d, [b"IFEQ"])] * 4,
    *[lambda d: [b"DELIFEQ", d.key(), value(d)]] * 2,
]


def newer_steps(commands):
    def draw_steps(draw, count):
        return [OTHERS] + [wrap(draw, draw.choice(commands)(draw)) for _ in range(count)]
    return draw_steps
