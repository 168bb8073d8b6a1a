"""Arguments and connections for comparisons with redis-server."""
import math
import socket

from beside_redis import read_value
from cluster import PATIENCE
from mailraft.harness import resp

MIB = 1024 * 1024


class About(int):
    """A time, which is equal to one nearby."""

    def __eq__(self, other):
        return isinstance(other, About) and math.isclose(self, other, rel_tol=0.05)


def about(answer):
    return (":", About(answer[1])) if answer[0] == ":" and int(answer[1]) > 0 else answer


NUMBERS = [b"0", b"1", b"-1", b"2", b"10", b"-0", b"+1", b"01", b" 1", b"1 ", b"", b"x", b"1x", b"0x10", b"--1",
           b"2147483647", b"2147483648", b"-2147483649", b"4294967296", b"9223372036854775807",
           b"9223372036854775808", b"-9223372036854775808", b"-9223372036854775809",
           b"18446744073709551615", b"18446744073709551616", b"1" * 40]
FLOATS = [b"1.5", b"-2.5e3", b"1e400", b"1e-400", b"1e5000", b"1e-5000", b"nan", b"inf", b"-Infinity", b"0x1.8p3",
          b".5", b"5.", b".", b"1e", b"1e17", b"123456789012.345678", b"0.1", b"-0.0", b"3.0", b"1,5",
          b"99999999999999999999.99"]


class Side:
    """One of both servers, over one connection."""

    def __init__(self, port):
        self.connection = socket.create_connection(("127.0.0.1", port), timeout=PATIENCE)
        self.stream = self.connection.makefile("rb", buffering=MIB)

    def close(self):
        self.stream.close()
        self.connection.close()

    def send(self, commands):
        self.connection.sendall(b"".join(map(resp.command, commands)))

    def answers(self, count):
        return [read_value(self.stream) for _ in range(count)]


def short(thing):
    text = repr(thing)
    return text if len(text) < 300 else "%s... (%d characters)" % (text[:200], len(text))
