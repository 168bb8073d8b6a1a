/* kv_field_arguments.c - see kv_field_arguments.h. */
#include "server/kv/commands/kv_field_arguments.h"

#include "server/kv/commands/kv_execute_collections.h"

#define DATE_MS_MAX     ((i64)0x3FFFFFFFFFFF) /* as in Redis: the year 4199 */
#define REPEATED_FIELDS "ERR FIELDS keyword specified multiple times"
#define MISSING_FIELDS  "ERR missing FIELDS argument"

enum { QUOTED_SIZE_MAX = 64 }; /* a transaction allows for 128 bytes per error */

static bool fail(const struct execution *execution, const char *error)
{
    value_error(execution->answer, "%s", error);
    return false;
}

static bool fail_unknown(const struct execution *execution, const struct kv_argument *word)
{
    value_error(execution->answer, "ERR unknown argument: %.*s",
                (int)u64_min(word->size, QUOTED_SIZE_MAX), (const char *)word->data);
    return false;
}

static const char *command_name(const struct execution *execution)
{
    return kv_command_info(execution->kv->executing)->name;
}

static bool parse_time(const struct execution *execution, u32 argument, struct kv_field_call *call)
{
    const struct kv_instant now = kv_instant_of(execution->kv);
    bool dated = call->kind == KV_DUE_EXAT || call->kind == KV_DUE_PXAT;
    i64 unit_ms = call->kind == KV_DUE_EX || call->kind == KV_DUE_EXAT ? 1000 : 1;
    i64 time = 0;
    if (!kv_parse_integer(execution, argument, &time))
        return false;
    if (time < 0)
        return fail(execution, "ERR invalid expire time, must be >= 0");
    if (time > (DATE_MS_MAX - (dated ? 0 : now.date_ms)) / unit_ms) {
        value_error(execution->answer, "ERR invalid expire time in '%s' command",
                    command_name(execution));
        return false;
    }
    call->due_ms = dated ? kv_due_of_date(execution->kv, time * unit_ms)
                         : (u64)now.log_ms + (u64)(time * unit_ms);
    call->is_past = time * unit_ms <= (dated ? now.date_ms : 0);
    return true;
}

/* Reads the list whose keyword is at `*at`, and moves `*at` to its last word. */
static bool parse_list(const struct execution *execution, u32 *at, u32 words_per_field,
                       const char *count_error, struct kv_field_call *call)
{
    u64 count = 0;
    if (*at + 1 == execution->count) {
        value_error(execution->answer, KV_WRONG_ARITY, command_name(execution));
        return false;
    }
    if (!kv_parse_at_least(execution, *at + 1, 1, count_error, &count))
        return false;
    if (count > INT32_MAX)
        return fail(execution, count_error);
    if (count > (execution->count - *at - 2) / words_per_field)
        return fail(execution, "ERR wrong number of arguments");
    call->fields = &execution->arguments[*at + 2];
    call->count = (u32)count;
    *at += 1 + call->count * words_per_field;
    return true;
}

bool kv_parse_fields(const struct execution *execution, struct kv_field_call *call)
{
    u64 count = 0;
    *call =
        (struct kv_field_call){.fields = &execution->arguments[3], .count = execution->count - 3};
    if (!kv_word_is(&execution->arguments[1], "fields"))
        return fail(execution,
                    "ERR Mandatory argument FIELDS is missing or not at the right position");
    if (!kv_parse_at_least(execution, 2, 1, "ERR Number of fields must be a positive integer",
                           &count))
        return false;
    return count == call->count ||
           fail(execution, "ERR The `numfields` parameter must match the number of arguments");
}

bool kv_parse_field_expiry(const struct execution *execution, enum kv_due_kind kind,
                           struct kv_field_call *call)
{
    static const char *const conditions[] = {"nx", "xx", "gt", "lt"};
    bool conflicts = false;
    *call = (struct kv_field_call){.kind = kind};
    if (!parse_time(execution, 1, call))
        return false;
    for (u32 at = 2; at < execution->count; at++) {
        const struct kv_argument *word = &execution->arguments[at];
        u32 condition = KV_FIELD_NX + kv_word_index(word, conditions, ARRAY_LENGTH(conditions));
        if (condition <= KV_FIELD_LT) {
            conflicts |= call->condition != KV_FIELD_ALWAYS && call->condition != condition;
            call->condition = (enum kv_field_condition)condition;
            continue;
        }
        if (!kv_word_is(word, "fields"))
            return fail_unknown(execution, word);
        if (call->count > 0)
            return fail(execution, REPEATED_FIELDS);
        if (at + 2 >= execution->count)
            return fail(execution, "ERR FIELDS requires at least numfields and one field argument");
        if (!parse_list(execution, &at, 1, "ERR Parameter `numFields` should be greater than 0",
                        call))
            return false;
    }
    if (call->count == 0)
        return fail(execution, MISSING_FIELDS);
    return !conflicts || fail(execution, "ERR Multiple condition flags specified");
}

/* Reads the option at `*at`, and moves `*at` to its last word. */
static bool parse_option(const struct execution *execution, bool sets, u32 *at,
                         struct kv_field_call *call)
{
    const struct kv_argument *word = &execution->arguments[*at];
    if (kv_word_is(word, "fields"))
        return call->count > 0
                   ? fail(execution, REPEATED_FIELDS)
                   : parse_list(execution, at, sets ? 2 : 1, "ERR invalid number of fields", call);
    if (sets && (kv_word_is(word, "fnx") || kv_word_is(word, "fxx"))) {
        if (call->condition != KV_FIELD_ALWAYS)
            return fail(execution, "ERR Only one of FXX or FNX arguments can be specified");
        call->condition = kv_word_is(word, "fnx") ? KV_FIELD_NX : KV_FIELD_XX;
        return true;
    }
    enum kv_due_kind kind = kv_due_kind_of(word, sets);
    if (kind == KV_DUE_NONE)
        return fail_unknown(execution, word);
    if (call->kind != KV_DUE_NONE) {
        value_error(execution->answer,
                    "ERR Only one of EX, PX, EXAT, PXAT or %s arguments can be specified",
                    sets ? "KEEPTTL" : "PERSIST");
        return false;
    }
    call->kind = kind;
    if (kind == KV_DUE_KEEP || kind == KV_DUE_PERSIST)
        return true;
    if (++*at == execution->count)
        return fail(execution, "ERR missing expire time");
    return parse_time(execution, *at, call);
}

bool kv_parse_field_options(const struct execution *execution, bool sets,
                            struct kv_field_call *call)
{
    *call = (struct kv_field_call){0};
    for (u32 at = 1; at < execution->count; at++)
        if (!parse_option(execution, sets, &at, call))
            return false;
    return call->count > 0 || fail(execution, MISSING_FIELDS);
}
