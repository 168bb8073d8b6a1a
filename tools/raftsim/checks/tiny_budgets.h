/* tiny_budgets.h - commands with a random budget that they may or may not exceed.
 *
 * The model does not know what a command costs. So the first server to execute such a command
 * decides whether it is over its budget. The model then either skips all of it or executes all of
 * it, and the state and reply of every server must match. */
#ifndef MAILRAFT_SIM_TINY_BUDGETS_H
#define MAILRAFT_SIM_TINY_BUDGETS_H

#include "server/kv/kv_origin.h"

/* Lowers the steps or the memory of `limits`, depending only on `seed`. */
void tiny_budget_draw(u64 seed, struct kv_script_limits *limits);

/* Whether an encoded command or transaction has such a budget. */
bool tiny_budget_is_carried(const u8 *command, size_t size);

/* Whether the key-value store refused its latest entry or read for steps or memory. */
bool tiny_budget_was_exceeded(struct machine *store);

#endif
