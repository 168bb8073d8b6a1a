"""Runs what the container files specify, in Linux namespaces on a private bridge. No engine is involved."""
import json
import re
import shutil
import subprocess
from dataclasses import replace

import pytest
import yaml

from cluster import run, wait_until
from sandbox import PACKAGE, PASSWORD, Sandboxes, image, new_cluster_variables, pod_container, sidecar_container

pytestmark = pytest.mark.extended


def compose_containers(variables):
    """`variables` are those of the .env file."""
    base = image()
    text = re.sub(r"\$\{(\w+):-\}", lambda match: repr(variables.get(match[1], "")),
                  (PACKAGE / "compose.yaml").read_text())
    return [replace(base, hostname=service["hostname"], dns_name=name, volume=service["volumes"][0].split(":")[1],
                    arguments=service.get("command", base.arguments),
                    environment={**base.environment, **service["environment"]})
            for name, service in yaml.safe_load(text)["services"].items()]


def kubernetes_containers(namespace="test", secret=None):
    specs = {(item["kind"], item["metadata"]["name"]): item["spec"]
             for item in yaml.safe_load_all((PACKAGE / "kubernetes.yaml").read_text())}
    stateful_set = specs["StatefulSet", "mailraft"]
    # The test starts all pods at once and resolves unready ones, so the manifest must ask for both.
    assert stateful_set["podManagementPolicy"] == "Parallel"
    assert specs["Service", stateful_set["serviceName"]]["publishNotReadyAddresses"]
    pod = dict(stateful_set["template"]["spec"], subdomain=stateful_set["serviceName"])
    return [pod_container(dict(pod, hostname="mailraft-%d" % ordinal), namespace,
                          {**(secret or {}), "cluster-id": "mailraft.test"}, new_cluster_variables())
            for ordinal in range(stateful_set["replicas"])]


class Containers(Sandboxes):
    def check_life_cycle(self, containers):
        self.start(*containers)
        self.wait_until_ready(*containers)
        self.expect(containers[0], "redis-mode\nstandalone", "config", "get", "redis-mode")
        self.expect(containers[0], "sentinel\nmailraft", "role", port=26001)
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

    def test_published_ports_are_announced(self):
        containers = compose_containers(new_cluster_variables())
        for container in containers:
            container.environment.update(MAILRAFT_ANNOUNCES="1 127.0.0.1:6001,2 127.0.0.1:6002,3 127.0.0.1:6003")
        self.start(*containers)
        self.wait_until_ready(*containers)
        wait_until("server 2 leads", lambda: run(*self.inside(containers[0], "raftctl", "transfer", "2"))[0] == 0)
        for container in containers:
            self.expect(container, "127.0.0.1\n6002", "sentinel", "get-master-addr-by-name", "mailraft", port=26001)
        code, text = run(*self.inside(containers[0], "raftctl", "status", "--wait=60s", "--with=2", "--with=3"))
        self.assertEqual(code, 0, text)

    def test_compose(self):
        self.check_life_cycle(compose_containers(new_cluster_variables()))

    def test_kubernetes(self):
        self.check_life_cycle(kubernetes_containers())

    def check_application(self, servers, gateway, command):
        """The application counts on through the loss of each server, which returns with a new address."""
        self.start(*servers, gateway)
        self.wait_until_ready(*servers, gateway)
        application = self.spawn(*self.inside(gateway, *command), stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        counts = [application.stdout.readline()]
        for server in servers:
            server.process.kill()
            server.process.wait()
            server.sandbox.kill()
            counts += [application.stdout.readline(), application.stdout.readline()]
            self.start(server)
            self.wait_until_ready(server)
        self.assertEqual(counts, [f"{count}\n" for count in range(1, 8)])
        self.stop(gateway)

    @pytest.mark.nightly
    def test_compose_gateway(self):
        services = yaml.safe_load((PACKAGE / "compose-gateway.yaml").read_text())["services"]
        service, application = services["gateway"], services["app"]
        gateway = replace(image(), hostname="gateway", dns_name="gateway", entrypoint=service["entrypoint"],
                          arguments=service["command"], health_command=service["healthcheck"]["test"][1:])
        self.check_application(compose_containers({}), gateway,
                               [*application["entrypoint"], application["command"][0].replace("$$", "$")])

    @pytest.mark.nightly
    def test_kubernetes_sidecar(self):
        pod = yaml.safe_load((PACKAGE / "kubernetes-gateway.yaml").read_text())["spec"]["template"]["spec"]
        gateway, (application,) = sidecar_container(pod), pod["containers"]
        gateway.environment[application["env"][0]["name"]] = PASSWORD
        self.check_application(kubernetes_containers(), gateway, application["command"])

    def test_compose_serves_metrics(self):
        (self.root / "secrets/http-token").write_text("token\n")
        container = compose_containers({})[0]
        override = yaml.safe_load((PACKAGE / "compose-metrics.yaml").read_text())
        container.environment.update(override["services"][container.hostname]["environment"])
        self.start(container)
        request = *self.outside, "curl", "-fsS", "--noproxy", "*", f"http://{container.address}:8001/metrics"
        wait_until("the metrics", lambda: "mailraft_info" in run(*request, "--oauth2-bearer", "token")[1])
        self.assertIn("401", run(*request)[1])

    @pytest.mark.nightly
    def test_prometheus_scrapes_the_pods(self):
        secret = dict(re.findall(r"--from-literal=([\w-]+)=(\S+)", (PACKAGE / "../../docs/containers.md").read_text()))
        (self.root / "secrets/http-token").write_text(secret["http-token"])
        shutil.copytree(PACKAGE / "prometheus", self.root / "bin/rules")
        pods = kubernetes_containers("default", secret)
        prometheus = replace(pods[0], hostname="prometheus", dns_name="prometheus", entrypoint=["prometheus"],
                             arguments=["--config.file=/usr/local/bin/rules/prometheus-kubernetes.yml",
                                        "--storage.tsdb.path=" + pods[0].volume])
        self.start(*pods, prometheus)

        def scraped():
            code, text = run(*self.outside, "curl", "-fsS", "--noproxy", "*",
                             f"http://{prometheus.address}:9090/api/v1/query?query=mailraft_info")
            return code == 0 and [row["metric"]["namespace"] for row in json.loads(text)["data"]["result"]]
        wait_until("all pods are scraped", lambda: scraped() == ["default"] * 3, 120)
