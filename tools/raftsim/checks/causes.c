/* causes.c - see causes.h. */
#include "tools/raftsim/checks/causes.h"

#include "server/replica/commands/forward_format.h"
#include "tools/raftsim/checks/checks_see.h"

/* Requests staged in one round need not leave in the order of their call numbers. */
enum { CALLS_REORDERED_MAX = 64 };

static struct causes *causes_of(const struct sim_server *server)
{
    return &server->cluster->checks.causes[server->id];
}

/* ---- reads ---- */

static void vouch(struct sim_server *leader, server_id follower);

static bool asks_for_index(const struct message *message)
{
    return message->kind == MESSAGE_FORWARD && message->as.forward_request.first_write == 0 &&
           message_payload_size(message) == COMMAND_HEADER_SIZE;
}

/* When the request was sent; 0 if a substitute sent it. */
static u64 asked_ns(const struct cluster *cluster, const struct message *request)
{
    const struct causes *sender = &cluster->checks.causes[request->from];
    for (u64 i = sender->asked_count; i > 0; i--)
        if (sender->asked[i - 1].call == request->call)
            return sender->asked[i - 1].sent_ns;
    return 0;
}

void causes_sent(struct sim_server *server, const struct message *message)
{
    struct causes *causes = causes_of(server);
    u64 now_ns = server->cluster->world.now_ns;
    if (message->kind == MESSAGE_TIMEOUT_NOW) {
        causes->transfer_ns = now_ns;
        for (server_id id = 1; id <= server->cluster->count; id++)
            causes->supported_ns[id] = u64_min(causes->supported_ns[id], now_ns);
    }
    if (message->kind == MESSAGE_FORWARD_REPLY && message->as.forward_reply.result == FORWARD_DONE)
        vouch(server, message->to);
    if (asks_for_index(message)) {
        causes->asked = sim_grow(causes->asked, &causes->asked_capacity, causes->asked_count,
                                 sizeof(*causes->asked));
        causes->asked[causes->asked_count++] = (struct index_request){message->call, now_ns};
    }
    bool appends = message->kind == MESSAGE_APPEND_ENTRIES;
    if (!appends && message->kind != MESSAGE_INSTALL_SNAPSHOT)
        return;
    if (message->term != causes->term) {
        causes->term = message->term;
        causes->first_call = message->call - u64_min(message->call, CALLS_REORDERED_MAX);
        causes->request_capacity = 0;
    }
    if (message->call < causes->first_call)
        return;
    u64 at = message->call - causes->first_call;
    causes->requests =
        sim_grow(causes->requests, &causes->request_capacity, at, sizeof(*causes->requests));
    causes->requests[at] =
        (struct leader_request){now_ns, appends ? message->as.append_request.lease_ns : 0};
}

void causes_received(struct sim_server *server, const struct message *message)
{
    struct causes *causes = causes_of(server);
    if (asks_for_index(message) && message->term == causes->term)
        causes->supported_ns[message->from] =
            u64_max(causes->supported_ns[message->from], asked_ns(server->cluster, message));
    bool appends = message->kind == MESSAGE_APPEND_ENTRIES_REPLY;
    u64 at = message->call - causes->first_call;
    if ((!appends && message->kind != MESSAGE_INSTALL_SNAPSHOT_REPLY) ||
        message->term != causes->term || at >= causes->request_capacity)
        return;
    const struct leader_request *request = &causes->requests[at];
    u64 substitute_ns = server->cluster->checks.causes[message->from].substitute_ns;
    if (substitute_ns != 0 && request->sent_ns >= substitute_ns)
        return; /* it knows nothing of the votes in the original directory */
    u64 until_ns = request->sent_ns;
    if (appends && message->as.append_reply.promised)
        until_ns += request->lease_ns;
    if (request->sent_ns < causes->transfer_ns)
        until_ns = u64_min(until_ns, causes->transfer_ns);
    causes->supported_ns[message->from] = u64_max(causes->supported_ns[message->from], until_ns);
}

/* The latest time that a majority of `voters` has reached. */
static u64 majority_time(const u64 *times, cluster_set voters)
{
    u64 sorted[CLUSTER_SERVERS_MAX] = {TIME_NEVER};
    u32 count = 0;
    for (; voters != 0; voters &= voters - 1) {
        u64 time = times[__builtin_ctzll(voters)];
        u32 at = count++;
        for (; at > 0 && sorted[at - 1] < time; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = time;
    }
    return sorted[count / 2];
}

static void confirm(const struct sim_server *server, struct causes *causes)
{
    u64 now_ns = server->cluster->world.now_ns;
    if (causes->voters[0] == 0)
        return;
    causes->supported_ns[server->id] = now_ns;
    u64 quorum_ns = u64_min(majority_time(causes->supported_ns, causes->voters[0]),
                            majority_time(causes->supported_ns, causes->voters[1]));
    causes->confirmed_ns = u64_max(causes->confirmed_ns, u64_min(quorum_ns, now_ns));
}

/* A read that was confirmed under one configuration may be executed under the next. */
static void follow_configuration(const struct sim_server *server, struct causes *causes)
{
    const struct configuration *configuration = &server->server->raft.configuration;
    if (configuration->index == causes->configuration_index)
        return;
    confirm(server, causes);
    causes->configuration_index = configuration->index;
    causes->voters[0] = members_set(configuration, configuration->voters);
    causes->voters[1] = members_set(configuration, configuration->voters_old);
}

/* Until when the server may take its leadership as confirmed. */
static u64 confirmed_until_ns(struct sim_server *server)
{
    struct causes *causes = causes_of(server);
    follow_configuration(server, causes);
    confirm(server, causes);
    /* Leases assume clocks within 1%. A slower clock is no protocol error; the ledger still reports
     * the stale reads that it causes. */
    bool slow_clock =
        server->server->raft.lease_ns != 0 && server->clock.rate_ppm < CLOCK_RATE_TRUE / 100 * 99;
    return slow_clock ? server->cluster->world.now_ns : causes->confirmed_ns;
}

static void vouch(struct sim_server *leader, server_id follower)
{
    struct causes *causes = &leader->cluster->checks.causes[follower];
    causes->vouched_ns = u64_max(causes->vouched_ns, confirmed_until_ns(leader));
}

void causes_read(struct sim_server *server, u64 arrived_ns)
{
    u64 confirmed_ns =
        server->server->lead != NULL ? confirmed_until_ns(server) : causes_of(server)->vouched_ns;
    if (confirmed_ns < arrived_ns)
        cluster_fail(server->cluster, "reads need a quorum", cluster_set_of(server->id),
                     "server %u serves a read that arrived at " U64
                     " us, but replies and leases confirm a leader only until " U64 " us",
                     server->id, arrived_ns / NS_PER_US, confirmed_ns / NS_PER_US);
}

/* ---- registrations ---- */

static void check_registration(struct cluster *cluster, const struct session *session)
{
    struct causes *causes = &cluster->checks.causes[session->taker];
    if (session->number <= causes->session)
        return;
    u64 incarnation = 0;
    for (u64 i = 1; i < causes->start_capacity; i++)
        if (causes->starts[i] == session->start_id)
            incarnation = i;
    if (incarnation <= causes->registered)
        cluster_fail(cluster, "monotonic session registrations", 0,
                     "entry " U64 " registers start " U64 " of server %u, but entry " U64
                     " had registered start " U64,
                     session->number, incarnation, session->taker, causes->session,
                     causes->registered);
    causes->session = session->number;
    causes->registered = incarnation;
}

void causes_started(struct sim_server *server)
{
    struct causes *causes = causes_of(server);
    causes->term = 0;
    causes->substitute_ns = server->stray ? server->cluster->world.now_ns : 0;
    causes->starts = sim_grow(causes->starts, &causes->start_capacity, server->incarnation,
                              sizeof(*causes->starts));
    causes->starts[server->incarnation] = server->server->raft.trust.own.starts[0];
}

void causes_ran(struct sim_server *server)
{
    struct causes *causes = causes_of(server);
    const struct judged *judged = &server->cluster->checks.servers[server->id];
    const struct raft *raft = &server->server->raft;
    if (!judged->led) /* a follower's configuration can be replaced at the same index */
        causes->configuration_index = causes->voters[0] = 0;
    if (server->server->state == RAFT_LEADER)
        follow_configuration(server, causes);
    if (raft->last_applied != judged->applied_index)
        for (u32 i = 0; i < raft->sessions.count; i++)
            check_registration(server->cluster, &raft->sessions.items[i]);
}

void causes_deinit(struct causes *causes)
{
    sim_free(causes->requests);
    sim_free(causes->asked);
    sim_free(causes->starts);
}
