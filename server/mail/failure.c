/* failure.c - see failure.h. */
#include "server/mail/failure.h"

#include "common/value.h"

/* ---- the sentences: a word for programs, then one for people ---- */

/* Of what became of an order; %u is the server that it is about. */
#define ORDER_SENTENCES(X)                                                                         \
    X(TRANSFER_BEGUN, "ERR leadership is being handed to server %u")                               \
    X(TRANSFER_DONE, "ERR server %u leads")                                                        \
    X(TRANSFER_UNKNOWN, "ERR server %u is no member of the cluster")                               \
    X(TRANSFER_NO_VOTER, "ERR server %u has no vote, and so cannot lead")                          \
    X(TRANSFER_DOWN, "ERR server %u has not answered for an election timeout; nothing changed")    \
    X(TRANSFER_GONE, "ERR the connection from server %u has ended; nothing changed")               \
    X(TRANSFER_FULL, "ERR the disk of server %u is full; nothing changed")                         \
    X(TRANSFER_SET_BACK, "ERR server %u has lost data that it once held; nothing changed")         \
    X(TRANSFER_DIVERGED, "ERR the state of server %u has diverged; repair it first")               \
    X(TRANSFER_LAGS, "ERR server %u is too far behind to take over in time; nothing changed")      \
    X(TRANSFER_NOBODY, "ERR no server but %u could lead now")                                      \
    X(TRANSFER_BUSY, "BUSY leadership is being handed to server %u already")                       \
    X(TRANSFER_FAILED, "ERR server %u did not take over in time; nothing changed")                 \
    X(TRANSFER_OTHER, "ERR server %u leads now, which was not asked for")                          \
    X(TRANSFER_NOT_LEADER, "ERR this server does not lead: order it from server %u")               \
    X(TRANSFER_NO_LEADER, "CLUSTERDOWN server %u knows no leader; nothing changed")                \
    X(TRANSFER_OPEN, "TIMEOUT leadership was given to server %u, and no leader is known as yet")   \
    X(READMIT_NO_MEMBER, "ERR server %u is no member of the cluster")                              \
    X(READMIT_RECOGNISED, "ERR server %u is recognised and votes: there is nothing to readmit")    \
    X(READMIT_AGAIN, "ERR server %u is readmitted already, and votes when it has caught up")       \
    X(READMIT_NOT_MET,                                                                             \
      "ERR server %u is not connected to the leader: start it first; nothing changed")             \
    X(READMIT_EARLIER_START,                                                                       \
      "ERR a later start of server %u was seen, on a copy of its directory: end that, restart it") \
    X(READMIT_WAIT, "BUSY server %u cannot be readmitted just now; nothing changed, try again")    \
    X(READMIT_TOO_OLD, "ERR server %u can be readmitted when all servers run this version")        \
    X(MEMBER_UNKNOWN, "ERR server %u is no member of the cluster; nothing changed")                \
    X(MEMBER_ID_USED, "ERR server %u existed before, and no id is used twice: take a higher one")  \
    X(MEMBER_HAS_VOTE, "ERR server %u has a vote already, so it takes nobody's place")             \
    X(MEMBER_IN_CHANGE,                                                                            \
      "ERR another change is about server %u: wait for its end, or remove who it waits for")       \
    X(MEMBER_LAST, "ERR without server %u there is no voter left; nothing changed")                \
    X(MEMBER_NO_QUORUM, "ERR too few voters answer to go on without server %u: start them first")  \
    X(MEMBER_NO_SPACE,                                                                             \
      "ERR changing server %u would leave too few voters with free disk space; free space first")  \
    X(MEMBER_TOO_MANY, "ERR server %u is one too many: at most 32, with those who leave")          \
    X(MEMBER_ADDRESS_TAKEN, "ERR the address of server %u is another member's; nothing changed")   \
    X(MEMBER_ADDRESS_BAD, "ERR server %u needs an address for its peers, of at most 127 bytes")    \
    X(MEMBER_WAIT, "BUSY another change, or this leader, has just begun: ask again for server %u") \
    X(MEMBER_TOO_OLD, "ERR server %u: members can change when all servers run this version")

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
    if (failure->why == COMMAND_ORDER_FAILED)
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
