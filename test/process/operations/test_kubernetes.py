"""Runs the commands of docs/containers.md against Kubernetes' controllers: make kubernetes-test."""
import os
import re
import shutil
import signal
from pathlib import Path
from uuid import uuid4

import pytest

from cluster import PATIENCE, RAFTCTL, TOP, run, wait_until
from kubelet import CORE, NAMESPACE, Kubernetes
from sandbox import PACKAGE, sidecar_container

pytestmark = pytest.mark.separate
PAGE = Path(TOP, "docs", "containers.md").read_text()
ROLL = "tools/package/kubernetes-roll"
SERVER_LINE = "                {0} mailraft-{1}.$(DOMAIN):7001 client=mailraft-{1}.$(DOMAIN):6001\n"


def documented(heading, number=0):
    section = PAGE.partition(f"# {heading}\n")[2].partition("\n##")[0]
    return re.findall(r"^```bash\n(.*?)^```$", section, re.M | re.S)[number]


class Manual(Kubernetes):
    def setUp(self):
        super().setUp()
        shutil.copytree(PACKAGE, self.root / "tools/package")
        self.manifest = self.root / "tools/package/kubernetes.yaml"

    def shell(self, script, code=0):
        self.assertNotRegex(script, r"kubectl delete pod(?!/recovery|[^;&\n]*--wait=false)",
                            "this can hang; see delete_pods")
        got, text = run("bash", "-ec", script, cwd=self.root, timeout=10 * PATIENCE)
        print(script, text)
        self.assertEqual(got, code, text)
        return text

    def wait_for_pods(self, *ready):
        def states():
            return {pod["metadata"]["name"]: [row["status"] for row in pod["status"].get("conditions", ())
                                              if row["type"] == "Ready"]
                    for pod in self.get(CORE + "/pods?labelSelector=app%3Dmailraft")["items"]}
        wanted = {f"mailraft-{ordinal}": [str(state)] for ordinal, state in enumerate(ready)}
        wait_until(f"the pods are {wanted}", lambda: states() == wanted, 2 * PATIENCE)

    def answers(self, pod, reply, *command, **login):
        wait_until(f"{pod} answers {command}", lambda: self.ask(pod, *command, **login) == reply)

    def install(self):
        self.shell(documented("Install"))
        self.wait_for_pods(True, True, True)
        self.expect_metrics()
        self.start_gateway()
        self.assertEqual([self.ask_gateway("set", "key", "first"), self.ask_gateway("get", "key")], ["OK", "first"])

    def start_gateway(self):
        """No controller runs Deployments here, so this starts the sidecar that the API server has stored."""
        self.shell(documented("Connect an application"))
        deployment = self.get(f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments/mailraft-example")
        self.gateway = sidecar_container(deployment["spec"]["template"]["spec"])
        self.start(self.gateway)
        self.wait_until_ready(self.gateway)

    def ask_gateway(self, *command):
        return run(*self.inside(self.gateway, "REDISCLI_AUTH=" + self.secret["password"], "redis-cli", *command),
                   timeout=2 * PATIENCE)[1].strip()

    def expect_metrics(self):
        request = self.inside(self.pod("mailraft-0"), "curl", "-fsS", "http://[::1]:8001/metrics")
        self.assertIn("mailraft_info", run(*request, "--oauth2-bearer", self.secret["http-token"])[1])

    def cluster_name(self, pod):
        return self.ask(pod, "CONFIG GET", "cluster-id")["cluster-id"]

    def edit_members(self, *ids):
        lines = "".join(SERVER_LINE.format(server_id, ordinal) for ordinal, server_id in enumerate(ids))
        text = re.sub(r"(?m)(^ +\d+ mailraft-.*\n)+", lambda _: lines, self.manifest.read_text())
        self.manifest.write_text(re.sub(r"replicas: \d+", f"replicas: {len(ids)}", text))

    def expect_voters(self, *ids):
        self.wait_for_pods(*[True] * len(ids))
        members = self.shell("kubectl exec mailraft-0 -- raftctl member list")
        self.assertEqual(re.findall(r"(?m)^ *(\d+) +voter", members), list(map(str, ids)))

    def delete_pods(self, *names):
        """Waits by UID: kubectl 1.34 can mistake the replacement for the deleted pod, and then hangs."""
        def uids():
            return {pod["metadata"]["uid"] for pod in self.get(CORE + "/pods")["items"]
                    if pod["metadata"]["name"] in names}
        deleted = uids()
        self.assertEqual(len(deleted), len(names))
        self.shell("kubectl delete pod --wait=false " + " ".join(names))
        wait_until(f"{names} are deleted", lambda: deleted.isdisjoint(uids()), 2 * PATIENCE)

    def lose_volume(self, pod):
        self.shell(f"kubectl delete pvc data-{pod} --wait=false")
        self.delete_pods(pod)

    def expect_roll_to_stop(self, reason):
        """Repeats the script until it gives up for that reason, however slowly the pods start."""
        def gives_up():
            return reason in self.shell(ROLL + " -t 5", code=69).partition("no progress")[2]
        self.stopped.clear()
        wait_until("the rollout stops: " + reason, gives_up, 3 * PATIENCE)

    def change(self, old="", new=""):
        """Applies the shipped manifest with one replacement, as a new revision."""
        text = (PACKAGE / "kubernetes.yaml").read_text()
        self.assertIn(old, text)
        self.manifest.write_text(text.replace(old, new))
        self.shell("kubectl apply -f tools/package/kubernetes.yaml; kubectl patch statefulset mailraft -p "
                   f"""'{{"spec": {{"template": {{"metadata": {{"annotations": {{"change": "{uuid4()}"}}}}}}}}}}'""")

    def freeze(self, pod):
        """Like a failed node that Kubernetes has not noticed yet."""
        self.paused.add(pod)
        self.pod(pod).process.send_signal(signal.SIGSTOP)

    def thaw(self, pod):
        self.pod(pod).process.send_signal(signal.SIGCONT)
        self.paused.remove(pod)


class Rollouts(Manual):
    def test_an_old_installation_upgrades_and_no_rollout_takes_the_quorum(self):
        previous = Path(os.environ["PREVIOUS_RAFTD"]).parent
        (self.root / "previous").mkdir()
        for program in ("raftd", "raftctl"):
            shutil.copy(previous / program, self.root / "previous")
        manifest = (previous.parent.parent / "tools/package/kubernetes.yaml").read_text()
        (self.root / "old.yaml").write_text(manifest.replace("image: mailraft", "image: mailraft:previous"))
        self.shell("kubectl create secret generic mailraft --from-literal=cluster-secret=$(openssl rand -hex 32) "
                   "--from-literal=password=$(openssl rand -hex 24); kubectl apply -f old.yaml")
        self.wait_for_pods(True, True, True)
        self.answers("mailraft-0", True, "SET", "key", "first")
        self.shell(documented("Roll out a change"))
        self.assertEqual(self.stopped, ["mailraft-2", "mailraft-1", "mailraft-0"])
        self.assertEqual({container.programs for container in self.pods.values()}, {"bin"})
        self.shell(documented("Monitor"))
        self.expect_metrics()

        self.lose_volume("mailraft-0")
        self.wait_for_pods(False, True, True)
        self.answers("mailraft-0", "first", "GET", "key")
        self.assertEqual(self.cluster_name("mailraft-0"), "mailraft")
        self.answers("mailraft-0", {"redis-mode": "standalone"}, "CONFIG GET", "redis-mode")
        self.shell("kubectl rollout restart statefulset/mailraft")
        self.expect_roll_to_stop("mailraft-0 is not ready")
        self.assertEqual(self.stopped, ["mailraft-0"])
        self.assertIsNone(self.api(CORE + "/pods/mailraft-2/eviction", "POST", {
            "apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "mailraft-2"}}))
        self.answers("mailraft-0", True, "SET", "key", "second")
        self.shell(documented("A lost volume"))
        self.wait_for_pods(True, True, True)

        self.freeze("mailraft-0")
        self.expect_roll_to_stop("not safe to stop mailraft-2")
        self.assertEqual(self.stopped, [])
        self.thaw("mailraft-0")
        self.shell(ROLL)
        self.assertEqual(self.stopped, ["mailraft-2", "mailraft-1"])
        self.answers("mailraft-2", "second", "GET", "key")

    def test_scaling_and_a_changed_password(self):
        self.install()
        self.assertEqual(self.cluster_name("mailraft-0"), "mailraft." + NAMESPACE)
        self.assertTrue(self.ask("mailraft-0", "SENTINEL", "get-master-addr-by-name", "mailraft", port=26001))
        self.shell("kubectl scale statefulset mailraft --replicas=1")
        self.wait_for_pods(False)
        self.shell("kubectl scale statefulset mailraft --replicas=3")
        self.expect_voters(1, 2, 3)
        self.edit_members(1, 2, 3, 4)
        self.shell(documented("Scale", 0))
        self.expect_voters(1, 2, 3, 4)
        self.edit_members(1, 2, 3)
        self.shell(documented("Scale", 1).replace(ROLL, ""))
        self.expect_voters(1, 2, 3)
        self.edit_members(1, 2, 3, 5)
        self.shell(documented("Scale", 0).replace("add 4", "add 5").replace(ROLL, ""))
        self.expect_voters(1, 2, 3, 5)
        self.answers("mailraft-3", "first", "GET", "key")

        old, new = self.secret["password"], "a-new-password"
        self.shell(f"new={new}\n" + documented("Change the password", 1).replace(ROLL, ""))
        wait_until("the pods see the new Secret", lambda: self.secret["password"] == new)
        self.expect_roll_to_stop("password")
        self.assertEqual(self.stopped, [])
        self.delete_pods("mailraft-3")
        wait_until("the server warns",
                   lambda: "password:warn" in str(self.ask("mailraft-3", "RAFT.HEALTH", password=old)))
        self.answers("mailraft-0", "OK", "ACL", "SETUSER", "default", ">" + new, password=old)
        self.shell(ROLL)
        self.answers("mailraft-0", "OK", "ACL", "SETUSER", "default", "resetpass", ">" + new)
        self.assertIn("password:ok", self.ask("mailraft-3", "RAFT.HEALTH"))
        self.answers("mailraft-3", "first", "GET", "key")
        self.assertIsInstance(self.ask("mailraft-3", "GET", "key", password=old), Exception)
        self.assertEqual(self.ask_gateway("get", "key"), "first")  # every pod has a new address


class BadChanges(Manual):
    def test_a_bad_image_or_setting_is_corrected(self):
        self.manifest.write_text(self.manifest.read_text().replace("image: mailraft", "image: mailraft:missing"))
        self.shell(documented("Install").partition("kubectl wait")[0])
        self.wait_for_pods(False, False, False)
        self.change()
        self.shell(documented("Roll out a change"))
        self.answers("mailraft-0", True, "SET", "key", "first")

        self.change("args: [--auto-init]", "args: [--no-such-option]")
        self.expect_roll_to_stop("mailraft-2 is not ready")
        self.assertEqual(self.stopped, ["mailraft-2"])
        self.answers("mailraft-0", True, "SET", "key", "second")
        self.delete_pods("mailraft-1")
        self.wait_for_pods(False, False, False)
        self.stopped.clear()
        self.change()
        self.shell(documented("Roll out a change"))
        self.assertCountEqual(self.stopped[:2], ["mailraft-2", "mailraft-1"])
        self.assertEqual(self.stopped[2:], ["mailraft-0"])
        self.answers("mailraft-2", "second", "GET", "key")

        # The servers run, but cannot reach each other.
        self.change('PEER_BIND, value: "::"', 'PEER_BIND, value: "127.0.0.1"')
        self.delete_pods("mailraft-0", "mailraft-1", "mailraft-2")
        self.wait_for_pods(False, False, False)
        self.change()
        self.expect_roll_to_stop("no leader")
        self.assertEqual(self.stopped, [])
        self.shell(documented("Correct a bad change"))
        self.answers("mailraft-1", "second", "GET", "key")

    def test_a_server_that_the_majority_needs_keeps_running(self):
        self.install()
        self.change("/readyz?voter", "/no-such-probe")
        self.expect_roll_to_stop("mailraft-2 is not ready")
        self.answers("mailraft-2", "first", "GET", "key")
        # The disruption budget sees two ready pods, and would let the unready voter go.
        self.freeze("mailraft-0")
        self.change()
        self.expect_roll_to_stop("1 of 3 voters would remain")
        self.assertEqual(self.stopped, [])
        self.answers("mailraft-1", True, "SET", "key", "second")
        self.thaw("mailraft-0")
        self.shell(ROLL)
        self.assertEqual(self.stopped, ["mailraft-2", "mailraft-1", "mailraft-0"])

        # Of two voters neither can be spared, although all are ready and healthy.
        self.shell("kubectl exec mailraft-0 -- raftctl member remove 3")
        self.edit_members(1, 2)
        self.shell("kubectl apply -f tools/package/kubernetes.yaml")
        self.expect_voters(1, 2)
        self.expect_roll_to_stop("1 of 2 voters would remain")
        self.assertEqual(self.stopped, [])
        self.answers("mailraft-1", "second", "GET", "key")


class DeadNodes(Manual):
    def test_a_majority_is_lost_with_its_nodes(self):
        self.install()
        for ordinal in range(3):
            self.set_node_ready(f"mailraft-{ordinal}", ordinal == 0)
        self.wait_for_pods(False, False, False)
        self.shell(documented("Stop the cluster for a recovery") + documented("A lost majority", 0))
        self.assertEqual(self.stopped, ["mailraft-0", "recovery"])
        self.edit_members(1, 4, 5)
        self.shell(documented("A lost majority", 1))
        self.expect_voters(1, 4, 5)
        self.answers("mailraft-2", "first", "GET", "key")


class Recovery(Manual):
    ipv6_only = True

    def test_backup_restore_and_a_lost_majority_on_ipv6(self):
        self.install()
        self.shell(documented("Back up", 0))
        self.shell(documented("Back up", 1))
        self.shell("""kubectl patch cronjob mailraft-backup -p '{"spec": {"schedule": "* * * * *"}}'""")
        wait_until("a job succeeds", lambda: "lastSuccessfulTime" in self.get(
            f"/apis/batch/v1/namespaces/{NAMESPACE}/cronjobs/mailraft-backup")["status"], 3 * PATIENCE)
        self.shell("""kubectl patch cronjob mailraft-backup -p '{"spec": {"suspend": true}}'""")
        volume = self.root / self.get(CORE + "/persistentvolumeclaims/mailraft-backups")["metadata"]["uid"]
        self.assertIn("1 keys", run(RAFTCTL, "backup", "--verify", max(volume.glob(f"mailraft.{NAMESPACE}-*.snap")))[1])

        self.answers("mailraft-1", True, "SET", "key", "after the backup")
        self.shell(documented("Stop the cluster for a recovery"))
        self.assertEqual(self.pod("recovery").probes, {})
        self.shell(documented("Restore a backup"))
        self.shell(documented("Restore a backup", 1))
        self.expect_voters(1, 2, 3)
        self.answers("mailraft-2", "first", "GET", "key")
        self.answers("mailraft-0", True, "SET", "key", "before the loss")

        for pod in ("mailraft-1", "mailraft-2"):
            self.lose_volume(pod)
        self.wait_for_pods(False, False, False)
        self.shell(documented("Stop the cluster for a recovery") + documented("A lost majority", 0))
        self.edit_members(1, 4, 5)
        self.shell(documented("A lost majority", 1))
        self.expect_voters(1, 4, 5)
        self.answers("mailraft-2", "before the loss", "GET", "key")
        self.assertEqual(self.ask_gateway("get", "key"), "before the loss")
