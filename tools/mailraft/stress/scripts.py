"""A Lua script moves a random amount between accounts and numbers its executions.

The amount comes from math.random, so servers that execute the script differently disagree on the balances."""
import collections
import dataclasses
import hashlib
from typing import Any

from mailraft.harness import resp
from mailraft.stress.counterexample import Finding, Step
from mailraft.stress.workload import Client, Reply, Workload

ACCOUNTS = 4
OPENING_BALANCE = 100
# KEYS are the accounts, then the counter. ARGV are the positions of the payer and the payee.
TRANSFER = f"""
local function balance(n) return tonumber(redis.call('get', KEYS[n]) or {OPENING_BALANCE}) end
local from, to = tonumber(ARGV[1]), tonumber(ARGV[2])
local amount = math.min(math.random(1, 50), balance(from))
redis.call('set', KEYS[from], balance(from) - amount)
redis.call('set', KEYS[to], balance(to) + amount)
redis.call('incr', KEYS[#KEYS])
return redis.call('mget', unpack(KEYS))
"""
SHA = hashlib.sha1(TRANSFER.encode()).hexdigest()


@dataclasses.dataclass
class State:
    transfers: int
    balances: tuple[int, ...]
    step: Step | None = dataclasses.field(default=None, compare=False)  # that returned it


def parse(values: list[bytes | None]) -> State:
    return State(int(values[-1] or 0), tuple(int(value or OPENING_BALANCE) for value in values[:-1]))


def seen_in(reply: Reply) -> State:
    return dataclasses.replace(parse(reply.value), step=reply.step)


def violations(results: list[State], unknown: int, reads: list[State], final: State) -> list[str]:
    """`results` are the replies of the acknowledged transfers; `unknown` counts those without a reply."""
    wrong: list[str] = []
    seen: dict[int, State] = {}
    for state in (*results, *reads, final):
        if sum(state.balances) != ACCOUNTS * OPENING_BALANCE or min(state.balances) < 0:
            wrong.append(Finding(f"after transfer {state.transfers} the balances are {state.balances}", [state.step]))
        if (other := seen.setdefault(state.transfers, state)) != state:
            wrong.append(Finding(f"transfer {state.transfers} left both {other.balances} and {state.balances}",
                                 (other.step, state.step)))
    wrong += [Finding(f"{times} scripts were executed as transfer {number}",
                      (state.step for state in results if state.transfers == number))
              for number, times in collections.Counter(state.transfers for state in results).items() if times > 1]
    if not max(len(results), *seen) <= final.transfers <= len(results) + unknown:
        wrong.append(Finding(f"{final.transfers} transfers remain of {len(results)} acknowledged and {unknown} unknown "
                             f"ones; the highest seen was {max(seen)}", [seen[max(seen)].step]))
    return wrong


class Scripts(Workload):
    name = "scripts"
    promise = "a script is atomic, runs once, and has the same effect on every server"
    clients = 2

    def __init__(self, cluster: Any, seed: int) -> None:
        super().__init__(cluster, seed)
        self.keys = [*(self.key(str(account)) for account in range(ACCOUNTS)), self.key("transfers")]
        self.results: list[State] = []
        self.reads: list[State] = []
        self.unknown: list[int] = []  # times

    def requirements(self) -> list[tuple[object, ...]]:
        return [("eval", "return 1", 0)]

    def turn(self, client: Client, number: int) -> None:
        if client.dice.randrange(2):
            reply = client.ask("mget", *self.keys)
            if reply.status == resp.DONE:
                self.reads.append(seen_in(reply))
            return
        arguments = (len(self.keys), *self.keys, *client.dice.sample(range(1, ACCOUNTS + 1), 2))
        reply = client.ask("evalsha", SHA, *arguments)
        if reply.status == resp.REFUSED and reply.value.startswith(b"NOSCRIPT"):
            reply = client.ask("eval", TRANSFER, *arguments)
        if reply.status == resp.DONE:
            self.results.append(seen_in(reply))
        elif reply.status == resp.UNKNOWN:
            self.unknown.append(reply.t0)

    def has_evidence(self) -> bool:
        return bool(self.results and self.reads)

    def check(self, client: Client) -> tuple[list[str], str]:
        final = parse(client.insist(lambda: client.ask("mget", *self.keys)))
        return (violations(self.results, len(self.unknown), self.reads, final),
                f"{len(self.results)} transfers, {len(self.reads)} reads")
