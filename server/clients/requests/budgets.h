/* budgets.h - chooses the limits that a command carries into the log (kv/kv_budget.h).
 *
 * A setting of "auto" follows the memory that the quota leaves on the smallest voter, because every
 * server must be able to apply the entry. Below FEATURE_REFUSALS it has the least value.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_BUDGETS_H
#define MAILRAFT_CLIENTS_BUDGETS_H

#include "server/clients/requests/state.h"
#include "server/kv/kv_origin.h"

/* Brings clients->budgets and the limit on replies up to date. */
void budgets_refresh(struct clients *clients);
/* The limits of a script, or of another command. */
struct kv_script_limits budgets_of(const struct clients *clients, bool is_script);

#endif
