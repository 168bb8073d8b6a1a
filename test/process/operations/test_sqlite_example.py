"""The replicated SQLite example on three processes."""
import contextlib
import hashlib
import math
import os
import re
import shutil
import sqlite3
import subprocess
import time
import unittest
from pathlib import Path

import pytest
import redis

from cluster import CALM, SLOW, Case, wait_until
from sqlite_cluster import (ROWS_PER_MIB, SOURCE, ask, build, database, grow, insert_sql, launch, must, send, snapshot,
                            stop)

SETTINGS = CALM + "admin-port yes\ntrailing-entries 0\nleader-wait 60s\nforward-timeout 60s\n"
UPGRADE = (("VERSION = 3", "VERSION = 4"), ('"error: %s"', '"error: in SQL: %s"'))
VERSIONS = "VERSION = 3, WORK_LIMIT_SINCE = 2, STRICT_SINCE = 3"
VERSION_1 = ((VERSIONS, "VERSION = 1, WORK_LIMIT_SINCE = 9, STRICT_SINCE = 9"),)
VERSION_2 = ((VERSIONS, "VERSION = 2, WORK_LIMIT_SINCE = 2, STRICT_SINCE = 9"),)
# Servers then also compare how much work each command was.
COMPARE_WORK = (("outcome == SUCCEEDED ? running.rows_hash : 1", "running.rows_hash + running.work"),)
OTHER_STEP_COUNTS = (("running.work += STEPS_PER_CALL", "running.work += 3 * STEPS_PER_CALL"),)
NO_TRIAL = (("bool needs_trial = ", "bool needs_trial = false && "),)
NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n {}) "


@unittest.skipIf(SLOW > 1, "programs do not bring a sanitizer")
class SqliteCase(Case):
    CHANGES = ()

    def setUp(self):
        super().setUp()
        self.program = build(self.directory, "program", self.CHANGES)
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

    def restart(self, server, program=None, **environment):
        stop(server)
        launch(server, program or self.program, **environment)
        must(server, "SELECT 1")

    def wait_for_alarm(self, server):
        wait_until("the alarm", lambda: "has diverged" in server.log_text())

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

        upgraded = build(self.directory, "upgraded", UPGRADE)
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

    def test_writes_use_neither_the_math_library_nor_create_table_as(self):
        one, two, _ = self.servers.servers
        must(one, "CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t SELECT 1, sqrt(floor(4.5))")
        must(one, "CREATE TABLE d(v DEFAULT (cos(1))); CREATE TABLE g(x, y AS (exp(x)) STORED); "
                  "CREATE TABLE c(x CHECK(ln(x) > 0)); CREATE VIEW angles AS SELECT atan2(v, 2) FROM t")
        with contextlib.closing(sqlite3.connect(":memory:")) as db:
            functions = set(db.execute("SELECT name, narg FROM pragma_function_list WHERE builtin"))
        inexact = [(name, count) for name, count in functions if hasattr(math, name) or name in ("ln", "power")]
        for name, count in inexact:
            call = f"{name}({', '.join(['0.5'] * count)})"
            if name not in ("ceil", "floor", "trunc", "sqrt", "pi", "degrees", "radians"):
                self.assertIn(f"error: {name}() differs", ask(two, f"INSERT INTO t(v) VALUES({call})"))
        self.assertGreater(len(inexact), 20)
        for sql in ("INSERT INTO d DEFAULT VALUES", "INSERT INTO g VALUES(1)", "INSERT INTO c VALUES(3)",
                    "INSERT INTO t(v) SELECT * FROM angles", "CREATE INDEX i ON t(sin(v))"):
            self.assertRegex(ask(two, sql), "^error: .* differs between processors", sql)
        for sql in "CREATE TABLE u AS SELECT * FROM t a, t b, t c, t d, t e, t f", "CREATE TABLE u AS VALUES(1)":
            self.assertIn("error: CREATE TABLE AS is refused", ask(two, sql))
        self.assertEqual(must(two, "SELECT pow(v, 3), log(2, 8), round(sin(1), 3), ln(-1) FROM t"),
                         "ok 8.0|3.0|0.841|NULL")
        self.assertEqual(self.check_files_are_equal(), 1)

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


@pytest.mark.extended
class Limits(SqliteCase):
    CHANGES = COMPARE_WORK + NO_TRIAL

    def test_endless_statements_fail_alike_on_all_servers_and_in_a_replay(self):
        one, two, three = self.servers.servers
        self.restart(one, WORK_LIMIT="1000000")
        must(one, "CREATE TABLE t(id INTEGER PRIMARY KEY, v);" + "".join(f"CREATE TABLE t{i}(v);" for i in range(99)))
        self.restart(two, WORK_LIMIT="1")  # it has to load the schema, and its own limit is not the command's
        stop(three)  # it gets all commands in few batches
        endless = NUMBERS.format("")
        for sql in (endless + "SELECT count(*) FROM n", endless + "INSERT INTO t(v) SELECT zeroblob(9000) FROM n",
                    endless + "SELECT hex(zeroblob(9000)), i FROM n ORDER BY -i",
                    "WITH RECURSIVE n(s) AS (SELECT '' UNION ALL SELECT s || hex(zeroblob(500)) FROM n) "
                    "SELECT max(length(s)) FROM n"):
            must(one, NUMBERS.format("LIMIT 100") + "INSERT INTO t(v) SELECT i FROM n")
            self.assertRegex(ask(one, sql), "^error: work limit", sql)
        self.assertLess(sum(file.stat().st_size for file in Path(one.data).glob("state-*")), 20 << 20)
        launch(three, self.program, WORK_LIMIT="1000")
        self.assertRegex(ask(three, f"SELECT ({endless} SELECT count(*) FROM n)"), "^error: work limit")
        self.restart(two, REBUILD_STATE="1")
        self.assertEqual(self.check_files_are_equal(), 400)

    def test_temporary_files_are_beside_the_database(self):
        one = self.servers[1]
        elsewhere = Path(self.directory, "elsewhere")
        elsewhere.mkdir()
        self.restart(one, TMPDIR=str(elsewhere), SQLITE_TMPDIR=str(elsewhere))
        os.utime(elsewhere, (0, 0))
        grow(one, 4)
        must(one, "UPDATE t SET v = zeroblob(4000)")
        self.assertEqual(elsewhere.stat().st_mtime, 0)
        self.assertEqual(self.check_files_are_equal(), 4 * ROWS_PER_MIB)


@pytest.mark.extended
class Trials(SqliteCase):
    """The WAL has room for 16 MiB while the file `small` exists."""
    CHANGES = COMPARE_WORK + (("int code = watched->original->xWrite(",
                               'int code = offset > 16 << 20 && access("small", F_OK) == 0 ? SQLITE_FULL :'
                               "watched->original->xWrite("),)

    def check_nothing_remains(self):
        for server in self.servers.servers:
            must(server, "INSERT INTO t(v) VALUES(1)")
            self.assertLess(sum(file.stat().st_size for file in Path(server.data).glob("state-*")), 4 << 20)
        self.assertEqual(self.check_files_are_equal(), 3)

    def test_costs_that_the_work_limit_misses_are_bounded(self):
        one = self.servers[1]
        self.restart(one, WORK_LIMIT="1000000")
        must(one, "CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        large = ("CREATE TABLE u(v); CREATE INDEX i ON u(v || hex(zeroblob(20000))); INSERT INTO u " +
                 NUMBERS.format("LIMIT 1000") + "SELECT i FROM n")
        slow = NUMBERS.format("LIMIT 30000") + "SELECT max(length(hex(randomblob(100000)))) FROM n"
        for sql in (large, "INSERT INTO t(v) " + slow, f"SELECT ({slow})"):
            self.assertRegex(ask(one, sql), "^error: work limit", sql)
        self.check_nothing_remains()

    def test_a_line_that_fills_the_disk_stops_no_server(self):
        must(self.servers[1], "CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        for server in self.servers.servers:
            Path(server.data, "small").touch()
        self.assertIn("disk is full", ask(self.servers[1], insert_sql(32)))
        self.check_nothing_remains()

    def test_a_start_keeps_a_copy_of_the_database(self):
        one = self.servers[1]
        copy = Path(one.data, "state-backup")
        copy.touch()
        self.restart(one)
        self.assertTrue(copy.exists())


@pytest.mark.extended
class Differences(SqliteCase):
    def test_a_wrong_row_raises_the_alarm(self):
        one, _, three = self.servers.servers
        must(three, "CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t VALUES(1, 100)")
        must(three, "SELECT 1")
        stop(three)
        with contextlib.closing(sqlite3.connect(database(three))) as db, db:
            db.execute("UPDATE t SET v = 99")
        launch(three, self.program)
        must(one, "UPDATE t SET v = v - 1")
        self.wait_for_alarm(three)

    def test_other_step_counts_raise_the_alarm_even_after_an_upgrade(self):
        one, two, three = self.servers.servers
        self.restart(one, WORK_LIMIT="30000")
        must(one, "CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        self.restart(three, build(self.directory, "other", UPGRADE + OTHER_STEP_COUNTS))
        wait_until("server 1 leads", lambda: self.transfer_to(one))
        must(one, NUMBERS.format("LIMIT 600") + "INSERT INTO t(v) SELECT i FROM n")
        upgraded = build(self.directory, "upgraded", UPGRADE)
        for server in (one, two):
            self.restart(server, upgraded)
        wait_until("the alarm", lambda: must(one, "VALUES(1)") and "has diverged" in three.log_text())

    def test_an_older_program_stops_at_a_newer_command(self):
        one, _, three = self.servers.servers
        must(one, "CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        stop(three)
        must(one, "INSERT INTO t VALUES(1, 1)")
        launch(three, build(self.directory, "older", VERSION_1))
        self.assertEqual(three.process.wait(60), 1)
        self.assertIn("logged under version 3: unknown command", three.log_text())
        launch(three, self.program)
        must(three, "SELECT 1")
        self.assertEqual(self.check_files_are_equal(), 1)

    def test_an_existing_database_becomes_a_cluster(self):
        one, two, three = self.servers.servers
        for server in self.servers.servers:
            server.kill()
            shutil.rmtree(server.data)
        Path(one.data).mkdir()
        with contextlib.closing(sqlite3.connect(Path(self.directory, "app.db"))) as db:  # the row stays in the WAL
            db.executescript("PRAGMA journal_mode=WAL; CREATE TABLE t(id INTEGER PRIMARY KEY, v);"
                             "INSERT INTO t VALUES(1, 'old')")
            documented = re.search(r"first run: (.*)", SOURCE.read_text())[1]
            subprocess.run(documented.replace("DIRECTORY", one.data), shell=True, cwd=self.directory, check=True)
        backup = str(Path(self.directory, "backup"))
        subprocess.run([self.program, "1", one.data, self.servers.config], env={"BACKUP_STATE": backup}, check=True,
                       stdout=subprocess.DEVNULL)
        launch(one, self.program, RESTORE=backup)
        for server in (two, three):
            launch(server, self.program)
        must(three, "INSERT INTO t VALUES(2, 'new')")
        self.assertEqual(must(two, "SELECT v FROM t"), "ok old new")
        self.assertEqual(self.check_files_are_equal(), 2)


@pytest.mark.extended
class Upgrade(SqliteCase):
    CHANGES = VERSION_1

    def test_commands_get_a_limit_once_all_servers_know_it(self):
        upgraded = build(self.directory, "upgraded")
        must(self.servers[1], "CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        insert = NUMBERS.format("LIMIT 1000") + "INSERT INTO t(v) SELECT i FROM n"
        for server in self.servers.servers:
            must(server, insert)
            self.restart(server, upgraded, WORK_LIMIT="1000", REBUILD_STATE="1")
        self.wait_until_compared()
        self.assertRegex(ask(self.servers[1], insert), "^error: work limit")
        self.assertEqual(self.check_files_are_equal(), 3000)


@pytest.mark.extended
class StrictUpgrade(SqliteCase):
    CHANGES = VERSION_2

    def test_commands_of_version_2_replay_as_they_ran(self):
        upgraded = build(self.directory, "upgraded")
        must(self.servers[1], "CREATE TABLE t AS SELECT 1 AS id, sin(1) AS v")
        for server in self.servers.servers:
            must(server, "INSERT INTO t VALUES(2, exp(1))")
            self.restart(server, upgraded, REBUILD_STATE="1")
        self.wait_until_compared()
        self.assertIn("differs", ask(self.servers[1], "INSERT INTO t VALUES(2, exp(1))"))
        self.assertEqual(self.check_files_are_equal(), 4)


@pytest.mark.nightly
class SlowDisk(SqliteCase):
    """Each page takes 5 ms once the file `slow` exists."""
    CHANGES = tuple((line, 'usleep(access("slow", F_OK) == 0 ? 5000 : 0);' + line) for line in
                    ("return watched_of(file)->original->xRead(", "int code = watched->original->xWrite("))

    def test_a_statement_without_steps_and_its_commit_keep_the_leader(self):
        leader = self.servers.wait_for_leader()
        grow(leader, 8)
        must(leader, "SELECT 1")
        term = leader.info()["raft_current_term"]
        Path(leader.data, "slow").touch()
        must(leader, "UPDATE t SET v = zeroblob(4000) WHERE id <= 1000")
        must(leader, "DROP TABLE t")
        must(leader, "SELECT 1")
        self.assertEqual(leader.info()["raft_current_term"], term)


@pytest.mark.nightly
class Large(SqliteCase):
    MEMORY_LIMIT_MIB = 64

    def test_a_database_of_four_times_the_memory_limit(self):
        self.live_through(4 * self.MEMORY_LIMIT_MIB)
        size = database(self.servers[1]).stat().st_size
        print(f"peak resident memory: {self.peak_kib} KiB; database: {size} bytes")
        self.assertGreaterEqual(size, 4 * self.MEMORY_LIMIT_MIB << 20)
        self.assertLess(self.peak_kib, self.MEMORY_LIMIT_MIB << 10)
