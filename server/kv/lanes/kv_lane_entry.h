/* kv_lane_entry.h - the envelope around a command that came through a gateway.
 *
 * common/gateway_protocol.h defines lanes, attachments and offsets. The store replicates three
 * numbers of each lane: its epoch, its position in that attachment, and its last executed offset.
 * An entry is admitted only if it is the next of the newest attachment, or the first of a newer
 * one. So a server that the gateway has left can execute nothing, and no write overtakes a lost
 * one.
 *
 * Encoding, little-endian. The command or transaction follows; an opening entry has none.
 *   u8 KV_LANE, u8 enum kv_lane_use, u16 0, u32 position, u64 lane, u32 epoch, u32 user,
 *   u64 offset, u64 delivered if the position is above 0, and otherwise known_index
 *
 * Thread: any. */
#ifndef MAILRAFT_KV_LANE_ENTRY_H
#define MAILRAFT_KV_LANE_ENTRY_H

#include "common/bytes.h"

constexpr u8 KV_LANE = 251; /* no command has this number */
constexpr u32 KV_LANE_SIZE = 40;

/* The replies to an entry that is not admitted. It has had no effect. */
#define KV_LANE_REFUSAL "LANE "
#define KV_LANE_STALE   KV_LANE_REFUSAL "the attachment has ended, or an earlier entry is missing"
/* To position 0 only: the lane is unknown, and one that was used after known_index was forgotten.
 */
#define KV_LANE_FORGOTTEN KV_LANE_REFUSAL "the lane may have been forgotten"
/* In place of a reply that this server does not have. */
#define KV_LANE_EXECUTED "EXECUTED the command was executed, but its reply was lost in a failover"

enum kv_lane_use : u8 {
    /* Executes the command unless the lane has passed its offset, and keeps the reply. */
    KV_LANE_ONCE,
    /* The same, but a null reply or KV_WATCH_UNSURE leaves the offset unused, and is not kept. */
    KV_LANE_ATTEMPT,
    /* Executes a repeatable step of a command. It neither checks nor uses the offset. */
    KV_LANE_STEP,
    /* At position 0, without a command. Replies with the last executed offset, as an integer. */
    KV_LANE_OPEN
};

struct kv_lane_entry {
    enum kv_lane_use use;
    u32 position; /* the attachment's entries count from 0 */
    u64 lane;
    u32 epoch;
    u32 user; /* a hash of the user's name: a kept reply goes only to the same user */
    u64 offset;
    u64 delivered;   /* the gateway has the replies through this offset; 0 at position 0 */
    u64 known_index; /* as in struct gateway_progress; 0 at other positions */
};

static inline void kv_lane_entry_encode(const struct kv_lane_entry *entry,
                                        u8 to[static KV_LANE_SIZE])
{
    store_u32(to, KV_LANE | (u32)entry->use << 8);
    store_u32(to + 4, entry->position);
    store_u64(to + 8, entry->lane);
    store_u32(to + 16, entry->epoch);
    store_u32(to + 20, entry->user);
    store_u64(to + 24, entry->offset);
    store_u64(to + 32, entry->position > 0 ? entry->delivered : entry->known_index);
}

/* The size of the envelope that these bytes begin with: KV_LANE_SIZE, or 0 if there is no valid
 * one. To see the command, skip that many. Any bytes will do. */
static inline u32 kv_lane_envelope_size(const u8 *data, size_t size)
{
    if (size < KV_LANE_SIZE || data[0] != KV_LANE || load_u16(data + 2) != 0)
        return 0;
    bool is_valid = size == KV_LANE_SIZE ? data[1] == KV_LANE_OPEN && load_u32(data + 4) == 0
                                         : data[1] < KV_LANE_OPEN;
    return is_valid ? KV_LANE_SIZE : 0;
}

/* The envelope must be valid. */
static inline struct kv_lane_entry kv_lane_entry_decode(const u8 data[static KV_LANE_SIZE])
{
    u32 position = load_u32(data + 4);
    return (struct kv_lane_entry){.use = data[1],
                                  .position = position,
                                  .lane = load_u64(data + 8),
                                  .epoch = load_u32(data + 16),
                                  .user = load_u32(data + 20),
                                  .offset = load_u64(data + 24),
                                  .delivered = position > 0 ? load_u64(data + 32) : 0,
                                  .known_index = position > 0 ? 0 : load_u64(data + 32)};
}

#endif
