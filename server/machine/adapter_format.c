/* adapter_format.c - see adapter_format.h. */
#include "server/machine/adapter_format.h"

#include "common/crc32c.h"

enum { MAGIC_SIZE = 8, AT_CHECKED = 12, AT_HEAD = 56 };

static const u8 plain_magic[MAGIC_SIZE] = {'o', 'w', 'n', 's', 't', 'a', 't', '1'};
static const u8 versioned_magic[MAGIC_SIZE] = {'o', 'w', 'n', 's', 't', 'a', 't', '2'};
static const u8 position_magic[MAGIC_SIZE] = {'m', 'r', 'P', 'O', 'S', 'I', 'T', '1'};

size_t adapter_head_size(const u8 *data)
{
    if (memcmp(data, plain_magic, MAGIC_SIZE) == 0)
        return ADAPTER_HEAD_SIZE_MIN;
    return memcmp(data, versioned_magic, MAGIC_SIZE) == 0 ? ADAPTER_HEAD_SIZE_MAX : 0;
}

size_t adapter_head_encode(const struct adapter_head *head, u8 to[ADAPTER_HEAD_SIZE_MAX])
{
    memcpy(to, head->has_version ? versioned_magic : plain_magic, MAGIC_SIZE);
    store_u64(to + 8, head->digest);
    store_u64(to + 16, head->logged_index);
    store_u32(to + 24, head->logged);
    store_u32(to + 28, head->paused);
    return adapter_head_size(to);
}

bool adapter_head_decode(const u8 *data, size_t size, struct adapter_head *head)
{
    if (size < ADAPTER_HEAD_SIZE_MIN || size != adapter_head_size(data))
        return false;
    *head = (struct adapter_head){.digest = load_u64(data + 8),
                                  .has_version = size == ADAPTER_HEAD_SIZE_MAX};
    if (head->has_version) {
        head->logged_index = load_u64(data + 16);
        head->logged = load_u32(data + 24);
        head->paused = load_u32(data + 28) != 0;
    }
    return true;
}

size_t adapter_position_encode(const struct machine_position *position,
                               const struct adapter_head *head, u8 to[ADAPTER_POSITION_SIZE_MAX])
{
    memcpy(to, position_magic, MAGIC_SIZE);
    store_u32(to + 12, position->is_invalid);
    store_u64(to + 16, position->cluster);
    store_u64(to + 24, position->directory);
    store_u64(to + 32, position->id.index);
    store_u64(to + 40, position->id.term);
    store_u64(to + 48, position->time_ns);
    size_t size = AT_HEAD + adapter_head_encode(head, to + AT_HEAD);
    store_u32(to + 8, crc32c(0, to + AT_CHECKED, size - AT_CHECKED));
    return size;
}

bool adapter_position_decode(const u8 *data, size_t size, struct machine_position *position,
                             struct adapter_head *head)
{
    if (size < AT_HEAD || memcmp(data, position_magic, MAGIC_SIZE) != 0 ||
        load_u32(data + 8) != crc32c(0, data + AT_CHECKED, size - AT_CHECKED))
        return false;
    *position =
        (struct machine_position){.is_invalid = load_u32(data + 12) != 0,
                                  .cluster = load_u64(data + 16),
                                  .directory = load_u64(data + 24),
                                  .id = {.index = load_u64(data + 32), .term = load_u64(data + 40)},
                                  .time_ns = load_u64(data + 48)};
    return adapter_head_decode(data + AT_HEAD, size - AT_HEAD, head);
}
