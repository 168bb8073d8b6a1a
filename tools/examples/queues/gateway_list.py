"""A raftstress adapter for a list of mailraft behind raftgate (Debian: python3-redis)."""
from typing import Any, NamedTuple

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry


class Client(NamedTuple):
    gateway: Any
    server: Any  # only to ask for its state


def connect(node: Any) -> Client:
    never = Retry(NoBackoff(), 0)
    return Client(redis.Redis("127.0.0.1", retry=never, single_connection_client=True),
                  redis.Redis(node.host, node.port, retry=never, socket_timeout=1, socket_connect_timeout=1))


def send(client: Client, message: str) -> None:
    client.gateway.lpush("jobs", message)


def receive(client: Client) -> Any:
    popped = client.gateway.brpop("jobs", 0.1)
    return popped and popped[1]


def leads(client: Client) -> bool:
    return bool(client.server.info("raft")["raft_state"] == "leader")


def ready(client: Client) -> bool:
    return b"ready:1" in client.server.execute_command("RAFT.HEALTH")
