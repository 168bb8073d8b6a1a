"""Clients that work on a cluster as careful users would, and record what they were told:

clients.py DIRECTORY, with the rest (Load, below) as JSON in its first line of standard input. Client N
writes DIRECTORY/N.history. Prints a line twice a second: operations that were done, of unknown outcome,
and refused, since the beginning. Each further line is a list of addresses, the servers to ask from then on.
Ends in an orderly way when its standard input is closed."""
import contextlib
import json
import os
import random
import sys
import threading
import time

from mailraft.harness import history, resp
from mailraft.stress import readers

# An operation on a text, or on a counter; how often each.
ON_TEXTS = ["get"] * 8 + ["set"] * 4 + ["append"] * 3 + ["cas"] * 4 + ["del"]
ON_COUNTERS = ["incr"] * 11 + ["get"] * 8 + ["del"]
# One operation in so many goes to the client's own ledger, and another one looks at an older key.
LEDGER_ONE_IN = 8
OLD_ONE_IN = 30
# One in so many is a transaction, on a few pairs of keys of their own.
TRANSACTION_ONE_IN = 20
# For so long a write that has a number in a session is sent again.
ONCE_SECONDS = 20
PAIRS = 4
# A client asks another server after so many operations.
STAY_OPERATIONS = 100
# One operation in this many runs inside a Lua script, if the cluster has scripts.
SCRIPT_ONE_IN = 5
SCRIPT = "return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))"


class Load:
    """Counts of all clients in this process; each has its own list, so that no lock is needed."""

    def __init__(self, directory, addresses, clients, first, keys, rate, key_seconds, timeout, patience,
                 seed, began_ns, prefix, scripts=False, sessions=True):
        self.directory, self.addresses = directory, addresses
        self.clients = range(first, first + clients)  # their numbers
        self.clients_all = 1 << 16  # a client whose last outcome is unknown goes on under number + this
        self.keys = keys
        self.pause = 1 / rate  # seconds between two operations of one client
        self.key_seconds = key_seconds  # then all go on to new keys, so that none has a long history
        self.timeout, self.seed, self.began_ns = timeout, seed, began_ns
        self.prefix = prefix  # of all keys, at the servers
        self.patience = patience  # of those that only read: seconds
        self.scripts = scripts  # whether some operations run inside a Lua script
        self.sessions = sessions  # whether half of the clients resend their ledgers' appends in a session
        self.over = threading.Event()
        self.counts = []

    def run(self):
        threads = []
        for number in self.clients:
            client = Client(self, number)
            self.counts.append(client.counts)
            threads.append(threading.Thread(target=client.run))
        if 1 in self.clients:  # there is one process that has it
            threads += [threading.Thread(target=readers.Reader(self, place).run)
                        for place in range(len(self.addresses))]
        for thread in threads:
            thread.start()
        while any(thread.is_alive() for thread in threads):
            self.over.wait(0.5) and time.sleep(0.05)
            print(*(sum(count[s] for count in self.counts)
                    for s in (resp.DONE, resp.UNKNOWN, resp.REFUSED)), flush=True)

    def age(self):
        """Which keys are in use."""
        return int((history.now_ns() - self.began_ns) / 1e9 / self.key_seconds)


class Client:
    def __init__(self, load, number):
        self.load = load
        self.number = number  # a new one after each unknown outcome: the old one may still be at it
        self.random = random.Random(load.seed * 1000 + number)
        self.record = history.Recorder(os.path.join(load.directory, "%d.history" % number))
        self.counts = {resp.DONE: 0, resp.UNKNOWN: 0, resp.REFUSED: 0}
        self.connection, self.stay = None, 0
        self.values = 0
        self.seen = {}  # key: what it held when last heard of
        self.ledger = number
        self.session, self.serial = None, 0  # for its ledger, if its number is even

    def run(self):
        due = time.monotonic()
        while not self.load.over.is_set():
            self.turn()
            due = max(due + self.load.pause, time.monotonic() - 1)
            time.sleep(max(0, due - time.monotonic()))
        self.close_session()
        self.hang_up()
        self.record.close()

    def turn(self):
        if self.connect() and self.random.randrange(TRANSACTION_ONE_IN) == 0:
            self.do_as_one()
        elif self.connection is not None:
            self.do(self.choose())

    def connect(self):
        if self.connection is not None and self.stay > 0:
            self.stay -= 1
            return True
        self.hang_up()
        try:
            address = self.random.choice(self.load.addresses)
            self.connection = resp.Connection(address, self.load.timeout)
            self.record.via = address
            self.stay = self.random.randrange(2 * STAY_OPERATIONS)
            return True
        except OSError:
            time.sleep(0.02)  # nothing was sent
            return False

    def hang_up(self):
        if self.connection is not None:
            self.connection.close()
            self.connection = None

    def choose(self):
        """The next operation, as words."""
        dice = self.random
        age = self.load.age()
        self.values += 1
        if dice.randrange(LEDGER_ONE_IN) == 0:
            return ("append", "ledger%d.%d" % (self.ledger, age), "%d," % self.values)
        slot = dice.randrange(self.load.keys)
        if age > 0 and dice.randrange(OLD_ONE_IN) == 0:
            return ("get", "key%d.%d" % (slot, dice.randrange(age)))
        key = "key%d.%d" % (slot, age)
        kind = dice.choice(ON_COUNTERS if slot % 4 == 3 else ON_TEXTS)
        value = "%d.%d," % (self.number, self.values)
        if kind == "cas" and key not in self.seen:
            kind = "get"
        if kind == "cas":
            return (kind, key, self.seen[key], value)
        return (kind, key, value) if kind in ("set", "append") else (kind, key)

    def words(self, operation):
        """As the servers get it."""
        kind, key, *rest = operation
        return (kind, self.load.prefix + key, *rest)

    def ask(self, kind, key, *rest):
        if self.load.scripts and self.random.randrange(SCRIPT_ONE_IN) == 0:
            try:
                return self.connection.ask("eval_ro" if kind == "get" else "eval", SCRIPT, 1, key, kind, *rest)
            except resp.Refusal as refusal:
                if not refusal.args[0].startswith((b"ERR unknown command", b"ERR not all servers")):
                    raise
        return self.connection.ask(kind, key, *rest)

    def do(self, operation):
        if operation[1].startswith("ledger") and self.load.sessions and self.ledger % 2 == 0 and self.open_session():
            self.do_once(operation)
            return
        if self.connection is None:  # it closed instead of opening a session
            return
        t0 = history.now_ns()
        answer = None
        try:
            answer = self.ask(*self.words(operation))
            status = resp.DONE
        except resp.Refusal as refusal:
            status, self.record.error = refusal.outcome(), refusal.args[0]
        except OSError as error:
            status, self.record.error = resp.UNKNOWN, str(error)
            self.hang_up()
        self.record.add(self.number, operation, t0, status, answer)
        if status == resp.DONE:
            self.learn(operation, answer)
        self.draw_consequences(status)

    def open_session(self):
        """Whether there is one."""
        if self.session is None:
            try:
                self.session = self.connection.ask("raft.session", "open")
            except resp.Refusal:
                pass
            except OSError:
                self.hang_up()
        return self.session is not None

    def close_session(self):
        """Else it would end by itself, a minute later."""
        with contextlib.suppress(OSError, resp.Refusal):
            if self.session is not None and self.connect():
                self.connection.ask("raft.session", "close", self.session)

    def do_once(self, operation):
        """Sent under one number to one server after the other, until it is known what became of it."""
        self.serial += 1
        self.record.error = None
        t0, status, answer, doubt = history.now_ns(), resp.UNKNOWN, None, False
        while status == resp.UNKNOWN and history.now_ns() < t0 + ONCE_SECONDS * 10**9:
            if not self.connect():
                continue
            try:
                answer = self.connection.ask("raft.do", self.session, self.serial,
                                             *self.words(operation))
                status = resp.DONE
            except resp.Refusal as refusal:
                if refusal.args[0].startswith((b"NOSESSION", b"FORGOTTEN", b"EXECUTED")):
                    self.session = None
                    break
                doubt = doubt or refusal.outcome() == resp.UNKNOWN
                status = resp.UNKNOWN if doubt else resp.REFUSED  # an earlier try may have done it
            except OSError:
                doubt = True
                self.hang_up()
            if status != resp.DONE:
                self.stay = 0
                time.sleep(0.02)
        self.record.add(self.number, operation, t0, status, answer)
        self.draw_consequences(status)

    def do_as_one(self):
        """Both keys of a pair are read, or get the same value."""
        self.values += 1
        pair = "pair%d.%d" % (self.random.randrange(PAIRS), self.load.age())
        keys = [pair + ".1", pair + ".2"]
        value = "%d.%d," % (self.number, self.values)
        kind = self.random.choice(("get", "set", "append"))
        operations = [(kind, key) if kind == "get" else (kind, key, value) for key in keys]
        t0 = history.now_ns()
        answers = None
        try:
            answers = self.connection.ask_as_one(map(self.words, operations))
            status = resp.DONE
        except resp.Refusal as refusal:
            status, self.record.error = refusal.outcome(), refusal.args[0]
        except OSError as error:
            status, self.record.error = resp.UNKNOWN, str(error)
            self.hang_up()
        self.record.add_transaction(self.number, self.number << 32 | self.values, operations, t0,
                                    status, answers)
        self.draw_consequences(status)

    def draw_consequences(self, status):
        self.counts[status] += 1
        if status == resp.DONE:
            return
        self.stay = 0
        if status == resp.UNKNOWN:
            self.number += self.load.clients_all
        time.sleep(0.01)

    def learn(self, operation, answer):
        """What the key holds now, as far as this client can tell; good enough to guess for a cas."""
        kind, key, *rest = operation
        if len(self.seen) > 1000:
            self.seen.clear()
        if kind == "get" and answer is not None:
            self.seen[key] = answer.decode()
        elif kind == "set" or (kind == "cas" and answer == 1):
            self.seen[key] = rest[-1]
        elif kind == "append" and key in self.seen:
            self.seen[key] += rest[0]
        else:
            self.seen.pop(key, None)


def main():
    load = Load(sys.argv[1], **json.loads(sys.stdin.readline()))

    def wait_for_the_end():
        for line in sys.stdin:
            load.addresses = json.loads(line)  # the members have changed
        load.over.set()

    failures = []
    threading.excepthook = lambda failure: (failures.append(failure), threading.__excepthook__(failure))
    threading.Thread(target=wait_for_the_end, daemon=True).start()
    load.run()
    sys.exit(1 if failures else 0)  # the history of a crashed client is incomplete


if __name__ == "__main__":
    main()
