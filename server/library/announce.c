/* announce.c - see announce.h. */
#include "server/library/announce.h"

#include <string.h>

#include "common/clock.h"
#include "server/status/status.h"

#define POLL_NS  (100 * NS_PER_MS)
#define RETRY_NS (10 * NS_PER_S) /* after a refusal */

enum record { RECORD_UNKNOWN, RECORD_CURRENT, RECORD_STALE };

static enum record compare(const char *peer, const char *client,
                           const struct membership_order *move)
{
    bool same = strcmp(peer, move->peer_address) == 0 &&
                (move->client_address[0] == '\0' || strcmp(client, move->client_address) == 0);
    return same ? RECORD_CURRENT : RECORD_STALE;
}

static struct membership_order own_move(struct mailraft *server)
{
    struct membership_order move = {.kind = MEMBERSHIP_MOVE, .server = server->options.id};
    mutex_lock(&server->settings.lock);
    memcpy(move.peer_address, server->self->peer_address, ADDRESS_SIZE);
    memcpy(move.client_address, server->self->client_address, ADDRESS_SIZE);
    mutex_unlock(&server->settings.lock);
    return move;
}

/* Only a recognised member that has caught up knows what is recorded, and may change it. */
static enum record look_up(struct mailraft *server, const struct membership_order *move)
{
    struct server_status status;
    if (!server_hold(server))
        return RECORD_UNKNOWN;
    server_look(server, &status);
    server_release(server);
    if ((status.head.parts & STATUS_SERVER) == 0 || status.raft_leader_id == SERVER_NONE ||
        status.raft_may_vote == 0 || status.raft_session == 0)
        return RECORD_UNKNOWN;
    for (u32 i = 0; i < status.raft_members; i++) {
        if (status.member[i].head.server == move->server)
            return compare(status.member[i].peer, status.member[i].client, move);
    }
    return RECORD_UNKNOWN;
}

static bool pause_for(struct mailraft *server, u64 pause_ns)
{
    u64 deadline_ns = clock_monotonic_ns() + pause_ns;
    mutex_lock(&server->lock);
    while (server->announcing && condition_wait_until(&server->changed, &server->lock, deadline_ns))
        continue;
    bool announcing = server->announcing;
    mutex_unlock(&server->lock);
    return announcing;
}

static void announce(void *argument)
{
    struct mailraft *server = argument;
    const struct membership_order move = own_move(server);
    for (u64 pause_ns = POLL_NS; pause_for(server, pause_ns);) {
        struct mailraft_error error = MAILRAFT_ERROR;
        enum record record = look_up(server, &move);
        if (record == RECORD_CURRENT)
            return;
        if (record == RECORD_UNKNOWN)
            continue;
        enum mailraft_result result = server_change_members(server, &move, &error);
        if (result == MAILRAFT_OK) {
            REPORT(&server->report, REPORT_INFO, "raftd",
                   "the cluster has recorded this server's new addresses: %s, client=%s",
                   move.peer_address, move.client_address);
            return;
        }
        if (result == MAILRAFT_REFUSED && pause_ns != RETRY_NS) {
            REPORT(&server->report, REPORT_WARN, "raftd",
                   "cannot record this server's new addresses, retrying: %s", error.text);
            pause_ns = RETRY_NS;
        }
    }
}

enum error_code announce_start(struct mailraft *server, struct error *error)
{
    const struct membership_order move = own_move(server);
    const struct member *known =
        configuration_member(&server->server->raft.configuration, move.server);
    const struct member *written = configuration_member(&server->settings.written, move.server);
    u32 announced = server->server->metadata.origin.address_crc;
    bool is_edited = announced != 0 && announced != server->server->world.address_crc;
    /* Older releases recorded the line with its wildcards. */
    bool is_verbatim =
        known != NULL && bootstrap_address_crc(known) == bootstrap_address_crc(written);
    bool may = server->options.founding == MAILRAFT_AUTO || is_edited || is_verbatim;
    if (!may || (known != NULL &&
                 compare(known->peer_address, known->client_address, &move) == RECORD_CURRENT))
        return ERROR_NONE;
    server->announcing = true;
    return thread_start(&server->announcer, "announcer", announce, server, error);
}

void announce_stop(struct mailraft *server)
{
    mutex_lock(&server->lock);
    server->announcing = false;
    condition_broadcast(&server->changed);
    mutex_unlock(&server->lock);
    thread_join(&server->announcer);
}
