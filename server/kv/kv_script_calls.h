/* kv_script_calls.h - executes the commands that a script calls. Private to this folder.
 *
 * Replies, including the texts of errors, are input to the script. They must be the same on every
 * server and in every later release at the same feature level.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_SCRIPT_CALLS_H
#define MAILRAFT_KV_SCRIPT_CALLS_H

#include "server/kv/kv_execute.h"
#include "server/kv/kv_random.h"

/* The keys that the script's last SCAN has yet to return. All zeros: none. */
struct kv_script_scan {
    struct buffer request; /* the database, type and pattern that selected the keys */
    struct buffer keys;    /* ordered by cursor */
    struct buffer names;   /* that the keys point to */
    size_t next;           /* the first key that has not been returned */
    u64 matches;           /* in the database, when the keys were listed */
    u64 total;             /* keys in the database then */
};

struct kv_script_caller {
    struct kv *kv;
    u32 value_bytes_max;
    bool read_only;
    const struct kv_argument *keys; /* that the script has declared */
    u32 key_count;
    struct buffer reply; /* of the last command */
    struct kv_script_scan scan;
};

void kv_script_caller_deinit(struct kv_script_caller *caller);

/* The callbacks of struct script_call; `context` is a struct kv_script_caller. */
const struct buffer *kv_script_execute(void *context, const struct kv_argument *words, u32 count);
void kv_script_log(void *context, u32 level, const struct kv_argument *message);

/* KEYS, SCAN and RANDOMKEY, with results that do not depend on the layout of the tables. */
void kv_script_list_keys(struct execution *execution, enum kv_command command,
                         struct kv_script_scan *scan);

#endif
