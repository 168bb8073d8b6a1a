/* vm.h - Lua 5.1's internal layouts and functions, for which Debian ships no headers. Private to
 * this folder. */
#ifndef MAILRAFT_KV_LUA_VM_H
#define MAILRAFT_KV_LUA_VM_H

#include "server/kv/lua/sandbox.h"

static_assert(LUA_VERSION_NUM == 501, "these layouts are those of Lua 5.1");

struct vm_object {
    struct vm_object *next;
    u8 type, marked;
};

struct vm_userdata {
    void *next;
    u8 type, marked;
    void *metatable, *environment;
    size_t size; /* of the data that follows */
};

struct vm_string {
    struct vm_string *next;
    u8 type, marked, reserved;
    u32 hash;
    size_t size;
};

union vm_payload {
    struct vm_string *string;
    double number;
    u64 bits;
    int boolean;
};

struct vm_value {
    union vm_payload as;
    int type;
};

struct vm_node {
    struct vm_value value;
    struct vm_value key;
    struct vm_node *next;
};

struct vm_table {
    void *next;
    u8 type, marked, flags, node_bits;
    struct vm_table *metatable;
    struct vm_value *array;
    struct vm_node *nodes;
    void *last_free, *gray_list;
    int array_size;
};

struct vm_strings {
    struct vm_string **buckets;
    u32 count;
    int size;
};

struct vm_global {
    struct vm_strings strings;
    void *allocator[2];
    u8 current_white; /* the collector's mark for new objects, in the low two bits */
    int sweep_position;
    struct vm_object *objects; /* all but strings */
    void *collector[5];
    struct {
        char *data;
        size_t size, capacity;
    } scratch; /* for concatenation */
};

struct vm_frame {
    struct vm_value *base, *function, *top;
    const void *instruction;
    int results, tail_calls;
};

struct vm_thread {
    void *next;
    u8 type, marked, status;
    struct vm_value *top, *base;
    struct vm_global *global;
    void *frame, *instruction, *stack_last;
    struct vm_value *stack;
    struct vm_frame *frames_end, *frames;
    int stack_size, frame_count;
    u16 nesting; /* of C calls and of syntax */
};

struct vm_local {
    struct vm_string *name;
    int scope[2];
};

struct vm_prototype {
    void *next;
    u8 type, marked;
    struct vm_value *constants;
    u32 *code;
    struct vm_prototype **children;
    int *line_numbers;
    struct vm_local *locals;
    struct vm_string **upvalue_names, *source;
    int upvalue_name_count, constant_count, code_size, line_count, child_count, local_count,
        lines[2];
    void *gray_list;
    u8 upvalues, parameters, is_vararg, registers;
};

struct vm_closure {
    void *next;
    u8 type, marked, is_c, upvalues;
    void *gray_list, *environment;
    struct vm_prototype *prototype;
};

const struct vm_value *luaH_get(struct vm_table *table, const struct vm_value *key);
const struct vm_value *luaH_getnum(struct vm_table *table, int key);
struct vm_value *luaH_set(lua_State *lua, struct vm_table *table, const struct vm_value *key);
int luaH_next(lua_State *lua, struct vm_table *table, struct vm_value *key);
int luaH_getn(struct vm_table *table);
void *luaM_realloc_(lua_State *lua, void *block, size_t old_size, size_t size);
struct vm_string *luaS_newlstr(lua_State *lua, const char *data, size_t size);
void luaS_resize(lua_State *lua, int size);
int luaO_str2d(const char *text, double *number);
void luaO_chunkid(char *to, const char *source, size_t size);
int luaD_precall(lua_State *lua, struct vm_value *function, int results);
int luaD_poscall(lua_State *lua, struct vm_value *first);
void *luaF_findupval(lua_State *lua, struct vm_value *local);
void luaG_runerror(lua_State *lua, const char *format, ...);
void luaX_next(void *lexer);
int fpconv_g_fmt(char *to, double number, int precision);
double fpconv_strtod(const char *text, char **end);

static inline const struct vm_thread *thread_of(const lua_State *lua)
{
    return (const void *)lua;
}

#endif
