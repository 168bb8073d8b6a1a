/* check_prefix_index.c - finding subscribers by the prefixes of a key. */
#include <stdio.h>

#include "server/clients/push/prefix_index.h"
#include "test/unit/support/unit.h"

static struct prefix_index prefixes;

static struct kv_argument word_of(const char *text)
{
    return (struct kv_argument){(const u8 *)text, (u32)strlen(text)};
}

static void add(struct subscriber *subscriber, u8 database, const char *text)
{
    const struct kv_argument prefix = word_of(text);
    prefix_index_add(&prefixes, subscriber, database, &prefix);
}

/* A bit for each subscriber that is found, by its distance from `first`. */
static u64 find(const struct subscriber *first, u8 database, const char *text, u32 lookups)
{
    const struct kv_argument key = word_of(text);
    struct buffer found = {0};
    u64 bits = 0;
    ck_assert_uint_eq(prefix_index_find(&prefixes, database, &key, &found), lookups);
    struct subscriber *const *subscribers = (const void *)found.data;
    for (size_t i = 0; i < found.size / sizeof(struct subscriber *); i++)
        bits += (u64)1 << (u64)(subscribers[i] - first);
    buffer_deinit(&found);
    return bits;
}

START_TEST(find__returns_every_prefix_in_the_database)
{
    static const char *const texts[] = {"", "a", "ab", "ab", "abc", "b", "a"};
    struct subscriber subscribers[ARRAY_LENGTH(texts)] = {0};
    for (size_t i = 0; i < ARRAY_LENGTH(texts); i++)
        add(&subscribers[i], i == 6, texts[i]);
    ck_assert_uint_eq(find(subscribers, 0, "ab", 4), 0xf);
    ck_assert_uint_eq(find(subscribers, 0, "", 4), 0x1);
    ck_assert_uint_eq(find(subscribers, 1, "ab", 1), 0x40);
    for (size_t i = 0; i < 3; i++)
        prefix_index_remove(&prefixes, &subscribers[i], 0);
    ck_assert_uint_eq(find(subscribers, 0, "abcd", 3), 0x18);
    for (size_t i = 3; i < ARRAY_LENGTH(texts); i++)
        prefix_index_remove(&prefixes, &subscribers[i], i == 6);
    ck_assert_mem_eq(&prefixes, &(struct prefix_index){0}, sizeof(prefixes));
}
END_TEST

START_TEST(find__takes_one_lookup_for_each_length)
{
    enum { COUNT = 1000 };
    static struct subscriber subscribers[COUNT];
    for (u32 i = 0; i < COUNT; i++) {
        char text[32];
        (void)snprintf(text, sizeof(text), "config:%u:", i);
        add(&subscribers[i], 0, text);
    }
    ck_assert_uint_eq(find(subscribers, 0, "config:12:name", 3), 1U << 12U);
    for (u32 i = 0; i < COUNT; i++)
        prefix_index_remove(&prefixes, &subscribers[i], 0);
}
END_TEST

UNIT_MAIN("prefix_index")
