"""Configures Redis with Sentinel, and checks whether it is ready for a failover. Addresses are HOST:PORT."""
from typing import Sequence

from mailraft.harness.resp import ask

MASTER_NAME = "stress"


def listen(address: str) -> str:
    host, port = address.rsplit(":", 1)
    return f"bind {host}\nport {port}\nprotected-mode no\n"


def server_config(address: str, master: str) -> str:
    return listen(address) + ("" if address == master else f"replicaof {' '.join(master.rsplit(':', 1))}\n")


def sentinel_config(address: str, master: str, sentinels: int) -> str:
    """The quorum is a majority of the sentinels."""
    return listen(address) + f"sentinel monitor {MASTER_NAME} {' '.join(master.rsplit(':', 1))} {sentinels // 2 + 1}\n"


def settings(values: dict[str, str]) -> str:
    return "".join(f"sentinel {key} {MASTER_NAME} {value}\n" for key, value in values.items())


def master_of(sentinel: str) -> str:
    return b":".join(ask(sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", MASTER_NAME)).decode()


def can_fail_over(sentinel: str, master: str, others: int) -> bool:
    """A sentinel that was paused does nothing for 30 s (TILT mode)."""
    def up(kind: str, flags: bytes) -> int:
        rows = [dict(zip(row[::2], row[1::2])) for row in ask(sentinel, "SENTINEL", kind, MASTER_NAME)]
        return sum(row[b"flags"] == flags and row.get(b"master-link-status", b"ok") == b"ok" for row in rows)

    return (master_of(sentinel) == master and b"sentinel_tilt:0" in ask(sentinel, "INFO", "sentinel")
            and up("REPLICAS", b"slave") == others and up("SENTINELS", b"sentinel") == others)


def is_healthy(sentinels: Sequence[str], master: str) -> bool:
    """There are as many servers as sentinels."""
    others = len(sentinels) - 1
    replication = ask(master, "INFO", "replication")
    return (b"role:master" in replication and replication.count(b"state=online") == others
            and all(can_fail_over(sentinel, master, others) for sentinel in sentinels))
