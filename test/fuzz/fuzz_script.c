/* fuzz_script.c - the input is a Lua script and its ARGV[1] or, after a zero byte, the input of
 * script_driver.h. Two replicas must agree, although the first compiles the script and replies, and
 * the second does neither.
 *
 * A first byte of 1 selects the driver with error handlers. A script that begins with "--!" gets
 * the default limits, which are too slow for all inputs. */
#include "common/memory.h"
#include "common/value.h"
#include "server/kv/kv_origin.h"
#include "test/fuzz/fuzz.h"
#include "test/fuzz/script_driver.h"

static void run_at_level(const u8 *data, size_t size, u32 level)
{
    static const struct kv_limits limits = {KIB, 64 * KIB, 64 * KIB};
    static const char *const drivers[] = {
        "local bytes = ARGV[1]:sub(2) " SCRIPT_DRIVER,
        "local bytes = ARGV[1]:sub(2) " SCRIPT_DRIVER_WITH_HANDLERS};
    struct kv_origin origin = {.extended = true, .script = {KIB, 64 * KIB, 100000, MIB}};
    const struct machine_context context = {.id.index = 2, .level = level};
    struct kv_argument words[] = {{data, (u32)size}, {(const u8 *)"0", 1}, {data, (u32)size}};
    if (size > 0 && data[0] < ARRAY_LENGTH(drivers))
        words[0] =
            (struct kv_argument){(const u8 *)drivers[data[0]], (u32)strlen(drivers[data[0]])};
    if (size >= 3 && memcmp(data, "--!", 3) == 0)
        origin.script = (struct kv_script_limits){KIB, 64 * KIB, 5000000, 64 * MIB};
    size_t entry_size = kv_origin_encoded_size(&origin, words, 3);
    u8 *entry = memory_alloc(entry_size);
    struct buffer reply = {0};
    u64 digests[2];
    kv_origin_encode(&limits, &origin, KV_EVAL, words, 3, entry);
    for (u32 i = 0; i < 2; i++) {
        struct machine *store = kv_create();
        store->ops->set_seed(store, i);
        store->ops->apply(store, &context, entry, entry_size, i == 0 ? &reply : NULL);
        digests[i] = store->ops->digest(store);
        store->ops->destroy(store);
    }
    ASSERT(digests[0] == digests[1] && value_is_whole(reply.data, reply.size));
    buffer_deinit(&reply);
    memory_free(entry);
}

static void run(const u8 *data, size_t size)
{
    for (u32 level = kv_command_info(KV_EVAL)->level; level <= FEATURE_NEWEST; level++)
        run_at_level(data, size, level);
}

const struct fuzz_target fuzz_script = {
    .name = "script", .input_max = 1024, .run = run, .memory_base = 16 * MIB, .memory_each = 16};
