"""Staged tests of the election timer. A student sees a test's docstring as the hint."""
from __future__ import annotations

from collections.abc import Callable

from mailraft.lab.lockstep.checks import fail
from mailraft.lab.lockstep.cluster import TICK_MS
from mailraft.lab.lockstep.elections import SHORTER_THAN_ANY_TIMEOUT_MS, TIMEOUT_MS_MAX
from mailraft.lab.lockstep.stage import TIMER_MS_MAX, Stage

# Two samples of this size from one distribution are in strict order once in 2.7 million times.
SAMPLE_SIZE, ROUNDS_MAX = 12, 100


def kept_deadline(stage: Stage) -> None:
    """A candidate that learns of a newer term from a reply becomes a follower, but keeps its election deadline. If
    each state is a loop, the deadline must therefore outlive the loop: it cannot be a local variable."""
    stage.campaign(3, [1])
    stage.say("server 3 campaigns again and again; every other time, server 2 refuses it in a newer term")
    candidate_keeps_deadline(stage, [1], reply_in_newer_term, "a reply of a newer term makes it a follower")


def reply_in_newer_term(stage: Stage) -> None:
    request = stage.take(3, 2)[-1:]
    for _ in range(stage[3].term + 1 - stage[2].term):
        stage.campaign(2, [1])
    stage.lose_messages()
    stage.request(request)


def refused_vote(stage: Stage) -> None:
    """A newer term alone does not reset the election timer, or a candidate that cannot win would delay the servers
    that can. A follower or candidate that refuses the vote keeps its deadline, even if it changes state."""
    stage.begin()
    stage.say("server 1 replicates an entry to server 3 alone, and is cut off")
    stage.propose(1, "a")
    stage.replicate(1, [3])
    stage.say("server 2, whose log is shorter, asks follower 3 for its vote in one new term after another")
    for _ in range(TIMER_MS_MAX // SHORTER_THAN_ANY_TIMEOUT_MS):
        request_in_newer_term(stage)
        if stage.sends_within(3, SHORTER_THAN_ANY_TIMEOUT_MS):
            break
    else:
        fail(3, "election timer", f"did not time out in {TIMER_MS_MAX // 1000} s, in which it received only vote "
             "requests of newer terms that it had to refuse")
    stage.say("server 3 campaigns again and again; every other time, it refuses server 2 in a newer term")
    candidate_keeps_deadline(stage, [4, 5], request_in_newer_term, "it refuses a vote of a newer term")


def request_in_newer_term(stage: Stage) -> None:
    for _ in range(max(1, stage[3].term + 1 - stage[2].term)):
        stage.lose_messages()
        stage.campaign(2, [4, 5])
    stage.deliver(stage.take(2, 3))


def candidate_keeps_deadline(stage: Stage, voters: list[int], interrupt: Callable[[Stage], None], event: str) -> None:
    """Timeouts are random, so this compares elections that a refusal interrupts with undisturbed ones."""
    if stage.uses_pre_vote and wins_by_repeating(stage, voters):
        return  # its timeout cannot be seen: a repeated request looks like the next pre-vote
    wait_ms = sorted(election_ms(stage, voters, interrupt) for _ in range(5))[2] - 2 * TICK_MS
    undisturbed: list[int] = []
    interrupted: list[int] = []
    for _ in range(ROUNDS_MAX):
        for sample, refusal_ms in ((undisturbed, 0), (interrupted, wait_ms)):
            if (length_ms := election_ms(stage, voters, interrupt, refusal_ms)) > wait_ms:
                sample.append(length_ms)
        if undisturbed and interrupted and min(interrupted) <= max(undisturbed):
            return
        if min(len(undisturbed), len(interrupted)) >= SAMPLE_SIZE:
            fail(3, "election timer", f"times out within {max(undisturbed)} ms as a candidate, but only after "
                 f"{min(interrupted)} ms or more if {event} after {wait_ms} ms")


def wins_by_repeating(stage: Stage, voters: list[int]) -> bool:
    """Whether candidate 3 repeats its lost vote requests, within their term."""
    stage.campaign(3, voters)
    term = stage[3].term
    stage.lose_messages()
    stage.time_out(3)
    stage.exchange(3, voters, lambda: stage[3].term > term)
    return bool(stage[3].leads)


def election_ms(stage: Stage, voters: list[int], interrupt: Callable[[Stage], None], refusal_ms: int = 0) -> int:
    """The time until server 3, which has just started an election, starts the next one."""
    if stage.uses_pre_vote:  # its last timeout started no election
        stage.campaign(3, voters)
    start_ms, term, count = stage[3].clock_ms, stage[3].term, len(stage.held)
    if not stage.advance(3, refusal_ms,
                         lambda: len(stage.held) > count if stage.uses_pre_vote else stage[3].term > term):
        if refusal_ms:
            interrupt(stage)
        stage.time_out(3)
    return int(stage[3].clock_ms - start_ms)


def refused_append(stage: Stage) -> None:
    """Every request of the current leader resets the election timer, even if it fails the consistency check.
    Otherwise a follower deposes the leader that is repairing its log."""
    stage.begin()
    stage.say("server 3 misses entries, and server 2 is elected")
    stage.spread(1, [2, 4, 5], "a", "b")
    stage.elect(2, [4, 5])
    follows_unheard(stage, 2, [4, 5])


def snapshot_timer(stage: Stage) -> None:
    """InstallSnapshot resets the election timer as AppendEntries does, even if you already have the snapshot."""
    stage.begin()
    stage.say("server 3 misses entries, which server 1 then compacts")
    stage.spread(1, [2], "a", "b")
    stage.compact(1)
    follows_unheard(stage, 1, [2])


def follows_unheard(stage: Stage, leader: int, peers: list[int]) -> None:
    stage.say(f"the requests of server {leader} reach server 3, but its replies are lost")
    for _ in range(TIMEOUT_MS_MAX // SHORTER_THAN_ANY_TIMEOUT_MS + 2):
        stage.lose_messages()
        stage.heartbeat(leader, [3, *peers])
        stage.exchange(leader, peers)
        if not stage.between(leader, 3):
            return
        stage.deliver(stage.take(leader, 3))
        if stage.sends_within(3, SHORTER_THAN_ANY_TIMEOUT_MS):
            fail(3, "election timer",
                 f"started an election within {SHORTER_THAN_ANY_TIMEOUT_MS} ms of a request from its leader")
