/* evict.c - see evict.h. */
#include "server/replica/commands/evict.h"

#include "server/replica/replica.h"
#include "server/rules/safeguards/reserve.h"
#include "server/rules/time/overdue.h"

/* For one write or round, so that a large value does not delay heartbeats. */
constexpr u32 ENTRIES_MAX = 16;
constexpr u64 ENTRY_SIZE_GOAL = 64 * KIB;
constexpr u64 RATIONED_ENTRY_SIZE_MAX = 2 * KIB;
constexpr u64 ENTRY_SIZE_MIN = 64;

bool evict_note_write(const struct raft *raft, struct leader_pending *lead)
{
    struct lead_eviction *eviction = &lead->eviction;
    if (raft->usage.eviction_target == 0)
        return false;
    eviction->new_commands++;
    eviction->new_bytes += log_entry(&raft->log, raft->log.last_index).payload_size;
    return eviction->new_bytes + (eviction->new_commands * RECORD_HEADER_SIZE) >=
           quota_eviction_step(raft->usage.eviction_target);
}

/* The largest payload that the log takes now; 0: none. */
static u64 payload_room(const struct server *server, const struct leader_pending *lead)
{
    const struct raft *raft = &server->raft;
    const struct leadership *leadership = &lead->leadership;
    u64 size = u64_min(lead->room_bytes, RECORD_SIZE_MAX);
    enum command_failure why;
    if (server->options.record_bytes_max != 0)
        size = u64_min(size, server->options.record_bytes_max);
    if (reserve_is_in_use(raft, leadership))
        size = u64_min(size, RATIONED_ENTRY_SIZE_MAX);
    if (size < RECORD_HEADER_SIZE + ENTRY_SIZE_MIN || transfer_goes_on(&lead->transfer) ||
        overdue_holds_commands(raft, leadership) || !leadership_has_room(raft, leadership, 0) ||
        reserve_holds_back(raft, leadership, 0) ||
        pending_lacks_space(raft, lead, size, false, &why))
        return 0;
    return size - RECORD_HEADER_SIZE;
}

/* Of the entries that are not applied yet. */
static u64 payload_bytes(const struct raft *raft, const struct leadership *leadership)
{
    u64 headers = (raft->log.last_index - raft->last_applied) * RECORD_HEADER_SIZE;
    u64 records = leadership->uncommitted_bytes +
                  log_bytes(&raft->log, raft->last_applied + 1, raft->commit_index);
    return records - u64_min(records, headers);
}

u64 evict_append(struct server *server, struct leader_pending *lead)
{
    struct raft *raft = &server->raft;
    struct lead_eviction *eviction = &lead->eviction;
    eviction->applied_index = raft->last_applied;
    if (raft->usage.eviction_target == 0 || server->snapshot.state_freed)
        return 0;
    struct machine_backlog backlog = {.applied_index = raft->last_applied,
                                      .bytes = payload_bytes(raft, &lead->leadership),
                                      .size_goal =
                                          u64_min(ENTRY_SIZE_GOAL, raft->room_bytes_min / 4)};
    struct buffer entry = {};
    u64 index = 0;
    for (u32 i = 0; i < ENTRIES_MAX && (backlog.size_max = payload_room(server, lead)) != 0; i++) {
        backlog.next =
            (struct entry_id){.term = raft->current_term, .index = raft->log.last_index + 1};
        backlog.new_bytes = eviction->new_bytes;
        backlog.new_commands = eviction->new_commands;
        buffer_clear(&entry);
        enum machine_eviction result =
            server->machine->ops->evict(server->machine, &backlog, &entry);
        if (result != MACHINE_EVICTS_PART)
            eviction->new_bytes = eviction->new_commands = 0;
        if (result == MACHINE_EVICTS_NOTHING)
            break;
        index = pending_append_own(raft, lead, entry.data, (u32)entry.size);
        backlog.bytes += entry.size;
        if (result == MACHINE_EVICTS)
            break;
    }
    buffer_deinit(&entry);
    return index;
}

void evict_exchange_hits(struct server *server, const struct message *message)
{
    struct raft *raft = &server->raft;
    struct machine *machine = server->machine;
    if (raft->usage.eviction_target == 0 || server->snapshot.state_freed)
        return;
    if (message->kind == MESSAGE_APPEND_ENTRIES && raft->hits.size == 0)
        raft->hits = machine->ops->take_hits(machine);
    for (u32 i = 0; message->kind == MESSAGE_APPEND_ENTRIES_REPLY && i < message->span_count; i++)
        machine->ops->note_hits(machine, raft->last_applied, message->spans[i].data,
                                message->spans[i].size);
}
