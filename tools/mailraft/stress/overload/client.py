"""A client that pipelines commands and compares each reply with the expected bytes."""
import contextlib
import io
import socket
import threading
import time
from dataclasses import dataclass
from typing import Callable, Iterable, Optional

from mailraft.harness import resp

CHUNK_BYTES = 256 << 10
OK, NULL = b"+OK\r\n", b"$-1\r\n"
# Special pipeline depths.
STREAM = 0  # send and read concurrently, like redis-cli --pipe
ALL = -1  # send everything before reading, like the pipelines of most libraries


def command(*words: object) -> bytes:
    encoded: bytes = resp.command(words)
    return encoded


def integer(number: int) -> bytes:
    return b":%d\r\n" % number


def bulk(data: bytes) -> bytes:
    return b"$%d\r\n%s\r\n" % (len(data), data)


def array(elements: list[bytes]) -> bytes:
    return b"".join([b"*%d\r\n" % len(elements), *elements])


@dataclass(frozen=True)
class Script:
    """Encoded requests and their expected replies, as functions of the position."""
    name: str
    count: int
    request: Callable[[int], bytes]
    reply: Callable[[int], bytes]
    depth: int = 1  # requests sent before their replies are read, STREAM or ALL
    read_rate: int = 0  # bytes per second; 0 means unlimited. A limited reader also starts late.
    gate: Optional[threading.Barrier] = None  # wait here before sending the last byte of a batch
    cached_key: bytes = b""  # is changed while a limited reader starts late, and must be invalidated


def listed(name: str, exchanges: list[tuple[bytes, bytes]], depth: int = 1) -> Script:
    return Script(name, len(exchanges), lambda i: exchanges[i][0], lambda i: exchanges[i][1], depth)


class WrongReply(Exception):
    """The rest of the connection's input cannot be interpreted."""


class Client:
    """One connection, opened on first use. After a failure, the next script opens a new one."""

    def __init__(self, port: int, patience: float, small_buffers: bool = False) -> None:
        self.port, self.patience, self.small_buffers = port, patience, small_buffers
        self.is_invalidated = False
        self.socket: Optional[socket.socket] = None
        self.replies = 0  # this and the next two describe the current script
        self.unexpected = 0
        self.first_unexpected = ""

    def run(self, script: Script) -> Optional[str]:
        """Returns a description of what went wrong, if anything did."""
        self.replies, self.unexpected = 0, 0
        problems = []
        try:
            self.exchange(script)
            while script.cached_key and not self.is_invalidated:
                self.take_invalidation(script, self.input.readline(CHUNK_BYTES))
        except (OSError, WrongReply) as error:
            reason = f"no progress for {self.patience:g} s" if isinstance(error, socket.timeout) else error
            problems.append(f"after {self.replies} of {script.count} replies: {reason}")
        if self.unexpected:
            problems.insert(0, f"{self.unexpected} of {script.count} replies were wrong, first {self.first_unexpected}")
        if not problems:
            return None
        self.close()
        return f"{script.name}: " + "; ".join(problems)

    def close(self) -> None:
        if self.socket:
            with contextlib.suppress(OSError):
                self.socket.shutdown(socket.SHUT_RDWR)  # wakes a sending thread
            self.input.close()
            self.socket.close()
            self.socket = None

    def exchange(self, script: Script) -> None:
        if not self.socket:
            self.socket = socket.socket()
            self.socket.settimeout(self.patience)
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if self.small_buffers:  # Linux sizes the server's send buffer by the segments that fit this window
                self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
                self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
            self.input = io.BufferedReader(self.socket.makefile("rb", 0), CHUNK_BYTES)
            self.socket.connect(("127.0.0.1", self.port))
        positions = range(script.count)
        if script.depth == STREAM:
            threading.Thread(target=send_quietly, args=(self.socket, map(script.request, positions)),
                             daemon=True).start()
            self.receive(script, positions)
            return
        depth = max(1, script.count) if script.depth == ALL else script.depth
        for first in positions[::depth]:
            batch = positions[first:first + depth]
            with contextlib.suppress(ConnectionError):  # the replies may say why the server disconnected
                if script.gate:
                    send_together(self.socket, b"".join(map(script.request, batch)), script.gate)
                else:
                    send(self.socket, list(map(script.request, batch)))  # encoded first, to outpace the server
            self.receive(script, batch)

    def dawdle(self, script: Script) -> None:
        """Lets replies pile up. A write on another connection queues after them, so this adapts to the host's speed."""
        time.sleep(0.5)
        with resp.Connection(f"127.0.0.1:{self.port}", self.patience) as other:
            other.say("INCR", script.cached_key or "slow-readers")

    def take_invalidation(self, script: Script, first_line: bytes) -> None:
        """A null stands for all keys."""
        if not first_line:
            raise ConnectionError("the server closed the connection")
        head, keys = b">2\r\n" + bulk(b"invalidate"), array([bulk(script.cached_key)])
        data = first_line + b"".join(self.input.readline(CHUNK_BYTES) for _ in range(3))
        if data != head + b"_\r\n":
            data += self.input.readline(CHUNK_BYTES) + self.input.readline(CHUNK_BYTES)
            if data != head + keys:
                raise WrongReply("a push: " + difference(head + keys, data))
        self.is_invalidated = True

    def receive(self, script: Script, positions: range) -> None:
        unpaced = 0  # bytes read since the last pause
        if script.read_rate and not self.replies:
            self.dawdle(script)
        for position in positions:
            expected, data = script.reply(position), self.input.readline(CHUNK_BYTES)
            while script.cached_key and data.startswith(b">"):
                self.take_invalidation(script, data)
                data = self.input.readline(CHUNK_BYTES)
            if data.endswith(b"\n") and data != expected and (data[0] in b"-+:" or data in (NULL, b"*-1\r\n")):
                if not self.unexpected:
                    self.first_unexpected = f"number {position + 1}: {difference(expected, data[:200])}"
                self.unexpected += 1
                self.replies += 1
                continue
            offset = 0
            while True:
                if not data:
                    raise ConnectionError("the server closed the connection")
                if not expected.startswith(data, offset):
                    same = next(i for i in range(len(data)) if not expected.startswith(data[i:i + 1], offset + i))
                    start = max(0, same - 10)
                    raise WrongReply(f"the next differs at byte {offset + same}: "
                                     + difference(expected[offset + start:], data[start:start + 40]))
                offset += len(data)
                unpaced += len(data)
                if script.read_rate and unpaced >= CHUNK_BYTES:
                    time.sleep(unpaced / script.read_rate)
                    unpaced = 0
                if offset == len(expected):
                    break
                data = self.input.read1(min(CHUNK_BYTES, len(expected) - offset))
            self.replies += 1


def difference(expected: bytes, received: bytes) -> str:
    return f"got {repr(received.rstrip())[1:]}, expected {repr(expected[:40].rstrip())[1:]}"


def send(connection: socket.socket, requests: Iterable[bytes]) -> None:
    def flush() -> None:
        rest = memoryview(b"".join(pending))
        while rest:  # sendall's timeout would limit the total time, not the time without progress
            rest = rest[connection.send(rest):]

    pending, size = [], 0
    for request in requests:
        pending.append(request)
        size += len(request)
        if size >= CHUNK_BYTES:
            flush()
            pending, size = [], 0
    flush()


def send_together(connection: socket.socket, data: bytes, gate: threading.Barrier) -> None:
    send(connection, [data[:-1]])
    with contextlib.suppress(threading.BrokenBarrierError):  # the server may throttle the others until this one is done
        gate.wait()
    send(connection, [data[-1:]])


def send_quietly(connection: socket.socket, requests: Iterable[bytes]) -> None:
    """The reading thread reports a failed connection."""
    with contextlib.suppress(OSError):
        send(connection, requests)
