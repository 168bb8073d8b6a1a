/* subscriber.c - a RAFT.WATCH client that resumes from its last revision at any member.
 *
 * It reads the servers' change histories as the client port does. Across restarts and snapshot
 * installations it must see exactly the model's changes, in order, unless they are compacted. */
#include "server/kv/kv_history.h"
#include "tools/raftsim/checks/checks_see.h"

enum { HISTORY_BYTES = 128 * 1024, POLL_MS_MAX = 600 };

void subscriber_attach(struct sim_server *server, struct machine *machine)
{
    server->changes = NULL;
    if (server->cluster->subscriber.until_ns == 0 || server->stray)
        return;
    server->changes = kv_history_create(HISTORY_BYTES);
    kv_keep_history(machine, server->changes);
}

void subscriber_detach(struct sim_server *server)
{
    if (server->changes != NULL)
        kv_history_destroy(server->changes);
    server->changes = NULL;
}

static void resume(struct watch_subscriber *subscriber, struct sim_server *server)
{
    const struct oracle *oracle = &server->cluster->checks.oracle;
    u64 from = u64_max(subscriber->revision, kv_history_oldest(server->changes));
    u64 through = kv_history_through(server->changes);
    if (through <= from)
        return;
    struct kv_mark mark;
    struct kv_reader reader;
    struct kv_change change;
    u64 sum = oracle_changes(oracle, from);
    u64 revision = from + 1;
    bool valid = kv_history_find(server->changes, from, &mark);
    valid = kv_reader_begin(&reader, server->changes, mark) && valid;
    while (valid && kv_reader_next(&reader, &change)) {
        valid = change.revision >= revision;
        revision = change.revision;
        if (change.kind >= KV_CHANGE_EXPIRES) /* noted for tracking */
            continue;
        sum += model_change(revision, &change.key,
                            change.kind == KV_CHANGE_SET ? &change.value : NULL);
    }
    kv_reader_end(&reader);
    if (!valid || sum != oracle_changes(oracle, through))
        cluster_fail(server->cluster, "watches miss no change", cluster_set_of(server->id),
                     "server %u's events for revisions " U64 " to " U64 " differ from the model's",
                     server->id, from + 1, through);
    subscriber->revision = through;
}

static void poll_member(void *object, u64 argument)
{
    (void)argument;
    struct cluster *cluster = object;
    struct rng *rng = &cluster->load_rng;
    struct sim_server *server = &cluster->servers[cluster_pick(rng, cluster_members_now(cluster))];
    if (sim_server_is_live(server) && server->changes != NULL)
        resume(&cluster->subscriber, server);
    u64 next_ns = cluster->world.now_ns + rng_range(rng, 1, POLL_MS_MAX) * NS_PER_MS;
    if (next_ns < cluster->subscriber.until_ns)
        world_at(&cluster->world, next_ns, poll_member, cluster, 0);
}

void subscriber_start(struct cluster *cluster, u64 duration_ns)
{
    cluster->subscriber.until_ns = cluster->world.now_ns + duration_ns;
    poll_member(cluster, 0);
}
