"""raftpipe's JSON frames for Python. They are described in tools/lab/README.md.

To write a Raft server, subclass Server. To use the shipped one, start `raftpipe --json`, and call
`write` on its standard input and `frames` on its standard output."""
import json
import os
import select
import sys


def write(file, frame):
    file.write(json.dumps(frame).encode() + b"\n")
    file.flush()


def frames(file, idle_seconds=None):
    """Yields each frame as a dict until the input ends, and None whenever it has been idle."""
    rest = b""
    while True:
        if not select.select([file], [], [], idle_seconds)[0]:
            yield None
            continue
        data = os.read(file.fileno(), 1 << 16)
        if not data:
            return
        *lines, rest = (rest + data).split(b"\n")
        yield from map(json.loads, lines)


class Server:
    """Calls the methods listed in raft.py, one at a time: you need no threads and no locks."""

    def send(self, to, message):
        """Sends a request, which is any JSON value. Its reply may reach on_reply late, twice or never."""
        self._write("Q", to=to, message=message)

    def save(self, state, snapshot=""):
        """Replaces what is on the disk. `state` is any JSON value."""
        self._write("D", state=state, snapshot=snapshot)

    def apply(self, index, command):
        """Gives the next committed command to the application."""
        self._write("A", index=index, command=command)

    def install(self, index, term, snapshot):
        """Replaces the application's state with a snapshot from the leader."""
        self._write("a", index=index, term=term, snapshot=snapshot)

    def run(self):
        self._output, sys.stdout = sys.stdout.buffer, sys.stderr  # print() goes to the story
        started = False
        for frame in frames(sys.stdin, 0.01):
            if frame:
                self._handle(frame)
                started = True
            if started:
                self.on_tick()

    def _write(self, kind, **fields):
        write(self._output, {"type": kind, **fields})

    def _handle(self, frame):
        kind = frame["type"]
        if kind == "I":
            self.on_start(frame["me"], frame["count"], frame["state"] or None, frame["snapshot"])
        elif kind == "R":
            self._write("r", id=frame["id"], message=self.on_request(frame["from"], frame["message"]))
        elif kind == "P":
            self.on_reply(frame["from"], frame["message"])
        elif kind == "N":
            self.on_snapshot(frame["index"], frame["snapshot"])
        else:
            term, leader = self.status()
            index = self.on_command(frame["command"]) if kind == "S" and leader else 0
            self._write("s", id=frame["id"], index=index, term=term, leader=leader)
