"""The syllabus: each lab's tests with their points, and its find-the-mistake exercises."""
import collections
import itertools
import os
import subprocess
import textwrap
from pathlib import Path

from mailraft.harness import edits

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", ".."))
HERE = os.path.join(ROOT, "tools", "lab")  # handouts, starter code and scenarios
PYTHON_ONLY = not os.path.exists(os.path.join(HERE, "holes.txt"))  # the students' archive has no labs in C
OWN = "tools/lab/scenarios"
DESIGNS = ("per-state", "dispatch", "step")
BLOCKING = ("per-state", "dispatch")  # the designs that wait for the disk themselves
EXIT_USAGE, EXIT_DATA, EXIT_MISSING, EXIT_CANNOT_MAKE, EXIT_IN_USE = 64, 65, 66, 73, 75
COMPILER = os.environ.get("CC") or "gcc"  # a shell command


class Refused(Exception):
    """raftlab cannot do what it was asked to. A fault in a student's code is a Failure instead."""

    def __init__(self, status, message):
        super().__init__(message)
        self.status = status


def require_compiler():
    if subprocess.run(COMPILER + " -std=c23 -fsyntax-only -xc /dev/null", shell=True, capture_output=True).returncode:
        raise Refused(EXIT_MISSING, f"the labs are written in C23, which {COMPILER} does not compile, or it is missing; "
                      "install GCC 16, or run: apt-get install clang-22; export CC=clang-22")


class Failure(Exception):
    """Why a test failed: the broken rule (a key of RULES, if it is known), and what was seen."""

    def __init__(self, rule, seen):
        super().__init__(seen)
        self.rule, self.seen = rule, seen
        self.files = {}  # "story", "page" or "output": path
        self.seed = self.hint = None


Lab = collections.namedtuple("Lab", "title tests exercises")
# kind: "unit" and "simulated" need C; "portable" scenarios are for every language.
Test = collections.namedtuple("Test", "kind name path points about")
Exercise = collections.namedtuple("Exercise", "planted designs hints")


def unit(name, points, about):
    found = Path(ROOT).glob("test/unit/**/%s.c" % name)
    path, = [str(one.relative_to(ROOT)) for one in found] or ["test/unit/%s.c" % name]
    return Test("unit", name, path, points, about)


def simulated(name, points, about, folder="test/scenarios"):
    return Test("simulated", name.partition("-")[2], "%s/%s.scn" % (folder, name), points, about)


def portable(name, points, about):
    return simulated(name, points, about, OWN)._replace(kind="portable")


def exercise(planted, *hints, designs=DESIGNS):
    return Exercise(planted, designs, hints)


LABS = {
    1: Lab("elections", [
        unit("check_raft", 10, "terms [All Servers 2, §5.1]"),
        unit("check_election", 10, "granting and counting votes [RequestVote 2, §5.2]"),
        portable("1-first-election", 10, "one stable leader [Leaders 1, §5.2]"),
        portable("1-re-election", 10, "a lost leader is replaced [Followers 2, §5.2]"),
        portable("1-no-majority", 10, "a minority elects nobody [Candidates 2, §5.2]"),
        portable("1-close-races", 10, "rival candidates on a slow network [RequestVote 2, §5.2]"),
        simulated("1-losing-candidate", 5, "the loser follows the winner [Candidates 3, §5.2]", OWN),
        simulated("1-voter-timer", 5, "what resets the election timer [Followers 2, §5.2]", OWN),
        simulated("1-prompt-election", 5, "a candidate acts on vote replies at once [Candidates 1, §5.2]", OWN),
        simulated("1-tied-candidates", 5, "random timeouts break ties [Followers 2, §5.2]", OWN),
        simulated("04-two-candidates", 5, "one vote per term [RequestVote 2, §5.2]"),
        simulated("09-split-votes", 5, "an election that times out is repeated [Candidates 4, §5.2]"),
        simulated("16-figure-7", 5, "votes go to up-to-date logs [RequestVote 2, §5.4.1]"),
        simulated("26-churn", 5, "elections amid crashes and partitions"),
    ], [
        exercise("01-vote-twice", "Count the yes answers that each server sends in one term.",
                 "What must a voter check before it even looks at the candidate's log?"),
        exercise("03-compare-logs-by-length", "Compare the candidate's log with those of its voters.",
                 "Can a longer log be the less up-to-date one? See log (f) in Figure 7."),
        exercise("23-vote-cleared-at-step-down", "What was the server just before it broke the rule?",
                 "A leader that loses its majority steps down without a new term. What must it keep?",
                 designs=BLOCKING),
    ]),
    2: Lab("the log", [
        unit("check_append", 10, "the follower's side [AppendEntries 1-5, §5.3]"),
        unit("check_replication", 10, "the leader's side [Leaders 3, §5.3]"),
        unit("check_commit", 10, "what is committed [Leaders 4, §5.3, §5.4.2]"),
        portable("2-agreement", 10, "all apply the same commands [All Servers 1, §5.3]"),
        portable("2-deposed-leader", 10, "uncommitted entries are replaced [AppendEntries 3, §5.3]"),
        portable("2-stale-candidate", 5, "a leader has all committed entries [RequestVote 2, §5.4.1]"),
        portable("2-bad-network", 10, "lost, duplicated and reordered messages"),
        simulated("15-message-counts", 5, "an idle cluster stays quiet [Followers 2, §5.2]"),
        simulated("16-figure-7", 5, "six divergent logs are repaired [AppendEntries 2, §5.3]"),
        simulated("17-figure-8", 10, "old terms are not committed by counting [Leaders 4, §5.4.2]"),
        simulated("19-late-appends", 5, "a late request undoes nothing [AppendEntries 3, §5.3]"),
        simulated("20-commit-beyond-the-verified", 5, "a follower's commit index [AppendEntries 5, §5.3]"),
        simulated("21-what-an-ack-covers", 5, "matchIndex [Leaders 3, §5.3]"),
    ], [
        exercise("11-old-term-committed-by-counting",
                 "Compare the term of the entry that was committed with the leader's term.",
                 "Figure 2's last rule for leaders has three conditions. Count them in the code."),
        exercise("13-truncate-always", "Find a log that gets shorter. Which request caused that?",
                 "Figure 2 deletes entries in one case only. Is a late request such a case?"),
        exercise("15-commit-beyond-the-verified", "Did the leader ever have what the follower commits?",
                 "The \"last new entry\" of Figure 2 is not always the last entry of the log."),
        exercise("17-prev-not-compared", "Find the first request that should have been refused.",
                 "An index alone does not identify an entry."),
    ]),
    3: Lab("persistence", [
        portable("3-power-cut", 15, "all servers crash at once [Figure 2, persistent state]"),
        portable("3-only-witness", 15, "a follower keeps what it acknowledged [§5.4.1]"),
        portable("3-crashes", 15, "crashes while commands are in flight"),
        simulated("04-two-candidates", 10, "a vote survives a restart [RequestVote 2, §5.2]"),
        simulated("05-crash-around-the-vote", 10, "the power fails while a vote is saved"),
        simulated("11-one-server", 10, "a leader waits for its own disk [Leaders 4, §5.3]"),
        simulated("3-term-before-entries", 5, "the order in which things are saved", OWN),
        simulated("61-crash-at-a-write", 5, "the power fails between two writes"),
        simulated("62-sync-fails", 5, "a server whose disk fails must stop"),
        simulated("18-figure-8-unreliable", 10, "many crashes on a bad network [§5.4.2]"),
    ], [
        exercise("05-vote-not-saved", "Is there a sync between every vote request and its yes?",
                 "A new term is saved anyway. What if the voter was in that term already?"),
        exercise("10-own-disk-not-counted", "When the entry is committed, on how many disks is it?",
                 "A follower counts once it has synced an entry. When does the leader count?"),
        exercise("07-reply-before-sync", "Compare the time of a message with that of the sync.",
                 "Only one kind of message may leave before server_save.", designs=BLOCKING),
    ]),
    4: Lab("snapshots", [
        unit("check_install", 10, "the follower's side [InstallSnapshot 1-8, §7]"),
        unit("check_install_leader", 10, "the leader's side [§7]"),
        portable("4-compaction", 15, "the log stays small, also across restarts [§7]"),
        portable("4-far-behind", 15, "a lagging follower gets a snapshot [InstallSnapshot 8, §7]"),
        portable("4-snapshots-and-crashes", 10, "snapshots amid crashes and lost messages"),
        simulated("28-two-snapshots-in-a-row", 10, "a newer snapshot overtakes [InstallSnapshot 2, §7]"),
        simulated("30-in-the-midst-of-an-install", 10, "elections during a transfer [Followers 2, §5.2]"),
        simulated("30-many-pieces-at-once", 10, "lost and reordered chunks [InstallSnapshot 3, §7]"),
        simulated("31-snapshots-old-and-new", 10, "a late snapshot undoes nothing [InstallSnapshot 6, §7]"),
    ], [
        exercise("install-pieces-in-any-order", "What does the follower do after a chunk is lost?",
                 "Compare the chunk's offset with the number of bytes received."),
        exercise("41-pieces-of-two-files", "What happens if a second snapshot interrupts the first?",
                 "Which fields of raft->incoming belong to one snapshot only?"),
        exercise("37-log-not-reset-behind-a-snapshot", "The trouble starts right after an installation.",
                 "There are two logs: one in memory and one on disk. Are both discarded?"),
    ]),
}

# LABS are the labs in which the student writes Raft. These two have their own starters and graders.
SERVICE, PRE_VOTE = 5, "pre-vote"
HEADINGS = {**{number: "Lab %d, %s" % (number, lab.title) for number, lab in LABS.items()},
            SERVICE: "Lab 5, a service on Raft", PRE_VOTE: "Pre-vote, in both flows of the primer"}

# The names are those of the simulator's judge (docs/simulator.md), and the grader's own.
RULES = {
    "election safety": "at most one leader per term (Figure 3)",
    "leader append-only": "a leader never changes or deletes its entries (Figure 3)",
    "log matching": "logs that share an entry are identical up to it (Figure 3)",
    "leader completeness": "every later leader has every committed entry (Figure 3)",
    "state machine safety": "all servers apply the same command at each index (Figure 3)",
    "one vote per term": "a vote is never changed within its term (§5.2)",
    "monotonic terms": "currentTerm only increases (Figure 2)",
    "monotonic commit index": "commitIndex only increases (Figure 2)",
    "valid entry terms": "no entry is newer than its server's term, even after a crash",
    "durability": "term, vote and log survive a crash (Figure 2)",
    "persist before sending": "state is on disk before a message depends on it (Figure 2)",
    "commit needs a quorum": "an entry is committed only once a majority has saved it (§5.3)",
    "applied in order": "commands are applied once each, in log order (§5.3)",
    "no early election timeout": "a message from the leader resets the election timer (§5.2)",
    "no needless timer restart": "neither a refused vote nor a newer term resets the election timer (§5.2)",
    "progress": "the cluster did not get there in time",
    "expectation": "the cluster did not do what the scenario expects",
    "memory": "a leak; a server must free all its memory when it stops",
    "election needs a quorum": "a leader has the votes of a majority in its own term (§5.2)",
    "random timeouts": "each election timeout is drawn at random, so that split votes end (§5.2)",
    "election timer": "only the leader's requests, a granted vote and a new election reset it (Figure 2)",
    "stable leader": "heartbeats reset the followers' election timers, so a healthy leader stays (§5.2)",
    "newer term wins": "a server refuses requests of an older term, and steps down for a newer one (§5.1)",
    "committed entries stay": "a follower deletes entries only if they conflict with the leader's (§5.3, §7)",
    "compaction": "the log does not keep the entries that a snapshot covers (§7)",
    "determinism": "time and random numbers must come from the grader",
    "pre-vote": "a server starts a new term only after a majority has said that it would vote for it",
    "leader replies": "a leader whose entries are committed gives its clients their results",
    "exactly once": "an append is executed once, however often its client sends it (§8)",
    "reply after commit": "an append succeeds only when its own entry is committed (§5.3)",
    "fresh reads": "a get returns every append that succeeded before the get was sent (§8)",
    "correct results": "all results fit one order of the operations, as on a single server (§8)",
    "protocol": "see \"Frames\" in tools/lab/README.md, or in the handout of lab 5",
}


def borrowed_files():
    """The unit suites and mutants that the course shares with the project's tests. They are installed with it."""
    suites = [test.path for lab in LABS.values() for test in lab.tests if test.kind == "unit"]
    mutants = [os.path.relpath(edits.path_of(ROOT, one.planted), ROOT)
               for lab in LABS.values() for one in lab.exercises]
    return suites + mutants + ["test/unit/support"]


def purpose_of(test):
    """The first paragraph of a scenario's opening comment, as the hint for a failure."""
    lines = itertools.takewhile(lambda line: line.startswith("# "), read(ROOT, test.path).split("\n"))
    return textwrap.fill(" ".join(line[2:] for line in lines), 90) or None


def read(*path):
    with open(os.path.join(*path), encoding="utf-8", errors="replace") as file:
        return file.read()


def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8", errors="replace") as file:
        file.write(text)
