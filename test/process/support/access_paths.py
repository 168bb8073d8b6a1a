"""The ways in which applications reach a cluster. Each class starts its servers."""
import subprocess
from pathlib import Path

from balancer import SETTINGS, Balancer
from cluster import RAFTCTL, RAFTD, consecutive_ports, free_ports, run, wait_until

STANDALONE = "redis-mode standalone\n"


class Access:
    mode = "single"
    prefix = ()  # of the applications' commands

    def control(self, *words):
        wait_until(f"raftctl {words}", lambda: run(RAFTCTL, "-c", self.members.config, *map(str, words))[0] == 0)

    def choose_victim(self, step):
        return self.members[step % 3 + 1]

    def start_again(self, server):
        server.start()
        self.control("health", "--voter", server.number)


class Haproxy(Access):
    def __init__(self, case, settings, replacements=()):
        self.members = case.cluster(3, SETTINGS + settings)
        self.balancer = Balancer(case, self.members, replacements)
        self.addresses = [f"127.0.0.1:{self.balancer.port}"]

    def start_again(self, server):
        server.start(*self.balancer.options[server])
        self.control("health", "--voter", server.number)
        wait_until("HAProxy uses all servers", self.balancer.uses_all_servers)


class Sentinel(Access):
    mode = "sentinel"

    def __init__(self, case, settings):
        self.members = case.cluster(3, STANDALONE + "sentinel-port +3\n" + settings)
        ports = consecutive_ports(6)
        move_client_ports(self.members, [("127.0.0.1", port) for port in ports[:3]])
        self.members.start()
        self.addresses = [f"127.0.0.1:{port}" for port in ports[3:]]

    def choose_victim(self, step):
        return self.members.wait_for_leader()


class Name(Access):
    """One name resolves to all servers, in a mount namespace with its own /etc/hosts."""

    def __init__(self, case, settings):
        if subprocess.run(["unshare", "-m", "true"], capture_output=True).returncode != 0:
            case.skipTest("needs root")
        self.members = case.cluster(3, STANDALONE + settings)
        port, = free_ports(1)
        move_client_ports(self.members, [(f"127.0.0.{number}", port) for number in (1, 2, 3)])
        self.members.start()
        hosts = Path(case.directory, "hosts")
        hosts.write_text(Path("/etc/hosts").read_text() + "".join(f"\n127.0.0.{n} mailraft.test" for n in (1, 2, 3)))
        self.prefix = ("unshare", "-m", "sh", "-c", 'mount --bind "$0" /etc/hosts && RESOLV_MULTI=on exec "$@"', hosts)
        self.addresses = [f"mailraft.test:{port}"]

    def choose_victim(self, step):
        """Libraries prefer the first address, so most connections are on one server."""
        return max(self.members.servers, key=lambda server: server.client().info("clients")["connected_clients"])


class Learner(Access):
    """The recipe of docs/failures.md."""

    def __init__(self, case, settings):
        self.members = case.cluster(3, STANDALONE + settings).start()
        learner = self.members.add_server()
        code, text = run(RAFTD, *learner.words("--init", "--join", self.members[1].address, "--learner")[1:])
        case.assertEqual(code, 0, text)
        learner.start()
        self.control("health", learner.number)
        self.addresses = [learner.address]

    def choose_victim(self, step):
        """Each voter in turn, as the leader in every other step."""
        victim = super().choose_victim(step)
        if step % 2 == 0 and self.members.wait_for_leader() is not victim:
            self.control("transfer", victim.number)
        return victim


def move_client_ports(members, addresses):
    config = Path(members.config)
    for server, (host, port) in zip(members.servers, addresses):
        before = server.config_line()
        server.host, server.port = host, port
        config.write_text(config.read_text().replace(before, server.config_line()))
