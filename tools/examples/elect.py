#!/usr/bin/python3
"""A leader election: elect.py NAME ME HOST:PORT... says "leads" and "leads no more".

The leader has a key that ends by itself, and makes it last while it lives. It may act up to `until`, which is
counted from before it asked, by a clock that nobody sets: so its time is over before another one takes over."""
import signal
import sys
import time

import redis

from connections import connections

LEASE_MS = 2000


def lead(client, name, me):
    """Asks for the leadership, or for more of it. Says whether `me` leads."""
    if client.set(name, me, nx=True, get=True, px=LEASE_MS) not in (None, me):
        return False
    return client.pipeline().pexpire(name, LEASE_MS).get(name).execute()[1] == me


def main(name, me, *servers):
    leading = False

    def report(leads):
        nonlocal leading
        if leads != leading:
            leading = leads
            print("leads" if leads else "leads no more", flush=True)

    # A timer ends the lease, because a request can block for longer than the lease lasts.
    signal.signal(signal.SIGALRM, lambda *_: report(False))
    for client in connections(servers):
        try:
            while True:
                until = time.monotonic() + LEASE_MS / 1000 * 0.9
                leads = lead(client, name, me)
                signal.setitimer(signal.ITIMER_REAL, 0)
                report(leads and time.monotonic() < until)
                signal.setitimer(signal.ITIMER_REAL, max(until - time.monotonic(), 0.001))
                time.sleep(LEASE_MS / 8000)
        except redis.RedisError:
            pass


main(*sys.argv[1:])
