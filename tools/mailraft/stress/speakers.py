"""Clients of a scenario that do not wait for their answers: `async` sends a command when the last one was
answered, `pipe` at once. Thread: each has one of its own; answers may be asked for by any."""
import collections
import contextlib
import queue
import select
import threading

from mailraft.harness import resp

ANSWER_SECONDS = 2  # what is not answered by then, is a "timeout"
SPARES = 8  # connections for each server
LOGIN_SECONDS = 0.1
spares = collections.defaultdict(collections.deque)


def log_in(address):
    """Opens connections ahead of a fault. A scenario's clients are logged in already, and a server without a
    quorum would refuse the write of a new connection instead of appending it."""
    spares[address] = collections.deque(filter(is_open, list(spares[address])))
    with contextlib.suppress(OSError, resp.Refusal):
        while len(spares[address]) < SPARES:
            connection = resp.Connection(address, LOGIN_SECONDS)
            connection.ask("dbsize")
            connection.socket.settimeout(ANSWER_SECONDS)
            spares[address].append(connection)


def is_open(connection):
    return connection.socket.fileno() >= 0 and not select.select([connection.socket], [], [], 0)[0]


def connect(address):
    with contextlib.suppress(IndexError):
        connection = spares[address].pop()
        if is_open(connection):
            return connection
    return resp.Connection(address, ANSWER_SECONDS)


def tell(address, words):
    """What a scenario calls the answer."""
    try:
        with connect(address) as connection:
            return name(connection.ask(*words))
    except resp.Refusal as refusal:
        return refused(refusal)
    except OSError:
        return "timeout"


def name(answer):
    if answer is None:
        return "nil"
    return answer.decode(errors="replace") if isinstance(answer, bytes) else str(answer)


def refused(refusal):
    return "timeout" if refusal.outcome() == resp.UNKNOWN else "error"


class Async:
    def __init__(self):
        self.last, self.waiting = None, queue.Queue()
        threading.Thread(target=self.run, daemon=True).start()

    def say(self, address, words):
        self.last = None  # until it is answered
        self.waiting.put((address, words))

    def run(self):
        while True:
            address, words = self.waiting.get()
            answer = tell(address, words)
            if self.waiting.empty():
                self.last = answer


class Pipe:
    """One connection for each server that it speaks to."""

    def __init__(self):
        self.last, self.connections = None, {}

    def say(self, address, words):
        self.last = None
        try:
            if address not in self.connections:
                self.connections[address] = connect(address)
                threading.Thread(target=self.listen, args=(address,), daemon=True).start()
            self.connections[address].send(*words)
        except OSError:
            self.connections.pop(address, None)
            self.last = "timeout"

    def listen(self, address):
        connection = self.connections[address]
        while True:
            try:
                self.last = name(connection.answer())
            except resp.Refusal as refusal:
                self.last = refused(refusal)
            except OSError:  # also when there was nothing to be answered
                self.connections.pop(address, None)
                self.last = self.last or "timeout"
                return
