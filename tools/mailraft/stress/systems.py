"""The built-in targets: mailraft, etcd, and Redis with Sentinel."""
import os
import re
import shlex
import subprocess
from pathlib import Path
from typing import Any

from mailraft.harness import etcd, resp, sentinel
from mailraft.harness.resp import STATUS_SECONDS, ask
from mailraft.stress.target import RespStore, Store, Target, overridden

HEARTBEATS = 10  # in one election timeout, as in etcd's defaults


def version_of(program: str) -> str:
    output = subprocess.run([program, "--version"], capture_output=True, text=True).stdout
    found = re.search(r"\d+\.\d+\.\d+", output)
    return found[0] if found else ""


def lines(settings: dict[str, str], prefix: str = "") -> str:
    return "".join(f"{prefix}{key} {value}\n" for key, value in settings.items())


def command(*words: object) -> str:
    return "exec " + shlex.join(map(str, words))


class Mailraft(Target):
    name = title = "mailraft"
    rejections = (b"CLUSTERDOWN", b"BUSY", b"TRYAGAIN")
    DEFAULTS = {"election-timeout": "150ms..300ms", "protected-mode": "no", "insecure": "yes"}

    def version(self) -> str:
        return version_of(os.path.join(self.build, "raftd"))

    def settings(self) -> str:
        return lines(overridden(self.DEFAULTS, self.given))

    def timeouts(self) -> str:
        return "election-timeout " + overridden(self.DEFAULTS, self.given)["election-timeout"]

    def set_election_timeout(self, ms: int) -> None:
        """The range and the heartbeat are those that etcd has with this timeout."""
        self.given = [f"election-timeout {ms}ms..{2 * ms}ms", f"heartbeat {ms // HEARTBEATS}ms", *self.given]

    def raftd(self, node: Any, *more: str) -> str:
        return command(os.path.join(self.build, "raftd"), "--config", f"{node.data}/cluster.conf", "--id", node.number,
                       "--data", f"{node.data}/raft", *more)

    def prepare(self, node: Any, nodes: list[Any]) -> list[str]:
        members = "".join(f"server {each.number} {each.host}:{self.peer_port} client={each.address}\n"
                          for each in nodes)
        Path(node.data, "cluster.conf").write_text(f"cluster-id stress\n{members}{self.settings()}")
        return [self.raftd(node, "--bootstrap" if node is nodes[0] else "--init")]

    def commands(self, node: Any, nodes: list[Any]) -> list[str]:
        return [self.raftd(node)]

    def leads(self, node: Any) -> int | None:
        info = resp.info(node.address, STATUS_SECONDS)
        return int(info["raft_current_term"]) if info.get("raft_state") == "leader" else None


class Etcd(Target):
    name = title = "etcd"
    programs = ("etcd",)
    port, peer_port = 2379, 2380
    serializable = False
    # The default timeouts, which etcd's tuning guide gives for a local network, and the pre-vote of etcd 3.5.
    DEFAULTS = {"heartbeat-interval": "100", "election-timeout": "1000", "pre-vote": "true"}

    def version(self) -> str:
        return version_of("etcd")

    def flags(self) -> list[str]:
        return [f"--{key.lstrip('-')}={value}" for key, value in overridden(self.DEFAULTS, self.given).items()]

    def settings(self) -> str:
        return "\n".join([*self.flags(), f"# reads: serializable={str(self.serializable).lower()}\n"])

    def timeouts(self) -> str:
        """etcd draws each timeout from one to two times its setting."""
        given = dict(flag.partition("=")[::2] for flag in self.flags())["--election-timeout"]
        return f"election-timeout {given}ms..{2 * int(given)}ms" if given.isdigit() else f"election-timeout {given}"

    def set_election_timeout(self, ms: int) -> None:
        self.given = [f"election-timeout {ms}", f"heartbeat-interval {ms // HEARTBEATS}", *self.given]

    def commands(self, node: Any, nodes: list[Any]) -> list[str]:
        peers = {f"etcd{each.number}": f"{each.host}:{self.peer_port}" for each in nodes}
        return [command(*etcd.command(peers, f"etcd{node.number}", node.address, f"{node.data}/etcd"), *self.flags())]

    def connect(self, node: Any, seconds: float) -> Store:
        return etcd.Client(node.address, seconds, self.serializable)

    def connect_for_audit(self, node: Any, seconds: float) -> Store:
        return etcd.Client(node.address, seconds)

    def leads(self, node: Any) -> int | None:
        return etcd.status(node.address)[1]


class EtcdSerializable(Etcd):
    name, title = "etcd-serializable", "etcd, serializable reads"
    serializable = is_control = True


class RedisSentinel(Target):
    """The three-box setup of the Sentinel manual: each host runs a Redis server and a sentinel."""
    name, title = "redis-sentinel", "Redis with Sentinel"
    programs = ("redis-server",)
    is_control = True
    rejections = (b"READONLY", b"NOREPLICAS", b"LOADING", b"MASTERDOWN")
    SENTINEL_PORT = 26379
    # The manual's tutorial, its advice for limiting lost writes, and a sync before each reply like the others'.
    SENTINEL = {"down-after-milliseconds": "5000", "failover-timeout": "60000", "parallel-syncs": "1"}
    SERVER = {"appendonly": "yes", "appendfsync": "always", "min-replicas-to-write": "1", "min-replicas-max-lag": "10"}

    def version(self) -> str:
        return version_of("redis-server")

    def server_settings(self) -> str:
        return lines(overridden(self.SERVER, [line for line in self.given if line.split()[0] not in self.SENTINEL]))

    def sentinel_settings(self) -> str:
        chosen = overridden(self.SENTINEL, self.given)
        return sentinel.settings({key: chosen[key] for key in self.SENTINEL})

    def settings(self) -> str:
        return f"{self.server_settings()}{self.sentinel_settings()}# quorum: a majority of the sentinels\n"

    def timeouts(self) -> str:
        return "down-after-milliseconds " + overridden(self.SENTINEL, self.given)["down-after-milliseconds"]

    def set_election_timeout(self, ms: int) -> None:
        self.given = [f"down-after-milliseconds {ms}", *self.given]

    def prepare(self, node: Any, nodes: list[Any]) -> list[str]:
        master = nodes[0].address
        Path(node.data, "redis.conf").write_text(sentinel.server_config(node.address, master) + self.server_settings())
        Path(node.data, "sentinel.conf").write_text(
            sentinel.sentinel_config(self.sentinel_address(node), master, len(nodes)) + self.sentinel_settings())
        return []

    def commands(self, node: Any, nodes: list[Any]) -> list[str]:
        return [command("redis-server", f"{node.data}/redis.conf"),
                command("redis-server", f"{node.data}/sentinel.conf", "--sentinel")]

    def sentinel_address(self, node: Any) -> str:
        return f"{node.host}:{self.SENTINEL_PORT}"

    def connect(self, node: Any, seconds: float) -> Store:
        """As the Sentinel client specification requires: ask a sentinel, then verify the role."""
        store = RespStore(sentinel.master_of(self.sentinel_address(node)), seconds)
        try:
            if store.connection.ask("ROLE")[0] != b"master":
                raise ConnectionError("the sentinel named a replica")
        except (OSError, resp.Refusal):
            store.close()
            raise
        return store

    def connect_to_replica(self, node: Any, seconds: float) -> Store:
        return RespStore(node.address, seconds)

    def leads(self, node: Any) -> int | None:
        return 0 if ask(node.address, "ROLE")[0] == b"master" else None

    def is_healthy(self, nodes: list[Any], leaders: list[Any]) -> bool:
        return len(leaders) == 1 and sentinel.is_healthy(list(map(self.sentinel_address, nodes)), leaders[0].address)


KINDS: tuple[type[Target], ...] = (Mailraft, Etcd, EtcdSerializable, RedisSentinel)
ALL = {kind.name: kind for kind in KINDS}
