/* flush.c - contract 4, "a message waits only for what it promises": the end of every pile.
 *
 * The order in server_flush is the whole guarantee. What it sends before the sync promises nothing
 * that the disk does not hold already: entries of a term that is on disk, and answers to what a
 * quorum of disks holds. Everything else waits for an inline sync, or promises only what is durable
 * while the log writer syncs (persist.h). */
#include "server/replica/flush.h"

#include "common/clock.h"
#include "server/replica/apply.h"
#include "server/replica/commands/answers.h"
#include "server/replica/disk_space.h"
#include "server/replica/identity.h"
#include "server/replica/persist.h"
#include "server/replica/reporting/events.h"
#include "server/replica/reporting/news.h"
#include "server/replica/snapshots/compact.h"
#include "server/replica/snapshots/rebuild.h"
#include "server/replica/snapshots/repair.h"
#include "server/replica/snapshots/snapshot.h"
#include "server/rules/acknowledge.h"
#include "server/rules/identity/peer_identity.h"
#include "server/rules/placement/reach.h"

static void commit_and_apply(struct server *server, struct leader_pending *lead)
{
    u64 before = server->committed_seen;
    if (lead != NULL && server->raft.commit_index < server->raft.log.last_index)
        (void)commit_advance(&server->raft, &lead->leadership);
    if (server->raft.commit_index != before)
        events_committed(&server->events);
    server->committed_seen = server->raft.commit_index;
    server_apply_committed(server, lead);
    server_answer_reads(server, lead);
}

static void limit_to_durable(struct server *server)
{
    struct message more;
    for (struct outbox_item *item = server->outbox.first; item != NULL; item = item->next)
        acknowledge_limit(&server->raft, &item->message);
    if (acknowledge_more(&server->raft, &more))
        outbox_put(&server->outbox, &more);
}

void server_maintain(struct server *server, const struct leader_pending *lead)
{
    server_snapshot_remove_old(server, lead != NULL ? &lead->leadership : NULL);
    if (!rebuild_work(server, lead))
        return;
    repair_work(server);
    server_snapshot_work(server);
    news_look(server);
    server->note_status(server, lead);
}

bool server_flush(struct server *server, struct leader_pending *lead)
{
    struct raft *raft = &server->raft;
    /* What a committed configuration says of this server is saved before it speaks. */
    identity_settle(server);
    /* That, or what had to be saved before the rest of the pile was read, could not be. */
    if (server->failure.code != ERROR_NONE || !server_take_synced(server, false))
        return false;
    identity_report(raft, clock_monotonic_ns(), &server->outbox);
    reach_probe(raft, &server->outbox);
    /* (1) and (2): what the disk holds already. */
    if (!raft->metadata_unsaved)
        outbox_send_early(&server->outbox, server->transport);
    bool in_background = server_save_in_background(server);
    if (in_background) {
        limit_to_durable(server);
        outbox_send_all(&server->outbox, server->transport);
    }
    commit_and_apply(server, lead);
    if (!raft->metadata_unsaved)
        outbox_send_early(&server->outbox, server->transport);
    server_flush_answers(server);
    /* (3) */
    if (in_background ? !server_check_disk(server) : !server_save(server))
        return false;
    /* (4) and (5): what it holds now. */
    limit_to_durable(server);
    outbox_send_all(&server->outbox, server->transport);
    commit_and_apply(server, lead);
    outbox_send_all(&server->outbox, server->transport);
    server_flush_answers(server);
    const struct leadership *leadership = lead != NULL ? &lead->leadership : NULL;
    compaction_evict(raft, leadership);
    server_manage_disk_space(server);
    raft->room_bytes = storage_room_to_lead(server->storage);
    server_compact(server, leadership);
    server_maintain(server, lead);
    return server->failure.code == ERROR_NONE;
}
