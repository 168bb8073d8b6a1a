/* kv_execute_conditions.h - evaluates the conditions of SET and DELEX.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_EXECUTE_CONDITIONS_H
#define MAILRAFT_KV_EXECUTE_CONDITIONS_H

#include "server/kv/kv_execute.h"
#include "server/kv/kv_lives.h"

/* Stores whether the condition holds for the item, which is NULL for a missing key. Returns false
 * after replying with an error. */
bool kv_condition_check(const struct execution *execution, const struct kv_condition *condition,
                        const struct kv_item *item, bool *holds);

#endif
