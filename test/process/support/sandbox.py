"""Stands in for a container engine: Linux namespaces with a read-only root, on a private bridge."""
import json
import os
import re
import shutil
import subprocess
import unittest
from dataclasses import dataclass, field, replace
from pathlib import Path

from cluster import BUILD, PATIENCE, RAFTCTL, RAFTD, TOP, Case, die_with_parent, run, wait_until
from conftest import can_unshare

PACKAGE = Path(TOP, "tools", "package")
PASSWORD = "a-password-for-tests"
SANDBOX = """hostname "$1"
mount --bind "$2/$6" /usr/local/bin; mount --bind "$2/hosts" /etc/hosts
mount --bind "$2/nsswitch.conf" /etc/nsswitch.conf
mount -t tmpfs none /var/lib; mount -t tmpfs none /run; mkdir -p "$3" "$4"
mount --bind "$2/$5" "$3"; mount --bind "$2/secrets" "$4"
mount -o remount,bind,ro /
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
    programs: str = "bin"  # this and the next are folders of the test
    storage: str = ""  # default: the host name
    name: str = ""  # of the pod
    address: str = ""
    sandbox: subprocess.Popen = None
    process: subprocess.Popen = None


def image():
    last = dict(re.findall(r"(?m)^([A-Z]+) (.*)", (PACKAGE / "Dockerfile").read_text()))
    return Container(json.loads(last["ENTRYPOINT"]), json.loads(last["CMD"]),
                     dict(word.split("=") for word in last["ENV"].split()), last["USER"], last["VOLUME"],
                     json.loads(last["HEALTHCHECK"].partition("CMD")[2]))


def new_cluster_variables():
    return dict(re.findall(r"(?m)^(\w+)=(.*)", (PACKAGE / "new-cluster.env").read_text()))


def pod_container(pod, namespace, secret, config_map):
    """The container of a pod specification. `secret` and `config_map` hold the keys of what it refers to."""
    base = image()
    spec, = pod["containers"]
    for source in spec.get("envFrom", ()):
        assert source == {"configMapRef": {"name": "mailraft", "optional": True}}
        base.environment.update(config_map)

    def expand(text):
        return re.sub(r"\$\((\w+)\)", lambda match: base.environment[match[1]], text)
    for variable in spec["env"]:
        source = variable.get("valueFrom", {})
        if "fieldRef" in source:
            base.environment[variable["name"]] = {"metadata.namespace": namespace}[source["fieldRef"]["fieldPath"]]
        elif not source:
            base.environment[variable["name"]] = expand(variable["value"])
        elif source["secretKeyRef"]["key"] in secret or not source["secretKeyRef"].get("optional"):
            base.environment[variable["name"]] = secret[source["secretKeyRef"]["key"]]
    ports = {port["name"]: port["containerPort"] for port in spec.get("ports", ())}
    mounts = {mount["name"]: mount["mountPath"] for mount in spec["volumeMounts"]}
    probes = {kind: "%d%s" % (ports[spec[kind]["httpGet"]["port"]], spec[kind]["httpGet"]["path"])
              for kind in ("livenessProbe", "readinessProbe") if kind in spec}
    return replace(base, hostname=pod["hostname"], entrypoint=spec.get("command", base.entrypoint), probes=probes,
                   arguments=[expand(word) for word in spec.get("args", ())],
                   # The headless Service's own name has every pod's address.
                   dns_name="{0}.{1}.{2}.svc {1}".format(pod["hostname"], pod.get("subdomain"), namespace),
                   volume=mounts["data"], secrets=mounts["secrets"],
                   user="{runAsUser}:{runAsGroup}".format(**pod["securityContext"]))


def sidecar_container(pod):
    """The gateway of a pod specification. Its startup probe stands in for a readiness probe."""
    sidecar, = pod["initContainers"]
    (port,), probe = sidecar["ports"], sidecar["startupProbe"]["httpGet"]
    assert (sidecar["restartPolicy"], probe["port"]) == ("Always", port["name"])
    return replace(image(), hostname="example", dns_name="example", entrypoint=sidecar["command"],
                   arguments=sidecar["args"], probes={"readinessProbe": f"{port['containerPort']}{probe['path']}"})


@unittest.skipUnless(can_unshare(), "namespaces need root")
class Sandboxes(Case):
    ipv6_only = False

    def setUp(self):
        super().setUp()
        self.addCleanup(os.umask, os.umask(0o022))
        self.root = Path(self.directory)
        for folder in ("bin", "secrets"):
            (self.root / folder).mkdir()
        for program in (RAFTD, RAFTCTL, os.path.join(BUILD, "raftgate")):
            os.chmod(shutil.copy(program, self.root / "bin"), 0o755)
        (self.root / "secrets/password").write_text(PASSWORD + "\n")
        (self.root / "secrets/cluster-secret").write_text("0123456789abcdef" * 2)
        (self.root / "nsswitch.conf").write_text("hosts: files\n")
        self.hosts, self.starts = {}, 1
        bridge = self.hold("-n", "ip link add br0 address 02:00:00:00:00:01 type bridge\n"
                                 f"ip addr add {self.interface(1)} dev br0; ip link set br0 up\n")
        self.bridge_pid = bridge.pid
        self.outside = ["nsenter", "-n", "-t", str(bridge.pid)]

    def interface(self, number):
        return "2001:db8::%d/64 nodad" % number if self.ipv6_only else "192.0.2.%d/24" % number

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
            container.address = self.hosts[container.dns_name] = self.interface(self.starts).partition("/")[0]
            (self.root / "hosts").write_text("".join("%s %s\n" % pair[::-1] for pair in self.hosts.items()))
            storage = container.storage or container.hostname
            (self.root / storage / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
            os.chown(self.root / storage, *map(int, container.user.split(":")))
            container.sandbox = self.hold("-nmu", SANDBOX, container.hostname, self.directory, container.volume,
                                          container.secrets, storage, container.programs)
            link, pid = "veth%d" % self.starts, container.sandbox.pid
            wiring = f"""
                ip link add {link} type veth peer name eth0 netns {pid}; ip link set {link} master br0 up
                nsenter -n -t {pid} sh -ec 'ip addr add {self.interface(self.starts)} dev eth0; ip link set eth0 up'"""
            self.assertEqual(run(*self.outside, "sh", "-ec", wiring), (0, ""))
        for container in containers:
            self.launch(container)

    def launch(self, container):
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
        url = "http://%s:%s" % (f"[{container.address}]" if self.ipv6_only else container.address,
                                container.probes[kind])
        return run(*self.outside, "curl", "-fsS", "--noproxy", "*", url)[0] == 0

    def expect(self, container, reply, *command, port=6001):
        wait_until("%s answers %s" % (container.hostname, command), lambda: run(
            *self.outside, "redis-cli", "-h", container.address, "-p", str(port), *command,
            env=dict(os.environ, REDISCLI_AUTH=PASSWORD))[1].strip() == reply)

    def wait_until_ready(self, *containers):
        for container in containers:
            wait_until(container.hostname + " is ready", lambda: self.probe(container))
