/* kv_random.c - see kv_random.h. */
#include "server/kv/kv_random.h"

#include <endian.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

/* `server` and `local_count` are 0 for a replicated number. */
static u64 hash_tuple(const struct kv *kv, u64 count, server_id server, u64 local_count)
{
    const u64 tuple[] = {htole64(kv->now.id.index),
                         htole64(kv->now.time_ns),
                         htole64(kv->origin.wall_us),
                         htole64(count),
                         htole64(server),
                         htole64(local_count)};
    return XXH3_64bits(tuple, sizeof(tuple));
}

u64 kv_random(struct kv *kv)
{
    if (!kv_level(kv)->draws_independently)
        return kv_hash_pair(kv->now.id.index ^ kv->now.time_ns, kv->picks++);
    bool is_read = kv->now.id.term == 0;
    return is_read ? kv_random_local(kv) : hash_tuple(kv, kv->picks++, SERVER_NONE, 0);
}

u64 kv_random_of_script(struct kv *kv)
{
    if (!kv_level(kv)->draws_independently)
        return kv_hash_pair(kv->now.id.index ^ kv->origin.wall_us, kv->scripting.draws++);
    return kv_random(kv);
}

u64 kv_random_local(struct kv *kv)
{
    if (!kv_level(kv)->draws_independently)
        return kv_hash_pair(kv->now.time_ns, kv->draws++);
    return hash_tuple(kv, 0, kv->now.taker, ++kv->draws);
}
