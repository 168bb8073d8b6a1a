"""A client that sends long pipelines, and reads their replies too quickly to parse them."""
import contextlib
import re
import select
import socket

from mailraft.harness import resp
from mailraft.harness.patience import Stuck

END = b"end-of-the-pipeline"
LAST_REPLY = END + b"\r\n"
ERROR = re.compile(rb"\n-([A-Z]{3,} [^\r]*)")
TIMEOUT_SECONDS = 60


class Pipeline(contextlib.AbstractContextManager["Pipeline"]):
    def __init__(self, port: int) -> None:
        self.port = port
        self.socket = socket.create_connection(("127.0.0.1", port), TIMEOUT_SECONDS)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.setblocking(False)

    def __exit__(self, *_: object) -> None:
        self.socket.close()

    def connect_and_quit(self) -> None:
        """On a connection of its own."""
        with socket.create_connection(("127.0.0.1", self.port), TIMEOUT_SECONDS) as other:
            other.sendall(resp.command(["QUIT"]))
            if (reply := other.makefile("rb").read()) != b"+OK\r\n":
                raise Stuck(f"the reply to QUIT is {reply!r}")

    def run(self, commands: bytes) -> None:
        """Waits for all replies. Raises Stuck for an error reply, so the data must not look like one."""
        unsent = memoryview(commands + resp.command(["ECHO", END]))
        received = b"\n"
        while not received.endswith(LAST_REPLY):
            readable, writable, _ = select.select([self.socket], [self.socket] if unsent else [], [], TIMEOUT_SECONDS)
            if not readable and not writable:
                raise Stuck(f"no reply for {TIMEOUT_SECONDS} s")
            if writable:
                unsent = unsent[self.socket.send(unsent):]
            if not readable:
                continue
            if not (data := self.socket.recv(1 << 18)):
                raise Stuck("the server closed the connection")
            received = received[-len(LAST_REPLY):] + data
            if b"-" in received and (error := ERROR.search(received)):
                raise Stuck(error[1].decode("latin-1"))
