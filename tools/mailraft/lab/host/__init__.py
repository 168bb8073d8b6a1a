"""Process limits, process groups and locks. posix.py documents the functions, and windows.py has the same ones."""
import sys

if sys.platform == "win32":
    from mailraft.lab.host.windows import command_line, end, lock, start
else:
    from mailraft.lab.host.posix import command_line, end, lock, start

__all__ = ["command_line", "end", "lock", "start"]
