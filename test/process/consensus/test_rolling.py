"""An upgrade while the cluster works: servers of an earlier release and of this build side by side.

`make rolling` runs this against each release that can share a cluster with this build."""
import os
import shutil
import signal
import time

import redis

from cluster import BUILD, CALM, RAFTCTL, RAFTD, TOP, Load, run, wait_until
from fixtures import newest_level
from store_limits import ADD
from diverging import is_disputed
from local_reads import local_reader, read_until_local
from observing import wait_until_it_serves
from upgrading import PREVIOUS, SMALL_FILES, SMALL_LOGS, Upgrading
from wire import Wire, alternate, logged_reads


class Rolling(Upgrading):
    def test_a_first_start_names_the_server_to_upgrade(self):
        cluster = self.cluster(settings=CALM)
        code, text = run(PREVIOUS, *cluster[3].words("--init")[1:])
        self.assertEqual(code, 0, text)
        cluster[3].start(binary=PREVIOUS)
        for server in cluster.servers[:2]:
            server.start("--auto-init")
        wait_until("the new servers log the advice",
                   lambda: all("server 3 runs an older release" in server.log() for server in cluster.servers[:2]))
        self.change(cluster[3])
        self.wait_for_newest_level(cluster)

    def check_collections_work(self, cluster):
        for server in cluster.running():
            with server.client(username="app", password="pw") as client:
                self.assertTrue(client.set("app:dated", 1, pxat=2 ** 42))
                self.assertEqual(client.eval("return redis.call('rpush', KEYS[1], 'x')", 1, "app:mixed"), 1)
                self.assertEqual(client.blpop("app:mixed"), ("app:mixed", "x"))

    def check_while_mixed(self, cluster, level):
        """Nobody uses what one of them does not know, and all else goes on."""
        self.assertEqual(self.levels(cluster), level)
        self.check_collections_work(cluster)
        code, text = run(RAFTCTL, "status", "-c", cluster.config)
        self.assertEqual(code, 0, text)
        self.assertIn("3 of 3 voters follow it", text)
        for server in cluster.servers:
            with server.client() as client:
                client.set("large", "x" * 1000000)
                self.assertEqual(client.strlen("large"), 1000000)
                client.delete("order")
                with client.pipeline(transaction=False) as pipeline:
                    for number in range(300):
                        pipeline.append("order", "%d," % number)
                    pipeline.get("order")
                    self.assertEqual(pipeline.execute()[-1], "".join("%d," % n for n in range(300)))
            alternate(self, Wire(self, server), "pairs", 20)
            self.assertGreater(logged_reads(server), 0)

    def test_local_reads_beside_older_servers(self):
        cluster = self.old_cluster()
        new = cluster[3]
        self.change(new)
        wait_until("it listens", new.info)
        new.client().config_set("readonly-reads", "local")
        self.lead(cluster, new)
        wire = local_reader(self, new, None)
        self.lead(cluster, cluster[1])
        self.assertEqual([wire("SET key own"), wire("GET key")], ["+OK", "own"])
        read_until_local(self, wire, new, "own")

    def test_server_by_server_under_load(self):
        cluster = self.old_cluster(CALM + SMALL_LOGS)
        level = self.levels(cluster)
        with cluster.wait_for_leader().client() as client:
            client.execute_command("acl", "setuser", "app", "on", ">pw", "~app:*", "+@read", "+@write")
            session = client.execute_command("raft.session", "open", "ttl", 600000)
        load = Load(cluster.servers)
        load.wait_for_more(300)
        for server in cluster.servers:
            self.change(server)
            load.wait_for_more(200)
            # Each leads once, over whatever the others run.
            for leader in cluster.servers:
                self.lead(cluster, leader)
                load.wait_for_more(100)
            if server is not cluster.servers[-1]:
                self.check_while_mixed(cluster, level)
        self.wait_for_newest_level(cluster)
        wait_until("all are registered",
                   lambda: all(server.info().get("raft_session") for server in cluster.running()))
        load.wait_for_more(200)
        load.stop()
        load.check(self, cluster)
        # What the new one can do works now.
        for follower in cluster.followers():
            wait_until_it_serves(follower)
        for server in cluster.servers:
            alternate(self, Wire(self, server), "pairs", 20)
            self.assertGreater(logged_reads(server), 0)
        with cluster[2].client(username="app", password="pw") as client:
            own = client.execute_command("raft.session", "open")
            self.assertEqual(client.execute_command("raft.do", own, 1, "incr", "app:n"), 1)
            self.assertTrue(client.execute_command("set", "app:lock", "held", "nx", "session", own))
            self.assertEqual(client.eval("return {redis.call('move', KEYS[1], 1), redis.call('select', 1), "
                                         "redis.call('pttl', KEYS[1]) > 0}", 1, "app:dated"), [1, "OK", 1])
            for kind, add in ADD.items():
                self.assertTrue(client.execute_command(*add("app:" + kind, 1)))
            self.assertEqual(Wire(self, cluster[2], "app", "pw")("BLPOP app:list 0"), ["app:list", "1"])
            with self.assertRaises(redis.ResponseError):  # it is as old as the cluster
                client.execute_command("raft.do", session, 1, "incr", "app:n")
        new = cluster.add_server()
        new.init()
        new.start()
        code, text = run(RAFTCTL, "member", "-c", cluster.config, "replace", "3", "4")
        self.assertEqual(code, 0, text)
        self.assertEqual(cluster[3].process.wait(30), 77)
        cluster[3].process = None
        self.change(cluster[2], binary=PREVIOUS)
        if self.old_level == newest_level():
            self.assertEqual(len(set(cluster.wait_until_equal())), 1)
            return
        # After the level has risen there is no way back, which is said.
        self.assertEqual(cluster[2].process.wait(30), 78, cluster[2].log()[-1000:])
        self.assertRegex(cluster[2].log(), "snap.* by another version of this program: .*: (start a newer|upgrade)")
        cluster[2].process = None
        cluster[2].start()
        cluster.wait_until_equal()
        self.assertNotIn("has lost entries", cluster[2].log())

    def test_a_wiped_server_comes_back_while_mixed(self):
        cluster = self.old_cluster()
        self.change(cluster[1])
        for leader in cluster.servers[:2]:
            self.lead(cluster, leader)
            cluster[3].kill()
            shutil.rmtree(cluster[3].data)
            cluster[3].init()
            cluster[3].start()
            wait_until("identity mismatch", lambda: cluster[3].info().get("raft_may_vote") == 0)
            cluster.wait_until_equal()
            code, text = run(RAFTCTL, "member", "-c", cluster.config, "readmit", "3")
            self.assertEqual(code, 0, text)
        # The readmission that the old leader began completes at the newest level.
        self.change(cluster[2])
        wait_until("it votes", lambda: cluster[3].info().get("raft_voting") == 1)
        for server in cluster.servers:
            wait_until("all count", lambda: server.info().get("raft_unrecognised_servers") == 0)

    def test_snapshots_from_one_to_the_other(self):
        cluster = self.old_cluster(CALM + SMALL_LOGS + SMALL_FILES)
        self.change(cluster[1])
        new, old, third = cluster.servers
        for leader, behind, binary in ((new, old, PREVIOUS), (old, new, RAFTD)):
            self.lead(cluster, leader)
            behind.kill()
            with leader.client() as client:
                last = leader.info()["raft_last_index"]
                for number in range(50):
                    client.set("key-%d" % number, "x" * 100000 + leader.data)
            wait_until("its log has let go what the other one lacks", lambda:
                       leader.info().get("raft_log_first_index", 0) > last + 1)
            behind.start(binary=binary)
            cluster.wait_until_equal()
            self.assertGreaterEqual(behind.info()["raft_snapshots_installed"], 1)
            with behind.client() as client:
                self.assertEqual(client.get("key-49"), "x" * 100000 + leader.data)
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
        self.assertNotRegex(third.log(), "damaged|corrupt")

    def test_there_is_a_way_back_until_all_are_new(self):
        cluster = self.old_cluster()
        with cluster.wait_for_leader().client() as client:
            for number in range(100):
                client.set("key-%d" % number, number)
        for _ in range(2):
            for server in cluster.servers[:2]:
                self.change(server)
                self.lead(cluster, server)
                with server.client() as client:
                    client.incr("counter")
            for server in cluster.servers[:2]:
                self.change(server, binary=PREVIOUS)
                self.lead(cluster, server)
                with server.client() as client:
                    client.incr("counter")
        cluster.wait_until_equal()
        with cluster[1].client() as client:
            self.assertEqual(client.get("counter"), "8")
            self.assertEqual(client.dbsize(), 101)

    def test_a_held_level_keeps_the_way_back(self):
        cluster = self.old_cluster(CALM + SMALL_LOGS)
        load = Load(cluster.servers)

        def roll(servers, *flags, **options):
            for server in servers:
                self.assertEqual(server.end(signal.SIGTERM), 0)
                server.start(*flags, **options)
                self.lead(cluster, server)
                load.wait_for_more()

        def upgrade():
            return run(RAFTCTL, "upgrade", "-c", cluster.config)

        roll(cluster.servers[:2], "--hold-feature-level", "yes")
        code, text = upgrade()
        self.assertEqual(code, 69, text)
        self.assertIn("server 3 runs an older release", text)
        roll(cluster.servers[2:], "--hold-feature-level", "yes")
        for server in cluster.servers:
            self.lead(cluster, server)
            load.wait_for_more()
            self.assertEqual(run(RAFTCTL, "snapshot", str(server.number), "-c", cluster.config)[0], 0)
        self.assertEqual(self.levels(cluster), {self.old_level})
        roll(cluster.servers, binary=PREVIOUS)
        roll(cluster.servers, "--hold-feature-level", "yes")
        self.assertEqual(self.levels(cluster), {self.old_level})
        self.assertEqual(upgrade(), (0, "feature level raised from %d to %d\n" % (self.old_level, newest_level())))
        self.wait_for_newest_level(cluster)
        self.assertIn("already at feature level", upgrade()[1])
        with cluster.wait_for_leader().client() as client:
            self.assertEqual(client.config_get("hold-feature-level"), {"hold-feature-level": "yes"})
        load.stop()
        load.check(self, cluster)

    def test_upgrades_and_ways_back_while_leaders_are_killed(self):
        code, text = run(os.path.join(TOP, "tools", "raftstress"), "run", "--build", BUILD, "--other-build",
                         os.path.dirname(PREVIOUS), "--servers", "3", "--nemesis", "rolling,kill:leader",
                         "--rounds", "2", "--interval", "1.5s", "--least", "5", "--progress", "60s",
                         cwd=self.directory)
        self.assertEqual(code, 0, text)
        self.assertRegex(text, r"rolling upgrade of .* restarts, one at a time, with .* and back")
        self.assertIn("WATCH and EXEC lose no update | kept", text)
        self.assertRegex(text, r"a script is atomic.* \| kept")

    def test_rolling_upgrade_in_a_dispute(self):
        cluster, intact, wrong, away = self.old_dispute()
        for server in intact, wrong:
            self.change(server)
            self.lead(cluster, intact)
        wait_until("both are in dispute", lambda: is_disputed(intact) and is_disputed(wrong))
        self.check_dispute_goes_on(cluster, intact, wrong, away, binary=PREVIOUS)

    def test_a_leader_of_the_previous_release_does_not_count_a_copy(self):
        cluster, intact, wrong, away = self.old_dispute()
        self.change(intact)
        self.lead(cluster, intact)
        away.start()
        wait_until("it is a copy", lambda: away.info().get("raft_state_copied") == 1)
        cluster.wait_until_equal()
        self.lead(cluster, wrong)
        deadline = time.monotonic() + 2  # ten comparisons
        with wrong.client() as client:
            while time.monotonic() < deadline:
                client.incr("n")
                self.assertTrue(all(map(is_disputed, cluster.servers)))

    def test_rolling_upgrade_and_back_at_the_disk_quota(self):
        def upgrade(cluster, write):
            self.change(cluster[2])
            self.lead(cluster, cluster[2])
            write("c")
            self.change(cluster[2], binary=PREVIOUS)
            cluster.wait_until_equal()
            for server in cluster.servers:
                self.change(server)
                self.lead(cluster, server)
                write("d")
        self.upgrade_at_the_disk_quota(upgrade)
