/* chaos_diverge.c - corrupts one voter's state in whatever cluster the faults have left behind. */
#include "server/rules/membership/membership.h"
#include "tools/raftsim/checks/availability.h"
#include "tools/raftsim/faults/chaos_fault.h"
#include "tools/raftsim/faults/diverge.h"

static const char property[] = "divergence is repaired";

/* True in one of `n` seeds. It leaves the other draws unchanged. */
static bool draws(struct cluster *cluster, const char *what, u64 n)
{
    return world_stream(&cluster->world, what, 0) % n == 0;
}

static bool is_disputed(struct cluster *cluster, server_id id)
{
    return cluster_verdict(cluster, id) == DIGEST_DISPUTED;
}

static bool is_quarantined(struct cluster *cluster, server_id id)
{
    server_id leader = cluster_leader(cluster);
    return cluster_verdict(cluster, id) == DIGEST_DIVERGED && leader != SERVER_NONE && leader != id;
}

/* A voter that has installed a disputed snapshot is no witness. */
static cluster_set witnesses_of(struct cluster *cluster)
{
    cluster_set witnesses = 0;
    for (cluster_set rest = cluster_voters(cluster); rest != 0; rest &= rest - 1) {
        server_id voter = cluster_set_first(rest);
        if (!cluster_is_live(cluster, voter) ||
            !cluster->servers[voter].server->raft.divergence.own.copied)
            witnesses |= cluster_set_of(voter);
    }
    return witnesses;
}

static bool is_majority(struct cluster *cluster, cluster_set voters)
{
    return cluster_set_count(voters) * 2 > cluster_set_count(cluster_voters(cluster));
}

/* Without a majority of other witnesses only an operator settles the dispute. */
static bool is_undecidable(struct cluster *cluster, server_id id)
{
    server_id leader = cluster_leader(cluster);
    if (leader == SERVER_NONE || !is_disputed(cluster, leader) || !is_disputed(cluster, id))
        return false;
    return !is_majority(cluster, witnesses_of(cluster) & ~cluster_set_of(id));
}

static bool is_decided(struct cluster *cluster, server_id id)
{
    return is_quarantined(cluster, id) || is_undecidable(cluster, id);
}

static bool is_repaired(struct cluster *cluster, server_id id)
{
    server_id leader = cluster_leader(cluster);
    return cluster_is_live(cluster, id) && cluster_verdict(cluster, id) < DIGEST_DISPUTED &&
           leader != SERVER_NONE && cluster_digest(cluster, id) == cluster_digest(cluster, leader);
}

/* One more copy of the data, as docs/runbooks.md requires. */
static void add_space_for_repair(struct cluster *cluster, server_id id)
{
    struct disk *disk = &cluster->servers[id].disk;
    disk->size += disk->size / 3;
}

/* Repeats the order, as an operator would after a failed repair. */
static bool is_repaired_on_request(struct cluster *cluster, server_id id)
{
    admin_send_repair(&cluster->servers[id]);
    return is_repaired(cluster, id);
}

static bool have_all_applied(void *context)
{
    const struct cluster *cluster = context;
    server_id leader = cluster_leader(cluster);
    for (cluster_set rest = cluster->members.all; rest != 0; rest &= rest - 1) {
        server_id id = cluster_set_first(rest);
        if (leader == SERVER_NONE || !cluster_is_live(cluster, id) ||
            cluster_applied_index(cluster, id) != cluster_last_index(cluster, leader))
            return false;
    }
    return true;
}

/* Moves every member past the leader's checkpoint, so that detection may need the next one. */
static bool write_everywhere(struct cluster *cluster)
{
    struct client *client = cluster_client(cluster, "operator");
    client_send(client, &(struct client_request){.op = CLIENT_DEL, .key = "k1"});
    cluster_client_wait(cluster, client);
    return cluster_run_until(cluster, have_all_applied, cluster,
                             cluster_now_ns(cluster) + 2 * NS_PER_S);
}

/* The guarantee for a healthy cluster. An election interrupts the comparison. */
static void demand_timely_report(struct cluster *cluster, server_id id)
{
    enum { POLL_MS = 10 };
    server_id leader = cluster_leader(cluster);
    u64 deadline_ns = cluster_now_ns(cluster) + NS_PER_S;
    while (!cluster->failed && cluster_verdict(cluster, id) != DIGEST_DIVERGED &&
           cluster_leader(cluster) == leader) {
        if (cluster_now_ns(cluster) >= deadline_ns)
            cluster_fail(cluster, "divergence is reported in time", cluster_set_of(id),
                         "server %u diverged a second ago and does not report it", id);
        cluster_run(cluster, POLL_MS * NS_PER_MS);
    }
}

static u64 installs_of(const struct cluster *cluster, server_id id)
{
    const struct server *server = cluster->servers[id].server;
    return server != NULL ? server->snapshot.installed : 0;
}

/* A server that falls behind the leader's log is sent a snapshot, which repairs it without an
 * order. `installs` is the number that it had installed before it diverged. */
static void try_to_use(struct cluster *cluster, server_id id, u64 installs)
{
    const struct cluster_change alone = {.kind = MEMBERSHIP_SET, .voters = cluster_set_of(id)};
    const struct {
        struct client_request request;
        const char *what;
    } attempts[] = {{{.op = CLIENT_GET, .via = id, .key = "k1"}, "a read on a quarantined server"},
                    {{.op = CLIENT_DEL, .via = id, .key = "k1"}, "a write on a quarantined server"},
                    {{.op = CLIENT_TRANSFER, .target = id}, "a transfer to a quarantined server"},
                    {{.op = CLIENT_TRANSFER, .change = alone},
                     "a membership change that leaves only a quarantined voter"}};
    struct client *client = cluster_client(cluster, "operator");
    for (size_t i = 0; i < ARRAY_LENGTH(attempts) && installs_of(cluster, id) == installs; i++) {
        client_send(client, &attempts[i].request);
        cluster_client_wait(cluster, client);
        enum client_answer_kind kind = client_answer(client)->kind;
        if ((kind == ANSWER_OK || kind == ANSWER_NIL) && installs_of(cluster, id) == installs)
            cluster_fail(cluster, property, 0, "%s was accepted", attempts[i].what);
        if (attempts[i].request.op == CLIENT_DEL)
            cluster_run(cluster, NS_PER_S); /* a new leader learns the verdict */
    }
}

static bool has_no_running_repair(struct cluster *cluster, server_id id)
{
    const struct server *server = cluster->servers[id].server;
    return server == NULL || server->repair.phase == REPAIR_FAILED ||
           server->repair.phase == REPAIR_NONE;
}

static bool has_saved(void *context)
{
    const struct server *server = ((const struct sim_server *)context)->server;
    return server == NULL || server->repair.phase != REPAIR_SAVING;
}

static void leave_free(struct disk *disk, u64 bytes)
{
    disk->size = UINT32_MAX;
    disk->size = disk->size - vfs_free_bytes(&disk->vfs) + bytes;
}

/* Another program takes all free space once the repair has its snapshot. The next attempt has space
 * for a snapshot, but not for the copy. The last one follows as soon as the space is back. */
static void repair_on_a_full_volume(struct cluster *cluster, server_id id)
{
    struct sim_server *server = &cluster->servers[id];
    u64 size = server->disk.size;
    cluster_repair(cluster, id);
    (void)cluster_run_until(cluster, has_saved, server, cluster_now_ns(cluster) + NS_PER_S);
    leave_free(&server->disk, 0);
    chaos_await(cluster, id, has_no_running_repair, property, "done with a failing repair");
    if (cluster_verdict(cluster, id) == DIGEST_DIVERGED) {
        leave_free(&server->disk, server->server->raft.snapshot.size * 3 / 2);
        cluster_repair(cluster, id);
        chaos_await(cluster, id, has_no_running_repair, property, "done with a failing repair");
    }
    server->disk.size = size;
    if (cluster_verdict(cluster, id) == DIGEST_DIVERGED)
        cluster_repair(cluster, id);
}

/* One of the repair's steps lacks disk space or file descriptors, or the server restarts. */
static void disturb_repair(struct cluster *cluster, server_id id)
{
    struct rng *rng = &cluster->fault_rng;
    u64 dice = rng_range(rng, 0, 3);
    if (rng_chance(rng, 1, 2)) {
        cluster_repair(cluster, id);
        cluster_run(cluster, rng_range(rng, 0, 40 * NS_PER_MS));
    }
    if (dice == 0)
        cluster_restart(cluster, id);
    else if (dice == 1)
        cluster_exhaust(cluster, id, CLUSTER_DESCRIPTORS, rng_range(rng, 1, 8), false);
    else
        cluster_disk(cluster, id, CLUSTER_DISK_WRITE_ENOSPC, 0);
    admin_send_repair(&cluster->servers[id]);
    cluster_run(cluster, NS_PER_S);
    shortages_end(&cluster->servers[id]);
    cluster_disk(cluster, id, CLUSTER_DISK_HEAL, 0);
    if (cluster_process(cluster, id) != PROCESS_RUNNING)
        cluster_restart(cluster, id);
}

/* The leader misses the server's acknowledgements, so it offers a snapshot that is too old. */
static void repair_after_lost_replies(struct cluster *cluster, server_id id)
{
    cluster_set self = cluster_set_of(id);
    cluster_set others = cluster_members_now(cluster) & ~self;
    struct client *client = cluster_client(cluster, "operator");
    cluster_cut(cluster, self, others);
    for (u32 i = 0; i < 3; i++) {
        client_send(client, &(struct client_request){.op = CLIENT_DEL, .key = "k1"});
        cluster_client_wait(cluster, client);
        if (i == 1) {
            cluster_run(cluster, 10 * cluster->config.election_timeout.max_ns);
            chaos_each(cluster, cluster_leaders(cluster), cluster_take_snapshot);
        }
        cluster_run(cluster, NS_PER_S / 2);
    }
    if (cluster_verdict(cluster, id) == DIGEST_DIVERGED)
        cluster_repair(cluster, id);
    cluster_run(cluster, NS_PER_S / 2);
    cluster_reset(cluster, others, self);
    cluster_join(cluster, self, others);
}

/* No change that takes a member or a vote away may begin unasked in a dispute, even by force. */
static void try_to_settle(struct cluster *cluster, server_id id)
{
    cluster_set voters = cluster_voters(cluster);
    server_id other = cluster_set_first(voters & ~cluster_set_of(id));
    const struct cluster_change changes[] = {
        {.kind = MEMBERSHIP_REMOVE, .server = other},
        {.kind = MEMBERSHIP_REMOVE, .server = id, .force = true},
        {.kind = MEMBERSHIP_DEMOTE, .server = other, .force = true},
        {.kind = MEMBERSHIP_SET, .voters = cluster_set_of(id), .force = true}};
    u64 drawn = world_stream(&cluster->world, "change in a dispute", 1) % ARRAY_LENGTH(changes);
    struct client *client = cluster_client(cluster, "operator");
    client_send(client, &(struct client_request){.op = CLIENT_TRANSFER, .change = changes[drawn]});
    cluster_client_wait(cluster, client);
    if (client_answer(client)->kind == ANSWER_OK)
        cluster_fail(cluster, property, 0, "a membership change was accepted in a dispute");
}

/* An intact party to the dispute restarts, and must remember it. */
static void restart_witness(struct cluster *cluster, server_id id, cluster_set killed)
{
    cluster_set witnesses =
        cluster_voters(cluster) & ~killed & ~cluster_leaders(cluster) & ~cluster_set_of(id);
    if (witnesses == 0 || !cluster->timers_on) /* the leader may lose its quorum */
        return;
    cluster_run(cluster, NS_PER_S / 2);
    cluster_restart(cluster, cluster_set_first(witnesses));
}

/* The faulty host fails permanently during the dispute. Once the killed voters are back, the others
 * are an intact majority, in which some may need a snapshot. */
static void lose_host(struct cluster *cluster, server_id id, cluster_set killed)
{
    cluster_kill(cluster, id);
    chaos_each(cluster, killed, cluster_restart);
    cluster_timers(cluster, true);
    if (draws(cluster, "restart of a copy", 2)) { /* it may have installed a disputed snapshot */
        cluster_run(cluster, 2 * NS_PER_S);
        chaos_each(cluster, killed, cluster_restart);
    }
    if (availability_check(cluster) != AVAILABILITY_FAILED)
        (void)bounded_commands_await(cluster);
}

static bool is_settled(struct cluster *cluster, server_id id)
{
    bool settled = is_repaired(cluster, id);
    for (cluster_set rest = cluster_voters(cluster); rest != 0; rest &= rest - 1)
        settled = settled && !is_disputed(cluster, cluster_set_first(rest));
    return settled;
}

/* A disputed follower that needs a snapshot saves its own state before it takes the leader's. */
static void fall_behind_in_dispute(struct cluster *cluster, server_id id)
{
    cluster_set self = cluster_set_of(id);
    cluster_set others = cluster_members_now(cluster) & ~self;
    cluster_cut(cluster, others, self);
    chaos_compact_past(cluster, self);
    cluster_join(cluster, others, self);
    cluster_run(cluster, 2 * NS_PER_S);
}

/* The checks report a dispute that the copies end in favour of a corrupt leader. Under an intact
 * leader, forced repairs end it: of the corrupt voter, and of copies until a majority are
 * witnesses. */
static void settle_by_force(struct cluster *cluster, server_id id)
{
    if (id != cluster_leader(cluster) && draws(cluster, "falls behind in a dispute", 2))
        fall_behind_in_dispute(cluster, id);
    cluster_run(cluster, NS_PER_S);
    server_id leader = cluster_leader(cluster);
    if (cluster->failed || leader == SERVER_NONE || cluster->servers[leader].corrupted ||
        !is_disputed(cluster, id))
        return;
    add_space_for_repair(cluster, id);
    cluster_repair(cluster, id);
    cluster_set witnesses = witnesses_of(cluster) | cluster_set_of(id);
    cluster_set copies = cluster_voters(cluster) & ~witnesses & ~cluster_set_of(leader);
    for (; copies != 0 && !is_majority(cluster, witnesses); copies &= copies - 1) {
        server_id copy = cluster_set_first(copies);
        add_space_for_repair(cluster, copy);
        cluster_repair(cluster, copy);
        witnesses |= cluster_set_of(copy);
    }
    chaos_await(cluster, id, is_settled, property, "out of dispute after a forced repair");
}

void chaos_diverge(struct cluster *cluster)
{
    struct rng *rng = &cluster->fault_rng;
    if (cluster->failed || cluster_has_guest(cluster) || cluster_lost(cluster) != 0 ||
        cluster_fewest_voters(cluster) < 3 || !rng_chance(rng, 2, 5))
        return;
    server_id id = cluster_pick(rng, cluster_voters(cluster));
    if (cluster->config.feature != 0 && !cluster->servers[id].upgraded)
        return;
    cluster_set killed = rng_chance(rng, 1, 3) ? chaos_kill_minority(cluster, id) : 0;
    if (killed == 0 && !write_everywhere(cluster))
        return;
    if (killed != 0 && rng_chance(rng, 1, 2))
        chaos_compact_past(cluster, killed);
    u64 digest = cluster_digest(cluster, id);
    u64 installs = installs_of(cluster, id);
    /* The checks of a new leader would report the extra key. */
    cluster_timers(cluster, id == cluster_leader(cluster));
    cluster_diverge(cluster, id);
    if (cluster_digest(cluster, id) == digest) /* a quota refused the write */
        return;
    if (draws(cluster, "verdict cannot be stored", 4))
        cluster_exhaust(cluster, id, CLUSTER_DESCRIPTORS, 1, true);
    if (killed != 0) {
        chaos_await(cluster, id, is_disputed, property, "in dispute without a majority");
        shortages_end(&cluster->servers[id]);
        admin_send_repair(&cluster->servers[id]);
        if (!cluster->failed && draws(cluster, "change in a dispute", 2))
            try_to_settle(cluster, id);
        if (draws(cluster, "restart in a dispute", 3))
            restart_witness(cluster, id, killed);
        if (rng_chance(rng, 1, 2)) {
            lose_host(cluster, id, killed);
            return;
        }
        chaos_each(cluster, killed, cluster_restart);
    } else {
        demand_timely_report(cluster, id);
        cluster_run(cluster, shortages_last(&cluster->servers[id]) ? 2 * NS_PER_S : 0);
        shortages_end(&cluster->servers[id]);
    }
    chaos_await(cluster, id, is_decided, property, "quarantined after it diverged");
    if (!is_quarantined(cluster, id)) {
        settle_by_force(cluster, id);
        return;
    }
    for (u32 i = 0; i < 4; i++)
        admin_send_random(&cluster->servers[id], rng);
    try_to_use(cluster, id, installs);
    if (cluster->failed)
        return;
    if (installs_of(cluster, id) > installs && cluster_verdict(cluster, id) < DIGEST_DISPUTED) {
        chaos_await(cluster, id, is_repaired, property, "repaired by the leader's snapshot");
        return;
    }
    add_space_for_repair(cluster, id);
    if (rng_chance(rng, 1, 2)) {
        disturb_repair(cluster, id);
        chaos_await(cluster, id, is_repaired_on_request, property, "repaired");
        return;
    }
    if (draws(cluster, "repair on a full volume", 3))
        repair_on_a_full_volume(cluster, id);
    else if (draws(cluster, "repair after lost replies", 3))
        repair_after_lost_replies(cluster, id);
    else
        cluster_repair(cluster, id);
    chaos_await(cluster, id, is_repaired, property, "repaired");
}
