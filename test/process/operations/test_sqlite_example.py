"""The replicated SQLite example on three processes."""
import contextlib
import hashlib
import sqlite3
import time
import unittest
from pathlib import Path

import pytest
import redis

from cluster import CALM, SLOW, Case, wait_until
from sqlite_cluster import ROWS_PER_MIB, ask, build, database, grow, insert_sql, launch, must, send, snapshot, stop

SETTINGS = CALM + "admin-port yes\ntrailing-entries 0\nleader-wait 60s\nforward-timeout 60s\n"
UPGRADE = ((".version = 1", ".version = 2"), ('"error: %s"', '"error: in SQL: %s"'))


@unittest.skipIf(SLOW > 1, "programs do not bring a sanitizer")
class SqliteCase(Case):
    def setUp(self):
        super().setUp()
        self.program = build(self.directory, "version1")
        self.servers = self.cluster(3, SETTINGS)
        self.peak_kib = 0
        for server in self.servers.servers:
            launch(server, self.program)
        self.servers.wait_until_joined()

    def end(self, server, how):
        self.peak_kib = max(self.peak_kib, server.memory_kib("VmHWM"))
        how(server)

    def kill(self, server):
        self.end(server, type(server).kill)

    def transfer_to(self, server):
        with contextlib.suppress(redis.RedisError), self.servers.wait_for_leader().client() as client:
            client.execute_command("RAFT.TRANSFER", server.number)
        return self.servers.leader() is server

    def wait_until_compared(self):
        wait_until("equal digests", lambda: len(digests := set(self.servers.wait_until_equal())) == 1 and
                   int(str(digests.pop()), 16))

    def check_files_are_equal(self):
        """Stops the servers, and returns the number of rows in t."""
        self.wait_until_compared()
        found = set()
        for server in self.servers.servers:
            self.end(server, stop)
            self.assertNotRegex(server.log_text(), "has diverged|digests differ")
            self.assertEqual(list(Path(server.data).glob("state-*")), [database(server)])
            with contextlib.closing(sqlite3.connect(database(server))) as db:
                self.assertEqual(db.execute("PRAGMA quick_check").fetchall(), [("ok",)])
                digest = hashlib.sha256()
                for row in db.execute("SELECT * FROM t"):
                    digest.update(repr(row[0]).encode() + (row[1] if isinstance(row[1], bytes) else repr(row).encode()))
                found.add((digest.hexdigest(), *db.execute("SELECT count(*) FROM t").fetchone()))
        self.assertEqual(len(found), 1)
        return found.pop()[1]

    def live_through(self, mib):
        """Kills, a catch-up from a snapshot, and a rolling upgrade."""
        one, two, three = self.servers.servers
        grow(one, mib // 2)
        for server in (one, two, three):
            snapshot(server)
            file, other = database(server), self.servers.others(server)[0]
            send(other, insert_sql(1))
            time.sleep(0.005 * server.number)  # before, while or after it is applied
            self.kill(server)
            self.assertEqual(other.process.stdout.readline(), "ok\n")
            launch(server, self.program)
            must(server, "SELECT 1")
            self.assertEqual(database(server), file)
            self.assertEqual(server.log_text().count("event=state_reopened"), 1)

        self.kill(three)
        file = database(three)
        grow(one, mib // 2)
        follower, = self.servers.followers()
        snapshot(follower)  # unlike a leader, it keeps no entries for the absent server
        wait_until("the follower leads", lambda: self.transfer_to(follower))
        launch(three, self.program)
        wait_until("the snapshot is installed", lambda: database(three) != file, 300)

        upgraded = build(self.directory, "version2", UPGRADE)
        for server in (one, two, three):
            self.assertRegex(ask(server, "DROP TABLE absent"), "^error: .*no such table")
            self.end(server, stop)
            launch(server, upgraded)
            self.assertRegex(ask(server, "DROP TABLE absent"), "^error: .*no such table")
        self.assertEqual(ask(one, "DROP TABLE absent"), "error: in SQL: no such table: absent")
        self.assertEqual(self.check_files_are_equal(), (mib + 3) * ROWS_PER_MIB)


@pytest.mark.extended
class Small(SqliteCase):
    def test_kills_a_catch_up_and_an_upgrade(self):
        self.live_through(4)

    def test_sql_has_the_same_result_everywhere_or_is_refused(self):
        one, two, three = self.servers.servers
        must(one, "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, v DEFAULT (random()), w DEFAULT CURRENT_TIME)")
        must(one, "CREATE TABLE counts(v DEFAULT (total_changes()))")
        must(one, "INSERT INTO t DEFAULT VALUES")
        self.kill(three)  # its connection forgets the counters
        launch(three, self.program)
        for value in ("random()", "hex(randomblob(9))", "strftime('%Y %f', 'now', 'localtime')", "last_insert_rowid()"):
            must(two, f"INSERT INTO t(v) VALUES({value})")
        self.assertAlmostEqual(int(must(one, "SELECT unixepoch()").split()[1]), time.time(), delta=600)
        self.assertNotEqual(*(must(one, "VALUES(random())") for _ in range(2)))
        for sql in ("INSERT INTO t(v) VALUES(changes())", "INSERT INTO counts DEFAULT VALUES", "PRAGMA page_size",
                    "VALUES(sqlite_version())", "VALUES(hex(fts3_tokenizer('simple')))", "ATTACH 'other' AS other",
                    "INSERT INTO t(v) SELECT file FROM pragma_database_list", "SELECT * FROM sqlite_stmt", "COMMIT",
                    "CREATE TEMP TABLE x(y)", "CREATE TABLE temp.x(y)", "CREATE TEMP VIEW x AS SELECT 1", "VACUUM",
                    "CREATE TEMP TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END", "RELEASE one", "ANALYZE",
                    "INSERT INTO t(v) SELECT bytes FROM raft_position", "DROP TABLE Raft_Position",
                    "INSERT INTO t(id) VALUES(9223372036854775807), (NULL)", "UPDATE sqlite_sequence SET seq = 9",
                    "SELECT 1; DELETE FROM t", "DELETE FROM t; no SQL", "VALUES(randomblob(1e9))",
                    "INSERT OR ROLLBACK INTO t(id) VALUES(1)", "EXPLAIN SELECT * FROM json_each(1)"):
            self.assertRegex(ask(two, sql), "^error: ", sql)
        must(one, "ALTER TABLE counts RENAME TO renamed; CREATE INDEX i ON t(v); DROP TABLE renamed")
        must(one, "ALTER TABLE t ADD COLUMN checked DEFAULT 1 CHECK(checked > 0)")
        self.assertRegex(ask(one, "ALTER TABLE t ADD COLUMN wrong DEFAULT 0 CHECK(wrong > 0)"), "^error: CHECK")
        # An ignored row exhausts the counter too. SQLite reports that as a full disk.
        must(one, "CREATE TABLE s(id INTEGER PRIMARY KEY AUTOINCREMENT, u UNIQUE); INSERT INTO s(u) VALUES(1)")
        ignored = "INSERT OR IGNORE INTO s VALUES(9223372036854775807, 1)"
        self.assertRegex(ask(two, ignored + ", (NULL, 2)"), "^error: .*full")
        must(two, ignored)
        self.assertRegex(ask(three, "INSERT INTO s(u) VALUES(2)"), "^error: .*full")
        self.assertEqual(self.check_files_are_equal(), 5)

    def test_a_rollback_spares_the_other_commands_of_its_batch(self):
        one, _, three = self.servers.servers
        must(three, "CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        stop(three)
        for number in range(1, 6):
            must(one, f"INSERT INTO t VALUES({number}, random())")
            self.assertRegex(ask(one, "INSERT OR ROLLBACK INTO t VALUES(1, 0)"), "^error: UNIQUE")
        launch(three, self.program)
        must(three, "SELECT 1")
        self.assertEqual(self.check_files_are_equal(), 5)


@pytest.mark.nightly
class Large(SqliteCase):
    MEMORY_LIMIT_MIB = 64

    def test_a_database_of_four_times_the_memory_limit(self):
        self.live_through(4 * self.MEMORY_LIMIT_MIB)
        size = database(self.servers[1]).stat().st_size
        print(f"peak resident memory: {self.peak_kib} KiB; database: {size} bytes")
        self.assertGreaterEqual(size, 4 * self.MEMORY_LIMIT_MIB << 20)
        self.assertLess(self.peak_kib, self.MEMORY_LIMIT_MIB << 10)
