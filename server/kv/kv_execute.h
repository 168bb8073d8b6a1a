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
#include "server/kv/kv_budget.h"
#include "server/kv/kv_refusal.h"

#define KV_WRONG_TYPE "WRONGTYPE Operation against a key holding the wrong kind of value"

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

/* Whether the key is absent (NULL) or has this type. If not, replies with an error. */
static inline bool kv_has_type(const struct execution *execution, const struct kv_item *item,
                               enum kv_type type)
{
    if (item == NULL || item->type == type)
        return true;
    value_error(execution->answer, KV_WRONG_TYPE);
    return false;
}

/* Answers the item's string, or null for none or another type. */
void kv_answer_value(struct buffer *answer, const struct kv_item *item);

/* Finds a session that the current user may use, and renews it. Otherwise replies with an error and
 * returns NULL. `serial` is for that error; 0: none. */
struct kv_session *kv_session_use(struct kv *kv, u64 number, u64 serial, struct buffer *answer);

/* Whether the session may own this key (NULL: a new one). If not, replies with an error. */
bool kv_session_can_bind(struct kv *kv, const struct kv_session *session,
                         const struct kv_item *item, struct buffer *answer);

/* The list of opcodes declares the handlers. */
#define X(NAME, opcode, handler) void handler(struct execution *execution);
KV_OPCODES(X)
#undef X

#endif
