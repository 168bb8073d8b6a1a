"""A light client at each server, which increments a counter and reads it back.

They run in a separate process, so that their latency excludes waits for the heavy clients' interpreter lock."""
import multiprocessing
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from multiprocessing.connection import Connection

from mailraft.harness import launcher, resp

PAUSE_SECONDS = 0.05


@dataclass
class Experience:
    commands: int = 0
    worst_seconds: float = 0
    failures: int = 0
    first_failure: str = ""

    def fail(self, text: str) -> None:
        self.failures += 1
        self.first_failure = self.first_failure or text


class LightClients:
    def __init__(self, addresses: list[str], patience: float) -> None:
        """Forks, so call it before starting threads."""
        self.pipe, theirs = multiprocessing.Pipe()
        self.process = multiprocessing.get_context("fork").Process(target=serve, args=(addresses, patience, theirs),
                                                                   daemon=True)
        self.process.start()
        theirs.close()

    def finish(self) -> list[Experience]:
        self.pipe.send(None)
        experiences: list[Experience] = self.pipe.recv()
        self.process.join()
        return experiences


def serve(addresses: list[str], patience: float, pipe: Connection) -> None:
    launcher.die_with_parent()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_DFL)
    with ThreadPoolExecutor(len(addresses)) as pool:
        experiences = list(pool.map(lambda address: use(address, patience, pipe), addresses))
    pipe.recv()
    pipe.send(experiences)


def use(address: str, patience: float, pipe: Connection) -> Experience:
    """Runs until the pipe has a message or the connection fails."""
    seen = Experience()
    count = 0
    try:
        with resp.Connection(address, patience) as connection:
            while not seen.commands or not pipe.poll(PAUSE_SECONDS):
                count += 1
                for name, expected in (("INCR", count), ("GET", b"%d" % count)):
                    began = time.monotonic()
                    seen.commands += 1
                    try:
                        reply = connection.say(name, "light:" + address)
                    finally:
                        seen.worst_seconds = max(seen.worst_seconds, time.monotonic() - began)
                    if isinstance(reply, resp.Error):
                        seen.fail(f"{name}: -{reply.decode(errors='replace')}")
                    elif reply != expected and not seen.failures:  # after a failure the count is unknown
                        seen.fail(f"{name}: got {reply!r}, expected {expected!r}")
    except OSError as error:
        seen.fail(str(error))
    return seen
