/* model_expiry.c - what is due in the model, and which part of it each entry deletes. */
#include <stdlib.h>

#include "tools/raftsim/checks/model_state.h"
#include "tools/raftsim/world/world.h"

/* The most that one entry deletes. Keys and fields count apart, and so do TTLs and dates. */
enum { PER_COMMAND = 32, PER_TICK = 1000, SESSIONS_PER_ENTRY = 16 };

bool model_has_passed(const struct model *model, u64 due_ms, bool dated)
{
    return due_ms != 0 && due_ms <= (dated ? model->passed_date_ms : model->passed_ns / NS_PER_MS);
}

bool model_session_is_due(const struct model *model, const struct model_session *session)
{
    return model->passed_ns != 0 && session->end_ns <= model->passed_ns;
}

static u64 due_of(const struct model_item *item, bool dated)
{
    return dated ? item->date_ms : item->end_ns / NS_PER_MS;
}

bool model_is_due(const struct model *model, const struct model_item *item)
{
    for (u32 i = 0; item->session != 0 && i < model->session_count; i++)
        if (model->sessions[i].id == item->session)
            return model_session_is_due(model, &model->sessions[i]);
    return model_has_passed(model, due_of(item, false), false) ||
           model_has_passed(model, due_of(item, true), true);
}

/* A key, or a hash with its earliest field. */
struct candidate {
    u64 due_ms;
    struct model_item *item;
};

static int compare(const void *first, const void *second)
{
    const struct candidate *one = first;
    const struct candidate *other = second;
    if (one->due_ms != other->due_ms)
        return one->due_ms < other->due_ms ? -1 : 1;
    u32 size = one->item->key_size;
    u32 other_size = other->item->key_size;
    int order = memcmp(one->item->key, other->item->key, u64_min(size, other_size));
    return order != 0 ? order : (size > other_size) - (size < other_size);
}

/* What one clock has made due. */
struct backlog {
    bool dated;
    bool of_fields;
    u64 now_ms;
    struct candidate *due; /* in the order of their deletion */
    u64 count;
    u64 capacity;
};

static void gather(struct model *model, struct backlog *backlog)
{
    backlog->count = 0;
    for (u32 i = 0; i < model->capacity; i++) {
        struct model_item *item = &model->items[i];
        if (item->value == NULL)
            continue;
        u64 due_ms = backlog->of_fields ? model_first_field_ms(item, backlog->dated, 0)
                                        : due_of(item, backlog->dated);
        if (due_ms != 0 && due_ms <= backlog->now_ms) {
            backlog->due =
                sim_grow(backlog->due, &backlog->capacity, backlog->count, sizeof(*backlog->due));
            backlog->due[backlog->count++] = (struct candidate){due_ms, item};
        }
    }
    if (backlog->count > 1)
        qsort(backlog->due, backlog->count, sizeof(*backlog->due), compare);
}

static void expire(struct model *model, bool dated, u64 now_ms, u32 limit)
{
    struct backlog backlog = {.dated = dated, .now_ms = now_ms};
    gather(model, &backlog);
    for (u64 i = 0; i < u64_min(backlog.count, limit); i++)
        (void)model_remove(model, backlog.due[i].item);
    backlog.of_fields = true;
    gather(model, &backlog);
    for (u64 i = 0; i < backlog.count && limit > 0; i++) {
        struct model_item *hash = backlog.due[i].item;
        limit -= model_is_due(model, hash) ? model_remove(model, hash)
                                           : model_expire_fields(model, hash, dated, now_ms, limit);
    }
    sim_free(backlog.due);
}

/* The earliest date, or else log time, of a key or field; UINT64_MAX: none. */
static u64 first_ms(const struct model *model, bool dated)
{
    u64 before_ms = UINT64_MAX - 1; /* subtracting 1 turns "none" into the latest time */
    for (u32 i = 0; i < model->capacity; i++) {
        const struct model_item *item = &model->items[i];
        if (item->value == NULL)
            continue;
        before_ms = u64_min(before_ms, due_of(item, dated) - 1);
        before_ms = u64_min(before_ms, model_first_field_ms(item, dated, 0) - 1);
    }
    return before_ms + 1;
}

static void expire_sessions(struct model *model)
{
    for (u32 ended = 0; ended < SESSIONS_PER_ENTRY && model->session_count > 0; ended++) {
        struct model_session *first = &model->sessions[0];
        for (u32 i = 1; i < model->session_count; i++)
            if (model->sessions[i].end_ns < first->end_ns)
                first = &model->sessions[i];
        if (first->end_ns > model->now.time_ns)
            return;
        model_end_session(model, first);
    }
}

void model_pass_time(struct model *model, const struct machine_context *context, bool is_tick)
{
    u32 limit = is_tick ? PER_TICK : PER_COMMAND;
    u64 date_ms = u64_max(context->date_ms, model->passed_date_ms);
    bool hides = context->level >= FEATURE_DUE_KEYS;
    model->now = *context;
    model->passed_ns = hides ? context->time_ns : 0;
    model->passed_date_ms = hides ? date_ms : 0;
    for (u32 i = 0; context->skipped_ns != 0 && i < model->session_count; i++)
        if (model->sessions[i].end_ns != 0)
            model->sessions[i].end_ns += context->skipped_ns;
    if (model->next_end_ns <= context->time_ns) {
        expire(model, false, context->time_ns / NS_PER_MS, limit);
        u64 next_ms = first_ms(model, false);
        model->next_end_ns = next_ms != UINT64_MAX ? next_ms * NS_PER_MS : UINT64_MAX;
    }
    if (date_ms != 0 && first_ms(model, true) <= date_ms)
        expire(model, true, date_ms, limit);
    if (model->passed_date_ms != 0 && first_ms(model, true) > date_ms)
        model->passed_date_ms = 0;
    expire_sessions(model);
}
