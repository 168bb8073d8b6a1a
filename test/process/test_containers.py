"""Runs what the container files specify, in Linux namespaces on a private bridge. No engine is involved."""
import json
import os
import re
import shutil
import subprocess
import unittest
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest
import yaml

from cluster import PATIENCE, RAFTCTL, RAFTD, TOP, Case, die_with_parent, run, wait_until
from conftest import can_unshare

PACKAGE = Path(TOP, "tools", "package")
PASSWORD = "a-password-for-tests"
SANDBOX = """hostname "$1"
mount --bind "$2/bin" /usr/local/bin; mount --bind "$2/hosts" /etc/hosts
mount --bind "$2/nsswitch.conf" /etc/nsswitch.conf
mount -t tmpfs none /var/lib; mount -t tmpfs none /run; mkdir -p "$3" "$4"
mount --bind "$2/$1" "$3"; mount --bind "$2/secrets" "$4"
"""


@dataclass
class Container:
    entrypoint: list
    arguments: list
    environment: dict
    user: str
    volume: str
    health_command: list
    hostname: str = "single"
    dns_name: str = "single"
    secrets: str = "/run/secrets"
    probes: dict = field(default_factory=dict)  # "PORT/PATH" by kind, requested from outside
    address: str = ""
    sandbox: subprocess.Popen = None
    process: subprocess.Popen = None


def image():
    last = dict(re.findall(r"(?m)^([A-Z]+) (.*)", (PACKAGE / "Dockerfile").read_text()))
    return Container(json.loads(last["ENTRYPOINT"]), json.loads(last["CMD"]),
                     dict(word.split("=") for word in last["ENV"].split()), last["USER"], last["VOLUME"],
                     json.loads(last["HEALTHCHECK"].partition("CMD")[2]))


def compose_containers():
    base = image()
    return [replace(base, hostname=service["hostname"], dns_name=name, volume=service["volumes"][0].split(":")[1],
                    arguments=service.get("command", base.arguments),
                    environment={**base.environment, **service["environment"]})
            for name, service in yaml.safe_load((PACKAGE / "compose.yaml").read_text())["services"].items()]


def kubernetes_containers():
    specs = {(item["kind"], item["metadata"]["name"]): item["spec"]
             for item in yaml.safe_load_all((PACKAGE / "kubernetes.yaml").read_text())}
    stateful_set, base = specs["StatefulSet", "mailraft"], image()
    # The test starts all pods at once and resolves unready ones, so the manifest must ask for both.
    assert stateful_set["podManagementPolicy"] == "Parallel"
    assert specs["Service", stateful_set["serviceName"]]["publishNotReadyAddresses"]
    pod = stateful_set["template"]["spec"]
    spec, = pod["containers"]
    for variable in spec["env"]:
        value = variable.get("value") or {"metadata.namespace": "test"}[variable["valueFrom"]["fieldRef"]["fieldPath"]]
        base.environment[variable["name"]] = re.sub(r"\$\((\w+)\)", lambda match: base.environment[match[1]], value)
    ports = {port["name"]: port["containerPort"] for port in spec["ports"]}
    mounts = {mount["name"]: mount["mountPath"] for mount in spec["volumeMounts"]}
    probes = {kind: "%d%s" % (ports[spec[kind]["httpGet"]["port"]], spec[kind]["httpGet"]["path"])
              for kind in ("livenessProbe", "readinessProbe")}
    return [replace(base, hostname="mailraft-%d" % ordinal, arguments=spec["args"], probes=probes,
                    dns_name="mailraft-%d.%s.test.svc" % (ordinal, stateful_set["serviceName"]),
                    volume=mounts["data"], secrets=mounts["secrets"],
                    user="{runAsUser}:{runAsGroup}".format(**pod["securityContext"]))
            for ordinal in range(stateful_set["replicas"])]


@unittest.skipUnless(can_unshare(), "namespaces need root")
class Containers(Case):
    def setUp(self):
        super().setUp()
        self.addCleanup(os.umask, os.umask(0o022))
        self.root = Path(self.directory)
        for folder in ("bin", "secrets"):
            (self.root / folder).mkdir()
        for program in (RAFTD, RAFTCTL):
            os.chmod(shutil.copy(program, self.root / "bin"), 0o755)
        (self.root / "secrets/password").write_text(PASSWORD + "\n")
        (self.root / "secrets/cluster-secret").write_text("0123456789abcdef" * 2)
        (self.root / "nsswitch.conf").write_text("hosts: files\n")
        self.hosts, self.starts = {}, 1
        bridge = self.hold("-n", "ip link add br0 address 02:00:00:00:00:01 type bridge\n"
                                 "ip addr add 192.0.2.1/24 dev br0; ip link set br0 up\n")
        self.outside = ["nsenter", "-n", "-t", str(bridge.pid)]

    def spawn(self, *words, **options):
        process = subprocess.Popen(words, text=True, preexec_fn=die_with_parent, **options)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def hold(self, kinds, script, *arguments):
        """A process that prepares new namespaces and keeps them alive."""
        process = self.spawn("unshare", kinds, "sh", "-ec", script + "ip link set lo up; echo up; exec sleep infinity",
                             "sh", *arguments, stdout=subprocess.PIPE)
        self.assertEqual(process.stdout.readline(), "up\n")
        return process

    def inside(self, container, *words):
        user, group = container.user.split(":")
        self.assertNotEqual(int(user), 0)
        return ["nsenter", "-n", "-m", "-u", "-t", str(container.sandbox.pid), "setpriv", "--reuid", user, "--regid",
                group, "--clear-groups", "--pdeathsig", "KILL", "env", "-i", "PATH=/usr/local/bin:/usr/bin",
                *("%s=%s" % pair for pair in container.environment.items()), *words]

    def start(self, *containers):
        """Like a new pod, each gets a new address."""
        for container in containers:
            self.starts += 1
            container.address = self.hosts[container.dns_name] = "192.0.2.%d" % self.starts
            (self.root / "hosts").write_text("".join("%s %s\n" % pair[::-1] for pair in self.hosts.items()))
            (self.root / container.hostname / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
            os.chown(self.root / container.hostname, *map(int, container.user.split(":")))
            container.sandbox = self.hold("-nmu", SANDBOX, container.hostname, self.directory, container.volume,
                                          container.secrets)
            link, pid = "veth%d" % self.starts, container.sandbox.pid
            wiring = f"""
                ip link add {link} type veth peer name eth0 netns {pid}; ip link set {link} master br0 up
                nsenter -n -t {pid} sh -ec 'ip addr add {container.address}/24 dev eth0; ip link set eth0 up'"""
            self.assertEqual(run(*self.outside, "sh", "-ec", wiring), (0, ""))
        for container in containers:
            container.process = self.spawn(*self.inside(container, *container.entrypoint, *container.arguments))

    def stop(self, *containers):
        for container in containers:
            container.process.terminate()
        for container in containers:
            self.assertEqual(container.process.wait(PATIENCE), 0)
            container.sandbox.kill()

    def probe(self, container, kind="readinessProbe"):
        self.assertIsNone(container.process.poll())
        if not container.probes:
            return run(*self.inside(container, *container.health_command))[0] == 0
        url = "http://%s:%s" % (container.address, container.probes[kind])
        return run(*self.outside, "curl", "-fsS", "--noproxy", "*", url)[0] == 0

    def expect(self, container, reply, *command):
        wait_until("%s answers %s" % (container.hostname, command), lambda: run(
            *self.outside, "redis-cli", "-h", container.address, "-p", "6001", *command,
            env=dict(os.environ, REDISCLI_AUTH=PASSWORD))[1].strip() == reply)

    def wait_until_ready(self, *containers):
        for container in containers:
            wait_until(container.hostname + " is ready", lambda: self.probe(container))

    def check_life_cycle(self, containers):
        self.start(*containers)
        self.wait_until_ready(*containers)
        for number, container in enumerate(reversed(containers)):
            self.stop(container)
            self.expect(containers[1 - number], "OK", "set", "key", str(number))
            self.start(container)
            self.wait_until_ready(container)
        self.stop(*containers)
        self.start(*containers)
        self.wait_until_ready(*containers)
        for server_id in (1, 3):
            lost = containers[server_id - 1]
            self.stop(lost)
            shutil.rmtree(self.root / lost.hostname)
            self.start(lost)
            self.expect(lost, "2", "get", "key")
            self.assertFalse(self.probe(lost))
            if lost.probes:
                self.assertTrue(self.probe(lost, "livenessProbe"))
            readmit = self.inside(containers[1], "raftctl", "member", "readmit", str(server_id))
            wait_until("it is readmitted", lambda: run(*readmit)[0] == 0 or self.probe(lost))
            self.wait_until_ready(lost)
        self.stop(containers[1])
        self.expect(containers[0], "OK", "set", "key", "committed by the two readmitted servers")

    def test_image_alone(self):
        container = image()
        container.environment["MAILRAFT_REQUIREPASS"] = PASSWORD
        for step in (("OK", "set", "key", "kept"), ("kept", "get", "key")):
            self.start(container)
            self.wait_until_ready(container)
            self.expect(container, *step)
            self.stop(container)

    @pytest.mark.extended
    def test_compose(self):
        self.check_life_cycle(compose_containers())

    @pytest.mark.extended
    def test_kubernetes(self):
        self.check_life_cycle(kubernetes_containers())
