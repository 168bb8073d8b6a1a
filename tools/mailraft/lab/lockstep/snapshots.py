"""The staged tests of lab 4. A student sees a test's docstring as the hint when it fails."""
import json

from mailraft.lab.lockstep.checks import fail
from mailraft.lab.lockstep.replication import outvote_newer_entries
from mailraft.lab.lockstep.stage import Stage

COMMANDS, COMMAND_BYTES, SAVED_BYTES_MAX = 200, 200, 25000
REFUSALS_MAX = 2  # one for each entry in flight


def compaction(stage: Stage) -> None:
    """Discard the entries that a snapshot covers, and save the snapshot with the state. After a restart, the
    application has that snapshot: continue applying after its last index."""
    stage.begin()
    stage.say(f"{COMMANDS} commands overwrite one key, and the applications take snapshots")
    for _ in range(COMMANDS // 10):
        for _ in range(10):
            stage.propose(1, "k" * COMMAND_BYTES)
        stage.spread(1, [2, 3], "k")
        stage.compact(1, 2, 3)
    stage.spread(1, [2, 3], "k")
    for number in (1, 2, 3):
        if (size := len(json.dumps(stage[number].written["state"]))) > SAVED_BYTES_MAX:
            fail(number, "compaction", f"saves {size} bytes of state; the limit is {SAVED_BYTES_MAX}")
    stage.say("all servers restart")
    stage.restart(1, 2, 3)


def late_snapshot(stage: Stage) -> None:
    """A request or a snapshot may be older than the follower's own snapshot. It must not move the follower back,
    and its prevLogIndex may be before the start of the log."""
    stage.begin()
    own = stage[3].take_snapshot()
    stage.say("server 3 misses entries, which server 1 then compacts")
    stage.spread(1, [2], "a", "b", "c")
    stage.compact(1)
    late = stage.take(1, 3)
    stage.say("server 3 catches up; the network keeps a copy of every request")
    stage.spread(1, [2, 3])
    late += [one for one in stage.cluster.delivered if one.target is stage[3]]
    stage.spread(1, [2, 3], "d", "e")
    stage.say("the old requests reach server 3 again")
    stage.request(late)
    stage.say("the application of server 3 finishes a snapshot that it began before all this")
    stage[3].give_snapshot(own)
    stage.cluster.settle()
    stage.say("server 2 elects 3, which then restarts")
    stage.elect(3, [2])
    stage.restart(3)


def snapshot_prefix(stage: Stage) -> None:
    """If the log has the snapshot's last entry, keep the entries after it: the leader may have counted them."""
    stage.begin()
    for refusals in range(REFUSALS_MAX + 1):
        overtake_snapshot(stage, refusals)
        stage.say("server 1 is cut off, and server 3 campaigns")
        if not stage.try_election(3, [2]):
            return
        stage.say("server 1 catches up, and is elected again")
        stage.spread(3, [1, 2], "c")
        stage.elect(1, [2, 3])
        stage.spread(1, [2, 3], "d")


def overtake_snapshot(stage: Stage, refusals: int) -> None:
    """Delays what server 1 sends to server 3 after this many refusals. Messages are opaque, and a leader that
    pipelines sends its snapshot only after the follower has refused the entries in flight."""
    stage.exchange(1, [2, 3])
    stage.say("server 1 sends one entry to server 2, and two entries to server 3, which are delayed")
    stage.propose(1, "a")
    stage.heartbeat(1, [2])
    first = stage.take(1, 2)
    stage.propose(1, "b")
    stage.heartbeat(1, [3])
    both = stage.take(1, 3)
    stage.say("server 1 commits and compacts the first entry, and sends its snapshot to server 3")
    stage.request(first)
    stage.compact(1)
    stage.heartbeat(1, [3])
    for _ in range(refusals):
        stage.request(stage.take(1, 3))
        if not stage.between(1, 3):
            stage.heartbeat(1, [3])
    snapshot = stage.take(1, 3)
    stage.say("server 3 acknowledges both entries, and then receives the snapshot")
    stage.request(both)
    stage.deliver(snapshot)


def snapshot_conflict(stage: Stage) -> None:
    """If the log has another term at the snapshot's last index, discard the whole log. Save the snapshot before
    you acknowledge it."""
    stage.begin()
    stage.say("server 1 appends entries that reach no other server")
    for name in "abcdef":
        stage.propose(1, name)
    stage.say("server 3 elects 2, which commits and compacts other entries")
    stage.elect(2, [3])
    stage.spread(2, [3], "x", "y")
    stage.compact(2)
    stage.lose_messages()
    stage.say("server 1 catches up, and restarts")
    stage.spread(2, [1, 3])
    stage.restart(1)
    stage.say("server 2 is cut off, and server 3 elects 1, whose log is now as up to date as its own")
    stage.elect(1, [3])


def snapshot_older_term(stage: Stage) -> None:
    """Keep the log only if its term at the snapshot's last index equals the snapshot's. A newer term conflicts too."""
    stage.cluster.snapshot_bytes = COMMAND_BYTES  # the applications take a snapshot right after the long command
    outvote_newer_entries(stage, "a" * COMMAND_BYTES)


def vote_after_compaction(stage: Stage) -> None:
    """When the log is empty, its last index and term are those of the snapshot. They must survive a restart."""
    stage.begin()
    stage.say("servers 1 and 2 commit entries without server 3, and compact their whole logs")
    stage.spread(1, [2], "a", "b")
    stage.compact(1, 2)
    stage.replicate(1, [2])
    stage.say("server 2 restarts, and server 3 asks for its vote")
    stage.restart(2)
    if not stage.try_election(3, [2]):
        stage.say("server 3 elects 2")
        stage.elect(2, [3])
