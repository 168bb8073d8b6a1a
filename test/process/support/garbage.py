"""Sends mutated samples of the fuzzers' corpus to a port."""
import glob
import os
import random
import socket

from cluster import PATIENCE

CORPUS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "fuzz", "corpus")
ROUNDS = 60


def samples(*kinds):
    """What the fuzzers have found, and bytes at random."""
    drawn = random.Random(1)
    found = [path for kind in kinds for path in sorted(glob.glob(os.path.join(CORPUS, kind, "*")))]
    for path in drawn.sample(found, min(len(found), ROUNDS)):
        with open(path, "rb") as file:
            yield file.read()
    for size in (1, 4, 16, 100, 5000):
        yield drawn.randbytes(size)


def throw(port, data):
    """Sends it; the server may hang up at any moment."""
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE) as connection:
            connection.sendall(data)
            connection.shutdown(socket.SHUT_WR)
            while connection.recv(65536):
                pass
    except TimeoutError:
        raise
    except OSError:  # a reset says so in several ways: shutdown() finds no connection any more
        pass
