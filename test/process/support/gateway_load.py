"""Clients of a gateway that never reconnect or retry, and require every reply to be exactly that of one Redis."""
import contextlib
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

from cluster import PATIENCE, wait_until

SCRIPT = "return redis.call('incr', KEYS[1])"


class StrictLoad(contextlib.AbstractContextManager):
    """Runs inside a `with` block."""

    def __init__(self, case, *credentials):
        self.case, self.credentials = case, credentials
        self.turns = dict.fromkeys((self.count, self.transact, self.produce, self.consume, self.publish), 0)
        self.stopping = threading.Event()
        self.pool = ThreadPoolExecutor(len(self.turns))

    def __enter__(self):
        self.dropped = self.case.gateway.dropped()
        self.subscriber = self.case.wire(*self.credentials)
        self.subscriber.socket.settimeout(3 * PATIENCE)
        self.subscriber("SUBSCRIBE news")
        self.futures = [self.pool.submit(self.work, turn, self.case.wire(*self.credentials)) for turn in self.turns]
        self.wait_for_more()
        return self

    def __exit__(self, kind, *_):
        try:
            if kind is None:
                self.wait_for_more()
        finally:
            self.stopping.set()
            self.pool.shutdown(wait=False)
        if kind is None:
            self.case.wire(*self.credentials)("RPUSH jobs end")
            for future in self.futures:
                future.result()
            self.case.assertEqual(self.case.gateway.dropped(), self.dropped)
            self.case.assertEqual(len(set(self.case.members.wait_until_equal())), 1)

    def work(self, turn, wire):
        wire.socket.settimeout(3 * PATIENCE)
        for number in itertools.count(1):
            if self.stopping.wait(0.005):
                return
            turn(wire, number)
            self.turns[turn] = number

    def wait_for_more(self, turns=5):
        before = self.turns.copy()

        def has_advanced():
            for future in self.futures:
                if future.done():
                    future.result()
            return all(self.turns[turn] >= count + turns for turn, count in before.items())
        wait_until("all clients advance", has_advanced, 3 * PATIENCE)

    def count(self, wire, number):
        last = 3 * number
        self.case.assertEqual(wire.pipeline("INCR n", "GET n", ("EVAL", SCRIPT, 1, "n"), "INCR n", "GET n"),
                              [last - 2, str(last - 2), last - 1, last, str(last)])

    def transact(self, wire, number):
        self.case.assertEqual(wire.pipeline("WATCH t", "STRLEN t"), ["+OK", number - 1])
        self.case.assertEqual(wire.pipeline("MULTI", "APPEND t x", "EXEC"), ["+OK", "+QUEUED", [number]])

    def publish(self, wire, number):
        self.case.assertIsInstance(wire("PUBLISH", "news", number), int)
        self.case.assertEqual(self.subscriber.read(), ["message", "news", str(number)])

    def produce(self, wire, number):
        self.case.assertIsInstance(wire("RPUSH", "jobs", number), int)

    def consume(self, wire, number):
        job = wire("BLPOP jobs 0")
        if job != ["jobs", "end"]:
            self.case.assertEqual(job, ["jobs", str(number)])
