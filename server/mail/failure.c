/* failure.c - see failure.h. */
#include "server/mail/failure.h"

#include "common/value.h"

/* ---- the sentences: a word for programs, then one for people ---- */

/* Of what became of an order; %u is the server that it is about. */
#define ORDER_SENTENCES(X)                                                                        \
    X(TRANSFER_BEGUN, "ERR leadership is being transferred to server %u")                         \
    X(TRANSFER_DONE, "ERR server %u is the leader")                                               \
    X(TRANSFER_UNKNOWN, "ERR server %u is not a member of the cluster")                           \
    X(TRANSFER_NO_VOTER, "ERR server %u is not a voter and cannot become leader")                 \
    X(TRANSFER_DOWN, "ERR server %u has not replied for an election timeout; nothing changed")    \
    X(TRANSFER_GONE, "ERR the connection from server %u is closed; nothing changed")              \
    X(TRANSFER_FULL, "ERR the disk of server %u is full; nothing changed")                        \
    X(TRANSFER_SET_BACK, "ERR server %u has lost acknowledged data; nothing changed")             \
    X(TRANSFER_DIVERGED, "ERR the state of server %u has diverged; repair it first")              \
    X(TRANSFER_LAGS, "ERR server %u is too far behind to take over in time; nothing changed")     \
    X(TRANSFER_NOBODY, "ERR no server other than %u is eligible to lead")                         \
    X(TRANSFER_BUSY, "BUSY leadership is already being transferred to server %u")                 \
    X(TRANSFER_FAILED, "ERR server %u did not take over in time; nothing changed")                \
    X(TRANSFER_OTHER, "ERR server %u became leader instead of the target")                        \
    X(TRANSFER_NOT_LEADER, "ERR this server is not the leader: send the request to server %u")    \
    X(TRANSFER_NO_LEADER, "CLUSTERDOWN server %u knows no leader; nothing changed")               \
    X(TRANSFER_OPEN, "TIMEOUT leadership was offered to server %u, but no leader is known yet")   \
    X(READMIT_NO_MEMBER, "ERR server %u is not a member of the cluster")                          \
    X(READMIT_RECOGNISED, "ERR server %u has a verified identity: there is nothing to readmit")   \
    X(READMIT_AGAIN, "ERR server %u is already readmitted and votes once it has caught up")       \
    X(READMIT_NOT_MET,                                                                            \
      "ERR server %u is not connected to the leader: start it first; nothing changed")            \
    X(READMIT_WAIT, "BUSY server %u cannot be readmitted yet; nothing changed, try again")        \
    X(READMIT_TOO_OLD, "ERR server %u can be readmitted when all servers run this version and "   \
                       "the feature level has risen: run raftctl upgrade")                        \
    X(MEMBER_UNKNOWN, "ERR server %u is not a member of the cluster; nothing changed")            \
    X(MEMBER_ID_USED,                                                                             \
      "ERR server %u existed before, and IDs are never reused: choose a higher ID")               \
    X(MEMBER_HAS_VOTE, "ERR server %u is already a voter and cannot replace another")             \
    X(MEMBER_IN_CHANGE,                                                                           \
      "ERR a membership change involves server %u: wait, or remove the server that blocks it")    \
    X(MEMBER_LAST, "ERR without server %u there is no voter left; nothing changed")               \
    X(MEMBER_NO_QUORUM,                                                                           \
      "ERR too few voters are reachable to continue without server %u: start them first")         \
    X(MEMBER_NO_SPACE,                                                                            \
      "ERR changing server %u would leave too few voters with free disk space; free space first") \
    X(MEMBER_TOO_SMALL, "ERR as a voter, server %u would lower the quota below the stored data, " \
                        "which stops writes: "                                                    \
                        "enlarge it, delete keys, or use --force; nothing changed")               \
    X(MEMBER_SETTLES,                                                                             \
      "ERR the servers are in dispute, and this change would let the state of server %u win: "    \
      "check its data, then use raftctl member --settle-dispute; nothing changed")                \
    X(MEMBER_MAY_SETTLE,                                                                          \
      "ERR the servers are in dispute. No state would win at once, but without server %u a "      \
      "leader's could later: repair first, or use raftctl member --settle-dispute; nothing "      \
      "changed")                                                                                  \
    X(MEMBER_TOO_MANY, "ERR server %u exceeds the limit of 32 members, including those leaving")  \
    X(MEMBER_ADDRESS_TAKEN,                                                                       \
      "ERR the address of server %u is used by another member; nothing changed")                  \
    X(MEMBER_ADDRESS_BAD, "ERR server %u needs a peer address of at most 127 bytes")              \
    X(MEMBER_WAIT,                                                                                \
      "BUSY a membership change or a new term has just begun, or a voter is still catching up: "  \
      "retry for server %u")                                                                      \
    X(MEMBER_TOO_OLD, "ERR server %u: membership changes require all servers to run this version")

const char *failure_words(enum command_failure why)
{
    switch (why) {
#define X(name, definite, text) \
    case name:                  \
        return text;
        COMMAND_FAILURES(X)
#undef X
    }
    UNREACHABLE();
}

static void order_value(enum transfer_result result, server_id about, struct buffer *to)
{
    switch (result) {
#define X(name, format)                 \
    case name:                          \
        value_error(to, format, about); \
        return;
        ORDER_SENTENCES(X)
#undef X
    }
    UNREACHABLE();
}

void failure_value(const struct failure *failure, struct buffer *to)
{
    if (failure->relayed != NULL)
        buffer_append(to, failure->relayed, failure->relayed_size);
    else if (failure->why == COMMAND_ORDER_FAILED)
        order_value(failure->result, failure->about, to);
    else
        value_error(to, "%s", failure_words(failure->why));
}

bool failure_is_definite(enum command_failure why)
{
    switch (why) {
#define X(name, definite, text) \
    case name:                  \
        return definite;
        COMMAND_FAILURES(X)
#undef X
    }
    UNREACHABLE();
}

bool failure_is_refusal(enum command_failure why)
{
    return why == COMMAND_NO_LEADER || why == COMMAND_LEADER_LOST || why == COMMAND_STOPPING ||
           why == COMMAND_STALLED || why == COMMAND_DIVERGED;
}

/* Only the codes are the same in all releases. */
bool failure_parse(const u8 *value, size_t size, struct failure *failure)
{
    static const struct {
        const char *start;
        enum command_failure why;
    } codes[] = {{"-CLUSTERDOWN ", COMMAND_LEADER_LOST},
                 {"-BUSY ", COMMAND_BUSY},
                 {"-NOSPACE ", COMMAND_NO_SPACE},
                 {"-TIMEOUT ", COMMAND_UNKNOWN_OUTCOME},
                 {"-ERR the command was executed", COMMAND_ANSWER_LOST}};
    if (size == 0 || value[0] != '-' || !value_is_whole(value, size))
        return false;
    for (size_t i = 0; i < ARRAY_LENGTH(codes); i++) {
        size_t length = strlen(codes[i].start);
        if (size > length && memcmp(value, codes[i].start, length) == 0) {
            *failure =
                (struct failure){.why = codes[i].why, .relayed = value, .relayed_size = size};
            return true;
        }
    }
    return false;
}
