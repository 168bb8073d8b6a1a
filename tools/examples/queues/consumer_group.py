"""A raftstress adapter for a consumer group of mailraft's streams (Debian: python3-redis)."""
from typing import Any

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

STREAM, GROUP, CONSUMER = "jobs", "workers", "worker"
OVERDUE_MS = 1000


def connect(node: Any) -> Any:
    return redis.Redis(node.host, node.port, retry=Retry(NoBackoff(), 0), single_connection_client=True)


def setup(client: Any, nodes: list[Any]) -> None:
    if not client.exists(STREAM):
        client.xgroup_create(STREAM, GROUP, "0", mkstream=True)


def send(client: Any, message: str) -> None:
    client.xadd(STREAM, {"job": message})


def receive(client: Any) -> Any:
    """A stream redelivers only on request, so this first claims an entry whose acknowledgement is overdue."""
    entries = client.xautoclaim(STREAM, GROUP, CONSUMER, OVERDUE_MS, count=1)[1]
    if not entries:
        entries = [entry for _, new in client.xreadgroup(GROUP, CONSUMER, {STREAM: ">"}, count=1) for entry in new]
    return next(((fields[b"job"], entry_id) for entry_id, fields in entries), None)


def acknowledge(client: Any, receipt: bytes) -> None:
    client.xack(STREAM, GROUP, receipt)


def leads(client: Any) -> bool:
    return bool(client.info("raft")["raft_state"] == "leader")


def ready(client: Any) -> bool:
    return b"ready:1" in client.execute_command("RAFT.HEALTH")
