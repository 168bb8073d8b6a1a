/* fuzz_command.c - the store's commands and transactions as the log holds them (kv/kv.h,
 * kv/kv_transaction.h). An input is several of: u8 steering bits, u16 size, bytes. */
#include "common/memory.h"
#include "server/kv/kv_transaction.h"
#include "server/kv/lanes/kv_lane_entry.h"
#include "test/fuzz/fuzz.h"
#include "test/fuzz/fuzz_draw.h"
#include "test/fuzz/fuzz_resp_value.h"

enum {
    HEAD_SIZE = 3,
    DEPTH_MAX = 1024, /* scripts nest replies */
    /* Bits of what steers. */
    READ_TOO = 1,
    SNAPSHOT_BEGINS = 2,
    SNAPSHOT_GOES_ON = 4,
    TIME_PASSES = 8,       /* 100 ms */
    MUCH_TIME_PASSES = 16, /* 100 s, in an entry without a command */
    /* The remaining bits: the entry is so many feature levels below the newest, unless an earlier
     * entry had a higher level. */
    LEVELS_BELOW_SHIFT = 5
};

static const struct kv_limits limits_max = {KIB, 16 * KIB, 16 * KIB};
static const struct kv_script_limits script_limits_max = {KIB, 16 * KIB, 20000, MIB};

/* Two servers' machines: all of `mine`'s commands reach `other`, but only `mine` answers anybody,
 * is asked by clients, and takes snapshots. None of that may show in the state. */
struct machines {
    struct machine *mine;
    struct machine *other;
    struct machine_context now; /* of the last entry */
    bool taking;
    struct buffer state;  /* of the snapshot being taken */
    struct buffer answer; /* scratch */
};

static void check_encoding(const u8 *data, size_t size)
{
    struct kv_argument arguments[64];
    enum kv_command command;
    int count = kv_command_decode(data, size, &command, arguments, ARRAY_LENGTH(arguments));
    if (count < 0 || kv_command_count(data) > ARRAY_LENGTH(arguments))
        return;
    struct kv_limits limits = {.value_bytes_max = load_u32(data + 4),
                               .answer_bytes_max = load_u32(data + 4)};
    u8 *again = memory_alloc(size);
    const struct kv_origin origin = kv_origin_of(data);
    ASSERT(kv_origin_encoded_size(&origin, arguments, (u32)count) == size);
    kv_origin_encode(&limits, &origin, command, arguments, (u32)count, again);
    ASSERT(memcmp(again, data, size) == 0);
    memory_free(again);
}

static void lower_limit(u8 *at, u32 most)
{
    store_u32(at, (u32)u64_min(load_u32(at), most));
}

/* Limits come from a server's settings. Large ones permit large allocations and long scripts. */
static void lower_limits(u8 *data, size_t size)
{
    if (size >= KV_ENCODING_HEADER_SIZE && data[0] != KV_ANSWERED)
        lower_limit(data + 4, limits_max.value_bytes_max);
    if (size < KV_EXTENDED_HEADER_SIZE || data[0] != KV_EXTENDED)
        return;
    u8 *script = data + KV_EXTENDED_HEADER_SIZE - sizeof(struct kv_script_limits);
    lower_limit(script + offsetof(struct kv_script_limits, key_bytes), script_limits_max.key_bytes);
    lower_limit(script + offsetof(struct kv_script_limits, reply_bytes),
                script_limits_max.reply_bytes);
    lower_limit(script + offsetof(struct kv_script_limits, steps), script_limits_max.steps);
    lower_limit(script + offsetof(struct kv_script_limits, memory_bytes),
                script_limits_max.memory_bytes);
}

/* Returns a copy of the entry with lowered limits, which the caller frees. */
static u8 *prepare_entry(const u8 *data, size_t size)
{
    struct kv_argument part;
    u8 *copy = memory_alloc(size > 0 ? size : 1);
    memcpy(copy, data, size);
    u8 *entry = copy + kv_lane_envelope_size(copy, size);
    size -= (size_t)(entry - copy);
    check_encoding(entry, size);
    lower_limits(entry, size);
    if (!kv_transaction_is(entry, size))
        return copy;
    for (size_t at = kv_transaction_first(entry, size);
         kv_transaction_next(entry, size, &at, &part);) {
        check_encoding(part.data, part.size);
        lower_limits(entry + at - part.size, part.size);
    }
    return copy;
}

static void check_answer(struct machines *machines)
{
    ASSERT(fuzz_resp_value(machines->answer.data, machines->answer.size, FUZZ_INTERNAL,
                           DEPTH_MAX) == machines->answer.size);
    buffer_clear(&machines->answer);
}

static void end_snapshot(struct machines *machines)
{
    if (!machines->taking)
        return;
    while (machines->mine->ops->snapshot_next(machines->mine, 100, &machines->state)) {
    }
    machines->mine->ops->snapshot_end(machines->mine);
    machines->taking = false;
    struct machine *restored = kv_create();
    ASSERT(restored->ops->restore(restored, machines->state.data, machines->state.size));
    ASSERT(restored->ops->restore_end(restored));
    restored->ops->destroy(restored);
    buffer_clear(&machines->state);
}

static void steer_snapshot(struct machines *machines, u8 steer)
{
    struct machine *mine = machines->mine;
    if ((steer & SNAPSHOT_BEGINS) != 0) {
        end_snapshot(machines);
        mine->ops->snapshot_begin(mine);
        machines->taking = true;
    }
    if ((steer & SNAPSHOT_GOES_ON) != 0 && machines->taking)
        (void)mine->ops->snapshot_next(mine, 40, &machines->state);
}

/* The next entry comes, after a while. */
static void pass_time(struct machines *machines, u8 steer)
{
    struct machine_context *now = &machines->now;
    now->id.index++;
    now->level = (u32)u64_max(now->level, FEATURE_NEWEST - (u32)(steer >> LEVELS_BELOW_SHIFT));
    if ((steer & TIME_PASSES) != 0)
        now->time_ns += 100 * NS_PER_MS;
    if ((steer & MUCH_TIME_PASSES) == 0)
        return;
    now->time_ns += 100 * NS_PER_S;
    machines->mine->ops->pass_time(machines->mine, now);
    machines->other->ops->pass_time(machines->other, now);
}

static void run_command(struct machines *machines, u8 steer, const u8 *data, size_t size)
{
    struct machine *mine = machines->mine, *other = machines->other;
    pass_time(machines, steer);
    const struct machine_context context = machines->now;
    steer_snapshot(machines, steer);
    if ((steer & READ_TOO) != 0) {
        u64 digest = mine->ops->digest(mine);
        mine->ops->read(mine, &context, data, size, &machines->answer);
        ASSERT(mine->ops->digest(mine) == digest);
        check_answer(machines);
    }
    mine->ops->apply(mine, &context, data, size, &machines->answer);
    check_answer(machines);
    other->ops->apply(other, &context, data, size, NULL);
    ASSERT(mine->ops->digest(mine) == other->ops->digest(other));
    ASSERT(mine->ops->due_ns(mine) == other->ops->due_ns(other));
}

static void run(const u8 *data, size_t size)
{
    struct machines machines = {.mine = kv_create(), .other = kv_create(), .now = {.id = {1, 0}}};
    buffer_init(&machines.state);
    buffer_init(&machines.answer);
    while (size >= HEAD_SIZE) {
        u8 steer = data[0];
        size_t part = (size_t)u64_min(load_u16(data + 1), size - HEAD_SIZE);
        data += HEAD_SIZE;
        size -= HEAD_SIZE;
        u8 *entry = prepare_entry(data, part);
        run_command(&machines, steer, entry, part);
        memory_free(entry);
        data += part;
        size -= part;
    }
    end_snapshot(&machines);
    machines.mine->ops->destroy(machines.mine);
    machines.other->ops->destroy(machines.other);
    buffer_deinit(&machines.state);
    buffer_deinit(&machines.answer);
}

/* ---- mutation ---- */

static void add_drawn_call(struct buffer *commands, struct rng *rng)
{
    const struct drawn_call call = draw_call(rng);
    struct kv_origin origin = {0};
    if (call.info->command >= (int)KV_SHORT_OPCODES || rng_chance(rng, 1, 2))
        origin = (struct kv_origin){.extended = true,
                                    .database = rng_chance(rng, 1, 8),
                                    .wall_us = 1000000,
                                    .script = script_limits_max};
    kv_transaction_add_from(commands, &limits_max, &origin, call.info->command, call.arguments,
                            call.count);
}

/* Small numbers, so that entries meet in one lane. Returns whether a command must follow. */
static bool draw_envelope(struct buffer *entry, struct rng *rng)
{
    struct kv_lane_entry lane = {.position = (u32)rng_range(rng, 0, 2)};
    lane.use = rng_range(rng, 0, lane.position == 0 ? KV_LANE_OPEN : KV_LANE_STEP);
    lane.lane = rng_range(rng, 1, 2);
    lane.epoch = (u32)rng_range(rng, 1, 3);
    lane.offset = rng_range(rng, 1, 8);
    lane.delivered = rng_range(rng, 0, lane.offset);
    kv_lane_entry_encode(&lane, buffer_reserve(entry, KV_LANE_SIZE));
    entry->size += KV_LANE_SIZE;
    return lane.use != KV_LANE_OPEN;
}

static void draw_entry(struct buffer *entry, struct rng *rng)
{
    const struct buffer watched = {0};
    struct buffer commands = {0};
    if (rng_chance(rng, 1, 4) && !draw_envelope(entry, rng))
        return;
    add_drawn_call(&commands, rng);
    if (rng_chance(rng, 1, 2)) {
        buffer_append(entry, commands.data + sizeof(u32), commands.size - sizeof(u32));
    } else {
        while (rng_chance(rng, 1, 2))
            add_drawn_call(&commands, rng);
        size_t size = kv_transaction_size(&watched, &commands);
        kv_transaction_encode(&limits_max, &watched, &commands, buffer_reserve(entry, size));
        entry->size += size;
    }
    buffer_deinit(&commands);
}

/* Half of the time, puts a well-formed command or transaction after the last whole entry. */
static size_t repair(u8 *data, size_t size, size_t capacity, u32 choice)
{
    struct buffer entry = {0};
    struct rng rng;
    size_t end = 0;
    if (choice % 2 == 0)
        return size;
    while (size - end >= HEAD_SIZE && size - end - HEAD_SIZE >= load_u16(data + end + 1))
        end += HEAD_SIZE + (size_t)load_u16(data + end + 1);
    rng_init(&rng, choice);
    draw_entry(&entry, &rng);
    if (HEAD_SIZE + entry.size <= capacity - end) {
        data[end] = (u8)rng_range(&rng, 0, (1 << LEVELS_BELOW_SHIFT) - 1);
        store_u16(data + end + 1, (u16)entry.size);
        memcpy(data + end + HEAD_SIZE, entry.data, entry.size);
        size = end + HEAD_SIZE + entry.size;
    }
    buffer_deinit(&entry);
    return size;
}

/* The largest allowed number of random picks needs 10 MiB. */
const struct fuzz_target fuzz_command = {.name = "command",
                                         .input_max = 2048,
                                         .run = run,
                                         .repair = repair,
                                         .memory_base = 24 * 1024 * 1024,
                                         .memory_each = 4096};
