/* watch_commands.c - RAFT.WATCH, RAFT.UNWATCH and RAFT.EVENTS. See push/watch.h and
 * push/raft_events.h. */
#include <inttypes.h>

#include "server/clients/commands/commands.h"

static void take_state(struct completion *completion)
{
    watch_take_state(&completion->clients->feeds.watches, completion->connection,
                     completion->result.value, completion->result.size);
}

void watch_read_state(struct clients *clients, struct connection *connection, u8 database,
                      const struct kv_argument *arguments)
{
    static const struct continuation then = {.resume = take_state};
    struct submission read = submission_of(clients, connection, database, KV_STATE, arguments, 2);
    read.then = &then;
    submit(clients, connection, &read);
}

/* Returns an error message, or NULL. */
static const char *parse_watch(const struct call *call, struct watch_request *request)
{
    struct kv_history *history = call->clients->feeds.watches.history;
    if (history == NULL)
        return "ERR watch history is disabled on this server (watch-history-bytes)";
    if (call->connection->watch != NULL)
        return "ERR this connection already has a watch: cancel it with RAFT.UNWATCH";
    request->with_progress =
        call->count > 2 && kv_word_is(&call->arguments[call->count - 1], "progress");
    u32 count = call->count - (request->with_progress ? 1U : 0U);
    request->with_state = count == 2;
    if (request->with_state)
        request->revision = kv_history_through(history);
    else if (count != 4 || !kv_word_is(&call->arguments[2], "from"))
        return "ERR syntax error: RAFT.WATCH prefix [FROM revision] [PROGRESS]";
    else if (!argument_number(&call->arguments[3], &request->revision))
        return "ERR value is not an integer or out of range";
    return NULL;
}

/* Replies with the cluster's UUID, and the revision after which changes are sent. */
void command_run_raft_watch(struct call *call)
{
    struct clients *clients = call->clients;
    struct watch_request request = {.prefix = &call->arguments[1]};
    const char *error = parse_watch(call, &request);
    if (error != NULL) {
        reply_error(&call->reply, "%s", error);
        return;
    }
    if (!watch_begin(&clients->feeds.watches, call->connection, &request, port_watch_clock(clients),
                     &call->reply))
        return;
    dispatch_take_members(clients);
    reply_array(&call->reply, 2);
    reply_format(&call->reply, "%016" PRIx64, clients->configuration.incarnation);
    reply_integer(&call->reply, (i64)request.revision);
}

void command_run_raft_unwatch(struct call *call)
{
    watch_forget(&call->clients->feeds.watches, call->connection);
    reply_simple(&call->reply, "OK");
}

/* RAFT.EVENTS [kind ...] selects these kinds, or all. RAFT.EVENTS off selects none. */
void command_run_raft_events(struct call *call)
{
    struct raft_events *events = &call->clients->feeds.events;
    bool off = call->count == 2 && kv_word_is(&call->arguments[1], "off");
    u32 kinds = call->count == 1 ? UINT32_MAX : 0;
    raft_events_work(events); /* earlier events go to the earlier selection */
    for (u32 i = 1; i < call->count && !off; i++) {
        u32 kind = raft_events_kind(&call->arguments[i]);
        if (kind == 0) {
            char word[64];
            (void)argument_text(&call->arguments[i], word, sizeof(word));
            reply_error(&call->reply, "ERR unknown event kind '%s'", word);
            return;
        }
        kinds |= kind;
    }
    raft_events_select(events, call->connection, kinds);
    reply_simple(&call->reply, "OK");
}
