/* pending.c - see pending.h. */
#include "server/replica/commands/pending.h"

#include "common/memory.h"
#include "server/rules/identity/readmission.h"
#include "server/rules/membership/membership.h"
#include "server/rules/safeguards/reserve.h"
#include "server/rules/time/dates.h"
#include "server/rules/time/overdue.h"

void pending_begin(struct raft *raft, struct leader_pending *lead, u64 now_ns)
{
    transfer_init(&lead->transfer);
    leadership_begin(raft, &lead->leadership, now_ns);
    pending_open(raft, lead);
}

void pending_open(struct raft *raft, struct leader_pending *lead)
{
    lead->ask = NULL;
    lead->can_grow = NULL;
    lead->get_clock = NULL;
    lead->set_clock = NULL;
    lead->writes = (struct command_list){0};
    lead->reads = (struct command_list){0};
    lead->reads_left = false;
    streams_begin(&raft->streams, raft->current_term);
    lead->held = (struct command_list){0};
    lead->window_bytes = 0;
    lead->largest_held = 0;
    lead->order = NULL;
    lead->readmission = NULL;
    lead->short_of_room = false;
    lead->awaits_room = false;
    lead->awaits_session = false;
    lead->room_retry_ns = UINT64_MAX;
    lead->deadlines_checked_ns = 0;
    lead->long_hold_ms = 0;
    lead->eviction = (struct lead_eviction){};
}

static struct serve_answer ask(struct raft *raft, struct leader_pending *lead,
                               const struct serve_request *request, u64 now_ns)
{
    if (lead->ask != NULL)
        return lead->ask(lead->asked, request);
    return serve_client(raft, &lead->leadership, &lead->transfer, request, now_ns);
}

/* The limit is above what flow control lets all members send. It stops older releases, and writes
 * that pile up here while they time out at their origin. */
static enum pending_verdict hold(const struct raft *raft, struct leader_pending *lead,
                                 struct command *command, u64 size, enum command_failure *why)
{
    lead->largest_held = u64_max(lead->largest_held, size);
    u64 windows = lead->leadership.count * (lead->window_bytes + lead->largest_held);
    if (!command->again && lead->held.bytes + size > raft->uncommitted_bytes_max + windows) {
        *why = COMMAND_BUSY;
        return PENDING_REFUSED;
    }
    command_list_put(&lead->held, command);
    return PENDING_HELD;
}

static u64 clock_of(const struct leader_pending *lead, const struct command *command)
{
    if (lead->get_clock == NULL || command->class != COMMAND_WRITE)
        return 0;
    return lead->get_clock(command->body.data, command->body.size);
}

static bool awaits_date(const struct raft *raft, const struct leader_pending *lead,
                        const struct command *command)
{
    if (overdue_holds_commands(raft, &lead->leadership))
        return true;
    return clock_of(lead, command) != 0 && !dates_can_stamp(raft, &lead->leadership);
}

/* Stamps a copy, because an earlier entry or a blocked client may share the body. The log keeps a
 * large copy, and packs small ones together. */
static void stamp_date(const struct raft *raft, struct leader_pending *lead,
                       struct command *command)
{
    u64 wall_us = clock_of(lead, command) != 0 ? dates_stamp_us(raft, &lead->leadership) : 0;
    if (wall_us == 0)
        return;
    u32 size = command->body.size;
    struct block *block = block_create(RECORD_HEADER_SIZE + size);
    u8 *copy = memcpy(block->data + RECORD_HEADER_SIZE, command->body.data, size);
    record_room_clear(block->data);
    lead->set_clock(copy, size, wall_us);
    span_release(&command->body);
    command->body = (struct span){block, copy, size};
    command->record_room = size >= 64 * KIB;
}

/* The body is the log's from now on: where it stands, if there is room for the record's header. Of
 * an own client's write this server keeps it, too: the next leader may need it. */
static u64 append(struct raft *raft, struct leader_pending *lead, struct command *command)
{
    struct span *body = &command->body;
    struct serve_request request = {
        .kind = SERVE_APPEND, .command = body->data, .size = body->size};
    struct span given = *body;
    if (!command->forwarded)
        command->session = raft_own_session(raft);
    if (command->session != 0)
        request.id = (struct command_id){command->session, command->serial};
    if (command->forwarded || command->session == 0)
        *body = (struct span){0};
    else
        given = span_of(body->block, body->data, body->size);
    if (command->record_room)
        request.in_place = &given;
    u64 index = ask(raft, lead, &request, 0).index;
    span_release(&given);
    return index;
}

u64 pending_append_own(struct raft *raft, struct leader_pending *lead, const u8 *command, u32 size)
{
    const struct serve_request request = {.kind = SERVE_APPEND, .command = command, .size = size};
    ASSERT(RECORD_HEADER_SIZE + (u64)size <= lead->room_bytes);
    lead->room_bytes -= RECORD_HEADER_SIZE + (u64)size;
    return ask(raft, lead, &request, 0).index;
}

/* This leader's start is about to be registered: its clients' writes wait for that, so that none is
 * without a session. While that cannot be committed, neither could they. */
static bool awaits_session(const struct raft *raft, const struct command *command)
{
    return !command->forwarded && command->class == COMMAND_WRITE && raft_awaits_session(raft);
}

bool pending_lacks_space(const struct raft *raft, const struct leader_pending *lead, u64 size,
                         bool grows, enum command_failure *why)
{
    enum log_shortage shortage = reserve_check(raft, &lead->leadership, size, grows);
    *why = shortage == SHORTAGE_DESCRIPTORS ? COMMAND_NO_DESCRIPTORS : COMMAND_NO_SPACE;
    return shortage != SHORTAGE_NONE || leadership_lacks_disks(raft, &lead->leadership);
}

static bool is_rationed(const struct raft *raft, const struct leader_pending *lead,
                        const struct span *body, enum command_failure *why)
{
    if (!reserve_is_in_use(raft, &lead->leadership))
        return false;
    bool grows = lead->can_grow == NULL || lead->can_grow(body->data, body->size);
    u64 size = RECORD_HEADER_SIZE + (u64)body->size;
    if (pending_lacks_space(raft, lead, size, false, why))
        return true;
    if (!grows || !pending_lacks_space(raft, lead, size, true, why))
        return false;
    /* Deletes still fit, and any other leader would refuse this write too. */
    if (quota_lacks_disk(&raft->usage) && reserve_limits_every_quorum(raft, &lead->leadership))
        *why = COMMAND_OVER_QUOTA;
    return true;
}

/* [Leaders 2, §5.3] Appends the command. Its client is answered when the entry is applied. */
enum pending_verdict pending_take_write(struct raft *raft, struct leader_pending *lead,
                                        struct command *command, enum command_failure *why)
{
    u64 size = RECORD_HEADER_SIZE + (u64)command->body.size;
    if (size > RECORD_SIZE_MAX) {
        *why = COMMAND_TOO_LARGE;
        return PENDING_REFUSED;
    }
    if (transfer_goes_on(&lead->transfer) || lead->awaits_room)
        return hold(raft, lead, command, size, why);
    bool has_room = leadership_has_room(raft, &lead->leadership, size);
    lead->awaits_session = awaits_session(raft, command);
    if (!has_room || lead->awaits_session || awaits_date(raft, lead, command) ||
        reserve_holds_back(raft, &lead->leadership, size) ||
        (size > lead->room_bytes && size <= lead->room_soon_bytes)) {
        lead->awaits_room = true;
        return hold(raft, lead, command, size, why);
    }
    if (is_rationed(raft, lead, &command->body, why)) {
        lead->short_of_room |= raft->shortage != SHORTAGE_NONE && *why != COMMAND_OVER_QUOTA;
        return PENDING_REFUSED;
    }
    /* No other leader could commit it, either, where it is the voters' disks that are full. */
    bool lacks_disks = leadership_lacks_disks(raft, &lead->leadership);
    if (size > lead->room_bytes || lacks_disks) {
        lead->short_of_room = !lacks_disks;
        *why = COMMAND_NO_SPACE;
        return PENDING_REFUSED;
    }
    lead->room_bytes -= size;
    stamp_date(raft, lead, command);
    command->wait_index = append(raft, lead, command);
    command_list_put(&lead->writes, command);
    struct progress *origin = command->by_own_log && command->forwarded
                                  ? leadership_peer(&lead->leadership, command->taker)
                                  : NULL;
    if (origin != NULL)
        origin->commit_awaited = command->wait_index;
    return PENDING_APPENDED;
}

/* ---- orders ---- */

enum transfer_result pending_take_order(struct raft *raft, struct leader_pending *lead,
                                        struct command *command, u64 now_ns, server_id *who)
{
    struct membership_order change;
    struct serve_request request = {.kind = SERVE_TRANSFER};
    if (command_member_order(command, &change)) {
        request.kind = SERVE_MEMBERS;
        request.change = &change;
    } else {
        request.kind = command_order_is_readmit(command) ? SERVE_READMIT : SERVE_TRANSFER;
        request.target = command_order_target(command);
    }
    if (request.kind != SERVE_TRANSFER && lead->awaits_room) {
        /* It must not overtake what its taker has sent before: all of that may be given back. */
        *who = request.kind == SERVE_MEMBERS ? change.server : request.target;
        return request.kind == SERVE_MEMBERS ? MEMBER_WAIT : READMIT_WAIT;
    }
    struct serve_answer answer = ask(raft, lead, &request, now_ns);
    *who = answer.who;
    if (answer.result != TRANSFER_BEGUN)
        return answer.result;
    if (request.kind == SERVE_READMIT && lead->readmission == NULL &&
        readmission_is_quick(raft, &lead->leadership, request.target, now_ns)) {
        command->wait_index = answer.index;
        lead->readmission = command;
        lead->readmission_committed = false;
    } else if (request.kind != SERVE_TRANSFER) {
        command->wait_index = answer.index;
        command_list_put(&lead->writes, command);
    } else {
        command->wait_index = answer.who; /* whoever has it later knows to whom it was */
        lead->order = command;
    }
    return TRANSFER_BEGUN;
}

bool pending_has_room_for_held(const struct raft *raft, const struct leader_pending *lead)
{
    const struct command *first = lead->held.first;
    if (!lead->awaits_room || transfer_goes_on(&lead->transfer) ||
        (first != NULL && (awaits_session(raft, first) || awaits_date(raft, lead, first))))
        return false;
    u64 size = first != NULL ? RECORD_HEADER_SIZE + (u64)first->body.size : 0;
    return leadership_has_room(raft, &lead->leadership, size) &&
           !reserve_holds_back(raft, &lead->leadership, size) &&
           (size <= lead->room_bytes || size > lead->room_soon_bytes);
}

void pending_take_held(struct leader_pending *lead, struct command_list *held)
{
    *held = lead->held;
    lead->held = (struct command_list){0};
    lead->awaits_room = false;
    lead->awaits_session = false;
}

struct command *pending_next_held(const struct raft *raft, struct leader_pending *lead,
                                  struct command_list *held, u64 *bytes)
{
    if (!lead->awaits_room && held->first != NULL && *bytes < raft->round_bytes_max) {
        *bytes += held->first->body.size;
        return command_list_take(held);
    }
    if (held->first != NULL)
        lead->awaits_room = true; /* of the next pile */
    command_list_move(&lead->held, held);
    return NULL;
}

void pending_held_for_others(struct raft *raft, struct leader_pending *lead,
                             struct command_list *others)
{
    struct command_list kept = {0};
    struct command *command;
    while ((command = command_list_take(&lead->held)) != NULL) {
        if (command->forwarded)
            streams_give_back(&raft->streams, command->taker, command->serial);
        command_list_put(command->forwarded ? others : &kept, command);
    }
    lead->held = kept;
}

void pending_take_out_copies(struct leader_pending *lead, struct command_list *commands,
                             struct command_list *copies)
{
    const struct command *first = commands->first;
    if (lead->held.count == 0 || !first->again || first->session == 0)
        return;
    u32 count = commands->count;
    struct command **resent = memory_alloc_zero(count, sizeof(struct command *));
    for (u32 i = 0; i < count; i++)
        resent[i] = command_list_take(commands);
    struct command_list before = lead->held;
    lead->held = (struct command_list){0};
    for (struct command *held; (held = command_list_take(&before)) != NULL;) {
        u64 slot = held->serial - first->serial;
        if (held->forwarded && held->class == COMMAND_WRITE && held->taker == first->taker &&
            held->session == first->session && slot < count && resent[slot] != NULL) {
            command_list_put(copies, held);
            held = resent[slot];
            resent[slot] = NULL;
        }
        command_list_put(&lead->held, held);
    }
    for (u32 i = 0; i < count; i++) {
        if (resent[i] != NULL)
            command_list_put(commands, resent[i]);
    }
    memory_free(resent);
}

u64 pending_next_ns(const struct raft *raft, const struct leader_pending *lead)
{
    const struct quota_usage *usage = &raft->usage;
    if (usage->eviction_target != 0 && usage->used_bytes > usage->eviction_target &&
        lead->eviction.applied_index != raft->last_applied)
        return 0;
    u64 next_ns = serve_next_ns(raft, &lead->leadership, &lead->transfer);
    if (lead->awaits_session)
        return raft_awaits_session(raft) || transfer_goes_on(&lead->transfer) ? next_ns : 0;
    return lead->awaits_room ? u64_min(next_ns, lead->room_retry_ns) : next_ns;
}

/* ---- reads and forwards ---- */

void pending_take_read(struct raft *raft, struct leader_pending *lead, struct command *command,
                       u64 now_ns)
{
    if (command->after_write && lead->held.count > 0) {
        command_list_put(&lead->held, command);
        return;
    }
    struct serve_request request = {.kind = SERVE_READ, .after_write = command->after_write};
    struct serve_answer answer = ask(raft, lead, &request, now_ns);
    command->wait_round = answer.round;
    command->wait_index = answer.index;
    command_list_put(&lead->reads, command);
}

enum stream_verdict pending_takes_forward(struct raft *raft, const struct leader_pending *lead,
                                          const struct message *request)
{
    if (!leadership_serves(&lead->leadership, request->from))
        return STREAM_KNOWN;
    /* Once the next leader has been told, any message may come too late. */
    return streams_take(&raft->streams, request, transfer_is_told(&lead->transfer));
}

void pending_refuse_forward(struct raft *raft, const struct leader_pending *lead,
                            const struct message *request, struct message *refusal)
{
    raft_refuse(raft, request, refusal);
    refusal->as.forward_reply.leads = !transfer_is_told(&lead->transfer);
}

struct command *pending_writer_of(struct leader_pending *lead, u64 index)
{
    struct command *first = lead->writes.first;
    if (first == NULL || first->wait_index != index)
        return NULL;
    return command_list_take(&lead->writes);
}

struct command *pending_take_executed(struct leader_pending *lead, u64 serial)
{
    struct command *command = command_list_take_write(&lead->writes, serial);
    return command != NULL ? command : command_list_take_write(&lead->held, serial);
}

struct command *pending_ready_read(const struct raft *raft, struct leader_pending *lead,
                                   u64 confirmed)
{
    const struct command *first = lead->reads.first;
    if (first == NULL || first->wait_round > confirmed || first->wait_index > raft->last_applied)
        return NULL;
    if (overdue_holds_commands(raft, &lead->leadership))
        return NULL;
    return command_list_take(&lead->reads);
}
