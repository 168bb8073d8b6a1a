/* blocked.c - see blocked.h. */
#include "server/clients/requests/blocked.h"

#include "common/memory.h"
#include "common/value.h"

static const char stale_error[] = "CLUSTERDOWN this server is not receiving changes from a leader, "
                                  "use another server; nothing was executed";

static void release(struct waiters *waiters, struct connection *connection, bool served)
{
    blocking_steps_end(&connection->blocked->steps, waiters, served);
    memory_free(connection->blocked);
    connection->blocked = NULL;
    connection->holdings.blocked = 0;
}

void blocked_forget(struct waiters *waiters, struct connection *connection)
{
    if (connection->blocked != NULL)
        release(waiters, connection, false);
}

void blocked_finish(struct clients *clients, struct blocked *blocked, struct buffer *reply,
                    bool served)
{
    struct connection *connection = blocked->connection;
    /* As in Redis, the time spent waiting for data does not count. */
    command_times_note(&clients->times, (u16)blocked->steps.info->command,
                       clients->now_ns - blocked->active_ns, reply->data[0] == '-');
    if (blocked->muted)
        buffer_clear(reply);
    release(&clients->feeds.waiters, connection, served);
    if (connection->replies.wait == WAIT_BLOCKED)
        replies_set_wait(&connection->replies, WAIT_ALL);
}

void blocked_finish_idle(struct clients *clients, struct blocked *blocked,
                         struct command_outcome outcome)
{
    struct connection *connection = blocked->connection;
    blocked->active_ns = clients->now_ns;
    blocked_finish(clients, blocked, &clients->reply, false);
    const struct slot_reply reply = slot_reply_of(&clients->reply, outcome);
    if (reply.size > 0 || outcome.failed)
        replies_put_local(&connection->replies, &reply, false);
    push_schedule(&clients->feeds.push, connection);
}

void blocked_fail_stale(struct clients *clients, struct connection *connection)
{
    buffer_clear(&clients->reply);
    value_error(&clients->reply, "%s", stale_error);
    blocked_finish_idle(clients, connection->blocked, outcome_of_failure(COMMAND_LEADER_LOST));
}

void blocked_fail_stopping(struct clients *clients, struct connection *connection)
{
    buffer_clear(&clients->reply);
    value_error(&clients->reply, BLOCKED_STOPPING_ERROR);
    blocked_finish_idle(clients, connection->blocked, (struct command_outcome){0});
}

bool blocked_is_waiting(const struct connection *connection)
{
    return connection->blocked != NULL && connection->blocked->steps.waiter.has_waited;
}

bool blocked_is_attempting(const struct connection *connection)
{
    return connection->blocked != NULL && connection->blocked->steps.waiter.state == WAITER_BUSY;
}

bool blocked_unblock(struct waiters *waiters, struct connection *connection, bool with_error)
{
    struct blocked *blocked = connection->blocked;
    if (blocked == NULL)
        return false;
    blocked->unblock_with_error = with_error;
    waiters_expire(waiters, &blocked->steps.waiter);
    return true;
}
