/* reserve.c - see reserve.h. */
#include "server/rules/safeguards/reserve.h"

#define ELECTION_BYTES_MAX (128 * KIB)

bool reserve_is_in_use(const struct raft *raft, const struct leadership *leadership)
{
    bool in_use = raft->shortage != SHORTAGE_NONE;
    for (u32 position = 0; position < leadership->count; position++)
        in_use |= leadership->peers[position].shortage != SHORTAGE_NONE;
    return in_use;
}

bool reserve_limits_every_quorum(const struct raft *raft, const struct leadership *leadership)
{
    member_set short_of_space = 0;
    for (u32 position = 0; position < raft->configuration.count; position++) {
        const struct progress *peer = &leadership->peers[position];
        if ((peer->id == raft->self ? raft->shortage : peer->shortage) != SHORTAGE_NONE)
            short_of_space |= (member_set)1 << position;
    }
    return leadership_depends_on(raft, leadership, short_of_space);
}

u64 reserve_floor_bytes(const struct raft *raft)
{
    return raft->room_bytes_min / 8 * 5;
}

u64 reserve_room(const struct raft *raft, u64 room_bytes)
{
    return raft->overdrawn ? u64_min(room_bytes, raft->room_bytes_min - 1) : room_bytes;
}

bool reserve_holds_back(const struct raft *raft, const struct leadership *leadership, u64 size)
{
    return raft->backlog_bytes_max != 0 && leadership->uncommitted_bytes != 0 &&
           leadership->uncommitted_bytes + size > raft->backlog_bytes_max &&
           !reserve_is_in_use(raft, leadership);
}

static u64 election_bytes(const struct raft *raft)
{
    return u64_min(raft->room_bytes_min / 2, ELECTION_BYTES_MAX);
}

static u64 bytes_needed(const struct raft *raft, u64 size, bool grows)
{
    u64 reserve = raft->room_bytes_min;
    if (grows && quota_lacks_disk(&raft->usage))
        return UINT64_MAX / 2; /* it would use log space only to be refused at apply */
    /* The last growing write may cross the threshold, so that the disk is then reported as full. */
    return grows ? u64_max(reserve, size + reserve_floor_bytes(raft)) : size + election_bytes(raft);
}

/* Why the leader or a quorum lacks `bytes` beyond the uncommitted entries. */
static enum log_shortage shortage_of(const struct raft *raft, const struct leadership *leadership,
                                     u64 bytes)
{
    u64 needed = leadership->uncommitted_bytes + bytes;
    if (raft->shortage != SHORTAGE_NONE && reserve_room(raft, raft->room_bytes) < needed)
        return raft->shortage;
    enum log_shortage shortage = SHORTAGE_NONE;
    member_set lacking = 0;
    for (u32 position = 0; position < raft->configuration.count; position++) {
        const struct progress *peer = &leadership->peers[position];
        if (peer->shortage != SHORTAGE_NONE && (peer->room_bytes < needed || peer->no_space)) {
            lacking |= (member_set)1 << position;
            shortage = peer->shortage;
        }
    }
    return leadership_depends_on(raft, leadership, lacking) ? shortage : SHORTAGE_NONE;
}

enum log_shortage reserve_check(const struct raft *raft, const struct leadership *leadership,
                                u64 size, bool grows)
{
    if (!reserve_is_in_use(raft, leadership))
        return SHORTAGE_NONE;
    return shortage_of(raft, leadership, bytes_needed(raft, size, grows));
}

bool reserve_admits_session(const struct raft *raft, const struct leadership *leadership)
{
    return raft->room_bytes != 0 &&
           shortage_of(raft, leadership, election_bytes(raft) / 4 * 3) == SHORTAGE_NONE;
}

bool reserve_admits_routine(const struct raft *raft, const struct leadership *leadership,
                            u32 payload_size)
{
    u64 size = RECORD_HEADER_SIZE + payload_size;
    return raft->room_bytes >= ROOM_TO_LEAD &&
           reserve_check(raft, leadership, size, false) == SHORTAGE_NONE;
}

bool reserve_stops_growth(const struct raft *raft, const struct leadership *leadership)
{
    return reserve_check(raft, leadership, 0, true) != SHORTAGE_NONE ||
           leadership_lacks_disks(raft, leadership);
}
