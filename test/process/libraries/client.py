"""Usage: client.py redis-py single|sentinel|cluster default|no-resend PORT...

Increments the key named by each input line, and prints the reply or the error."""
import sys

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

mode, variant = sys.argv[2:4]
addresses = [("127.0.0.1", int(port)) for port in sys.argv[4:]]
options = {"retry": Retry(NoBackoff(), 0)} if variant == "no-resend" else {}

if mode == "single":
    client = redis.Redis(*addresses[0], **options)
elif mode == "sentinel":
    client = redis.Sentinel(addresses, sentinel_kwargs=options or None, **options).master_for("test")
else:
    client = redis.RedisCluster(startup_nodes=[redis.cluster.ClusterNode(*address) for address in addresses], **options)

for line in sys.stdin:
    try:
        print(client.incr(line.strip()), flush=True)
    except (redis.RedisError, redis.exceptions.RedisClusterException) as error:
        print(repr(error), flush=True)
