"""A raftstress adapter for ZooKeeper (Debian: zookeeper and python3-kazoo), with its ordinary reads.

It has no not_executed: kazoo raises the same errors for requests that it has sent and for those that it has not."""
from typing import Any

from kazoo.client import KazooClient
from kazoo.exceptions import BadVersionError, NodeExistsError, NoNodeError


def connect(node: Any) -> Any:
    """One host, so no failover. kazoo resends a request only if it is wrapped in client.retry."""
    client = KazooClient(f"{node.host}:{node.port}", connection_retry={"max_tries": 0})
    client.start(timeout=2)
    return client


def setup(client: Any, nodes: list[Any]) -> None:
    client.ensure_path("/barrier")


def get(client: Any, key: str) -> Any:
    try:
        return client.get("/" + key)[0]
    except NoNodeError:
        return None


def strong_get(client: Any, key: str) -> Any:
    """A write needs a quorum, and a session's read follows its write. sync() needs no quorum, so it is weaker."""
    client.set("/barrier", b"")
    return get(client, key)


def set(client: Any, key: str, value: str) -> None:
    """These two errors mean that nothing was written, so the value is written at most once."""
    try:
        client.set("/" + key, value.encode())
    except NoNodeError:
        try:
            client.create("/" + key, value.encode())
        except NodeExistsError:
            client.set("/" + key, value.encode())


def cas(client: Any, key: str, old: str, new: str) -> bool:
    """ZooKeeper compares versions, not values. The barrier keeps a stale read from causing a wrong False."""
    client.set("/barrier", b"")
    try:
        value, status = client.get("/" + key)
        if value == old.encode():
            client.set("/" + key, new.encode(), version=status.version)
            return True
    except (NoNodeError, BadVersionError):
        pass
    return False


def leads(client: Any) -> bool:
    return "Mode: leader" in client.command(b"srvr")
