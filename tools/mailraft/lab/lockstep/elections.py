"""The staged tests of lab 1. A student sees a test's docstring as the hint when it fails."""
from mailraft.lab.course import Failure
from mailraft.lab.lockstep.checks import fail
from mailraft.lab.lockstep.cluster import TICK_MS, Message
from mailraft.lab.lockstep.stage import TIMER_MS_MAX, Stage

SHORTER_THAN_ANY_TIMEOUT_MS, TIMEOUT_MS_MAX = 50, 2000
TIMEOUTS_COMPARED = 16


def heartbeats(stage: Stage) -> None:
    """A leader must send heartbeats well within the election timeout, and each must reset the receiver's timer."""
    stage.say("servers 1 and 2 campaign, and server 3 elects 1")
    stage.campaign(1, [3])
    requests = stage.take(1, 3)
    stage.campaign(2, [3])
    stage.request(requests)
    stage.elect(1, [3])
    stage.replicate(1, [2, 3])
    stage.say("all clocks run, and no message is lost")
    term = stage[1].term
    stage.release()
    if stage.cluster.wait(5, lambda: not stage[1].leads):
        raise Failure("stable leader", f"server 1 lost the leadership of term {term} on a healthy network")


def two_candidates(stage: Stage) -> None:
    """A server has one vote per term, and a candidate gives it to itself."""
    stage.say("servers 1 and 2 campaign in the same term")
    stage.campaign(1, [3])
    first = stage.take(1, 2, 3)
    stage.campaign(2, [3])
    second = stage.take(2, 1, 3)
    stage.say("both requests reach every server before any reply arrives")
    stage.deliver(first + second)
    stage.deliver(stage.take(2, 1) + stage.take(3, 1) + stage.take(1, 2) + stage.take(3, 2))


def late_vote_request(stage: Stage) -> None:
    """votedFor is cleared only when the term changes. A heartbeat of the same term must leave it alone."""
    stage.say("servers 1 and 2 campaign in the same term; the request of 2 is delayed")
    stage.campaign(1, [3])
    first = stage.take(1, 3)
    stage.campaign(2, [3])
    late = stage.take(2, 3)
    stage.say("server 3 elects 1, and receives its heartbeats")
    stage.request(first)
    stage.replicate(1, [3])
    stage.say("the request of server 2 reaches server 3")
    for _ in range(TIMEOUT_MS_MAX // SHORTER_THAN_ANY_TIMEOUT_MS):  # a voter may refuse all candidates for a while
        stage.request(late)
        if stage.sends_within(3, SHORTER_THAN_ANY_TIMEOUT_MS):
            break


def stale_votes(stage: Stage) -> None:
    """A vote counts once, and only in the term in which it was granted. Ignore a reply of an older term, and start
    each election with an empty tally."""
    stage.say("server 1 campaigns; the vote of 2 arrives twice, and those of 3 and 4 are delayed")
    stage.campaign(1, [2, 3])
    stage.deliver(stage.take(1, 2, 3, 4))
    stage.deliver(stage.take(2, 1) * 2)
    late = stage.take(3, 1) + stage.take(4, 1)
    stage.say("server 1 campaigns again, and only server 5 votes for it")
    stage.campaign(1, [2, 3])
    stage.request(stage.take(1, 5))
    stage.say("the votes of the earlier term arrive")
    stage.deliver(late)


def old_leader(stage: Stage) -> None:
    """Compare terms first, in every request and in every reply."""
    stage.say("server 1 is elected and cut off; server 3 then elects 2")
    stage.elect(1, [2, 3])
    stage.replicate(1, [2, 3])
    stage.elect(2, [3])
    stage.lose_messages()
    stage.say("a heartbeat of the old leader reaches the new one")
    stage.heartbeat(1, [2])
    stage.deliver(stage.take(1, 2))
    if not stage[2].leads:
        fail(2, "newer term wins", f"stepped down for a request of the older term {stage[1].term}")
    stage.say("server 3 answers the old leader's heartbeats")
    stage.depose(1, 3)


def candidate_yields(stage: Stage) -> None:
    """A candidate, too, adopts a newer term from any request or reply. It also becomes a follower when the leader
    of its own term sends a heartbeat."""
    stage.say("servers 1 and 2 campaign, and server 3 campaigns in a later term")
    stage.campaign(1, [4, 5])
    stage.campaign(2, [4, 5])
    stage.campaign(3, [4, 5])
    stage.campaign(3, [4, 5])
    requests = stage.take(3, 2)
    stage.take(3, 1)
    stage.deliver(stage.take(1, 3))
    for number, kind, messages in ((1, "reply", stage.take(3, 1)), (2, "request", requests)):
        stage.say(f"candidate {number} receives a {kind} from server 3")
        stage.deliver(messages)
        if any(message.term > stage[number].term for message in messages):
            fail(number, "newer term wins", f"stays in term {stage[number].term} after a {kind} of term "
                 f"{stage[3].term}")
    stage.say("servers 1 and 2 campaign in the same term; server 1 wins, and sends heartbeats")
    stage.campaign(1, [4, 5])
    requests = stage.take(1, 4, 5)
    stage.campaign(2, [4, 5])
    stage.lose_messages()
    stage.request(requests)
    stage.replicate(1, [2, 4, 5])
    if stage[1].leads and stage[2].term == stage[1].term and stage[2].view.role == "candidate":
        fail(2, "expectation", "is still a candidate after heartbeats from the leader of its term")


def times_out_despite(stage: Stage, requests: list[Message], kind: str) -> None:
    """Repeats requests that server 3 must refuse, until it starts an election."""
    for _ in range(TIMER_MS_MAX // SHORTER_THAN_ANY_TIMEOUT_MS):
        stage.deliver(requests)
        if stage.sends_within(3, SHORTER_THAN_ANY_TIMEOUT_MS):
            return
    fail(3, "election timer", f"did not time out in {TIMER_MS_MAX // 1000} s, in which it received only {kind}")


def voter_timer(stage: Stage) -> None:
    """Reset the election timer when you grant a vote, and not when you refuse one. Refuse any request of an older
    term, without resetting the timer."""
    stage.say("server 3 votes for 1, and then refuses server 2 again and again")
    stage.campaign(1, [3])
    first = stage.take(1, 3)
    stage.campaign(2, [3])
    second = stage.take(2, 3)
    stage.deliver(first)
    times_out_despite(stage, second, "vote requests that it had to refuse")
    stage.say("server 1 campaigns again and again; server 3 votes for it, but the replies are lost")
    for _ in range(TIMEOUT_MS_MAX // SHORTER_THAN_ANY_TIMEOUT_MS + 2):
        stage.lose_messages()
        stage.campaign(1, [3])
        if stage[1].term <= stage[3].term:
            continue
        stage.deliver(stage.take(1, 3))
        if stage.sends_within(3, SHORTER_THAN_ANY_TIMEOUT_MS):
            fail(3, "election timer", f"started an election within {SHORTER_THAN_ANY_TIMEOUT_MS} ms of a vote "
                 "request that it had to grant")
    stage.say("the first request of server 1 reaches server 3 again and again")
    times_out_despite(stage, [one for one in first if one.term < stage[3].term], "vote requests of an older term")
    stage.say("server 1 is elected, and then 2; a heartbeat of server 1 reaches server 3 again and again")
    stage.elect(1, [3])
    stage.heartbeat(1, [3])
    heartbeat = stage.take(1, 3)
    stage.elect(2, [3])
    times_out_despite(stage, heartbeat, "heartbeats of an older term")


def split_votes(stage: Stage) -> None:
    """A candidate whose election times out starts another, with a new random timeout."""
    stage.say("server 1 campaigns again and again, and its requests are lost")
    for _ in range(TIMEOUTS_COMPARED + 1):
        stage.campaign(1, [2, 3])
    if stage[1].leads:
        return
    times = stage[1].campaigns_ms
    gaps = [later - earlier for earlier, later in zip(times, times[1:])]
    if max(gaps) - min(gaps) <= TICK_MS:
        fail(1, "random timeouts", f"waited about {min(gaps)} ms before each of {len(gaps)} elections")
    stage.say("all servers campaign at the same instant, and their requests are lost")
    for number in stage.cluster.servers:
        stage.time_out(number)
