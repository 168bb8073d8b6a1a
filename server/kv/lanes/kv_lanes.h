/* kv_lanes.h - the replicated state of the lanes, which decides whether an entry is admitted.
 *
 * kv_lane_entry.h has the rules. The lane that was used least recently is forgotten to make room
 * for a new one. The *horizon* is the last use of any forgotten lane. An unknown lane is created
 * only if its gateway knew that index before it sent any command that it may now repeat: such a
 * command cannot have been executed.
 *
 * Encoding, little-endian: u64 horizon, then for each lane, least recently used first:
 *   u64 ID, u32 epoch, u32 next position, u64 last executed offset, u64 index of its last entry
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_LANES_H
#define MAILRAFT_KV_LANES_H

#include "server/kv/lanes/kv_lane_entry.h"
#include "server/kv/lanes/kv_lane_map.h"

constexpr u32 KV_LANES_MAX = 65536; /* a change needs a feature level */
constexpr u32 KV_LANE_RECORD_SIZE = 32;

struct kv_lane {
    struct kv_lane_key key;
    struct kv_age age;
    u32 epoch;
    u32 position; /* of the attachment's next entry; it wraps around */
    u64 executed; /* offset; 0: none */
    u64 used;     /* index of the last admitted entry */
    u64 digest;   /* its part of digest_sum */
};

/* All zeros: none. */
struct kv_lanes {
    struct kv_lane_map map;
    struct kv_ages ages;
    u64 horizon; /* 0: no lane has been forgotten */
    u64 digest_sum;
    u32 count_max; /* 0: KV_LANES_MAX. Only tests lower it, on all servers alike */
};

void kv_lanes_deinit(struct kv_lanes *lanes);

/* Returns the entry's lane, or else nullptr after it has appended a refusal to `answer`, which may
 * be nullptr. A lane must be passed to kv_lanes_advance next. */
struct kv_lane *kv_lanes_admit(struct kv_lanes *lanes, const struct kv_lane_entry *entry,
                               struct buffer *answer);
/* Whether the command of an admitted entry runs. */
static inline bool kv_lane_executes(const struct kv_lane *lane, const struct kv_lane_entry *entry)
{
    return entry->use == KV_LANE_STEP ||
           (entry->use != KV_LANE_OPEN && entry->offset > lane->executed);
}
/* Completes the admitted entry with this log index. */
void kv_lanes_advance(struct kv_lanes *lanes, struct kv_lane *lane,
                      const struct kv_lane_entry *entry, u64 index, bool uses_offset);

/* The contribution to the state's digest; 0 without lanes. */
static inline u64 kv_lanes_digest(const struct kv_lanes *lanes)
{
    return lanes->digest_sum + lanes->horizon;
}

/* Appends nothing if there are no lanes. */
void kv_lanes_encode(const struct kv_lanes *lanes, struct buffer *to);
/* `lanes` must be empty. Returns false if the bytes are invalid; it must still be deinitialised. */
WARN_UNUSED bool kv_lanes_decode(struct kv_lanes *lanes, const u8 *data, size_t size);

#endif
