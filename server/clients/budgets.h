/* budgets.h - chooses the limits that a command carries into the log (kv/kv_budget.h).
 *
 * A setting of "auto" follows the memory that the quota leaves on the smallest voter, because every
 * server must be able to apply the entry. Below FEATURE_REFUSALS it has the least value.
 *
 * Thread: the port's, except where noted. */
#ifndef MAILRAFT_CLIENTS_BUDGETS_H
#define MAILRAFT_CLIENTS_BUDGETS_H

#include "server/kv/kv_origin.h"

/* 0: auto. */
struct budget_settings {
    u32 command_steps;
    u32 command_memory_bytes;
    u32 script_steps;
    u32 script_memory_bytes;
    u32 reply_bytes;
};

/* The values in effect. `spare_bytes` is that of struct kv_quota_view. Thread: any. */
struct budget_settings budgets_resolve(const struct budget_settings *settings, u64 spare_bytes,
                                       u32 level);

struct clients;

/* Brings clients->budgets and the limit on replies up to date. */
void budgets_refresh(struct clients *clients);
/* The limits of a script, or of another command. */
struct kv_script_limits budgets_of(const struct clients *clients, bool is_script);

#endif
