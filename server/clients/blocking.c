/* blocking.c - see blocking.h. */
#include "server/clients/blocking.h"

#include "common/memory.h"
#include "common/value.h"
#include "server/clients/blocked.h"

enum {
    STREAM_ID_SIZE = 2 * VALUE_NUMBER_SIZE + 1,
    STEPS_PER_ROUND = 1024,  /* then other clients get their turn */
    CHECK_INTERVAL_MS = 1000 /* a new setting or member can move the time at which state is stale */
};

static const char closing_error[] = "UNBLOCKED the connection is closing; nothing was executed";

static struct kv_argument *keys_of(struct blocked *blocked)
{
    return &blocked->words[1 + blocked->form.first_key];
}

static struct kv_argument *unresolved_id(struct blocked *blocked)
{
    return &keys_of(blocked)[blocked->form.key_count + blocked->resolved];
}

static enum blocked_step first_step(struct blocked *blocked)
{
    if (blocked->form.type != KV_TYPE_STREAM)
        return STEP_PROBE;
    for (; blocked->resolved < blocked->form.key_count; blocked->resolved++) {
        if (argument_is(unresolved_id(blocked), "$"))
            return STEP_RESOLVE;
    }
    return STEP_EXECUTE;
}

/* ---- commands to the server ---- */

static void submit(struct clients *clients, struct connection *connection, enum kv_command kind,
                   const struct kv_argument *arguments, u32 count)
{
    const struct kv_command_info *info = kv_command_info(kind);
    struct prepared prepared;
    dispatch_row_ends(clients);
    dispatch_prepare(clients, connection, connection->database, info, arguments, count, &prepared);
    struct command *command = command_create(info->writes ? COMMAND_WRITE : COMMAND_READ,
                                             dispatch_encode(clients, &prepared), &clients->sink);
    command->record_room = info->writes;
    command->arrived_ns = clients->now_ns;
    command->may_redirect = connection->redirect;
    command_list_put(&clients->commands, command);
    connection_give_places(connection, command, SHAPE_BLOCKED, 0);
    if (clients->commands.bytes > POST_BYTES || clients->commands.count >= POST_COUNT)
        dispatch_post(clients);
}

static void submit_step(struct clients *clients, struct blocked *blocked)
{
    struct connection *connection = blocked->connection;
    const struct kv_argument *keys = keys_of(blocked);
    if (blocked->step == STEP_RESOLVE) {
        const struct kv_argument newest[] = {keys[blocked->resolved],
                                             {(const u8 *)"+", 1},
                                             {(const u8 *)"-", 1},
                                             {(const u8 *)"count", 5},
                                             {(const u8 *)"1", 1}};
        submit(clients, connection, KV_XREVRANGE, newest, ARRAY_LENGTH(newest));
    } else if (blocked->step == STEP_PROBE) {
        submit(clients, connection, KV_EXISTS, keys, blocked->form.key_count);
    } else {
        submit(clients, connection, blocked->info->command, blocked->words + 1, blocked->count);
    }
    blocked->active_ns = clients->now_ns;
}

/* Like any other command, the first attempt is completed for a client that has closed its side. */
static bool is_abandoned(const struct blocked *blocked)
{
    const struct connection *connection = blocked->connection;
    return blocked->waiter.has_waited && (connection->closing || connection->hung_up);
}

/* Submits the next step, unless permissions or the server's condition have changed since the
 * command was accepted. Then `reply` says why. */
static bool proceed(struct clients *clients, struct blocked *blocked, struct reply *reply)
{
    if (clients->stopping || drain_refuses(clients) || clients->stalled) {
        enum command_failure why = clients->stalled ? COMMAND_STALLED : COMMAND_STOPPING;
        failure_value(&(struct failure){.why = why}, reply->to);
        return false;
    }
    if (!command_is_allowed(clients, blocked->connection, blocked->info, NULL, blocked->words,
                            blocked->count + 1, reply))
        return false;
    submit_step(clients, blocked);
    return true;
}

/* ---- the beginning ---- */

static size_t room_for(const struct kv_argument *argument)
{
    return argument_is(argument, "$") ? STREAM_ID_SIZE : argument->size;
}

void blocking_begin(struct clients *clients, struct connection *connection,
                    const struct kv_command_info *info, const struct kv_argument *arguments,
                    u32 count, const struct blocking_form *form)
{
    size_t size = sizeof(struct blocked) + (count + 1) * sizeof(*arguments);
    for (u32 i = 0; i < count; i++)
        size += room_for(&arguments[i]);
    struct blocked *blocked = memory_alloc(size);
    *blocked = (struct blocked){.connection = connection,
                                .info = info,
                                .form = *form,
                                .muted = connection->quiet || connection->quiet_this,
                                .count = count};
    blocked->words[0] = (struct kv_argument){(const u8 *)info->name, (u32)strlen(info->name)};
    u8 *to = (u8 *)&blocked->words[count + 1];
    for (u32 i = 0; i < count; i++) {
        if (arguments[i].size > 0)
            memcpy(to, arguments[i].data, arguments[i].size);
        blocked->words[i + 1] = (struct kv_argument){to, arguments[i].size};
        to += room_for(&arguments[i]);
    }
    const struct waiter_keys keys = {connection->database, form->type, keys_of(blocked),
                                     form->key_count};
    u64 deadline_ns = form->timeout_ns == 0 ? UINT64_MAX : clients->now_ns + form->timeout_ns;
    connection->blocked = blocked;
    connection->blocked_memory =
        size + waiters_add(&clients->waiters, &blocked->waiter, &keys, deadline_ns);
    blocked->step = first_step(blocked);
    submit_step(clients, blocked);
}

/* ---- replies from the server ---- */

/* Any later entry has a higher ID than the newest that exists, even if newer ones were deleted. */
static bool take_newest_id(struct blocked *blocked, const u8 *value, size_t size)
{
    struct value id;
    size_t at = value_read(value, size, &id);
    if (id.kind == VALUE_ARRAY && id.count == 0) {
        id = (struct value){.kind = VALUE_BYTES, .data = (const u8 *)"0-0", .size = 3};
    } else if (id.kind == VALUE_ARRAY) {
        at += value_read(value + at, size - at, &id); /* the head of the entry */
        (void)value_read(value + at, size - at, &id);
    }
    if (id.kind != VALUE_BYTES || id.size == 0 || id.size > STREAM_ID_SIZE)
        return false;
    struct kv_argument *word = unresolved_id(blocked);
    u8 *bytes = (u8 *)blocked;
    memcpy(bytes + (word->data - bytes), id.data, id.size);
    word->size = (u32)id.size;
    blocked->resolved++;
    return true;
}

enum result { RESULT_NOTHING, RESULT_NEXT_STEP, RESULT_FINAL };

static enum result advance(struct blocked *blocked, const u8 *value, size_t size)
{
    struct value head;
    (void)value_read(value, size, &head);
    if (blocked->step == STEP_PROBE && head.kind == VALUE_INTEGER) {
        if (head.data[0] == '0')
            return RESULT_NOTHING;
        blocked->step = STEP_EXECUTE;
        return RESULT_NEXT_STEP;
    }
    bool resolves = blocked->step == STEP_RESOLVE;
    if (resolves ? !take_newest_id(blocked, value, size) : head.kind != VALUE_NULL)
        return RESULT_FINAL;
    blocked->step = first_step(blocked);
    return resolves ? RESULT_NEXT_STEP : RESULT_NOTHING;
}

void blocking_take_reply(struct clients *clients, struct connection *connection, const u8 *value,
                         size_t size, struct reply *reply)
{
    struct blocked *blocked = connection->blocked;
    if (blocked == NULL) /* the connection was closed in this round */
        return;
    if (size == 0 || !value_is_whole(value, size)) {
        bool wrote = blocked->step == STEP_EXECUTE && blocked->info->writes;
        failure_value(&(struct failure){.why = wrote ? COMMAND_UNKNOWN_OUTCOME : COMMAND_STALLED},
                      reply->to);
        blocked_finish(clients, blocked, reply->to, false);
        return;
    }
    enum result result = advance(blocked, value, size);
    if (result == RESULT_FINAL) {
        reply_convert(reply->to, reply->protocol, value, size);
        blocked_finish(clients, blocked, reply->to, value[0] != '-');
        return;
    }
    if (result == RESULT_NOTHING)
        waiters_park(&clients->waiters, &blocked->waiter, clients->now_ns);
    if (is_abandoned(blocked)) {
        reply_error(reply, "%s", closing_error);
        blocked_finish(clients, blocked, reply->to, false);
        connection_close_when_done(connection);
    } else if (result == RESULT_NEXT_STEP && blocked->waiter.has_waited) {
        waiters_continue(&clients->waiters, &blocked->waiter); /* in order of arrival */
    } else if (result == RESULT_NEXT_STEP && !proceed(clients, blocked, reply)) {
        blocked_finish(clients, blocked, reply->to, false);
    }
}

/* ---- the port's rounds ---- */

static void resume(struct clients *clients, struct blocked *blocked, bool expired)
{
    struct reply reply = {&clients->reply, blocked->connection->protocol};
    buffer_clear(reply.to);
    if (expired && blocked->unblock_with_error) {
        reply_error(&reply, "UNBLOCKED client unblocked via CLIENT UNBLOCK");
    } else if (expired) {
        reply_null_array(&reply);
    } else if (is_abandoned(blocked)) {
        reply_error(&reply, "%s", closing_error);
    } else if (proceed(clients, blocked, &reply)) {
        return;
    }
    blocked_finish_idle(clients, blocked);
}

void blocking_work(struct clients *clients)
{
    struct waiters *waiters = &clients->waiters;
    if (waiters->count == 0)
        return;
    waiters_deliver(waiters);
    users_take(clients);
    for (u32 i = 0; i < STEPS_PER_ROUND; i++) {
        bool expired;
        struct waiter *waiter = waiters_take(waiters, clients->now_ns, &expired);
        if (waiter == NULL)
            break;
        resume(clients, CONTAINER_OF(waiter, struct blocked, waiter), expired);
    }
    if (clients->now_ns < stall_stale_from_ns(clients))
        return;
    /* A server that applies nothing would never wake them. */
    while (waiters->heap_count > 0) {
        struct blocked *blocked = CONTAINER_OF(waiters->heap[0], struct blocked, waiter);
        blocked_fail_stale(clients, blocked->connection);
    }
}

int blocking_timeout_ms(struct clients *clients)
{
    struct waiters *waiters = &clients->waiters;
    if (waiters->count == 0)
        return -1;
    u64 now_ns = clients->now_ns;
    u64 due_ns = u64_min(waiters_due_ns(waiters), now_ns + CHECK_INTERVAL_MS * NS_PER_MS);
    if (waiters->heap_count > 0)
        due_ns = u64_min(due_ns, stall_stale_from_ns(clients));
    return due_ns <= now_ns ? 0 : (int)((due_ns - now_ns) / NS_PER_MS) + 1;
}
