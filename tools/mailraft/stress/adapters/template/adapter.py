"""How raftstress talks to the system. connect, get and set are required; delete the others if you do not need them.
For a queue, send and receive replace get and set: see "Test a queue" in the manual.

Each client runs in a process of its own. raftstress ends a call that hangs, so the library needs no timeouts.
Let the library's exceptions pass: raftstress records the outcome as unknown, and connects again.
"""
from __future__ import annotations

from typing import Any

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry


def connect(node: Any) -> Any:
    """Returns a client for this one server: node.id, node.host, node.port, node.peer_port and node.data."""
    # Turn off the library's retries. If it resends a write whose reply was lost, the write can take effect twice,
    # and the history then shows a violation that the servers did not cause.
    # Turn off its failover and discovery too. A client that leaves a cut-off server never sees that server's
    # stale reads. Here that means Redis with one address, not RedisCluster or Sentinel.
    return redis.Redis(node.host, node.port, retry=Retry(NoBackoff(), 0), single_connection_client=True)


def get(client: Any, key: str) -> Any:
    """Returns the value as str or bytes, or None if the key does not exist."""
    return client.get(key)


def set(client: Any, key: str, value: str) -> None:
    """Creates or overwrites the key. Returns only when the write is acknowledged."""
    client.set(key, value)


def cas(client: Any, key: str, old: str, new: str) -> bool:
    """Atomically writes `new` if the key holds `old`, and returns whether it did. Delete it if the system cannot."""
    return bool(client.execute_command("SET", key, new, "IFEQ", old))


def transact(client: Any, steps: list[tuple[str, str, Any]]) -> list[Any]:
    """Runs ("read", key, None) and ("append", key, value) steps as one transaction, and returns the reads.

    The target states the isolation that the system promises. Delete this function if it has no transactions."""
    transaction = client.pipeline()  # MULTI and EXEC
    for kind, key, value in steps:
        transaction.execute_command(*(("GET", key) if kind == "read" else ("APPEND", key, value)))
    return [reply for step, reply in zip(steps, transaction.execute()) if step[0] == "read"]


def not_executed(error: Exception) -> bool:
    """Whether the system guarantees that the failed operation had no effect. If in doubt, return False."""
    return isinstance(error, redis.exceptions.ClusterDownError) or (
        isinstance(error, redis.ResponseError) and str(error).startswith(("CLUSTERDOWN", "BUSY", "TRYAGAIN")))


def leads(client: Any) -> bool:
    """Whether this server claims to be the leader. Delete this function if the system has no leader."""
    return bool(client.info("raft")["raft_state"] == "leader")


def ready(client: Any) -> bool:
    """Whether this server has joined the cluster. Each fault waits until all servers are ready."""
    return b"ready:1" in client.execute_command("RAFT.HEALTH")


def setup(client: Any, nodes: list[Any]) -> None:
    """Forms the cluster or creates a table. Once all servers run, it is tried on each until it raises nothing."""


def strong_get(client: Any, key: str) -> Any:
    """The system's strongest read, for the final audit. With a weaker one, a stale read could pass for a lost write."""
    return client.get(key)
