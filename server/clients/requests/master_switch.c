/* master_switch.c - see master_switch.h. */
#include "server/clients/requests/master_switch.h"

/* The old master lets pipelines finish for this long. One writer that never pauses makes all other
 * clients wait for that, MARGIN_NS and HOLD_NS, and Sidekiq's pool times out after a second. */
#define PIPELINES_NS (500 * NS_PER_MS)
/* The old master has this long to reply to what it has read. Its peers wait a little longer. */
#define FINISH_NS (1400 * NS_PER_MS)
#define AWAIT_NS  (1500 * NS_PER_MS)
/* For the last reply to be read before the announcement is. */
#define MARGIN_NS (50 * NS_PER_MS)
/* For clients to learn of the switch and close their connections. */
#define HOLD_NS      (300 * NS_PER_MS)
#define SLOW_HOLD_NS (2 * NS_PER_S)

/* A server that has just started does not know the old master, which may still owe replies. */
#define START_NS (500 * NS_PER_MS)

enum { RELEASE_SIZE = 5 }; /* CONTROL_RELEASE and the sender's ID */
enum { POLL_MS = 10 };

void master_switch_take(struct clients *clients, const struct kv_argument *message)
{
    if (message->size != RELEASE_SIZE)
        return;
    clients->master_switch.released_by = load_u32(message->data + 1);
    clients->master_switch.released_ns = clients->now_ns;
}

/* ---- the old master ---- */

static bool is_served(struct connection *connection)
{
    const struct replies_measures measures = replies_measure(&connection->replies);
    bool has_commands = connection_unparsed(connection) > 0 && connection->blocked == NULL &&
                        connection->replies.wait != WAIT_BLOCKED;
    return measures.slots == 0 && !has_commands && connection->departure.held_at == 0 &&
           !connection_is_in_transaction(connection) &&
           (measures.output_bytes == 0 || connection_is_streaming(connection));
}

static bool has_served_all(const struct clients *clients)
{
    for (struct connection *at = clients->connections; at != NULL; at = at->next) {
        if (at->input.uses_data && !at->input.asks_master && !connection_is_lane(at) &&
            !is_served(at))
            return false;
    }
    return true;
}

static enum master_switch_state finish(struct clients *clients)
{
    struct master_switch *state = &clients->master_switch;
    state->held_ns = clients->now_ns;
    if (!has_served_all(clients))
        state->busy_ns = clients->now_ns;
    if (clients->now_ns < u64_min(state->busy_ns + MARGIN_NS, state->began_ns + FINISH_NS))
        return MASTER_SWITCH_PENDING;
    u8 release[RELEASE_SIZE] = {CONTROL_RELEASE};
    store_u32(release + 1, clients->options.self);
    pubsub_send_control(&clients->feeds.pubsub, &(struct kv_argument){release, sizeof(release)});
    return MASTER_SWITCH_RELEASED;
}

enum service_hold master_switch_hold(const struct clients *clients)
{
    u64 began_ns = clients->master_switch.began_ns;
    u64 held_ns = clients->master_switch.held_ns;
    if (began_ns != 0 && held_ns >= began_ns && clients->now_ns < began_ns + PIPELINES_NS)
        return HOLD_PIPELINE_ENDS;
    return held_ns == 0 || clients->now_ns >= held_ns + SLOW_HOLD_NS ? HOLD_NOBODY
           : clients->now_ns >= held_ns + HOLD_NS                    ? HOLD_SLOW_MOVERS
                                                                     : HOLD_ALL;
}

bool master_switch_is_slow_mover(const struct connection *connection)
{
    static const char slow[] = "node-redis";
    return connection->library_name != NULL &&
           strncmp(connection->library_name, slow, strlen(slow)) == 0;
}

/* ---- its peers ---- */

/* The release can arrive before this server knows the new leader. */
static enum master_switch_state await_release(const struct clients *clients)
{
    const struct master_switch *state = &clients->master_switch;
    const struct peer_hooks *peers = &clients->options.peers;
    server_id master = clients->sentinel.master;
    if (state->released_by == master && state->began_ns < state->released_ns + HOLD_NS)
        return MASTER_SWITCH_RELEASED;
    bool waits = state->released_by != master && clients->now_ns < state->began_ns + AWAIT_NS &&
                 peers->is_connected != NULL && peers->is_connected(peers->judge_context, master);
    return waits ? MASTER_SWITCH_PENDING : MASTER_SWITCH_FORCED;
}

static bool is_coordinated(const struct clients *clients)
{
    return clients->sentinel.in_use && !clients->options.redirect &&
           !service_is_stopped(&clients->service) &&
           clients->configuration.feature >= FEATURE_DUE_KEYS;
}

enum master_switch_state master_switch_advance(struct clients *clients)
{
    struct master_switch *state = &clients->master_switch;
    if (!is_coordinated(clients))
        return MASTER_SWITCH_FORCED;
    if (state->began_ns == 0)
        state->began_ns = state->busy_ns = clients->now_ns;
    if (clients->now_ns > state->released_ns + AWAIT_NS)
        state->released_by = SERVER_NONE; /* that was an earlier switch */
    return clients->sentinel.master == clients->options.self ? finish(clients)
                                                             : await_release(clients);
}

void master_switch_end(struct clients *clients)
{
    struct master_switch *state = &clients->master_switch;
    if (state->began_ns != 0)
        state->released_by = SERVER_NONE;
    state->began_ns = 0;
}

bool master_switch_defers_queries(const struct clients *clients)
{
    const struct master_switch *state = &clients->master_switch;
    return state->began_ns != 0 ||
           (is_coordinated(clients) && clients->configuration.count > 1 &&
            state->released_ns == 0 && clients->now_ns < state->first_ns + START_NS);
}

int master_switch_timeout_ms(struct clients *clients)
{
    const struct master_switch *state = &clients->master_switch;
    return state->began_ns != 0 || state->has_deferred || clients->service.hold != HOLD_NOBODY
               ? POLL_MS
               : -1;
}
