"""The writes of a data fixture that need feature level 11.

The first date of LASTSAVE needs no write: it is in the archive's base backup, which precedes the first SAVE."""
import time
from typing import Any

from cluster import Server
from fixture_level_9 import write_lines

# "@" stands for the key prefix.
EARLIER_WRITES = """XGROUP CREATE @activity g 0 MKSTREAM; XADD @activity 1-1 a 1; XADD @activity 2-1 b 2;
    XADD @activity 3-1 c 3; XADD @activity 4-1 d 4; XGROUP CREATECONSUMER @activity g created;
    XGROUP CREATECONSUMER @activity g claimer; XREADGROUP GROUP g rereader COUNT 1 STREAMS @activity >;
    XREADGROUP GROUP g reader COUNT 1 STREAMS @activity >"""
LATER_WRITES = """XREADGROUP GROUP g rereader STREAMS @activity 0;
    XREADGROUP GROUP g reader COUNT 1 STREAMS @activity >;
    XREADGROUP GROUP g noack NOACK STREAMS @activity >; XCLAIM @activity g claimer 0 2-1;
    COPY @activity @activity DB 1"""
SCRIPTS = ["redis.call('XINFO', 'CONSUMERS', KEYS[1] .. ':activity', 'g')",
           "redis.call('XINFO', 'STREAM', KEYS[1] .. ':activity', 'FULL')",
           "redis.call('ZSCAN', KEYS[1] .. ':zset128', 0)",
           "redis.call('ZSCAN', KEYS[1] .. ':zset129', 0)"]


def write(server: Server, prefix: str, scripts: bool) -> None:
    client = server.client(decode_responses=False)
    client.response_callbacks = {}
    write_lines(client, prefix, EARLIER_WRITES)
    time.sleep(0.05)
    write_lines(client, prefix, LATER_WRITES)
    gaps = details(client, prefix.encode() + b":activity")
    assert gaps.pop("rereader"), "its two times must differ"
    assert gaps == {"claimer": 0, "reader": 0, "created": None, "noack": None}, gaps
    for count in (128, 129):  # the largest sorted set that is scanned by score, and the next
        client.zadd(f"{prefix}:zset{count}", {f"m{number}": -number for number in range(count)})
    for script in SCRIPTS if scripts else ():
        client.eval(f"redis.call('RPUSH', KEYS[1] .. ':scripts11', cjson.encode({script}))", 1, prefix)


def details(client: Any, key: bytes) -> dict[str, int | None]:
    """For each consumer, the milliseconds from its last activity until it was last seen; None if never active."""
    if not key.endswith(b":activity"):
        return {}
    consumers = [fields[1:8:2] for fields in client.execute_command("XINFO", "CONSUMERS", key, "g")]
    return {name.decode(): None if inactive == -1 else inactive - idle for name, _, idle, inactive in consumers}
