/* meter.c - see meter.h. */
#include "server/kv/lua/meter.h"

#include <math.h>
#include <stdarg.h>

#include "server/kv/lua/heap_image.h"
#include "server/kv/lua/print_integer.h"
#include "server/kv/lua/real.h"
#include "server/kv/lua/vm.h"

enum {
    INSTRUCTIONS_PER_HOOK = 100,
    REGISTERS_PER_STEP = 40,
    SUBNORMAL_FACTOR = 10,
    FORMAT_ITEM_MAX = 512, /* the buffer of string.format */
    JSON_STRING_MAX = SCRIPT_HEAP_MAX / 8
};

/* ---- instructions ---- */

/* Whether a register of the running function holds a subnormal number. CPUs multiply and divide
 * those many times more slowly, and a loop that does so keeps one in a register. */
static bool holds_subnormal(lua_State *lua)
{
    const struct vm_thread *thread = thread_of(lua);
    for (const struct vm_value *value = thread->base; value < thread->top; value++)
        if (value->type == LUA_TNUMBER && fpclassify(value->as.number) == FP_SUBNORMAL)
            return true;
    return false;
}

static void charge_instructions(lua_State *lua, lua_Debug *frame)
{
    (void)frame;
    bool is_slow = kv_level_at(sandbox.level)->charges_subnormals && holds_subnormal(lua);
    sandbox_charge(is_slow ? SUBNORMAL_FACTOR * INSTRUCTIONS_PER_HOOK : INSTRUCTIONS_PER_HOOK);
}

static u64 most_registers(const struct vm_prototype *function)
{
    u64 most = function->registers;
    for (int i = 0; i < function->child_count; i++)
        most = u64_max(most, most_registers(function->children[i]));
    return most;
}

/* One instruction can fill all registers of its function, without a call that could be metered. So
 * the instructions of a script with a very large function cost more. */
void count_instructions_of_chunk(lua_State *lua)
{
    const struct vm_closure *chunk = lua_topointer(lua, -1);
    int steps_each = 1 + (int)most_registers(chunk->prototype) / REGISTERS_PER_STEP;
    (void)lua_sethook(lua, charge_instructions, LUA_MASKCOUNT, INSTRUCTIONS_PER_HOOK / steps_each);
}

/* ---- tables ---- */

static u32 node_count(const struct vm_table *table)
{
    return 1U << table->node_bits;
}

static inline __attribute__((always_inline)) u32 bucket_of(const struct vm_value *key, u32 buckets)
{
    u32 odd = (buckets - 1) | 1U;
    switch (key->type) {
    case LUA_TNIL:
        return 0;
    case LUA_TSTRING:
        return key->as.string->hash & (buckets - 1);
    case LUA_TBOOLEAN:
        return (u32)key->as.boolean & (buckets - 1);
    case LUA_TNUMBER:
        return key->as.number == 0 ? 0 : (u32)(key->as.bits + (key->as.bits >> 32U)) % odd;
    default:
        return (u32)key->as.bits % odd;
    }
}

static bool is_in_array(const struct vm_table *table, const struct vm_value *key)
{
    return key->type == LUA_TNUMBER && key->as.number >= 1 && key->as.number <= table->array_size &&
           key->as.number == (int)key->as.number;
}

static inline __attribute__((always_inline)) void charge_lookup(const struct vm_table *table,
                                                                const struct vm_value *key)
{
    u64 steps = 1;
    if (!is_in_array(table, key)) {
        const struct vm_node *node = &table->nodes[bucket_of(key, node_count(table))];
        for (; node != NULL; node = node->next)
            steps++;
    }
    sandbox_charge(steps);
}

const struct vm_value *meter_luaH_get(struct vm_table *table, const struct vm_value *key)
{
    charge_lookup(table, key);
    return luaH_get(table, key);
}

const struct vm_value *meter_luaH_getnum(struct vm_table *table, int key)
{
    sandbox_charge(1); /* for the library loop that calls this */
    charge_lookup(table, &(struct vm_value){{.number = key}, LUA_TNUMBER});
    return luaH_getnum(table, key);
}

const struct vm_value *meter_luaH_getstr(struct vm_table *table, struct vm_string *key)
{
    return meter_luaH_get(table, &(struct vm_value){{.string = key}, LUA_TSTRING});
}

struct vm_value *meter_luaH_set(lua_State *lua, struct vm_table *table, const struct vm_value *key)
{
    if (sandbox_is_read_only(table))
        luaG_runerror(lua, "Attempt to modify a readonly table");
    charge_lookup(table, key);
    sandbox.inserting = table;
    struct vm_value *value = luaH_set(lua, table, key);
    sandbox.inserting = NULL;
    return value;
}

struct vm_value *meter_luaH_setnum(lua_State *lua, struct vm_table *table, int key)
{
    return meter_luaH_set(lua, table, &(struct vm_value){{.number = key}, LUA_TNUMBER});
}

struct vm_value *meter_luaH_setstr(lua_State *lua, struct vm_table *table, struct vm_string *key)
{
    return meter_luaH_set(lua, table, &(struct vm_value){{.string = key}, LUA_TSTRING});
}

/* A new node vector during an insertion means a rehash. Keys may collide only at the new size, so
 * the collisions are counted in advance, with the still empty vector as the histogram. */
void *meter_table_vector(lua_State *lua, void *block, size_t old_size, size_t size)
{
    u32 *counts = luaM_realloc_(lua, block, old_size, size);
    const struct vm_table *table = sandbox.inserting;
    if (table == NULL || block != NULL || size == 0 || size % sizeof(struct vm_node) != 0)
        return counts;
    u32 buckets = (u32)(size / sizeof(struct vm_node));
    u64 steps = (u64)table->array_size / 4 + node_count(table);
    for (u32 i = 0; i < node_count(table); i++) {
        const struct vm_node *node = &table->nodes[i];
        if (node->value.type != LUA_TNIL && !is_in_array(table, &node->key))
            steps += ++counts[bucket_of(&node->key, buckets)];
    }
    sandbox_charge(steps);
    return counts;
}

/* The key's position in the order of traversal. The table must contain it, unless it is nil. */
static u64 position_of(struct vm_table *table, const struct vm_value *key)
{
    if (key->type == LUA_TNIL)
        return 0;
    if (is_in_array(table, key))
        return (u64)key->as.number;
    const struct vm_node *node = (const void *)luaH_get(table, key);
    return (u64)table->array_size + (u64)(node - table->nodes);
}

int meter_luaH_next(lua_State *lua, struct vm_table *table, struct vm_value *key)
{
    const struct vm_value previous = *key;
    charge_lookup(table, key);
    int found = luaH_next(lua, table, key);
    if (found)
        charge_lookup(table, key);
    u64 end = found ? position_of(table, key) : (u64)table->array_size + node_count(table);
    sandbox_charge(1 + (end - position_of(table, &previous)) / 4);
    return found;
}

/* Lua's own search for a border, repeated here for the hash part so that each probe is charged. */
int meter_luaH_getn(struct vm_table *table)
{
    i64 present = table->array_size;
    i64 absent = present + 1;
    sandbox_charge(3);
    if (present > 0 && table->array[present - 1].type == LUA_TNIL)
        return luaH_getn(table);
    while (meter_luaH_getnum(table, (int)absent)->type != LUA_TNIL) {
        present = absent;
        absent *= 2;
        if (absent > INT32_MAX - 2) {
            int length = 0;
            while (meter_luaH_getnum(table, length + 1)->type != LUA_TNIL)
                length++;
            return length;
        }
    }
    while (absent - present > 1) {
        i64 middle = (present + absent) / 2;
        if (meter_luaH_getnum(table, (int)middle)->type == LUA_TNIL)
            absent = middle;
        else
            present = middle;
    }
    return (int)present;
}

/* ---- strings and numbers ---- */

int meter_luaO_str2d(const char *text, double *number)
{
    sandbox_charge(12 + strlen(text));
    return luaO_str2d(text, number);
}

int meter_strcoll(const char *one, const char *other)
{
    size_t same = 0;
    while (one[same] != '\0' && one[same] == other[same])
        same++;
    sandbox_charge(2 + same / 8);
    return (u8)one[same] - (u8)other[same];
}

double meter_pow(double base, double exponent)
{
    sandbox_charge(real_is_small_integer(exponent) ? 40 : REAL_SERIES_STEPS);
    return real_pow(base, exponent);
}

/* Free of charge, because a compiler may inline it. */
double meter_floor(double number)
{
    return real_floor(number);
}

/* Lua's formats have one conversion, at their end. */
static int print(char *to, size_t capacity, const char *format, va_list arguments)
{
    va_list copy;
    va_copy(copy, arguments);
    int size = 0;
    if (strchr("eEfgG", format[strlen(format) - 1]) != NULL) {
        double number = va_arg(copy, double);
        sandbox_charge_printing(number);
        if (capacity > VALUE_NUMBER_SIZE && strcmp(format, "%.14g") == 0)
            size = print_integer(to, number, PRINT_INTEGER_DIGITS);
    }
    va_end(copy);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    if (size == 0)
        size = vsnprintf(to, u64_min(capacity, FORMAT_ITEM_MAX), format, arguments);
#pragma GCC diagnostic pop
    sandbox_charge(size > 0 ? 3 * (u64)size : 0);
    return size;
}

int meter_sprintf(char *to, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int size = print(to, FORMAT_ITEM_MAX, format, arguments);
    va_end(arguments);
    return size;
}

int meter___sprintf_chk(char *to, int flag, size_t capacity, const char *format, ...)
{
    va_list arguments;
    (void)flag;
    va_start(arguments, format);
    int size = print(to, capacity, format, arguments);
    va_end(arguments);
    return size;
}

/* ---- calls, errors and the parser ---- */

int meter_luaD_precall(lua_State *lua, struct vm_value *function, int results)
{
    sandbox_charge(3 + (u64)lua_gettop(lua) / 4);
    return luaD_precall(lua, function, results);
}

int meter_luaD_poscall(lua_State *lua, struct vm_value *first)
{
    sandbox_charge((u64)lua_gettop(lua) / 4);
    return luaD_poscall(lua, first);
}

/* A closure's capture of a local variable walks past every captured one above it. */
void *meter_luaF_findupval(lua_State *lua, struct vm_value *local)
{
    sandbox_charge(1 + (u64)(thread_of(lua)->top - local) / 4);
    return luaF_findupval(lua, local);
}

int meter_lua_getstack(lua_State *lua, int level, lua_Debug *frame)
{
    sandbox_charge(u64_min((u32)level, LUAI_MAXCALLS) / 2);
    return lua_getstack(lua, level, frame);
}

/* Called for each error message, which scans the function's bytecode to name a variable. */
void meter_luaO_chunkid(char *to, const char *source, size_t size)
{
    sandbox_charge(20 + sandbox.call->source.size / 4);
    luaO_chunkid(to, source, size);
}

/* A name is looked up in every enclosing function. */
void meter_luaX_next(void *lexer)
{
    u64 nesting = thread_of(sandbox.lua)->nesting;
    sandbox_charge(8 + nesting * nesting / 8);
    luaX_next(lexer);
}

/* ---- cjson ---- */

void *meter_malloc(size_t size)
{
    return meter_realloc(NULL, size);
}

void *meter_realloc(void *block, size_t size)
{
    size_t *header = block != NULL ? (size_t *)block - 1 : NULL;
    size_t total = sizeof(*header) + u64_min(size, SCRIPT_HEAP_MAX);
    header = sandbox_resize(header, header != NULL ? *header : 0, total);
    *header = total;
    heap_image_note_mutable(header, total);
    return header + 1;
}

void meter_free(void *block)
{
    (void)block;
}

/* cjson reserves six bytes for each one, and adds that to the size of its buffer in an int. */
const char *meter_json_string(lua_State *lua, int index, size_t *size)
{
    const char *data = lua_tolstring(lua, index, size);
    if (size != NULL && *size > JSON_STRING_MAX)
        sandbox_abort(SCRIPT_MEMORY);
    sandbox_charge(size != NULL ? *size / 2 : 0);
    return data;
}

const char *meter_json_input(lua_State *lua, int index, size_t *size)
{
    const char *data = luaL_checklstring(lua, index, size);
    sandbox_charge(size != NULL ? *size / 2 : 0);
    return data;
}

int meter_fpconv_g_fmt(char *to, double number, int precision)
{
    sandbox_charge_printing(number);
    int size = print_integer(to, number, precision);
    return size != 0 ? size : fpconv_g_fmt(to, number, precision);
}

double meter_fpconv_strtod(const char *text, char **end)
{
    sandbox_charge(16);
    return fpconv_strtod(text, end);
}

void meter_fpconv_init(void)
{
}

const struct lconv *meter_localeconv(void)
{
    static char point[] = ".";
    static const struct lconv conventions = {.decimal_point = point};
    return &conventions;
}

void *const meter_stdin = NULL;
void *const meter_stdout = NULL;
void *const meter_stderr = NULL;
