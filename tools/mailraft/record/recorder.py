"""What is written of the commands that pass: operations as raftcheck judges them.

Nothing is written that could make a good store look bad. Where a command does to a key what raftcheck knows no
word for, the key is left: operations that had begun are written as of unknown outcome, and later ones not at
all.

Times are those at which a command was about to leave for the server, and at which its answer had come from
there: within the client's own, so that an order which they allow is one that the client could see.

Thread: one."""
import collections
import itertools

from mailraft.harness import history
from mailraft.harness.resp import DONE, REFUSED, UNKNOWN, Error, Malformed, outcome
from mailraft.record import operations
from mailraft.record.operations import Later

# Behind these no answer can be told to belong to a command.
LISTENING = {b"subscribe", b"psubscribe", b"ssubscribe", b"monitor", b"raft.watch",
             b"raft.events", b"sync", b"psync"}
EMPTYING = {b"flushall", b"flushdb"}
KEYLESS = {b"raft.session"}  # they write, but no keys
TRANSACTION = {b"multi", b"exec", b"discard", b"watch", b"unwatch"}
NOWHERE = (False, 0, 0, 0)
EVER = 1 << 63


class Command:
    def __init__(self, words, table):
        """`table`: as Recorder has it. Raises Malformed."""
        self.number = None  # (session, number), if the command may be sent again under it
        if not all(isinstance(word, bytes) for word in words):
            raise Malformed("not a command: %r" % words)
        self.name = words[0].lower()
        if self.name == b"raft.do" and len(words) > 3:
            self.number, words = tuple(words[1:3]), words[3:]
            self.name = words[0].lower()
        self.words = words
        self.writes, first, last, step = table.get(self.name, NOWHERE)
        self.keys = words[first:last + 1 if last >= 0 else len(words) + last + 1:step] if first else ()
        self.client, self.t0 = 0, 0
        self.first = self  # the first with its number; of that one:
        self.is_told, self.is_doubtful = False, False
        try:
            self.may = operations.ALL[self.name](UNKNOWN, *words[1:])  # what it does, or None: who knows
        except (KeyError, TypeError, ValueError):
            self.may = None

    def ends_order(self):
        """Whether answers cannot be followed from here on."""
        return self.name in LISTENING or (
            self.name == b"client" and self.words[1:2] and self.words[1].lower() == b"reply") or (
            self.name == b"select" and self.words[1:] != [b"0"])  # other keys, under the same names

    def happened(self, answer):
        """(operation, answer) of each."""
        if answer is UNKNOWN:
            return self.may
        try:
            return operations.ALL[self.name](answer, *self.words[1:])
        except (TypeError, ValueError, IndexError):  # an answer that no server here gives
            return [(operation, Later(0)) for operation, _ in self.may]


class Recorder:
    def __init__(self, path, table):
        """`table`: {command: (whether it writes, places of its first and last key, step)}"""
        self.file, self.table = history.Recorder(path), table
        self.keys = {}  # all that were named: None, or when it was left
        self.left_all = None  # when all were
        self.emptied = []  # (from, to): when all keys have gone, or may have
        self.numbered = {}
        self.transactions = itertools.count(1)
        self.counts = collections.Counter()  # of operations: {status: how many}
        self.passed = collections.Counter()  # of commands that are not written: {name: how many}

    def begin_key(self, key, t0, found):
        """It has not been named before. `found`: what it held at t0 or later, and for how many milliseconds
        yet, as GET and PTTL tell; None: that cannot be had."""
        self.keys[key] = self.left_all
        if found is None or isinstance(found[0], Error) or isinstance(found[1], Error):
            self.keys[key] = 0
            return
        value, milliseconds = found
        if value is not None and milliseconds != -2:  # it has not ended meanwhile
            self.file.add(0, ("set", key, value), 0, DONE, None, 1)
            if milliseconds >= 0:
                self.file.add(0, ("del", key), t0, UNKNOWN)
        for since, until in self.emptied:
            if t0 <= until:
                self.file.add(0, ("set", key, None), since, UNKNOWN)

    def leave(self, command):
        keys = command.keys
        if not keys and command.name not in KEYLESS:
            self.left_all, keys = command.t0, self.keys
        for key in keys:
            if self.keys[key] is None:
                self.keys[key] = command.t0

    def take_command(self, command, client, is_followed):
        """It is about to leave for the server. If it is not followed, no answer to it will be told."""
        command.client, command.t0 = client, history.now_ns()
        if command.number is not None:
            command.first = self.numbered.setdefault(command.number, command)
        if is_followed and (command.may is not None or command.name in EMPTYING):
            return
        if command.name not in TRANSACTION:
            self.passed[command.name] += 1
        if command.name in EMPTYING:
            self.write(command, self.empty(command, EVER), UNKNOWN, command.t0)
        elif command.writes:
            self.leave(command)

    def empty(self, command, until):
        """What it does to every key; those of which nobody has asked yet will hear of it."""
        self.emptied.append((command.t0, until))
        return [(("set", key, None), b"OK") for key, left in self.keys.items() if left is None]

    def take_answer(self, command, parts, answer, now):
        """`parts`: (command, its answer) of all that happened at once: of a transaction those in it."""
        status, found = outcome(answer), []
        for part, told in parts:
            if status == DONE and isinstance(told, Error):
                continue
            if part.name in EMPTYING:
                found += self.empty(command, now if status == DONE else EVER) if status != REFUSED else []
            elif part.may is not None:
                found += part.happened(told if status == DONE else UNKNOWN)
        first = command.first
        if command.number is not None and (status != DONE or first.is_told):
            first.is_doubtful |= status == UNKNOWN  # until a later try is answered
            return
        first.is_told = True
        self.write(first, found, status, now)

    def write(self, command, found, status, now):
        """All at one instant, but for a command that empties everything: each key has its own history,
        which would be lost in one of all."""
        together = len(found) > 1 and command.name not in EMPTYING
        transaction = next(self.transactions) if together else None
        for operation, answer in found:
            left = self.keys[operation[1]]
            by_itself = isinstance(answer, Later)
            if status == REFUSED and (by_itself or left is not None) or left is not None and (
                    operation[0] == "get" or command.t0 > left):
                continue
            self.counts[status] += 1
            if left is not None or by_itself:
                self.file.add(command.client, operation, command.t0 + (answer.after_ns if by_itself else 0),
                              UNKNOWN)
            else:
                self.file.add(command.client, operation, command.t0, status, answer, now, transaction)

    def summary(self):
        """Lines for people."""
        left = sum(at is not None for at in self.keys.values())
        yield "%d operations done, %d of unknown outcome, %d refused, on %d keys" % (
            *(self.counts[status] for status in (DONE, UNKNOWN, REFUSED)), len(self.keys))
        if left:
            yield "%d keys are only partly checked: raftcheck does not model the commands used on them" % left
        if self.passed:
            yield "forwarded but not recorded: " + ", ".join(
                "%d %s" % (count, name.decode("ascii", "replace").upper())
                for name, count in self.passed.most_common())

    def close(self):
        """All connections have ended."""
        for command in self.numbered.values():
            if not command.is_told and command.may is not None:
                self.write(command, command.may, UNKNOWN if command.is_doubtful else REFUSED,
                           history.now_ns())
        self.file.close()
