/* run.c - compiles and runs a script. See script.h. */
#include "server/kv/lua/script.h"

#include <ctype.h>

#include "common/value.h"
#include "server/kv/lua/libraries.h"
#include "server/kv/lua/meter.h"
#include "server/kv/lua/script_cache.h"
#include "server/kv/lua/vm.h"

enum { HANDLER_INDEX = 1, SPARE_STRINGS = 128 };

/* Lua's first block holds the thread and the global state. */
static void *allocate_state(void *context, void *block, size_t old_size, size_t size)
{
    block = sandbox_allocate(context, block, old_size, size);
    if (block == sandbox.memory->heap)
        heap_image_note_mutable(block, size);
    return block;
}

/* Outside lua_pcall, only an allocation that Lua finds too large can raise an error. */
static int panic(lua_State *lua)
{
    (void)lua;
    sandbox_abort(SCRIPT_MEMORY);
}

/* Turns an uncaught error into an error reply that names the script and the line. */
static int describe_error(lua_State *lua)
{
    const char *code = lua_istable(lua, 1) ? "" : "ERR ";
    if (lua_istable(lua, 1))
        (void)library_push_field(lua, 1, "err");
    else
        library_push_string(lua, 1);
    const char *message = lua_isstring(lua, -1) ? lua_tostring(lua, -1) : "ERR unknown error";
    lua_Debug frame = {.source = "=?", .currentline = -1};
    for (int level = 1; level <= 2 && lua_getstack(lua, level, &frame); level++) {
        (void)lua_getinfo(lua, "Sl", &frame);
        if (strcmp(frame.what, "C") != 0)
            break;
    }
    char sha[SCRIPT_SHA_SIZE + 1] = "";
    memcpy(sha, sandbox.call->sha, SCRIPT_SHA_SIZE);
    lua_createtable(lua, 0, 1);
    (void)lua_pushfstring(lua, "%s%s script: %s, on %s:%d.", code, message, sha, frame.source,
                          frame.currentline);
    lua_setfield(lua, -2, "err");
    return 1;
}

static void use_budget(struct script_budget *budget)
{
    sandbox.budget = budget;
    sandbox.heap_limit = sandbox_heap_limit(budget, sandbox.level);
}

/* Each level has its own libraries, and so its own heap layout. */
static void create_state(u32 level)
{
    struct script_budget unlimited = {.steps = UINT64_MAX, .heap_bytes = SANDBOX_LIBRARY_BYTES};
    sandbox.level = level;
    use_budget(&unlimited);
    script_cache_clear();
    heap_image_begin_libraries();
    lua_State *lua = lua_newstate(allocate_state, &sandbox);
    lua_setallocf(lua, sandbox_allocate, &sandbox);
    (void)lua_gc(lua, LUA_GCSTOP, 0);
    (void)lua_atpanic(lua, panic);
    library_open_standard(lua);
    library_open_patterns(lua);
    library_open_math(lua);
    library_open_msgpack(lua);
    library_open_redis(lua);
    if (kv_level_at(level)->has_struct_library)
        library_open_struct(lua);
    lua_settop(lua, 0);
    lua_pushcfunction(lua, describe_error);
    sandbox.lua = lua;
    heap_image_end_libraries();
    sandbox.budget = NULL;
}

/* ---- compiling ---- */

/* The compiler walks a list for each jump that it adds, so its time is quadratic in these words. */
static u64 count_jumps(const struct kv_argument *source)
{
    static const char *const words[] = {"and", "or", "if", "elseif", "while", "until", "break"};
    u64 count = 0;
    for (u32 at = 0; at < source->size; at++) {
        struct kv_argument word = {source->data + at, 0};
        for (; at < source->size && islower(source->data[at]); at++)
            word.size++;
        for (size_t i = 0; word.size > 1 && i < ARRAY_LENGTH(words); i++)
            count += kv_word_is(&word, words[i]);
    }
    return count;
}

/* Lua doubles its string table when it has more strings than buckets. If a large script leaves the
 * table nearly full, every run pays for that, and the next one for restoring the whole image. */
static void reserve_strings(lua_State *lua)
{
    const struct vm_strings *strings = &thread_of(lua)->global->strings;
    if (kv_level_at(sandbox.level)->reserves_strings &&
        strings->size > sandbox.memory->library_buckets &&
        strings->count + SPARE_STRINGS > (u32)strings->size)
        luaS_resize(lua, 2 * strings->size);
}

static bool compile(const struct kv_argument *source, struct buffer *reply)
{
    sandbox_charge(500 + (u64)source->size);
    u64 jumps = count_jumps(source);
    sandbox_charge(jumps * jumps / 4);
    heap_image_restore_libraries();
    const char *error = "user_script:1: unexpected symbol near 'char(27)'"; /* bytecode */
    if (source->size == 0 || source->data[0] != LUA_SIGNATURE[0]) {
        const char *text = (const char *)source->data;
        if (luaL_loadbuffer(sandbox.lua, text, source->size, "@user_script") == 0) {
            count_instructions_of_chunk(sandbox.lua);
            reserve_strings(sandbox.lua);
            return true;
        }
        error = lua_tostring(sandbox.lua, -1);
    }
    value_error(reply, "ERR Error compiling script (new function): %s", error);
    return false;
}

/* ---- compiled scripts ----
 *
 * The cache differs between servers, so a cached script costs exactly what compiling did, unless it
 * is a rerun (script_cache.h). */

static u64 steps_of_rerun(const struct cached_script *script)
{
    u64 compared = kv_level_at(sandbox.level)->charges_reruns ? script->source_size : 0;
    return script->image.heap_size / 256 + compared / 128;
}

/* Returns false if the script must be compiled, which may then exceed a limit. */
static bool load_cached(const struct script_call *call)
{
    struct cached_script *rerun = script_cache_find_rerun(call);
    struct cached_script *script = rerun != NULL ? rerun : script_cache_find(call);
    if (script == NULL)
        return false;
    u64 steps = rerun != NULL ? steps_of_rerun(script) : script->steps;
    if (script->image.heap_size > call->budget->heap_bytes || steps > call->budget->steps)
        return false;
    sandbox_charge(steps);
    heap_image_restore(&script->image);
    script_cache_note_use(call, script);
    return true;
}

/* Leaves the compiled script on the stack. */
static bool load(const struct script_call *call, struct buffer *reply)
{
    if (load_cached(call))
        return true;
    u64 steps_before = call->budget->steps;
    if (!compile(&call->source, reply))
        return false;
    script_cache_add(call, steps_before - call->budget->steps);
    return true;
}

/* ---- running ---- */

static void define_array(lua_State *lua, const char *name, const struct kv_argument *elements,
                         u32 count)
{
    lua_createtable(lua, (int)count, 0);
    for (u32 i = 0; i < count; i++) {
        lua_pushlstring(lua, (const char *)elements[i].data, elements[i].size);
        lua_rawseti(lua, -2, (int)i + 1);
    }
    lua_setglobal(lua, name);
}

static void run(const struct script_call *call, struct buffer *reply)
{
    lua_State *lua = sandbox.lua;
    sandbox.compiled = load(call, reply);
    if (!sandbox.compiled || call->compile_only)
        return;
    define_array(lua, "KEYS", call->arguments, call->key_count);
    define_array(lua, "ARGV", call->arguments + call->key_count, call->count - call->key_count);
    library_seed_random(call->seed);
    sandbox.is_seeded = call->draw == NULL;
    sandbox.protocol = 2;
    sandbox.sealed = true;
    if (lua_pcall(lua, 0, 1, HANDLER_INDEX) == 0 || lua_istable(lua, -1))
        convert_to_reply(lua, reply);
    else
        value_error(reply, "ERR Error running script %.*s, error in error handling",
                    SCRIPT_SHA_SIZE, call->sha);
}

static __attribute__((noinline)) void run_within_limits(struct buffer *reply)
{
    if (setjmp(sandbox.escape) == 0)
        run(sandbox.call, reply);
}

bool script_run(const struct script_call *call, struct buffer *reply)
{
    sandbox_map(sandbox_heap_limit(call->budget, call->level));
    locale_t locale = uselocale(sandbox.memory->locale); /* an embedding program may have its own */
    sandbox.inserting = NULL;
    sandbox.sealed = false;
    if (sandbox.lua == NULL || sandbox.level != call->level)
        create_state(call->level);
    sandbox.call = call;
    use_budget(call->budget);
    sandbox.compiled = false;
    run_within_limits(reply);
    sandbox_trim();
    (void)uselocale(locale);
    return sandbox.compiled;
}
