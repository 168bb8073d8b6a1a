"""What a plan runs on: a cluster with default settings, or one Redis as the control."""
import os
import resource
from abc import ABC, abstractmethod
from pathlib import Path

from mailraft.harness import launcher, resp
from mailraft.harness.patience import NotSetUp, Stuck, free_ports
from mailraft.stress import network
from mailraft.stress.overload.loads import ROLES
from mailraft.stress.overload.plan import Link, Plan


class System(ABC):
    def __init__(self, plan: Plan, directory: str, patience: float) -> None:
        self.plan, self.directory, self.patience = plan, directory, patience
        self.servers: dict[str, launcher.Process] = {}  # by their names in the report
        self.ports: list[int] = []  # in the order of ROLES

    @abstractmethod
    def start(self) -> None:
        """Returns when every server serves clients. Raises Stuck, OSError or Refusal."""

    def spawn(self, server: launcher.Process) -> None:
        def prepare() -> None:
            resource.setrlimit(resource.RLIMIT_DATA, (self.plan.memory, self.plan.memory))
            resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
            launcher.die_with_parent()
        server.spawn(preexec_fn=prepare, start_new_session=True)
        server.wait_for_port()

    def stop(self) -> None:
        for server in self.servers.values():
            server.kill()

    def deaths(self) -> list[str]:
        return [f"{name} exited with status {server.popen.returncode}: {last_error(server.log_text())}"
                for name, server in self.servers.items() if server.popen.poll() is not None]

    def term(self) -> int | None:
        return None

    def disagreements(self) -> list[str]:
        return []


def last_error(log: str) -> str:
    lines = log.splitlines() or ["its log is empty"]
    return next((line for line in reversed(lines) if "level=error" in line or "out of memory" in line.lower()),
                lines[-1])


class Redis(System):
    def start(self) -> None:
        port, = free_ports(1)
        self.ports = [port] * len(ROLES)
        # Redis has a lower default limit for a subscriber's unread messages.
        self.servers["Redis"] = launcher.Process(
            ["redis-server", "--port", str(port), "--bind", "127.0.0.1", "--save", "", "--dir", self.directory,
             "--client-output-buffer-limit", "pubsub", "128mb", "0", "0"],
            os.path.join(self.directory, "redis.log"), port)
        self.spawn(self.servers["Redis"])


class Member(launcher.Server):
    @property
    def peer_address(self) -> str:
        return f"127.0.0.1:{self.peer_port}"


class Mailraft(System):
    def __init__(self, plan: Plan, directory: str, patience: float, build: str, settings: list[str]) -> None:
        super().__init__(plan, directory, patience)
        self.build = build
        self.cluster = launcher.Cluster(directory, build, plan.design,
                                        ["--allow-faults"] if plan.clock_offsets_ms else [])
        self.cluster.server_class = Member
        self.cluster.create("overload", len(ROLES), "".join(line + "\n" for line in settings))
        self.proxy: network.Proxy | None = None

    def start(self) -> None:
        if self.plan.slow_link:
            self.start_proxy()
        self.cluster.init()
        for server in self.cluster.servers:
            self.spawn(server)
        leader = launcher.wait_for("all servers to join", self.leader)
        members = sorted(self.cluster.servers, key=lambda server: server.number != leader)
        self.servers = {f"server {server.number} ({role})": server for server, role in zip(members, ROLES)}
        self.ports = [server.port for server in members]
        for server, offset in zip(members, self.plan.clock_offsets_ms):
            with resp.Connection(server.address, self.patience) as connection:
                connection.ask("CONFIG", "SET", "fault", f"clock-jump={offset}ms")
        if self.plan.slow_link:
            at, link = self.plan.slow_link
            self.slow_down(members[at].number, link)

    def start_proxy(self) -> None:
        added: list[launcher.Server] = []
        self.proxy = network.Proxy(added, self.build)
        for server in self.cluster.servers:
            added.append(server)
            self.proxy.add(server)
        for server in added:
            server.own_config = server.data + ".conf"
            Path(server.own_config).write_text(Path(self.cluster.config).read_text() + self.proxy.dial_lines(server))

    def slow_down(self, number: int, link: Link) -> None:
        assert self.proxy
        pairs = [pair for pair in self.proxy.pairs if number in pair]
        self.proxy.set(dict.fromkeys(pairs, network.Rule(delay=(link.delay_ms / 1000,) * 2)))
        for sender, receiver in pairs:
            self.proxy.tell(f"rate {sender} {receiver} {link.rate}")
            if not self.proxy.counts:
                raise NotSetUp(f"the proxy in {self.build} cannot limit bandwidth; replace it with a newer one")

    def stop(self) -> None:
        self.cluster.end_all()
        if self.proxy:
            self.proxy.process.communicate()

    def infos(self) -> list[dict[str, str]]:
        return [resp.info(server.address, self.patience) for server in self.cluster.servers]

    def leader(self) -> int:
        """The leader's ID once every server has joined it, and 0 until then."""
        leaders = {int(info["raft_leader_id"]) if info.get("raft_session", "0") != "0" else 0 for info in self.infos()}
        return leaders.pop() if len(leaders) == 1 else 0

    def term(self) -> int | None:
        return max((int(info["raft_current_term"]) for info in self.infos() if info), default=None)

    def disagreements(self) -> list[str]:
        def digests() -> list[str]:
            infos = self.infos()
            if not all(infos):
                raise Stuck("a server does not reply to INFO")
            is_settled = len({info["raft_last_applied"] for info in infos}) == 1
            return [info["raft_machine_digest"] for info in infos] if is_settled else []

        try:
            found = launcher.wait_for("all servers to apply the same entries", digests, self.patience)
        except Stuck as problem:
            return [str(problem)]
        return [] if len(set(found)) == 1 else ["the servers' digests differ: " + ", ".join(found)]
