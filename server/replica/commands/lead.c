/* lead.c - see lead.h. */
#include "server/replica/commands/lead.h"

#include "common/clock.h"
#include "server/replica/batch.h"
#include "server/replica/commands/answers.h"
#include "server/replica/commands/barrier.h"
#include "server/replica/commands/evict.h"
#include "server/replica/commands/hold.h"
#include "server/replica/commands/local.h"
#include "server/replica/commands/own_writes.h"
#include "server/replica/commands/parked.h"
#include "server/replica/commands/pending.h"
#include "server/replica/commands/probe.h"
#include "server/replica/commands/readmit_reply.h"
#include "server/replica/commands/transfer.h"
#include "server/replica/identity.h"
#include "server/replica/persist.h"
#include "server/replica/replica.h"
#include "server/replica/reporting/events.h"
#include "server/replica/snapshots/snapshot.h"
#include "server/rules/replicate.h"
#include "server/rules/requests/read_quorum.h"
#include "server/rules/time/overdue.h"
#include "server/status/health.h"

void lead_begin(struct server *server, struct leader_pending *lead, u64 now_ns)
{
    pending_begin(&server->raft, lead, now_ns);
    if (server->raft.no_op_at_start)
        events_appended(&server->events, server->raft.log.last_index);
    lead_take_parked(server, lead, now_ns);
}

void lead_take_parked(struct server *server, struct leader_pending *lead, u64 now_ns)
{
    lead_begin_pile(server, lead);
    server->lead = lead;
    lead->window_bytes = server->options.client_mail_bytes_max / COMMAND_WINDOW_PARTS;
    lead->can_grow = server->machine->ops->can_grow;
    lead->get_clock = server->machine->ops->get_clock;
    lead->set_clock = server->machine->ops->set_clock;
    struct command *command;
    struct command_list waiting = hold_release(server);
    while ((command = command_list_take(&waiting)) != NULL)
        lead_take(server, lead, command, now_ns);
}

/* They go on to whoever leads next: what came from other servers by way of those. Of one's own,
 * what is left in the list is in the order in which it was taken. */
static void pass_on_others(struct server *server, struct command_list *commands)
{
    struct command_list own = {0};
    struct command *command;
    while ((command = command_list_take(commands)) != NULL) {
        if (!command->forwarded) {
            parked_put(&own, command); /* reads that were held are out of arrival order */
            continue;
        }
        streams_give_back(&server->raft.streams, command->taker, command->serial);
        command_give_back(command);
    }
    *commands = own;
}

void lead_end(struct server *server, struct leader_pending *lead)
{
    server->lead = NULL;
    readmit_reply_end(server, lead);
    struct command_list again = {0};
    struct command *command;
    while ((command = command_list_take(&lead->writes)) != NULL) {
        if (command->forwarded || command->class != COMMAND_WRITE || command->session == 0) {
            server_fail(server, command, COMMAND_UNKNOWN_OUTCOME); /* its taker goes on with it */
            continue;
        }
        command->again = true;
        command_list_put(&again, command);
    }
    command_list_merge(&server->parked, &again);
    pass_on_others(server, &lead->reads);
    pass_on_others(server, &lead->held); /* what was held has not been executed */
    command_list_merge(&server->parked, &lead->reads);
    command_list_merge(&server->parked, &lead->held);
    /* Whoever ordered a transfer is told when the next leader is known. */
    if (lead->order != NULL)
        parked_put(&server->parked, lead->order);
    lead->order = NULL;
}

void lead_begin_pile(struct server *server, struct leader_pending *lead)
{
    lead->room_bytes = server_room(server);
    lead->room_soon_bytes = storage_room_soon(server->storage);
}

/* Whoever is asked in place of the rules notes by itself what it appends. */
static void note_appended(struct server *server, const struct leader_pending *lead, u64 index)
{
    if (lead->ask == NULL)
        events_appended(&server->events, index);
}

static void evict(struct server *server, struct leader_pending *lead)
{
    u64 index = evict_append(server, lead);
    if (index != 0)
        note_appended(server, lead, index);
}

static void take_write(struct server *server, struct leader_pending *lead, struct command *command)
{
    enum command_failure why;
    if (own_writes_end_passed(server, command) || own_writes_end_abandoned(server, command))
        return;
    switch (pending_take_write(&server->raft, lead, command, &why)) {
    case PENDING_APPENDED:
        note_appended(server, lead, command->wait_index);
        if (evict_note_write(&server->raft, lead))
            evict(server, lead);
        return;
    case PENDING_HELD:
        return;
    case PENDING_REFUSED:
        server_fail(server, command, why);
        return;
    }
}

static void take_order(struct server *server, struct leader_pending *lead, struct command *command,
                       u64 now_ns)
{
    server_id who;
    if (command->wait_index != 0) {
        /* An order of an earlier leadership: it is this server again that leads. */
        server_answer_order(server, command, TRANSFER_FAILED, (server_id)command->wait_index);
        return;
    }
    u64 last_index = server->raft.log.last_index;
    enum transfer_result result = pending_take_order(&server->raft, lead, command, now_ns, &who);
    if (result != TRANSFER_BEGUN)
        server_answer_order(server, command, result, who);
    else if (server->raft.log.last_index != last_index)
        note_appended(server, lead, server->raft.log.last_index);
}

void lead_take(struct server *server, struct leader_pending *lead, struct command *command,
               u64 now_ns)
{
    switch (command->class) {
    case COMMAND_WRITE:
        take_write(server, lead, command);
        return;
    case COMMAND_READ:
        if (command->is_probe && probe_reply_early(server, &lead->leadership, command))
            return;
        pending_take_read(&server->raft, lead, command, now_ns);
        return;
    case COMMAND_STATUS:
    case COMMAND_SETTING:
    case COMMAND_RESET_STATISTICS:
    case COMMAND_SNAPSHOT:
    case COMMAND_REPAIR:
    case COMMAND_BACKUP:
        server_answer_local(server, lead, command);
        return;
    case COMMAND_TRANSFER:
        take_order(server, lead, command, now_ns);
        return;
    }
}

void lead_take_commands(struct server *server, struct leader_pending *lead,
                        struct command_list *commands, u64 now_ns)
{
    for (struct command *command; (command = server_next_command(server, commands)) != NULL;)
        lead_take(server, lead, command, now_ns);
}

static void take_index_request(struct server *server, struct leader_pending *lead,
                               const struct message *request, struct command *read, u64 now_ns)
{
    const struct raft *raft = &server->raft;
    struct progress *sender = leadership_peer(&lead->leadership, request->from);
    /* The reader may go on to wait for an entry that its server received before it came. */
    if (raft->commit_index < raft->log.last_index)
        sender->commit_awaited = raft->log.last_index;
    if (read->after_write || !read_quorum_confirms(raft, sender, request)) {
        lead_take(server, lead, read, now_ns);
        return;
    }
    read->wait_round = 0;
    read->wait_index = reads_index(raft, &lead->leadership, false);
    command_list_put(&lead->reads, read);
}

void lead_take_forward(struct server *server, struct leader_pending *lead,
                       const struct message *request, u64 now_ns)
{
    struct message refusal;
    bool sound = forward_is_sound(request);
    enum stream_verdict verdict =
        sound ? pending_takes_forward(&server->raft, lead, request) : STREAM_REFUSED;
    if (!sound)
        REPORT(server->world.report, REPORT_WARN, "server",
               "server %u: it forwarded commands that cannot be decoded", request->from);
    if (verdict == STREAM_REFUSED) {
        pending_refuse_forward(&server->raft, lead, request, &refusal);
        outbox_put_early(&server->outbox, &refusal);
    }
    if (verdict != STREAM_TAKEN)
        return;
    struct command_list commands = {0};
    bool unpacked = forward_unpack(&server->raft, request, now_ns, server->options.answer_bytes_max,
                                   &server->outbox, &commands);
    ASSERT(unpacked);
    u64 chunk_bytes = server->options.chunk_bytes;
    if (request->as.forward_request.first_write == 0 &&
        server->raft.configuration.feature >= FEATURE_REFUSALS)
        forward_allow_chunks(&commands, chunk_bytes != 0 ? chunk_bytes : REPLY_CHUNK_BYTES);
    if (commands.count == 1 && barrier_is(commands.first)) {
        take_index_request(server, lead, request, command_list_take(&commands), now_ns);
        return;
    }
    /* Resent writes are exempt from the limit on held writes, so each is held only once. */
    struct command_list copies = {0};
    struct command *command;
    pending_take_out_copies(lead, &commands, &copies);
    while ((command = command_list_take(&copies)) != NULL)
        server_fail(server, command, COMMAND_UNKNOWN_OUTCOME);
    while ((command = command_list_take(&commands)) != NULL)
        lead_take(server, lead, command, now_ns);
}

void lead_take_entries(struct server *server, struct leader_pending *lead,
                       const struct entries_read *read, u64 now_ns)
{
    server_snapshot_note_read(server, &lead->leadership, read);
    replicate_take_entries(&server->raft, &lead->leadership, read, now_ns, &server->outbox);
}

/* What was held is taken as if it came now, up to what has to be held again. */
static void take_held(struct server *server, struct leader_pending *lead, u64 now_ns)
{
    struct command_list held;
    struct command *command;
    u64 bytes = 0;
    pending_take_held(lead, &held);
    while ((command = pending_next_held(&server->raft, lead, &held, &bytes)) != NULL)
        lead_take(server, lead, command, now_ns);
    lead->room_retry_ns = now_ns;
}

static void give_back_held(struct server *server, struct leader_pending *lead)
{
    struct command_list others = {0};
    struct command *command;
    pending_held_for_others(&server->raft, lead, &others);
    while ((command = command_list_take(&others)) != NULL)
        command_give_back(command);
}

static void give_up_transfer(struct server *server, struct leader_pending *lead,
                             enum transfer_result result, server_id who, u64 now_ns)
{
    REPORT(server->world.report, REPORT_WARN, "server", "server %u: %s", who,
           transfer_words_given_up(result));
    struct command *order = lead->order;
    lead->order = NULL;
    if (order != NULL)
        server_answer_order(server, order, result, who);
    take_held(server, lead, now_ns);
}

/* Whether the command needs nothing more from other servers. A backlog of slow commands delays it,
 * but it will get its reply. */
static bool awaits_only_execution(const struct server *server, const struct command *command)
{
    if (command->forwarded || command->wait_index > server->raft.commit_index)
        return false;
    return command->class != COMMAND_READ ||
           command->wait_round <= reads_confirmed_round(&server->raft, &server->lead->leadership);
}

/* Forwarded writes stay, in the order of their stream: they time out where they came from. `begun`:
 * the commands are in the log, or are reads that await their round. */
static void fail_overdue(struct server *server, struct command_list *commands, bool begun,
                         enum command_failure why, u64 now_ns)
{
    struct command_list waiting = *commands;
    struct command *command;
    *commands = (struct command_list){0};
    while ((command = command_list_take(&waiting)) != NULL) {
        if ((command->forwarded && command->class != COMMAND_READ) ||
            (command->is_patient && (begun || command->again)) ||
            now_ns < server_deadline_ns(server, command) ||
            (begun && awaits_only_execution(server, command)))
            command_list_put(commands, command);
        else
            server_fail(server, command, why);
    }
}

/* Reads are served in order, so one that waits for an uncommitted write would block all others. */
static void fail_dependent_reads(struct server *server, struct leader_pending *lead,
                                 enum command_failure why)
{
    u64 read_index = reads_index(&server->raft, &lead->leadership, false);
    struct command_list waiting = lead->reads;
    struct command *read;
    lead->reads = (struct command_list){0};
    while ((read = command_list_take(&waiting)) != NULL) {
        if (read->wait_index <= read_index)
            command_list_put(&lead->reads, read);
        else
            server_fail(server, read, why);
    }
}

/* Heartbeats keep a leader in place even if nothing commits, so every command has a deadline. It is
 * compared with the time of the previous check: after a pause, the replies are read first. If full
 * disks or overdue keys are the cause, commands that are not in the log get that error instead of a
 * timeout. */
static void time_out_commands(struct server *server, struct leader_pending *lead, u64 now_ns)
{
    enum command_failure why;
    if (leadership_lacks_disks(&server->raft, &lead->leadership) &&
        pending_lacks_space(&server->raft, lead, 0, false, &why))
        fail_dependent_reads(server, lead, why);
    else
        why = lead->leadership.hold == HOLD_EXPIRING ? COMMAND_EXPIRING : COMMAND_UNKNOWN_OUTCOME;
    u64 checked_ns = lead->deadlines_checked_ns;
    if (checked_ns != 0 && now_ns < checked_ns + server->raft.heartbeat_ns)
        return;
    lead->deadlines_checked_ns = now_ns;
    fail_overdue(server, &lead->writes, true, COMMAND_UNKNOWN_OUTCOME, checked_ns);
    fail_overdue(server, &lead->reads, true, why, checked_ns);
    fail_overdue(server, &lead->held, false, why, checked_ns);
}

static void report_long_hold(struct server *server, struct leader_pending *lead)
{
    u64 held_ms = overdue_expiring_ms(&server->raft, &lead->leadership);
    if (held_ms >= HEALTH_EXPIRY_MS && lead->long_hold_ms == 0)
        REPORT(server->world.report, REPORT_WARN, "server",
               "commands are held while overdue keys expire event=expiry_hold");
    if (held_ms == 0 && lead->long_hold_ms != 0)
        REPORT(server->world.report, REPORT_INFO, "server",
               "commands are no longer held after %llu ms", (unsigned long long)lead->long_hold_ms);
    lead->long_hold_ms = held_ms >= HEALTH_EXPIRY_MS ? held_ms : 0;
}

void lead_look_for_room(struct server *server, struct leader_pending *lead, u64 now_ns)
{
    report_long_hold(server, lead);
    time_out_commands(server, lead, now_ns);
    readmit_reply_check(server, lead, now_ns);
    evict(server, lead);
    if (!lead->awaits_room)
        return;
    lead_begin_pile(server, lead);
    if (pending_has_room_for_held(&server->raft, lead)) {
        take_held(server, lead, now_ns);
        return;
    }
    lead->awaits_session &= raft_awaits_session(&server->raft); /* else only room is lacking */
    lead->room_retry_ns = now_ns + PENDING_ROOM_RETRY_NS;
}

void lead_take_transfer_news(struct server *server, struct leader_pending *lead,
                             const struct transfer_news *news, u64 now_ns)
{
    enum report_level level = news->is_trouble ? REPORT_WARN : REPORT_INFO;
    if (news->why_begun != NULL)
        REPORT(server->world.report, level, "server", "server %u: %s", news->target,
               news->why_begun);
    if (news->verdict == TRANSFER_SEND)
        give_back_held(server, lead);
    if (news->verdict == TRANSFER_GIVEN_UP)
        give_up_transfer(server, lead, news->result, news->who, now_ns);
}

void lead_hand_over(struct server *server, struct leader_pending *lead, u64 now_ns)
{
    struct message order;
    lead_look_for_room(server, lead, now_ns);
    u64 last_index = server->raft.log.last_index;
    struct transfer_news news = transfer_advance(&server->raft, &lead->leadership, &lead->transfer,
                                                 lead->short_of_room, now_ns, &order);
    if (server->raft.log.last_index != last_index)
        events_appended(&server->events, server->raft.log.last_index);
    lead->short_of_room = false;
    lead_take_transfer_news(server, lead, &news, now_ns);
    if (news.verdict == TRANSFER_SEND)
        outbox_put_early(&server->outbox, &order);
}

bool lead_must_hand_over(const struct server *server, const struct leader_pending *lead, u64 now_ns)
{
    return transfer_next_ns(&server->raft, &lead->leadership, &lead->transfer) <= now_ns;
}

void lead_replicate(struct server *server, struct leader_pending *lead, u64 now_ns)
{
    struct raft *raft = &server->raft;
    /* What goes out now tells of what this pile's replies have committed. */
    (void)commit_advance(raft, &lead->leadership);
    u64 index = serve_settle(raft, &lead->leadership, &lead->transfer, now_ns);
    if (index != 0)
        events_appended(&server->events, index);
    struct fetch_orders orders;
    replicate_to_peers(raft, &lead->leadership, now_ns, &server->outbox, &orders);
    for (u32 i = 0; i < orders.count; i++) {
        if (!fetcher_order(&server->fetcher, &orders.items[i]))
            replicate_put_off(raft, &lead->leadership, &orders.items[i]);
    }
}

void lead_take_append_reply(struct server *server, struct leader_pending *lead,
                            const struct message *reply, u64 now_ns)
{
    struct meeting meeting = replicate_take_reply(&server->raft, &lead->leadership, reply, now_ns);
    identity_carry_out(server, reply->from, &meeting);
}

void lead_stop(struct server *server, struct leader_pending *lead)
{
    server->raft.leader = SERVER_NONE;
    server->raft.leader_heard_ns = 0;
    lead_end(server, lead);
}
