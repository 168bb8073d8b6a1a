/* script_cache.c - see script_cache.h. */
#include "server/kv/lua/script_cache.h"

#include <ctype.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

/* Scripts that are not reruns survive a full arena only within this, so that it seldom is full. */
enum { KEPT_BYTES_MAX = SANDBOX_CACHE_BYTES / 4 * 3 };

static_assert((SANDBOX_GROUPS + 1) * HEAP_IMAGE_SIZE_MAX(SCRIPT_RERUN_BYTES) <=
                      SANDBOX_CACHE_BYTES &&
                  KEPT_BYTES_MAX + HEAP_IMAGE_SIZE_MAX(SCRIPT_RERUN_BYTES) <= SANDBOX_CACHE_BYTES,
              "a small script always fits");

static u32 group_of(const char *sha)
{
    u32 group = (u32)(isdigit((u8)sha[0]) ? sha[0] - '0' : sha[0] - 'a' + 10);
    ASSERT(group < SANDBOX_GROUPS);
    return group;
}

static struct cached_script **bucket_of(const char *sha)
{
    return &sandbox.memory->cache.buckets[XXH3_64bits(sha, SCRIPT_SHA_SIZE) % SANDBOX_BUCKETS];
}

static u8 *source_of(struct cached_script *script)
{
    return (u8 *)&script->image + script->image.size;
}

/* Sources are compared because two can have the same SHA-1, but only once for each ID: reading a
 * large source twice would push the script's own data out of the CPU's cache. */
static bool has_source(struct cached_script *script, const struct script_call *call)
{
    if (call->source_id != 0 && call->source_id == script->source_id)
        return true;
    if (!kv_argument_equals(&(struct kv_argument){source_of(script), script->source_size},
                            &call->source))
        return false;
    script->source_id = call->source_id;
    return true;
}

/* ---- finding ---- */

/* NULL if the entry has loaded no small script of the group. */
static struct cached_script *rerun_of(const struct script_budget *budget, u32 group)
{
    return (budget->compiled >> group & 1U) != 0 ? sandbox.memory->cache.latest[group] : NULL;
}

struct cached_script *script_cache_find_rerun(const struct script_call *call)
{
    struct cached_script *script = rerun_of(call->budget, group_of(call->sha));
    return script != NULL && has_source(script, call) ? script : NULL;
}

struct cached_script *script_cache_find(const struct script_call *call)
{
    struct cached_script *script = *bucket_of(call->sha);
    while (script != NULL &&
           (memcmp(script->sha, call->sha, SCRIPT_SHA_SIZE) != 0 || !has_source(script, call)))
        script = script->next;
    return script;
}

static bool is_small(size_t heap_size, size_t source_size)
{
    return heap_size + source_size <= SCRIPT_RERUN_BYTES;
}

static void note_loaded(const struct script_call *call, struct cached_script *script)
{
    if (!is_small(script->image.heap_size, script->source_size))
        return;
    u32 group = group_of(call->sha);
    sandbox.memory->cache.latest[group] = script;
    call->budget->compiled |= 1U << group;
}

void script_cache_note_use(const struct script_call *call, struct cached_script *script)
{
    script->was_used = true;
    note_loaded(call, script);
}

/* ---- adding and evicting ---- */

void script_cache_clear(void)
{
    memset(&sandbox.memory->cache, 0, sizeof(sandbox.memory->cache));
}

/* Takes the script at the end of the arena into the cache. */
static struct cached_script *append(void)
{
    struct sandbox_memory *memory = sandbox.memory;
    struct cached_script *script = (void *)(memory->arena + memory->cache.used);
    struct cached_script **bucket = bucket_of(script->sha);
    script->next = *bucket;
    script->was_used = false;
    *bucket = script;
    memory->cache.used += script->size;
    return script;
}

static void evict(const struct script_budget *budget)
{
    struct sandbox_memory *memory = sandbox.memory;
    const struct cached_script *reruns[SANDBOX_GROUPS];
    size_t kept = 0;
    for (u32 group = 0; group < SANDBOX_GROUPS; group++) {
        reruns[group] = rerun_of(budget, group);
        kept += reruns[group] != NULL ? reruns[group]->size : 0;
    }
    size_t end = memory->cache.used;
    script_cache_clear();
    for (size_t at = 0; at < end;) {
        const struct cached_script *script = (const void *)(memory->arena + at);
        u32 group = group_of(script->sha);
        bool is_rerun = script == reruns[group];
        at += script->size;
        if (!is_rerun && (!script->was_used || kept + script->size > KEPT_BYTES_MAX))
            continue;
        kept += is_rerun ? 0 : script->size;
        memmove(memory->arena + memory->cache.used, script, script->size);
        struct cached_script *moved = append();
        if (is_rerun)
            memory->cache.latest[group] = moved;
    }
}

void script_cache_add(const struct script_call *call, u64 steps)
{
    struct sandbox_memory *memory = sandbox.memory;
    if (sandbox.used > SANDBOX_IMAGE_HEAP_MAX)
        return;
    size_t size = sandbox_aligned(offsetof(struct cached_script, image) + heap_image_measure() +
                                  call->source.size);
    if (size > KEPT_BYTES_MAX)
        return;
    if (memory->cache.used + size > SANDBOX_CACHE_BYTES)
        evict(call->budget);
    if (memory->cache.used + size > SANDBOX_CACHE_BYTES) {
        ASSERT(!is_small(sandbox.used, call->source.size));
        return;
    }
    struct cached_script *script = (void *)(memory->arena + memory->cache.used);
    *script =
        (struct cached_script){.steps = steps, .size = (u32)size, .source_size = call->source.size};
    memcpy(script->sha, call->sha, SCRIPT_SHA_SIZE);
    heap_image_save(&script->image);
    memcpy(source_of(script), call->source.data, call->source.size);
    note_loaded(call, append());
}
