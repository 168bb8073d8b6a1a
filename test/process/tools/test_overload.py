"""raftstress overload: its fixed profiles pass, and each of its checks can fail."""
import os
import shlex
import socket
import time
from pathlib import Path
from random import Random

import pytest

from cluster import BUILD, DESIGN, SLOW, TOP, run, wait_until
from mailraft.harness import resp
from mailraft.stress.overload import plan as plans
from mailraft.stress.overload.client import OK, STREAM, Client, bulk, command, listed
from mailraft.stress.overload.command import judge
from mailraft.stress.overload.loads import MIB, Bulk, Costly, Dice, Pops, value
from mailraft.stress.overload.plan import KINDS, Link, Plan
from mailraft.stress.overload.push_loads import Notifications, Tracking
from mailraft.stress.overload.systems import Mailraft, Redis

RAFTSTRESS = os.path.join(TOP, "tools", "raftstress")
pytestmark = [pytest.mark.extended, pytest.mark.skipif(SLOW > 1, reason="a sanitizer does not fit the memory limit")]


def overload(directory, *words):
    return run(RAFTSTRESS, "overload", "--build", BUILD, *words, cwd=directory, timeout=900)


@pytest.mark.xdist_group("overload")  # one at a time: each takes all CPUs and gigabytes of memory
@pytest.mark.parametrize("profile", plans.PROFILES)
def test_profile(profile, tmp_path):
    status, text = overload(tmp_path, "--profile", profile, "--design", DESIGN)
    for log in tmp_path.glob("*/*.log"):
        print(f"---- the end of {log.name}\n{log.read_text()[-3000:]}")
    assert status == 0 and text.count(": kept\n") == 4, text


def test_a_failure_keeps_the_logs_and_can_be_replayed(tmp_path):
    status, text = overload(tmp_path, "--profile", "backlog", "--design", "step", "--set", "max-key-bytes 7")
    assert status == 1 and "replies: BROKEN\n  costly: SADD" in text and "\nelections: " in text, text
    kept = tmp_path / "raftstress-overload-backlog"
    assert "replies: BROKEN" in (kept / "report.txt").read_text()
    assert "level=info" in (kept / "3.log").read_text()
    status, again = run(*shlex.split(text.partition("replay: ")[2].splitlines()[0]), cwd=tmp_path)
    assert status == 1 and again.splitlines()[:6] == text.splitlines()[:6], again


@pytest.mark.parametrize("words, status, message", [
    ("--seed 1 --profile garbage", 64, "not allowed with"), ("--control --design step", 64, "not allowed with"),
    ("--build nowhere", 66, "raftd not found"), ("--profile garbage --set 'no-such 1'", 2, "no-such")])
def test_bad_input(words, status, message, tmp_path):
    result = overload(tmp_path, *shlex.split(words))
    assert result[0] == status and message in result[1], result


def test_seeds_repeat_and_cover_every_choice():
    drawn = [plans.draw(seed) for seed in range(1000)]
    assert drawn == [plans.draw(seed) for seed in range(1000)]
    loads = [load for plan in drawn for load in plan.loads]
    assert all(load.connections > 0 and load.count > 0 for load in loads)
    assert len({(type(load), load.at) for load in loads}) == 3 * len(KINDS)
    assert {plan.design for plan in drawn} == set(plans.ALL_DESIGNS)
    assert len({(bool(plan.slow_link), bool(plan.clock_offsets_ms), plan.small_buffers) for plan in drawn}) == 8
    for memory in plans.MEMORIES:
        assert max(load.size for plan in drawn if plan.memory == memory for load in plan.loads) == 32 * MIB


def test_redis_passes_every_kind_of_load(tmp_path):
    dice = Dice(Random(1), 4 * MIB)
    plan = Plan(tuple(kind.draw(dice) for kind in KINDS), small_buffers=True)
    status, lines = judge(Redis(plan, str(tmp_path), 60))
    assert status == 0, lines


@pytest.mark.parametrize("load, before, words, expected", [
    (Bulk(2, 5, 100), "verify", ["DEL", "bulk:1:2"], "final data: BROKEN\n  bulk: GET: 1 of 10 replies were wrong"),
    (Bulk(1, 1, MIB), "verify", ["SETRANGE", "bulk:0:0", MIB - 1, "!"], f"differs at byte {MIB + 9}"),
    (Bulk(1, 5, 100, STREAM), "work", ["CONFIG", "SET", "maxmemory", 1], "first number 1: got \"-OOM"),
    (Pops(1, 5, 100), "work", ["LPOP", "pops:0"], "replies: BROKEN\n  pops: LPOP: after 0 of 5 replies"),
    (Pops(1, 5, 100), "work", ["LPUSH", "pops:0", value(0, 0, 100)], "LPOP: after 1 of 5 replies"),
    (Pops(1, 5, 100), "work", ["CLIENT", "KILL", "TYPE", "normal"], "LPOP: after 0 of 5 replies"),
    (Pops(1, 5, 100), "verify", ["LPOP", "pops:0"], "final data: BROKEN\n  pops: LLEN"),
    (Costly(1, 20, 10), "verify", ["INCR", "costly:0"], "final data: BROKEN\n  costly: GET"),
], ids=["hole", "corruption", "refusal", "lost", "duplicate", "disconnect", "popped-twice", "incremented-twice"])
def test_interference_is_detected(load, before, words, expected, tmp_path, monkeypatch):
    system, phase = Redis(Plan((load,)), str(tmp_path), 60), getattr(type(load), before)

    def interfere(self):
        ask(system, *words)
        return phase(self)
    monkeypatch.setattr(type(load), before, interfere)
    status, lines = judge(system)
    assert status == 1 and expected in "\n".join(lines), lines


@pytest.mark.parametrize("load, words, expected", [
    (Notifications(1, 5, 100), ["SET", "notifications:9", 1], "notifications: subscriber: after 0 of 5 replies"),
    (Tracking(1, 1, 100, read_rate=MIB), ["SET", "tracking:flag:0", 1, "GET"], None),
    (Tracking(1, 1, 100), ["PING"], "tracking: GET: after 1001 of 1001 replies: no progress")],
    ids=["wrong-event", "invalidated", "never-invalidated"])
def test_pushes_are_checked(load, words, expected, tmp_path, monkeypatch):
    system, work = Redis(Plan((load,)), str(tmp_path), 60 if load.read_rate else 3), type(load).work

    def interfere(self):
        ask(system, *words)
        return work(self)
    monkeypatch.setattr(type(load), "work", interfere)
    status, lines = judge(system)
    assert status == 1 and expected in "\n".join(lines) if expected else status == 0, lines


def ask(system, *words, at=0):
    with resp.Connection(f"127.0.0.1:{system.ports[at]}", 60) as connection:
        return connection.ask(*words)


@pytest.mark.parametrize("counter, expected", [(5, "got 6, expected 1"), ("x", "-ERR")])
def test_a_light_client_checks_its_replies(counter, expected, tmp_path):
    class Tampered(Redis):
        def start(self):
            super().start()
            ask(self, "SET", "light:" + self.servers["Redis"].address, counter)
    status, lines = judge(Tampered(Plan(()), str(tmp_path), 60))
    assert status == 1 and expected in lines[lines.index("light clients: BROKEN") + 1], lines


def test_a_server_that_exceeds_its_memory_is_reported(tmp_path):
    class Greedy(Bulk):
        def work(self):
            with pytest.raises(ConnectionError):
                ask(system, "SETRANGE", "key", 500 * MIB, "x")
            system.servers["Redis"].popen.wait(60)
            return []
    system = Redis(Plan((Greedy(1, 1, 16),), memory=256 * MIB), str(tmp_path), 60)
    status, lines = judge(system)
    assert status == 1 and lines[0] == "servers stay up: BROKEN" and "out of memory" in lines[1].lower(), lines
    assert "final data: skipped" in lines


def test_a_silent_server_is_reported():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        problem = Client(listener.getsockname()[1], 0.05).run(listed("GET", [(command("GET", "k"), bulk(b"v"))]))
    assert problem == "GET: after 0 of 1 replies: no progress for 0.05 s"


def test_different_digests_are_reported(tmp_path):
    system = Mailraft(Plan(()), str(tmp_path), 60, BUILD, [])
    system.infos = lambda: [{"raft_last_applied": "9", "raft_machine_digest": digest} for digest in "aab"]
    assert system.disagreements() == ["the servers' digests differ: a, a, b"]


def test_the_plan_reaches_the_servers(tmp_path):
    plan = Plan((), slow_link=(0, Link(5, MIB)), clock_offsets_ms=(0, -20, 30))
    system = Mailraft(plan, str(tmp_path), 60, BUILD, ["election-timeout 1500ms..3s"])
    try:
        system.start()
        assert b"clock-jump=-20ms" in ask(system, "CONFIG", "GET", "fault", at=1)[1]
        assert all(str(plan.memory) in Path(f"/proc/{server.popen.pid}/limits").read_text()
                   for server in system.servers.values())
        write = listed("SET", [(command("SET", "key", bytes(MIB // 4)), OK)])
        began = time.monotonic()
        wait_until("a write succeeds", lambda: Client(system.ports[0], 60).run(write) is None)
        assert time.monotonic() - began >= 0.25  # a busy host can only add to this
    finally:
        system.stop()
