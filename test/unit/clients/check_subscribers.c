/* check_subscribers.c - tests of server/clients/push/subscribers.c. */
#include "server/clients/push/subscribers.h"

#include <stdio.h>

#include "common/memory.h"
#include "common/rng.h"
#include "test/unit/support/unit.h"

enum { HEARD_MAX = 64 };

static struct kv_argument text(const char *word)
{
    return (struct kv_argument){(const u8 *)word, (u32)strlen(word)};
}

/* Who has heard, in order: a digit for each subscriber, and the pattern if there is one. */
struct heard {
    struct subscriber *first;
    char story[256];
};

static void hear(void *context, struct subscriber *subscriber, const struct kv_argument *pattern)
{
    struct heard *heard = context;
    size_t size = strlen(heard->story);
    (void)snprintf(heard->story + size, sizeof(heard->story) - size, "%d%.*s ",
                   (int)(subscriber - heard->first), pattern == NULL ? 0 : (int)pattern->size,
                   pattern == NULL ? "" : (const char *)pattern->data);
}

static const char *publish(struct subscribers *subscribers, struct subscriber *first,
                           const char *channel)
{
    static struct heard heard;
    bool missed = false;
    const struct kv_argument name = text(channel);
    heard = (struct heard){.first = first};
    u32 count = subscribers_publish(subscribers, &name, hear, &heard, &missed);
    u32 told = 0;
    for (const char *at = heard.story; *at != '\0'; at++)
        told += *at == ' ';
    ck_assert_uint_eq(count, told);
    ck_assert(!missed);
    return heard.story;
}

static void add(struct subscribers *subscribers, struct subscriber *subscriber,
                enum topic_kind kind, const char *name)
{
    const struct kv_argument word = text(name);
    ck_assert(subscribers_add(subscribers, subscriber, kind, &word));
    ck_assert(!subscribers_add(subscribers, subscriber, kind, &word));
}

START_TEST(subscribers_publish__channels_first_and_each_in_order)
{
    struct subscribers subscribers;
    struct subscriber who[3] = {0};
    subscribers_init(&subscribers);
    add(&subscribers, &who[2], TOPIC_CHANNEL, "news");
    add(&subscribers, &who[0], TOPIC_PATTERN, "n*");
    add(&subscribers, &who[0], TOPIC_CHANNEL, "news");
    add(&subscribers, &who[1], TOPIC_PATTERN, "*s");
    add(&subscribers, &who[1], TOPIC_PATTERN, "n*");
    add(&subscribers, &who[1], TOPIC_CHANNEL, "n*"); /* a channel of that very name */
    ck_assert_str_eq(publish(&subscribers, who, "news"), "2 0 0n* 1n* 1*s ");
    ck_assert_str_eq(publish(&subscribers, who, "n*"), "1 0n* 1n* ");
    ck_assert_str_eq(publish(&subscribers, who, "else"), "");
    ck_assert_uint_eq(subscribers_topics(&subscribers, TOPIC_CHANNEL), 2);
    ck_assert_uint_eq(subscribers_topics(&subscribers, TOPIC_PATTERN), 2);
    const struct kv_argument pattern = text("n*");
    ck_assert_uint_eq(subscribers_count(&subscribers, TOPIC_PATTERN, &pattern), 2);
    ck_assert(subscribers_remove(&subscribers, &who[0], TOPIC_PATTERN, &pattern));
    ck_assert(!subscribers_remove(&subscribers, &who[0], TOPIC_PATTERN, &pattern));
    ck_assert_str_eq(publish(&subscribers, who, "news"), "2 0 1n* 1*s ");
    for (int i = 0; i < 3; i++) {
        subscribers_remove_all(&subscribers, &who[i]);
        ck_assert_uint_eq(who[i].memory, 0);
    }
    ck_assert_str_eq(publish(&subscribers, who, "news"), "");
    subscribers_deinit(&subscribers);
}
END_TEST

/* Against a plain table of who listens to what. */
START_TEST(subscribers__many_that_come_and_go)
{
    enum { CLIENTS = 9, NAMES = 300, STEPS = 60000 };
    static bool listens[CLIENTS][NAMES];
    struct subscribers subscribers;
    struct subscriber who[CLIENTS] = {0};
    struct rng rng;
    rng_init(&rng, 7);
    subscribers_init(&subscribers);
    memset(listens, 0, sizeof(listens));
    for (int step = 0; step < STEPS; step++) {
        u64 client = rng_range(&rng, 0, CLIENTS - 1);
        u64 name = rng_range(&rng, 0, NAMES - 1);
        char word[16];
        (void)snprintf(word, sizeof(word), "%d", (int)name);
        const struct kv_argument argument = text(word);
        bool *is = &listens[client][name];
        if (rng_chance(&rng, 1, 2)) {
            ck_assert(subscribers_add(&subscribers, &who[client], TOPIC_CHANNEL, &argument) ==
                      !*is);
            *is = true;
        } else {
            ck_assert(subscribers_remove(&subscribers, &who[client], TOPIC_CHANNEL, &argument) ==
                      *is);
            *is = false;
        }
        u32 count = 0;
        for (int i = 0; i < CLIENTS; i++)
            count += listens[i][name];
        ck_assert_uint_eq(subscribers_count(&subscribers, TOPIC_CHANNEL, &argument), count);
    }
    for (int i = 0; i < CLIENTS; i++) {
        u32 count = 0;
        for (int name = 0; name < NAMES; name++)
            count += listens[i][name];
        ck_assert_uint_eq(who[i].count[TOPIC_CHANNEL], count);
        subscribers_remove_all(&subscribers, &who[i]);
        ck_assert_uint_eq(who[i].memory, 0);
    }
    ck_assert_uint_eq(subscribers_topics(&subscribers, TOPIC_CHANNEL), 0);
    subscribers_deinit(&subscribers);
}
END_TEST

START_TEST(subscribers_publish__a_pattern_that_takes_too_long_is_given_up)
{
    enum { SIZE = 8192 };
    struct subscribers subscribers;
    struct subscriber slow = {0};
    struct heard heard = {.first = &slow};
    char *pattern = memory_alloc_zero(1, SIZE + 1);
    char *channel = memory_alloc_zero(1, SIZE + 1);
    memset(pattern, 'a', SIZE / 2);
    pattern[0] = '*';
    pattern[SIZE / 2 - 1] = 'b';
    memset(channel, 'a', SIZE);
    subscribers_init(&subscribers);
    const struct kv_argument words = text(pattern);
    const struct kv_argument name = text(channel);
    ck_assert(subscribers_add(&subscribers, &slow, TOPIC_PATTERN, &words));
    bool missed = false;
    ck_assert_uint_eq(subscribers_publish(&subscribers, &name, hear, &heard, &missed), 0);
    ck_assert(missed);
    subscribers_remove_all(&subscribers, &slow);
    subscribers_deinit(&subscribers);
    memory_free(pattern);
    memory_free(channel);
}
END_TEST

UNIT_MAIN("subscribers")
