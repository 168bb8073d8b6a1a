/* retention.c - see retention.h. */
#include "tools/raftsim/checks/retention.h"

#include "server/storage/inside.h"
#include "tools/raftsim/checks/checks_see.h"

enum { SNAPSHOT_INTERVALS = 4 };

#define CHECK_NS (100 * NS_PER_MS)
/* A server compacts at the end of a round, so an excess counts only if it lasts. */
#define GRACE_NS (2 * NS_PER_S)

struct excess {
    u64 since_ns; /* 0: there is none */
    u64 base;     /* the log's base index since then */
};

/* An archiver's hold, as the previous check saw it. */
struct hold {
    u64 index;    /* 0: none that the server must honor */
    u64 segment;  /* that has this entry */
    u64 process;  /* sim_server.incarnation */
    u64 installs; /* an installed snapshot replaces the log */
    u64 interval; /* snapshot-log-bytes, which chaos changes */
};

struct retention {
    struct cluster *cluster;
    struct excess servers[CLUSTER_SERVERS_MAX + 1];
    struct hold holds[CLUSTER_SERVERS_MAX + 1];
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
        bytes_between(server->storage, base + 2, last) > SNAPSHOT_INTERVALS * interval)
        return "which exceeds four snapshot intervals";
    return NULL;
}

static bool is_running(const struct sim_server *server)
{
    return sim_server_is_healthy(server) && !server->stray && !server->witness.is_executing;
}

static void check_server(const struct sim_server *server, struct excess *excess)
{
    struct cluster *cluster = server->cluster;
    u64 now_ns = cluster->world.now_ns;
    const char *why = is_running(server) ? find_excess(server->server) : NULL;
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

/* A disk with a size may be short of space between two checks, which ends a hold. */
static bool must_hold(const struct sim_server *server)
{
    if (!is_running(server))
        return false;
    u64 now_ns = skewed_clock_local_ns(&server->clock, server->cluster->world.now_ns);
    return server->server->disk_space.budget.log_bytes == 0 &&
           now_ns < server->server->snapshot.archive_until_ns;
}

static bool has_dropped(const struct server *server, const struct hold *hold)
{
    const struct storage *storage = server->storage;
    u64 index = server->snapshot.archive_index;
    u64 bytes = (storage->segment.id - hold->segment + 1) * storage->segment.size;
    u64 interval = u64_min(hold->interval, server->options.snapshot_log_bytes);
    return hold->index != 0 && hold->installs == server->snapshot.installed &&
           bytes <= SNAPSHOT_INTERVALS * interval && hold->index <= index &&
           index <= server->raft.log.base.index;
}

static void check_hold(const struct sim_server *server, struct hold *hold)
{
    const struct hold before = *hold;
    *hold = (struct hold){0};
    if (!must_hold(server))
        return;
    const struct server *replica = server->server;
    u64 index = replica->snapshot.archive_index;
    if (before.process == server->incarnation && has_dropped(replica, &before))
        cluster_fail(server->cluster, "holds are kept", cluster_set_of(server->id),
                     "server %u has compacted entry " U64 ", which the archiver holds", server->id,
                     index);
    struct log_row row;
    u64 end;
    if (index > replica->raft.log.base.index &&
        log_index_find(&replica->storage->index, index, &row, &end))
        *hold = (struct hold){index, row.segment, server->incarnation, replica->snapshot.installed,
                              replica->options.snapshot_log_bytes};
}

static void check_servers(void *object, u64 argument)
{
    (void)argument;
    struct retention *retention = object;
    struct cluster *cluster = retention->cluster;
    if (cluster->finished)
        return;
    for (server_id id = 1; id <= cluster->count; id++) {
        check_server(&cluster->servers[id], &retention->servers[id]);
        check_hold(&cluster->servers[id], &retention->holds[id]);
    }
    world_at(&cluster->world, cluster->world.now_ns + CHECK_NS, check_servers, retention, 0);
}

void retention_check_start(struct cluster *cluster)
{
    struct retention *retention = sim_alloc_zero(1, sizeof(*retention));
    cluster_keep(cluster, retention);
    retention->cluster = cluster;
    check_servers(retention, 0);
}
