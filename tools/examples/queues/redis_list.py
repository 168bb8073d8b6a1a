"""A raftstress adapter for a Redis list with Sentinel. A pop consumes its message, so there is no acknowledge()."""
from typing import Any

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

SENTINEL_PORT = 26379


def connect(node: Any) -> Any:
    return redis.Redis(node.host, node.port, retry=Retry(NoBackoff(), 0), single_connection_client=True)


def send(client: Any, message: str) -> None:
    client.lpush("jobs", message)


def receive(client: Any) -> Any:
    return client.rpop("jobs")


def not_executed(error: Exception) -> bool:
    return isinstance(error, (redis.ReadOnlyError, redis.BusyLoadingError))


def leads(client: Any) -> bool:
    return bool(client.info("replication")["role"] == "master")


def ready(client: Any) -> bool:
    """A replica must have its master's data, and the server's sentinel must know the others."""
    with redis.Redis(client.connection.host, SENTINEL_PORT) as sentinel:
        master = sentinel.sentinel_master("jobs")
    is_linked = client.info("replication").get("master_link_status", "up") == "up"
    return bool(is_linked and master["num-slaves"] == master["num-other-sentinels"] > 0)
