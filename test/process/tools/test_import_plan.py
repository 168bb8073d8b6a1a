"""What raftctl import reports and asks before it writes, and files that a server would not load whole."""
import os
import pty
import subprocess
import time
from pathlib import Path

import pytest

from cluster import wait_until
from migrating import Migration, connect


@pytest.mark.extended
class Plan(Migration):
    def setUp(self):
        super().setUp()
        self.source, self.ours = connect(self.redis_port), connect(self.one.port)
        self.home = Path(self.directory, "redis")
        self.source.mset({"a": "old", "b": "old", "c": "old"})
        self.ours.mset({"a": "new", "b": "new", "extra": "new"})

    def write_aof(self):
        self.source.config_set("appendonly", "yes", "appendfsync", "always")
        wait_until("the rewrite ends", lambda: not self.source.info()["aof_rewrite_in_progress"])
        self.source.set("later", 1)
        return self.home / "appendonlydir"

    def test_counts_precede_the_first_write(self):
        connect(self.redis_port, 2).set("other", 1)
        self.assert_result(self.run_import("--dry-run", "--prune", url=f"redis://127.0.0.1:{self.redis_port}/0"), 0,
                           r"\Asource: Redis [\d.]+ at .* 4 keys\nleft out: 1 keys in other databases.*\n"
                           "cluster: 3 keys; 2 would be replaced, 1 would be deleted")

    def test_without_a_terminal_only_new_keys_need_no_confirmation(self):
        self.assert_result(self.run_import(stdin=subprocess.DEVNULL), 64, "replace 2 of its keys and delete 0.*--yes")
        self.ours.delete("a", "b")
        self.assert_result(self.run_import("--prune", stdin=subprocess.DEVNULL), 64, "and delete 1.*--yes")
        self.assertEqual(self.ours.keys(), [b"extra"])
        self.assert_result(self.run_import(stdin=subprocess.DEVNULL), 0)
        self.assertEqual(self.ours.dbsize(), 4)

    def test_a_terminal_is_asked(self):
        terminal, its_end = pty.openpty()
        self.addCleanup(os.close, terminal)
        self.addCleanup(os.close, its_end)
        for typed, options, code, value in [(b"\n", [], 64, b"new"), (b"no\n", ["--follow"], 64, b"new"),
                                            (b"", ["--dry-run"], 0, b"new"), (b"y\n", [], 0, b"old"),
                                            (b"", ["--yes"], 0, b"old")]:
            self.ours.set("a", "new")
            os.write(terminal, typed)
            self.assert_result(self.run_import("--prune", *options, stdin=its_end), code)
            self.assertEqual(self.ours.get("a"), value)
        self.assertIn(b"replacing 2 of its keys and deleting 1? [y/N]", os.read(terminal, 4096))
        self.ours.flushall()
        self.assert_result(self.run_import(stdin=its_end), 0)

    def test_a_copied_rdb_file_shows_its_age_and_a_newer_aof(self):
        saved = b"%d" % (time.time() - 3.5 * 3600)
        dump = self.home / "dump.rdb"
        dump.write_bytes(b"REDIS0009\xfa\x05ctime" + bytes([len(saved)]) + saved + b"\xff" + bytes(8))
        self.write_aof()
        self.assert_result(self.run_import("--dry-run", url=str(dump)), 0,
                           r"\Asource: RDB file .*, saved .*, 3 hours ago\nwarning: .*appendonlydir/.* is newer")
        self.source.save()
        self.assert_result(self.run_import("--dry-run", url=str(dump)), 0, r"saved .*, \d+ s ago")

    def test_an_aof_is_loaded_whole_or_not_at_all(self):
        directory = self.write_aof()
        program = self.home / "server-that-finds-no-aof"  # as Redis 6
        program.write_text('#!/bin/sh\nexec redis-server "$@" --appenddirname elsewhere\n')
        program.chmod(0o700)
        for option in "--dry-run", "--prune":
            self.assert_result(self.run_import(option, "--redis-server", program, url=str(directory)), 65,
                               r"\Asource: AOF directory .* ago", "without loading the data")
        self.assertEqual(self.ours.dbsize(), 3)
        (base,), (tail,) = directory.glob("*.rdb"), directory.glob("*.aof")
        misnamed = self.home / "misnamed.rdb"
        misnamed.write_bytes(base.read_bytes() + tail.read_bytes())
        self.assert_result(self.run_import(url=str(misnamed)), 0, "source: AOF file", "4 keys are equal")
        base.write_bytes(b"")
        self.assert_result(self.run_import("--prune", url=str(directory)), 65, "base.rdb is empty")
