/* logged_reads.c - see logged_reads.h. */
#include "server/replica/commands/logged_reads.h"

#include "server/replica/commands/pending.h"
#include "server/rules/membership/lineage.h"
#include "server/rules/safeguards/reserve.h"

enum { SMALL_REPLY_BYTES = 4 * 1024 }; /* sent without asking the transport, which takes a lock */

bool logged_reads_are_allowed(const struct server *server)
{
    const struct raft *raft = &server->raft;
    /* Without a session, a failover would lose the read. */
    if (raft_own_session(raft) == 0 ||
        lineage_at(raft, raft->last_applied)->feature < FEATURE_REFUSALS)
        return false;
    /* A follower replies from its own state if it applies the entry before the leader's reply. */
    if (server->lead == NULL && !read_index_trusts_state(raft))
        return false;
    return server->lead != NULL ? !reserve_stops_growth(raft, &server->lead->leadership)
                                : !raft->leader_lacks_space && raft->shortage == SHORTAGE_NONE;
}

bool logged_read_is_left_to_origin(const struct server *server, const struct command *command,
                                   size_t reply_size)
{
    struct transport *transport = server->transport;
    return command->logged_read && command->forwarded && command->session != 0 &&
           reply_size > SMALL_REPLY_BYTES && transport->ops->room != NULL &&
           transport->ops->room(transport, command->taker) == 0;
}
