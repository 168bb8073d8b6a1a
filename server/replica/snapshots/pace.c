/* pace.c - see pace.h. */
#include "server/replica/snapshots/pace.h"

#include "common/clock.h"

enum {
    REST_UNIT_BYTES = 128 * 1024, /* handed over, */
    REST_UNIT_NS = 10000000,      /* and the rest behind that */
    AWAITED_FACTOR = 4            /* so much shorter when somebody waits */
};

#define WHOLE_NS_MAX (60 * NS_PER_S) /* of all rests of a snapshot as large as the last one */

void snapshot_pace_begin(struct snapshot_pace *pace, u64 last_bytes, u64 enough_bytes)
{
    *pace = (struct snapshot_pace){.whole_bytes = last_bytes,
                                   .log_share = u64_min(enough_bytes / 2, last_bytes)};
}

/* Of `bytes`, the part that `share` is of `whole`, which is not less. Not exact for large numbers:
 * they are halved until the product has room. */
static u64 part_of(u64 bytes, u64 share, u64 whole)
{
    while (whole > UINT32_MAX) {
        share /= 2;
        whole /= 2;
    }
    return whole == 0 ? bytes : bytes / whole * share + bytes % whole * share / whole;
}

bool snapshot_pace_lags(const struct snapshot_pace *pace, u64 log_bytes)
{
    return log_bytes > part_of(pace->handed_bytes, pace->log_share, pace->whole_bytes);
}

bool snapshot_pace_is_due(const struct snapshot_pace *pace, u64 log_bytes, u64 now_ns)
{
    return now_ns >= pace->rest_until_ns || snapshot_pace_lags(pace, log_bytes);
}

static u64 rest_behind(const struct snapshot_pace *pace, u64 bytes, bool is_awaited)
{
    u64 unit_ns = REST_UNIT_NS;
    if (pace->whole_bytes > REST_UNIT_BYTES)
        unit_ns = u64_min(unit_ns, WHOLE_NS_MAX / (pace->whole_bytes / REST_UNIT_BYTES));
    u64 rest_ns = u64_min(bytes, REST_UNIT_BYTES) * unit_ns / REST_UNIT_BYTES;
    return is_awaited ? rest_ns / AWAITED_FACTOR : rest_ns;
}

u64 snapshot_pace_missed(const struct snapshot_pace *pace, u64 busy_ns)
{
    return busy_ns / u64_max(rest_behind(pace, REST_UNIT_BYTES, false), 1);
}

u64 snapshot_pace_hand_over(struct snapshot_pace *pace, u64 bytes, bool is_awaited, u64 log_bytes,
                            u64 now_ns)
{
    bool is_quiet = log_bytes == pace->log_bytes;
    u64 rest_ns = is_quiet ? 0 : rest_behind(pace, bytes, is_awaited);
    pace->handed_bytes += bytes;
    pace->log_bytes = log_bytes;
    pace->rest_until_ns = now_ns + rest_ns;
    return rest_ns;
}
