/* receipts.c - see receipts.h. */
#include "server/clients/push/receipts.h"

static u32 first_of(u32 peers)
{
    return (u32)__builtin_ctz(peers);
}

/* SERVERS_MAX if there is none. */
static u32 position_of(const struct receipts *receipts, server_id id)
{
    u32 position = 0;
    while (position < SERVERS_MAX && receipts->peers[position].id != id)
        position++;
    return position;
}

static bool is_awaited(const struct receipt_peer *peer, u64 batch)
{
    return batch <= peer->asked && batch > u64_max(peer->confirmed, peer->excused);
}

void receipts_init(struct receipts *receipts, u64 first_batch)
{
    *receipts = (struct receipts){.batch = first_batch / 2 + 1}; /* it never wraps around to 0 */
}

void receipts_follow(struct receipts *receipts, const server_id *connected, u32 count)
{
    u32 before = receipts->connected;
    u32 kept = 0;
    for (u32 i = 0; i < count; i++) {
        u32 position = position_of(receipts, connected[i]);
        kept |= position < SERVERS_MAX ? 1U << position : 0;
    }
    for (u32 lost = before & ~kept; lost != 0; lost &= lost - 1)
        receipts->peers[first_of(lost)] = (struct receipt_peer){0};
    receipts->connected = kept;
    receipts->to_ask &= kept;
    for (u32 i = 0; i < count; i++) {
        if (position_of(receipts, connected[i]) < SERVERS_MAX)
            continue;
        u32 position = position_of(receipts, SERVER_NONE);
        receipts->peers[position] =
            (struct receipt_peer){.id = connected[i], .excused = receipts->batch - 1};
        receipts->connected |= 1U << position;
    }
}

u32 receipts_ask(struct receipts *receipts, u32 peers, u64 now_ns)
{
    u32 awaited = 0;
    receipts->to_ask |= peers;
    for (; peers != 0; peers &= peers - 1) {
        struct receipt_peer *peer = &receipts->peers[first_of(peers)];
        if (!is_awaited(peer, peer->asked))
            peer->owes_since_ns = now_ns;
        peer->asked = receipts->batch;
        awaited |= peer->is_silent ? 0 : 1U << first_of(peers);
    }
    return awaited;
}

u32 receipts_end_batch(struct receipts *receipts, server_id asked[SERVERS_MAX])
{
    u32 count = 0;
    for (; receipts->to_ask != 0; receipts->to_ask &= receipts->to_ask - 1)
        asked[count++] = receipts->peers[first_of(receipts->to_ask)].id;
    receipts->batch++;
    return count;
}

void receipts_take(struct receipts *receipts, server_id from, u64 batch, u64 now_ns)
{
    u32 position = position_of(receipts, from);
    if (position == SERVERS_MAX)
        return;
    struct receipt_peer *peer = &receipts->peers[position];
    if (batch > peer->asked || batch <= peer->confirmed)
        return;
    peer->confirmed = batch;
    peer->owes_since_ns = now_ns;
    peer->is_silent = peer->is_silent && batch < peer->excused;
}

void receipts_expire(struct receipts *receipts, u64 now_ns, u64 timeout_ns)
{
    for (u32 peers = receipts->connected; peers != 0; peers &= peers - 1) {
        struct receipt_peer *peer = &receipts->peers[first_of(peers)];
        if (peer->is_silent || !is_awaited(peer, peer->asked) ||
            now_ns < peer->owes_since_ns + timeout_ns)
            continue;
        peer->is_silent = true;
        peer->excused = peer->asked;
    }
}

bool receipts_are_complete(const struct receipts *receipts, u64 batch, u32 peers)
{
    for (; peers != 0; peers &= peers - 1)
        if (is_awaited(&receipts->peers[first_of(peers)], batch))
            return false;
    return true;
}
