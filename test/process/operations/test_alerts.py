"""The alert rules that are shipped, with a real Prometheus and a cluster that has each fault: every
alert begins with it, and ends when it is healed. Only the times are shorter than an operator's."""
import json
import os
import re
import shutil
import signal
import subprocess
import unittest
import urllib.request

import pytest

import cluster
import small_disks
from cluster import CALM, RAFTCTL, Case, die_with_parent, free_http_base, free_ports, run, wait_until
from diverging import lose_a_write
from tls_clusters import Tls

pytestmark = pytest.mark.nightly

RULES = os.path.join(cluster.TOP, "tools", "package", "prometheus", "mailraft.rules.yml")


class Watched:
    """A cluster, and a Prometheus with the rules."""

    def watch(self, servers, base):
        self.servers = servers
        self.servers.init()
        for server in self.servers.servers:
            server.start_on_faulty_disk("--allow-faults")
        self.servers.wait_for_leader()
        self.start_prometheus(["127.0.0.1:%d" % (base + n) for n in (1, 2, 3)])

    def start_prometheus(self, targets):
        with open(RULES) as file:
            rules = file.read()
        self.names = re.findall(r"alert: (\w+)", rules)
        rules = re.sub(r"for: \w+", "for: 0s", rules).replace("[10m]", "[30s]")
        with open(os.path.join(self.directory, "rules.yml"), "w") as file:
            file.write(rules)
        config = os.path.join(self.directory, "prometheus.yml")
        with open(config, "w") as file:
            json.dump({"global": {"scrape_interval": "1s", "scrape_timeout": "1s",
                                  "evaluation_interval": "1s"},
                       "rule_files": ["rules.yml"],
                       "scrape_configs": [{"job_name": "mailraft",
                                           "static_configs": [{"targets": targets}]}]}, file)
        self.port = free_ports(1)[0]
        with open(os.path.join(self.directory, "prometheus.log"), "wb") as log:
            prometheus = subprocess.Popen(
                ["prometheus", "--config.file=" + config,
                 "--storage.tsdb.path=" + os.path.join(self.directory, "tsdb"),
                 "--web.listen-address=127.0.0.1:%d" % self.port],
                stdout=log, stderr=log, preexec_fn=die_with_parent)
        self.addCleanup(prometheus.wait)
        self.addCleanup(prometheus.kill)
        wait_until("all are scraped", lambda: self.query('count(up == 1)') == "3")

    def ask(self, path):
        try:
            with urllib.request.urlopen("http://127.0.0.1:%d/api/v1/%s" % (self.port, path),
                                        timeout=10) as answer:
                return json.load(answer)["data"]
        except OSError:
            return None

    def query(self, expression):
        data = self.ask("query?query=" + urllib.request.quote(expression))
        return data["result"][0]["value"][1] if data and data["result"] else None

    def firing(self):
        data = self.ask("alerts")
        return None if data is None else {alert["labels"]["alertname"] for alert in data["alerts"]
                                          if alert["state"] == "firing"}

    def begins(self, *names):
        for name in names:
            self.assertIn(name, self.names)
        wait_until("%s begin" % (names,), lambda: set(names) <= (self.firing() or set()))

    def ends(self):
        wait_until("all alerts end", lambda: self.firing() == set())


@unittest.skipUnless(shutil.which("prometheus"), "Prometheus is not installed: tools/setup metrics")
@unittest.skipIf(cluster.SLOW > 1, "the disk's library wants to be loaded first")
class Alerts(Watched, Case):
    def setUp(self):
        super().setUp()
        base = free_http_base(3)
        self.watch(self.cluster(3, CALM + "http-base 127.0.0.1:%d\n" % base), base)

    def test_a_server_dies_and_then_the_quorum(self):
        self.ends()
        dead, other = self.servers.followers()
        dead.kill()
        self.begins("MailraftServerDown", "MailraftPeerSilent")
        other.signal(signal.SIGSTOP)
        self.begins("MailraftNoLeader", "MailraftNotReady")
        other.signal(signal.SIGCONT)
        dead.start_on_faulty_disk("--allow-faults")
        self.ends()

    def test_the_data_nears_maxmemory(self):
        with self.servers.wait_for_leader().client() as client:
            client.config_set("maxmemory", 10000)
            client.set("key", "x" * 8000)
            self.begins("MailraftMemoryQuota")
            client.append("key", "x" * 8000)
            self.begins("MailraftWritesRefused")
            client.delete("key")
            client.config_set("maxmemory", 1 << 50)
            self.begins("MailraftCheckWarns")
            client.config_set("maxmemory", 10000)
        self.ends()

    def test_a_link_breaks_and_files_are_deleted(self):
        one, other = self.servers.followers()
        run(RAFTCTL, "fault", "-c", self.servers.config, "cut", str(one.number), "to", str(other.number))
        self.begins("MailraftLinkDown")
        run(RAFTCTL, "fault", "-c", self.servers.config, "heal")
        self.ends()
        shutil.rmtree(one.data)
        self.begins("MailraftFilesDeleted")

    def test_a_disk_stalls(self):
        self.ends()
        server = self.servers.followers()[0]
        server.disk.order(stalled=1)
        with self.servers.wait_for_leader().client() as client:
            client.set("key", "value")  # something to save
        self.begins("MailraftDiskStalled")
        server.disk.order()
        self.ends()

    def test_leadership_moves_and_moves(self):
        self.ends()
        for _ in range(6):
            wait_until("it is handed over",
                       lambda: run(RAFTCTL, "transfer", "-c", self.servers.config)[0] == 0)
        self.begins("MailraftManyElections")
        self.ends()

    def test_a_directory_is_lost(self):
        self.ends()
        server = self.servers.followers()[0]
        server.kill()
        shutil.rmtree(server.data)
        server.init()
        server.start_on_faulty_disk("--allow-faults")
        self.begins("MailraftNotRecognised")
        wait_until("it is readmitted", lambda: run(
            RAFTCTL, "member", "readmit", str(server.number), "-c", self.servers.config)[0] == 0)
        self.ends()

    def test_a_replica_diverges(self):
        server = self.servers.followers()[0]
        lose_a_write(self.servers, server)
        self.begins("MailraftDiverged")
        self.assertEqual(run(RAFTCTL, "repair", str(server.number), "-c", self.servers.config)[0], 0)
        self.ends()

    def test_a_clock_goes_wrong(self):
        self.ends()
        number = str(self.servers.followers()[0].number)
        code, text = run(RAFTCTL, "fault", "-c", self.servers.config, "clock", number, "rate", "1.2")
        self.assertEqual(code, 0, text)
        with self.servers.wait_for_leader().client() as client:
            def write_until(condition):
                wait_until("it is seen", lambda: client.set("key", "value") and condition())
            write_until(lambda: "MailraftClockWrong" in (self.firing() or ()))
            run(RAFTCTL, "fault", "-c", self.servers.config, "heal")
            write_until(lambda: self.firing() == set())


@unittest.skipUnless(shutil.which("prometheus"), "Prometheus is not installed: tools/setup metrics")
@unittest.skipIf(cluster.SLOW > 1, "the disk's library wants to be loaded first")
class Certificates(Watched, Tls):
    def test_a_certificate_ends_soon(self):
        base = free_http_base(3)
        self.watch(self.prepare(3, "client-tls offer\nhttp-base 127.0.0.1:%d\n" % base), base)
        self.ends()
        self.sign(2, days=20)
        self.begins("MailraftCertificateExpires")
        self.sign(2)
        self.ends()


@unittest.skipUnless(shutil.which("prometheus"), "Prometheus is not installed: tools/setup metrics")
class FullDisk(Watched, Case):
    cluster_on_small_disks = small_disks.SmallDisks.cluster_on_small_disks

    def test_a_disk_is_full(self):
        base = free_http_base(3)
        servers = self.cluster_on_small_disks(
            16 * 1024 * 1024, settings=CALM + "http-base 127.0.0.1:%d\n" % base + small_disks.SETTINGS)
        self.watch(servers, base)
        self.ends()
        filler = small_disks.SmallDisks.fill(servers.followers()[0])
        with servers.wait_for_leader().client() as client:
            wait_until("there is no room", lambda: client.set("key", "x" * 50000) and
                       "MailraftDiskFull" in (self.firing() or ()))
        os.remove(filler)
        self.ends()
        with servers.wait_for_leader().client() as client:
            for key in range(servers.wait_for_leader().info()["raft_disk_quota_bytes"] * 9 // 10 // 50000):
                client.setrange(key, 50000, "x")
            self.begins("MailraftDiskQuota")
            client.flushall()
        self.ends()
