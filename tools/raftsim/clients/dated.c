/* dated.c - a client that keeps storing and reading keys and hash fields with an expiry date.
 * The oracle checks its replies, and checks/overdue.h checks when they expire. */
#include <stdio.h>

#include "tools/raftsim/checks/checks_see.h"

enum { NAMES = 3, AHEAD_MS_MIN = 1000, AHEAD_MS_MAX = 3000, PAUSE_MS_MAX = 50, COMMANDS = 6 };

struct dated_client {
    struct client *client;
    struct rng rng;
    u64 until_ns;
    u64 sent; /* commands so far */
};

static void format_command(struct dated_client *self, char *line, size_t size)
{
    u64 date_ms = (SIM_WALL_BEGIN_NS + self->client->cluster->world.now_ns) / NS_PER_MS +
                  rng_range(&self->rng, AHEAD_MS_MIN, AHEAD_MS_MAX);
    u64 name = self->sent / COMMANDS % NAMES;
    switch (self->sent++ % COMMANDS) {
    case 0:
        (void)snprintf(line, size, "set code" U64 " " U64 " pxat " U64, name, self->sent, date_ms);
        break;
    case 1:
        (void)snprintf(line, size, "getdel code" U64, (name + 1) % NAMES);
        break;
    case 2:
        (void)snprintf(line, size, "hsetex codes fields 1 f" U64 " " U64, name, self->sent);
        break;
    case 3:
        (void)snprintf(line, size, "hpexpireat codes " U64 " fields 1 f" U64, date_ms, name);
        break;
    case 4:
        (void)snprintf(line, size, "get code" U64, (name + 2) % NAMES);
        break;
    default:
        (void)snprintf(line, size, "hgetall codes");
    }
}

static void take_turn(void *object, u64 argument)
{
    (void)argument;
    struct dated_client *self = object;
    struct cluster *cluster = self->client->cluster;
    if (cluster->world.now_ns >= self->until_ns)
        return;
    if (client_is_idle(self->client)) {
        char line[96];
        format_command(self, line, sizeof(line));
        const struct client_request request = {
            .op = CLIENT_COMMAND,
            .via = cluster_pick(&self->rng, cluster_members_now(cluster)),
            .key = line,
            .value = ""};
        client_send(self->client, &request);
    }
    u64 pause_ns = rng_range(&self->rng, 1, PAUSE_MS_MAX) * NS_PER_MS;
    world_at(&cluster->world, cluster->world.now_ns + pause_ns, take_turn, self, 0);
}

void cluster_dates(struct cluster *cluster, u64 duration_ns)
{
    char name[32];
    u64 number = ++cluster->holder_count;
    struct dated_client *self = sim_alloc_zero(1, sizeof(*self));
    cluster_keep(cluster, self);
    (void)snprintf(name, sizeof(name), "dated-" U64, number);
    self->client = cluster_client(cluster, name);
    self->until_ns = cluster->world.now_ns + duration_ns;
    rng_init(&self->rng, world_stream(&cluster->world, "dates", number));
    world_at(&cluster->world, cluster->world.now_ns + 1, take_turn, self, 0);
}
