"""A cluster with the files of `raftctl deploy`, and a host for its applications, in a private network.

The test's process moves into the servers' network namespace. The applications' packets pass through raftstress'
switch, which can delay them. A TCP relay would not do: it acknowledges data and accepts connections by itself."""
import os
import socket
import subprocess
from pathlib import Path

from cluster import BUILD, RAFTCTL, Cluster, Server, die_with_parent, run
from conftest import is_privileged
from mailraft.stress import hosts

BALANCER, APPLICATIONS = 10, 20  # host numbers
SERVER_SIDE = 1, 2, 3, 4, BALANCER


def must_run(*words):
    code, text = run(*map(str, words))
    assert code == 0, text


def create_network(case):
    """Returns the applications' host, and a function that sets its link to another host."""
    if not is_privileged():
        case.skipTest("network namespaces need root and /dev/net/tun")
    hosts.leave_for_new()
    packets = hosts.add_interface(SERVER_SIDE[0])
    for number in SERVER_SIDE[1:]:
        must_run("ip", "address", "add", hosts.address(number), "dev", "lo")
    applications = hosts.Host(APPLICATIONS)
    channel, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with theirs:
        switch = subprocess.Popen([BUILD + "/switch"], stdin=theirs, preexec_fn=die_with_parent)
    case.addCleanup(switch.wait)
    case.addCleanup(channel.close)

    def tell(command, *descriptors):
        socket.send_fds(channel, [command.encode()], descriptors)
        assert channel.recv(1000), "the switch has exited"
    tell(f"host {APPLICATIONS}", applications.packets)

    def set_link(number, round_trip_ms, is_cut):
        delay_us = round_trip_ms * 500
        for source, target in (number, APPLICATIONS), (APPLICATIONS, number):
            tell(f"rule {source} {target} {1000000 * is_cut} {delay_us} {delay_us} 0 0 0 0")
    for number in SERVER_SIDE:
        tell(f"host {number}", packets)
    return applications, set_link


class DeployedServer(Server):
    def __init__(self, cluster, number):
        super().__init__(cluster, number, 7001, 6001)
        self.host = hosts.address(number)

    def words(self, *more):
        return super().words(f"--http-bind={self.host}:8001", "--allow-faults", *more)

    def client(self, patient=True, **options):
        return super().client(patient, ssl=self.cluster.tls, ssl_ca_certs=self.cluster.ca, **options)


class DeployedCluster(Cluster):
    """Without `tls`, the clients connect in plain text. `balancer` is the name in the servers' certificates."""

    def __init__(self, case, settings, tls, balancer):
        self.tls, self.balancer = tls, balancer
        super().__init__(os.path.join(case.directory, "cluster"), 3, settings)
        os.chdir(self.directory)  # the paths in cluster.conf are relative
        self.password = Path("password").read_text().strip()
        self.ca = os.path.join(self.directory, "ca.crt")
        os.environ["SSL_CERT_FILE"] = self.ca  # loading the system's CAs for each connection would dominate the load
        case.clusters.append(self)

    def deploy(self, verb, *words):
        must_run(RAFTCTL, "deploy", verb, self.directory, *words)

    def create(self, cluster_id, count, settings):
        self.servers = [DeployedServer(self, number) for number in range(1, count + 1)]
        self.deploy("create", *(server.host for server in self.servers), "--name", cluster_id,
                    "--balancer", self.balancer)
        config = Path(self.config)
        config.write_text(config.read_text() + settings)
        self.deploy("update")
        if not self.tls:
            config.write_text(config.read_text().replace("client-tls require", "client-tls offer"))

    def add_learner(self):
        learner = DeployedServer(self, len(self.servers) + 1)
        self.servers.append(learner)
        self.deploy("add", learner.host, "--learner")
        must_run(*learner.words("--init", "--join", self[1].address, "--learner"))
        learner.start()
        return learner
