/* backup_state.c - see backup_state.h. */
#include "tools/raftctl/backup/backup_state.h"

#include "server/kv/snapshot/kv_verify.h"
#include "server/machine/adapter.h"

void backup_state_add(struct backup_state *state, const u8 *data, size_t size)
{
    if (!state->started && !adapter_owns_state(data, size))
        state->verifier = kv_create_verifier();
    state->started = true;
    if (state->verifier != NULL) /* it remembers a failure */
        (void)state->verifier->ops->restore(state->verifier, data, size);
}

enum error_code backup_state_end(struct backup_state *state, struct error *error)
{
    if (state->verifier == NULL || state->verifier->ops->restore_end(state->verifier))
        return ERROR_NONE;
    return error_set(
        error, ERROR_CORRUPT,
        "the snapshot's data does not match its digest, so it cannot be restored: back up from "
        "another server, and see \"Memory is corrupt\" in runbooks.md");
}

void backup_state_deinit(struct backup_state *state)
{
    if (state->verifier != NULL)
        state->verifier->ops->destroy(state->verifier);
}
