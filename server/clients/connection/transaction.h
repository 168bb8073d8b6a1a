/* transaction.h - the commands that a client has queued behind MULTI.
 *
 * They are checked and encoded when they come (transaction_commands.c). EXEC sends all of them as
 * one write or one read (kv/kv_transaction.h). Most connections have none.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_TRANSACTION_H
#define MAILRAFT_CLIENTS_TRANSACTION_H

#include "common/bytes.h"

enum exec_path {
    EXEC_WRITE,
    EXEC_READ,       /* linearizable, and never local */
    EXEC_LOGGED_READ /* it follows a write in flight (ordering.h) */
};

struct transaction {
    struct buffer commands; /* as kv_transaction_add makes them */
    u32 count;              /* how many */
    u64 words;              /* that they have together, with their names */
    u64 counted_ns;         /* when the first one counted subscribers; 0: none has */
    enum exec_path path;    /* set by exec_may_submit */
    bool needs_entry;       /* one of them may not be part of a read */
    bool has_budget;        /* one of them carries the limits for all */
    bool has_table;         /* one of them carries the subscriber counts for all */
    bool spoilt;            /* one was refused: EXEC executes nothing */
    bool spans_pipelines;   /* its client has had the reply to MULTI, and will not resend that */
    u8 database;            /* selected for the next queued command */
};

struct transaction *transaction_create(void);
/* Forgets the commands. NULL is a no-op. */
void transaction_destroy(struct transaction *transaction);
/* Bytes that it holds; NULL: 0. */
u64 transaction_memory(const struct transaction *transaction);

#endif
