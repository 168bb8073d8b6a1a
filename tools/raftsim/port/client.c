/* client.c - see client.h. */
#include "tools/raftsim/port/client.h"

#define READ_PAUSE_NS (10 * NS_PER_MS) /* between two reads of a slow client */

/* ---- RESP, read without the server's code ---- */

enum scan { SCAN_VALUE, SCAN_INCOMPLETE, SCAN_MALFORMED };

static bool is_aggregate(u8 type)
{
    return type == '*' || type == '>' || type == '~' || type == '%';
}

static bool parse_number(struct resp_value *value)
{
    bool is_negative = value->size > 0 && value->text[0] == '-';
    if (value->size == (size_t)is_negative || value->size > 18)
        return false;
    for (size_t i = is_negative; i < value->size; i++) {
        if (value->text[i] < '0' || value->text[i] > '9')
            return false;
        value->number = value->number * 10 + (value->text[i] - '0');
    }
    value->number *= is_negative ? -1 : 1;
    return true;
}

static enum scan scan(struct resp_cursor *cursor, struct resp_value *value)
{
    const u8 *at = cursor->at;
    const u8 *newline = at < cursor->end ? memchr(at, '\n', (size_t)(cursor->end - at)) : NULL;
    if (newline == NULL)
        return SCAN_INCOMPLETE;
    if (newline - at < 2 || newline[-1] != '\r' || at[0] == '\0' ||
        strchr("+-:$=_,#(*>~%", at[0]) == NULL)
        return SCAN_MALFORMED;
    *value = (struct resp_value){.type = at[0], .text = at + 1, .size = (size_t)(newline - at - 2)};
    cursor->at = newline + 1;
    bool is_bulk = at[0] == '$' || at[0] == '=';
    if ((is_bulk || at[0] == ':' || is_aggregate(at[0])) && !parse_number(value))
        return SCAN_MALFORMED;
    value->is_null = at[0] == '_' || (at[0] != ':' && value->number < 0);
    value->number *= at[0] == '%' ? 2 : 1;
    if (!is_bulk || value->is_null)
        return SCAN_VALUE;
    value->text = cursor->at;
    value->size = (size_t)value->number;
    if ((size_t)(cursor->end - cursor->at) < value->size + 2)
        return SCAN_INCOMPLETE;
    cursor->at += value->size + 2;
    return memcmp(cursor->at - 2, "\r\n", 2) == 0 ? SCAN_VALUE : SCAN_MALFORMED;
}

static enum scan scan_whole(struct resp_cursor *cursor)
{
    for (i64 left = 1; left > 0; left--) {
        struct resp_value value;
        enum scan result = scan(cursor, &value);
        if (result != SCAN_VALUE)
            return result;
        left += is_aggregate(value.type) && !value.is_null ? value.number : 0;
    }
    return SCAN_VALUE;
}

struct resp_value resp_next(struct resp_cursor *cursor)
{
    struct resp_value value;
    return scan(cursor, &value) == SCAN_VALUE ? value : (struct resp_value){.text = cursor->end};
}

bool resp_begins(const struct resp_value *value, const char *text)
{
    return value->size >= strlen(text) && memcmp(value->text, text, strlen(text)) == 0;
}

bool resp_is(const struct resp_value *value, const char *text)
{
    return value->size == strlen(text) && resp_begins(value, text);
}

bool resp_is_push(struct resp_cursor reply)
{
    if (reply.at[0] != '*' && reply.at[0] != '>')
        return false;
    (void)resp_next(&reply);
    struct resp_value kind = resp_next(&reply);
    return resp_is(&kind, "message") || resp_is(&kind, "pmessage") || resp_is(&kind, "smessage") ||
           resp_is(&kind, "invalidate");
}

/* ---- moving bytes ---- */

static u64 now_of(const struct resp_client *client)
{
    return ports_now_ns(client->socket.port->ports);
}

static void write_some(struct resp_client *client)
{
    struct sim_socket *socket = &client->socket;
    size_t size = client->unsent.size - client->unsent_start;
    if (size == 0 || socket->out.is_reset)
        return;
    if (now_of(client) < client->writes_from_ns) {
        resp_client_wake(client, client->writes_from_ns);
        return;
    }
    if (client->write_bytes_max != 0)
        size = u64_min(size, rng_range(&socket->port->ports->rng, 1, client->write_bytes_max));
    size_t written = sim_socket_write(socket, client->unsent.data + client->unsent_start, size);
    client->unsent_start += written;
    if (client->unsent_start == client->unsent.size) {
        client->unsent_start = client->unsent.size = 0;
    } else if (written == size) { /* the next piece must not arrive with this one */
        client->writes_from_ns = now_of(client) + 2 * socket->latency_ns;
        resp_client_wake(client, client->writes_from_ns);
    }
}

static void take_values(struct resp_client *client)
{
    struct buffer *input = &client->input;
    struct resp_cursor rest = {input->data, input->data + input->size};
    for (;;) {
        const u8 *begin = rest.at;
        enum scan result = scan_whole(&rest);
        if (result == SCAN_MALFORMED)
            PORT_FAIL(client->socket.port, "port: one reply per command",
                      "client %u received bytes that are not RESP", client->socket.number);
        if (result != SCAN_VALUE) {
            buffer_drop_front(input, (size_t)(begin - input->data));
            return;
        }
        client->ops->take(client, (struct resp_cursor){begin, rest.at});
    }
}

static void read_some(struct resp_client *client)
{
    const struct sim_stream *out = &client->socket.out;
    size_t size = out->arrived - out->read;
    if (size == 0 || client->reads_from_ns == TIME_NEVER)
        return;
    if (now_of(client) >= client->reads_from_ns) {
        if (client->read_bytes_per_s != 0) {
            size = u64_min(size, client->read_bytes_per_s * READ_PAUSE_NS / NS_PER_S + 1);
            client->reads_from_ns = now_of(client) + size * NS_PER_S / client->read_bytes_per_s;
        }
        u8 *to = buffer_reserve(&client->input, size);
        client->input.size += sim_socket_read(&client->socket, to, size);
        take_values(client);
    }
    if (out->arrived > out->read)
        resp_client_wake(client, client->reads_from_ns);
}

void resp_client_close(struct resp_client *client, bool resets)
{
    if (client->is_closed)
        return;
    client->is_closed = true;
    client->has_partial_reply = client->input.size > 0;
    sim_socket_close(&client->socket, resets);
    buffer_deinit(&client->unsent);
    buffer_deinit(&client->input);
    client->unsent_start = 0;
}

static void move(struct sim_socket *socket)
{
    struct resp_client *client = CONTAINER_OF(socket, struct resp_client, socket);
    if (!client->is_closed) {
        write_some(client);
        read_some(client);
        bool ends = client->unsent.size == 0 && client->ending != ENDING_NONE;
        if (sim_socket_is_over(socket) || (ends && client->ending != ENDING_SHUTDOWN))
            resp_client_close(client, client->ending == ENDING_RESET);
        else if (ends && !socket->in.is_ended)
            sim_socket_shut_output(socket);
    }
    if (client->ops->moved != NULL)
        client->ops->moved(client);
}

static void timer_due(void *object, u64 unused)
{
    (void)unused;
    struct resp_client *client = object;
    if (client->timer_ns <= now_of(client))
        client->timer_ns = 0;
    move(&client->socket);
}

void resp_client_wake(struct resp_client *client, u64 time_ns)
{
    time_ns = u64_max(time_ns, now_of(client) + 1);
    if (client->timer_ns != 0 && client->timer_ns <= time_ns)
        return;
    client->timer_ns = time_ns;
    world_at(&client->socket.port->ports->cluster->world, time_ns, timer_due, client, 0);
}

bool resp_client_connect(struct resp_client *client, const struct resp_client_ops *ops,
                         struct sim_port *port, u64 buffer_bytes, u64 latency_ns)
{
    if (!sim_socket_connect(&client->socket, port, buffer_bytes, latency_ns))
        return false;
    client->ops = ops;
    client->socket.notify = move;
    client->next = port->ports->clients;
    port->ports->clients = client;
    return true;
}

void resp_clients_destroy(struct ports *ports)
{
    for (struct resp_client *client = ports->clients, *next; client != NULL; client = next) {
        next = client->next;
        sim_socket_deinit(&client->socket);
        buffer_deinit(&client->unsent);
        buffer_deinit(&client->input);
        client->ops->destroy(client);
    }
}
