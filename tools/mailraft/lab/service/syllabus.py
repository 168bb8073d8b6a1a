"""The tests of lab 5. Each starts with server 1 as the leader, and ends by reading every key from every replica.
A student sees a test's docstring as the hint when it fails."""
from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from mailraft.lab.service.clients import Clients
from mailraft.lab.service.raft import SERVERS, Raft

SEARCH_STEPS = 200


def appends(clients: Clients, _: Raft) -> None:
    """Propose each request, and reply when its entry is applied. Every replica executes every entry, even if no client
    waits there. An entry without a command is a no-op."""
    clients.say("two clients append and read, one operation at a time")
    for client, kind, key in (("a", "get", "x"), ("a", "append", "x"), ("b", "append", "x"), ("b", "append", "y"),
                              ("a", "append", "x"), ("b", "get", "x")):
        clients.do(client, kind, key)


def many_clients(clients: Clients, raft: Raft) -> None:
    """Several requests can wait at once. Each gets the result of its own entry, as soon as that is applied."""
    clients.say("four clients send requests before anything is committed")
    waiting = [clients.start(client, kind, "x", 1) for client, kind in zip("abcd", ("append", "get", "append", "get"))]
    raft.settle()
    clients.expect_done(*waiting)


def new_leader(clients: Clients, raft: Raft) -> None:
    """Only the leader can propose. A follower refuses the request and forgets it, but applies all entries."""
    clients.do("a", "append", "x")
    clients.say("two clients ask server 2, which is a follower")
    clients.start("a", "append", "x", 2)
    clients.start("b", "get", "x", 2)
    clients.say("server 2 is elected, and the clients retry")
    raft.elect(2)
    clients.read_all()


def lost_reply(clients: Clients, raft: Raft) -> None:
    """A client that gets no reply sends the same client and seq again. Remember each client's last append and its
    result. A retry changes nothing, and gets the result of the first execution. An equal value is not a retry."""
    clients.say("an append is committed, but its reply is lost")
    clients.start("a", "append", "x", 1, loses_reply=True)
    raft.settle()
    clients.say("another client appends, and then the first one retries")
    first = clients.do("b", "append", "x")
    clients.read_all()
    clients.say("a client appends the same text again, with a new seq")
    clients.complete(clients.history.begin("b", "append", "x", first.text))


def twice_in_the_log(clients: Clients, raft: Raft) -> None:
    """A retry can arrive before the first attempt is applied, so the log can hold an append twice. Detect the
    duplicate when you apply it. Every replica must do so, not only the one that received the request."""
    clients.say("server 1 proposes an append; server 2 is elected with that entry, and receives the retry")
    append = clients.start("a", "append", "x", 1, loses_reply=True)
    raft.elect(2)
    clients.send(append, 2)
    raft.settle()
    clients.read_all()
    clients.say("a client retries twice at server 2 before anything is committed")
    append = clients.start("a", "append", "x", 2, loses_reply=True)
    clients.send(append, 2, loses_reply=True)
    clients.send(append, 2)


def late_duplicate(clients: Clients, raft: Raft) -> None:
    """The network can deliver an old request after its client has moved on. Any seq up to the client's last one is a
    duplicate, and must not replace what you remember about that client."""
    first = clients.do("a", "append", "x")
    clients.start("a", "append", "x", 1, loses_reply=True)
    raft.settle()
    clients.say("a copy of the client's first append arrives after its second")
    clients.send(first, 1)
    raft.settle()
    clients.read_all()
    clients.say("copies of both appends arrive after a get")
    clients.do("a", "get", "x")
    for operation in clients.history.appends("x"):
        clients.send(operation, 1)


def overwritten(clients: Clients, raft: Raft) -> None:
    """An index from propose is no promise: a new leader can put another entry there. Before you reply, check that the
    applied entry is the one that you proposed, by its term or by its client and seq. If not, refuse the request."""
    clients.say("server 1 proposes three requests, but server 2 is elected without them")
    for client, kind in zip("abc", ("append", "append", "get")):
        clients.start(client, kind, "x", 1)
    raft.elect(2, keep=0)
    clients.say("server 2 commits other entries at the same indexes, and server 1 applies them")
    first = clients.do("d", "append", "y")
    clients.do("e", "append", "y")
    raft.catch_up(1)
    clients.say("server 2 proposes a client's next append, but server 3 commits a late copy of its first at that index")
    clients.start("e", "append", "y", 2)
    clients.start("d", "append", "y", 2)
    raft.elect(3, keep=0)
    clients.send(first, 3)
    raft.settle(2)


def reused_index(clients: Clients, raft: Raft) -> None:
    """A server that leads again can get an index from propose that it got before. The entry there belongs to the newer
    request. The older one was lost, and its retry must be proposed again."""
    clients.say("server 1 proposes four appends, but server 2 is elected without them")
    for client in "abcd":
        clients.start(client, "append", "x", 1)
    raft.elect(2, keep=0)
    raft.settle()
    clients.say("server 1 is elected again, and proposes other appends at the same indexes")
    raft.elect(1)
    clients.start("e", "append", "y", 1)
    clients.start("f", "append", "y", 1)
    raft.settle()


def deposed_read(clients: Clients, raft: Raft) -> None:
    """A leader that is cut off does not know that it has been replaced, so its state may be stale whatever its role
    says. Reply to a get only after an entry is committed that you proposed after the get arrived."""
    clients.do("a", "append", "x")
    clients.do("a", "get", "x")
    clients.say("server 1 is cut off; server 2 is elected, and commits a get and an append")
    clients.start("c", "append", "y", 1)
    clients.start("d", "get", "x", 1)
    raft.commit()
    raft.elect(2)
    clients.do("a", "get", "x")
    clients.do("a", "append", "x")
    clients.say("two clients read from server 1, which still believes that it leads")
    clients.start("b", "get", "x", 1)
    clients.start("e", "get", "x", 1)
    raft.apply(1)
    clients.say("server 1 rejoins, and applies the entries of server 2")
    raft.catch_up(1)


def lagging_read(clients: Clients, raft: Raft) -> None:
    """A new leader has every committed entry in its log, but may not have applied them yet. A get must wait until
    it has."""
    clients.do("a", "append", "x")
    clients.say("server 2 is elected, and receives a get before it has applied anything")
    raft.elect(2)
    clients.start("b", "get", "x", 2)


def snapshots(clients: Clients, raft: Raft) -> None:
    """A snapshot replaces all entries up to its index. After a restore, the service must behave as if it had applied
    them. An index that a snapshot covers may have held another entry than the one that you proposed."""
    clients.do("a", "append", "x")
    raft.catch_up(3)
    clients.do("b", "append", "x")
    clients.do("a", "append", "y")
    clients.say("server 3 has fallen behind, and is given a snapshot of server 1")
    raft.install(3)
    clients.do("b", "append", "y")
    clients.say("server 1 restarts from its snapshot, and applies the later entries again")
    raft.restart(1)
    clients.do("a", "append", "x")
    clients.say("server 1 is cut off; server 2 is elected, takes a snapshot, and commits another append")
    raft.elect(2)
    clients.do("c", "append", "y")
    raft.snapshot(2)
    clients.do("c", "append", "x")
    clients.say("server 1 proposes two requests, and is given the snapshot, which covers their indexes")
    clients.start("a", "append", "x", 1)
    clients.start("b", "get", "x", 1)
    raft.send_snapshot(1)


def snapshot_retry(clients: Clients, raft: Raft) -> None:
    """The table that detects retries is built from the log, like the values. A snapshot replaces that log, so it must
    hold the table too, with each result, and a restore must bring it back."""
    clients.say("an append is committed, but its reply is lost")
    clients.start("a", "append", "x", 1, loses_reply=True)
    raft.settle()
    clients.do("b", "append", "x")
    clients.say("server 2 is given a snapshot and is elected, and the client retries there")
    raft.install(2)
    raft.elect(2)
    clients.read_all()
    clients.say("another reply is lost; server 2 takes a snapshot and restarts, and the client retries")
    clients.start("b", "append", "x", 2, loses_reply=True)
    raft.settle()
    raft.snapshot(2)
    raft.restart(2)
    clients.read_all()


def search(clients: Clients, raft: Raft) -> None:
    """Random requests and faults. Pass the other tests first; then follow the failed operation through the story by
    its client and seq. The same seed always gives the same run."""
    random = clients.random
    events: list[Callable[[int], None]] = [
        *[lambda number: random_request(clients, number)] * 9, *[lambda _: raft.settle()] * 2, lambda _: raft.commit(),
        *[lambda number: raft.catch_up(number, random.randint(1, 9))] * 3, raft.apply, raft.snapshot, raft.install,
        *[lambda number: raft.elect(number, keep=random.randrange(3))] * 2]
    clients.say(f"{SEARCH_STEPS} random requests and faults")
    for step in range(1, SEARCH_STEPS + 1):
        (random.choice(events) if step % 60 else raft.restart)(random.choice(SERVERS))


def random_request(clients: Clients, number: int) -> None:
    """A client's next operation, a retry, or a late copy of an old request."""
    random, client = clients.random, clients.random.choice("abcd")
    own = [operation for operation in clients.history.operations if operation.client == client]
    if own and random.random() < 0.1:
        operation = random.choice(own)
    elif own and not own[-1].is_done:
        operation = own[-1]
    else:
        operation = clients.history.begin(client, random.choice(("append", "append", "get")), random.choice("xy"))
    clients.send(operation, random.choice((number, clients.raft.leader.number)), loses_reply=random.random() < 0.2)


class Test(NamedTuple):
    play: Callable[[Clients, Raft], None]
    points: int
    about: str
    seeds: range = range(1, 2)
    kind: str = "service"

    @property
    def name(self) -> str:
        return self.play.__name__.replace("_", "-")

    @property
    def path(self) -> str:
        return self.name


TESTS = [
    Test(appends, 10, "all replicas execute the log [§2]"),
    Test(many_clients, 5, "several requests wait at once"),
    Test(new_leader, 5, "only the leader takes requests [§8]"),
    Test(lost_reply, 10, "a retry gets the first result [§8]"),
    Test(twice_in_the_log, 10, "duplicates are detected when they are applied [§8]"),
    Test(late_duplicate, 5, "an old request changes nothing [§8]"),
    Test(overwritten, 10, "a proposal can be lost [§5.3]"),
    Test(reused_index, 5, "one index, two proposals [§5.3]"),
    Test(deposed_read, 10, "a deposed leader returns no stale value [§8]"),
    Test(lagging_read, 5, "a new leader returns no stale value [§8]"),
    Test(snapshots, 5, "a snapshot replaces the log [§7]"),
    Test(snapshot_retry, 10, "a retry after a snapshot [§7, §8]"),
    Test(search, 10, "random requests and faults", range(1, 6)),
]
