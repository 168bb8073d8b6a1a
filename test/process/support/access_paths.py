"""The ways in which applications reach a cluster that `raftctl deploy` has set up. Each class starts its servers."""
import os
from pathlib import Path

from balancer import count_servers_in_use
from cluster import BUILD, PATIENCE, RAFTCTL, run, wait_until
from deployed_cluster import BALANCER, DeployedCluster, create_network
from gateways import CLIENT_IDS_PER_SERVER
from mailraft.harness import gateway, launcher, resp
from mailraft.stress import hosts


class Access:
    mode = "single"
    prefix = ()  # of the applications' commands
    balancer = hosts.address(BALANCER)

    def __init__(self, case, settings="", tls=True, round_trip_ms=0):
        self.host, self.set_cut = create_network(case, round_trip_ms)
        self.members = DeployedCluster(case, settings, tls, self.balancer).start()
        self.environment = {"REDIS_PASSWORD": self.members.password, "REDIS_TLS": "yes" * tls,
                            "SSL_CERT_FILE": self.members.ca, "NODE_EXTRA_CA_CERTS": self.members.ca}
        self.addresses = self.open(case)

    def control(self, *words):
        wait_until(f"raftctl {words}", lambda: run(RAFTCTL, "-c", self.members.config, *map(str, words))[0] == 0)

    def choose_victim(self, step):
        return self.members[step % 3 + 1]

    def start_again(self, server):
        server.start()
        self.control("health", "--voter", server.number)


class Haproxy(Access):
    def open(self, case):
        self.statistics = os.path.join(case.directory, "haproxy.socket")
        own = Path(case.directory, "haproxy.cfg")
        own.write_text(f"global\n    stats socket {self.statistics}\n")
        deployed = os.path.join(self.members.directory, "balancer/etc/haproxy/mailraft.cfg")
        haproxy = launcher.Process(["/usr/sbin/haproxy", "-db", "-n", "500", "-f", str(own), "-f", deployed],
                                   f"{own}.log", 6379)
        haproxy.host = self.balancer
        case.addCleanup(haproxy.kill)
        haproxy.start()
        return [haproxy.address]

    def start_again(self, server):
        super().start_again(server)
        wait_until("HAProxy uses all servers", lambda: count_servers_in_use(self.statistics) == 3)


class Sentinel(Access):
    mode = "sentinel"

    def open(self, case):
        return [f"{server.host}:{server.port + 20000}" for server in self.members.servers]

    def choose_victim(self, step):
        return self.members.wait_for_leader()


class Name(Access):
    """One name resolves to all servers, in a mount namespace with its own /etc/hosts."""
    balancer = "mailraft.test"

    def open(self, case):
        names = Path(case.directory, "hosts")
        names.write_text(Path("/etc/hosts").read_text() +
                         "".join(f"\n{server.host} {self.balancer}" for server in self.members.servers))
        self.prefix = ("unshare", "-m", "sh", "-c", 'mount --bind "$0" /etc/hosts && RESOLV_MULTI=on exec "$@"', names)
        return [f"{self.balancer}:{self.members[1].port}"]

    def choose_victim(self, step):
        """Libraries prefer the first address, so most connections are on one server."""
        return max(self.members.servers, key=lambda server: server.client().info("clients")["connected_clients"])


class Gateway(Access):
    """raftgate runs on the applications' host. They connect to it without TLS."""

    def open(self, case):
        with self.host.inside():
            self.gateway = gateway.Gateway(BUILD, case.directory, [server.host for server in self.members.servers],
                                           *["--cacert", self.members.ca] * self.members.tls)
            case.addCleanup(self.gateway.kill)
            self.gateway.start()
        self.environment["REDIS_TLS"] = ""
        return [self.gateway.address]

    def choose_victim(self, step):
        """The server in use, which is made the leader in every other step."""
        with self.host.inside():
            wait_until("the gateway can use all servers", lambda: self.gateway.metrics()["servers_ready"] == 3)
            with resp.Connection(self.gateway.address, PATIENCE) as connection:
                connection.ask("AUTH", self.members.password)
                victim = self.members[connection.ask("CLIENT", "ID") // CLIENT_IDS_PER_SERVER]
        if step % 2 == 0 and self.members.wait_for_leader() is not victim:
            self.control("transfer", victim.number)
        return victim


class Learner(Access):
    """A learner beside the applications, as the manual of 0.7.0 recommends."""

    def open(self, case):
        learner = self.members.add_learner()
        self.control("health", learner.number)
        return [learner.address]

    def choose_victim(self, step):
        """Each voter in turn, as the leader in every other step."""
        victim = super().choose_victim(step)
        if step % 2 == 0 and self.members.wait_for_leader() is not victim:
            self.control("transfer", victim.number)
        return victim
