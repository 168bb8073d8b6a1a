/* kv_verify.c - see kv_verify.h. */
#include "server/kv/snapshot/kv_verify.h"

#include "server/kv/kv_xxh3.h"
#include "server/kv/snapshot/kv_record.h"
#include "server/kv/types/kv_digest.h"
#include "server/kv/types/kv_fields.h"

enum { PREFETCH_BYTES = 1024, CACHE_LINE = 64 };

/* The key whose value is being read. */
struct record {
    u64 key_hash;
    u64 revision;
    u64 due_ms;
    u64 retimed;
};

/* Its collection or pages, so far. */
struct entries {
    enum kv_type type;
    enum kv_order order;
    u32 paged_size; /* 0: not a paged string */
    u64 count;      /* without the records of the index */
    u64 sum;
    u64 index_sum;
    u64 weight;              /* of the next entry */
    struct kv_argument last; /* the previous entry's key; data is NULL before the first */
    u64 last_hash;           /* its kv_tree_hash, if that decides the order */
};

struct verifier {
    struct machine machine;
    struct kv *kv; /* has the sections, and the count and digest of the keys, but no keys */
    struct record record;
    struct entries entries;
    struct buffer pending;  /* a part that spans chunks */
    struct buffer last_key; /* keeps entries.last between chunks */
    struct buffer scratch;
    u64 value_left;            /* bytes of a large string that are still to be hashed */
    XXH3_state_t *value_state; /* aligned, in state_space */
    u8 state_space[sizeof(XXH3_state_t) + alignof(XXH3_state_t)];
};

static struct verifier *verifier_of(struct machine *machine)
{
    return CONTAINER_OF(machine, struct verifier, machine);
}

static void end_record(struct verifier *self, u64 value_hash)
{
    const struct record *record = &self->record;
    self->kv->count++;
    self->kv->digest_sum += kv_key_digest(record->key_hash, value_hash, record->revision,
                                          record->due_ms, record->retimed);
}

/* ---- collections ---- */

static void end_entries(struct verifier *self)
{
    struct entries *entries = &self->entries;
    u64 digest =
        kv_digest_collection(entries->type, entries->count, entries->sum, entries->index_sum);
    end_record(self, entries->paged_size != 0 ? kv_hash_pair(digest, entries->paged_size) : digest);
    entries->last.data = NULL;
}

static bool begin_entries(struct verifier *self, u8 tag, const u8 *value, u32 size)
{
    if (!kv_record_has_valid_counts(tag, value, size))
        return false;
    enum kv_type type = tag == KV_RECORD_PAGED ? KV_TYPE_STRING : (enum kv_type)tag;
    const struct kv_argument metadata = {value + KV_ENTRY_COUNT_SIZE, size - KV_ENTRY_COUNT_SIZE};
    self->entries = (struct entries){
        .type = type, .order = kv_collection_of(type, NULL).entries.order, .weight = 1};
    if (tag == KV_RECORD_PAGED)
        self->entries.paged_size = load_u32(metadata.data);
    else if (type == KV_TYPE_STREAM && metadata.size > 0)
        self->entries.index_sum = kv_digest_entry(XXH3_64bits(metadata.data, metadata.size), 0);
    self->kv->restoring.entries_left = load_u64(value);
    self->kv->restoring.field_records = kv_record_field_records(tag, value, size);
    if (self->kv->restoring.entries_left == 0)
        end_entries(self);
    return true;
}

/* The digest does not prove the order: a node that splits hashes its entries again, corrupt or not.
 */
static bool advance_to(struct entries *entries, const struct kv_argument *key)
{
    const struct kv_argument last = entries->last;
    u64 last_hash = entries->last_hash;
    entries->last = *key;
    if (entries->order == KV_BY_HASH)
        entries->last_hash = kv_tree_hash(key);
    if (last.data == NULL)
        return true;
    if (last_hash != entries->last_hash)
        return last_hash < entries->last_hash;
    int order = memcmp(last.data, key->data, u64_min(last.size, key->size));
    return order < 0 || (order == 0 && last.size < key->size);
}

/* A sorted set's index has the score followed by the member as a key. */
static u64 index_digest(struct verifier *self, const struct kv_entry *entry)
{
    u32 size = KV_SCORE_SIZE + entry->key.size;
    u8 *key = buffer_reserve(&self->scratch, size);
    memcpy(key, entry->value.data, KV_SCORE_SIZE);
    memcpy(key + KV_SCORE_SIZE, entry->key.data, entry->key.size);
    return kv_digest_entry(XXH3_64bits(key, size), size);
}

static bool read_field_record(struct verifier *self, const struct kv_entry *record, u64 digest)
{
    struct entries *entries = &self->entries;
    if (!kv_fields_record_is_valid(record, entries->count))
        return false;
    if (entries->order != KV_BY_KEY) { /* the index begins, which has its own order */
        entries->order = KV_BY_KEY;
        entries->last.data = NULL;
    }
    const struct kv_argument implied = kv_fields_implied_key(record, &self->scratch);
    if (implied.size > 0)
        digest += kv_digest_entry(XXH3_64bits(implied.data, implied.size), implied.size);
    entries->index_sum += digest;
    return true;
}

static bool read_entry(struct verifier *self, const u8 *data)
{
    struct entries *entries = &self->entries;
    const struct kv_argument key = {data + KV_ENTRY_SIZES_SIZE, load_u32(data)};
    const struct kv_entry entry = {key, {key.data + key.size, load_u32(data + 4)}};
    u64 digest =
        kv_digest_entry(XXH3_64bits(key.data, (size_t)key.size + entry.value.size), key.size);
    if (self->kv->restoring.entries_left <= self->kv->restoring.field_records) {
        if (!read_field_record(self, &entry, digest))
            return false;
    } else if (entries->type == KV_TYPE_STREAM && kv_entry_is_group_record(&entry)) {
        entries->index_sum += digest;
    } else if (kv_entry_is_well_formed(entries->type, &entry)) {
        entries->count++;
        entries->sum += entries->weight * digest;
    } else {
        return false;
    }
    if (entries->type == KV_TYPE_ZSET)
        entries->index_sum += index_digest(self, &entry);
    if (entries->order == KV_BY_POSITION)
        entries->weight *= KV_DIGEST_BASE;
    else if (!advance_to(entries, &key))
        return false;
    if (--self->kv->restoring.entries_left == 0)
        end_entries(self);
    return true;
}

/* Call this before the bytes that entries.last points to go away. */
static void keep_last_key(struct verifier *self)
{
    struct kv_argument *last = &self->entries.last;
    if (last->data == NULL || last->data == self->last_key.data)
        return;
    u8 *copy = buffer_reserve(&self->last_key, (size_t)last->size + 1);
    last->data = memcpy(copy, last->data, last->size);
}

/* ---- records ---- */

static bool read_life(const struct kv *kv, const u8 *data, struct record *record)
{
    const u8 *at = data + KV_RECORD_SIZES_SIZE;
    bool expires = (load_u32(data + 4) & KV_RECORD_ENDS) != 0;
    record->revision = load_u64(at);
    if (expires)
        record->due_ms = load_u64(at + sizeof(u64));
    if (kv_record_is_retimed(kv, data))
        record->retimed = load_u64(at + (expires ? 2 : 1) * sizeof(u64));
    return record->revision >= KV_REVISION_OLD &&
           (!kv_due_is_bound(record->due_ms) ||
            kv_sessions_find(&kv->sessions, record->due_ms - KV_DUE_BOUND) != NULL);
}

/* Whether the record's value is hashed as it arrives. Needs the record's head. */
static inline bool is_large_string(const struct kv *kv, const u8 *data)
{
    return kv_record_value_size(kv, data) >= KV_VALUE_LARGE &&
           (kv_record_tag_size(kv, data) == 0 ||
            data[kv_record_head_size(kv, data) - 1] == KV_TYPE_STRING);
}

static bool read_record(struct verifier *self, const u8 *data)
{
    const struct kv *kv = self->kv;
    const struct kv_argument key = {data + kv_record_head_size(kv, data),
                                    kv_record_key_size(kv, data)};
    const struct kv_argument value = {key.data + key.size, kv_record_value_size(kv, data)};
    bool is_tagged = kv_record_tag_size(kv, data) > 0;
    u8 database = is_tagged ? key.data[-2] : 0;
    self->record = (struct record){.key_hash = XXH3_64bits_withSeed(key.data, key.size, database),
                                   .revision = KV_REVISION_OLD};
    if (database >= KV_DATABASES ||
        (kv->restoring.with_lives && !read_life(kv, data, &self->record)))
        return false;
    if (is_tagged && key.data[-1] != KV_TYPE_STRING)
        return begin_entries(self, key.data[-1], value.data, value.size);
    if (is_large_string(kv, data)) {
        self->value_left = value.size;
        return XXH3_64bits_reset(self->value_state) == XXH_OK;
    }
    end_record(self, XXH3_64bits(value.data, value.size));
    return true;
}

/* Returns the number of bytes consumed. */
static size_t continue_string(struct verifier *self, const u8 *data, size_t size)
{
    size = (size_t)u64_min(size, self->value_left);
    kv_xxh3_update(self->value_state, data, size);
    self->value_left -= size;
    if (self->value_left == 0)
        end_record(self, XXH3_64bits_digest(self->value_state));
    return size;
}

/* ---- chunks ---- */

/* As kv_state_part_size, but without the value of a large string. */
static inline u64 part_size(const struct kv *kv, const u8 *data, size_t size)
{
    u64 whole = kv_state_part_size(kv, data, size);
    if (whole < KV_VALUE_LARGE || !kv->restoring.head_read || kv->restoring.entries_left > 0)
        return whole;
    if (size < kv_record_head_size(kv, data))
        return kv_record_head_size(kv, data);
    return is_large_string(kv, data) ? whole - kv_record_value_size(kv, data) : whole;
}

static inline void read_part(struct verifier *self, const u8 *data, size_t size)
{
    struct kv_restoring *restoring = &self->kv->restoring;
    if (restoring->entries_left > 0)
        restoring->failed = !read_entry(self, data);
    else if (restoring->head_read)
        restoring->failed = !read_record(self, data);
    else
        restoring->failed = !kv_restore(&self->kv->machine, data, size);
}

/* Returns the number of bytes consumed. */
static size_t continue_part(struct verifier *self, const u8 *data, size_t size)
{
    struct buffer *pending = &self->pending;
    size = (size_t)u64_min(size, part_size(self->kv, pending->data, pending->size) - pending->size);
    buffer_append(pending, data, size);
    if (pending->size == part_size(self->kv, pending->data, pending->size)) {
        read_part(self, pending->data, pending->size);
        keep_last_key(self);
        buffer_clear(pending);
    }
    return size;
}

/* Returns the number of bytes consumed. */
static size_t consume(struct verifier *self, const u8 *data, size_t size)
{
    if (self->value_left > 0)
        return continue_string(self, data, size);
    u64 whole = self->pending.size == 0 ? part_size(self->kv, data, size) : UINT64_MAX;
    if (whole > size)
        return continue_part(self, data, size);
    read_part(self, data, (size_t)whole);
    return (size_t)whole;
}

__attribute__((flatten)) static bool verify_chunk(struct machine *machine, const u8 *data,
                                                  size_t size)
{
    struct verifier *self = verifier_of(machine);
    for (size_t at = 0; at < size && !self->kv->restoring.failed;) {
        /* Another core wrote the chunk, and each record's address depends on the previous one. */
        if (size - at > PREFETCH_BYTES + CACHE_LINE) {
            __builtin_prefetch(data + at + PREFETCH_BYTES);
            __builtin_prefetch(data + at + PREFETCH_BYTES + CACHE_LINE);
        }
        at += consume(self, data + at, size - at);
    }
    keep_last_key(self);
    return !self->kv->restoring.failed;
}

static bool verify_end(struct machine *machine)
{
    struct verifier *self = verifier_of(machine);
    return self->pending.size == 0 && self->value_left == 0 && kv_restore_end(&self->kv->machine);
}

static u64 verified_digest(const struct machine *machine)
{
    static_assert(offsetof(struct verifier, machine) == 0, "the cast needs it first");
    const struct machine *store = &((const struct verifier *)machine)->kv->machine;
    return store->ops->digest(store);
}

u64 kv_verifier_key_count(const struct machine *machine)
{
    return ((const struct verifier *)machine)->kv->count;
}

static void destroy(struct machine *machine)
{
    struct verifier *self = verifier_of(machine);
    self->kv->machine.ops->destroy(&self->kv->machine);
    buffer_deinit(&self->pending);
    buffer_deinit(&self->last_key);
    buffer_deinit(&self->scratch);
    memory_free(self);
}

struct machine *kv_create_verifier(void)
{
    static const struct machine_ops ops = {.restore = verify_chunk,
                                           .restore_end = verify_end,
                                           .digest = verified_digest,
                                           .destroy = destroy};
    struct verifier *self = memory_alloc_zero(1, sizeof(*self));
    size_t padding = -(uintptr_t)self->state_space % alignof(XXH3_state_t);
    self->machine.ops = &ops;
    self->kv = kv_of(kv_create());
    self->value_state = (void *)(self->state_space + padding);
    return &self->machine;
}

struct kv_users *kv_verifier_users(const struct machine *machine)
{
    return ((const struct verifier *)machine)->kv->users;
}
