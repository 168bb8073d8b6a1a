/* transfer_result.h - the outcomes of administrative requests to a leader. */
#ifndef MAILRAFT_RULES_TRANSFER_RESULT_H
#define MAILRAFT_RULES_TRANSFER_RESULT_H

/* What becomes of an order that only a leader can carry out: to hand over, to readmit a server
 * (identities.h), or to change the members (membership.h). Each is about one server; the sentences
 * are in mail/failure.c. */
#define TRANSFER_RESULTS(X) \
    X(TRANSFER_BEGUN)       \
    X(TRANSFER_DONE)        \
    X(TRANSFER_UNKNOWN)     \
    X(TRANSFER_NO_VOTER)    \
    X(TRANSFER_DOWN)        \
    X(TRANSFER_GONE)        \
    X(TRANSFER_FULL)        \
    X(TRANSFER_SET_BACK)    \
    X(TRANSFER_LAGS)        \
    X(TRANSFER_NOBODY)      \
    X(TRANSFER_BUSY)        \
    X(TRANSFER_FAILED)      \
    X(TRANSFER_OTHER)       \
    X(TRANSFER_NOT_LEADER)  \
    X(TRANSFER_NO_LEADER)   \
    X(TRANSFER_OPEN)        \
    X(READMIT_NO_MEMBER)    \
    X(READMIT_RECOGNISED)   \
    X(READMIT_AGAIN)        \
    X(READMIT_NOT_MET)      \
    X(READMIT_WAIT)         \
    X(READMIT_TOO_OLD)      \
    X(MEMBER_UNKNOWN)       \
    X(MEMBER_ID_USED)       \
    X(MEMBER_HAS_VOTE)      \
    X(MEMBER_IN_CHANGE)     \
    X(MEMBER_LAST)          \
    X(MEMBER_NO_QUORUM)     \
    X(MEMBER_TOO_MANY)      \
    X(MEMBER_ADDRESS_TAKEN) \
    X(MEMBER_ADDRESS_BAD)   \
    X(MEMBER_WAIT)          \
    X(MEMBER_TOO_OLD)       \
    X(MEMBER_NO_SPACE)      \
    X(TRANSFER_DIVERGED)    \
    X(MEMBER_TOO_SMALL)     \
    X(MEMBER_SETTLES)       \
    X(MEMBER_MAY_SETTLE)

enum transfer_result {
#define X(name) name,
    TRANSFER_RESULTS(X)
#undef X
};

#endif
