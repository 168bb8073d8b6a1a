/* kv_transaction_encoding.c - the encoding of a transaction; see kv_transaction.h. */
#include "server/kv/kv_transaction.h"

static u8 *add_part(struct buffer *commands, size_t size)
{
    ASSERT(size <= UINT32_MAX);
    u8 *to = buffer_reserve(commands, sizeof(u32) + size);
    store_u32(to, (u32)size);
    commands->size += sizeof(u32) + size;
    return to + sizeof(u32);
}

void kv_transaction_add_of(struct buffer *commands, const struct kv_limits *limits,
                           const struct kv_argument *user, enum kv_command command,
                           const struct kv_argument *arguments, u32 count)
{
    kv_transaction_add_from(commands, limits, &(struct kv_origin){.user = *user}, command,
                            arguments, count);
}

void kv_transaction_add_from(struct buffer *commands, const struct kv_limits *limits,
                             const struct kv_origin *origin, enum kv_command command,
                             const struct kv_argument *arguments, u32 count)
{
    u8 *to = add_part(commands, kv_origin_encoded_size(origin, arguments, count));
    kv_origin_encode(limits, origin, command, arguments, count, to);
}

void kv_transaction_set_clock(struct buffer *commands, u64 wall_us)
{
    struct kv_argument part;
    for (size_t at = 0; kv_transaction_next(commands->data, commands->size, &at, &part);)
        if (part.data[0] == KV_EXTENDED)
            store_u64(commands->data + at - part.size + KV_ORIGIN_WALL_OFFSET, wall_us);
}

void kv_transaction_add_answered(struct buffer *commands, const void *value, size_t size)
{
    u8 *to = add_part(commands, 1 + size);
    to[0] = KV_ANSWERED;
    memcpy(to + 1, value, size);
}

size_t kv_transaction_size(const struct buffer *watched, const struct buffer *commands)
{
    return KV_TRANSACTION_HEAD_SIZE + watched->size + commands->size;
}

void kv_transaction_encode(const struct kv_limits *limits, const struct buffer *watched,
                           const struct buffer *commands, u8 *to)
{
    memset(to, 0, KV_TRANSACTION_HEAD_SIZE);
    to[0] = KV_TRANSACTION;
    store_u32(to + 4, limits->answer_bytes_max);
    store_u32(to + 8, (u32)watched->size);
    to += KV_TRANSACTION_HEAD_SIZE;
    if (watched->size > 0)
        memcpy(to, watched->data, watched->size);
    if (commands->size > 0)
        memcpy(to + watched->size, commands->data, commands->size);
}

size_t kv_transaction_first(const u8 *data, size_t size)
{
    return KV_TRANSACTION_HEAD_SIZE + u64_min(load_u32(data + 8), size - KV_TRANSACTION_HEAD_SIZE);
}

bool kv_transaction_next(const u8 *data, size_t size, size_t *at, struct kv_argument *command)
{
    if (size - *at < sizeof(u32) || size - *at - sizeof(u32) < load_u32(data + *at))
        return false;
    *command = (struct kv_argument){data + *at + sizeof(u32), load_u32(data + *at)};
    *at += sizeof(u32) + command->size;
    return true;
}
