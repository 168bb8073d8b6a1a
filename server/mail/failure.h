/* failure.h - why a command was not carried out. On its way through a server that is a number, and
 * perhaps the server that it is about; the sentences for clients are in failure.c and below, and
 * nowhere else. A failure goes to another server as a value (common/value.h), since servers have
 * always sent each other the sentence.
 *
 * Failures come in two kinds that are never mixed up: *definite* ones say that the command was not
 * and will not be executed; the *indefinite* ones (-TIMEOUT) say that it may have been, or may be
 * yet.
 *
 * Thread: any. */
#ifndef MAILRAFT_MAIL_FAILURE_H
#define MAILRAFT_MAIL_FAILURE_H

#include "common/bytes.h"
#include "server/rules/transfer.h"

/* X(name, definite?, the sentence) */
#define COMMAND_FAILURES(X)                                                                       \
    X(COMMAND_NO_LEADER, true, "CLUSTERDOWN no leader is known; nothing was executed")            \
    X(COMMAND_LEADER_LOST, true,                                                                  \
      "CLUSTERDOWN the leader could not be reached; nothing was executed")                        \
    X(COMMAND_BUSY, true, "BUSY too many commands are waiting; nothing was executed, try again")  \
    X(COMMAND_NO_SPACE, true, "NOSPACE the disk is full; nothing was executed")                   \
    X(COMMAND_OVER_QUOTA, true,                                                                   \
      "NOSPACE the data exceeds the cluster's disk quota; delete keys or add disk space; "        \
      "nothing was executed")                                                                     \
    X(COMMAND_NO_DESCRIPTORS, true,                                                               \
      "BUSY out of file descriptors for the log; nothing was executed")                           \
    X(COMMAND_TOO_LARGE, true,                                                                    \
      "ERR command is larger than the configured limits; nothing was executed")                   \
    X(COMMAND_STOPPING, true, "CLUSTERDOWN this server is stopping; nothing was executed")        \
    X(COMMAND_STALLED, true,                                                                      \
      "CLUSTERDOWN this server has stalled, see INFO raft; nothing was executed")                 \
    X(COMMAND_DIVERGED, true,                                                                     \
      "CLUSTERDOWN this server's state has diverged, use another server; nothing was executed")   \
    X(COMMAND_NO_SNAPSHOT, true, "ERR snapshot failed, see the server log; nothing was executed") \
    X(COMMAND_SNAPSHOT_GONE, true,                                                                \
      "NOSNAPSHOT that snapshot no longer exists, start again; nothing was executed")             \
    X(COMMAND_SNAPSHOT_UNREADABLE, true,                                                          \
      "ERR cannot read the snapshot file, see the server log; nothing was executed")              \
    X(COMMAND_BEHIND, true,                                                                       \
      "BUSY this server has not caught up with the leader; nothing was executed")                 \
    X(COMMAND_EXPIRING, true,                                                                     \
      "BUSY the leader is expiring overdue keys after an outage; nothing was executed")           \
    X(COMMAND_ORDER_FAILED, true, "ERR the admin request failed; nothing was executed")           \
    X(COMMAND_UNKNOWN_OUTCOME, false,                                                             \
      "TIMEOUT outcome unknown: the command may or may not have been executed")                   \
    X(COMMAND_EXPIRING_UNKNOWN, false,                                                            \
      "TIMEOUT outcome unknown: the leader is expiring overdue keys, and may execute it later")   \
    X(COMMAND_ANSWER_LOST, false,                                                                 \
      "TIMEOUT the command was executed or rejected; its reply was lost in a snapshot install")

enum command_failure {
#define X(name, definite, text) name,
    COMMAND_FAILURES(X)
#undef X
};

struct failure {
    enum command_failure why;
    /* Of COMMAND_ORDER_FAILED alone: what became of the order, and whom that is about. */
    enum transfer_result result;
    server_id about;
    /* The error value of the leader that has failed the command; borrowed. NULL: it failed here. */
    const u8 *relayed;
    size_t relayed_size;
};

/* How a command has ended. All zeros: it has a reply of its own, which may be an error. */
struct command_outcome {
    bool failed;
    u8 why; /* enum command_failure */
};

static inline struct command_outcome outcome_of_failure(enum command_failure why)
{
    return (struct command_outcome){.failed = true, .why = (u8)why};
}

/* Appends the failure as an error, with its sentence. */
void failure_value(const struct failure *failure, struct buffer *to);
/* The sentence alone, for those that are about no server. */
const char *failure_words(enum command_failure why);
bool failure_is_definite(enum command_failure why);
/* Whether its code is CLUSTERDOWN: this server cannot serve, and another one might. */
bool failure_is_refusal(enum command_failure why);

/* Classifies an error that a leader has not marked as the command's own reply (forward_format.h).
 * Returns false if its code is not that of a failure. */
bool failure_parse(const u8 *value, size_t size, struct failure *failure);

#endif
