/* prerequisite.c - see prerequisite.h. */
#include "server/clients/requests/prerequisite.h"

static void take_reply(struct completion *completion)
{
    bool is_met = completion->size > 0 && completion->value[0] != '-';
    enum command_failure why =
        completion->argument == COMMAND_READ ? COMMAND_STALLED : COMMAND_UNKNOWN_OUTCOME;
    completion->connection->prerequisite = is_met ? PREREQUISITE_MET : PREREQUISITE_FAILED;
    if (completion->size == 0)
        failure_value(&(struct failure){.why = why}, completion->reply.to);
    else if (!is_met)
        buffer_append(completion->reply.to, completion->value, completion->size);
}

/* `write` is NULL for a barrier. */
static bool require(struct call *call, const struct prepared *write)
{
    static const struct continuation then = {.resume = take_reply};
    if (call->connection->prerequisite == PREREQUISITE_MET)
        return true;
    if (dispatch_refuses(call->clients, call->connection))
        return false;
    struct submission submission = {.class = COMMAND_READ, .then = &then};
    if (write != NULL) {
        submission.class = COMMAND_WRITE;
        submission.body = dispatch_encode(call->clients, write);
        submission.by_own_log = true;
    }
    submission.argument = submission.class;
    call->connection->prerequisite = PREREQUISITE_PENDING;
    submit(call->clients, call->connection, &submission);
    return false;
}

bool prerequisite_barrier(struct call *call)
{
    return require(call, NULL);
}

bool prerequisite_write(struct call *call, enum kv_command command,
                        const struct kv_argument *argument)
{
    const struct prepared write = {
        .timed = {.info = kv_command_info(command), .arguments = argument, .count = 1}};
    return require(call, &write);
}

bool prerequisite_prepared(struct call *call, const struct prepared *write)
{
    return require(call, write);
}
