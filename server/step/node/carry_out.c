/* carry_out.c - what becomes of actions. */
#include "common/memory.h"
#include "server/replica/commands/follow.h"
#include "server/replica/commands/lead.h"
#include "server/replica/elections.h"
#include "server/replica/identity.h"
#include "server/replica/persist.h"
#include "server/replica/replica.h"
#include "server/replica/reporting/events.h"
#include "server/replica/snapshots/compact.h"
#include "server/replica/snapshots/install.h"
#include "server/step/node/node.h"

static void send_staged(struct step_node *node, struct step_send *send)
{
    struct server *server = node->server;
    events_sent(&server->events, &send->staged->message);
    (void)server->transport->ops->send(server->transport, &send->staged->message);
    memory_free(send->staged);
    send->staged = NULL;
}

static void note_log_store(struct step_node *node, const struct step_log_store *store)
{
    struct node_stores *stores = &node->stores;
    stores->newest = store->store;
    stores->first = stores->log ? u64_min(stores->first, store->first) : store->first;
    stores->last = store->last;
    stores->log = true;
    node->server->queued_bytes +=
        log_bytes(&node->server->raft.log, store->first, store->last.index);
    if (node->step.state != RAFT_LEADER)
        return;
    for (u64 index = store->first; index <= store->last.index; index++)
        events_appended(&node->server->events, index);
}

static void note_state_store(struct step_node *node, const struct step_state_store *store)
{
    node->stores.newest = store->store;
    node->stores.state = true;
    node->stores.state_store = *store;
}

static void order_read(struct step_node *node, const struct fetch_order *order)
{
    if (fetcher_order(&node->server->fetcher, order))
        return;
    ASSERT(node->failed_read_count < ARRAY_LENGTH(node->failed_reads));
    node->failed_reads[node->failed_read_count++] =
        (struct entries_read){.order = order->number, .peer = order->peer, .put_off = true};
}

static void install(struct step_node *node, const struct step_install *order)
{
    /* The entries of stores not yet carried out are gone with the log. */
    if (order->installed == INSTALLED_RESETS_LOG) {
        node->stores.log = false;
        node->server->queued_bytes = 0;
        node->in_flight.last = (struct entry_id){0, 0};
    }
    if (!server_swap_state(node->server, order->installed, order->point, node->received))
        node->disk_failed = true;
    else if (order->installed != INSTALLED_OLD)
        events_installed(&node->server->events);
    node->received = NULL;
}

/* Clients follow the state: what was under way in the old one is ended here. */
static void transition(struct step_node *node, const struct step_words *words)
{
    struct server *server = node->server;
    if (server->state == RAFT_FOLLOWER)
        follow_end(server, words->state, node->now_ns);
    if (server->state == RAFT_LEADER)
        lead_end(server, &node->lead);
    node->changed = true;
    node->has_won = words->state == RAFT_LEADER;
    server_enter(server, words->state, words->why);
}

static void carry_out(struct step_node *node, struct step_action *action)
{
    struct server *server = node->server;
    switch (action->kind) {
    case DO_SEND:
        send_staged(node, &action->as.send);
        return;
    case DO_ALARM:
        node->alarm_ns = action->as.at_ns;
        return;
    case DO_STATE_STORE:
        note_state_store(node, &action->as.state_store);
        return;
    case DO_LOG_STORE:
        note_log_store(node, &action->as.log_store);
        return;
    case DO_APPLY: /* a batch of it with the end of each pile, as in the other designs */
        events_committed(&server->events);
        return;
    case DO_ANSWER:
        node->answer = action->as.answer;
        return;
    case DO_ACCEPT:
        node->accepted = action->as.accepted;
        return;
    case DO_TAKE_OVER:
        node->takes_over = follow_begin_takeover(server, node->now_ns);
        return;
    case DO_HAND_OVER:
        node->hand_over = action->as.hand_over;
        return;
    case DO_FETCH:
        order_read(node, &action->as.read);
        return;
    case DO_TAKE_PIECE:
        if (!server_write_piece(server, action->as.piece))
            node->piece_lost = true;
        return;
    case DO_INSTALL:
        install(node, &action->as.install);
        return;
    case DO_COMPACT:
        server_snapshot_compact(server, action->as.index);
        return;
    case DO_FORGET_LOSS:
        if (!server_store_repaired(server))
            node->disk_failed = true;
        return;
    case DO_RECOGNISE:
        identity_carry_out(server, action->as.recognise.peer, &action->as.recognise.meeting);
        node->disk_failed = node->disk_failed || server->failure.code != ERROR_NONE;
        return;
    case DO_NON_VOTER:
        identity_save_non_voter(server, action->as.non_voter.by, action->as.non_voter.why);
        node->disk_failed = node->disk_failed || server->failure.code != ERROR_NONE;
        return;
    case DO_STANDING:
        identity_save_own(server, action->as.standing);
        node->disk_failed = node->disk_failed || server->failure.code != ERROR_NONE;
        return;
    case DO_TRANSITION:
        transition(node, &action->as.words);
        return;
    case DO_TELL_ELECTION:
        elections_tell(server, &action->as.news);
        if (action->as.news.kind == NEWS_TIMEOUT)
            server->shown_deadline_ns = node->now_ns + action->as.news.timeout_ns;
        return;
    case DO_HALT:
        (void)protocol_violation(server, action->as.words.peer, action->as.words.why);
        return;
    }
}

void step_node_carry_out(struct step_node *node)
{
    for (u32 i = 0; i < node->actions.count; i++)
        carry_out(node, &node->actions.items[i]);
    step_actions_clear(&node->actions);
}

static bool carry_out_stores(struct server *server, const struct node_stores *stores)
{
    const struct step_state_store *state = &stores->state_store;
    if (stores->state && !server_store_state(server, state->current_term, state->voted_for))
        return false;
    return !stores->log || server_store_log(server, stores->first);
}

bool step_node_store_in_background(struct step_node *node)
{
    struct server *server = node->server;
    struct node_stores *stores = &node->stores;
    if (stores->log && server_begin_batch(server, stores->first)) {
        node->in_flight = (struct step_persisted){stores->newest, stores->last};
        *stores = (struct node_stores){0};
        server->queued_bytes = 0;
    }
    return server_is_writing(server);
}

bool step_node_store(struct step_node *node, struct step_persisted *persisted)
{
    struct server *server = node->server;
    struct node_stores stores = node->stores;
    if (!server_check_disk(server))
        return false;
    node->stores = (struct node_stores){0};
    server->queued_bytes = 0;
    if (!carry_out_stores(server, &stores))
        return false;
    *persisted = (struct step_persisted){.store = stores.newest};
    if (stores.log)
        persisted->last = stores.last;
    return true;
}
