"""The staged tests of lab 2. A student sees a test's docstring as the hint when it fails."""
from mailraft.lab.lockstep.stage import Stage


def up_to_date(stage: Stage) -> None:
    """A voter compares the terms of the last entries first, and the lengths only if those are equal."""
    stage.begin()
    stage.say("server 1 appends entries that reach no other server")
    for name in "abcde":
        stage.propose(1, name)
    stage.say("server 3 elects 2, which commits an entry")
    stage.elect(2, [3])
    stage.commit(2, [3], "x")
    stage.say("server 1, whose log is longer but older, asks server 3 for its vote")
    if stage.try_election(1, [3]):
        return
    stage.say("server 3, whose log is shorter but newer, asks server 1 for its vote")
    stage.elect(3, [1])
    stage.say("server 3 repairs the log of server 1, and commits one more entry with server 2 alone")
    stage.spread(3, [1, 2], "y")
    stage.commit(3, [2], "z")
    stage.say("server 1, whose log is shorter, asks server 2 for its vote")
    stage.try_election(1, [2])


def figure_7(stage: Stage) -> None:
    """Servers 2 to 7 have logs like (a) to (f) in Figure 7. The leader must find the last entry that it shares with
    each follower, by index and term. The follower must replace everything after it."""
    stage.begin()
    stage.spread(1, [2, 3, 4, 5, 6, 7], "a1", "a2")
    stage.say("(f) is elected, and appends entries that reach no other server")
    stage.elect(7, [2, 3, 4, 5, 6])
    for count in range(8):
        stage.propose(7, f"f{count}")
    stage.lose_messages()
    stage.campaign(6, [2, 3, 4])  # uses up term 3, in which the paper's (f) leads again after a crash
    stage.say("(e) is elected; its entries reach fewer and fewer servers")
    stage.elect(6, [2, 3, 4, 5])
    stage.spread(6, [1, 2, 3, 4, 5], "e1")
    stage.spread(6, [1, 2, 4, 5], "e2")
    stage.propose(6, "e3")
    stage.propose(6, "e4")
    stage.say("server 1 is elected, and commits two entries")
    stage.elect(1, [2, 3, 4, 5])
    stage.spread(1, [2, 4, 5], "l1", "l2")
    stage.say("(c) is elected; its entries reach fewer and fewer servers")
    stage.elect(4, [2, 3, 5])
    stage.spread(4, [1, 2, 5], "c1", "c2")
    stage.propose(4, "c3")
    stage.replicate(4, [1, 5])
    stage.propose(4, "c4")
    stage.say("(d) is elected, and appends entries that reach no other server")
    stage.elect(5, [1, 2, 3])
    stage.propose(5, "d1")
    stage.propose(5, "d2")
    stage.say("server 1 is elected by (a), (b) and (f), whose log is longer but older")
    stage.elect(1, [2, 3, 7])


def figure_8(stage: Stage) -> None:
    """An entry of an earlier term can be overwritten even if a majority has it. A leader commits by counting
    replicas only an entry of its own term."""
    stage.begin()
    stage.say("(a) server 1 replicates an entry to server 2 alone")
    old = stage.propose(1, "a")
    stage.replicate(1, [2])
    stage.say("(b) servers 3 and 4 elect 5, which appends another entry at that index")
    stage.elect(5, [3, 4])
    stage.propose(5, "b")
    stage.say("(c) server 1 is elected again, and replicates its old entry to a majority")
    stage.elect(1, [2, 3, 4])
    stage.replicate(1, [2, 3], 6, lambda: stage.is_applied(old))
    stage.say("(d) server 1 is cut off, and server 5 campaigns")
    stage.try_election(5, [2, 3, 4])


def newer_conflict(stage: Stage) -> None:
    """Two entries conflict if their terms differ. The follower's entry loses even if its term is the newer one."""
    outvote_newer_entries(stage, "a")


def outvote_newer_entries(stage: Stage, name: str) -> None:
    """Commits the command `name` at an index where server 5 has an entry of a newer term, and repairs its log."""
    stage.begin()
    stage.say("server 1 replicates an entry to server 2 alone")
    stage.propose(1, name)
    stage.replicate(1, [2])
    stage.say("servers 3 and 4 elect 5, which appends entries that reach no other server")
    stage.elect(5, [3, 4])
    for other in "bcd":
        stage.propose(5, other)
    stage.say("server 1 is elected again, and commits its old entry with a new one")
    stage.elect(1, [2, 3, 4])
    stage.spread(1, [2, 3, 4], "x")
    stage.lose_messages()
    stage.say("server 1 repairs the log of server 5")
    stage.spread(1, [2, 3, 4, 5])


def late_append(stage: Stage) -> None:
    """A late AppendEntries may carry fewer entries than the follower has acknowledged since. Delete entries only
    from the first one whose term differs."""
    stage.begin()
    stage.say("server 1 commits an entry; the network keeps a copy of the requests to server 2")
    stage.propose(1, "a")
    stage.heartbeat(1, [2])
    copies = stage.between(1, 2)
    stage.replicate(1, [2, 3], 3)
    stage.say("server 1 commits another entry with server 2 alone")
    stage.commit(1, [2], "b")
    stage.say("the old requests reach server 2 again")
    stage.deliver(copies)
    stage.say("server 1 is cut off, and server 3 elects 2")
    stage.elect(2, [3])


def late_reply(stage: Stage) -> None:
    """A reply acknowledges the entries of its request, not the leader's log when the reply arrives, and not the
    rest of the follower's log. A second copy of a reply acknowledges nothing new."""
    stage.begin()
    stage.say("servers 2 and 3 receive an entry; their replies are delayed")
    stage.exchange(1, [2, 3])
    stage.propose(1, "a")
    stage.heartbeat(1, [2, 3])
    stage.deliver(stage.take(1, 2, 3))
    second, third = stage.take(2, 1), stage.take(3, 1)
    stage.say("server 1 appends more entries, and then receives the reply of server 2 three times")
    for name in "bcd":
        stage.propose(1, name)
    stage.deliver(second * 3)
    stage.say("the reply of server 3 arrives twice")
    stage.deliver(third * 2)
    stage.say("server 2 is elected; server 1, whose log is longer, answers a heartbeat, and its reply is delayed")
    stage.elect(2, [3, 4])
    stage.heartbeat(2, [1])
    stage.deliver(stage.take(2, 1))
    first = stage.take(1, 2)
    stage.say("server 2 replicates a new entry to server 3 alone, and then receives the reply of server 1")
    stage.propose(2, "x")
    stage.replicate(2, [3])
    stage.deliver(first)


def stale_reply(stage: Stage) -> None:
    """What a follower acknowledged in an earlier term says nothing about its log now. Ignore a reply of an older
    term, and reset matchIndex after each election."""
    stage.begin()
    stage.say("server 1 replicates entries to server 2 alone; the network keeps the replies")
    for name in "abcd":
        stage.propose(1, name)
    stage.replicate(1, [2], 1)
    stage.heartbeat(1, [2])
    stage.deliver(stage.take(1, 2))
    replies = [one for one in stage.cluster.delivered if one.sender is stage[2]] + stage.take(2, 1)
    stage.say("servers 4 and 5 elect 3, which replaces those entries on server 1")
    stage.elect(3, [4, 5])
    stage.spread(3, [1, 4, 5], "x")
    stage.say("server 1 is elected again, and replicates new entries to server 4 alone")
    stage.elect(1, [4, 5])
    for name in "efgh":
        stage.propose(1, name)
    stage.replicate(1, [4], 1)
    stage.say("the old replies of server 2 arrive")
    stage.deliver(replies)
    stage.replicate(1, [4], 1)


def follower_commit(stage: Stage) -> None:
    """A follower may commit only what this request has shown to match: up to prevLogIndex plus the number of
    entries. A heartbeat needs the consistency check too."""
    stage.begin()
    stage.say("server 1 replicates two entries to server 2 alone, and appends a third")
    stage.propose(1, "a")
    stage.propose(1, "b")
    stage.replicate(1, [2])
    stage.propose(1, "c")
    stage.say("server 2 is elected, and commits other entries from that index on")
    stage.elect(2, [3, 4])
    stage.spread(2, [3, 4, 5], "x")
    stage.say("server 3 is elected, and does not know where the log of server 1 differs")
    stage.elect(3, [4, 5])
    stage.replicate(3, [1, 4, 5], 3)
