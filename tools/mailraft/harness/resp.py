"""RESP, connections to servers' client ports, and what an answer means for who must know whether his
command was executed."""
import os
import re
import socket
import ssl

from mailraft.harness import inline, inputs

DONE, UNKNOWN, REFUSED = "ok", "unknown", "fail"
STATUS_SECONDS = 1  # timeout of a status query

# After this answer, as after none, the command may have been executed; after every other error it
# was not, and never will be. -EXECUTED counts too, because a history needs the reply of an executed command.
MAYBE = re.compile(rb"(TIMEOUT|EXECUTED)\b")


def outcome(answer):
    """Of the command that was answered so; UNKNOWN stands for no answer."""
    if answer is UNKNOWN:
        return UNKNOWN
    if not isinstance(answer, Error):
        return DONE
    return UNKNOWN if MAYBE.match(answer) else REFUSED


class Refusal(Exception):
    """The server answered with an error, which this is."""

    def outcome(self):
        return outcome(self.args[0])


def command(words):
    out = [b"*%d\r\n" % len(words)]
    for word in words:
        data = word if isinstance(word, bytes) else str(word).encode()
        out.append(b"$%d\r\n%s\r\n" % (len(data), data))
    return b"".join(out)


class Malformed(ConnectionError):
    """What comes is no RESP."""


class TooManyArguments(Malformed):
    """Unlike after other malformed input, a server keeps the connection open."""


class Error(bytes):
    """An answer that says why there is none."""


class Push(list):
    """What nobody asked for: it answers no command."""


MORE = object()  # the next value is not whole

# The servers refuse commands beyond these too.
LINE_BYTES_MAX = ARGUMENTS_MAX = 1 << 20

CONSTANTS = {b"_": None, b"#t": True, b"#f": False}
# How many values follow for each that is counted.
LISTS = {b"*": 1, b"~": 1, b">": 1, b"%": 2, b"|": 2}


class Reader:
    """Takes what has come (`feed`), and gives one value after the other (`next`), or MORE."""

    def __init__(self, inline=False):
        """`inline`: read commands, where a line that does not start an array is an inline command."""
        self.inline = inline
        self.data, self.at = b"", 0  # what comes next begins at `at`
        self.parts, self.size = [], 0  # what came later, and the size of all
        self.wanted = 0  # with fewer bytes there is nothing to see
        self.lists = []  # those that are not whole, the outermost first: [list, values missing]
        self.end = 0  # of the last value that was given, in bytes since the beginning
        self.before = 0  # bytes before `data`

    def feed(self, data):
        self.parts.append(data)
        self.size += len(data)

    def gather(self):
        self.before += self.at
        self.data = b"".join((self.data[self.at:], *self.parts))
        self.parts, self.at, self.size = [], 0, len(self.data)

    def next(self):
        while True:
            if self.parts:
                if self.size - self.at < self.wanted:
                    return MORE
                self.gather()
            value = self.element()
            if value is MORE:
                return MORE
            while self.lists:
                whole, missing = self.lists[-1]
                whole.append(value)
                if missing > 1:
                    self.lists[-1][1] = missing - 1
                    break
                self.lists.pop()
                value = whole
            else:
                self.end = self.before + self.at
                return value

    def element(self):
        """The next value that is no list, or is an empty one; lists are opened on the way."""
        while True:
            data, at = self.data, self.at
            line_end = data.find(b"\n", at)
            if line_end < 0:
                if len(data) - at > LINE_BYTES_MAX:
                    raise Malformed("a line exceeds the limit of %d bytes" % LINE_BYTES_MAX)
                self.wanted = 0
                return MORE
            kind, rest = data[at:at + 1], data[at + 1:line_end].rstrip(b"\r")
            if self.inline and not self.lists and kind != b"*":
                value = self.words(kind + rest)
            elif kind in b"$=!":
                size = self.number(rest)
                value = None
                if size >= 0:
                    begin, line_end = line_end + 1, line_end + 2 + size
                    if len(data) <= line_end:
                        self.wanted = line_end + 1 - at
                        return MORE
                    value = data[begin:begin + size]
                    value = Error(value) if kind == b"!" else value
            elif kind in LISTS:
                count = self.number(rest) * LISTS[kind]
                if self.inline and self.lists:
                    raise Malformed("a command is a flat array")
                if self.inline and count > ARGUMENTS_MAX:
                    raise TooManyArguments("a command exceeds the limit of %d arguments" % ARGUMENTS_MAX)
                if count > 0:
                    self.lists.append([Push() if kind in b">|" else [], count])
                    self.at = line_end + 1
                    continue
                value = None if count < 0 else []
            else:
                value = self.scalar(kind, rest)
            self.at = line_end + 1
            self.wanted = 0
            return value

    def scalar(self, kind, rest):
        if kind in b"+,(":
            return rest
        if kind == b"-":
            return Error(rest)
        if kind == b":":
            return self.number(rest)
        if kind + rest in CONSTANTS:
            return CONSTANTS[kind + rest]
        raise Malformed("invalid RESP: %r" % (kind + rest)[:60])

    @staticmethod
    def number(text):
        try:
            return int(text)
        except ValueError:
            raise Malformed("invalid RESP: %r is not a number" % text[:60]) from None

    @staticmethod
    def words(line):
        try:
            return inline.split(line)
        except ValueError as error:
            raise Malformed(str(error)) from None


def read_value(stream):
    """The next value of a binary file as (type character, contents); None if the file ends before the value does.
    Scalars stay the bytes that were sent, so that the replies of two servers can be compared exactly."""
    line = stream.readline()
    if line[-1:] != b"\n":
        return None
    kind, content = chr(line[0]), line[1:-2]
    if line[-2:] != b"\r\n" or b"\r" in content:
        raise Malformed("invalid RESP: %r does not end with one CRLF" % line[:60])
    if kind not in "$=!*~>%|":
        return kind, content
    if (size := Reader.number(content)) < 0:
        return kind, None
    if kind not in "$=!":
        values = [read_value(stream) for _ in range(size * LISTS[line[:1]])]
        return None if None in values else (kind, values)
    content = stream.read(size + 2)
    if len(content) < size + 2:
        return None
    if content[size:] != b"\r\n":
        raise Malformed("invalid RESP: a string of %d bytes does not end with CRLF" % size)
    return kind, content[:size]


def logins():
    """The AUTH commands to try until one succeeds, as all tools find them (common/credentials.h)."""
    user = os.environ.get("MAILRAFT_USER", "default")
    passwords = [os.environ.get("REDISCLI_AUTH")]
    if passwords == [None] and "MAILRAFT_PASSWORD_FILE" in os.environ:
        line = inputs.read_text(os.environ["MAILRAFT_PASSWORD_FILE"], 1).partition("\n")[0].rstrip("\r")
        passwords = [line, line.rstrip(" \t")]
    return [("auth", user, password) for password in dict.fromkeys(passwords) if password]


def tls():
    """What TLS needs, as all tools find it (common/tls.h); None: it is not wanted."""
    if "MAILRAFT_CACERT" not in os.environ:
        return None
    context = ssl.create_default_context(cafile=os.environ["MAILRAFT_CACERT"])
    if "MAILRAFT_CERT" in os.environ:
        context.load_cert_chain(os.environ["MAILRAFT_CERT"], os.environ.get("MAILRAFT_KEY"))
    return context


def ask(address, *words):
    """One command on a new connection."""
    with Connection(address, STATUS_SECONDS) as connection:
        return connection.ask(*words)


def info(address, seconds):
    """INFO raft as {name: text}; empty if the server does not reply."""
    try:
        with Connection(address, seconds) as connection:
            text = connection.ask("INFO", "raft").decode()
    except (OSError, Refusal):
        return {}
    return dict(line.split(":", 1) for line in text.splitlines() if ":" in line)


class Connection:
    """Errors of the system (OSError) are those of the socket; one that has had any is of no more use."""

    def __init__(self, address, seconds):
        """`address`: as in cluster.conf, such as 127.0.0.1:7001 or [::1]:7001."""
        host, _, port = address.rpartition(":")
        self.socket = socket.create_connection((host.strip("[]"), port), timeout=seconds)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        context = tls()
        if context:
            self.socket = context.wrap_socket(self.socket, server_hostname=host.strip("[]") or "localhost")
        self.reader = Reader()
        for login in logins():  # if all fail, the next command reports it
            if not isinstance(self.say(*login), Error):
                break

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.socket.close()

    def is_local(self):
        """Whether the server is on this machine: calls to it come from its own address."""
        return self.socket.getsockname()[0] == self.socket.getpeername()[0]

    def send(self, *words):
        self.socket.sendall(command(words))

    def ask(self, *words):
        """The answer: a number, bytes, or None for nothing there. Raises Refusal for an error."""
        self.send(*words)
        return self.answer()

    def say(self, *words):
        """The same; but an error is an answer as any other."""
        self.socket.sendall(command(words))
        return self.next()

    def ask_as_one(self, operations):
        """MULTI, the operations, EXEC: a list of their answers."""
        operations = list(operations)
        self.socket.sendall(b"".join(map(command, [("multi",), *operations, ("exec",)])))
        for _ in range(len(operations) + 1):
            self.next()  # if it is an error, EXEC is refused, too
        answers = self.answer()
        for answer in answers or []:
            if isinstance(answer, Error):
                raise Refusal(answer)
        return answers

    def answer(self):
        value = self.next()
        if isinstance(value, Error):
            raise Refusal(value)
        return value

    def next(self):
        """What the server says next, errors as well."""
        value = self.reader.next()
        while value is MORE or isinstance(value, Push):
            if value is MORE:
                data = self.socket.recv(1 << 16)
                if not data:
                    raise ConnectionError("connection closed by the server")
                self.reader.feed(data)
            value = self.reader.next()
        return value
