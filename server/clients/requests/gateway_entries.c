/* gateway_entries.c - see gateway_entries.h. */
#include "server/clients/requests/gateway_entries.h"

#include "common/crc32c.h"
#include "server/kv/lanes/kv_lane_replies.h"

static bool is_confirmed(const struct gateway_lane *lane)
{
    return lane->needs_delivery == 0;
}

void gateway_note_progress(struct connection *connection)
{
    struct gateway_lane *lane = connection->replies.gateway;
    if (is_confirmed(lane) || lane->progress.delivered < lane->needs_delivery)
        return;
    lane->needs_delivery = 0;
    lane->awaits_delivery = false;
}

/* After a refusal such as -NOSPACE, the store admits no later position. Once all commands have
 * their replies, the refused entries are therefore the newest, and their positions can be used
 * again. Until then a further entry finds the gap, and the lane moves. */
static void reuse_positions(struct connection *connection)
{
    struct gateway_lane *lane = connection->replies.gateway;
    if (lane->unslotted > 0 || replies_measure(&connection->replies).slots > 0)
        return;
    ASSERT(lane->unlogged <= lane->position);
    lane->position -= atomic_exchange(&lane->unlogged, 0);
    lane->needs_delivery = lane->marked; /* no server keeps those refusals */
}

bool gateway_may_log(struct connection *connection)
{
    struct gateway_lane *lane = connection->replies.gateway;
    if (atomic_load_explicit(&lane->unlogged, memory_order_relaxed) > 0)
        reuse_positions(connection);
    gateway_note_progress(connection);
    if (is_confirmed(lane))
        return true;
    if (!lane->awaits_delivery) {
        gateway_lane_begin_record(lane, GATEWAY_CONFIRM, 0);
        replies_put_records(&connection->replies);
    }
    lane->awaits_delivery = true;
    replies_set_wait(&connection->replies, WAIT_OUTPUT);
    return false;
}

static u32 user_hash(const struct connection *connection)
{
    const struct kv_user *user = connection->user;
    return user != nullptr ? crc32c(0, user->name.data, user->name.size) : 0;
}

void gateway_seal(struct connection *connection, enum kv_lane_use use, u8 to[static KV_LANE_SIZE])
{
    struct gateway_lane *lane = connection->replies.gateway;
    ASSERT(use == KV_LANE_STEP || is_confirmed(lane));
    lane->is_kept = use == KV_LANE_ONCE;
    kv_lane_entry_encode(&(struct kv_lane_entry){.use = use,
                                                 .position = lane->position++,
                                                 .lane = lane->attach.lane,
                                                 .epoch = lane->attach.epoch,
                                                 .user = user_hash(connection),
                                                 .offset = lane->current,
                                                 .delivered = lane->progress.delivered,
                                                 .known_index = lane->progress.known_index},
                         to);
}

bool gateway_find_reply(const struct clients *clients, const struct connection *connection,
                        struct buffer *reply)
{
    const struct gateway_lane *lane = connection->replies.gateway;
    return clients->options.store != nullptr &&
           kv_lane_replies_find(clients->options.store, lane->attach.lane, lane->current,
                                user_hash(connection), reply);
}
