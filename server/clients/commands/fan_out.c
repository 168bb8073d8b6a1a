/* fan_out.c - see fan_out.h. */
#include "server/clients/commands/fan_out.h"

#include "common/memory.h"
#include "common/seed.h"
#include "server/clients/requests/login.h"

enum { HEADER_SIZE = 17, CHECK_INTERVAL_MS = 100, DEADLINE_ELECTION_TIMEOUTS = 3 };

struct fan_out_request {
    struct fan_out_request *next;
    struct command *command; /* holds the client's reply slot */
    u64 number;
    struct fan_out_result result; /* so far */
    u32 awaited_count;
    server_id awaited[SERVERS_MAX];
};

static struct buffer begin_message(const struct clients *clients, enum control_type type,
                                   server_id to, u64 number)
{
    u8 header[HEADER_SIZE] = {(u8)type};
    store_u32(header + 1, clients->options.self);
    store_u32(header + 5, to);
    store_u64(header + 9, number);
    struct buffer message;
    buffer_init(&message);
    buffer_append(&message, header, sizeof(header));
    return message;
}

/* Consumes the message. */
static void send_message(struct clients *clients, struct buffer *message)
{
    pubsub_send_control(&clients->feeds.pubsub,
                        &(struct kv_argument){message->data, (u32)message->size});
    buffer_deinit(message);
}

/* Consumes the text. */
static void write_reply(struct fan_out_result *result, struct reply *reply)
{
    if (result->form == FAN_OUT_TEXT)
        reply_text(reply, result->text.data, result->text.size);
    else if (result->form == FAN_OUT_COUNT)
        reply_integer(reply, (i64)result->count);
    else if (result->count > 0)
        reply_simple(reply, "OK");
    else
        reply_error(reply, "ERR No such client");
    buffer_deinit(&result->text);
}

/* ---- asking the peers ---- */

static bool is_reachable(const struct clients *clients, server_id peer)
{
    const struct clients_options *options = &clients->options;
    return !service_is_stopped(&clients->service) && options->peers.is_connected != NULL &&
           options->peers.is_connected(options->peers.judge_context, peer);
}

static bool contains(const server_id *ids, u32 count, server_id id)
{
    for (u32 i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

/* Returns whether the ID was there. */
static bool remove_id(server_id *ids, u32 *count, server_id id)
{
    for (u32 i = 0; i < *count; i++) {
        if (ids[i] == id) {
            ids[i] = ids[--*count];
            return true;
        }
    }
    return false;
}

static void note_silence(struct clients *clients, server_id peer)
{
    struct fan_out *fan_out = &clients->fan_out;
    if (fan_out->silent_count == SERVERS_MAX ||
        contains(fan_out->silent, fan_out->silent_count, peer))
        return;
    fan_out->silent[fan_out->silent_count++] = peer;
    REPORT_LIMITED(clients->report, &fan_out->lines, REPORT_WARN, "clients",
                   "CLIENT commands omit server %u until it replies again", peer);
}

static void probe_silent_peers(struct clients *clients)
{
    struct fan_out *fan_out = &clients->fan_out;
    if (fan_out->silent_count == 0 || clients->now_ns < fan_out->next_probe_ns)
        return;
    fan_out->next_probe_ns = clients->now_ns + CHECK_INTERVAL_MS * NS_PER_MS;
    for (u32 i = fan_out->silent_count; i-- > 0;) {
        server_id peer = fan_out->silent[i];
        if (is_reachable(clients, peer)) {
            struct buffer probe =
                begin_message(clients, CONTROL_FAN_OUT_REQUEST, peer, ++fan_out->last_number);
            send_message(clients, &probe);
        } else {
            (void)remove_id(fan_out->silent, &fan_out->silent_count, peer);
        }
    }
}

/* Older releases would not reply. A server that replays its log may accept a revoked password. */
static bool covers_cluster(const struct call *call)
{
    struct clients *clients = call->clients;
    dispatch_take_members(clients);
    bool is_standalone =
        clients->options.mode == REDIS_MODE_STANDALONE || connection_is_lane(call->connection);
    return is_standalone && !clients->options.admin_only && !call->connection->is_sentinel &&
           clients->configuration.feature >= FEATURE_VOLUME && login_has_caught_up(clients);
}

static void choose_peers(const struct clients *clients, server_id only,
                         struct fan_out_request *request)
{
    for (u32 i = 0; i < clients->configuration.count; i++) {
        const struct member *member = &clients->configuration.members[i];
        if (member->id != clients->options.self && (only == SERVER_NONE || only == member->id) &&
            member->client_address[0] != '\0' && is_reachable(clients, member->id) &&
            !contains(clients->fan_out.silent, clients->fan_out.silent_count, member->id))
            request->awaited[request->awaited_count++] = member->id;
    }
}

static struct command *reserve_slot(struct call *call)
{
    struct clients *clients = call->clients;
    struct command *command = command_create(COMMAND_SETTING, (struct span){0}, &clients->sink);
    command->number = call->number;
    command->arrived_ns = clients->now_ns;
    dispatch_row_ends(clients);
    connection_give_slots(call->connection, command, NULL, 0);
    suspension_begin(call->connection);
    call->submitted = true;
    return command;
}

static void send_request(const struct call *call, server_id to, u64 number)
{
    struct buffer message = begin_message(call->clients, CONTROL_FAN_OUT_REQUEST, to, number);
    for (u32 i = 0; i < call->count; i++) {
        u8 size[sizeof(u32)];
        store_u32(size, call->arguments[i].size);
        buffer_append(&message, size, sizeof(size));
        buffer_append(&message, call->arguments[i].data, call->arguments[i].size);
    }
    send_message(call->clients, &message);
}

void fan_out_finish(struct call *call, server_id only, struct fan_out_result own)
{
    struct fan_out *fan_out = &call->clients->fan_out;
    if (call->connection == NULL) {
        *fan_out->peer_result = own;
        return;
    }
    struct fan_out_request request = {.next = fan_out->requests, .result = own};
    if (covers_cluster(call))
        choose_peers(call->clients, only, &request);
    if (request.awaited_count == 0) {
        write_reply(&own, &call->reply);
        return;
    }
    request.number = ++fan_out->last_number;
    request.command = reserve_slot(call);
    fan_out->requests = memory_alloc(sizeof(request));
    *fan_out->requests = request;
    send_request(call, only, request.number);
}

static void take_result(struct clients *clients, server_id from, u64 number,
                        struct kv_argument body)
{
    struct fan_out_request *request = clients->fan_out.requests;
    while (request != NULL && request->number != number)
        request = request->next;
    (void)remove_id(clients->fan_out.silent, &clients->fan_out.silent_count, from);
    if (request == NULL || body.size < sizeof(u64) ||
        !remove_id(request->awaited, &request->awaited_count, from))
        return;
    request->result.count += load_u64(body.data);
    buffer_append(&request->result.text, body.data + sizeof(u64), body.size - sizeof(u64));
}

static bool must_wait(const struct clients *clients, const struct fan_out_request *request)
{
    const struct connection *connection = request->command->owner;
    if (connection_is_closed(connection) ||
        clients->now_ns - request->command->arrived_ns >=
            DEADLINE_ELECTION_TIMEOUTS * clients->tunables.election_ns)
        return false;
    for (u32 i = 0; i < request->awaited_count; i++)
        if (is_reachable(clients, request->awaited[i]))
            return true;
    return false;
}

/* Frees the request. */
static void complete(struct clients *clients, struct fan_out_request *request)
{
    const struct connection *connection = request->command->owner;
    for (u32 i = 0; i < request->awaited_count && !connection_is_closed(connection); i++)
        note_silence(clients, request->awaited[i]);
    struct buffer value;
    buffer_init(&value);
    write_reply(&request->result, &(struct reply){&value, connection->replies.protocol});
    command_answer(request->command, value.data, value.size);
    clients_flush(clients);
    buffer_deinit(&value);
    memory_free(request);
}

void fan_out_work(struct clients *clients)
{
    probe_silent_peers(clients);
    for (struct fan_out_request **link = &clients->fan_out.requests; *link != NULL;) {
        struct fan_out_request *request = *link;
        if (must_wait(clients, request)) {
            link = &request->next;
        } else {
            *link = request->next;
            complete(clients, request);
        }
    }
}

int fan_out_timeout_ms(struct clients *clients)
{
    const struct fan_out *fan_out = &clients->fan_out;
    return fan_out->requests != NULL || fan_out->silent_count > 0 ? CHECK_INTERVAL_MS : -1;
}

/* ---- serving a peer ---- */

/* Returns the number of words, or 0 if the body is malformed. `words` may be NULL. */
static u32 parse_words(struct kv_argument body, struct kv_argument *words)
{
    u32 count = 0;
    for (size_t at = 0; at < body.size; count++) {
        size_t left = body.size - at;
        if (left < sizeof(u32) || load_u32(body.data + at) > left - sizeof(u32))
            return 0;
        u32 size = load_u32(body.data + at);
        if (words != NULL)
            words[count] = (struct kv_argument){body.data + at + sizeof(u32), size};
        at += sizeof(u32) + size;
    }
    return count;
}

/* A command that fails here, such as one that names an unknown user, has an empty result. */
static struct fan_out_result run_request(struct clients *clients, struct kv_argument body)
{
    struct fan_out_result result = {0};
    u32 count = parse_words(body, NULL);
    if (count < 2 || count > clients->options.arguments_max)
        return result;
    struct kv_argument *words = memory_alloc_zero(count, sizeof(*words));
    (void)parse_words(body, words);
    struct buffer error;
    buffer_init(&error);
    clients->fan_out.peer_result = &result;
    clients->fan_out.run(&(struct call){
        .clients = clients, .arguments = words, .count = count, .reply = {&error, 2}});
    clients->fan_out.peer_result = NULL;
    buffer_deinit(&error);
    memory_free(words);
    return result;
}

static void take_request(struct clients *clients, server_id from, u64 number,
                         struct kv_argument body)
{
    struct fan_out_result result = run_request(clients, body);
    struct buffer message = begin_message(clients, CONTROL_FAN_OUT_RESULT, from, number);
    u8 count[sizeof(u64)];
    store_u64(count, result.count);
    buffer_append(&message, count, sizeof(count));
    buffer_append(&message, result.text.data, result.text.size);
    buffer_deinit(&result.text);
    send_message(clients, &message);
}

void fan_out_take(struct clients *clients, const struct kv_argument *message)
{
    const u8 *header = message->data;
    if (message->size < HEADER_SIZE)
        return;
    server_id to = load_u32(header + 5);
    if (to != SERVER_NONE && to != clients->options.self)
        return;
    const struct kv_argument body = {header + HEADER_SIZE, message->size - HEADER_SIZE};
    if (header[0] == CONTROL_FAN_OUT_REQUEST)
        take_request(clients, load_u32(header + 1), load_u64(header + 9), body);
    else
        take_result(clients, load_u32(header + 1), load_u64(header + 9), body);
}

void fan_out_init(struct clients *clients, void (*run)(struct call *call))
{
    /* A late result for a request from before a restart must match no new one. */
    clients->fan_out = (struct fan_out){.run = run, .last_number = seed_draw()};
}
