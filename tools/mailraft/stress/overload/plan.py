"""What a run does: a fixed profile, or a plan drawn from a seed."""
import random
from dataclasses import dataclass, replace

from mailraft.harness.launcher import DESIGNS
from mailraft.stress.overload.loads import MIB, ROLES, Bulk, Costly, Crowd, Dice, Garbage, Load, Pops, Reads, amount
from mailraft.stress.overload.push_loads import Broadcast, Channels, Notifications, Tracking

KINDS: tuple[type[Load], ...] = (Bulk, Crowd, Reads, Pops, Costly, Garbage, Channels, Broadcast, Notifications,
                                 Tracking)
GIB = 1 << 30
ALL_DESIGNS = (*DESIGNS, "dispatch-mailbox", "mixed")
# With less, the sizing guide asks for other settings, and values of 32 MiB are not allowed.
MEMORIES = (GIB, 2 * GIB, 4 * GIB)
# Shared by the loads of a seed. More than any one queue or buffer of a server, and within the smallest memory quota.
VOLUME = 192 * MIB


@dataclass(frozen=True)
class Link:
    """Applies to each direction of each of a server's links."""
    delay_ms: int
    rate: int  # bytes per second


@dataclass(frozen=True)
class Plan:
    loads: tuple[Load, ...]  # these run concurrently
    memory: int = GIB  # RLIMIT_DATA of each server
    design: str = "per-state"
    slow_link: tuple[int, Link] | None = None  # with the server's index in ROLES
    clock_offsets_ms: tuple[int, ...] = ()  # in the order of ROLES
    small_buffers: bool = False  # of the heavy clients' sockets, at both ends

    def cluster_lines(self) -> list[str]:
        lines = [f"{len(ROLES)} servers with {amount(self.memory)} each, design {self.design}"]
        if self.slow_link:
            at, link = self.slow_link
            lines.append(f"links of {ROLES[at]}: {link.delay_ms} ms each way, {amount(link.rate)}/s")
        if self.clock_offsets_ms:
            lines.append("clock offsets: " + ", ".join(f"{offset:+} ms" for offset in self.clock_offsets_ms))
        if self.small_buffers:
            lines.append("small socket buffers")
        return lines


PROFILES = {
    "garbage": Plan((Garbage(1, 200, 8_000_000),)),
    "pipelines": Plan((Bulk(1, 2000, 100_000), Pops(1, 400, 100_000, read_rate=400 * MIB, batch=10)), memory=2 * GIB),
    "backlog": Plan((Costly(14, 500, 1500, at=1, kind="SINTERSTORE"),)),
    "pushes": Plan((Broadcast(600, 1, 2_000_000), Notifications(2, 20_000, 1000, at=1),
                    Tracking(1, 200, MIB, read_rate=400 * MIB, at=2))),
}


def draw(seed: int) -> Plan:
    source = random.Random(seed)
    memory = source.choice(MEMORIES)
    kinds = source.sample(KINDS, source.choice((1, 2, 2, 3)))
    dice = Dice(source, VOLUME // len(kinds))
    plan = Plan(tuple(replace(kind.draw(dice), at=source.randrange(len(ROLES))) for kind in kinds), memory,
                source.choice(ALL_DESIGNS))
    if source.random() < 0.4:
        link = Link(dice.pick(1, 5, 20), dice.pick(30, 60, 120) * MIB)
        plan = replace(plan, slow_link=(source.randrange(len(ROLES)), link))
    if source.random() < 0.4:
        plan = replace(plan, clock_offsets_ms=tuple(source.randint(-50, 50) for _ in ROLES))
    return replace(plan, small_buffers=source.random() < 0.3)
