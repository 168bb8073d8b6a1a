"""Kubernetes' real API server and controllers on a private loopback, and a stand-in for the kubelet.

The stand-in runs each pod in a sandbox, probes it, and reports its status. It also provides volumes, DNS names, the
Secret, and `kubectl exec`. An image's tag names a folder of programs. There is no scheduler, no proxy for Services,
and no resource limit."""
import base64
import http.client
import json
import os
import shlex
import shutil
import ssl
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import redis

from cluster import PATIENCE, RAFTDUMP, TOP, run, wait_until
from mailraft.harness.launcher import LIBC
from sandbox import Sandboxes, pod_container

CLONE_NEWNET = 0x40000000
PROGRAMS = Path(os.environ.get("KUBERNETES_BIN", Path(TOP, "build", "kubernetes", "bin")))
NAMESPACE = "shop"
CORE = f"/api/v1/namespaces/{NAMESPACE}"
BACK_OFF_SECONDS = 10
# For a busy machine.
SETTINGS = {"MAILRAFT_ELECTION_TIMEOUT": "1s..2s", "MAILRAFT_SEGMENT_BYTES": "17MiB"}
KUBECTL = """#!/bin/sh
case " $* " in *" exec "*) ;; *) exec {real} "$@" ;; esac
while [ "$1" != -- ]; do pod=$1; shift; done
shift
exec sh {root}/exec/"$pod" "$@"
"""


class Kubernetes(Sandboxes):
    def setUp(self):
        self.assertEqual(LIBC.unshare(CLONE_NEWNET), 0)
        self.assertEqual(run("ip", "link", "set", "lo", "up"), (0, ""))
        super().setUp()
        shutil.copy(RAFTDUMP, self.root / "bin")
        (self.root / "exec").mkdir()
        (self.root / "path").mkdir()
        (self.root / "path/kubectl").write_text(KUBECTL.format(real=PROGRAMS / "kubectl", root=self.root))
        (self.root / "path/kubectl").chmod(0o755)
        os.environ.update(HOME=self.directory, KUBECONFIG=str(self.root / "kubeconfig"),
                          PATH=f"{self.root}/path:{os.environ['PATH']}")
        self.start_control_plane()
        self.on_bridge = ThreadPoolExecutor(1, initializer=self.enter_bridge)
        self.pods, self.statuses, self.secret = {}, {}, {}  # the first two by UID
        self.stopped, self.paused = [], set()  # names: of pods that were deleted; whose status is not updated
        self.dead_nodes = set()
        self.restarts = {}  # the time of each, by the process that exited
        self.ending = threading.Event()
        self.kubelet = ThreadPoolExecutor(1)
        self.kubelet_result = self.kubelet.submit(self.run_kubelet)

    def tearDown(self):
        self.ending.set()
        self.kubelet_result.result(PATIENCE)

    def enter_bridge(self):
        with open(f"/proc/{self.bridge_pid}/ns/net") as namespace:
            self.assertEqual(LIBC.setns(namespace.fileno(), CLONE_NEWNET), 0)

    def api(self, path, method="GET", body=None):
        """None for an error."""
        connection = http.client.HTTPSConnection("127.0.0.1", 6443, timeout=PATIENCE, context=self.tls)
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        try:
            connection.request(method, path, body and json.dumps(body),
                               {"Authorization": "Bearer test", "Content-Type": kind})
            reply = connection.getresponse()
            return json.load(reply) if reply.status < 300 else None
        except OSError:
            return None
        finally:
            connection.close()

    def get(self, path):
        """Retries after errors."""
        return wait_until(f"the API server returns {path}", lambda: self.api(path))

    def start_control_plane(self):
        def daemon(program, *words):
            with open(self.root / (Path(program).name + ".log"), "w") as log:
                self.spawn(program, *words, cwd=self.root, stdout=log, stderr=subprocess.STDOUT)
        self.tls = ssl._create_unverified_context()
        self.assertEqual(run("openssl", "genrsa", "-out", "key", "2048", cwd=self.root)[0], 0)
        (self.root / "tokens").write_text("test,admin,1,system:masters\n")
        (self.root / "kubeconfig").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test",
                          "cluster": {"server": "https://127.0.0.1:6443", "insecure-skip-tls-verify": True}}],
            "users": [{"name": "test", "user": {"token": "test"}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": NAMESPACE}}]}))
        daemon("etcd", "--data-dir=etcd")
        daemon(PROGRAMS / "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1",
               "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--cert-dir=certs",
               "--token-auth-file=tokens", "--service-account-key-file=key", "--service-account-signing-key-file=key",
               "--service-account-issuer=test", "--service-cluster-ip-range=10.96.0.0/24",
               "--disable-admission-plugins=ServiceAccount")
        wait_until("the API server runs", lambda: self.api("/api/v1/namespaces/default/services/kubernetes"),
                   4 * PATIENCE)
        self.assertTrue(self.api("/api/v1/namespaces", "POST", {"metadata": {
            "name": NAMESPACE, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}))
        daemon(PROGRAMS / "kube-controller-manager", "--kubeconfig=kubeconfig", "--leader-elect=false",
               "--secure-port=0", "--controllers=statefulset,disruption,cronjob,job,pvc-protection")

    def run_kubelet(self):
        while not self.ending.wait(0.5):
            listed = self.api(CORE + "/pods")
            self.mount_secret()
            for pod in listed["items"] if listed else ():
                self.reconcile(pod)

    def mount_secret(self):
        data = (self.api(CORE + "/secrets/mailraft") or {}).get("data", {})
        for key, value in data.items():
            if self.secret.get(key) != (text := base64.b64decode(value).decode()):
                (self.root / "secrets/new").write_text(text)
                (self.root / "secrets/new").replace(self.root / "secrets" / key)
                self.secret[key] = text

    def reconcile(self, pod):
        name, uid = pod["metadata"]["name"], pod["metadata"]["uid"]
        container = self.pods.get(uid)
        if pod["spec"].get("nodeName") in self.dead_nodes:  # nothing completes its deletion
            if container:
                del self.pods[uid]
                container.process.kill()
                container.sandbox.kill()
                self.set_status(pod, "Running", False, {"running": {}})
        elif "deletionTimestamp" in pod["metadata"]:
            if container:
                self.stopped.append(name)
                del self.pods[uid]
                container.process.terminate()
                container.process.wait(PATIENCE)
                container.sandbox.kill()
            self.api(f"{CORE}/pods/{name}", "DELETE", {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}})
        elif not container:
            self.create(pod)
        elif name not in self.paused:
            self.report(pod, container)

    def create(self, pod):
        name, spec = pod["metadata"]["name"], pod["spec"]
        claim, = (volume["persistentVolumeClaim"]["claimName"] for volume in spec["volumes"]
                  if "persistentVolumeClaim" in volume)
        if not (volume := self.api(f"{CORE}/persistentvolumeclaims/{claim}")):
            return
        if "nodeName" not in spec and not self.api(f"{CORE}/pods/{name}/binding", "POST", {
                "metadata": {"name": name}, "target": {"name": "node-" + pod["metadata"]["uid"]}}):
            return
        config_map = (self.api(CORE + "/configmaps/mailraft") or {}).get("data", {})
        container = pod_container({"hostname": name, **spec}, NAMESPACE, self.secret, config_map)
        if pod["metadata"].get("labels", {}).get("app") != "mailraft":  # no Service selects it
            container.dns_name = name
        container.environment.update(SETTINGS)
        container.storage = volume["metadata"]["uid"]
        container.programs = spec["containers"][0]["image"].partition(":")[2] or "bin"
        container.name = name
        if not (self.root / container.programs).exists():
            self.set_status(pod, "Pending", False, {"waiting": {"reason": "ImagePullBackOff"}})
            return
        self.start(container)
        (self.root / "exec" / name).write_text(f'exec {shlex.join(self.inside(container))} "$@"\n')
        self.pods[pod["metadata"]["uid"]] = container

    def report(self, pod, container):
        code = container.process.poll()
        phase, ready = "Running", code is None and self.on_bridge.submit(is_ready, container).result()
        state = {"running": {}}
        if code is not None and pod["spec"]["restartPolicy"] == "Never":
            phase, state = "Failed" if code else "Succeeded", {"terminated": {"exitCode": code}}
        elif code is not None and time.monotonic() < self.restarts.setdefault(
                container.process, time.monotonic() + BACK_OFF_SECONDS):
            state = {"waiting": {"reason": "CrashLoopBackOff", "message": "back-off, restarting failed container"}}
        elif code is not None:
            self.launch(container)
        self.set_status(pod, phase, ready, state)

    def set_status(self, pod, phase, ready, state):
        spec = pod["spec"]["containers"][0]
        status = {"phase": phase, "conditions": [{"type": "Ready", "status": str(ready)}],
                  "containerStatuses": [{"name": spec["name"], "image": spec["image"], "ready": ready, "state": state}]}
        if self.statuses.get(pod["metadata"]["uid"]) != status and self.api(
                f"{CORE}/pods/{pod['metadata']['name']}/status", "PATCH", {"status": status}):
            self.statuses[pod["metadata"]["uid"]] = status

    def set_node_ready(self, name, ready):
        """Registers the node of that pod. One that is not ready is dead."""
        node = self.get(f"{CORE}/pods/{name}")["spec"]["nodeName"]
        self.assertTrue(self.api("/api/v1/nodes", "POST", {"metadata": {"name": node}, "status": {
            "conditions": [{"type": "Ready", "status": "True" if ready else "Unknown"}]}}))
        if not ready:
            self.dead_nodes.add(node)

    def pod(self, name):
        return wait_until(name + " runs", lambda: next(
            (container for container in list(self.pods.values()) if container.name == name), None))

    def ask(self, name, *command, password=None, port=6001):
        """The reply, or the error, of the server in that pod."""
        def call(address):
            try:
                with redis.Redis(address, port, password=password or self.secret["password"], decode_responses=True,
                                 socket_timeout=PATIENCE, socket_connect_timeout=2) as client:
                    return client.execute_command(*command)
            except redis.RedisError as error:
                return error
        with ThreadPoolExecutor(1, initializer=self.enter_bridge) as thread:
            return thread.submit(call, self.pod(name).address).result()


def is_ready(container):
    if "readinessProbe" not in container.probes:
        return True
    port, _, path = container.probes["readinessProbe"].partition("/")
    connection = http.client.HTTPConnection(container.address, int(port), timeout=2)
    try:
        connection.request("GET", "/" + path)
        return connection.getresponse().status == 200
    except OSError:
        return False
    finally:
        connection.close()
