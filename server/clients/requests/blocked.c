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
    connection->blocked_memory = 0;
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
    release(&clients->waiters, connection, served);
    if (connection->wait == WAIT_BLOCKED)
        connection_set_wait(connection, WAIT_ALL);
}

void blocked_finish_idle(struct clients *clients, struct blocked *blocked)
{
    struct connection *connection = blocked->connection;
    blocked->active_ns = clients->now_ns;
    blocked_finish(clients, blocked, &clients->reply, false);
    if (clients->reply.size > 0)
        connection_answer_local(connection, clients->reply.data, clients->reply.size);
    push_schedule(&clients->push, connection);
}

void blocked_fail_stale(struct clients *clients, struct connection *connection)
{
    if (connection->blocked == NULL || connection->blocked->steps.waiter.state == WAITER_BUSY)
        return;
    buffer_clear(&clients->reply);
    value_error(&clients->reply, "%s", stale_error);
    blocked_finish_idle(clients, connection->blocked);
}

bool blocked_is_waiting(const struct connection *connection)
{
    return connection->blocked != NULL && connection->blocked->steps.waiter.has_waited;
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
