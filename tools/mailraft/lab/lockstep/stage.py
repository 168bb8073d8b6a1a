"""The operations from which the staged tests are written.

On a stage, a clock runs only when the test advances it, and a message arrives only when the test delivers it.
Operations are defined by their outcome, such as "until server 3 leads". They need no message format, and work with
or without pre-vote, leader stickiness, no-op entries and batching."""
from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Iterator, Sequence

from mailraft.lab.bench import Command
from mailraft.lab.course import Failure
from mailraft.lab.lockstep.checks import fail
from mailraft.lab.lockstep.cluster import LATENCY_MS, TICK_MS, Cluster, Message, Server

TIMER_MS_MAX = 10000  # no timer of a server may be longer
PROGRESS_SECONDS = 20
TERMS_MAX, ROUND_TRIPS_MAX = 8, 40
OPENING = "server 1 is elected, and commits a command everywhere"
Condition = Callable[[], bool]


def never() -> bool:
    return False


def listed(numbers: Iterable[int]) -> str:
    return ", ".join(map(str, numbers))


class Stage:
    def __init__(self, cluster: Cluster, lab: int) -> None:
        self.cluster, self.lab, self.place = cluster, lab, "the servers start"
        self.held: list[Message] = []
        self.uses_pre_vote: bool | None = None  # known after the first timeout
        cluster.held, cluster.needs_disks = self.held, lab >= 3

    def __getitem__(self, number: int) -> Server:
        server: Server = self.cluster.servers[number]
        return server

    def say(self, text: str) -> None:
        """Names the next step in the story, on the page and in a failure."""
        self.place = text
        self.cluster.note(None, text, name="Scenario", text=text)

    # ---- messages ----

    def between(self, sender: int, target: int) -> list[Message]:
        return [one for one in self.held if (one.sender.number, one.target.number) == (sender, target)]

    def take(self, sender: int, *targets: int) -> list[Message]:
        """Removes messages from the network, so that the test can deliver them later."""
        taken = [one for target in targets for one in self.between(sender, target)]
        self.held[:] = [one for one in self.held if one.sender.number != sender or one.target.number not in targets]
        return taken

    def lose_messages(self) -> None:
        self.held.clear()

    def deliver(self, messages: Iterable[Message]) -> None:
        for message in messages:
            self.cluster.pass_time(LATENCY_MS, [])
            self.cluster.receive(message)

    def request(self, messages: Sequence[Message]) -> None:
        """Delivers messages, and then what their targets have sent back."""
        for message in messages:
            self.deliver([message])
            self.deliver(self.take(message.target.number, message.sender.number))

    def exchange(self, number: int, peers: Sequence[int], until: Condition = never) -> None:
        """Delivers messages between a server and its peers, one at a time, until none are left."""
        links = [(number, peer) for peer in peers] + [(peer, number) for peer in peers]
        for _ in range(ROUND_TRIPS_MAX):
            for link in links:
                if until():
                    return
                for message in self.between(*link)[:1]:
                    self.held[:] = [one for one in self.held if one is not message]
                    self.deliver([message])

    # ---- clocks ----

    def advance(self, number: int, ms: int, until: Condition = never) -> bool:
        """Runs one server's clock. Returns whether `until` came true."""
        for _ in range(ms // TICK_MS):
            if until():
                break
            self.cluster.pass_time(TICK_MS, [self[number]])
            self[number].send("T")
            self.cluster.settle()
        return until()

    def sends_within(self, number: int, ms: int) -> bool:
        count = len(self.held)
        return self.advance(number, ms, lambda: len(self.held) > count)

    def time_out(self, number: int) -> None:
        """Runs a server's clock until it asks for votes or pre-votes. A repeated request looks like a pre-vote."""
        server, term, count = self[number], self[number].term, len(self.held)
        if not self.advance(number, TIMER_MS_MAX, lambda: len(self.held) > count and (
                server.term > term or self.uses_pre_vote is not False)):
            fail(number, "progress", f"started no election in {TIMER_MS_MAX // 1000} s without a leader")
        if self.uses_pre_vote is None:
            self.uses_pre_vote = server.term == term

    def attempts(self, number: int, voters: Sequence[int]) -> Iterator[None]:
        """Yields before each attempt at an election, for several terms or several seconds of the server's clock."""
        server = self[number]
        last_term, end_ms = max(self[one].term for one in (number, *voters)) + TERMS_MAX, server.clock_ms + TIMER_MS_MAX
        for attempt in itertools.count():
            if server.leads or server.term >= last_term or attempt >= TERMS_MAX and server.clock_ms > end_ms:
                return
            if attempt == 2:
                self.forget_leader(voters)
            yield

    def forget_leader(self, voters: Sequence[int]) -> None:
        """Lets voters time out unheard. A voter may refuse all candidates until then (§6, last paragraph)."""
        for voter in voters:
            if not self[voter].leads:
                count = len(self.held)
                self.time_out(voter)
                del self.held[count:]

    # ---- elections ----

    def campaign(self, number: int, pre_voters: Sequence[int]) -> None:
        """Makes a server a candidate in a new term. Its vote requests stay in the network."""
        server = self[number]
        for _ in self.attempts(number, pre_voters):
            self.take(number, *self.cluster.servers)
            term = server.term
            self.time_out(number)
            self.exchange(number, pre_voters, lambda: server.term > term)
            if any(one.sender is server and one.term > term and not one.is_reply for one in self.held):
                return
        if not server.leads:  # it can win here by repeating an earlier request
            fail(number, "progress", "timed out several times, but requested no votes for a new term")

    def depose(self, number: int, witness: int) -> None:
        """Lets an old leader learn of a newer term from the replies to its heartbeats."""
        self.lose_messages()
        self.replicate(number, [witness], rounds=3)
        self.lose_messages()
        if self[number].leads:
            fail(number, "newer term wins", f"still leads term {self[number].term} after replies from server "
                 f"{witness}, which is in term {self[witness].term}")

    def try_election(self, number: int, voters: Sequence[int]) -> bool:
        """Lets a server campaign among `voters` a few times. Stops as soon as it leads; no messages remain."""
        newest = max(voters, key=lambda voter: self[voter].term)
        for other in (number, *voters):
            if self[other].leads and self[other].term < self[newest].term:
                self.depose(other, newest)
        for _ in self.attempts(number, voters):
            self.lose_messages()
            self.time_out(number)
            self.exchange(number, voters, lambda: self[number].leads)
        self.lose_messages()
        return bool(self[number].leads)

    def elect(self, number: int, voters: Sequence[int]) -> None:
        if not self.try_election(number, voters):
            fail(number, "progress", "lost several elections, although its log is at least as up to date as "
                 f"those of its voters ({listed(voters)}), and they make a majority")

    # ---- the log ----

    def propose(self, number: int, name: str) -> Command:
        command: Command = self.cluster.new_command(("set", name, "1"))
        if self[number].leads:
            self.cluster.propose(self[number], command)
        return command

    def is_applied(self, command: Command) -> bool:
        return command.serial in self.cluster.executed

    def heartbeat(self, number: int, peers: Sequence[int]) -> None:
        """Runs a leader's clock until it has sent something more to each peer."""
        counts = {peer: len(self.between(number, peer)) for peer in peers}
        self.advance(number, TIMER_MS_MAX, lambda: not self[number].leads or all(
            len(self.between(number, peer)) > count for peer, count in counts.items()))

    def replicate(self, number: int, peers: Sequence[int], rounds: int = 2, until: Condition = never) -> None:
        """Connects a leader to these peers alone, for some rounds of heartbeats."""
        self.exchange(number, peers, until)
        for _ in range(rounds):
            if until() or not self[number].leads:
                return
            self.heartbeat(number, peers)
            self.exchange(number, peers, until)

    def commit(self, number: int, peers: Sequence[int], name: str) -> None:
        """Replicates a new command to a majority. Stops as soon as the leader applies it."""
        command = self.propose(number, name)
        self.replicate(number, peers, ROUND_TRIPS_MAX, lambda: self.is_applied(command))
        if not self.is_applied(command):
            fail(number, "progress", f"did not commit a command as the leader of a majority ({number}, "
                 f"{listed(peers)})")

    def spread(self, number: int, peers: Sequence[int], *names: str) -> None:
        """Commits commands, and continues until these peers have applied them."""
        for name in names:
            self.commit(number, peers, name)

        def behind() -> list[int]:
            return [peer for peer in peers if self[peer].applied < self[number].applied]

        self.replicate(number, peers, ROUND_TRIPS_MAX, lambda: not behind())
        if behind():
            fail(behind()[0], "progress", f"did not apply index {self[number].applied}, which its leader has applied")

    def begin(self) -> None:
        """The usual opening: server 1 leads, and all servers have applied one command."""
        self.say(OPENING)
        others = list(self.cluster.servers)[1:]
        self.elect(1, others)
        self.spread(1, others, "first")

    def compact(self, *numbers: int) -> None:
        for number in numbers:
            if self[number].applied:
                self[number].give_snapshot(self[number].take_snapshot())
        self.cluster.settle()

    # ---- crashes, and the end of a test ----

    def crash(self, number: int) -> None:
        self[number].stop()
        self.cluster.note(self[number], "loses power", name="PowerLost")

    def restart(self, *numbers: int) -> None:
        for number in numbers:
            if self[number].process:
                self.crash(number)
                self.cluster.pass_time(TICK_MS, [])
            self[number].start()
        self.cluster.settle()

    def release(self) -> None:
        """From here on, all clocks run and the network delivers messages by itself."""
        self.lose_messages()
        self.cluster.held = None

    def recover(self, name: str = "last") -> None:
        """Ends all faults. The cluster must elect a leader and, from lab 2 on, apply a new command everywhere."""
        cluster = self.cluster
        self.say(f"the network heals, after: {self.place}")
        self.release()
        cluster.links.clear()
        self.restart(*(number for number in cluster.servers if not self[number].process))
        if not cluster.wait(PROGRESS_SECONDS, lambda: sum(server.leads for server in cluster.live()) == 1):
            raise Failure("progress", f"{'more than one' if cluster.leader() else 'no'} leader after "
                          f"{PROGRESS_SECONDS} s on a healthy network")
        if self.lab == 1:
            return
        command = cluster.new_command(("set", name, "1"))
        for _ in range(PROGRESS_SECONDS):
            cluster.propose(cluster.leader(), command)
            if cluster.wait(1, lambda: all(name in server.values for server in cluster.live())):
                return
        missing = [server.number for server in cluster.live() if name not in server.values]
        fail(missing[0], "progress", f"did not apply a new command within {PROGRESS_SECONDS} s on a healthy network")
