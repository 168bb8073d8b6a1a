"""A described target whose clients are an adapter."""
import collections
import contextlib
import os
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from mailraft.harness import inputs
from mailraft.harness.patience import ANSWER_SECONDS
from mailraft.stress import description
from mailraft.stress.adapters.processes import NOT_EXECUTED, Connection, Host, Missing, NotExecuted
from mailraft.stress.target import Store

IDLE_MAX = 8  # connections to each node


class AdapterStore:
    """Borrows a connection, because a new one costs a process and the library's handshake."""

    def __init__(self, target: "Adapted", node: Any, seconds: float, read: str = "get") -> None:
        self.target, self.address, self.read = target, node.address, read
        self.seconds = max(seconds, target.call_seconds)
        self.idle = target.idle[node.number]
        try:
            self.connection = self.idle.pop()
        except IndexError:
            self.connection = target.new_connection(node)

    def get(self, key: str) -> bytes | None:
        value = self.connection.call(self.read, self.seconds, key)
        return None if value is None else str(value).encode("latin-1")

    def set(self, key: str, value: str) -> None:
        self.write("set", key, value)

    def cas(self, key: str, old: str, new: str) -> bool:
        return bool(self.write("cas", key, old, new))

    def transact(self, steps: list[tuple[str, str, str | None]]) -> list[str | None]:
        return list(self.connection.call("transact", self.seconds, steps))

    def write(self, function: str, key: str, *values: str) -> object:
        try:
            return self.connection.call(function, self.seconds, key, *values)
        except NotExecuted as refusal:
            self.target.refused[key, values[-1]] = str(refusal).removeprefix(NOT_EXECUTED.decode())
            raise

    def close(self) -> None:
        if self.connection.is_worth_keeping() and len(self.idle) < IDLE_MAX:
            self.idle.append(self.connection)
        else:
            self.connection.close()


class Adapted(description.Described):
    retry_seconds = 0.2
    interface = "keys"  # of host.INTERFACES
    host: Host

    def __init__(self, path: str, build: str, values: dict[str, list[str]]) -> None:
        super().__init__(path, build, values)
        self.adapter, python = self.locate(self.value("adapter")), self.value("python", sys.executable)
        self.python = self.locate(python) if "/" in python else python
        self.rejections = (NOT_EXECUTED,)
        self.idle: dict[int, list[Connection]] = collections.defaultdict(list)
        self.refused: dict[tuple[str, str], str] = {}  # (key, value) of a write: its error
        if not os.path.isfile(self.adapter):
            raise Missing(f"the adapter {self.adapter} does not exist")
        with tempfile.TemporaryDirectory() as directory:  # so that a mistake is reported before any server starts
            self.open(directory)
            self.close()
        self.knows_leader = "leads" in self.host.functions
        self.has_cas = "cas" in self.host.functions
        self.has_transactions = "transact" in self.host.functions
        if "isolation" in values and not self.has_transactions:
            raise inputs.BadInput(f'{path}: isolation applies only to transactions; add "def transact(client, steps)" '
                                  f"to {self.adapter}")
        self.source = inputs.read_text(self.adapter, 1)

    def open(self, directory: str) -> None:
        self.host = Host(self.python, self.adapter, self.interface, Path(directory, "adapter.log"), self.start_seconds)

    def close(self) -> None:
        self.host.close()

    def close_idle(self) -> None:
        for idle in list(self.idle.values()):
            with contextlib.suppress(IndexError):
                while True:
                    idle.pop().close()

    def mistake(self) -> str:
        return self.host.mistake

    def settings(self) -> str:
        return f"{super().settings()}\n# {self.value('adapter')}, with {', '.join(self.host.functions)}:\n{self.source}"

    def describe(self, node: Any) -> dict[str, object]:
        return {"id": node.number, "host": node.host, "port": self.port, "peer_port": self.peer_port, "data": node.data}

    def new_connection(self, node: Any) -> Connection:
        connection = Connection(self.host)
        try:
            connection.call("connect", max(ANSWER_SECONDS, self.call_seconds), self.describe(node))
        except OSError:
            connection.close()
            time.sleep(self.retry_seconds)  # some callers retry at once
            raise
        return connection

    def ask(self, node: Any, function: str) -> bool:
        with contextlib.closing(AdapterStore(self, node, self.call_seconds)) as store:
            return bool(store.connection.call(function, store.seconds))

    def connect(self, node: Any, seconds: float) -> Store:
        return AdapterStore(self, node, seconds)

    def connect_for_audit(self, node: Any, seconds: float) -> Store:
        return AdapterStore(self, node, seconds, "strong_get" if "strong_get" in self.host.functions else "get")

    def reach(self, node: Any) -> None:
        self.new_connection(node).close()

    def set_up(self, nodes: list[Any]) -> None:
        """Tries each server, because only the leader may be able to do it."""
        errors = []
        for node in nodes if "setup" in self.host.functions else []:
            try:
                with contextlib.closing(self.new_connection(node)) as connection:
                    connection.call("setup", self.start_seconds, [self.describe(each) for each in nodes])
                return
            except OSError as error:
                if self.mistake():
                    raise
                errors.append(f"server {node.number}: {error}")
        if errors:
            raise ConnectionError("; ".join(errors))

    def try_out(self, node: Any) -> None:
        """Without this, a set() that never commits would look like a system that loses writes."""
        seconds = max(ANSWER_SECONDS, self.call_seconds)
        missing, first, second = (f"trial{time.monotonic_ns()}.{number}" for number in range(3))
        with contextlib.closing(self.new_connection(node)) as writer:
            for key, text in ((first, "1.10"), (first, "2.20"), (second, "3.30")):
                writer.call("set", seconds, key, text)
        time.sleep(self.retry_seconds)  # reads need not be fresh
        with contextlib.closing(self.new_connection(node)) as reader:
            for read in [name for name in ("get", "strong_get") if name in self.host.functions]:
                for key, expected, what in ((second, "3.30", "that was written once"),
                                            (first, "2.20", "that was overwritten"),
                                            (missing, None, "that was never written")):
                    try:
                        found = reader.call(read, seconds, key)
                    except (OSError, NotExecuted) as error:
                        raise ConnectionError(f"{error}, for a key {what}") from None
                    if found != expected:
                        raise ConnectionError(f"{read}() returned {found!r} instead of {expected!r} for a key {what}")
        if self.has_cas:
            self.try_out_cas(node, seconds, first, missing)
        if self.has_transactions:
            self.try_out_transact(node, seconds, missing)

    def try_out_transact(self, node: Any, seconds: float, missing: str) -> None:
        key = missing + ".list"
        for steps, expected in (([("append", key, "1,")], []), ([("append", key, "2,")], []),
                                ([("read", key, None), ("read", missing, None)], ["1,2,", None])):
            with contextlib.closing(self.new_connection(node)) as connection:
                if (found := connection.call("transact", seconds, steps)) != expected:
                    raise ConnectionError(f"transact() read {found!r} instead of {expected!r}, for a key with two "
                                          "appends and one without any")
            time.sleep(self.retry_seconds)  # reads need not be fresh

    def try_out_cas(self, node: Any, seconds: float, key: str, missing: str) -> None:
        """`key` holds 2.20. Each call has a new connection, to show that the previous one has committed."""
        for *arguments, expected, what in ((missing, "1.10", "4.40", False, "does not exist"),
                                           (key, "1.10", "4.40", False, "has another value"),
                                           (key, "2.20", "5.50", True, "has the old value"),
                                           (key, "5.50", "6.60", True, "cas() has just given the old value")):
            with contextlib.closing(self.new_connection(node)) as connection:
                if connection.call("cas", seconds, *arguments) != expected:
                    raise ConnectionError(f"cas() returned {not expected} for a key that {what}")

    def leads(self, node: Any) -> int | None:
        if not self.knows_leader:
            return super().leads(node)
        return 0 if self.ask(node, "leads") else None

    def check_ready(self, node: Any) -> None:
        if "ready" not in self.host.functions:
            self.reach(node)
        elif not self.ask(node, "ready"):
            raise ConnectionError("ready() returned False")
