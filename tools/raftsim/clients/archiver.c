/* archiver.c - see archiver.h. */
#include "tools/raftsim/clients/archiver.h"

#include <stdlib.h>

#include "server/status/status.h"
#include "tools/raftsim/checks/checks_see.h"
#include "tools/raftsim/checks/retention.h"

enum { ARCHIVER_ONE_IN = 3, POLL_MS_MAX = 150, STALL_ONE_IN = 30, STALL_MS_MAX = 5000 };

/* A server's last status. */
struct feed {
    u64 process; /* sim_server.incarnation: a connection ends with its process */
    u64 first;
    u64 last; /* committed and durable */
    bool leads;
};

struct sim_archiver {
    struct command_sink sink;
    struct cluster *cluster;
    struct rng rng;
    u64 until_ns;
    u64 read_bytes; /* per request; a small value makes it lag */
    u64 next;       /* the first entry that is not archived; 0: not chosen yet */
    u64 holds_due_ns;
    struct feed feeds[CLUSTER_SERVERS_MAX + 1];
};

/* raftctl rejects the others by their cluster UUID. */
static bool is_usable(const struct sim_server *server)
{
    return sim_server_is_live(server) && !server->stray && !server->server->raft.trust.own.blank;
}

/* Reads or holds as `order` says; NULL asks for the status. Entries after `last` are ignored. */
static void post(struct sim_archiver *archiver, struct sim_server *server,
                 const struct backup_order *order, u64 last)
{
    if (!is_usable(server))
        return;
    struct process *before;
    struct mail *mail = sim_mail_begin(server, MAIL_COMMANDS, &before);
    struct command *command =
        order != NULL ? command_create(COMMAND_BACKUP, command_backup_body(order), &archiver->sink)
                      : command_create(COMMAND_STATUS, (struct span){0}, &archiver->sink);
    command->owner = server;
    command->slot = last;
    command->arrived_ns = skewed_clock_local_ns(&server->clock, server->cluster->world.now_ns);
    command_list_put(&mail->as.commands, command);
    (void)sim_mail_post(server, mail, SERVER_NONE, before);
}

/* After a gap: continues with the oldest entry that any member has. */
static void skip_gap(struct sim_archiver *archiver, u64 first)
{
    const struct cluster *cluster = archiver->cluster;
    for (server_id id = 1; id <= cluster->count; id++) {
        const struct feed *feed = &archiver->feeds[id];
        if (is_usable(&cluster->servers[id]) && cluster_set_has(cluster->members.all, id) &&
            feed->process == cluster->servers[id].incarnation && feed->last >= first)
            first = u64_min(first, feed->first);
    }
    archiver->next = u64_max(archiver->next, first);
}

static void read_entries(void *object, u64 id)
{
    struct sim_archiver *archiver = object;
    struct sim_server *server = &archiver->cluster->servers[id];
    const struct feed *feed = &archiver->feeds[id];
    if (feed->process != server->incarnation)
        return;
    if (archiver->next < feed->first)
        skip_gap(archiver, feed->first);
    const struct backup_order order = {
        .offset = archiver->next, .bytes_max = archiver->read_bytes, .archives = true};
    if (archiver->next <= feed->last && (archiver->next >= feed->first || feed->leads))
        post(archiver, server, &order, feed->last);
}

static void take_status(struct command_sink *sink, struct command *command,
                        const struct server_status *status)
{
    struct sim_archiver *archiver = CONTAINER_OF(sink, struct sim_archiver, sink);
    const struct sim_server *server = command->owner;
    struct world *world = &archiver->cluster->world;
    archiver->feeds[server->id] =
        (struct feed){.process = server->incarnation,
                      .first = u64_max(status->raft_log_first_index, 1),
                      .last = u64_min(status->raft_commit_index, status->raft_durable_index),
                      .leads = server->server != NULL && server->server->state == RAFT_LEADER};
    command_destroy(command);
    /* Sometimes the server has time to change its role or its log before the read. */
    u64 delay_ns = rng_chance(&archiver->rng, 1, 8) ? 300 * NS_PER_MS : NS_PER_MS;
    world_at(world, world->now_ns + rng_range(&archiver->rng, 1, delay_ns), read_entries, archiver,
             server->id);
}

static bool is_committed(struct checks *checks, u64 index, const u8 *record, struct entry_id id)
{
    if (id.index != index || index > checks->committed_count)
        return false;
    if (index <= checks->base)
        return true; /* from before a disaster recovery, which cleared the table */
    const struct known_entry *known = checks_find(checks, index, id.term);
    return checks_committed(checks, index)->term == id.term &&
           (known == NULL || !known->crc_known || known->crc == load_u32(record));
}

static void take_records(struct sim_archiver *archiver, const struct command *command,
                         const u8 *data, size_t size)
{
    const struct sim_server *server = command->owner;
    u64 first = command_backup_order(command).offset;
    u64 index = first;
    for (size_t at = 0; at < size && index <= command->slot; index++) {
        struct entry entry;
        u32 record_size = record_decode(data + at, size - at, &entry);
        if (record_size == 0 ||
            !is_committed(&archiver->cluster->checks, index, data + at, entry.id)) {
            cluster_fail(archiver->cluster, "archives are committed", cluster_set_of(server->id),
                         "server %u gives the archiver an entry " U64
                         " that is not the committed one",
                         server->id, index);
            return;
        }
        at += record_size;
    }
    if (first == archiver->next)
        archiver->next = index;
}

static void take_reply(struct command_sink *sink, struct command *command, const u8 *data,
                       size_t size)
{
    if (command->class == COMMAND_BACKUP && size > 0 && data[0] == '$') {
        size_t length = strtoull((const char *)data + 1, NULL, 10);
        take_records(CONTAINER_OF(sink, struct sim_archiver, sink), command,
                     data + size - 2 - length, length);
    }
    command_destroy(command);
}

static void flush(struct command_sink *sink)
{
    (void)sink;
}

static void renew_holds(struct sim_archiver *archiver)
{
    struct cluster *cluster = archiver->cluster;
    const struct backup_order hold = {.offset = archiver->next, .archives = true};
    if (archiver->next == 0 || cluster->world.now_ns < archiver->holds_due_ns)
        return;
    archiver->holds_due_ns = cluster->world.now_ns + NS_PER_S;
    for (cluster_set rest = cluster->members.all; rest != 0; rest &= rest - 1)
        post(archiver, &cluster->servers[cluster_set_first(rest)], &hold, 0);
}

/* Asks followers more often than raftctl does, because their logs are the ones that change. */
static void poll_server(void *object, u64 argument)
{
    (void)argument;
    struct sim_archiver *archiver = object;
    struct cluster *cluster = archiver->cluster;
    struct rng *rng = &archiver->rng;
    server_id id = cluster_leader(cluster);
    if (id == SERVER_NONE || rng_chance(rng, 1, 2))
        id = cluster_pick(rng, cluster_members_now(cluster));
    post(archiver, &cluster->servers[id], NULL, 0);
    renew_holds(archiver);
    u64 pause_ms_max = rng_chance(rng, 1, STALL_ONE_IN) ? STALL_MS_MAX : POLL_MS_MAX;
    u64 next_ns = cluster->world.now_ns + rng_range(rng, 1, pause_ms_max) * NS_PER_MS;
    if (next_ns < archiver->until_ns)
        world_at(&cluster->world, next_ns, poll_server, archiver, 0);
}

void sim_archiver_start(struct cluster *cluster, u64 duration_ns)
{
    static const struct command_sink_ops ops = {
        .answer = take_reply, .tell_status = take_status, .flush = flush};
    static const u64 read_bytes[] = {1, 512, 4 * KIB, MIB};
    struct rng rng;
    rng_init(&rng, world_stream(&cluster->world, "archiver", 0));
    if (!rng_chance(&rng, 1, ARCHIVER_ONE_IN))
        return;
    struct sim_archiver *archiver = sim_alloc_zero(1, sizeof(*archiver));
    cluster_keep(cluster, archiver);
    u64 now_ns = cluster->world.now_ns;
    u64 start_ns = rng_range(&rng, 0, duration_ns / 3);
    u64 end_ns = rng_chance(&rng, 1, 3) ? rng_range(&rng, start_ns, duration_ns) : duration_ns;
    archiver->sink.ops = &ops;
    archiver->cluster = cluster;
    archiver->until_ns = now_ns + end_ns;
    archiver->read_bytes = read_bytes[rng_range(&rng, 0, ARRAY_LENGTH(read_bytes) - 1)];
    archiver->rng = rng;
    world_at(&cluster->world, now_ns + start_ns, poll_server, archiver, 0);
    retention_check_start(cluster);
}
