"""The writes of a data fixture that need feature level 9, and the state that they leave beside the keys."""
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import redis

from cluster import RAFTCTL, Server, run, wait_until

HOUR_MS = 3600 * 1000
# "@" stands for the key prefix.
GROUP_WRITES = f"""XGROUP CREATE @jobs workers 0 MKSTREAM; XADD @jobs 1-1 a 1; XADD @jobs 2-1 b 2; XADD @jobs 3-1 c 3;
    XADD @jobs 4-1 d 4; XADD @jobs 5-1 e 5; XADD @jobs 6-1 f 6; XADD @jobs 7-1 g 7; XADD @jobs 8-1 h 8;
    XGROUP CREATE @jobs late $; XGROUP SETID @jobs late 2-1 ENTRIESREAD 2; XGROUP CREATE @jobs gone 0;
    XGROUP DESTROY @jobs gone; XGROUP CREATECONSUMER @jobs workers idle;
    XREADGROUP GROUP workers alice COUNT 5 STREAMS @jobs >; XREADGROUP GROUP workers left COUNT 1 STREAMS @jobs >;
    XREADGROUP GROUP late bob COUNT 1 NOACK STREAMS @jobs >; XGROUP DELCONSUMER @jobs workers left;
    XACK @jobs workers 1-1; XAUTOCLAIM @jobs workers carol 0 2-1 COUNT 1;
    XCLAIM @jobs workers bob 0 3-1 IDLE {5 * HOUR_MS} RETRYCOUNT 7; XDEL @jobs 4-1; XTRIM @jobs MINID 2-1;
    XSETID @jobs 20-1 ENTRIESADDED 15 MAXDELETEDID 4-1"""
STRING_WRITES = """SETBIT @bits 9 1; SETBIT @paged 200000 1; SETBIT @paged 77 1; APPEND @paged tail;
    SETRANGE @paged 250 across-a-page-boundary; BITFIELD @paged SET u13 9000 4097 OVERFLOW SAT INCRBY i5 3 100;
    COPY @paged @pagedcopy; SETBIT @pagedcopy 78 1; BITOP XOR @xor @paged @bits; BITOP NOT @not @bits;
    PFADD @hll a b c; SET @if old; SET @if new IFEQ old; SET @if wrong IFEQ old; SET @ifne 1 IFNE 2;
    SET @ifdne 1 IFDNE 0000000000000000; MSET @del1 x @del2 x @del3 x; DELIFEQ @del1 x; DELIFEQ @del2 y;
    DELEX @del3 IFNE y"""
SCRIPTS = ["local t, order = {}, '' for i = 1, 20 do t[string.rep('x', 40) .. i .. string.rep('y', 40)] = i end "
           "for _, i in pairs(t) do order = order .. ' ' .. i end return order",
           "local k = KEYS[1] return redis.call('PFCOUNT', k .. ':hlldense') .. redis.call('BITCOUNT', k .. ':paged')",
           "return redis.pcall('SET', KEYS[1], 1, 'SESSION', 999999).err",
           "return redis.call('TIME')[1]"]


def write_lines(client: Any, prefix: str, lines: str) -> None:
    for line in lines.split(";"):
        client.execute_command(*line.replace("@", prefix + ":").split())


def fails(text: str, action: Callable[[], object]) -> bool:
    """Whether the action gets an error with this text. Any other error is raised."""
    try:
        action()
    except redis.ResponseError as error:
        if text not in str(error):
            raise
        return True
    return False


def transaction(client: Any, *commands: tuple[object, ...]) -> None:
    pipeline = client.pipeline()
    for command in commands:
        pipeline.execute_command(*command)
    pipeline.execute()


def write_at_the_limit(client: Any, setting: str, low: int, high: int, action: Callable[[int], object]) -> None:
    """Bisects for the least budget that the action needs. The log then holds one attempt that just fits and one that
    is undone, so a build that charges differently replays it to other contents."""
    def is_refused(budget: int) -> bool:
        client.config_set(setting, budget)
        return fails("nothing in this", lambda: action(budget))

    assert is_refused(low), setting
    assert not is_refused(high), setting
    while high - low > 1:
        middle = (low + high) // 2
        low, high = (middle, high) if is_refused(middle) else (low, middle)
    client.config_set(setting, "auto")


def write_with_budgets(client: Any, prefix: str) -> None:
    large, fitted = prefix + ":large", prefix + ":fitted"
    client.zadd(large, {f"member {number:040}": number for number in range(1500)})
    write_at_the_limit(client, "command-max-steps", 10_000, 1_000_000, lambda budget: transaction(
        client, ("RPUSH", fitted, budget), ("ZUNIONSTORE", prefix + ":sum", 2, large, large), ("KEYS", "*:?")))
    write_at_the_limit(client, "max-answer-bytes", 40_000, 1_000_000, lambda budget: transaction(
        client, ("RPUSH", fitted, budget), ("ZRANGE", large, 0, -1), ("ZPOPMIN", large, 0)))
    wide = prefix + ":wide"
    for number in range(48):
        client.sadd(wide, f"{number:030000}")
    write_at_the_limit(client, "command-max-memory", 1 << 20, 1 << 23, lambda budget: transaction(
        client, ("RPUSH", fitted, budget), ("SUNIONSTORE", prefix + ":wider", wide), ("DEL", prefix + ":wider")))
    client.delete(wide, prefix + ":sum")


def write_scripts(client: Any, prefix: str) -> None:
    for number, script in enumerate(SCRIPTS):
        client.eval(f"redis.call('SET', KEYS[1] .. ':script9{number}', (function() {script} end)())", 1, prefix)
    work = ("redis.call('RPUSH', KEYS[1], ARGV[1]) local t = {} "
            "for i = 1, 4000 do t[i] = string.rep('j', 300) .. i end")
    for setting, low, high in (("script-max-steps", 10_000, 5_000_000), ("script-max-memory", 1 << 20, 1 << 23)):
        write_at_the_limit(client, setting, low, high,
                           lambda budget: client.eval(work, 1, prefix + ":fitted", f"{budget:08}"))
    too_deep = "redis.call('SET', KEYS[1], 1) pcall(cmsgpack.unpack, string.rep('\\145', 1100) .. '\\1')"
    assert fails("nothing in this", lambda: client.eval(too_deep, 1, prefix + ":undone"))


def write_users(server: Server, prefix: str, scripts: bool) -> None:
    client = server.client()
    client.execute_command("ACL", "SETUSER", "deleted", "on", ">password")
    Path(server.cluster.directory, "users.acl").write_text(
        "user default on nopass ~* &* +@all\nuser snap on >password ~snap:* +@read +@write -hdel\n", encoding="utf-8")
    client.execute_command("ACL", "LOAD")
    client.execute_command("ACL", "SETUSER", "tail", "on", ">password", "~tail:*", "+@read", "+@write")
    client.execute_command("ACL", "SETUSER", "ruled-" + prefix, "on", ">password", "~*", "redis-categories",
                           "+@scripting", "+@list", "-lpush", "+select|0", "+config|get")
    if scripts:
        server.client(username="ruled-" + prefix, password="password").eval(
            "redis.pcall('LPUSH', KEYS[1], 'denied') redis.call('RPUSH', KEYS[1], 'allowed')", 1, prefix + ":ruled")


def write_logged_reads(server: Server, prefix: str) -> None:
    client = server.client()
    before = client.info("stats")["logged_reads"]
    pipeline = client.pipeline(transaction=False)
    for _ in range(5):
        pipeline.incr(prefix + ":piped").get(prefix + ":piped")
    pipeline.execute()
    assert client.info("stats")["logged_reads"] > before


def write_above_the_quota(client: Any, prefix: str, scripts: bool) -> None:
    """Leaves the quota exceeded, so that the overdraft is part of the stored state."""
    write_lines(client, prefix, "RPUSH @queue a b c; SADD @pool a b; CONFIG SET maxmemory 1000")
    assert fails("maxmemory", lambda: client.set(prefix + ":refused", 1))
    write_lines(client, prefix, """LMOVE @queue @running LEFT RIGHT; SMOVE @pool @taken a;
        XREADGROUP GROUP workers dave COUNT 1 STREAMS @jobs >""")
    if scripts:
        client.eval("redis.call('SET', KEYS[2], redis.call('LPOP', KEYS[1]))", 2, prefix + ":queue", prefix + ":job")


def write(server: Server, prefix: str, scripts: bool) -> None:
    client = server.client(decode_responses=False)
    client.response_callbacks = {}
    write_lines(client, prefix, GROUP_WRITES + ";" + STRING_WRITES)
    client.execute_command("SET", prefix + ":if", "digest", "IFDEQ", client.execute_command("DIGEST", prefix + ":if"))
    client.pfadd(prefix + ":hlldense", *range(3000))
    write_lines(client, prefix, "PFADD @hlldense one more; PFMERGE @hllmerged @hll @hlldense")
    write_with_budgets(client, prefix)
    if scripts:
        write_scripts(client, prefix)
    write_users(server, prefix, scripts)
    write_logged_reads(server, prefix)
    write_above_the_quota(client, prefix, scripts)


def readmit(server: Server) -> None:
    """Gives the server an empty directory and a new voter ID."""
    server.cluster.wait_until_joined()
    server.kill()
    shutil.rmtree(server.data)
    server.init()
    server.start()
    wait_until("the server has lost its vote", lambda: server.info().get("raft_may_vote") == 0)
    code, text = run(RAFTCTL, "-c", server.cluster.config, "member", "readmit", str(server.number))
    assert code == 0, text


def details(client: Any, key: bytes, kind: bytes) -> list[Any]:
    """What reading the whole value does not show: a stream's groups and counters, or a HyperLogLog's estimate."""
    if b":hll" in key:
        return [client.execute_command("PFCOUNT", key)]
    if kind != b"stream":
        return []
    found = [client.execute_command("XINFO", "STREAM", key)]
    for group in client.execute_command("XINFO", "GROUPS", key):
        consumers = client.execute_command("XINFO", "CONSUMERS", key, group[1])
        pending = client.execute_command("XPENDING", key, group[1], "-", "+", 100)
        found += [group, [consumer[:4] for consumer in consumers],
                  [(entry, owner, idle_ms // HOUR_MS, deliveries) for entry, owner, idle_ms, deliveries in pending]]
    return found


def state(server: Server) -> dict[str, Any]:
    with server.client() as client:
        memory = client.info("memory")
        return {"users": client.acl_list(), "maxmemory": memory["maxmemory"], "size": memory["used_memory_dataset"]}
