/* node.c - the loop: see node.h. */
#include "server/step/node/node.h"

#include "common/clock.h"
#include "common/memory.h"
#include "server/replica/apply.h"
#include "server/replica/commands/answers.h"
#include "server/replica/commands/follow.h"
#include "server/replica/commands/hold.h"
#include "server/replica/commands/lead.h"
#include "server/replica/disk_space.h"
#include "server/replica/elections.h"
#include "server/replica/extensions.h"
#include "server/replica/flush.h"
#include "server/replica/founding.h"
#include "server/replica/identity.h"
#include "server/replica/persist.h"
#include "server/replica/reporting/events.h"
#include "server/replica/round.h"
#include "server/replica/snapshots/compact.h"
#include "server/replica/snapshots/install.h"
#include "server/replica/snapshots/snapshot.h"

static void create(struct server *server)
{
    struct step_node *node = memory_alloc_zero(1, sizeof(*node));
    node->server = server;
    server->kept = node;
}

static void destroy(struct server *server)
{
    struct step_node *node = server->kept;
    if (node->received != NULL)
        node->received->ops->destroy(node->received);
    step_actions_deinit(&node->actions);
    step_deinit(&node->step);
    memory_free(node);
}

/* ---- telling events ---- */

static struct step_event event_of(const struct step_node *node, enum step_event_kind kind)
{
    return (struct step_event){.kind = kind, .now_ns = node->now_ns};
}

static void tell_one(struct step_node *node, const struct step_event *event)
{
    step(&node->step, event, &node->actions);
    step_node_carry_out(node);
}

/* A client asks something of the leader's Raft (pending.h). */
static struct serve_answer ask(void *context, const struct serve_request *request)
{
    static const enum step_event_kind kinds[] = {[SERVE_APPEND] = ON_APPEND,
                                                 [SERVE_READ] = ON_READ,
                                                 [SERVE_TRANSFER] = ON_TRANSFER,
                                                 [SERVE_READMIT] = ON_READMIT,
                                                 [SERVE_MEMBERS] = ON_CHANGE_MEMBERS};
    struct step_node *node = context;
    struct step_event event = event_of(node, kinds[request->kind]);
    event.as.request = request;
    tell_one(node, &event);
    return node->answer;
}

static void begin_leading(struct step_node *node)
{
    node->has_won = false;
    pending_open(&node->server->raft, &node->lead);
    node->lead.ask = ask;
    node->lead.asked = node;
    lead_take_parked(node->server, &node->lead, node->now_ns);
}

/* A FORWARD to the leader, or the answers to one of a follower. */
static void take_accepted(struct step_node *node)
{
    const struct message *message = node->accepted;
    const struct role role = step_role(&node->step);
    node->accepted = NULL;
    extensions_take_forward(node->server, &role, message, node->now_ns);
}

static void take_hand_over(struct step_node *node)
{
    struct transfer_news news = node->hand_over;
    node->hand_over = (struct transfer_news){0};
    lead_take_transfer_news(node->server, &node->lead, &news, node->now_ns);
    if (news.verdict == TRANSFER_GIVEN_UP)
        node->appended = true; /* what was held is in the log now, and is to be sent */
}

/* Deals with what came of carrying out the last event's actions. Returns whether there was
 * anything.
 */
static bool take_consequence(struct step_node *node)
{
    if (node->has_won) {
        begin_leading(node);
    } else if (node->accepted != NULL) {
        take_accepted(node);
    } else if (transfer_has_news(&node->hand_over)) {
        take_hand_over(node);
    } else if (node->takes_over) {
        node->takes_over = false;
        struct step_event event = event_of(node, ON_CAMPAIGN);
        event.as.campaign = LEADERSHIP_RECEIVED;
        tell_one(node, &event);
    } else if (node->failed_read_count > 0) {
        struct entries_read failed = node->failed_reads[--node->failed_read_count];
        struct step_event event = event_of(node, ON_ENTRIES_READ);
        event.as.read = &failed;
        tell_one(node, &event);
    } else if (node->piece_lost) {
        struct step_event event = event_of(node, ON_SNAPSHOT_LOST);
        event.as.order = node->server->raft.incoming.order;
        node->piece_lost = false;
        tell_one(node, &event);
    } else {
        return false;
    }
    return true;
}

static void take_consequences(struct step_node *node)
{
    while (take_consequence(node))
        continue;
}

static void tell(struct step_node *node, const struct step_event *event)
{
    tell_one(node, event);
    take_consequences(node);
}

/* ---- mail ---- */

static void tell_news(struct step_node *node, const struct snapshot_result *result)
{
    struct server *server = node->server;
    struct step_event event = event_of(node, ON_SNAPSHOT_LOST);
    struct snapshot_point point;
    switch (result->news) {
    case SNAPSHOT_PROGRESS: /* this pile's end hands over the next slice */
        return;
    case SNAPSHOT_TAKEN:
        point = snapshot_thread_taken(&server->snapshot.thread);
        event.kind = ON_SNAPSHOT_TAKEN;
        event.as.point = &point;
        break;
    case SNAPSHOT_NOT_TAKEN:
        server_snapshot_taken(server, result->order, false);
        return;
    case SNAPSHOT_RECEIVED:
        node->received = server_fetch_machine(server, &point);
        if (node->received == NULL) {
            node->disk_failed = node->disk_failed || server->snapshot.state_freed;
            return;
        }
        event.kind = ON_SNAPSHOT_RECEIVED;
        event.as.point = &point;
        break;
    case SNAPSHOT_NOT_RECEIVED:
        event.as.order = result->order;
        break;
    }
    tell(node, &event);
    if (result->news == SNAPSHOT_TAKEN)
        server_snapshot_taken(server, result->order, true);
}

static void tell_persisted(struct step_node *node, const struct step_persisted *persisted)
{
    struct server *server = node->server;
    node->now_ns = clock_monotonic_ns();
    events_persisted(&server->events,
                     u64_max(persisted->last.index, server->raft.log.durable_index));
    struct step_event event = event_of(node, ON_PERSISTED);
    event.as.persisted = *persisted;
    tell(node, &event);
}

/* Tells of the log writer's batch if it is durable; with `wait`, blocks until it is. */
static void tell_synced(struct step_node *node, bool wait)
{
    if (server_finish_batch(node->server, wait))
        tell_persisted(node, &node->in_flight);
    else if (node->server->raft.writing_ns != 0 && node->server->failure.code != ERROR_NONE)
        node->disk_failed = true;
}

static void meet_joining(struct step_node *node, const struct introduction *joining)
{
    founding_meet(node->server, joining, node->now_ns);
    node->disk_failed = node->disk_failed || node->server->failure.code != ERROR_NONE;
}

static void take_commands(struct step_node *node, struct command_list *commands)
{
    if (node->step.state == RAFT_LEADER)
        lead_take_commands(node->server, &node->lead, commands, node->now_ns);
    else if (node->step.state == RAFT_FOLLOWER)
        follow_take_commands(node->server, commands);
    else
        hold_commands(node->server, commands);
}

static void tell_mail(struct step_node *node, struct mail *mail)
{
    struct step_event event = event_of(node, ON_STOP);
    follow_note_mail(node->server, mail, node->now_ns);
    switch (mail->kind) {
    case MAIL_PRE_VOTE:
    case MAIL_PRE_VOTE_REPLY:
    case MAIL_REQUEST_VOTE:
    case MAIL_REQUEST_VOTE_REPLY:
    case MAIL_APPEND_ENTRIES:
    case MAIL_APPEND_ENTRIES_REPLY:
    case MAIL_FORWARD:
    case MAIL_FORWARD_REPLY:
    case MAIL_TIMEOUT_NOW:
    case MAIL_UNRECOGNISED:
    case MAIL_INSTALL_SNAPSHOT:
    case MAIL_INSTALL_SNAPSHOT_REPLY:
        event.kind = step_event_of_message(mail->as.message.kind);
        event.as.message = &mail->as.message;
        break;
    case MAIL_COMMANDS:
        take_commands(node, &mail->as.commands);
        return;
    case MAIL_MET:
        event.kind = ON_MET;
        event.as.met = &mail->as.met;
        break;
    case MAIL_JOIN: /* a blank server has said nothing yet: its machine need not know */
        meet_joining(node, &mail->as.joining);
        return;
    case MAIL_CONNECTED:
        event.kind = ON_CONNECTED;
        event.as.peer = mail->as.peer;
        break;
    case MAIL_ROOM: /* the end of this pile answers the reads that wait for it */
        return;
    case MAIL_DISCONNECTED:
        event.kind = ON_CONNECTION_LOST;
        event.as.peer = mail->as.peer;
        break;
    case MAIL_ENTRIES_READ:
        if (node->step.state == RAFT_LEADER)
            server_snapshot_note_read(node->server, &node->lead.leadership, &mail->as.read);
        event.kind = ON_ENTRIES_READ;
        event.as.read = &mail->as.read;
        break;
    case MAIL_PIECE_READ:
        event.kind = ON_PIECE_READ;
        event.as.piece = &mail->as.piece;
        break;
    case MAIL_SNAPSHOT:
        tell_news(node, &mail->as.snapshot);
        return;
    case MAIL_SYNCED:
        tell_synced(node, false);
        return;
    case MAIL_CAMPAIGN:
        event.kind = ON_CAMPAIGN;
        event.as.campaign = ELECTION_ORDERED;
        break;
    case MAIL_ELECTION_TIMEOUT:
        event.kind = ON_CAMPAIGN;
        event.as.campaign = TIMER_FIRED_EARLY;
        break;
    case MAIL_STOP:
        event.as.why = STOP_REQUESTED.why;
        break;
    }
    tell(node, &event);
}

static void tell_room(struct step_node *node)
{
    struct step_event event = event_of(node, ON_ROOM);
    struct server *server = node->server;
    struct receive_room snapshot = server_receive_room(server);
    event.as.room = (struct step_room){
        .bytes = server_room(server),
        .soon_bytes = storage_room_to_lead(server->storage),
        .piece_bytes = snapshot.bytes,
        .no_space = snapshot.no_space,
    };
    tell(node, &event);
}

static void tell_kind(struct step_node *node, enum step_event_kind kind)
{
    struct step_event event = event_of(node, kind);
    tell(node, &event);
}

static void tell_stop(struct step_node *node, const char *why)
{
    struct step_event event = event_of(node, ON_STOP);
    event.as.why = why;
    tell(node, &event);
}

/* Nothing more is at the door: what clients want is handed on, and then the machine speaks. */
static void tell_batch_end(struct step_node *node)
{
    struct step_event event = event_of(node, ON_BATCH_END);
    node->changed = false;
    node->appended = false;
    if (node->step.state == RAFT_FOLLOWER)
        follow_forward(node->server, node->now_ns);
    if (node->step.state == RAFT_LEADER) {
        lead_look_for_room(node->server, &node->lead, node->now_ns);
        event.as.batch_end.short_of_room = node->lead.short_of_room;
        node->lead.short_of_room = false;
    }
    event.as.batch_end.log_bytes = server_snapshot_log_bytes(node->server);
    event.as.batch_end.compaction = server_snapshot_limits(node->server);
    tell(node, &event);
}

/* ---- the loop ---- */

static bool has_stopped(const struct step_node *node)
{
    return node->step.state == RAFT_STOPPED;
}

static struct leader_pending *lead_of(struct step_node *node)
{
    return node->step.state == RAFT_LEADER ? &node->lead : NULL;
}

/* Applies what is committed, and answers who has waited for it. Answers were given only after a
 * quorum's disks held what they tell. */
static void apply_and_answer(struct step_node *node)
{
    struct server *server = node->server;
    struct leader_pending *lead = lead_of(node);
    if (server->snapshot.state_freed)
        return;
    server_apply_committed(server, lead);
    node->disk_failed = node->disk_failed || server->failure.code != ERROR_NONE;
    server_answer_reads(server, lead);
    if (!server->raft.metadata_unsaved)
        outbox_send_early(&server->outbox, server->transport);
    server_flush_answers(server);
}

/* What a flush has applied may have made the target of a transfer ready: it is told at once. */
static bool must_hand_over(const struct step_node *node)
{
    return node->step.state == RAFT_LEADER &&
           lead_must_hand_over(node->server, &node->lead, node->now_ns);
}

/* Returns false when the disk has failed. */
static bool store_inline(struct step_node *node)
{
    struct step_persisted persisted;
    bool waits = node->server->raft.writing_ns != 0;
    tell_synced(node, true);
    if (node->disk_failed || !step_node_store(node, &persisted))
        return false;
    if (persisted.store != 0)
        tell_persisted(node, &persisted);
    if (persisted.store != 0 || waits)
        apply_and_answer(node);
    return true;
}

/* The end of a pile: what was asked of the disk is done or begun at once, and has consequences. */
static void end_pile(struct step_node *node, u64 heard_ns)
{
    struct server *server = node->server;
    do {
        tell_synced(node, false);
        do
            tell_batch_end(node);
        while (node->appended); /* and this is sent before it is stored */
        bool in_background = !node->disk_failed && step_node_store_in_background(node);
        if (in_background)
            tell_kind(node, ON_WRITING);
        apply_and_answer(node);
        if (node->disk_failed ||
            !(in_background ? server_check_disk(server) : store_inline(node))) {
            tell_stop(node, DISK_FAILED.why);
            return;
        }
        /* All that clients' messages tell of is on the disk. */
        if (in_background ? !server->raft.metadata_unsaved : node->stores.newest == 0)
            outbox_send_all(&server->outbox, server->transport);
        if (node->step.state == RAFT_FOLLOWER && follow_finish_takeover(server, heard_ns)) {
            node->takes_over = true;
            take_consequences(node);
        }
    } while (!has_stopped(node) && ((node->stores.newest != 0 && !server_is_writing(server)) ||
                                    node->changed || must_hand_over(node)));
}

static void begin(struct step_node *node)
{
    struct server *server = node->server;
    step_init(&node->step, &server->raft, &node->lead.leadership, &node->lead.transfer,
              server->options.seed);
    node->now_ns = clock_monotonic_ns();
    node->alarm_ns = step_begin(&node->step, node->now_ns);
}

/* All that came before `heard_ns` has been told; `silence` says that this was nothing. */
static void mind_time(struct step_node *node, u64 heard_ns, bool silence)
{
    struct server *server = node->server;
    if (node->step.state != RAFT_LEADER)
        (void)hold_expire(server, heard_ns);
    if (heard_ns < node->alarm_ns)
        return;
    if (node->step.state != RAFT_LEADER && heard_ns < node->step.deadline_ns)
        return; /* the alarm is for an identity report, which the end of the batch sends */
    if (node->step.state == RAFT_LEADER && !silence &&
        heard_ns >= leadership_quorum_until_ns(&server->raft, &node->lead.leadership)) {
        /* What this mail has committed is answered before it steps down. */
        end_pile(node, heard_ns);
        if (has_stopped(node))
            return;
    }
    if (server->timers_held && node->step.state != RAFT_LEADER)
        node->step.deadline_ns = election_timeout_ns(&server->raft, &node->step.rng, node->now_ns);
    tell_kind(node, ON_TIMEOUT);
}

static void run(struct server *server)
{
    struct step_node *node = server->kept;
    begin(node);
    while (!has_stopped(node)) {
        elections_note_timer(server, node->step.deadline_ns, node->now_ns);
        const struct role role = step_role(&node->step);
        u64 term = server->raft.current_term;
        u64 until_ns = server_wake_ns(server, &role);
        u64 heard_ns = server_collect(server, until_ns, &node->now_ns);
        tell_room(node);
        if (node->step.state == RAFT_LEADER)
            lead_begin_pile(server, &node->lead);
        bool silence = mail_pile_is_empty(&server->pile);
        struct mail *mail;
        while (!has_stopped(node) && !node->disk_failed &&
               (mail = server_next_mail(server)) != NULL)
            tell_mail(node, mail);
        /* An alarm that this mail has set for an instant in the past waits for the next look: what
         * set it may be forwarded until then. So may the commands of a deposed leader. */
        if (heard_ns >= until_ns && server->raft.current_term == term && !has_stopped(node))
            mind_time(node, heard_ns, silence);
        if (server_take_change(server))
            tell_kind(node, ON_SETTINGS);
        if (!has_stopped(node))
            end_pile(node, heard_ns);
        if (!has_stopped(node)) {
            identity_show(server);
            server_manage_disk_space(server);
            server_maintain(server, lead_of(node));
            if (server->snapshot.state_freed) /* a reload has failed */
                tell_stop(node, DISK_FAILED.why);
        }
    }
}

const struct design step_design = {.create = create, .destroy = destroy, .run = run};
