"""The kinds of heavy use. A load prepares its keys, works on them, and reads back the result.

Each phase is a list of scripts that run concurrently. The nth script of every phase uses the same connection."""
import functools
import random
import threading
from abc import ABC, abstractmethod
from dataclasses import dataclass, replace

from mailraft.stress.overload.client import ALL, OK, STREAM, Script, array, bulk, command, integer, listed

KIB, MIB = 1 << 10, 1 << 20
ROLES = ("the leader", "follower A", "follower B")
NOISE = random.Random(0).randbytes(65521).translate(bytes(97 + i % 26 for i in range(256)))  # a prime length


@functools.cache
def filler(size: int) -> bytes:
    return (NOISE * (size // len(NOISE) + 1))[:size]


def value(client: int, number: int, size: int) -> bytes:
    """The size must be at least 16."""
    return b"%05d:%09d:" % (client, number) + filler(size - 16)


def amount(size: int) -> str:
    return f"{size / MIB:.4g} MiB" if size >= MIB else f"{size / KIB:.4g} KiB" if size >= KIB else f"{size} bytes"


@dataclass(frozen=True)
class Dice:
    """Draws the parameters of one load."""
    source: random.Random
    volume: int  # bytes that the load may store or transfer; other costs are scaled to this too

    def pick(self, *choices: int) -> int:
        return self.source.choice(choices)

    def size(self, least: int = 16) -> int:
        sizes = (16, 200, 1000, 16 * KIB, 100_000, MIB, 3 * MIB, 8 * MIB, 10_000_000, 32 * MIB)
        return self.pick(*(size for size in sizes if least <= size <= self.volume))

    def split(self, size: int) -> tuple[int, int]:
        """Connections, and values of this size for each. A small value costs as much as 2 KiB."""
        total = self.volume // max(size, 2 * KIB)
        connections = min(total, self.pick(1, 1, 4, 16, 64))
        return connections, total // connections

    def depth(self, count: int) -> int:
        """At most 100 round trips, which keeps a run on slow links short."""
        return self.pick(STREAM, ALL, ALL, max(self.pick(1, 16, 1000), count // 100))

    def read_rate(self, connections: int) -> int:
        return self.pick(0, 0, self.volume // connections // 2)


@dataclass(frozen=True)
class Load(ABC):
    connections: int
    count: int  # commands per connection
    size: int  # bytes per value, unless the subclass says otherwise
    depth: int = ALL
    read_rate: int = 0
    at: int = 0  # index in ROLES

    @classmethod
    def draw(cls, dice: Dice) -> "Load":
        size = dice.size()
        connections, count = dice.split(size)
        return cls(connections, count, size, dice.depth(count), dice.read_rate(connections))

    @property
    def name(self) -> str:
        """Also the prefix of its keys, so a plan can have one load of each kind."""
        return type(self).__name__.lower()

    def __str__(self) -> str:
        style = {ALL: "all sent before reading", STREAM: "streamed"}.get(self.depth, f"depth {self.depth}")
        pace = f", read at {amount(self.read_rate)}/s" if self.read_rate else ""
        return f"{self.name} at {ROLES[self.at]}: {self.connections} x {self.count} {self.subject()}, {style}{pace}"

    @abstractmethod
    def subject(self) -> str:
        """What `count` counts."""

    def prepare(self) -> list[Script]:
        return []

    def work(self) -> list[Script]:
        return [replace(self.script(client), depth=self.depth, read_rate=self.read_rate)
                for client in range(self.connections)]

    @abstractmethod
    def script(self, client: int) -> Script:
        """The work of one connection."""

    def verify(self) -> list[Script]:
        return []


class Bulk(Load):
    @classmethod
    def draw(cls, dice: Dice) -> Load:
        return replace(super().draw(dice), read_rate=0)

    def subject(self) -> str:
        return f"SETs of {amount(self.size)}"

    def script(self, client: int) -> Script:
        """With NX, a second execution has a different reply."""
        return Script("SET", self.count,
                      lambda i: command(b"SET", f"{self.name}:{client}:{i}", value(client, i, self.size), b"NX"),
                      lambda _: OK)

    def verify(self) -> list[Script]:
        return [Script("GET", self.connections * self.count,
                       lambda i: command(b"GET", f"{self.name}:{i // self.count}:{i % self.count}"),
                       lambda i: bulk(value(i // self.count, i % self.count, self.size)),
                       max(1, 8 * MIB // max(self.size, KIB)))]


class Crowd(Bulk):
    """Many connections with one large value each, whose last bytes arrive together."""

    @classmethod
    def draw(cls, dice: Dice) -> Load:
        size = dice.size(least=100_000)
        return cls(min(500, dice.volume // size), 1, size)

    def work(self) -> list[Script]:
        gate = threading.Barrier(self.connections, timeout=10)
        return [replace(script, gate=gate) for script in super().work()]


class Reads(Load):
    @property
    def keys(self) -> int:
        return max(1, min(7, 16 * MIB // self.size))

    def key(self, position: int) -> bytes:
        """Long, so that a deep pipeline does not fit into the socket buffers."""
        return b"reads:%d:" % (position % self.keys) + filler(min(self.size // 8, 32 * KIB))

    def subject(self) -> str:
        return f"GETs of {amount(self.size)}"

    def prepare(self) -> list[Script]:
        return [Script("SET", self.keys, lambda i: command("SET", self.key(i), value(0, i, self.size)), lambda _: OK)]

    @functools.cached_property
    def exchanges(self) -> list[tuple[bytes, bytes]]:
        return [(command("GET", self.key(i)), bulk(value(0, i, self.size))) for i in range(self.keys)]

    def script(self, client: int) -> Script:
        return listed("GET", (self.exchanges * (self.count // self.keys + 1))[:self.count])


@dataclass(frozen=True)
class Pops(Load):
    """Each connection drains its own list, except for a last element, which a repeated pop would take."""
    batch: int = 1  # elements per LPOP

    @classmethod
    def draw(cls, dice: Dice) -> Load:
        size = dice.size()
        connections, elements = dice.split(size)
        batch = max(1, min(dice.pick(1, 10, 1000), elements, 4 * MIB // size))
        count = elements // batch
        return cls(connections, count, size, dice.depth(count), dice.read_rate(connections), batch=batch)

    def subject(self) -> str:
        return f"LPOPs of {self.batch} x {amount(self.size)}"

    def prepare(self) -> list[Script]:
        total, step = self.count * self.batch, max(1, min(1000, MIB // self.size))

        def fill(client: int) -> Script:
            def request(i: int) -> bytes:
                return command("RPUSH", f"pops:{client}", *(value(client, n, self.size) if n < total else b"last"
                                                            for n in range(total + 1)[i * step:(i + 1) * step]))
            return Script("RPUSH", total // step + 1, request, lambda i: integer(min(total + 1, (i + 1) * step)), 4)
        return [fill(client) for client in range(self.connections)]

    def script(self, client: int) -> Script:
        request = command("LPOP", f"pops:{client}", self.batch)
        return Script("LPOP", self.count, lambda _: request,
                      lambda i: array([bulk(value(client, i * self.batch + n, self.size)) for n in range(self.batch)]))

    def verify(self) -> list[Script]:
        return [Script("LLEN", self.connections, lambda i: command("LLEN", f"pops:{i}"), lambda _: integer(1), ALL)]


@dataclass(frozen=True)
class Costly(Load):
    """Short requests that each visit the `size` members of a set. Every tenth request increments a counter."""
    kind: str = "SINTERCARD"

    REQUESTS = {
        "SINTERCARD": command("SINTERCARD", 2, "costly:a", "costly:b"),
        "SINTERSTORE": command("SINTERSTORE", "costly:both", "costly:a", "costly:b"),
        "ZUNIONSTORE": command("ZUNIONSTORE", "costly:both", 2, "costly:a", "costly:b"),
        "EVAL": command("EVAL", "return #redis.call('SMEMBERS', KEYS[1])", 1, "costly:a"),
    }

    @classmethod
    def draw(cls, dice: Dice) -> Load:
        size = dice.pick(200, 1500, 20000)
        total = max(10, dice.volume // 48 // size)
        connections = min(total // 10, dice.pick(1, 8, 64))
        count = total // connections
        return cls(connections, count, size, dice.depth(count), kind=dice.source.choice(list(cls.REQUESTS)))

    def subject(self) -> str:
        return f"{self.kind}s over {self.size} members"

    def prepare(self) -> list[Script]:
        members = [b"m%d" % i for i in range(self.size)]
        return [listed("SADD", [(command("SADD", f"costly:{key}", *members), integer(self.size)) for key in "ab"])]

    def script(self, client: int) -> Script:
        increment = command("INCR", f"costly:{client}")
        return Script(self.kind, self.count, lambda i: increment if i % 10 == 9 else self.REQUESTS[self.kind],
                      lambda i: integer((i + 1) // 10 if i % 10 == 9 else self.size))

    def verify(self) -> list[Script]:
        return [Script("GET", self.connections, lambda i: command("GET", f"costly:{i}"),
                       lambda _: bulk(b"%d" % (self.count // 10)), ALL)]


@dataclass(frozen=True)
class Garbage(Load):
    """One connection deletes a long list, and then replaces a large string repeatedly with short requests."""
    kind: str = "BITOP"
    pushes: int = 100  # of 10,000 elements of 100 bytes

    @classmethod
    def draw(cls, dice: Dice) -> Load:
        size = dice.size(least=MIB)
        count = 8 * dice.volume // size
        return cls(1, count, size, dice.depth(count), kind=dice.source.choice(("BITOP", "COPY", "SETRANGE")),
                   pushes=dice.volume // (2 * MIB))

    def subject(self) -> str:
        return f"{self.kind}s of {amount(self.size)} after a DEL of {self.pushes * 10000} elements"

    def prepare(self) -> list[Script]:
        push = command("RPUSH", "garbage:list", *[filler(100)] * 10000)
        return [listed("RPUSH and SETRANGE", [
            *((push, integer(10000 * (i + 1))) for i in range(self.pushes)),
            (command("SETRANGE", "garbage:from", self.size - 1, "x"), integer(self.size))], 4)]

    def script(self, client: int) -> Script:
        exchange = {"BITOP": (command("BITOP", "OR", "garbage:to", "garbage:to", "garbage:from"), integer(self.size)),
                    "COPY": (command("COPY", "garbage:from", "garbage:to", "REPLACE"), integer(1)),
                    "SETRANGE": (command("SETRANGE", "garbage:to", self.size - 1, "x"), integer(self.size))}[self.kind]
        return listed(self.kind, [(command("DEL", "garbage:list"), integer(1))] + [exchange] * self.count)

    def verify(self) -> list[Script]:
        return [listed("EXISTS and GET", [(command("EXISTS", "garbage:list"), integer(0)),
                                          (command("GET", "garbage:to"), bulk(bytes(self.size - 1) + b"x"))])]
