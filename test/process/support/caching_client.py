"""Usage: caching_client.py PORT OTHER-PORT. Checks the client-side cache of redis-py 5.1 or later."""
import sys
import time

import redis
from redis.cache import CacheConfig

cached = redis.Redis("127.0.0.1", int(sys.argv[1]), protocol=3, cache_config=CacheConfig())
plain = redis.Redis("127.0.0.1", int(sys.argv[1]))
other = redis.Redis("127.0.0.1", int(sys.argv[2]))


def served():
    return plain.info("commandstats")["cmdstat_get"]["calls"]


for i in range(10):
    cached.set("k", i)
    assert cached.get("k") == b"%d" % i, "it reads its own write"
    before = served()
    assert cached.get("k") == b"%d" % i and served() == before, "the second read is a hit"
    other.set("k", "other")
    while cached.get("k") != b"other":
        time.sleep(0.001)
other.flushall()
while cached.get("k") is not None:
    time.sleep(0.001)
print("ok")
