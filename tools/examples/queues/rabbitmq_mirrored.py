"""The adapter of rabbitmq.py, with a classic queue. The policy in rabbitmq.json mirrors it to all servers."""
from typing import Any

from rabbitmq import QUEUE, acknowledge, connect, receive, send

__all__ = ["acknowledge", "connect", "receive", "send", "setup"]


def setup(client: Any, nodes: list[Any]) -> None:
    client.queue_declare(QUEUE, durable=True)
