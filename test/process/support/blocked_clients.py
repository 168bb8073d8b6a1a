"""Settings and a base class for tests of blocking commands."""
from cluster import RAFTCTL, Case, run, wait_until
from wire import Wire

PATIENT = "leader-wait 60s\nforward-timeout 60s\n"
SHORT_LOG = ("trailing-entries 0\nsegment-bytes 256KiB\nclient-input-bytes 128KiB\nmessage-bytes 64KiB\n"
             "max-value-bytes 32KiB\nlog-memory-bytes 16KiB\n")


class Blocking(Case):
    def wait_for_blocked(self, server, count):
        with server.client() as client:
            wait_until(f"{count} clients are blocked", lambda: client.info("clients")["blocked_clients"] == count)

    def block(self, server, *commands, wire=None):
        """Sends the commands, and returns the connection once it waits."""
        wire = wire or Wire(self, server)
        wire.id = wire("CLIENT ID")
        wire.send(*commands)
        admin = Wire(self, server)
        wait_until("the client is blocked", lambda: " flags=b " in admin("CLIENT", "LIST", "ID", wire.id))
        admin.close()
        return wire

    def start_with_faults(self, settings):
        cluster = self.cluster(settings=settings)
        cluster.init()
        for server in cluster.servers:
            server.start("--allow-faults")
        wait_until("all servers vote", lambda: all(server.info().get("raft_voting") for server in cluster.servers))
        return cluster

    def fault(self, cluster, *words):
        code, text = run(RAFTCTL, "fault", "-c", cluster.config, *map(str, words))
        self.assertEqual(code, 0, text)
