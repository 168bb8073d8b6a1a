/* answers.c - see answers.h. */
#include "server/replica/commands/answers.h"

enum {
    GATHERED_ANSWER_MAX = 4 * 1024, /* a larger one goes to its sink alone, and is copied less */
    GATHERED_BYTES_MAX = 64 * 1024
};

static void give_gathered(struct server *server)
{
    struct gathered_answers *gathered = &server->gathered;
    if (gathered->commands.first == NULL)
        return;
    struct command_sink *sink = gathered->commands.first->sink;
    sink->ops->answer_all(sink, &gathered->commands, gathered->bytes.data);
    ASSERT(gathered->commands.first == NULL);
    buffer_clear(&gathered->bytes);
}

static void gather(struct server *server, struct command *command, const u8 *answer, size_t size)
{
    struct gathered_answers *gathered = &server->gathered;
    const struct command *first = gathered->commands.first;
    if ((first != NULL && first->sink != command->sink) ||
        gathered->bytes.size >= GATHERED_BYTES_MAX)
        give_gathered(server);
    command->answer_size = (u32)size;
    command_list_put(&gathered->commands, command);
    buffer_append(&gathered->bytes, answer, size);
}

struct command *server_next_command(struct server *server, struct command_list *commands)
{
    struct command *command;
    while ((command = command_list_take(commands)) != NULL) {
        if (command->is_local_read)
            command_list_put(&server->local_reads.waiting, command);
        else if (divergence_is_quarantined(&server->raft.divergence) &&
                 (command->class == COMMAND_READ || command->class == COMMAND_WRITE))
            server_fail(server, command, COMMAND_DIVERGED);
        else
            break;
    }
    return command;
}

void server_flush_answers(struct server *server)
{
    give_gathered(server);
    for (u32 i = 0; i < server->sink_count; i++)
        server->sinks[i]->ops->flush(server->sinks[i]);
    server->sink_count = 0;
}

static void note_sink(struct server *server, const struct command *command)
{
    /* A forwarded command's sink ends with its last answer, and has nothing to flush. */
    if (command->forwarded)
        return;
    for (u32 i = 0; i < server->sink_count; i++) {
        if (server->sinks[i] == command->sink)
            return;
    }
    if (server->sink_count == SERVER_SINKS_MAX)
        server_flush_answers(server);
    server->sinks[server->sink_count++] = command->sink;
}

void server_answer(struct server *server, struct command *command, const u8 *answer, size_t size)
{
    note_sink(server, command);
    if (command->sink->ops->answer_all != NULL && size <= GATHERED_ANSWER_MAX)
        gather(server, command, answer, size);
    else
        command_answer(command, answer, size);
}

void server_answer_large(struct server *server, struct command *read, bool may_take,
                         const struct loans *loans)
{
    note_sink(server, read);
    read->sink->ops->answer_large(read->sink, read, &server->answer, may_take, loans);
}

void server_answer_applied(struct server *server, struct command *command, u64 index,
                           const u8 *answer, size_t size)
{
    note_sink(server, command);
    give_gathered(server);
    command->is_applied = true;
    command->wait_index = index;
    command_answer(command, answer, size);
}

void server_decline(struct server *server, struct command *local_read)
{
    note_sink(server, local_read);
    command_answer(local_read, (const u8 *)"", 0);
}

void server_fail(struct server *server, struct command *command, enum command_failure failure)
{
    note_sink(server, command);
    command_fail(command, failure);
}

bool server_relay_failure(struct server *server, struct command *command, const u8 *reply,
                          size_t size)
{
    struct command_sink *sink = command->sink;
    struct failure failure;
    if (command->has_result || sink->ops->fail == NULL || !failure_parse(reply, size, &failure))
        return false;
    note_sink(server, command);
    give_gathered(server);
    sink->ops->fail(sink, command, &failure);
    return true;
}

void server_fail_order(struct server *server, struct command *command, enum transfer_result result,
                       server_id about)
{
    note_sink(server, command);
    command_fail_order(command, result, about);
}

void server_tell_status(struct server *server, struct command *command,
                        const struct server_status *status)
{
    note_sink(server, command);
    command_tell_status(command, status);
}

void server_redirect(struct server *server, struct command *command)
{
    note_sink(server, command);
    command_redirect(command, server->raft.leader);
}
