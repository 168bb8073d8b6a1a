"""Tests the transactions of a system whose adapter has transact()."""
