/* check_sim_lanes.c - the simulator's model of lanes, alone and compared with the store. */
#include "common/rng.h"
#include "test/unit/support/kv_transaction_unit.h"
#include "tools/raftsim/checks/lane_model.h"

static struct lane_outcome give(struct lane_model *model, struct kv_lane_entry entry, u64 index,
                                const char *text)
{
    struct buffer reply = {};
    buffer_append_format(&reply, "%s\r\n", text);
    const struct lane_outcome outcome = lane_model_apply(model, &entry, index, &reply);
    buffer_deinit(&reply);
    return outcome;
}

START_TEST(lane_model_apply__notices_a_wrong_reply)
{
    struct lane_model model = {};
    const struct kv_lane_entry first = {.lane = 1, .epoch = 1, .offset = 5};
    const struct kv_lane_entry open = {.use = KV_LANE_OPEN, .lane = 1, .epoch = 2};
    const struct kv_lane_entry again = {.position = 1, .lane = 1, .epoch = 2, .offset = 5};
    ck_assert(!give(&model, first, 1, "-" KV_LANE_STALE).reply_agrees);
    ck_assert(!give(&model, first, 2, "+OK").reply_agrees);
    ck_assert(!give(&model, open, 3, ":0").reply_agrees);
    ck_assert(!give(&model, again, 4, "+OK").reply_agrees);
    lane_model_deinit(&model);
}
END_TEST

START_TEST(lane_model_rewind__undoes_entries_and_forgetting)
{
    struct lane_model model = {.lanes_max = 1};
    const struct kv_lane_entry open = {.use = KV_LANE_OPEN, .lane = 1, .epoch = 2};
    (void)give(&model, (struct kv_lane_entry){.lane = 1, .epoch = 1, .offset = 5}, 1, "+OK");
    (void)give(&model, (struct kv_lane_entry){.lane = 2, .epoch = 1, .offset = 5}, 2, "+OK");
    ck_assert(give(&model, open, 3, "-" KV_LANE_FORGOTTEN).reply_agrees);
    lane_model_rewind(&model, 1);
    ck_assert(give(&model, open, 2, ":5").reply_agrees);
    lane_model_deinit(&model);
}
END_TEST

static struct kv_lane_entry draw_entry(struct rng *rng, u64 index)
{
    struct kv_lane_entry entry = {.position = (u32)rng_range(rng, 0, 2)};
    entry.use = rng_range(rng, 0, entry.position == 0 ? KV_LANE_OPEN : KV_LANE_STEP);
    entry.lane = rng_range(rng, 1, 4);
    entry.epoch = (u32)((index / 20) + rng_range(rng, 1, 2));
    entry.offset = (index / 20) + rng_range(rng, 1, 3);
    entry.known_index = index - rng_range(rng, 0, u64_min(index, 30));
    return entry;
}

START_TEST(lane_model_apply__agrees_with_the_store)
{
    struct lane_model model = {.lanes_max = 3};
    struct machine *store = kv_create();
    struct buffer bytes = {};
    struct buffer reply = {};
    struct rng rng;
    rng_init(&rng, 1);
    kv_of(store)->lanes.count_max = 3;
    for (context.id.index = 1; context.id.index < 5000; context.id.index++) {
        const struct kv_lane_entry entry = draw_entry(&rng, context.id.index);
        struct buffer command = {};
        add(&command, rng_chance(&rng, 1, 3) ? "rpush q job" : "lpop q");
        kv_lane_entry_encode(&entry, buffer_reserve(&bytes, KV_LANE_SIZE));
        bytes.size = KV_LANE_SIZE;
        if (entry.use != KV_LANE_OPEN)
            buffer_append(&bytes, command.data + sizeof(u32), command.size - sizeof(u32));
        store->ops->apply(store, &context, bytes.data, bytes.size, &reply);
        const struct lane_outcome outcome =
            lane_model_apply(&model, &entry, context.id.index, &reply);
        ck_assert_msg(outcome.reply_agrees, "the entry was not %s", outcome.expected);
        buffer_clear(&bytes);
        buffer_clear(&reply);
        buffer_deinit(&command);
    }
    for (u32 verdict = 0; verdict < LANE_VERDICTS; verdict++)
        ck_assert_uint_gt(model.verdicts[verdict], 10);
    buffer_deinit(&bytes);
    buffer_deinit(&reply);
    store->ops->destroy(store);
    lane_model_deinit(&model);
}
END_TEST

UNIT_MAIN("sim_lanes")
