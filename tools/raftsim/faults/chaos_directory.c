/* chaos_directory.c - data directories that are lost, rolled back or mounted in the wrong place. */
#include "server/rules/identity/trust.h"
#include "tools/raftsim/faults/chaos_fault.h"

/* ---- lost data ---- */

/* Peers can detect the loss only if they have met the server's latest start. A blank directory
 * would join a misplaced directory's cluster. */
static bool may_lose(struct cluster *cluster, server_id id)
{
    return !cluster_is_misplaced(cluster) && chaos_may_damage(cluster, id) &&
           cluster_is_well_known(cluster, id);
}

static void loss_begin(struct chaos_fault *fault)
{
    struct cluster *cluster = fault->cluster;
    server_id id = chaos_one(fault);
    if (cluster->servers[id].stray || cluster->servers[id].swapped)
        return;
    fault->struck = cluster_set_of(id);
    if (fault->kind == CHAOS_SET_BACK) {
        cluster_disk_copy(cluster, id);
        if (rng_chance(&fault->rng, 3, 4))
            cluster_restart(cluster, id);
    } else if (may_lose(cluster, id)) {
        cluster_wipe(cluster, id);
    }
}

/* Whether every majority of `voters` contains a peer that has met the latest start of `id`. */
static bool has_witness(const struct cluster *cluster, server_id id, cluster_set voters)
{
    u32 witnesses = 0;
    for (cluster_set rest = voters & ~cluster_set_of(id); rest != 0; rest &= rest - 1)
        witnesses += cluster_has_met(cluster, cluster_set_first(rest), id);
    return witnesses * 2 >= cluster_set_count(voters);
}

/* The copy campaigns in its own configuration, which may list former members, or no peer at all.
 * Without a witness there, it can win undetected (docs/guarantees.md). */
static bool is_copy_detectable(const struct cluster *cluster, server_id id)
{
    const struct sim_server *server = &cluster->servers[id];
    return server->copy_start > 0 &&
           server->server->raft.trust.own.start_count > server->copy_start &&
           has_witness(cluster, id, server->copy_voters[0]) &&
           has_witness(cluster, id, server->copy_voters[1]);
}

static void put_copy_back(struct cluster *cluster, server_id id)
{
    if (may_lose(cluster, id) && is_copy_detectable(cluster, id)) {
        bool put_back = cluster_set_back(cluster, id);
        ASSERT(put_back);
    }
}

static void loss_end(struct chaos_fault *fault)
{
    if (fault->kind == CHAOS_SET_BACK)
        chaos_each(fault->cluster, fault->struck, put_copy_back);
}

const struct chaos_family chaos_loss = {loss_begin, loss_end};

/* Whether a temporary empty directory is mounted, or is the last that a peer has seen of `id`. */
static bool is_seen_unmounted(struct cluster *cluster, server_id id)
{
    for (server_id peer = 1; peer <= cluster->count; peer++) {
        const struct server *live = cluster->servers[peer].server;
        const struct peer_trust *met = live != NULL ? trust_peer(&live->raft, id) : NULL;
        for (u64 nth = 1; met != NULL && nth <= cluster->servers[id].strays; nth++) {
            if (met->shown.directory_id == sim_empty_directory_id(cluster, id, nth))
                return true;
        }
    }
    return cluster->servers[id].unmounted;
}

/* Usually names a server that has lost its data. Readmitting a temporary empty directory would
 * disown the original. */
static void readmit_begin(struct chaos_fault *fault)
{
    struct cluster *cluster = fault->cluster;
    cluster_set lost = cluster_lost(cluster);
    server_id id = cluster_pick(
        &fault->rng, lost != 0 && rng_chance(&fault->rng, 7, 8) ? lost : cluster_all(cluster));
    struct client_request order = {.op = CLIENT_TRANSFER, .value = "readmit", .target = id};
    if (!is_seen_unmounted(cluster, id))
        client_send(cluster_client(cluster, "readmit"), &order);
}

const struct chaos_family chaos_readmit = {readmit_begin, NULL};

/* ---- wrong mounts: the original directory returns intact ---- */

/* A server that is no member meets the substitutes before it has seen the originals. */
static void start_outsider(struct cluster *cluster)
{
    for (server_id id = 1; id <= cluster->count; id++) {
        if (cluster_process(cluster, id) == PROCESS_OFF) {
            cluster_start_spare(cluster, id);
            return;
        }
    }
}

/* A former member that meets the substitute first reports the original, which believes the report
 * unless its committed log names it (docs/guarantees.md). */
static bool may_be_disowned(const struct cluster *cluster, server_id id)
{
    if (cluster->config.founding == CLUSTER_FOUNDED && id <= cluster->config.servers)
        return false; /* entry 1 names it */
    for (server_id other = 1; other <= cluster->count; other++) {
        bool is_former =
            cluster->servers[other].joined && !cluster_set_has(cluster->members.all, other);
        if (is_former && !cluster_has_met(cluster, other, id))
            return true;
    }
    return false;
}

/* A majority of substitutes could elect each other, unless entry 1 already names the originals. */
static void mount_empty(struct chaos_fault *fault)
{
    struct cluster *cluster = fault->cluster;
    cluster_set set = chaos_some(fault) & cluster_members_now(cluster);
    if (cluster->config.founding != CLUSTER_FOUNDED) {
        server_id id = chaos_one(fault);
        set = may_lose(cluster, id) ? cluster_set_of(id) : 0;
    }
    for (cluster_set rest = set; rest != 0; rest &= rest - 1) {
        server_id id = cluster_set_first(rest);
        if (!cluster_is_well_known(cluster, id) || may_be_disowned(cluster, id))
            return;
    }
    if (set == 0 || !chaos_is_answered(cluster, "readmit"))
        return;
    fault->struck = set;
    chaos_each(cluster, set, cluster_empty_disk);
    if (rng_chance(&fault->rng, 1, 2))
        start_outsider(cluster);
}

/* One at a time: overlapping swaps would be undone in the wrong order. */
static void mount_begin(struct chaos_fault *fault)
{
    struct cluster *cluster = fault->cluster;
    server_id a = chaos_one(fault);
    server_id b = chaos_other(fault, a);
    if (cluster_is_misplaced(cluster))
        return;
    if (fault->kind == CHAOS_EMPTY) {
        mount_empty(fault);
    } else if (fault->kind == CHAOS_STRAY && cluster_may_stray(cluster)) {
        fault->struck = cluster_set_of(a);
        cluster_stray(cluster, a);
    } else if (fault->kind == CHAOS_SWAP && a != b) {
        fault->struck = cluster_set_of(a) | cluster_set_of(b);
        cluster_swap_disks(cluster, a, b);
    }
    chaos_each(cluster, fault->struck, cluster_restart);
}

static void mount_end(struct chaos_fault *fault)
{
    cluster_set set = fault->struck;
    if (fault->kind == CHAOS_SWAP && set != 0) {
        cluster_swap_disks(fault->cluster, cluster_set_first(set),
                           cluster_set_first(set & (set - 1)));
        return;
    }
    for (; set != 0; set &= set - 1)
        (void)cluster_own_disk(fault->cluster, cluster_set_first(set));
}

const struct chaos_family chaos_mount = {mount_begin, mount_end};

/* ---- disaster recovery ---- */

static void recovery_begin(struct chaos_fault *fault)
{
    enum cluster_recovery how = fault->kind == CHAOS_RESTORE ? CLUSTER_RESTORE : CLUSTER_FORCE_NEW;
    if (!cluster_recover(fault->cluster, chaos_one(fault), how))
        (void)cluster_recover(fault->cluster, chaos_leader(fault), how);
}

const struct chaos_family chaos_recovery = {recovery_begin, NULL};
