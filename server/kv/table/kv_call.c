/* kv_call.c - applies a command's row to the arguments of one call. */
#include "server/kv/kv_store.h"
#include "server/kv/types/kv_group_arguments.h"
#include "server/kv/types/kv_sort_arguments.h"

/* Only writes of keys, which excludes a nested RAFT.DO. */
static bool may_be_done(const struct kv_command_info *info)
{
    return info->writes && (kv_command_has_keys(info) || (info->flags & KV_ALL_KEYS) != 0);
}

const char *kv_do_parse(const struct kv_argument *arguments, u32 count, struct kv_do *call)
{
    *call = (struct kv_do){.arguments = arguments + 3, .count = count - 3};
    if (!kv_positive_parse(&arguments[0], &call->session) ||
        !kv_positive_parse(&arguments[1], &call->serial))
        return "ERR RAFT.DO needs a session ID and a sequence number, both positive integers";
    call->info = kv_command_find(arguments[2].data, arguments[2].size);
    if (call->info == NULL || !may_be_done(call->info))
        return "ERR RAFT.DO needs a command that writes keys; a read is safe to retry without it";
    return NULL;
}

struct kv_call kv_call_of(const struct kv_command_info *info, const struct kv_argument *arguments,
                          u32 count)
{
    struct kv_call call = {.info = info, .arguments = arguments, .count = count};
    struct kv_do inner;
    if (info->command == KV_RAFT_DO && count >= 3 && kv_do_parse(arguments, count, &inner) == NULL)
        call = (struct kv_call){
            .info = inner.info, .arguments = inner.arguments, .count = inner.count};
    call.level = (u32)u64_max(info->level, call.info->level);
    call.flags = call.info->flags;
    call.key_uses = call.info->keys[0].uses;
    if (count > KV_UNBUDGETED_ARGUMENTS_MAX)
        call.flags &= ~(u32)KV_BOUNDED;
    if (call.count < 2) /* it has no destination */
        call.flags &= ~(u32)KV_MOVES;
    if (call.info->refine != NULL)
        call.info->refine(&call);
    return call;
}

bool kv_command_uses_session(const struct kv_command_info *info,
                             const struct kv_argument *arguments, u32 count)
{
    return ((info->flags | kv_call_of(info, arguments, count).flags) & KV_SESSIONS) != 0;
}

/* ---- keys ---- */

/* Whether `position` is among the keys that the argument at `numkeys` counts. */
static bool is_counted(const struct kv_argument *arguments, u32 count, u32 numkeys, u32 position)
{
    u64 keys;
    return position > numkeys && kv_positive_parse(&arguments[numkeys], &keys) &&
           keys < count - numkeys && position - numkeys <= keys;
}

static bool covers(const struct kv_key_spec *spec, const struct kv_argument *arguments, u32 count,
                   u32 position)
{
    switch (spec->search) {
    case KV_SEARCH_NONE:
    case KV_SEARCH_DERIVED:
        return false;
    case KV_SEARCH_STORE:
        return position > 1 && kv_word_is(&arguments[position - 1], "store") &&
               position == kv_sort_destination(arguments, count);
    case KV_SEARCH_RANGE: {
        int word = (int)position + 1;
        int last = spec->last < 0 ? (int)count + 1 + spec->last : spec->last;
        return word >= spec->first && word <= last &&
               (spec->step == 1 || (word - spec->first) % spec->step == 0);
    }
    case KV_SEARCH_COUNTED:
        return is_counted(arguments, count, (u32)spec->first - 1, position);
    case KV_SEARCH_STREAMS: { /* a later start leaves room for GROUP and its two names */
        u32 streams = spec->first == 1 ? kv_streams_position(arguments, count)
                                       : kv_group_streams_position(arguments, count);
        return position > streams && position - streams <= (count - streams - 1) / 2;
    }
    }
    UNREACHABLE();
}

const struct kv_key_spec *kv_command_key_at(const struct kv_command_info *info,
                                            const struct kv_argument *arguments, u32 count,
                                            u32 position)
{
    const struct kv_key_spec *specs = kv_command_keys(info);
    for (size_t i = 0; i < KV_KEY_SPECS_MAX; i++)
        if (covers(&specs[i], arguments, count, position))
            return &specs[i];
    return NULL;
}
