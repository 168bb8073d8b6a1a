"""Lists, hashes, sets, sorted sets and streams in replicated clusters: faults, backups, quotas, ACLs and watches."""
import csv
import os

import pytest
import redis

from cluster import CALM, RAFTCTL, RAFTDUMP, Case, run, wait_until
from mailraft.harness import launcher
from small_disks import MIB, SmallDisks
from store_limits import ADD, OOM, SMALL
from wire import Wire

REMOVE = {"list": "LPOP %s", "hash": "HDEL %s 1", "set": "SPOP %s", "zset": "ZPOPMIN %s", "stream": "XTRIM %s MAXLEN 0"}
READ = {"list": "LRANGE %s 0 -1", "hash": "HGETALL %s", "set": "SMEMBERS %s", "zset": "ZRANGE %s 0 -1 WITHSCORES",
        "stream": "XRANGE %s - +"}
LENGTH = {"list": "LLEN", "hash": "HLEN", "set": "SCARD", "zset": "ZCARD", "stream": "XLEN"}
LARGE = 2000


def populate(case, server):
    """Stores a large and a small value of each type, the small one with a TTL, and a stream without entries."""
    commands = [add(kind, "%0200d" % number) for kind, add in ADD.items() for number in range(LARGE)]
    commands += [words for kind, add in ADD.items()
                 for words in (add("small:" + kind, 1), ["EXPIRE", "small:" + kind, 10000])]
    commands += ["SPOP set 7", "ZINCRBY zset 0.2 %0200d" % 5, "XADD empty MAXLEN 0 7-7 f v"]
    wire = Wire(case, server)
    for first in range(0, len(commands), 500):
        replies = wire.pipeline(*commands[first:first + 500])
        case.assertEqual([reply for reply in replies if str(reply).startswith("-")], [])


def contents(case, server):
    wait_until("it serves reads", server.client().dbsize)
    wire = Wire(case, server)
    found = {prefix + kind: (wire(read % (prefix + kind)), wire("TTL", prefix + kind) > 0)
             for kind, read in READ.items() for prefix in ("", "small:")}
    case.assertGreater(min(len(found[kind][0]) for kind in READ), LARGE - 20)
    case.assertRegex(wire("XADD empty 7-7 f v"), "^-ERR The ID specified in XADD is equal or smaller")
    return found


class Durability(Case):
    def lead(self, cluster, server):
        wait_until("it leads", lambda: run(RAFTCTL, "-c", cluster.config, "transfer", str(server.number))[0] == 0)

    def test_snapshot_install_failover_and_restart_in_a_mixed_cluster(self):
        cluster = self.cluster(settings=CALM + SMALL)
        for server, design in zip(cluster.servers, launcher.DESIGNS):
            server.words = lambda *more, words=server.words, design=design: [*words(*more), "--design", design]
        follower, lagging = cluster.start().followers()
        wait_until("it has joined", lambda: lagging.info().get("raft_session"))
        lagging.kill()
        populate(self, follower)
        for server in cluster.running():  # a restarted server does not retain entries for the lagging one
            server.client().execute_command("RAFT.SNAPSHOT")
        self.assertEqual(Wire(self, follower).pipeline("LPUSH list replayed", "SREM set absent"), [LARGE + 1, 0])
        expected = contents(self, follower)
        for server in cluster.running():
            server.kill()
            server.start()
        cluster.wait_for_leader()
        lagging.start()
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
        self.assertEqual(lagging.info()["raft_snapshots_installed"], 1)
        self.lead(cluster, lagging)
        self.assertEqual(contents(self, lagging), expected)
        # The restored trees have other shapes, but random picks and new IDs must not depend on that.
        self.assertEqual(len(Wire(self, follower).pipeline("SPOP set 5", "XADD stream * f v")[0]), 5)
        expected = contents(self, lagging)
        lagging.kill()
        self.assertEqual(contents(self, cluster.wait_for_leader()), expected)
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def test_backup_and_restore(self):
        cluster = self.cluster(1, SMALL).start()
        populate(self, cluster[1])
        backup = os.path.join(self.directory, "backup")
        restored = self.cluster(1, SMALL, name="restored")
        for words in ([RAFTCTL, "backup", backup, "-c", cluster.config], [RAFTCTL, "backup", "--verify", backup],
                      [RAFTDUMP, cluster[1].data], restored[1].words("--restore", backup)):
            code, text = run(*words)
            self.assertEqual(code, 0, text)
        restored[1].start()
        self.assertEqual(contents(self, restored.wait_for_leader()), contents(self, cluster[1]))


class Quotas(SmallDisks):
    def check_refusal(self, cluster, refusal):
        """Each type can reach the quota, and deleting elements ends the refusal."""
        client = cluster.wait_for_leader().client()
        for kind, add in ADD.items():
            client.execute_command(*add("small:" + kind, 1))
            added = 0
            with self.assertRaisesRegex(redis.ResponseError, refusal):
                for added in range(1000):
                    client.execute_command(*add(kind, "%050000d" % added))
            self.assertGreater(added, 10)
            self.assertEqual(client.execute_command(LENGTH[kind], kind), added)
            self.assertTrue(client.execute_command(*(REMOVE[kind] % ("small:" + kind)).split()))
            self.assertEqual(client.delete(kind), 1)
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def test_maxmemory(self):
        self.check_refusal(self.cluster(1, SMALL + "maxmemory 1mb\n").start(), OOM)

    @pytest.mark.extended
    def test_a_full_disk(self):
        cluster = self.cluster_on_small_disks(16 * MIB).start()
        wait_until("the quota is logged", lambda: all(s.info().get("raft_disk_quota_bytes") for s in cluster.servers))
        self.check_refusal(cluster, "NOSPACE")


class Features(Case):
    def setUp(self):
        super().setUp()
        self.server = self.cluster(1, SMALL).start()[1]
        self.wire = Wire(self, self.server)

    def test_acls_cover_every_key_of_a_command(self):
        self.wire.pipeline("ACL SETUSER app on >pw ~app:* +@read +@write", "ACL SETUSER reader on >pw ~* +@read")
        app, reader = Wire(self, self.server, "app", "pw"), Wire(self, self.server, "reader", "pw")
        for kind, add in ADD.items():
            self.assertRegex(app(*add(kind, 1)), "^-NOPERM")
            self.assertRegex(reader(*add(kind, 1)), "^-NOPERM")
            self.assertNotRegex(str(app(*add("app:" + kind, 1))), "^-")
            self.assertEqual(reader(LENGTH[kind], "app:" + kind), 1)
        for command in ("LMOVE app:list %s LEFT LEFT", "LMPOP 2 app:a %s LEFT", "BLPOP app:a %s 0.001",
                        "BLMPOP 0.001 2 app:a %s LEFT", "SMOVE app:set %s 1", "SINTERCARD 2 app:a %s",
                        "SUNIONSTORE app:a app:b %s", "ZUNION 2 app:a %s WITHSCORES", "ZINTERSTORE %s 1 app:a",
                        "ZDIFFSTORE app:a 2 app:b %s", "ZRANGESTORE app:a %s 0 -1", "ZMPOP 2 app:a %s MIN",
                        "BZPOPMIN app:a %s 0.001", "BZMPOP 0.001 2 app:a %s MAX", "XREAD COUNT 1 STREAMS app:a %s 0 0"):
            self.assertRegex(str(app(command % "secret")), "^-NOPERM", command)
            self.assertNotRegex(str(app(command % "app:c")), "^-", command)
            app("DEL app:c")

    def test_a_retry_returns_the_first_reply(self):
        session, sequence = self.wire("RAFT.SESSION OPEN"), 0
        for kind, add in ADD.items():
            for words, length in ((add(kind, 1), 1), ((REMOVE[kind] % kind).split(), 0)):
                sequence += 1
                first, second = self.wire.pipeline(*[["RAFT.DO", session, sequence, *words]] * 2)
                self.assertEqual((second, self.wire(LENGTH[kind], kind)), (first, length))

    def test_a_watcher_sees_keys_and_types(self):
        self.wire("RPUSH old 1")
        watcher = Wire(self, self.server)
        watcher("RAFT.WATCH", "")
        self.assertEqual(watcher.read()[:-1], ["raft.watch", "state", "old", ["list"]])
        self.assertEqual(watcher.read()[1], "now")
        for kind, add in ADD.items():
            self.wire(*add(kind, 1))
            self.assertEqual(watcher.read()[3], [["modified", kind, kind]])
            self.wire(REMOVE[kind] % kind)
            self.assertEqual(watcher.read()[3], [["modified", kind, kind]] + [["del", kind]] * (kind != "stream"))

    def test_values_expire(self):
        for kind, add in ADD.items():
            replies = self.wire.pipeline("MULTI", add(kind, 1), ["PEXPIRE", kind, 50], add(kind, 2), "EXEC")
            self.assertEqual(replies[-1][1], 1)
        wait_until("all keys have expired", lambda: self.wire("DBSIZE") == 0)
        self.assertEqual(self.server.client().info("memory")["used_memory_dataset"], 0)

    def test_an_aborted_script_changes_nothing(self):
        populate(self, self.server)
        expected = contents(self, self.server)
        calls = [words for kind, add in ADD.items()
                 for words in (add(kind, 1), (REMOVE[kind] % ("small:" + kind)).split())]
        calls += [["ZREMRANGEBYRANK", "zset", 10, 500], ["ZUNIONSTORE", "set", 1, "zset"], ["XADD", "empty", 8, "f", 1]]
        script = "".join("redis.call(%s) " % ", ".join("'%s'" % word for word in words) for words in calls)
        self.assertRegex(self.wire("EVAL", script + "while true do end", 0), "script-max-steps")
        self.assertEqual(contents(self, self.server), expected)

    def test_redis_benchmark_runs_all_its_tests(self):
        code, text = run("redis-benchmark", "-p", str(self.server.port), "--csv", "-n", "200")
        self.assertEqual(code, 0, text)
        tests = [row[0] for row in csv.reader(text.splitlines()) if len(row) > 2][1:]
        self.assertEqual(len(set(tests) - {"XADD"}), 20, text)  # Only newer versions have XADD.
