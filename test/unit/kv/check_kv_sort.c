/* check_kv_sort.c - what SORT fixes and Redis leaves open, and its costs. The replies are compared
 * with Redis in test_redis_collections.py. */
#include "server/kv/kv_transaction.h"
#include "test/unit/support/kv_collection_story.h"
#include "test/unit/support/kv_pattern_unit.h"

START_TEST(sort__orders_ties_by_the_bytes_of_the_elements)
{
    COLLECTION_STORY({"rpush l b a B 1.0 1", ":5"}, {"mset w:b x w:a x w:B x", "+OK"},
                     {"sort_ro l by w:* alpha", "*5 $1 1 $3 1.0 $1 B $1 a $1 b"},
                     {"sort_ro l by w:* alpha desc", "*5 $1 b $1 a $1 B $3 1.0 $1 1"},
                     {"sort_ro l by none:* limit 1 2", "*2 $3 1.0 $1 B"}, {"sadd s c a d b", ":4"},
                     {"sort_ro s by nosort", "*4 $1 a $1 b $1 c $1 d"});
}
END_TEST

START_TEST(sort__may_store_over_the_keys_that_it_reads)
{
    COLLECTION_STORY({"rpush l 2 1", ":2"}, {"mset w:1 a w:2 b", "+OK"},
                     {"sort l get w:* get none:* store w:1", ":4"},
                     {"lrange w:1 0 -1", "*4 $1 a $0  $1 b $0 "}, {"sort l store l", ":2"},
                     {"lrange l 0 -1", "*2 $1 1 $1 2"}, {"sort none store l", ":0"},
                     {"exists l", ":0"});
}
END_TEST

START_TEST(sort__keeps_the_text_of_packed_numbers)
{
    COLLECTION_STORY({"sadd s 1 2 3", ":3"}, {"hset h1 0 30 1 -7", ":2"}, {"hset h2 0 4 1 8", ":2"},
                     {"hset h3 0 200", ":1"}, {"sort_ro s desc", "*3 $1 3 $1 2 $1 1"},
                     {"sort_ro s by h*->0 alpha get h*->1", "*3 _ $2 -7 $1 8"});
}
END_TEST

/* The fewest steps that let the command succeed on the list that `fill` makes. */
static u32 steps_to_sort(const char *fill, const char *command)
{
    pattern_open_store(FEATURE_NEWEST);
    pattern_queue(fill, 1);
    ck_assert_int_eq(pattern_exec()[0], '*');
    u32 refused = 1;
    u32 enough = KV_STEPS_LEAST;
    while (refused + 1 < enough) {
        pattern_limits.steps = refused + (enough - refused) / 2;
        pattern_queue(command, 1);
        *(pattern_exec()[0] == '*' ? &enough : &refused) = pattern_limits.steps;
    }
    close_store();
    return enough;
}

START_TEST(sort__is_charged_by_sizes_and_not_by_the_order)
{
    u32 steps = steps_to_sort("rpush l ... N", "sort l alpha store d");
    ck_assert_uint_eq(steps_to_sort("lpush l ... N", "sort l alpha store d"), steps);
    ck_assert_uint_gt(steps_to_sort("rpush l ... N#320", "sort l alpha limit 0 1"),
                      10 * 10 * PATTERN_WIDTH);
    ck_assert_uint_lt(steps_to_sort("rpush l ... N", "sort l by nosort limit 9 1"), 200);
}
END_TEST

UNIT_MAIN("kv_sort")
