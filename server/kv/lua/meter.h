/* meter.h - charges for the work inside Lua that an instruction count does not see.
 *
 * One instruction can compare megabytes, walk a long hash chain or rehash a large table. link-lua
 * redirects the interpreter's calls to the functions below, which charge steps and then do the
 * work. Only calls between Lua's source files are charged: a compiler cannot inline those, so every
 * build of Lua 5.1.5 counts the same. */
#ifndef MAILRAFT_KV_LUA_METER_H
#define MAILRAFT_KV_LUA_METER_H

#include "server/kv/lua/sandbox.h"

struct vm_string;
struct vm_table;

/* Starts to charge for the instructions of the chunk on top of the stack. */
void count_instructions_of_chunk(lua_State *lua);

/* Tables. The setters also enforce that the libraries are read-only. */
const struct vm_value *meter_luaH_get(struct vm_table *table, const struct vm_value *key);
const struct vm_value *meter_luaH_getnum(struct vm_table *table, int key);
const struct vm_value *meter_luaH_getstr(struct vm_table *table, struct vm_string *key);
struct vm_value *meter_luaH_set(lua_State *lua, struct vm_table *table, const struct vm_value *key);
struct vm_value *meter_luaH_setnum(lua_State *lua, struct vm_table *table, int key);
struct vm_value *meter_luaH_setstr(lua_State *lua, struct vm_table *table, struct vm_string *key);
int meter_luaH_next(lua_State *lua, struct vm_table *table, struct vm_value *key);
int meter_luaH_getn(struct vm_table *table);
void *meter_table_vector(lua_State *lua, void *block, size_t old_size, size_t size);

/* Strings and numbers. The first is in intern.c. */
struct vm_string *meter_luaS_newlstr(lua_State *lua, const char *data, size_t size);
int meter_luaO_str2d(const char *text, double *number);
int meter_strcoll(const char *one, const char *other);
double meter_pow(double base, double exponent);
double meter_floor(double number);
/* Lua calls one of these two, depending on _FORTIFY_SOURCE. */
int meter_sprintf(char *to, const char *format, ...);
int meter___sprintf_chk(char *to, int flag, size_t capacity, const char *format, ...);

/* Calls, errors and the parser. */
int meter_luaD_precall(lua_State *lua, struct vm_value *function, int results);
int meter_luaD_poscall(lua_State *lua, struct vm_value *first);
void *meter_luaF_findupval(lua_State *lua, struct vm_value *local);
int meter_lua_getstack(lua_State *lua, int level, lua_Debug *frame);
void meter_luaO_chunkid(char *to, const char *source, size_t size);
void meter_luaX_next(void *lexer);

/* Error handlers; see unwind.c. */
int meter_luaD_pcall(lua_State *lua, void (*body)(lua_State *lua, void *argument), void *argument,
                     ptrdiff_t top, ptrdiff_t handler);
void meter_call_handler(lua_State *lua, struct vm_value *handler, int results);

/* cjson. Its buffers move into the sandbox, whose size keeps their int arithmetic from overflowing
 * (CVE-2022-24834). */
void *meter_malloc(size_t size);
void *meter_realloc(void *block, size_t size);
void meter_free(void *block);
const char *meter_json_string(lua_State *lua, int index, size_t *size);
const char *meter_json_input(lua_State *lua, int index, size_t *size);
int meter_fpconv_g_fmt(char *to, double number, int precision);
double meter_fpconv_strtod(const char *text, char **end);

/* The originals store the decimal point in variables that all threads share. Scripts always run in
 * the C locale. */
void meter_fpconv_init(void);
const struct lconv *meter_localeconv(void);

/* Only functions that scripts cannot reach use the standard streams. Debian's references to them
 * are not position-independent, and could not be linked into a shared library. */
#pragma GCC visibility push(hidden)
extern void *const meter_stdin;
extern void *const meter_stdout;
extern void *const meter_stderr;
#pragma GCC visibility pop

#endif
