/* retention.c - see retention.h. */
#include "tools/raftsim/checks/retention.h"

#include "server/storage/inside.h"
#include "tools/raftsim/checks/checks_see.h"
#include "tools/raftsim/checks/holds.h"

#define CHECK_NS (100 * NS_PER_MS)
/* A server compacts at the end of a round, so an excess counts only if it lasts. */
#define GRACE_NS (2 * NS_PER_S)

struct excess {
    u64 since_ns; /* 0: there is none */
    u64 base;     /* the log's base index since then */
};

struct retention {
    struct cluster *cluster;
    struct excess servers[CLUSTER_SERVERS_MAX + 1];
};

/* The size of the segments that lie wholly between these two entries. */
static u64 bytes_between(const struct storage *storage, u64 first, u64 last)
{
    struct log_row from;
    struct log_row to;
    u64 end;
    if (!log_index_find(&storage->index, first, &from, &end) ||
        !log_index_find(&storage->index, last, &to, &end) || to.segment <= from.segment)
        return 0;
    return (to.segment - from.segment - 1) * storage->segment.size;
}

/* Describes why the server keeps too much log, or returns NULL. */
static const char *find_excess(const struct server *server)
{
    const struct raft *raft = &server->raft;
    const struct server_options *options = &server->options;
    u64 base = raft->log.base.index;
    u64 last = raft->snapshot.last.index;
    if (last <= base || last > u64_min(raft->log.durable_index, raft->last_applied))
        return NULL;
    if (server->disk_space.tight && server->state != RAFT_LEADER)
        return "although it is short of disk space";
    u64 interval = u64_max(options->snapshot_log_bytes,
                           raft->snapshot.size / 100 * options->snapshot_ratio_percent);
    /* The first entry that is kept is the archive's last, which the limit does not count. */
    if (last - base > options->trailing_entries &&
        bytes_between(server->storage, base + 2, last) > HOLD_SNAPSHOT_INTERVALS * interval)
        return "which exceeds four snapshot intervals";
    return NULL;
}

static void check_server(const struct sim_server *server, struct excess *excess)
{
    struct cluster *cluster = server->cluster;
    u64 now_ns = cluster->world.now_ns;
    bool runs = sim_server_is_healthy(server) && !server->stray && !server->witness.is_executing;
    const char *why = runs ? find_excess(server->server) : NULL;
    if (why == NULL) {
        excess->since_ns = 0;
        return;
    }
    const struct raft *raft = &server->server->raft;
    if (excess->since_ns == 0 || excess->base != raft->log.base.index)
        *excess = (struct excess){now_ns, raft->log.base.index};
    else if (now_ns - excess->since_ns >= GRACE_NS)
        cluster_fail(cluster, "retention is bounded", cluster_set_of(server->id),
                     "server %u keeps entries " U64 " to " U64 " of its snapshot, %s", server->id,
                     excess->base + 1, raft->snapshot.last.index, why);
}

static void check_servers(void *object, u64 argument)
{
    (void)argument;
    struct retention *retention = object;
    struct cluster *cluster = retention->cluster;
    if (cluster->finished)
        return;
    for (server_id id = 1; id <= cluster->count; id++)
        check_server(&cluster->servers[id], &retention->servers[id]);
    world_at(&cluster->world, cluster->world.now_ns + CHECK_NS, check_servers, retention, 0);
}

void retention_check_start(struct cluster *cluster)
{
    struct retention *retention = sim_alloc_zero(1, sizeof(*retention));
    cluster_keep(cluster, retention);
    retention->cluster = cluster;
    check_servers(retention, 0);
}
