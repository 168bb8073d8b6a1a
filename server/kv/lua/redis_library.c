/* redis_library.c - the `redis` table. The messages are those of Redis 7.0. */

/* The replacement API would load OpenSSL's configuration, which may forbid SHA-1 on some hosts. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/sha.h>

#include "server/kv/lua/libraries.h"
#include "server/kv/lua/print_integer.h"

enum { WORDS_ON_STACK = 16, LOG_WARNING = 3, REPLICATE_ALL = 3 };

void script_sha(const struct kv_argument *source, char sha[SCRIPT_SHA_SIZE])
{
    static const char digits[] = "0123456789abcdef";
    u8 digest[SHA_DIGEST_LENGTH];
    SHA_CTX state;
    (void)SHA1_Init(&state);
    (void)SHA1_Update(&state, source->data, source->size);
    (void)SHA1_Final(digest, &state);
    for (size_t i = 0; i < sizeof(digest); i++) {
        sha[2 * i] = digits[digest[i] / 16];
        sha[2 * i + 1] = digits[digest[i] % 16];
    }
}

/* Replaces the value on top of the stack by a table that holds it in this field. */
static int wrap(lua_State *lua, const char *field)
{
    lua_createtable(lua, 0, 1);
    lua_insert(lua, -2);
    lua_setfield(lua, -2, field);
    return 1;
}

static int push_error(lua_State *lua, const char *message)
{
    (void)lua_pushfstring(lua, "ERR %s", message);
    return wrap(lua, "err");
}

static int raise_error(lua_State *lua, const char *message)
{
    (void)push_error(lua, message);
    return lua_error(lua);
}

static struct kv_argument argument_at(lua_State *lua, int index)
{
    size_t size = 0;
    const char *data = lua_tolstring(lua, index, &size);
    return (struct kv_argument){(const u8 *)data, (u32)size};
}

/* Pushes the command's reply. Returns false if it is an error. */
static bool execute(lua_State *lua)
{
    int count = lua_gettop(lua);
    struct kv_argument few[WORDS_ON_STACK];
    struct kv_argument *words =
        count <= WORDS_ON_STACK ? few : sandbox_resize(NULL, 0, (size_t)count * sizeof(*words));
    if (count == 0) {
        (void)push_error(lua, "Please specify at least one argument for this redis lib call");
        return false;
    }
    for (int i = 1; i <= count; i++) {
        if (lua_type(lua, i) == LUA_TNUMBER) { /* Lua's own conversion keeps only 14 digits */
            char text[32];
            sandbox_charge_printing(lua_tonumber(lua, i));
            if (print_integer(text, lua_tonumber(lua, i), PRINT_INTEGER_DIGITS_MAX) == 0)
                (void)snprintf(text, sizeof(text), "%.17g", lua_tonumber(lua, i));
            lua_pushstring(lua, text);
            lua_replace(lua, i);
        }
        words[i - 1] = argument_at(lua, i);
        if (words[i - 1].data == NULL) {
            (void)push_error(lua, "Lua redis lib command arguments must be strings or integers");
            return false;
        }
    }
    const struct buffer *reply = sandbox.call->execute(sandbox.call->context, words, (u32)count);
    if (sandbox.budget->exceeded != SCRIPT_WITHIN_LIMITS)
        sandbox_abort(sandbox.budget->exceeded);
    (void)convert_to_lua(lua, reply->data, reply->size);
    return reply->data[0] != '-';
}

static int call(lua_State *lua)
{
    return execute(lua) ? 1 : lua_error(lua);
}

static int protected_call(lua_State *lua)
{
    (void)execute(lua);
    return 1;
}

static bool has_one_string(lua_State *lua)
{
    return lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING;
}

static int status_reply(lua_State *lua)
{
    return has_one_string(lua) ? wrap(lua, "ok")
                               : push_error(lua, "wrong number or type of arguments");
}

/* The first word is the error code; a single word gets the code ERR. */
static int error_reply(lua_State *lua)
{
    if (!has_one_string(lua))
        return push_error(lua, "wrong number or type of arguments");
    const char *message = lua_tostring(lua, 1);
    message += message[0] == '-';
    if (strchr(message, ' ') == NULL)
        return push_error(lua, message);
    lua_pushstring(lua, message);
    return wrap(lua, "err");
}

static int sha1hex(lua_State *lua)
{
    char sha[SCRIPT_SHA_SIZE];
    if (lua_gettop(lua) != 1)
        return raise_error(lua, "wrong number of arguments");
    const struct kv_argument text = argument_at(lua, 1);
    sandbox_charge(30 + text.size / 4);
    script_sha(&text, sha);
    lua_pushlstring(lua, sha, sizeof(sha));
    return 1;
}

static int write_log(lua_State *lua)
{
    if (lua_gettop(lua) < 2)
        return raise_error(lua, "redis.log() requires two arguments or more.");
    if (!lua_isnumber(lua, 1))
        return raise_error(lua, "First argument must be a number (log level).");
    i64 level = sandbox_integer(lua_tonumber(lua, 1));
    if (level < 0 || level > LOG_WARNING)
        return raise_error(lua, "Invalid debug level.");
    struct sandbox_text text = {0};
    for (int i = 2; i <= lua_gettop(lua); i++) {
        const struct kv_argument word = argument_at(lua, i);
        sandbox_append(&text, " ", i > 2 ? 1 : 0);
        sandbox_append(&text, word.data, word.size);
    }
    sandbox_charge(200);
    const struct kv_argument message = {(const u8 *)(text.size > 0 ? text.data : ""),
                                        (u32)text.size};
    sandbox.call->log(sandbox.call->context, (u32)level, &message);
    return 0;
}

static int set_protocol(lua_State *lua)
{
    if (lua_gettop(lua) != 1)
        return raise_error(lua, "redis.setresp() requires one argument.");
    i64 version = sandbox_integer(lua_tonumber(lua, 1));
    if (version != 2 && version != 3)
        return raise_error(lua, "RESP version must be 2 or 3.");
    sandbox.protocol = (u8)version;
    return 0;
}

/* Scripts written for Redis before 7.0 call this before they use TIME. */
static int replicate_commands(lua_State *lua)
{
    lua_pushboolean(lua, true);
    return 1;
}

static int set_replication(lua_State *lua)
{
    if (lua_tonumber(lua, 1) != REPLICATE_ALL)
        return raise_error(lua, "every write is replicated; only redis.REPL_ALL is supported");
    return 0;
}

void library_open_redis(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"call", call},
                                         {"pcall", protected_call},
                                         {"error_reply", error_reply},
                                         {"status_reply", status_reply},
                                         {"sha1hex", sha1hex},
                                         {"log", write_log},
                                         {"setresp", set_protocol},
                                         {"replicate_commands", replicate_commands},
                                         {"set_repl", set_replication},
                                         {NULL, NULL}};
    static const struct {
        const char *name;
        int value;
    } constants[] = {{"LOG_DEBUG", 0},
                     {"LOG_VERBOSE", 1},
                     {"LOG_NOTICE", 2},
                     {"LOG_WARNING", LOG_WARNING},
                     {"REPL_ALL", REPLICATE_ALL},
                     {"REDIS_VERSION_NUM", 0x07000f}};
    luaL_register(lua, "redis", functions);
    for (size_t i = 0; i < ARRAY_LENGTH(constants); i++) {
        lua_pushinteger(lua, constants[i].value);
        lua_setfield(lua, -2, constants[i].name);
    }
    lua_pushliteral(lua, "7.0.15");
    lua_setfield(lua, -2, "REDIS_VERSION");
}
