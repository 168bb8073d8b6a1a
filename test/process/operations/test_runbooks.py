"""Runs the guide's commands on hosts with the Debian package, systemd and TLS: make package-test.

Only addresses, server IDs and the election timeout are changed."""
import re
import unittest
from pathlib import Path

import pytest

import machine
from cluster import PATIENCE, wait_until
from debs import PACKAGES, RESTART_FAILED, later_package, package
from doc_shell import documented

pytestmark = pytest.mark.separate
CONFIG = "/etc/mailraft/cluster.conf"
ARCHIVE = "/var/lib/mailraft-archiver/archive"


def shell(host, script):
    return host.must("bash", "-ec", "cd /root\n" + script.replace("10.0.0.", "10.88.0."), timeout=4 * PATIENCE)


def with_id(script, number):
    return re.sub(r"(mailraft[@/]|server[- ]|--id |--with=|--voter |60s |promote |\bn=)\d", rf"\g<1>{number}",
                  script).replace("10.0.0.4", f"10.0.0.{number}")


@unittest.skipUnless(PACKAGES, "PACKAGES names no folder with packages: make package-test does")
class Runbooks(machine.Case):
    def setUp(self):
        super().setUp()
        self.network = machine.Network()
        self.addCleanup(self.network.close)
        self.admin = self.boot(9)  # the workstation and the archiver's host
        certificates, config, *_ = documented("deployment", "Three hosts with TLS")
        shell(self.admin, certificates + config + "echo election-timeout 1s..2s >>cluster.conf")
        self.hosts = {number: self.boot(number) for number in (1, 2, 3)}
        for number, host in self.hosts.items():
            self.deliver(host, "cluster.conf", "tls/ca.crt", f"tls/server-{number}.crt", f"tls/server-{number}.key")
            shell(host, with_id(documented("deployment", "systemd")[0], number))
        self.hosts[1].must("raftctl", "status", "--wait=60s", "--with=1", "--with=2", "--with=3")
        self.assertEqual(self.redis(1, "set color red"), "OK")

    def boot(self, number):
        host = machine.Machine(self.directory, number, self.network)
        self.addCleanup(host.close)
        host.copy(package("mailraft"), "/root/first.deb")
        shell(host, "dpkg --install first.deb")
        return host

    def deliver(self, host, *names):
        for name in names:
            host.put("/root/" + name, self.admin.must("cat", "/root/deploy/" + name), 0o600)

    def redis(self, number, command):
        return shell(self.admin, "cd deploy; REDISCLI_AUTH=$(sed -n 's/^requirepass //p' cluster.conf) "
                     f"redis-cli --tls --cacert tls/ca.crt -h 10.0.0.{number} -p 6001 {command}").strip()

    def wait_for(self, host, command):
        wait_until(command, lambda: host.run("sh", "-c", command)[0] == 0)

    def assert_voters(self, *numbers):
        for number in numbers:
            self.wait_for(self.hosts[number], f"raftctl health --voter {number}")
            self.assertEqual(self.redis(number, "get color"), "red")
        members = self.hosts[numbers[-1]].must("raftctl", "member", "list")
        self.assertEqual(tuple(map(int, re.findall(r"(\d+) +voter\b", members))), numbers)

    def join(self, number):
        host = self.hosts[number] = self.boot(number)
        shell(self.admin, "cd deploy\n" + with_id(documented("deployment", "Issue or renew a certificate")[0], number))
        self.deliver(host, "tls/ca.crt", f"tls/server-{number}.crt", f"tls/server-{number}.key")
        host.put("/root/cluster.conf", self.hosts[1].must("cat", CONFIG), 0o600)
        shell(host, with_id("".join(documented("membership", "Add a server")[:2]), number))
        return host

    def test_archive_undo_and_restore(self):
        shell(self.hosts[2], *documented("backup-recovery", "Take a backup"))
        self.admin.put("/root/cluster.conf", self.hosts[1].must("cat", CONFIG))
        shell(self.admin, f"cat cluster.conf >{CONFIG}; rm cluster.conf\n"
              "install -D -m 640 -g mailraft -t /etc/mailraft/tls deploy/tls/ca.crt")
        enable, extract = documented("backup-recovery", "Archive the log")
        shell(self.admin, enable)
        self.wait_for(self.admin, f"raftctl backup --verify {ARCHIVE}")
        shell(self.admin, extract)

        self.assertEqual([self.redis(1, "set size large"), self.redis(1, "flushall")], ["OK", "OK"])
        self.wait_for(self.admin, f"raftctl writes {ARCHIVE} | grep flushall")
        shell(self.admin, "".join(documented("runbooks", "Undo a mistaken FLUSHALL")))
        self.assertEqual(self.redis(2, "get size"), "large")

        backup = Path(self.directory, "latest.snap")
        self.admin.fetch("/root/latest.snap", backup)
        self.hosts[1].copy(backup, "/root/latest.snap", "-m", "600")
        stop, restore, start, new_archive = documented("backup-recovery", "Restore a backup")
        for script, numbers in ((stop, (1, 2, 3)), (restore, (1,)), (start, (2, 3))):
            for number in numbers:
                shell(self.hosts[number], with_id(script, number))
        self.assert_voters(1, 2, 3)
        self.assertEqual(self.redis(3, "exists size"), "0")
        shell(self.admin, new_archive)
        self.wait_for(self.admin, f"raftctl backup --verify {ARCHIVE}")

    def test_lose_a_disk_a_host_and_a_majority(self):
        self.assert_voters(1, 2, 3)
        for fault in ("", "systemctl stop mailraft@3; rm -r /var/lib/mailraft; mkdir /var/lib/mailraft\n"):
            shell(self.hosts[3], fault + documented("runbooks", "A data directory is lost or stale")[0])
            self.assert_voters(1, 2, 3)

        self.hosts[3].close()
        shell(self.join(4), *documented("membership", "Replace a dead server"))
        self.assert_voters(1, 2, 4)

        self.hosts[2].close()
        self.hosts[4].close()
        shell(self.hosts[1], "".join(documented("runbooks", "A majority is lost")))
        shell(self.join(5), with_id(documented("membership", "Add a server")[2], 5))
        self.assert_voters(1, 5)

    def test_rolling_upgrade(self):
        later = later_package(self.directory)
        self.assert_voters(1, 2, 3)
        for number, host in self.hosts.items():
            pid = f"systemctl show --property=MainPID mailraft@{number}"
            before = shell(host, pid)
            host.copy(later, "/root/mailraft_next.deb")
            self.assertNotRegex(shell(host, with_id(*documented("upgrades", "Rolling upgrade"), number)),
                                RESTART_FAILED)
            self.assertNotEqual(shell(host, pid), before)
        self.assert_voters(1, 2, 3)
