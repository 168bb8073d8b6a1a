/* submit.c - see submit.h. */
#include "server/clients/requests/submit.h"

#include "common/clock.h"
#include "common/memory.h"
#include "common/value.h"
#include "server/clients/connection/transaction.h"
#include "server/clients/push/audience.h"
#include "server/clients/requests/blocked.h"
#include "server/clients/requests/budgets.h"
#include "server/clients/requests/conditions.h"
#include "server/clients/requests/gateway_entries.h"
#include "server/kv/types/kv_group_arguments.h"

enum {
    READS_SIZE = 64 * 1024,   /* a chunk that the bodies of small reads share */
    WRITES_SIZE = 256 * 1024, /* the same for writes, which the leader's log keeps as records */
    POST_BYTES = 1024 * 1024, /* a larger batch is posted before the round ends */
    POST_COUNT = 4096,
    CAPACITY_KEPT = 64 * 1024 /* of clients->reply */
};

void dispatch_take_members(struct clients *clients)
{
    mutex_lock(&clients->shared.lock);
    if (clients->shared.members_changed)
        clients->configuration = clients->shared.newest;
    clients->shared.members_changed = false;
    mutex_unlock(&clients->shared.lock);
}

bool dispatch_check_level(struct clients *clients, const char *name, u32 level,
                          struct buffer *reply)
{
    const struct configuration *known = &clients->configuration;
    if (known->feature < level)
        dispatch_take_members(clients);
    if (known->feature >= level || known->index == 0) /* 0: nothing was read from the log yet */
        return true;
    value_error(reply,
                KV_LEVEL_ERROR ": '%s' needs feature level %u and the cluster is at level %u; "
                               "upgrade every server to this release, then run raftctl upgrade",
                name, level, known->feature);
    return false;
}

/* Until the upgrade is complete, absolute expiry times are converted to TTLs. */
static bool needs_extended_header(struct clients *clients, const struct kv_call *call)
{
    if (!kv_call_needs_origin(call))
        return false;
    if (clients->configuration.feature < FEATURE_QUOTAS)
        dispatch_take_members(clients);
    return clients->configuration.feature >= FEATURE_QUOTAS || call->level >= FEATURE_QUOTAS;
}

/* One command carries the budget of a whole transaction. */
static bool needs_budget(const struct clients *clients, const struct transaction *transaction,
                         const struct kv_call *call)
{
    if (clients->configuration.feature < FEATURE_REFUSALS ||
        (transaction != NULL && transaction->has_budget))
        return false;
    return !kv_call_has(call, KV_BOUNDED) ||
           (transaction != NULL && transaction->words + call->count > KV_UNBUDGETED_ARGUMENTS_MAX);
}

/* A blocking pop reads its keys only to decide when to write. */
static bool may_cache_reply(const struct connection *connection)
{
    return connection->tracked != NULL &&
           (connection->blocked == NULL || !connection->blocked->steps.info->writes) &&
           (connection->transaction == NULL || !connection->transaction->spoilt);
}

void dispatch_prepare(struct clients *clients, const struct connection *connection, u8 database,
                      const struct kv_command_info *info, const struct kv_argument *arguments,
                      u32 count, struct prepared *prepared)
{
    const struct kv_user *user = connection->user;
    struct kv_origin *origin = &prepared->origin;
    bool reports_reads = may_cache_reply(connection) &&
                         tracking_note_keys(connection, info, arguments, count) &&
                         clients->configuration.feature >= FEATURE_DUE_KEYS;
    prepared->logged_read = false;
    prepared->is_lane = connection_is_lane(connection);
    *origin =
        (struct kv_origin){.user = access_name(&clients->access, user, info, arguments, count)};
    const struct kv_call call = kv_call_of(info, arguments, count);
    bool is_budgeted = needs_budget(clients, connection->transaction, &call);
    if (database == 0 && !is_budgeted && !reports_reads && !needs_extended_header(clients, &call)) {
        u64 wall_ms = kv_command_needs_time(info, count) ? clock_wall_ns() / NS_PER_MS : 0;
        kv_command_time(info, arguments, count, wall_ms, &prepared->timed);
        return;
    }
    prepared->timed = (struct kv_timed){.info = info, .arguments = arguments, .count = count};
    origin->extended = true;
    origin->database = database;
    origin->reports_reads = reports_reads;
    origin->wall_us = clock_wall_ns() / NS_PER_US;
    bool is_script = kv_call_has(&call, KV_SCRIPTING);
    if (is_script || is_budgeted)
        origin->script = budgets_of(clients, is_script);
    if (is_script && info->writes && clients->configuration.feature >= FEATURE_VOLUME)
        origin->audience = audience_of_script(
            &clients->feeds.audience, &clients->feeds.census,
            &(struct audience_call){
                info->command, arguments, count, clients->configuration.feature,
                connection->transaction != NULL ? &connection->transaction->has_table : NULL},
            &prepared->audience);
    if (is_script && user != NULL && !access_is_rescuer(&clients->access, user)) {
        origin->user = user->name;
        origin->any_session = kv_rules_make_administrator(&user->rules);
    }
}

struct span submit_write_body(struct clients *clients, u32 size, u8 **to)
{
    struct span record =
        chunk_take(&clients->batch.writes, RECORD_HEADER_SIZE + size, WRITES_SIZE, to);
    record_room_clear(*to);
    *to += RECORD_HEADER_SIZE;
    return (struct span){record.block, *to, size};
}

struct span submit_entry_body(struct clients *clients, bool is_lane, u32 size, u8 **to)
{
    if (!is_lane)
        return submit_write_body(clients, size, to);
    struct span body = submit_write_body(clients, KV_LANE_SIZE + size, to);
    **to = KV_LANE;
    *to += KV_LANE_SIZE;
    return body;
}

struct span submit_read_body(struct clients *clients, u32 size, u8 **to)
{
    return chunk_take(&clients->batch.reads, size, READS_SIZE, to);
}

struct span submit_probe_body(struct clients *clients)
{
    u8 *to = NULL;
    struct span body = submit_read_body(clients, 1, &to);
    *to = KV_USERS_PROBE;
    return body;
}

struct span dispatch_encode(struct clients *clients, const struct prepared *prepared)
{
    const struct kv_timed *timed = &prepared->timed;
    u32 size = (u32)kv_origin_encoded_size(&prepared->origin, timed->arguments, timed->count);
    u8 *to;
    struct span body =
        prepared->logged_read || kv_command_is_logged(timed->info, timed->arguments, timed->count)
            ? submit_entry_body(clients, prepared->is_lane, size, &to)
            : submit_read_body(clients, size, &to);
    kv_origin_encode(&clients->options.limits, &prepared->origin, timed->info->command,
                     timed->arguments, timed->count, to);
    return body;
}

void dispatch_row_ends(struct clients *clients)
{
    struct row *row = &clients->batch.row;
    if (row->first != NULL)
        connection_give_slots(row->connection, row->first, NULL, 0);
    *row = (struct row){0};
}

void dispatch_reply(struct clients *clients, struct connection *connection,
                    struct command_outcome outcome)
{
    const struct slot_reply reply = slot_reply_of(&clients->reply, outcome);
    dispatch_row_ends(clients);
    replies_put_local(&connection->replies, &reply, connection_is_muted(connection));
    if (clients->reply.capacity > CAPACITY_KEPT)
        buffer_deinit(&clients->reply);
}

/* The body of a lane's write, in its envelope. One that lacks the room for that is copied. */
static struct span seal(struct clients *clients, struct connection *connection,
                        const struct submission *submission)
{
    struct span body = submission->body;
    if (body.size == 0 || body.data[0] != KV_LANE) {
        u8 *to = NULL;
        struct span bare = body;
        body = submit_entry_body(clients, true, bare.size, &to);
        if (bare.size > 0)
            memcpy(to, bare.data, bare.size);
        span_release(&bare);
    }
    /* A blocking pop and a transaction with watched keys are repeated if they have done nothing. */
    bool may_repeat =
        submission->then != NULL && (connection->blocked != NULL || connection->is_suspended);
    enum kv_lane_use use = body.size == KV_LANE_SIZE                    ? KV_LANE_OPEN
                           : continuation_is_internal(submission->then) ? KV_LANE_STEP
                           : may_repeat                                 ? KV_LANE_ATTEMPT
                                                                        : KV_LANE_ONCE;
    gateway_seal(connection, use, body.block->data + (body.data - body.block->data));
    return body;
}

void submit(struct clients *clients, struct connection *connection,
            const struct submission *submission)
{
    enum command_class class = submission->class;
    const struct span body = class == COMMAND_WRITE && connection_is_lane(connection)
                                 ? seal(clients, connection, submission)
                                 : submission->body;
    /* Other commands may be passed on to another thread, so they cannot share a block. */
    bool in_block = class == COMMAND_WRITE || class == COMMAND_READ;
    struct command *command = in_block
                                  ? command_add(&clients->batch.block, class, body, &clients->sink)
                                  : command_create(class, body, &clients->sink);
    command->record_room = class == COMMAND_WRITE;
    command->logged_read = submission->logged_read;
    command->is_probe = submission->is_probe;
    command->is_pop = submission->is_patient;
    bool has_patient_writes = clients->service.has_patient_writes || connection_is_lane(connection);
    command->is_patient = submission->is_patient || (class == COMMAND_WRITE && has_patient_writes &&
                                                     !continuation_is_internal(submission->then));
    command->takes_turns = connection->input.takes_turns;
    command->was_frozen = connection->input.heard_ns <= clients->thaw.old_input_ns;
    command->is_local_read = submission->is_local_read;
    command->by_own_log = submission->by_own_log;
    command->number = submission->number;
    command->arrived_ns = clients->now_ns;
    command->may_redirect = connection->modes.redirect && !connection_is_lane(connection) &&
                            !submission->by_own_log && !continuation_is_internal(submission->then);
    if (in_block) {
        enum reply_kind kind = class == COMMAND_READ ? REPLY_DATA : submission->reply_kind;
        command->is_windowed = true;
        command->reply_kind = (u8)kind;
        command->answer_size = replies_expected_bytes(&connection->replies, lane_of(class), kind);
        flow_note_sent(&clients->flow, command);
    }
    if (!in_block || connection->modes.quiet_this || submission->then != NULL ||
        connection->tracked != NULL) {
        dispatch_row_ends(clients);
        connection_give_slots(connection, command,
                              submission->then != NULL ? submission->then
                                                       : tracking_continuation(connection),
                              submission->argument);
        if (connection->tracked != NULL)
            tracking_submit(connection, command);
        if (submission->to_config_writer) {
            clients->options.config.rewrite(clients->options.config.rewrite_context, command);
            return;
        }
    } else {
        if (clients->batch.row.first == NULL)
            clients->batch.row.first = command;
        if (connection_is_lane(connection))
            connection->replies.gateway->unslotted++;
    }
    command_list_put(&clients->batch.commands, command);
    if (clients->batch.commands.bytes > POST_BYTES || clients->batch.commands.count >= POST_COUNT)
        dispatch_post(clients);
}

static void discard_reply(struct command_sink *sink, struct command *command, const u8 *value,
                          size_t size)
{
    (void)sink;
    (void)value;
    (void)size;
    command_destroy(command);
}

static void discard_flush(struct command_sink *sink)
{
    (void)sink;
}

static const struct command_sink_ops discard_ops = {.answer = discard_reply,
                                                    .flush = discard_flush};
/* Shared by all servers of the process, and never written. */
static struct command_sink discard_sink = {.ops = &discard_ops};

void submit_without_reply(struct clients *clients, enum command_class class, struct span body)
{
    submit_to_sink(clients, class, body, &discard_sink);
}

void submit_to_sink(struct clients *clients, enum command_class class, struct span body,
                    struct command_sink *sink)
{
    struct command *command = command_create(class, body, sink);
    command->record_room = class == COMMAND_WRITE;
    command->arrived_ns = clients->now_ns;
    dispatch_row_ends(clients);
    command_list_put(&clients->batch.commands, command);
}

struct submission submission_of(struct clients *clients, struct connection *connection, u8 database,
                                enum kv_command kind, const struct kv_argument *arguments,
                                u32 count)
{
    const struct kv_command_info *info = kv_command_info(kind);
    const struct kv_call call = kv_call_of(info, arguments, count);
    struct prepared prepared;
    dispatch_prepare(clients, connection, database, info, arguments, count, &prepared);
    return (struct submission){.class = info->writes ? COMMAND_WRITE : COMMAND_READ,
                               .body = dispatch_encode(clients, &prepared),
                               .reply_kind = reply_kind_of(&call)};
}

static struct command *revive_read(struct clients *clients, struct connection *connection,
                                   u64 number, const struct slot *slot)
{
    struct span body = {0};
    if (slot->size > 0) {
        u8 *to = NULL;
        body = submit_read_body(clients, (u32)slot->size, &to);
        memcpy(to, slot->bytes, slot->size);
    }
    struct command *read = command_add(&clients->batch.block, COMMAND_READ, body, &clients->sink);
    read->owner = connection;
    read->slot = number;
    read->after_write = slot->after_write;
    read->arrived_ns = clients->now_ns;
    read->is_windowed = true;
    read->answer_size = slot->expected_bytes;
    connection->active_ns = clients->now_ns;
    connection->turn.queued_ns = 0;
    replies_retry_deferred(&connection->replies, number);
    connection_hold(connection, 1);
    flow_note_sent(&clients->flow, read);
    flow_note_retry(&clients->flow, connection);
    return read;
}

void submit_deferred(struct clients *clients, struct connection *connection)
{
    u64 room = replies_room_for_deferred(&connection->replies);
    enum command_failure why = COMMAND_STOPPING;
    bool refuses = dispatch_refuses(clients, connection, &why);
    u64 number = 0;
    struct slot slot;
    dispatch_row_ends(clients);
    while (room > 0 && replies_peek_deferred(&connection->replies, &number, &slot) &&
           (refuses || flow_admits(&clients->flow, connection, LANE_READS, slot.expected_bytes))) {
        struct command *read = revive_read(clients, connection, number, &slot);
        if (refuses) {
            command_fail(read, why);
            continue;
        }
        command_list_put(&clients->batch.commands, read);
        room -= u64_min(room, slot.expected_bytes);
    }
    if (refuses)
        clients_flush(clients);
}

bool dispatch_resume(struct clients *clients, struct connection *connection)
{
    static const struct server_status no_status;
    u64 number;
    struct slot slot;
    bool has_relayed = false;
    while (replies_take_completed(&connection->replies, &number, &slot)) {
        bool has_status = slot.class == COMMAND_STATUS && slot.bytes != NULL;
        struct completion completion = {
            .clients = clients,
            .connection = connection,
            .argument = slot.argument,
            .status = has_status ? (const void *)slot.bytes : &no_status,
            .result = {.value = slot.bytes, .size = slot.size, .outcome = slot.outcome},
            /* The protocol changes only while no command of the connection is in flight. */
            .reply = {&clients->reply, connection->replies.protocol}};
        buffer_clear(&clients->reply);
        dispatch_take_members(clients);
        if (slot.class == COMMAND_READ || slot.class == COMMAND_WRITE)
            tracking_take_report(connection, number, &completion.result);
        has_relayed = slot.then->relays;
        slot.then->resume(&completion);
        const struct slot_reply reply = slot_reply_of(&clients->reply, completion.outcome);
        replies_settle(&connection->replies, number, &reply);
        memory_free(slot.bytes);
    }
    if (clients->reply.capacity > CAPACITY_KEPT)
        buffer_deinit(&clients->reply);
    return has_relayed;
}

/* The status as it is known here, in slot of the server's answer. */
static void answer_known_status(struct clients *clients, struct command *command)
{
    struct server_status status;
    status_take_stalled(clients->options.liveness, clients->now_ns, &status);
    command_tell_status(command, &status);
}

static bool holds_commands(const struct clients *clients)
{
    return service_is_stalled(&clients->service) && !clients->service.refusal.failed;
}

/* The server took none of these. */
static void settle_unposted(struct clients *clients, struct command_list *list)
{
    struct command_list *held = &clients->batch.held;
    enum command_failure why = service_is_stopped(&clients->service)   ? COMMAND_STOPPING
                               : service_is_stalled(&clients->service) ? COMMAND_STALLED
                                                                       : COMMAND_BUSY;
    for (struct command *command; (command = command_list_take(list)) != NULL;) {
        if (why == COMMAND_STALLED && command->class == COMMAND_STATUS)
            answer_known_status(clients, command);
        else if (holds_commands(clients))
            command_list_put(held, command);
        else
            command_fail(command, why);
    }
    clients_flush(clients);
}

static void post(struct clients *clients, struct command_list *commands)
{
    if (commands->count == 0)
        return;
    if (!service_is_stopped(&clients->service) && !service_is_stalled(&clients->service)) {
        struct mail *mail = mail_create(MAIL_COMMANDS);
        command_list_move(&mail->as.commands, commands);
        if (mail_try_post(clients->slot, mail))
            return;
        command_list_move(commands, &mail->as.commands);
        mail_destroy(mail);
        conditions_refresh(clients);
    }
    settle_unposted(clients, commands);
}

/* Posts the held commands in batches of the usual size. Their timeouts start now. */
static void release_held(struct clients *clients)
{
    struct command_list held = {0};
    command_list_move(&held, &clients->batch.held);
    while (held.count > 0) {
        struct command_list part = {0};
        while (held.count > 0 && part.count < POST_COUNT && part.bytes <= POST_BYTES) {
            struct command *command = command_list_take(&held);
            command->arrived_ns = clients->now_ns;
            command_list_put(&part, command);
        }
        post(clients, &part);
    }
}

void dispatch_post(struct clients *clients)
{
    struct batch *batch = &clients->batch;
    if (batch->commands.count == 0 && batch->held.count == 0)
        return;
    dispatch_row_ends(clients);
    command_block_close(&batch->block);
    if (!holds_commands(clients))
        release_held(clients);
    post(clients, &batch->commands);
}
