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

/* Random words almost never name a stream and its group, or a field, so half of these calls begin
 * well. */
static inline void draw_valid_beginning(struct rng *rng, struct drawn_call *call)
{
    static const char *const beginnings[KV_COMMAND_END][3] = {
        [KV_XADD] = {"a * b c", "a * b c", "a maxlen 2 * b c"},
        [KV_XGROUP] = {"create a b 0 mkstream", "setid a b 0", "delconsumer a b c"},
        [KV_XREADGROUP] = {"group b c streams a >", "group b a count 1 streams a a > 0",
                           "group b c streams a 0"},
        [KV_XACK] = {"a b 1000", "a b 1000-1", "a b 1000-2 1000"},
        [KV_XPENDING] = {"a b", "a b - + 2", "a b idle 1 - + 9 c"},
        [KV_XCLAIM] = {"a b a 0 1000", "a b c 1 1000-1 force", "a b c 0 1000 1000 justid"},
        [KV_XAUTOCLAIM] = {"a b a 0 0", "a b c 2 - count 1", "a b c 0 0 justid"},
        [KV_XINFO] = {"stream a full", "groups a", "consumers a b"},
        [KV_HSETEX] = {"a px 2 fields 2 a 1 b 2", "b pxat 1003 fields 1 c 1",
                       "a keepttl fields 2 b 1 c 2"},
        [KV_HGETEX] = {"a px 1 fields 1 a", "b persist fields 1 c", "a exat 2 fields 2 b c"},
        [KV_HPEXPIRE] = {"a 3 fields 2 a c", "a 0 xx fields 1 b", "b 1 lt fields 1 c"},
        [KV_HPERSIST] = {"a fields 1 a", "a fields 2 b b", "b fields 1 c"},
        [KV_HGETDEL] = {"a fields 1 a", "a fields 2 b b", "b fields 1 c"},
        [KV_HEXPIRETIME] = {"a fields 1 a", "a fields 2 b c", "b fields 1 c"},
        [KV_SETBIT] = {"a 7 1", "a 40000 1", "b 32767 0"},
        [KV_BITCOUNT] = {"a 1 -1", "a 3 40001 bit", "b -9 -1 byte"},
        [KV_BITPOS] = {"a 0 1", "a 1 3 40001 bit", "b 0 -9 -1"},
        [KV_BITOP] = {"not a b", "and a a b", "xor c a b"},
        [KV_BITFIELD] = {"a incrby i64 32765 -1", "a overflow sat set u5 #3 100 get i9 2",
                         "c set u40 0 310735817728 set u8 98424 1"}, /* a dense HyperLogLog */
        [KV_BITFIELD_RO] = {"a get u63 1", "a get i64 32761", "b get u1 #9"},
        [KV_SORT] = {"a alpha store b", "a by * get # get *->a", "b alpha get * store a"},
        [KV_SORT_RO] = {"a alpha desc", "a by *->b limit 1 2", "b by c get *"},
        [KV_OBJECT] = {"encoding a", "encoding b", "encoding c"}};
    const char *const *choices = beginnings[call->info->command];
    if (choices[0] == NULL || rng_chance(rng, 1, 2))
        return;
    u32 count = 0;
    for (const char *at = choices[rng_range(rng, 0, 2)]; *at != '\0'; at += *at == ' ') {
        size_t size = strcspn(at, " ");
        call->arguments[count++] = (struct kv_argument){(const u8 *)at, (u32)size};
        at += size;
    }
    if (count > call->count || rng_chance(rng, 3, 4))
        call->count = count;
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
        const char *word =
            i == 0 && call.info->keys[0].search == KV_SEARCH_RANGE && call.info->keys[0].first == 1
                ? keys[rng_range(rng, 0, ARRAY_LENGTH(keys) - 1)]
                : words[rng_range(rng, 0, ARRAY_LENGTH(words) - 1)];
        const struct kv_argument option = draw_option(rng, call.info->syntax);
        call.arguments[i] = option.size > 0 && rng_chance(rng, 1, 4)
                                ? option
                                : (struct kv_argument){(const u8 *)word, (u32)strlen(word)};
    }
    draw_valid_beginning(rng, &call);
    return call;
}

#endif
