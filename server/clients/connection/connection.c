/* connection.c - see connection.h. */
#include "server/clients/connection/connection.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "common/memory.h"
#include "common/sockets.h"
#include "common/tls.h"
#include "common/value.h"

enum {
    LINGER_READS = 16, /* reads that empty the socket of a client that is being closed */
    LINGER_BYTES = 4096,
    SMALL_ANSWER = 1024,      /* never refused: PLACES_MAX of them are harmless */
    LOGGED_REPLIES_MAX = 256, /* in flight, about: they cannot be deferred if they turn out large */
    OUTPUT_OVERSHOOT = 2      /* of the bound: what answers already under way may make of it */
};

static const char overflow_text[] =
    "-BUSY unread replies exceed clients-memory-bytes; the read was not answered\r\n";

static const char overtaken_text[] =
    "-BUSY this command was refused for lack of a leader, but later ones may have run\r\n";

struct connection *connection_create(int fd, u64 id, u64 now_ns, struct connection_bounds *bounds)
{
    struct connection *connection = memory_alloc_zero(1, sizeof(*connection));
    atomic_init(&connection->references, 1);
    connection->bounds = bounds;
    connection->fd = fd;
    connection->id = id;
    connection->created_ns = now_ns;
    connection->active_ns = now_ns;
    connection->protocol = 2;
    connection->places = connection->built_in;
    connection->capacity = PLACES_BUILT_IN;
    for (u32 i = 0; i < LANE_COUNT; i++)
        connection->lanes[i].guess_bytes = (u32)(bounds->output_max / GUESS_DIVISOR);
    buffer_init(&connection->input);
    output_init(&connection->output);
    buffer_init(&connection->watched);
    mutex_init(&connection->lock);
    atomic_fetch_add_explicit(&bounds->connections, 1, memory_order_relaxed);
    return connection;
}

void connection_hold(struct connection *connection, u32 count)
{
    atomic_fetch_add_explicit(&connection->references, count, memory_order_relaxed);
}

static void drop_places(struct connection *connection)
{
    for (u64 n = connection->first; n != connection->end; n++)
        memory_free(connection->places[n & (connection->capacity - 1)].bytes);
    if (connection->places != connection->built_in)
        memory_free(connection->places);
}

void connection_release(struct connection *connection, u32 count)
{
    if (atomic_fetch_sub_explicit(&connection->references, count, memory_order_acq_rel) != count)
        return;
    ASSERT(connection->closed);
    atomic_fetch_sub_explicit(&connection->bounds->memory, connection->charged,
                              memory_order_relaxed);
    drop_places(connection);
    connection_drop_input(connection);
    output_deinit(&connection->output);
    buffer_deinit(&connection->watched);
    memory_free(connection->name);
    memory_free(connection->library_name);
    memory_free(connection->library_version);
    mutex_deinit(&connection->lock);
    memory_free(connection);
}

/* ---- places ---- */

/* Makes room for `more` places behind the last. */
static void grow_places_locked(struct connection *connection, u32 more)
{
    u64 needed = connection->end - connection->first + more;
    u32 capacity = connection->capacity;
    while (capacity < needed)
        capacity *= 2;
    if (capacity == connection->capacity)
        return;
    struct place *places = memory_alloc_zero(capacity, sizeof(*places));
    for (u64 n = connection->first; n != connection->end; n++)
        places[n & (capacity - 1)] = *place_at(connection, n);
    if (connection->places != connection->built_in)
        memory_free(connection->places);
    connection->places = places;
    connection->capacity = capacity;
}

static u64 give_place_locked(struct connection *connection)
{
    grow_places_locked(connection, 1);
    u64 number = connection->end++;
    *place_at(connection, number) = (struct place){
        .muted = connection->quiet || connection->quiet_this,
    };
    return number;
}

/* The next place to a command for the server. */
static void place_command_locked(struct connection *connection, struct command *command,
                                 const struct continuation *then, u32 argument)
{
    enum command_class class = command->logged_read ? COMMAND_READ : command->class;
    command->owner = connection;
    command->slot = give_place_locked(connection);
    ordering_submit(&connection->ordering, command);
    struct place *place = place_at(connection, command->slot);
    place->then = then;
    place->argument = argument;
    place->flying = COMMAND_SIZE + command->body.size;
    connection->flying_bytes += place->flying;
    place->reply_kind = class == COMMAND_READ ? REPLY_DATA : command->reply_kind;
    place->expected = command->answer_size;
    connection->lanes[lane_of(command->class)].awaited += place->reply_kind != REPLY_SHORT;
    place->class = (u8) class;
    place->logged_read = command->logged_read;
    place->given_ms = (u32)(command->arrived_ns / NS_PER_MS);
}

void connection_give_places(struct connection *connection, struct command *first,
                            const struct continuation *then, u32 argument)
{
    u32 count = 0;
    for (const struct command *command = first; command != NULL; command = command->next)
        count++;
    mutex_lock(&connection->lock);
    grow_places_locked(connection, count);
    for (struct command *command = first; command != NULL; command = command->next)
        place_command_locked(connection, command, then, argument);
    connection_charge_locked(connection, CHARGE_STEP);
    mutex_unlock(&connection->lock);
    connection_hold(connection, count);
}

void connection_put_name(struct connection *connection, char *name)
{
    mutex_lock(&connection->lock);
    char *before = connection->name;
    connection->name = name;
    mutex_unlock(&connection->lock);
    memory_free(before);
}

void connection_set_protocol(struct connection *connection, u8 protocol)
{
    mutex_lock(&connection->lock);
    ASSERT(connection->first == connection->end);
    connection->protocol = protocol;
    mutex_unlock(&connection->lock);
}

static void store_locked(struct connection *connection, struct place *place, const u8 *bytes,
                         size_t size)
{
    if (size == 0)
        return;
    place->bytes = memory_alloc(size);
    memcpy(place->bytes, bytes, size);
    place->size = size;
    connection->stored_bytes += size;
}

/* Moves the answers whose turn has come to the output. */
static void drain_places_locked(struct connection *connection)
{
    while (connection->first != connection->end) {
        struct place *place = place_at(connection, connection->first);
        if (place->state != PLACE_ANSWERED || place->refused || place->revision != 0)
            return;
        if (place->size > 0)
            output_append(&connection->output, place->bytes, place->size);
        connection->stored_bytes -= place->size;
        memory_free(place->bytes);
        place->bytes = NULL;
        connection->first++;
    }
    if (connection->places != connection->built_in) {
        memory_free(connection->places);
        connection->places = connection->built_in;
        connection->capacity = PLACES_BUILT_IN;
    }
}

/* If the reply is one of our -CLUSTERDOWN errors: the error for the commands that follow it. */
static const char *refusal_in(const u8 *reply, size_t size)
{
    static const char start[] = "-CLUSTERDOWN ";
    static const char end[] = "; nothing was executed\r\n";
    static const enum command_failure causes[] = {COMMAND_NO_LEADER, COMMAND_STOPPING,
                                                  COMMAND_STALLED, COMMAND_DIVERGED};
    if (size < strlen(start) + strlen(end) || memcmp(reply, start, strlen(start)) != 0 ||
        memcmp(reply + size - strlen(end), end, strlen(end)) != 0)
        return NULL;
    for (size_t i = 0; i < ARRAY_LENGTH(causes); i++) {
        const char *words = failure_words(causes[i]);
        if (size == strlen(words) + 3 && memcmp(reply + 1, words, size - 3) == 0)
            return words;
    }
    return failure_words(COMMAND_LEADER_LOST);
}

static bool has_input(const struct connection *connection)
{
    return connection->input.size > connection->input_start || sockets_has_input(connection->fd);
}

/* Thread: the port's, between two commands, when every submitted write has its place. */
static void release_refusals_locked(struct connection *connection)
{
    while (connection->refused_places > 0 && connection->ordering.writes == 0) {
        struct place *place = place_at(connection, connection->first);
        if (!place->refused)
            break;
        place->refused = false;
        connection->refused_places--;
        if (connection->executed_end > connection->first) {
            connection->stored_bytes -= place->size;
            memory_free(place->bytes);
            store_locked(connection, place, (const u8 *)overtaken_text, strlen(overtaken_text));
        }
        drain_places_locked(connection);
    }
    /* This precedes the send, so a client that waits for the error cannot have reacted to it. */
    if (connection->refused_places == 0 && connection->deferred == 0 &&
        connection->publishes == 0 && !has_input(connection))
        connection->refusal = NULL;
}

static void count_if_error(const struct connection *connection, const u8 *reply, size_t size)
{
    if (size > 0 && reply[0] == '-')
        error_counts_add(&connection->bounds->errors, reply, size);
}

/* An answer in the client's protocol comes to its place. */
static void settle_locked(struct connection *connection, u64 number, const u8 *bytes, size_t size)
{
    struct place *place = place_at(connection, number);
    ASSERT(place->state != PLACE_ANSWERED);
    place->state = PLACE_ANSWERED;
    count_if_error(connection, bytes, size);
    if (place->muted)
        size = 0;
    const char *refusal = refusal_in(bytes, size);
    if (refusal != NULL) {
        place->refused = true;
        connection->refused_places++;
        connection->refusal = refusal;
    } else if (place->flying > 0 && place->class == COMMAND_WRITE) {
        connection->executed_end = u64_max(connection->executed_end, number + 1);
    }
    if (number == connection->first && refusal == NULL && place->revision == 0)
        connection_output_reply_locked(connection, bytes, size);
    else
        store_locked(connection, place, bytes, size);
    drain_places_locked(connection);
}

void connection_answer_local(struct connection *connection, const u8 *bytes, size_t size)
{
    mutex_lock(&connection->lock);
    if (connection->first != connection->end || refusal_in(bytes, size) != NULL) {
        settle_locked(connection, give_place_locked(connection), bytes, size);
    } else {
        count_if_error(connection, bytes, size);
        if (!connection->quiet && !connection->quiet_this)
            output_append(&connection->output, bytes, size);
    }
    mutex_unlock(&connection->lock);
}

static void filter_locked(struct connection *connection, const struct place *place,
                          struct filtered_reply *reply)
{
    if (place->then != NULL && place->then->filter != NULL)
        place->then->filter(connection, place->argument, reply);
}

/* As settle_locked, for a failure. */
static void settle_failure_locked(struct connection *connection, u64 number,
                                  enum command_failure why)
{
    struct buffer text;
    buffer_init(&text);
    failure_value(&(struct failure){.why = why}, &text);
    struct filtered_reply reply = {.value = text.data, .size = text.size};
    filter_locked(connection, place_at(connection, number), &reply);
    settle_locked(connection, number, reply.value, reply.size);
    buffer_deinit(&text);
}

/* As settle_locked, for a value: RESP2 clients may need it converted. */
static void settle_value_locked(struct connection *connection, u64 number, const u8 *bytes,
                                size_t size)
{
    struct place *place = place_at(connection, number);
    if (!place->muted && !value_is_whole(bytes, size)) { /* what another server said is none */
        settle_failure_locked(connection, number, COMMAND_UNKNOWN_OUTCOME);
        return;
    }
    if (place->muted || reply_is_alike(connection->protocol, bytes, size)) {
        settle_locked(connection, number, bytes, size);
        return;
    }
    struct buffer converted;
    buffer_init(&converted);
    reply_convert(&converted, connection->protocol, bytes, size);
    settle_locked(connection, number, converted.data, converted.size);
    buffer_deinit(&converted);
}

/* What became too much is bounded without hurting anybody else: a read is answered by a definite
 * error. The outcome of a write cannot be replaced; that connection ends. */
static void settle_overflow_locked(struct connection *connection, u64 number,
                                   enum command_class class)
{
    if (class != COMMAND_READ)
        connection->broken = true;
    settle_locked(connection, number, (const u8 *)overflow_text, sizeof(overflow_text) - 1);
}

/* Whether the reply says that the cluster made no progress. */
static bool is_outage(const u8 *reply, size_t size)
{
    static const char timeout[] = "-TIMEOUT ";
    return size > strlen(timeout) && reply[0] == '-' &&
           (memcmp(reply, timeout, strlen(timeout)) == 0 || refusal_in(reply, size) != NULL);
}

/* The slot's command is no longer in flight. report_done_locked must follow. */
static void note_return_locked(struct connection *connection, const struct place *place,
                               size_t size, bool failed)
{
    connection->flying_bytes -= place->flying;
    if (place->class != COMMAND_READ && place->class != COMMAND_WRITE)
        return;
    struct connection_lane *lane =
        &connection->lanes[is_unlogged_read(place) ? LANE_READS : LANE_LOG];
    if (failed)
        lane->failed++;
    else
        lane->succeeded++;
    lane->done_bytes += (u64)place->flying + place->expected;
    if (place->reply_kind == REPLY_SHORT)
        return;
    lane->awaited--;
    if (connection->wait == WAIT_OUTPUT &&
        (is_unlogged_read(place) ||
         lane->guess_bytes > connection_output_max(connection) / LOGGED_REPLIES_MAX))
        lane->guess_bytes -= lane->guess_bytes / 8;
    lane->guess_bytes = (u32)u64_max(size, lane->guess_bytes);
    u32 recent_bytes = atomic_load_explicit(&lane->recent_bytes, memory_order_relaxed);
    atomic_store_explicit(&lane->recent_bytes, (u32)u64_max(size, recent_bytes / 2),
                          memory_order_relaxed);
    if (place->reply_kind == REPLY_POPPED)
        connection->popped_bytes += size;
}

/* Opens the windows for what has returned, and updates the account. */
static void report_done_locked(struct connection *connection)
{
    connection_charge_locked(connection, CHARGE_STEP);
    for (u32 i = 0; i < LANE_COUNT; i++) {
        struct connection_lane *lane = &connection->lanes[i];
        struct lane_totals *totals = &connection->bounds->done[i];
        if (lane->done_bytes == 0)
            continue;
        atomic_fetch_add(&totals->bytes, lane->done_bytes);
        atomic_fetch_add(&totals->succeeded, lane->succeeded);
        if (lane->failed > 0)
            atomic_fetch_add(&totals->failed, lane->failed);
        lane->done_bytes = lane->succeeded = lane->failed = 0;
    }
}

static u32 ask_for_port_locked(struct connection *connection)
{
    if (connection->in_port)
        return NOTICE_NONE;
    connection->in_port = true;
    connection_hold(connection, 1);
    return NOTICE_PORT;
}

/* Whether a reply that cannot be deferred must be dropped. Popped data has only moved in memory. */
static bool overflows_locked(const struct connection *connection, const struct place *place,
                             size_t size)
{
    return size > SMALL_ANSWER && place->reply_kind != REPLY_POPPED && !is_unlogged_read(place) &&
           connection_is_over_its_share_locked(connection);
}

static bool must_defer_locked(const struct connection *connection, u64 number, size_t size)
{
    if (connection->deferred > 0 && number >= connection->deferred_from)
        return true;
    /* A read must not see a later state than a read that follows it. */
    if (size <= SMALL_ANSWER || number < connection->reads_end)
        return false;
    if (connection_needs_grant(connection->bounds, size) &&
        connection->bounds->granted != connection)
        return true;
    u64 max = connection_output_max(connection);
    u64 ahead = number == connection->first ? connection->output.size
                                            : connection_unsent_locked(connection);
    return ahead > max / 2 && ahead + size > max * OUTPUT_OVERSHOOT;
}

static void defer_locked(struct connection *connection, struct place *place,
                         const struct command *read, size_t reply_size)
{
    store_locked(connection, place, read->body.data, read->body.size);
    place->state = PLACE_DEFERRED;
    place->after_write = read->after_write;
    place->expected = (u32)reply_size;
    connection->ordering.reads++;
    if (connection->deferred++ == 0 || read->slot < connection->deferred_from)
        connection->deferred_from = read->slot;
}

/* The place that the server answers, no longer under way; NULL: nobody waits for that any more. */
static struct place *answered_place_locked(struct connection *connection, u64 number,
                                           const u8 *value, size_t size)
{
    ASSERT(number < connection->end);
    /* A place that was given up has its answer, and may have gone with it. */
    if (number < connection->first || place_at(connection, number)->given_up)
        return NULL;
    struct place *place = place_at(connection, number);
    ordering_complete(&connection->ordering, (enum command_class)place->class, place->logged_read);
    note_return_locked(connection, place, size, is_outage(value, size));
    return connection->closed ? NULL : place;
}

/* Keeps the bytes for the slot's continuation. */
static void complete_locked(struct connection *connection, struct place *place, const void *bytes,
                            size_t size)
{
    store_locked(connection, place, bytes, size);
    place->state = PLACE_COMPLETED;
    connection->completed++;
}

u32 connection_answer_status(struct connection *connection, u64 number,
                             const struct server_status *status)
{
    u32 notice = NOTICE_NONE;
    mutex_lock(&connection->lock);
    struct place *place = answered_place_locked(connection, number, NULL, 0);
    if (place != NULL) {
        complete_locked(connection, place, status, status_size(status));
        notice = ask_for_port_locked(connection);
    }
    connection_charge_locked(connection, CHARGE_STEP);
    mutex_unlock(&connection->lock);
    return notice;
}

static u32 answer_place_locked(struct connection *connection, const struct command *command,
                               const u8 *value, size_t size)
{
    u64 number = command->slot;
    struct place *place = answered_place_locked(connection, number, value, size);
    if (place == NULL)
        return NOTICE_NONE;
    if (is_unlogged_read(place)) {
        if (must_defer_locked(connection, number, size)) {
            defer_locked(connection, place, command, size);
            return ask_for_port_locked(connection);
        }
        connection->reads_end = u64_max(connection->reads_end, number + 1);
    }
    enum command_class class = (enum command_class)place->class;
    ordering_note_reply(&connection->ordering, class, place->logged_read, value, size);
    struct filtered_reply filtered;
    if (place->then != NULL) {
        bool lacks_status = class == COMMAND_STATUS; /* the value is an error */
        if (lacks_status ? place->then->status_is_optional : place->then->resume != NULL) {
            complete_locked(connection, place, value, lacks_status ? 0 : size);
            return ask_for_port_locked(connection);
        }
        filtered = (struct filtered_reply){.value = value, .size = size};
        filter_locked(connection, place, &filtered);
        value = filtered.value;
        size = filtered.size;
    }
    if (overflows_locked(connection, place, size))
        settle_overflow_locked(connection, number, class);
    else
        settle_value_locked(connection, number, value, size);
    if (connection->publishes > 0) /* the port sends this reply together with theirs */
        return ask_for_port_locked(connection);
    u32 notice = NOTICE_NONE;
    if (connection->broken || connection->refused_places > 0 || connection->tracked != NULL ||
        connection->deferred > 0 || connection_wait_is_over_locked(connection) ||
        connection_is_over_its_share_locked(connection))
        notice = ask_for_port_locked(connection);
    if (!connection->in_dirty) {
        connection->in_dirty = true;
        connection_hold(connection, 1);
        notice |= NOTICE_DIRTY;
    }
    return notice;
}

u32 connection_answer_place(struct connection *connection, const struct command *command,
                            const u8 *value, size_t size)
{
    mutex_lock(&connection->lock);
    u32 notice = answer_place_locked(connection, command, value, size);
    report_done_locked(connection);
    mutex_unlock(&connection->lock);
    return notice;
}

u32 connection_answer_places(struct connection *connection, const struct command *first,
                             const u8 **answers, u32 *count)
{
    u32 notice = NOTICE_NONE;
    *count = 0;
    mutex_lock(&connection->lock);
    for (const struct command *command = first; command != NULL && command->owner == connection;
         command = command->next) {
        notice |= answer_place_locked(connection, command, *answers, command->answer_size);
        *answers += command->answer_size;
        (*count)++;
    }
    report_done_locked(connection);
    mutex_unlock(&connection->lock);
    return notice;
}

/* Whether the place waits for the server, and for too long. */
static bool is_overdue(const struct place *place, const struct stall_answers *answers)
{
    u64 patience_ns =
        continuation_is_internal(place->then) ? answers->status_patience_ns : answers->patience_ns;
    u32 waited_ms = (u32)(answers->now_ns / NS_PER_MS) - place->given_ms;
    return place->state == PLACE_WAITING && !place->given_up &&
           (place->class == COMMAND_STATUS || !answers->status_only) &&
           waited_ms >= patience_ns / NS_PER_MS;
}

static void give_up_locked(struct connection *connection, u64 number,
                           const struct stall_answers *answers)
{
    struct place *place = place_at(connection, number);
    enum command_class class = (enum command_class)place->class;
    place->given_up = true;
    connection->ordering.in_doubt |= class == COMMAND_WRITE;
    ordering_complete(&connection->ordering, class, place->logged_read);
    note_return_locked(connection, place, 0, true);
    if (class == COMMAND_STATUS)
        complete_locked(connection, place, answers->status, status_size(answers->status));
    else if (place->then != NULL && place->then->resume != NULL)
        complete_locked(connection, place, NULL, 0);
    else
        settle_failure_locked(connection, number,
                              class == COMMAND_READ ? COMMAND_STALLED : COMMAND_UNKNOWN_OUTCOME);
}

void connection_give_up(struct connection *connection, const struct stall_answers *answers)
{
    mutex_lock(&connection->lock);
    /* Places whose turn has come go as they are settled. */
    for (u64 n = connection->first; n < connection->end; n = u64_max(n + 1, connection->first)) {
        if (is_overdue(place_at(connection, n), answers))
            give_up_locked(connection, n, answers);
    }
    report_done_locked(connection);
    mutex_unlock(&connection->lock);
}

bool connection_take_completed(struct connection *connection, u64 *number, struct place *place)
{
    bool found = false;
    mutex_lock(&connection->lock);
    for (u64 n = connection->first; connection->completed > 0 && !found && n != connection->end;
         n++) {
        struct place *at = place_at(connection, n);
        if (at->state != PLACE_COMPLETED)
            continue;
        *number = n;
        *place = *at;
        connection->stored_bytes -= at->size;
        connection->completed--;
        at->bytes = NULL;
        at->size = 0;
        at->state = PLACE_WAITING;
        found = true;
    }
    mutex_unlock(&connection->lock);
    return found;
}

void connection_settle(struct connection *connection, u64 number, const u8 *bytes, size_t size)
{
    mutex_lock(&connection->lock);
    settle_locked(connection, number, bytes, size);
    mutex_unlock(&connection->lock);
}

/* ---- messages in slots ---- */

bool connection_has_places(struct connection *connection)
{
    mutex_lock(&connection->lock);
    bool any = connection->first != connection->end;
    mutex_unlock(&connection->lock);
    return any;
}

void connection_put_publish(struct connection *connection, const struct buffer *message)
{
    mutex_lock(&connection->lock);
    struct place *place = place_at(connection, give_place_locked(connection));
    store_locked(connection, place, message->data, message->size);
    place->state = PLACE_PUBLISH;
    connection->publishes++;
    connection_charge_locked(connection, CHARGE_STEP);
    mutex_unlock(&connection->lock);
}

bool connection_take_publish(struct connection *connection, u64 *number, struct place *place)
{
    mutex_lock(&connection->lock);
    struct place *first = place_at(connection, connection->first);
    bool found = connection->publishes > 0 && first->state == PLACE_PUBLISH;
    if (found) {
        *number = connection->first;
        *place = *first;
        connection->stored_bytes -= first->size;
        connection->publishes--;
        *first = (struct place){.muted = place->muted};
    }
    mutex_unlock(&connection->lock);
    return found;
}

/* ---- sending ---- */

static bool is_done_locked(const struct connection *connection)
{
    return connection->closing && connection->first == connection->end &&
           connection->output.size == 0;
}

u32 connection_flush(struct connection *connection, u64 *sent_bytes)
{
    u32 notice = NOTICE_NONE;
    mutex_lock(&connection->lock);
    connection->in_dirty = false;
    if (connection->closed || connection->port_sends)
        goto unlock;
    bool ask = false;
    if (connection->output.size > INLINE_SEND_MAX || connection->tls != NULL ||
        connection->leaving) {
        connection->port_sends = true;
        connection_charge_locked(connection, 0);
        ask = true;
    } else {
        ask = connection_send_locked(connection, sent_bytes) != SENT_ALL;
    }
    if (connection_unsent_locked(connection) == 0)
        connection->popped_bytes = 0;
    if (ask || is_done_locked(connection) || connection->deferred > 0 ||
        connection_wait_is_over_locked(connection))
        notice = ask_for_port_locked(connection);
unlock:
    mutex_unlock(&connection->lock);
    return notice;
}

enum connection_sent connection_flush_port(struct connection *connection)
{
    u64 sent_bytes = 0;
    mutex_lock(&connection->lock);
    if (connection->refusal != NULL)
        release_refusals_locked(connection);
    enum connection_sent result =
        connection->broken ? SENT_NOT_MORE : connection_send_locked(connection, &sent_bytes);
    if (connection_unsent_locked(connection) == 0)
        connection->popped_bytes = 0;
    if (is_done_locked(connection))
        result = SENT_NOT_MORE;
    mutex_unlock(&connection->lock);
    if (sent_bytes > 0)
        atomic_fetch_add_explicit(&connection->bounds->output_bytes, sent_bytes,
                                  memory_order_relaxed);
    return result;
}

/* ---- the end ---- */

void connection_note_taken(struct connection *connection)
{
    mutex_lock(&connection->lock);
    connection->in_port = false;
    mutex_unlock(&connection->lock);
}

void connection_close_when_done(struct connection *connection)
{
    mutex_lock(&connection->lock);
    connection->closing = true;
    mutex_unlock(&connection->lock);
}

bool connection_is_quiet(struct connection *connection)
{
    mutex_lock(&connection->lock);
    bool quiet = connection->first == connection->end && connection->output.size == 0;
    mutex_unlock(&connection->lock);
    return quiet && connection->wait != WAIT_TURN;
}

void connection_close(struct connection *connection)
{
    mutex_lock(&connection->lock);
    ASSERT(!connection->closed);
    connection->closed = true;
    /* Closing a socket with unread input resets the connection, and the client might lose our last
     * answer: an error that tells it why. So the input is read away first, within bounds. */
    if (connection->tls != NULL && !connection->broken) {
        tls_close(connection->tls);
        (void)!tls_send(connection->tls, connection->fd);
    }
    tls_stream_destroy(connection->tls);
    connection->tls = NULL;
    if (connection->closing && !connection->broken) {
        u8 waste[LINGER_BYTES];
        sockets_shut_output(connection->fd);
        for (int i = 0; i < LINGER_READS; i++)
            if (sockets_receive(connection->fd, waste, sizeof(waste)) <= 0)
                break;
    }
    sockets_close(connection->fd);
    connection->fd = -1;
    output_deinit(&connection->output);
    atomic_fetch_sub_explicit(&connection->bounds->connections, 1, memory_order_relaxed);
    connection_charge_locked(connection, 0);
    mutex_unlock(&connection->lock);
}

/* ---- push messages ---- */

bool connection_push(struct connection *connection, const u8 *bytes, size_t size)
{
    mutex_lock(&connection->lock);
    u64 unsent = connection_unsent_locked(connection);
    bool fits = !connection->closed && !connection->broken &&
                (unsent == 0 || unsent + size <= connection->bounds->output_max) &&
                !connection_is_over_its_share_locked(connection);
    if (fits) {
        output_append(&connection->output, bytes, size);
        connection_charge_locked(connection, CHARGE_STEP);
    }
    mutex_unlock(&connection->lock);
    return fits;
}

u64 connection_unread(struct connection *connection)
{
    mutex_lock(&connection->lock);
    u64 unread = connection->output.size;
    mutex_unlock(&connection->lock);
    return unread;
}

/* ---- client-side caching ---- */

void connection_set_tracked(struct connection *connection, struct tracked_client *tracked)
{
    mutex_lock(&connection->lock);
    connection->tracked = tracked;
    mutex_unlock(&connection->lock);
}

void connection_hold_reply(struct connection *connection, u64 number, u64 revision)
{
    mutex_lock(&connection->lock);
    if (connection->tracked != NULL && number >= connection->first &&
        !place_at(connection, number)->given_up)
        place_at(connection, number)->revision = revision;
    mutex_unlock(&connection->lock);
}

u64 connection_first_place(struct connection *connection, u64 *revision)
{
    mutex_lock(&connection->lock);
    u64 first = connection->first;
    *revision = first != connection->end ? place_at(connection, first)->revision : 0;
    mutex_unlock(&connection->lock);
    return first;
}

void connection_release_reply(struct connection *connection)
{
    mutex_lock(&connection->lock);
    place_at(connection, connection->first)->revision = 0;
    drain_places_locked(connection);
    mutex_unlock(&connection->lock);
}

bool connection_find_write(struct connection *connection, u64 revision, u64 *number)
{
    bool found = false;
    mutex_lock(&connection->lock);
    for (u64 n = connection->first; n != connection->end && !found; n++) {
        const struct place *place = place_at(connection, n);
        found = place->revision == revision && place->class == COMMAND_WRITE;
        *number = n;
    }
    mutex_unlock(&connection->lock);
    return found;
}

/* ---- draining ---- */

void connection_begin_leaving(struct connection *connection)
{
    mutex_lock(&connection->lock);
    connection->leaving = true;
    mutex_unlock(&connection->lock);
}

bool connection_has_last_answer(struct connection *connection)
{
    mutex_lock(&connection->lock);
    bool last = connection->first == connection->end && connection->output.size > 0;
    mutex_unlock(&connection->lock);
    return last;
}

bool connection_is_in_transaction(struct connection *connection)
{
    mutex_lock(&connection->lock);
    bool watches = connection->watched.size > 0;
    mutex_unlock(&connection->lock);
    return watches || connection->transaction != NULL;
}

/* ---- WATCH ---- */

bool connection_take_watched(struct connection *connection, struct buffer *watched)
{
    mutex_lock(&connection->lock);
    bool known = !connection->watch_failed;
    *watched = connection->watched;
    buffer_init(&connection->watched);
    connection->watch_failed = false;
    mutex_unlock(&connection->lock);
    return known;
}

/* ---- introspection ---- */

void connection_address(const struct connection *connection, bool peer, char *text, size_t size)
{
    struct sockaddr_storage address = {0};
    char host[INET6_ADDRSTRLEN] = "?";
    bool is_known = sockets_address(connection->fd, peer, &address);
    const struct sockaddr_in *v4 = (const void *)&address;
    const struct sockaddr_in6 *v6 = (const void *)&address;
    u16 port = 0;
    if (is_known && address.ss_family == AF_INET) {
        (void)inet_ntop(AF_INET, &v4->sin_addr, host, sizeof(host));
        port = ntohs(v4->sin_port);
    } else if (is_known && address.ss_family == AF_INET6) {
        (void)inet_ntop(AF_INET6, &v6->sin6_addr, host, sizeof(host));
        port = ntohs(v6->sin6_port);
    }
    (void)snprintf(text, size, address.ss_family == AF_INET6 ? "[%s]:%u" : "%s:%u", host, port);
}
