/* quota_commands.c - maxmemory in CONFIG. Unlike other settings it is replicated, so
 * CONFIG SET becomes a write, which is acknowledged once this server has applied it. */
#include "server/clients/commands/commands.h"

u64 quota_maxmemory(const struct clients *clients)
{
    return clients->options.quota != NULL ? atomic_load(&clients->options.quota->maxmemory) : 0;
}

/* `position`: of the word "maxmemory". Returns an error message, or NULL. */
static const char *parse_pairs(const struct call *call, u32 position, u64 *maxmemory)
{
    char text[64];
    for (u32 i = 2; i < call->count; i += 2) {
        if (i == position)
            continue;
        if (!kv_word_is(&call->arguments[i], "maxmemory-policy"))
            return "maxmemory applies to the whole cluster; set it in a separate command";
        if (!kv_word_is(&call->arguments[i + 1], "noeviction"))
            return MAXMEMORY_NO_EVICTION;
    }
    bool valid = argument_text(&call->arguments[position + 1], text, sizeof(text)) &&
                 maxmemory_parse(text, maxmemory);
    return valid ? NULL : MAXMEMORY_SYNTAX;
}

static void submit_maxmemory(struct call *call, u64 maxmemory)
{
    const struct kv_command_info *info = kv_command_info(KV_RAFT_MAXMEMORY);
    struct buffer text;
    if (!dispatch_check_level(call->clients, "config set maxmemory", info->level, call->reply.to))
        return;
    buffer_init(&text);
    maxmemory_format(maxmemory, &text);
    const struct kv_argument argument = {text.data, (u32)text.size};
    const struct prepared command = {.timed = {.info = info, .arguments = &argument, .count = 1}};
    call_submit(call, (struct submission){.class = COMMAND_WRITE,
                                          .body = dispatch_encode(call->clients, &command),
                                          .by_own_log = true});
    buffer_deinit(&text);
}

bool quota_config_set(struct call *call)
{
    u32 position = 2;
    u64 maxmemory = MAXMEMORY_AUTO;
    while (position < call->count && !kv_word_is(&call->arguments[position], "maxmemory"))
        position += 2;
    if (position == call->count)
        return false;
    const char *error = parse_pairs(call, position, &maxmemory);
    if (call->clients->options.admin_only)
        reply_error(&call->reply, ADMIN_ONLY_ERROR);
    else if (error != NULL)
        reply_error(&call->reply,
                    "ERR CONFIG SET failed (possibly related to argument 'maxmemory') - %s", error);
    else
        submit_maxmemory(call, maxmemory);
    return true;
}
