"""What commands do to keys, in the words of raftcheck: get, set, append, cas, incr, del.

Each function gets the answer, or UNKNOWN, and the command's arguments. It returns a list of (operation,
answer), all of which happened at one instant; where the outcome is unknown, those that may have. What it
does not understand makes it raise an error."""
from mailraft.harness.resp import UNKNOWN


class Later:
    """Instead of an answer: the operation happens some time, or never."""

    def __init__(self, after_ns):
        self.after_ns = after_ns  # since the command, at least


# A server may count a little faster than we do.
EARLY = 0.98


def ends(key, seconds):
    return ("del", key), Later(int(seconds * EARLY * 10**9))


# What EX and PX count in, in seconds. By the wall clock (EXAT) a key may end at once, or never.
TIMES = {b"EX": 1, b"PX": 0.001}


def options(words, flags):
    """Those of SET and GETEX: the flags, and the seconds that the key lives at least, or None."""
    found, seconds = set(), None
    words = [word.upper() for word in words]
    while words:
        word = words.pop(0)
        if word in TIMES and seconds is None and words:
            seconds = int(words.pop(0)) * TIMES[word]
        elif word == b"SESSION" and seconds is None and words:
            words.pop(0)
            seconds = 0  # the session may end at any time
        elif word in flags:
            found.add(word)
        else:
            raise ValueError
    return found, seconds


def do_set(answer, key, value, *more):
    flags, seconds = options(more, (b"NX", b"XX", b"GET", b"KEEPTTL"))
    if answer is UNKNOWN or b"GET" not in flags:
        was_set = answer is not None
    else:
        was_set = {b"NX": answer is None, b"XX": answer is not None}.get(
            next(iter(flags & {b"NX", b"XX"}), None), True)
    operations = [(("get", key), answer)] if b"GET" in flags else []
    if b"NX" in flags and b"GET" not in flags:
        operations.append((("cas", key, None, value), int(was_set)))
    elif was_set:
        operations.append((("set", key, value), b"OK"))
    elif b"GET" not in flags:
        operations.append((("get", key), None))  # XX: there was nothing
    return operations + ([ends(key, seconds)] if seconds is not None and was_set else [])


def do_getex(answer, key, *more):
    _, seconds = options(more, (b"PERSIST",))
    return [(("get", key), answer)] + ([ends(key, seconds)] if seconds is not None else [])


def do_mset(answer, *words):
    if len(words) % 2:
        raise ValueError
    return [(("set", *pair), answer) for pair in zip(words[::2], words[1::2])]


def do_msetnx(answer, *words):
    """Where one of the keys was there, nothing happened. Of a key that is named twice the last value counts."""
    values = {key: value for (_, key, value), _ in do_mset(answer, *words)}
    return [(("cas", key, None, value), 1) for key, value in values.items()] if answer != 0 else []


def do_del(answer, *keys):
    """Which of several were there is told only if all were, or none."""
    keys = list(dict.fromkeys(keys))
    if answer is UNKNOWN or answer in (0, len(keys)):
        return [(("del", key), int(answer != 0)) for key in keys]
    return [(("set", key, None), b"OK") for key in keys]


def do_expire(unit):
    def run(answer, key, time, *flags):
        if answer == 0:
            return []
        return [ends(key, int(time) * unit)] if int(time) > 0 else [(("del", key), 1)]
    return run


def do_incr(sign):
    return lambda answer, key, by=b"1": [(("incr", key, sign * int(by)), answer)]


def do_raft_get(answer, key):
    """It answers value and revision, or nothing."""
    return [(("get", key), (answer or [None])[0] if answer is not UNKNOWN else answer)]


def same(kind, length):
    """A command that is an operation."""
    def run(answer, *words):
        if len(words) != length:
            raise ValueError
        return [((kind, *words), answer)]
    return run


ALL = {
    b"get": same("get", 1),
    b"mget": lambda answer, *keys: [
        (("get", key), answer if answer is UNKNOWN else answer[place]) for place, key in enumerate(keys)],
    b"set": do_set,
    b"setnx": lambda answer, key, value: [(("cas", key, None, value), answer)],
    b"setex": lambda answer, key, time, value: do_set(answer, key, value, b"EX", time),
    b"psetex": lambda answer, key, time, value: do_set(answer, key, value, b"PX", time),
    b"getset": lambda answer, key, value: [(("get", key), answer), (("set", key, value), b"OK")],
    b"getdel": lambda answer, key: [(("get", key), answer), (("del", key), int(answer is not None))],
    b"getex": do_getex,
    b"mset": do_mset,
    b"msetnx": do_msetnx,
    b"append": same("append", 2),
    b"incr": do_incr(1), b"incrby": do_incr(1), b"decr": do_incr(-1), b"decrby": do_incr(-1),
    b"del": do_del, b"unlink": do_del,
    b"cas": same("cas", 3),
    b"raft.get": do_raft_get,
    # A revision says no more here than that nothing happens where it is another one.
    b"raft.cas": lambda answer, key, _, value: [(("set", key, value), b"OK")] if answer else [],
    b"expire": do_expire(1), b"pexpire": do_expire(0.001),
    b"persist": lambda answer, key: [],
    b"raft.bind": lambda answer, key, session: [ends(key, 0)],
}
