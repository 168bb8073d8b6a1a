/* reconfigure.c - see reconfigure.h. */
#include "server/rules/membership/reconfigure.h"

#include "server/rules/membership/lineage.h"

bool reconfigure_may(const struct raft *raft, const struct leadership *leadership)
{
    /* Storage holds back enough for the entry that ends joint consensus. */
    if (raft->room_bytes == 0 && raft->configuration.joint == 0)
        return false;
    return raft->configuration.index != 0 && raft->configuration.index <= raft->commit_index &&
           leadership->first_index <= raft->commit_index;
}

bool reconfigure_lacks_disk(const struct raft *raft)
{
    return raft->room_bytes == 0 && raft->shortage != SHORTAGE_NONE;
}

static u64 append(struct raft *raft, struct leadership *leadership, enum entry_type type,
                  const struct buffer *payload)
{
    RULE("[Changes 1, §6]");
    ASSERT(reconfigure_may(raft, leadership));
    u64 index = leadership_append_own(raft, leadership, type, payload->data, (u32)payload->size);
    struct entry entry = log_entry(&raft->log, index);
    struct error error;
    if (lineage_take(raft, &entry, &error) != ERROR_NONE)
        UNREACHABLE();
    leadership_follow_members(raft, leadership);
    return index;
}

u64 reconfigure(struct raft *raft, struct leadership *leadership,
                const struct configuration *configuration)
{
    struct buffer payload;
    buffer_init(&payload);
    configuration_encode(configuration, &payload);
    u64 index = append(raft, leadership, ENTRY_CONFIGURATION, &payload);
    buffer_deinit(&payload);
    return index;
}

u64 reconfigure_feature(struct raft *raft, struct leadership *leadership, u32 level)
{
    struct buffer payload;
    buffer_init(&payload);
    feature_encode(level, &payload);
    u64 index = append(raft, leadership, ENTRY_FEATURE, &payload);
    buffer_deinit(&payload);
    return index;
}
