"""The writes of a data fixture that need feature level 10, and the state that they leave beside the keys."""
import time
from typing import Any

from cluster import Cluster, Server, wait_until
from fixture_level_9 import transaction, write_at_the_limit, write_lines

DAY_SECONDS = 86400
SESSION_SECONDS = 8
# "@" stands for the key prefix. The TTLs are 10.5 days, because `details` reports whole days.
FIELD_WRITES = """HSET @fields z 1 y 2 x 3 w 4 v 5 u 6 t 7 s 8 date1 9 date2 10; HDEL @fields z; HSET @fields z 11;
    HEXPIRE @fields 907200 FIELDS 3 y x w; HPEXPIRE @fields 907200000 NX FIELDS 1 v; HPERSIST @fields FIELDS 1 x;
    HEXPIREAT @fields 4000000000 FIELDS 1 date1; HPEXPIREAT @fields 4000000000123 FIELDS 1 date2;
    HGETEX @fields EX 907200 FIELDS 1 u; HSETEX @fields FNX EX 907200 FIELDS 2 b 1 a 2; HGETDEL @fields FIELDS 1 t;
    HSETEX @fields KEEPTTL FIELDS 1 v kept; HSET @fields w cleared; HINCRBY @fields y 1;
    COPY @fields @fields DB 1; HPEXPIRE @fields 20 FIELDS 1 s; HSETEX @emptied PX 20 FIELDS 2 a 1 b 2"""
SCRIPTS = ["redis.call('HKEYS', KEYS[1] .. ':fields')",
           "redis.call('HPTTL', KEYS[1] .. ':fields', 'FIELDS', 2, 'y', 'date1')",
           "redis.call('LCS', KEYS[1] .. ':c', KEYS[1] .. ':8', 'IDX')",
           "redis.call('XREAD', 'STREAMS', KEYS[1] .. ':stream', '+')",
           "{redis.call('PUBLISH', 'heard', 'm'), redis.call('PUBLISH', 'unheard', 'm')}"]


def save_and_interrupt(cluster: Cluster) -> Server:
    """Logs a SAVE, and an outage that expires a key but not a session. Returns the new leader.

    Call this before the other writes: every server takes a snapshot, and would not replay them."""
    client = cluster.wait_for_leader().client()
    client.save()
    wait_until("all have a snapshot", lambda: all(one.info().get("raft_snapshot_index") for one in cluster.servers))
    session = client.execute_command("RAFT.SESSION", "OPEN", "TTL", SESSION_SECONDS * 1000)
    client.set("outage:expired", 1, ex=SESSION_SECONDS)
    time.sleep(2)  # for an anchor
    for server in cluster.servers:
        server.kill()
    time.sleep(SESSION_SECONDS)
    for server in cluster.servers:
        server.start()
    leader: Server = cluster.wait_for_leader()
    client = leader.client()
    assert not client.exists("outage:expired")
    client.execute_command("RAFT.DO", session, 1, "SET", "outage:survived", 1)
    client.execute_command("RAFT.SESSION", "CLOSE", session)
    return leader


def limit_values(server: Server, size: int) -> None:
    for member in server.cluster.servers:
        member.client().config_set("max-value-bytes", size)
    wait_until("the limit applies", lambda: server.client().info("clients")["max_value_bytes"] == size)


def write_large_values(server: Server, client: Any, prefix: str) -> None:
    limit_values(server, 65536)
    write_lines(client, prefix, f"SET @pagedrange {'p' * 65536}; SETRANGE @pagedrange 250 across-a-page-boundary")
    limit_values(server, 32768)
    for number in range(1, 5):
        client.xadd(prefix + ":claims", {"f": "v" * 15000}, id=number)
    write_lines(client, prefix, """XGROUP CREATE @claims g 0; XREADGROUP GROUP g first STREAMS @claims >;
        CONFIG SET max-answer-bytes 40000""")
    assert len(client.execute_command("XAUTOCLAIM", prefix + ":claims", "g", "second", 0, 0)[1]) == 2
    transaction(client, *[("GETRANGE", prefix + ":pagedrange", -2, -1)] * 3, ("SET", prefix + ":ranges", 1))
    write_lines(client, prefix, f"CONFIG SET max-answer-bytes auto; SET @small {'s' * 4000}")
    write_at_the_limit(client, "command-max-memory", 1 << 20, 1 << 21, lambda budget: transaction(
        client, ("RPUSH", prefix + ":fitted10", budget), *[("COPY", prefix + ":small", "copy", "REPLACE")] * 300))


def write_scripts(server: Server, prefix: str) -> None:
    client = server.client()
    with client.pubsub() as subscriber:
        subscriber.subscribe("heard")
        wait_until("the subscription", subscriber.get_message)
        for script in SCRIPTS:
            client.eval(f"redis.call('RPUSH', KEYS[1] .. ':scripts10', cjson.encode({script}))", 1, prefix)
    assert client.lindex(prefix + ":scripts10", -1) == "[1,0]"
    client.execute_command("ACL", "SETUSER", "blind", "on", ">password", "%W~blind:*", "+@all")
    server.client(username="blind", password="password").eval("redis.call('ZADD', 'blind:z', 1, ARGV[1])", 0, prefix)


def write(server: Server, prefix: str, scripts: bool) -> None:
    client = server.client(decode_responses=False)
    client.response_callbacks = {}
    client.config_set("notify-keyspace-events", "Kh" if prefix == "snap" else "Ex")
    write_lines(client, prefix, FIELD_WRITES)
    wait_until("the short TTLs have expired", lambda: not client.exists(prefix + ":emptied"))
    for count in (512, 513):  # the largest hash that keeps its order, and the next
        client.hset(f"{prefix}:hash{count}", mapping=dict.fromkeys(range(count, 0, -1), ""))
    write_large_values(server, client, prefix)
    if scripts:
        write_scripts(server, prefix)


def details(client: Any, key: bytes) -> list[int]:
    """The expiry of each field: its date, the whole days of its TTL, or -1."""
    if not key.endswith(b":fields"):
        return []
    return [client.execute_command("HPEXPIRETIME", key, "FIELDS", 1, field)[0] if field.startswith(b"date")
            else client.execute_command("HTTL", key, "FIELDS", 1, field)[0] // DAY_SECONDS
            for field in client.execute_command("HKEYS", key)]


def state(server: Server) -> dict[str, Any]:
    with server.client() as client:
        return dict(client.config_get("notify-keyspace-events"))
