/* kv_budget.h - the time and memory that one entry or read may use. Private to this folder.
 *
 * From FEATURE_REFUSALS on, the limits arrive with the command (kv_origin.h), so every server
 * applies the same ones, whatever its settings. All commands and scripts of a transaction share one
 * budget. At earlier levels the work limit is KV_BUDGET_WORK_MAX, and it also bounds memory.
 *
 * A handler reserves what its arguments do not bound, before its first change, and with the same
 * calls whether or not a client waits. Every function that returns bool returns false after
 * refusing the command (kv_refusal.h) with an error that names the setting to raise.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_BUDGET_H
#define MAILRAFT_KV_BUDGET_H

#include "server/kv/kv_store.h"

/* ---- for handlers ---- */

/* Reserves time: entries to iterate over, and lookups, insertions or removals. A visit is one step,
 * and so are KV_VISIT_WORK bytes that are compared or copied. */
bool kv_afford(const struct execution *execution, u64 visits, u64 updates);
/* Reserves memory for a result or for scratch space, until the end of the entry. */
bool kv_afford_memory(const struct execution *execution, u64 bytes);
/* Whether the undo copies still fit after so many further changes of a tree. A handler that makes
 * many scattered changes asks as it goes, and otherwise stops and commits: the entry is undone. */
bool kv_afford_copies(struct kv *kv, u64 changes);
/* Reserves a reply with so many strings, of so many bytes in total. */
bool kv_afford_reply(const struct execution *execution, u64 strings, u64 bytes);
/* The size that kv_afford_reply allows one command. */
u64 kv_reply_limit(const struct execution *execution);
/* Whether a consumer may get fewer entries instead of a refusal. A transaction or script could act
 * on such a result as if it were complete. */
static inline bool kv_may_return_part(const struct kv *kv)
{
    return !kv->budget.has_script && !kv->budget.charges_listings;
}

/* Charges work, in bytes touched, that was done already. */
void kv_charge(struct kv *kv, u64 work);
/* The steps of kv_glob_match that the command may take. */
u64 kv_glob_steps_left(const struct kv *kv);
/* Refuses a command that has used them up. */
void kv_refuse_pattern(const struct execution *execution);

/* Converting a float with thousands of digits takes milliseconds, and its cost is known only
 * afterwards. Call the first function before a conversion, and pass its work to the second. */
bool kv_afford_float(const struct execution *execution);
void kv_charge_float(const struct execution *execution, u64 work);

/* ---- for the code that runs them ---- */

/* Sets the limits of a command or transaction, and charges for its arguments. */
bool kv_budget_begin(struct kv *kv, const struct kv_script_limits *limits, bool has_script,
                     u64 arguments, struct buffer *answer);
/* The budget of the next command that the running script calls. */
struct kv_budget kv_budget_of_call(const struct kv *kv);
/* These enclose a script of a transaction, so that it shares the budget with the other commands.
 * Pass the first one's result to the second. */
u64 kv_budget_enter_script(struct kv *kv);
void kv_budget_leave_script(struct kv *kv, u64 steps_before);

#endif
