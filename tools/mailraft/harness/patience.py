"""Waiting for what must happen, and ports to listen on."""
import random
import socket
import time


class Stuck(Exception):
    """Something did not happen that had to happen."""


class NotSetUp(Stuck):
    """A test could not establish its own precondition, which says nothing about the system under test."""


# A question to a server that does not answer takes no longer than this.
ANSWER_SECONDS = 3


class Patience:
    """Time that hardly runs out while this process does not get the processor: a machine that stands still,
    or is busy with others, does not make a cluster look broken."""

    def __init__(self, seconds):
        self.left = seconds
        self.last = time.monotonic()

    def is_left(self):
        time.sleep(0.02)
        now = time.monotonic()
        self.left -= min(now - self.last, ANSWER_SECONDS)
        self.last = now
        return self.left > 0


_claims = []


def claim(port):
    """Makes the port this process's, until it ends, among all that choose theirs so; the tests of this
    repository do."""
    sign = socket.socket(socket.AF_UNIX)
    try:
        sign.bind("\0mailraft-test-port-%d" % port)
    except OSError:
        sign.close()
        return False
    _claims.append(sign)
    return True


def claim_free(port: int) -> bool:
    """Claims the port, and returns whether it is usable. The claim comes first, so that the probe never
    occupies a port on which another process is about to start a server."""
    if not claim(port):
        return False
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def free_ports(count):
    """Ports that nobody listens on, outside of those that the kernel gives to outgoing connections."""
    ports = []
    while len(ports) < count:
        port = random.randrange(12000, 31000)
        if claim_free(port):
            ports.append(port)
    return ports
