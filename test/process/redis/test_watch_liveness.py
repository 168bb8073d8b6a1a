"""A watch either follows the cluster or ends with an error, and can be resumed on another server."""
import signal

import pytest
import redis

from cluster import RAFTCTL, Case, keeps_clients, run, wait_until

pytestmark = pytest.mark.extended


class WatchLiveness(Case):
    def watch(self, server, *options):
        connection = server.client().connection_pool.make_connection()
        self.addCleanup(connection.disconnect)
        connection.send_command("RAFT.WATCH", "quiet:", *options)
        connection.read_response()
        if "FROM" not in options:
            self.assertEqual(connection.read_response()[1], "now")
        return connection

    def assert_ends_without(self, watched, stopped):
        connection = self.watch(watched)
        for server in stopped:
            server.signal(signal.SIGSTOP)
        with self.assertRaisesRegex(redis.ResponseError, "^CLUSTERDOWN .*resume the watch"):
            connection.read_response()
        revision = watched.info()["raft_last_applied"]
        with self.assertRaisesRegex(redis.ResponseError, "^CLUSTERDOWN"):
            self.watch(watched, "FROM", revision)
        for server in stopped:
            server.signal(signal.SIGCONT)
        self.assertEqual(watched.client().execute_command("RAFT.WATCH", "quiet:", "FROM", revision)[1], revision)

    @keeps_clients
    def test_watch_ends_on_an_isolated_leader(self):
        cluster = self.cluster().start()
        leader = cluster.wait_for_leader()
        self.assert_ends_without(leader, cluster.others(leader))

    @keeps_clients
    def test_watch_ends_on_an_isolated_learner(self):
        cluster = self.cluster().start()
        wait_until("3 is a learner", lambda: run(RAFTCTL, "-c", cluster.config, "member", "demote", "3")[0] == 0)
        self.assert_ends_without(cluster[3], cluster.servers[:2])

    def test_quiet_watchers_learn_where_to_resume(self):
        cluster = self.cluster().start()
        plain, informed = self.watch(cluster[1]), self.watch(cluster[1], "PROGRESS")
        cluster[2].client().set("other", 1)
        cluster.wait_until_equal()
        revision = cluster[2].info()["raft_last_applied"]
        while (message := informed.read_response())[2] < revision:
            pass
        self.assertEqual(message[:2], ["raft.watch", "progress"])
        cluster[1].end(signal.SIGTERM)
        with self.assertRaises(redis.ConnectionError):  # no message that it did not ask for
            plain.read_response()
        _, kind, position = informed.read_response()
        self.assertEqual(kind, "progress")
        self.assertGreaterEqual(position, revision)
        cluster[2].client().set("quiet:k", "v")
        resumed = self.watch(cluster[2], "FROM", position, "PROGRESS")
        self.assertEqual(resumed.read_response()[3], [["set", "quiet:k", "v"]])

    def test_keys_expire_under_frequent_transfers(self):
        cluster = self.cluster().start()
        client = cluster[1].client()
        client.set("lease", 1, px=1500)
        wait_until("the key expires", lambda: run(RAFTCTL, "-c", cluster.config, "transfer")[0] == 0 and
                   not client.exists("lease"))
