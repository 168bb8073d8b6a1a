"""HAProxy in front of a cluster, both configured from docs/load-balancer.md."""
import socket
from pathlib import Path

from cluster import SLOW, TOP, free_ports
from doc_shell import blocks
from mailraft.harness import launcher

PAGE = Path(TOP, "docs/load-balancer.md")
SETTINGS = blocks(PAGE, "conf") + "\n"


class Balancer:
    """Starts the servers, which must have SETTINGS, and HAProxy. `replacements` change its configuration."""

    def __init__(self, case, members, replacements=()):
        self.port, = free_ports(1)
        self.statistics = f"{case.directory}/haproxy.socket"
        self.options = {server: ("--allow-faults", f"--http-bind=127.0.0.1:{http}")
                        for server, http in zip(members.servers, free_ports(3))}
        replacements = {"10.0.0.10:6379": f"127.0.0.1:{self.port}", "500ms": f"{500 * SLOW:.0f}ms",
                        **dict(replacements)}
        members.init()
        for server, options in self.options.items():
            server.start(*options)
            http = options[-1].rpartition(":")[2]
            replacements[f"10.0.0.{server.number}:6001 port 8001"] = f"{server.address} port {http}"
        members.wait_until_joined()
        text = blocks(PAGE, "haproxy")
        for shown, used in replacements.items():
            case.assertIn(shown, text)
            text = text.replace(shown, used)
        case.assertNotIn("10.0.0.", text)
        path = Path(case.directory, "haproxy.cfg")
        path.write_text(f"global\n    stats socket {self.statistics}\n{text}")
        haproxy = launcher.Process(["/usr/sbin/haproxy", "-db", "-n", "200", "-f", str(path)], f"{path}.log", self.port)
        case.addCleanup(haproxy.kill)
        haproxy.start()

    def uses_all_servers(self):
        return count_servers_in_use(self.statistics) == 3


def count_servers_in_use(statistics_socket):
    with socket.socket(socket.AF_UNIX) as link:
        link.connect(statistics_socket)
        link.sendall(b"show stat\n")
        with link.makefile() as rows:
            return sum(row.startswith("mailraft,s") and row.split(",")[17] == "UP" for row in rows)
