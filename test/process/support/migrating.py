"""Fills and compares the two sides of an import or export."""
import redis

from beside_redis import BesideRedis
from cluster import PATIENCE, RAFTCTL, run

BINARY = bytes(range(256))
HOUR_MS = 3600 * 1000
READERS = {b"string": "GET", b"list": "LRANGE 0 -1", b"hash": "HGETALL", b"set": "SMEMBERS",
           b"zset": "ZRANGE 0 -1 WITHSCORES", b"stream": "XRANGE - +"}


def connect(port, database=0):
    return redis.Redis("127.0.0.1", port, database, socket_timeout=PATIENCE)


def fill(port):
    """Every type, small and in several parts, with and without a TTL. Returns the number of keys."""
    for database, size in ((0, 1300), (15, 2)):
        pipe = connect(port, database).pipeline(transaction=False)
        members = [b"", BINARY] + [b"m%d" % i for i in range(size)]
        pipe.mset({b"": b"", BINARY: BINARY * size, **{b"k%d" % i: i for i in range(size)}})
        pipe.rpush("list", *members, *members).sadd("set", *members)
        pipe.hset("hash", mapping={member: member * 2 for member in members})
        pipe.zadd("zset", {"low": "-inf", "high": "inf", **{member: i / 3 for i, member in enumerate(members)}})
        for i in range(size):
            pipe.execute_command("XADD", "stream", f"{i // 2 + 1}-{i % 2 * (2 ** 64 - 1)}", "f", i, BINARY, "")
        pipe.execute_command("XADD", "empty", "MAXLEN", 0, "7-7", "f", "v")
        pipe.xadd("trimmed", {"f": "v"}, id="9-1").xadd("trimmed", {"f": "v"}, id="10-1").xdel("trimmed", "10-1")
        pipe.xgroup_create("stream", BINARY, "0").xgroup_create("stream", "idle", "$")
        pipe.xreadgroup(BINARY, "", {"stream": ">"}, size // 2).xreadgroup(BINARY, "b", {"stream": ">"}, 2)
        pipe.xgroup_createconsumer("stream", "idle", "c").xgroup_create("unused", "g", "0", mkstream=True)
        pipe.xclaim("stream", BINARY, "c", 0, ["1-0"], idle=HOUR_MS, retrycount=7).xdel("stream", "1-0")
        pipe.setbit("bitmap", 7, 1).setbit("bitmap", 100 * size, 1)
        pipe.pfadd("visitors", *range(3 * size)).pfadd("visitors", "a")
        for key in ("k0", "list", "set", "hash", "zset", "stream") if database else ():
            pipe.pexpire(key, HOUR_MS)
        pipe.execute()
    return sum(connect(port, database).dbsize() for database in (0, 15))


def groups_of(client, key):
    stream = client.xinfo_stream(key)
    groups = client.xinfo_groups(key)
    for group in groups:
        # Redis 7.0 counts trimmed entries in the lag, unlike Redis 8 and mailraft.
        if not client.xrange(key, "-", group["last-delivered-id"], 1) and stream["entries-added"] > stream["length"]:
            del group["lag"]
    return [(group, [stream[name] for name in ("entries-added", "max-deleted-entry-id", "last-generated-id")],
             [consumer["name"] for consumer in client.xinfo_consumers(key, group["name"])],
             [{**row, "time_since_delivered": round(row["time_since_delivered"] / HOUR_MS)}
              for row in client.xpending_range(key, group["name"], "-", "+", 10000)])
            for group in groups]


def contents(port):
    found = {}
    for database in (0, 15):
        client = connect(port, database)
        keys = client.keys()
        pipe = client.pipeline(transaction=False)
        for key in keys:
            pipe.type(key)
        for key, kind in zip(keys, pipe.execute()):
            name, *rest = READERS[kind].split()
            pipe.execute_command(name, key, *rest).pttl(key)
        replies = pipe.execute()
        for key, value, ttl in zip(keys, replies[::2], replies[1::2]):
            found[database, key] = value, round(ttl / HOUR_MS)
        for key in client.scan_iter(count=10000, _type="stream"):
            found[database, key, "groups"] = groups_of(client, key)
    return found


class Migration(BesideRedis):
    settings = ""

    def run_import(self, *options, url=None, cluster=None, **more):
        config = (cluster or self.one.cluster).config
        options = options if "stdin" in more else ("--yes", *options)
        return run(RAFTCTL, "-c", config, "import", *options, url or f"redis://127.0.0.1:{self.redis_port}", **more)

    def assert_result(self, result, code, *patterns):
        self.assertEqual(result[0], code, result[1])
        for pattern in patterns:
            self.assertRegex(result[1], pattern)

    def assert_last_ids(self, port):
        for key, taken in (("empty", "7-7"), ("trimmed", "10-1")):
            with self.assertRaisesRegex(redis.ResponseError, "equal or smaller"):
                connect(port).xadd(key, {"f": "v"}, id=taken)
