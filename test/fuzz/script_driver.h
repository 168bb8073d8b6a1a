/* script_driver.h - a Lua program that turns random bytes into calls of the library functions.
 *
 * Random source text rarely compiles, so it rarely reaches the bindings. The driver reads the local
 * variable `bytes`, which a prefix must define. Results become arguments of later calls, and are
 * stored in a key so that the digest covers them.
 *
 * check_kv_scripts.c pins what these programs cost, so their text must not change. */
#ifndef MAILRAFT_TEST_FUZZ_SCRIPT_DRIVER_H
#define MAILRAFT_TEST_FUZZ_SCRIPT_DRIVER_H

#define SCRIPT_DRIVER SCRIPT_DRIVER_WITH("", "", "pcall(f, unpack(arguments))")

/* Needs feature level 8. The error handler is a drawn value, or repeats the failed call. */
#define SCRIPT_DRIVER_WITH_HANDLERS                                                             \
    SCRIPT_DRIVER_WITH(                                                                         \
        ", struct, struct, struct, struct",                                                     \
        ", 'Bc0I', '>!4bi3sd', 'c0', 'fxL', 'i9c2', 'scan', 'memory', 'usage', error, xpcall, " \
        "('['):rep(1001), ('\\145'):rep(1001), ('a?'):rep(1001)",                               \
        "(function() local left = at < 8 and 250 or draw{0, 1, 3} "                             \
        "  local function call() return f(unpack(arguments)) end "                              \
        "  local function again(e) left = left - 1 return left < 0 and e or call() end "        \
        "  local other = draw{draw(functions), draw(pool)} "                                    \
        "  return xpcall(call, draw{other, again, again, again, again, again, again, again}) "  \
        "end)()")

#define SCRIPT_DRIVER_WITH(libraries, values, call)                                               \
    "local at, functions, trace, cycle = 0, {}, {}, {} cycle[1] = cycle "                         \
    "local function draw(from) at = at + 1 return from[(bytes:byte(at) or 0) % #from + 1] end "   \
    "for _, library in ipairs{_G, string, table, math, bit, cjson, cmsgpack, redis" libraries     \
    "} do "                                                                                       \
    "  for _, f in pairs(library) do "                                                            \
    "    if type(f) == 'function' then functions[#functions + 1] = f end "                        \
    "  end "                                                                                      \
    "end "                                                                                        \
    "local pool = {0, 1, -1, 2, 0.5, 40, 2^31, -2^31, 2^31 - 1, 2^53, 1e308, 1e-320, 1/0, 0/0, "  \
    "  '', 'a', '%', '%d%s', '%5.2f%q', '(.-)%1', '[^a', '{\"a\":[1e9,null]}', '\\146\\1\\203', " \
    "  'get', 'set', 'append', 'keys', 'incrbyfloat', bytes, true, false, cjson.null, type, "     \
    "  {}, {3, 1, 2}, {'b', 'a'}, {err = 'E'}, {map = {a = 1}}, {__index = cycle}, cycle" values  \
    "} "                                                                                          \
    "while at < #bytes do "                                                                       \
    "  local f, count, arguments = draw(functions), draw{0, 1, 1, 2, 2, 3, 3, 4}, {} "            \
    "  for i = 1, count do arguments[i] = draw(pool) end "                                        \
    "  local ok, result = " call " "                                                              \
    "  if ok then pool[#pool + 1] = result end "                                                  \
    "  trace[#trace + 1] = tostring(result):sub(1, 60) "                                          \
    "end "                                                                                        \
    "redis.call('set', 'trace', table.concat(trace, ' ')) return pool[#pool]"

#endif
