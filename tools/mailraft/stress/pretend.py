"""Generates a linearizable history of any length in raftstress' format, without a cluster. The clients of
clients.py run against one store in this process, in simulated time.

PYTHONPATH=tools python3 -m mailraft.stress.pretend [--operations N] [--clients N] [--keys N] [--seed N] FILE"""
import argparse
import heapq
import os
import random
import tempfile
import types

from mailraft.harness import history, resp
from mailraft.stress import clients, run

SECOND = 10**9
LATENCY = SECOND // 100  # at most, one way
UNKNOWN_ONE_IN = 2000  # connections that end instead of an answer
SILENCE_ONE_IN = 20000  # then nobody is answered for a while, as while there is no leader
SILENCE = 2 * SECOND


class Store:
    """One store, which does one thing after the other."""

    def __init__(self, seed):
        self.values = {}
        self.random = random.Random(seed)
        self.now = self.answered = SECOND  # of whoever is at work: its clock, and when it hears
        self.late = []  # what is done after its client has given up

    def execute(self, kind, key, *rest):
        value = self.values.get(key)
        if kind == "get":
            return value
        if kind == "del":
            return int(self.values.pop(key, None) is not None)
        if kind == "cas":
            if value != rest[0].encode():
                return 0
            self.values[key] = rest[1].encode()
            return 1
        if kind == "incr":
            self.values[key] = b"%d" % (int(value or 0) + 1)
            return int(self.values[key])
        self.values[key] = (value or b"" if kind == "append" else b"") + rest[0].encode()
        return len(self.values[key])

    def ask_as_one(self, operations):
        operations = list(operations)
        lost = self.random.randrange(UNKNOWN_ONE_IN) == 0
        done = not lost or self.random.randrange(3) == 0
        answers = [self.execute(*operation) for operation in operations] if done else None
        if not done and self.random.randrange(2) == 0:
            self.late.append(operations)
        self.now = self.answered
        if lost:
            raise OSError("the connection closed")
        return answers

    def ask(self, *words):
        if words[0] == "raft.session":
            return 1
        if words[0] == "raft.do":
            return self.execute(*words[3:])
        return self.ask_as_one([words])[0]

    def close(self):
        pass


def work(options, directory, store):
    """Who takes effect next has the next turn. Returns the time after all of them."""
    def latency():  # a quarter of the longest on average, thrice an operation
        return store.random.randrange(1, LATENCY) * store.random.randrange(1, LATENCY) // LATENCY

    rate = options.clients * SECOND / (3 * LATENCY / 4)
    load = clients.Load(directory, addresses=[0], clients=options.clients, first=1, keys=options.keys,
                        rate=rate / options.clients, timeout=1, patience=1, seed=options.seed,
                        key_seconds=run.OPERATIONS_A_KEY * options.keys / rate, began_ns=store.now,
                        prefix="")
    turns = [(store.now + latency(), store.now, number, clients.Client(load, number))
             for number in load.clients]
    heapq.heapify(turns)
    silent_until = 0
    for _ in range(options.operations):
        effect, began, number, client = heapq.heappop(turns)
        if store.random.randrange(SILENCE_ONE_IN) == 0:
            silent_until = effect + SILENCE
        if effect < silent_until:
            heapq.heappush(turns, (silent_until + latency(), began, number, client))
            continue
        while store.late and store.random.randrange(10) == 0:
            for operation in store.late.pop():
                store.execute(*operation)
        store.now, store.answered = began, effect + latency()
        client.turn()
        began = store.answered + latency()
        heapq.heappush(turns, (began + latency(), began, number, client))
    for _, _, _, client in turns:
        client.record.close()
    return max(turn[1] for turn in turns)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--operations", type=int, default=1000000)
    parser.add_argument("--clients", type=int, default=16)
    parser.add_argument("--keys", type=int, default=20)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("file")
    options = parser.parse_args()
    store = Store(options.seed)
    resp.Connection = lambda *_, **__: store
    history.now_ns = lambda: store.now
    clients.time = types.SimpleNamespace(sleep=lambda seconds: None)
    with tempfile.TemporaryDirectory() as directory:
        store.now = work(options, directory, store)
        last = history.Recorder(os.path.join(directory, "last"))
        for key in sorted(store.values):
            last.add(1 << 32, ("get", key), store.now, resp.DONE, store.values[key])
        last.close()
        with open(options.file, "w", encoding="ascii") as file:
            for name in sorted(os.listdir(directory)):
                with open(os.path.join(directory, name), encoding="ascii") as part:
                    file.writelines(part)


if __name__ == "__main__":
    main()
