"""The staged tests of the pre-vote exercise. A student sees a test's docstring as the hint when it fails.

Messages are opaque, so a pre-vote shows only in its effect: whether the server that asked raises its term."""
from __future__ import annotations

from mailraft.lab.lockstep import search
from mailraft.lab.lockstep.checks import fail
from mailraft.lab.lockstep.elections import TIMEOUT_MS_MAX, times_out_despite
from mailraft.lab.lockstep.stage import Stage

RECENTLY_MS = 200  # less than the primer's shortest election timeout


def ask(stage: Stage, number: int) -> None:
    """Runs a server's clock until it asks for pre-votes. Its earlier messages are lost."""
    term = stage[number].term
    stage.take(number, *stage.cluster.servers)
    stage.time_out(number)
    if stage[number].term > term:
        fail(number, "pre-vote", f"timed out, and went from term {term} to {stage[number].term} without any pre-vote")


def expect_term(stage: Stage, term: int, reason: str) -> None:
    for server in stage.cluster.live():
        if server.term > term:
            fail(server.number, "pre-vote", f"went from term {term} to {server.term}, although {reason}")


def learn_term(stage: Stage, number: int, witness: int) -> None:
    """A server that is behind asks for a pre-vote, and learns the newer term from the refusal."""
    ask(stage, number)
    stage.request(stage.take(number, witness))
    if stage[number].term != stage[witness].term or stage[number].view.vote is not None:
        fail(number, "newer term wins",
             f"did not learn of term {stage[witness].term} from a refusal by server {witness}")


def lead_for(stage: Stage, ms: int, peers: list[int]) -> None:
    """Server 1 leads these peers, and their clocks keep pace with its own."""
    end_ms = stage[1].clock_ms + ms
    while stage[1].leads and stage[1].clock_ms < end_ms:
        before_ms = stage[1].clock_ms
        stage.heartbeat(1, peers)
        for peer in peers:
            stage.advance(peer, stage[1].clock_ms - before_ms)
        stage.exchange(1, peers)
    stage.lose_messages()


def rejoin(stage: Stage) -> None:
    """A server that was cut off must not depose a healthy leader. It keeps its term until a majority grants it a
    pre-vote. The leader refuses, and so does a follower that has heard from it within ELECTION_TIMEOUT_MS."""
    stage.begin()
    term = stage[1].term
    stage.say("server 3 is cut off, and times out again and again")
    lead_for(stage, TIMEOUT_MS_MAX, [2])
    for _ in range(4):
        ask(stage, 3)
    stage.say("server 3 rejoins with an up-to-date log, and its request reaches follower 2")
    stage.advance(2, RECENTLY_MS)
    stage.exchange(3, [2])
    expect_term(stage, term, f"server 2 heard from the leader {RECENTLY_MS} ms ago, and had to refuse the pre-vote")
    stage.say("the request of server 3 reaches the leader")
    stage.exchange(3, [1])
    expect_term(stage, term, "server 1 is the leader, and had to refuse the pre-vote")
    stage.say("server 3 follows the leader again")
    stage.spread(1, [2, 3], "a")
    stage.release()
    stage.cluster.wait(2)
    expect_term(stage, term, "the leader is healthy, and no message is lost")


def minority(stage: Stage) -> None:
    """Count pre-votes as you count votes: each server once, and from an empty tally in each attempt. Never add
    votes and pre-votes together."""
    stage.begin()
    term = stage[1].term
    stage.say("servers 4 and 5 are cut off together; 5 grants 4 a pre-vote, which arrives twice")
    stage.forget_leader([5])
    ask(stage, 4)
    stage.deliver(stage.take(4, 5))
    stage.deliver(stage.take(5, 4) * 2)
    expect_term(stage, term, "only 2 of 5 servers agreed to an election")
    stage.say("much later, server 4 reaches only server 3, which has lost the leader too")
    stage.advance(4, TIMEOUT_MS_MAX)
    stage.forget_leader([3])
    ask(stage, 4)
    stage.exchange(4, [3])
    expect_term(stage, term, "only 2 of 5 servers agreed in this attempt")
    stage.say("server 4 becomes a candidate; the vote of 5 is delayed, and 3 learns only the term")
    stage.lose_messages()
    stage.campaign(4, [3, 5])
    term = stage[4].term
    stage.deliver(stage.take(4, 5))
    vote = stage.take(5, 4)
    stage.lose_messages()
    learn_term(stage, 3, 4)
    stage.say("server 4 times out; it gets a pre-vote from 3, and then the vote of 5")
    ask(stage, 4)
    stage.exchange(4, [3])
    stage.deliver(vote)
    if stage[4].leads:
        fail(4, "pre-vote", f"leads term {term} with 2 of 5 votes and one pre-vote")
    expect_term(stage, term, "only 2 of 5 servers granted a pre-vote")


def stale_log(stage: Stage) -> None:
    """Grant a pre-vote only to a server that could get your vote: its log must be at least as up to date as yours."""
    stage.begin()
    term = stage[1].term
    stage.say("server 3 misses an entry; the leader is lost, and server 3 asks server 2")
    stage.spread(1, [2], "a")
    stage.crash(1)
    stage.forget_leader([2])
    ask(stage, 3)
    stage.exchange(3, [2])
    expect_term(stage, term, "server 2 has a longer log, and had to refuse the pre-vote")
    stage.say("server 2 is elected, and appends two entries alone; server 3 is elected, and commits one with server 1")
    stage.restart(1)
    stage.elect(2, [1, 3])
    stage.spread(2, [1, 3], "b")
    stage.propose(2, "c")
    stage.propose(2, "d")
    stage.elect(3, [1])
    stage.spread(3, [1], "e")
    stage.say("server 3 is lost; server 2 steps down, and asks server 1")
    stage.crash(3)
    stage.depose(2, 1)
    term = stage[1].term
    stage.forget_leader([1])
    ask(stage, 2)
    stage.exchange(2, [1])
    expect_term(stage, term, "the log of server 1 ends in a later term, so it had to refuse the pre-vote")


def late_grant(stage: Stage) -> None:
    """A request from the leader ends the attempt, and the server is a follower again. A pre-vote that arrives after
    that must not start an election."""
    stage.begin()
    term = stage[1].term
    stage.say("servers 2 and 3 miss some heartbeats; 2 grants 3 a pre-vote, which is delayed")
    stage.forget_leader([2])
    ask(stage, 3)
    stage.deliver(stage.take(3, 2))
    late = stage.take(2, 3)
    stage.lose_messages()
    expect_term(stage, term, "no pre-vote has been counted yet")
    stage.say("a heartbeat reaches server 3, and then the pre-vote")
    stage.replicate(1, [3], rounds=1)
    stage.deliver(late)
    expect_term(stage, term, "it has heard from the leader since it asked")


def no_promise(stage: Stage) -> None:
    """A pre-vote is only an opinion. Granting one changes neither your term, nor your vote, nor your election timer,
    and your vote in the current term is no reason to refuse it."""
    stage.begin()
    term = stage[1].term
    stage.say("the leader is lost; server 2 asks server 3 again and again, and the replies are lost")
    stage.crash(1)
    stage.forget_leader([3])
    ask(stage, 2)
    times_out_despite(stage, stage.take(2, 3), "pre-vote requests")
    expect_term(stage, term, "no pre-vote has been counted yet")
    stage.say("server 2 asks once more, and the replies arrive")
    stage.lose_messages()
    ask(stage, 2)
    stage.exchange(2, [3], lambda: stage[2].leads)
    if not stage[2].leads:
        fail(2, "progress", "was not elected, although server 3 has an equal log and has lost the leader too")


def lost_election(stage: Stage) -> None:
    """A pre-vote is not a vote, and it permits only one election. A candidate that times out asks for pre-votes
    again. A candidate has voted for itself, but it still grants a pre-vote, which is about the next term."""
    stage.say("servers 2 and 3 grant server 1 a pre-vote; that of 3 arrives after the election has begun")
    stage.forget_leader([2, 3])
    ask(stage, 1)
    stage.deliver(stage.take(1, 2, 3))
    stage.deliver(stage.take(2, 1) + stage.take(3, 1))
    if stage[1].term != 1:
        fail(1, "progress", f"is in term {stage[1].term} after a majority of pre-votes; it should campaign in term 1")
    stage.say("server 2 votes for server 1, but the vote is lost; it times out, and asks candidate 1 for a pre-vote")
    stage.deliver(stage.take(1, 2))
    stage.lose_messages()
    ask(stage, 2)
    stage.request(stage.take(2, 1))
    if stage[2].term != 2:
        fail(2, "progress", "started no election, although candidate 1 has an equal log and knows no leader")
    stage.say("candidate 1 is cut off, and times out again and again")
    for _ in range(4):
        ask(stage, 1)


def missed_term(stage: Stage) -> None:
    """Refuse a pre-vote request from an older term with a reply, from which its sender learns your term. A server
    that waits for pre-votes has not voted for itself, so it can still vote for another."""
    stage.say("server 1 becomes a candidate, but its vote requests are delayed")
    stage.forget_leader([2, 3])
    stage.campaign(1, [3])
    requests = stage.take(1, 2)
    stage.say("server 2, which is a term behind, asks server 1 for a pre-vote")
    learn_term(stage, 2, 1)
    stage.say("server 2 asks for pre-votes again, and then receives the vote request of server 1")
    ask(stage, 2)
    stage.lose_messages()
    stage.request(requests)
    if not stage[1].leads:
        fail(1, "progress", f"did not get the vote of server 2, which had not voted in term {stage[1].term}")


def random_faults(stage: Stage) -> None:
    """The rules of labs 1 to 3 still hold. Read the story backwards from the failure."""
    ask(stage, 1)
    search.search(stage)
