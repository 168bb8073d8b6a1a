"""Compares the replies to commands on consumer groups with Redis', apart from their clocks."""
from typing import Any

import group_commands
import redis_comparison
from collection_commands import CALL, CALL_RESP3, KEYS


def without_clock(reply: Any, name: bytes | None = None) -> Any:
    """Rounds idle times and dates, and removes the fields that describe Redis' radix tree."""
    kind, content = reply
    if isinstance(content, list):
        names = [None] + [part[1] if isinstance(part[1], bytes) else None for part in content]
        return kind, [without_clock(*pair) for pair in zip(content, names)]
    if name in (b"radix-tree-keys", b"radix-tree-nodes"):
        return kind, None
    if kind == ":" and name in (b"idle", b"inactive") and content != b"-1":
        return kind, round(int(content) / group_commands.UNIT_MS)
    if kind == ":" and abs(int(content) - group_commands.BEGIN_MS) < 10 * group_commands.UNIT_MS:
        return kind, "date", round((int(content) - group_commands.BEGIN_MS) / group_commands.UNIT_MS)
    return reply


def without_fields(reply: Any, omitted: tuple[bytes, ...], is_ordered: bool) -> Any:
    """Removes fields from the maps in a reply of XINFO."""
    kind, content = reply
    if not isinstance(content, list):
        return reply
    parts = [without_fields(part, omitted, is_ordered) for part in content]
    if not any(name in (b"name", b"length") for _, name in parts[::2]):
        return kind, parts
    pairs = [pair for pair in zip(parts[::2], parts[1::2]) if pair[0][1] not in omitted]
    return kind, [part for pair in (pairs if is_ordered else sorted(pairs)) for part in pair]


def comparable_xinfo(words: list[bytes], reply: Any, omitted: tuple[bytes, ...]) -> Any:
    """A script's map is a Lua table, whose order depends on all of its fields."""
    return without_clock(without_fields(reply, omitted, CALL_RESP3 not in words))


class Groups(redis_comparison.Comparison):
    draw_steps = staticmethod(group_commands.draw_steps)

    @staticmethod
    def comparable(words: list[bytes], reply: Any) -> Any:
        name = words[3] if words[0] == b"EVAL" and words[1] in (CALL, CALL_RESP3) else words[0]
        kind, rows = reply
        if name == b"XPENDING" and kind == "*" and rows and rows[0][0] == "*":
            return [(*row[:2], without_clock(row[2], b"idle"), row[3]) for _, row in rows]
        if name == b"XINFO":
            # Redis 7.0 lacks two of these, and miscounts the others after trimming.
            return comparable_xinfo(words, reply, (b"inactive", b"active-time", b"entries-read", b"lag"))
        return redis_comparison.comparable(words, reply)

    def difference(self, protocol: bytes, steps: list[Any], keys: list[bytes]) -> Any:
        last = [[b"XINFO", b"STREAM", key, b"FULL", b"COUNT", b"0"] for key in KEYS["stream"]]
        return super().difference(protocol, [*steps, last], keys)
