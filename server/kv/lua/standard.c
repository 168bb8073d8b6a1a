/* standard.c - the stock libraries, without what reaches the host or escapes the limits. */
#include "server/kv/lua/libraries.h"

#include <lua5.1/lua-bitop.h>
#include <lua5.1/lua-cjson.h>
#include <lua5.1/lualib.h>

/* ---- wrappers; their upvalue is the stock function ---- */

static int call_stock(lua_State *lua)
{
    return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}

static int charge_arguments(lua_State *lua)
{
    for (int i = lua_gettop(lua); i > 0; i--)
        sandbox_charge(lua_type(lua, i) == LUA_TSTRING ? lua_objlen(lua, i) / 4 : 4);
    return call_stock(lua);
}

static int charge_results(lua_State *lua)
{
    int count = call_stock(lua);
    sandbox_charge((u64)count);
    return count;
}

static int set_metatable(lua_State *lua)
{
    if (lua_istable(lua, 1) && sandbox_is_read_only(lua_topointer(lua, 1))) {
        lua_pushliteral(lua, "Attempt to modify a readonly table");
        return lua_error(lua);
    }
    return call_stock(lua);
}

/* As in Redis, an error reply is caught as its message. */
static int protected_call(lua_State *lua)
{
    sandbox_charge(8 + (u64)lua_gettop(lua) / 4);
    int count = call_stock(lua);
    sandbox_charge((u64)count / 4);
    if (lua_toboolean(lua, 1) || !lua_istable(lua, 2))
        return count;
    if (library_push_field(lua, 2, "err") == LUA_TSTRING)
        lua_replace(lua, 2);
    lua_settop(lua, 2);
    return 2;
}

/* The stock function overflows its buffer for a width of -2^31 (CVE-2024-31449). */
static int to_hex(lua_State *lua)
{
    if (!lua_isnone(lua, 2)) {
        double width = luaL_checknumber(lua, 2);
        if (!(width >= -8 && width <= 8))
            width = width < 0 ? -8 : 8;
        lua_pushnumber(lua, width);
        lua_replace(lua, 2);
    }
    return call_stock(lua);
}

/* ---- replacements ---- */

void library_push_string(lua_State *lua, int index)
{
    if (luaL_callmeta(lua, index, "__tostring"))
        return;
    if (lua_isstring(lua, index)) {
        lua_pushvalue(lua, index);
        (void)lua_tostring(lua, -1);
    } else if (lua_isnil(lua, index)) {
        lua_pushliteral(lua, "nil");
    } else if (lua_isboolean(lua, index)) {
        lua_pushstring(lua, lua_toboolean(lua, index) ? "true" : "false");
    } else {
        char text[32];
        u32 offset = (u32)(uintptr_t)lua_topointer(lua, index);
        (void)snprintf(text, sizeof(text), "%s: 0x%08x", luaL_typename(lua, index), offset);
        lua_pushstring(lua, text);
    }
}

static int to_string(lua_State *lua)
{
    luaL_checkany(lua, 1);
    library_push_string(lua, 1);
    return 1;
}

/* The stock function computes the count in an int, which can overflow. */
static int unpack(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    i64 first = luaL_optint(lua, 2, 1);
    i64 last = lua_isnoneornil(lua, 3) ? (i64)lua_objlen(lua, 1) : luaL_checkint(lua, 3);
    if (first > last)
        return 0;
    if (last - first >= LUAI_MAXCSTACK || !lua_checkstack(lua, (int)(last - first + 1)))
        return luaL_error(lua, "too many results to unpack");
    for (i64 i = first; i <= last; i++)
        lua_rawgeti(lua, 1, (int)i);
    return (int)(last - first + 1);
}

static int repeat(lua_State *lua)
{
    size_t size = 0;
    const char *data = luaL_checklstring(lua, 1, &size);
    double count = luaL_checknumber(lua, 2);
    if (size == 0 || !(count >= 1)) {
        lua_pushliteral(lua, "");
        return 1;
    }
    size_t total = size * (size_t)(count < SCRIPT_HEAP_MAX ? count : SCRIPT_HEAP_MAX);
    char *result = sandbox_resize(NULL, 0, total);
    memcpy(result, data, size);
    for (size_t done = size; done < total; done *= 2)
        memcpy(result + done, result, u64_min(done, total - done));
    lua_pushlstring(lua, result, total);
    return 1;
}

static int concat(lua_State *lua)
{
    size_t separator_size = 0;
    const char *separator = luaL_optlstring(lua, 2, "", &separator_size);
    luaL_checktype(lua, 1, LUA_TTABLE);
    i64 first = luaL_optint(lua, 3, 1);
    i64 last = lua_isnoneornil(lua, 4) ? (i64)lua_objlen(lua, 1) : luaL_checkint(lua, 4);
    struct sandbox_text text = {0};
    for (i64 i = first; i <= last; i++) {
        size_t size = 0;
        lua_rawgeti(lua, 1, (int)i);
        const char *element = lua_tolstring(lua, -1, &size);
        if (element == NULL)
            return luaL_error(lua, "invalid value (%s) at index %d in table for 'concat'",
                              luaL_typename(lua, -1), (int)i);
        sandbox_append(&text, element, size);
        sandbox_append(&text, separator, i < last ? separator_size : 0);
        lua_pop(lua, 1);
    }
    sandbox_push_text(lua, &text);
    return 1;
}

static int missing_global(lua_State *lua)
{
    return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'",
                      luaL_checkstring(lua, 2));
}

/* ---- assembly ---- */

static const struct {
    const char *library;
    const char *name;
    lua_CFunction function; /* NULL: removed */
} changes[] = {
    {"_G", "collectgarbage", NULL},
    {"_G", "coroutine", NULL},
    {"_G", "dofile", NULL},
    {"_G", "gcinfo", NULL},
    {"_G", "getfenv", NULL},
    {"_G", "load", NULL},
    {"_G", "loadfile", NULL},
    {"_G", "loadstring", NULL},
    {"_G", "newproxy", NULL},
    {"_G", "print", NULL},
    {"_G", "setfenv", NULL},
    {"_G", "pcall", protected_call},
    {"_G", "setmetatable", set_metatable},
    {"_G", "tonumber", charge_arguments},
    {"_G", "tostring", to_string},
    {"_G", "unpack", unpack},
    {"string", "dump", NULL},
    {"string", "byte", charge_results},
    {"string", "char", charge_arguments},
    {"string", "format", charge_arguments},
    {"string", "lower", charge_arguments},
    {"string", "rep", repeat},
    {"string", "reverse", charge_arguments},
    {"string", "upper", charge_arguments},
    {"table", "concat", concat},
    {"bit", "tohex", to_hex},
    {"cjson", "decode_max_depth", NULL}, /* the depth limits protect the C stack */
    {"cjson", "encode_max_depth", NULL},
    {"cjson", "encode_keep_buffer", NULL},
    {"cjson", "new", NULL},
};

void library_open_standard(lua_State *lua)
{
    static const luaL_Reg stock[] = {{"_G", luaopen_base},
                                     {"string", luaopen_string},
                                     {"table", luaopen_table},
                                     {"bit", luaopen_bit},
                                     {"cjson", luaopen_cjson}};
    for (size_t i = 0; i < ARRAY_LENGTH(stock); i++) {
        lua_pushcfunction(lua, stock[i].func);
        lua_call(lua, 0, 1);
        lua_setglobal(lua, stock[i].name);
    }
    for (size_t i = 0; i < ARRAY_LENGTH(changes); i++) {
        lua_getglobal(lua, changes[i].library);
        if (changes[i].function == NULL) {
            lua_pushnil(lua);
        } else {
            lua_getfield(lua, -1, changes[i].name);
            lua_pushcclosure(lua, changes[i].function, 1);
        }
        lua_setfield(lua, -2, changes[i].name);
        lua_pop(lua, 1);
    }
    lua_newtable(lua);
    lua_pushcfunction(lua, missing_global);
    lua_setfield(lua, -2, "__index");
    lua_setmetatable(lua, LUA_GLOBALSINDEX);
}
