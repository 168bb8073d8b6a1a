/* kv_execute_fields.c - handlers of the commands on the expiry of hash fields, and of HGETDEL. */
#include <stdckdint.h>

#include "server/kv/commands/kv_execute_collections.h"
#include "server/kv/commands/kv_field_arguments.h"
#include "server/kv/kv_due_fields.h"
#include "server/kv/kv_field_expiry.h"
#include "server/kv/types/kv_fields.h"

/* The replies for one field. */
enum { NO_FIELD = -2, NO_EXPIRY = -1, CONDITION_UNMET = 0, CHANGED = 1, DELETED = 2 };

/* Charges per field. A change needs a feature level. */
enum { WRITE_UPDATES = 3, READ_UPDATES = 1, TIME_BYTES = 16 };

static bool exists(const struct kv_handle *hash, const struct kv_argument *field)
{
    return kv_field_exists(hash->kv, &hash->value, field);
}

/* Milliseconds until an expiry time; negative if it has passed. */
static i64 time_until(const struct kv *kv, u64 due_ms)
{
    const struct kv_instant now = kv_instant_of(kv);
    return due_ms >= KV_DUE_DATED ? (i64)(due_ms - KV_DUE_DATED) - now.date_ms
                                  : (i64)due_ms - now.log_ms;
}

/* Pays for the command, and begins a reply with one element per field. */
static bool begin_reply(const struct execution *execution, const struct kv_field_call *call,
                        u64 updates_per_field, u64 bytes)
{
    if (!kv_afford(execution, 0, call->count * updates_per_field) ||
        !kv_afford_reply(execution, call->count, bytes))
        return false;
    value_array(execution->answer, call->count);
    return true;
}

/* ---- changing expiry times ---- */

static bool meets_condition(const struct kv_handle *hash, const struct kv_field_call *call,
                            const struct kv_argument *field)
{
    if (call->condition == KV_FIELD_ALWAYS)
        return true;
    u64 old_ms = kv_fields_due(&hash->value, field);
    if (old_ms == 0)
        return call->condition == KV_FIELD_NX || call->condition == KV_FIELD_LT;
    i64 old_left = time_until(hash->kv, old_ms);
    i64 new_left = time_until(hash->kv, call->due_ms);
    return call->condition == KV_FIELD_XX ||
           (call->condition == KV_FIELD_GT && new_left > old_left) ||
           (call->condition == KV_FIELD_LT && new_left < old_left);
}

/* Gives an existing field the call's expiry time, which may be none. Returns the field's reply. */
static i64 retime(struct kv_handle *hash, const struct kv_field_call *call,
                  const struct kv_argument *field)
{
    if (!meets_condition(hash, call, field))
        return CONDITION_UNMET;
    if (call->is_past) {
        (void)kv_fields_delete(kv_edit(hash), field);
        return DELETED;
    }
    if (call->due_ms == 0 && kv_fields_due(&hash->value, field) == 0)
        return NO_EXPIRY;
    kv_fields_set_due(kv_edit(hash), field, call->due_ms);
    return CHANGED;
}

static const char *event_of(const struct kv_field_call *call)
{
    if (call->is_past)
        return "hdel";
    return call->due_ms != 0 ? "hexpire" : "hpersist";
}

static void retime_all(const struct execution *execution, struct kv_handle *hash,
                       const struct kv_field_call *call)
{
    if (!begin_reply(execution, call, WRITE_UPDATES, 0))
        return;
    kv_expire_named_fields(hash, call->fields, call->count, 1);
    for (u32 i = 0; i < call->count && kv_afford_copies(execution->kv, 0); i++) {
        const struct kv_argument *field = &call->fields[i];
        i64 reply = exists(hash, field) ? retime(hash, call, field) : NO_FIELD;
        value_integer(execution->answer, reply);
    }
    kv_commit(hash, event_of(call));
}

void kv_execute_hexpire(struct execution *execution)
{
    enum kv_command command = execution->kv->executing;
    enum kv_due_kind kind = command == KV_HEXPIRE ? KV_DUE_EX : KV_DUE_PX;
    if (command == KV_HEXPIREAT || command == KV_HPEXPIREAT)
        kind = command == KV_HEXPIREAT ? KV_DUE_EXAT : KV_DUE_PXAT;
    struct kv_handle hash;
    struct kv_field_call call;
    if (kv_open(execution, 0, KV_TYPE_HASH, &hash) && kv_parse_field_expiry(execution, kind, &call))
        retime_all(execution, &hash, &call);
}

void kv_execute_hpersist(struct execution *execution)
{
    struct kv_handle hash;
    struct kv_field_call call;
    if (kv_open(execution, 0, KV_TYPE_HASH, &hash) && kv_parse_fields(execution, &call))
        retime_all(execution, &hash, &call);
}

/* ---- reading them ---- */

/* Unlike those of keys, the seconds of fields are rounded up, as in Redis. */
static i64 reported_time(const struct kv *kv, u64 due_ms)
{
    enum kv_command command = kv->executing;
    i64 ms = time_until(kv, due_ms);
    if ((command == KV_HEXPIRETIME || command == KV_HPEXPIRETIME) &&
        ckd_add(&ms, ms, kv_instant_of(kv).date_ms))
        ms = INT64_MAX;
    if (ms <= 0)
        return 0;
    return command == KV_HTTL || command == KV_HEXPIRETIME ? (ms - 1) / 1000 + 1 : ms;
}

void kv_execute_httl(struct execution *execution)
{
    struct kv_handle hash;
    struct kv_field_call call;
    if (!kv_open(execution, 0, KV_TYPE_HASH, &hash) || !kv_parse_fields(execution, &call) ||
        !begin_reply(execution, &call, READ_UPDATES, (u64)call.count * TIME_BYTES))
        return;
    for (u32 i = 0; i < call.count; i++) {
        u64 due_ms = kv_fields_due(&hash.value, &call.fields[i]);
        if (due_ms != 0 && !kv_has_passed(execution->kv, due_ms))
            value_integer(execution->answer, reported_time(execution->kv, due_ms));
        else if (exists(&hash, &call.fields[i]))
            value_integer(execution->answer, NO_EXPIRY);
        else
            value_integer(execution->answer, NO_FIELD);
    }
}

/* ---- together with values ---- */

static void get_and_retime(const struct execution *execution, struct kv_handle *hash,
                           const struct kv_field_call *call)
{
    u8 digits[VALUE_NUMBER_SIZE];
    u64 bytes = 0;
    for (u32 i = 0; i < call->count; i++)
        bytes += kv_field_value(hash->kv, &hash->value, &call->fields[i], digits).size;
    if (!begin_reply(execution, call, WRITE_UPDATES, bytes))
        return;
    kv_expire_named_fields(hash, call->fields, call->count, 1);
    for (u32 i = 0; i < call->count && kv_afford_copies(execution->kv, 0); i++) {
        const struct kv_argument value =
            kv_field_value(hash->kv, &hash->value, &call->fields[i], digits);
        if (value.data == NULL) {
            value_null(execution->answer);
            continue;
        }
        value_bytes(execution->answer, value.data, value.size);
        if (call->is_past || call->kind != KV_DUE_NONE)
            (void)retime(hash, call, &call->fields[i]);
    }
    kv_commit(hash, event_of(call));
}

void kv_execute_hgetex(struct execution *execution)
{
    struct kv_handle hash;
    struct kv_field_call call;
    if (kv_open(execution, 0, KV_TYPE_HASH, &hash) &&
        kv_parse_field_options(execution, false, &call))
        get_and_retime(execution, &hash, &call);
}

void kv_execute_hgetdel(struct execution *execution)
{
    struct kv_handle hash;
    struct kv_field_call call;
    if (!kv_open(execution, 0, KV_TYPE_HASH, &hash) || !kv_parse_fields(execution, &call))
        return;
    call.is_past = true;
    get_and_retime(execution, &hash, &call);
}

static bool may_set(const struct kv_handle *hash, const struct kv_field_call *call)
{
    for (size_t i = 0; call->condition != KV_FIELD_ALWAYS && i < call->count; i++)
        if (exists(hash, &call->fields[2 * i]) != (call->condition == KV_FIELD_XX))
            return false;
    return true;
}

static void set_all(const struct execution *execution, struct kv_handle *hash,
                    const struct kv_field_call *call)
{
    for (size_t i = 0; i < call->count && kv_afford_copies(execution->kv, 0); i++) {
        const struct kv_entry entry = {call->fields[2 * i], call->fields[2 * i + 1]};
        (void)kv_fields_put(kv_edit(hash), &entry, true);
        if (call->kind != KV_DUE_KEEP && !call->is_past)
            kv_fields_set_due(&hash->value, &entry.key, call->due_ms);
    }
    kv_commit(hash, "hset");
    if (call->is_past && kv_open(execution, 0, KV_TYPE_HASH, hash)) {
        for (size_t i = 0; i < call->count && kv_afford_copies(execution->kv, 0); i++)
            (void)kv_fields_delete(kv_edit(hash), &call->fields[2 * i]);
        kv_commit(hash, event_of(call));
    } else if (call->due_ms != 0) {
        kv_notify(hash, event_of(call));
    }
}

void kv_execute_hsetex(struct execution *execution)
{
    struct kv_handle hash;
    struct kv_field_call call;
    if (!kv_parse_field_options(execution, true, &call) ||
        !kv_open(execution, 0, KV_TYPE_HASH, &hash) ||
        !kv_afford(execution, 0, (u64)call.count * WRITE_UPDATES))
        return;
    kv_expire_named_fields(&hash, call.fields, call.count, 2);
    bool sets = may_set(&hash, &call);
    if (sets)
        set_all(execution, &hash, &call);
    value_integer(execution->answer, sets);
}
