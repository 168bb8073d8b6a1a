/* fuzz_collections.c - store commands as text, one per line, at the newest feature level. A leader
 * that takes snapshots and a follower that builds no replies must stay equal. */
#include "common/memory.h"
#include "server/kv/kv_origin.h"
#include "test/fuzz/fuzz.h"
#include "test/fuzz/fuzz_resp_value.h"

enum { WORDS_MAX = 64, DEPTH_MAX = 8, SLICE_BYTES = 48 };

struct replicas {
    struct machine *leader;
    struct machine *follower;
    struct machine_context now;
    struct buffer state; /* of the snapshot in progress */
    u64 digest;          /* when it began */
};

static void begin_snapshot(struct replicas *replicas)
{
    buffer_clear(&replicas->state);
    replicas->digest = replicas->leader->ops->digest(replicas->leader);
    replicas->leader->ops->snapshot_begin(replicas->leader);
}

/* Returns whether the snapshot is still in progress. */
static bool continue_snapshot(struct replicas *replicas)
{
    const struct machine_ops *ops = replicas->leader->ops;
    if (ops->snapshot_next(replicas->leader, SLICE_BYTES, &replicas->state))
        return true;
    ops->snapshot_end(replicas->leader);
    struct machine *restored = kv_create();
    ASSERT(ops->restore(restored, replicas->state.data, replicas->state.size));
    ASSERT(ops->restore_end(restored) && ops->digest(restored) == replicas->digest);
    ops->destroy(restored);
    return false;
}

static void apply(struct replicas *replicas, const struct kv_argument *words, u32 count)
{
    static const struct kv_limits limits = {KIB, 16 * KIB, 16 * KIB};
    static const struct kv_origin origin = {.extended = true, .wall_us = 1000000};
    const struct machine_ops *ops = replicas->leader->ops;
    const struct kv_command_info *info = kv_command_find(words[0].data, words[0].size);
    if (info == NULL)
        return;
    struct buffer reply = {0};
    size_t size = kv_origin_encoded_size(&origin, words + 1, count - 1);
    u8 *entry = memory_alloc(size);
    kv_origin_encode(&limits, &origin, info->command, words + 1, count - 1, entry);
    (void)kv_command_check(&limits, info, words + 1, count - 1, NULL);
    replicas->now.id.index++;
    replicas->now.time_ns += NS_PER_MS;
    ops->apply(replicas->leader, &replicas->now, entry, size, &reply);
    ops->apply(replicas->follower, &replicas->now, entry, size, NULL);
    ASSERT(fuzz_resp_value(reply.data, reply.size, FUZZ_INTERNAL, DEPTH_MAX) == reply.size);
    ASSERT(ops->digest(replicas->leader) == ops->digest(replicas->follower));
    buffer_deinit(&reply);
    memory_free(entry);
    if (!continue_snapshot(replicas))
        begin_snapshot(replicas);
}

static void run(const u8 *data, size_t size)
{
    struct replicas replicas = {.leader = kv_create(),
                                .follower = kv_create(),
                                .now = {.id = {1, 1}, .level = FEATURE_LIBRARIES}};
    struct kv_argument words[WORDS_MAX];
    u32 count = 0;
    begin_snapshot(&replicas);
    for (size_t at = 0, start = 0; at < size; at++) {
        if (data[at] != ' ' && data[at] != '\n')
            continue;
        words[count++] = (struct kv_argument){data + start, (u32)(at - start)};
        start = at + 1;
        if (data[at] == '\n' || count == WORDS_MAX) {
            apply(&replicas, words, count);
            count = 0;
        }
    }
    while (continue_snapshot(&replicas))
        continue;
    replicas.leader->ops->destroy(replicas.leader);
    replicas.follower->ops->destroy(replicas.follower);
    buffer_deinit(&replicas.state);
}

/* The largest allowed number of random picks needs 10 MiB. */
const struct fuzz_target fuzz_collections = {.name = "collections",
                                             .input_max = 2048,
                                             .run = run,
                                             .memory_base = 24 * 1024 * 1024,
                                             .memory_each = 4096};
