"""Bitmaps, HyperLogLogs and conditions in a cluster: snapshots, watchers, limits, sessions and permissions.

test_redis_strings.py compares the replies with Redis."""
import os

import pytest

from cluster import CALM, RAFTCTL, Case, run, wait_until
from blocked_clients import PATIENT, SHORT_LOG
from client_cache import Cache
from wire import Wire

pytestmark = pytest.mark.extended

LAST_BIT = 8 * 2 ** 23 - 1  # of a string of max-value-bytes


class OneServer(Case):
    def start(self):
        self.server = self.cluster(1, CALM).start()[1]
        return Wire(self, self.server)

    def test_watchers_get_the_value_unless_a_large_string_changes_in_part(self):
        ask = self.start()
        ask("SETBIT big 39999 1")
        watcher = Wire(self, self.server)
        watcher("RAFT.WATCH", "")
        self.assertIn(repr("\0" * 4999 + "\1"), repr(watcher.read()))
        self.assertEqual(watcher.read()[1], "now")
        modified = ["modified", "big", "string"]
        for command, change in (("SETBIT small 1 1", ["set", "small", "@"]), ("SETBIT big 0 1", modified),
                                ("APPEND big x", modified), ("SET big " + "x" * 5000, ["set", "big", "x" * 5000]),
                                ("APPEND big x", ["set", "big", "x" * 5001])):
            ask(command)
            self.assertEqual(watcher.read()[3], [change], command[:20])

    def test_changes_invalidate_client_caches(self):
        ask = self.start()
        ask.pipeline("SETBIT big 39999 1", ["PFADD", "dense", *range(5000)], "SET lock me")
        cache = Cache(self, self.server)
        for read, write in (("GETBIT big 0", "SETBIT big 0 1"), ("BITCOUNT big", "BITFIELD big INCRBY u8 8 1"),
                            ("BITPOS copy 1", "BITOP NOT copy big"), ("DIGEST lock", "DELIFEQ lock me"),
                            ("PFCOUNT dense", "PFADD dense a b c d e f g h")):
            cache(read)
            ask(write)
            self.assertEqual(cache.next_push(), [read.split()[1]], write)

    def test_limits_and_quotas_apply(self):
        ask = self.start()
        self.assertRegex(ask(f"SETBIT a {LAST_BIT + 1} 1"), "^-ERR .*max-value-bytes")
        self.assertRegex(ask.pipeline("MULTI", "PFADD b x", f"BITFIELD a SET u2 {LAST_BIT} 1", "EXEC")[-1], "nothing")
        self.assertEqual(ask("CONFIG SET command-max-memory 256MiB"), "+OK")
        grow = [f"SETBIT k{number} {LAST_BIT} 1" for number in range(33)]
        self.assertRegex(ask.pipeline("MULTI", *grow, "EXEC")[-1], r"command-max-memory \(268435456\); nothing")
        self.assertEqual(ask("DBSIZE"), 0)
        self.assertEqual(ask.pipeline(grow[0], "SET lock me", "CONFIG SET maxmemory 8MiB"), [0, "+OK", "+OK"])
        for command in "SETBIT k0 0 1", "BITFIELD a INCRBY u8 0 1", "BITOP NOT a k0", "PFADD b x", "PFMERGE b":
            self.assertRegex(ask(command), "^-OOM", command)
        self.assertEqual(ask.pipeline("BITCOUNT k0", "PFCOUNT b", "DELIFEQ lock me", "DELEX k0 IFNE x"), [1, 0, 1, 1])

    def test_a_transaction_pays_only_for_the_pages_that_it_changes(self):
        ask = self.start()
        ask(f"SETBIT big {LAST_BIT} 1")
        self.assertEqual(ask.pipeline("MULTI", *[f"SETRANGE big {at} x" for at in range(20)], "EXEC")[-1],
                         [2 ** 23] * 20)
        ask.pipeline("CONFIG SET command-max-memory 256MiB", *[f"SETBIT k{number} 39999 1" for number in range(33)])
        grow = [f"SETRANGE k{number} {2 ** 23 - 1} x" for number in range(33)]
        self.assertRegex(ask.pipeline("MULTI", *grow, "EXEC")[-1], "command-max-memory .*nothing")

    def test_a_lock_works_in_a_session(self):
        ask = self.start()
        session = ask("RAFT.SESSION OPEN")
        self.assertEqual(ask.pipeline("SET lock me NX", f"SET lock me IFEQ you SESSION {session}", "TTL lock",
                                      f"SET lock me IFEQ me SESSION {session}"), ["+OK", None, -1, "+OK"])
        for serial, command, reply in (1, "SETBIT a 7 1", 0), (2, "PFADD b x", 1), (3, "DELIFEQ lock me", 1):
            self.assertEqual(ask.pipeline(*[f"RAFT.DO {session} {serial} {command}"] * 2), [reply, reply])

    def test_permissions_follow_what_a_command_reads_and_writes(self):
        ask = self.start()
        self.assertEqual(ask("ACL SETUSER app on >secret %R~r %W~w ~rw +@all"), "+OK")
        app = Wire(self, self.server, "app", "secret")
        for command, allowed in {
                "SETBIT {} 0 0": "rw", "GETBIT {} 0": "r rw", "BITFIELD {} GET u8 0": "r rw", "BITCOUNT {}": "r rw",
                "BITFIELD {} GET u8 0 SET u8 0 0": "rw", "BITOP NOT {} r": "w rw", "BITOP OR w r {}": "r rw",
                "PFADD {} x": "w rw", "PFCOUNT r {}": "r rw", "PFMERGE {} r": "rw", "PFMERGE rw {}": "r rw",
                "SET {} x IFEQ y": "rw", "DELIFEQ {} x": "rw", "DELEX {}": "w rw", "DELEX {} IFNE x": "rw",
                "DIGEST {}": "r rw", "OBJECT ENCODING {}": "r w rw"}.items():
            for key in "r", "w", "rw", "other":
                words = command.format(key).split()
                for reply in app(*words), app("EVAL", "return redis.pcall(unpack(ARGV))", 0, *words):
                    is_denied = "NOPERM" in str(reply) or "can't access" in str(reply)
                    self.assertEqual(is_denied, key not in allowed.split(), (words, reply))


class ThreeServers(Case):
    def test_values_survive_a_snapshot_install_a_restart_and_a_restore(self):
        cluster = self.cluster(settings=PATIENT + SHORT_LOG).start()
        leader = cluster.wait_for_leader()
        absent = cluster.others(leader)[0]
        absent.kill()
        ask = Wire(self, leader)
        ask.pipeline("SETBIT big 199999 1", "SETBIT zeros 99999 0", "EXPIRE big 9999", "PFADD sparse a b",
                     ["PFADD", "dense", *range(5000)], "PFADD dense a b c")
        self.assertEqual(ask.pipeline("WAITAOF 1 1 0", "WAITAOF 2 0 0", "WAITAOF 0 -1 0", "WAITAOF 0 0 -1"), [
            [1, 1], "-ERR value is out of range, value must between 0 and 1",
            "-ERR value is out of range, must be positive", "-ERR timeout is negative"])
        reads = "BITPOS big 1", "STRLEN zeros", "PFCOUNT sparse", "PFCOUNT dense"
        before, written = ask.pipeline(*reads), leader.info()["raft_last_index"]
        self.assertEqual(before[:3], [199999, 12500, 2])

        def compacted():
            ask.pipeline(*["SET filler " + "x" * 30000] * 3)
            for other in cluster.others(absent):
                other.client().execute_command("RAFT.SNAPSHOT")
            return all(other.info()["raft_log_first_index"] > written for other in cluster.others(absent))
        wait_until("the log is compacted", compacted)
        absent.start()
        ask.pipeline("SETBIT zeros 5 1", "APPEND zeros x", "SETRANGE zeros 12499 yz", "PFADD sparse a")
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
        self.assertGreater(absent.info()["raft_snapshots_installed"], 0)
        for server in cluster.servers:
            server.kill()
        for server in cluster.servers:
            server.start()
        cluster.wait_for_leader()
        after = [199999, 12501, *before[2:]]
        self.assertEqual(Wire(self, absent).pipeline(*reads), after)
        backup = os.path.join(self.directory, "backup.snap")
        restored = self.cluster(1, CALM, name="restored", cluster_id="restored")
        for words in (RAFTCTL, "backup", "-c", cluster.config, backup), restored[1].words("--restore", backup):
            code, text = run(*words)
            self.assertEqual(code, 0, text)
        restored[1].start()
        self.assertEqual(Wire(self, restored.wait_for_leader()).pipeline(*reads), after)
