/* gap.c - see gap.h. */
#include "server/storage/gap.h"

#include <inttypes.h>

#include "common/memory.h"
#include "server/storage/inside.h"
#include "server/storage/snapshot.h"

static bool take_members(void *context, const struct snapshot_head *head)
{
    *(struct configuration *)context = head->configuration;
    return false; /* stop reading */
}

/* The head of an unusable snapshot has its own checksums. One before `base` may be outdated. */
static enum error_code read_heads(struct vfs *vfs, u64 base, struct configuration *members,
                                  struct error *error)
{
    const struct snapshot_taker taker = {.head = take_members, .context = members};
    struct entry_id *ids = NULL;
    size_t count = 0;
    enum error_code code = snapshot_list(vfs, &ids, &count, error);
    for (size_t i = 0; i < count && code == ERROR_NONE; i++) {
        struct snapshot_info info;
        if (ids[i].index >= base)
            code = error_forgive(error, snapshot_load(vfs, ids[i], &taker, &info, error),
                                 ERROR_CORRUPT);
    }
    memory_free(ids);
    return code;
}

static enum error_code read_log(struct storage *storage, u64 base, struct configuration *members,
                                struct error *error)
{
    struct buffer records = {0};
    struct entry entry = {.id.index = base};
    enum error_code code = ERROR_NONE;
    while (code == ERROR_NONE && entry.id.index < storage->index.last) {
        u32 count;
        buffer_clear(&records);
        code = storage_read_entries(storage, entry.id.index + 1, MIB, &records, &count, error);
        for (size_t at = 0; code == ERROR_NONE && at < records.size;) {
            at += record_peek(records.data + at, &entry);
            if (entry.type == ENTRY_CONFIGURATION && entry.id.index > members->index)
                code = configuration_decode(entry.payload, entry.payload_size, entry.id.index,
                                            members, error);
        }
    }
    buffer_deinit(&records);
    return code;
}

static bool has_other_voter(const struct configuration *members, server_id self)
{
    for (u32 position = 0; position < members->count; position++) {
        server_id id = members->members[position].id;
        if (id != self && configuration_is_voter(members, id))
            return true;
    }
    return false;
}

enum error_code gap_check(struct storage *storage, const struct recovered *recovered,
                          u64 snapshot_index, bool seems_alone, struct error *error)
{
    u64 base = recovered->base.index - (recovered->base_is_there ? 1 : 0);
    struct configuration members = {0};
    if (snapshot_index >= base)
        return ERROR_NONE;
    /* The corrupt part of a log may have added voters. */
    if (recovered->damaged_first == 0 &&
        (read_heads(storage->vfs, base, &members, error) != ERROR_NONE ||
         read_log(storage, base, &members, error) != ERROR_NONE))
        return error->code;
    if (members.count > 0 ? has_other_voter(&members, storage->metadata.current.self)
                          : !seems_alone)
        return ERROR_NONE;
    return error_set(
        error, ERROR_CORRUPT,
        "no usable snapshot covers entries %" PRIu64 " to %" PRIu64
        ", and there is no other voter to recover them from. The log and snapshots "
        "are kept: put an intact snapshot back, or restore a backup. To save what can still be "
        "verified, move the directory to OLD and run raftd --force-new-cluster OLD --incomplete",
        snapshot_index + 1, base);
}
