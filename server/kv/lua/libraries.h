/* libraries.h - what scripts can call. Private to this folder. */
#ifndef MAILRAFT_KV_LUA_LIBRARIES_H
#define MAILRAFT_KV_LUA_LIBRARIES_H

#include "server/kv/lua/sandbox.h"

/* Each of these defines globals, and may leave values on the stack. */
void library_open_standard(lua_State *lua); /* base, string, table, bit and cjson */
void library_open_patterns(lua_State *lua);
void library_open_math(lua_State *lua);
void library_open_msgpack(lua_State *lua);
void library_open_redis(lua_State *lua);
void library_open_struct(lua_State *lua);

void library_seed_random(u32 seed);

/* Pushes what tostring returns for the value at an absolute index. */
void library_push_string(lua_State *lua, int index);

/* Pushes a field of the table at an absolute index, without metamethods, and returns its type. */
static inline int library_push_field(lua_State *lua, int table, const char *name)
{
    lua_pushstring(lua, name);
    lua_rawget(lua, table);
    return lua_type(lua, -1);
}

/* Converts a command's reply to a Lua value. Returns the bytes consumed. */
size_t convert_to_lua(lua_State *lua, const u8 *reply, size_t size);
/* Pops a Lua value and appends it as a reply. */
void convert_to_reply(lua_State *lua, struct buffer *reply);

#endif
