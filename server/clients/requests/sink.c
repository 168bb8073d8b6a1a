/* sink.c - receives the server thread's replies and wakes the client port.
 *
 * The sink runs in the server thread. It takes two locks, one after the other, never one in the
 * other: the connection's, to put the answer in its place; and the lists', to remember whom to
 * send to or whom to hand to the port. */
#include "common/clock.h"
#include "common/loans.h"
#include "common/memory.h"
#include "common/value.h"
#include "server/clients/access/redact.h"
#include "server/clients/clients.h"
#include "server/clients/requests/locations.h"
#include "server/clients/requests/timing.h"

constexpr u32 FLUSHED_LINKS_MAX = 32;

static struct clients *clients_of(struct command_sink *sink)
{
    return CONTAINER_OF(sink, struct clients, sink);
}

void clients_wake(void *context)
{
    const struct clients *clients = context;
    poller_wake(&clients->poller);
}

static void clients_notice(struct clients *clients, struct connection *connection, u32 notice)
{
    if (notice == NOTICE_NONE)
        return;
    bool wake = false;
    connection_hold(connection, notice == (NOTICE_DIRTY | NOTICE_PORT) ? 2 : 1);
    mutex_lock(&clients->shared.lock);
    if (notice & NOTICE_DIRTY) {
        connection->dirty_next = clients->shared.dirty_first;
        clients->shared.dirty_first = connection;
    }
    if (notice & NOTICE_PORT) {
        wake = clients->shared.port_first == NULL;
        connection->port_next = clients->shared.port_first;
        clients->shared.port_first = connection;
    }
    mutex_unlock(&clients->shared.lock);
    if (wake)
        clients_wake(clients);
}

static void deliver(struct clients *clients, struct command *command, struct slot_reply reply)
{
    struct connection *connection = command->owner;
    clients_note_answer(clients, command, reply.size > 0 && reply.value[0] == '-');
    u8 *redacted = NULL;
    if (command->class == COMMAND_BACKUP && command_backup_order(command).last.index == 0 &&
        !command_backup_order(command).archives) {
        redacted = memcpy(memory_alloc(reply.size), reply.value, reply.size);
        redact_log_reply(redacted, reply.size);
        reply.value = redacted;
    }
    if (command->is_applied)
        replies_hold(&connection->replies, command->slot, command->wait_index);
    u32 notice = replies_deliver(&connection->replies, command, &reply);
    memory_free(redacted);
    clients_notice(clients, connection, notice);
    connection_release(connection, 1);
    command_destroy(command);
}

static void sink_answer(struct command_sink *sink, struct command *command, const u8 *answer,
                        size_t size)
{
    deliver(clients_of(sink), command, (struct slot_reply){.value = answer, .size = size});
}

static void sink_answer_large(struct command_sink *sink, struct command *command,
                              struct buffer *text, bool may_take, const struct loans *loans)
{
    struct slot_reply reply = slot_reply_of(text, (struct command_outcome){0});
    reply.loans = loans->bytes > 0 ? loans : NULL;
    reply.spare = may_take ? text : NULL;
    deliver(clients_of(sink), command, reply);
}

static void sink_fail(struct command_sink *sink, struct command *command,
                      const struct failure *failure)
{
    struct buffer text = {0};
    failure_value(failure, &text);
    deliver(clients_of(sink), command, slot_reply_of(&text, outcome_of_failure(failure->why)));
    buffer_deinit(&text);
}

/* Mostly a client's commands stand together, as they were read: so they take its lock once. */
static void sink_answer_all(struct command_sink *sink, struct command_list *commands,
                            const u8 *answers)
{
    struct clients *clients = clients_of(sink);
    struct connection *first = NULL;
    struct connection *last = NULL;
    clients_note_answers(clients, commands, answers);
    while (commands->first != NULL) {
        struct connection *connection = commands->first->owner;
        u32 count;
        u32 notice = replies_deliver_all(&connection->replies, commands->first, &answers, &count);
        clients_notice(clients, connection, notice & ~(u32)NOTICE_DIRTY);
        if (notice & NOTICE_DIRTY) {
            connection_hold(connection, 1);
            connection->dirty_next = first;
            first = connection;
            last = last != NULL ? last : connection;
        }
        for (u32 i = 0; i < count; i++)
            command_destroy(command_list_take(commands));
        connection_release(connection, count);
    }
    if (first == NULL)
        return;
    mutex_lock(&clients->shared.lock);
    last->dirty_next = clients->shared.dirty_first;
    clients->shared.dirty_first = first;
    mutex_unlock(&clients->shared.lock);
}

/* The slot of the command's first key; commands without keys count as slot 0. */
static u32 slot_of_command(const struct command *command)
{
    enum kv_command kind = KV_NONE;
    struct kv_argument words[KV_STREAMS_POSITION_MAX + 1]; /* includes the first key */
    const struct kv_argument body = kv_unwrap(command->body.data, command->body.size);
    int count = kv_command_decode(body.data, body.size, &kind, words, ARRAY_LENGTH(words));
    for (int i = 0; i < count; i++)
        if (kv_command_is_key(kv_command_info(kind), words, kv_command_count(body.data), (u32)i))
            return cluster_slot(words[i].data, words[i].size);
    return 0;
}

static void sink_redirect(struct command_sink *sink, struct command *command, server_id leader)
{
    struct clients *clients = clients_of(sink);
    const struct member *member = configuration_member(&clients->shared.newest, leader);
    if (member == NULL || member->client_address[0] == '\0') {
        command_fail(command, COMMAND_NO_LEADER);
        return;
    }
    struct buffer value;
    buffer_init(&value);
    value_error(&value, "MOVED %u %s", slot_of_command(command), member->client_address);
    sink_answer(sink, command, value.data, value.size);
    buffer_deinit(&value);
}

/* The list has the newest first; but the client that has waited longest should hear first. */
static struct connection *oldest_first(struct connection *dirty)
{
    struct connection *first = NULL;
    while (dirty != NULL) {
        struct connection *connection = dirty;
        dirty = connection->dirty_next;
        connection->dirty_next = first;
        first = connection;
    }
    return first;
}

/* Links that have got their lanes' output. Few gateways share a pile of replies. */
struct flushed_links {
    struct connection *links[FLUSHED_LINKS_MAX]; /* each with a reference */
    u32 count;
};

static void flush_links(struct clients *clients, struct flushed_links *flushed, u64 *sent_bytes)
{
    for (u32 i = 0; i < flushed->count; i++) {
        struct connection *link = flushed->links[i];
        clients_notice(clients, link, replies_flush(&link->replies, sent_bytes));
        connection_release(link, 1);
    }
    flushed->count = 0;
}

static void note_link(struct flushed_links *flushed, struct connection *link)
{
    for (u32 i = flushed->count; i > 0; i--)
        if (flushed->links[i - 1] == link)
            return;
    connection_hold(link, 1);
    flushed->links[flushed->count++] = link;
}

void clients_flush(struct clients *clients)
{
    struct flushed_links flushed;
    flushed.count = 0;
    mutex_lock(&clients->shared.lock);
    struct connection *first = clients->shared.dirty_first;
    clients->shared.dirty_first = NULL;
    mutex_unlock(&clients->shared.lock);
    first = oldest_first(first);
    u64 sent_bytes = 0;
    while (first != NULL) {
        struct connection *connection = first;
        first = connection->dirty_next;
        u32 notice = replies_flush(&connection->replies, &sent_bytes);
        clients_notice(clients, connection, notice & ~(u32)NOTICE_LINK);
        if (notice & NOTICE_LINK)
            note_link(&flushed, connection_link(connection));
        if (flushed.count == FLUSHED_LINKS_MAX)
            flush_links(clients, &flushed, &sent_bytes);
        connection_release(connection, 1);
    }
    flush_links(clients, &flushed, &sent_bytes);
    atomic_fetch_add_explicit(&clients->account.output_bytes, sent_bytes, memory_order_relaxed);
    if (flow_wants_wake(&clients->flow))
        clients_wake(clients);
}

static void sink_flush(struct command_sink *sink)
{
    clients_flush(clients_of(sink));
}

static void sink_tell_status(struct command_sink *sink, struct command *command,
                             const struct server_status *status)
{
    struct connection *connection = command->owner;
    clients_note_answer(clients_of(sink), command, false);
    clients_notice(clients_of(sink), connection,
                   replies_deliver_status(&connection->replies, command->slot, status));
    connection_release(connection, 1);
    command_destroy(command);
}

/* The port may not have run since the thaw. */
static bool has_met_freeze(const struct clients *clients, const struct command *command)
{
    u64 limit_ns = thaw_freeze_ns(clients);
    u64 round_ns = clients->thaw.round_ns; /* first: the port stores it last */
    return limit_ns != 0 && clients->shared.newest.count > 1 &&
           (command->was_frozen || clock_monotonic_ns() > round_ns + limit_ns ||
            clients->thaw.thawed_ns > command->arrived_ns);
}

/* Only a patient write is still resent this late. Its client may have written elsewhere since. */
static bool is_resent_late(const struct clients *clients, const struct command *command)
{
    return command->is_patient && command->again &&
           clock_monotonic_ns() > command->arrived_ns + clients->tunables.leader_wait_ns;
}

/* A pop would take a job for nobody. For other writes, see port/thaw.c. */
static bool sink_is_abandoned(struct command_sink *sink, const struct command *command)
{
    struct connection *connection = command->owner;
    return (command->is_pop || is_resent_late(clients_of(sink), command) ||
            (command->takes_turns && has_met_freeze(clients_of(sink), command))) &&
           connection_has_left(connection);
}

const struct command_sink_ops clients_sink_ops = {.answer = sink_answer,
                                                  .answer_large = sink_answer_large,
                                                  .answer_all = sink_answer_all,
                                                  .fail = sink_fail,
                                                  .redirect = sink_redirect,
                                                  .flush = sink_flush,
                                                  .is_abandoned = sink_is_abandoned,
                                                  .tell_status = sink_tell_status};
