/* unwind.c - keeps the C stack of a script within SCRIPT_STACK_BYTES.
 *
 * Stock Lua calls an error handler on top of the C frames that raised the error. A handler can
 * fail in turn, 225 times, and each time leave 1,000 frames of cjson, cmsgpack or a pattern behind.
 * Those frames never return. So an error first jumps back to the innermost protected call, and the
 * handler is called from there. Lua's own stack and its count of C calls stay as they are, so
 * scripts see no difference.
 *
 * What remains on the C stack:
 *
 * - At most 225 nested calls from C to Lua (LUAI_MAXCCALLS, and an eighth more for handlers). The
 *   largest are those of table.sort, which recurses at most 31 times, of gsub and of pcall.
 * - On top of them, one function that does not call Lua: a recursion of at most 1,000 levels, or a
 *   command. The parser (200 levels) and the conversion of the result (1,000) run alone.
 *
 * A new library function must either not call Lua, also through metamethods, or have a small frame.
 * check_kv_scripts.c runs the deepest combinations on a stack of the stated size. */
#include "server/kv/lua/meter.h"

int luaD_pcall(lua_State *lua, void (*body)(lua_State *lua, void *argument), void *argument,
               ptrdiff_t top, ptrdiff_t handler);
void luaD_call(lua_State *lua, struct vm_value *function, int results);
void luaD_throw(lua_State *lua, int status);

struct protected_call {
    void (*body)(lua_State *lua, void *argument);
    void *argument;
    jmp_buf unwind;
};

static void run_protected(lua_State *lua, void *argument)
{
    struct protected_call *call = argument;
    if (setjmp(call->unwind) == 0) {
        call->body(lua, call->argument);
        return;
    }
    luaD_call(lua, sandbox.handler, 1); /* if it fails, setjmp returns once more */
    luaD_throw(lua, LUA_ERRRUN);
}

int meter_luaD_pcall(lua_State *lua, void (*body)(lua_State *lua, void *argument), void *argument,
                     ptrdiff_t top, ptrdiff_t handler)
{
    struct protected_call call = {.body = body, .argument = argument};
    jmp_buf *outer = sandbox.unwind;
    sandbox.unwind = &call.unwind;
    int status = luaD_pcall(lua, run_protected, &call, top, handler);
    sandbox.unwind = outer;
    return status;
}

/* Replaces the only luaD_call in Lua's debug module: that of luaG_errormsg, which then throws. */
void meter_call_handler(lua_State *lua, struct vm_value *handler, int results)
{
    (void)lua;
    (void)results;
    sandbox.handler = handler;
    longjmp(*sandbox.unwind, 1);
}
