"""Calls functions in processes of their own, which end with this one.

multiprocessing.Pool forks from a helper thread. Its workers would be killed when that thread ends, and deadlock it."""
import multiprocessing
import os
import signal
from multiprocessing.connection import Connection, wait
from typing import Any, Callable, Iterator, Sequence

from mailraft.harness import launcher


def work(function: Callable[[], Any], results: Connection) -> None:
    launcher.die_with_parent()
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGINT])
    try:
        results.send(function())
    except Exception as error:
        results.send(error)
    os._exit(0)


def call_all(functions: Sequence[Callable[[], Any]], at_a_time: int) -> Iterator[tuple[int, Any]]:
    """Yields each function's position and result as it finishes, and raises what a function raised."""
    waiting = list(enumerate(functions))
    running: dict[Any, int] = {}
    while waiting or running:
        while waiting and len(running) < at_a_time:
            reader, writer = multiprocessing.Pipe(duplex=False)
            running[reader], function = waiting.pop(0)
            signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])  # Python's fork hooks would swallow a Ctrl-C
            with writer:
                multiprocessing.get_context("fork").Process(target=work, args=(function, writer), daemon=True).start()
            signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGINT])
        ready: Any = wait(list(running))[0]
        with ready:
            result = ready.recv()
        if isinstance(result, Exception):
            raise result
        yield running.pop(ready), result
