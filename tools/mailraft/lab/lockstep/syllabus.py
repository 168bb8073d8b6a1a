"""Each lab's tests in virtual time, with their points."""
from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from mailraft.lab.course import LABS
from mailraft.lab.lockstep import elections, persistence, pre_vote, replication, sizes, snapshots, timers
from mailraft.lab.lockstep.search import search
from mailraft.lab.lockstep.stage import Stage


class Test(NamedTuple):
    """Has the fields of course.Test. Without `play`, it is the scenario file at `path`."""
    kind: str
    name: str
    path: str
    points: int
    about: str
    play: Callable[[Stage], None] | None = None
    servers: int = 0
    seeds: range = range(1, 2)


def portable(name: str, points: int) -> Test:
    """A scenario file that C plays too."""
    test, = (test for lab in LABS.values() for test in lab.tests if (test.kind, test.name) == ("portable", name))
    return Test(*test._replace(points=points))


def staged(play: Callable[[Stage], None], servers: int, points: int, about: str) -> Test:
    name = play.__name__.replace("_", "-")
    return Test("staged", name, name, points, about, play, servers)


SEARCHES = [
    Test("staged", "search-3", "search-3", 5, "random faults on three servers", search, 3, range(1, 4)),
    Test("staged", "search-5", "search-5", 5, "random faults on five servers", search, 5, range(1, 3)),
    Test("repeated", "repeatable", "repeatable", 5, "the same seed gives the same run", search, 3, range(4, 5)),
]

SIZES = [
    staged(sizes.one_server, 1, 1, "one server is its own majority [§5.2, §5.3]"),
    staged(sizes.two_servers, 2, 2, "one of two is no majority [§5.2, §5.3]"),
    staged(sizes.four_servers, 4, 2, "two of four are no majority, and three are [§5.2, §5.3]"),
]

TESTS = {
    1: [portable("first-election", 10), portable("re-election", 5),
        portable("no-majority", 5), portable("close-races", 5),
        staged(elections.heartbeats, 3, 5, "a healthy leader stays [Followers 2, Candidates 3, §5.2]"),
        staged(elections.two_candidates, 3, 10, "one vote per term [RequestVote 2, §5.2]"),
        staged(elections.late_vote_request, 3, 10, "a vote lasts for its whole term [RequestVote 2, §5.2]"),
        staged(elections.stale_votes, 5, 10, "votes of an earlier term do not count [Candidates 2, §5.2]"),
        staged(elections.old_leader, 3, 5, "the newer term wins [All Servers 2, §5.1]"),
        staged(elections.candidate_yields, 5, 5, "when a candidate gives up [All Servers 2, Candidates 3, §5.2]"),
        staged(elections.voter_timer, 3, 3, "what resets the election timer [Followers 2, §5.2]"),
        staged(timers.kept_deadline, 3, 2, "the deadline outlives a change of state [Followers 2, §5.2]"),
        staged(elections.split_votes, 3, 5, "random timeouts break ties [Candidates 4, §5.2]"),
        *SIZES, *SEARCHES],
    2: [portable("agreement", 5), portable("deposed-leader", 5),
        portable("stale-candidate", 5), portable("bad-network", 5),
        staged(replication.up_to_date, 3, 10, "votes go to up-to-date logs [RequestVote 2, §5.4.1]"),
        staged(replication.figure_7, 7, 5, "six divergent logs are repaired [AppendEntries 2, §5.3]"),
        staged(replication.figure_8, 5, 10, "old terms are not committed by counting [Leaders 4, §5.4.2]"),
        staged(replication.newer_conflict, 5, 5, "an entry of a newer term can lose [AppendEntries 2, 3, §5.3]"),
        staged(replication.late_append, 3, 5, "a late request undoes nothing [AppendEntries 3, §5.3]"),
        staged(replication.late_reply, 5, 5, "what a reply acknowledges [Leaders 3, §5.3]"),
        staged(replication.stale_reply, 5, 5, "replies of an earlier term do not count [Leaders 3, §5.3]"),
        staged(replication.follower_commit, 5, 5, "a follower's commit index [AppendEntries 5, §5.3]"),
        staged(timers.refused_vote, 5, 5, "a newer term alone resets no timer [Followers 2, §5.2]"),
        staged(timers.refused_append, 5, 5, "a follower waits while it is repaired [Followers 2, §5.2]"),
        *SIZES, *SEARCHES],
    3: [portable("power-cut", 10), portable("only-witness", 10), portable("crashes", 10),
        staged(persistence.voter_restarts, 5, 10, "a vote survives a restart [RequestVote 2, §5.2]"),
        staged(persistence.candidate_restarts, 3, 10, "a candidate's own vote survives [Candidates 1, §5.2]"),
        staged(persistence.term_survives, 3, 10, "a new term survives [All Servers 2, §5.1]"),
        staged(persistence.replaced_entry, 3, 10, "a repaired log survives [AppendEntries 3, §5.3]"),
        staged(persistence.leader_restarts, 3, 10, "a leader saves its own entries [Leaders 4, §5.3]"),
        *SIZES, *SEARCHES],
    4: [staged(snapshots.compaction, 3, 10, "the log stays small, also across restarts [§7]"),
        portable("far-behind", 10), portable("snapshots-and-crashes", 10),
        staged(snapshots.late_snapshot, 3, 10, "a late snapshot undoes nothing [InstallSnapshot 5, §7]"),
        staged(snapshots.snapshot_prefix, 3, 10, "entries after a snapshot are kept [InstallSnapshot 6, §7]"),
        staged(snapshots.snapshot_conflict, 3, 10, "a conflicting log is discarded [InstallSnapshot 7, §7]"),
        staged(snapshots.snapshot_older_term, 5, 5, "a log of a newer term can lose [InstallSnapshot 7, §7]"),
        staged(snapshots.vote_after_compaction, 3, 10, "elections with an empty log [RequestVote 2, §7]"),
        staged(timers.snapshot_timer, 3, 5, "a snapshot resets the election timer [Followers 2, §7]"),
        *SIZES, *SEARCHES],
}

# Each runs with both flows of the primer, for 100 points in all.
PRE_VOTE_TESTS = [
    staged(pre_vote.rejoin, 3, 14, "a rejoining server leaves the leader alone"),
    staged(pre_vote.minority, 5, 5, "an election needs a majority of pre-votes"),
    staged(pre_vote.stale_log, 3, 5, "pre-votes go to up-to-date logs"),
    staged(pre_vote.late_grant, 3, 5, "the leader's request ends an attempt"),
    staged(pre_vote.no_promise, 3, 5, "granting a pre-vote changes nothing"),
    staged(pre_vote.lost_election, 3, 5, "every election needs its own pre-vote"),
    staged(pre_vote.missed_term, 3, 5, "terms and votes still get through"),
    staged(sizes.one_server, 1, 1, "one server is its own majority"),
    staged(pre_vote.random_faults, 5, 5, "Raft is still safe"),
]
