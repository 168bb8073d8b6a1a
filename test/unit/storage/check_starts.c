/* check_starts.c - the file `starts`: growth, corruption and a full disk. */
#include "server/storage/starts.h"

#include "test/unit/support/storage_story.h"

enum { DIRECTORY = 0x77, RECORD = 32, BLOCK = 4096, BLOCK_RECORDS = BLOCK / RECORD };

static struct memory_vfs *disk;
static struct identity metadata;
static struct starts starts;
static char lines[4096];

static u64 id_of(u64 count)
{
    return 0xabcd0000 + count;
}

static void begin(void)
{
    disk = memory_create();
    metadata = (struct identity){.directory_id = DIRECTORY};
}

static void end(void)
{
    starts_deinit(&starts);
    memory_destroy(disk);
}

/* One start of the server, as storage_open counts it. */
static void start(void)
{
    struct error error = {0};
    struct report report = story_report(lines);
    lines[0] = '\0';
    starts_deinit(&starts);
    enum error_code code = starts_open(&starts, &disk->vfs, &metadata, &report, &error);
    ck_assert_msg(code == ERROR_NONE, "%s", error.text);
    for (u32 i = IDENTITY_STARTS - 1; i > 0; i--)
        metadata.starts[i] = metadata.starts[i - 1];
    metadata.starts[0] = id_of(++metadata.start_count);
}

static void start_until_pushed_out(u64 count)
{
    while (metadata.start_count < count + IDENTITY_STARTS)
        start();
}

/* It holds the starts 1 to `last` in order, except for `lost` of them from `first_lost` on. */
static void must_hold(u64 last, u64 first_lost, u64 lost)
{
    ck_assert_uint_eq(starts.count, last - lost);
    for (u64 i = 0; i < starts.count; i++) {
        u64 count = i + 1 < first_lost ? i + 1 : i + 1 + lost;
        ck_assert_uint_eq(starts.items[i].count, count);
        ck_assert_uint_eq(starts.items[i].id, id_of(count));
    }
}

START_TEST(starts_open__grows_over_several_blocks)
{
    begin();
    for (u64 count = 0; count <= 3 * BLOCK_RECORDS; count++) {
        start_until_pushed_out(count);
        must_hold(count, 0, 0);
        ck_assert_str_eq(lines, "");
    }
    ck_assert_uint_eq(memory_content_of(disk, "starts")->size, 4 * BLOCK);
    end();
}
END_TEST

START_TEST(starts_open__skips_a_corrupt_record)
{
    for (u32 byte = 0; byte < 28; byte++) {
        begin();
        start_until_pushed_out(5);
        memory_content_of(disk, "starts")->data[2 * RECORD + byte] ^= 1;
        start_until_pushed_out(7);
        must_hold(7, 3, 1);
        end();
    }
}
END_TEST

START_TEST(starts_open__skips_an_unreadable_block)
{
    begin();
    start_until_pushed_out(10);
    memory_make_bad(disk, "starts", 0, BLOCK);
    start_until_pushed_out(12);
    must_hold(12, 1, 10);
    end();
}
END_TEST

START_TEST(starts_open__ignores_the_records_of_another_directory)
{
    begin();
    start_until_pushed_out(5);
    metadata.directory_id++;
    start_until_pushed_out(7);
    must_hold(7, 1, 5);
    end();
}
END_TEST

START_TEST(starts_open__a_full_disk_loses_nothing_until_the_spare_records_are_used)
{
    begin();
    start_until_pushed_out(BLOCK_RECORDS / 2); /* the least spare space that there ever is */
    disk->space = 0;
    for (u64 count = BLOCK_RECORDS / 2 + 1; count <= BLOCK_RECORDS + 1; count++) {
        start_until_pushed_out(count);
        must_hold(count, 0, 0);
        ck_assert_ptr_nonnull(strstr(lines, "no space to extend this file"));
    }
    disk->space = MIB;
    start_until_pushed_out(BLOCK_RECORDS + 3);
    must_hold(BLOCK_RECORDS + 3, BLOCK_RECORDS + 1, 1); /* that one was in memory only */
    ck_assert_str_eq(lines, "");
    end();
}
END_TEST

UNIT_MAIN("starts")
