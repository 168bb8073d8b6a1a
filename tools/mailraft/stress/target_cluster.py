"""The cluster of a target. Each node is a network namespace with one or more process groups, which faults hit together.

Thread: that of the run, plus one for each node that polls whether the node leads."""
import contextlib
import os
import pwd
import signal
import subprocess
import threading
import time
from pathlib import Path
from typing import Any, Callable

from mailraft.harness import resp
from mailraft.harness.patience import ANSWER_SECONDS, NotSetUp, Patience, Stuck
from mailraft.stress import guard, hosts
from mailraft.stress.servers import Cluster, Server
from mailraft.stress.systems import Mailraft
from mailraft.stress.target import Target

POLL_SECONDS = 0.2
HEALTHY_SECONDS = 180  # longer than Sentinel's pause after a failed failover
INIT_SECONDS = 600  # may include a build


def signal_group(process: subprocess.Popen[bytes], number: int) -> bool:
    """Returns whether the group still exists."""
    try:
        os.killpg(process.pid, number)
    except ProcessLookupError:
        return False
    return True


class Node(Server):
    cluster: "TargetCluster"

    def __init__(self, cluster: "TargetCluster", number: int) -> None:
        self.host = hosts.address(number)
        super().__init__(cluster, number, None, f"{self.host}:{cluster.target.port}")
        os.mkdir(self.data)
        self.disk = None  # the simulated power failure works only for raftd
        self.environment = {"no_proxy": "*", "NO_PROXY": "*",
                            "PATH": os.environ.get("PATH", os.defpath) + os.pathsep + cluster.build}
        self.identity: dict[str, Any] = {}  # options of Popen
        self.groups: list[subprocess.Popen[bytes]] = []
        self.term: int | None = None  # while it claims to lead

    def launch(self, command: str) -> subprocess.Popen[bytes]:
        with self.cluster.network.place(self):
            self.spawn(["/bin/sh", "-c", command], cwd=self.cluster.target.directory or self.data,
                       start_new_session=True, preexec_fn=None, **self.identity)
        self.group_file(self.popen).touch()
        self.groups.append(self.popen)
        return self.popen

    def group_file(self, process: subprocess.Popen[bytes]) -> Path:
        return self.cluster.groups / str(process.pid)

    def hand_over(self, user: str) -> None:
        """Lets the user reach and own the node's files, and run its commands."""
        account = pwd.getpwnam(user)
        self.identity = {"user": account.pw_uid, "group": account.pw_gid,
                         "extra_groups": os.getgrouplist(user, account.pw_gid)}
        self.environment |= {"HOME": self.data, "USER": user, "LOGNAME": user}
        Path(self.log_path).touch()
        try:
            for path in (Path(self.log_path), Path(self.data), *Path(self.data).iterdir()):
                os.chown(path, account.pw_uid, account.pw_gid)
        except OSError as error:
            raise NotSetUp(f'"user {user}" needs real root: {error.strerror}') from None
        for path in Path(self.data).parents[:2]:
            path.chmod(0o711)

    def initialise(self) -> None:
        commands = self.cluster.target.prepare(self, self.cluster.servers)
        if self.cluster.target.user:
            self.hand_over(self.cluster.target.user)
        for command in commands:
            try:
                status = self.launch(command).wait(INIT_SECONDS)
            except subprocess.TimeoutExpired:
                raise NotSetUp(f"the init command of server {self.number} does not exit") from None
            self.kill()
            if status != 0:
                raise NotSetUp(f"initialising server {self.number} failed with status {status}: {self.last_words()}")

    def start(self) -> None:
        self.run(self.cluster.target.commands(self, self.cluster.servers))

    def run(self, commands: list[str]) -> None:
        self.kill()
        self.is_paused = False
        self.process = [self.launch(command) for command in commands][0]

    def signal(self, number: int) -> None:
        for process in self.groups:
            signal_group(process, number)
        super().signal(number)

    def spoil(self, what: str, words: str) -> None:
        """Faults are injected only from outside."""

    def kill(self) -> None:
        for process in self.groups:
            signal_group(process, signal.SIGKILL)
            process.wait()
            patience = Patience(2)  # children may hold the port a little longer
            while signal_group(process, 0) and patience.is_left():
                pass
            self.group_file(process).unlink()
        self.groups, self.process = [], None


class TargetCluster(Cluster):
    def __init__(self, directory: str, build: str, count: int, target: Target) -> None:
        self.target = target
        self.groups = Path(directory, guard.GROUPS)
        self.groups.mkdir()
        self.changes: list[tuple[int, Node, int, bool]] = []
        self.over = threading.Event()
        super().__init__(os.path.join(directory, "cluster"), build, count, "", [], "netns")
        self.slow = 1
        self.is_mailraft, self.knows_leader = isinstance(target, Mailraft), target.knows_leader
        self.call_seconds, self.retry_seconds = target.call_seconds, target.retry_seconds

    def make_server(self) -> Node:
        node = Node(self, len(self.everybody) + 1)
        self.servers.append(node)
        self.everybody.append(node)
        self.network.add(node)
        return node

    def configure(self, server: Node) -> None:
        """The target does that when it prepares the node."""

    def found(self) -> None:
        """Returns when the cluster is healthy. Each stage may take the target's start_seconds."""
        target, first = self.target, self[1]
        target.open(self.directory)
        for node in self.everybody:
            node.initialise()
        if commands := target.bootstrap(first, self.servers):
            first.run(commands)
            self.insist("server 1 accepts no client", lambda: target.reach(first))
        self.start_all()
        for node in self.everybody:
            self.insist(f"server {node.number} accepts no client", lambda: target.reach(node))
        self.insist("the setup fails", lambda: target.set_up(self.servers))
        for node in self.everybody:
            threading.Thread(target=self.poll, args=(node,), daemon=True).start()
        leader = self.wait_for_leader(target.start_seconds)
        self.insist("reading and writing do not work", lambda: target.try_out(self.leader() or leader))

    def insist(self, problem: str, step: Callable[[], Any], seconds: float = 0) -> Any:
        """Repeats the step until it raises no error of a client, and returns its result."""
        seconds = seconds or self.target.start_seconds
        patience, running = Patience(seconds), len(self.running())
        while True:
            self.look_for_ends()
            if len(self.running()) < running or self.target.mistake():
                raise Stuck(self.target.mistake() or "not all servers run")
            began = time.monotonic()
            try:
                return step()
            except (OSError, resp.Refusal) as error:
                time.sleep(POLL_SECONDS)
                patience.left -= max(0, time.monotonic() - began - ANSWER_SECONDS)  # Patience ignores long calls
                if not patience.is_left():
                    raise Stuck(f"{problem} after {seconds:g} s: {error}") from None

    def leads(self, node: Node) -> int | None:
        try:
            return self.target.leads(node)
        except (OSError, resp.Refusal):
            return None

    def poll(self, node: Node) -> None:
        while not self.over.wait(POLL_SECONDS):
            term = self.leads(node)
            if term != node.term:
                for changed, begins in ((node.term, False), (term, True)):
                    if changed is not None:
                        self.changes.append((time.time_ns(), node, changed, begins))
                node.term = term

    def ask(self, seconds: float = 1) -> dict[int, int]:
        """The terms of the nodes that claim to lead."""
        return {node.number: term for node in self.everybody if (term := node.term) is not None}

    def claims(self, infos: dict[int, int] | None = None) -> dict[int, int]:
        return self.ask() if infos is None else infos

    def leader(self, infos: dict[int, int] | None = None) -> Any:
        terms = self.claims(infos)
        return self[max(terms, key=terms.__getitem__)] if terms else None

    def leaderships(self) -> list[tuple[int, Node, int, bool]]:
        return self.changes

    def write(self, server: Node, value: str = "", seconds: float = ANSWER_SECONDS) -> None:
        self.target.write(server, seconds, value)

    def healthy_leader(self) -> Any:
        """Raises OSError or resp.Refusal unless the target is healthy."""
        if len(self.running()) < len(self.servers):
            raise Stuck("not all servers run")
        leaders = [node for node in self.everybody if self.leads(node) is not None]
        problem = f"{len(leaders)} servers {'claim to lead' if self.knows_leader else 'accept writes'}"
        try:
            if self.target.is_healthy(self.servers, leaders) and (leader := self.leader()) in leaders:
                return leader
            if not leaders:
                self.target.leads(self[1])  # for its error
        except (OSError, resp.Refusal) as error:
            problem += f"; last error: {error}"
        raise ConnectionError(problem)

    def wait_for_leader(self, seconds: float = 0) -> Any:
        """Also waits until the target is healthy."""
        return self.insist("the cluster is not healthy", self.healthy_leader,
                           seconds or max(HEALTHY_SECONDS, self.target.start_seconds))

    def stop(self) -> None:
        self.over.set()
        with contextlib.suppress(OSError):
            self.end_all()
        self.target.close()
