/* bootstrap.c - see bootstrap.h. */
#include "server/rules/membership/bootstrap.h"

#include "common/crc32c.h"

#define FALLBACK_JUMP ((u64)1 << 40)

u64 bootstrap_recovery_index(u64 last_index, u64 wall_ns)
{
    u64 wall_us = wall_ns / NS_PER_US;
    return wall_us > last_index ? wall_us : last_index + FALLBACK_JUMP;
}

bool bootstrap_roll_call(struct roll_call *call, const struct raft *raft,
                         const struct configuration *members, const struct introduction *from,
                         u64 now_ns)
{
    const struct identity *own = &raft->trust.own;
    int position = configuration_position(members, from->peer);
    if (!own->blank || !own->origin.automatic)
        return false;
    call->wait_ns = from->redial_ns;
    if (members->members[0].id != raft->self)
        return false;
    if (position <= 0 || !from->identity.blank || !from->same_members ||
        from->identity.feature < own->feature)
        return false;
    bool all_fresh = call->directory_id[position] == from->identity.directory_id &&
                     call->start_count[position] == from->identity.start_count;
    for (u32 p = 1; p < members->count; p++)
        all_fresh = all_fresh && now_ns < call->fresh_until_ns[p];
    if (!all_fresh || call->complete_ns == 0)
        call->complete_ns = all_fresh ? now_ns : 0;
    bool has_waited = all_fresh && now_ns >= call->complete_ns + call->wait_ns;
    call->confirmed = has_waited ? call->confirmed | (member_set)1 << position : 0;
    call->fresh_until_ns[position] = now_ns + ROLL_CALL_FRESH_NS;
    call->directory_id[position] = from->identity.directory_id;
    call->start_count[position] = from->identity.start_count;
    return (u32)__builtin_popcount(call->confirmed) == members->count - 1;
}

struct configuration bootstrap_configuration(const struct configuration *members, server_id founder,
                                             u64 directory_id, u32 feature, u64 incarnation)
{
    struct configuration first = *members;
    int position = configuration_position(&first, founder);
    ASSERT(position >= 0 && incarnation != 0);
    first.members[position].directory_id = directory_id;
    first.feature = feature;
    first.incarnation = incarnation;
    first.highest_id = 0;
    for (u32 p = 0; p < first.count; p++)
        configuration_use_id(&first, first.members[p].id);
    return first;
}

u32 bootstrap_address_crc(const struct member *member)
{
    u32 crc = crc32c(0, member->peer_address, strlen(member->peer_address) + 1);
    return crc32c(crc, member->client_address, strlen(member->client_address)) | 1;
}

bool bootstrap_is_provisional(const struct raft *raft)
{
    u64 base = raft->trust.own.origin.provisional_index;
    return base != 0 && raft->leader == SERVER_NONE && raft->log.last_index <= base &&
           raft->acked_through.index <= base;
}

bool bootstrap_yields(const struct identity *own, const struct identity *other, u64 named_directory)
{
    if (own->origin.provisional_index == 0 || other->origin.restore_id != own->origin.restore_id ||
        other->incarnation == own->incarnation)
        return false;
    /* A cluster that knew this server on another directory stems from an earlier restore. */
    if (other->origin.provisional_index == 0)
        return named_directory == 0 || named_directory == own->directory_id;
    if (other->origin.provisional_index == own->origin.provisional_index)
        return other->incarnation > own->incarnation;
    return other->origin.provisional_index > own->origin.provisional_index;
}

bool bootstrap_must_yield(const struct raft *raft, const struct introduction *from)
{
    return bootstrap_is_provisional(raft) &&
           bootstrap_yields(&raft->trust.own, &from->identity, from->named_directory);
}

bool bootstrap_is_unconfirmed(const struct raft *raft)
{
    return raft->trust.own.origin.automatic && raft->configuration.index == 1 &&
           raft->configuration.count == 1;
}

bool bootstrap_is_superseded(const struct raft *raft, const struct introduction *from)
{
    const struct identity *own = &raft->trust.own;
    return bootstrap_is_unconfirmed(raft) && !from->identity.blank &&
           from->identity.incarnation != own->incarnation && from->named_directory != 0;
}
