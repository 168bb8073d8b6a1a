/* struct_library.c - struct.pack, struct.unpack and struct.size.
 *
 * Sizes, alignment and the default byte order are those of Redis on x86-64, on every host. */
#include <ctype.h>
#include <math.h>

#include "server/kv/lua/libraries.h"

enum { INTEGER_BYTES_MAX = 32, NATIVE_ALIGNMENT = 8, FIELD_STEPS = 4 };

enum kind { KIND_SIGNED, KIND_UNSIGNED, KIND_REAL, KIND_PADDING, KIND_CHARACTERS, KIND_STRING };

struct field {
    enum kind kind;
    size_t size; /* 0 for `s` and `c0`, whose size depends on the data */
};

struct format {
    lua_State *lua;
    const char *at;
    bool big_endian;
    size_t alignment;
    bool skips_unknown; /* letters and digits that are no option, as struct.size does in Redis */
};

/* ---- formats ---- */

static struct format begin(lua_State *lua)
{
    return (struct format){.lua = lua, .at = luaL_checkstring(lua, 1), .alignment = 1};
}

static size_t take_count(struct format *format, size_t absent)
{
    if (!isdigit((u8)*format->at))
        return absent;
    size_t count = 0;
    for (; isdigit((u8)*format->at); format->at++) {
        sandbox_charge(1);
        count = 10 * count + (size_t)(*format->at - '0');
        if (count > INT32_MAX)
            (void)luaL_error(format->lua, "integral size overflow");
    }
    return count;
}

static void apply_control(struct format *format, char option)
{
    lua_State *lua = format->lua;
    if (option == '<' || option == '>') {
        format->big_endian = option == '>';
    } else if (option == '!') {
        format->alignment = take_count(format, NATIVE_ALIGNMENT);
        if (__builtin_popcountll(format->alignment) != 1)
            (void)luaL_error(lua, "alignment %d is not a power of 2", (int)format->alignment);
    } else if (option != ' ' && !(format->skips_unknown && isalnum((u8)option))) {
        (void)luaL_argerror(lua, 1, lua_pushfstring(lua, "invalid format option '%c'", option));
    }
}

/* Returns false at the end of the format. */
static bool next_field(struct format *format, struct field *field)
{
    static const char options[] = "bBhHiIlLTfdxcs";
    static const struct field fields[] = {
        {KIND_SIGNED, 1},     {KIND_UNSIGNED, 1}, {KIND_SIGNED, 2}, {KIND_UNSIGNED, 2},
        {KIND_SIGNED, 4},     {KIND_UNSIGNED, 4}, {KIND_SIGNED, 8}, {KIND_UNSIGNED, 8},
        {KIND_UNSIGNED, 8},   {KIND_REAL, 4},     {KIND_REAL, 8},   {KIND_PADDING, 1},
        {KIND_CHARACTERS, 1}, {KIND_STRING, 0}};
    while (*format->at != '\0') {
        char option = *format->at++;
        const char *known = strchr(options, option);
        sandbox_charge(FIELD_STEPS);
        if (known == NULL) {
            apply_control(format, option);
            continue;
        }
        *field = fields[known - options];
        if (option == 'i' || option == 'I' || option == 'c')
            field->size = take_count(format, field->size);
        if (option != 'c' && field->size > INTEGER_BYTES_MAX)
            (void)luaL_error(format->lua, "integral size %d is larger than limit of %d",
                             (int)field->size, INTEGER_BYTES_MAX);
        return true;
    }
    return false;
}

/* The padding before a field at this offset; less than INTEGER_BYTES_MAX. */
static size_t padding(const struct format *format, const struct field *field, size_t offset)
{
    if (field->size == 0 || field->kind == KIND_CHARACTERS)
        return 0;
    size_t unit = u64_min(field->size, format->alignment);
    return (unit - (offset & (unit - 1))) & (unit - 1);
}

/* Where a number's byte of this significance is stored. */
static size_t byte_position(const struct format *format, const struct field *field, size_t byte)
{
    return format->big_endian ? field->size - 1 - byte : byte;
}

/* ---- packing ---- */

static u64 bits_of_number(const struct field *field, double number)
{
    if (field->kind != KIND_REAL)
        return number >= 0x1p63 ? (u64)sandbox_integer(number - 0x1p63) ^ (u64)INT64_MIN
                                : (u64)sandbox_integer(number);
    double wide = isnan(number) ? NAN : number;
    float narrow = (float)wide;
    u64 wide_bits = 0;
    u32 narrow_bits = 0;
    memcpy(&wide_bits, &wide, sizeof(wide));
    memcpy(&narrow_bits, &narrow, sizeof(narrow));
    return field->size == sizeof(narrow) ? narrow_bits : wide_bits;
}

static void pack_number(const struct format *format, const struct field *field, int argument,
                        struct sandbox_text *text)
{
    u8 bytes[INTEGER_BYTES_MAX] = {0};
    u64 bits = bits_of_number(field, luaL_checknumber(format->lua, argument));
    for (size_t i = 0; i < field->size && i < sizeof(bits); i++)
        bytes[byte_position(format, field, i)] = (u8)(bits >> (8 * i));
    sandbox_append(text, bytes, field->size);
}

static void pack_string(lua_State *lua, const struct field *field, int argument,
                        struct sandbox_text *text)
{
    size_t size = 0;
    const char *data = luaL_checklstring(lua, argument, &size);
    luaL_argcheck(lua, size >= field->size, argument + 1, "string too short"); /* Redis' number */
    sandbox_append(text, data, field->size > 0 ? field->size : size + (field->kind == KIND_STRING));
}

static int pack(lua_State *lua)
{
    static const u8 zeros[INTEGER_BYTES_MAX];
    struct format format = begin(lua);
    struct sandbox_text text = {0};
    struct field field;
    lua_pushnil(lua); /* Redis reports a missing argument as nil */
    for (int argument = 2; next_field(&format, &field);) {
        sandbox_append(&text, zeros, padding(&format, &field, text.size));
        if (field.kind == KIND_PADDING)
            sandbox_append(&text, zeros, 1);
        else if (field.kind == KIND_CHARACTERS || field.kind == KIND_STRING)
            pack_string(lua, &field, argument++, &text);
        else
            pack_number(&format, &field, argument++, &text);
    }
    sandbox_push_text(lua, &text);
    return 1;
}

/* ---- unpacking ---- */

static double unpack_number(const struct format *format, const struct field *field,
                            const char *data)
{
    size_t size = u64_min(field->size, sizeof(u64));
    u64 bits = 0;
    for (size_t i = 0; i < size; i++)
        bits |= (u64)(u8)data[byte_position(format, field, i)] << (8 * i);
    if (field->kind == KIND_UNSIGNED || size == 0)
        return (double)bits;
    u64 sign = (u64)1 << (8 * size - 1);
    if (field->kind == KIND_SIGNED)
        return (double)(i64)((bits ^ sign) - sign);
    u32 low = (u32)bits;
    float narrow = 0;
    double wide = 0;
    memcpy(&narrow, &low, sizeof(narrow));
    memcpy(&wide, &bits, sizeof(wide));
    double number = size == sizeof(narrow) ? narrow : wide;
    return isnan(number) ? NAN : number;
}

/* The size of `c0` is the previous result, which it replaces. */
static size_t pop_size(lua_State *lua, int arguments)
{
    if (lua_gettop(lua) == arguments || !lua_isnumber(lua, -1))
        (void)luaL_error(lua, "format 'c0' needs a previous size");
    size_t size = (size_t)sandbox_integer(lua_tonumber(lua, -1));
    lua_pop(lua, 1);
    return size;
}

static void check_available(lua_State *lua, size_t data_size, size_t offset, size_t size)
{
    luaL_argcheck(lua, size <= data_size && offset <= data_size - size, 2, "data string too short");
}

/* Returns the values, and the position after them. */
static int unpack(lua_State *lua)
{
    struct format format = begin(lua);
    size_t size = 0;
    const char *data = luaL_checklstring(lua, 2, &size);
    size_t at = (size_t)sandbox_integer(luaL_optnumber(lua, 3, 1));
    int arguments = lua_gettop(lua);
    struct field field;
    luaL_argcheck(lua, at != 0, 3, "offset must be 1 or greater");
    at--;
    if (*format.at != '\0')
        check_available(lua, size, at, 0);
    for (; next_field(&format, &field); at += field.size) {
        at += padding(&format, &field, at);
        check_available(lua, size, at, field.size);
        luaL_checkstack(lua, 2, "too many results");
        if (field.kind == KIND_STRING) {
            size_t length = strlen(data + at); /* Lua ends every string with a zero byte */
            sandbox_charge(length / 64);
            if (at + length == size)
                return luaL_error(lua, "unfinished string in data");
            lua_pushlstring(lua, data + at, length);
            field.size = length + 1;
        } else if (field.kind == KIND_CHARACTERS) {
            field.size = field.size > 0 ? field.size : pop_size(lua, arguments);
            check_available(lua, size, at, field.size);
            lua_pushlstring(lua, data + at, field.size);
        } else if (field.kind != KIND_PADDING) {
            lua_pushnumber(lua, unpack_number(&format, &field, data + at));
        }
    }
    lua_pushnumber(lua, (double)(i64)(at + 1));
    return lua_gettop(lua) - arguments;
}

static int packed_size(lua_State *lua)
{
    struct format format = begin(lua);
    struct field field;
    size_t size = 0;
    format.skips_unknown = true;
    while (next_field(&format, &field)) {
        luaL_argcheck(lua, field.kind != KIND_STRING, 1, "option 's' has no fixed size");
        luaL_argcheck(lua, field.kind != KIND_CHARACTERS || field.size > 0, 1,
                      "option 'c0' has no fixed size");
        size += padding(&format, &field, size) + field.size;
    }
    lua_pushnumber(lua, (double)size);
    return 1;
}

void library_open_struct(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"pack", pack}, {"unpack", unpack}, {"size", packed_size}, {NULL, NULL}};
    luaL_register(lua, "struct", functions);
}
