/* kv_hooks.c - see kv_hooks.h. */
#include "server/kv/table/kv_hooks.h"

#include "server/kv/kv_lives.h"
#include "server/kv/kv_store.h"
#include "server/kv/types/kv_float.h"
#include "server/kv/types/kv_score.h"
#include "server/kv/types/kv_sort_arguments.h"

enum { ACCESS = 1 << KV_USE_ACCESS, UPDATE = 1 << KV_USE_UPDATE, DELETE = 1 << KV_USE_DELETE };

/* ---- refine: apply depends on these, also for invalid arguments ---- */

static void set_flag(struct kv_call *call, u32 flag, bool is_set)
{
    call->flags = is_set ? call->flags | flag : call->flags & ~flag;
}

static bool has_word(const struct kv_call *call, u32 first, const char *word)
{
    for (u32 i = first; i < call->count; i++)
        if (call->arguments[i].size == strlen(word) && kv_word_is(&call->arguments[i], word))
            return true;
    return false;
}

static bool has_date(const struct kv_call *call, u32 first)
{
    return has_word(call, first, "exat") || has_word(call, first, "pxat");
}

void kv_refine_set(struct kv_call *call)
{
    call->key_uses = UPDATE;
    if (call->count <= 2)
        return;
    struct kv_set_options options;
    bool is_valid = kv_set_options_parse(call->arguments + 2, call->count - 2, &options) == NULL;
    bool compares = options.condition.operand != NULL;
    bool gets = has_word(call, 2, "get");
    if (is_valid && options.session != 0) {
        call->flags |= KV_SESSIONS;
        call->level = FEATURE_QUOTAS;
    }
    if (compares)
        call->level = FEATURE_REFUSALS;
    if (gets || compares)
        call->key_uses |= ACCESS;
    set_flag(call, KV_RETURNS_DATA, gets);
    set_flag(call, KV_CLOCK, has_date(call, 2));
    /* Replies, digests and the keys of a session have limits. */
    set_flag(call, KV_UNLIMITED,
             !gets && !compares && !has_word(call, 2, "session") && call->count < KV_EXAMINED_MAX);
}

void kv_refine_getex(struct kv_call *call)
{
    set_flag(call, KV_CLOCK, has_date(call, 1));
}

void kv_refine_expire(struct kv_call *call)
{
    set_flag(call, KV_CLOCK, call->count > 2); /* GT and LT may compare with a date */
}

void kv_refine_copy(struct kv_call *call)
{
    struct kv_copy_options options;
    if (call->count > 2 && kv_copy_options_parse(call->arguments, call->count, &options) == NULL &&
        options.needs_databases)
        call->level = FEATURE_QUOTAS;
}

void kv_refine_rename(struct kv_call *call)
{
    set_flag(call, KV_GROWS, call->count == 2 && call->arguments[1].size > call->arguments[0].size);
}

void kv_refine_delex(struct kv_call *call)
{
    call->key_uses = call->count > 1 ? ACCESS | DELETE : DELETE;
}

void kv_refine_bitfield(struct kv_call *call)
{
    bool writes = has_word(call, 1, "set") || has_word(call, 1, "incrby");
    call->key_uses = writes ? ACCESS | UPDATE : ACCESS;
}

void kv_refine_pop(struct kv_call *call)
{
    set_flag(call, KV_BOUNDED, call->count <= 1);
}

void kv_refine_hscan(struct kv_call *call)
{
    struct kv_scan_options options;
    if (call->count > 2 &&
        kv_hash_scan_options_parse(call->arguments + 1, call->count - 1, &options) == NULL &&
        options.no_values)
        call->level = FEATURE_REFUSALS;
}

void kv_refine_zadd(struct kv_call *call)
{
    /* Scores are every second argument from the end. The options before them look plain. */
    bool is_plain = call->count < KV_EXAMINED_MAX;
    for (int i = (int)call->count - 2; is_plain && i > 0; i -= 2)
        is_plain = kv_score_is_plain(&call->arguments[i]);
    set_flag(call, KV_UNLIMITED, is_plain);
}

void kv_refine_zrank(struct kv_call *call)
{
    if (call->count > 2)
        call->level = FEATURE_REFUSALS;
}

void kv_refine_xgroup(struct kv_call *call)
{
    const struct kv_argument *verb = call->arguments;
    set_flag(call, KV_GROWS,
             call->count > 0 && (kv_word_is(verb, "create") || kv_word_is(verb, "createconsumer")));
}

/* It keeps KV_GROWS without STORE, because the quotas see only its first arguments. */
void kv_refine_sort(struct kv_call *call)
{
    set_flag(call, KV_RETURNS_DATA, kv_sort_destination(call->arguments, call->count) == 0);
}

/* ---- check ---- */

const char *kv_check_set(const struct kv_call *call)
{
    struct kv_set_options options;
    return kv_set_options_parse(call->arguments + 2, call->count - 2, &options);
}

const char *kv_check_scan(const struct kv_call *call)
{
    struct kv_scan_options options;
    return kv_scan_options_parse(call->arguments, call->count, &options);
}

const char *kv_check_flushall(const struct kv_call *call)
{
    return kv_flushall_parse(call->arguments, call->count);
}

const char *kv_check_increment(const struct kv_call *call)
{
    i64 number;
    if (!kv_number_parse(call->arguments[1].data, call->arguments[1].size, &number))
        return "ERR value is not an integer or out of range";
    return call->info->command == KV_DECRBY && number == INT64_MIN ? "ERR decrement would overflow"
                                                                   : NULL;
}

const char *kv_check_getrange(const struct kv_call *call)
{
    struct kv_range range;
    return kv_range_parse(call->arguments + 1, &range);
}

const char *kv_check_setrange(const struct kv_call *call)
{
    u64 offset;
    return kv_offset_parse(&call->arguments[1], &offset);
}

const char *kv_check_revision(const struct kv_call *call)
{
    u64 revision;
    return kv_revision_parse(&call->arguments[1], &revision);
}

const char *kv_check_float(const struct kv_call *call)
{
    return kv_float_is_number(&call->arguments[1]) ? NULL : KV_NO_FLOAT;
}

const char *kv_check_copy(const struct kv_call *call)
{
    struct kv_copy_options options;
    return kv_copy_options_parse(call->arguments, call->count, &options);
}

const char *kv_check_pairs(const struct kv_call *call)
{
    return kv_pairs_check(call->info->command, call->count);
}

const char *kv_check_sort(const struct kv_call *call)
{
    struct kv_sort_options options;
    return kv_sort_options_parse(call->info->command, call->arguments, call->count, &options);
}
