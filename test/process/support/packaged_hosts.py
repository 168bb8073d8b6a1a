"""The guide's workstation and hosts, as containers with systemd, SSH and the Debian packages."""
import re
import shlex
import unittest
from pathlib import Path

import machine
from cluster import PATIENCE, TOP, wait_until
from debs import PACKAGES, package
from doc_shell import PRELUDE, documented, output_check

BALANCER, MONITOR, APPLICATION = 10, 11, 20
ARCHIVE = "/var/lib/mailraft-archiver/archive"
STEP = re.compile(r"^```(?:ba)?sh\n(?:# As root on ([^\n]*)\n)?(.*?)^```$|As root on (\S+), run `(.*?)`", re.M | re.S)


def attempt(host, script):
    """Returns the exit status and the output. Only the network's prefix is changed."""
    script = re.sub(r"^()(.*?) +# prints (.*)$", output_check, script.replace("10.0.0.", "10.88.0."), flags=re.M)
    return host.run("env", "-C", "/root", "bash", "-c", PRELUDE + script, timeout=25 * PATIENCE)


def shell(host, script):
    status, output = attempt(host, script)
    assert status == 0, output
    return output


def steps_script(text):
    """The commands of a part of the manual. A step that names hosts runs on each through SSH, with that host's ID."""
    script = ""
    for step in STEP.finditer(text):
        hosts, commands = step[1] or step[3], step[2] or step[4]
        if not hosts:
            script += re.sub(r"(?m)^raftctl deploy restore .*", r"\g<0> <<<yes", commands)
        for number in re.findall(r"10\.0\.0\.(\d+)", hosts or ""):
            remote = re.sub(r"^id=\d+", f"id={number}", commands)
            script += shlex.join(["ssh", f"root@10.0.0.{number}", "set -e\n" + remote]) + "\n"
    return script


def page_script(page, heading):
    text = Path(TOP, "docs", page + ".md").read_text()
    return steps_script(text.partition(f"## {heading}\n")[2].partition("\n## ")[0])


def wait_for(host, command):
    wait_until(command, lambda: attempt(host, command)[0] == 0)


@unittest.skipUnless(PACKAGES, "PACKAGES names no folder with packages: make package-test does")
class Hosts(machine.Case):
    def setUp(self):
        super().setUp()
        self.network = machine.Network()
        self.addCleanup(self.network.close)
        self.hosts = {}
        self.workstation = self.boot(9, [package("mailraft")])
        self.workstation.copy(package("mailraft"), "/root/mailraft_first.deb")
        self.public_key = shell(self.workstation, "ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/*.pub")
        self.workstation.put("/root/.ssh/config",
                             "StrictHostKeyChecking accept-new\nLogLevel error\nKexAlgorithms curve25519-sha256\n")

    def boot(self, number, packages):
        host = machine.Machine(self.directory, number, self.network)
        self.addCleanup(host.close)
        for path in packages:
            host.copy(path, "/tmp/" + Path(path).name)
        shell(host, "rm -rf .ssh; mkdir -m 700 .ssh; dpkg --no-triggers --install /tmp/*.deb; rm -f /run/nologin")
        shell(host, "rm -f .bashrc .profile .bash_profile")  # this machine's would run at every login
        shell(host, "rm -f /var/lib/man-db/auto-update")  # or apt-get would index all manual pages
        return host

    def prepare(self, *numbers, release="mailraft"):
        """Provides the hosts as "Prepare the hosts" asks. HAProxy and Prometheus are this machine's."""
        for number in numbers:
            packages = list(Path(PACKAGES, "hosts/ssh").glob("*.deb"))
            packages += [package(release)] if release and number != BALANCER else []
            packages += [package("hosts/prometheus-node-exporter")] if number == MONITOR else []
            host = self.hosts[number] = self.boot(number, packages)
            host.put("/root/.ssh/authorized_keys", self.public_key)
            # A test logs in hundreds of times, and these modules would cost most of its CPU time.
            shell(host, "sed -i '/pam_systemd\\|pam_motd/d' /etc/pam.d/common-session /etc/pam.d/sshd")
            # Debian starts these when they are installed.
            units = {BALANCER: "haproxy", MONITOR: "prometheus prometheus-node-exporter"}.get(number, "")
            shell(host, f"systemctl start ssh {units}")

    def deploy(self):
        self.prepare(1, 2, 3, BALANCER, MONITOR)
        script, = documented("deployment", "Three hosts with TLS")
        shell(self.workstation, script.replace("--prometheus", f"--balancer 10.0.0.{BALANCER} --prometheus"))

    def admin(self, script):
        return shell(self.workstation, "cd prod\n" + script)

    def redis(self, number, command):
        return self.admin("REDISCLI_AUTH=$(cat password) redis-cli --tls --cacert ca.crt "
                          f"-h 10.0.0.{number} -p {6379 if number == BALANCER else 6001} {command}").strip()

    def assert_voters(self, *numbers):
        for number in numbers:
            wait_for(self.hosts[number], f"raftctl health --voter {number}")
        wait_until(f"the voters are {numbers}", lambda: numbers == tuple(
            map(int, re.findall(r"(\d+) +voter\b", self.admin("raftctl member list")))))

    def wait_for_metric(self, query, value):
        wait_for(self.hosts[MONITOR], f"promtool query instant http://127.0.0.1:9090 '{query}' | grep '=> {value} @'")
