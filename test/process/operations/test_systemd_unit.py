"""The unit and the package's postinst under a real systemd, with this build's programs. No package is built."""
import json
import os
import re

import pytest

import machine
from cluster import BUILD, PATIENCE, RAFTCTL, RAFTD, TOP, wait_until
from doc_shell import documented

PACKAGE = os.path.join(TOP, "tools", "package")
CONFIG = "/etc/mailraft/cluster.conf"
DROP_IN = "/etc/systemd/system/mailraft@.service.d/test.conf"


@pytest.mark.nightly
class Unit(machine.Case):
    def setUp(self) -> None:
        super().setUp()
        network = machine.Network()
        self.addCleanup(network.close)
        self.host = machine.Machine(self.directory, network=network)
        self.addCleanup(self.host.close)
        for program in (RAFTD, RAFTCTL, os.path.join(BUILD, "raftgate")):
            self.host.copy(program, "/usr/bin/" + os.path.basename(program), "-m", "755")
        self.host.copy(os.path.join(PACKAGE, "mailraft@.service"), "/lib/systemd/system/mailraft@.service")
        self.host.copy(os.path.join(PACKAGE, "debian", "mailraft.postinst"), "/root/postinst")

    def install(self, drop_in: str = "") -> None:
        self.host.put(CONFIG, "cluster-id test\ninsecure yes\nserver 1 0.0.0.0:7001 client=0.0.0.0:6001\n")
        self.host.put(DROP_IN, "[Service]\n" + drop_in)
        self.host.must("sh", "/root/postinst", "configure")
        self.host.must("runuser", "-u", "mailraft", "--", "raftd", "-c", CONFIG, "--id=1",
                       "--data=/var/lib/mailraft/1", "--bootstrap")

    def journal(self) -> str:
        return str(self.host.must("journalctl", "--unit=mailraft@1", "--no-pager"))

    def test_the_host_cannot_change_the_kernel_that_it_shares(self) -> None:
        for path in "/proc/sys/vm/swappiness", "/proc/sys/fs/binfmt_misc", "/sys/kernel":
            self.assertRegex(self.host.must("findmnt", "-no", "VFS-OPTIONS", "--target", path), r"\Aro,.*\n\Z", path)
        self.assertNotIn("binfmt_misc", self.host.must("cat", "/proc/mounts"))
        for unit in "systemd-modules-load", "modprobe@fuse":
            self.assertEqual(self.host.must("systemctl", "show", "-P", "LoadState", unit), "masked\n")

    def test_the_configuration_file_is_optional(self) -> None:
        self.host.must("mkdir", "/etc/mailraft")
        self.host.must("sh", "/root/postinst", "configure", "0.1.0")
        self.host.must("rmdir", "/etc/mailraft")
        self.host.must("sh", "/root/postinst", "configure", "0.1.0")
        self.assertEqual(self.host.must("stat", "-c", "%U", "/var/lib/mailraft"), "mailraft\n")

    def test_a_wildcard_advertises_the_interface(self) -> None:
        self.install()
        self.host.must("systemctl", "start", "mailraft@1")
        self.host.must("raftctl", "status", "-s", "127.0.0.1:6001", "--wait=60s")
        members = json.loads(self.host.must("raftctl", "member", "list", "-s", "127.0.0.1:6001", "-w", "json"))
        self.assertIn(self.host.address + ":6001", str(members))
        wait_until("the start is logged", lambda: "event=started" in self.journal())
        self.assertIn(f"peers at {self.host.address}:7001", self.journal())

    def test_the_archiver(self) -> None:
        unit, home = "mailraft-archiver.service", "/var/lib/mailraft-archiver/"
        self.host.copy(os.path.join(PACKAGE, unit), "/lib/systemd/system/" + unit)
        self.install()
        self.assertNotEqual(self.host.run("systemctl", "start", unit)[0], 0, "there is no cluster")
        self.host.must("systemctl", "stop", unit)
        self.host.must("systemctl", "start", "mailraft@1")
        self.host.must("raftctl", "status", "-s", "127.0.0.1:6001", "--wait=60s")
        for line in ("EVERY=often", "MAILRAFT_CACERT=/root/postinst", "MAILRAFT_PASSWORD_FILE=/missing"):
            self.host.put("/etc/mailraft/archiver.env", line + "\n")
            self.assertNotEqual(self.host.run("systemctl", "start", unit)[0], 0, line)
            self.host.must("systemctl", "stop", unit)
        self.host.put("/etc/mailraft/archiver.env", "EVERY=2h\n")
        self.host.must("systemctl", "enable", "--now", unit)
        other_user = "runuser", "-u", "nobody", "--"
        wait_until("its metrics", lambda: "} 7200" in self.host.run(*other_user, "cat", home + "archive.prom")[1])
        self.assertNotEqual(self.host.run(*other_user, "ls", home + "archive")[0], 0)
        self.assertIn("recoverable", self.host.must("raftctl", "backup", "--verify", home + "archive"))

    def test_the_gateway_reaches_a_deployment(self) -> None:
        unit, settings = "mailraft-gateway.service", "/etc/mailraft/gateway.env"
        self.host.copy(os.path.join(PACKAGE, unit), "/lib/systemd/system/" + unit)
        self.host.must("sh", "/root/postinst", "configure", "0.1.0")
        self.assertEqual(self.host.must("systemd-analyze", "verify", "--man=no", unit), "")
        self.assertNotEqual(self.host.run("systemctl", "start", unit)[0], 0, "it has no settings")
        self.host.put(settings, "OPTIONS=--tls\n")
        self.assertNotEqual(self.host.run("systemctl", "start", unit)[0], 0, "it has no HOSTS")
        self.assertEqual((self.show("ExecMainStatus", unit), self.show("ActiveState", unit)), ("64", "failed"))

        self.host.must("sh", "-ec", f"""cd /root; raftctl deploy create prod {self.host.address}; cd prod
            install -m 644 ca.crt /etc/mailraft/gateway-ca.crt
            raftd -c cluster.conf --id=1 --data=/root/data --bootstrap
            systemd-run --same-dir raftd -c cluster.conf --id=1 --data=/root/data""")
        script = documented("gateway", "Run it under systemd")[1].partition("systemctl enable")[0]
        self.host.must("sh", "-ec", re.sub(r"(10\.0\.0\.\d ?)+", self.host.address, script))
        self.host.must("systemctl", "enable", "--now", unit)
        client = "sh", "-c", 'REDISCLI_AUTH=$(cat /root/prod/password) redis-cli "$@" incr n', "sh"
        self.assertEqual(self.host.must(*client), "1\n")
        self.assertEqual(self.host.must("curl", "-fsS", "--noproxy", "*", "localhost:8379/readyz"), "ready\n")

        pid = self.show("MainPID", unit)
        self.assertNotIn(self.host.must("ps", "-o", "uid=", pid).strip(),
                         self.host.must("id", "-u", "root", "mailraft").split())
        self.host.must("systemctl", "reload", unit)
        self.assertIn("still runs the old version", self.host.must("sh", "/root/postinst", "configure", "0.1.0"))
        self.assertEqual((self.host.must(*client), self.show("MainPID", unit)), ("2\n", pid))
        self.host.must("kill", "-KILL", pid)
        wait_until("it is restarted", lambda: self.host.run(*client) == (0, "3\n"))

        path = "/run/mailraft-gateway/redis.sock"
        self.host.must("sed", "-i", f"s|^OPTIONS=|&--listen {path} --socket-mode 666 |", settings)
        self.host.must("systemctl", "restart", unit)
        self.assertIn("NOAUTH", self.host.must("runuser", "-u", "nobody", "--", "redis-cli", "-s", path, "get", "n"))
        self.host.must("systemctl", "stop", unit)
        self.assertEqual(self.show("Result", unit), "success")

    def show(self, name: str, unit: str = "mailraft@1") -> str:
        return str(self.host.must("systemctl", "show", "--value", "--property=" + name, unit)).strip()

    def test_a_refused_reload_fails(self) -> None:
        self.install()
        self.host.must("systemctl", "start", "mailraft@1")
        text, pid = self.host.must("cat", CONFIG), self.show("MainPID")
        for lines, is_valid in (("hartbeat 20ms", False), ("heartbeat 20ms\nheartbeat 20ms", True),
                                ("heartbeat 20ms\nheartbeat 30ms", False), ("", True)) * 3:
            self.host.put(CONFIG, text + lines + "\n")
            self.assertEqual(self.host.run("systemctl", "reload", "mailraft@1")[0] == 0, is_valid, lines)
        self.assertEqual((self.show("ActiveState"), self.show("MainPID")), ("active", pid))
        self.host.must("systemctl", "stop", "mailraft@1")
        self.assertEqual(self.show("ActiveState"), "inactive")

    def test_hidden_interfaces_are_an_error(self) -> None:
        self.install("RestrictAddressFamilies=\nRestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX\nRestart=no\n")
        self.assertNotEqual(self.host.run("systemctl", "start", "mailraft@1")[0], 0)
        wait_until("the cause is logged", lambda: "cannot list the network interfaces" in self.journal())

    def test_a_name_that_resolves_late(self) -> None:
        self.install("Environment=MAILRAFT_PEER_BIND=peers.test MAILRAFT_HTTP_BIND=probes.test:8001\n")
        self.host.put("/etc/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files\n")
        self.host.put("/etc/hosts", "")
        self.host.must("systemctl", "start", "--no-block", "mailraft@1")
        for name, last_words in (("probes.test", "raftd: http-bind: resolve"), ("peers.test", "raftd: resolve")):
            wait_until("it exits for " + name, lambda words=last_words: words in self.journal(), 2 * PATIENCE)
            self.host.must("sh", "-c", f"echo 127.0.0.1 {name} >>/etc/hosts")
        self.host.must("raftctl", "status", "--wait=60s")

    def test_it_never_gives_up(self) -> None:
        self.install("RestartSec=10ms\nExecStartPre=/usr/bin/test -e /run/mended\n")
        self.host.run("systemctl", "start", "--no-block", "mailraft@1")
        wait_until("ten restarts", lambda: int(self.host.must(
            "systemctl", "show", "--value", "--property=NRestarts", "mailraft@1")) >= 10)
        self.host.must("touch", "/run/mended")
        self.host.must("raftctl", "status", "-s", "127.0.0.1:6001", "--wait=60s")
