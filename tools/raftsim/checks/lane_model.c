/* lane_model.c - see lane_model.h. */
#include "tools/raftsim/checks/lane_model.h"

#include <inttypes.h>
#include <stdio.h>

#include "server/kv/kv_transaction.h"
#include "tools/raftsim/checks/checks_see.h"

constexpr u64 LANES_MAX = 65536;

void lane_model_deinit(struct lane_model *model)
{
    sim_free(model->steps);
    sim_free(model->lanes);
    *model = (struct lane_model){};
}

/* Returns lane_count if the lane is unknown. */
static u64 place_of(const struct lane_model *model, u64 lane)
{
    for (u64 i = model->lane_count; i > 0; i--) {
        if (model->lanes[i - 1].lane == lane)
            return i - 1;
    }
    return model->lane_count;
}

static void remove_at(struct lane_model *model, u64 place)
{
    model->lane_count--;
    memmove(&model->lanes[place], &model->lanes[place + 1],
            (model->lane_count - place) * sizeof(*model->lanes));
}

static void remember(struct lane_model *model, const struct lane_step *step)
{
    u64 place = place_of(model, step->lane);
    if (place < model->lane_count)
        remove_at(model, place);
    model->lanes =
        sim_grow(model->lanes, &model->lane_capacity, model->lane_count, sizeof(*model->lanes));
    model->lanes[model->lane_count++] = *step;
    if (model->lane_count > (model->lanes_max != 0 ? model->lanes_max : LANES_MAX)) {
        model->horizon = model->lanes[0].index;
        remove_at(model, 0);
    }
}

/* `last` has index 0 if the lane is unknown. */
static enum lane_verdict judge(const struct lane_model *model, const struct lane_step *last,
                               const struct kv_lane_entry *entry)
{
    bool is_known = last->index != 0;
    bool begins = entry->position == 0 && (!is_known || entry->epoch > last->epoch);
    bool follows = is_known && entry->epoch == last->epoch && entry->position == last->position + 1;
    if (!begins && !follows)
        return LANE_IS_STALE;
    if (!is_known && model->horizon > entry->known_index)
        return LANE_IS_FORGOTTEN;
    if (entry->use == KV_LANE_OPEN)
        return LANE_OPENS;
    return entry->use == KV_LANE_STEP || entry->offset > last->executed ? LANE_EXECUTES
                                                                        : LANE_WAS_EXECUTED;
}

static bool reply_is(const struct buffer *reply, const char *line)
{
    size_t size = strlen(line);
    return reply->size == size + 2 && memcmp(reply->data, line, size) == 0;
}

static enum lane_verdict verdict_in(const struct buffer *reply)
{
    if (reply_is(reply, "-" KV_LANE_STALE))
        return LANE_IS_STALE;
    if (reply_is(reply, "-" KV_LANE_FORGOTTEN))
        return LANE_IS_FORGOTTEN;
    return reply_is(reply, "-" KV_LANE_EXECUTED) ? LANE_WAS_EXECUTED : LANE_EXECUTES;
}

static bool uses_offset(const struct kv_lane_entry *entry, const struct buffer *reply)
{
    bool is_empty =
        reply_is(reply, "_") || reply_is(reply, "*-1") || reply_is(reply, "-" KV_WATCH_UNSURE);
    return entry->use == KV_LANE_ONCE || (entry->use == KV_LANE_ATTEMPT && !is_empty);
}

struct lane_outcome lane_model_apply(struct lane_model *model, const struct kv_lane_entry *entry,
                                     u64 index, const struct buffer *reply)
{
    static const char *const texts[LANE_VERDICTS] = {
        [LANE_EXECUTES] = "executed",
        [LANE_OPENS] = "answered with the lane's last executed offset",
        [LANE_WAS_EXECUTED] = "skipped as already executed",
        [LANE_IS_STALE] = "refused as stale",
        [LANE_IS_FORGOTTEN] = "refused because its lane may have been forgotten"};
    u64 place = place_of(model, entry->lane);
    const struct lane_step last =
        place < model->lane_count ? model->lanes[place] : (struct lane_step){};
    enum lane_verdict verdict = judge(model, &last, entry);
    model->verdicts[verdict]++;
    if (verdict != LANE_IS_STALE && verdict != LANE_IS_FORGOTTEN) {
        bool executes = verdict == LANE_EXECUTES && uses_offset(entry, reply);
        const struct lane_step step = {entry->lane, entry->epoch, entry->position,
                                       executes ? entry->offset : last.executed, index};
        model->steps =
            sim_grow(model->steps, &model->step_capacity, model->step_count, sizeof(step));
        model->steps[model->step_count++] = step;
        remember(model, &step);
    }
    char offset[32];
    (void)snprintf(offset, sizeof(offset), ":%" PRIu64, last.executed);
    bool agrees = verdict == LANE_OPENS ? reply_is(reply, offset) : verdict_in(reply) == verdict;
    return (struct lane_outcome){verdict, agrees, texts[verdict]};
}

void lane_model_rewind(struct lane_model *model, u64 index)
{
    while (model->step_count > 0 && model->steps[model->step_count - 1].index > index)
        model->step_count--;
    model->lane_count = model->horizon = 0;
    for (u64 i = 0; i < model->step_count; i++)
        remember(model, &model->steps[i]);
}
