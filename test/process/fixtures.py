"""Writes a data fixture with the programs of an earlier build.

    PYTHONPATH=tools BUILD_DIR=OLD_CHECKOUT/build/release /usr/bin/python3 test/process/fixtures.py N

creates test/compat/level-N.tar.xz: three data directories, a backup, and the contents that the earlier build
reported for each. Every write command of that build appears both in a snapshot and in the log after it.
test_compat.py opens the fixtures with the current build."""
import json
import os
import signal
import subprocess
import sys
import tempfile

import redis

from cluster import RAFTCTL, TOP, Cluster, run, wait_until

FIXTURES = os.path.join(TOP, "test", "compat")
SETTINGS = ("election-timeout 1s..2s\nsegment-bytes 256KiB\nclient-input-bytes 128KiB\nmessage-bytes 64KiB\n"
            "max-value-bytes 32KiB\nmax-key-bytes 1KiB\ntrailing-entries 8\n")
LEVEL_EXPIRY, LEVEL_USERS = 4, 5
# "@" stands for the key prefix.
WRITES = """MSET @a 1 @b 2 @c 3 @d 4 @e 5 @f 6 @g 7 @h 8 @i 9 @watched 1; INCR @a; INCRBY @a 41; DECR @b; DECRBY @b 7;
    APPEND @c tail; CAS @d 4 10; CAS @d 4 11; DEL @1; GETDEL @2; SET @a 0 NX; SET @absent 0 XX; GETSET @e 9;
    SETRANGE @range 4 x; MSETNX @m 5 @n 6; INCRBYFLOAT @float 0.25; SETNX @nx 1; UNLINK @3; EXPIRE @e 864000;
    PEXPIRE @f 864000000; EXPIREAT @g 4000000000; PEXPIREAT @h 4000000000000; GETEX @i EX 864000; COPY @e @copy;
    RENAME @4 @renamed; RENAMENX @5 @renamednx; SETEX @setex 864000 v; PSETEX @psetex 864000000 v; PERSIST @psetex;
    RAFT.CAS @rcas 0 1"""
EXPIRY_WRITES = "SET @ttl v EX 864000; SET @ttl w KEEPTTL; SET @short v PX 20"


def fixture_cluster(cluster, level):
    """Gives the cluster the addresses that the fixture's log names. They are outside the range of free_ports."""
    with open(cluster.config, "w") as config:
        config.write("cluster-id test\n" + SETTINGS)
        for server in cluster.servers:
            server.port = 31100 + 10 * level + server.number
            server.peer_port = server.port + 5
            config.write(f"server {server.number} 127.0.0.1:{server.peer_port} client=127.0.0.1:{server.port}\n")
    return cluster


def contents(server, level):
    """{key: [value, revision, TTL]}, as far as the level has them."""
    with server.client(decode_responses=False) as client:
        return {key.hex(): [client.get(key).hex(), *((client.execute_command("RAFT.GET", key)[1], client.ttl(key))
                                                     if level >= LEVEL_EXPIRY else (None, -1))]
                for key in client.scan_iter(count=1000)}


def write(server, prefix, level):
    """Returns the session that it opened, if the level has sessions."""
    client = server.client()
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
    client.execute_command("RAFT.DO", session, 1, "INCRBY", prefix + ":once", 7)
    client.execute_command("RAFT.BIND", prefix + ":6", session)
    client.execute_command("RAFT.SESSION", "CLOSE", client.execute_command("RAFT.SESSION", "OPEN"))
    wait_until("the short TTL has expired", lambda: not client.exists(prefix + ":short"))
    return session


def create(directory, level):
    cluster = fixture_cluster(Cluster(directory), level)
    try:
        for server in cluster.servers:
            server.bootstrap() if server.number == 1 and level > 0 else server.init()
            server.start()
        leader = wait_until("a leader", lambda: next(
            (server for server in cluster.servers if server.info().get("raft_state") == "leader"), None))
        wait_until("level %d is active" % level, lambda: leader.info().get("raft_feature_level", 0) == level)
        leader.client().set("flushed", 1)
        leader.client().flushall()
        sessions = {"snap": write(leader, "snap", level)}
        # Only the leader takes a snapshot for this, so the others replay their whole log.
        code, text = run(RAFTCTL, "backup", "-c", cluster.config, os.path.join(directory, "backup.snap"))
        assert code == 0, text
        expected = {"backup": {"keys": contents(leader, level), "sessions": dict(sessions)}}
        sessions["tail"] = write(leader, "tail", level)
        expected["data"] = {"keys": contents(leader, level), "sessions": sessions}
        cluster.wait_until_equal()
        next(server for server in cluster.servers if server is not leader).end(signal.SIGTERM)
    finally:
        cluster.end_all()
    with open(os.path.join(directory, "expected.json"), "w") as file:
        json.dump(expected, file)
    subprocess.run(["tar", "--owner=0", "--group=0", "-cJf", os.path.join(FIXTURES, f"level-{level}.tar.xz"),
                    "1", "2", "3", "backup.snap", "expected.json"], cwd=directory, check=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        create(scratch, int(sys.argv[1]))
