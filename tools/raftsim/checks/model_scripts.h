/* model_scripts.h - the Lua scripts of simulated clients. The model implements each one in C. */
#ifndef MAILRAFT_SIM_MODEL_SCRIPTS_H
#define MAILRAFT_SIM_MODEL_SCRIPTS_H

#include "server/kv/kv.h"

enum model_script {
    MODEL_SCRIPT_SWAP,
    MODEL_SCRIPT_TAKE,
    MODEL_SCRIPT_RUNAWAY,
    MODEL_SCRIPT_RUNAWAY_LISTS,
    MODEL_SCRIPT_PACK,
    MODEL_SCRIPT_USAGE,
    MODEL_SCRIPT_SCAN,
    MODEL_SCRIPT_OVERSIZED_KEY,
    MODEL_SCRIPT_PERMISSIONS, /* the only one that runs as the client's user */
    MODEL_SCRIPT_PUBLISH,     /* the only one whose entry carries subscriber counts */
    MODEL_SCRIPT_DUE_KEYS,    /* use these two first in a transaction, and */
    MODEL_SCRIPT_DUE_FIELDS,  /* before a command that the quota can refuse */
    MODEL_SCRIPT_STRINGS,     /* grows Lua's string table while it runs */
    MODEL_SCRIPT_CONSTANTS    /* grows it while it is compiled too */
};

enum { MODEL_SCRIPT_STEPS = 10000, MODEL_NEWS_SUBSCRIBERS = 3 };

/* clang-format off */
/* The octal numbers from '000' to '577', as the elements of a Lua table. */
#define MODEL_WORDS_8(p) "'" p "0','" p "1','" p "2','" p "3','" p "4','" p "5','" p "6','" p "7',"
#define MODEL_WORDS_64(p) \
    MODEL_WORDS_8(p "0") MODEL_WORDS_8(p "1") MODEL_WORDS_8(p "2") MODEL_WORDS_8(p "3") \
    MODEL_WORDS_8(p "4") MODEL_WORDS_8(p "5") MODEL_WORDS_8(p "6") MODEL_WORDS_8(p "7")
#define MODEL_WORDS \
    MODEL_WORDS_64("0") MODEL_WORDS_64("1") MODEL_WORDS_64("2") \
    MODEL_WORDS_64("3") MODEL_WORDS_64("4") MODEL_WORDS_64("5")
/* clang-format on */

enum { MODEL_CONSTANTS = 384 };

static inline struct kv_argument model_script_source(enum model_script script)
{
    static const char *const sources[] = {
        [MODEL_SCRIPT_SWAP] = "local old = redis.call('get', KEYS[1]) "
                              "redis.call('set', KEYS[1], ARGV[1]) return old",
        [MODEL_SCRIPT_TAKE] = "local old = redis.call('get', KEYS[1]) "
                              "if old then redis.call('del', KEYS[1]) end return old",
        [MODEL_SCRIPT_RUNAWAY] = "redis.call('del', KEYS[1]) redis.call('append', KEYS[2], 'x') "
                                 "redis.call('move', KEYS[2], 1) while true do end",
        [MODEL_SCRIPT_RUNAWAY_LISTS] =
            "redis.call('rpop', KEYS[1]) redis.call('rpush', KEYS[2], 'x') "
            "while true do end",
        [MODEL_SCRIPT_PACK] = "redis.call('set', KEYS[1], struct.pack('>I2c0', #ARGV[1], ARGV[1])) "
                              "return (struct.unpack('<I2', redis.call('get', KEYS[1])))",
        [MODEL_SCRIPT_USAGE] = "local bytes = redis.call('memory', 'usage', KEYS[1]) "
                               "return bytes and math.min(bytes, redis.call('strlen', KEYS[1]))",
        /* The cursor is 2^45, the middle of its range. */
        [MODEL_SCRIPT_SCAN] = "return redis.call('scan', '35184372088832', 'match', 'api[1-9]')",
        [MODEL_SCRIPT_OVERSIZED_KEY] = "local deleted = redis.call('del', KEYS[1]) "
                                       "redis.pcall('get', ('k'):rep(2000)) return deleted",
        [MODEL_SCRIPT_PERMISSIONS] =
            "local function may(...) local reply = redis.pcall(...) "
            "return type(reply) == 'table' and reply.err and 0 or 1 end "
            "return 8 * may('get', KEYS[1]) + 4 * may('llen', 'api0') + 2 * may('ping') + "
            "may('del', KEYS[1])",
        [MODEL_SCRIPT_DUE_KEYS] =
            "for i = 1, ARGV[1] do redis.call('set', 'a' .. i, 1, ARGV[2], ARGV[3]) end",
        [MODEL_SCRIPT_DUE_FIELDS] = "for i = 1, ARGV[1] do redis.call('hsetex', 'a-' .. i % 4, "
                                    "ARGV[2], ARGV[3], 'fields', 1, 'a' .. i, 1) end",
        /* A name that is built at run time finds a key only if the string table is intact. */
        [MODEL_SCRIPT_STRINGS] =
            "local set, n = {}, 0 for i = 1, ARGV[1] do set['s' .. i] = i end "
            "for i = 1, ARGV[1] do n = n + (set['s' .. i] == i and 1 or 0) end "
            "for k, v in pairs(string) do n = n + (string[k:upper():lower()] == v and 0 or 1) end "
            "return n",
        [MODEL_SCRIPT_CONSTANTS] =
            "local set, n = {}, 0 for _, word in ipairs{" MODEL_WORDS "} do set[word] = 1 end "
            "for i = 0, ARGV[1] - 1 do n = n + (set[('%03o'):format(i)] or 0) end return n",
        [MODEL_SCRIPT_PUBLISH] =
            "return 100 * redis.call('publish', 'news', 'x') + "
            "10 * redis.call('publish', 'unlisted', 'x') + redis.call('spublish', 'news', 'x')"};
    return (struct kv_argument){(const u8 *)sources[script], (u32)strlen(sources[script])};
}

#endif
