/* fuzz_draw.h - draws calls of the store's commands, for the mutators of fuzz targets.
 *
 * Commands and their options come from the command table, so a new one is fuzzed without a seed. */
#ifndef MAILRAFT_TEST_FUZZ_DRAW_H
#define MAILRAFT_TEST_FUZZ_DRAW_H

#include "common/rng.h"
#include "server/kv/kv.h"

enum { DRAWN_ARGUMENTS_MAX = 16 };

/* The arguments point to static text. */
struct drawn_call {
    const struct kv_command_info *info;
    struct kv_argument arguments[DRAWN_ARGUMENTS_MAX];
    u32 count;
};

/* An upper-case word of the command's syntax; of size 0 if it has none. */
static inline struct kv_argument draw_option(struct rng *rng, const char *syntax)
{
    static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
    struct kv_argument option = {0};
    u64 seen = 0;
    for (const char *at = strpbrk(syntax, letters); at != NULL; at = strpbrk(at, letters)) {
        size_t size = strspn(at, letters);
        if (rng_chance(rng, 1, ++seen))
            option = (struct kv_argument){(const u8 *)at, (u32)size};
        at += size;
    }
    return option;
}

static inline struct drawn_call draw_call(struct rng *rng)
{
    static const char *const keys[] = {"a", "b", "c"};
    static const char *const words[] = {"a",
                                        "b",
                                        "c",
                                        "0",
                                        "1",
                                        "1",
                                        "2",
                                        "-1",
                                        "100",
                                        "0.5",
                                        "inf",
                                        "(1",
                                        "[a",
                                        "-",
                                        "+",
                                        "*",
                                        "1-1",
                                        "9223372036854775807",
                                        "return(redis.call('del','a'))"};
    struct drawn_call call = {
        .info = kv_command_info((enum kv_command)rng_range(rng, KV_NONE + 1, KV_COMMAND_END - 1))};
    u64 most = call.info->arguments_max < 0 ? DRAWN_ARGUMENTS_MAX : (u64)call.info->arguments_max;
    call.count = (u32)u64_min(most, (u64)call.info->arguments_min + rng_range(rng, 0, 3));
    ASSERT(call.count <= DRAWN_ARGUMENTS_MAX);
    for (u32 i = 0; i < call.count; i++) {
        const char *word = i == 0 && call.info->key_step > 0
                               ? keys[rng_range(rng, 0, ARRAY_LENGTH(keys) - 1)]
                               : words[rng_range(rng, 0, ARRAY_LENGTH(words) - 1)];
        const struct kv_argument option = draw_option(rng, call.info->syntax);
        call.arguments[i] = option.size > 0 && rng_chance(rng, 1, 4)
                                ? option
                                : (struct kv_argument){(const u8 *)word, (u32)strlen(word)};
    }
    return call;
}

#endif
