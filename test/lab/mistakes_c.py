"""One-line mistakes in the holes of the C labs, each with the test that must catch it and the reason that the grader
must give: a rule, the name of a unit test's case, or a scenario's expectation."""
import collections
import re

Mistake = collections.namedtuple("Mistake", "lab test reason path old new design", defaults=["per-state"])
ELECTION, APPEND, INSTALL = "rules/election.c", "rules/append.c", "rules/install.c"
CANDIDATE, FOLLOWER, PERSIST = "per_state/candidate.c", "per_state/follower.c", "replica/persist.c"
ELECT = 'return to_candidate(CAMPAIGN_ELECTION, "a quorum would vote for it");'
ANSWER = "if (elections_answer(server, message, raft_hears_leader(raft, now_ns))"
RESET = "deadline_ns = election_timeout_ns(raft, &server->rng, now_ns);"
RANDOM = "rng_range(rng, raft->election_timeout_ns_min, range_end_ns(raft))"
STORE = "if (!server_store_log(server, log->unsaved_index)"
KEEPS_LOG = "keeps_log = log_holds(&raft->log, last);"
AT_ONCE = "acts on each answer at once"

MISTAKES = {
    "waits-after-pre-vote": Mistake(
        1, "prompt-election", AT_ONCE, CANDIDATE, ELECT,
        "votes_begin_campaign(raft, election, CAMPAIGN_ELECTION, clock_monotonic_ns(), &server->outbox);"),
    "omits-a-return": Mistake(1, "prompt-election", AT_ONCE, CANDIDATE, ELECT, ELECT.removeprefix("return ")),
    "hides-its-transition": Mistake(1, "prompt-election", AT_ONCE, "dispatch/transitions.c",
                                    "else return false; return true;", "return false;", "dispatch"),
    "ignores-a-lost-election": Mistake(1, "prompt-election", "expect state 3 follower", CANDIDATE,
                                       "if (election_is_lost(raft, election))", "if (0)"),
    "shortest-timeout": Mistake(1, "check_election", "is drawn at random", "rules/timeout.c",
                                RANDOM, "raft->election_timeout_ns_min"),
    "longest-timeout": Mistake(1, "tied-candidates", "Only random election timeouts", "rules/timeout.c",
                               RANDOM, "range_end_ns(raft)"),
    "keeps-vote-in-new-term": Mistake(1, "check_raft", "frees the vote", "rules/raft.c",
                                      "= term; raft->voted_for = SERVER_NONE;", "= term;"),
    "obeys-old-term": Mistake(1, "check_raft", "an older term is stale", "rules/raft.c",
                              "message->term < raft->current_term ? TERM_STALE : TERM_CURRENT", "TERM_CURRENT"),
    "longer-log-wins": Mistake(1, "check_election", "only for a log that is up to date", "rules/entry.c",
                               "id.term != other.term ? id.term > other.term :", ""),
    "votes-twice": Mistake(1, "check_election", "first come first served", ELECTION,
                           "if (raft->voted_for != SERVER_NONE && raft->voted_for != request->from)", "if (0)"),
    "counts-old-votes": Mistake(1, "check_election", "not with the votes of an earlier term", ELECTION,
                                "election->term != raft->current_term || raft->voted_for != raft->self ||", ""),
    "refusal-resets-timer": Mistake(1, "voter-timer", "needless timer restart", FOLLOWER, ANSWER, ANSWER + " || 1"),
    "vote-keeps-timer": Mistake(1, "voter-timer", "expect messages 2", FOLLOWER, ANSWER, ANSWER + " && 0"),
    "drops-the-leaders-message": Mistake(1, "losing-candidate", "expect commit on 2", CANDIDATE,
                                         "case INPUT_INSTALL_SNAPSHOT: server_put_back(server);",
                                         "case INPUT_INSTALL_SNAPSHOT:"),
    "candidate-ignores-leader": Mistake(1, "losing-candidate", "expect state 2 follower", "step/candidate.c",
                                        'step_become(step, to_follower("there is a leader"));', "return;", "step"),

    "ignores-previous-term": Mistake(2, "check_append", "other term at prev", APPEND,
                                     "|| log_holds(log, prev))", "|| prev.index <= log->last_index)"),
    "always-truncates": Mistake(2, "check_append", "entries that match are left alone", APPEND,
                                "log_holds(&raft->log, entry.id))) {", "entry.id.index <= raft->commit_index)) {"),
    "acknowledges-whole-log": Mistake(
        2, "check_append", "reply.match_index", APPEND, "match_index = append->prev.index + append->count",
        "match_index = u64_max(raft->log.last_index, append->prev.index + append->count)"),
    "commit-index-falls": Mistake(2, "check_append", "commit never falls", APPEND,
                                  "if (committed > raft->commit_index)", "if (1)"),
    "commits-old-term": Mistake(2, "check_commit", "never by counting an older term", "rules/commit.c",
                                "|| log_term_at(&raft->log, index) != raft->current_term)", ")"),
    "heartbeat-keeps-timer": Mistake(2, "agreement", "no early election timeout", FOLLOWER,
                                     "&reply); " + RESET, "&reply);"),

    "vote-not-restored": Mistake(3, "power-cut", "durability", "replica/load.c",
                                 "raft.voted_for = server->metadata.voted_for;", "raft.voted_for = SERVER_NONE;"),
    "vote-not-saved": Mistake(3, "power-cut", "persist before sending", PERSIST,
                              "raft->current_term, raft->voted_for))", "raft->current_term, SERVER_NONE))"),
    "log-not-saved": Mistake(3, "power-cut", "persist before sending", PERSIST, STORE, "if (0"),
    "ignores-a-failed-write": Mistake(3, "sync-fails", "persist before sending", PERSIST, STORE,
                                      STORE + " && (error_clear(&server->failure), 0)"),
    "replies-before-sync": Mistake(3, "power-cut", "persist before sending", "step/speak.c",
                                   "held) != NULL && item->store <= step->stores.synced", "held) != NULL", "step"),

    "takes-any-chunk": Mistake(4, "check_install", "takes piece after piece", INSTALL,
                               "&& install->offset == incoming->received", ""),
    "snapshot-discards-suffix": Mistake(4, "check_install", "keeps the log that holds its last entry", INSTALL,
                                        KEEPS_LOG, "keeps_log = false;"),
    "snapshot-keeps-conflicts": Mistake(4, "check_install", "replaces any other log", INSTALL,
                                        KEEPS_LOG, "keeps_log = last.index <= raft->log.last_index;"),
    "installs-old-snapshot": Mistake(4, "check_install", "== INSTALLED_OLD", INSTALL,
                                     "if (install_is_outdated(raft, last)) return INSTALLED_OLD;", ""),
    "chunk-keeps-timer": Mistake(4, "in-the-midst-of-an-install", "no early election timeout", "step/follower.c",
                                 "= request; } outbox_put(&step->outbox, &reply); reset_timer(step);",
                                 "= request; } outbox_put(&step->outbox, &reply);", "step"),
}


def planted(mistake, text):
    """The old text may be indented and broken into lines in any way."""
    text, count = re.subn(r"\s+".join(map(re.escape, mistake.old.split())), lambda _: mistake.new, text)
    assert count == 1, "server/%s has %r %d times" % (mistake.path, mistake.old, count)
    return text
