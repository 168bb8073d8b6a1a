/* intern.c - creates Lua's strings, of which equal ones are one object.
 *
 * Stock Lua hashes at most 32 characters of a string. Long strings of one template, such as JSON
 * jobs, then share a hash chain, both in the string table and as table keys. From FEATURE_REFUSALS
 * on, the hash covers every byte. */
#include "server/kv/lua/meter.h"
#include "server/kv/lua/vm.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

enum { SAMPLED_SIZE_MIN = 32, WHITE_BITS = 3 };

static struct vm_string **bucket_of(const lua_State *lua, u32 hash)
{
    const struct vm_strings *strings = &thread_of(lua)->global->strings;
    return &strings->buckets[hash & (u32)(strings->size - 1)];
}

/* Lua compares the string with each one of the same size in its bucket. */
static struct vm_string *intern_stock(lua_State *lua, const char *data, size_t size)
{
    struct vm_string *string = luaS_newlstr(lua, data, size);
    u64 steps = 16 + size / 32;
    const struct vm_string *other = *bucket_of(lua, string->hash);
    for (; other != NULL; other = other->next)
        steps += 1 + (other->size == size ? size / 64 : 0);
    sandbox_charge(steps);
    return string;
}

static struct vm_string *add(lua_State *lua, const char *data, size_t size, u32 hash)
{
    struct vm_global *global = thread_of(lua)->global;
    struct vm_string *string = luaM_realloc_(lua, NULL, 0, sizeof(*string) + size + 1);
    struct vm_string **bucket = bucket_of(lua, hash);
    string->next = *bucket;
    string->type = LUA_TSTRING;
    string->marked = global->current_white & (u32)WHITE_BITS;
    string->hash = hash;
    string->size = size;
    memcpy(string + 1, data, size); /* the allocator has zeroed the terminator */
    *bucket = string;
    if (++global->strings.count > (u32)global->strings.size)
        luaS_resize(lua, 2 * global->strings.size);
    return string;
}

static struct vm_string *intern_long(lua_State *lua, const char *data, size_t size)
{
    sandbox_charge(16 + size / 32);
    u32 hash = (u32)XXH3_64bits(data, size);
    for (struct vm_string *other = *bucket_of(lua, hash); other != NULL; other = other->next) {
        bool is_candidate = other->hash == hash && other->size == size;
        sandbox_charge(1 + (is_candidate ? size / 64 : 0));
        if (is_candidate && memcmp(other + 1, data, size) == 0)
            return other;
    }
    return add(lua, data, size, hash);
}

/* Short strings keep the stock hash, which reads all of their bytes, so that tables with such keys
 * iterate in the same order as in Redis. */
struct vm_string *meter_luaS_newlstr(lua_State *lua, const char *data, size_t size)
{
    if (size < SAMPLED_SIZE_MIN || !kv_level_at(sandbox.level)->hashes_whole_strings)
        return intern_stock(lua, data, size);
    return intern_long(lua, data, size);
}
