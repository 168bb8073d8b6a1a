/* kv_history.c - see kv_history.h.
 *
 * Changes stand one behind the other in chunks: a head, the key, and the value or the address of
 * its block. The writer fills the last chunk without a lock: `used` says how far readers may look,
 * and `through` up to which revision. A chunk is counted, so that one that is forgotten stays for
 * as long as somebody is reading it. */
#include "server/kv/kv_history.h"

#include "common/memory.h"
#include "common/sync.h"

enum {
    CHUNK_BYTES =
        128 * 1024, /* of changes, and of blocks that they share, before the next begins */
    ALIGNMENT = 8,
    UNREAD_FACTOR = 8
};

struct change_head {
    u64 revision;
    u32 key_size;
    u32 value_size;
    u32 wanted;
    u16 command;
    u8 database : 4;
    u8 type : 4;
    u8 kind : 4;
    bool apart : 1; /* the value is a block's; its address follows the key */
    bool is_new : 1;
};

struct kv_chunk {
    _Atomic u32 references;
    _Atomic u32 used; /* bytes of data that are written */
    u32 capacity;
    u32 apart;         /* changes whose values are blocks' */
    u64 weight;        /* bytes, with those of the blocks */
    u64 last_revision; /* of the changes in it */
    u8 data[];
};

struct kv_history {
    u64 bytes_max;
    _Atomic u64 through;
    _Atomic bool awaited;
    _Atomic bool tracks_expiry;
    _Atomic bool is_overfull; /* it holds more than bytes_max for its readers */
    struct mutex lock;        /* a leaf */
    /* ---- Guarded by lock ---- */
    struct kv_chunk **chunks; /* ring, by number modulo capacity */
    u32 capacity;             /* a power of two */
    u64 first;                /* number of the oldest chunk */
    u64 end;                  /* of the next one */
    u64 bytes;                /* weight of all */
    u64 oldest;               /* later revisions than this are all there */
    u64 read_through;         /* see kv_history_hold */
    u64 entry_bytes;          /* weight that the newest revision has added */
    u64 entry_revision;
    u64 largest_bytes;              /* of one revision, since the history was within its limit */
    const struct block *last_block; /* of the newest change that shares one: it weighs once */
    void (*wake)(void *context);
    void *context;
    /* ---- the server thread's alone ---- */
    struct kv_chunk *last; /* being written; NULL: none */
    u32 wanted;
};

/* ---- chunks ---- */

static struct change_head head_at(const struct kv_chunk *chunk, u32 offset)
{
    struct change_head head;
    memcpy(&head, chunk->data + offset, sizeof(head));
    return head;
}

static u32 size_of(const struct change_head *head)
{
    u32 value = head->apart ? (u32)sizeof(struct block *) : head->value_size;
    u32 size = (u32)sizeof(*head) + head->key_size + value;
    return (size + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
}

static struct block *block_at(const u8 *from)
{
    struct block *block;
    memcpy(&block, from, sizeof(block));
    return block;
}

static void release(struct kv_chunk *chunk)
{
    if (atomic_fetch_sub_explicit(&chunk->references, 1, memory_order_acq_rel) != 1)
        return;
    u32 used = atomic_load_explicit(&chunk->used, memory_order_relaxed);
    for (u32 at = 0; at < used && chunk->apart > 0;) {
        struct change_head head = head_at(chunk, at);
        if (head.apart) {
            block_release(block_at(chunk->data + at + sizeof(head) + head.key_size));
            chunk->apart--;
        }
        at += size_of(&head);
    }
    memory_free(chunk);
}

static struct kv_chunk **slot_of(const struct kv_history *history, u64 number)
{
    return &history->chunks[number & (history->capacity - 1)];
}

static void forget_first_locked(struct kv_history *history)
{
    struct kv_chunk *chunk = *slot_of(history, history->first++);
    history->bytes -= chunk->weight;
    history->oldest = u64_max(history->oldest, chunk->last_revision);
    history->last_block = NULL;
    release(chunk);
}

/* Compacts the oldest chunks, except the one that is being written. A pile can be applied before
 * any reader wakes, so unread chunks may take several times the limit, and two of the largest
 * entries. */
static void trim_locked(struct kv_history *history)
{
    u64 unread_max = UNREAD_FACTOR * history->bytes_max + 2 * history->largest_bytes;
    while (history->bytes > history->bytes_max && history->end - history->first > 1 &&
           ((*slot_of(history, history->first))->last_revision <= history->read_through ||
            history->bytes > unread_max))
        forget_first_locked(history);
    history->is_overfull = history->bytes > history->bytes_max && history->end - history->first > 1;
    if (!history->is_overfull)
        history->largest_bytes = 0;
}

static void add_weight_locked(struct kv_history *history, u64 revision, u64 bytes)
{
    history->last->weight += bytes;
    history->bytes += bytes;
    history->entry_bytes = bytes + (revision == history->entry_revision ? history->entry_bytes : 0);
    history->entry_revision = revision;
    history->largest_bytes = u64_max(history->largest_bytes, history->entry_bytes);
    trim_locked(history);
}

static void grow_ring_locked(struct kv_history *history)
{
    u32 capacity = 2 * history->capacity;
    struct kv_chunk **chunks = memory_alloc_zero(capacity, sizeof(struct kv_chunk *));
    for (u64 number = history->first; number < history->end; number++)
        chunks[number & (capacity - 1)] = *slot_of(history, number);
    memory_free(history->chunks);
    history->chunks = chunks;
    history->capacity = capacity;
}

/* The chunk that is being written, if it has room for so many bytes; else a new one. */
static struct kv_chunk *chunk_for(struct kv_history *history, u64 revision, u32 size)
{
    struct kv_chunk *last = history->last;
    if (last != NULL && last->weight < last->capacity + (u64)CHUNK_BYTES &&
        atomic_load_explicit(&last->used, memory_order_relaxed) + size <= last->capacity)
        return last;
    u32 capacity = size > CHUNK_BYTES ? size : CHUNK_BYTES;
    struct kv_chunk *chunk = memory_alloc(sizeof(*chunk) + capacity);
    atomic_init(&chunk->references, 1);
    atomic_init(&chunk->used, 0);
    chunk->capacity = capacity;
    chunk->apart = 0;
    chunk->weight = 0;
    chunk->last_revision = 0;
    mutex_lock(&history->lock);
    if (history->end - history->first == history->capacity)
        grow_ring_locked(history);
    *slot_of(history, history->end++) = history->last = chunk;
    add_weight_locked(history, revision, capacity);
    mutex_unlock(&history->lock);
    return chunk;
}

/* ---- the whole ---- */

struct kv_history *kv_history_create(u64 bytes_max)
{
    struct kv_history *history = memory_alloc_zero(1, sizeof(*history));
    history->bytes_max = bytes_max;
    history->capacity = 1;
    while (history->capacity < bytes_max / CHUNK_BYTES + 2)
        history->capacity *= 2;
    history->chunks = memory_alloc_zero(history->capacity, sizeof(struct kv_chunk *));
    history->first = history->end = 1;
    history->read_through = UINT64_MAX;
    mutex_init(&history->lock);
    return history;
}

void kv_history_destroy(struct kv_history *history)
{
    while (history->end > history->first)
        forget_first_locked(history);
    memory_free(history->chunks);
    mutex_deinit(&history->lock);
    memory_free(history);
}

void kv_history_serve(struct kv_history *history, void (*wake)(void *context), void *context)
{
    mutex_lock(&history->lock);
    history->wake = wake;
    history->context = context;
    mutex_unlock(&history->lock);
}

void kv_history_mark_wanted(struct kv_history *history, u32 wanted)
{
    history->wanted = wanted;
}

/* One large value must not displace changes that no reader has had the time to see. The history
 * then exceeds its limit by at most two values. */
static u64 weight_of(const struct kv_history *history, const struct block *block)
{
    return block->size < 4 * MIB ? block->size : u64_min(block->size, history->bytes_max / 3);
}

void kv_history_note(struct kv_history *history, const struct kv_change *change,
                     struct block *block)
{
    if (change->kind >= KV_CHANGE_EXPIRES && history->wanted == 0 && !history->tracks_expiry)
        return;
    const struct change_head head = {.revision = change->revision,
                                     .key_size = change->key.size,
                                     .value_size = change->value.size,
                                     .wanted = history->wanted,
                                     .kind = change->kind & 15U,
                                     .command = (u16)change->command,
                                     .database = change->database & 15U,
                                     .type = change->type & 15U,
                                     .apart = block != NULL,
                                     .is_new = change->is_new};
    u32 size = size_of(&head);
    struct kv_chunk *chunk = chunk_for(history, change->revision, size);
    u32 at = atomic_load_explicit(&chunk->used, memory_order_relaxed);
    u8 *to = chunk->data + at;
    memcpy(to, &head, sizeof(head));
    to += sizeof(head);
    if (head.key_size > 0)
        memcpy(to, change->key.data, head.key_size);
    to += head.key_size;
    if (block != NULL) {
        (void)block_hold(block);
        memcpy(to, &block, sizeof(block));
        chunk->apart++;
        mutex_lock(&history->lock);
        u64 more = block == history->last_block ? 0 : weight_of(history, block);
        history->last_block = block;
        add_weight_locked(history, change->revision, more);
        mutex_unlock(&history->lock);
    } else if (head.value_size > 0) {
        memcpy(to, change->value.data, head.value_size);
    }
    chunk->last_revision = change->revision;
    atomic_store_explicit(&chunk->used, at + size, memory_order_release);
}

static void tell(struct kv_history *history)
{
    if (!atomic_load(&history->awaited) || !atomic_exchange(&history->awaited, false))
        return;
    mutex_lock(&history->lock);
    if (history->wake != NULL)
        history->wake(history->context);
    mutex_unlock(&history->lock);
}

void kv_history_publish(struct kv_history *history, u64 through)
{
    /* Either this sees that it is awaited, or who awaits it sees this. */
    atomic_store(&history->through, through);
    tell(history);
}

void kv_history_begin(struct kv_history *history, u64 revision)
{
    mutex_lock(&history->lock);
    while (history->end > history->first)
        forget_first_locked(history);
    history->end++; /* places at the end of what was there are gone, too */
    history->first = history->end;
    history->oldest = revision;
    history->last = NULL;
    trim_locked(history);
    mutex_unlock(&history->lock);
    kv_history_publish(history, revision);
}

/* ---- readers ---- */

void kv_history_hold(struct kv_history *history, u64 read_through)
{
    mutex_lock(&history->lock);
    history->read_through = read_through;
    trim_locked(history);
    mutex_unlock(&history->lock);
}

bool kv_history_is_overfull(const struct kv_history *history)
{
    return history->is_overfull;
}

void kv_history_track_expiry(struct kv_history *history, bool on)
{
    history->tracks_expiry = on;
}

u64 kv_history_through(const struct kv_history *history)
{
    return atomic_load_explicit(&history->through, memory_order_acquire);
}

u64 kv_history_oldest(struct kv_history *history)
{
    mutex_lock(&history->lock);
    u64 oldest = history->oldest;
    mutex_unlock(&history->lock);
    return oldest;
}

bool kv_history_await(struct kv_history *history, u64 through)
{
    atomic_store(&history->awaited, true);
    return atomic_load(&history->through) == through;
}

/* The chunk of that number, with a reference; NULL: it is gone, or not there yet. */
static struct kv_chunk *hold(struct kv_history *history, u64 number, bool *gone)
{
    struct kv_chunk *chunk = NULL;
    mutex_lock(&history->lock);
    *gone = number < history->first;
    if (!*gone && number < history->end) {
        chunk = *slot_of(history, number);
        atomic_fetch_add_explicit(&chunk->references, 1, memory_order_relaxed);
    }
    mutex_unlock(&history->lock);
    return chunk;
}

bool kv_history_find(struct kv_history *history, u64 revision, struct kv_mark *mark)
{
    mutex_lock(&history->lock);
    bool there = revision >= history->oldest;
    u64 number = history->first;
    /* The last chunk is being written: what is in it is looked at below. */
    while (number + 1 < history->end && (*slot_of(history, number))->last_revision <= revision)
        number++;
    mutex_unlock(&history->lock);
    *mark = (struct kv_mark){number, 0};
    struct kv_reader reader;
    there = kv_reader_begin(&reader, history, *mark) && there;
    struct kv_change change;
    while (there && kv_reader_next(&reader, &change) && change.revision <= revision)
        *mark = reader.mark;
    there = there && !reader.gone;
    kv_reader_end(&reader);
    return there;
}

bool kv_reader_begin(struct kv_reader *reader, struct kv_history *history, struct kv_mark mark)
{
    *reader = (struct kv_reader){
        .history = history, .mark = mark, .through = kv_history_through(history)};
    reader->chunk = hold(history, mark.chunk, &reader->gone);
    return !reader->gone;
}

void kv_reader_end(struct kv_reader *reader)
{
    if (reader->chunk != NULL)
        release(reader->chunk);
    reader->chunk = NULL;
}

/* Whether something is written at the place, which moves to the next chunk where one ends. */
static bool find_written(struct kv_reader *reader)
{
    for (;;) {
        if (reader->chunk == NULL ||
            reader->mark.offset < atomic_load_explicit(&reader->chunk->used, memory_order_acquire))
            return reader->chunk != NULL;
        struct kv_chunk *next = hold(reader->history, reader->mark.chunk + 1, &reader->gone);
        if (next == NULL)
            return false;
        /* Nothing was added here since there is another one; but before it may have been. */
        if (reader->mark.offset <
            atomic_load_explicit(&reader->chunk->used, memory_order_acquire)) {
            release(next);
            return true;
        }
        release(reader->chunk);
        reader->chunk = next;
        reader->mark = (struct kv_mark){reader->mark.chunk + 1, 0};
    }
}

bool kv_reader_next(struct kv_reader *reader, struct kv_change *change)
{
    if (!find_written(reader))
        return false;
    const u8 *from = reader->chunk->data + reader->mark.offset;
    struct change_head head;
    memcpy(&head, from, sizeof(head));
    if (head.revision > reader->through)
        return false;
    const u8 *key = from + sizeof(head);
    const u8 *value = key + head.key_size;
    *change =
        (struct kv_change){.revision = head.revision,
                           .kind = (enum kv_change_kind)head.kind,
                           .command = (enum kv_command)head.command,
                           .is_new = head.is_new,
                           .database = head.database,
                           .type = (enum kv_type)head.type,
                           .key = {key, head.key_size},
                           .value = {head.apart ? block_at(value)->data : value, head.value_size},
                           .wanted = head.wanted};
    reader->last_size = size_of(&head);
    reader->mark.offset += reader->last_size;
    return true;
}

void kv_reader_back(struct kv_reader *reader)
{
    reader->mark.offset -= reader->last_size;
}
