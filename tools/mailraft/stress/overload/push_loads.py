"""Loads whose clients receive messages that they have not requested: pub/sub, notifications and invalidations."""
import functools
from dataclasses import dataclass, replace

from mailraft.stress.overload.client import ALL, OK, Script, array, bulk, command, integer, listed
from mailraft.stress.overload.loads import KIB, MIB, Dice, Load, amount, value


@dataclass(frozen=True)
class Channels(Load):
    """Each connection subscribes to all channels in one command, as libraries do after a reconnect.

    The publisher uses the same server, because messages between servers may be dropped under load."""
    channels: int = 1

    @classmethod
    def draw(cls, dice: Dice) -> Load:
        size, connections = dice.pick(16, 1000, 100_000), dice.pick(1, 4, 16)
        count = min(10000, dice.volume // 2 // connections // max(size, KIB))
        return cls(connections, count, size, dice.depth(count), dice.read_rate(connections),
                   channels=dice.pick(1, 100, 2000, 10000))

    def subject(self) -> str:
        return f"messages of {amount(self.size)} on {self.channels} channels"

    def channel(self, position: int) -> bytes:
        return b"channel:%d" % (position * 7919 % self.channels)  # a prime, so this visits every channel

    def prepare(self) -> list[Script]:
        names = [self.channel(i) for i in range(self.channels)]
        replies = b"".join(array([bulk(b"subscribe"), bulk(name), integer(i + 1)]) for i, name in enumerate(names))
        return [listed("SUBSCRIBE", [(command("SUBSCRIBE", *names), replies)])] * self.connections

    def script(self, client: int) -> Script:
        return Script("subscriber", self.count, lambda _: b"",
                      lambda i: array([bulk(b"message"), bulk(self.channel(i)), bulk(value(0, i, self.size))]))

    def work(self) -> list[Script]:
        return [*super().work(),
                Script("PUBLISH", self.count, lambda i: command(b"PUBLISH", self.channel(i), value(0, i, self.size)),
                       lambda _: integer(self.connections), self.depth)]


class Broadcast(Load):
    """Large messages for many subscribers. Every second one has a pattern of its own.

    A copy for each subscriber would exceed the server's memory. Redis makes those copies, and can fail this load."""

    @classmethod
    def draw(cls, dice: Dice) -> Load:
        size = min(dice.pick(100_000, 2_000_000, 8 * MIB), dice.volume)
        connections = min(600, 6 * dice.volume // size)
        return cls(connections, min(3, 6 * dice.volume // size // connections), size)

    def subject(self) -> str:
        return f"messages of {amount(self.size)} on one channel"

    @staticmethod
    def pattern(client: int) -> bytes:
        return b"broadcas[t%d]" % client

    def prepare(self) -> list[Script]:
        def subscription(verb: bytes, name: bytes) -> Script:
            return listed("SUBSCRIBE", [(command(verb, name), array([bulk(verb), bulk(name), integer(1)]))])
        return [subscription(b"psubscribe", self.pattern(client)) if client % 2 else
                subscription(b"subscribe", b"broadcast") for client in range(self.connections)]

    @functools.cached_property
    def texts(self) -> list[bytes]:
        return [bulk(value(0, i, self.size)) for i in range(self.count)]

    def script(self, client: int) -> Script:
        """The head and the text count as two replies, so that all clients compare with one copy of the text."""
        kind = b"*4\r\n" + bulk(b"pmessage") + bulk(self.pattern(client)) if client % 2 else \
            b"*3\r\n" + bulk(b"message")
        return Script("subscriber", 2 * self.count, lambda _: b"",
                      lambda i: self.texts[i // 2] if i % 2 else kind + bulk(b"broadcast"))

    def work(self) -> list[Script]:
        return [*super().work(),
                Script("PUBLISH", self.count, lambda i: command(b"PUBLISH", b"broadcast", value(0, i, self.size)),
                       lambda _: integer(self.connections), ALL)]


class Notifications(Load):
    """Subscribers of keyspace events hear of every key of one transaction, which is larger than the change history."""
    PATTERN = b"__keyspace@0__:notifications:*"

    @classmethod
    def draw(cls, dice: Dice) -> Load:
        size = dice.pick(1000, 100_000)
        return cls(dice.pick(1, 4), min(24_000_000, dice.volume // 2) // size, size)

    def subject(self) -> str:
        return f"events of a transaction with SETs of {amount(self.size)}"

    def prepare(self) -> list[Script]:
        confirmation = array([bulk(b"psubscribe"), bulk(self.PATTERN), integer(1)])
        return [listed("PSUBSCRIBE", [(command("CONFIG", "SET", "notify-keyspace-events", "K$"), OK),
                                      (command("PSUBSCRIBE", self.PATTERN), confirmation)])] * self.connections

    def script(self, client: int) -> Script:
        return Script("subscriber", self.count, lambda _: b"", lambda i: array(
            [bulk(b"pmessage"), bulk(self.PATTERN), bulk(b"__keyspace@0__:notifications:%d" % i), bulk(b"set")]))

    def work(self) -> list[Script]:
        sets = [(command("SET", f"notifications:{i}", value(0, i, self.size)), b"+QUEUED\r\n")
                for i in range(self.count)]
        return [*super().work(), listed("transaction", [(command("MULTI"), OK), *sets,
                                                        (command("EXEC"), array([OK] * self.count))], ALL)]


class Tracking(Load):
    """A cached key changes while its client has yet to read a long pipeline. Small replies come first, so that the
    server underestimates the others."""
    SMALL_READS = 1000

    @classmethod
    def draw(cls, dice: Dice) -> Load:
        size, connections = dice.pick(100_000, MIB), dice.pick(1, 1, 4)
        return cls(connections, max(1, dice.volume // connections // size), size, read_rate=dice.volume)

    def subject(self) -> str:
        return f"GETs of {amount(self.size)} with CLIENT TRACKING"

    def prepare(self) -> list[Script]:
        hello = command("CLIENT", "REPLY", "SKIP") + command("HELLO", 3)
        return [listed("CLIENT TRACKING", [
            (command("MSET", f"tracking:large:{client}", value(0, 0, self.size), f"tracking:small:{client}", 1), OK),
            (hello + command("CLIENT", "TRACKING", "ON"), OK),
            (command("GET", f"tracking:flag:{client}"), b"_\r\n")]) for client in range(self.connections)]

    def script(self, client: int) -> Script:
        small = command("GET", f"tracking:small:{client}"), bulk(b"1")
        large = command("GET", f"tracking:large:{client}"), bulk(value(0, 0, self.size))
        return replace(listed("GET", [small] * self.SMALL_READS + [large] * self.count),
                       cached_key=b"tracking:flag:%d" % client)
