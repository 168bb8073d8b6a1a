"""A side of a comparison with redis-server that spreads its commands over all servers, as a connection pool does."""
import random

from redis_sides import Side


class SpreadSide(Side):
    """`connection` and `stream` are those of the current server."""

    def __init__(self, cluster):
        self.sides = [Side(server.port) for server in cluster.servers]
        self.connection, self.stream = self.sides[0].connection, self.sides[0].stream
        self.replies, self.in_multi, self.watching = [], False, False

    def close(self):
        for side in self.sides:
            side.close()

    def call(self, *commands):
        super().send(commands)
        return super().answers(len(commands))[-1]

    def move(self):
        """Continues on another server, with the same database and protocol."""
        info = dict(field.split(b"=", 1) for field in self.call([b"CLIENT", b"INFO"])[1].split())
        side = random.choice([side for side in self.sides if side.connection is not self.connection])
        self.connection, self.stream = side.connection, side.stream
        assert self.call([b"HELLO", info[b"resp"]], [b"SELECT", info[b"db"]]) == ("+", b"OK")

    def send(self, commands):
        """Moves after each command, except inside a transaction."""
        for words in commands:
            name, reply = words[0].upper(), self.call(words)
            self.replies.append(reply)
            if reply == ("+", b"OK"):
                self.in_multi |= name == b"MULTI"
                self.watching = name == b"WATCH" or (self.watching and name != b"UNWATCH")
            if (name == b"EXEC" and self.in_multi) or (name in (b"DISCARD", b"RESET") and reply[0] == "+"):
                self.in_multi = self.watching = False
            if not self.in_multi and not self.watching:
                self.move()

    def answers(self, count):
        replies, self.replies = self.replies[:count], self.replies[count:]
        return replies
