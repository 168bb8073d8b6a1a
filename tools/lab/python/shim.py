"""raftpipe's JSON frames for Python. They are described in tools/lab/README.md.

To write a Raft server, subclass Server. To use the shipped one, start `raftpipe --json`, and call
`write` on its standard input and `frames` on its standard output."""
import json
import os
import random
import select
import sys
import time

CLOCKS = ("monotonic", "perf_counter", "time")


def write(file, frame):
    file.write(json.dumps(frame).encode() + b"\n")
    file.flush()


def frames(file, idle_seconds=None):
    """Yields each frame as a dict until the input ends, and None whenever it has been idle.
    Windows cannot poll a pipe, and never yields None. In real time, the grader's G frames wake the server there."""
    rest = b""
    while True:
        if sys.platform != "win32" and not select.select([file], [], [], idle_seconds)[0]:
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

    def describe_state(self):
        """Returns what the grader may draw and check besides the term. See raft.py."""
        return {}

    def run(self):
        for frame in self._shim_inputs():
            self._handle(frame)
            self.on_tick()
            self._shim_end_step()

    def _shim_inputs(self):
        """Yields the input frames, and sets the clock. In real time, it makes its own T frames."""
        # Buffered even with PYTHONUNBUFFERED, so that the grader receives a step's frames together.
        self._output = open(sys.stdout.fileno(), "wb", closefd=False)
        sys.stdout = sys.stderr  # print() goes to the story
        self._now_ms = None  # stays None in real time
        started = False
        for frame in frames(sys.stdin, 0.01):
            if frame and "now" in frame:
                self._now_ms = frame["now"]
                if frame["type"] == "I":
                    random.seed(frame["seed"])
                    self._replace_clocks()
            if frame or started and self._now_ms is None:
                started = True
                yield frame or {"type": "T"}

    def _shim_end_step(self):
        if self._now_ms is not None:
            term, leader = self.status()
            write(self._output, {**self.describe_state(), "type": "t", "term": term, "leader": leader})

    def _replace_clocks(self):
        """Makes the time module read the grader's clock, also after `from time import monotonic`."""
        real = {getattr(time, name): lambda: self._now_ms / 1000 for name in CLOCKS}
        real.update({getattr(time, name + "_ns"): lambda: self._now_ms * 1000000 for name in CLOCKS})
        for module in list(sys.modules.values()):
            names = getattr(module, "__dict__", {})
            for name, value in list(names.items()):
                if isinstance(value, type(len)) and value in real:
                    names[name] = real[value]

    def _write(self, kind, **fields):
        self._output.write(json.dumps({"type": kind, **fields}).encode() + b"\n")
        if self._now_ms is None:
            self._output.flush()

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
        elif kind in ("S", "G"):
            self._shim_report(frame["id"], self.on_command(frame["command"]) if kind == "S" and self.status()[1] else 0)

    def _shim_report(self, frame_id, index):
        term, leader = self.status()
        has_threads = "threading" in sys.modules and sys.modules["threading"].active_count() > 1
        self._write("s", id=frame_id, index=index, term=term, leader=leader, lockstep=not has_threads)
