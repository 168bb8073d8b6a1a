/* kv_execute.h - what the files share that say what commands do. Private to this room.
 *
 * The number of arguments is right when a command's function is called (kv_command_decode sees to
 * that), and nothing else is: what the client port refuses may still have come into the log from
 * elsewhere, so each command reads its options and numbers itself. No limit but the one that came
 * with the command is looked at.
 *
 * Thread: the machine's. */
#ifndef MAILRAFT_MACHINE_KV_EXECUTE_H
#define MAILRAFT_MACHINE_KV_EXECUTE_H

#include "common/value.h"
#include "server/kv/kv_store.h"

/* One command being executed. */
struct execution {
    struct kv *kv;
    u32 limit; /* came with the command: what APPEND may make, what MGET may answer */
    const struct kv_argument *arguments;
    u32 count;
    struct buffer *answer; /* NULL: nobody waits */
};

/* A key among the arguments, and what it has. */
struct kv_place {
    const struct kv_argument *key;
    u64 hash;
    struct kv_item *item; /* NULL: none. Borrowed until the next change */
};

static inline struct kv_place kv_place_of(const struct execution *execution, u32 argument)
{
    const struct kv_argument *key = &execution->arguments[argument];
    u64 hash = kv_hash_here(execution->kv, key);
    return (struct kv_place){key, hash, kv_find(execution->kv, key, hash)};
}

static inline void kv_place_put(const struct execution *execution, const struct kv_place *place,
                                const struct kv_argument *value)
{
    kv_put(execution->kv, place->key, place->hash, place->item, value);
}

/* Answers the item's value, or null for none. */
void kv_answer_value(struct buffer *answer, const struct kv_item *item);

/* kv_execute_values.c */
void kv_execute_getset(struct execution *execution);
void kv_execute_getrange(struct execution *execution);
void kv_execute_setrange(struct execution *execution);
void kv_execute_msetnx(struct execution *execution);
void kv_execute_incrbyfloat(struct execution *execution);
void kv_execute_raft_get(struct execution *execution);
void kv_execute_raft_cas(struct execution *execution);

/* kv_execute_keys.c */
void kv_execute_copy(struct execution *execution);
void kv_execute_rename(struct execution *execution);
void kv_execute_renamenx(struct execution *execution);
void kv_execute_type(struct execution *execution);
void kv_execute_randomkey(struct execution *execution);

/* kv_execute_lives.c */
void kv_execute_expire(struct execution *execution);
void kv_execute_pexpire(struct execution *execution);
void kv_execute_expireat(struct execution *execution);
void kv_execute_pexpireat(struct execution *execution);
void kv_execute_persist(struct execution *execution);
void kv_execute_ttl(struct execution *execution);
void kv_execute_pttl(struct execution *execution);
void kv_execute_setex(struct execution *execution);
void kv_execute_psetex(struct execution *execution);
void kv_execute_setnx(struct execution *execution);
void kv_execute_getex(struct execution *execution);

/* kv_execute_sessions.c */
void kv_execute_session(struct execution *execution);
void kv_execute_do(struct execution *execution);
void kv_execute_bind(struct execution *execution);

/* kv_execute_users.c */
void kv_execute_user(struct execution *execution);

/* kv_execute_state.c */
void kv_execute_state(struct execution *execution);

/* kv_execute_scan.c: the table that a cursor names, and the other way round; 0 at the end. */
u64 kv_cursor_table(const struct kv *kv, u64 cursor);
u64 kv_cursor_of(const struct kv *kv, u64 table);
void kv_execute_keys(struct execution *execution);

/* kv_transaction.c */
void kv_execute_watch(struct execution *execution);

#endif
