/* check_kv_zsets.c - sorted sets. test_redis_collections.py compares all commands with Redis. */
#include <stdio.h>

#include "test/unit/support/kv_collection_story.h"

START_TEST(zadd__options)
{
    COLLECTION_STORY({"zadd z xx 1 a", ":0"}, {"exists z", ":0"}, {"zadd z 1 a 2 b", ":2"},
                     {"zadd z nx 5 a 3 c", ":1"}, {"zadd z gt ch 0 a 4 b 3 c", ":1"},
                     {"zadd z lt incr 1 a", "_"}, {"zincrby z 0.1 a", ",1.1000000000000001"},
                     {"zadd z 7 a x b", "-" KV_NO_FLOAT}, {"zincrby z inf c", ",inf"},
                     {"zincrby z -inf c", "-ERR resulting score is not a number (NaN)"},
                     {"zadd z -0 b", ":0"},
                     {"zmscore z a b c d", "*4 ,1.1000000000000001 ,0 ,inf _"}, {"zrank z a", ":1"},
                     {"zrevrank z b", ":2"});
}
END_TEST

START_TEST(zrange__bounds_and_limits)
{
    COLLECTION_STORY(
        {"zadd z -inf a 0 b 0 bb 0 c inf d", ":5"}, {"zcount z -inf inf", ":5"},
        {"zcount z (-inf (inf", ":3"}, {"zcount z (-0 inf", ":1"}, {"zcount z 1 0", ":0"},
        {"zrange z inf 0 byscore rev limit 1 2", "*2 $1 c $2 bb"},
        {"zrangebyscore z 0 0 limit -1 1", "*0"}, {"zrevrange z 0 1", "*2 $1 d $1 c"},
        {"zrangebylex z (b [c", "*2 $2 bb $1 c"}, {"zrangestore z z 1 3", ":3"},
        {"zremrangebylex z - (c", ":2"}, {"zremrangebyrank z 0 -1", ":1"}, {"exists z", ":0"});
}
END_TEST

START_TEST(pop__never_blocks)
{
    COLLECTION_STORY(
        {"bzpopmin z 0", "*-1"}, {"zadd z 1 a 2 b 3 c", ":3"},
        {"bzpopmin z -1", "-ERR timeout is negative"}, {"bzpopmax none z 0", "*3 $1 z $1 c ,3"},
        {"bzmpop 0 2 none z min count 5", "*2 $1 z *2 *2 $1 a ,1 *2 $1 b ,2"}, {"exists z", ":0"});
}
END_TEST

/* A fused multiply-add would give 2^-54 instead of 0. */
START_TEST(zunionstore__rounds_each_product)
{
    COLLECTION_STORY({"zadd a -1 m inf n", ":2"}, {"zadd b 0.1 m -inf n", ":2"}, {"sadd s m", ":1"},
                     {"zunionstore u 2 a b weights 1 10", ":2"}, {"zmscore u m n", "*2 ,0 ,0"},
                     {"zinterstore a 2 a s aggregate max", ":1"}, {"zscore a m", ",1"},
                     {"zdiff 2 b s", "*1 $1 n"});
}
END_TEST

START_TEST(pop__takes_the_largest_member)
{
    struct machine *machine = collection_machine();
    char command[200];
    (void)snprintf(command, sizeof(command), "zadd z 1 %0*d 2 b", (int)COLLECTION_VALUE_MAX, 0);
    ck_assert_str_eq(run_extended(machine, command), ":2");
    ck_assert_ptr_nonnull(strstr(run_extended(machine, "zpopmin z 2"), "-ERR not executed"));
    ck_assert_ptr_nonnull(strstr(run_extended(machine, "zpopmin z"), "000 ,1"));
    ck_assert_str_eq(run_extended(machine, "zcard z"), ":1");
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(cost__a_refused_command_changes_nothing)
{
    static const char *const costly[] = {"zrangestore d z 0 -1", "zunionstore d 1 z",
                                         "zdiffstore z 2 z d", "zpopmax z 150000"};
    struct machine *machine = collection_machine();
    for (u32 i = 0; i < 150000; i++) {
        char command[40];
        (void)snprintf(command, sizeof(command), "zadd z %u %u", i, i);
        (void)run_extended(machine, command);
    }
    u64 digest = machine->ops->digest(machine);
    context.level = FEATURE_LIBRARIES; /* check_kv_refusal.c has the later limits */
    for (size_t i = 0; i < ARRAY_LENGTH(costly); i++) {
        ck_assert_ptr_nonnull(strstr(run_extended(machine, costly[i]), "-ERR not executed"));
        ck_assert_uint_eq(machine->ops->digest(machine), digest);
    }
    context.level = FEATURE_QUOTAS; /* from the next level on, it pays for the one that remains */
    ck_assert_ptr_nonnull(strstr(run_extended(machine, "zremrangebyrank z 1 -1"), "-ERR not exec"));
    ck_assert_uint_eq(machine->ops->digest(machine), digest);
    ck_assert_str_eq(run_extended(machine, "zintercard 2 z z limit 10"), ":10");
    ck_assert_str_eq(run_extended(machine, "zcount z (10 149998"), ":149988");
    ck_assert_str_eq(run_extended(machine, "zremrangebyscore z -inf inf"), ":150000");
    machine->ops->destroy(machine);
}
END_TEST

UNIT_MAIN("kv_zsets")
