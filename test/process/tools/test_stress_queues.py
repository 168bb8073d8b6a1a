"""The list and stream workloads of raftstress: each checker rule can fail; one Redis passes, two unrelated fail."""
import os
from types import SimpleNamespace
from unittest import mock

import pytest

from cluster import PATIENCE, Case, free_ports, wait_until

from mailraft.harness import launcher
from mailraft.stress import groups, queues
from mailraft.stress.workload import Reply

pytestmark = pytest.mark.extended

KINDS = (queues.Queues, queues.ListAppend, groups.Groups)


def elements(text):
    return [letter.encode() for letter in text]


def reply(value, t0, status="ok"):
    return Reply(status, value, t0, t0 + 2)


# a precedes b and c, which are concurrent.
PUSHES = [queues.Push(b"a", reply(1, 0)), queues.Push(b"b", reply(2, 10)), queues.Push(b"c", reply(3, 11)),
          queues.Push(b"u", reply(None, 0, "unknown")), queues.Push(b"r", reply(None, 0, "fail"))]


class Checkers(Case):
    def expect(self, found, words):
        text = "; ".join(found)
        self.assertRegex(text, words or "^$")

    def test_queues(self):
        """Pops follow each other after all pushes: "-" returns nothing, and "?" gets no reply."""
        for pops, remaining, moved, words in (
                ("abc-", "", None, None), ("acu", "b", None, None), ("a?", "c", None, None), ("a?", "c", "ab", None),
                ("a", "c", None, "1 acknowledged elements are lost"),
                ("?", "c", None, "2 acknowledged .* explain at most 1"),
                ("a?", "c", "a", "lost, such as b"),
                ("aab", "c", None, "a appeared 2 times"), ("ab", "bc", None, "b appeared 2 times"),
                ("abcr", "", None, "r appeared, but"), ("abcx", "", None, "x appeared, but"),
                ("ba", "c", None, "returned b while a was ahead"), ("b", "ac", None, "returned b while a was ahead"),
                ("a-b", "c", None, "returned nothing while b"),
                ("", "bac", None, "a was pushed before b"), ("??", "c", "ba", "a was pushed before b")):
            replies = [reply(None if pop in b"-?" else pop, 20 + 10 * place, "unknown" if pop == b"?" else "ok")
                       for place, pop in enumerate(elements(pops))]
            self.expect(queues.queue_violations(PUSHES, replies, elements(remaining), moved and elements(moved)), words)

    def test_groups(self):
        """Operations on entry 1-1 follow each other: read, claim, ack; an ack of nothing, or without a reply."""
        kinds = {"r": ("read", None, "ok"), "c": ("claim", None, "ok"), "a": ("ack", 1, "ok"), "0": ("ack", 0, "ok"),
                 "?": ("ack", None, "unknown")}
        for letters, last, pending, words in (
                ("", "0-0", False, None), ("", "1-1", True, None), ("rca0", "1-1", False, None),
                ("r?", "1-1", False, None), ("r?c", "1-1", True, None),
                ("rr", "1-1", True, "as new 2 times"), ("raa", "1-1", False, "acknowledged 2 times"),
                ("r", "0-0", False, "now missing or undelivered"), ("r0", "1-1", False, "is lost"),
                ("", "1-1", False, "is lost"), ("ra", "1-1", True, "pending after"),
                ("rac", "1-1", False, "claimed after")):
            operations = [groups.Operation(kind, [b"1-1"], reply(value, 20 + 10 * place, status))
                          for place, (kind, value, status) in enumerate(map(kinds.get, letters))]
            final = groups.Final({b"1-1": b"a"}, last.encode(), {b"1-1"} if pending else set())
            self.expect(groups.group_violations(PUSHES[:1], operations, final), words)
        self.expect(groups.group_violations(PUSHES[:1], [], groups.Final({}, b"0-0", set())), "are lost")
        for idle_ms, deliveries, t0, words in (9, 1, 10, None), (1, 2, 10, None), (1, 1, 1, None), (1, 1, 10, "fell"):
            seen = [groups.Observation(b"1-1", 5, 1, reply(None, 0)),
                    groups.Observation(b"1-1", idle_ms, deliveries, reply(None, t0))]
            self.expect(groups.idle_violations(seen), words)

    def test_lists(self):
        for reads, final, words in (([("a", 5), ("ab", 11), ("abc", 20)], "abcu", None),
                                    ([], "ab", "lost, such as c"), ([], "abcc", "c appeared 2 times"),
                                    ([], "acb", "b is not at its acknowledged position 2"),
                                    ([("b", 5)], "abc", "not a prefix"),
                                    ([("ab", 20)], "abc", "2 elements after the list had 3"),
                                    ([("abcu", 20), ("abc", 30)], "abcu", "3 elements after the list had 4")):
            replies = [reply(elements(read), t0) for read, t0 in reads]
            self.expect(queues.list_violations(PUSHES, replies, elements(final)), words)


class OnRedis(Case):
    def start(self, *options):
        port, = free_ports(1)
        server = launcher.Process(["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", "", "--dir",
                                   self.directory, *options], os.path.join(self.directory, f"{port}.log"), port)
        server.number = 1
        self.addCleanup(server.kill)
        server.start()
        return server

    def verdict(self, kind, servers, seed=1, operations=60):
        workload = kind(SimpleNamespace(servers=servers, prefix=f"{seed}:", slow=10), seed)
        workload.pause_seconds = 0.002
        workload.start()
        wait_until("the clients have worked", lambda: len(workload.others) >= operations)
        return workload.finish()

    def test_one_server_passes(self):
        servers = [self.start()]
        for kind in KINDS:
            with mock.patch("mailraft.stress.queues.OPERATIONS_PER_KEY", 40):
                verdict = self.verdict(kind, servers)
            self.assertEqual(verdict.state, "kept", verdict)
            self.assertNotIn("skipped", verdict.words)

    def test_missing_blocking_pops_are_left_out(self):
        verdict = self.verdict(queues.Queues, [self.start("--rename-command", "BLMOVE", "")])
        self.assertEqual(verdict.state, "kept", verdict)
        self.assertIn('blocking pops were skipped: server 1 lacks "blmove ', verdict.words)

    def test_two_unrelated_servers_fail(self):
        servers, seeds = [self.start(), self.start()], iter(range(1000))
        for kind in KINDS:
            with mock.patch("mailraft.stress.workload.SWITCH_ONE_IN", 1):
                wait_until(kind.name + " fails", lambda: self.verdict(kind, servers, next(seeds)).state == "BROKEN",
                           5 * PATIENCE)
