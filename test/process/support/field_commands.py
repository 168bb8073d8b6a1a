"""Draws random commands on the expiry of hash fields, and XREAD with `+`, as collection_commands.py does for others.

No field expires during a run: a time has either passed, or is days ahead. Valkey orders and words its errors
differently from Redis, and has other events for a past time, so it gets neither."""
import dataclasses

from collection_commands import BAD_NUMBERS, CALL, CALL_RESP3, HASH, KEYS, fill

GRID_SECONDS = 100000  # TTLs are multiples of this, so that they differ by more than a run takes
FIRST_DATE = 9 * 10 ** 9
UNITS = {b"HEXPIRE": b"EX", b"HPEXPIRE": b"PX", b"HEXPIREAT": b"EXAT", b"HPEXPIREAT": b"PXAT"}
PLAIN = b"HTTL HPTTL HEXPIRETIME HPEXPIRETIME HPERSIST HGETDEL".split()
OLDER = b"HSET HSET HSET HSETNX HDEL HLEN HMGET".split()
STRAY = [b"FIELDS", b"NX", b"xx", b"FNX", b"FXX", b"PERSIST", b"KEEPTTL", b"frob", b"-1", b"0", b"9" * 15, *BAD_NUMBERS]


@dataclasses.dataclass
class Time:
    """A reported TTL or date. Only the codes and the drawn dates do not depend on when the command ran."""
    number: int
    per_second: int

    def __eq__(self, other):
        is_exact = min(self.number, other.number) < 0 or self.number >= FIRST_DATE * self.per_second
        return abs(self.number - other.number) <= (0 if is_exact else 60 * self.per_second)


def draw_time(draw, unit):
    """No TTL is drawn twice in a run, because the result of GT and LT would depend on the clock."""
    if not draw.for_valkey and draw.chance(0.1):
        return b"0"
    seconds = FIRST_DATE + draw.randint(0, 3) if unit.endswith(b"AT") else GRID_SECONDS * draw.ttls.pop()
    return b"%d" % (seconds * 1000 if unit.startswith(b"P") else seconds)


def draw_call(draw):
    """Returns the name, key and time, and the groups of words that follow them."""
    name = draw.choice([*UNITS, *PLAIN, b"HGETEX", b"HGETEX", b"HSETEX", b"HSETEX", b"HSETEX"])
    fields = draw.elements()
    words = [word for field in fields for word in (field, draw.integer())] if name == b"HSETEX" else fields
    head, options = [name, draw.key()], []
    if name in UNITS:
        head.append(draw_time(draw, UNITS[name]))
        options = [[draw.choice([b"NX", b"XX", b"GT", b"lt"])]]
    elif name not in PLAIN:
        unit = draw.choice([*UNITS.values(), b"KEEPTTL" if name == b"HSETEX" else b"PERSIST"])
        options = [[unit, draw_time(draw, unit)] if unit in UNITS.values() else [unit]]
        options += [[draw.choice([b"FNX", b"fxx"])]] if name == b"HSETEX" else []
    return head, [option for option in options if draw.chance(0.6)] + [[b"FIELDS", b"%d" % len(fields), *words]]


def draw_command(draw):
    draw.near = draw.randrange(draw.size)
    if draw.chance(0.25):
        name = draw.choice(OLDER)
        return [name, *HASH[name](draw)]
    if draw.chance(0.12):
        return draw.choice([[b"RENAME", draw.key(), draw.key()], [b"COPY", draw.key(), draw.key(), b"REPLACE"],
                            [b"HINCRBY", draw.key(), draw.element(), b"1"], [b"MOVE", draw.key(), b"1"],
                            [b"HINCRBYFLOAT", draw.key(), draw.element(), b"1"],
                            [b"XADD", b"stream0", b"1-*", b"f", draw.integer()],
                            [b"XREAD", b"COUNT", b"2", b"STREAMS", b"stream0", draw.key("stream"), b"+", b"+"]])
    head, groups = draw_call(draw)
    if not draw.for_valkey and draw.chance(0.2):
        groups += draw.choice([[], [draw.choice(groups)], [[draw.choice(STRAY)]]])
        draw.shuffle(groups)
    words = sum(groups, head)
    if not draw.for_valkey and draw.chance(0.1):
        words[draw.randint(2, len(words) - 1)] = draw.choice(STRAY)
    return words


def draw_steps(draw, count, for_valkey=False):
    draw.for_valkey = for_valkey
    draw.ttls = draw.sample(range(1, 20000), 2 * count)
    steps = [[[b"SET", b"string0", b"1"]], fill(draw, "hash", KEYS["hash"][0], draw.size * 3 // 4)]
    for _ in range(count):
        words = draw_command(draw)
        if draw.chance(0.05):
            steps.append([[b"MULTI"], words, draw_command(draw), [b"EXEC"]])
        elif draw.chance(0.08):
            steps.append([[b"EVAL", draw.choice([CALL, CALL_RESP3]), b"0", *words]])
        elif draw.chance(0.08):
            steps.append([[b"WATCH", words[1]], words, [b"MULTI"], [b"EXEC"]])
        else:
            steps.append([words])
    return steps
