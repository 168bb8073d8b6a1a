"""Compare-and-set under contention, as clients compete for a lock.

Random clients would rarely meet within the millisecond that a non-atomic implementation leaves open. So each server has
two contenders, because followers may refuse. All read one key, and then try to replace its value at the same moment."""
import collections
import time

from mailraft.harness import resp
from mailraft.stress import checks
from mailraft.stress.counterexample import Operation, finding

CONTENDERS_A_NODE = 2
SHARE = 0.25  # of --rate
TURNS_A_KEY = 40  # longer histories of one key take long to check


class Contender:
    """In even turns it reads, and in odd ones it writes. A turn begins at the same time for all contenders."""

    def __init__(self, began: float, turn_seconds: float) -> None:
        self.began, self.turn_seconds = began, turn_seconds
        self.turn = 0
        self.seen: tuple[str, bytes | None] | None = None  # the key and the value of the last read

    def pause(self) -> float:
        """The seconds until its next turn."""
        now = time.monotonic() - self.began
        self.turn = int(now / self.turn_seconds) + 1
        self.turn += self.turn % 2 != (self.seen is not None)
        return self.turn * self.turn_seconds - now

    def choose(self, unique: str) -> tuple[str, ...]:
        if self.seen is None:
            return "get", f"lock{self.turn // TURNS_A_KEY}"
        (key, value), self.seen = self.seen, None
        return ("set", key, unique) if value is None else ("cas", key, value.decode("latin-1"), unique)

    def learn(self, operation: tuple[str, ...], reply: object) -> None:
        if operation[0] == "get":
            self.seen = operation[1], reply if isinstance(reply, bytes) else None


def has_race(attempts: list[Operation]) -> bool:
    """Whether two attempts on one value overlapped. Otherwise, even a read followed by a write would pass."""
    ordered = sorted(attempts, key=lambda attempt: (attempt["k"], attempt["old"], attempt["t0"]))
    return any((a["k"], a["old"]) == (b["k"], b["old"]) and b["t0"] < a["t1"] for a, b in zip(ordered, ordered[1:]))


def one_winner(operations: list[Operation]) -> checks.Verdict:
    """No value is written twice, so it can be replaced only once."""
    attempts = [operation for operation in operations if operation["op"] == "cas" and operation["st"] == resp.DONE]
    winners = collections.defaultdict(list)
    for attempt in attempts:
        if attempt["ok"]:
            winners[attempt["k"], attempt["old"]].append(attempt)
    shared = [some for some in winners.values() if len(some) > 1]
    wrong = [finding(f"{len(shared)} of {len(winners)} values were replaced more than once, such as one of "
                     f"{some[0]['k']}", *some[:2]) for some in shared[:1]]
    raced = has_race(attempts)
    verdict: checks.Verdict = checks.decided(
        checks.ONE_WINNER, wrong, raced and 0 < len(winners) < len(attempts),
        f"{len(winners)} of {len(attempts)} attempts succeeded" + ("" if raced else ", and no two were concurrent"))
    return verdict
