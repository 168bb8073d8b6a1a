"""A follower that is caught up executes reads itself, and they stay linearizable."""
import time
import unittest

from cluster import CALM, Case, wait_until
from observing import lines_until_end, monitor, wait_until_it_serves
from wire import Wire, logged_reads

SHORT_LOG = ("trailing-entries 0\nsnapshot-log-bytes 64KiB\nsnapshot-ratio 0\nsegment-bytes 256KiB\n"
             "client-input-bytes 128KiB\nmessage-bytes 64KiB\nmax-value-bytes 32KiB\nmax-key-bytes 1KiB\n")


class FollowerReads(Case):
    def test_reads_see_every_write_and_the_time_of_the_leader(self):
        cluster = self.cluster(settings=CALM).start()
        writer = cluster.wait_for_leader().client()
        follower = cluster.followers()[0]
        reader = wait_until_it_serves(follower)
        before = follower.info()["raft_follower_reads"]
        for number in range(100):
            writer.set("key", number)
            self.assertEqual(reader.get("key"), str(number))
        self.assertGreater(follower.info()["raft_follower_reads"], before)

        writer.set("lease", "mine", px=100000)
        written = time.monotonic()
        for _ in range(10):
            time.sleep(0.03)  # between two entries of the log
            passed_ms = (time.monotonic() - written) * 1000
            self.assertLessEqual(reader.pttl("lease"), 100000 - passed_ms + 2)

        for disturbed in (False, True):
            with reader.pipeline() as transaction:
                transaction.watch("key")
                if disturbed:
                    writer.incr("key")
                transaction.execute_command("MULTI")
                transaction.execute_command("GET", "key")
                self.assertEqual(transaction.immediate_execute_command("EXEC") is None, disturbed)

    def test_both_paths_obey_acls_and_appear_in_monitor_once(self):
        cluster = self.cluster(settings=CALM).start()
        leader = cluster.wait_for_leader()
        follower = cluster.others(leader)[0]
        wait_until_it_serves(follower)
        self.assertEqual(Wire(self, follower)("ACL SETUSER app on >pw ~app:* +@all -strlen"), "+OK")
        app, other = Wire(self, follower, "app", "pw"), Wire(self, leader)
        here, there = monitor(self, follower), monitor(self, leader)
        reads = ["GET app:n", "GET other", "STRLEN app:n", ("EVAL_RO", "return redis.call('get', 'other')", 0),
                 ("EVAL_RO", "return redis.call('strlen', KEYS[1])", 1, "app:n")]
        logged = app.pipeline("SET app:n 7", *reads)[1:]
        self.assertEqual((logged[0], [reply[0] for reply in logged[1:]]), ("7", ["-"] * 4))
        self.assertEqual(app.pipeline(*reads), logged)
        self.assertEqual([line.split('"')[1] for line in lines_until_end(here, app)],
                         ["SET", *["GET", "EVAL_RO", "EVAL_RO"] * 2])
        self.assertEqual(lines_until_end(there, other), [])
        self.assertEqual(logged_reads(follower), 3)

    def test_after_a_snapshot_install_and_a_failover(self):
        cluster = self.cluster(settings=SHORT_LOG).start()
        leader = cluster.wait_for_leader()
        absent = cluster.followers()[0]
        absent.kill()
        writer = leader.client()

        def compacts():
            writer.incr("count")
            for _ in range(10):
                writer.set("filler", "x" * 30000)
            return leader.info()["raft_log_first_index"] > first + 2
        first = leader.info()["raft_last_index"]
        wait_until("the leader compacts its log", compacts)
        count = writer.get("count")
        absent.start()
        wait_until("it listens", absent.info)
        self.assertEqual(absent.client().get("count"), count)
        wait_until("the snapshot is installed", lambda: absent.info()["raft_snapshots_installed"] > 0)
        self.assertEqual(wait_until_it_serves(absent).get("count"), count)

        leader = cluster.wait_for_leader()
        leader.kill()
        survivors = cluster.others(leader)
        successor = cluster.wait_for_leader(survivors)
        successor.client().set("count", "new")
        follower, = (server for server in survivors if server is not successor)
        self.assertEqual(wait_until_it_serves(follower).get("count"), "new")


if __name__ == "__main__":
    unittest.main()
