/* cmsgpack.c - Redis' MessagePack API. Encoding uses msgpack-c's header-only packer. Its decoder
 * allocates outside the sandbox, by sizes that the input claims, so decoding is done here. */
#include <float.h>
#include <math.h>
#include <msgpack/pack.h>

#include "server/kv/lua/libraries.h"

enum { PACK_DEPTH_MAX = 16 };

/* ---- encoding ---- */

static void pack_value(lua_State *lua, msgpack_packer *packer, u32 depth);

static int write_bytes(void *text, const char *data, size_t size)
{
    sandbox_append(text, data, size);
    return 0;
}

static void pack_number(msgpack_packer *packer, double number)
{
    if ((double)sandbox_integer(number) == number)
        (void)msgpack_pack_int64(packer, sandbox_integer(number));
    else if (isinf(number) || (copysign(number, 1) <= FLT_MAX && (float)number == number))
        (void)msgpack_pack_float(packer, (float)number);
    else
        (void)msgpack_pack_double(packer, number);
}

/* A table whose keys are exactly 1 to n is an array. */
static void pack_table(lua_State *lua, msgpack_packer *packer, u32 depth)
{
    int table = lua_gettop(lua);
    u64 count = 0;
    u64 highest = 0;
    luaL_checkstack(lua, 4, "in cmsgpack.pack");
    for (lua_pushnil(lua); lua_next(lua, table); lua_pop(lua, 1)) {
        double key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;
        bool is_index = key >= 1 && (double)sandbox_integer(key) == key;
        highest = u64_max(highest, is_index ? (u64)key : UINT64_MAX);
        count++;
    }
    if (highest == count) {
        (void)msgpack_pack_array(packer, count);
        for (u64 i = 1; i <= count; i++) {
            lua_rawgeti(lua, table, (int)i);
            pack_value(lua, packer, depth);
        }
        return;
    }
    (void)msgpack_pack_map(packer, count);
    for (lua_pushnil(lua); lua_next(lua, table);) {
        lua_pushvalue(lua, -2);
        pack_value(lua, packer, depth);
        pack_value(lua, packer, depth);
    }
}

/* Pops the value. Functions and tables that are nested too deeply become nil. */
static void pack_value(lua_State *lua, msgpack_packer *packer, u32 depth)
{
    int type = lua_type(lua, -1);
    sandbox_charge(2);
    if (type == LUA_TSTRING) {
        size_t size = 0;
        const char *data = lua_tolstring(lua, -1, &size);
        (void)msgpack_pack_str(packer, size);
        (void)msgpack_pack_str_body(packer, data, size);
    } else if (type == LUA_TNUMBER) {
        pack_number(packer, lua_tonumber(lua, -1));
    } else if (type == LUA_TBOOLEAN) {
        (void)(lua_toboolean(lua, -1) ? msgpack_pack_true(packer) : msgpack_pack_false(packer));
    } else if (type == LUA_TTABLE && depth < PACK_DEPTH_MAX) {
        pack_table(lua, packer, depth + 1);
    } else {
        (void)msgpack_pack_nil(packer);
    }
    lua_pop(lua, 1);
}

static int pack(lua_State *lua)
{
    struct sandbox_text text = {0};
    msgpack_packer packer;
    msgpack_packer_init(&packer, &text, write_bytes);
    luaL_argcheck(lua, lua_gettop(lua) > 0, 0, "MessagePack pack needs input.");
    for (int i = 1; i <= lua_gettop(lua); i++) {
        lua_pushvalue(lua, i);
        pack_value(lua, &packer, 0);
    }
    sandbox_push_text(lua, &text);
    return 1;
}

/* ---- decoding ---- */

struct decoder {
    lua_State *lua;
    const char *data;
    size_t size;
    size_t at;
};

static void unpack_value(struct decoder *decoder, u32 depth);

static const char *take(struct decoder *decoder, u64 size)
{
    if (size > decoder->size - decoder->at)
        (void)luaL_error(decoder->lua, "Missing bytes in input.");
    decoder->at += size;
    return decoder->data + decoder->at - size;
}

static u64 take_unsigned(struct decoder *decoder, u32 size)
{
    const char *bytes = take(decoder, size);
    u64 number = 0;
    for (u32 i = 0; i < size; i++)
        number = number << 8U | (u8)bytes[i];
    return number;
}

/* Tags 0xca to 0xd3: two floating-point types, then four unsigned and four signed sizes. */
static double take_number(struct decoder *decoder, u32 tag)
{
    static const u64 signs[] = {0x80, 0x8000, 0x80000000, 0x8000000000000000};
    u32 size = 1U << (tag % 4);
    u64 bits = take_unsigned(decoder, size);
    u64 sign = signs[tag % 4];
    if (tag >= 0xcc)
        return tag >= 0xd0 ? (double)(i64)((bits ^ sign) - sign) : (double)bits;
    u32 low = (u32)bits;
    float narrow = 0;
    double wide = 0;
    memcpy(&narrow, &low, sizeof(narrow));
    memcpy(&wide, &bits, sizeof(wide));
    double number = tag == 0xca ? narrow : wide;
    return isnan(number) ? NAN : number;
}

static void unpack_table(struct decoder *decoder, bool is_map, u64 count, u32 depth)
{
    if (depth == SCRIPT_DEPTH_MAX) {
        if (kv_level_at(sandbox.level)->aborts_deep_nesting)
            sandbox_abort(SCRIPT_DEPTH);
        (void)luaL_error(decoder->lua, "Input is nested too deeply.");
    }
    lua_newtable(decoder->lua);
    for (u64 i = 1; i <= count; i++) {
        if (is_map)
            unpack_value(decoder, depth + 1);
        else
            lua_pushnumber(decoder->lua, (double)i);
        unpack_value(decoder, depth + 1);
        lua_rawset(decoder->lua, -3);
    }
}

static void unpack_value(struct decoder *decoder, u32 depth)
{
    lua_State *lua = decoder->lua;
    sandbox_charge(4);
    luaL_checkstack(lua, 3,
                    "too many return values at once; use unpack_one or unpack_limit instead.");
    u32 tag = (u32)take_unsigned(decoder, 1);
    if (tag < 0x80 || tag >= 0xe0) {
        lua_pushnumber(lua, tag < 0x80 ? tag : (double)tag - 256);
    } else if (tag < 0xa0) {
        unpack_table(decoder, tag < 0x90, tag % 16, depth);
    } else if (tag >= 0xdc) {
        unpack_table(decoder, tag >= 0xde, take_unsigned(decoder, 2U << (tag % 2)), depth);
    } else if (tag < 0xc0 || tag >= 0xd9) {
        u64 size = tag < 0xc0 ? tag % 32 : take_unsigned(decoder, 1U << (tag - 0xd9));
        lua_pushlstring(lua, take(decoder, size), size);
    } else if (tag >= 0xca && tag <= 0xd3) {
        lua_pushnumber(lua, take_number(decoder, tag));
    } else if (tag == 0xc2 || tag == 0xc3) {
        lua_pushboolean(lua, tag == 0xc3);
    } else if (tag == 0xc0) {
        lua_pushnil(lua);
    } else {
        (void)luaL_error(lua, "Bad data format in input.");
    }
}

/* Returns the next offset (-1 at the end) and up to `limit` values. If limit and offset are both 0,
 * returns all values and no offset. */
static int unpack_range(lua_State *lua, int limit, int offset)
{
    struct decoder decoder = {.lua = lua, .at = (size_t)offset};
    decoder.data = luaL_checklstring(lua, 1, &decoder.size);
    bool all = limit == 0 && offset == 0;
    if (limit < 0 || offset < 0)
        return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.",
                          offset, limit);
    if (decoder.at > decoder.size)
        return luaL_error(lua, "Start offset %d greater than input length %d.", offset,
                          (int)decoder.size);
    int count = 0;
    for (; decoder.at < decoder.size && (all || count < limit); count++)
        unpack_value(&decoder, 0);
    if (all)
        return count;
    lua_pushinteger(lua, decoder.at == decoder.size ? -1 : (lua_Integer)decoder.at);
    lua_insert(lua, -count - 1);
    return count + 1;
}

static int unpack_all(lua_State *lua)
{
    return unpack_range(lua, 0, 0);
}

static int unpack_one(lua_State *lua)
{
    return unpack_range(lua, 1, luaL_optint(lua, 2, 0));
}

static int unpack_limit(lua_State *lua)
{
    int limit = luaL_checkint(lua, 2);
    return unpack_range(lua, limit, luaL_optint(lua, 3, 0));
}

void library_open_msgpack(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"pack", pack},
                                         {"unpack", unpack_all},
                                         {"unpack_one", unpack_one},
                                         {"unpack_limit", unpack_limit},
                                         {NULL, NULL}};
    luaL_register(lua, "cmsgpack", functions);
}
