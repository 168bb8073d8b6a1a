/* chaos_admin.c - what operators do during chaos: transfers, membership changes, upgrades, queries.
 */
#include "server/rules/membership/membership.h"
#include "tools/raftsim/faults/chaos_fault.h"

/* ---- leadership ---- */

static void transfer(struct chaos_fault *fault, server_id target)
{
    struct client_request order = {.op = CLIENT_TRANSFER, .target = target};
    if (rng_chance(&fault->rng, 1, 4))
        order.via = chaos_one(fault);
    /* Two clients, so that requests can overlap. */
    client_send(cluster_client(fault->cluster, fault->seed % 2 == 0 ? "orders" : "orders-2"),
                &order);
}

static void transfer_away(void *context)
{
    struct chaos_fault *fault = context;
    transfer(fault, chaos_other(fault, cluster_set_first(fault->struck)));
}

static void transfer_back(void *context)
{
    struct chaos_fault *fault = context;
    transfer(fault, cluster_set_first(fault->struck));
}

static void release_timeout_now(void *context)
{
    const struct chaos_fault *fault = context;
    cluster_set all = cluster_all(fault->cluster);
    (void)cluster_release(fault->cluster, all, all, 1U << MESSAGE_TIMEOUT_NOW, false);
}

static void election_fault_begin(struct chaos_fault *fault)
{
    struct cluster *cluster = fault->cluster;
    struct rng *rng = &fault->rng;
    cluster_set all = cluster_all(cluster);
    if (fault->kind == CHAOS_TIMEOUT) {
        cluster_timeout(cluster, chaos_one(fault));
    } else if (fault->kind == CHAOS_TRANSFER_BACK) {
        server_id leader = chaos_leader(fault);
        fault->struck = cluster_set_of(leader);
        /* Messages of the first leadership then arrive during the second. */
        fault->links.stalled = rng_chance(rng, 1, 2);
        cluster_set peer = cluster_set_of(chaos_other(fault, leader));
        bool out = rng_chance(rng, 2, 3);
        chaos_links_add(fault, out ? fault->struck : peer, out ? peer : fault->struck);
        /* The delay lets requests of the first leadership queue up in the link. */
        u64 away_ns = rng_range(rng, 0, fault->for_ns / 4);
        chaos_later(fault, away_ns, transfer_away);
        chaos_later(fault, away_ns + rng_range(rng, 0, fault->for_ns / 4), transfer_back);
    } else {
        transfer(fault, rng_chance(rng, 1, 4) ? (server_id)rng_range(rng, 0, cluster->count)
                                              : chaos_one(fault));
    }
    if (fault->kind != CHAOS_TRANSFER_LATE)
        return;
    cluster_hold(cluster, all, all, 1U << MESSAGE_TIMEOUT_NOW);
    chaos_later(fault, rng_range(rng, 100, 400) * NS_PER_MS, release_timeout_now);
    fault->links.latency =
        (struct cluster_range){rng_range(rng, 1, 60) * NS_PER_MS, 60 * NS_PER_MS};
    chaos_links_add(fault, cluster_set_of(chaos_one(fault)), all);
}

static void election_fault_end(struct chaos_fault *fault)
{
    if (fault->kind == CHAOS_TRANSFER_LATE)
        release_timeout_now(fault);
}

const struct chaos_family chaos_leadership = {election_fault_begin, election_fault_end};

/* ---- membership ---- */

/* Usually the lowest one. SERVER_NONE: there is none, or no leader to ask. */
static server_id unused_id(const struct cluster *cluster, struct rng *rng)
{
    server_id leader = cluster_leader(cluster);
    cluster_set unused = 0;
    for (server_id id = 1; leader != SERVER_NONE && id <= cluster->count; id++) {
        if (!configuration_id_is_used(&cluster->servers[leader].server->raft.configuration, id))
            unused |= cluster_set_of(id);
    }
    if (unused == 0)
        return SERVER_NONE;
    return rng_chance(rng, 1, 5) ? cluster_pick(rng, unused) : cluster_set_first(unused);
}

/* A server that joins has not met the lost start, so it would count a server that has not yet been
 * told of its loss (rules/identity/trust.h). */
static bool is_loss_unreported(const struct cluster *cluster)
{
    for (cluster_set lost = cluster_lost(cluster); lost != 0; lost &= lost - 1) {
        if (!cluster->checks.servers[cluster_set_first(lost)].told)
            return true;
    }
    return false;
}

/* What is ordered may be refused, or come to nothing with its leader. The members are between 1 and
 * MEMBERS_MAX, as far as that is known when it is drawn. */
static struct cluster_change draw_change(struct cluster *cluster, struct rng *rng)
{
    enum { MEMBERS_MAX = 7 };
    server_id leader = cluster_leader(cluster);
    cluster_set members = cluster_members_now(cluster);
    server_id next = unused_id(cluster, rng);
    /* A blank directory joins the first cluster that it meets, for good. */
    bool may_join =
        next != SERVER_NONE && !cluster_is_misplaced(cluster) && !is_loss_unreported(cluster);
    u64 dice = rng_range(rng, 0, 99);
    /* What is a minority of many may be half of fewer: then nobody could make good what it lost. */
    if ((dice >= 50 || !may_join) && checks_damaged_count(cluster, SERVER_NONE) > 0)
        dice = 86;
    if (rng_chance(rng, 1, 10))
        members = cluster_all(cluster); /* a mistake: the request may name a non-member */
    struct cluster_change change = {.server = cluster_pick(rng, members)};
    change.force = rng_chance(rng, 1, 8);
    if (rng_chance(rng, 1, 12))
        next = cluster_pick(rng, members); /* another mistake: the ID is taken */
    if (dice < 35 && may_join && cluster_set_count(members) < MEMBERS_MAX) {
        change.kind = MEMBERSHIP_ADD;
        change.server = next;
        change.learner = rng_chance(rng, 1, 4);
        change.patience_ns = rng_range(rng, 100, 10000) * NS_PER_MS;
    } else if (dice < 50 && may_join) {
        change.kind = MEMBERSHIP_REPLACE;
        change.replaced = change.server;
        change.server = next;
    } else if (dice < 70 && leader != SERVER_NONE && rng_chance(rng, 1, 3)) {
        change.kind = MEMBERSHIP_REMOVE;
        change.server = leader;
    } else if (dice < 70) {
        change.kind = MEMBERSHIP_REMOVE;
    } else if (dice < 80) {
        change.kind = MEMBERSHIP_PROMOTE;
    } else if (dice < 86) {
        change.kind = MEMBERSHIP_DEMOTE;
    } else if (dice < 90) {
        change.kind = MEMBERSHIP_MOVE;
    } else {
        change.kind = MEMBERSHIP_SET;
        change.voters = (rng_next(rng) & members) | cluster_set_of(change.server);
    }
    return change;
}

static enum cluster_naming draw_naming(struct cluster *cluster, const struct cluster_change *change,
                                       struct rng *rng)
{
    server_id leader = cluster_leader(cluster);
    bool joins = change->kind == MEMBERSHIP_ADD || change->kind == MEMBERSHIP_REPLACE;
    if (change->kind == MEMBERSHIP_MOVE)
        return (enum cluster_naming)rng_range(rng, NAMING_NO_DISK, NAMING_END - 1);
    if (!joins || leader == SERVER_NONE || rng_chance(rng, 3, 4))
        return NAMING_USUAL;
    enum cluster_naming naming = (enum cluster_naming)rng_range(rng, 0, NAMING_END - 1);
    /* The spare already runs under its ID, so the leader has to assign just that one. */
    bool is_next =
        chaos_is_answered(cluster, "members") &&
        change->server == cluster->servers[leader].server->raft.configuration.highest_id + 1;
    return naming != NAMING_NO_ID || is_next ? naming : NAMING_USUAL;
}

/* A request without an ID can take effect after it has timed out. If a higher ID were taken first,
 * the leader would assign one that the spare does not run under. */
static server_id joining_id(const struct cluster *cluster, server_id drawn)
{
    server_id unnamed = cluster->members.unnamed;
    if (unnamed == SERVER_NONE || drawn <= unnamed)
        return drawn;
    const struct server *leader = cluster->servers[cluster_leader(cluster)].server;
    return configuration_id_is_used(&leader->raft.configuration, unnamed) ? drawn : unnamed;
}

static void members_begin(struct chaos_fault *fault)
{
    /* An order sent through a server that has since been removed takes a timeout. Too many of those
     * would outlast the time that a run has to settle. */
    enum { QUEUED_MAX = 32 };
    struct cluster *cluster = fault->cluster;
    if (client_queued_count(cluster_client(cluster, "members")) >= QUEUED_MAX)
        return;
    struct client_request order = {.op = CLIENT_TRANSFER,
                                   .change = draw_change(cluster, &fault->rng)};
    bool joins = order.change.kind == MEMBERSHIP_ADD || order.change.kind == MEMBERSHIP_REPLACE;
    if (joins)
        order.change.server = joining_id(cluster, order.change.server);
    order.change.naming = draw_naming(cluster, &order.change, &fault->rng);
    if (joins && order.change.naming == NAMING_NO_ID)
        cluster->members.unnamed = order.change.server;
    if (rng_chance(&fault->rng, 1, 4))
        order.via = chaos_one(fault);
    if (joins)
        cluster_start_spare(cluster, order.change.server);
    client_send(cluster_client(cluster, "members"), &order);
}

const struct chaos_family chaos_members = {members_begin, NULL};

/* ---- rolling upgrade ---- */

static void upgrade(struct cluster *cluster, server_id id)
{
    if (cluster->servers[id].upgraded)
        return;
    cluster_upgrade(cluster, id);
    if (cluster->servers[id].process != NULL)
        cluster_restart(cluster, id);
}

/* So long before a server is upgraded, keys begin to fall due. */
static u64 backlog_lead_ns(const struct cluster *cluster)
{
    return 3 * (2 * cluster->config.latency.max_ns + cluster->config.disk_sync.max_ns);
}

static void begin_backlog(void *context)
{
    const struct chaos_fault *fault = context;
    cluster_backlog_before_upgrade(fault->cluster, 2 * backlog_lead_ns(fault->cluster));
}

static void upgrade_next(void *context)
{
    struct chaos_fault *fault = context;
    upgrade(fault->cluster, chaos_one(fault));
    u64 wait_ns = fault->for_ns / 8 + 1;
    u64 lead_ns = backlog_lead_ns(fault->cluster);
    if (chaos_allows_backlogs(fault->cluster) && fault->cluster->config.feature >= FEATURE_QUOTAS)
        chaos_later(fault, wait_ns - u64_min(wait_ns, lead_ns), begin_backlog);
    chaos_later(fault, wait_ns, upgrade_next);
}

/* Servers that may join later come first: the cluster would refuse an old build. */
static void upgrade_begin(struct chaos_fault *fault)
{
    chaos_each(fault->cluster, ~cluster_members_now(fault->cluster), upgrade);
    upgrade_next(fault);
}

static void upgrade_end(struct chaos_fault *fault)
{
    chaos_each(fault->cluster, cluster_all(fault->cluster), upgrade);
}

const struct chaos_family chaos_upgrade = {upgrade_begin, upgrade_end};

/* ---- local commands ---- */

static void operate(void *context)
{
    struct chaos_fault *fault = context;
    struct sim_server *server = &fault->cluster->servers[chaos_one(fault)];
    for (u64 count = rng_range(&fault->rng, 1, 6); count > 0; count--)
        admin_send_random(server, &fault->rng);
    if (rng_chance(&fault->rng, 1, 8)) /* by mistake */
        admin_send_repair(server);
    chaos_later(fault, rng_range(&fault->rng, 1, fault->for_ns / 4 + 1), operate);
}

static void operator_begin(struct chaos_fault *fault)
{
    operate(fault);
}

const struct chaos_family chaos_operator = {operator_begin, NULL};
