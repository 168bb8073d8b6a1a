"""The log writer in real processes: nothing waits for a sync that does not need it, and nothing is lost."""
import cluster
from cluster import CALM, Case, keeps_clients, wait_until
from service_manager import STALLED, hear
from talkers import command

BACKGROUND = "background-sync 1us\n"


class Writer(Case):
    def test_acknowledged_writes_survive_kills_in_each_design(self):
        self.addCleanup(setattr, cluster, "DESIGN", cluster.DESIGN)
        cluster.DESIGN = "mixed"
        servers = self.cluster(settings=BACKGROUND).start()
        with servers.wait_for_leader().client() as client:
            for number in range(100):
                client.set(f"key{number}", number)
        for server in servers.servers:
            wait_until("the log writer runs", lambda: "log-writer" in dict(server.thread_states()))
        for server in servers.servers:
            server.kill()
        for server in servers.servers:
            server.start()
        with servers.wait_for_leader().client() as client:
            self.assertEqual(client.dbsize(), 100)


class StalledDisk(Case):
    def start(self, settings):
        servers = self.cluster(settings=settings + BACKGROUND)
        servers.init()
        for server in servers.servers:
            server.start_on_faulty_disk()
            self.addCleanup(server.disk.order)
        with servers.wait_for_leader().client() as client:
            client.set("key", "old")
        servers.wait_until_equal()
        return servers, servers.wait_for_leader()

    def test_the_leader_commits_without_its_disk_and_gives_way(self):
        servers, leader = self.start(CALM)
        follower = next(server for server in servers.servers if server is not leader)
        leader.disk.order(stalled=1)
        with follower.raw() as link:
            link.sendall(command("SET", "key", "new"))
            self.assertEqual(link.recv(100), b"+OK\r\n")
        wait_until("the leader gives way", lambda: "the local disk is stalled" in leader.log_text())
        wait_until("another server leads", lambda: follower.info()["raft_leader_id"] not in (0, leader.number))
        leader.kill()  # its unsynced entries are lost
        leader.disk.order()
        leader.start_on_faulty_disk()
        servers.wait_until_equal()
        with leader.client() as client:
            self.assertEqual(client.get("key"), "new")

    @keeps_clients
    def test_clients_get_errors_when_every_disk_has_stalled(self):
        servers, leader = self.start(CALM + "forward-timeout 1s\n")
        for server in servers.servers:
            server.disk.order(stalled=1)
        with leader.raw() as link:
            link.sendall(command("SET", "key", "new"))
            self.assertRegex(hear(link, until=b"\r\n"), rb"^-TIMEOUT")
            link.sendall(command("SET", "key", "newer"))
            self.assertEqual(hear(link, until=b"\r\n"), STALLED)
        for server in servers.servers:
            server.disk.order()
