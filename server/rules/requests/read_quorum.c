/* read_quorum.c - see read_quorum.h. */
#include "server/rules/requests/read_quorum.h"

#include "server/rules/identity/trust.h"

static member_set set_of(const struct raft *raft, server_id id)
{
    int position = configuration_position(&raft->configuration, id);
    return position >= 0 ? (member_set)1 << (u32)position : 0;
}

bool read_quorum_confirms(const struct raft *raft, const struct progress *sender,
                          const struct message *request)
{
    /* Older releases do not mark the requests of a server that knows it has lost its vote. */
    if (raft->configuration.feature < FEATURE_VOLUME || request->term != raft->current_term)
        return false;
    const struct peer_trust *peer = trust_peer(raft, sender->id);
    if (peer == NULL || peer->shown.start_count != request->as.forward_request.start)
        return false;
    /* Only replies reveal that either server has lost entries. */
    if (sender->mode != PROGRESS_PIPELINE || sender->ahead.index != 0)
        return false;
    return trust_quorum(raft, set_of(raft, raft->self) | set_of(raft, sender->id));
}
