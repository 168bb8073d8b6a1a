"""Receives the notifications that a server sends to systemd."""
import contextlib
import os
import re
import socket

from cluster import wait_until


class Ear:
    """A socket as systemd has it, and all that was said to it."""

    def __init__(self, directory):
        self.path = os.path.join(directory, "notify")
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(self.path)
        self.heard = []

    def __enter__(self):
        return self

    def __exit__(self, *error):
        self.socket.close()
        os.remove(self.path)

    def listen(self):
        """All that was said so far."""
        with contextlib.suppress(BlockingIOError):
            while True:
                self.heard.append(self.socket.recv(4096, socket.MSG_DONTWAIT).decode())
        return self.heard

    def wait_for(self, pattern, after=0):
        """The place of the first message that matches, from that place on."""
        def find():
            return next((i + 1 for i, text in enumerate(self.listen())
                         if i >= after and re.search(pattern, text)), None)
        return wait_until("%r is said" % pattern, find) - 1


@contextlib.contextmanager
def environment(**names):
    before = dict(os.environ)
    os.environ.update(names)
    try:
        yield
    finally:
        os.environ.clear()
        os.environ.update(before)


STALLED = b"-CLUSTERDOWN this server has stalled, see INFO raft; nothing was executed\r\n"


def hear(link, size=1, until=b""):
    """At least so many bytes, and up to these."""
    heard = b""
    while len(heard) < size or not heard.endswith(until):
        more = link.recv(10000)
        if not more:
            raise ConnectionError("hung up on after %r" % heard)
        heard += more
    return heard
