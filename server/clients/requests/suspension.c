/* suspension.c - see suspension.h. */
#include "server/clients/requests/suspension.h"

#include "common/memory.h"

static void keep_result(struct completion *completion)
{
    struct suspension *suspension = completion->connection->suspension;
    suspension->is_in_flight = false;
    suspension->outcome = completion->result.outcome;
    buffer_clear(&suspension->result);
    buffer_append(&suspension->result, completion->result.value, completion->result.size);
}

void suspension_submit(struct clients *clients, struct connection *connection,
                       enum suspension_step step, struct submission submission)
{
    static const struct continuation then = {.resume = keep_result};
    ASSERT(!suspension_is_in_flight(connection));
    if (connection->suspension == NULL)
        connection->suspension = memory_alloc_zero(1, sizeof(*connection->suspension));
    connection->suspension->step = step;
    connection->suspension->is_in_flight = true;
    suspension_begin(connection);
    submission.then = &then;
    submit(clients, connection, &submission);
}

/* ---- prerequisites ---- */

bool prerequisite_prepared(struct call *call, const struct prepared *write)
{
    const struct suspension *suspension = call->connection->suspension;
    if (suspension_follows(call->connection, STEP_PREREQUISITE)) {
        if (suspension->result.data[0] != '-')
            return true;
        buffer_append(call->reply.to, suspension->result.data, suspension->result.size);
        call->outcome = suspension->outcome;
        return false;
    }
    if (call_is_refused(call))
        return false;
    struct submission submission = {.class = COMMAND_READ}; /* an empty read is a barrier */
    if (write != NULL)
        submission = (struct submission){.class = COMMAND_WRITE,
                                         .body = dispatch_encode(call->clients, write),
                                         .by_own_log = true};
    suspension_submit(call->clients, call->connection, STEP_PREREQUISITE, submission);
    return false;
}

bool prerequisite_barrier(struct call *call)
{
    return prerequisite_prepared(call, NULL);
}

bool prerequisite_write(struct call *call, enum kv_command command,
                        const struct kv_argument *argument)
{
    const struct prepared write = {
        .timed = {.info = kv_command_info(command), .arguments = argument, .count = 1}};
    return prerequisite_prepared(call, &write);
}
