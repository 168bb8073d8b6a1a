"""What raftstress needs to know of a system in order to test it with GET and SET."""
import contextlib
import socket
from typing import Any, Protocol

from mailraft.harness import resp

STRICT = "strictly serializable"
ISOLATION_LEVELS = ("read committed", "snapshot isolation", "serializable", STRICT)


class Store(Protocol):
    """A client connection. Its methods raise OSError or resp.Refusal."""
    address: str  # of the server that it talks to

    def get(self, key: str) -> bytes | None: ...

    def set(self, key: str, value: str) -> None: ...

    def close(self) -> None: ...


class RespStore:
    def __init__(self, address: str, seconds: float) -> None:
        self.address = address
        self.connection = resp.Connection(address, seconds)

    def get(self, key: str) -> bytes | None:
        reply = self.connection.ask("GET", key)
        return reply if reply is None or isinstance(reply, bytes) else str(reply).encode()

    def set(self, key: str, value: str) -> None:
        reply = self.connection.ask("SET", key, value)
        if reply != b"OK":
            raise ConnectionError(f"SET returned {reply!r} instead of OK")

    def close(self) -> None:
        self.connection.close()


def overridden(defaults: dict[str, str], lines: list[str]) -> dict[str, str]:
    """The settings after applying lines of the form "KEY VALUE"."""
    return {**defaults, **{line.split()[0]: " ".join(line.split()[1:]) for line in lines}}


class Target:
    """A node has a `number`, a `host`, a client `address` and a `data` directory."""
    name = ""
    title = ""
    programs: tuple[str, ...] = ()  # that must be on the PATH
    is_control = False  # known not to be linearizable, so a comparison must catch it
    port, peer_port = 6379, 7000
    rejections: tuple[bytes, ...] = ()  # error prefixes that mean "not executed"; other errors are ambiguous
    directory: str | None = None  # where its commands run; None: in the node's data directory
    user = ""  # runs its commands; "": this process's user
    has_sidecar = False  # a program beside the clients, which may take them to any node
    knows_leader = True  # otherwise every node that accepts a write counts as a leader
    fails_over = True  # whether another server takes over from a failed leader without an operator
    has_cas = False  # whether its stores have cas(key, old, new), which returns whether it wrote
    isolation = STRICT  # that its transactions promise, if its stores have transact(steps)
    start_seconds = 60  # the limit for starting the cluster
    call_seconds = 1  # the timeout of a client's operation
    retry_seconds = 0.05  # a client's pause after an error

    def __init__(self, build: str, settings: list[str]) -> None:
        self.build, self.given = build, settings

    @property
    def is_linearizable(self) -> bool:
        """Weaker isolation allows stale reads of single keys too."""
        return self.isolation == STRICT

    def version(self) -> str:
        return ""

    def settings(self) -> str:
        """For the report: everything that differs from the system's defaults."""
        raise NotImplementedError

    def timeouts(self) -> str:
        """For the report: the timeouts that decide how soon a failed leader is replaced."""
        raise NotImplementedError

    def set_election_timeout(self, ms: int) -> None:
        """Makes a server suspect its leader after `ms` of silence. Raises ValueError if the target cannot."""
        raise NotImplementedError

    def prepare(self, node: Any, nodes: list[Any]) -> list[str]:
        """Writes the node's configuration. Returns the shell commands to run before its first start."""
        return []

    def commands(self, node: Any, nodes: list[Any]) -> list[str]:
        """The shell commands of the node's processes. Faults hit all of them."""
        raise NotImplementedError

    def bootstrap(self, node: Any, nodes: list[Any]) -> list[str]:
        """The commands that replace those for the first start of the first node, if any."""
        return []

    def sidecars(self, node: Any, nodes: list[Any]) -> list[str]:
        """The shell commands that run beside the clients. No fault hits them."""
        return []

    def open(self, directory: str) -> None:
        """Called before any node starts, in the network namespace of the clients."""

    def close(self) -> None:
        """Called when the nodes have ended."""

    def mistake(self) -> str:
        """What is wrong with the target itself, if that has shown during the run."""
        return ""

    def reach(self, node: Any) -> None:
        """Raises OSError until the node accepts clients."""
        socket.create_connection((node.host, self.port), resp.STATUS_SECONDS).close()

    def set_up(self, nodes: list[Any]) -> None:
        """Called when all nodes accept clients, until it raises neither OSError nor resp.Refusal."""

    def try_out(self, node: Any) -> None:
        """Called with the leader before the clients start, until it raises neither OSError nor resp.Refusal."""

    def connect(self, node: Any, seconds: float) -> Store:
        return RespStore(node.address, seconds)

    def connect_for_audit(self, node: Any, seconds: float) -> Store:
        """A connection with the system's strongest reads."""
        return self.connect(node, seconds)

    def connect_to_replica(self, node: Any, seconds: float) -> Store:
        """A connection to this very node, whatever its role."""
        return self.connect_for_audit(node, seconds)

    def write(self, node: Any, seconds: float, value: str = "") -> None:
        """Each node has a key of its own, because some systems abort concurrent writes to one key."""
        with contextlib.closing(self.connect(node, seconds)) as store:
            store.set(f"probe{node.number}", value or str(node.number))

    def leads(self, node: Any) -> int | None:
        """The node's term (0 if the system has none) if it claims to lead, otherwise None."""
        raise NotImplementedError

    def is_healthy(self, nodes: list[Any], leaders: list[Any]) -> bool:
        """Whether the cluster is ready for another fault. May raise OSError or resp.Refusal instead."""
        for node in nodes:
            self.write(node, resp.STATUS_SECONDS)
        return len(leaders) == 1
