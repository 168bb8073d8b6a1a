"""What an operator does with a cluster in its first year, from the packages on: on machines of their own, each with
its own systemd and disk, and with clients that write all the while (make trial).

Read `test_the_first_year` first: it is the story. What each step costs the clients is printed at the end."""
import contextlib
import os
import re
import socket
import ssl
import time
import unittest

import pytest
import redis

import machine
from cluster import PATIENCE, TOP, Load, PatientClient, roaming, wait_until
from debs import PACKAGES, RESTART_FAILED, later_package, package
from mailraft.harness.authority import Authority

CONFIG = "/etc/mailraft/cluster.conf"
DATA = "/var/lib/mailraft"
PASSWORD = "a password for who runs it"
APP_PASSWORD = "another for the application"
SETTINGS = """
requirepass "%s"
tls-cert-file /etc/mailraft/tls/server-{id}.crt
tls-key-file /etc/mailraft/tls/server-{id}.key
tls-ca-cert-file /etc/mailraft/tls/authority.crt
client-tls require
peer-tls require
stop-grace 1s
""" % PASSWORD


class Server(machine.Machine):
    """A machine with the package, and on it the server of the same number."""

    def __init__(self, trial, number):
        super().__init__(trial.directory, number, trial.network)
        self.trial = trial
        self.unit = "mailraft@%d" % number
        self.must("mkdir", DATA)
        self.must("mount", "-t", "tmpfs", "-o", "size=500m,mode=755", "disk", DATA)
        self.install(package("mailraft"))

    def install(self, path):
        self.copy(path, "/root/mailraft.deb")
        return self.must("dpkg", "--install", "/root/mailraft.deb", timeout=2 * PATIENCE)

    def take(self, name):
        """A file of the operator's certificates, for the server alone to read."""
        self.copy(os.path.join(self.trial.certificates, name), "/etc/mailraft/tls/" + name, "-m", "640", "-g",
                  "mailraft")

    def take_certificate(self):
        name = "server-%d" % self.number
        self.trial.authority.sign(name, "DNS:%s.mailraft" % name, "IP:" + self.address)
        self.take(name + ".key")
        self.take(name + ".crt")

    def take_settings(self, *numbers):
        """The package's cluster.conf, with these servers and SETTINGS."""
        text = re.sub(r"(?m)^server .*\n", "", self.must("cat", "/usr/share/mailraft/cluster.conf"))
        for number in numbers:
            text += "server %d 10.88.0.%d:7001 client=10.88.0.%d:6001\n" % (number, number, number)
        self.put("/root/cluster.conf", text + SETTINGS)
        self.must("sh", "-c", "cat /root/cluster.conf >" + CONFIG)

    def make(self, *words):
        """Its data directory."""
        return self.must("runuser", "-u", "mailraft", "--", "raftd", "--config=" + CONFIG,
                         "--id=%d" % self.number, "--data=%s/%d" % (DATA, self.number), *words)

    def start(self):
        self.must("systemctl", "enable", "--now", self.unit)

    def ctl(self, command, *words, **options):
        """What raftctl prints there."""
        return self.must("raftctl", command, "--config=" + CONFIG, *words, **options)

    def wait(self, *numbers):
        """Until these servers follow one leader."""
        return self.ctl("status", "--wait=60s", *["--with=%d" % number for number in numbers],
                        timeout=2 * PATIENCE)

    def is_content(self):
        """Whether raftctl finds nothing to say of any server."""
        code, text = self.run("raftctl", "health", "--config=" + CONFIG)
        return code == 0 and " warn " not in text

    def client(self, user="app", password=APP_PASSWORD, patient=True, **options):
        options.setdefault("socket_timeout", PATIENCE)
        made = PatientClient if patient else redis.Redis
        return made(self.address, 6001, username=user, password=password, ssl=True, decode_responses=True,
                    ssl_ca_certs=os.path.join(self.trial.certificates, "authority.crt"), **options)


class Clients(Load):
    """They remember what was acknowledged, and what they were told besides."""

    def __init__(self, servers):
        self.said = {}
        self.longest = 0  # seconds
        self.counted = 0
        self.at_home = set()  # clients that have returned to their own servers since spread()
        self.last = time.monotonic()
        super().__init__(servers, threads=4)

    def _client(self, at):
        client = self.servers[at % len(self.servers)].client(patient=False, socket_timeout=15)
        return roaming(client, [(server.address, 6001) for server in self.servers])

    def spread(self):
        """After restarts all have moved to the same server, and would feel nothing of what happens to the others."""
        self.at_home.clear()
        wait_until("all have connected anew", lambda: len(self.at_home) >= len(self.threads))
        self.wait_for_more()

    def _increment(self, client):
        super()._increment(client)
        if client not in self.at_home:
            client.connection_pool.disconnect()
            client.connection_pool.reset()
            self.at_home.add(client)

    def _try(self, write):
        outcome = super()._try(lambda: self._note(write))
        time.sleep(0.01)  # they are not here to be fast
        return outcome

    def _note(self, write):
        try:
            write()
        except redis.RedisError as error:
            has_answered = isinstance(error, redis.ResponseError)
            word = "-" + str(error).split()[0] if has_answered else "connection that ends"
            with self.lock:
                self.said[word] = self.said.get(word, 0) + 1
            raise
        now = time.monotonic()
        with self.lock:
            self.longest, self.last = max(self.longest, now - self.last), now

    def account(self):
        """Since the last time: what was acknowledged, the longest time in which nothing was, and what was said."""
        with self.lock:
            writes = len(self.done) + self.counter_done
            account = writes - self.counted, self.longest, self.said
            self.counted, self.longest, self.said = writes, 0, {}
        return account


@unittest.skipUnless(PACKAGES, "PACKAGES names no folder with packages: make trial does")
@pytest.mark.separate
class Trial(machine.Case):
    def setUp(self):
        super().setUp()
        self.certificates = os.path.join(self.directory, "certificates")
        self.authority = Authority(self.certificates)
        self.network = machine.Network()
        self.addCleanup(self.network.close)
        self.network.enter()  # this test is the operator's desk, and the clients'
        self.servers = {}
        self.clients = None

    def test_the_first_year(self):
        self.step("three machines get the package, certificates and a password", self.begin)
        self.step("clients write from now on", self.let_clients_in)
        self.step("an upgrade, machine by machine", self.upgrade)
        self.step("a disk is full, until somebody makes room", self.fill_a_disk)
        self.step("a machine is lost, and another takes its place", self.replace_a_machine)
        self.step("a backup is restored elsewhere", self.restore_a_backup)
        self.step("another authority signs all certificates", self.rotate_certificates)
        self.step("everything acknowledged is there", self.check)

    def step(self, what, do):
        begun = time.monotonic()
        do()
        print("%4.0f s  %s" % (time.monotonic() - begun, what))
        if self.clients is not None:
            writes, longest, said = self.clients.account()
            print("        %d writes, at most %.1f s without any; clients were told: %s" %
                  (writes, longest, ", ".join("%s (%d)" % item for item in sorted(said.items())) or "no error"))
            with open(os.path.join(TOP, "docs", "clients.md")) as readme:
                stated = readme.read()
            self.assertEqual([word for word in said if word not in stated], [], "docs/clients.md does not say so")

    # ---- the steps ----

    def add_machine(self, number):
        self.servers[number] = server = Server(self, number)
        self.addCleanup(server.close)
        server.take("authority.crt")
        server.take_certificate()
        return server

    def begin(self):
        for number in (1, 2, 3):
            self.add_machine(number).take_settings(1, 2, 3)
        for number, server in self.servers.items():
            server.make("--bootstrap" if number == 1 else "--init")
            server.start()
        self.servers[1].wait(1, 2, 3)

    def let_clients_in(self):
        with self.servers[1].client("default", PASSWORD) as administrator:
            administrator.execute_command("acl", "setuser", "app", "on", ">" + APP_PASSWORD, "~load:*", "~counter",
                                          "+@read", "+@write")
        self.clients = Clients(list(self.servers.values()))
        self.clients.wait_for_more()

    def upgrade(self):
        later = later_package(self.directory)
        for server in self.servers.values():
            self.assertNotRegex(server.install(later), RESTART_FAILED)
            server.wait(*self.servers)
            self.assertIn("+next", server.must("dpkg-query", "--show", "mailraft"))
        self.clients.wait_for_more()
        self.assertEqual(self.clients.said, {})
        self.clients.spread()

    def fill_a_disk(self):
        """Something else on that machine takes all there is. The log goes on where space is reserved; then the
        others go on alone, and what was missed comes by itself when there is room again."""
        full = self.servers[2]
        free_bytes = int(full.must("df", "--output=avail", "--block-size=1", DATA).split()[-1])
        # Leave space for a snapshot, but not for a segment.
        full.must("fallocate", "--length=%d" % (free_bytes - (32 << 20)), DATA + "/dump")
        self.assertIn("it will be full soon", full.ctl("health"))
        full.run("dd", "if=/dev/zero", "of=%s/dump" % DATA, "bs=1M", "oflag=append", "conv=notrunc")
        wait_until("the health check fails",
                   lambda: "the disk is full" in full.run("raftctl", "health", "--config=" + CONFIG)[1])
        with (self.servers[1].client("default", PASSWORD, patient=False) as importer,
              full.client("default", PASSWORD) as observer):
            def is_full():
                with contextlib.suppress(redis.RedisError):
                    for _ in range(20):
                        importer.set("bulk", "x" * 1000000)
                info = observer.info("raft")
                is_behind = info["raft_last_index"] < info["raft_known_commit_index"]
                return is_behind and info["raft_log_room_bytes"] < 2000000
            wait_until("no more fits into the log", is_full, 3 * PATIENCE)
        self.clients.wait_for_more()
        full.must("rm", DATA + "/dump")
        full.wait(*self.servers)
        wait_until("all is well", full.is_content)

    def replace_a_machine(self):
        """The new one gets a copy of the settings, a certificate, and the number that comes next."""
        self.servers.pop(3).close()
        self.clients.wait_for_more()
        new = self.add_machine(4)
        new.take_settings(1, 2, 3, 4)
        new.make("--init", "--join=10.88.0.1:6001,10.88.0.2:6001", "--learner")
        new.start()
        new.ctl("member", "replace", "3", "4", timeout=2 * PATIENCE)
        new.wait(*self.servers)
        self.clients.servers[2] = new
        for server in self.servers.values():
            server.take_settings(*self.servers)
            server.must("systemctl", "reload", server.unit)
        wait_until("all know the file again", new.is_content)

    def restore_a_backup(self):
        with self.clients.lock:
            wanted = dict(self.clients.done)
        path = os.path.join(self.directory, "backup.snap")
        self.servers[1].ctl("backup", "/root/backup.snap")
        self.servers[1].fetch("/root/backup.snap", path)
        elsewhere = self.add_machine(5)
        elsewhere.take_settings(5)
        elsewhere.copy(path, DATA + "/backup.snap")
        elsewhere.make("--restore=%s/backup.snap" % DATA)
        elsewhere.start()
        elsewhere.wait(5)
        self.assert_has(elsewhere, wanted)
        self.servers.pop(5).close()

    def rotate_certificates(self):
        """First all trust both authorities, then each gets its new certificate, then the old one is forgotten."""
        with open(self.authority.certificate) as file:
            old = file.read()
        self.authority = Authority(self.certificates, "next")
        with open(self.authority.certificate) as file:
            new = file.read()
        self.trust(old + new)
        for server in self.servers.values():
            server.take_certificate()
            server.must("systemctl", "reload", server.unit)
            wait_until("it shows the new one", lambda s=server: self.is_signed(s))
        self.trust(new)
        for server in self.servers.values():
            server.must("systemctl", "restart", server.unit)
            server.wait(*self.servers)

    def is_signed(self, server):
        """Whether it shows clients a certificate of the present authority."""
        context = ssl.create_default_context(cafile=self.authority.certificate)
        try:
            with socket.create_connection((server.address, 6001)) as connection:
                context.wrap_socket(connection, server_hostname=server.address).close()
            return True
        except ssl.SSLError:
            return False

    def trust(self, authorities):
        """The servers, and the clients, whose next connections read the same file."""
        path = os.path.join(self.certificates, "authority.crt")
        with open(path + ".new", "w") as file:
            file.write(authorities)
        os.rename(path + ".new", path)
        for server in self.servers.values():
            server.take("authority.crt")
            server.must("systemctl", "reload", server.unit)

    def check(self):
        self.clients.stop()
        for server in self.servers.values():
            self.assert_has(server, self.clients.done)
            self.assert_has(server, dict.fromkeys(self.clients.refused))
            with server.client() as client:
                counted = int(client.get("counter"))
            self.assertGreaterEqual(counted, self.clients.counter_done)
            self.assertLessEqual(counted, self.clients.counter_done + self.clients.counter_unknown)

    def assert_has(self, server, wanted):
        """`wanted`: a key and its value each."""
        keys = list(wanted)
        with server.client() as client:
            for first in range(0, len(keys), 500):
                part = keys[first:first + 500]
                self.assertEqual(client.mget(part), [wanted[key] for key in part])
