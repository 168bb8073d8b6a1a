"""The adapter of plain_reads.py, with a write before every read."""
from plain_reads import cas, connect, leads, set, setup, strong_get

__all__ = ["cas", "connect", "get", "leads", "set", "setup"]
get = strong_get
