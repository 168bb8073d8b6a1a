/* barrier.c - see barrier.h. */
#include "server/replica/commands/barrier.h"

#include "common/clock.h"
#include "common/value.h"
#include "server/replica/commands/answers.h"
#include "server/replica/commands/read_index_format.h"
#include "server/replica/stored_state.h"

bool barrier_is(const struct command *command)
{
    return command->class == COMMAND_READ && command->body.size == 0;
}

void barrier_reply(const struct raft *raft, const struct command *barrier,
                   const struct machine_context *context, struct buffer *reply)
{
    if (!barrier->forwarded || !read_index_is_known(raft)) {
        value_integer(reply, (i64)raft->last_applied);
        return;
    }
    const struct read_index index = {
        .applied = {.term = log_term_at(&raft->log, raft->last_applied),
                    .index = raft->last_applied},
        .time_ns = context->time_ns,
        .date_ms = context->date_ms};
    read_index_encode(&index, reply);
}

void barrier_hold(struct server *server, struct command *command, const u8 *answer, size_t size)
{
    struct value value;
    u64 index = 0;
    bool known = value_read(answer, size, &value) == size && value.kind == VALUE_INTEGER;
    for (size_t i = 0; known && i < value.size; i++)
        index = index * 10 + (u64)(value.data[i] - '0');
    struct read_index read_index;
    if (read_index_decode(answer, size, &read_index)) {
        index = read_index.applied.index;
    } else if (!known) { /* a leader of an older version takes it for a question */
        server_answer(server, command, answer, size);
        return;
    }
    command->wait_index = index;
    command_list_put(&server->barriers, command);
}

void barrier_settle(struct server *server)
{
    if (server->barriers.first == NULL)
        return;
    struct command_list waiting = server->barriers;
    struct command *command;
    u64 now_ns = clock_monotonic_ns();
    server->barriers = (struct command_list){0};
    while ((command = command_list_take(&waiting)) != NULL) {
        if (command->wait_index <= server->raft.last_applied && stored_state_is_current(server)) {
            buffer_clear(&server->answer);
            value_integer(&server->answer, (i64)server->raft.last_applied);
            server_answer_applied(server, command, server->raft.last_applied, server->answer.data,
                                  server->answer.size);
        } else if (now_ns >= server_deadline_ns(server, command)) {
            server_fail(server, command, COMMAND_BEHIND);
        } else {
            command_list_put(&server->barriers, command);
        }
    }
}

void barrier_end(struct server *server)
{
    struct command *command;
    while ((command = command_list_take(&server->barriers)) != NULL)
        server_fail(server, command, COMMAND_STOPPING);
}
