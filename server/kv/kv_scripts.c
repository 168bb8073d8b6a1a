/* kv_scripts.c - see kv_scripts.h. */
#include "server/kv/kv_scripts.h"

#include "common/memory.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

enum { HEAD_SIZE = 13 };

static u64 digest_of(const struct kv_script *script)
{
    return XXH3_64bits_withSeed(script->sha, SCRIPT_SHA_SIZE, 2 * script->index + script->loaded);
}

/* The position of the first script whose SHA-1 is not lower. */
static u32 position_of(const struct kv_scripts *scripts, const char *sha)
{
    u32 low = 0;
    u32 high = scripts->count;
    while (low < high) {
        u32 middle = (low + high) / 2;
        if (memcmp(scripts->sorted[middle]->sha, sha, SCRIPT_SHA_SIZE) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct kv_script *find(const struct kv_scripts *scripts, const char *sha)
{
    u32 at = position_of(scripts, sha);
    bool found = at < scripts->count && memcmp(scripts->sorted[at]->sha, sha, SCRIPT_SHA_SIZE) == 0;
    return found ? scripts->sorted[at] : NULL;
}

const struct kv_script *kv_scripts_find(const struct kv_scripts *scripts,
                                        const struct kv_argument *sha)
{
    char lower[SCRIPT_SHA_SIZE];
    if (sha->size != SCRIPT_SHA_SIZE)
        return NULL;
    for (u32 i = 0; i < SCRIPT_SHA_SIZE; i++) {
        u8 digit = sha->data[i];
        lower[i] = (char)(digit >= 'A' && digit <= 'F' ? digit - 'A' + 'a' : digit);
    }
    return find(scripts, lower);
}

static void release(struct kv_script *script)
{
    if (--script->references == 0)
        memory_free(script);
}

static void remove_at(struct kv_scripts *scripts, u32 at)
{
    scripts->bytes -= scripts->sorted[at]->size;
    scripts->digest -= digest_of(scripts->sorted[at]);
    release(scripts->sorted[at]);
    scripts->count--;
    memmove(scripts->sorted + at, scripts->sorted + at + 1,
            (scripts->count - at) * sizeof(*scripts->sorted));
}

void kv_scripts_clear(struct kv_scripts *scripts)
{
    for (u32 i = 0; i < scripts->count; i++)
        release(scripts->sorted[i]);
    memory_free(scripts->sorted);
    *scripts = (struct kv_scripts){0};
}

struct kv_scripts kv_scripts_copy(const struct kv_scripts *scripts)
{
    struct kv_scripts copy = *scripts;
    copy.sorted = memory_alloc((scripts->count + 1) * sizeof(*copy.sorted));
    for (u32 i = 0; i < scripts->count; i++) {
        copy.sorted[i] = scripts->sorted[i];
        copy.sorted[i]->references++;
    }
    return copy;
}

static bool has_space(const struct kv_scripts *scripts, u32 size)
{
    return scripts->count < KV_SCRIPTS_MAX && scripts->bytes + size <= KV_SCRIPTS_BYTES_MAX;
}

static u32 next_to_evict(const struct kv_scripts *scripts)
{
    u32 at = 0;
    for (u32 i = 1; i < scripts->count; i++) {
        const struct kv_script *best = scripts->sorted[at];
        const struct kv_script *other = scripts->sorted[i];
        if (other->loaded != best->loaded ? best->loaded : other->index < best->index)
            at = i;
    }
    return at;
}

/* A thread's compiled scripts serve every store that the thread applies entries to. */
static u64 new_id(void)
{
    static _Atomic u64 last;
    return atomic_fetch_add_explicit(&last, 1, memory_order_relaxed) + 1;
}

u32 kv_scripts_add(struct kv_scripts *scripts, const char *sha, const struct kv_argument *source,
                   u64 index, bool loaded)
{
    u32 evicted = 0;
    ASSERT(source->size <= KV_SCRIPT_BYTES_MAX);
    if (find(scripts, sha) != NULL) {
        if (!loaded)
            return 0;
        remove_at(scripts, position_of(scripts, sha));
    }
    for (; !has_space(scripts, source->size); evicted++) {
        u32 victim = next_to_evict(scripts);
        if (scripts->sorted[victim]->loaded && !loaded)
            return evicted;
        remove_at(scripts, victim);
    }
    struct kv_script *script = memory_alloc(sizeof(*script) + source->size);
    *script = (struct kv_script){
        .id = new_id(), .index = index, .loaded = loaded, .references = 1, .size = source->size};
    memcpy(script->sha, sha, SCRIPT_SHA_SIZE);
    memcpy(script->source, source->data, source->size);
    u32 at = position_of(scripts, sha);
    scripts->sorted =
        memory_resize(scripts->sorted, (scripts->count + 1) * sizeof(*scripts->sorted));
    memmove(scripts->sorted + at + 1, scripts->sorted + at,
            (scripts->count - at) * sizeof(*scripts->sorted));
    scripts->sorted[at] = script;
    scripts->count++;
    scripts->bytes += script->size;
    scripts->digest += digest_of(script);
    return evicted;
}

void kv_scripts_renew(struct kv_scripts *scripts, const char *sha, u64 index)
{
    struct kv_script *script = find(scripts, sha);
    if (script == NULL)
        return;
    ASSERT(script->references == 1);
    scripts->digest -= digest_of(script);
    script->index = index;
    scripts->digest += digest_of(script);
}

void kv_scripts_encode(const struct kv_scripts *scripts, struct buffer *to)
{
    for (u32 i = 0; i < scripts->count; i++) {
        const struct kv_script *script = scripts->sorted[i];
        u8 head[HEAD_SIZE];
        store_u64(head, script->index);
        head[8] = script->loaded;
        store_u32(head + 9, script->size);
        buffer_append(to, head, sizeof(head));
        buffer_append(to, script->source, script->size);
    }
}

bool kv_scripts_decode(struct kv_scripts *scripts, const u8 *data, size_t size)
{
    while (size >= HEAD_SIZE) {
        const struct kv_argument source = {data + HEAD_SIZE, load_u32(data + 9)};
        char sha[SCRIPT_SHA_SIZE];
        if (data[8] > 1 || source.size > u64_min(size - HEAD_SIZE, KV_SCRIPT_BYTES_MAX) ||
            !has_space(scripts, source.size))
            return false;
        script_sha(&source, sha);
        if (position_of(scripts, sha) != scripts->count)
            return false;
        (void)kv_scripts_add(scripts, sha, &source, load_u64(data), data[8] != 0);
        data += HEAD_SIZE + source.size;
        size -= HEAD_SIZE + source.size;
    }
    return size == 0;
}
