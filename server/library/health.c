/* health.c - how well a server is, for the program around it and for the client port. See
 * mailraft.h, and server/status/health.h for what counts. */
#include <stdio.h>
#include <sys/statvfs.h>

#include "common/clock.h"
#include "common/memory_limit.h"
#include "server/clients/figures.h"
#include "server/library/inside.h"
#include "server/library/metrics.h"
#include "server/library/misuse.h"
#include "server/settings/next_start.h"

#define FIGURES_PATIENCE_NS (200 * NS_PER_MS)

static void take_connected(struct mailraft *server, struct health_world *world)
{
    struct peer_status peers[8 * SERVERS_MAX]; /* those that are members no more, too */
    u32 count = peers_status(server->peers, peers, ARRAY_LENGTH(peers));
    for (u32 i = 0; i < count && world->connected_count < SERVERS_MAX; i++) {
        if (peers[i].connected_to)
            world->connected[world->connected_count++] = peers[i].id;
    }
}

bool server_is_connected(void *context, server_id peer)
{
    struct mailraft *server = context;
    struct peer_status peers[8 * SERVERS_MAX];
    u32 count = peers_status(server->peers, peers, ARRAY_LENGTH(peers));
    for (u32 i = 0; i < count; i++) {
        if (peers[i].id == peer)
            return peers[i].connected_to && peers[i].connected_from;
    }
    return false;
}

bool server_is_unreachable(void *context, server_id peer)
{
    struct mailraft *server = context;
    return peers_is_unreachable(server->peers, peer);
}

static void take_unreachable(struct mailraft *server, const struct server_status *status,
                             struct health_world *world)
{
    for (u32 i = 0; (status->head.parts & STATUS_SERVER) != 0 && i < status->raft_members; i++) {
        if (server_is_unreachable(server, status->member[i].head.server))
            world->unreachable[world->unreachable_count++] = status->member[i].head.server;
    }
}

/* A disk that has stalled is not asked: it might not answer that either. */
static void take_room(const struct mailraft *server, const struct server_status *status,
                      struct health_world *world)
{
    struct statvfs space;
    if (server->data == NULL || status->raft_stalled_ms > 0 || statvfs(server->data, &space) != 0)
        return;
    world->free_bytes = (u64)space.f_bavail * space.f_frsize;
    world->log_file_bytes = server->settings.values.server.segment_bytes;
}

void server_judge(void *context, const struct server_status *status, struct health *health)
{
    struct mailraft *server = context;
    struct settings *settings = &server->settings;
    struct health_world world = {.resident_bytes = memory_resident_bytes()};
    take_connected(server, &world);
    take_unreachable(server, status, &world);
    take_room(server, status, &world);
    struct other_cluster other = peers_other_cluster(server->peers);
    world.other_server = other.server;
    world.other_cluster = other.uuid;
    name_watch_warning(&server->name_watch, world.address);
    if (server->tls != NULL)
        (void)tls_has_trouble(server->tls, world.certificate, sizeof(world.certificate));
    if (server->login_watch != NULL)
        login_watch_warning(server->login_watch,
                            (status->head.parts & STATUS_SERVER) != 0 && status->raft_blank == 0,
                            world.logins);
    next_start_describe(settings, world.restart, sizeof(world.restart));
    mutex_lock(&settings->lock);
    world.memory_bytes = settings->memory_bytes;
    world.written =
        settings->reread.count > 0 ? &settings->reread : &settings->values.configuration;
    if (settings->clients != NULL)
        clients_count(settings->clients, &world.clients, &world.clients_max);
    health_judge(status, &world, health);
    mutex_unlock(&settings->lock);
}

/* ---- in the program's words ---- */

static enum mailraft_verdict verdict_of(enum health_verdict verdict)
{
    switch (verdict) {
    case HEALTH_IS_OK:
        return MAILRAFT_CHECK_OK;
    case HEALTH_IS_WARN:
        return MAILRAFT_CHECK_WARN;
    case HEALTH_IS_FAIL:
        return MAILRAFT_CHECK_FAIL;
    }
    UNREACHABLE();
}

static void give(const struct health *from, struct mailraft_health *to)
{
    to->alive = from->alive;
    to->ready = from->ready;
    static_assert((int)HEALTH_KINDS <= (int)MAILRAFT_CHECKS_MAX, "every check is reported");
    to->check_count = HEALTH_KINDS;
    for (u32 kind = 0; kind < HEALTH_KINDS; kind++) {
        struct mailraft_check *check = &to->checks[kind];
        check->name = health_word((enum health_kind)kind);
        check->verdict = verdict_of(from->checks[kind].verdict);
        (void)snprintf(check->why, sizeof(check->why), "%s", from->checks[kind].why);
    }
}

enum mailraft_result mailraft_health(struct mailraft *server, struct mailraft_health *health,
                                     struct mailraft_error *error)
{
    if (misuse_server(server, error) || MISUSE_NULL(health, error) ||
        misuse_if(health->size != sizeof(*health),
                  "health.size is not that of this library's struct mailraft_health: initialise it "
                  "with MAILRAFT_HEALTH, and recompile the program with this release's mailraft.h",
                  error))
        return MAILRAFT_MISUSE;
    struct mailraft_health found = {.size = health->size};
    bool runs = server_hold(server);
    if (runs) {
        struct server_status status;
        struct health judged;
        server_look(server, &status);
        server_judge(server, &status, &judged);
        server_release(server);
        give(&judged, &found);
        found.voting = (status.head.parts & STATUS_SERVER) != 0 && status.raft_voting != 0;
    }
    *health = found;
    return runs ? error_say(error, MAILRAFT_OK, "%s", "")
                : error_say(error, MAILRAFT_STOPPED, "this server is not running");
}

enum mailraft_routing mailraft_routing(struct mailraft *server,
                                       const struct mailraft_health *health, bool can_drain)
{
    static const enum mailraft_routing routings[] = {[BALANCER_OPEN] = MAILRAFT_ROUTING_OPEN,
                                                     [BALANCER_DRAIN] = MAILRAFT_ROUTING_DRAIN,
                                                     [BALANCER_CLOSE] = MAILRAFT_ROUTING_CLOSE};
    if (misuse_server(server, NULL) || MISUSE_NULL(health, NULL) || !server_hold(server))
        return MAILRAFT_ROUTING_CLOSE;
    const struct balancer_check check = {.is_ready = health->ready,
                                         .is_stopping = !mailraft_running(server),
                                         .can_drain = can_drain};
    enum balancer_advice advice =
        check.is_ready && !check.is_stopping ? BALANCER_OPEN : BALANCER_CLOSE;
    if (server->clients != NULL)
        advice = clients_advise_balancer(server->clients, check);
    server_release(server);
    return routings[advice];
}

/* ---- for Prometheus ---- */

static void write_metrics(struct mailraft *server, struct buffer *text)
{
    struct server_status status;
    struct health health;
    struct clients_figures figures;
    struct peer_status peers[8 * SERVERS_MAX]; /* those that are members no more, too */
    server_look(server, &status);
    server_judge(server, &status, &health);
    bool counted =
        server->clients != NULL &&
        clients_figures(server->clients, clock_monotonic_ns() + FIGURES_PATIENCE_NS, &figures);
    const struct metrics metrics = {
        .status = &status,
        .health = &health,
        .clients = counted ? &figures : NULL,
        .peers = peers,
        .peer_count = peers_status(server->peers, peers, ARRAY_LENGTH(peers)),
        .certificate_expires_s = server->tls != NULL ? tls_expires_s(server->tls) : 0,
        .data = status.raft_stalled_ms == 0 ? server->data : NULL,
    };
    metrics_write(&metrics, text);
}

enum mailraft_result mailraft_metrics(struct mailraft *server, struct mailraft_answer *text,
                                      struct mailraft_error *error)
{
    if (misuse_server(server, error))
        return MAILRAFT_MISUSE;
    struct buffer written;
    buffer_init(&written);
    bool runs = server_hold(server);
    if (runs) {
        write_metrics(server, &written);
        server_release(server);
    }
    answer_put(text, written.data, written.size);
    buffer_deinit(&written);
    return runs ? error_say(error, MAILRAFT_OK, "%s", "")
                : error_say(error, MAILRAFT_STOPPED, "this server is not running");
}
