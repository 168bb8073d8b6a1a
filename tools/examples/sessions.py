#!/usr/bin/python3
"""Increments a key, each time exactly once, and prints the replies.

usage: sessions.py COUNT KEY HOST:PORT...

When a connection breaks, a client cannot know whether its write was executed. In a session, each
write has a sequence number, and a retry with that number on any server returns the original reply."""
import sys
import time

import redis

# What says nothing about the write, or that it was not executed: the same serial again.
AGAIN = ("TIMEOUT", "CLUSTERDOWN", "BUSY", "NOSPACE")


class Session:
    """For one thread. `servers` are HOST:PORT; any of them will do."""

    def __init__(self, servers, patience=30):
        self.patience, self.serial = patience, 0
        self.servers = []
        for server in servers:
            host, port = server.rsplit(":", 1)
            self.servers.append(redis.Redis(host, int(port), socket_timeout=3, socket_connect_timeout=1))
        self.number = self._ask("RAFT.SESSION", "OPEN", "TTL", 60000)

    def do(self, *command):
        """Executes the write once, and returns its answer."""
        self.serial += 1
        return self._ask("RAFT.DO", self.number, self.serial, *command)

    def close(self):
        self._ask("RAFT.SESSION", "CLOSE", self.number)

    def _ask(self, *words):
        """Asks one server after the other, until one answers."""
        deadline = time.monotonic() + self.patience
        while True:
            try:
                return self.servers[0].execute_command(*words)
            except (redis.ConnectionError, redis.TimeoutError, redis.ResponseError) as error:
                # redis-py 6 turns the code CLUSTERDOWN into a class, and removes it from the text.
                again = isinstance(error, redis.exceptions.ClusterDownError) or str(error).startswith(AGAIN)
                refused = isinstance(error, redis.ResponseError) and not again
                if refused or time.monotonic() > deadline:
                    raise
            self.servers.append(self.servers.pop(0))
            time.sleep(0.02)


def main():
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    session = Session(sys.argv[3:])
    for _ in range(int(sys.argv[1])):
        print(session.do("INCR", sys.argv[2]), flush=True)
    session.close()


if __name__ == "__main__":
    main()
