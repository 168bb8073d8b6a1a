"""The same command on every server creates exactly one cluster: --init and --restore."""
import os
import shutil
import signal
import time

from cluster import CALM, DESIGNS, PATIENCE, RAFTCTL, Case, run, wait_until

SMALL = "segment-bytes 2MiB\nclient-input-bytes 1MiB\nmax-value-bytes 512KiB\n"


class FirstStart(Case):
    def create(self, server, *how):
        shutil.rmtree(server.data, ignore_errors=True)
        code, text = run(*server.words(*how))
        self.assertEqual(code, 0, text)

    def wait_for_voters(self, cluster):
        """Until every server's log names the present directory of every server."""
        def settled():
            infos = {server.number: server.info() for server in cluster.running()}
            return all(infos.values()) and all(
                info.get("raft_member_%d" % number, {}).get("directory") == other["raft_directory_id"] and
                info["raft_member_%d" % number]["voter"] == 1
                for info in infos.values() for number, other in infos.items())
        wait_until("all servers are voters of one cluster", settled)

    def backup(self):
        old = self.cluster(count=1, name="old", settings=SMALL).start()
        with old[1].client() as client:
            client.set("key", "saved")
        path = os.path.join(self.directory, "backup.snap")
        self.assertEqual(run(RAFTCTL, "backup", path, "-c", old.config)[0], 0)
        old.end_all()
        return path

    def test_init_everywhere_creates_the_configured_users(self):
        for design in DESIGNS:
            cluster = self.cluster(name=design, settings=SMALL + "user app on >secret ~* +@all\n")
            for server in cluster.servers:
                self.create(server, "--init")
                server.start("--design", design)
            self.wait_for_voters(cluster)
            with cluster[3].client(username="app", password="secret") as client:
                self.assertTrue(client.set("a", 1))
            self.assertEqual(len(set(cluster.wait_until_equal())), 1)
            cluster.end_all()

    def test_a_wiped_majority_waits_for_the_survivor(self):
        cluster = self.cluster(settings=SMALL)
        for server in cluster.servers:
            self.create(server, "--init")
            server.start()
        self.wait_for_voters(cluster)
        incarnation = cluster[3].info()["raft_incarnation"]
        cluster.end_all()
        for server in cluster.servers[:2]:
            os.remove(server.log_path)
            self.create(server, "--init")
            server.start()
        wait_until("the two have met", lambda: cluster[1].log().count("neither belongs to a cluster") >= 2)
        cluster[3].start()
        for server in cluster.servers:
            wait_until("it joins the old cluster", lambda: server.info().get("raft_incarnation") == incarnation)

    def test_wiped_founders_wait_for_a_member_that_their_lines_omit(self):
        cluster = self.cluster(count=2, settings=CALM + SMALL).start()
        first = shutil.copy(cluster.config, cluster.config + ".first")
        later = cluster.add_server()
        self.create(later, "--init", "--join", "127.0.0.1:%d" % cluster[1].port)
        later.start()
        self.wait_for_voters(cluster)
        incarnation = later.info()["raft_incarnation"]
        later.signal(signal.SIGSTOP)
        cluster.config = first
        for server in cluster.servers[:2]:
            server.kill()
        for server in cluster.servers[:2]:
            os.remove(server.log_path)
            self.create(server, "--init")
            server.start("--reconnect", "5ms..60s")  # they wait twice that long, which no slow host outlasts
        wait_until("the two have met", lambda: "neither belongs to a cluster" in cluster[1].log())
        time.sleep(1.5)  # enough for the two handshakes that a bootstrap needs
        later.signal(signal.SIGCONT)
        for server in cluster.servers[:2]:
            wait_until("it has a cluster", lambda: server.info().get("raft_blank") == 0)
            self.assertEqual(server.info()["raft_incarnation"], incarnation)

    def test_servers_join_in_any_order_and_a_wiped_founder_stops(self):
        cluster = self.cluster(count=1, settings=SMALL)
        alone = shutil.copy(cluster.config, cluster.config + ".alone")
        self.create(cluster[1], "--init")
        cluster[1].start()
        for server in reversed([cluster.add_server(), cluster.add_server()]):
            cluster.wait_for_leader()
            self.create(server, "--init", "--join", "127.0.0.1:%d" % cluster[1].port)
            server.start()
            self.wait_for_voters(cluster)
        cluster[1].kill()
        cluster.config = alone
        self.create(cluster[1], "--init")
        cluster[1].start()
        self.assertEqual(cluster[1].process.wait(PATIENCE), 78)
        shutil.rmtree(cluster[1].data)
        cluster[1].process = None
        self.assertEqual(run(*cluster[1].words("--auto-init", "--bootstrap"))[0], 78)
        cluster.end_all()
        code, text = run(*cluster[1].words())
        self.assertEqual(code, 78, text)
        self.assertIn("an existing cluster lists it as a member", text)

    def test_restore_everywhere(self):
        """Server 1 yields to the newer restore of 2, and 3, the newest, to the cluster with a leader."""
        backup = self.backup()
        for design in DESIGNS:
            cluster = self.cluster(name=design, settings=SMALL)
            for server in cluster.servers:
                self.create(server, "--restore", backup)
            for server in cluster.servers[:2]:
                server.start("--design", design)
            with cluster.wait_for_leader().client() as client:
                client.set("later", "kept")
            cluster[3].start("--design", design)
            self.wait_for_voters(cluster)
            self.assertEqual(len(set(cluster.wait_until_equal())), 1)
            for server in cluster.servers:
                self.assertNotIn("two clusters share this name", server.log())
            cluster[2].kill()
            with cluster[3].client() as client:
                self.assertEqual(client.mget("key", "later"), ["saved", "kept"])
            cluster.end_all()

    def test_restores_of_different_backups_do_not_yield(self):
        """Servers 1 and 2 meet before either has a leader, when the older restore of one backup would yield."""
        old = self.cluster(count=1, name="old", settings=SMALL).start()
        backups = [os.path.join(self.directory, value + ".snap") for value in ("first", "second")]
        for value, path in zip(("first", "second"), backups):
            old[1].client().set("key", value)
            self.assertEqual(run(RAFTCTL, "backup", path, "-c", old.config)[0], 0)
        old.end_all()
        cluster = self.cluster(settings=SMALL)
        for server, path in zip(cluster.servers, backups + backups[:1]):
            self.create(server, "--restore", path)
        for server in cluster.servers[:2]:
            server.start()
        for server in cluster.servers[:2]:
            wait_until("it refuses the other", lambda: "two clusters share this name" in server.log())
        cluster[3].start()
        with cluster.wait_for_leader([cluster[1], cluster[3]]).client() as client:
            self.assertEqual(client.get("key"), "first")
        self.assertNotEqual(cluster[2].info()["raft_incarnation"], cluster[1].info()["raft_incarnation"])

    def test_a_second_restore_does_not_yield_to_the_first(self):
        backup = self.backup()
        cluster = self.cluster(settings=SMALL)
        for server in cluster.servers:
            self.create(server, "--restore", backup)
            server.start()
        self.wait_for_voters(cluster)
        with cluster[3].client() as client:
            client.set("key", "a mistake")
        cluster.wait_until_equal()
        for server in cluster.servers[:2]:
            server.kill()
        for server in cluster.servers[:2]:
            os.remove(server.log_path)
            self.create(server, "--restore", backup)
            server.start()
            wait_until("it refuses server 3", lambda: "two clusters share this name" in server.log())
        with cluster.wait_for_leader(cluster.servers[:2]).client() as client:
            self.assertEqual(client.get("key"), "saved")
