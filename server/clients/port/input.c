/* input.c - reads a connection's socket, and parses its commands.
 *
 * Input is parsed straight out of a buffer that all connections share. Only what is left over moves
 * to a buffer of the connection's own, which is freed as soon as it is empty. */
#include <errno.h>

#include "common/memory.h"
#include "server/clients/connection/transaction.h"
#include "server/clients/port/gateway.h"
#include "server/clients/requests/budgets.h"
#include "server/clients/requests/gateway_marks.h"
#include "server/clients/requests/submit.h"

enum {
    READ_MAX = 1024 * 1024,     /* one read of a connection that holds input */
    INPUT_MOVE_MIN = 16 * 1024, /* parsed bytes before the rest moves down */
    INPUT_KEPT = 256 * 1024     /* room that is kept for little input */
};

/* Input that comes after this silence may be a retransmission. */
#define SILENCE_NS (200 * NS_PER_MS)

static const struct resp_limits stranger_limits = {STRANGER_ARGUMENTS_MAX, STRANGER_BYTES_MAX,
                                                   true};

bool input_may_finish(const struct clients *clients, const struct connection *connection)
{
    return clients->now_ns - connection->input.complete_ns < thaw_freeze_ns(clients) &&
           !connection->login.is_unavailable && !connection->login.was_rejected;
}

/* ---- parsing ---- */

static void refuse_input(struct clients *clients, struct connection *connection,
                         struct resp_parser *parser)
{
    dispatch_row_ends(clients); /* the error follows all replies */
    clients->counters.protocol_errors++;
    char address[SOCKET_NAME_SIZE];
    connection_address(connection, true, address, sizeof(address));
    REPORT_LIMITED(clients->report, &clients->lines.strangers, REPORT_WARN, "clients",
                   "client %llu at %s disconnected after a protocol error: %s",
                   (unsigned long long)connection->id, address, parser->error);
    buffer_clear(&clients->reply);
    buffer_append_string(&clients->reply, "-");
    buffer_append_string(&clients->reply, parser->error);
    buffer_append_string(&clients->reply, "\r\n");
    connection_reply(connection, clients->reply.data, clients->reply.size);
    connection_end(connection, END_PROTOCOL_ERROR);
}

/* The parser of the command that the connection has begun, or the common one. */
static struct resp_parser *borrow_parser(struct clients *clients, struct connection *connection)
{
    struct resp_parser *parser =
        connection->input.parser != NULL ? connection->input.parser : clients->port->parser;
    if (parser == NULL) {
        parser = memory_alloc(sizeof(*parser));
        resp_parser_init(parser);
    }
    connection->input.parser = NULL;
    if (parser == clients->port->parser)
        clients->port->parser = NULL;
    return parser;
}

static void return_parser(struct clients *clients, struct resp_parser *parser)
{
    if (clients->port->parser == NULL) {
        resp_parser_reset(parser);
        clients->port->parser = parser;
        return;
    }
    resp_parser_deinit(parser);
    memory_free(parser);
}

/* The limits on which the members agree can change. */
static void take_limits(struct clients *clients)
{
    const struct limits *agreed = clients->options.agreed;
    if (agreed == NULL)
        return;
    clients->limits.arguments_max =
        (u32)u64_min(clients->options.arguments_max, limits_arguments(agreed));
    clients->limits.bytes_max = u64_min(limits_command_bytes(agreed), UINT32_MAX);
    clients->options.limits.key_bytes_max = (u32)limits_key_bytes(agreed);
    clients->options.limits.value_bytes_max = (u32)limits_value_bytes(agreed);
}

static bool is_anonymous(const struct clients *clients, const struct connection *connection)
{
    return connection->user == NULL ||
           (connection->is_sentinel && connection->user == access_guest(&clients->access));
}

/* For a complete command, which ends after `end` bytes of the data that is being parsed. */
static enum dispatched dispatch_parsed(struct clients *clients, struct connection *connection,
                                       const struct resp_parser *parser, bool is_skipped,
                                       size_t end)
{
    u32 count = is_skipped ? 1 : parser->count;
    bool is_lane = connection_is_lane(connection);
    enum dispatched dispatched = DISPATCH_DONE;
    if (is_lane)
        gateway_begin_command(connection, end);
    if (count > 0)
        dispatched = dispatch_command(clients, connection, parser->arguments, count,
                                      is_skipped ? parser->error : NULL);
    if (is_lane)
        gateway_end_command(clients, connection, count > 0 ? parser->arguments : NULL,
                            dispatched == DISPATCH_DONE);
    return dispatched;
}

/* A lane's records add less to an error than its own size. */
static u64 stranger_output_max(const struct connection *connection)
{
    return connection_is_lane(connection) ? 2 * STRANGER_OUTPUT_MAX : STRANGER_OUTPUT_MAX;
}

/* Dispatches the commands in `data` until one is incomplete or has to wait. Returns the number of
 * bytes that it has consumed. An incomplete command keeps its parser. */
static size_t parse_commands(struct clients *clients, struct connection *connection, const u8 *data,
                             size_t size)
{
    struct resp_parser *parser = borrow_parser(clients, connection);
    size_t done = 0;
    take_limits(clients);
    if (clients->configuration.feature < FEATURE_VOLUME)
        dispatch_take_members(clients);
    budgets_refresh(clients);
    users_take(clients);
    while (done < size && !connection->is_link) {
        if (connection->blocked != NULL) {
            replies_set_wait(&connection->replies, WAIT_BLOCKED);
            break;
        }
        if (connection_is_lane(connection) && !gateway_may_parse(connection))
            break;
        const struct resp_limits *limits =
            clients->access.guarded && is_anonymous(clients, connection) ? &stranger_limits
                                                                         : &clients->limits;
        enum resp_result result = resp_parser_parse(parser, limits, data + done, size - done);
        enum dispatched dispatched = DISPATCH_DONE;
        if (result == RESP_SKIPPED)
            dispatched = dispatch_parsed(clients, connection, parser, true, done + parser->size);
        /* A skipped command that must wait keeps its parser too: its bytes are gone. */
        if (result == RESP_MORE || dispatched == DISPATCH_WAIT) {
            dispatch_row_ends(clients);
            connection->input.parser = parser;
            return done + resp_parser_release(parser);
        }
        if (result == RESP_ERROR) {
            refuse_input(clients, connection, parser);
            done = size;
            break;
        }
        if (result == RESP_COMMAND)
            dispatched = dispatch_parsed(clients, connection, parser, false, done + parser->size);
        if (dispatched == DISPATCH_WAIT)
            break;
        if (is_anonymous(clients, connection) &&
            connection_unread(connection) > stranger_output_max(connection))
            connection_end(connection, END_UNREAD_OUTPUT);
        if (connection_has_ended(connection)) {
            done = size;
            break;
        }
        if (parser->size > connection->input.string_bytes_max)
            connection->input.string_bytes_max = (u32)parser->size;
        done += parser->size;
        resp_parser_reset(parser);
    }
    dispatch_row_ends(clients);
    return_parser(clients, parser);
    return done;
}

static size_t parse(struct clients *clients, struct connection *connection, const u8 *data,
                    size_t size)
{
    size_t done = parse_commands(clients, connection, data, size);
    if (connection_is_lane(connection))
        connection->replies.gateway->parsed += done;
    return done;
}

void input_parse_held(struct clients *clients, struct connection *connection)
{
    struct buffer *input = &connection->input.bytes;
    if (connection_unparsed(connection) == 0 || connection->replies.wait != WAIT_NOTHING ||
        connection_has_ended(connection))
        return;
    connection->input.start += parse(clients, connection, input->data + connection->input.start,
                                     input->size - connection->input.start);
    if (connection->input.start == input->size) {
        buffer_deinit(input);
        buffer_init(input);
        connection->input.start = 0;
    } else if (connection->input.start > INPUT_MOVE_MIN &&
               connection->input.start >= input->size / 2) {
        buffer_drop_front(input, connection->input.start);
        connection->input.start = 0;
        if (input->capacity > INPUT_KEPT && input->size < input->capacity / 4) {
            input->capacity = input->size;
            input->data = memory_resize(input->data, input->capacity);
        }
    }
}

/* ---- reading ---- */

/* Whether the client may have seen the replies to everything that it has sent. */
static bool has_ended_pipeline(struct connection *connection)
{
    return connection_unparsed(connection) == 0 && connection->input.parser == NULL &&
           connection->blocked == NULL && connection->departure.held_at == 0 &&
           !replies_refuse_pipeline(&connection->replies, NULL) && connection_is_quiet(connection);
}

/* Bytes have come: notes whether they begin a new pipeline. */
static void note_pipeline(const struct clients *clients, struct connection *connection)
{
    struct input *input = &connection->input;
    bool is_unknown = !input->takes_turns && connection->commands > 0;
    bool has_paused = clients->now_ns >= input->heard_ns + PIPELINE_PAUSE_NS;
    enum pipeline_effect effect = connection->replies.effect;
    if ((effect >= EFFECT_SUBMITTED || is_unknown) && has_ended_pipeline(connection)) {
        input->takes_turns = true;
        effect = effect != EFFECT_NONE ? EFFECT_EARLIER : EFFECT_NONE;
        replies_set_effect(&connection->replies, effect);
    }
    if (connection->transaction != NULL && has_ended_pipeline(connection))
        connection->transaction->spans_pipelines = true;
    if (clients->service.hold != HOLD_NOBODY &&
        steering_verdict(clients, connection, AT_INPUT).action == ACTION_HOLD)
        connection_hold_input(connection, true);
    /* After that verdict: the pause may be the port's own, while these bytes were waiting. */
    if (effect == EFFECT_EARLIER && has_paused)
        replies_set_effect(&connection->replies, EFFECT_NONE);
}

static enum got receive(struct clients *clients, struct connection *connection, u8 *to, size_t room,
                        size_t *size)
{
    ssize_t got = connection_is_lane(connection)
                      ? gateway_stream_receive(&connection->replies.gateway->stream, to, room)
                      : sockets_receive(connection->replies.fd, to, secure_room(connection, room));
    if (got > 0) {
        *size = (size_t)got;
        note_pipeline(clients, connection);
        connection->input.follows_silence =
            clients->now_ns > connection->input.heard_ns + SILENCE_NS;
        crowd_hear(&clients->port->crowd, connection->input.heard_ns);
        connection->input.heard_ns = clients->now_ns;
        if (connection->replies.wait == WAIT_NOTHING) /* it holds no complete command */
            connection->input.complete_ns = clients->now_ns;
        clients->port->eviction.heard_ns = clients->now_ns;
        connection->input.received += (u64)got;
        clients->counters.input_bytes += (u64)got;
        return connection->input.guard == GUARD_NONE
                   ? GOT_BYTES
                   : secure_take(clients, connection, to, room, size);
    }
    return got < 0 && errno == EAGAIN ? GOT_NOTHING : GOT_END;
}

/* Room for the next bytes of a connection that holds some. It doubles, but not beyond the end of
 * the command that has begun, as far as that is announced: most of a large command's input is one
 * long argument. */
static u8 *reserve_input(struct connection *connection, size_t *room)
{
    struct buffer *input = &connection->input.bytes;
    size_t held = input->size - connection->input.start;
    size_t announced =
        connection->input.parser == NULL ? 0 : resp_parser_announced(connection->input.parser);
    *room = u64_min(u64_max(held, SCRATCH_SIZE), READ_MAX);
    if (announced > held)
        *room = u64_min(*room, u64_max(announced - held, SCRATCH_SIZE));
    size_t needed = u64_max(input->size + *room, flow_input_reservation(connection));
    if (input->capacity < needed) {
        size_t doubled = u64_min(2 * input->capacity, connection->input.start + announced);
        input->capacity = u64_max(needed, doubled);
        input->data = memory_resize(input->data, input->capacity);
    }
    return input->data + input->size;
}

void input_read(struct clients *clients, struct connection *connection)
{
    size_t size = 0;
    enum got got;
    if (connection_unparsed(connection) == 0) {
        got = receive(clients, connection, clients->port->scratch, SCRATCH_SIZE, &size);
        if (got == GOT_BYTES) {
            size_t done = parse(clients, connection, clients->port->scratch, size);
            if (done < size && !connection_is_closed(connection))
                buffer_append(&connection->input.bytes, clients->port->scratch + done, size - done);
        }
    } else if (connection->input.bytes.capacity < SCRATCH_SIZE) {
        /* Room for a whole read would let a client with a few small commands be evicted. */
        got = receive(clients, connection, clients->port->scratch, SCRATCH_SIZE, &size);
        if (got == GOT_BYTES) {
            buffer_append(&connection->input.bytes, clients->port->scratch, size);
            input_parse_held(clients, connection);
        }
    } else {
        size_t room = 0;
        u8 *to = reserve_input(connection, &room);
        got = receive(clients, connection, to, room, &size);
        if (got == GOT_BYTES) {
            connection->input.bytes.size += size;
            input_parse_held(clients, connection);
        }
    }
    if (got != GOT_END)
        return;
    replies_set_link(&connection->replies, LINK_HUNG_UP);
    if (connection->replies.wait == WAIT_NOTHING) /* else the end is read again after the wait */
        connection_end(connection, END_CLIENT_LEFT);
}
