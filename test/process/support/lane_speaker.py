"""The gateway's side of common/gateway_protocol.h for one lane, so that a test decides when replies get lost."""
import copy
import dataclasses
import io
import random
import struct

from mailraft.harness import resp
from wire import as_text

GREETING, RESUME = resp.command(["RAFT.GATEWAY", 1]), resp.command(["LANE.RESUME"])
PING, DRAIN, ATTACH, INPUT, LEAVE, ABANDON, CREDIT, STATUS, OUTPUT, DETACH = range(1, 11)
REPLY, MARK, COOKIE, FAREWELL, PUSH, MESSAGE, CONFIRM = range(1, 8)
DETACH_MOVE, DETACH_AFRESH, DETACH_CLOSE, DETACH_LOST = range(4)
MARK_KEEP, STATUS_READY = 1, 1
FIRST_OFFSET, PAYLOAD_MAX, WINDOW = 1 << 32, 64 << 10, 256 << 10
LEVEL = 13


class Link:
    """Returns once the server is ready."""

    def __init__(self, case, server):
        self.socket = case.enterContext(server.raw())
        self.file = case.enterContext(self.socket.makefile("rb"))
        self.socket.sendall(GREETING)
        case.assertEqual(self.file.readline(), b"+OK\r\n")
        self.commit_index, self.is_ready = 0, False
        self.receive()
        while not self.is_ready:
            self.send(PING, 0, struct.pack("<Q", 1))
            self.receive()

    def send(self, kind, number, body=b""):
        self.socket.sendall(struct.pack("<II", kind | len(body) << 8, number) + body)

    def receive(self):
        head, _ = struct.unpack("<II", self.file.read(8))
        kind, body = head & 255, self.file.read(head >> 8)
        if kind == STATUS:
            _, self.commit_index, _, level, flags = struct.unpack_from("<QQQIB", body)
            self.is_ready = level >= LEVEL and bool(flags & STATUS_READY)
        return kind, body


@dataclasses.dataclass
class Knowledge:
    """What the gateway has learnt from released records."""
    start: int = FIRST_OFFSET
    delivered: int = FIRST_OFFSET
    message_position: int = 0
    cookies: dict = dataclasses.field(default_factory=dict)
    output: bytes = b""


class Lost(Exception):
    """The server has ended the lane. The argument is the reason of its DETACH."""


class Lane:
    """Each attachment has a new link, and the old one stays open, as if its server had not noticed the move."""

    def __init__(self, case, server):
        self.case, self.id, self.epoch = case, random.randrange(1, 1 << 64), 0
        self.input = b""  # from FIRST_OFFSET on
        self.known, self.known_index = Knowledge(), 0
        self.attach(server)

    @property
    def end(self):
        return FIRST_OFFSET + len(self.input)

    def attach(self, server, waited_ms=0, resends=True):
        self.server, self.link = server, Link(self.case, server)
        self.credit, self.records, self.held, self.waited_ms = WINDOW, b"", [], waited_ms
        self.epoch += 1
        known = self.known
        preamble = b"".join(value for _, value in sorted(known.cookies.items())) + RESUME if self.epoch > 1 else b""
        self.link.send(ATTACH, 1, struct.pack(
            "<QIIQQQQQI", self.id, self.epoch, len(preamble), known.start, self.end if resends else known.delivered,
            known.delivered, self.known_index, known.message_position, waited_ms) + b"127.0.0.1:1")
        self.unsent = preamble + self.input[known.start - FIRST_OFFSET:]
        self.flush()

    def flush(self):
        """Sends at least one frame, and so reports the progress."""
        self.reported = copy.deepcopy(self.known)
        while True:
            size = min(len(self.unsent), self.credit, PAYLOAD_MAX)
            self.link.send(INPUT, 1, struct.pack("<QQ", self.known.delivered, self.known_index) + self.unsent[:size])
            self.unsent, self.credit = self.unsent[size:], self.credit - size
            if not (self.unsent and self.credit):
                return

    def send(self, *commands):
        """Each command is a sequence of words, or a string of them."""
        if self.known.delivered == self.end:
            self.known_index = max(self.known_index, self.link.commit_index)
        data = b"".join(resp.command(words.split() if isinstance(words, str) else words) for words in commands)
        self.known.output = b""
        self.input += data
        self.unsent += data
        self.flush()

    def receive(self):
        """Takes one frame."""
        kind, body = self.link.receive()
        if kind == CREDIT:
            self.credit += struct.unpack("<I", body)[0]
            if self.unsent:
                self.flush()
        elif kind == OUTPUT:
            self.link.send(CREDIT, 1, struct.pack("<I", len(body)))
            self.records += body
            while len(self.records) >= (end := 5 + int.from_bytes(self.records[1:5], "little")):
                record, self.records = self.records[:end], self.records[end:]
                self.take(record[0], record[5:])
        elif kind == DETACH:
            if body[0] >= DETACH_CLOSE:
                raise Lost(body[0])
            self.attach(self.server, self.waited_ms, resends=body[0] == DETACH_MOVE)  # as after an election

    def take(self, kind, body):
        if kind == CONFIRM:
            self.flush()
        elif kind == MARK:
            self.release()
            self.known.delivered, flags = struct.unpack("<QB", body)
            if not flags & MARK_KEEP:
                self.known.start = self.known.delivered
        else:
            self.held.append((kind, body))
            if len(self.held) == 1 and kind in (PUSH, MESSAGE):
                self.release()

    def release(self):
        known = self.known
        for kind, body in self.held:
            if kind == MESSAGE:
                known.message_position, body = struct.unpack_from("<Q", body)[0], body[8:]
            if kind in (REPLY, PUSH, MESSAGE):
                known.output += body
            elif kind == COOKIE:
                size, = struct.unpack_from("<I", body)
                name, value = body[4:4 + size], body[4 + size:]
                known.cookies = {key: text for key, text in (known.cookies | {name: value}).items() if name and text}
        self.held = []

    def replies(self):
        """Waits until all input is answered. Returns the replies since the last `send`."""
        while self.known.delivered < self.end:
            self.receive()
        stream = io.BytesIO(self.known.output)
        return [as_text(value) for value in iter(lambda: resp.read_value(stream), None)]

    def __call__(self, *commands):
        self.send(*commands)
        return self.replies()

    def move(self, server, waited_ms=0):
        """Loses all records since the last report of progress. Returns the replies after the resend."""
        self.known = self.reported
        self.attach(server, waited_ms)
        return self.replies()
