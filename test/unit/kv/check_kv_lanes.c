/* check_kv_lanes.c - the entries of gateway lanes: admission, forgetting and the reply cache. */
#include <inttypes.h>

#include "common/value.h"
#include "server/kv/eviction/kv_eviction_entry.h"
#include "server/kv/kv_clock.h"
#include "server/kv/lanes/kv_lane_replies.h"
#include "test/unit/support/kv_log_unit.h"

#define STALE     "-" KV_LANE_STALE
#define FORGOTTEN "-" KV_LANE_FORGOTTEN
#define EXECUTED  "-" KV_LANE_EXECUTED
#define INVALID   "-ERR the committed entry is not a valid command"

/* An envelope. Without arguments, it is the first entry of lane 1, for offset 1. */
#define LANE(...) ((struct kv_lane_entry){.lane = 1, .epoch = 1, .offset = 1, __VA_ARGS__})
#pragma GCC diagnostic ignored "-Woverride-init"

/* No client waits at the follower. It gets the same entries as `store`, and has the cache. */
static struct machine *follower;
static struct kv_view view;

static void open_stores(u32 level, u64 cache_bytes, u32 lanes_max)
{
    open_store(level);
    follower = kv_create();
    view = (struct kv_view){.lane_replies = kv_lane_replies_create(cache_bytes)};
    kv_show(follower, &view);
    kv_of(store)->lanes.count_max = kv_of(follower)->lanes.count_max = lanes_max;
}

static void open_default_stores(void)
{
    open_stores(FEATURE_NEWEST, KV_LANE_REPLIES_BYTES, 0);
}

static void close_stores(void)
{
    close_store();
    follower->ops->destroy(follower);
    kv_lane_replies_destroy(view.lane_replies);
}

static struct buffer wrap_bytes(struct kv_lane_entry entry, const u8 *data, size_t size)
{
    struct buffer bytes = {};
    kv_lane_entry_encode(&entry, buffer_reserve(&bytes, KV_LANE_SIZE));
    bytes.size = KV_LANE_SIZE;
    buffer_append(&bytes, data, size);
    return bytes;
}

/* The text is a command, a transaction if it contains ';', or empty. */
static struct buffer wrap(struct kv_lane_entry entry, const char *text)
{
    struct buffer body = encode(text);
    size_t skipped = strchr(text, ';') != nullptr ? 0 : KV_TRANSACTION_HEAD_SIZE + sizeof(u32);
    skipped = u64_min(skipped, body.size);
    struct buffer bytes = wrap_bytes(entry, body.data + skipped, body.size - skipped);
    buffer_deinit(&body);
    return bytes;
}

/* Applies the bytes to both stores, and frees them. */
static const char *commit_bytes(struct buffer bytes)
{
    context.id.index++;
    const char *reply = apply(store, &context, &bytes);
    follower->ops->apply(follower, &context, bytes.data, bytes.size, nullptr);
    ck_assert_uint_eq(follower->ops->digest(follower), store->ops->digest(store));
    buffer_deinit(&bytes);
    return reply;
}

#define COMMIT(entry, text, reply) ck_assert_str_eq(commit_bytes(wrap(entry, text)), reply)

/* Returns "" if the follower has no such reply. */
static const char *kept(u64 lane, u64 offset, u32 user)
{
    static char text[256];
    struct buffer reply = {};
    bool is_found = kv_lane_replies_find(&view, lane, offset, user, &reply);
    ck_assert_int_eq(is_found, reply.size > 0);
    (void)snprintf(text, sizeof(text), "%.*s", (int)reply.size, is_found ? (char *)reply.data : "");
    buffer_deinit(&reply);
    return text;
}

static void install_snapshot(void)
{
    struct buffer state = {};
    take_state(store, MIB, &state);
    struct machine *loaded = follower->ops->create_empty(follower);
    ck_assert(loaded->ops->restore(loaded, state.data, state.size));
    ck_assert(loaded->ops->restore_end(loaded));
    assert_verifies(store, state.data, state.size);
    loaded->ops->replace(loaded, follower);
    follower = loaded;
    ck_assert_uint_eq(follower->ops->digest(follower), store->ops->digest(store));
    buffer_deinit(&state);
}

/* ---- admission ---- */

START_TEST(apply__executes_a_resent_command_once)
{
    open_default_stores();
    COMMIT(LANE(.offset = 10), "incr n", ":1");
    COMMIT(LANE(.epoch = 2, .use = KV_LANE_OPEN, .offset = 99), "", ":10");
    COMMIT(LANE(.epoch = 2, .position = 1, .offset = 10), "incr n", EXECUTED);
    COMMIT(LANE(.epoch = 2, .position = 2, .offset = 11), "incr n", ":2");
    ck_assert_str_eq(kept(1, 10, 0), ":1\r\n");
    close_stores();
}
END_TEST

START_TEST(apply__refuses_an_older_epoch)
{
    open_default_stores();
    COMMIT(LANE(.epoch = 2, .use = KV_LANE_OPEN), "", ":0");
    u64 digest = store->ops->digest(store);
    COMMIT(LANE(), "incr n", STALE);
    COMMIT(LANE(.position = 1), "incr n", STALE);
    ck_assert_uint_eq(store->ops->digest(store), digest);
    close_stores();
}
END_TEST

START_TEST(apply__refuses_a_gap_and_a_repeated_position)
{
    open_default_stores();
    COMMIT(LANE(.position = 1), "incr n", STALE);
    COMMIT(LANE(), "incr n", ":1");
    COMMIT(LANE(.offset = 2), "incr n", STALE);
    COMMIT(LANE(.position = 2, .offset = 3), "incr n", STALE);
    COMMIT(LANE(.epoch = 2, .position = 1, .offset = 2), "incr n", STALE);
    COMMIT(LANE(.position = 1, .offset = 2), "incr n", ":2");
    close_stores();
}
END_TEST

START_TEST(apply__a_failed_command_uses_its_position_and_offset)
{
    open_default_stores();
    COMMIT(LANE(), "incrby n x", "-ERR value is not an integer or out of range");
    COMMIT(LANE(.position = 1), "incr n", EXECUTED);
    ck_assert_str_eq(kept(1, 1, 0), "-ERR value is not an integer or out of range\r\n");
    close_stores();
}
END_TEST

START_TEST(apply__an_empty_attempt_leaves_its_offset_unused)
{
    open_default_stores();
    COMMIT(LANE(.use = KV_LANE_ATTEMPT), "lpop q", "_");
    COMMIT(LANE(.use = KV_LANE_ATTEMPT, .position = 1), "lpop q 2", "*-1");
    ck_assert_str_eq(kept(1, 1, 0), "");
    COMMIT(LANE(.lane = 2), "rpush q a b", ":2");
    COMMIT(LANE(.use = KV_LANE_ATTEMPT, .position = 2), "lpop q", "$1 a");
    COMMIT(LANE(.use = KV_LANE_ATTEMPT, .position = 3), "lpop q", EXECUTED);
    ck_assert_str_eq(kept(1, 1, 0), "$1\r\na\r\n");
    COMMIT(LANE(.lane = 3), "lpop none", "_");
    COMMIT(LANE(.lane = 3, .position = 1), "lpop q", EXECUTED);
    close_stores();
}
END_TEST

START_TEST(apply__an_unsure_watch_leaves_its_offset_unused)
{
    open_default_stores();
    struct buffer watch = {};
    struct buffer watched = {};
    struct value value;
    run_arguments(store, KV_WATCH, &(struct kv_argument){(const u8 *)"k", 1}, 1, &watch);
    (void)value_read(watch.data, watch.size, &value);
    kv_watched_add(&watched, value.data, value.size);
    COMMIT(LANE(.lane = 2), "set other 1", "+OK");
    COMMIT(LANE(.lane = 3), "flushall", "+OK");
    struct buffer body = encode_watching(&watched, "incr n;");
    ck_assert_str_eq(commit_bytes(wrap_bytes(LANE(.use = KV_LANE_ATTEMPT), body.data, body.size)),
                     "-" KV_WATCH_UNSURE);
    COMMIT(LANE(.use = KV_LANE_ATTEMPT, .position = 1), "incr n;", "*1 :1");
    buffer_deinit(&body);
    buffer_deinit(&watch);
    buffer_deinit(&watched);
    close_stores();
}
END_TEST

START_TEST(apply__a_step_ignores_offsets)
{
    open_default_stores();
    COMMIT(LANE(.offset = 5), "incr n", ":1");
    COMMIT(LANE(.use = KV_LANE_STEP, .position = 1, .offset = 5), "incr n", ":2");
    COMMIT(LANE(.use = KV_LANE_STEP, .position = 2, .offset = 6), "incr n", ":3");
    COMMIT(LANE(.use = KV_LANE_STEP, .position = 2, .offset = 6), "incr n", STALE);
    COMMIT(LANE(.position = 3, .offset = 6), "incr n", ":4");
    close_stores();
}
END_TEST

START_TEST(apply__is_invalid_below_its_level)
{
    open_stores(FEATURE_DUE_KEYS, MIB, 0);
    u64 digest = store->ops->digest(store);
    COMMIT(LANE(), "incr n", INVALID);
    COMMIT(LANE(.use = KV_LANE_OPEN), "", INVALID);
    ck_assert_uint_eq(store->ops->digest(store), digest);
    close_stores();
}
END_TEST

START_TEST(apply__refuses_malformed_envelopes)
{
    open_default_stores();
    COMMIT(LANE(), "", INVALID);
    COMMIT(LANE(.use = KV_LANE_OPEN), "incr n", INVALID);
    COMMIT(LANE(.use = KV_LANE_OPEN, .position = 1), "", INVALID);
    COMMIT(LANE(.use = KV_LANE_OPEN + 1), "incr n", INVALID);
    ck_assert_uint_eq(kv_of(store)->lanes.map.count, 0);
    struct buffer inner = wrap(LANE(.lane = 2), "incr n");
    ck_assert_str_eq(commit_bytes(wrap_bytes(LANE(), inner.data, inner.size)), INVALID);
    buffer_deinit(&inner);
    const u8 eviction[KV_EVICTION_HEAD_SIZE] = {KV_EVICTION};
    ck_assert_str_eq(commit_bytes(wrap_bytes(LANE(.lane = 3), eviction, sizeof(eviction))),
                     INVALID);
    close_stores();
}
END_TEST

/* ---- forgetting and snapshots ---- */

START_TEST(apply__forgets_the_least_recently_used_lane)
{
    open_stores(FEATURE_NEWEST, MIB, 2);
    COMMIT(LANE(), "incr n", ":1");
    COMMIT(LANE(.lane = 2), "incr n", ":2");
    u64 used = context.id.index;
    COMMIT(LANE(.position = 1, .offset = 2), "incr n", ":3");
    install_snapshot();
    COMMIT(LANE(.lane = 3), "incr n", ":4");
    install_snapshot();
    COMMIT(LANE(.position = 2, .offset = 3), "incr n", ":5");
    COMMIT(LANE(.lane = 2, .position = 1, .offset = 2), "incr n", STALE);
    COMMIT(LANE(.lane = 2, .epoch = 2, .known_index = used - 1), "incr n", FORGOTTEN);
    COMMIT(LANE(.lane = 2, .epoch = 2, .known_index = used, .offset = 2), "incr n", ":6");
    close_stores();
}
END_TEST

START_TEST(apply__holds_the_lanes_of_its_level)
{
    open_store(FEATURE_NEWEST);
    u8 bytes[KV_LANE_SIZE];
    for (u64 lane = 1; lane <= 65536 + 3; lane++) {
        context.id.index++;
        kv_lane_entry_encode(
            &LANE(.use = KV_LANE_OPEN, .lane = lane << 32, .known_index = context.id.index), bytes);
        store->ops->apply(store, &context, bytes, sizeof(bytes), nullptr);
    }
    ck_assert_uint_ge(store->ops->usage(store).uncounted_bytes, 2 * MIB);
    reload_store(MIB);
    ck_assert_uint_eq(kv_of(store)->lanes.map.count, 65536);
    ck_assert_uint_eq(kv_of(store)->lanes.horizon, 4);
    close_store();
}
END_TEST

static bool decodes(const u8 *data, size_t size)
{
    struct kv_lanes lanes = {};
    bool is_valid = kv_lanes_decode(&lanes, data, size);
    kv_lanes_deinit(&lanes);
    return is_valid;
}

START_TEST(decode__refuses_a_corrupt_section)
{
    u8 section[8 + (2 * KV_LANE_RECORD_SIZE)] = {[0] = 5, [8] = 1, [32] = 6, [40] = 2, [64] = 7};
    ck_assert(decodes(section, sizeof(section)));
    ck_assert(!decodes(section, sizeof(section) - 1));
    ck_assert(!decodes(section, 8));
    section[40] = 1; /* the same ID */
    ck_assert(!decodes(section, sizeof(section)));
    section[40] = 2;
    section[64] = 5; /* out of order */
    ck_assert(!decodes(section, sizeof(section)));
    section[32] = 4; /* below the horizon */
    ck_assert(!decodes(section, sizeof(section)));
}
END_TEST

START_TEST(digest__covers_every_number_of_a_lane)
{
    u8 section[8 + KV_LANE_RECORD_SIZE] = {[32] = 9};
    static const size_t fields[] = {0, 8, 16, 20, 24, 32};
    u64 previous = 0;
    for (size_t i = 0; i <= ARRAY_LENGTH(fields); i++) {
        open_store(FEATURE_NEWEST);
        ck_assert(kv_lanes_decode(&kv_of(store)->lanes, section, sizeof(section)));
        ck_assert_uint_ne(store->ops->digest(store), previous);
        previous = store->ops->digest(store);
        section[fields[i % ARRAY_LENGTH(fields)]]++;
        close_store();
    }
}
END_TEST

/* ---- the reply cache ---- */

START_TEST(replies__go_only_to_their_user_until_delivered)
{
    open_default_stores();
    COMMIT(LANE(.user = 7), "incr n", ":1");
    COMMIT(LANE(.user = 7, .position = 1, .offset = 2), "get n", "$1 1");
    COMMIT(LANE(.user = 8, .position = 2, .offset = 4), "incr n; get n", "*2 :2 $1 2");
    install_snapshot();
    ck_assert_str_eq(kept(1, 4, 8), "*2\r\n:2\r\n$1\r\n2\r\n");
    ck_assert_str_eq(kept(1, 4, 7), "");
    ck_assert_str_eq(kept(1, 3, 7), "");
    ck_assert_str_eq(kept(1, 1, 7), ":1\r\n");
    ck_assert_uint_eq(view.hits, 0);
    COMMIT(LANE(.position = 9, .offset = 5, .delivered = 4), "incr n", STALE);
    COMMIT(LANE(.position = 3, .offset = 5, .delivered = 1), "incr n", ":3");
    ck_assert_str_eq(kept(1, 1, 7), "");
    ck_assert_str_eq(kept(1, 2, 7), "$1\r\n1\r\n");
    COMMIT(LANE(.use = KV_LANE_ATTEMPT, .position = 4, .offset = 6, .delivered = 5), "lpop q", "_");
    ck_assert_uint_eq(kv_lane_replies_bytes(&view), 0);
    close_stores();
}
END_TEST

START_TEST(replies__are_kept_during_a_replay)
{
    open_default_stores();
    COMMIT(LANE(), "incr n", ":1");
    u64 bytes = kv_lane_replies_bytes(&view);
    struct machine *rebuilt = follower->ops->create_empty(follower);
    rebuilt->ops->replace(rebuilt, follower);
    follower = rebuilt;
    follower->ops->begin_replay(follower);
    close_store();
    open_store(FEATURE_NEWEST);
    COMMIT(LANE(), "incr n", ":1");
    ck_assert_uint_eq(kv_lane_replies_bytes(&view), bytes);
    COMMIT(LANE(.position = 1, .offset = 2), "incr n", ":2");
    ck_assert_str_eq(kept(1, 2, 0), ":2\r\n");
    close_stores();
}
END_TEST

START_TEST(replies__drop_the_oldest_when_full)
{
    open_stores(FEATURE_NEWEST, 100 * KIB, 0);
    static const u8 large[100 * KIB] = "x";
    for (u64 i = 1; i <= 10; i++) {
        kv_lane_replies_note(view.lane_replies, &LANE(.lane = i % 3, .offset = i), large, 24 * KIB);
        ck_assert_uint_le(kv_lane_replies_bytes(&view), 100 * KIB);
    }
    kv_lane_replies_note(view.lane_replies, &LANE(.offset = 11), large, sizeof(large));
    for (u64 i = 1; i <= 10; i++)
        ck_assert_str_eq(kept(i % 3, i, 0), i > 6 ? "x" : "");
    ck_assert_str_eq(kept(1, 11, 0), "");
    close_stores();
}
END_TEST

static struct buffer wrap_script(struct kv_lane_entry entry, const char *source)
{
    const struct kv_origin origin = {.extended = true,
                                     .reports_reads = true,
                                     .wall_us = 77,
                                     .script = {KIB, MIB, 1000000, 16 * MIB}};
    const struct kv_argument words[] = {{(const u8 *)source, (u32)strlen(source)},
                                        {(const u8 *)"0", 1}};
    u8 body[256];
    kv_origin_encode(&limits, &origin, KV_EVAL, words, 2, body);
    return wrap_bytes(entry, body, kv_origin_encoded_size(&origin, words, 2));
}

START_TEST(replies__lack_the_tracking_report)
{
    open_default_stores();
    kv_show(follower, nullptr);
    kv_show(store, &view);
    const char *reply = commit_bytes(wrap_script(LANE(), "return redis.call('exists', 'k')"));
    ck_assert_mem_eq(reply, ">2 :0 ", 6);
    ck_assert_str_eq(kept(1, 1, 0), ":0\r\n");
    close_stores();
}
END_TEST

/* ---- the machine's other readers ---- */

static bool can_grow(struct kv_lane_entry entry, const char *text)
{
    struct buffer bytes = wrap(entry, text);
    bool grows = kv_can_grow(bytes.data, bytes.size);
    buffer_deinit(&bytes);
    return grows;
}

START_TEST(machine__sees_through_the_envelope)
{
    ck_assert(can_grow(LANE(), "set k 1"));
    ck_assert(can_grow(LANE(), "del k; set k 1"));
    ck_assert(!can_grow(LANE(), "del k"));
    ck_assert(!can_grow(LANE(.use = KV_LANE_OPEN), ""));

    struct buffer bytes = wrap_script(LANE(), "return 1");
    ck_assert_uint_eq(kv_clock_get(bytes.data, bytes.size), 77);
    kv_clock_set(bytes.data, bytes.size, 78);
    ck_assert_uint_eq(kv_origin_of(bytes.data + KV_LANE_SIZE).wall_us, 78);
    buffer_deinit(&bytes);

    struct machine_hint hint;
    open_store(FEATURE_NEWEST);
    bytes = wrap(LANE(), "set key 1");
    store->ops->hint(0, bytes.data, bytes.size, &hint);
    ck_assert_uint_eq(hint.key_size, 3);
    ck_assert_mem_eq(bytes.data + hint.key, "key", 3);
    ck_assert_str_eq(store->ops->name(bytes.data, bytes.size), "set");
    buffer_deinit(&bytes);
    close_store();
}
END_TEST

/* ---- random entries against a model ---- */

constexpr u32 MODEL_LANES = 7;
constexpr u32 MODEL_LANES_KEPT = 4;

struct model {
    struct model_lane {
        u64 used; /* 0: unknown */
        u32 epoch;
        u32 position;
        u64 executed;
    } lanes[MODEL_LANES];
    u64 horizon;
    u64 counter;
};

static void model_forget(struct model *model)
{
    struct model_lane *oldest = nullptr;
    u32 count = 0;
    for (struct model_lane *lane = model->lanes; lane < model->lanes + MODEL_LANES; lane++) {
        count += lane->used != 0;
        if (lane->used != 0 && (oldest == nullptr || lane->used < oldest->used))
            oldest = lane;
    }
    if (oldest != nullptr && count > MODEL_LANES_KEPT) {
        model->horizon = oldest->used;
        *oldest = (struct model_lane){};
    }
}

/* An attempt pops from an empty list, and the others increment a counter. */
static const char *model_reply(struct model *model, const struct kv_lane_entry *entry, u64 index)
{
    static char number[32];
    struct model_lane *lane = &model->lanes[entry->lane];
    bool begins = entry->position == 0 && entry->epoch > lane->epoch;
    bool continues = entry->position == lane->position && entry->epoch == lane->epoch;
    if (!begins && !continues)
        return STALE;
    if (lane->used == 0 && entry->known_index < model->horizon)
        return FORGOTTEN;
    *lane = (struct model_lane){index, entry->epoch, entry->position + 1, lane->executed};
    model_forget(model);
    if (entry->use <= KV_LANE_ATTEMPT && entry->offset <= lane->executed)
        return EXECUTED;
    if (entry->use == KV_LANE_ATTEMPT)
        return "_";
    if (entry->use == KV_LANE_ONCE)
        lane->executed = entry->offset;
    (void)snprintf(number, sizeof(number), ":%" PRIu64,
                   entry->use == KV_LANE_OPEN ? lane->executed : ++model->counter);
    return number;
}

/* A number that is usually `usual`, and otherwise its neighbour. */
static u64 draw_near(struct rng *rng, u64 usual, u64 least)
{
    return rng_chance(rng, 3, 4) ? u64_max(usual, least)
                                 : u64_max(usual + rng_range(rng, 0, 2), least + 1) - 1;
}

START_TEST(apply__agrees_with_a_model)
{
    static const char *const commands[] = {"incr n", "lpop q", "incr n", ""};
    struct model model = {};
    struct rng rng;
    rng_init(&rng, 1);
    open_stores(FEATURE_NEWEST, KIB, MODEL_LANES_KEPT);
    for (u32 i = 0; i < 5000; i++) {
        struct kv_lane_entry entry = {.lane = rng_range(&rng, 0, MODEL_LANES - 1)};
        const struct model_lane *lane = &model.lanes[entry.lane];
        entry.epoch = (u32)draw_near(&rng, lane->epoch, 1);
        entry.position = (u32)draw_near(&rng, entry.epoch == lane->epoch ? lane->position : 0, 0);
        entry.offset = draw_near(&rng, lane->executed + 1, 1);
        entry.use = rng_range(&rng, 0, entry.position == 0 ? KV_LANE_OPEN : KV_LANE_STEP);
        entry.known_index = draw_near(&rng, model.horizon, 0);
        entry.delivered = rng_range(&rng, 0, lane->executed);
        const char *expected = model_reply(&model, &entry, context.id.index + 1);
        COMMIT(entry, commands[entry.use], expected);
        ck_assert_uint_le(kv_lane_replies_bytes(&view), KIB);
        if (entry.use == KV_LANE_ONCE && expected[0] == ':')
            ck_assert_mem_eq(kept(entry.lane, entry.offset, 0), expected, strlen(expected));
        if (rng_chance(&rng, 1, 200))
            install_snapshot();
    }
    ck_assert_uint_gt(model.horizon, 1000);
    close_stores();
}
END_TEST

UNIT_MAIN("kv_lanes")
