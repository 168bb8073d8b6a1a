/* kv_recency.c - when each key was last used, as far as this server knows.
 *
 * The clock is the low 32 bits of the applied index: keys compete only when entries add data. A key
 * that is unused for 2^32 entries looks younger than it is, but a key in use never looks old.
 *
 * The leader chooses the victims, so followers report their hits to it, with their replies to
 * AppendEntries. A follower reports a key again only when a quarter of a victim's age has passed,
 * so a popular key costs little. A report is the database and the high half of the key's hash. One
 * that is lost, or that matches another key, changes only the choice of victims. */
#include "server/kv/eviction/kv_eviction.h"

constexpr size_t HIT_SIZE = 5;
constexpr size_t HITS_SIZE_MAX = 8192 * HIT_SIZE;

/* As in Redis, a tool that inspects every key does not make them all recent. */
static bool only_inspects(enum kv_command command)
{
    return command == KV_EXISTS || command == KV_TYPE || command == KV_TTL || command == KV_PTTL ||
           command == KV_EXPIRETIME || command == KV_PEXPIRETIME || command == KV_OBJECT ||
           command == KV_RAFT_USAGE || command == KV_WATCH;
}

/* Before the first eviction, it assumes that an entry writes four keys. */
static u64 report_interval(const struct kv *kv)
{
    return (kv->recency.victim_age != 0 ? kv->recency.victim_age : kv->count / 4) / 4;
}

void kv_note_use(struct kv *kv, struct kv_item *item, u64 hash)
{
    struct kv_recency *recency = &kv->recency;
    u32 now = (u32)kv->now.id.index;
    if (kv->executing == KV_NONE || only_inspects(kv->executing))
        return;
    if (recency->reports && !kv_command_info(kv->executing)->writes) {
        if (now - item->used <= report_interval(kv) || recency->hits.size >= HITS_SIZE_MAX)
            return;
        u8 *hit = buffer_reserve(&recency->hits, HIT_SIZE);
        hit[0] = item->database;
        store_u32(hit + 1, (u32)(hash >> 32));
        recency->hits.size += HIT_SIZE;
    }
    item->used = now;
}

struct span kv_take_hits(struct machine *machine)
{
    struct kv_recency *recency = &kv_of(machine)->recency;
    recency->reports = true;
    if (recency->hits.size == 0)
        return (struct span){};
    struct block *block = block_create_copy(recency->hits.data, (u32)recency->hits.size);
    buffer_clear(&recency->hits);
    return (struct span){block, block->data, block->size};
}

void kv_note_hits(struct machine *machine, u64 applied_index, const u8 *data, size_t size)
{
    const struct kv *kv = kv_of(machine);
    size = u64_min(size, HITS_SIZE_MAX);
    for (size_t at = 0; at + HIT_SIZE <= size; at += HIT_SIZE) {
        const struct kv_tables *tables = kv->databases[data[at] % KV_DATABASES].tables;
        u64 hash = (u64)load_u32(data + at + 1) << 32;
        struct kv_item *item = kv_table_match(&tables->tables[kv_table_of(hash)], hash);
        if (item != nullptr)
            item->used = (u32)applied_index;
    }
}
