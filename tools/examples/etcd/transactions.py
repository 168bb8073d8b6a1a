"""A raftstress adapter for etcd's JSON gateway (Debian: etcd-server). It shows how to append without an append."""
import base64
import http.client
import json
from typing import Any


class Conflict(Exception):
    """A key has changed since it was read, so nothing was written."""


def connect(node: Any) -> Any:
    client = http.client.HTTPConnection(node.host, node.port)
    client.connect()
    return client


def post(client: Any, path: str, **fields: object) -> Any:
    client.request("POST", "/v3/" + path, json.dumps(fields).encode())
    response = client.getresponse()
    if response.status != 200:
        raise ConnectionError(response.read())
    return json.load(response)


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def entry(reply: Any) -> tuple[str, str]:
    """The value and the revision in the reply to a read."""
    found = reply.get("kvs", [{}])[0]
    return base64.b64decode(found.get("value", "")).decode(), found.get("mod_revision", "0")


def get(client: Any, key: str) -> str | None:
    return entry(post(client, "kv/range", key=encode(key)))[0] or None


def set(client: Any, key: str, value: str) -> None:
    post(client, "kv/put", key=encode(key), value=encode(value))


def transact(client: Any, steps: list[tuple[str, str, Any]]) -> list[str]:
    """Reads all keys, and then puts each changed one once, provided that no key has a new revision."""
    keys = sorted({key for _, key, _ in steps})
    replies = post(client, "kv/txn", success=[{"request_range": {"key": encode(key)}} for key in keys])["responses"]
    before = {key: entry(reply["response_range"]) for key, reply in zip(keys, replies)}
    values, reads = {key: before[key][0] for key in keys}, []
    for kind, key, value in steps:
        if kind == "read":
            reads.append(values[key])
        else:
            values[key] += value
    guards = [{"key": encode(key), "target": "MOD", "mod_revision": before[key][1]} for key in keys]
    puts = [{"request_put": {"key": encode(key), "value": encode(values[key])}}
            for key in keys if values[key] != before[key][0]]
    if puts and not post(client, "kv/txn", compare=guards, success=puts).get("succeeded"):
        raise Conflict("a key has changed")
    return reads


def not_executed(error: Exception) -> bool:
    return isinstance(error, Conflict)


def leads(client: Any) -> bool:
    status = post(client, "maintenance/status")
    return bool(status.get("leader") == status["header"]["member_id"])
