"""The standard streams of a server's process. No call blocks, except `wait`, so a stuck server cannot stop the grader.

Windows cannot poll a pipe, and uses threads instead."""
from __future__ import annotations

import collections
import contextlib
import os
import queue
import select
import subprocess
import sys
import tempfile
import threading
from collections.abc import Sequence

from mailraft.lab import child, host
from mailraft.lab.course import Failure

CHUNK_BYTES, CHUNKS_MAX = 1 << 16, 16


class Polled:
    def __init__(self, command: str, cpu_seconds: int, directory: str) -> None:
        self.process = child.start(command, cpu_seconds, cwd=directory, bufsize=0, stdin=subprocess.PIPE,
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.pipes = self.process.stdin, self.process.stdout, self.process.stderr
        self.is_full = False
        for pipe in self.pipes:
            os.set_blocking(pipe.fileno(), False)

    def write(self, unsent: bytearray) -> None:
        """Removes from `unsent` what the process has accepted."""
        if unsent:
            with contextlib.suppress(BrokenPipeError):  # the next read reports the exit
                del unsent[:self.process.stdin.write(unsent) or 0]
        self.is_full = bool(unsent)

    def read(self) -> tuple[bytes | None, bytes]:
        """Returns new standard output (None if there is none, empty at its end), and new standard error."""
        return self.process.stdout.read(CHUNK_BYTES), self.process.stderr.read(CHUNK_BYTES) or b""

    @staticmethod
    def wait(channels: Sequence[Polled], seconds: float) -> None:
        select.select([pipe for one in channels for pipe in one.pipes[1:]],
                      [one.process.stdin for one in channels if one.is_full], [], seconds)

    def close(self) -> None:
        host.end(self.process)
        for pipe in self.pipes:
            pipe.close()


class Threaded:
    """Has the methods of Polled. Standard error goes to a file, so that a printed line appears in its own step."""
    changed = threading.Condition()  # guards `output` and `closed` of every channel

    def __init__(self, command: str, cpu_seconds: int, directory: str) -> None:
        with tempfile.NamedTemporaryFile(prefix="raftlab-") as errors:  # lasts until its last handle is closed
            self.errors = open(os.open(errors.name, os.O_RDONLY | getattr(os, "O_TEMPORARY", 0)), "rb", buffering=0)
            self.process = child.start(command, cpu_seconds, cwd=directory, stdin=subprocess.PIPE,
                                       stdout=subprocess.PIPE, stderr=errors)
        self.input: queue.SimpleQueue[bytes] = queue.SimpleQueue()
        self.output: collections.deque[bytes] = collections.deque()
        self.closed = False
        for copy in (self.copy_input, self.copy_output):
            threading.Thread(target=copy, daemon=True).start()

    def copy_input(self) -> None:
        with contextlib.suppress(OSError), self.process.stdin as pipe:  # the next read reports the exit
            while data := self.input.get():
                pipe.write(data)
                pipe.flush()

    def copy_output(self) -> None:
        with self.process.stdout as pipe:
            while True:
                data = os.read(pipe.fileno(), CHUNK_BYTES)
                with self.changed:
                    self.output.append(data)
                    self.changed.notify_all()
                    self.changed.wait_for(lambda: self.closed or len(self.output) < CHUNKS_MAX)
                    if self.closed or not data:
                        return

    def write(self, unsent: bytearray) -> None:
        if unsent:
            self.input.put(bytes(unsent))
            unsent.clear()

    def read(self) -> tuple[bytes | None, bytes]:
        with self.changed:
            data = self.output.popleft() if self.output else None
            self.changed.notify_all()
        printed = bytearray()
        self.errors.seek(0, os.SEEK_CUR)  # clears the C library's end-of-file flag
        while chunk := self.errors.read(CHUNK_BYTES):
            printed += chunk
            if self.errors.tell() >= child.FILE_MIB << 20:
                raise Failure("flood", f"a server printed more than {child.FILE_MIB} MiB")
        return data, bytes(printed)

    @classmethod
    def wait(cls, channels: Sequence[Threaded], seconds: float) -> None:
        with cls.changed:
            cls.changed.wait_for(lambda: any(one.output for one in channels), seconds)

    def close(self) -> None:
        host.end(self.process)
        self.input.put(b"")
        self.errors.close()
        with self.changed:
            self.closed = True
            self.changed.notify_all()


if sys.platform == "win32":
    Channel = Threaded
else:
    Channel = Polled
