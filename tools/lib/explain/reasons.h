/* reasons.h - why something is as it is: a sentence for each reason, with the rule behind it.
 *
 * `raftctl status`, `raftctl why` and `raftsim why` say the same in the same words, since all of
 * them print these. What one server says of itself are the words of server/status/health.h. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_REASONS_H
#define MAILRAFT_TOOLS_RAFTCTL_REASONS_H

#include "common/types.h"
#include "server/rules/raft.h"
#include "tools/lib/explain/json.h"

#define A_MAJORITY    "§5.2: a leader needs the votes of a majority"
#define OWN_TERM_ONLY "§5.4.2: only entries of the leader's own term are committed by counting"
#define ON_A_DISK     "Figure 2: a server persists its state before it replies"

/* X(NAME, the word for programs, whether something is wrong, the rule of the paper or of Ongaro's
 * thesis; "": none) */
#define REASONS(X)                                                                                \
    X(REASON_FINE, "fine", false, "")                                                             \
    X(REASON_LEADS, "leads", false, "§5.2: the candidate with the votes of a majority leads")     \
    X(REASON_FOLLOWS, "follows", false, "§5.3: a follower accepts its leader's entries")          \
    X(REASON_COMMITTED, "committed", false,                                                       \
      "§5.3: the leader commits entries that a majority has stored")                              \
    X(REASON_WARNING, "warning", false, "")                                                       \
    X(REASON_VOTED, "voted", false, "")                                                           \
    X(REASON_REFUSAL, "refusal", false, "")                                                       \
    X(REASON_EARLIER, "earlier", false, "")                                                       \
    X(REASON_SLOW_DISK, "slow-disk", false, ON_A_DISK)                                            \
    X(REASON_SLOW_CPU, "slow-cpu", false, "§5.6: timing affects availability, never safety")      \
    X(REASON_SLOW_TRIP, "slow-trip", false, "§5.3: a commit takes a round trip to a majority")    \
    X(REASON_DISCONNECTED, "disconnected", false, "§5.5: lost requests are sent again")           \
    X(REASON_QUIET, "quiet", false, "§5.5: lost requests are sent again")                         \
    X(REASON_ATTENTION, "attention", false, "")                                                   \
    X(REASON_MEMORY_QUOTA, "memory-quota", false, "")                                             \
    X(REASON_DISK_QUOTA, "disk-quota", false, "")                                                 \
    X(REASON_PRIORITY, "priority", false, "")                                                     \
    X(REASON_QUOTA_SERVER, "quota-server", false, "")                                             \
    X(REASON_HELD, "held", false, "")                                                             \
    X(REASON_HOST_NAME, "host-name", false, "")                                                   \
    X(REASON_LINK, "link", true, "")                                                              \
    X(REASON_OLD_LOGS, "old-logs", true, "§5.4.1: a voter refuses a candidate with an older log") \
    X(REASON_STUCK, "stuck", true, "§5.3: the leader sends the missing entries")                  \
    X(REASON_DELETED, "deleted", true, ON_A_DISK)                                                 \
    X(REASON_OMITTED, "omitted", true, "")                                                        \
    X(REASON_UNKNOWN, "unknown", true, "")                                                        \
    X(REASON_BROKEN, "broken", true, "")                                                          \
    X(REASON_CLUSTERS, "clusters", true, "")                                                      \
    X(REASON_NO_LEADER, "no-leader", true, A_MAJORITY)                                            \
    X(REASON_NO_QUORUM, "no-quorum", true, A_MAJORITY)                                            \
    X(REASON_ELECTION, "election", true, "§5.2: a follower campaigns after an election timeout")  \
    X(REASON_NOT_FOLLOWED, "not-followed", true,                                                  \
      "thesis §6.2: a leader steps down without replies from a majority")                         \
    X(REASON_NOT_WRITABLE, "not-writable", true, "§5.3: an entry needs disk space on a majority") \
    X(REASON_SILENT, "silent", true,                                                              \
      "§5.5: the other servers continue, and retry until it replies")                             \
    X(REASON_REFUSES, "refuses", true, "")                                                        \
    X(REASON_STRANGER, "stranger", true, "")                                                      \
    X(REASON_STALLED, "stalled", true, ON_A_DISK)                                                 \
    X(REASON_BUSY, "busy", true, "")                                                              \
    X(REASON_FULL, "full", true, ON_A_DISK)                                                       \
    X(REASON_DIVERGED, "diverged", true, "§2: state machines must be deterministic")              \
    X(REASON_UNHEARD, "unheard", true, "§5.5: requests are sent again until they are answered")   \
    X(REASON_UNRECOGNISED, "unrecognised", true,                                                  \
      "Figure 2: a server that lost its persistent state must not vote")                          \
    X(REASON_CERTIFICATE, "certificate", true, "")                                                \
    X(REASON_DAMAGED, "damaged", true, ON_A_DISK)                                                 \
    X(REASON_NO_INTACT_LOG, "no-intact-log", true, ON_A_DISK)                                     \
    X(REASON_HEALTH, "health", true, "")                                                          \
    X(REASON_FAULTS, "faults", true, "")                                                          \
    X(REASON_REFUSED_VOTE, "refused-vote", true, "")                                              \
    X(REASON_NOT_ASKED, "not-asked", false, "§5.2: only an election timeout starts a campaign")   \
    X(REASON_LEARNER, "learner", false,                                                           \
      "thesis §4.2.1: a learner replicates the log but does not vote")                            \
    X(REASON_NO_MEMBER, "no-member", true, "§6: the membership is stored in the log")             \
    X(REASON_NO_ENTRY, "no-entry", true, "")                                                      \
    X(REASON_MAJORITY_LACKS, "majority-lacks", true,                                              \
      "§5.3: an entry is committed when a majority has it")                                       \
    X(REASON_OLD_TERM, "old-term", true, OWN_TERM_ONLY)                                           \
    X(REASON_LAGS, "lags", true, "§5.3: the leader sends the missing entries")                    \
    X(REASON_SNAPSHOT, "snapshot", true,                                                          \
      "§7: a follower that needs compacted entries gets a snapshot")                              \
    X(REASON_PROBE, "probe", true,                                                                \
      "§5.3: the leader looks for the last entry that both logs have")                            \
    X(REASON_APPLIES, "applies", true, "§5.3: committed entries are applied in order")

enum reason_kind {
#define X(name, word, wrong, rule) name,
    REASONS(X)
#undef X
};

enum { REASON_SIZE = 512, REASONS_MAX = 128 };

struct reason {
    enum reason_kind kind;
    server_id server;       /* whom it is about; SERVER_NONE: the cluster */
    const char *rule;       /* a constant; "": none */
    char check[16];         /* the health check that reported it, or "" */
    char text[REASON_SIZE]; /* a clause; who it is about is not named in it */
    char step[352];         /* replaces the general step of advice.h; "": none */
};

struct reasons {
    u32 count;
    struct reason list[REASONS_MAX]; /* what does not fit is left out */
};

/* Adds a reason, with the rule of its kind. Returns it, so that another rule can be named. */
struct reason *reasons_add(struct reasons *reasons, enum reason_kind kind, server_id server,
                           const char *format, ...) PRINTF_LIKE(4, 5);

void reason_set_step(struct reason *reason, const char *format, ...) PRINTF_LIKE(2, 3);

const char *reason_word(enum reason_kind kind);

/* Whether there is one of this kind about that server. */
bool reasons_have(const struct reasons *reasons, enum reason_kind kind, server_id server);
/* Whether one of them says that something is wrong. */
bool reasons_complain(const struct reasons *reasons);

/* Appends a line for each reason. */
void reasons_write(const struct reasons *reasons, struct buffer *to);
/* Returns a new object with all reasons. */
json_t *reasons_json(const struct reasons *reasons);

/* The rule behind the words with which a server gives or refuses its vote; "": none. */
const char *reason_rule_of_vote(const char *why);

/* Those words for users. They name the candidate if they are about its log. Returns `text`. */
const char *reason_of_vote(const char *why, server_id candidate, char text[REASON_SIZE]);

/* "40ms", "1.2s" */
const char *reason_ms(u64 ms, char text[24]);

#endif
