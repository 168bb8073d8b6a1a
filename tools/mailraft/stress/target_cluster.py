"""The cluster of a target. Each node is a network namespace with a reaper for each command; faults hit all of
the reapers' descendants.

Thread: that of the run, plus one for each node that polls whether the node leads."""
import contextlib
import json
import os
import pwd
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any, Callable

from mailraft.harness import resp
from mailraft.harness.patience import ANSWER_SECONDS, NotSetUp, Patience, Stuck
from mailraft.stress import guard, held_syncs, hosts, interrupts, loop_disk, process_tree
from mailraft.stress.evidence import Timeline
from mailraft.stress.servers import Cluster, Server
from mailraft.stress.systems import Mailraft
from mailraft.stress.target import Target

POLL_SECONDS = 0.2
HEALTHY_SECONDS = 180  # longer than Sentinel's pause after a failed failover
INIT_SECONDS = 600  # may include a build
REAPER = str(Path(__file__).with_name("reaper.py"))
IN_TURN = 'for command; do /bin/sh -c "$command" || exit; done'


class Node(Server):
    """Number 0 is not a server, but runs the sidecars in the clients' network namespace."""
    cluster: "TargetCluster"

    def __init__(self, cluster: "TargetCluster", number: int) -> None:
        self.host = hosts.address(number)
        super().__init__(cluster, number, None, f"{self.host}:{cluster.target.port}")
        os.mkdir(self.data)
        self.disk = None  # the preloaded library works only for raftd
        has_disk = cluster.images and number
        self.loop_disk = loop_disk.LoopDisk(f"{cluster.images}/{number}", self.data) if has_disk else None
        self.held = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC) if self.loop_disk else ()  # see reaper.py
        self.environment = {"no_proxy": "*", "NO_PROXY": "*",
                            "PATH": os.environ.get("PATH", os.defpath) + os.pathsep + cluster.build}
        self.identity: dict[str, Any] = {}  # options of Popen
        self.reapers: list[subprocess.Popen[bytes]] = []
        self.downtime: Timeline[str] = Timeline()
        self.term: int | None = None  # while it claims to lead

    def place(self) -> Any:
        return self.cluster.network.place(self) if self.number else contextlib.nullcontext()

    def launch(self, *shell_words: str, may_daemonise: bool = True) -> subprocess.Popen[bytes]:
        """Returns the reaper once the command runs, so that no fault can miss the command."""
        ours, theirs = os.pipe()
        order = {"words": ["/bin/sh", "-c", *shell_words], "identity": self.identity, "may_daemonise": may_daemonise,
                 "started": theirs, **({"held": self.held[1]} if self.held else {})}
        with open(ours, "rb") as started, interrupts.deferred():
            with open(theirs, "wb"), self.place():
                self.spawn([sys.executable, "-IBS", REAPER, self.cluster.mark, json.dumps(order)],
                           pass_fds=[theirs, *self.held[1:]], cwd=self.cluster.target.directory or self.data,
                           start_new_session=True, preexec_fn=None)
            self.reapers.append(self.popen)
            started.read()
        return self.popen

    def roots(self) -> list[int]:
        return [reaper.pid for reaper in self.reapers if reaper.poll() is None]

    def pids(self) -> list[int]:
        return process_tree.descendants(self.roots())

    def count_processes(self) -> int:
        return len(self.pids())

    def hold_syncs(self) -> None:
        """Its processes run a little longer, and then stop until they are killed."""
        process_tree.send(self.roots(), held_syncs.HOLD)

    def await_hold(self) -> list[tuple[int, int]]:
        """The result of held_syncs.hold() in each reaper."""
        text, patience = b"", Patience(process_tree.FREEZE_SECONDS)
        while text.count(b"\n") < len(self.roots()):
            if not patience.is_left():
                raise NotSetUp(f"the syncs of server {self.number} could not be held")
            with contextlib.suppress(BlockingIOError):
                text += os.read(self.held[0], 1 << 16)
        return [(int(held), int(untraced)) for held, untraced in map(bytes.split, text.splitlines())]

    def is_stopped(self) -> bool:
        pids = self.pids()
        return bool(pids) and not any(map(process_tree.is_running, pids))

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
        if not commands:
            return
        try:
            status = self.launch(IN_TURN, "init", *commands, may_daemonise=False).wait(INIT_SECONDS * len(commands))
        except subprocess.TimeoutExpired:
            raise NotSetUp(f"the init command of server {self.number} does not exit") from None
        self.kill()
        if status != 0:
            raise NotSetUp(f"initialising server {self.number} failed with status {status}: {self.last_words()}")

    def start(self) -> None:
        self.run(self.cluster.target.commands(self, self.cluster.servers))

    def run(self, commands: list[str]) -> None:
        self.kill()
        if self.loop_disk and not self.loop_disk.is_usable:
            raise NotSetUp(f"server {self.number} has no disk")
        self.is_paused = False
        self.downtime.end()
        with interrupts.deferred():
            self.process = [self.launch(command) for command in commands][0]

    def signal(self, number: int) -> None:
        """SIGSTOP, SIGCONT or SIGKILL, for all of the node's processes. Returns when it has taken effect."""
        self.is_paused = number == signal.SIGSTOP
        if number == signal.SIGSTOP:
            self.cluster.freeze([self])
            self.downtime.begin("paused")
        elif number == signal.SIGCONT:
            self.downtime.end()
            process_tree.signal_all(self.roots(), number)
        else:
            self.end_reapers()
            self.downtime.begin("killed")

    def spoil(self, what: str, words: str) -> None:
        """Faults are injected only from outside."""

    def end_reapers(self) -> None:
        """A reaper exits after the last of its processes."""
        for reaper in self.reapers:
            reaper.terminate()
        patience = Patience(guard.KILL_SECONDS)
        while self.roots():
            if not patience.is_left():
                raise NotSetUp(f"a process of server {self.number} has not exited after SIGKILL")

    def kill(self) -> None:
        self.end_reapers()
        self.reapers, self.process = [], None


class TargetCluster(Cluster):
    def __init__(self, directory: str, build: str, count: int, target: Target, can_lose_power: bool) -> None:
        self.target = target
        self.mark = os.path.join(directory, guard.REAPER)
        self.images = os.path.join(directory, "disks") if can_lose_power else ""
        self.doubts: list[str] = []  # failures of a fault after which no verdict can be trusted
        if can_lose_power:
            os.mkdir(self.images)
            loop_disk.enter_mount_namespace()
            try:
                held_syncs.try_out()
            except OSError as error:
                raise loop_disk.Missing(f"syncs cannot be held ({error})") from None
        self.changes: list[tuple[int, Node, int, bool]] = []
        self.over = threading.Event()
        # A held server may acknowledge just one more entry. It should be an insert, whose loss always shows.
        self.only_inserts = threading.Event()
        super().__init__(os.path.join(directory, "cluster"), build, count, "", [], "netns")
        hosts.leave_shared_memory()
        self.sidecar = Node(self, 0) if target.has_sidecar else None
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
        if self.sidecar:
            self.sidecar.run(target.sidecars(self.sidecar, self.servers))
        for node in self.everybody:
            self.insist(f"server {node.number} accepts no client", lambda: target.reach(node))
        self.insist("the setup fails", lambda: target.set_up(self.servers))
        for node in self.everybody:
            threading.Thread(target=self.poll, args=(node,), daemon=True).start()
        leader = self.wait_for_leader(target.start_seconds)
        self.insist("reading and writing do not work", lambda: target.try_out(self.leader() or leader))
        for node in self.everybody:
            if node.loop_disk:
                node.loop_disk.sync()  # an installation is on the disk long before the first power loss

    def freeze(self, nodes: list[Node]) -> None:
        """Stops the processes of all these nodes together."""
        if not process_tree.freeze([root for node in nodes for root in node.roots()]):
            raise NotSetUp(f"a process has not stopped {process_tree.FREEZE_SECONDS} s after SIGSTOP")

    def end(self, servers: list[Node], number: int) -> Any:
        """No victim may see another die."""
        with interrupts.deferred():
            self.freeze(servers)
            statuses = super().end(servers, number)
            for node in servers:
                node.end_reapers()  # if its first command had exited already
            return statuses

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
            term = node.term if self.only_inserts.is_set() else self.leads(node)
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
        if self.sidecar:
            self.sidecar.kill()
        self.target.close()
