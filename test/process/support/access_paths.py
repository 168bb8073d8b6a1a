"""The ways in which applications reach a cluster that `raftctl deploy` has set up, and one Redis to compare with.

Each class starts its servers."""
import os
from pathlib import Path

import redis

from balancer import count_servers_in_use
from cluster import BUILD, PATIENCE, RAFTCTL, Case, Server, run, wait_until
from current_redis import Current
from deployed_cluster import BALANCER, SERVER_SIDE, DeployedCluster, create_network
from gateways import CLIENT_IDS_PER_SERVER
from mailraft.harness import gateway, launcher, resp
from mailraft.harness.authority import Authority
from mailraft.stress import hosts


class Access:
    mode = "single"
    downtimes = 2, 0  # seconds for which a server stays down, in turn
    prefix = ()  # of the applications' commands
    balancer = hosts.address(BALANCER)

    def __init__(self, case, settings="", tls=True, round_trip_ms=0):
        self.host, self.set_link = create_network(case)
        self.set_round_trip(round_trip_ms)
        password, ca = self.start_servers(case, settings, tls)
        self.environment = {"REDIS_PASSWORD": password, "REDIS_TLS": "yes" * tls,
                            "SSL_CERT_FILE": ca, "NODE_EXTRA_CA_CERTS": ca}
        self.addresses = self.open(case)

    def start_servers(self, case: Case, settings: str, tls: bool) -> tuple[str, str]:
        """Returns the password, and the path of the CA's certificate."""
        self.members = DeployedCluster(case, settings, tls, self.balancer).start()
        return self.members.password, self.members.ca

    def set_round_trip(self, milliseconds: int) -> None:
        self.round_trip_ms = milliseconds
        for number in SERVER_SIDE:
            self.set_cut(number, False)

    def set_cut(self, number: int, is_cut: bool) -> None:
        self.set_link(number, self.round_trip_ms, is_cut)

    def client(self) -> redis.Redis:
        return self.members.wait_for_leader().client()

    def control(self, *words):
        wait_until(f"raftctl {words}", lambda: run(RAFTCTL, "-c", self.members.config, *map(str, words))[0] == 0)

    def choose_victim(self, step):
        return self.members[step % 3 + 1]

    def wait_until_expendable(self, server: Server) -> None:
        self.control("ok-to-stop", server.number)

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


class RedisServer(launcher.Process):
    host = hosts.address(SERVER_SIDE[0])
    end = Server.end


class OneRedis(Access):
    """Redis syncs each write before it replies, as a cluster does, and a supervisor restarts it at once."""
    downtimes = (0,)
    password = "a-password-for-tests"

    def start_servers(self, case: Case, settings: str, tls: bool) -> tuple[str, str]:
        assert tls and not settings
        case.assertTrue(os.path.exists(Current.redis_program), "run tools/setup newer")
        self.authority = Authority(os.path.join(case.directory, "redis"))
        self.authority.sign("redis", f"IP:{RedisServer.host}")
        options = {"bind": RedisServer.host, "port": "0", "tls-port": "6379", "tls-auth-clients": "no",
                   "tls-cert-file": self.authority.path("redis.crt"), "tls-key-file": self.authority.path("redis.key"),
                   "requirepass": self.password, "dir": self.authority.directory,
                   "appendonly": "yes", "appendfsync": "always"}
        words = [word for name, value in options.items() for word in ("--" + name, value)]
        self.server = RedisServer([Current.redis_program, *words], self.authority.path("redis.log"), 6379)
        case.addCleanup(self.server.kill)
        self.server.start()
        return self.password, self.authority.certificate

    def open(self, case: Case) -> list[str]:
        return [self.server.address]

    def client(self) -> redis.Redis:
        return redis.Redis(self.server.host, self.server.port, password=self.password, decode_responses=True,
                           socket_timeout=PATIENCE, ssl=True, ssl_ca_certs=self.authority.certificate)

    def choose_victim(self, step: int) -> RedisServer:
        return self.server

    def wait_until_expendable(self, server: Server) -> None:
        """No other server has to catch up."""

    def start_again(self, server: RedisServer) -> None:
        server.start()
