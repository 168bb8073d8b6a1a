"""The staged tests of lab 3. A student sees a test's docstring as the hint when it fails."""
from mailraft.lab.lockstep.stage import Stage


def voter_restarts(stage: Stage) -> None:
    """Save votedFor before the reply leaves, even if the term did not change, and restore it at the start."""
    stage.begin()
    stage.say("server 5 misses an entry")
    stage.spread(1, [2, 3, 4], "a")
    stage.restart(1)
    stage.forget_leader([2, 3, 4, 5])
    stage.say("servers 5, 1 and 2 campaign in the same term")
    term = max(server.term for server in stage.cluster.live()) + 1
    requests = {}
    for number in (1, 2):
        while stage[number].term < term and not stage[number].leads:
            stage.campaign(number, [3, 4])
        requests[number] = stage.take(number, 3, 4)
    stage.time_out(5)  # with pre-vote, its log is too old to start a term
    stage.say("servers 3 and 4 learn the term from 5, and vote for 1")
    stage.deliver(stage.take(5, 3, 4))
    stage.request(requests[1])
    stage.say("servers 3 and 4 restart, and receive the request of server 2")
    stage.restart(3, 4)
    stage.request(requests[2])


def candidate_restarts(stage: Stage) -> None:
    """A candidate saves its new term and its vote for itself before it sends the requests."""
    stage.say("servers 1 and 2 campaign in the same term, and server 3 votes for 1")
    stage.campaign(1, [3])
    first = stage.take(1, 3)
    stage.campaign(2, [3])
    second = stage.take(2, 1)
    stage.request(first)
    stage.say("server 1 restarts, and receives the request of server 2")
    stage.restart(1)
    stage.request(second)
    stage.say("server 2 restarts")
    stage.restart(2)


def term_survives(stage: Stage) -> None:
    """Save a new term before any reply, also if you grant no vote and append no entry."""
    stage.begin()
    stage.say("server 1 learns a new term from a candidate whose log is shorter, and restarts")
    stage.propose(1, "a")
    stage.lose_messages()
    stage.campaign(2, [3])
    stage.deliver(stage.take(2, 1))
    stage.restart(1)
    stage.say("server 3 elects 2 in a later term; server 1 learns it from a heartbeat, and restarts")
    stage.elect(2, [3])
    stage.replicate(2, [1, 3])
    stage.restart(1)


def replaced_entry(stage: Stage) -> None:
    """Save the log whenever it changes, also if an entry is replaced and the log does not grow."""
    stage.begin()
    stage.say("server 1 appends entries that reach no other server")
    for name in "abc":
        stage.propose(1, name)
    stage.say("server 3 elects 2, which commits another entry with server 1 alone")
    stage.elect(2, [3])
    stage.depose(1, 3)
    stage.commit(2, [1], "x")
    stage.say("server 2 loses power; server 1 restarts, and server 3 elects it")
    stage.crash(2)
    stage.restart(1)
    stage.elect(1, [3])


def leader_restarts(stage: Stage) -> None:
    """A leader counts itself towards a majority, so it must save an entry before it commits it."""
    stage.begin()
    stage.say("server 1 commits an entry with server 2 alone")
    stage.commit(1, [2], "a")
    stage.say("server 2 loses power; server 1 restarts, and server 3 elects it")
    stage.crash(2)
    stage.restart(1)
    stage.elect(1, [3])
