"""All servers of an earlier release stop, and start on this build. That works from every release."""
import os
import signal

import redis

from cluster import CALM, RAFTDUMP, Load, run, wait_until
from diverging import is_disputed
from fixtures import newest_level
from small_disks import MIB, SETTINGS
from upgrading import FROM_0_1, IS_TOO_OLD, PREVIOUS, SMALL_LOGS, VERSION, Upgrading, free_space, write_values

ADVICE = "runs release 0.6.0 or earlier: upgrade all servers to 0.7.0 first, or stop all servers and start them"


class Cold(Upgrading):
    def change_all(self, cluster, **options):
        for server in cluster.servers:
            self.assertEqual(server.end(signal.SIGTERM), 0)
        for server in cluster.servers:
            server.start(**options)

    def test_cold_upgrade_in_a_dispute(self):
        cluster, intact, wrong, away = self.old_dispute()
        for server in intact, wrong:
            server.kill()
        for server in intact, wrong:
            server.start()
        wait_until("both are in dispute", lambda: is_disputed(intact) and is_disputed(wrong))
        self.check_dispute_goes_on(cluster, intact, wrong, away)

    def test_cold_upgrade_at_the_disk_quota(self):
        def upgrade(cluster, _):
            for server in cluster.servers:
                server.kill()
            for server in cluster.servers:
                server.start()
        self.upgrade_at_the_disk_quota(upgrade)

    def test_directories_of_before_open(self):
        """All at once, after a crash; also as a file, for raftdump."""
        cluster = self.old_cluster(CALM + SMALL_LOGS)
        load = Load(cluster.servers)
        load.wait_for_more(500)
        for server in cluster.servers:
            server.kill()
        load.stop()
        for server in cluster.servers:
            code, text = run(RAFTDUMP, server.data)
            self.assertEqual(code, 0, text)
            server.start()
        cluster.wait_for_leader()
        load.check(self, cluster)

    def test_no_way_back_costs_no_data(self):
        """All are started on the old build by mistake: they refuse a newer level, and what they hold stays."""
        cluster = self.old_cluster()
        with cluster.wait_for_leader().client() as client:
            client.set("kept", "yes")
        self.change_all(cluster)
        self.wait_for_newest_level(cluster)
        cluster.wait_until_equal()
        self.change_all(cluster, binary=PREVIOUS)
        for server in cluster.servers if self.old_level < newest_level() else ():
            self.assertIn(server.process.wait(30), (65, 78), server.log()[-1000:])
            server.process = None
            server.start()
        with cluster.wait_for_leader().client() as client:
            self.assertEqual(client.get("kept"), "yes")
        self.assertNotIn("has lost entries", "".join(server.log() for server in cluster.servers))

    def test_data_above_the_disk_quota_stays_writable(self):
        small = self.cluster_on_small_disks(24 * MIB, "1MiB", SETTINGS + "trailing-entries 0\nsnapshot-ratio 0\n")
        cluster = self.old_cluster(cluster=small)
        keys = range(165)
        write_values(cluster[1], keys)
        self.change_all(cluster)
        for server in cluster.servers:
            self.lead(cluster, server)
            write_values(server, keys)
        quota = wait_until("the quota is logged", lambda: cluster[1].info().get("raft_disk_quota_bytes"))
        self.assertGreater(cluster[1].info()["raft_state_bytes"], quota)
        write_values(cluster[1], keys)
        with self.assertRaisesRegex(redis.ResponseError, "NOSPACE"):
            write_values(cluster[1], range(1000))
        free_space(cluster[1], "FLUSHALL")
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    test_data_above_the_disk_quota_stays_writable.__test__ = FROM_0_1  # later releases enforce the quota

    def refused_cluster(self):
        """Returns an old cluster with a key, in which server 3 runs this build and is refused."""
        cluster = self.old_cluster()
        with cluster.wait_for_leader().client() as client:
            client.set("before", 1)
        self.change(cluster[3])
        wait_until("both sides log the advice", lambda: all(ADVICE in server.log() for server in cluster.servers))
        with cluster.wait_for_leader(cluster.servers[:2]).client() as client:
            client.set("meanwhile", 2)
        self.assertEqual(cluster[3].info()["raft_leader_id"], 0)
        return cluster

    def check_upgraded(self, cluster):
        self.wait_for_newest_level(cluster)
        for server in cluster.servers:
            self.lead(cluster, server)
            with server.client() as client:
                self.assertEqual(client.mget("before", "meanwhile"), ["1", "2"])
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def test_a_refused_upgrade_continues_with_all_servers_stopped(self):
        cluster = self.refused_cluster()
        self.change_all(cluster)
        self.check_upgraded(cluster)

    def test_a_refused_upgrade_continues_through_0_7_0(self):
        cluster = self.refused_cluster()
        self.change(cluster[3], binary=os.environ["BRIDGE_RAFTD"])
        load = Load(cluster.servers)
        for options in {"binary": os.environ["BRIDGE_RAFTD"]}, {}:
            for server in cluster.servers:
                self.change(server, **options)
                self.lead(cluster, server)
                load.wait_for_more()
        load.stop()
        load.check(self, cluster)
        self.check_upgraded(cluster)

    test_a_refused_upgrade_continues_with_all_servers_stopped.__test__ = IS_TOO_OLD
    test_a_refused_upgrade_continues_through_0_7_0.__test__ = IS_TOO_OLD and VERSION >= (0, 5)
