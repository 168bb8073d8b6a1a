/* logged_write.c - see logged_write.h. */
#include "tools/raftctl/backup/logged_write.h"

#include "common/memory.h"
#include "server/kv/kv_transaction.h"

static void visit_command(struct kv_argument encoded, bool in_transaction,
                          void (*visit)(void *context, const struct logged_write *write),
                          void *context)
{
    if (encoded.size < KV_ENCODING_HEADER_SIZE || encoded.data[0] == KV_ANSWERED)
        return;
    u32 capacity = (u32)u64_min(kv_command_count(encoded.data), encoded.size / sizeof(u32));
    struct kv_argument *arguments = memory_alloc_zero(capacity + 1, sizeof(arguments[0]));
    enum kv_command command = KV_NONE;
    int count = kv_command_decode(encoded.data, encoded.size, &command, arguments, capacity);
    if (count >= 0 && kv_command_info(command)->writes) {
        struct logged_write write = {.database = kv_origin_of(encoded.data).database,
                                     .in_transaction = in_transaction};
        if (command != KV_RAFT_DO || kv_do_parse(arguments, (u32)count, &write.call) != NULL)
            write.call = (struct kv_do){
                .info = kv_command_info(command), .arguments = arguments, .count = (u32)count};
        visit(context, &write);
    }
    memory_free(arguments);
}

void logged_writes_visit(const struct entry *entry,
                         void (*visit)(void *context, const struct logged_write *write),
                         void *context)
{
    const struct kv_argument whole = kv_unwrap(entry->payload, entry->payload_size);
    struct kv_argument part;
    if (entry->type != ENTRY_COMMAND)
        return;
    if (!kv_transaction_is(whole.data, whole.size)) {
        visit_command(whole, false, visit, context);
        return;
    }
    size_t at = kv_transaction_first(whole.data, whole.size);
    while (kv_transaction_next(whole.data, whole.size, &at, &part))
        visit_command(part, true, visit, context);
}

bool logged_write_is_key(const struct logged_write *write, u32 position)
{
    return kv_command_is_key(write->call.info, write->call.arguments, write->call.count, position);
}

bool logged_write_is_flush(const struct logged_write *write)
{
    enum kv_command command = write->call.info->command;
    return command == KV_FLUSHALL || command == KV_FLUSHDB;
}

bool logged_write_is_script(const struct logged_write *write)
{
    enum kv_command command = write->call.info->command;
    return command == KV_EVAL || command == KV_EVALSHA;
}

void key_patterns_add(struct key_patterns *patterns, const char *text, struct argp_state *state)
{
    if (patterns->count == KEY_PATTERNS_MAX)
        argp_error(state, "expected at most %d patterns", KEY_PATTERNS_MAX);
    else
        patterns->items[patterns->count++] =
            (struct kv_argument){(const u8 *)text, (u32)strlen(text)};
}

bool key_patterns_match(const struct key_patterns *patterns, const struct kv_argument *key)
{
    for (u32 i = 0; i < patterns->count; i++) {
        u64 steps = UINT64_MAX;
        if (kv_argument_equals(&patterns->items[i], key) ||
            kv_glob_match(&patterns->items[i], key, &steps))
            return true;
    }
    return false;
}
