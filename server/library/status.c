/* status.c - how a server is, for the program around it. See mailraft.h.
 *
 * The server's own thread is asked. When it does not answer soon, since it waits for the disk, the
 * copy of its status is taken that it leaves each second (common/liveness.h). */
#include <stdio.h>
#include <string.h>

#include "common/clock.h"
#include "server/library/inside.h"
#include "server/library/misuse.h"
#include "server/library/opening.h"
#include "server/machine/adapter.h"
#include "server/status/status.h"

#define PATIENCE_NS (200 * NS_PER_MS)

/* ---- what the server knows ---- */

static bool ask(struct mailraft *server, struct server_status *known)
{
    struct wait *wait = wait_create();
    struct mailraft_answer answer = MAILRAFT_ANSWER;
    struct mailraft_error busy = MAILRAFT_ERROR;
    if (requests_post(&server->requests, server->relay.mailbox, COMMAND_STATUS, (struct span){0}, 0,
                      wait_done, wait) != MAILRAFT_OK)
        wait_done(wait, MAILRAFT_BUSY, NULL, &busy);
    enum mailraft_result result = wait_end(wait, clock_monotonic_ns() + PATIENCE_NS, &answer, NULL);
    if (result == MAILRAFT_OK)
        memcpy(known, answer.data, answer.data_size);
    mailraft_answer_free(&answer);
    return result == MAILRAFT_OK;
}

/* Whoever is within a machine, or hears an answer, is the server's thread. */
void server_look(struct mailraft *server, struct server_status *status)
{
    struct liveness *liveness = &server->server->liveness;
    bool is_server = adapter_is_inside() || requests_are_inside();
    if (!is_server && liveness_stalled_ns(liveness) == 0 && ask(server, status))
        return;
    status_take_stalled(liveness, clock_monotonic_ns(), status);
    if (liveness_stalled_ns(liveness) != 0)
        return;
    status->head.parts &= ~(u32)STATUS_STALL; /* it is only busy, or it is who asks */
    status->raft_stalled_ms = 0;
}

/* ---- in the program's words ---- */

static enum mailraft_state state_of(const char *word)
{
    return strcmp(word, raft_state_word(RAFT_FOLLOWER)) == 0    ? MAILRAFT_STATE_FOLLOWER
           : strcmp(word, raft_state_word(RAFT_CANDIDATE)) == 0 ? MAILRAFT_STATE_CANDIDATE
           : strcmp(word, raft_state_word(RAFT_LEADER)) == 0    ? MAILRAFT_STATE_LEADER
                                                                : MAILRAFT_STATE_STOPPED;
}

static void take_server(const struct server_status *known, struct mailraft_status *status)
{
    (void)snprintf(status->cluster, sizeof(status->cluster), "%.63s", known->raft_cluster_id);
    (void)snprintf(status->last_entry, sizeof(status->last_entry), "%.31s", known->raft_last_entry);
    status->state = state_of(known->raft_state);
    status->leader = (u32)known->raft_leader_id;
    status->term = known->raft_current_term;
    status->voted_for = (u32)known->raft_voted_for;
    status->commit_index = known->raft_commit_index;
    status->applied_index = known->raft_last_applied;
    status->last_index = known->raft_last_index;
    status->snapshot_index = known->raft_snapshot_index;
    status->first_index = known->raft_log_first_index;
    status->joined = known->raft_blank == 0;
    status->snapshotting =
        known->raft_snapshot_going_on != 0 || known->raft_snapshot_incoming_size != 0;
    status->state_bytes = known->raft_state_bytes;
    status->digest = known->raft_machine_digest;
    status->election_timeout_ns = known->raft_election_timeout_ms * NS_PER_MS;
}

static void take_members(const struct server_status *known, struct mailraft_status *status)
{
    u32 voters = 0;
    status->member_count = (u32)known->raft_members;
    for (u32 i = 0; i < status->member_count; i++) {
        const struct status_member *from = &known->member[i];
        struct mailraft_member *to = &status->members[i];
        to->id = from->head.server;
        to->voter = from->voter != 0;
        voters += to->voter;
        (void)snprintf(to->address, sizeof(to->address), "%s", from->peer);
        for (u32 peer = 0; peer < known->peer_count; peer++) {
            if (known->peers[peer].head.server != to->id)
                continue;
            to->match_index = known->peers[peer].match;
            to->silent_ns = known->peers[peer].contact_ms * NS_PER_MS;
        }
    }
    status->quorum = voters / 2 + 1;
}

static void take_connections(struct mailraft *server, struct mailraft_status *status)
{
    struct peer_status peers[8 * SERVERS_MAX]; /* those that are members no more, too */
    u32 count = peers_status(server->peers, peers, ARRAY_LENGTH(peers));
    for (u32 i = 0; i < count; i++) {
        for (u32 member = 0; member < status->member_count; member++) {
            if (status->members[member].id == peers[i].id)
                status->members[member].connected = peers[i].connected_to;
        }
    }
}

static void take_stall(const struct liveness *liveness, struct mailraft_status *status)
{
    u64 since_ns = liveness_stalled_ns(liveness);
    u64 now_ns = clock_monotonic_ns();
    if (since_ns == 0)
        return;
    status->stalled_ns = now_ns > since_ns ? now_ns - since_ns : 1;
    status->stalled_on_disk = atomic_load_explicit(&liveness->on_disk, memory_order_relaxed);
}

enum mailraft_result mailraft_status(struct mailraft *server, struct mailraft_status *status,
                                     struct mailraft_error *error)
{
    if (misuse_server(server, error) || MISUSE_NULL(status, error))
        return MAILRAFT_MISUSE;
    struct mailraft_status found = {.size = status->size, .id = server->options.id};
    struct server_status known;
    if (server->data != NULL)
        (void)snprintf(found.data, sizeof(found.data), "%s", server->data);
    bool runs = server_hold(server);
    found.initialized = runs || opening_is_initialized(server);
    if (runs)
        server_look(server, &known);
    if (runs && (known.head.parts & STATUS_SERVER) != 0) {
        take_server(&known, &found);
        take_members(&known, &found);
        take_connections(server, &found);
    }
    if (runs) {
        take_stall(&server->server->liveness, &found);
        if (found.state == MAILRAFT_STATE_LEADER && leader_notice_hides(&server->leader_notice)) {
            found.state = MAILRAFT_STATE_FOLLOWER;
            found.leader = SERVER_NONE;
        }
        server_release(server);
    }
    mutex_lock(&server->settings.lock);
    found.heartbeat_ns = server->settings.values.server.heartbeat_ns;
    mutex_unlock(&server->settings.lock);
    memcpy(status, &found, u64_min(status->size, sizeof(found)));
    return runs ? error_say(error, MAILRAFT_OK, "%s", "")
                : error_say(error, MAILRAFT_STOPPED, "this server is not running");
}
