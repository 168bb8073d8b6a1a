/* check_tracking_table.c - tests of server/clients/push/tracking_table.c. */
#include "server/clients/push/tracking_table.h"

#include "test/unit/support/unit.h"

static const struct kv_argument key = {(const u8 *)"k", 1};
static struct tracking_table table;
static struct tracker tracker;
static u32 key_messages;
static u32 full_messages;

static void count_message(struct tracker *to, const struct buffer *keys, u32 count)
{
    (void)to;
    (void)keys;
    key_messages += count;
    full_messages += count == 0;
}

/* Revision 7 is the client's own write, in slot 1. */
static bool wrote(struct tracker *who, u64 revision, u64 *slot)
{
    (void)who;
    *slot = 1;
    return revision == 7;
}

static bool may_read(struct tracker *who, const struct kv_argument *name)
{
    (void)who;
    (void)name;
    return true;
}

static void begin(struct tracker options)
{
    static const struct tracker_ops ops = {count_message, wrote, may_read};
    tracking_table_init(&table, kv_history_create(MIB), &ops);
    kv_history_begin(table.history, 1);
    tracker = options;
    key_messages = full_messages = 0;
    tracking_table_add(&table, &tracker);
    if (tracker.is_broadcast)
        tracking_table_add_prefix(&table, &tracker, &key);
}

static void end(void)
{
    tracking_table_remove(&table, &tracker);
    tracking_table_deinit(&table);
    kv_history_destroy(table.history);
}

static void work(void)
{
    tracking_table_work(&table, 0, UINT64_MAX);
}

static void note(u64 revision, enum kv_change_kind kind)
{
    kv_history_note(table.history,
                    &(struct kv_change){.revision = revision, .kind = kind, .key = key}, NULL);
    kv_history_publish(table.history, revision);
}

START_TEST(tracking_table_settle__an_invalidation_follows_a_read_in_flight)
{
    for (u32 broadcast = 0; broadcast < 2; broadcast++) {
        begin((struct tracker){.is_broadcast = broadcast != 0});
        tracking_table_read(&table, &tracker, &key, 0);
        note(2, KV_CHANGE_SET);
        work();
        ck_assert_uint_eq(key_messages, broadcast);
        tracking_table_read(&table, &tracker, &key, 1); /* must not hide the change from slot 0 */
        tracking_table_settle(&table, &tracker, 1);
        ck_assert_uint_eq(key_messages, broadcast + 1);
        tracking_table_settle(&table, &tracker, 2);
        ck_assert_uint_eq(key_messages, broadcast + 1);
        ck_assert_uint_eq(table.items, 1 - broadcast);
        end();
    }
}
END_TEST

START_TEST(tracking_table_work__a_replaced_state_invalidates_reads_in_flight)
{
    begin((struct tracker){0});
    tracking_table_read(&table, &tracker, &key, 0);
    kv_history_begin(table.history, 1); /* a repair keeps the revision */
    work();
    ck_assert_uint_eq(full_messages, 1);
    tracking_table_settle(&table, &tracker, 1);
    ck_assert_uint_eq(key_messages, 1);
    end();
}
END_TEST

START_TEST(tracking_table_work__compacted_changes_invalidate_everything)
{
    begin((struct tracker){0});
    for (u64 revision = 10; revision < 100000; revision++)
        note(revision, KV_CHANGE_SET);
    work();
    ck_assert_uint_eq(full_messages, 1);
    ck_assert_uint_eq(table.through, 99999);
    end();
}
END_TEST

START_TEST(tracking_table_work__a_slice_does_not_claim_half_a_revision)
{
    begin((struct tracker){0});
    for (u32 i = 0; i < 20000; i++)
        note(2, KV_CHANGE_SET);
    work();
    ck_assert_uint_eq(table.through, 1);
    ck_assert_int_eq(tracking_table_timeout_ms(&table, 0, UINT64_MAX), 0);
    work();
    ck_assert_uint_eq(table.through, 2);
    end();
}
END_TEST

START_TEST(tracking_table_work__noloop_skips_own_writes_but_not_expiry)
{
    begin((struct tracker){.skips_own = true});
    tracking_table_read(&table, &tracker, &key, 0);
    tracking_table_settle(&table, &tracker, 1);
    note(7, KV_CHANGE_SET);
    work();
    ck_assert_uint_eq(key_messages, 0);
    note(7, KV_CHANGE_ENDED);
    work();
    ck_assert_uint_eq(key_messages, 1);
    end();
}
END_TEST

START_TEST(tracking_table_work__a_stale_server_lets_nothing_stay_cached)
{
    begin((struct tracker){0});
    tracking_table_work(&table, 5, 5);
    ck_assert_uint_eq(full_messages, 1);
    tracking_table_read(&table, &tracker, &key, 0);
    tracking_table_settle(&table, &tracker, 1);
    ck_assert_uint_eq(key_messages, 1);
    end();
}
END_TEST

static void report_key(u64 revision, u64 slot)
{
    const struct kv_read_report report = {.revision = revision,
                                          .keys = {(const u8 *)"\1\0\0\0k\1\0\0\0k", 10}};
    tracking_table_read_reported(&table, &tracker, &report, slot);
}

START_TEST(tracking_table_read_reported__notices_a_change_that_preceded_the_reply)
{
    for (u64 revision = 1; revision <= 2; revision++) {
        begin((struct tracker){0});
        note(2, KV_CHANGE_SET);
        work();
        tracking_table_read(&table, &tracker, &key, 1); /* pipelined, and still in flight */
        report_key(revision, 0);
        ck_assert_uint_eq(key_messages, 0);
        tracking_table_settle(&table, &tracker, 1);
        ck_assert_uint_eq(key_messages, revision == 1);
        note(3, KV_CHANGE_SET);
        work();
        ck_assert_uint_eq(key_messages, 1);
        end();
    }
}
END_TEST

START_TEST(tracking_table_read_reported__invalidates_what_it_cannot_check)
{
    begin((struct tracker){0});
    kv_history_begin(table.history, 5);
    work();
    key_messages = full_messages = 0;
    report_key(4, 0);
    tracking_table_read_reported(&table, &tracker, &(struct kv_read_report){.revision = 5}, 1);
    tracking_table_settle(&table, &tracker, 1);
    ck_assert(key_messages == 1 && full_messages == 0);
    tracking_table_settle(&table, &tracker, 2);
    ck_assert(key_messages == 1 && full_messages == 1);
    end();
}
END_TEST

UNIT_MAIN("tracking_table")
