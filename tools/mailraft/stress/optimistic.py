"""Optimistic transactions: WATCH two keys, read both, and write the next version to one of them.

Each version names the one that its writer read, so the committed versions must form a single chain. A fork is a
lost update if both writers chose the same key, and write skew otherwise."""
import time
from typing import Any, NamedTuple

from mailraft.harness import resp
from mailraft.stress.counterexample import Finding, Step
from mailraft.stress.workload import Client, Workload

ABORTED = "aborted"
INITIAL = "0 initial"


class Attempt(NamedTuple):
    read: str
    written: str  # "VERSION UNIQUE"
    status: str  # ABORTED, or a status of resp
    steps: tuple[Step | None, ...] = ()


def version(value: str) -> int:
    return int(value.split()[0])


def newest(values: list[bytes | None]) -> str:
    return max((value.decode() if value else INITIAL for value in values), key=version)


def violations(attempts: list[Attempt], final: str) -> list[str]:
    writers = {attempt.written: attempt for attempt in attempts}
    chain = {INITIAL}
    wrong: list[str] = []
    while final not in chain:
        if final not in writers:
            return [f'version "{final}" was never written']
        chain.add(final)
        final = writers[final].read
    for attempt in attempts:
        sentences = []
        if attempt.status == resp.DONE and attempt.written not in chain:
            sentences.append(f'EXEC committed "{attempt.written}", but the final version does not descend from it')
        if attempt.status in (ABORTED, resp.REFUSED) and attempt.written in chain:
            sentences.append(f'EXEC of "{attempt.written}" was aborted or rejected, but took effect')
        if attempt.read not in chain:
            sentences.append(f'version "{attempt.read}" was read, but the final version does not descend from it')
        wrong += [Finding(sentence, attempt.steps) for sentence in sentences]
    return wrong


class Optimistic(Workload):
    name = "watch-exec"
    promise = "WATCH and EXEC lose no update"

    def __init__(self, cluster: Any, seed: int) -> None:
        super().__init__(cluster, seed)
        self.keys = self.key("a"), self.key("b")
        self.attempts: list[Attempt] = []

    def requirements(self) -> list[tuple[object, ...]]:
        return [("watch", *self.keys)]

    def turn(self, client: Client, number: int) -> None:
        # A failure ends the turn, so EXEC is always sent on the connection of its WATCH.
        if client.ask("watch", *self.keys).status != resp.DONE:
            return
        values = client.ask("mget", *self.keys)
        if values.status != resp.DONE:
            return
        read = newest(values.value)
        written = f"{version(read) + 1} {client.unique()}"
        time.sleep(client.dice.choice((0, 0.005, 0.02, 0.2)))  # leaves time for conflicts and failovers
        reply = client.transaction(("set", client.dice.choice(self.keys), written))
        self.attempts.append(Attempt(read, written, ABORTED if reply.value is None else reply.status,
                                     (values.step, reply.step)))

    def count(self, status: str) -> int:
        return sum(attempt.status == status for attempt in self.attempts)

    def has_evidence(self) -> bool:
        return self.count(resp.DONE) > 1 and self.count(ABORTED) > 0

    def check(self, client: Client) -> tuple[list[str], str]:
        final = newest(client.insist(lambda: client.ask("mget", *self.keys)))
        return violations(self.attempts, final), f"{self.count(resp.DONE)} committed, {self.count(ABORTED)} aborted"
