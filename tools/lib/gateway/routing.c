/* routing.c - chooses the cluster and the server, and moves clients there. */
#include <inttypes.h>
#include <stdio.h>

#include "common/feature.h"
#include "tools/lib/gateway/inside.h"

constexpr u32 LEVEL_MIN = FEATURE_EVICTION;
/* A new cluster, or a server that replays its log, passes through lower levels. */
constexpr u64 LOW_LEVEL_NS = NS_PER_S;
/* How long the first choice waits for the other servers, one of which may be the leader. */
constexpr u64 FIRST_CHOICE_NS = 200 * NS_PER_MS;
/* After an election, servers learn of the leader at slightly different times. That is no reason to
 * move, so a server that responds gets this long to become ready too. */
constexpr u64 GRACE_NS = 100 * NS_PER_MS;
constexpr u64 NO_NUMBER_RETRY_NS = 100 * NS_PER_MS;

/* ---- the cluster ---- */

/* Whether it could take clients of its own cluster. */
static bool can_serve(const struct gate_link *link)
{
    return link->status.is_ready && link->status.level >= LEVEL_MIN && link->status.cluster != 0 &&
           !link->is_silent;
}

bool gate_link_is_ready(const struct gateway *gateway, const struct gate_link *link)
{
    return can_serve(link) && link->status.cluster == gateway->cluster;
}

static u64 rank_bit(const struct gate_link *link)
{
    return (u64)1 << (link->server.rank % 64);
}

/* Takes in what the link's status says about the gateway's cluster. */
static void note_membership(struct gateway *gateway, struct gate_link *link)
{
    if (gateway->cluster == 0 || link->status.cluster != gateway->cluster)
        return;
    link->was_ours = true;
    gateway->cluster_ranks |= rank_bit(link);
    gateway->commit_index = u64_max(gateway->commit_index, link->status.commit_index);
    if (!can_serve(link))
        return;
    if (link->logged != 0)
        REPORT_LIMITED(gateway->options.report, &gateway->link_lines, REPORT_INFO, GATE_ROOM,
                       "server %s is ready address=%s", link->server.name, link->server.address);
    link->logged = link->failures = 0;
}

static void check_level(struct gateway *gateway, struct gate_link *link)
{
    u32 level = link->status.level;
    bool only_lags = gateway->cluster != 0 && link->status.cluster == gateway->cluster;
    if (level == 0 || level >= LEVEL_MIN || only_lags)
        link->low_level_ns = 0;
    else if (link->low_level_ns == 0)
        link->low_level_ns = gateway->now_ns;
    if (link->low_level_ns == 0 || gateway->now_ns - link->low_level_ns < LOW_LEVEL_NS)
        return;
    char text[GATE_TEXT_SIZE];
    (void)snprintf(text, sizeof(text),
                   "its cluster is at feature level %" PRIu32 ", and a gateway needs level %" PRIu32
                   "; upgrade all servers, and then run raftctl upgrade",
                   level, LEVEL_MIN);
    gate_note_trouble(gateway, link, GATE_LASTING, text);
}

void gate_take_status(struct gateway *gateway, struct gate_link *link,
                      const struct gateway_status *status)
{
    link->status = *status;
    link->has_tried = true;
    link->failure = GATE_PASSING;
    link->trouble[0] = '\0';
    gateway->must_route = true;
    note_membership(gateway, link);
    check_level(gateway, link);
}

static void adopt_cluster(struct gateway *gateway, u64 cluster)
{
    gateway->cluster = cluster;
    gateway->cluster_ranks = gateway->commit_index = 0;
    gateway->current = nullptr;
    gateway->lost[0] = '\0';
    buffer_clear(&gateway->free_lanes);
    for (u32 i = 0; i < gateway->link_count; i++) {
        struct gate_link *link = gateway->links[i];
        link->was_ours = false;
        if (link->status.cluster == cluster)
            link->failure = GATE_PASSING;
        note_membership(gateway, link);
    }
}

static u32 count_servers_of(const struct gateway *gateway, u64 cluster)
{
    u32 count = 0;
    for (u32 i = 0; i < gateway->link_count; i++)
        count += gateway->links[i]->status.cluster == cluster;
    return count;
}

/* If the HOSTs are of several clusters, the one with the most servers wins, and then the first. */
static void choose_first_cluster(struct gateway *gateway)
{
    const struct gate_link *best = nullptr;
    u32 best_count = 0;
    bool all_have_tried = true;
    for (u32 i = 0; i < gateway->link_count; i++) {
        const struct gate_link *link = gateway->links[i];
        all_have_tried &= link->has_tried;
        if (link->status.cluster == 0)
            continue;
        u32 count = count_servers_of(gateway, link->status.cluster);
        if (best == nullptr || count > best_count ||
            (count == best_count && link->server.rank < best->server.rank)) {
            best = link;
            best_count = count;
        }
    }
    bool is_ready = false;
    for (u32 i = 0; best != nullptr && i < gateway->link_count; i++)
        is_ready |= can_serve(gateway->links[i]) &&
                    gateway->links[i]->status.cluster == best->status.cluster;
    if (!is_ready)
        return;
    if (gateway->first_ready_ns == 0)
        gateway->first_ready_ns = gateway->now_ns;
    if (all_have_tried || gateway->now_ns >= gateway->first_ready_ns + FIRST_CHOICE_NS)
        adopt_cluster(gateway, best->status.cluster);
    else
        gate_schedule(gateway, gateway->first_ready_ns + FIRST_CHOICE_NS);
}

/* Whether this server of another cluster has taken the place of one of ours: at the same address,
 * or under the same name. A HOST that was never ours cannot end the cluster during an outage. */
static bool is_successor(const struct gateway *gateway, const struct gate_link *link)
{
    if (link->was_ours)
        return true;
    for (u32 i = 0; i < gateway->link_count; i++) {
        const struct gate_link *other = gateway->links[i];
        if (other->was_ours && other->is_listed && other->server.rank == link->server.rank)
            return false;
    }
    return (gateway->cluster_ranks & rank_bit(link)) != 0;
}

static void follow_restore(struct gateway *gateway, const struct gate_link *link)
{
    REPORT(gateway->options.report, REPORT_WARN, GATE_ROOM,
           "the cluster was restored or replaced; disconnecting all clients address=%s "
           "clients=%" PRIu32,
           link->server.address, gateway->counters.clients);
    GATE_LIST_EACH (node, &gateway->all) {
        struct gate_client *client = CONTAINER_OF(node, struct gate_client, in_all);
        if (client->state == GATE_WAITING || client->state == GATE_ATTACHED) {
            gateway->counters.dropped[DROP_RESTORE]++;
            gate_client_close(gateway, client);
        }
    }
    adopt_cluster(gateway, link->status.cluster);
}

static void check_other_clusters(struct gateway *gateway, bool ours_is_ready)
{
    for (u32 i = 0; i < gateway->link_count; i++) {
        struct gate_link *link = gateway->links[i];
        if (!can_serve(link) || link->status.cluster == gateway->cluster)
            continue;
        if (!ours_is_ready && is_successor(gateway, link)) {
            follow_restore(gateway, link);
            return;
        }
        if (link->was_ours) /* it has left a cluster that lives on */
            gateway->cluster_ranks &= ~rank_bit(link);
        link->was_ours = false;
        gate_note_trouble(
            gateway, link, GATE_LASTING,
            "it belongs to another cluster than the one in use; name only the servers "
            "of one cluster, and restart raftgate");
    }
}

/* ---- the server ---- */

static bool is_better(const struct gateway *gateway, const struct gate_link *link,
                      const struct gate_link *than)
{
    if (link->is_listed != than->is_listed)
        return link->is_listed;
    if (!gateway->options.prefers_first && link->status.is_leader != than->status.is_leader)
        return link->status.is_leader;
    return link->server.rank < than->server.rank;
}

/* NULL: no server but `except` is ready. */
static struct gate_link *find_best(const struct gateway *gateway, const struct gate_link *except)
{
    struct gate_link *best = nullptr;
    for (u32 i = 0; i < gateway->link_count; i++) {
        struct gate_link *link = gateway->links[i];
        if (link != except && gate_link_is_ready(gateway, link) &&
            (best == nullptr || is_better(gateway, link, best)))
            best = link;
    }
    return best;
}

static void note_move(struct gateway *gateway, const char *from, const struct gate_link *to,
                      u32 clients, enum gateway_move_cause cause)
{
    static const char *const words[] = {
#define X(name, label, text) [name] = (text),
        GATEWAY_MOVE_CAUSES(X)
#undef X
    };
    gateway->counters.moves[cause]++;
    REPORT_LIMITED(gateway->options.report, &gateway->move_lines, REPORT_INFO, GATE_ROOM,
                   "moving clients: %s from=%s to=%s address=%s clients=%" PRIu32, words[cause],
                   from, to->server.name, to->server.address, clients);
}

/* A move would disconnect a pinned client. So a server that still responds decides when that client
 * must go, as it does for a direct one. */
static bool must_leave(const struct gate_client *client, enum gateway_move_cause cause)
{
    return !client->is_pinned || cause != MOVE_NOT_READY;
}

static u32 count_leaving(const struct gate_link *link, enum gateway_move_cause cause)
{
    u32 count = 0;
    GATE_LIST_EACH (node, &link->clients)
        count += must_leave(CONTAINER_OF(node, struct gate_client, in_state), cause);
    return count;
}

static void leave_server(struct gateway *gateway, struct gate_link *link, struct gate_link *to,
                         enum gateway_move_cause cause)
{
    bool is_current = gateway->current == link;
    note_move(gateway, link->server.name, to,
              count_leaving(link, cause) + (is_current ? gateway->waiting_count : 0), cause);
    GATE_LIST_EACH (node, &link->clients) {
        struct gate_client *client = CONTAINER_OF(node, struct gate_client, in_state);
        if (must_leave(client, cause))
            gate_detach(gateway, client, GATE_LEFT_SERVER);
    }
    if (is_current)
        gateway->current = to;
}

/* `best` is ready, or NULL. */
static void review(struct gateway *gateway, struct gate_link *link, struct gate_link *best)
{
    bool is_current = link == gateway->current;
    enum gateway_move_cause cause = link->is_silent ? MOVE_SILENCE : MOVE_NOT_READY;
    if (best == nullptr || gate_link_is_ready(gateway, link) ||
        (!is_current && count_leaving(link, cause) == 0)) {
        link->outdone_ns = 0;
        return;
    }
    if (link->outdone_ns == 0)
        link->outdone_ns = gateway->now_ns;
    if (link->is_silent || gateway->now_ns >= link->outdone_ns + GRACE_NS ||
        (is_current && gateway->waiting_count > 0))
        leave_server(gateway, link, best, cause);
    else
        gate_schedule(gateway, link->outdone_ns + GRACE_NS);
}

static void choose_server(struct gateway *gateway)
{
    if (gateway->cluster == 0)
        choose_first_cluster(gateway);
    if (gateway->cluster != 0)
        check_other_clusters(gateway, find_best(gateway, nullptr) != nullptr);
    struct gate_link *other = find_best(gateway, gateway->current);
    if (gateway->suspects && gateway->current != nullptr && other != nullptr)
        leave_server(gateway, gateway->current, other, MOVE_SILENCE);
    gateway->suspects = false;
    if (gateway->current == nullptr && other != nullptr) {
        if (gateway->lost[0] != '\0')
            note_move(gateway, gateway->lost, other, gateway->waiting_count, MOVE_LINK_LOST);
        else
            REPORT(gateway->options.report, REPORT_INFO, GATE_ROOM, "using server %s address=%s",
                   other->server.name, other->server.address);
        gateway->lost[0] = '\0';
        gateway->current = other;
    }
    if (gateway->current != nullptr)
        review(gateway, gateway->current, find_best(gateway, nullptr));
    bool is_ready = gateway->current != nullptr && gate_link_is_ready(gateway, gateway->current);
    for (u32 i = 0; i < gateway->link_count; i++) {
        if (gateway->links[i] != gateway->current)
            review(gateway, gateway->links[i], is_ready ? gateway->current : nullptr);
    }
}

/* ---- waiting clients ---- */

/* A client that keeps being detached tries the ready servers in turn. */
static struct gate_link *choose_for(const struct gateway *gateway, struct gate_client *client)
{
    for (u32 step = 1;; step++) {
        u32 index = (client->last_link + step) % gateway->link_count;
        struct gate_link *link = gateway->links[index];
        if (client->failures < 2 ? link == gateway->current : gate_link_is_ready(gateway, link)) {
            client->last_link = index;
            return link;
        }
    }
}

static void attach_waiting(struct gateway *gateway)
{
    GATE_LIST_EACH (node, &gateway->waiting) {
        struct gate_client *client = CONTAINER_OF(node, struct gate_client, in_state);
        if (!gate_needs_server(gateway, client))
            gate_client_close(gateway, client);
        else if (client->retry_ns <= gateway->now_ns &&
                 !gate_attach(gateway, client, choose_for(gateway, client)))
            client->retry_ns = gateway->now_ns + NO_NUMBER_RETRY_NS;
        if (client->state == GATE_WAITING)
            gateway->attach_ns = u64_min(gateway->attach_ns, client->retry_ns);
    }
}

static void refuse_new_clients(struct gateway *gateway)
{
    GATE_LIST_EACH (node, &gateway->waiting) {
        struct gate_client *client = CONTAINER_OF(node, struct gate_client, in_state);
        if (client->lane.id != 0)
            continue;
        gateway->counters.dropped[DROP_NO_SERVER]++;
        gate_tell_trouble(gateway, client);
        gate_client_close(gateway, client);
    }
}

void gate_route(struct gateway *gateway)
{
    if (!gateway->must_route && gateway->attach_ns > gateway->now_ns)
        return;
    choose_server(gateway);
    gateway->must_route = false;
    gateway->attach_ns = GATE_NEVER;
    if (gateway->waiting_count == 0)
        return;
    if (gateway->current != nullptr && gate_link_is_ready(gateway, gateway->current))
        attach_waiting(gateway);
    else if (gate_is_hopeless(gateway))
        refuse_new_clients(gateway);
}
