"""A raftstress adapter for a quorum queue of RabbitMQ (Debian: rabbitmq-server and python3-pika)."""
from typing import Any

import pika

QUEUE = "jobs"


def connect(node: Any) -> Any:
    channel = pika.BlockingConnection(pika.ConnectionParameters(node.host, node.port)).channel()
    channel.confirm_delivery()
    return channel


def setup(client: Any, nodes: list[Any]) -> None:
    client.queue_declare(QUEUE, durable=True, arguments={"x-queue-type": "quorum"})


def send(client: Any, message: str) -> None:
    """Waits for the publisher confirm. Without `mandatory`, a message that reaches no queue is confirmed too."""
    client.basic_publish("", QUEUE, message, pika.BasicProperties(delivery_mode=2), mandatory=True)


def receive(client: Any) -> Any:
    method, _, body = client.basic_get(QUEUE)
    return (body, method.delivery_tag) if method else None


def acknowledge(client: Any, receipt: int) -> None:
    client.basic_ack(receipt)
