/* memory_commands.c - MEMORY USAGE: what a key costs.
 *
 * It is a read, RAFT.USAGE. Until every server knows that command there are only strings: then the
 * port reads the value with GET and computes the reply. */
#include <inttypes.h>
#include <stdio.h>

#include "common/value.h"
#include "server/clients/commands/commands.h"

/* Replaces the value that GET has returned by its size in memory. */
static void measure_value(struct watched *watched, u32 key_size, struct filtered_reply *filtered)
{
    (void)watched;
    struct slot_reply *reply = &filtered->reply;
    struct value value;
    if (value_read(reply->value, reply->size, &value) != reply->size || value.kind != VALUE_BYTES)
        return;
    reply->size = (size_t)snprintf(filtered->storage, sizeof(filtered->storage), ":%" PRIu64 "\r\n",
                                   kv_memory_usage(key_size, (u32)value.size));
    reply->value = (const u8 *)filtered->storage;
}

/* MEMORY USAGE key [SAMPLES count]: there is nothing to take samples of. */
static void usage(struct call *call)
{
    const struct kv_argument *key = &call->arguments[2];
    for (u32 i = 3; i < call->count; i += 2) {
        i64 samples;
        if (!kv_word_is(&call->arguments[i], "samples") || i + 1 == call->count) {
            reply_error(&call->reply, "ERR syntax error");
            return;
        }
        if (!argument_integer(&call->arguments[i + 1], &samples)) {
            reply_error(&call->reply, "ERR value is not an integer or out of range");
            return;
        }
        if (samples < 0) {
            reply_error(&call->reply, "ERR syntax error");
            return;
        }
    }
    struct clients *clients = call->clients;
    dispatch_take_members(clients);
    const struct kv_command_info *get = kv_command_info(KV_RAFT_USAGE);
    if (clients->configuration.feature < get->level)
        get = kv_command_info(KV_GET);
    if (!kv_command_check(&clients->options.limits, get, key, 1, &clients->reply))
        return;
    struct prepared prepared;
    dispatch_prepare(clients, call->connection, call->connection->database, get, key, 1, &prepared);
    static const struct continuation then = {.filter = measure_value};
    call_submit(call, (struct submission){.class = COMMAND_READ,
                                          .body = dispatch_encode(clients, &prepared),
                                          .then = &then,
                                          .argument = key->size});
}

void command_run_memory(struct call *call)
{
    static const struct subcommand subcommands[] = {
        {"usage", -3, usage, "USAGE <key> [SAMPLES <count>]",
         "Returns the bytes of memory used by a key and its value."},
    };
    static const struct container container = {"MEMORY", subcommands, ARRAY_LENGTH(subcommands)};
    call_subcommand(call, &container);
}
