"""Pub/sub: each publishing connection numbers its messages, and subscribers stay until they are disconnected.

Between two messages of one publisher, a subscriber's connection must receive all that were acknowledged."""
import contextlib
from typing import Any, NamedTuple

from mailraft.harness import history, resp
from mailraft.stress.counterexample import Finding, Step
from mailraft.stress.workload import TIMEOUT_SECONDS, Client, Workload

FEATURE_LEVEL = 10  # from which servers notice gaps
SUBSCRIBERS = 3
FORMS = ("plain", "after-write", "script")
SCRIPT = "return redis.call('publish', ARGV[1], ARGV[2])"
POLL_SECONDS = 0.2


class Message(NamedTuple):
    stream: str  # one connection of a publisher
    number: int
    step: Step | None = None  # its arrival


def violations(received: list[Message], acknowledged: set[tuple[str, int]]) -> list[str]:
    """Checks one connection of a subscriber. An unacknowledged message may be late or missing."""
    wrong: list[str] = []
    newest: dict[str, Message] = {}
    for message in (message for message in received if message[:2] in acknowledged):
        if last := newest.get(message.stream):
            skipped = any((message.stream, n) in acknowledged for n in range(last.number + 1, message.number))
            if skipped or message.number <= last.number:
                wrong.append(Finding(f"{'a gap' if skipped else 'wrong order'}: message {message.number} of "
                                     f"{message.stream} followed {last.number}", (last.step, message.step)))
        newest[message.stream] = message
    return wrong


class PubSub(Workload):
    name = "pubsub"
    promise = "a subscriber receives messages in order and without gaps, or is disconnected"
    clients = SUBSCRIBERS + len(FORMS)

    def __init__(self, cluster: Any, seed: int) -> None:
        super().__init__(cluster, seed)
        self.subscriptions: list[list[Message]] = []
        self.acknowledged: list[tuple[str, int]] = []

    def requirements(self) -> list[tuple[object, ...]]:
        return [("eval", SCRIPT, 0, self.key("probe"), ""), ("subscribe", self.key("probe"))]

    def lacks(self, commands: list[tuple[object, ...]]) -> str:
        if missing := super().lacks(commands):
            return missing
        infos = [resp.info(server.address, TIMEOUT_SECONDS * self.cluster.slow) for server in self.cluster.servers]
        level = max(int(info.get("raft_feature_level", 0)) for info in infos)
        return f"the cluster lacks feature level {FEATURE_LEVEL}" if level < FEATURE_LEVEL else ""

    def turn(self, client: Client, number: int) -> None:
        with contextlib.closing(client):
            if number < SUBSCRIBERS:
                client.attempt(lambda connection: self.listen(client, connection))
            else:
                client.attempt(lambda connection: self.publish(client, connection, FORMS[number - SUBSCRIBERS]))

    def listen(self, client: Client, connection: resp.Connection) -> None:
        connection.ask("subscribe", self.key("channel"))
        connection.socket.settimeout(POLL_SECONDS)
        received: list[Message] = []
        self.subscriptions.append(received)
        while not self.over.is_set():
            with contextlib.suppress(TimeoutError):
                stream, number = connection.answer()[2].decode().split()
                now = history.now_ns()
                step = Step(now, now, client.address, client.name, f"message {number} of {stream}")
                received.append(Message(stream, int(number), step))

    def commands(self, form: str, text: str) -> list[tuple[object, ...]]:
        if form == "script":
            return [("eval", SCRIPT, 0, self.key("channel"), text)]
        publish = ("publish", self.key("channel"), text)
        return [publish] if form == "plain" else [("set", self.key("last"), text), publish]

    def publish(self, client: Client, connection: resp.Connection, form: str) -> None:
        stream, numbers = client.unique(), range(0)
        while not self.over.wait(client.dice.uniform(0, 2 * self.pause_seconds)):
            numbers = range(numbers.stop, numbers.stop + client.dice.randint(1, 3))
            pipeline = [(n, words) for n in numbers for words in self.commands(form, f"{stream} {n}")]
            connection.socket.sendall(b"".join(resp.command(words) for _, words in pipeline))
            self.acknowledged.extend([(stream, n) for n, _ in pipeline if isinstance(connection.next(), int)])

    def has_evidence(self) -> bool:
        return any(len(received) > len(FORMS) for received in self.subscriptions)

    def check(self, client: Client) -> tuple[list[str], str]:
        acknowledged = set(self.acknowledged)
        return ([wrong for received in self.subscriptions for wrong in violations(received, acknowledged)],
                f"{len(acknowledged)} messages, {sum(map(len, self.subscriptions))} deliveries on "
                f"{len(self.subscriptions)} connections")
