/* check_kv_footprint.c - data of any type and size that fills the derived quota takes little more
 * memory than that. Each shape runs in a process of its own. */
#include <stdio.h>

#include "common/memory_limit.h"
#include "server/kv/kv_origin.h"
#include "test/unit/support/kv_log_unit.h"

#define QUOTA (16 * MIB)

/* Commands that are repeated until the quota refuses one. In a word, N is the round, K is the same
 * modulo 1,000, and "#9" stands for nine bytes. */
static const char *const shapes[] = {
    "set N 1",
    "set N 1;expire N 9999",
    "set N #100 ex 9999",
    "set N #4096",
    "set N #4000;append N #100",
    "append K #50",
    "rpush N 1;expire N 9999",
    "rpush K #200",
    "rpush list #513",
    "hset N f 1;expire N 9999",
    "hset N a #200 b #280",
    "hset K N #100",
    "hset hash N #480",
    "sadd N 1;expire N 9999",
    "sadd set N",
    "zadd N 1 a;expire N 9999",
    "zadd K N N#60",
    "zadd zset K N",
    "xadd N 1 f 1;expire N 9999",
    "xadd K N-1 f #100",
    "xgroup create N g 0 mkstream;expire N 9999",
    "xadd N 1 f 1;xgroup create N g 0;xreadgroup group g c streams N >;expire N 9999",
    "xadd K N-1 f 1;xgroup create K g 0;xreadgroup group g c streams K >",
    "xadd s N-1 f 1;xgroup create s N $;xreadgroup group 0 N streams s >"};

/* Returns where the word ends. */
static const char *expand(const char *at, u32 round, struct buffer *word)
{
    buffer_clear(word);
    while (*at != '\0' && *at != ' ' && *at != ';') {
        char letter = *at++;
        if (letter == 'N' || letter == 'K') {
            buffer_append_format(word, "%u", letter == 'N' ? round : round % 1000);
        } else if (letter == '#') {
            char *end;
            size_t size = strtoul(at, &end, 10);
            memset(buffer_reserve(word, size), 'x', size);
            word->size += size;
            at = end;
        } else {
            buffer_append(word, &letter, 1);
        }
    }
    return at;
}

/* Applies one command, and returns where it ends. */
static const char *apply_command(const char *at, u32 round)
{
    static const struct kv_limits sizes = {KIB, MIB, MIB};
    static const struct kv_origin origin = {.extended = true, .wall_us = 1};
    static struct buffer words[ARGUMENTS_MAX];
    static u8 entry[8 * KIB];
    struct kv_argument arguments[ARGUMENTS_MAX];
    u32 count = 0;
    const struct kv_command_info *info = kv_command_find((const u8 *)at, strcspn(at, " "));
    for (at += strcspn(at, " "); *at == ' '; count++) {
        at = expand(at + 1, round, &words[count]);
        arguments[count] = (struct kv_argument){words[count].data, (u32)words[count].size};
    }
    kv_origin_encode(&sizes, &origin, info->command, arguments, count, entry);
    context.id.index++;
    store->ops->apply(store, &context, entry, kv_origin_encoded_size(&origin, arguments, count),
                      NULL);
    return at;
}

static bool is_full(void)
{
    const struct quota_usage usage = store->ops->usage(store);
    return usage.used_bytes > usage.memory_bytes;
}

START_TEST(derived_quota__bounds_resident_memory)
{
    open_store(FEATURE_NEWEST);
    store->ops->set_quota(store, &context, &(struct quota){.derived_bytes = QUOTA});
    u64 before = memory_resident_bytes();
    for (u32 round = 0; !is_full(); round++)
        for (const char *at = shapes[_i]; *at != '\0'; at += *at == ';')
            at = apply_command(at, round);
    u64 percent = (memory_resident_bytes() - before) * 100 / QUOTA;
    printf("%3u%% %s\n", (unsigned)percent, shapes[_i]);
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
    ck_assert_msg(percent <= 140, "%u%% of the quota: %s", (unsigned)percent, shapes[_i]);
#endif
    close_store();
}
END_TEST

UNIT_MAIN_TIMES(ARRAY_LENGTH(shapes), "kv_footprint")
