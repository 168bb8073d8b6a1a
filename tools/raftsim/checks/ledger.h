/* ledger.h - decides linearizability in linear time, using log indexes as a witness.
 *
 * The witness orders writes by log index and places each read after the last entry that its server
 * had applied. That order is a linearization if:
 *   - every reply is the one that a sequential model gives at that position;
 *   - an operation follows all operations that completed before it was invoked;
 *   - an operation follows the earlier operations of its connection;
 *   - no write is executed twice, and none is both rejected and executed.
 * The witness is not trusted: a wrong one fails these checks, so there is no "unknown" verdict.
 *
 * A retried read has several executions. The earliest one that fits is chosen, which loses no valid
 * order because every constraint on later operations is a lower bound.
 *
 * Calls must be made in real-time order. Operation IDs count from 1. */
#ifndef MAILRAFT_SIM_LEDGER_H
#define MAILRAFT_SIM_LEDGER_H

#include "tools/raftsim/checks/model.h"

enum ledger_outcome {
    LEDGER_PENDING,
    LEDGER_COMPLETED, /* the reply is that of an execution */
    LEDGER_REJECTED,  /* a definite error */
    LEDGER_UNKNOWN    /* an indefinite error */
};

enum ledger_verdict {
    LEDGER_VALID,
    LEDGER_WRONG_REPLY,
    LEDGER_EXECUTED_TWICE,
    LEDGER_REJECTED_AND_EXECUTED,
    LEDGER_REAL_TIME_ORDER,
    LEDGER_CONNECTION_ORDER
};

struct ledger_operation {
    u64 connection;
    bool writes;
    const char *client; /* borrowed */
    server_id server;   /* that the client is connected to */
    u64 invoked_ns;
    u64 term;        /* of the newest leader at invocation; 0: there was none */
    u64 log_time_ns; /* that leader's log time then */

    /* Set by the ledger. */
    enum ledger_outcome outcome;
    struct model_answer reply;
    u32 execution;        /* the latest before the reply; 0: none */
    u32 completed_before; /* operations completed at invocation */
    u64 index;            /* chosen by ledger_verify */
};

struct ledger_execution {
    u64 index;
    struct model_answer expected;
    u32 previous; /* of the same operation; 0: none */
};

/* All zeros is an empty ledger. */
struct ledger {
    struct ledger_operation *operations; /* by ID */
    struct ledger_execution *executions; /* from 1 */
    u32 *completed;                      /* IDs in order of completion */
    u32 count, execution_count, completed_count;
    u64 capacity, execution_capacity, completed_capacity;
    u64 connection_max;
};

void ledger_deinit(struct ledger *ledger);

/* Returns the operation's ID. */
u32 ledger_invoke(struct ledger *ledger, const struct ledger_operation *operation);
/* The operation was executed at `index`, where the model replies `expected`. */
enum ledger_verdict ledger_execute(struct ledger *ledger, u32 id, u64 index,
                                   struct model_answer expected);
/* The client got a reply; NULL for an indefinite error. An error that the model did not predict
 * counts as a definite error. */
enum ledger_verdict ledger_reply(struct ledger *ledger, u32 id, const struct model_answer *reply);
/* Checks real-time and connection order. On failure, `*later` took effect before `*earlier`. */
enum ledger_verdict ledger_verify(struct ledger *ledger, u32 *earlier, u32 *later);

#endif
