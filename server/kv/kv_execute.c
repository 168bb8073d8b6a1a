/* kv_execute.c - what Redis' oldest string commands do to the key space, and what they answer; and
 * which function executes which command. */
#include "server/kv/kv_execute.h"
#include "server/kv/kv_lives.h"

static struct kv_item *find(struct kv *kv, const struct kv_argument *key)
{
    return kv_find(kv, key, kv_hash_here(kv, key));
}

void kv_answer_value(struct buffer *answer, const struct kv_item *item)
{
    if (item == NULL) {
        value_null(answer);
        return;
    }
    value_bytes(answer, kv_value_data(item), item->size);
}

static void execute_get(struct execution *execution)
{
    if (execution->answer != NULL)
        kv_answer_value(execution->answer, find(execution->kv, &execution->arguments[0]));
}

/* Looks up what the keys have, into kv->found. Returns how many bytes the answer will have. */
static u64 look_up_all(struct execution *execution)
{
    struct kv *kv = execution->kv;
    if (execution->count > kv->found_capacity) {
        kv->found = memory_resize(kv->found, execution->count * sizeof(struct kv_item *));
        kv->found_capacity = execution->count;
    }
    u64 size = VALUE_AROUND_SIZE;
    for (u32 i = 0; i < execution->count; i++) {
        kv->found[i] = find(kv, &execution->arguments[i]);
        size += VALUE_AROUND_SIZE + (kv->found[i] == NULL ? 0 : (u64)kv->found[i]->size);
    }
    return size;
}

/* A single value may always be answered: it was set in one piece. */
static void execute_mget(struct execution *execution)
{
    if (execution->answer == NULL)
        return;
    u64 size = look_up_all(execution);
    if (size > execution->limit && execution->count > 1) {
        value_error(execution->answer,
                    "ERR the answer would have %llu bytes, and may have %llu "
                    "(max-answer-bytes): ask for fewer keys at a time",
                    (unsigned long long)size, (unsigned long long)execution->limit);
        return;
    }
    (void)buffer_reserve(execution->answer, size);
    value_array(execution->answer, execution->count);
    for (u32 i = 0; i < execution->count; i++)
        kv_answer_value(execution->answer, execution->kv->found[i]);
}

static void execute_exists(struct execution *execution)
{
    i64 found = 0;
    for (u32 i = 0; i < execution->count; i++)
        found += find(execution->kv, &execution->arguments[i]) != NULL;
    value_integer(execution->answer, found);
}

static void execute_strlen(struct execution *execution)
{
    struct kv_item *item = find(execution->kv, &execution->arguments[0]);
    value_integer(execution->answer, item == NULL ? 0 : (i64)item->size);
}

/* With GET the answer is the old value, whether or not it was replaced. */
static void execute_set(struct execution *execution)
{
    struct kv_set_options options;
    const char *error =
        kv_set_options_parse(execution->arguments + 2, execution->count - 2, &options);
    if (error != NULL) {
        value_error(execution->answer, "%s", error);
        return;
    }
    if (options.due.kind != KV_DUE_NONE && !kv_knows_newer(execution->kv, execution->answer))
        return;
    const struct kv_argument *key = &execution->arguments[0];
    u64 hash = kv_hash_here(execution->kv, key);
    struct kv_item *item = kv_find(execution->kv, key, hash);
    bool sets = item == NULL ? !options.if_present : !options.if_absent;
    u64 due_ms;

    if (options.get)
        kv_answer_value(execution->answer, item);
    else if (sets)
        value_ok(execution->answer);
    else
        value_null(execution->answer);
    if (!sets)
        return;
    if (kv_due_of(execution->kv, &options.due, item, &due_ms)) {
        kv_put_due(execution->kv, key, hash, item, &execution->arguments[1], due_ms);
        if (options.due.time != NULL)
            kv_note_due(execution->kv, key, true);
    } else if (item != NULL) {
        kv_remove(execution->kv, item, hash);
    }
}

static void execute_mset(struct execution *execution)
{
    const char *error = kv_pairs_check(KV_MSET, execution->count);
    if (error != NULL) {
        value_error(execution->answer, "%s", error);
        return;
    }
    for (u32 i = 0; i < execution->count; i += 2) {
        const struct kv_argument *key = &execution->arguments[i];
        u64 hash = kv_hash_here(execution->kv, key);
        struct kv_item *item = kv_find(execution->kv, key, hash);
        kv_put(execution->kv, key, hash, item, &execution->arguments[i + 1]);
    }
    value_ok(execution->answer);
}

static void execute_del(struct execution *execution)
{
    i64 removed = 0;
    for (u32 i = 0; i < execution->count; i++) {
        u64 hash = kv_hash_here(execution->kv, &execution->arguments[i]);
        struct kv_item *item = kv_find(execution->kv, &execution->arguments[i], hash);
        if (item == NULL)
            continue;
        kv_remove(execution->kv, item, hash);
        removed++;
    }
    value_integer(execution->answer, removed);
}

static void execute_getdel(struct execution *execution)
{
    u64 hash = kv_hash_here(execution->kv, &execution->arguments[0]);
    struct kv_item *item = kv_find(execution->kv, &execution->arguments[0], hash);
    kv_answer_value(execution->answer, item);
    if (item != NULL)
        kv_remove(execution->kv, item, hash);
}

/* The key's number plus `by`; a missing key counts as 0. */
static void add(struct execution *execution, i64 by)
{
    const struct kv_argument *key = &execution->arguments[0];
    u64 hash = kv_hash_here(execution->kv, key);
    struct kv_item *item = kv_find(execution->kv, key, hash);
    i64 number = 0;
    if (item != NULL) {
        if (!kv_number_parse(kv_value_data(item), item->size, &number)) {
            value_error(execution->answer, "ERR value is not an integer or out of range");
            return;
        }
    }
    if (__builtin_add_overflow(number, by, &number)) {
        value_error(execution->answer, "ERR increment or decrement would overflow");
        return;
    }
    u8 text[VALUE_NUMBER_SIZE];
    const struct kv_argument value = {text, value_format_number(number, text)};
    kv_change(execution->kv, key, hash, item, &value);
    value_integer(execution->answer, number);
}

static void execute_add_argument(struct execution *execution, bool negated)
{
    const struct kv_argument *argument = &execution->arguments[1];
    i64 by;
    if (!kv_number_parse(argument->data, argument->size, &by)) {
        value_error(execution->answer, "ERR value is not an integer or out of range");
        return;
    }
    if (negated && by == INT64_MIN) {
        value_error(execution->answer, "ERR decrement would overflow");
        return;
    }
    add(execution, negated ? -by : by);
}

static void execute_append(struct execution *execution)
{
    const struct kv_argument *key = &execution->arguments[0];
    const struct kv_argument *tail = &execution->arguments[1];
    u64 hash = kv_hash_here(execution->kv, key);
    struct kv_item *item = kv_find(execution->kv, key, hash);
    u64 size = (item == NULL ? 0 : (u64)item->size) + tail->size;
    if (size > u64_min(execution->limit, KV_VALUE_SIZE_MAX)) {
        value_error(execution->answer, "ERR string exceeds maximum allowed size (max-value-bytes)");
        return;
    }
    kv_append(execution->kv, key, hash, item, tail, execution->limit);
    value_integer(execution->answer, (i64)size);
}

/* CAS key expected new: 1 when the value was `expected` and is `new` now, else 0. A missing key has
 * no value, so it never matches, not even an empty `expected`. The key ends when it would have. */
static void execute_cas(struct execution *execution)
{
    const struct kv_argument *key = &execution->arguments[0];
    const struct kv_argument *expected = &execution->arguments[1];
    u64 hash = kv_hash_here(execution->kv, key);
    struct kv_item *item = kv_find(execution->kv, key, hash);
    bool matches = item != NULL && item->size == expected->size &&
                   memcmp(kv_value_data(item), expected->data, expected->size) == 0;
    if (matches)
        kv_change(execution->kv, key, hash, item, &execution->arguments[2]);
    value_integer(execution->answer, matches);
}

static void execute_flushall(struct execution *execution)
{
    const char *error = kv_flushall_parse(execution->arguments, execution->count);
    if (error != NULL) {
        value_error(execution->answer, "%s", error);
        return;
    }
    kv_clear(execution->kv);
    value_ok(execution->answer);
}

static void execute_incr(struct execution *execution)
{
    add(execution, 1);
}

static void execute_decr(struct execution *execution)
{
    add(execution, -1);
}

static void execute_incrby(struct execution *execution)
{
    execute_add_argument(execution, false);
}

static void execute_decrby(struct execution *execution)
{
    execute_add_argument(execution, true);
}

static void execute_dbsize(struct execution *execution)
{
    value_integer(execution->answer, (i64)execution->kv->count);
}

static void execute_scan(struct execution *execution)
{
    kv_execute_scan(execution->kv, execution->arguments, execution->count, execution->answer);
}

static void (*const functions[KV_COMMAND_END])(struct execution *execution) = {
    [KV_GET] = execute_get,
    [KV_SET] = execute_set,
    [KV_MGET] = execute_mget,
    [KV_MSET] = execute_mset,
    [KV_DEL] = execute_del,
    [KV_EXISTS] = execute_exists,
    [KV_INCR] = execute_incr,
    [KV_INCRBY] = execute_incrby,
    [KV_DECR] = execute_decr,
    [KV_DECRBY] = execute_decrby,
    [KV_APPEND] = execute_append,
    [KV_STRLEN] = execute_strlen,
    [KV_GETDEL] = execute_getdel,
    [KV_CAS] = execute_cas,
    [KV_DBSIZE] = execute_dbsize,
    [KV_SCAN] = execute_scan,
    [KV_FLUSHALL] = execute_flushall,

    [KV_GETSET] = kv_execute_getset,
    [KV_GETRANGE] = kv_execute_getrange,
    [KV_SUBSTR] = kv_execute_getrange,
    [KV_SETRANGE] = kv_execute_setrange,
    [KV_MSETNX] = kv_execute_msetnx,
    [KV_INCRBYFLOAT] = kv_execute_incrbyfloat,
    [KV_COPY] = kv_execute_copy,
    [KV_RENAME] = kv_execute_rename,
    [KV_RENAMENX] = kv_execute_renamenx,
    [KV_UNLINK] = execute_del,
    [KV_TOUCH] = execute_exists,
    [KV_TYPE] = kv_execute_type,
    [KV_KEYS] = kv_execute_keys,
    [KV_RANDOMKEY] = kv_execute_randomkey,

    [KV_EXPIRE] = kv_execute_expire,
    [KV_PEXPIRE] = kv_execute_pexpire,
    [KV_EXPIREAT] = kv_execute_expireat,
    [KV_PEXPIREAT] = kv_execute_pexpireat,
    [KV_PERSIST] = kv_execute_persist,
    [KV_TTL] = kv_execute_ttl,
    [KV_PTTL] = kv_execute_pttl,
    [KV_EXPIRETIME] = kv_execute_ttl,
    [KV_PEXPIRETIME] = kv_execute_pttl,
    [KV_SETEX] = kv_execute_setex,
    [KV_PSETEX] = kv_execute_psetex,
    [KV_SETNX] = kv_execute_setnx,
    [KV_GETEX] = kv_execute_getex,

    [KV_RAFT_GET] = kv_execute_raft_get,
    [KV_RAFT_CAS] = kv_execute_raft_cas,
    [KV_WATCH] = kv_execute_watch,
    [KV_RAFT_SESSION] = kv_execute_session,
    [KV_RAFT_DO] = kv_execute_do,
    [KV_STATE] = kv_execute_state,
    [KV_RAFT_BIND] = kv_execute_bind,
    [KV_RAFT_USER] = kv_execute_user,
};

void kv_execute(struct kv *kv, enum kv_command command, u32 limit,
                const struct kv_argument *arguments, u32 count, struct buffer *answer)
{
    struct execution execution = {kv, limit, arguments, count, answer};
    ASSERT(command < KV_COMMAND_END && functions[command] != NULL);
    enum kv_command around = kv->executing; /* RAFT.DO */
    kv->executing = command;
    /* Older servers, who do not know it, change nothing either. */
    if (command <= KV_FLUSHALL || !kv_command_info(command)->writes || kv_knows_newer(kv, answer))
        functions[command](&execution);
    kv->executing = around;
}
