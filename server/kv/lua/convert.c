/* convert.c - Redis' conversions between replies and Lua values. */
#include "common/value.h"
#include "server/kv/lua/libraries.h"

enum { DEPTH_MAX = 1000 };

/* Pushes a table of `count` values. Replies nest far less deeply than LUA_MINSTACK. */
static size_t push_array(lua_State *lua, const u8 *reply, size_t size, u64 count, bool in_pairs)
{
    size_t used = 0;
    count /= in_pairs ? 2 : 1;
    lua_createtable(lua, (int)count, 0);
    for (u64 i = 1; i <= count; i++) {
        used += in_pairs ? push_array(lua, reply + used, size - used, 2, false)
                         : convert_to_lua(lua, reply + used, size - used);
        lua_rawseti(lua, -2, (int)i);
    }
    return used;
}

/* Pushes a double, map, set or list of pairs, whose head has been read. */
static size_t push_typed(lua_State *lua, u8 type, const struct value *head, const u8 *reply,
                         size_t size)
{
    bool resp3 = sandbox.protocol == 3;
    size_t used = 0;
    if (type != ',' && (!resp3 || type == VALUE_TYPE_PAIRS))
        return push_array(lua, reply, size, head->count, resp3 || type == VALUE_TYPE_KEYED);
    if (resp3)
        lua_createtable(lua, 0, 1);
    if (type == ',') {
        lua_pushlstring(lua, (const char *)head->data, head->size);
        if (!resp3)
            return 0;
        lua_pushnumber(lua, lua_tonumber(lua, -1));
        lua_remove(lua, -2);
    } else {
        lua_newtable(lua);
    }
    for (u64 i = 0; i < head->count; i += type == '~' ? 1 : 2) {
        used += convert_to_lua(lua, reply + used, size - used);
        if (type == '~')
            lua_pushboolean(lua, true);
        else
            used += convert_to_lua(lua, reply + used, size - used);
        lua_rawset(lua, -3);
    }
    lua_setfield(lua, -2, type == ',' ? "double" : type == '~' ? "set" : "map");
    return used;
}

size_t convert_to_lua(lua_State *lua, const u8 *reply, size_t size)
{
    struct value value;
    size_t used = value_read(reply, size, &value);
    i64 number = 0;
    sandbox_charge(4);
    switch (value.kind) {
    case VALUE_WORD:
    case VALUE_ERROR:
        lua_createtable(lua, 0, 1);
        lua_pushlstring(lua, (const char *)value.data, value.size);
        lua_setfield(lua, -2, value.kind == VALUE_WORD ? "ok" : "err");
        break;
    case VALUE_INTEGER:
        (void)kv_number_parse(value.data, value.size, &number);
        lua_pushnumber(lua, (double)number);
        break;
    case VALUE_NULL:
        if (sandbox.protocol == 3)
            lua_pushnil(lua);
        else
            lua_pushboolean(lua, false);
        break;
    case VALUE_BYTES:
        lua_pushlstring(lua, (const char *)value.data, value.size);
        break;
    case VALUE_ARRAY:
        used += push_array(lua, reply + used, size - used, value.count, false);
        break;
    case VALUE_OTHER:
        used += push_typed(lua, reply[0], &value, reply + used, size - used);
        break;
    case VALUE_NONE:
        UNREACHABLE();
    }
    return used;
}

struct writer {
    lua_State *lua;
    struct buffer *to;
    size_t charged; /* bytes of `to` that the budget knows of */
};

static void write_value(struct writer *writer, u32 depth);

/* Line breaks become spaces, so that a script cannot forge a second reply. */
static void write_line(struct buffer *to, char type, const char *text)
{
    size_t size = strlen(text);
    sandbox_charge(size / 8);
    while (type == '-' && size > 0 && (text[size - 1] == '\r' || text[size - 1] == '\n'))
        size--;
    buffer_append(to, &type, 1);
    u8 *line = buffer_reserve(to, size);
    for (size_t i = 0; i < size; i++)
        line[i] = text[i] == '\r' || text[i] == '\n' ? ' ' : (u8)text[i];
    to->size += size;
    buffer_append(to, "\r\n", 2);
}

static void write_double(struct buffer *to, double number)
{
    sandbox_charge_printing(number);
    buffer_append_format(to, ",%.17g\r\n", number);
}

static bool write_verbatim(struct writer *writer)
{
    lua_State *lua = writer->lua;
    int table = lua_gettop(lua);
    if (library_push_field(lua, table, "format") != LUA_TSTRING ||
        library_push_field(lua, table, "string") != LUA_TSTRING)
        return false;
    size_t size = 0;
    const char *data = lua_tolstring(lua, -1, &size);
    buffer_append_format(writer->to, "=%zu\r\n%-3.3s:", size + 4, lua_tostring(lua, -2));
    buffer_append(writer->to, data, size);
    buffer_append(writer->to, "\r\n", 2);
    return true;
}

static void write_collection(struct writer *writer, bool is_map, u32 depth)
{
    lua_State *lua = writer->lua;
    int table = lua_gettop(lua);
    size_t count = 0;
    for (lua_pushnil(lua); lua_next(lua, table); lua_pop(lua, 1))
        count++;
    buffer_append_format(writer->to, "%c%zu\r\n", is_map ? '%' : '~', count);
    for (lua_pushnil(lua); lua_next(lua, table);) {
        lua_pushvalue(lua, -2);
        write_value(writer, depth);
        if (is_map)
            write_value(writer, depth);
        else
            lua_pop(lua, 1);
    }
}

/* An array ends at its first nil. */
static void write_array(struct writer *writer, int table, u32 depth)
{
    lua_State *lua = writer->lua;
    int count = 0;
    lua_settop(lua, table);
    for (lua_rawgeti(lua, table, 1); !lua_isnil(lua, -1); lua_rawgeti(lua, table, ++count + 1))
        lua_pop(lua, 1);
    value_array(writer->to, (size_t)count);
    for (int i = 1; i <= count; i++) {
        lua_rawgeti(lua, table, i);
        write_value(writer, depth);
    }
}

static void write_table(struct writer *writer, int table, u32 depth)
{
    lua_State *lua = writer->lua;
    if (depth > DEPTH_MAX || !lua_checkstack(lua, LUA_MINSTACK))
        value_error(writer->to, "ERR reached lua stack limit");
    else if (library_push_field(lua, table, "err") == LUA_TSTRING)
        write_line(writer->to, '-', lua_tostring(lua, -1));
    else if (library_push_field(lua, table, "ok") == LUA_TSTRING)
        write_line(writer->to, '+', lua_tostring(lua, -1));
    else if (library_push_field(lua, table, "double") == LUA_TNUMBER)
        write_double(writer->to, lua_tonumber(lua, -1));
    else if (library_push_field(lua, table, "big_number") == LUA_TSTRING)
        write_line(writer->to, '(', lua_tostring(lua, -1));
    else if (library_push_field(lua, table, "verbatim_string") == LUA_TTABLE &&
             write_verbatim(writer))
        return;
    else if (library_push_field(lua, table, "map") == LUA_TTABLE)
        write_collection(writer, true, depth);
    else if (library_push_field(lua, table, "set") == LUA_TTABLE)
        write_collection(writer, false, depth);
    else
        write_array(writer, table, depth);
}

static void write_value(struct writer *writer, u32 depth)
{
    lua_State *lua = writer->lua;
    int index = lua_gettop(lua);
    int type = lua_type(lua, index);
    if (type == LUA_TSTRING)
        value_bytes(writer->to, lua_tostring(lua, index), lua_objlen(lua, index));
    else if (type == LUA_TNUMBER)
        value_integer(writer->to, sandbox_integer(lua_tonumber(lua, index)));
    else if (type == LUA_TTABLE)
        write_table(writer, index, depth + 1);
    else if (type == LUA_TBOOLEAN && sandbox.protocol == 3)
        write_line(writer->to, '#', lua_toboolean(lua, index) ? "t" : "f");
    else if (type == LUA_TBOOLEAN && lua_toboolean(lua, index))
        value_integer(writer->to, 1);
    else
        value_null(writer->to);
    lua_settop(lua, index - 1);

    size_t written = writer->to->size - writer->charged;
    if (written > sandbox.budget->reply_bytes)
        sandbox_abort(SCRIPT_REPLY);
    sandbox.budget->reply_bytes -= written;
    writer->charged += written;
    sandbox_charge(4 + written / 16);
}

void convert_to_reply(lua_State *lua, struct buffer *reply)
{
    write_value(&(struct writer){lua, reply, reply->size}, 0);
}
