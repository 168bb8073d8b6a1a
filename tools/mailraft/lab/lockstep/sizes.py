"""The staged tests on clusters of 1, 2 and 4 servers. Each checks as much as the lab has taught.
A student sees a test's docstring as the hint when it fails."""
from mailraft.lab.lockstep.stage import Stage


def one_server(stage: Stage) -> None:
    """A single server is a majority, and never receives a reply. Count the votes when an election starts, and
    check the commit rule after appending a command."""
    stage.say("the only server runs by itself")
    stage.release()
    if stage.lab >= 3:
        stage.recover("first")
        restart_all(stage)


def two_servers(stage: Stage) -> None:
    """A majority of two servers is both of them, for an election and for a commit."""
    half_is_no_majority(stage, [], 2)


def four_servers(stage: Stage) -> None:
    """A majority of four servers is three, for an election and for a commit. If you sort matchIndex, check which
    of the two middle values a majority has reached."""
    half_is_no_majority(stage, [2], 3)


def half_is_no_majority(stage: Stage, peers: list[int], decider: int) -> None:
    """Server 1 and `peers` are half of the cluster."""
    majority = [*peers, decider]
    stage.say("server 1 campaigns, and reaches only half of the cluster, itself included")
    stage.campaign(1, majority)
    stage.exchange(1, peers)
    stage.say(f"server 1 reaches server {decider} too")
    stage.elect(1, majority)
    if stage.lab == 1:
        return
    stage.spread(1, majority, "a")
    stage.say("server 1 appends an entry that reaches only half of the cluster, itself included")
    stage.heartbeat(1, [decider])
    earlier = stage.take(1, decider)
    stage.propose(1, "b")
    stage.replicate(1, peers, 1)
    stage.request(earlier)
    stage.say(f"the entry reaches server {decider} too")
    stage.spread(1, majority, "c")
    if stage.lab >= 3:
        restart_all(stage)


def restart_all(stage: Stage) -> None:
    if stage.lab >= 4:
        stage.compact(*stage.cluster.servers)
    stage.say("all servers restart")
    stage.restart(*stage.cluster.servers)
