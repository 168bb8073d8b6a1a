/* check_kv_frozen_sections.c - pins the bytes of snapshot sections that the fixtures do not check.
 *
 * A data fixture opens even if their values are misread. A round trip also misses a change to both
 * the writer and the reader. Never edit the bytes of a frozen level. */
#include "server/kv/snapshot/kv_snapshot.h"
#include "test/unit/support/kv_unit.h"

enum { ANCHOR_SIZE = 25 };

/* Each section starts with its kind and size. All numbers are little-endian. */
static const u8 anchor_sections[][ANCHOR_SIZE + 1] = {[false] = "\x0c\0\0\0\x11\0\0\0"
                                                                "\x08\x07\x06\x05\x04\x03\x02\x01"
                                                                "\x18\x17\x16\x15\x14\x13\x12\x11"
                                                                "\0",
                                                      [true] = "\x0c\0\0\0\x11\0\0\0"
                                                               "\x08\x07\x06\x05\x04\x03\x02\x01"
                                                               "\x18\x17\x16\x15\x14\x13\x12\x11"
                                                               "\x01"};
static const struct machine_anchor anchor = {.time_ns = 0x0102030405060708,
                                             .date_ms = 0x1112131415161718};

static const u8 save_section[] = "\x0d\0\0\0\x18\0\0\0"
                                 "\x28\x27\x26\x25\x24\x23\x22\x21"
                                 "\x38\x37\x36\x35\x34\x33\x32\x31"
                                 "\x48\x47\x46\x45\x44\x43\x42\x41";
static const struct machine_save save = {
    .index = 0x2122232425262728, .date_s = 0x3132333435363738, .previous_s = 0x4142434445464748};

static void assert_writes(const struct kv *kv, const u8 *section, size_t size)
{
    struct buffer written = {0};
    kv_sections_write(kv, &written);
    ck_assert_uint_eq(written.size, size);
    ck_assert_mem_eq(written.data, section, size);
    buffer_deinit(&written);
}

START_TEST(anchor__has_the_bytes_of_level_10)
{
    for (u32 is_stale = 0; is_stale < ARRAY_LENGTH(anchor_sections); is_stale++) {
        struct machine *machine = kv_create();
        struct kv *kv = kv_of(machine);
        ck_assert(kv_sections_read(kv, anchor_sections[is_stale], ANCHOR_SIZE));
        const struct machine_anchor found = machine->ops->anchor(machine);
        ck_assert_uint_eq(found.time_ns, anchor.time_ns);
        ck_assert_uint_eq(found.date_ms, anchor.date_ms);
        ck_assert_uint_eq(kv->anchor_is_stale, is_stale);
        assert_writes(kv, anchor_sections[is_stale], ANCHOR_SIZE);
        machine->ops->destroy(machine);
    }
}
END_TEST

START_TEST(save__has_the_bytes_of_level_10)
{
    struct machine *machine = kv_create();
    ck_assert(kv_sections_read(kv_of(machine), save_section, sizeof(save_section) - 1));
    const struct machine_save found = machine->ops->save_request(machine);
    ck_assert_uint_eq(found.index, save.index);
    ck_assert_uint_eq(found.date_s, save.date_s);
    ck_assert_uint_eq(found.previous_s, save.previous_s);
    assert_writes(kv_of(machine), save_section, sizeof(save_section) - 1);
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(save__first_date_has_the_bytes_of_level_11)
{
    static const u8 section[] = "\x0d\0\0\0\x18\0\0\0"
                                "\0\0\0\0\0\0\0\0"
                                "\x38\x37\x36\x35\x34\x33\x32\x31"
                                "\0\0\0\0\0\0\0\0";
    struct machine *machine = kv_create();
    ck_assert(kv_sections_read(kv_of(machine), section, sizeof(section) - 1));
    const struct machine_save found = machine->ops->save_request(machine);
    ck_assert_uint_eq(found.index, 0);
    ck_assert_uint_eq(found.date_s, save.date_s);
    assert_writes(kv_of(machine), section, sizeof(section) - 1);
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(passed__has_the_bytes_of_level_12)
{
    static const u8 section[] = "\x0e\0\0\0\x10\0\0\0"
                                "\x08\x07\x06\x05\x04\x03\x02\x01"
                                "\x18\x17\x16\x15\x14\x13\x12\x11";
    struct machine *machine = kv_create();
    struct kv *kv = kv_of(machine);
    ck_assert(kv_sections_read(kv, section, sizeof(section) - 1));
    ck_assert_uint_eq(kv->passed.time_ns, anchor.time_ns);
    ck_assert_uint_eq(kv->passed.date_ms, anchor.date_ms);
    assert_writes(kv, section, sizeof(section) - 1);
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(removals__last_change_has_the_bytes_of_level_12)
{
    static const u8 sections[] = "\x08\0\0\0\x10\0\0\0"
                                 "\x38\x37\x36\x35\x34\x33\x32\x31"
                                 "\x28\x27\x26\x25\x24\x23\x22\x21"
                                 "\x0f\0\0\0\x08\0\0\0"
                                 "\x18\x17\x16\x15\x14\x13\x12\x11";
    struct machine *machine = kv_create();
    struct kv *kv = kv_of(machine);
    ck_assert(kv_sections_read(kv, sections, sizeof(sections) - 1));
    const struct kv_removal found = kv_removals_at(&kv->removals, 0);
    ck_assert_uint_eq(found.name, 0x3132333435363738);
    ck_assert_uint_eq(found.index, 0x2122232425262728);
    ck_assert_uint_eq(found.written, 0x1112131415161718);
    assert_writes(kv, sections, sizeof(sections) - 1);
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(eviction__has_the_bytes_of_level_13)
{
    static const u8 section[] = "\x10\0\0\0\x0d\0\0\0"
                                "\x02\x02\x01\x01\0"
                                "\x18\x17\x16\x15\x14\x13\x12\x11";
    struct machine *machine = kv_create();
    struct kv *kv = kv_of(machine);
    ck_assert(kv_sections_read(kv, section, sizeof(section) - 1));
    ck_assert_uint_eq(kv->eviction.chosen.policy, EVICTION_VOLATILE);
    ck_assert_uint_eq(kv->eviction.chosen.spared, 0x0102);
    ck_assert(kv->eviction.has_policy && !kv->eviction.has_databases);
    ck_assert_uint_eq(kv->eviction.mark_bytes, 0x1112131415161718);
    assert_writes(kv, section, sizeof(section) - 1);
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(lanes__have_the_bytes_of_level_13)
{
    static const u8 section[] = "\x11\0\0\0\x28\0\0\0"
                                "\x08\x07\x06\x05\x04\x03\x02\x01"
                                "\x18\x17\x16\x15\x14\x13\x12\x11"
                                "\x24\x23\x22\x21\x34\x33\x32\x31"
                                "\x48\x47\x46\x45\x44\x43\x42\x41"
                                "\x58\x57\x56\x55\x54\x53\x52\x51";
    struct machine *machine = kv_create();
    struct kv *kv = kv_of(machine);
    ck_assert(kv_sections_read(kv, section, sizeof(section) - 1));
    ck_assert_uint_eq(kv->lanes.horizon, 0x0102030405060708);
    const struct kv_lane *lane = CONTAINER_OF(kv->lanes.ages.oldest, struct kv_lane, age);
    ck_assert_uint_eq(lane->key.id, 0x1112131415161718);
    ck_assert_uint_eq(lane->epoch, 0x21222324);
    ck_assert_uint_eq(lane->position, 0x31323334);
    ck_assert_uint_eq(lane->executed, 0x4142434445464748);
    ck_assert_uint_eq(lane->used, 0x5152535455565758);
    assert_writes(kv, section, sizeof(section) - 1);
    machine->ops->destroy(machine);
}
END_TEST

/* Set 27 and the hash are those of the channel "c". */
START_TEST(messages__have_the_bytes_of_level_13)
{
    static const u8 section[] = "\x12\0\0\0\x20\0\0\0"
                                "\x1b\x01\x08\x07\x06\x05\x04\x03\x02\x01"
                                "\x18\x17\x16\x15\x14\x13\x12\x11"
                                "\x1b\xf8\xb9\x46\x9a\x21\x40\x8c"
                                "\x01\0\0\0\x01"
                                "c";
    const struct kv_argument channel = {(const u8 *)"c", 1};
    struct machine *machine = kv_create();
    struct kv *kv = kv_of(machine);
    ck_assert(kv_sections_read(kv, section, sizeof(section) - 1));
    const struct kv_channels *channels = &kv->messages.channels;
    ck_assert_uint_eq(kv->messages.count, 0x1112131415161718);
    ck_assert(kv_channels_may_have(channels, &channel, true, kv->messages.count - 1));
    ck_assert(kv_channels_may_have(channels, &channel, false, 0x0102030405060707));
    ck_assert(!kv_channels_may_have(channels, &channel, false, 0x0102030405060708));
    assert_writes(kv, section, sizeof(section) - 1);
    machine->ops->destroy(machine);
}
END_TEST

/* The users are in order of name, so "default" is the last. */
START_TEST(user_messages__have_the_bytes_of_level_13)
{
    static const u8 section[] = "\x13\0\0\0\x18\0\0\0"
                                "\x01\0\0\0\0\0\0\0"
                                "\x02\0\0\0\0\0\0\0"
                                "\0\0\0\0\0\0\0\0";
    struct machine *machine = kv_create();
    struct buffer written = {};
    (void)run(machine, "raft.publish c m");
    ck_assert_str_eq(run(machine, "raft.user set ann on"), "+OK");
    (void)run(machine, "raft.publish c m");
    ck_assert_str_eq(run(machine, "raft.user set bob on"), "+OK");
    kv_sections_write(kv_of(machine), &written);
    ck_assert_mem_eq(written.data + written.size - (sizeof(section) - 1), section,
                     sizeof(section) - 1);
    buffer_deinit(&written);
    machine->ops->destroy(machine);
}
END_TEST

static_assert(KV_ORIGIN_REPORTS_READS == 4, "frozen at level 12");
static_assert(EVICTION_ALL_KEYS == 1 && KV_LANES_MAX == 65536, "frozen at level 13");

UNIT_MAIN("kv_frozen_sections")
