"""The base of the workloads that run concurrently with the key-value clients, each with a checker of its own."""
import random
import threading
import traceback
from typing import Any, Callable, NamedTuple

from mailraft.harness import history, resp
from mailraft.harness.patience import Patience, Stuck
from mailraft.stress import checks
from mailraft.stress.counterexample import OUTCOMES, Step, shorten

TIMEOUT_SECONDS = 2
SWITCH_ONE_IN = 30  # turns, on average, before a client changes its server
UNSUPPORTED = (b"ERR", b"NOPERM")


class Reply(NamedTuple):
    status: str  # resp.DONE, REFUSED or UNKNOWN
    value: Any  # the error, unless the status is DONE
    t0: int
    t1: int
    step: Step | None = None  # for a counterexample


class Client:
    """A connection to any server. After an error, the next request goes to a newly chosen server."""

    def __init__(self, cluster: Any, name: str, seed: int) -> None:
        self.cluster, self.name = cluster, name
        self.dice = random.Random(f"{seed} {name}")
        self.connection: resp.Connection | None = None
        self.address = ""  # of its latest connection
        self.serial = 0

    def unique(self) -> str:
        self.serial += 1
        return f"{self.name}.{self.serial}"

    def close(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None

    def attempt(self, request: Callable[[resp.Connection], Any]) -> Reply:
        t0 = history.now_ns()
        try:
            if self.connection is None:
                self.address = self.dice.choice(self.cluster.servers).address
                self.connection = resp.Connection(self.address, TIMEOUT_SECONDS * self.cluster.slow)
            return Reply(resp.DONE, request(self.connection), t0, history.now_ns())
        except resp.Refusal as refusal:
            status, error = refusal.outcome(), refusal.args[0]
        except OSError as failure:
            status, error = resp.UNKNOWN if self.connection else resp.REFUSED, str(failure).encode()
        self.close()
        return Reply(status, error, t0, history.now_ns())

    def ask(self, *words: object) -> Reply:
        return self.described(self.attempt(lambda connection: connection.ask(*words)), words)

    def transaction(self, *commands: tuple[object, ...]) -> Reply:
        return self.described(self.attempt(lambda connection: connection.ask_as_one(commands)), *commands)

    def described(self, reply: Reply, *commands: tuple[object, ...]) -> Reply:
        request = "; ".join(" ".join(shorten(word).strip('"') for word in words[:4]) for words in commands)
        outcome = OUTCOMES.get(reply.status) or shorten(reply.value)
        return reply._replace(step=Step(reply.t0, reply.t1, self.address, self.name, f"{request}: {outcome}"))

    def insist(self, request: Callable[[], Reply]) -> Any:
        """Repeats an idempotent request to a healthy cluster until it succeeds."""
        patience = Patience(60 * self.cluster.slow)
        while (reply := request()).status != resp.DONE:
            if not patience.is_left():
                raise Stuck(f"client {self.name} gets no reply: {reply.value.decode(errors='replace')}")
        return reply.value


class Workload:
    """Each client calls `turn` on its own thread. They share only lists that they append to."""
    name = ""
    promise = ""
    clients = 3
    pause_seconds = 0.05  # between turns, on average

    def __init__(self, cluster: Any, seed: int) -> None:
        self.cluster, self.seed = cluster, seed
        self.over = threading.Event()
        self.threads: list[threading.Thread] = []
        self.unsupported = ""  # why the workload is skipped
        self.crashed = False

    def key(self, name: str) -> str:
        return f"{self.cluster.prefix}{self.name}:{name}"

    def requirements(self) -> list[tuple[object, ...]]:
        """Commands without lasting effect that the servers must support."""
        raise NotImplementedError

    def turn(self, client: Client, number: int) -> None:
        raise NotImplementedError

    def has_evidence(self) -> bool:
        """Whether enough has happened for the check to be able to fail."""
        raise NotImplementedError

    def check(self, client: Client) -> tuple[list[str], str]:
        """Reads the final state. Returns the violations and a summary."""
        raise NotImplementedError

    def lacks(self, commands: list[tuple[object, ...]]) -> str:
        """Describes the first command that a server does not support, or returns ""."""
        for server in self.cluster.servers:
            for words in commands:
                if error := self.rejection(server.address, words):
                    command = " ".join(map(str, words))
                    return f'server {server.number} lacks "{command}" ({error.partition(", with args")[0]})'
        return ""

    def rejection(self, address: str, words: tuple[object, ...]) -> str:
        patience = Patience(60 * self.cluster.slow)
        while True:
            try:
                with resp.Connection(address, TIMEOUT_SECONDS * self.cluster.slow) as connection:
                    reply = connection.say(*words)
                if not isinstance(reply, resp.Error) or reply.startswith(b"NOSESSION"):
                    return ""
                if reply.startswith(UNSUPPORTED):
                    return reply.decode(errors="replace")
            except OSError as error:
                reply = error
            if not patience.is_left():
                raise Stuck(f"{address} does not execute {words[0]}: {reply}")

    def start(self) -> None:
        self.unsupported = self.lacks(self.requirements())
        for number in range(0 if self.unsupported else self.clients):
            self.threads.append(threading.Thread(target=self.work, args=(number,), daemon=True))
            self.threads[-1].start()

    def work(self, number: int) -> None:
        client = Client(self.cluster, f"{self.name}{number}", self.seed)
        try:
            while not self.over.wait(client.dice.uniform(0, 2 * self.pause_seconds)):
                if client.dice.randrange(SWITCH_ONE_IN) == 0:
                    client.close()
                self.turn(client, number)
        except Exception:  # the records are incomplete, so they must not be checked
            self.crashed = True
            traceback.print_exc()
        client.close()

    def finish(self) -> checks.Verdict:
        """Call when the cluster has been healed."""
        if self.unsupported:
            return checks.Verdict(self.promise, checks.SKIPPED, self.unsupported)
        patience = Patience(60 * self.cluster.slow)
        while not self.has_evidence() and not self.crashed and patience.is_left():
            pass
        self.over.set()
        for thread in self.threads:
            thread.join()
        if self.crashed:
            return checks.Verdict(self.promise, checks.UNCLEAR, "a client of this workload crashed")
        client = Client(self.cluster, self.name, self.seed)
        try:
            wrong, summary = self.check(client)
        except Stuck as problem:
            return checks.Verdict(self.promise, checks.UNCLEAR, str(problem))
        finally:
            client.close()
        verdict: checks.Verdict = checks.decided(self.promise, wrong, self.has_evidence(), summary)
        return verdict
