"""One RESP connection that never reconnects or retries, and returns errors as text."""
import socket

from cluster import PATIENCE
from mailraft.harness import resp


def as_text(value):
    kind, content = value
    if isinstance(content, list):
        return [as_text(part) for part in content]
    if kind == ":":
        return int(content)
    return None if content is None else kind.strip("$") + content.decode("latin-1")


class Wire:
    def __init__(self, case, server, *credentials):
        self.socket = socket.create_connection(("127.0.0.1", server.port), PATIENCE)
        self.file = self.socket.makefile("rb")
        case.addCleanup(self.close)
        self.greeting = self("AUTH", *credentials) if credentials else None

    def close(self):
        self.file.close()
        self.socket.close()

    def read(self):
        """The next reply; "" once the server has closed the connection."""
        try:
            value = resp.read_value(self.file)
        except ConnectionResetError:
            return ""
        return as_text(value) if value else ""

    def send(self, *commands):
        """Each command is a sequence of words, or a string of them."""
        split = [command.split() if isinstance(command, str) else command for command in commands]
        self.socket.sendall(b"".join(resp.command([str(word).encode("latin-1") for word in words]) for words in split))

    def pipeline(self, *commands):
        self.send(*commands)
        return [self.read() for _ in commands]

    def __call__(self, *words):
        return self.pipeline(words[0] if len(words) == 1 else words)[0]


def alternate(case, wire, key, pairs):
    """Pipelines INCR and GET in turn, and checks that each read sees just the writes before it. Returns the count."""
    replies = wire.pipeline(*[(name, key) for _ in range(pairs) for name in ("INCR", "GET")])
    case.assertIsInstance(replies[0], int)
    case.assertEqual(replies, [reply for n in range(replies[0], replies[0] + pairs) for reply in (n, str(n))])
    return replies[-2]


def logged_reads(server):
    """Older releases have no such field."""
    with server.client() as client:
        return client.info("stats").get("logged_reads", 0)
