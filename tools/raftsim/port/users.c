/* users.c - actors that create users, revoke them, and try what those may still do. */
#include "tools/raftsim/port/commands.h"
#include "tools/raftsim/port/roles.h"

#define LAG_NS (200 * NS_PER_MS)

static u64 draw(struct actor *actor, u64 low, u64 high)
{
    return rng_range(&actor->rng, low, high);
}

/* Whether a running server has missed an entry for a while, as with a full disk. */
static bool has_lagging_server(const struct workload *workload)
{
    const struct ports *ports = workload->ports;
    for (cluster_set rest = ports->cluster->members.all; rest != 0; rest &= rest - 1) {
        const struct sim_port *port = ports->current[cluster_set_first(rest)];
        if (port != NULL && port->is_up && port->applied_index < workload->floor &&
            port->applied_ns + LAG_NS < ports_now_ns(ports))
            return true;
    }
    return false;
}

/* Half of the administrators wait for such a server before they revoke their user. */
void users_administer(struct actor *actor)
{
    static const char *const revocations[] = {"resetpass", "resetkeys", "off", ""};
    struct workload *workload = actor->workload;
    struct request *last = actor->last;
    if (actor->turn == 0) {
        struct port_user *user = sim_alloc_zero(1, sizeof(*user));
        cluster_keep(workload->ports->cluster, user);
        user->number = ++workload->user_count;
        actor->leaves_ns += NS_PER_S;
        if (draw(actor, 0, 1) == 0 || workload->is_finished) {
            user->awaits_lag = true;
            actor->leaves_ns += 3 * NS_PER_S;
        }
        request_send(actor, REQUEST_CREATE_USER, 0,
                     "ACL SETUSER u%u on >p%u ~r[0-3] +\\@all -getset resetchannels", user->number,
                     user->number)
            ->user = user;
    } else if (last->kind == REQUEST_CREATE_USER && last->has_succeeded &&
               (!last->user->awaits_lag || has_lagging_server(workload))) {
        u64 kind = draw(actor, 0, ARRAY_LENGTH(revocations) - 1);
        last->user->revoking_ns = actor_now_ns(actor);
        last->user->keeps_connections = kind == 0;
        request_send(actor, REQUEST_REVOKE_USER, 0, "ACL %s u%u %s",
                     revocations[kind][0] == '\0' ? "DELUSER" : "SETUSER", last->user->number,
                     revocations[kind])
            ->user = last->user;
    }
}

static void start(const struct request *request, enum role_id role, server_id server, u64 stay_ns)
{
    struct actor *actor = actor_start(request->actor->workload, role, server);
    if (actor == NULL)
        return;
    actor->user = request->user;
    actor->leaves_ns += stay_ns;
}

void users_note_change(const struct request *request)
{
    struct workload *workload = request->actor->workload;
    if (request->kind == REQUEST_CREATE_USER) {
        cluster_set members = workload->ports->cluster->members.all;
        for (; request->user->awaits_lag && members != 0; members &= members - 1) {
            start(request, ROLE_LOGIN, cluster_set_first(members), 5 * NS_PER_S);
            start(request, ROLE_LOGIN, cluster_set_first(members), 5 * NS_PER_S);
        }
        start(request, ROLE_LOGIN, SERVER_NONE, NS_PER_S);
        start(request, ROLE_POOLED, SERVER_NONE, NS_PER_S);
        return;
    }
    request->user->revoked_ns = actor_now_ns(request->actor);
    start(request, ROLE_LOGIN, SERVER_NONE, 0);
    /* A follower may not have applied the change yet. */
    for (struct actor *each = workload->active; each != NULL; each = each->next_active) {
        if (each->user == request->user && each->role == &roles[ROLE_POOLED]) {
            each->next_turn_ns = 1;
            resp_client_wake(&each->client, 0);
        }
    }
}

/* The documented bound, which holds during faults too. A slow clock and a long command extend it.
 * The margin is for the delay of the leader's messages. */
static u64 access_limit_ns(const struct actor *actor)
{
    const struct cluster *cluster = actor->workload->ports->cluster;
    u64 revoked_ns = actor->user->revoked_ns;
    u64 bound_ns = cluster->config.election_timeout.max_ns + cluster->server_options.leader_wait_ns;
    if (actor->client.socket.port->slowed_ns >= revoked_ns)
        bound_ns *= 2;
    u64 extension_ns = u64_max(cluster->long_command.until_ns, revoked_ns) - revoked_ns;
    return bound_ns + extension_ns + actor_patience_ns(actor) / 2;
}

static bool is_revoked(const struct actor *actor)
{
    const struct port_user *user = actor->user;
    if (user->revoked_ns == 0)
        return false;
    if (actor->login_ns >= user->revoked_ns)
        return true;
    u64 limit_ns = actor_is_covered(actor) ? actor_patience_ns(actor) / 4 : access_limit_ns(actor);
    return !user->keeps_connections && actor_now_ns(actor) > user->revoked_ns + limit_ns;
}

void users_act(struct actor *actor)
{
    if (actor->login_ns == 0) {
        actor->login_ns = actor_now_ns(actor);
        (void)request_send(actor, REQUEST_LOGIN, 0, "AUTH u%u p%u", actor->user->number,
                           actor->user->number);
        return;
    }
    u8 key = (u8)draw(actor, 0, 4); /* the last one is not the user's */
    /* Another command could be the first to fail, and would take long to do so. */
    bool only_transacts = actor->client.socket.number % 2 == 0;
    u64 kind = only_transacts ? 2 : draw(actor, 0, 7);
    struct request *multi = kind == 2 ? send_multi(actor) : NULL;
    struct request *request = kind == 0   ? send_publish(actor, TOPIC_SMALL, 0)
                              : kind == 1 ? send_swap(actor, key, 2 * KIB)
                              : kind < 5  ? send_set(actor, key, 0)
                                          : send_get(actor, key);
    if (kind < 2 || key == 4 || is_revoked(actor))
        request->ban = BAN_DENIED;
    if (multi != NULL)
        send_exec(multi)->ban = request->ban;
}

/* It works as the default user, and logs in again as soon as the other one has been revoked. */
void users_change_login(struct actor *actor)
{
    if (actor->user->revoked_ns != 0)
        users_act(actor);
    else
        (void)send_get(actor, 0);
}
