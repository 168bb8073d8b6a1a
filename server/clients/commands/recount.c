/* recount.c - see recount.h. */
#include "server/clients/commands/recount.h"

#include "common/memory.h"
#include "common/value.h"
#include "server/clients/push/audience.h"
#include "server/kv/kv_transaction.h"

static bool carries_counts(const struct clients *clients, const struct kv_argument *part)
{
    if (part->data[0] == KV_ANSWERED)
        return false;
    const struct kv_command_info *info = kv_command_info(kv_opcode_of(part->data));
    if ((info->flags & KV_PUBLISHES) != 0)
        return kv_command_count(part->data) == 3;
    return (info->flags & KV_SCRIPTING) != 0 && info->writes && part->data[0] == KV_EXTENDED &&
           clients->configuration.feature >= FEATURE_VOLUME;
}

static void add_recounted(struct clients *clients, const struct kv_argument *part, bool *has_table,
                          struct buffer *commands)
{
    const struct census *census = &clients->feeds.census;
    struct kv_origin origin = kv_origin_of(part->data);
    u32 count = kv_command_count(part->data);
    struct kv_argument *arguments = memory_alloc_zero(count + 1, sizeof(*arguments));
    enum kv_command command;
    struct kv_audience audience;
    u8 digits[VALUE_NUMBER_SIZE];
    int decoded = kv_command_decode(part->data, part->size, &command, arguments, count);
    ASSERT(decoded == (int)count);
    if ((kv_command_info(command)->flags & KV_PUBLISHES) != 0) {
        u32 receivers = audience_count(census, &arguments[0], command == KV_RAFT_SPUBLISH);
        arguments[2] = (struct kv_argument){digits, value_format_number(receivers, digits)};
    } else {
        const struct audience_call call = {command, arguments, count,
                                           clients->configuration.feature, has_table};
        origin.audience = audience_of_script(&clients->feeds.audience, census, &call, &audience);
    }
    kv_transaction_add_from(commands, &clients->options.limits, &origin, command, arguments, count);
    memory_free(arguments);
}

void recount_transaction(struct clients *clients, struct transaction *transaction)
{
    /* Subscriptions cannot change while the port reads one client's pipeline. */
    if (transaction->counted_ns == 0 || transaction->counted_ns == clients->now_ns)
        return;
    const struct buffer *queued = &transaction->commands;
    struct buffer commands = {0};
    struct kv_argument part;
    size_t start = 0;
    transaction->has_table = false;
    for (size_t at = 0; kv_transaction_next(queued->data, queued->size, &at, &part); start = at) {
        if (carries_counts(clients, &part))
            add_recounted(clients, &part, &transaction->has_table, &commands);
        else
            buffer_append(&commands, queued->data + start, at - start);
    }
    buffer_deinit(&transaction->commands);
    transaction->commands = commands;
}
