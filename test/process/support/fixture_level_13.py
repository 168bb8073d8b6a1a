"""The writes of a data fixture that need feature level 13, and the state that they leave beside the keys.

The other writes already store random draws."""
import contextlib
import copy
import unittest
from typing import Any

from cluster import Server, wait_until
from fixture_level_9 import transaction, write_at_the_limit, write_lines
from lane_speaker import Lane

CACHE_DATABASE = 4
SETTINGS = f"maxmemory-policy volatile-lru\neviction-databases {CACHE_DATABASE},5\n"


def write_through_a_lane(server: Server, prefix: str) -> None:
    """A replay must skip the entry of the old attachment, and run the others once."""
    client = server.client()
    case = unittest.TestCase()
    with contextlib.ExitStack() as stack:
        stack.callback(case.doCleanups)
        lane = Lane(case, server)
        assert lane(f"RPUSH {prefix}:lane first", f"INCR {prefix}:lanecount") == [1, 1]
        old = copy.copy(lane)
        old.known = copy.deepcopy(lane.known)
        assert lane.move(server.cluster.others(server)[0]) == [1, 1]
        assert lane(f"RPUSH {prefix}:lane second", f"BLPOP {prefix}:lane 1") == [2, [f"{prefix}:lane", "first"]]
        before = server.info()["raft_last_applied"]
        old.send(f"RPUSH {prefix}:lane stale")
        wait_until("the stale entry is applied", lambda: server.info()["raft_last_applied"] > before)
    assert client.lrange(prefix + ":lane", 0, -1) == ["second"]


def write_a_cache(server: Server, prefix: str) -> None:
    """Which keys remain shows what the eviction entries did. They have no TTL, so the last policy spares them."""
    client = server.client(db=CACHE_DATABASE)
    quota = client.info("memory")["used_memory_dataset"] + 200_000
    write_lines(client, prefix, f"CONFIG SET maxmemory-policy allkeys-lru eviction-databases {CACHE_DATABASE} "
                                f"maxmemory {quota}")
    keys = [f"{prefix}:cached{number}" for number in range(300)]
    for key in keys:
        client.set(key, "c" * 2000)
    wait_until("keys are evicted", lambda: client.exists(*keys) < len(keys))
    write_lines(client, prefix, "CONFIG SET maxmemory-policy volatile-lru maxmemory 1gb")
    assert client.exists(*keys) > 0


def write_scripts(server: Server, prefix: str) -> None:
    client = server.client()
    with client.pubsub() as subscriber:  # too many subscriptions for a list, so the entry carries a table
        subscriber.subscribe(*(f"channel{number}" for number in range(20)))
        subscriber.psubscribe("channel1*")
        wait_until("the subscriptions", lambda: client.pubsub_numpat() == 1)
        client.eval("for _, name in ipairs(ARGV) do redis.call('RPUSH', KEYS[1], redis.call('PUBLISH', name, 'm')) end",
                    1, prefix + ":heard", "channel1", "channel2", "channel100", "unheard")
    assert client.lrange(prefix + ":heard", 0, -1) == ["2", "1", "1", "0"]
    # These constants leave Lua's string table nearly full.
    constants = ",".join(f"'{number}'" for number in range(1800))
    source = (f"redis.call('RPUSH', KEYS[1], ARGV[1]) local t = {{{constants}}} "
              "for i = 1, 9 do t[i] = string.rep('x', 200000 + i) end")
    write_at_the_limit(client, "script-max-memory", 1 << 20, 1 << 23,
                       lambda budget: client.eval(source, 1, prefix + ":strings", f"{budget:08}"))


def write(server: Server, prefix: str, scripts: bool) -> None:
    client = server.client()
    write_through_a_lane(server, prefix)
    write_a_cache(server, prefix)
    transaction(client, ("PUBLISH", prefix, "m"), ("SPUBLISH", prefix * 40, "m"), ("SET", prefix + ":published", 1))
    if scripts:
        write_scripts(server, prefix)


def state(server: Server) -> dict[str, Any]:
    with server.client() as client:
        return dict(client.config_get("maxmemory-policy", "eviction-databases"))
