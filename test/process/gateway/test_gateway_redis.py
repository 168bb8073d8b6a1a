"""Random commands get the same replies through raftgate as from Redis 8, while links break and servers are killed.

Half of the broken links deliver their last input late, after the move. DURATION sets the seconds of `Pipelines`."""
import contextlib
import itertools
import os
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import collection_commands
import group_commands
import group_comparison
from cluster import PATIENCE
from current_redis import Current, adapted
from gateways import WithGateway
from mailraft.harness import resp
from redis_comparison import Subject
from redis_sides import Side, short

pytestmark = pytest.mark.nightly

SECONDS = float(os.environ.get("DURATION", 60))
SCRIPT = "redis.call('incr', KEYS[1]) return redis.call('get', KEYS[1])"


class Moving(Current, WithGateway):
    def setUp(self):
        super().setUp()
        self.one.kill()
        self.one = self.start(relayed=True)
        self.kills = 0

    def cluster(self, count=3, settings=""):
        return super().cluster(count, settings, f"cluster-of-{count}")

    def break_link(self, dice):
        """Of the server that has recently had the most input."""
        before = {relay: relay.input_bytes for relay in self.relays.values()}
        time.sleep(dice.uniform(0.01, 0.1))
        relay = max(before, key=lambda each: each.input_bytes - before[each])
        is_late = dice.random() < 0.5
        passages = relay.hold_input() if is_late else relay.drop_output()
        time.sleep(dice.uniform(0, 0.01))
        for passage in passages:
            passage.abandon()
            if is_late:
                threading.Timer(dice.uniform(0, 0.1), passage.deliver_held_input).start()
            threading.Timer(dice.uniform(0, 0.3), passage.close).start()

    @contextlib.contextmanager
    def disturbed(self):
        stopping = threading.Event()

        def break_links():
            dice = random.Random()
            while not stopping.is_set():
                self.break_link(dice)
                self.gateway.wait_until_ready()

        def kill_servers():
            for server in itertools.cycle(self.members.servers):
                if stopping.wait(2):
                    return
                self.restart(server)
                self.kills += 1
        with ThreadPoolExecutor(2) as pool:  # its threads must outlive the servers that they start
            futures = [pool.submit(break_links), pool.submit(kill_servers)]
            try:
                yield
            finally:
                stopping.set()
            for future in futures:
                future.result()
            self.assertEqual(len(set(self.members.wait_until_equal())), 1)
        print(f"{self.gateway.moves()} moves, {self.kills} kills")
        self.assertEqual(self.gateway.dropped(), {})
        self.assertGreater(self.gateway.metrics()["resent_bytes_total"], 0)


def draw_pipeline(dice, prefix):
    """Returns commands that use and change a connection's state, and the number of their replies."""
    number, items, stream, fields, large = (prefix + name for name in "nlshv")

    def simple():
        return dice.choice([("incr", number), ("get", number), ("get", number), ("rpush", items, dice.random()),
                            ("lpop", items), ("llen", items), ("eval", SCRIPT, 1, number), ("hincrby", fields, "f", 1),
                            ("hgetall", fields), ("ping",), ("getdel", large), ("incr", items), ("incr",)])
    commands, unanswered = [], 0
    for _ in range(dice.choice([1, 1, 2, 5, 20])):
        silent, *more = dice.choice([
            (0, ("select", dice.randrange(4))),
            (0, ("multi",), simple(), simple(), simple(), (dice.choice(["exec", "exec", "discard"]),)),
            (0, ("watch", number, prefix + "w"), simple(), ("multi",), ("incr", number), ("exec",)),
            (0, ("blpop", items, 0.01)),
            (2, ("client", "reply", "skip"), ("incr", number)),
            (2, ("client", "reply", "off"), ("incr", number), ("client", "reply", "on")),
            (2, ("client", "reply", "skip"), ("hello", dice.choice([2, 3]))),
            (0, ("client", "setname", f"n{dice.randrange(99)}"), ("client", "getname")),
            (0, ("set", large, dice.randbytes(dice.choice([10, 3000, 300000])))),
            (0, ("multi",), ("get", number), ("select", dice.randrange(4)), ("get", number), ("exec",)),
            (0, ("xgroup", "create", stream, "g", 0, "mkstream"), ("xadd", stream, "0-*", "a", "b"),
             ("xreadgroup", "group", "g", "c", "block", 10, "streams", stream, ">")),
        ]) if dice.random() < 0.4 else (0, simple())
        commands += more
        unanswered += silent
    return commands, len(commands) - unanswered


class Pipelines(Moving):
    def compare_connection(self, dice, prefix, until):
        """Returns the number of commands."""
        total = 0
        with contextlib.closing(Side(self.gateway.port)) as ours, contextlib.closing(Side(self.redis_port)) as theirs:
            ours.connection.settimeout(2 * PATIENCE)
            for _ in range(dice.choice([1, 50, 500])):
                commands, count = draw_pipeline(dice, prefix)
                data = b"".join(map(resp.command, commands))
                theirs.connection.sendall(data)
                cut = dice.randrange(len(data) + 1)
                ours.connection.sendall(data[:cut])
                time.sleep(dice.choice([0, 0, 0.003]))
                ours.connection.sendall(data[cut:])
                for at, wanted in enumerate(theirs.answers(count)):
                    got = ours.answers(1)[0]
                    self.assertTrue(got == wanted, f"reply {at} is {short(got)}, not {short(wanted)}, in:\n" +
                                    "\n".join(short(words[:3]) for words in commands))
                total += len(commands)
                if time.monotonic() > until:
                    break
        return total

    def test_same_bytes(self):
        seed = int(os.environ.get("SEED", random.randrange(10 ** 9)))
        print(f"SEED={seed}")
        until = time.monotonic() + SECONDS

        def compare(number):
            dice, total = random.Random(f"{seed} {number}"), 0
            while time.monotonic() < until:
                total += self.compare_connection(dice, f"{number}.{total}:", until)
            return total
        with self.disturbed(), ThreadPoolExecutor(6) as pool:
            print(f"{sum(pool.map(compare, range(6)))} commands: no difference")


class Silent(Subject):
    """Keyspace notifications do not survive a move."""

    def __init__(self, case, port):
        self.side = case.enterContext(contextlib.closing(Side(port)))

    def events(self):
        return []


class Collections(Moving):
    subject_class = Silent
    draw_steps = adapted(collection_commands.draw_steps)

    def test_all_types(self):
        with self.disturbed():
            self.compare(collection_commands.TYPES, 5000, 500)


class Groups(Moving, group_comparison.Groups):
    subject_class = Silent
    draw_steps = adapted(group_commands.draw_steps)

    def test_groups(self):
        with self.disturbed():
            self.compare(["stream"], 5000, 500)
