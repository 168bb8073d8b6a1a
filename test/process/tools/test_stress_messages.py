"""raftstress on queues: a broker with planted mistakes, what a pass needs, and the controls."""
import json
import os
import re
import sys
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import pytest

from cluster import BUILD, PATIENCE, TOP, Case, run
from conftest import is_privileged

from mailraft.stress import checks, evidence
from mailraft.stress.messages.drain import Drain
from mailraft.stress.messages.run import QueueRun
from mailraft.stress.messages.target import Session
from mailraft.stress.messages.verdict import judge

pytestmark = pytest.mark.extended

RAFTSTRESS = [sys.executable, os.path.join(TOP, "tools", "raftstress"), "run", "--build", BUILD, "--least", "1",
              "--progress", f"{PATIENCE}s", "--rounds", "1", "--out", "out"]
TARGET = f"adapter adapter.py\ncall-seconds {PATIENCE:.0f}\nstart echo $$ >{{data}}/pid; exec sleep 9999\n"
PROMISE = "delivery exactly once\nordered yes\nredelivery-seconds 2\n"
# A broker in a file that the servers share. It redelivers when it has been empty for a second.
ADAPTER = '''\
import contextlib, fcntl, json, pathlib, time
def connect(node): return pathlib.Path(node.data)
@contextlib.contextmanager
def broker(data):
    while pathlib.Path("/proc", (data / "pid").read_text().strip(), "stat").read_text().split()[2] == "T":
        time.sleep(0.05)
    with open(data.parent / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        path = data.parent / "queue"
        state = json.loads(path.read_text()) if path.exists() else {"ready": [], "pending": [], "due": 0}
        yield state
        (data.parent / "new").write_text(json.dumps(state))
        (data.parent / "new").rename(path)
def leads(data): return data.name == "1"
def send(data, message):
    with broker(data) as state: state["ready"].append(message)
def receive(data):
    with broker(data) as state:
        if not state["ready"] and time.monotonic() > state["due"]: state.update(ready=state["pending"], pending=[])
        if state["ready"]:
            state["due"] = time.monotonic() + 1
            state["pending"].append(message := state["ready"].pop(0))
            return message.encode(), {"no JSON": {message}}
def acknowledge(data, receipt):
    with broker(data) as state: state["pending"].remove(*receipt["no JSON"])
'''
MISTAKES = '''
def send(data, message):
    with broker(data) as state:
        state["ready"] += {"1.2": [], "2.2": ["2.2", "2.2", b"\\xff".decode("latin-1")], "3.2": [],
                           "3.3": ["3.3", "3.2"]}.get(message, [message])
'''
JOINS_LATE = '''
del leads
def ready(data):
    with broker(data) as state:
        if state["ready"] and "joined" not in state: state.update(ready=[], joined=True)
        return "joined" in state
def send(data, message):
    with broker(data) as state: state["ready"] += [message] * (1 + (message == "1.2"))
'''


class WithQueue(Case):
    def stress(self, target, *words):
        """Returns the exit status, the output, and each guarantee's state and evidence."""
        code, text = run(*RAFTSTRESS, "--target", target, *words, cwd=self.directory, timeout=40 * PATIENCE,
                         env={**os.environ, "TMPDIR": self.directory})
        self.assertNotIn("raftstress failed", text)
        facts = Path(self.directory, "out/run.json")
        verdicts = json.loads(facts.read_text())["verdicts"] if code <= 2 else []
        return code, text, {promise: f"{state}: {words}" for promise, state, words in verdicts}

    def toy(self, more="", promise=PROMISE, *words):
        Path(self.directory, "adapter.py").write_text(ADAPTER + more)
        Path(self.directory, "my.target").write_text(TARGET + promise)
        return self.stress("my.target", "--nemesis", "pause:leader", "--interval", "2s", "--clients", "3", "--servers",
                           "2", *words)


class Loading(WithQueue):
    def test_mistakes_in_the_target_and_the_adapter(self):
        for more, promise, sentence in (
                ("", "", 'add its promise to the target, such as "delivery at least once"'),
                ("", "delivery At-Least-Once", "redelivery-seconds is missing"),
                ("", "delivery exactly once, in order", 'a line of its own, "ordered yes"'),
                ("", "ordered yes", "ordered applies only with a line"),
                ("", PROMISE + "isolation serializable", "isolation applies only without a line"),
                ("del receive", PROMISE, 'add "def receive(client)"'),
                ("def acknowledge(client): pass", PROMISE, '"def acknowledge(client, receipt)"')):
            code, text, _ = self.toy(more, promise)
            self.assertEqual(code, 65, text)
            self.assertIn(sentence, text)


class Exposure(Case):
    def verdict(self, confirmed_at=15, servers=3, leaders=(1,), received_at=30, **fault):
        nodes = list(range(1, servers + 1))
        one = QueueRun.__new__(QueueRun)
        one.options, one.began_ns, one.wall_ns = SimpleNamespace(has_patterns=False), 5, 0
        one.cluster = SimpleNamespace(servers=nodes, knows_leader=True, target=SimpleNamespace(fails_over=True),
                                      leaderships=lambda: [(4 * at, node, 0, True) for at, node in enumerate(leaders)])
        one.faults = [SimpleNamespace(**{"name": "kill", "hit": {2}, "proof": "killed", "failover": "", "began_ns": 10,
                                         "ended_ns": 20, **fault})]
        one.operations = [{"op": "send", "v": "m", "st": "ok", "c": 1, "t0": confirmed_at - 1, "t1": confirmed_at},
                          *({"op": "receive", "out": "m", "t0": at} for at in (received_at, 40))]
        return "{0.state}: {0.words}".format(one.exposure())

    def test_a_pass_needs_a_failover_and_a_send_during_a_fault(self):
        for facts in {"failover": "server 2"}, {"hit": {1, 2, 3}}, {"leaders": (1, 1, 2)}, {"servers": 2}:
            self.assertRegex(self.verdict(**facts), "^kept")
        for facts in {}, {"hit": {1, 2, 3}, "name": "pause"}, {"leaders": (2, 1, 1)}:
            self.assertRegex(self.verdict(**facts), "^unclear: there was no failover")
        for time in 9, 21:
            self.assertRegex(self.verdict(time, failover="server 2"), "^unclear: no send was confirmed during")

    def test_a_restart_of_all_servers_puts_the_backlog_at_risk(self):
        for facts in {"hit": {1, 2, 3}}, {"servers": 1, "hit": {1}}:
            self.assertRegex(self.verdict(5, **facts), "^kept: .* 1 messages were queued")
            for other in {"confirmed_at": 5, "received_at": 8}, {"confirmed_at": 25}, {"confirmed_at": 5, "proof": ""}:
                self.assertRegex(self.verdict(**facts, **other), "^unclear: .*no send was confirmed during")

    def test_only_a_send_proves_that_a_paused_server_replied(self):
        node = SimpleNamespace(address="a", number=1, downtime=evidence.Timeline())
        node.downtime.begin("paused")
        times = dict.fromkeys(("t0", "t1"), node.downtime.begins[0] + 1)
        for name, count in ("send", 1), ("receive", 0), ("acknowledge", 0):
            operation = {"op": name, "k": "queue", "v": "1", "c": 1, "via": "a", "st": "ok", **times}
            self.assertEqual(len(evidence.contradictions([operation], [node], evidence.Timeline())), count)


class Advice(Case):
    """Operations are (name, message, status), one after the other. The drain follows them."""
    SEND, RECEIVE = ("send", "a", "ok"), ("receive", "a", "ok")

    def evidence(self, promise, *steps):
        operations = [{"op": name, "out" if name == "receive" else "v": message, "st": status, "c": 1, "via": "a",
                       "t0": 2 * at, "t1": 2 * at + 1}
                      for at, (name, message, status) in enumerate([*steps, ("receive", None, "ok")])]
        operations[-1]["final"] = True
        path = Path(self.directory, "history.jsonl")
        path.write_text("".join(json.dumps(operation) + "\n" for operation in operations))
        queue = SimpleNamespace(build=BUILD, delivery="exactly once", is_ordered=True, redelivery_seconds=2,
                                has_acknowledge=any(step[0] == "acknowledge" for step in steps))
        return next(one.words for one in judge(queue, str(path), operations, "")[0] if one.promise == promise)

    def test_it_names_the_mistake_of_an_adapter_that_explains_the_example(self):
        acknowledge, other = ("acknowledge", "a", "ok"), (("send", "b", "ok"), ("receive", "b", "ok"))
        for promise, steps, words in (
                (checks.NO_MESSAGE_LOST, [self.RECEIVE, ("acknowledge", "a", "fail")], "not_executed()"),
                (checks.NO_MESSAGE_LOST, [self.RECEIVE, *other, ("acknowledge", "b", "ok")], "redelivery-seconds (2)"),
                (checks.NO_MESSAGE_UNEXPECTED, [self.RECEIVE, ("receive", "", "ok")], "None if there is no message"),
                (checks.NO_MESSAGE_TWICE, [self.RECEIVE, acknowledge, self.RECEIVE], "acknowledge() waits"),
                (checks.MESSAGES_IN_ORDER, [*other, self.RECEIVE], "without prefetch")):
            self.assertIn(words, self.evidence(promise, self.SEND, *steps))

    def test_excused_messages_are_counted(self):
        self.assertEqual(self.evidence(checks.NO_MESSAGE_LOST, self.SEND, ("receive", None, "unknown")),
                         "0 lost, not counting 1 that receives of unknown outcome may have taken; 1 confirmed")


class Draining(Case):
    def test_it_pauses_after_a_receive_of_unknown_outcome(self):
        """Each such receive excuses a lost message."""
        queue = SimpleNamespace(redelivery_seconds=1, call_seconds=1, is_ordered=False, mistake=str)
        with mock.patch.object(Session, "consume", side_effect=ConnectionError("reset")) as consume:
            self.assertIn("did not finish", Drain(queue, [SimpleNamespace(number=1)], 0).run())
        self.assertLessEqual(consume.call_count, 2)


class WithHosts(WithQueue):
    def setUp(self):
        super().setUp()
        if not is_privileged():
            self.skipTest("network namespaces need root and /dev/net/tun")

    def example(self, name, *words):
        return self.stress(f"{TOP}/tools/examples/queues/{name}.target", *words)


class Toy(WithHosts):
    def test_a_broker_that_redelivers_late_passes(self):
        code, text, _ = self.toy()
        self.assertEqual(code, 0, text)
        history = list(map(json.loads, Path(self.directory, "out/history.jsonl").read_text().splitlines()))
        received = [one["out"] for one in history if one.get("out")]
        self.assertGreater(len(received), len(set(received)), "an acknowledgement is skipped")
        self.assertTrue(any(one["c"] == history[-1]["c"] and one.get("out") for one in history), "there is a backlog")

    def test_each_anomaly_is_counted_and_followed(self):
        code, text, verdicts = self.toy(MISTAKES)
        self.assertEqual(code, 1, text)
        for promise, pattern in ((checks.NO_MESSAGE_LOST, '1 lost;.* "1.2"'),
                                 (checks.NO_MESSAGE_UNEXPECTED, "1 unexpected"),
                                 (checks.NO_MESSAGE_TWICE, '1 duplicate;.* "2.2"'),
                                 (checks.MESSAGES_IN_ORDER, '1 reordered;.* "3.2"')):
            self.assertRegex(verdicts[promise], "^BROKEN: " + pattern)
        marks = re.findall(r"<title>([A-D])\d: (.*?)</title>", Path(self.directory, "out/report.html").read_text())
        self.assertEqual({letter for letter, _ in marks}, set("ABCD"))
        self.assertCountEqual([words for letter, words in marks if letter == "A"],
                              ["send &quot;1.2&quot;: confirmed", "receive: nothing; the drain ends"])

    def test_a_server_may_discard_messages_before_it_is_ready(self):
        """It also stores one message twice, which the promise allows."""
        code, text, _ = self.toy(JOINS_LATE, "delivery at least once\nredelivery-seconds 2")
        self.assertEqual(code, 0, text)
        self.assertIn('| allowed exception to "no message is consumed twice" |', text)
        self.assertNotIn("counterexample", text)

    def test_an_unfinished_drain_is_inconclusive(self):
        code, text, verdicts = self.toy("def acknowledge(data, receipt): pass",
                                        "delivery at least once\nredelivery-seconds 2", "--progress", "1s")
        self.assertEqual(code, 2, text)
        self.assertRegex(verdicts[checks.NO_MESSAGE_LOST], r"^unclear: the drain did not finish.*check acknowledge")

    def test_a_receive_that_returns_something_else_is_no_violation(self):
        code, text, verdicts = self.toy("def receive(data): return 'OK'\ndel acknowledge", PROMISE + "start-seconds 5")
        self.assertEqual(code, 2, text)
        self.assertIn('returned "OK", which send() has never sent', verdicts[checks.STARTED])


@pytest.mark.nightly
class Controls(WithHosts):
    RABBITMQ = "--rate", "60", "--progress", "120s", "--interval", "30s", "--nemesis"

    def check_passes(self, name, *words):
        code, text, verdicts = self.example(name, *words)
        self.assertEqual(code, 0, text)
        self.assertRegex(verdicts[checks.NO_MESSAGE_LOST], "^kept: 0 lost;")

    def check_loses(self, name, *words):
        """A partition need not end with the loss of a side that has messages."""
        for _ in range(4):
            code, text, verdicts = self.example(name, *words)
            if verdicts.get(checks.NO_MESSAGE_LOST, "").startswith("BROKEN"):
                break
        self.assertEqual(code, 1, text)
        self.assertRegex(verdicts[checks.NO_MESSAGE_LOST], "^BROKEN: .*no client received it")

    def test_consumer_groups(self):
        self.check_passes("consumer-group")

    def test_consumer_groups_in_every_other_fault(self):
        if not os.access("/dev/loop-control", os.W_OK):
            self.skipTest("there are no loop devices")
        self.check_passes("consumer-group", "--interval", "3s", "--rate", "40", "--nemesis",
                          "power:all,crashes:minority,stutter,flap,delay,loss,duplicate,reorder,reset,vanish:one,"
                          "partition:3/1-2,2-3")

    def test_a_list_behind_the_gateway_delivers_exactly_once(self):
        """No operation has an unknown outcome, so no anomaly is excused."""
        code, text, verdicts = self.example("gateway-list", "--rate", "100", "--nemesis",
                                            "kill:leader,pause:leader,partition:leader,vanish:leader,crashes:minority")
        self.assertEqual(code, 0, text)
        for promise in checks.DELIVERY:
            self.assertRegex(verdicts[promise], r"^kept: 0 \w+;")
        history = Path(self.directory, "out/history.jsonl").read_text().splitlines()
        self.assertEqual([one for one in map(json.loads, history) if one["st"] != "ok"], [])

    def test_a_redis_list_loses_messages(self):
        self.check_loses("redis-list", "--nemesis", "partition:leader")

    def test_rabbitmq_loses_messages_only_from_a_mirrored_queue(self):
        """In one test, because two Erlang clusters at once would starve each other."""
        self.check_passes("rabbitmq-quorum", *self.RABBITMQ, "partition:leader,kill:leader")
        self.check_loses("rabbitmq-mirrored", *self.RABBITMQ, "partition:leader")
