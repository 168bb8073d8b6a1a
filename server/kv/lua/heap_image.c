/* heap_image.c - see heap_image.h. */
#include "server/kv/lua/heap_image.h"

#include "server/kv/lua/vm.h"

enum { VECTOR_COUNT = 4, WORD_BYTES = 64 * SANDBOX_LINE_BYTES /* that a word of `live` covers */ };

_Static_assert(SANDBOX_LIBRARY_BYTES % WORD_BYTES == 0, "a word covers only one part of the heap");

static struct sandbox_range range_of(const void *block, size_t size)
{
    if (size == 0)
        return (struct sandbox_range){0};
    return (struct sandbox_range){(u32)((const u8 *)block - sandbox.memory->heap), (u32)size};
}

/* The mutable blocks that Lua moves when they grow, which compiling can cause. */
static void find_vectors(struct sandbox_range vectors[VECTOR_COUNT])
{
    const struct vm_thread *thread = thread_of(sandbox.lua);
    const struct vm_global *global = thread->global;
    vectors[0] = range_of(thread->stack, (size_t)thread->stack_size * sizeof(*thread->stack));
    vectors[1] = range_of(thread->frames, (size_t)thread->frame_count * sizeof(*thread->frames));
    vectors[2] = range_of(global->strings.buckets, (size_t)global->strings.size * sizeof(void *));
    vectors[3] = range_of(global->scratch.data, sandbox_aligned(global->scratch.capacity));
}

static int bucket_count(void)
{
    return thread_of(sandbox.lua)->global->strings.size;
}

/* ---- the libraries ---- */

void heap_image_begin_libraries(void)
{
    struct sandbox_memory *memory = sandbox.memory;
    for (u32 i = 0; i < SANDBOX_SCRIPT_IMAGES; i++)
        memory->images[i] =
            (struct sandbox_image){.data = memory->image_data[i], .live = memory->image_live[i]};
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

void heap_image_end_libraries(void)
{
    struct sandbox_memory *memory = sandbox.memory;
    struct sandbox_range vectors[VECTOR_COUNT];
    ASSERT(sandbox.used < SANDBOX_LIBRARY_BYTES);
    find_vectors(vectors);
    for (u32 i = 0; i < VECTOR_COUNT; i++)
        add_mutable(vectors[i]);
    const struct vm_table *globals = lua_topointer(sandbox.lua, LUA_GLOBALSINDEX);
    add_mutable(range_of(globals, sizeof(*globals)));
    add_mutable(range_of(globals->nodes, sizeof(*globals->nodes) << globals->node_bits));
    note_objects();
    memory->library_size = sandbox.used;
    memory->library_buckets = bucket_count();
    memcpy(memory->libraries, memory->heap, sandbox.used);
}

/* ---- saving a script ---- */

static void mark_range(struct sandbox_image *image, struct sandbox_range range)
{
    u32 end = range.offset + range.size;
    for (u32 line = range.offset / SANDBOX_LINE_BYTES; line * SANDBOX_LINE_BYTES < end; line++)
        image->live[line / 64] |= (u64)1 << line % 64;
}

static void mark(struct sandbox_image *image, const void *block, int count, size_t size)
{
    mark_range(image, range_of(block, (size_t)count * size));
}

static void mark_function(struct sandbox_image *image, const struct vm_prototype *function)
{
    mark(image, function, 1, sizeof(*function));
    mark(image, function->constants, function->constant_count, sizeof(*function->constants));
    mark(image, function->code, function->code_size, sizeof(*function->code));
    mark(image, function->children, function->child_count, sizeof(void *));
    mark(image, function->line_numbers, function->line_count, sizeof(*function->line_numbers));
    mark(image, function->locals, function->local_count, sizeof(*function->locals));
    mark(image, function->upvalue_names, function->upvalue_name_count, sizeof(void *));
    for (int i = 0; i < function->child_count; i++)
        mark_function(image, function->children[i]);
}

static void mark_live(struct sandbox_image *image)
{
    const struct vm_closure *chunk = lua_topointer(sandbox.lua, -1);
    const struct vm_strings *strings = &thread_of(sandbox.lua)->global->strings;
    struct sandbox_range vectors[VECTOR_COUNT];
    memset(image->live, 0, sizeof(sandbox.memory->image_live[0]));
    mark(image, chunk, 1, sizeof(*chunk));
    mark_function(image, chunk->prototype);
    for (int i = 0; i < strings->size; i++)
        for (const struct vm_string *at = strings->buckets[i]; at != NULL; at = at->next)
            mark(image, at, 1, sizeof(*at) + at->size + 1);
    find_vectors(vectors);
    for (u32 i = 0; i < VECTOR_COUNT; i++)
        mark_range(image, vectors[i]);
}

void heap_image_save(struct sandbox_image *image)
{
    image->heap_size = sandbox.used;
    image->buckets = bucket_count();
    mark_live(image);
    memcpy(image->data, sandbox.memory->heap, sandbox.used);
    sandbox.memory->resident = image->data;
}

/* ---- restoring ---- */

static void copy(const u8 *image, struct sandbox_range range)
{
    memcpy(sandbox.memory->heap + range.offset, image + range.offset, range.size);
    sandbox.restored_bytes += range.size;
}

void heap_image_restore_libraries(void)
{
    struct sandbox_memory *memory = sandbox.memory;
    copy(memory->libraries, range_of(memory->heap, memory->library_size));
    memory->resident = NULL;
    sandbox.used = SANDBOX_LIBRARY_BYTES;
}

static void copy_live(const struct sandbox_image *image, size_t from)
{
    u8 *heap = sandbox.memory->heap;
    const u8 *data = image->data;
    u64 lines = 0;
    for (; from < image->heap_size; from += WORD_BYTES) {
        for (u64 rest = image->live[from / WORD_BYTES]; rest != 0; rest &= rest - 1, lines++) {
            size_t at = from + (size_t)__builtin_ctzll(rest) * SANDBOX_LINE_BYTES;
            memcpy(heap + at, data + at, SANDBOX_LINE_BYTES);
        }
    }
    sandbox.restored_bytes += lines * SANDBOX_LINE_BYTES;
}

/* Those among the libraries have been copied already. */
static void copy_moved_vectors(const struct sandbox_image *image)
{
    struct sandbox_range vectors[VECTOR_COUNT];
    find_vectors(vectors);
    for (u32 i = 0; i < VECTOR_COUNT; i++)
        if (vectors[i].offset >= SANDBOX_LIBRARY_BYTES)
            copy(image->data, vectors[i]);
}

void heap_image_restore(const struct sandbox_image *image)
{
    struct sandbox_memory *memory = sandbox.memory;
    bool has_same_buckets = bucket_count() == image->buckets;
    for (u32 i = 0; i < memory->mutable_count; i++)
        copy(image->data, memory->mutables[i]);
    if (has_same_buckets && memory->resident == image->data)
        copy_moved_vectors(image);
    else if (has_same_buckets && image->buckets == memory->library_buckets)
        copy_live(image, SANDBOX_LIBRARY_BYTES);
    else
        copy_live(image, 0); /* the libraries' strings have other links */
    memory->resident = image->data;
    sandbox.used = image->heap_size;
}
