"""Lists as queues and as append-only logs. Every element is unique, and keys are retired to keep them short."""
import collections
import math
from typing import Any, Iterator, NamedTuple

from mailraft.harness import resp
from mailraft.stress.counterexample import Finding, steps_of
from mailraft.stress.workload import Client, Reply, Workload

OPERATIONS_PER_KEY = 300
BLOCK_SECONDS = 0.2


class Push(NamedTuple):
    element: bytes
    reply: Reply  # its value is the new length


def shown(sentence: str, *replies: Reply | None) -> Finding:
    return Finding(sentence, (reply.step for reply in replies if reply))


def content_violations(pushes: list[Push], elements: list[bytes], may_lack: int = 0) -> Iterator[str]:
    """Compares the pushes with all elements that were delivered or remain."""
    found = collections.Counter(elements)
    statuses = {push.element: push.reply.status for push in pushes}
    replies = {push.element: push.reply for push in pushes}
    for element, times in found.items():
        if times > 1:
            yield shown(f"{element.decode()} appeared {times} times", replies.get(element))
        if statuses.get(element, resp.REFUSED) == resp.REFUSED:
            yield shown(f"{element.decode()} appeared, but its push was rejected or never sent", replies.get(element))
    lost = [element for element, status in statuses.items() if status == resp.DONE and element not in found]
    if len(lost) > may_lack:
        yield shown(f"{len(lost)} acknowledged elements are lost, such as {lost[0].decode()}" +
                    (f"; pops without a reply explain at most {may_lack}" if may_lack else ""), replies[lost[0]])


def order_violations(pushes: list[Push], elements: list[bytes]) -> Iterator[str]:
    """An element may not follow one whose push began after its own was acknowledged."""
    replies = {push.element: push.reply for push in pushes}
    latest = None  # of the elements so far, the one whose push began last
    for element in filter(replies.__contains__, elements):
        if latest and replies[element].status == resp.DONE and replies[element].t1 < replies[latest].t0:
            yield shown(f"{element.decode()} was pushed before {latest.decode()}, but follows it",
                        replies[element], replies[latest])
        if latest is None or replies[element].t0 > replies[latest].t0:
            latest = element


def queue_violations(pushes: list[Push], pops: list[Reply], remaining: list[bytes],
                     moved: list[bytes] | None) -> Iterator[str]:
    """`moved` is the destination list if the pops were moves, which cannot lose an element."""
    done = [pop for pop in pops if pop.status == resp.DONE]
    delivered = [pop.value for pop in done if pop.value is not None]
    unknown = sum(pop.status == resp.UNKNOWN for pop in pops)
    yield from content_violations(pushes, delivered + remaining, unknown)
    yield from order_violations(pushes, (moved or []) + remaining)
    if moved is not None:
        yield from content_violations(pushes, moved + remaining)
    # An acknowledged element is certainly queued from its acknowledgement until its pop is sent.
    queued_until = {**dict.fromkeys(remaining, math.inf), **{pop.value: pop.t0 for pop in done}}
    queued = [push for push in pushes if push.reply.status == resp.DONE and push.element in queued_until]
    sent = {push.element: push.reply.t0 for push in pushes}
    for pop in done:
        since = pop.t0 if pop.value is None else sent.get(pop.value, 0)
        for push in queued:
            if push.reply.t1 < since and pop.t1 < queued_until[push.element]:
                yield shown(f"a pop returned {(pop.value or b'nothing').decode()} while {push.element.decode()} was "
                            "ahead", pop, push.reply)
                break


def list_violations(pushes: list[Push], reads: list[Reply], final: list[bytes]) -> Iterator[str]:
    yield from content_violations(pushes, final)
    yield from order_violations(pushes, final)
    lengths = [(push.reply, push.reply.value) for push in pushes if push.reply.status == resp.DONE]
    for push in pushes:
        if push.reply.status == resp.DONE and final[push.reply.value - 1:push.reply.value] != [push.element]:
            yield shown(f"{push.element.decode()} is not at its acknowledged position {push.reply.value}", push.reply)
    reads = [read for read in reads if read.status == resp.DONE]
    lengths += [(read, len(read.value)) for read in reads]
    for read in reads:
        if read.value != final[:len(read.value)]:
            yield shown(f"a read of {len(read.value)} elements is not a prefix of the final list", read)
        known = max((length for reply, length in lengths if reply.t1 < read.t0), default=0)
        if len(read.value) < known:
            yield shown(f"a read returned {len(read.value)} elements after the list had {known}", read,
                        next(reply for reply, length in lengths if length == known and reply.t1 < read.t0))


class ListWorkload(Workload):
    """Records the pushes and the other operations of each key."""

    def __init__(self, cluster: Any, seed: int) -> None:
        super().__init__(cluster, seed)
        self.pushes: list[tuple[str, Push]] = []
        self.others: list[tuple[str, Reply]] = []

    def generation(self) -> int:
        return (len(self.pushes) + len(self.others)) // OPERATIONS_PER_KEY

    def push(self, client: Client, key: str) -> None:
        element = client.unique().encode()
        self.pushes.append((key, Push(element, client.ask("rpush", key, element))))

    def by_key(self) -> dict[str, tuple[list[Push], list[Reply]]]:
        records: dict[str, tuple[list[Push], list[Reply]]] = collections.defaultdict(lambda: ([], []))
        for key, push in self.pushes:
            records[key][0].append(push)
        for key, reply in self.others:
            records[key][1].append(reply)
        return records

    def pushed(self) -> int:
        return sum(push.reply.status == resp.DONE for _, push in self.pushes)

    def received(self) -> int:
        return sum(reply.status == resp.DONE and bool(reply.value) for _, reply in self.others)

    def has_evidence(self) -> bool:
        return self.pushed() > 1 and self.received() > 0


class Queues(ListWorkload):
    name = "queues"
    promise = "a queue delivers every element once, in order"
    clients = 4
    no_blocking = ""  # why blocking pops are left out

    def requirements(self) -> list[tuple[object, ...]]:
        return [("lpop", self.key("none")), ("lmove", self.key("none"), self.key("none"), "left", "right")]

    def start(self) -> None:
        key = self.key("none")
        self.no_blocking = self.lacks([("blpop", key, 0.01), ("blmove", key, key, "left", "right", 0.01)])
        super().start()

    def turn(self, client: Client, number: int) -> None:
        key = self.key(f"{self.generation()}.{client.dice.choice(('pop', 'move'))}")
        if client.dice.randrange(2):
            self.push(client, key)
            return
        blocks = not self.no_blocking and client.dice.randrange(2)
        command, *arguments = ("lpop", key) if key.endswith("pop") else ("lmove", key, key + ".to", "left", "right")
        reply = client.ask("b" + command, *arguments, BLOCK_SECONDS) if blocks else client.ask(command, *arguments)
        if isinstance(reply.value, list):  # BLPOP also returns the key
            reply = reply._replace(value=reply.value[1])
        self.others.append((key, reply))

    def check(self, client: Client) -> tuple[list[str], str]:
        wrong: list[str] = []
        for key, (pushes, pops) in self.by_key().items():
            remaining, moved = client.insist(
                lambda: client.transaction(("lrange", key, 0, -1), ("lrange", key + ".to", 0, -1)))
            wrong += [Finding(f"{key}: {violation}", steps_of(violation)) for violation in
                      queue_violations(pushes, pops, remaining, None if key.endswith("pop") else moved)]
        left_out = f"; blocking pops were skipped: {self.no_blocking}" if self.no_blocking else ""
        return wrong, f"{self.pushed()} pushed, {self.received()} delivered{left_out}"


class ListAppend(ListWorkload):
    name = "list-append"
    promise = "a list keeps every acknowledged append, in order"
    clients = 2

    def requirements(self) -> list[tuple[object, ...]]:
        return [("lrange", self.key("none"), 0, -1)]

    def turn(self, client: Client, number: int) -> None:
        key = self.key(str(self.generation()))
        if client.dice.randrange(2):
            self.push(client, key)
        else:
            self.others.append((key, client.ask("lrange", key, 0, -1)))

    def check(self, client: Client) -> tuple[list[str], str]:
        wrong: list[str] = []
        for key, (pushes, reads) in self.by_key().items():
            final = client.insist(lambda: client.ask("lrange", key, 0, -1))
            wrong += [Finding(f"{key}: {violation}", steps_of(violation))
                      for violation in list_violations(pushes, reads, final)]
        return wrong, f"{self.pushed()} appends, {self.received()} reads"
