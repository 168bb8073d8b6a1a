/* model_commands.c - the model's commands on keys. */
#include "common/value.h"
#include "tools/raftsim/checks/model_state.h"

static struct model_answer value_of(const struct model_item *item)
{
    if (item->value == NULL)
        return model_number(MODEL_NULL);
    return model_number(crc32c(0, item->value, item->value_size));
}

static u64 ceiling_ms(u64 ns)
{
    return (ns + NS_PER_MS - 1) / NS_PER_MS;
}

static u64 expiry_after(const struct model *model, u64 ms)
{
    return (ceiling_ms(model->now.time_ns) + ms) * NS_PER_MS;
}

/* Writes a value that does not expire. */
static void replace(struct model *model, struct model_item *item, const struct kv_argument *value)
{
    model_write(model, item, 0, value);
    model_set_expiry(model, item, 0, 0);
}

static void change_expiry(struct model *model, struct model_item *item, u64 end_ns, u64 session)
{
    model_set_expiry(model, item, end_ns, session);
    if (model->now.level >= FEATURE_QUOTAS)
        item->modified = model->now.id.index;
}

static struct model_answer get(struct model *model, const struct model_call *call)
{
    return value_of(model_item(model, &call->arguments[0]));
}

static struct model_answer mget(struct model *model, const struct model_call *call)
{
    i64 all = 0;
    for (u32 i = 0; i < call->count; i++)
        all = model_answer_add(all, value_of(model_item(model, &call->arguments[i])).number);
    return model_number(all);
}

static struct model_answer exists(struct model *model, const struct model_call *call)
{
    i64 found = 0;
    for (u32 i = 0; i < call->count; i++)
        found += model_item(model, &call->arguments[i])->value != NULL;
    return model_number(found);
}

/* One call that returns all keys and cursor 0. */
static struct model_answer scan(struct model *model, const struct model_call *call)
{
    (void)call;
    i64 sum = crc32c(0, "0", 1);
    for (u32 i = 0; i < model->capacity; i++)
        if (model->items[i].value != NULL && !model_is_due(model, &model->items[i]))
            sum += crc32c(0, model->items[i].key, model->items[i].key_size);
    return model_number(sum);
}

static bool has_value(const struct model_item *item, const struct kv_argument *value)
{
    const struct kv_argument stored = {item->value, item->value_size};
    return item->value != NULL && kv_argument_equals(&stored, value);
}

static struct model_answer set(struct model *model, const struct model_call *call)
{
    struct model_item *item = model_item(model, &call->arguments[0]);
    bool wanted = true;
    u64 end_ns = 0;
    u64 date_ms = 0;
    u64 session = 0;
    for (u32 i = 2; i < call->count; i++) {
        const struct kv_argument *option = &call->arguments[i];
        if (kv_word_is(option, "px")) {
            end_ns = expiry_after(model, model_argument(call, ++i));
        } else if (kv_word_is(option, "pxat")) {
            date_ms = model_argument(call, ++i);
        } else if (kv_word_is(option, "session")) {
            session = model_argument(call, ++i);
        } else if (kv_word_is(option, "ifeq")) {
            if (model->now.level < FEATURE_REFUSALS)
                return model_error("ERR");
            wanted = has_value(item, &call->arguments[++i]);
        } else {
            ASSERT(kv_word_is(option, "nx") || kv_word_is(option, "xx"));
            wanted = (item->value == NULL) == kv_word_is(option, "nx");
        }
    }
    if (end_ns != 0 && model->now.level < FEATURE_LIVES)
        return model_error("ERR");
    if (session != 0) {
        struct model_answer error = model_error("ERR");
        if (model->now.level < FEATURE_QUOTAS ||
            model_use_session(model, call->user, session, &error) == NULL)
            return error;
    }
    if (!wanted)
        return model_number(MODEL_NULL);
    if (date_ms != 0 && date_ms <= call->wall_us / 1000) {
        (void)model_remove(model, item);
        return model_number(MODEL_OK);
    }
    if (model_has_passed(model, date_ms, true)) { /* the clocks were set back */
        end_ns = expiry_after(model, date_ms - call->wall_us / 1000);
        date_ms = 0;
    }
    model_write(model, item, 0, &call->arguments[1]);
    model_set_expiry(model, item, end_ns, session);
    item->date_ms = date_ms;
    return model_number(MODEL_OK);
}

static struct model_answer mset(struct model *model, const struct model_call *call)
{
    for (u32 i = 0; i + 1 < call->count; i += 2)
        replace(model, model_item(model, &call->arguments[i]), &call->arguments[i + 1]);
    return model_number(MODEL_OK);
}

static struct model_answer getset(struct model *model, const struct model_call *call)
{
    struct model_item *item = model_item(model, &call->arguments[0]);
    struct model_answer old = value_of(item);
    replace(model, item, &call->arguments[1]);
    return old;
}

static struct model_answer append(struct model *model, const struct model_call *call)
{
    struct model_item *item = model_item(model, &call->arguments[0]);
    if ((u64)item->value_size + call->arguments[1].size > call->value_bytes_max)
        return model_error("ERR");
    model_write_part(model, item, item->value_size, &call->arguments[1], item->paged);
    return model_number(item->value_size);
}

static struct model_answer incr(struct model *model, const struct model_call *call)
{
    struct model_item *item = model_item(model, &call->arguments[0]);
    const struct kv_argument old = {item->value, item->value_size};
    i64 number = 0;
    if (item->value != NULL && (!model_parse(&old, &number) || number == INT64_MAX))
        return model_error("ERR");
    u8 digits[VALUE_NUMBER_SIZE];
    const struct kv_argument sum = {digits, value_format_number(number + 1, digits)};
    model_write(model, item, 0, &sum);
    return model_number(number + 1);
}

static struct model_answer cas(struct model *model, const struct model_call *call)
{
    struct model_item *item = model_item(model, &call->arguments[0]);
    bool matches = has_value(item, &call->arguments[1]);
    if (matches)
        model_write(model, item, 0, &call->arguments[2]);
    return model_number(matches);
}

static struct model_answer del(struct model *model, const struct model_call *call)
{
    i64 removed = 0;
    for (u32 i = 0; i < call->count; i++)
        removed += model_remove(model, model_item(model, &call->arguments[i]));
    return model_number(removed);
}

/* DELIFEQ, and DELEX with IFEQ. */
static struct model_answer delete_if_equal(struct model *model, const struct model_call *call)
{
    struct model_item *item = model_item(model, &call->arguments[0]);
    return model_number(has_value(item, &call->arguments[call->count - 1]) &&
                        model_remove(model, item));
}

static struct model_answer getdel(struct model *model, const struct model_call *call)
{
    struct model_item *item = model_item(model, &call->arguments[0]);
    struct model_answer old = value_of(item);
    (void)model_remove(model, item);
    return old;
}

static struct model_answer flushall(struct model *model, const struct model_call *call)
{
    (void)call;
    model_clear(model);
    return model_number(MODEL_OK);
}

static struct model_answer rename_key(struct model *model, const struct model_call *call)
{
    struct model_item *item = model_item(model, &call->arguments[0]);
    struct model_item *target = model_item(model, &call->arguments[1]);
    if (item->value == NULL)
        return model_error("ERR");
    if (target != item) {
        model_copy(model, target, item);
        model_set_expiry(model, target, item->end_ns, item->session);
        target->date_ms = item->date_ms;
        (void)model_remove(model, item);
    }
    return model_number(MODEL_OK);
}

static struct model_answer expire(struct model *model, const struct model_call *call)
{
    struct model_item *item = model_item(model, &call->arguments[0]);
    u64 ms = model_argument(call, 1) * (call->code == KV_EXPIRE ? 1000 : 1);
    if (ms == 0 || item->value == NULL)
        return model_number(model_remove(model, item));
    change_expiry(model, item, expiry_after(model, ms), 0);
    return model_number(1);
}

static struct model_answer persist(struct model *model, const struct model_call *call)
{
    struct model_item *item = model_item(model, &call->arguments[0]);
    bool expires = item->date_ms != 0 || item->end_ns != 0 || item->session != 0;
    if (expires)
        change_expiry(model, item, 0, 0);
    return model_number(expires);
}

static struct model_answer pttl(struct model *model, const struct model_call *call)
{
    const struct model_item *item = model_item(model, &call->arguments[0]);
    const struct model_session *session = model_session(model, item->session);
    if (session == NULL && item->end_ns == 0 && item->date_ms == 0)
        return model_number(item->value == NULL ? -2 : -1);
    u64 end_ms = item->date_ms != 0 ? item->date_ms
                                    : ceiling_ms(session != NULL ? session->end_ns : item->end_ns);
    u64 now_ms = ceiling_ms(model->now.time_ns);
    if (item->date_ms != 0 && call->has_clock) /* only reads draw PTTL */
        now_ms = model->now.date_ms != 0 ? model->now.date_ms : call->wall_us / 1000;
    return model_number((i64)(end_ms - u64_min(end_ms, now_ms)));
}

static struct model_answer raft_bind(struct model *model, const struct model_call *call)
{
    struct model_answer error = {0};
    u64 id = model_argument(call, 1);
    if (model_use_session(model, call->user, id, &error) == NULL)
        return error;
    struct model_item *item = model_item(model, &call->arguments[0]);
    if (item->value != NULL && item->session != id)
        change_expiry(model, item, 0, id);
    return model_number(item->value != NULL);
}

static struct model_answer raft_get(struct model *model, const struct model_call *call)
{
    const struct model_item *item = model_item(model, &call->arguments[0]);
    if (item->value == NULL)
        return model_number(MODEL_NULL);
    i64 first = model_answer_add(0, value_of(item).number);
    return model_number(model_answer_add(first, (i64)item->revision));
}

static struct model_answer raft_cas(struct model *model, const struct model_call *call)
{
    struct model_item *item = model_item(model, &call->arguments[0]);
    if (item->revision != model_argument(call, 1))
        return model_number(MODEL_NULL);
    replace(model, item, &call->arguments[2]);
    return model_number((i64)item->revision);
}

static struct model_answer (*const commands[KV_COMMAND_END])(struct model *,
                                                             const struct model_call *) = {
    [KV_GET] = get,
    [KV_MGET] = mget,
    [KV_EXISTS] = exists,
    [KV_SCAN] = scan,
    [KV_SET] = set,
    [KV_MSET] = mset,
    [KV_GETSET] = getset,
    [KV_APPEND] = append,
    [KV_INCR] = incr,
    [KV_CAS] = cas,
    [KV_DEL] = del,
    [KV_GETDEL] = getdel,
    [KV_DELIFEQ] = delete_if_equal,
    [KV_DELEX] = delete_if_equal,
    [KV_FLUSHALL] = flushall,
    [KV_RENAME] = rename_key,
    [KV_EXPIRE] = expire,
    [KV_PEXPIRE] = expire,
    [KV_PERSIST] = persist,
    [KV_PTTL] = pttl,
    [KV_RAFT_BIND] = raft_bind,
    [KV_RAFT_GET] = raft_get,
    [KV_RAFT_CAS] = raft_cas,
};

static struct model_answer dispatch(struct model *model, const struct model_call *call)
{
    if (call->code >= KV_SETBIT && call->code <= KV_PFMERGE)
        return model_bitmap_command(model, call);
    if (commands[call->code] == NULL)
        return model_collection_command(model, call);
    return commands[call->code](model, call);
}

struct model_answer model_key_command(struct model *model, const struct model_call *call)
{
    model->is_writing = kv_command_info(call->code)->writes;
    struct model_answer answer = dispatch(model, call);
    model->is_writing = false;
    return answer;
}
