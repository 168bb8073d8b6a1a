"""Follows the upgrade notes from the previous release while clients write: make package-test.

Each drill upgrades, rolls back, upgrades again, raises the feature level and starts a gateway. With -v, run-process
shows each phase's errors and longest pause."""
import re
import subprocess
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import pairwise
from pathlib import Path

import pytest

import packaged_hosts
from cluster import PATIENCE, TOP, die_with_parent, wait_until
from debs import RESTART_FAILED, package
from doc_shell import documented
from machine import Machine
from packaged_hosts import APPLICATION, BALANCER, MONITOR, attempt, page_script, shell

pytestmark = pytest.mark.separate
SERVERS = (1, 2, 3)
ADDRESSES = [f"10.88.0.{number}" for number in SERVERS]
CONFIG = "/etc/mailraft/cluster.conf"
OLD, NEW = "previous/mailraft", "mailraft"
# The second is a bug of redis-py 4.3: its cluster client cannot copy its options when it reconnects to a node.
CLOSED = re.compile(r"^ConnectionError|cannot pickle")


class Writer:
    """One listing_writer.py."""

    def __init__(self, host: Machine, log: Path, environment: dict[str, str], *arguments: str) -> None:
        self.key, self.log = log.name, log
        host.copy(Path(packaged_hosts.__file__).with_name("listing_writer.py"), "/root/writer.py")
        with log.open("w") as output:
            self.process = subprocess.Popen(host.words("python3", "/root/writer.py", self.key, *arguments,
                                                       **environment),
                                            stdin=subprocess.PIPE, stdout=output, preexec_fn=die_with_parent)

    def outcomes(self, since: float = 0) -> list[tuple[float, int, str]]:
        rows = (line.split(" ", 2) for line in self.log.read_text().split("\n")[:-1])
        return [(float(moment), int(number), outcome) for moment, number, outcome in rows if float(moment) >= since]

    def wait_for_writes(self) -> None:
        now = time.monotonic()

        def has_written() -> bool:
            assert self.process.poll() is None, f"{self.key} has exited"
            time.sleep(0.2)
            return sum(outcome == "ok" for _, _, outcome in self.outcomes(now)) >= 10
        wait_until(self.key + " writes", has_written)

    def stop(self) -> None:
        if self.process.returncode is None:
            self.process.communicate(timeout=PATIENCE)


class Drill(packaged_hosts.Hosts):
    def setUp(self) -> None:
        super().setUp()
        self.writers: dict[str, Writer] = {}
        self.environment: dict[str, str] = {}  # of the writers
        self.workstation.copy(package(OLD), "/root/mailraft_first.deb")
        self.workstation.copy(package(NEW), "/root/new/mailraft_next.deb")
        shell(self.workstation, "dpkg --no-triggers --install mailraft_first.deb")

    def write(self, key: str, kind: str, port: int, *hosts: str, on: Machine | None = None) -> None:
        """A client on another host than the workstation uses that host's gateway, and so no TLS."""
        environment = {"PASSWORD": self.environment["PASSWORD"]} if on else self.environment
        writer = self.writers[key] = Writer(on or self.workstation, Path(self.directory, key), environment, kind,
                                            str(port), *hosts)
        self.addCleanup(writer.process.kill)
        writer.wait_for_writes()

    def check_list(self, writer: Writer) -> None:
        """Each acknowledged number is stored once and in order. No other is stored, unless it had an error."""
        outcomes = writer.outcomes()
        stored = list(map(int, self.redis(1, f"-e lrange {writer.key} 0 -1").split()))
        self.assertEqual([row for row in outcomes if row[2] == "stale"], [], writer.key)
        self.assertEqual({number for _, number, outcome in outcomes if outcome == "ok"} - set(stored), set(),
                         writer.key + " has lost writes")
        self.assertEqual([pair for pair in pairwise(stored) if pair[0] >= pair[1]], [],
                         writer.key + " has repeated or reordered writes")

    @contextmanager
    def phase(self, name: str) -> Iterator[None]:
        """A restart can close a connection just as its client sends a command. No other error is allowed."""
        began = time.monotonic()
        yield
        for key, writer in self.writers.items():
            writer.wait_for_writes()
            outcomes = writer.outcomes(began)
            moments = [moment for moment, _, outcome in outcomes if outcome == "ok"]
            errors = Counter(outcome for _, _, outcome in outcomes if outcome != "ok")
            print(f"{name}: {key}: {len(moments)} writes, longest pause "
                  f"{max(after - before for before, after in pairwise(moments)):.2f} s, errors {dict(errors)}")
            self.check_list(writer)
            self.assertEqual([error for error in errors if key == "gateway" or not CLOSED.search(error)], [], key)

    def reported(self, section: str, field: str) -> set[str]:
        return {re.search(field + r":(\S+)", self.redis(number, "info " + section))[1] for number in SERVERS}

    def expect(self, release: str, level: set[str]) -> None:
        self.assertEqual(self.reported("server", "mailraft_version"), {Path(package(release)).name.split("_")[1]})
        self.assertEqual(self.reported("raft", "raft_feature_level"), level)

    def follow(self) -> None:
        level = self.reported("raft", "raft_feature_level")
        for name, step, release in (("upgrade", self.upgrade, NEW), ("roll back", self.roll_back, OLD),
                                    ("upgrade again", self.upgrade, NEW)):
            with self.phase(name):
                step()
            self.expect(release, level)
        with self.phase("raise the level"):
            self.admin(page_script("upgrades", "Make the upgrade final"))
            wait_until("the level has risen on all servers",
                       lambda: level.isdisjoint(self.reported("raft", "raft_feature_level")))
        with self.phase("start a gateway"):
            self.prepare(APPLICATION, release=None)
            self.admin(self.gateway_script().replace("../mailraft_*", "../new/mailraft_*"))
            self.write("gateway", "plain", 6379, "localhost", on=self.hosts[APPLICATION])
        with self.phase("restart behind the gateway"):
            self.restart_servers()

    def gateway_script(self) -> str:
        """The page's last command needs the guide's user."""
        return page_script("gateway", "Run it under systemd").rpartition("ssh root@10.0.0.20 'REDISCLI_AUTH")[0]

    def restart_servers(self) -> None:
        for number in SERVERS:
            shell(self.hosts[number], page_script("by-hand", "Restart the servers").replace("id=1", f"id={number}"))

    def upgrade(self) -> None:
        raise NotImplementedError

    def roll_back(self) -> None:
        raise NotImplementedError


class Deployment(Drill):
    def upgrade(self) -> None:
        shell(self.workstation, "dpkg --no-triggers --install new/*.deb")
        self.admin(page_script("upgrades", "Rolling upgrade"))
        shell(self.hosts[MONITOR], "for file in /var/lib/mailraft-archiver/before-*.snap\n"
                                   "do raftctl backup --verify $file; done")

    def roll_back(self) -> None:
        self.admin(re.search(r"## Roll back\n.*?\$ ([^\n]*)", Path(TOP, "docs/upgrades.md").read_text(), re.S)[1])

    def refuse(self, script: str, reason: str) -> None:
        status, output = attempt(self.workstation, "cd prod\n" + script)
        self.assertNotEqual(status, 0, output)
        self.assertIn(reason, output)

    def test_with_a_balancer_and_sentinel_clients(self) -> None:
        self.prepare(*SERVERS, BALANCER, MONITOR, release=OLD)
        shell(self.workstation, """raftctl deploy create prod 10.0.0.{1,2,3} --balancer 10.0.0.10; cd prod
            raftctl deploy apply . --prometheus 10.0.0.11; cp -a . ../stale
            echo 'slowlog-max-len 256' >>cluster.conf; raftctl deploy apply .
            dpkg --no-triggers --install ../new/*.deb""")
        self.refuse("cd ../stale; raftctl deploy apply .", "this is an older copy")
        self.environment = {"PASSWORD": self.admin("cat password").strip(), "SSL_CERT_FILE": "/root/prod/ca.crt"}
        self.write("plain", "plain", 6379, f"10.88.0.{BALANCER}")
        self.write("sentinel", "sentinel", 26001, *ADDRESSES)
        self.follow()
        self.assertEqual(self.redis(1, "config get slowlog-max-len"), "slowlog-max-len\n256")
        self.refuse("raftctl deploy apply . ../mailraft_first.deb", "cannot run at the cluster's feature level")
        self.admin("raftctl deploy apply . --check; raftctl health --voter")
        self.admin(page_script("gateway", "Monitor it"))
        self.wait_for_metric('sum(raftgate_ready{job="mailraft-gateway"})', 1)


class ByHand(Drill):
    """The cluster sets only its members and secrets, so Sentinel and cluster clients use its client port."""

    def redis(self, number: int, command: str) -> str:
        return self.admin(f"REDISCLI_AUTH={self.environment['PASSWORD']} redis-cli -h 10.0.0.{number} -p 6001 "
                          + command).strip()

    def gateway_script(self) -> str:
        return re.sub(r".*<ca.crt\n|--cacert \S+", "", super().gateway_script())

    def configure(self, line: str) -> None:
        for number in SERVERS:
            shell(self.hosts[number], f"echo {line} >>{CONFIG}")

    def install(self, release: str, options: str = "") -> None:
        script, = documented("by-hand", "Upgrade by hand")
        for number in SERVERS:
            self.hosts[number].copy(package(release), "/root/mailraft_to_install.deb")
            output = shell(self.hosts[number], script.replace("id=1", f"id={number}")
                           .replace("install -y", "install -y " + options))
            self.assertNotRegex(output, RESTART_FAILED)

    def upgrade(self) -> None:
        self.configure("hold-feature-level yes")
        self.admin("raftctl backup before-$RANDOM.snap; dpkg --no-triggers --install ../new/*.deb")
        self.install(NEW)

    def roll_back(self) -> None:
        self.install(OLD, "--allow-downgrades")

    def test_with_plain_sentinel_and_cluster_clients(self) -> None:
        self.prepare(*SERVERS, release=OLD)
        self.environment = {"PASSWORD": "a-password-for-tests"}
        config = "".join(f"server {host[-1]} {host}:7001 client={host}:6001\n" for host in ADDRESSES)
        config += f"cluster-id prod\ncluster-secret {'0123456789abcdef' * 2}\nrequirepass a-password-for-tests\n"
        self.workstation.put("/root/prod/cluster.conf", config, 0o600)
        for number in SERVERS:
            shell(self.hosts[number], f"printf '{config}' >{CONFIG}\nrunuser -u mailraft -- raftd -c {CONFIG} "
                  f"--id {number} --data /var/lib/mailraft/{number} --init; systemctl enable --now mailraft@{number}")
        self.admin("raftctl status --wait=60s --with=1 --with=2 --with=3\n"
                   "printf '10.0.0.%s servers.test\\n' 1 2 3 >>/etc/hosts; echo multi on >/etc/host.conf")
        self.write("plain", "plain", 6001, "servers.test")
        self.write("sentinel-on-client-port", "sentinel", 6001, *ADDRESSES)
        self.write("cluster", "cluster", 6001, *ADDRESSES)
        with self.phase("open the Sentinel port"):
            self.configure("sentinel-port +20000")
            self.restart_servers()
        self.writers.pop("sentinel-on-client-port").stop()
        self.write("sentinel", "sentinel", 26001, *ADDRESSES)
        with self.phase("set the mode"):
            self.configure("redis-mode cluster")
            self.restart_servers()
        self.follow()
