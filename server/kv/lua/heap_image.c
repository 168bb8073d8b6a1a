/* heap_image.c - see heap_image.h. */
#include "server/kv/lua/heap_image.h"

#include "server/kv/lua/vm.h"

enum { WORD_BYTES = 64 * SANDBOX_LINE_BYTES /* that a word of `live` covers */ };

#define LINK_BYTES sizeof(uintptr_t) /* of the pointer to the next string */

static_assert(SANDBOX_LIBRARY_BYTES % WORD_BYTES == 0, "a word covers only one part of the heap");

static struct sandbox_range range_of(const void *block, size_t size)
{
    if (size == 0)
        return (struct sandbox_range){0};
    return (struct sandbox_range){(u32)((const u8 *)block - sandbox.memory->heap), (u32)size};
}

/* The mutable blocks that Lua moves when they grow, which compiling can cause. */
static void find_vectors(struct sandbox_range vectors[HEAP_VECTORS])
{
    const struct vm_thread *thread = thread_of(sandbox.lua);
    const struct vm_global *global = thread->global;
    vectors[0] = range_of(thread->stack, (size_t)thread->stack_size * sizeof(*thread->stack));
    vectors[1] = range_of(thread->frames, (size_t)thread->frame_count * sizeof(*thread->frames));
    vectors[2] = range_of(global->strings.buckets, (size_t)global->strings.size * sizeof(void *));
    vectors[3] = range_of(global->scratch.data, sandbox_aligned(global->scratch.capacity));
}

/* Those that are still among the libraries are left empty. */
static void find_moved_vectors(struct sandbox_range vectors[HEAP_VECTORS])
{
    find_vectors(vectors);
    for (u32 i = 0; i < HEAP_VECTORS; i++)
        if (vectors[i].offset < SANDBOX_LIBRARY_BYTES)
            vectors[i] = (struct sandbox_range){0};
}

static void for_each_string(void (*visit)(const struct vm_string *string))
{
    const struct vm_strings *strings = &thread_of(sandbox.lua)->global->strings;
    for (int i = 0; i < strings->size; i++)
        for (const struct vm_string *at = strings->buckets[i]; at != NULL; at = at->next)
            visit(at);
}

static int bucket_count(void)
{
    return thread_of(sandbox.lua)->global->strings.size;
}

/* ---- the libraries ---- */

void heap_image_begin_libraries(void)
{
    struct sandbox_memory *memory = sandbox.memory;
    memory->string_count = 0;
    memory->mutable_count = 0;
    memory->resident = NULL;
    sandbox.used = 0;
}

static void add_mutable(struct sandbox_range range)
{
    struct sandbox_memory *memory = sandbox.memory;
    ASSERT(memory->mutable_count < ARRAY_LENGTH(memory->mutables));
    memory->mutables[memory->mutable_count++] = range;
}

void heap_image_note_mutable(const void *block, size_t size)
{
    if (sandbox.used < SANDBOX_LIBRARY_BYTES)
        add_mutable(range_of(block, sandbox_aligned(size)));
}

static void note_objects(void)
{
    const struct vm_object *object = thread_of(sandbox.lua)->global->objects;
    for (; object != NULL; object = object->next) {
        const struct vm_table *table = (const void *)object;
        const struct vm_userdata *userdata = (const void *)object;
        if (object->type == LUA_TTABLE)
            add_mutable(range_of(&table->flags, sizeof(table->flags)));
        else if (object->type == LUA_TUSERDATA)
            heap_image_note_mutable(userdata, sizeof(*userdata) + userdata->size);
    }
}

static void note_string(const struct vm_string *string)
{
    struct sandbox_memory *memory = sandbox.memory;
    ASSERT(memory->string_count < ARRAY_LENGTH(memory->strings));
    memory->strings[memory->string_count++] = range_of(string, sizeof(*string)).offset;
}

void heap_image_end_libraries(void)
{
    struct sandbox_memory *memory = sandbox.memory;
    struct sandbox_range vectors[HEAP_VECTORS];
    ASSERT(sandbox.used < SANDBOX_LIBRARY_BYTES);
    find_vectors(vectors);
    for (u32 i = 0; i < HEAP_VECTORS; i++)
        add_mutable(vectors[i]);
    const struct vm_table *globals = lua_topointer(sandbox.lua, LUA_GLOBALSINDEX);
    add_mutable(range_of(globals, sizeof(*globals)));
    add_mutable(range_of(globals->nodes, sizeof(*globals->nodes) << globals->node_bits));
    note_objects();
    for_each_string(note_string);
    memory->library_size = sandbox.used;
    memory->library_buckets = bucket_count();
    memcpy(memory->libraries, memory->heap, sandbox.used);
}

/* ---- saving a script ---- */

static void mark(const void *block, int count, size_t size)
{
    const struct sandbox_range range = range_of(block, (size_t)count * size);
    u32 end = range.offset + range.size;
    for (u32 line = range.offset / SANDBOX_LINE_BYTES; line * SANDBOX_LINE_BYTES < end; line++)
        sandbox.memory->live[line / 64] |= (u64)1 << line % 64;
}

static void mark_function(const struct vm_prototype *function)
{
    mark(function, 1, sizeof(*function));
    mark(function->constants, function->constant_count, sizeof(*function->constants));
    mark(function->code, function->code_size, sizeof(*function->code));
    mark(function->children, function->child_count, sizeof(void *));
    mark(function->line_numbers, function->line_count, sizeof(*function->line_numbers));
    mark(function->locals, function->local_count, sizeof(*function->locals));
    mark(function->upvalue_names, function->upvalue_name_count, sizeof(void *));
    for (int i = 0; i < function->child_count; i++)
        mark_function(function->children[i]);
}

static void mark_string(const struct vm_string *string)
{
    mark(string, 1, sizeof(*string) + string->size + 1);
}

static size_t size_of_ranges(const struct sandbox_range *ranges, u32 count)
{
    size_t size = 0;
    for (u32 i = 0; i < count; i++)
        size += ranges[i].size;
    return size;
}

size_t heap_image_measure(void)
{
    struct sandbox_memory *memory = sandbox.memory;
    const struct vm_closure *chunk = lua_topointer(sandbox.lua, -1);
    ASSERT(sandbox.used <= SANDBOX_IMAGE_HEAP_MAX);
    memset(memory->live, 0, (sandbox.used + WORD_BYTES - 1) / WORD_BYTES * sizeof(u64));
    mark(chunk, 1, sizeof(*chunk));
    mark_function(chunk->prototype);
    for_each_string(mark_string);
    size_t lines = 0;
    for (size_t at = SANDBOX_LIBRARY_BYTES; at < sandbox.used; at += WORD_BYTES)
        lines += (size_t)__builtin_popcountll(memory->live[at / WORD_BYTES]);
    struct sandbox_range vectors[HEAP_VECTORS];
    find_moved_vectors(vectors);
    return sizeof(struct heap_image) + size_of_ranges(memory->mutables, memory->mutable_count) +
           size_of_ranges(vectors, HEAP_VECTORS) + memory->string_count * LINK_BYTES +
           lines * (sizeof(u32) + SANDBOX_LINE_BYTES);
}

/* These functions return the end of what they have written or read. */
static u8 *save_ranges(u8 *to, const struct sandbox_range *ranges, u32 count)
{
    for (u32 i = 0; i < count; i++)
        to = mempcpy(to, sandbox.memory->heap + ranges[i].offset, ranges[i].size);
    return to;
}

static u8 *link_of(const struct sandbox_memory *memory, u32 string)
{
    return memory->heap + memory->strings[string] + offsetof(struct vm_string, next);
}

void heap_image_save(struct heap_image *image)
{
    struct sandbox_memory *memory = sandbox.memory;
    *image = (struct heap_image){.heap_size = (u32)sandbox.used, .buckets = bucket_count()};
    find_moved_vectors(image->vectors);
    u8 *to = save_ranges((u8 *)(image + 1), memory->mutables, memory->mutable_count);
    to = save_ranges(to, image->vectors, HEAP_VECTORS);
    for (u32 i = 0; i < memory->string_count; i++)
        to = mempcpy(to, link_of(memory, i), LINK_BYTES);
    for (u32 at = SANDBOX_LIBRARY_BYTES; at < sandbox.used; at += WORD_BYTES) {
        for (u64 rest = memory->live[at / WORD_BYTES]; rest != 0; rest &= rest - 1) {
            u32 offset = at + (u32)__builtin_ctzll(rest) * SANDBOX_LINE_BYTES;
            to = mempcpy(to, &offset, sizeof(offset));
            to = mempcpy(to, memory->heap + offset, SANDBOX_LINE_BYTES);
            image->line_count++;
        }
    }
    image->size = (u32)(to - (u8 *)image);
    memory->resident = image;
}

/* ---- restoring ---- */

static const u8 *restore_ranges(const u8 *from, const struct sandbox_range *ranges, u32 count)
{
    u8 *heap = sandbox.memory->heap;
    const u8 *start = from;
    for (u32 i = 0; i < count; from += ranges[i++].size)
        memcpy(heap + ranges[i].offset, from, ranges[i].size);
    sandbox.restored_bytes += (u64)(from - start);
    return from;
}

void heap_image_restore_libraries(void)
{
    struct sandbox_memory *memory = sandbox.memory;
    const struct sandbox_range all = range_of(memory->heap, memory->library_size);
    (void)restore_ranges(memory->libraries, &all, 1);
    memory->resident = NULL;
    sandbox.used = SANDBOX_LIBRARY_BYTES;
}

static void restore_links(const u8 *from)
{
    const struct sandbox_memory *memory = sandbox.memory;
    for (u32 i = 0; i < memory->string_count; i++)
        memcpy(link_of(memory, i), from + i * LINK_BYTES, LINK_BYTES);
    sandbox.restored_bytes += memory->string_count * LINK_BYTES;
}

static void restore_lines(const u8 *from, u32 count)
{
    u8 *heap = sandbox.memory->heap;
    for (u32 i = 0; i < count; i++, from += sizeof(u32) + SANDBOX_LINE_BYTES) {
        u32 offset;
        memcpy(&offset, from, sizeof(offset));
        memcpy(heap + offset, from + sizeof(offset), SANDBOX_LINE_BYTES);
    }
    sandbox.restored_bytes += (u64)count * SANDBOX_LINE_BYTES;
}

void heap_image_restore(const struct heap_image *image)
{
    struct sandbox_memory *memory = sandbox.memory;
    bool has_same_buckets = bucket_count() == image->buckets;
    bool is_intact = has_same_buckets && memory->resident == image;
    bool has_stock_links = has_same_buckets && image->buckets == memory->library_buckets;
    if (image->heap_size > sandbox.writable)
        sandbox_extend(image->heap_size);
    const u8 *from =
        restore_ranges((const u8 *)(image + 1), memory->mutables, memory->mutable_count);
    from = restore_ranges(from, image->vectors, HEAP_VECTORS);
    if (!is_intact && !has_stock_links)
        restore_links(from);
    if (!is_intact)
        restore_lines(from + memory->string_count * LINK_BYTES, image->line_count);
    memory->resident = image;
    sandbox.used = image->heap_size;
}
