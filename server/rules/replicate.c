/* replicate.c - see replicate.h. */
#include "server/rules/replicate.h"

#include "server/rules/identity/peer_identity.h"
#include "server/rules/identity/trust.h"
#include "server/rules/install.h"
#include "server/rules/requests/read_lease.h"
#include "server/rules/safeguards/backlog.h"
#include "server/rules/safeguards/divergence.h"
#include "server/rules/safeguards/keep_alive.h"
#include "server/rules/safeguards/reserve.h"
#include "server/rules/time/dates.h"
#include "server/rules/time/overdue.h"

/* What replicate() wants from the disk. */
static struct fetch_order order_of(const struct raft *raft, const struct progress *progress,
                                   enum replicate_verdict verdict)
{
    if (verdict == REPLICATE_READ)
        return (struct fetch_order){.number = progress->reading,
                                    .peer = progress->id,
                                    .first = progress->next_index,
                                    .bytes_max = raft->message_bytes_max};
    return (struct fetch_order){.number = progress->reading,
                                .peer = progress->id,
                                .snapshot = progress->snapshot,
                                .first = progress->snapshot_offset,
                                .bytes_max =
                                    u64_min(raft->message_bytes_max, SNAPSHOT_PIECE_BYTES_MAX)};
}

void replicate_to_peers(struct raft *raft, struct leadership *leadership, u64 now_ns,
                        struct outbox *outbox, struct fetch_orders *orders)
{
    leadership->lacks_space = reserve_stops_growth(raft, leadership);
    leadership->hold = overdue_hold(raft, leadership);
    orders->count = 0;
    read_lease_renew(raft, leadership, now_ns);
    leadership_begin_round(raft, leadership);
    divergence_settle(raft, leadership, now_ns);
    for (u32 position = 0; position < leadership->count; position++) {
        struct progress *progress = &leadership->peers[position];
        if (progress->id == raft->self)
            continue;
        struct message message;
        enum replicate_verdict verdict;
        while ((verdict = replicate(raft, leadership, progress, now_ns, &message)) ==
               REPLICATE_SEND)
            outbox_put_early(outbox, &message);
        if (verdict != REPLICATE_NOTHING)
            orders->items[orders->count++] = order_of(raft, progress, verdict);
    }
}

static struct progress *progress_of(struct leadership *leadership, server_id peer)
{
    return leadership != NULL ? leadership_peer(leadership, peer) : NULL;
}

void replicate_take_entries(struct raft *raft, struct leadership *leadership,
                            const struct entries_read *read, u64 now_ns, struct outbox *outbox)
{
    struct progress *progress = progress_of(leadership, read->peer);
    struct message message;
    if (progress == NULL)
        return;
    if (read->put_off)
        replicate_read_put_off(raft, progress, read->order);
    else if (replicate_read_done(raft, leadership, progress, read->order, read->first, read->count,
                                 &read->records, now_ns, &message))
        outbox_put_early(outbox, &message);
}

void replicate_take_piece(struct raft *raft, struct leadership *leadership,
                          const struct piece_read *read, u64 now_ns, struct outbox *outbox)
{
    struct progress *progress = progress_of(leadership, read->peer);
    struct message message;
    if (progress == NULL)
        return;
    if (read->put_off)
        replicate_read_put_off(raft, progress, read->order);
    else if (install_read_done(raft, leadership, progress, read->order, read->offset, &read->piece,
                               now_ns, &message))
        outbox_put_early(outbox, &message);
}

void replicate_put_off(struct raft *raft, struct leadership *leadership,
                       const struct fetch_order *order)
{
    struct progress *progress = leadership_peer(leadership, order->peer);
    if (progress != NULL)
        replicate_read_put_off(raft, progress, order->number);
}

struct meeting replicate_take_reply(struct raft *raft, struct leadership *leadership,
                                    const struct message *reply, u64 now_ns)
{
    struct progress *progress = leadership_peer(leadership, reply->from);
    if (progress == NULL || trust_is_unverified(raft, reply->from))
        return (struct meeting){0};
    backlog_take_reply(raft, leadership, progress, &reply->as.append_reply);
    if (reply->as.append_reply.busy_ns != 0) {
        keep_alive_take(progress, now_ns);
        keep_alive_relay(leadership, progress, reply->as.append_reply.busy_ns);
        return (struct meeting){0};
    }
    progress->follows_commits = reply->as.append_reply.follows_commits;
    replicate_reply(raft, progress, reply, leadership_heard_ns(leadership, reply, now_ns));
    if (reply->call >= leadership->woke_call) /* otherwise it has waited in the mailbox */
        dates_note_report(raft, leadership, progress, reply->as.append_reply.date_ms, now_ns);
    divergence_take_reply(raft, leadership, progress, reply, now_ns);
    return identity_take_acknowledgement(raft, progress, &reply->as.append_reply);
}

void replicate_take_install_reply(struct raft *raft, struct leadership *leadership,
                                  const struct message *reply, u64 now_ns)
{
    struct progress *progress = progress_of(leadership, reply->from);
    if (progress != NULL && !trust_is_unverified(raft, reply->from))
        install_reply(raft, progress, reply, leadership_heard_ns(leadership, reply, now_ns));
}
