"""raftctl import --into-db: several Redis servers move into one cluster."""
import signal
import subprocess
from pathlib import Path

import pytest

from cluster import RAFTCTL, run, wait_until
from migrating import Migration, connect

pytestmark = pytest.mark.extended


class IntoDatabase(Migration):
    redis_options = ("--databases", "32")

    def setUp(self):
        super().setUp()
        self.url = f"redis://127.0.0.1:{self.redis_port}"
        connect(self.one.port).rpush("celery", "first")
        self.source().rpush("celery", "second")

    def source(self, database=0):
        return connect(self.redis_port, database)

    def queues(self):
        found = {database: connect(self.one.port, database).lrange("celery", 0, -1) for database in range(16)}
        return {database: b" ".join(jobs).decode() for database, jobs in found.items() if jobs}

    def test_a_second_redis_leaves_the_first_alone(self):
        connect(self.one.port).set("only-first", 1)
        self.assert_result(self.run_import("--dry-run", "--into-db", "1"), 0, "would copy 1 keys")
        self.assertEqual(self.queues(), {0: "first"})
        self.assert_result(self.run_import("--into-db", "1", "--prune", stdin=subprocess.DEVNULL), 0,
                           "db 0 of the source goes into db 1", "cluster: 0 keys", "1 keys are equal")
        self.assertEqual(self.queues(), {0: "first", 1: "second"})
        self.assertEqual(connect(self.one.port).get("only-first"), b"1")

    def test_pairs_map_each_database_and_none_is_forgotten(self):
        for database in 1, 2, 20:
            self.source(database).rpush("celery", f"of-{database}")
        self.assert_result(self.run_import("--into-db", "0=1,1=2,20=3"), 64, "db 2 of the source has keys.* 2=none")
        self.assertEqual(self.queues(), {0: "first"})
        self.assert_result(self.run_import("--into-db", "0=1,1=2,20=3", "--into-db", "2=none"), 0,
                           "1 keys in databases without a destination", "3 keys are equal")
        self.assertEqual(self.queues(), {0: "first", 1: "second", 2: "of-1", 3: "of-20"})
        self.assert_result(self.run_import("--into-db", "9", url=self.url + "/20"), 0, "1 keys are equal")
        self.assertEqual(self.queues()[9], "of-20")

    def test_the_copy_finishes_without_a_reader_of_its_output(self):
        process = subprocess.Popen([RAFTCTL, "-c", self.one.cluster.config, "import", "--into-db", "1", self.url],
                                   stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
        process.stdout.close()
        process.wait(60)
        self.assertEqual(self.queues(), {0: "first", 1: "second"})

    def test_a_file(self):
        self.source().save()
        self.assert_result(self.run_import("--into-db", "4", url=Path(self.directory, "redis", "dump.rdb")), 0)
        self.assertEqual(self.queues(), {0: "first", 4: "second"})

    def test_a_wrong_map_writes_nothing(self):
        for value, url, cause in [("16", "", "from 0 to 15"), ("", "", "expected a database"), ("0=", "", "pairs"),
                                  ("-1", "", "expected"), ("1,2", "", "db 0 of the source twice"),
                                  ("0=1,2=1", "", "could collide"), ("0=none", "", "no database a destination"),
                                  ("1=2", "/0", "the URL selects only db 0")]:
            self.assert_result(self.run_import("--into-db=" + value, url=self.url + url), 64, cause)
        self.assert_result(run(RAFTCTL, "-s", f"redis://127.0.0.1:{self.one.port}/3", "import", "--yes", self.url), 64,
                           "add --into-db 3")
        self.assertEqual(self.queues(), {0: "first"})

    def follow(self, mapping):
        self.output = Path(self.directory, "import.log")
        with self.output.open("w") as output:
            process = subprocess.Popen([RAFTCTL, "-c", self.one.cluster.config, "import", "--follow", "--into-db",
                                        mapping, self.url], stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        self.addCleanup(process.kill)
        wait_until("it has copied", lambda: "To cut over" in self.output.read_text() or process.poll() is not None)
        self.assertIsNone(process.poll(), self.output.read_text())
        return process

    def test_follow_beside_an_application_that_has_moved_in(self):
        self.source().set("gone", 1)
        connect(self.one.port).set("gone", "kept")
        process = self.follow("0=1,1=5")
        self.source().pipeline().rpush("celery", "later").delete("gone").execute()
        self.source(1).rpush("celery", "new")
        connect(self.one.port).rpush("celery", "live")
        wait_until("it follows", lambda: self.queues().get(5) == "new")
        self.source(1).flushdb()
        wait_until("it follows the flush", lambda: 5 not in self.queues())
        process.send_signal(signal.SIGUSR1)
        self.assertEqual(process.wait(60), 0, self.output.read_text())
        self.assertEqual(self.queues(), {0: "first live", 1: "second later"})
        self.assertEqual([connect(self.one.port, database).get("gone") for database in (0, 1)], [b"kept", None])

    def test_follow_stops_when_a_database_without_a_destination_gets_a_key(self):
        process = self.follow("1")
        self.source(7).set("new", 1)
        self.assertEqual(process.wait(60), 64)
        self.assertIn("db 7 of the source has keys", self.output.read_text())
