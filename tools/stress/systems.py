"""The built-in targets: mailraft, etcd, and Redis with Sentinel."""
import base64
import http.client
import json
import os
import re
import shlex
import subprocess
from pathlib import Path
from typing import Any

from lib.harness import resp
from stress.target import STATUS_SECONDS, RespStore, Store, Target, ask, overridden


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


class EtcdStore:
    """Uses etcd's JSON gateway. Every error is ambiguous."""

    def __init__(self, address: str, seconds: float, serializable: bool = False) -> None:
        self.serializable = serializable
        self.connection = http.client.HTTPConnection(address, timeout=seconds)
        self.connection.connect()

    def post(self, path: str, **fields: object) -> Any:
        try:
            self.connection.request("POST", path, json.dumps(fields).encode())
            response = self.connection.getresponse()
            body = response.read()
            if response.status != 200:
                raise ConnectionError(body.decode(errors="replace"))
            return json.loads(body)
        except (http.client.HTTPException, ValueError) as error:
            raise ConnectionError(repr(error)) from None

    @staticmethod
    def encode(text: str) -> str:
        return base64.b64encode(text.encode()).decode()

    def get(self, key: str) -> bytes | None:
        found = self.post("/v3/kv/range", key=self.encode(key), serializable=self.serializable).get("kvs")
        return base64.b64decode(found[0]["value"]) if found else None

    def set(self, key: str, value: str) -> None:
        self.post("/v3/kv/put", key=self.encode(key), value=self.encode(value))

    def close(self) -> None:
        self.connection.close()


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

    def commands(self, node: Any, nodes: list[Any]) -> list[str]:
        members = ",".join(f"etcd{each.number}=http://{each.host}:{self.peer_port}" for each in nodes)
        peer, client = f"http://{node.host}:{self.peer_port}", f"http://{node.address}"
        return [command("etcd", "--name", f"etcd{node.number}", "--data-dir", f"{node.data}/etcd",
                        "--initial-cluster", members, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                        "--listen-client-urls", client, "--advertise-client-urls", client, *self.flags())]

    def connect(self, node: Any, seconds: float) -> Store:
        return EtcdStore(node.address, seconds, self.serializable)

    def connect_for_audit(self, node: Any, seconds: float) -> Store:
        return EtcdStore(node.address, seconds)

    def leads(self, node: Any) -> int | None:
        store = EtcdStore(node.address, STATUS_SECONDS)
        try:
            status = store.post("/v3/maintenance/status")
        finally:
            store.close()
        return int(status["raftTerm"]) if status.get("leader") == status["header"]["member_id"] else None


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
    MASTER = "stress"
    # The manual's tutorial, its advice for limiting lost writes, and a sync before each reply like the others'.
    SENTINEL = {"down-after-milliseconds": "5000", "failover-timeout": "60000", "parallel-syncs": "1"}
    SERVER = {"appendonly": "yes", "appendfsync": "always", "min-replicas-to-write": "1", "min-replicas-max-lag": "10"}

    def version(self) -> str:
        return version_of("redis-server")

    def server_settings(self) -> str:
        return lines(overridden(self.SERVER, [line for line in self.given if line.split()[0] not in self.SENTINEL]))

    def sentinel_settings(self) -> str:
        chosen = overridden(self.SENTINEL, self.given)
        return "".join(f"sentinel {key} {self.MASTER} {chosen[key]}\n" for key in self.SENTINEL)

    def settings(self) -> str:
        return f"{self.server_settings()}{self.sentinel_settings()}# quorum: a majority of the sentinels\n"

    def prepare(self, node: Any, nodes: list[Any]) -> list[str]:
        common, first = f"bind {node.host}\nprotected-mode no\n", f"{nodes[0].host} {self.port}"
        replica = "" if node is nodes[0] else f"replicaof {first}\n"
        Path(node.data, "redis.conf").write_text(f"{common}port {self.port}\n{replica}{self.server_settings()}")
        Path(node.data, "sentinel.conf").write_text(
            f"{common}port {self.SENTINEL_PORT}\nsentinel monitor {self.MASTER} {first} {len(nodes) // 2 + 1}\n"
            + self.sentinel_settings())
        return []

    def commands(self, node: Any, nodes: list[Any]) -> list[str]:
        return [command("redis-server", f"{node.data}/redis.conf"),
                command("redis-server", f"{node.data}/sentinel.conf", "--sentinel")]

    def sentinel(self, node: Any, *words: str) -> Any:
        return ask(f"{node.host}:{self.SENTINEL_PORT}", *words)

    def master(self, node: Any) -> str:
        return b":".join(self.sentinel(node, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", self.MASTER)).decode()

    def connect(self, node: Any, seconds: float) -> Store:
        """As the Sentinel client specification requires: ask a sentinel, then verify the role."""
        store = RespStore(self.master(node), seconds)
        try:
            if store.connection.ask("ROLE")[0] != b"master":
                raise ConnectionError("the sentinel named a replica")
        except (OSError, resp.Refusal):
            store.close()
            raise
        return store

    def leads(self, node: Any) -> int | None:
        return 0 if ask(node.address, "ROLE")[0] == b"master" else None

    def is_healthy(self, nodes: list[Any], leaders: list[Any]) -> bool:
        return (len(leaders) == 1 and all(self.can_fail_over(node, leaders[0], len(nodes) - 1) for node in nodes)
                and ask(leaders[0].address, "INFO", "replication").count(b"state=online") == len(nodes) - 1)

    def can_fail_over(self, node: Any, leader: Any, others: int) -> bool:
        """A sentinel that was paused does nothing for 30 s (TILT mode)."""
        def up(kind: str, flags: bytes) -> int:
            rows = [dict(zip(row[::2], row[1::2])) for row in self.sentinel(node, "SENTINEL", kind, self.MASTER)]
            return sum(row[b"flags"] == flags and row.get(b"master-link-status", b"ok") == b"ok" for row in rows)

        return (self.master(node) == leader.address and b"sentinel_tilt:0" in self.sentinel(node, "INFO", "sentinel")
                and up("REPLICAS", b"slave") == others and up("SENTINELS", b"sentinel") == others)


KINDS: tuple[type[Target], ...] = (Mailraft, Etcd, EtcdSerializable, RedisSentinel)
ALL = {kind.name: kind for kind in KINDS}
