"""Advice on packaged hosts is carried out as printed: make package-test."""
import re

import pytest

import packaged_hosts
from cluster import wait_until
from doc_shell import documented
from packaged_hosts import attempt, shell, wait_for

pytestmark = pytest.mark.separate


class InstalledAdvice(packaged_hosts.Hosts):
    def install(self, *numbers):
        self.prepare(*numbers)
        shell(self.workstation, "raftctl deploy create prod " + " ".join(f"10.0.0.{number}" for number in numbers))
        self.admin("echo election-timeout 1s..2s >>cluster.conf; raftctl deploy apply .")
        self.assertEqual(self.redis(1, "set color red"), "OK")

    def advice(self, host, pattern):
        """The first group of `pattern` in a next step."""
        script = "[ ! -d prod ] || cd prod; raftctl why"
        return wait_until(pattern, lambda: re.search("next: .*" + pattern, attempt(host, script)[1]))[1]

    def test_deleted_files_and_a_lost_host(self):
        self.install(1, 2, 3)
        shell(self.hosts[3], "rm /var/lib/mailraft/3/metadata")
        initialise = self.advice(self.workstation, "run (runuser .* --init),")
        shell(self.hosts[3], "systemctl stop mailraft@3; ! systemctl start mailraft@3")
        wait_for(self.hosts[3], f"journalctl -u mailraft@3 | grep -F 'raftd as: {initialise.removesuffix('--init')}'")
        shell(self.hosts[3], f"systemctl stop mailraft@3; mv /var/lib/mailraft/3 /root/old; {initialise}\n"
              "systemctl start mailraft@3; raftctl status --wait=60s --with=3; raftctl member readmit 3")
        self.assert_voters(1, 2, 3)

        self.prepare(4)
        self.hosts[3].close()
        for host in self.hosts[1], self.workstation:
            commands = self.advice(host, r"run (raftctl deploy add .*) \(see")
        self.admin(commands.replace("NEW-HOST", "10.0.0.4").replace(", then run", ";"))
        self.assert_voters(1, 2, 4)
        self.assertEqual(self.redis(4, "get color"), "red")

    def test_the_password_rescue_and_a_purge(self):
        self.install(1)
        self.redis(1, "acl setuser default resetpass '>forgotten' -@admin")
        self.assertNotEqual(attempt(self.hosts[1], "raftctl status")[0], 0)
        on_host, in_directory = documented("security", "Lost administrator password")
        password = re.search(r"password (\w+)", shell(self.hosts[1], on_host))[1]
        self.admin(f"rescue_password={password}\n{in_directory}")
        shell(self.hosts[1], "systemctl restart mailraft@1; raftctl health --voter --wait=60s 1")
        self.assertEqual(self.redis(1, "get color"), "red")

        said = shell(self.hosts[1], "dpkg --purge mailraft")
        for name in "password", "token", "tls/server.pem":
            self.assertIn(f" /etc/mailraft/{name}", said)
