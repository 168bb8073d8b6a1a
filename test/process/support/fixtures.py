"""Writes a data fixture with the programs of an earlier build.

    PYTHONPATH=tools BUILD_DIR=OLD_CHECKOUT/build/release /usr/bin/python3 test/process/support/fixtures.py N

creates test/compat/level-N.tar.xz: three data directories, a backup, and the contents that the earlier build
reported for each. Every write command of that build appears both in a snapshot and in the log after it.
From level 9 there is also an archive of the log, and a second fixture without scripts, for other builds of Lua.
A release without a new level gives its version after N, and gets test/compat/level-N-VERSION.tar.xz.
test_compat.py opens the fixtures with the current build."""
import contextlib
import datetime
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import redis

import fixture_level_9
import fixture_level_10
import fixture_level_11
import fixture_level_12
import fixture_level_13
from cluster import RAFTCTL, RAFTD, TOP, Cluster, die_with_parent, run, wait_until

FIXTURES = os.path.join(TOP, "test", "compat")
SETTINGS = ("election-timeout 1s..2s\nsegment-bytes 256KiB\nclient-input-bytes 128KiB\nmessage-bytes 64KiB\n"
            "max-value-bytes 32KiB\nmax-key-bytes 1KiB\ntrailing-entries 8\n")
LEVELS = {name: int(number) for name, number in
          re.findall(r"FEATURE_(\w+) = (\d+)", Path(TOP, "common", "feature.h").read_text())}
LEVEL_EXPIRY, LEVEL_USERS, LEVEL_COLLECTIONS = LEVELS["LIVES"], LEVELS["USERS"], LEVELS["QUOTAS"]
LEVEL_GROUPS, LEVEL_FIELDS, LEVEL_ACTIVITY = LEVELS["REFUSALS"], LEVELS["VOLUME"], LEVELS["VERSIONS"]
LEVEL_DUE_KEYS, LEVEL_EVICTION = LEVELS["DUE_KEYS"], LEVELS["EVICTION"]
RELEASES = [line.split() for line in Path(FIXTURES, "releases").read_text().splitlines() if line[0] != "#"]
LEVEL_RELEASED = int(RELEASES[-1][0])
# The level of each release that kept the level of the one before it, by version.
SAME_LEVEL = {later[2]: int(later[0]) for earlier, later in zip(RELEASES, RELEASES[1:]) if earlier[0] == later[0]}
# "@" stands for the key prefix.
WRITES = """MSET @a 1 @b 2 @c 3 @d 4 @e 5 @f 6 @g 7 @h 8 @i 9 @watched 1; INCR @a; INCRBY @a 41; DECR @b; DECRBY @b 7;
    APPEND @c tail; CAS @d 4 10; CAS @d 4 11; DEL @1; GETDEL @2; SET @a 0 NX; SET @absent 0 XX; GETSET @e 9;
    SETRANGE @range 4 x; MSETNX @m 5 @n 6; INCRBYFLOAT @float 0.25; SETNX @nx 1; UNLINK @3; EXPIRE @e 864000;
    PEXPIRE @f 864000000; EXPIREAT @g 4000000000; PEXPIREAT @h 4000000000000; GETEX @i EX 864000; COPY @e @copy;
    RENAME @4 @renamed; RENAMENX @5 @renamednx; SETEX @setex 864000 v; PSETEX @psetex 864000000 v; PERSIST @psetex;
    RAFT.CAS @rcas 0 1"""
EXPIRY_WRITES = "SET @ttl v EX 864000; SET @ttl w KEEPTTL; SET @short v PX 20"
COLLECTION_WRITES = """RPUSH @list a b c d e f g h i j k l m; LPUSH @list z y; LPUSHX @list x; RPUSHX @list n;
    LPOP @list; RPOP @list 2; LSET @list 3 B; LINSERT @list BEFORE B A; LREM @list 0 d; LTRIM @list 1 -1;
    LMOVE @list @moved LEFT RIGHT; RPOPLPUSH @list @moved; LMPOP 1 @list LEFT; BLPOP @list 1; BRPOP @list 1;
    BLMOVE @list @moved LEFT LEFT 1; BRPOPLPUSH @list @moved 1; BLMPOP 1 1 @list RIGHT; EXPIRE @list 864000;
    HSET @hash a 1 b 2; HMSET @hash c 3; HSETNX @hash d 4; HDEL @hash b; HINCRBY @hash a 5; HINCRBYFLOAT @hash c 0.5;
    SADD @set a b c d e f g h; SREM @set a; SMOVE @set @other b; SPOP @set 3; SUNIONSTORE @union @set @other;
    SINTERSTORE @inter @union @set; SDIFFSTORE @diff @union @set;
    ZADD @zset 1 a 2 b 3 c 4 d 5 e 6 f 7 g 8 h 9 i 10 j 11 k 12 l; ZINCRBY @zset 0.5 f; ZREM @zset a; ZPOPMIN @zset;
    ZPOPMAX @zset; ZMPOP 1 @zset MIN; BZPOPMIN @zset 1; BZPOPMAX @zset 1; BZMPOP 1 1 @zset MAX;
    ZRANGESTORE @zrange @zset 0 3; ZUNIONSTORE @zunion 2 @zset @set; ZINTERSTORE @zinter 2 @zset @zrange;
    ZDIFFSTORE @zdiff 2 @zset @zrange; ZREMRANGEBYRANK @zunion 0 0; ZREMRANGEBYSCORE @zset 5 6;
    ZADD @lex 0 a 0 b 0 c; ZREMRANGEBYLEX @lex - [a; XADD @stream * a 1; XADD @stream * b 2; XADD @stream * c 3;
    XADD @stream 9999999999999-1 d 4; XDEL @stream 9999999999999-1; XTRIM @stream MAXLEN 2; MOVE @7 1;
    COPY @hash @hash DB 2; SET @flushed 1; MOVE @flushed 3"""
# Each stores something that a later level could change: replay must give what the earlier build gave.
SCRIPTS = ["return tostring({}) .. tostring(pairs) .. math.random(1000000)",
           "return tostring((pcall(function() return struct.pack('B', 1) end)))",
           "return type(redis.pcall('MEMORY', 'USAGE', KEYS[1] .. ':hash'))",
           "return table.concat(redis.call('SCAN', 0, 'MATCH', KEYS[1] .. ':?', 'COUNT', 2)[2], ' ')",
           "local x = 1e-310 for i = 1, 100000 do x = x * 1.0000001 end return tostring(x)"]
READ_ALL = {b"list": "LRANGE @ 0 -1", b"hash": "HGETALL @", b"set": "SMEMBERS @", b"zset": "ZRANGE @ 0 -1 WITHSCORES",
            b"stream": "XRANGE @ - +"}


def newest_level():
    return max(LEVELS.values())


def fixture_file(level, scripts=True, version=""):
    return os.path.join(FIXTURES, f"level-{level}{version and '-' + version}{'' if scripts else '-no-scripts'}.tar.xz")


def lua_fingerprint():
    """The one that a cluster records."""
    return re.search(r"level 9: (\w+)", run(RAFTD, "--lua-fingerprint")[1])[1]


def fixture_cluster(cluster, level, scripts=True, version=""):
    """Gives the cluster the addresses that the fixture's log names. They are outside the range of free_ports."""
    first = 32100 + 10 * list(SAME_LEVEL).index(version) if version else (31100 if scripts else 31600) + 10 * level
    with open(cluster.config, "w") as config:
        config.write("cluster-id test\n" + SETTINGS)
        for server in cluster.servers:
            server.port = first + server.number
            server.peer_port = server.port + 5
            config.write(f"server {server.number} 127.0.0.1:{server.peer_port} client=127.0.0.1:{server.port}\n")
    return cluster


def value_of(client, key, level):
    """The value as text, and its revision and TTL as far as the level has them."""
    if (kind := client.execute_command("TYPE", key)) != b"string":
        value = client.execute_command(*(key if word == "@" else word for word in READ_ALL[kind].split()))
        return [repr(value), None, client.ttl(key)]
    if level < LEVEL_EXPIRY:
        return [client.get(key).hex(), None, -1]
    has_date = level >= LEVEL_COLLECTIONS and key.endswith((b":g", b":h"))  # its TTL follows the wall clock
    return [client.get(key).hex(), client.execute_command("RAFT.GET", key)[1],
            client.execute_command("EXPIRETIME" if has_date else "TTL", key)]


def contents(server, level):
    """{key: [value, revision, TTL, details]}; keys outside database 0 begin with their database."""
    found = {}
    for database in range(fixture_level_13.CACHE_DATABASE + 1 if level >= LEVEL_COLLECTIONS else 1):
        with server.client(decode_responses=False, db=database) as client:
            client.response_callbacks = {"SCAN": client.response_callbacks["SCAN"]}  # keep the servers' order
            for key in client.scan_iter(count=1000):
                value = value_of(client, key, level)
                if level >= LEVEL_GROUPS:
                    value.append(repr(fixture_level_9.details(client, key, client.execute_command("TYPE", key))))
                if level >= LEVEL_FIELDS:
                    value.append(fixture_level_10.details(client, key))
                if level >= LEVEL_ACTIVITY:
                    value.append(fixture_level_11.details(client, key))
                found[(f"{database}:" if database else "") + key.hex()] = value
    return found


def write_collections_and_scripts(server, prefix, scripts):
    with server.client() as client, server.client(db=3) as other:
        client.response_callbacks = {}
        for line in COLLECTION_WRITES.split(";"):
            client.execute_command(*line.replace("@", prefix + ":").split())
        other.flushdb()
        client.config_set("maxmemory", "1gb")
        for number, script in enumerate(SCRIPTS if scripts else ()):
            source = f"redis.call('SET', KEYS[1] .. ':script{number}', select(2, pcall(function() {script} end)))"
            client.eval(source, 1, prefix)
        if scripts:
            client.evalsha(client.script_load("return redis.call('INCR', KEYS[1])"), 1, prefix + ":loaded")
        # Whether removals of other keys abort this transaction depends on the level.
        with client.pipeline() as transaction:
            transaction.watch(*(f"{prefix}:missing{number}" for number in range(200)))
            others = [f"other{number}" for number in range(200)]
            client.mset(dict.fromkeys(others, ""))
            client.delete(*others)
            transaction.multi()
            with contextlib.suppress(redis.WatchError):
                transaction.set(prefix + ":unwatched", 1).execute()


def write(server, prefix, level, scripts):
    """Returns the session that it opened, if the level has sessions."""
    client = server.client()
    if level >= LEVEL_GROUPS:
        client.config_set("maxmemory", "auto")
    for number in range(40):
        client.set(f"{prefix}:{number}", f"value {number} " * number * 40)
    client.set(prefix.encode() + b":\0\xff\r\n", bytes(range(256)))
    for line in (WRITES + (";" + EXPIRY_WRITES if level >= LEVEL_EXPIRY else "")).split(";"):
        try:
            client.execute_command(*line.replace("@", prefix + ":").split())
        except redis.ResponseError:
            assert level < LEVEL_EXPIRY, line  # earlier builds lack some of the commands
    if level < LEVEL_EXPIRY:
        return None
    # Whether EXPIRE aborts the transaction depends on the level, and replay must decide as this build did.
    for change in (("EXPIRE", 864000), ("PERSIST",), ("APPEND", "x")):
        with client.pipeline() as transaction:
            transaction.watch(prefix + ":watched")
            client.execute_command(change[0], prefix + ":watched", *change[1:])
            transaction.multi()
            try:
                transaction.append(prefix + ":watched", change[0]).execute()
            except redis.WatchError:
                pass
    if level >= LEVEL_USERS:
        client.execute_command("acl", "setuser", prefix, "on", ">password", f"~{prefix}:*", "+@read", "+@write")
        client.execute_command("acl", "setuser", "deleted", "on", ">password")
        client.execute_command("acl", "deluser", "deleted")
    session = client.execute_command("RAFT.SESSION", "OPEN", "TTL", 86400000)
    if level >= LEVEL_COLLECTIONS:
        write_collections_and_scripts(server, prefix, scripts)
        client.execute_command("SET", prefix + ":lock", 1, "NX", "SESSION", session)
    client.execute_command("RAFT.DO", session, 1, "INCRBY", prefix + ":once", 7)
    client.execute_command("RAFT.BIND", prefix + ":6", session)
    client.execute_command("RAFT.SESSION", "CLOSE", client.execute_command("RAFT.SESSION", "OPEN"))
    wait_until("the short TTL has expired", lambda: not client.exists(prefix + ":short"))
    if level >= LEVEL_EVICTION:
        fixture_level_13.write(server, prefix, scripts)
    if level >= LEVEL_DUE_KEYS:
        fixture_level_12.write(server, prefix, scripts)
    if level >= LEVEL_ACTIVITY:
        fixture_level_11.write(server, prefix, scripts)
    if level >= LEVEL_FIELDS:  # early, because level 9's writes leave the quota exceeded
        fixture_level_10.write(server, prefix, scripts)
    if level >= LEVEL_GROUPS:
        fixture_level_9.write(server, prefix, scripts)
    return session


def state(server, level):
    return (fixture_level_9.state(server) | (fixture_level_10.state(server) if level >= LEVEL_FIELDS else {})
            | (fixture_level_13.state(server) if level >= LEVEL_EVICTION else {}))


def describe(server, level, sessions):
    found = {"keys": contents(server, level), "sessions": dict(sessions)}
    if level >= LEVEL_GROUPS:
        found["state"] = state(server, level)
    return found


@contextlib.contextmanager
def archiving(cluster):
    """Archives the log until the block ends."""
    archive = Path(cluster.directory, "archive")
    archive.mkdir()
    with subprocess.Popen([RAFTCTL, "backup", "-c", cluster.config, "--follow", archive],
                          preexec_fn=die_with_parent) as archiver:
        try:
            wait_until("a base backup", lambda: list(archive.glob("*.snap")))
            yield
            last = cluster.wait_for_leader().info()["raft_last_applied"]
            wait_until("the archive is complete", lambda: any(int(index) >= last for index in re.findall(
                r"recoverable: entries \d+\.\.(\d+)", run(RAFTCTL, "backup", "--verify", archive)[1])))
        finally:
            archiver.terminate()


def quiet_moment():
    """A date that is clearly after all earlier writes, and before all later ones."""
    time.sleep(1)
    moment = datetime.datetime.now(datetime.timezone.utc)
    time.sleep(1)
    return moment.isoformat()


def create(directory, level, scripts, version=""):
    cluster = fixture_cluster(Cluster(directory), level, scripts, version)
    files = ["1", "2", "3", "backup.snap", "expected.json"]
    expected = {}
    with contextlib.ExitStack() as stack:
        stack.callback(cluster.end_all)
        if level >= LEVEL_GROUPS:
            Path(directory, "users.acl").touch()
            with open(cluster.config, "a") as config:
                config.write(f"aclfile {directory}/users.acl\n")
                if level >= LEVEL_FIELDS:
                    config.write("ttl-counts-outages yes\n")
                if level >= LEVEL_EVICTION:
                    config.write(fixture_level_13.SETTINGS)
        for server in cluster.servers:
            server.bootstrap() if server.number == 1 and level > 0 else server.init()
            server.start()
        leader = wait_until("a leader", lambda: next(
            (server for server in cluster.servers if server.info().get("raft_state") == "leader"), None))
        wait_until("level %d is active" % level, lambda: leader.info().get("raft_feature_level", 0) == level)
        leader.client().set("flushed", 1)
        leader.client().flushall()
        with archiving(cluster) if level >= LEVEL_GROUPS else contextlib.nullcontext():
            if level >= LEVEL_FIELDS:
                leader = fixture_level_10.save_and_interrupt(cluster)
            if level >= LEVEL_GROUPS:
                fixture_level_9.readmit(cluster.others(leader)[-1])
            sessions = {"snap": write(leader, "snap", level, scripts)}
            # Only the leader takes a snapshot for this, so the others replay their whole log.
            code, text = run(RAFTCTL, "backup", "-c", cluster.config, os.path.join(directory, "backup.snap"))
            assert code == 0, text
            expected["backup"] = describe(leader, level, sessions)
            if level >= LEVEL_GROUPS:
                files.append("archive")
                expected.update(backup_date=quiet_moment(), lua=lua_fingerprint() if scripts else None)
                fixture_level_9.readmit(cluster.others(leader)[-1])
            sessions["tail"] = write(leader, "tail", level, scripts)
            expected["data"] = describe(leader, level, sessions)
        cluster.wait_until_equal()
        next(server for server in cluster.servers if server is not leader).end(signal.SIGTERM)
    with open(os.path.join(directory, "expected.json"), "w") as file:
        json.dump(expected, file)
    subprocess.run(["tar", "--owner=0", "--group=0", "-cJf", fixture_file(level, scripts, version), *files],
                   cwd=directory, check=True)


if __name__ == "__main__":
    for with_scripts in (True, False) if int(sys.argv[1]) >= LEVEL_GROUPS and not sys.argv[2:] else (True,):
        with tempfile.TemporaryDirectory() as scratch:
            create(scratch, int(sys.argv[1]), with_scripts, *sys.argv[2:])
