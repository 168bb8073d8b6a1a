#!/usr/bin/python3
"""A lock with fencing: lock.py NAME FILE HOST:PORT... appends to FILE whenever it holds the lock.

The lock is a key bound to a session. It is released when the holder closes the session, or stops renewing it.
A paused holder may not know that its session has expired, so it passes a fencing token to the resource: the key's
revision, which rises from holder to holder. The resource must reject a token lower than one it has seen."""
import sys
import time

import redis

from connections import connections


def take(client, name, session):
    """Wait for the lock and return its fencing token. Every attempt also renews the session."""
    while True:
        attempt = client.pipeline(transaction=True)
        attempt.execute_command("SET", name, session, "NX", "SESSION", session)
        attempt.execute_command("RAFT.GET", name)
        _, (holder, revision) = attempt.execute()
        if holder == str(session):
            return revision
        time.sleep(0.01)


def main(name, path, *servers):
    for client in connections(servers):
        try:
            while True:
                session = client.execute_command("RAFT.SESSION", "OPEN", "TTL", 3000)
                revision = take(client, name, session)
                # Longer work must send RAFT.SESSION KEEPALIVE well within the TTL.
                with open(path, "a") as resource:
                    resource.write("%d\n" % revision)
                client.execute_command("RAFT.SESSION", "CLOSE", session)
        except redis.RedisError:
            pass  # if the lock is ours, it is released when the session expires


main(*sys.argv[1:])
