/* memory_commands.c - MEMORY USAGE: what a key costs.
 *
 * It is a read, RAFT.USAGE. Until every server knows that command there are only strings: then the
 * port reads the value with GET and computes the reply. */
#include "server/clients/commands.h"

/* MEMORY USAGE key [SAMPLES count]: there is nothing to take samples of. */
static void usage(struct call *call)
{
    const struct kv_argument *key = &call->arguments[2];
    for (u32 i = 3; i < call->count; i += 2) {
        i64 samples;
        if (!argument_is(&call->arguments[i], "samples") || i + 1 == call->count) {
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
    call->body = dispatch_encode(clients, &prepared);
    call->outcome = CALL_READ;
    call->shape = SHAPE_USAGE;
    call->details = key->size;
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
