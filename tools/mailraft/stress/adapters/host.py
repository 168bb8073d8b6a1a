"""Runs an adapter under the interpreter that its target names: host.py ADAPTER SECONDS INTERFACE

It imports the adapter within SECONDS, and reports the result on its standard input, which is a socket. Then it forks
for each socket that it receives there. The child holds one client, and replies to one JSON request per line.
It imports nothing of mailraft, and must run on Python 3.8."""
from __future__ import annotations

import array
import faulthandler
import importlib.machinery
import inspect
import json
import os
import signal
import socket
import sys
import traceback
import types
from typing import Any

REQUIRED = ("connect", "get", "set", "send", "receive")
COMMON = {"connect": ("node",), "setup": ("client", "nodes"), "ready": ("client",), "leads": ("client",),
          "not_executed": ("error",)}
# An adapter may use the names of the other interface for its own helpers.
INTERFACES: dict[str, dict[str, tuple[str, ...]]] = {
    "keys": {"get": ("client", "key"), "set": ("client", "key", "value"), "strong_get": ("client", "key"),
             "cas": ("client", "key", "old", "new"), "transact": ("client", "steps")},
    "queue": {"send": ("client", "message"), "receive": ("client",), "acknowledge": ("client", "receipt")}}
OPERATIONS = [name for functions in INTERFACES.values() for name in functions]
# If the adapter's own code raises one of these, the system under test is not to blame.
MISTAKES = (NameError, UnboundLocalError, AttributeError, TypeError, KeyError, IndexError, ZeroDivisionError,
            AssertionError, NotImplementedError, ImportError, ModuleNotFoundError)


class Mistake(Exception):
    """The adapter breaks its contract."""


def trace(error: BaseException) -> str:
    """The traceback, without the frames that lead to the adapter."""
    frames = error.__traceback__
    while frames and frames.tb_frame.f_code.co_filename in (__file__, "<frozen importlib._bootstrap>",
                                                            "<frozen importlib._bootstrap_external>"):
        frames = frames.tb_next
    return "".join(traceback.format_exception(type(error), error, frames)).rstrip()


def summary(error: BaseException) -> str:
    return f"{type(error).__name__}: {' '.join(str(error).split())[:300]}"


def load(path: str, interface: str) -> dict[str, Any]:
    """Returns the adapter's functions. Its folder comes last, so that an adapter may be named after its library."""
    sys.path[:] = [entry for entry in sys.path if entry != os.path.dirname(os.path.realpath(__file__))]
    sys.path.append(os.path.dirname(path))
    module = sys.modules["raftstress_adapter"] = types.ModuleType("raftstress_adapter")
    module.__file__ = path
    importlib.machinery.SourceFileLoader(module.__name__, path).exec_module(module)
    functions = {}
    for name, parameters in {**COMMON, **INTERFACES[interface]}.items():
        expected = f"def {name}({', '.join(parameters)})"
        if hasattr(module, name):
            functions[name] = getattr(module, name)
            try:
                inspect.signature(functions[name]).bind(*parameters)
            except (TypeError, ValueError):
                raise Mistake(f'{name} must be a function of the form "{expected}"') from None
        elif name == "get" and hasattr(module, "send") and hasattr(module, "receive"):
            raise Mistake('to test a queue, add its promise to the target, such as "delivery at least once"; '
                          f'otherwise add "{expected}"')
        elif name in REQUIRED:
            raise Mistake(f'the function {name} is missing; add "{expected}"')
    return functions


def checked_text(name: str, value: object) -> str | None:
    """Bytes become the characters with their codes."""
    if isinstance(value, str):
        value = value.encode("utf-8", "replace")
    if not (value is None or isinstance(value, (bytes, bytearray, memoryview))):
        absence = "an empty queue; a pair needs acknowledge()" if name == "receive" else "a missing key"
        raise Mistake(f"{name}() returned {value!r:.100}; it must return str or bytes, or None for {absence}")
    return None if value is None else bytes(value).decode("latin-1")


def checked_reads(steps: list[tuple[str, ...]], reads: object) -> list[str | None]:
    """A read may be a list of the appended values."""
    count = sum(step[0] == "read" for step in steps)
    if not isinstance(reads, (list, tuple)) or len(reads) != count:
        raise Mistake(f"transact() returned {reads!r:.100} for {steps}; it must return a list with one item for each "
                      "read, and raise an exception unless the transaction has committed")
    return ["".join(checked_text("transact", part) or "" for part in (read if isinstance(read, list) else [read]))
            or None for read in reads]


def checked(name: str, value: object) -> object:
    """The result of a function, for JSON."""
    if name in ("get", "strong_get"):
        return checked_text(name, value)
    if name in ("ready", "leads", "not_executed", "cas"):
        if not isinstance(value, bool):
            raise Mistake(f"{name}() returned {value!r:.100}; it must return True or False")
        return value
    if name in ("set", "send", "acknowledge") and (value is False or isinstance(value, BaseException)):
        outcome = "the write was acknowledged" if name == "set" else "the broker has confirmed it"
        raise Mistake(f"{name}() returned {value!r:.100}; it must raise an exception unless {outcome}")
    if name == "connect" and value is None:
        raise Mistake("connect() returned None; it must return the client")
    return None


class Session:
    def __init__(self, path: str, functions: dict[str, Any]) -> None:
        self.folder, self.functions = os.path.dirname(path), functions
        self.client: Any = None
        self.receipt: object = None  # of the last message; it may be any object, so it stays in this process
        self.loop: Any = None  # for an adapter with async functions

    def invoke(self, name: str, *arguments: object) -> Any:
        value = self.functions[name](*arguments)
        if inspect.isawaitable(value):
            import asyncio
            self.loop = self.loop or asyncio.new_event_loop()
            value = self.loop.run_until_complete(value)
        return value

    def call(self, name: str, arguments: list[Any]) -> object:
        if name == "connect":
            self.client = self.invoke(name, types.SimpleNamespace(**arguments[0]))
            return checked(name, self.client)
        if name == "transact":
            steps = [tuple(step) for step in arguments[0]]
            return checked_reads(steps, self.invoke(name, self.client, list(steps)))
        if name == "receive":
            value = self.invoke(name, self.client)
            is_pair = "acknowledge" in self.functions and isinstance(value, (tuple, list)) and len(value) == 2
            message, self.receipt = value if is_pair else (value, value)
            return checked_text(name, message)
        if name == "acknowledge":
            arguments = [self.receipt]
        if name == "setup":
            arguments = [[types.SimpleNamespace(**node) for node in arguments[0]]]
        return checked(name, self.invoke(name, self.client, *arguments))

    def is_mistake(self, error: Exception) -> bool:
        place = traceback.extract_tb(error.__traceback__)[-1].filename
        return isinstance(error, Mistake) or (type(error) in MISTAKES and os.path.dirname(place) == self.folder)

    def reply(self, name: str, arguments: list[Any]) -> dict[str, object]:
        try:
            try:
                return {"value": self.call(name, arguments)}
            except Exception as error:
                if self.is_mistake(error):
                    raise
                failure, text = error, trace(error)
            is_asked = name in OPERATIONS and "not_executed" in self.functions
            name = "not_executed"
            return {"error": summary(failure), "trace": text,
                    "not_executed": is_asked and checked(name, self.invoke(name, failure))}
        except Mistake as mistake:
            return {"mistake": str(mistake)}
        except BaseException as error:
            return {"mistake": f"{name}() raised {summary(error)}\n{trace(error)}"}

    def serve(self, channel: socket.socket) -> None:
        """The watchdog needs no interpreter lock, so it also ends a call that hangs in C, and logs where."""
        for line in channel.makefile("rb"):
            name, seconds, *arguments = json.loads(line)
            faulthandler.dump_traceback_later(seconds, exit=True)
            reply = self.reply(name, arguments)
            faulthandler.cancel_dump_traceback_later()
            channel.sendall(json.dumps(reply).encode() + b"\n")


def fork_sessions(control: socket.socket, path: str, functions: dict[str, Any]) -> None:
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    while True:
        data, ancillary, _, _ = control.recvmsg(1, socket.CMSG_SPACE(4))
        if not data:
            return
        with socket.socket(fileno=array.array("i", ancillary[0][2])[0]) as channel:
            channel.set_inheritable(False)
            if os.fork() == 0:
                try:
                    control.close()
                    channel.setblocking(True)
                    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
                    Session(path, functions).serve(channel)
                finally:
                    os._exit(0)


def main() -> None:
    path, control = sys.argv[1], socket.socket(fileno=os.dup(0))
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    faulthandler.enable()
    faulthandler.dump_traceback_later(float(sys.argv[2]), exit=True)
    functions: dict[str, Any] = {}
    report: dict[str, object]
    try:
        functions = load(path, sys.argv[3])
        report = {"functions": list(functions)}
    except Mistake as mistake:
        report = {"mistake": str(mistake)}
    except BaseException as error:
        report = {"mistake": f"it cannot be imported:\n{trace(error)}",
                  "missing": error.name if isinstance(error, ModuleNotFoundError) else None}
    faulthandler.cancel_dump_traceback_later()
    try:
        control.sendall(json.dumps(report).encode() + b"\n")
        fork_sessions(control, path, functions)
    finally:
        os.killpg(os.getpid(), signal.SIGKILL)  # also whatever the adapter has started


if __name__ == "__main__":
    main()
