/* history.c - see history.h. */
#include "tools/lib/history/history.h"

#include <string.h>

#include "common/memory.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

enum { CHUNK_SIZE = 64 * 1024, TEXT_SLOTS_FIRST = 256, OPERATIONS_FIRST = 64 };

/* Texts are packed into chunks; one that is larger than a chunk gets a chunk of its own. */
struct history_chunk {
    struct history_chunk *next;
    size_t used;
    size_t size;
    alignas(struct text) u8 data[];
};

void history_init(struct history *history)
{
    memset(history, 0, sizeof(*history));
}

void history_deinit(struct history *history)
{
    while (history->chunks != NULL) {
        struct history_chunk *next = history->chunks->next;
        memory_free(history->chunks);
        history->chunks = next;
    }
    memory_free(history->texts);
    memory_free(history->hashes);
    memory_free(history->operations);
    history_init(history);
}

/* Never 0, which marks a free slot. */
static u32 bytes_hash(const u8 *data, size_t size)
{
    return (u32)u64_max((u32)XXH3_64bits(data, size), 1);
}

/* The slot that holds these bytes, or the free one where they belong. */
static size_t slot_find(const struct history *history, u32 hash, const u8 *data, size_t size)
{
    size_t mask = history->text_slots - 1;
    size_t i = hash & mask;
    for (; history->hashes[i] != 0; i = (i + 1) & mask)
        if (history->hashes[i] == hash && history->texts[i]->size == size &&
            memcmp(history->texts[i]->data, data, size) == 0)
            break;
    return i;
}

static void slots_grow(struct history *history)
{
    size_t slots = history->text_slots == 0 ? TEXT_SLOTS_FIRST : history->text_slots * 2;
    struct text **texts = memory_alloc_zero(slots, sizeof(struct text *));
    u32 *hashes = memory_alloc_zero(slots, sizeof(u32));
    for (size_t from = 0; from < history->text_slots; from++) {
        if (history->hashes[from] == 0)
            continue;
        size_t to = history->hashes[from] & (slots - 1);
        while (hashes[to] != 0)
            to = (to + 1) & (slots - 1);
        hashes[to] = history->hashes[from];
        texts[to] = history->texts[from];
    }
    memory_free(history->texts);
    memory_free(history->hashes);
    history->texts = texts;
    history->hashes = hashes;
    history->text_slots = slots;
}

static void *chunk_take(struct history *history, size_t size)
{
    size = (size + alignof(struct text) - 1) / alignof(struct text) * alignof(struct text);
    struct history_chunk *chunk = history->chunks;
    if (chunk == NULL || chunk->size - chunk->used < size) {
        size_t capacity = size > CHUNK_SIZE ? size : CHUNK_SIZE;
        chunk = memory_alloc(sizeof(*chunk) + capacity);
        chunk->next = history->chunks;
        chunk->used = 0;
        chunk->size = capacity;
        history->chunks = chunk;
        history->chunk_bytes += sizeof(*chunk) + capacity;
    }
    void *taken = chunk->data + chunk->used;
    chunk->used += size;
    return taken;
}

const struct text *history_text(struct history *history, const void *data, size_t size)
{
    static const u8 nothing[1] = {0};
    const u8 *bytes = size == 0 ? nothing : data;
    ASSERT(size <= UINT32_MAX / 2);
    if ((size_t)history->text_count * 2 >= history->text_slots)
        slots_grow(history);
    u32 hash = bytes_hash(bytes, size);
    size_t slot = slot_find(history, hash, bytes, size);
    if (history->hashes[slot] == 0) {
        struct text *text = chunk_take(history, sizeof(*text) + size);
        text->id = history->text_count++;
        text->size = (u32)size;
        memcpy(text->data, bytes, size);
        history->texts[slot] = text;
        history->hashes[slot] = hash;
    }
    return history->texts[slot];
}

size_t history_add(struct history *history, const struct operation *operation)
{
    ASSERT(operation->key != NULL);
    ASSERT(operation->status != OPERATION_OK || operation->t0 <= operation->t1);
    if (history->count == history->capacity) {
        history->capacity = history->capacity == 0 ? OPERATIONS_FIRST : history->capacity * 2;
        history->operations =
            memory_resize(history->operations, history->capacity * sizeof(*history->operations));
    }
    history->operations[history->count] = *operation;
    return history->count++;
}

size_t history_memory(const struct history *history)
{
    return history->capacity * sizeof(*history->operations) +
           history->text_slots * (sizeof(*history->texts) + sizeof(*history->hashes)) +
           history->chunk_bytes;
}

struct operation *history_at(struct history *history, size_t position)
{
    ASSERT(position < history->count);
    return &history->operations[position];
}

const char *operation_kind_word(enum operation_kind kind)
{
    static const char *const words[] = {
#define X(name, word) [name] = word,
        OPERATION_KINDS(X)
#undef X
    };
    ASSERT(kind < OPERATION_KIND_COUNT);
    return words[kind];
}

bool operation_only_reads(const struct operation *operation)
{
    switch (operation->kind) {
    case OPERATION_GET:
        return true;
    case OPERATION_CAS:
        return !operation->ok;
    case OPERATION_DEL:
        return !operation->found;
    case OPERATION_PUT:
    case OPERATION_APPEND:
    case OPERATION_INCR:
    case OPERATION_KIND_COUNT:
        return false;
    }
    UNREACHABLE();
}
