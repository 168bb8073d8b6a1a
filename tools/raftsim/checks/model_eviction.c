/* model_eviction.c - which victims the model evicts, and which writes it admits above a quota.
 *
 * It counts the keys afresh each time, whereas the store keeps running totals. All of its keys are
 * in database 0. */
#include "server/kv/eviction/kv_eviction_entry.h"
#include "tools/raftsim/checks/model_state.h"

/* Of a hash's place in the schedule of field expiries, besides its name. */
constexpr u64 SCHEDULE_BYTES = 17;

static enum eviction_policy policy_of(const struct model *model)
{
    const struct model_eviction *chosen = &model->eviction;
    bool is_chosen = chosen->has_databases || chosen->has_policy;
    u16 spared = is_chosen ? chosen->rule.spared : model->quota.eviction.spared;
    if ((spared & 1) != 0)
        return EVICTION_NONE;
    return chosen->has_policy ? chosen->rule.policy : model->quota.eviction.policy;
}

static bool is_inside_rule(const struct model *model, const struct model_item *item)
{
    bool expires = item->end_ns != 0 || item->date_ms != 0;
    return item->value != nullptr && item->session == 0 &&
           (policy_of(model) == EVICTION_ALL_KEYS ||
            (policy_of(model) == EVICTION_VOLATILE && expires));
}

bool model_has_victim(const struct model *model)
{
    for (u32 i = 0; i < model->capacity; i++)
        if (is_inside_rule(model, &model->items[i]))
            return true;
    return false;
}

/* The schedule belongs to the database, so it is evictable if and only if all keys are. */
static u64 evictable_bytes(const struct model *model)
{
    u64 bytes = 0;
    for (u32 i = 0; policy_of(model) != EVICTION_NONE && i < model->capacity; i++) {
        const struct model_item *item = &model->items[i];
        u64 clocks = (u64)(model_first_field_ms(item, false, 0) != 0) +
                     (model_first_field_ms(item, true, 0) != 0);
        u64 schedule_bytes = clocks * (SCHEDULE_BYTES + item->key_size);
        if (is_inside_rule(model, item))
            bytes += model_logical_size(item) - schedule_bytes;
        if (policy_of(model) == EVICTION_ALL_KEYS)
            bytes += schedule_bytes;
    }
    return bytes;
}

u64 model_memory_quota(const struct model *model)
{
    const struct quota *quota = &model->quota;
    u64 limit = model->maxmemory != MAXMEMORY_AUTO ? model->maxmemory : quota->configured_bytes;
    if (limit == MAXMEMORY_AUTO && !quota->advisory)
        limit = quota->derived_bytes;
    return limit != 0 ? limit : UINT64_MAX;
}

u64 model_disk_quota(const struct model *model)
{
    return model->quota.advisory || model->quota.disk_bytes == 0 ? UINT64_MAX
                                                                 : model->quota.disk_bytes;
}

u64 model_eviction_target(const struct model *model)
{
    return u64_min(model_memory_quota(model), model_disk_quota(model));
}

bool model_exceeds(const struct model *model, u64 quota_bytes)
{
    u64 used_bytes = model->used_bytes + model->port_bytes;
    if (used_bytes <= quota_bytes)
        return false;
    u64 ceiling_bytes = u64_max(quota_bytes, model->eviction.mark_bytes) * 9 / 8;
    return used_bytes - evictable_bytes(model) > quota_bytes || used_bytes > ceiling_bytes;
}

struct model_answer model_amplifier_error(const struct model *model)
{
    u64 target = model_eviction_target(model);
    u64 used_bytes = model->used_bytes + model->port_bytes;
    if (used_bytes <= target || used_bytes <= u64_max(target, model->eviction.mark_bytes) * 17 / 16)
        return model_number(MODEL_OK);
    return model_error(target == model_memory_quota(model) ? "OOM" : "NOSPACE");
}

static void set_mark(struct model *model, u64 bytes)
{
    model->eviction.mark_bytes = bytes > model_eviction_target(model) ? bytes : 0;
}

void model_settle_eviction(struct model *model)
{
    struct model_eviction *eviction = &model->eviction;
    if (!eviction->has_databases && eviction->has_policy)
        eviction->rule.spared |= model->quota.eviction.spared;
    else if (!eviction->has_databases)
        eviction->rule.spared = 0;
    set_mark(model, model->used_bytes);
}

struct model_answer model_set_eviction(struct model *model, const struct model_call *call)
{
    struct model_eviction *eviction = &model->eviction;
    const struct kv_argument *words = call->arguments;
    if (!kv_word_is(&words[0], "keep")) {
        eviction->has_policy = !kv_word_is(&words[0], "auto");
        eviction->rule.policy = kv_word_is(&words[0], "allkeys-lru")    ? EVICTION_ALL_KEYS
                                : kv_word_is(&words[0], "volatile-lru") ? EVICTION_VOLATILE
                                                                        : EVICTION_NONE;
    }
    if (!kv_word_is(&words[1], "keep")) {
        eviction->has_databases = !kv_word_is(&words[1], "auto");
        eviction->rule.spared = eviction->has_databases ? (u16)~model_argument(call, 1) : 0;
    }
    if (!kv_word_is(&words[2], "keep"))
        model->maxmemory = kv_word_is(&words[2], "auto") ? MAXMEMORY_AUTO : model_argument(call, 2);
    model_settle_eviction(model);
    return model_number(MODEL_OK);
}

struct model_answer model_evict(struct model *model, const u8 *command, size_t size)
{
    u64 target = model_eviction_target(model);
    u64 low_water = target - u64_min(target / 128, 64 * KIB);
    struct kv_victim victim;
    for (size_t at = KV_EVICTION_HEAD_SIZE; kv_eviction_next(command, size, &at, &victim);) {
        model_reserve(model);
        struct model_item *item = model_stored_item(model, &victim.key);
        if (victim.database != 0 || !is_inside_rule(model, item) ||
            item->modified != victim.modified || model->used_bytes <= low_water)
            continue;
        (void)model_remove(model, item);
        item->was_evicted = true;
    }
    u64 mark = u64_max(model->eviction.mark_bytes, target);
    if (mark < model_disk_quota(model))
        mark =
            u64_min(mark + kv_eviction_head_of(command).uncovered_bytes, model_disk_quota(model));
    set_mark(model, u64_min(model->used_bytes, mark));
    return model_number(MODEL_OK);
}
