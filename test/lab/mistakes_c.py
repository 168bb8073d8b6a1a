"""One-line mistakes in the holes of the C labs, each with the test that must catch it and the rule that the grader
names. A unit test's rule is the name of its case."""
import collections

Mistake = collections.namedtuple("Mistake", "lab path old new test rule design", defaults=["per-state"])
ELECTION, APPEND, INSTALL = "rules/election.c", "rules/append.c", "rules/install.c"
ELECT = 'to_candidate(CAMPAIGN_ELECTION, "a quorum would vote for it");'
ANSWER = "if (elections_answer(server, message, raft_hears_leader(raft, now_ns)))"
OWN_TERM = " || log_term_at(&raft->log, index) != raft->current_term)\n        return false;"

MISTAKES = {
    "waits-after-pre-vote": Mistake(
        1, "per_state/candidate.c", "return " + ELECT,
        "votes_begin_campaign(raft, election, CAMPAIGN_ELECTION, clock_monotonic_ns(), &server->outbox);", "", ""),
    "stays-after-pre-vote": Mistake(1, "per_state/candidate.c", "return " + ELECT, ELECT, "", ""),
    "hides-its-transition": Mistake(1, "dispatch/transitions.c", "        return false;\n    return true;",
                                    "        return false;\n    return false;", "", "", "dispatch"),
    "fixed-timeout": Mistake(1, "rules/timeout.c", "rng_range(rng, raft->election_timeout_ns_min, range_end_ns(raft))",
                             "raft->election_timeout_ns_min", "", ""),
    "keeps-vote-in-new-term": Mistake(1, "rules/raft.c", "= term;\n    raft->voted_for = SERVER_NONE;", "= term;", "", ""),
    "obeys-old-term": Mistake(1, "rules/raft.c", "message->term < raft->current_term ? TERM_STALE : TERM_CURRENT",
                              "TERM_CURRENT", "", ""),
    "longer-log-wins": Mistake(1, "rules/entry.c", "id.term != other.term ? id.term > other.term : ", "", "", ""),
    "votes-twice": Mistake(1, ELECTION, "if (raft->voted_for != SERVER_NONE && raft->voted_for != request->from)",
                           "if (0)", "", ""),
    "counts-old-votes": Mistake(1, ELECTION, "election->term != raft->current_term || raft->voted_for != raft->self",
                                "raft->voted_for != raft->self", "", ""),
    "refusal-resets-timer": Mistake(1, "per_state/follower.c", ANSWER, ANSWER[:-1] + " || true)", "", ""),
    "vote-keeps-timer": Mistake(1, "per_state/follower.c", ANSWER, ANSWER[:-1] + " && false)", "", ""),
    "drops-the-leaders-message": Mistake(
        1, "per_state/candidate.c", "server_put_back(server);\n                return to_follower(\"there is",
        "return to_follower(\"there is", "", ""),
    "candidate-ignores-leader": Mistake(1, "step/candidate.c", 'step_become(step, to_follower("there is a leader"));',
                                        "return;", "", "", "step"),
    "ignores-a-lost-election": Mistake(1, "per_state/candidate.c", "if (election_is_lost(raft, election))", "if (0)",
                                       "", ""),

    "ignores-previous-term": Mistake(2, APPEND, "log_holds(log, prev))", "prev.index <= log->last_index)", "", ""),
    "always-truncates": Mistake(2, APPEND, "log_holds(&raft->log, entry.id))) {",
                                "entry.id.index <= raft->commit_index)) {", "", ""),
    "acknowledges-whole-log": Mistake(2, APPEND, "match_index = append->prev.index + append->count;",
                                      "match_index = u64_max(raft->log.last_index, append->prev.index + append->count);",
                                      "", ""),
    "commit-index-falls": Mistake(2, APPEND, "if (committed > raft->commit_index)", "if (1)", "", ""),
    "commits-old-term": Mistake(2, "rules/commit.c", OWN_TERM, ")\n        return false;", "", ""),
    "heartbeat-keeps-timer": Mistake(2, "step/follower.c", "outbox_put(&step->outbox, &reply);\n    reset_timer(step);\n}\n\n",
                                     "outbox_put(&step->outbox, &reply);\n}\n\n", "", "", "step"),

    "vote-not-restored": Mistake(3, "replica/load.c", "server->raft.voted_for = server->metadata.voted_for;",
                                 "server->raft.voted_for = SERVER_NONE;", "", ""),
    "vote-not-saved": Mistake(3, "replica/persist.c", "raft->current_term, raft->voted_for))",
                              "raft->current_term, SERVER_NONE))", "", ""),
    "log-not-saved": Mistake(3, "replica/persist.c", "if (!server_store_log(server, log->unsaved_index))", "if (0)",
                             "", ""),
    "ignores-a-failed-write": Mistake(3, "replica/persist.c", "if (!server_store_log(server, log->unsaved_index))",
                                      "if (!server_store_log(server, log->unsaved_index) && 0)", "", ""),
    "replies-before-sync": Mistake(3, "step/speak.c", " && item->store <= step->stores.synced", "", "", "", "step"),

    "takes-any-chunk": Mistake(4, INSTALL, " && install->offset == incoming->received", "", "", ""),
    "snapshot-discards-suffix": Mistake(4, INSTALL, "keeps_log = log_holds(&raft->log, last);", "keeps_log = false;",
                                        "", ""),
    "snapshot-keeps-conflicts": Mistake(4, INSTALL, "keeps_log = log_holds(&raft->log, last);",
                                        "keeps_log = last.index <= raft->log.last_index;", "", ""),
    "installs-old-snapshot": Mistake(4, INSTALL, "if (install_is_outdated(raft, last))\n        return INSTALLED_OLD;",
                                     "if (0)\n        return INSTALLED_OLD;", "", ""),
    "chunk-keeps-timer": Mistake(4, "step/follower.c", "= request;\n    }\n    outbox_put(&step->outbox, &reply);\n    reset_timer(step);",
                                 "= request;\n    }\n    outbox_put(&step->outbox, &reply);", "", "", "step"),
}
