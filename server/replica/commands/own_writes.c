/* own_writes.c - see own_writes.h. */
#include "server/replica/commands/own_writes.h"

#include "server/replica/commands/answers.h"
#include "server/replica/commands/pending.h"

struct command *own_writes_take_writer(struct server *server, struct leader_pending *lead,
                                       struct entry_id id, u64 serial)
{
    struct command *writer = lead != NULL ? pending_writer_of(lead, id.index) : NULL;
    if (writer != NULL || serial == 0)
        return writer;
    if (lead != NULL) /* what it has appended itself it finds by the index */
        return id.term != server->raft.current_term ? pending_take_executed(lead, serial) : NULL;
    writer = forwarding_take_executed(&server->forwarding, serial);
    if (writer == NULL)
        writer = command_list_take_write(&server->patient, serial);
    return writer != NULL ? writer : command_list_take_write(&server->parked, serial);
}

bool own_writes_may_await(const struct server *server, const struct leader_pending *lead, u64 index,
                          u64 serial)
{
    if (lead != NULL)
        return serial != 0 ||
               (lead->writes.first != NULL && lead->writes.first->wait_index <= index);
    return serial != 0 &&
           (server_parked_count(server) > 0 || forwarding_may_await(&server->forwarding, serial));
}

/* Serials deduplicate only within a session, so a write that a leader may already have taken must
 * never be retried in another. */
static bool session_has_ended(const struct raft *raft, const struct command *command)
{
    return command->again && command->session != raft_own_session(raft);
}

bool own_writes_is_passed(const struct server *server, const struct command *command)
{
    return raft_has_passed(&server->raft, command->serial) ||
           session_has_ended(&server->raft, command);
}

bool own_writes_end_passed(struct server *server, struct command *command)
{
    if (command->class != COMMAND_WRITE || command->forwarded)
        return false;
    if (!own_writes_is_passed(server, command))
        return false;
    bool ended = session_has_ended(&server->raft, command);
    bool skipped = !ended && command->serial <= server->skipped_serial;
    server->answers_lost += skipped;
    /* What was executed has been answered; this one was refused, and its taker was not told. */
    command->again = ended;
    server_fail(server, command, skipped ? COMMAND_ANSWER_LOST : COMMAND_BUSY);
    return true;
}

bool own_writes_end_abandoned(struct server *server, struct command *command)
{
    if (command->class != COMMAND_WRITE || command->forwarded)
        return false;
    struct command_sink *sink = command->sink;
    bool is_delayed =
        command->again || command->was_frozen ||
        server->loop_time.began_ns > command->arrived_ns + server->raft.election_timeout_ns_max;
    if (!is_delayed || sink->ops->is_abandoned == NULL || !sink->ops->is_abandoned(sink, command))
        return false;
    server_fail(server, command, command->is_pop ? COMMAND_LEADER_LOST : COMMAND_STALLED);
    return true;
}

void own_writes_note_skipped(struct server *server)
{
    const struct session *session = sessions_of(&server->raft.sessions, server->raft.self);
    forwarding_note_session(&server->forwarding, &server->raft);
    if (raft_own_session(&server->raft) != 0)
        server->skipped_serial = session->last;
}
