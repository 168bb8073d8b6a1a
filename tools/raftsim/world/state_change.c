/* state_change.c - see state_change.h. */
#include "tools/raftsim/world/state_change.h"

#include "tools/raftsim/world/inside.h"

struct watch {
    const struct cluster *cluster;
    struct state_change *change;
    u64 before[CLUSTER_SERVERS_MAX + 1][STATE_PARTS];
};

/* Each number changes with its part. They are all 0 for a server that is not running. */
static void summarise(const struct server *server, u64 parts[STATE_PARTS])
{
    if (server == NULL) {
        memset(parts, 0, STATE_PARTS * sizeof(*parts));
        return;
    }
    const struct raft *raft = &server->raft;
    const struct identity *own = &raft->trust.own;
    parts[STATE_IDENTITY] = own->readmitted * 8 + (own->blank ? 4 : 0) + (own->non_voter ? 2 : 1);
    parts[STATE_ROLE] = server->state;
    parts[STATE_CONFIGURATION] = raft->configuration.index;
    parts[STATE_SNAPSHOT] = raft->snapshot.last.index;
    parts[STATE_VERDICT] =
        raft->divergence.own.verdict >= DIGEST_DISPUTED ? raft->divergence.own.verdict : 0;
    parts[STATE_VOTE] = raft->current_term * 2 + (raft->voted_for != SERVER_NONE);
    parts[STATE_COMMIT] = raft->commit_index;
    parts[STATE_LOG] = raft->log.last_index;
}

static bool has_changed(void *context)
{
    struct watch *watch = context;
    for (server_id id = 1; id <= watch->cluster->count; id++) {
        u64 parts[STATE_PARTS];
        summarise(watch->cluster->servers[id].server, parts);
        for (u32 part = 0; part < STATE_PARTS; part++) {
            if (parts[part] != watch->before[id][part]) {
                *watch->change = (struct state_change){id, (enum state_part)part};
                return true;
            }
        }
    }
    return false;
}

bool state_change_await(struct cluster *cluster, u64 deadline_ns, struct state_change *change)
{
    struct watch watch = {.cluster = cluster, .change = change};
    for (server_id id = 1; id <= cluster->count; id++)
        summarise(cluster->servers[id].server, watch.before[id]);
    return cluster_run_until(cluster, has_changed, &watch, deadline_ns);
}
