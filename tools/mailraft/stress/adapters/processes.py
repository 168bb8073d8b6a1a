"""Starts host.py, and calls the adapter's functions in its children.

Thread: any may open a connection, and one at a time may use it."""
import json
import socket
import subprocess
import time
from pathlib import Path
from typing import Any

from mailraft.harness import inputs, resp

NOT_EXECUTED = b"not executed: "
SLACK_SECONDS = 10  # for a child's own watchdog, on a busy host
LOG_LINES = 20
REFUSING_SECONDS = 2  # a connection that gets only refusals is replaced after this long


class Missing(Exception):
    """The interpreter or a library is not installed."""


class NotExecuted(resp.Refusal):
    def __str__(self) -> str:
        return str(self.args[0].decode())


def tail(text: str) -> str:
    return "\n".join(line[:500] for line in text.rstrip().splitlines()[-LOG_LINES:])


class Host:
    """Raises Missing, or BadInput if the adapter cannot be loaded."""

    def __init__(self, python: str, adapter: str, interface: str, log: Path, seconds: float) -> None:
        self.log = log
        self.control, theirs = socket.socketpair()
        self.is_closed = False
        self.mistake = ""  # the first one
        self.errors: dict[tuple[str, str, str], list[Any]] = {}  # (function, type, outcome): [count, first message]
        with theirs, open(log, "ab") as output:
            try:
                self.process = subprocess.Popen(
                    [python, "-B", "-u", str(Path(__file__).with_name("host.py")), adapter, str(seconds), interface],
                    stdin=theirs.fileno(), stdout=output, stderr=output, cwd=Path(adapter).parent,
                    start_new_session=True)
            except OSError as error:
                raise Missing(f'the interpreter {python} cannot be run: {error.strerror}; correct the "python" line '
                              "of the target") from None
        with self.control.makefile("rb") as replies:
            report = json.loads(replies.readline() or "{}")
        self.functions: list[str] = report.get("functions", [])
        if not self.functions:
            self.close()
            if report.get("missing"):
                raise Missing(f'{adapter} imports {report["missing"]}, which {python} does not have; install it, or '
                              'name another interpreter in the "python" line of the target')
            raise inputs.BadInput(f"{adapter}: " + report.get("mistake", (
                f"{python} exited, or took more than {seconds:g} s, while importing it:\n{tail(self.log_text())}")))

    def log_text(self) -> str:
        return self.log.read_text("utf-8", "replace")

    def note_error(self, function: str, message: str, outcome: str, trace: str = "") -> None:
        """Logs only the first traceback of each kind."""
        seen = self.errors.setdefault((function, message.partition(":")[0], outcome), [0, message])
        seen[0] += 1
        if seen[0] == 1 and trace and not self.is_closed:
            with open(self.log, "a", encoding="utf-8", errors="replace") as log:
                log.write(f"The first such error of {function}():\n{trace}\n")

    def note_mistake(self, mistake: str) -> None:
        if not self.is_closed:
            self.mistake = self.mistake or mistake

    def close(self) -> None:
        """The host ends its children."""
        self.is_closed = True
        self.control.close()
        self.process.wait()


class Connection:
    """A child process. Its calls raise OSError if the outcome is unknown, and NotExecuted otherwise."""

    def __init__(self, host: Host) -> None:
        self.host = host
        self.is_usable = True
        self.worked_at = time.monotonic()
        self.channel, theirs = socket.socketpair()
        self.replies = self.channel.makefile("rb")
        with theirs:
            socket.send_fds(host.control, [b"c"], [theirs.fileno()])

    def exchange(self, name: str, seconds: float, arguments: tuple[object, ...]) -> dict[str, Any]:
        began = time.monotonic()
        try:
            self.channel.settimeout(seconds + SLACK_SECONDS)
            self.channel.sendall(json.dumps([name, seconds, *arguments]).encode() + b"\n")
            line = self.replies.readline()
        except OSError:
            line = b""
        if line.endswith(b"\n"):
            return dict(json.loads(line))
        if time.monotonic() - began < seconds:
            return {"mistake": f"the adapter's process exited in {name}()"}
        return {"error": f"timeout: ended after {seconds:g} s"}

    def call(self, name: str, seconds: float, *arguments: object) -> Any:
        reply = self.exchange(name, seconds, arguments)
        if "value" in reply:
            self.worked_at = time.monotonic()
            return reply["value"]
        if "mistake" in reply:
            self.is_usable = False
            self.host.note_mistake(reply["mistake"])
            raise ConnectionError(reply["mistake"])
        is_refused = reply.get("not_executed")
        self.host.note_error(name, reply["error"], "not executed" if is_refused else "unknown", reply.get("trace", ""))
        if is_refused:
            raise NotExecuted(NOT_EXECUTED + f"{name}(): {reply['error']}".encode(errors="replace"))
        self.is_usable = False
        raise ConnectionError(f"{name}(): {reply['error']}")

    def is_worth_keeping(self) -> bool:
        return self.is_usable and time.monotonic() < self.worked_at + REFUSING_SECONDS

    def close(self) -> None:
        self.replies.close()
        self.channel.close()
