"""Streams with a consumer group. Every entry is unique, and keys are retired to keep them short."""
import collections
from typing import Any, Iterator, NamedTuple

from mailraft.harness import resp
from mailraft.stress.counterexample import Finding, steps_of
from mailraft.stress.queues import ListWorkload, Push, content_violations, order_violations, shown
from mailraft.stress.workload import Client, Reply

GROUP = "workers"
BLOCK_MS = 200
CLAIM_IDLE_MS = 100


class Operation(NamedTuple):
    kind: str  # "read", "claim" or "ack"
    ids: list[bytes]  # that it returned, or was to acknowledge
    reply: Reply


class Observation(NamedTuple):
    """One row of XPENDING."""
    id: bytes
    idle_ms: int
    deliveries: int
    reply: Reply


class Final(NamedTuple):
    entries: dict[bytes, bytes]  # elements by ID, in order
    last_delivered: bytes
    pending: set[bytes]


def position(entry: bytes) -> list[int]:
    return [int(part) for part in entry.split(b"-")]


def entry_violations(entry: bytes, operations: list[Operation], final: Final) -> Iterator[str]:
    """An entry is undelivered, then pending, then acknowledged, and never goes back."""
    name = entry.decode()
    done = [operation for operation in operations if operation.reply.status == resp.DONE]
    reads = [operation.reply for operation in done if operation.kind == "read"]
    acks = [operation.reply for operation in done if operation.kind == "ack"]
    counted = [ack for ack in acks if ack.value == 1]
    may_be_acked = counted or any(operation.kind == "ack" and operation.reply.status == resp.UNKNOWN
                                  for operation in operations)
    is_delivered = position(entry) <= position(final.last_delivered)
    if len(reads) > 1:
        yield shown(f"{name} was delivered as new {len(reads)} times", *reads)
    if len(counted) > 1:
        yield shown(f"{name} was acknowledged {len(counted)} times", *counted)
    if entry not in final.entries or (not is_delivered and (done or entry in final.pending)):
        yield shown(f"{name} was delivered, but is now missing or undelivered", *reads)
    elif is_delivered and entry not in final.pending and not may_be_acked:
        yield shown(f"{name} is lost: it is neither undelivered, pending nor acknowledged", *reads)
    if acks and entry in final.pending:
        yield shown(f"{name} is pending after its acknowledgement", *acks)
    for claim in (operation.reply for operation in done if operation.kind == "claim"):
        if earlier := [ack for ack in acks if ack.t1 < claim.t0]:
            yield shown(f"{name} was claimed after its acknowledgement", earlier[0], claim)


def idle_violations(observations: list[Observation]) -> Iterator[str]:
    """Between two deliveries of an entry, its idle time only grows."""
    by_delivery = collections.defaultdict(list)
    for seen in observations:
        by_delivery[seen.id, seen.deliveries].append(seen)
    for same in by_delivery.values():
        for later in same:
            longest = max((seen for seen in same if seen.reply.t1 < later.reply.t0),
                          key=lambda seen: seen.idle_ms, default=later)
            if longest.idle_ms > later.idle_ms:
                yield shown(f"the idle time of {later.id.decode()} fell from {longest.idle_ms} to {later.idle_ms} ms",
                            longest.reply, later.reply)
                break


def group_violations(pushes: list[Push], operations: list[Operation], final: Final) -> Iterator[str]:
    yield from content_violations(pushes, list(final.entries.values()))
    yield from order_violations(pushes, list(final.entries.values()))
    by_entry: dict[bytes, list[Operation]] = {entry: [] for entry in [*final.entries, *final.pending]}
    for operation in operations:
        for entry in operation.ids:
            by_entry.setdefault(entry, []).append(operation)
    for entry, own in by_entry.items():
        yield from entry_violations(entry, own, final)


class Groups(ListWorkload):
    name = "groups"
    promise = "a consumer group keeps each entry until it is acknowledged"
    clients = 4

    def __init__(self, cluster: Any, seed: int) -> None:
        super().__init__(cluster, seed)
        self.created: list[str] = []
        self.operations: list[tuple[str, Operation]] = []
        self.observations: list[tuple[str, Observation]] = []

    def requirements(self) -> list[tuple[object, ...]]:
        return [("xack", self.key("none"), GROUP, "0-1")]

    def record(self, key: str, kind: str, ids: list[bytes], reply: Reply) -> None:
        self.operations.append((key, Operation(kind, ids, reply)))
        self.others.append((key, reply._replace(value=ids if kind == "read" else None)))

    def consume(self, client: Client, key: str) -> None:
        """A quarter of the entries are left to be claimed, as by a worker that has crashed."""
        if client.dice.randrange(3):
            block = ("block", BLOCK_MS) if client.dice.randrange(2) else ()
            reply = client.ask("xreadgroup", "group", GROUP, client.name, "count", 2, *block, "streams", key, ">")
            kind, entries = "read", reply.value[0][1] if reply.status == resp.DONE and reply.value else []
        else:
            reply = client.ask("xautoclaim", key, GROUP, client.name, CLAIM_IDLE_MS, 0, "count", 2)
            kind, entries = "claim", reply.value[1] if reply.status == resp.DONE else []
        ids = [entry[0] for entry in entries]
        self.record(key, kind, ids, reply)
        for entry in ids:
            if client.dice.randrange(4):
                self.record(key, "ack", [entry], client.ask("xack", key, GROUP, entry))

    def turn(self, client: Client, number: int) -> None:
        key, choice = self.key(str(self.generation())), client.dice.randrange(5)
        if key not in self.created:
            reply = client.ask("xgroup", "create", key, GROUP, 0, "mkstream")
            if reply.status == resp.DONE or reply.value.startswith(b"BUSYGROUP"):
                self.created.append(key)
        elif choice < 2:
            element = client.unique().encode()
            self.pushes.append((key, Push(element, client.ask("xadd", key, "*", "e", element))))
        elif choice < 4:
            self.consume(client, key)
        elif (reply := client.ask("xpending", key, GROUP, "-", "+", 5)).status == resp.DONE:
            self.observations += [(key, Observation(row[0], row[2], row[3], reply)) for row in reply.value]

    def read_final(self, client: Client, key: str) -> Final | None:
        """Returns None if the group is gone. The transaction is atomic, whatever is still in flight."""
        if not client.insist(lambda: client.ask("exists", key)) or \
                not client.insist(lambda: client.ask("xinfo", "groups", key)):
            return None
        entries, (group,), pending = client.insist(lambda: client.transaction(
            ("xrange", key, "-", "+"), ("xinfo", "groups", key), ("xpending", key, GROUP, "-", "+", 10 ** 6)))
        return Final({entry: fields[1] for entry, fields in entries}, group[group.index(b"last-delivered-id") + 1],
                     {row[0] for row in pending})

    def check(self, client: Client) -> tuple[list[str], str]:
        wrong: list[str] = []
        records = self.by_key()
        for key in sorted(set(self.created)):
            final = self.read_final(client, key)
            found = ["its consumer group is lost"] if final is None else [
                *group_violations(records[key][0], [each for own, each in self.operations if own == key], final),
                *idle_violations([each for own, each in self.observations if own == key])]
            wrong += [Finding(f"{key}: {violation}", steps_of(violation)) for violation in found]
        claimed = sum(len(operation.ids) for _, operation in self.operations if operation.kind == "claim")
        return wrong, f"{self.pushed()} added, {self.received()} reads delivered, {claimed} claimed"
