"""Commands, settings and errors for tests that fill the store."""


# Per type: adds element `e` (a number) to key `k`, and removes the only element.
ADD = {
    "list": lambda k, e: ["RPUSH", k, e],
    "hash": lambda k, e: ["HSET", k, e, "v"],
    "set": lambda k, e: ["SADD", k, e],
    "zset": lambda k, e: ["ZADD", k, "0.1", e],
    "stream": lambda k, e: ["XADD", k, "*", "f", e],
}
SMALL = "segment-bytes 2MiB\nclient-input-bytes 1MiB\nmax-value-bytes 512KiB\ntrailing-entries 0\n"
OOM = "used memory > 'maxmemory'"
