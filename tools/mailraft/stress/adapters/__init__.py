"""Targets whose clients are a Python file of the user: see docs/test-your-system.md."""
