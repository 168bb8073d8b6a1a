"""What the recipes share: an ordinary client of any server that answers."""
import itertools
import sys
import time

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry


def connections(servers):
    """Clients of one server after the other, HOST:PORT each, for ever: take the next one when something
    went wrong. Whether what failed was executed is not known then: the recipes look."""
    if not servers:
        sys.exit("usage: see the beginning of the file")
    for server in itertools.cycle(servers):
        host, port = server.rsplit(":", 1)
        # By default redis-py 6 resends a command that may have been executed.
        yield redis.Redis(host, int(port), decode_responses=True, socket_timeout=5, socket_connect_timeout=1,
                          retry=Retry(NoBackoff(), 0))
        time.sleep(0.05)
