/* kv_refusal.h - errors that Redis does not have. Private to this folder.
 *
 * Applications rely on a command succeeding where it would in Redis: they read a list and delete it
 * in one transaction. So from FEATURE_REFUSALS on, a command that exceeds a limit aborts the
 * transaction or script around it, and the journal undoes the entry. At earlier levels a refusal is
 * an ordinary error.
 *
 * Every server must refuse the same entries. A refusal may depend on the entry and the replicated
 * data, but not on whether a client waits for the reply, nor on where a key is in the tables.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_REFUSAL_H
#define MAILRAFT_KV_REFUSAL_H

#include "server/kv/kv_store.h"

/* Replies with this error, and aborts the entry. The command must not have changed a key.
 * `answer` may be NULL. */
void kv_refuse(struct kv *kv, struct buffer *answer, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static inline bool kv_is_aborted(const struct kv *kv)
{
    return kv->refusal.aborts;
}

/* Replaces the replies from offset `start` on with the error that aborted the entry. `unit` is
 * "transaction" or "script". */
void kv_reply_aborted(const struct kv *kv, const char *unit, size_t start, struct buffer *answer);

/* Whether this validly encoded command of a transaction can be refused in any state. */
bool kv_can_be_refused(const struct kv_argument *encoded);

#endif
