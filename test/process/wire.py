"""One RESP connection that never reconnects or retries, and returns errors as text."""
import socket

from cluster import PATIENCE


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
            line = self.file.readline().decode("latin-1").rstrip("\r\n")
        except ConnectionResetError:
            return ""
        if line in ("$-1", "*-1"):
            return None
        if line.startswith("$"):
            return self.file.read(int(line[1:]) + 2)[:-2].decode("latin-1")
        if line.startswith("*"):
            return [self.read() for _ in range(int(line[1:]))]
        return int(line[1:]) if line.startswith(":") else line

    def send(self, *commands):
        """Each command is a sequence of words, or a string of them."""
        text = ""
        for command in commands:
            words = command.split() if isinstance(command, str) else [str(word) for word in command]
            text += "*%d\r\n" % len(words) + "".join("$%d\r\n%s\r\n" % (len(word), word) for word in words)
        self.socket.sendall(text.encode("latin-1"))

    def pipeline(self, *commands):
        self.send(*commands)
        return [self.read() for _ in commands]

    def __call__(self, *words):
        return self.pipeline(words[0] if len(words) == 1 else words)[0]
