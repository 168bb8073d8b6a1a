/* disputed_install.c - see disputed_install.h. */
#include "server/rules/safeguards/disputed_install.h"

void disputed_install_note(struct raft *raft, const struct install_request *install)
{
    if (install->disputed && install->last.index <= raft->log.durable_index &&
        log_holds(&raft->log, install->last))
        raft->commit_index = u64_max(raft->commit_index, install->last.index);
}

bool disputed_install_awaits_newer(const struct raft *raft, const struct install_request *install)
{
    return raft->divergence.own.wants_snapshot && !install->catches_up;
}

bool disputed_install_admit(struct raft *raft, const struct message *request)
{
    const struct install_request *install = &request->as.install_request;
    struct divergence *self = &raft->divergence;
    bool is_last = install->offset + message_payload_size(request) == install->size;
    if (install->disputed && is_last &&
        (!self->own.copied || (self->own.wants_snapshot && !self->forced))) {
        self->offered = true;
        return false;
    }
    raft->incoming.source = (struct snapshot_source){request->term, !install->disputed};
    return true;
}
