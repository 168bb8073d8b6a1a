/* blocking_form.c - see blocking_form.h. */
#include "server/clients/push/blocking_form.h"

#include "server/kv/types/kv_group_arguments.h"

/* A longer timeout, of over 100 years, counts as none. */
#define TIMEOUT_MS_MAX ((u64)1 << 42)

static u64 timeout_from_ms(u64 ms)
{
    return ms > TIMEOUT_MS_MAX ? 0 : ms * NS_PER_MS;
}

static u64 timeout_from_seconds(const struct kv_argument *text)
{
    u64 ms = 0;
    return kv_timeout_parse(text, &ms) == NULL ? timeout_from_ms(ms) : 0;
}

/* XREAD [COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]. */
static bool parse_xread(const struct kv_argument *arguments, u32 count, struct blocking_form *form)
{
    i64 ms = -1;
    u32 at = 0;
    for (; at + 1 < count && !kv_word_is(&arguments[at], "streams"); at += 2) {
        const struct kv_argument *value = &arguments[at + 1];
        if (kv_word_is(&arguments[at], "block") && !kv_number_parse(value->data, value->size, &ms))
            return false;
    }
    /* The ACL check must have seen the same keys, because resolving `$` reads them. */
    if (ms < 0 || at + 3 > count || at != kv_streams_position(arguments, count))
        return false;
    *form = (struct blocking_form){KV_TYPE_STREAM, at + 1, (count - at - 1) / 2,
                                   timeout_from_ms((u64)ms), 0};
    return true;
}

static bool parse_xreadgroup(const struct kv_argument *arguments, u32 count,
                             struct blocking_form *form)
{
    struct kv_group_read read;
    if (kv_group_read_parse(arguments, count, &read) != NULL || read.block_ms < 0)
        return false;
    *form =
        (struct blocking_form){KV_TYPE_STREAM, read.first_key, read.keys,
                               timeout_from_ms((u64)read.block_ms), (u32)(read.group - arguments)};
    return true;
}

/* BLMPOP and BZMPOP: timeout numkeys key [key ...] ... */
static bool parse_mpop(enum kv_type type, const struct kv_argument *arguments, u32 count,
                       struct blocking_form *form)
{
    i64 keys;
    if (!kv_number_parse(arguments[1].data, arguments[1].size, &keys) || keys < 1 ||
        keys > count - 2)
        return false;
    *form = (struct blocking_form){type, 2, (u32)keys, timeout_from_seconds(&arguments[0]), 0};
    return true;
}

bool blocking_form_parse(const struct kv_command_info *info, const struct kv_argument *arguments,
                         u32 count, struct blocking_form *form)
{
    enum kv_command command = info->command;
    if (command == KV_XREAD)
        return parse_xread(arguments, count, form);
    if (command == KV_XREADGROUP)
        return parse_xreadgroup(arguments, count, form);
    if (command == KV_BLMPOP || command == KV_BZMPOP)
        return parse_mpop(command == KV_BLMPOP ? KV_TYPE_LIST : KV_TYPE_ZSET, arguments, count,
                          form);
    bool moves = command == KV_BLMOVE || command == KV_BRPOPLPUSH;
    bool sorted = command == KV_BZPOPMIN || command == KV_BZPOPMAX;
    if (!moves && !sorted && command != KV_BLPOP && command != KV_BRPOP)
        return false;
    *form = (struct blocking_form){sorted ? KV_TYPE_ZSET : KV_TYPE_LIST, 0, moves ? 1 : count - 1,
                                   timeout_from_seconds(&arguments[count - 1]), 0};
    return true;
}
