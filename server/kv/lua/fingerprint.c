/* fingerprint.c - a self-test of what can differ between builds of Lua, cjson and the C library.
 *
 * Clusters store the result, so these scripts never change. tools/package/lua-fingerprints has the
 * expected values. */
#include "server/kv/lua/script.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

/* Each returns a table, with numbers as text: a reply would truncate them. */
#define BEGIN                                                                     \
    "local all = {} local function put(...) for i = 1, select('#', ...) do "      \
    "local v = select(i, ...) "                                                   \
    "all[#all + 1] = type(v) == 'number' and ('%.17g'):format(v) or tostring(v) " \
    "end end "
#define END " return all"

static const char *const probes[] = {
    /* Arithmetic. A compiler may fuse the multiplication and subtraction of `%`. */
    BEGIN "local x = 1234567891 for i = 1, 20 do x = (x * 1103515245 + 12345) % 2147483647 "
          "put(x, x / 7 % 0.1, -x % 3.3, x * 0.1 + i / 3, x ^ 0.5, x / 3 .. '') end "
          "for v = 0, 1, 0.1 do put(v) end "
          "put(math.sin(x), math.exp(1.5), math.log(x), math.fmod(x, 0.7), math.random())" END,

    /* NaN, subnormal numbers, and conversions that are out of range. */
    BEGIN "local zero, huge = 0, math.huge "
          "put(zero / zero, -(zero / zero), huge - huge, huge % 2, 1 % zero, -zero, 5e-324 * 3) "
          "for _, v in ipairs{-1.5, 2.5, 2^31, 2^32 + 1, 2^63, -2^64, huge, zero / zero} do "
          "put(('%d %x'):format(v, v), ('abc'):sub(v), ({1, 2, 3})[v], bit.tobit(v)) "
          "put(pcall(string.char, v)) end "
          "for _, s in ipairs{'0x1p4', '1e400', 'nan', ' 1 ', '1e', '9007199254740993'} do "
          "put(tonumber(s), tonumber(s, 36)) end" END,

    /* Strings, the order of tables, the heap's layout and error messages. */
    BEGIN "local t = {} for i = 1, 20 do "
          "t[i * 1.5], t['\\200k' .. i], t[('x'):rep(40) .. i], t[{}] = i, i, i, i end "
          "for k in pairs(t) do put(k) end "
          "t = {} for i = 1, 30 do t[i] = {i % 4, i} end "
          "table.sort(t, function(a, b) return a[1] < b[1] end) for i = 1, 30 do put(t[i][2]) end "
          "put(#{1, nil, 3, nil}, '\\200' < 'a', ('\\200a'):upper(), ('%q %5.2s %g'):format("
          "'\\0\\r\\200', 'abc', 1e15), function() end) "
          "put(pcall(function() return t.x.y end)) put(pcall(string.format, '%y', 1)) "
          "put(bit.rol(0x12345678, 36), bit.arshift(-256, 4), bit.bswap(0x12345678))" END,

    /* cjson. */
    BEGIN "for _, v in ipairs{1 / 3, 2^53, 1e15, math.huge, '/\\127\\200\\0', {}, {[3] = 1}, "
          "{[20] = 1}, {a = 1, b = {true, cjson.null}}} do put(pcall(cjson.encode, v)) end "
          "for _, s in ipairs{'0.1', '0x10', 'NaN', '1e999', '\"\\\\ud83d\\\\ude00\"', '[1,]', "
          "'[[]]'} do put(pcall(cjson.decode, s)) end put(cjson._VERSION)" END,
};

static void run_probe(const char *source, u32 level, struct buffer *results)
{
    char sha[SCRIPT_SHA_SIZE];
    struct script_budget budget = {.steps = MIB, .reply_bytes = MIB, .heap_bytes = MIB};
    struct script_call call = {.source = {(const u8 *)source, (u32)strlen(source)},
                               .sha = sha,
                               .level = level,
                               .budget = &budget};
    call.arguments = &call.source; /* none of them is used */
    script_sha(&call.source, sha);
    bool compiled = script_run(&call, results);
    ASSERT(compiled && budget.exceeded == SCRIPT_WITHIN_LIMITS);
    buffer_append_format(results, "%llu", (unsigned long long)budget.steps);
}

u32 script_fingerprint(u32 level)
{
    if (!kv_level_at(level)->has_scripts || !kv_level_includes(FEATURE_NEWEST, level))
        return 0;
    struct buffer results = {0};
    for (size_t i = 0; i < ARRAY_LENGTH(probes); i++)
        run_probe(probes[i], level, &results);
    u32 hash = (u32)XXH3_64bits(results.data, results.size);
    buffer_deinit(&results);
    return hash != 0 ? hash : 1;
}
