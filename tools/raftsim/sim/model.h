/* model.h - a key-value store as one would explain it: what the commands that the simulated clients
 * send do, one after the other, and what their answers are.
 *
 * The judge's own: it shares no line with the machine that it is compared with. Slow and simple
 * where that one is fast. Memory is the simulator's. */
#ifndef MAILRAFT_TEST_SIM_MODEL_H
#define MAILRAFT_TEST_SIM_MODEL_H

#include "common/types.h"
#include "server/machine/machine.h"

struct model_item {
    u8 *key; /* NULL: a free slot */
    u32 key_size;
    u32 hash;
    u8 *value; /* NULL: the key is absent */
    u32 value_size;
    u64 end_ns; /* of the log: the first entry of that time or a later one ends it; 0: none does */
};

struct model {
    struct model_item
        *items; /* hash table, a power of two; keys stay in it when they are removed */
    u32 capacity;
    u32 used;    /* slots */
    u32 present; /* keys that have a value */
    u32 ending;  /* keys that have an end */
    u64 flushes; /* so often all keys were removed at once */
    u64 now_ns;  /* of the newest entry, by the log's clock */
    u32 level;   /* what the machine may do then */
};

struct model_answer {
    bool refused; /* the answer is an error, and nothing has changed */
    i64 number;   /* the answer; 0 for OK; GET, GETDEL: the value's checksum, -1 for none; of a
                     transaction: all of them, by model_answer_add */
};

void model_deinit(struct model *model);

/* An entry comes, with a command or without: first all that ends at its time goes. */
void model_pass_time(struct model *model, const struct machine_context *context);

/* Carries out a command, encoded as kv.h says: SET without options or with PX, APPEND, CAS, INCR,
 * DEL of one key, GETDEL, MSET of two, FLUSHALL; or a transaction of such commands and GET, none of
 * which fails, without watched keys. Others are not sent here. */
struct model_answer model_apply(struct model *model, const u8 *command, size_t size);

/* A transaction's answers so far, as one number, with one more behind them. */
i64 model_answer_add(i64 answers, i64 next);

#endif
