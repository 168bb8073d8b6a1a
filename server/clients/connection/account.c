/* account.c - see account.h. */
#include "server/clients/connection/account.h"

#include "common/memory.h"

enum {
    SHORT_BYTES_MIN = 32 * 1024 * 1024, /* a small host does not make memory short below this */
    SHORT_SHARE_MIN = 16 * 1024,
    SMALLEST_CLASS_BYTES = 64 * 1024
};

static u64 connection_count(const struct account *account)
{
    return u64_max(atomic_load_explicit(&account->connections, memory_order_relaxed), 1);
}

u64 account_short_from(const struct account *account)
{
    u64 spare = atomic_load_explicit(&account->spare_bytes, memory_order_relaxed);
    u64 half = account->memory_max / 2;
    return spare == 0 ? half : u64_min(half, u64_max(spare / 3, SHORT_BYTES_MIN));
}

bool account_is_short(const struct account *account)
{
    return account_memory(account) > account_short_from(account);
}

bool account_is_exceeded(const struct account *account)
{
    return account_memory(account) > account->memory_max;
}

u64 account_share(const struct account *account, u64 least)
{
    return u64_max(account->memory_max / connection_count(account), least);
}

/* These shares add half as much again, which leaves room for replies that were underestimated. */
static u64 share_while_short(const struct account *account)
{
    return u64_max(account_short_from(account) / 2 / connection_count(account), SHORT_SHARE_MIN);
}

u64 account_output_max(const struct account *account)
{
    if (!account_is_short(account))
        return account->output_max;
    return u64_min(account->output_max, share_while_short(account));
}

bool account_needs_grant(const struct account *account, u64 bytes)
{
    return bytes > SHORT_SHARE_MIN && account_is_short(account) &&
           bytes > share_while_short(account);
}

u32 account_size_class(u64 bytes)
{
    u32 class = 0;
    for (u64 most = SMALLEST_CLASS_BYTES; bytes > most && class + 1 < SIZE_CLASSES; most *= 4)
        class += 1;
    return class;
}

bool account_has_granted(const struct account *account, const struct replies *replies, u64 bytes)
{
    for (u32 i = account_size_class(bytes); i < SIZE_CLASSES; i++)
        if (account->granted[i] == replies)
            return true;
    return false;
}

struct shared_bytes *shared_bytes_create(struct account *account, const u8 *data, size_t size)
{
    account_add(account, sizeof(struct shared_bytes) + size);
    struct shared_bytes *shared = memory_alloc(sizeof(*shared) + size);
    atomic_init(&shared->references, 1);
    shared->account = account;
    shared->size = size;
    memcpy(shared->data, data, size);
    return shared;
}

struct shared_bytes *shared_bytes_hold(struct shared_bytes *shared)
{
    atomic_fetch_add_explicit(&shared->references, 1, memory_order_relaxed);
    return shared;
}

void shared_bytes_release(struct shared_bytes *shared)
{
    if (shared == NULL ||
        atomic_fetch_sub_explicit(&shared->references, 1, memory_order_acq_rel) != 1)
        return;
    account_add(shared->account, -(sizeof(*shared) + shared->size));
    memory_free(shared);
}
