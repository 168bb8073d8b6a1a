"""The adapter of plain_reads.py, with a write before every read."""
from plain_reads import connect, leads, set, setup, strong_get

__all__ = ["connect", "get", "leads", "set", "setup"]
get = strong_get
