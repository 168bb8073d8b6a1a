"""The adapter of adapter.py, with transactions at SERIALIZABLE."""
from functools import partial

from adapter import connect, get, leads, not_executed, set, setup, transact_at

__all__ = ["connect", "get", "leads", "not_executed", "set", "setup", "transact"]
transact = partial(transact_at, "SERIALIZABLE")
