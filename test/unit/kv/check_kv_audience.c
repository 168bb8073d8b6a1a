/* check_kv_audience.c - subscriber counts in the extended header. */
#include <stdio.h>

#include "common/memory.h"
#include "server/kv/kv_store.h"
#include "test/unit/support/unit.h"

#define WORD(text) (&(struct kv_argument){(const u8 *)(text), (u32)strlen(text)})

static const char *numbered(char name[16], u32 number)
{
    (void)snprintf(name, 16, "user:%u", number);
    return name;
}

static u32 count_of(const u8 *encoded, const struct kv_argument *channel, bool sharded)
{
    u64 steps_left = 1000;
    return kv_audience_count(encoded, channel, sharded, &steps_left);
}

static void check_prefixes(const u8 *bytes, size_t size)
{
    for (size_t cut = 1; cut <= size; cut++) {
        enum kv_command command = KV_NONE;
        u8 *prefix = memcpy(memory_alloc(cut), bytes, cut);
        ck_assert_int_eq(kv_command_decode(prefix, cut, &command, NULL, 0), cut < size ? -1 : 0);
        memory_free(prefix);
    }
}

START_TEST(encoding__keeps_the_counts_and_rejects_every_prefix)
{
    const struct kv_argument words[] = {{(const u8 *)"news", 4}, {(const u8 *)"0", 1}};
    struct kv_audience audience;
    kv_audience_init(&audience);
    kv_audience_add(&audience, &words[0], false, 7);
    kv_audience_mark_partial(&audience, true);
    const struct kv_origin origin = {
        .user = words[0], .extended = true, .audience = kv_audience_encoded(&audience)};
    u8 bytes[128];
    size_t size = kv_origin_encoded_size(&origin, words, 2);
    kv_origin_encode(&(struct kv_limits){0}, &origin, KV_EVAL, words, 2, bytes);

    const struct kv_origin found = kv_origin_of(bytes);
    ck_assert(kv_argument_equals(&found.user, &origin.user) && !found.any_session);
    ck_assert_uint_eq(kv_encoding_level(bytes), FEATURE_VOLUME);
    ck_assert_uint_eq(count_of(found.audience, &words[0], false), 7);
    ck_assert_uint_eq(count_of(found.audience, &words[1], false), 0);
    ck_assert_uint_eq(count_of(found.audience, &words[0], true), 1);
    check_prefixes(bytes, size);
}
END_TEST

START_TEST(table__counts_channels_and_patterns)
{
    struct buffer table = {};
    char name[16];
    kv_audience_table_begin(&table);
    for (u32 i = 1; i <= 100; i++)
        kv_audience_table_add_channel(&table, WORD(numbered(name, i)), i % 10 == 0, i);
    kv_audience_table_add_pattern(&table, WORD("user:?"), 1000);
    kv_audience_table_add_pattern(&table, WORD("*:[12]"), 2000);
    kv_audience_table_end(&table);
    const struct kv_origin origin = {.extended = true, .audience = table.data};
    const struct kv_argument words[] = {*WORD("return 1"), *WORD("0")};
    u8 bytes[1024];
    size_t size = kv_origin_encoded_size(&origin, words, 2);
    kv_origin_encode(&(struct kv_limits){0}, &origin, KV_EVAL, words, 2, bytes);
    buffer_deinit(&table);

    const u8 *found = kv_origin_of(bytes).audience;
    ck_assert_uint_eq(kv_encoding_level(bytes), FEATURE_EVICTION);
    for (u32 i = 1; i <= 200; i++) {
        u32 own = i <= 100 ? i : 0;
        u32 by_pattern = (i < 10 ? 1000U : 0) + (i < 3 ? 2000U : 0);
        const struct kv_argument channel = *WORD(numbered(name, i));
        ck_assert_uint_eq(count_of(found, &channel, false), (i % 10 != 0 ? own : 0) + by_pattern);
        ck_assert_uint_eq(count_of(found, &channel, true), i % 10 == 0 ? own : 0);
    }
    u64 steps_left = 2;
    (void)kv_audience_count(found, WORD("user:1"), false, &steps_left);
    ck_assert_uint_eq(steps_left, 0);
    check_prefixes(bytes, size);

    u8 *head = bytes + KV_EXTENDED_HEADER_SIZE;
    head[4] = 200; /* more channels than it has bytes for */
    ck_assert(!kv_audience_is_valid(head, size - KV_EXTENDED_HEADER_SIZE));
}
END_TEST

START_TEST(table__is_dropped_if_it_is_too_large)
{
    u32 fitting = (KV_AUDIENCE_TABLE_BYTES_MAX - KV_AUDIENCE_TABLE_HEAD) / KV_AUDIENCE_RECORD;
    for (u32 count = fitting; count <= fitting + 2; count++) {
        struct buffer table = {};
        kv_audience_table_begin(&table);
        for (u32 i = 0; i < count; i++)
            kv_audience_table_add_channel(&table, WORD("a"), false, 1);
        kv_audience_table_end(&table);
        ck_assert_int_eq(table.size > 0, count == fitting);
        buffer_deinit(&table);
    }
}
END_TEST

UNIT_MAIN("kv_audience")
