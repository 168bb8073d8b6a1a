/* kv_execute_hashes.c - handlers of the hash commands. */
#include <stdckdint.h>

#include "server/kv/commands/kv_execute_collections.h"
#include "server/kv/kv_due_fields.h"
#include "server/kv/kv_field_expiry.h"
#include "server/kv/types/kv_fields.h"
#include "server/kv/types/kv_float.h"

static const struct kv_format fields = {1, value_array, kv_write_key};
static const struct kv_format values = {1, value_array, kv_write_value};
static const struct kv_format mapping = {2, value_map, kv_write_both};
static const struct kv_format pairs = {2, value_pairs, kv_write_both};

/* As kv_field_value, for the field at this position among the arguments. */
static struct kv_argument value_of(const struct execution *execution, const struct kv_handle *hash,
                                   u32 argument, u8 digits[VALUE_NUMBER_SIZE])
{
    return kv_field_value(hash->kv, &hash->value, &execution->arguments[argument], digits);
}

/* ---- writes ---- */

/* For a command whose arguments are the key, and then pairs of a field and a value. */
static bool open_for_write(const struct execution *execution, struct kv_handle *hash)
{
    if (!kv_open(execution, 0, KV_TYPE_HASH, hash))
        return false;
    kv_expire_named_fields(hash, execution->arguments + 1, execution->count / 2, 2);
    return true;
}

static bool put(struct kv_handle *hash, struct kv_argument field, struct kv_argument value)
{
    return kv_fields_put(kv_edit(hash), &(struct kv_entry){field, value},
                         kv_level(hash->kv)->orders_hashes);
}

/* The field keeps its expiry time. */
static void set_field(const struct execution *execution, struct kv_handle *hash,
                      struct kv_argument value, const char *event)
{
    (void)put(hash, execution->arguments[1], value);
    kv_commit(hash, event);
}

void kv_execute_hset(struct execution *execution)
{
    enum kv_command command = execution->kv->executing;
    const struct kv_argument *arguments = execution->arguments;
    struct kv_handle hash;
    i64 added = 0;
    if (execution->count % 2 == 0) {
        value_error(execution->answer, KV_WRONG_ARITY, kv_command_info(command)->name);
        return;
    }
    if (!open_for_write(execution, &hash))
        return;
    for (u32 i = 1; i < execution->count && kv_afford_copies(execution->kv, 0); i += 2) {
        if (put(&hash, arguments[i], arguments[i + 1]))
            added++;
        else
            kv_fields_set_due(&hash.value, &arguments[i], 0);
    }
    kv_commit(&hash, "hset");
    if (command == KV_HMSET)
        value_ok(execution->answer);
    else
        value_integer(execution->answer, added);
}

void kv_execute_hsetnx(struct execution *execution)
{
    struct kv_handle hash;
    if (!open_for_write(execution, &hash))
        return;
    bool sets = !kv_field_exists(hash.kv, &hash.value, &execution->arguments[1]);
    if (sets)
        set_field(execution, &hash, execution->arguments[2], "hset");
    value_integer(execution->answer, sets);
}

void kv_execute_hdel(struct execution *execution)
{
    struct kv_handle hash;
    if (kv_level(execution->kv)->hides_due_keys) {
        if (!kv_open(execution, 0, KV_TYPE_HASH, &hash))
            return;
        kv_expire_named_fields(&hash, execution->arguments + 1, execution->count - 1, 1);
    }
    kv_delete_entries(execution, KV_TYPE_HASH, "hdel");
}

void kv_execute_hincrby(struct execution *execution)
{
    struct kv_handle hash;
    i64 by;
    i64 number = 0;
    if (!kv_parse_integer(execution, 2, &by) || !open_for_write(execution, &hash))
        return;
    u8 text[VALUE_NUMBER_SIZE];
    const struct kv_argument old = value_of(execution, &hash, 1, text);
    if (old.data != NULL && !kv_number_parse(old.data, old.size, &number)) {
        value_error(execution->answer, "ERR hash value is not an integer");
    } else if (ckd_add(&number, number, by)) {
        value_error(execution->answer, "ERR increment or decrement would overflow");
    } else {
        const struct kv_argument sum = {text, value_format_number(number, text)};
        set_field(execution, &hash, sum, "hincrby");
        value_integer(execution->answer, number);
    }
}

/* Adds `other` to the increment. Returns one of the two errors, or NULL. */
static const char *add_float(const struct execution *execution, struct kv_argument other,
                             const char *const errors[2], u8 text[KV_FLOAT_SUM_SIZE], u32 *size)
{
    u64 work = 0;
    if (other.data == NULL)
        other = (struct kv_argument){(const u8 *)"0", 1};
    enum kv_float_result result = kv_float_add(&other, &execution->arguments[2], text, size, &work);
    kv_forest_note_work(&execution->kv->forest, 1024 + work);
    kv_charge_float(execution, work);
    return result == KV_FLOAT_DONE ? NULL : errors[result == KV_FLOAT_INFINITE];
}

void kv_execute_hincrbyfloat(struct execution *execution)
{
    static const char *const of_increment[] = {KV_NO_FLOAT, "ERR value is NaN or Infinity"};
    static const char *const of_sum[] = {"ERR hash value is not a float",
                                         "ERR increment would produce NaN or Infinity"};
    struct kv_handle hash;
    u8 digits[VALUE_NUMBER_SIZE];
    u8 text[KV_FLOAT_SUM_SIZE];
    struct kv_argument sum = {text, 0};
    const struct kv_argument nothing = {NULL, 0};
    if (!kv_afford_float(execution) ||
        !kv_passes(execution, add_float(execution, nothing, of_increment, text, &sum.size)) ||
        !open_for_write(execution, &hash) ||
        !kv_passes(execution, add_float(execution, value_of(execution, &hash, 1, digits), of_sum,
                                        text, &sum.size)) ||
        !kv_afford_reply(execution, 1, sum.size))
        return;
    set_field(execution, &hash, sum, "hincrbyfloat");
    value_bytes(execution->answer, text, sum.size);
}

/* ---- reads ---- */

/* HGET and HMGET. */
void kv_execute_hget(struct execution *execution)
{
    struct kv_handle hash;
    u32 count = execution->count - 1;
    u64 bytes = 0;
    if (!kv_open(execution, 0, KV_TYPE_HASH, &hash))
        return;
    struct kv_argument *found = memory_alloc(count * (sizeof(*found) + VALUE_NUMBER_SIZE));
    u8 *digits = (u8 *)(found + count);
    for (u32 i = 0; i < count; i++) {
        found[i] = value_of(execution, &hash, i + 1, digits + (size_t)i * VALUE_NUMBER_SIZE);
        bytes += found[i].size;
    }
    bool fits = kv_afford_reply(execution, count, bytes);
    if (fits && execution->kv->executing == KV_HMGET)
        value_array(execution->answer, count);
    for (u32 i = 0; fits && i < count; i++) {
        if (found[i].data != NULL)
            value_bytes(execution->answer, found[i].data, found[i].size);
        else
            value_null(execution->answer);
    }
    memory_free(found);
}

void kv_execute_hlen(struct execution *execution)
{
    kv_reply_count(execution, KV_TYPE_HASH);
}

void kv_execute_hstrlen(struct execution *execution)
{
    struct kv_handle hash;
    u8 digits[VALUE_NUMBER_SIZE];
    if (kv_open(execution, 0, KV_TYPE_HASH, &hash))
        value_integer(execution->answer, value_of(execution, &hash, 1, digits).size);
}

void kv_execute_hexists(struct execution *execution)
{
    struct kv_handle hash;
    if (kv_open(execution, 0, KV_TYPE_HASH, &hash))
        value_integer(execution->answer,
                      kv_field_exists(hash.kv, &hash.value, &execution->arguments[1]));
}

static void reply_all(const struct execution *execution, const struct kv_format *format)
{
    struct kv_handle hash;
    if (kv_open(execution, 0, KV_TYPE_HASH, &hash))
        kv_reply_all(execution, &hash.value, format);
}

/* The values may be far larger than the reply, so the fields are measured one by one. */
void kv_execute_hkeys(struct execution *execution)
{
    struct kv_handle hash;
    struct kv_cursor cursor;
    struct kv_entry entry;
    u64 bytes = 0;
    if (!kv_open(execution, 0, KV_TYPE_HASH, &hash))
        return;
    const struct kv_span all = {.count = kv_collection_count(&hash.value)};
    if (!kv_afford(execution, all.count, 0))
        return;
    kv_cursor_open(&cursor, &hash.value.entries, 0, false);
    while (kv_cursor_next(&cursor, &entry))
        bytes += entry.key.size;
    if (kv_afford_reply(execution, all.count, bytes))
        kv_write_all(execution, &hash.value, &fields);
}

void kv_execute_hvals(struct execution *execution)
{
    reply_all(execution, &values);
}

void kv_execute_hgetall(struct execution *execution)
{
    reply_all(execution, &mapping);
}

void kv_execute_hrandfield(struct execution *execution)
{
    kv_reply_random(execution, KV_TYPE_HASH, "withvalues", &fields, &pairs);
}

void kv_execute_hscan(struct execution *execution)
{
    kv_reply_scan(execution, KV_TYPE_HASH, &pairs);
}
