/* script.c - the clients of a scenario's `client` lines. Several can share a name. */
#include "tools/lib/scenario/scenario_clients.h"
#include "tools/raftsim/port/client.h"

enum { BUFFER_BYTES = 64 * 1024, REPLY_SIZE = 200 };

#define LATENCY_NS (100 * NS_PER_US)

struct scripted {
    struct resp_client client;
    const char *name; /* borrowed from the scenario */
    struct port_client_state state;
    char reply[REPLY_SIZE];
};

/* An aggregate is shown as its elements, separated by spaces. */
static void take(struct resp_client *client, struct resp_cursor reply)
{
    struct scripted *self = CONTAINER_OF(client, struct scripted, client);
    if (resp_is_push(reply)) {
        self->state.pushes++;
        return;
    }
    self->state.replies++;
    self->state.errors += reply.at[0] == '-';
    size_t used = 0;
    self->reply[0] = '\0';
    for (struct resp_value value; used < REPLY_SIZE && (value = resp_next(&reply)).type != 0;) {
        if (value.is_null || strchr("*>~%", value.type) == NULL)
            used += (size_t)snprintf(self->reply + used, REPLY_SIZE - used, "%s%.*s",
                                     used > 0 ? " " : "",
                                     value.is_null ? 3 : (int)u64_min(value.size, REPLY_SIZE),
                                     value.is_null ? "nil" : (const char *)value.text);
    }
}

static void destroy(struct resp_client *client)
{
    sim_free(CONTAINER_OF(client, struct scripted, client));
}

static const struct resp_client_ops ops = {.take = take, .destroy = destroy};

/* The first client with this name, from `client` on. */
static struct scripted *find(struct resp_client *client, const char *name)
{
    for (; client != NULL; client = client->next) {
        struct scripted *self = CONTAINER_OF(client, struct scripted, client);
        if (self->name != NULL && strcmp(self->name, name) == 0)
            return self;
    }
    return NULL;
}

/* Earlier clients of that name lose it, and stay as they are. */
static const char *connect_all(struct ports *ports, const char *name, server_id via,
                               const struct scenario_client *line)
{
    for (struct scripted *old; (old = find(ports->clients, name)) != NULL;)
        old->name = NULL;
    for (u64 i = 0; i < line->count; i++) {
        struct scripted *self = sim_alloc_zero(1, sizeof(*self));
        self->name = name;
        if (!resp_client_connect(&self->client, &ops, ports->current[via],
                                 line->bytes != 0 ? line->bytes : BUFFER_BYTES, LATENCY_NS)) {
            sim_free(self);
            return "the server does not accept connections";
        }
    }
    return NULL;
}

static void queue_command(struct buffer *to, const struct scenario_client *line)
{
    buffer_append_format(to, "*%" PRIu64 "\r\n", line->count);
    for (u64 i = 0; i < line->count; i++) {
        buffer_append_format(to, "$%zu\r\n", strlen(line->words[i]));
        buffer_append_string(to, line->words[i]);
        buffer_append_string(to, "\r\n");
    }
}

static void act(struct resp_client *client, const struct scenario_client *line)
{
    switch (line->action) {
    case CLIENT_ACTION_CONNECT:
        UNREACHABLE();
    case CLIENT_ACTION_SEND:
        queue_command(&client->unsent, line);
        break;
    case CLIENT_ACTION_SPLIT:
        client->write_bytes_max = (u32)line->bytes;
        break;
    case CLIENT_ACTION_READ:
        client->reads_from_ns = line->bytes == 0 ? TIME_NEVER : 0;
        client->read_bytes_per_s = line->bytes == UINT64_MAX ? 0 : line->bytes;
        break;
    case CLIENT_ACTION_SHUTDOWN:
        client->ending = ENDING_SHUTDOWN;
        break;
    case CLIENT_ACTION_CLOSE:
        client->ending = ENDING_CLOSE;
        break;
    case CLIENT_ACTION_RESET:
        client->ending = ENDING_RESET;
        break;
    }
    resp_client_wake(client, 0);
}

const char *script_client_act(struct cluster *cluster, const char *name, server_id via,
                              const struct scenario_client *line)
{
    if (line->action == CLIENT_ACTION_CONNECT)
        return connect_all(cluster->ports, name, via, line);
    struct scripted *self = find(cluster->ports->clients, name);
    if (self == NULL)
        return "no client of that name has connected";
    for (; self != NULL; self = find(self->client.next, name)) {
        if (!self->client.is_closed)
            act(&self->client, line);
    }
    return NULL;
}

bool script_client_look(struct cluster *cluster, const char *name, u32 nth,
                        struct port_client_state *state)
{
    struct scripted *self = find(cluster->ports->clients, name);
    for (; self != NULL && nth > 0; nth--)
        self = find(self->client.next, name);
    if (self == NULL)
        return false;
    *state = self->state;
    state->reply = self->reply;
    state->is_closed = self->client.is_closed || self->client.socket.closer != CLOSED_BY_NOBODY;
    return true;
}
