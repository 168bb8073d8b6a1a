"""Starts etcd, finds its leader, and reads and writes its keys."""
import base64
import contextlib
import http.client
import json
import os
from typing import Any, Sequence

from mailraft.harness.launcher import Process
from mailraft.harness.patience import free_ports
from mailraft.harness.resp import STATUS_SECONDS


def command(peers: dict[str, str], name: str, address: str, data: str) -> list[str]:
    """Starts the member `name`. `peers` maps each member's name to its peer address."""
    members = ",".join(f"{member}=http://{peer}" for member, peer in peers.items())
    peer, client = f"http://{peers[name]}", f"http://{address}"
    return ["etcd", "--name", name, "--data-dir", data, "--initial-cluster", members,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            "--listen-client-urls", client, "--advertise-client-urls", client]


def local_cluster(directory: str, *options: str) -> list[Process]:
    """Three members on loopback, not yet started."""
    peers = {f"etcd{number}": f"127.0.0.1:{port}" for number, port in enumerate(free_ports(3))}
    servers = []
    for name, port in zip(peers, free_ports(3)):
        data = os.path.join(directory, name)
        servers.append(Process([*command(peers, name, f"127.0.0.1:{port}", data), *options], data + ".log", port))
    return servers


class Client:
    """Uses etcd's JSON gateway. Every error is ambiguous."""

    def __init__(self, address: str, seconds: float, serializable: bool = False) -> None:
        self.address, self.serializable = address, serializable
        self.connection = http.client.HTTPConnection(address, timeout=seconds)
        self.connection.connect()

    def post(self, path: str, **fields: object) -> Any:
        try:
            self.connection.request("POST", path, json.dumps(fields).encode())
            response = self.connection.getresponse()
            body = response.read()
            if response.status != 200:
                raise ConnectionError(body.decode(errors="replace"))
            return json.loads(body)
        except (http.client.HTTPException, ValueError) as error:
            raise ConnectionError(repr(error)) from None

    @staticmethod
    def encode(text: str) -> str:
        return base64.b64encode(text.encode()).decode()

    def get(self, key: str) -> bytes | None:
        found = self.post("/v3/kv/range", key=self.encode(key), serializable=self.serializable).get("kvs")
        return base64.b64decode(found[0]["value"]) if found else None

    def set(self, key: str, value: str) -> None:
        self.post("/v3/kv/put", key=self.encode(key), value=self.encode(value))

    def close(self) -> None:
        self.connection.close()


def status(address: str) -> tuple[str | None, int | None]:
    """The ID of the leader that the member follows, and the term if it is the leader itself."""
    with contextlib.closing(Client(address, STATUS_SECONDS)) as client:
        reply = client.post("/v3/maintenance/status")
    leader_id = reply.get("leader")
    return leader_id, int(reply["raftTerm"]) if leader_id == reply["header"]["member_id"] else None


def leader(servers: Sequence[Process]) -> Process | None:
    """None unless every member replies and follows the same leader."""
    try:
        ids, terms = zip(*(status(server.address) for server in servers))
    except OSError:
        return None
    return next((server for server, term in zip(servers, terms) if term), None) if len(set(ids)) == 1 else None
