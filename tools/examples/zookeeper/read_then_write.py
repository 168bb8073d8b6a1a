"""The adapter of quorum_reads.py, with a wrong compare-and-set: another client can write between its two steps."""
from typing import Any

from quorum_reads import connect, get, leads, set, setup

__all__ = ["cas", "connect", "get", "leads", "set", "setup"]


def cas(client: Any, key: str, old: str, new: str) -> bool:
    if get(client, key) != old.encode():
        return False
    set(client, key, new)
    return True
