/* check_kv_groups.c - the cost of consumer groups, and streams from before them. The replies are
 * compared with Redis in test_redis_groups.py. */
#include "server/kv/types/kv_groups.h"
#include "test/unit/support/kv_unit.h"

static struct kv_collection with_pending(struct kv_forest *forest, u64 count,
                                         struct kv_group *group)
{
    struct kv_collection stream = kv_collection_of(KV_TYPE_STREAM, forest);
    *group = (struct kv_group){.name = {(const u8 *)"g", 1}};
    kv_group_store(&stream, group);
    for (u64 i = 1; i <= count; i++)
        kv_pending_put(&stream, group->number, &(struct kv_pending){{i, 0}, 2 + i % 3, 0, 1});
    return stream;
}

static u64 work_of_operations(u64 pending_count)
{
    struct kv_forest forest = {0};
    struct kv_group group;
    struct kv_collection stream = with_pending(&forest, pending_count, &group);
    const struct kv_stream_id middle = {pending_count / 2, 0};
    forest.work = 0;
    kv_pending_put(&stream, group.number, &(struct kv_pending){middle, 9, 0, 2});
    ck_assert_uint_eq(kv_pending_count(&stream, group.number, 9), 1);
    ck_assert(kv_pending_remove(&stream, group.number, middle));
    ck_assert_uint_eq(kv_pending_count(&stream, group.number, 9), 0);
    ck_assert_uint_eq(kv_pending_count(&stream, group.number, 0), pending_count - 1);
    kv_group_remove(&stream, &group);
    ck_assert_uint_eq(kv_tree_count(&stream.index), 1); /* the totals */
    u64 work = forest.work;
    kv_collection_release(&stream);
    (void)kv_forest_free(&forest, UINT32_MAX);
    return work;
}

START_TEST(operations__do_not_visit_other_pending_entries)
{
    ck_assert_uint_lt(work_of_operations(50000), work_of_operations(10) * 11 / 10);
}
END_TEST

START_TEST(xdel__is_counted_only_from_level_9_on)
{
    struct machine *machine = kv_create();
    context.level = FEATURE_LIBRARIES;
    static const char *const commands[] = {"xadd s 1 f v", "xadd s 2 f v", "xadd s 3 f v",
                                           "xdel s 2"};
    for (size_t i = 0; i < ARRAY_LENGTH(commands); i++)
        ck_assert(run(machine, commands[i])[0] != '-');
    context.level = FEATURE_REFUSALS;
    ck_assert_ptr_nonnull(strstr(run(machine, "xinfo stream s"), "$3 0-0 $13 entries-added :2 "));
    ck_assert_str_eq(run(machine, "xdel s 3"), ":1");
    ck_assert_ptr_nonnull(strstr(run(machine, "xinfo stream s"), "$3 3-0 $13 entries-added :2 "));
    machine->ops->destroy(machine);
}
END_TEST

static void expect_consumer(struct machine *machine, u64 time_ms, const char *ending)
{
    context.time_ns = time_ms * NS_PER_MS;
    const char *reply = run(machine, "xinfo consumers s g");
    ck_assert_str_eq(strstr(reply, "idle"), ending);
}

static struct machine *with_consumer(u32 level)
{
    struct machine *machine = kv_create();
    context.level = level;
    context.time_ns = 100 * NS_PER_MS;
    static const char *const commands[] = {"xadd s 1 f v", "xadd s 2 f v", "xgroup create s g 0",
                                           "xgroup createconsumer s g c"};
    for (size_t i = 0; i < ARRAY_LENGTH(commands); i++)
        ck_assert(run(machine, commands[i])[0] != '-');
    return machine;
}

START_TEST(xinfo__a_consumer_is_active_when_it_gets_a_pending_entry)
{
    struct machine *machine = with_consumer(FEATURE_VERSIONS);
    expect_consumer(machine, 110, "idle :10 $8 inactive :-1");
    (void)run(machine, "xreadgroup group g c count 1 noack streams s >");
    expect_consumer(machine, 130, "idle :20 $8 inactive :-1");
    (void)run(machine, "xreadgroup group g c streams s >");
    expect_consumer(machine, 160, "idle :30 $8 inactive :30");
    (void)run(machine, "xreadgroup group g c streams s 0");
    expect_consumer(machine, 200, "idle :40 $8 inactive :70");
    (void)run(machine, "xclaim s g c 0 2");
    expect_consumer(machine, 250, "idle :50 $8 inactive :50");
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(xinfo__a_consumer_from_level_10_was_active_when_last_seen)
{
    struct machine *machine = with_consumer(FEATURE_VOLUME);
    expect_consumer(machine, 110, "idle :10");
    context.level = FEATURE_VERSIONS;
    expect_consumer(machine, 120, "idle :20 $8 inactive :20");
    (void)run(machine, "xreadgroup group g c streams s 0");
    expect_consumer(machine, 150, "idle :30 $8 inactive :50");
    machine->ops->destroy(machine);
}
END_TEST

static void expect_position(struct machine *machine, const char *ending)
{
    ck_assert_str_eq(strstr(run(machine, "xinfo groups s"), "entries-read"), ending);
}

static void read_entries(struct machine *machine, u32 count)
{
    while (count-- > 0)
        ck_assert_int_eq(run(machine, "xreadgroup group g c count 1 streams s >")[0], '@');
}

/* Trimming removes entries 2 to 4 before the group reads them. */
static struct machine *with_overtaken_group(u32 level)
{
    struct machine *machine = with_consumer(level);
    static const char *const commands[] = {"xreadgroup group g c count 1 streams s >",
                                           "xadd s 3 f v",
                                           "xadd s 4 f v",
                                           "xadd s 5 f v",
                                           "xadd s 6 f v",
                                           "xadd s maxlen 3 7 f v"};
    for (size_t i = 0; i < ARRAY_LENGTH(commands); i++)
        ck_assert(run(machine, commands[i])[0] != '-');
    return machine;
}

START_TEST(xinfo__the_lag_omits_trimmed_entries)
{
    struct machine *machine = with_overtaken_group(FEATURE_DUE_KEYS);
    expect_position(machine, "entries-read :1 $3 lag :3");
    read_entries(machine, 2);
    expect_position(machine, "entries-read :6 $3 lag :1");
    (void)run(machine, "xtrim s maxlen 0");
    expect_position(machine, "entries-read :6 $3 lag :0");
    (void)run(machine, "xgroup setid s g 0 entriesread 99");
    expect_position(machine, "entries-read :7 $3 lag :0");
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(xreadgroup__corrects_the_counter_of_level_11_at_the_end_of_the_stream)
{
    struct machine *machine = with_overtaken_group(FEATURE_VERSIONS);
    read_entries(machine, 3);
    expect_position(machine, "entries-read :4 $3 lag :3");
    context.level = FEATURE_DUE_KEYS;
    (void)run(machine, "xadd s 8 f v");
    read_entries(machine, 1);
    expect_position(machine, "entries-read :8 $3 lag :0");
    machine->ops->destroy(machine);
}
END_TEST

UNIT_MAIN("kv_groups")
