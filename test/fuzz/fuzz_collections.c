/* fuzz_collections.c - store commands as text, one per line, at the newest feature level. A leader
 * that takes snapshots and a follower that builds no replies must stay equal.
 *
 * The lines between "multi" and "exec" form one transaction, which an earlier "watch" guards. */
#include "common/memory.h"
#include "server/kv/kv_transaction.h"
#include "test/fuzz/fuzz.h"
#include "test/fuzz/fuzz_draw.h"
#include "test/fuzz/fuzz_resp_value.h"

enum { WORDS_MAX = 64, DEPTH_MAX = 1024, SLICE_BYTES = 48 };

struct replicas {
    struct machine *leader;
    struct machine *follower;
    struct machine_context now;
    struct buffer state; /* of the snapshot in progress */
    u64 digest;          /* when it began */
    bool in_transaction;
    struct buffer queued;  /* its commands */
    struct buffer watched; /* its condition */
};

static const struct kv_limits limits = {KIB, 16 * KIB, 16 * KIB};
static const struct kv_origin origin = {
    .extended = true, .wall_us = 1000000, .script = {KIB, 16 * KIB, 20000, MIB}};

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

static void apply(struct replicas *replicas, const u8 *entry, size_t size, struct buffer *reply)
{
    const struct machine_ops *ops = replicas->leader->ops;
    replicas->now.id.index++;
    replicas->now.time_ns += NS_PER_MS;
    ops->apply(replicas->leader, &replicas->now, entry, size, reply);
    ops->apply(replicas->follower, &replicas->now, entry, size, NULL);
    ASSERT(fuzz_resp_value(reply->data, reply->size, FUZZ_INTERNAL, DEPTH_MAX) == reply->size);
    ASSERT(ops->digest(replicas->leader) == ops->digest(replicas->follower));
    if (!continue_snapshot(replicas))
        begin_snapshot(replicas);
}

static void run_transaction(struct replicas *replicas)
{
    struct buffer reply = {0};
    size_t size = kv_transaction_size(&replicas->watched, &replicas->queued);
    u8 *entry = memory_alloc(size);
    kv_transaction_encode(&limits, &replicas->watched, &replicas->queued, entry);
    apply(replicas, entry, size, &reply);
    buffer_clear(&replicas->queued);
    buffer_clear(&replicas->watched);
    replicas->in_transaction = false;
    buffer_deinit(&reply);
    memory_free(entry);
}

static void run_command(struct replicas *replicas, enum kv_command command,
                        const struct kv_argument *arguments, u32 count)
{
    struct buffer reply = {0};
    size_t size = kv_origin_encoded_size(&origin, arguments, count);
    u8 *entry = memory_alloc(size);
    kv_origin_encode(&limits, &origin, command, arguments, count, entry);
    apply(replicas, entry, size, &reply);
    if (command == KV_WATCH && reply.data[0] == '$') {
        size_t head = (size_t)((const u8 *)memchr(reply.data, '\n', reply.size) - reply.data) + 1;
        kv_watched_add(&replicas->watched, reply.data + head, reply.size - head - 2);
    }
    buffer_deinit(&reply);
    memory_free(entry);
}

static void run_line(struct replicas *replicas, const struct kv_argument *words, u32 count)
{
    const struct kv_command_info *info = kv_command_find(words[0].data, words[0].size);
    if (kv_word_is(&words[0], "multi"))
        replicas->in_transaction = true;
    if (kv_word_is(&words[0], "exec"))
        run_transaction(replicas);
    if (info == NULL)
        return;
    (void)kv_command_check(&limits, info, words + 1, count - 1, NULL);
    if (replicas->in_transaction)
        kv_transaction_add_from(&replicas->queued, &limits, &origin, info->command, words + 1,
                                count - 1);
    else
        run_command(replicas, info->command, words + 1, count - 1);
}

static void run(const u8 *data, size_t size)
{
    struct replicas replicas = {.leader = kv_create(),
                                .follower = kv_create(),
                                .now = {.id = {1, 1}, .level = FEATURE_NEWEST}};
    struct kv_argument words[WORDS_MAX];
    u32 count = 0;
    begin_snapshot(&replicas);
    for (size_t at = 0, start = 0; at < size; at++) {
        if (data[at] != ' ' && data[at] != '\n')
            continue;
        words[count++] = (struct kv_argument){data + start, (u32)(at - start)};
        start = at + 1;
        if (data[at] == '\n' || count == WORDS_MAX) {
            run_line(&replicas, words, count);
            count = 0;
        }
    }
    while (continue_snapshot(&replicas))
        continue;
    replicas.leader->ops->destroy(replicas.leader);
    replicas.follower->ops->destroy(replicas.follower);
    buffer_deinit(&replicas.state);
    buffer_deinit(&replicas.queued);
    buffer_deinit(&replicas.watched);
}

static void draw_line(struct buffer *text, struct rng *rng)
{
    const struct drawn_call call = draw_call(rng);
    buffer_append_string(text, call.info->name);
    for (u32 i = 0; i < call.count; i++)
        buffer_append_format(text, " %.*s", (int)call.arguments[i].size,
                             (const char *)call.arguments[i].data);
    buffer_append_string(text, "\n");
}

/* Half of the time, appends a command or a transaction. */
static size_t repair(u8 *data, size_t size, size_t capacity, u32 choice)
{
    struct buffer text = {0};
    struct rng rng;
    if (choice % 2 == 0)
        return size;
    rng_init(&rng, choice);
    if (rng_chance(&rng, 1, 2)) {
        draw_line(&text, &rng);
    } else {
        buffer_append_string(&text, rng_chance(&rng, 1, 4) ? "watch a\nmulti\n" : "multi\n");
        do
            draw_line(&text, &rng);
        while (rng_chance(&rng, 1, 2));
        buffer_append_string(&text, "exec\n");
    }
    if (text.size <= capacity - size) {
        memcpy(data + size, text.data, text.size);
        size += text.size;
    }
    buffer_deinit(&text);
    return size;
}

/* The largest allowed number of random picks needs 10 MiB. */
const struct fuzz_target fuzz_collections = {.name = "collections",
                                             .input_max = 2048,
                                             .run = run,
                                             .repair = repair,
                                             .memory_base = 24 * 1024 * 1024,
                                             .memory_each = 4096};
