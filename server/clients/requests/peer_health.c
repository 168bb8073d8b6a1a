/* peer_health.c - see peer_health.h. */
#include "server/clients/requests/peer_health.h"

#include "server/clients/requests/submit.h"
#include "server/status/health.h"

#define INTERVAL_NS (500 * NS_PER_MS)
#define RECHECK_NS  (100 * NS_PER_MS) /* while this server is not ready */
#define MEMORY_NS   (4 * INTERVAL_NS)

enum { MESSAGE_SIZE = 6 };
constexpr u32 SILENT_HEAD_SIZE = 5;
constexpr u32 SILENT_ELECTION_TIMEOUTS = 2;

static void note_health(struct clients *clients, server_id id, bool is_ready)
{
    struct unready_server *servers = clients->peer_health.unready;
    struct unready_server *slot = servers;
    for (u32 i = 1; i < SERVERS_MAX && slot->id != id; i++)
        if (servers[i].id == id || servers[i].until_ns < slot->until_ns)
            slot = &servers[i];
    *slot = (struct unready_server){id, is_ready ? 0 : clients->now_ns + MEMORY_NS};
}

void peer_health_take(struct clients *clients, const struct kv_argument *message)
{
    if (message->size == MESSAGE_SIZE && load_u32(message->data + 1) != SERVER_NONE)
        note_health(clients, load_u32(message->data + 1), message->data[5] != 0);
}

bool peer_health_is_bad(const struct clients *clients, server_id id)
{
    const struct unready_server *servers = clients->peer_health.unready;
    for (u32 i = 0; i < SERVERS_MAX && servers[i].id != SERVER_NONE; i++)
        if (servers[i].id == id && clients->now_ns < servers[i].until_ns)
            return true;
    return false;
}

void peer_health_take_silent(struct clients *clients, const struct kv_argument *message)
{
    struct peer_health *health = &clients->peer_health;
    if (message->size < SILENT_HEAD_SIZE ||
        load_u32(message->data + 1) != atomic_load(&clients->sentinel.leader))
        return;
    health->silent_count =
        (u32)u64_min((message->size - SILENT_HEAD_SIZE) / sizeof(u32), SERVERS_MAX);
    for (u32 i = 0; i < health->silent_count; i++)
        health->silent[i] = load_u32(message->data + SILENT_HEAD_SIZE + i * sizeof(u32));
    health->silent_until_ns = clients->now_ns + MEMORY_NS;
}

static bool is_silent(const struct server_status *status, const struct status_peer *peer)
{
    return peer->contact_ms > SILENT_ELECTION_TIMEOUTS * status->raft_election_timeout_ms;
}

bool peer_health_is_silent(const struct clients *clients, const struct server_status *status,
                           server_id id)
{
    const struct peer_health *health = &clients->peer_health;
    if (status_leads(status)) {
        for (u32 i = 0; i < status->peer_count; i++)
            if (status->peers[i].head.server == id)
                return is_silent(status, &status->peers[i]);
        return false;
    }
    for (u32 i = 0; i < health->silent_count; i++)
        if (health->silent[i] == id)
            return clients->now_ns < health->silent_until_ns;
    return false;
}

/* Reports while any follower is silent, and once more when none is. */
static void report_silent(struct clients *clients, const struct server_status *status)
{
    u8 bytes[SILENT_HEAD_SIZE + SERVERS_MAX * sizeof(u32)] = {CONTROL_SILENT};
    struct kv_argument message = {bytes, SILENT_HEAD_SIZE};
    store_u32(bytes + 1, clients->options.self);
    for (u32 i = 0; i < status->peer_count && message.size < sizeof(bytes); i++) {
        if (is_silent(status, &status->peers[i])) {
            store_u32(bytes + message.size, status->peers[i].head.server);
            message.size += (u32)sizeof(u32);
        }
    }
    if (message.size == SILENT_HEAD_SIZE && clients->peer_health.silent_count == 0)
        return;
    peer_health_take_silent(clients, &message);
    pubsub_send_control(&clients->feeds.pubsub, &message);
}

/* A stopping port has no `judge`. */
int peer_health_timeout_ms(struct clients *clients)
{
    const struct clients_options *options = &clients->options;
    if (options->peers.judge == NULL || options->liveness == NULL || options->admin_only ||
        (options->mode != REDIS_MODE_CLUSTER && clients->sentinel_port == 0))
        return -1;
    u64 interval_ns = peer_health_is_bad(clients, options->self) ? RECHECK_NS : INTERVAL_NS;
    return poller_timeout_ms(clients->peer_health.checked_ns + interval_ns, clients->now_ns);
}

/* The server thread's copy of its status is at most a second old, unless that thread has stalled.
 */
void peer_health_work(struct clients *clients)
{
    const struct clients_options *options = &clients->options;
    if (peer_health_timeout_ms(clients) != 0)
        return;
    clients->peer_health.checked_ns = clients->now_ns;
    struct server_status status;
    struct health health;
    status_take_stalled(options->liveness, clients->now_ns, &status);
    if (status.raft_members < 2)
        return;
    status.raft_leader_id = atomic_load(&clients->sentinel.leader); /* an election ends at once */
    if (status_leads(&status) && status.raft_leader_id == options->self)
        report_silent(clients, &status);
    if (!service_is_stalled(&clients->service))
        status.head.parts &= ~(u32)STATUS_STALL;
    options->peers.judge(options->peers.judge_context, &status, &health);
    if (health.ready && !peer_health_is_bad(clients, options->self))
        return;
    note_health(clients, options->self, health.ready);
    u8 message[MESSAGE_SIZE] = {CONTROL_HEALTH};
    store_u32(message + 1, options->self);
    message[5] = health.ready;
    pubsub_send_control(&clients->feeds.pubsub, &(struct kv_argument){message, sizeof(message)});
}
