/* check_preparer.c - in which order segments are made and removed. What becomes of them:
 * check_storage.c and its neighbours. */
#include <check.h>
#include <unistd.h>

#include "common/clock.h"
#include "server/storage/preparer.h"
#include "test/unit/support/storage_story.h"

/* What the job did, a letter each: R a segment was removed, M one was made. */
static char done[32];

static enum error_code remove_and_note(struct vfs *vfs, const char *path, struct error *error)
{
    if (strstr(path, ".seg") != NULL)
        strcat(done, "R");
    return memory_remove(vfs, path, error);
}

static enum error_code rename_and_note(struct vfs *vfs, const char *from, const char *to,
                                       struct error *error)
{
    strcat(done, "M");
    return memory_rename(vfs, from, to, error);
}

static void make_segments(struct memory_vfs *memory, u64 count)
{
    struct error error;
    ck_assert_int_eq(vfs_make_directory(&memory->vfs, "log", &error), ERROR_NONE);
    for (u64 id = 1; id <= count; id++) {
        struct segment_info info = {.id = id, .size = SMALL_SEGMENT, .directory_id = 7};
        struct vfs_file *file;
        bool reserved;
        ck_assert_int_eq(segment_make(&memory->vfs, &info, NULL, &file, &reserved, &error),
                         ERROR_NONE);
        ck_assert_int_eq(segment_publish(&memory->vfs, id, &error), ERROR_NONE);
        vfs_close(file);
    }
}

/* Of segments 1 to 5 the first four are to go, and there is no spare. */
static void must_do(bool hurry, const char *expected)
{
    struct memory_vfs *memory = memory_create();
    static struct report report; /* threads of the storage go on with it */
    report = story_report(NULL);
    struct preparer preparer;
    struct error error;
    u64 segments = 0, disk_bytes;
    bool fills;
    make_segments(memory, 5);
    struct vfs_ops ops = memory_ops;
    ops.remove = remove_and_note;
    ops.rename = rename_and_note;
    memory->vfs.ops = &ops;
    done[0] = '\0';
    preparer_init(&preparer, &memory->vfs, &report, 7, SMALL_SEGMENT, 1, 6, 5 * SMALL_SEGMENT);
    preparer_remove_before(&preparer, 5);
    if (hurry)
        preparer_hurry(&preparer);
    ck_assert_int_eq(preparer_start(&preparer, &error), ERROR_NONE);
    while (segments != 2 || preparer_largest(&preparer) == 0)
        preparer_figures(&preparer, &segments, &disk_bytes, &fills);
    ck_assert_uint_eq(disk_bytes, 2 * SMALL_SEGMENT);
    preparer_deinit(&preparer);
    ck_assert_str_eq(done, expected);
    memory_destroy(memory);
}

START_TEST(preparer_run__removes_what_is_to_go_and_makes_a_spare)
{
    must_do(false, "RRRRM");
}
END_TEST

START_TEST(preparer_run__who_is_short_of_a_segment_waits_for_one_removal)
{
    must_do(true, "RMRRR");
}
END_TEST

enum { FAILED_REMOVALS = 5 };
static u32 removals;

static enum error_code remove_after_failures(struct vfs *vfs, const char *path, struct error *error)
{
    if (strcmp(path, "log/00000000000000000001.seg") == 0 && ++removals <= FAILED_REMOVALS)
        return error_set(error, ERROR_SYSTEM, "too many open files");
    return memory_remove(vfs, path, error);
}

/* At the log's size limit, the next segment and all writes wait for the removal. */
START_TEST(preparer_run__retries_a_failed_removal_soon_and_warns_once)
{
    struct memory_vfs *memory = memory_create();
    static struct report report;
    static char lines[4 * KIB];
    report = story_report(lines);
    struct preparer preparer;
    struct error error;
    make_segments(memory, 2);
    struct vfs_ops ops = memory_ops;
    ops.remove = remove_after_failures;
    memory->vfs.ops = &ops;
    preparer_init(&preparer, &memory->vfs, &report, 7, SMALL_SEGMENT, 1, 3, 2 * SMALL_SEGMENT);
    preparer_limit(&preparer, 2 * SMALL_SEGMENT, false);
    preparer_remove_before(&preparer, 2);
    preparer_hurry(&preparer);
    u64 deadline_ns = clock_monotonic_ns() + FAILED_REMOVALS * NS_PER_S / 2;
    ck_assert_int_eq(preparer_start(&preparer, &error), ERROR_NONE);
    while (preparer_largest(&preparer) == 0 && clock_monotonic_ns() < deadline_ns)
        (void)usleep(1000);
    ck_assert_uint_eq(preparer_largest(&preparer), SMALL_SEGMENT);
    preparer_deinit(&preparer);
    const char *warning = strstr(lines, "cannot be removed now");
    ck_assert_ptr_nonnull(warning);
    ck_assert_ptr_null(strstr(warning + 1, "cannot be removed now"));
    memory_destroy(memory);
}
END_TEST

static u32 directory_syncs;

static enum error_code sync_after_a_failure(struct vfs *vfs, const char *path, struct error *error)
{
    if (++directory_syncs == 1)
        return error_set(error, ERROR_SYSTEM, "too many open files");
    return memory_ops.sync_directory(vfs, path, error);
}

START_TEST(preparer_run__subtracts_a_segment_that_a_failed_attempt_removed)
{
    struct memory_vfs *memory = memory_create();
    static struct report report;
    report = story_report(NULL);
    struct preparer preparer;
    struct error error;
    u64 segments, disk_bytes;
    bool fills;
    make_segments(memory, 2);
    struct vfs_ops ops = memory_ops;
    ops.sync_directory = sync_after_a_failure;
    memory->vfs.ops = &ops;
    preparer_init(&preparer, &memory->vfs, &report, 7, SMALL_SEGMENT, 1, 3, 2 * SMALL_SEGMENT);
    preparer_limit(&preparer, SMALL_SEGMENT, false);
    preparer_remove_before(&preparer, 2);
    ck_assert_int_eq(preparer_start(&preparer, &error), ERROR_NONE);
    do {
        (void)usleep(1000);
        preparer_figures(&preparer, &segments, &disk_bytes, &fills);
    } while (segments != 1);
    preparer_deinit(&preparer);
    ck_assert_uint_eq(directory_syncs, 2);
    ck_assert_uint_eq(disk_bytes, SMALL_SEGMENT);
    memory_destroy(memory);
}
END_TEST

static void wait_for_stable_bytes(struct preparer *preparer, u64 bytes)
{
    u64 deadline_ns = clock_monotonic_ns() + 20 * NS_PER_S;
    while (preparer_stable_bytes(preparer) != bytes && clock_monotonic_ns() < deadline_ns)
        (void)usleep(1000);
    ck_assert_uint_eq(preparer_stable_bytes(preparer), bytes);
}

START_TEST(preparer_run__a_paused_zero_fill_is_measured_and_delays_no_removal)
{
    const u64 segment_bytes = 4 * MIB;
    struct memory_vfs *memory = memory_create();
    static struct report report;
    report = story_report(NULL);
    struct preparer preparer;
    struct error error;
    make_segments(memory, 2);
    memory->fills = true;
    preparer_init(&preparer, &memory->vfs, &report, 7, segment_bytes, 1, 3, 2 * SMALL_SEGMENT);
    ck_assert_int_eq(preparer_start(&preparer, &error), ERROR_NONE);
    u64 paused_bytes;
    while ((paused_bytes = preparer_stable_bytes(&preparer)) <= 2 * SMALL_SEGMENT)
        (void)usleep(1000);
    ck_assert_uint_lt(paused_bytes, segment_bytes);
    preparer_remove_before(&preparer, 2);
    wait_for_stable_bytes(&preparer, SMALL_SEGMENT + segment_bytes);
    preparer_deinit(&preparer);
    memory_destroy(memory);
}
END_TEST

START_TEST(preparer_run__a_retry_leaves_no_segment_uncounted_and_does_not_pause)
{
    const u64 segment_bytes = 4 * MIB;
    struct memory_vfs *memory = memory_create();
    static struct report report;
    report = story_report(NULL);
    struct preparer preparer;
    struct error error;
    make_segments(memory, 1);
    memory->fills = true;
    struct vfs_ops ops = memory_ops;
    ops.sync_directory = sync_after_a_failure;
    ops.remove = remove_and_note;
    ops.rename = rename_and_note;
    memory->vfs.ops = &ops;
    directory_syncs = 0;
    done[0] = '\0';
    preparer_init(&preparer, &memory->vfs, &report, 7, segment_bytes, 1, 2, SMALL_SEGMENT);
    ck_assert_int_eq(preparer_start(&preparer, &error), ERROR_NONE);
    bool waited;
    ck_assert_int_eq(preparer_ensure(&preparer, 1, &waited, &error), ERROR_SYSTEM);
    wait_for_stable_bytes(&preparer, SMALL_SEGMENT + segment_bytes);
    ck_assert_int_eq(preparer_shortage(&preparer), ERROR_NONE);
    preparer_deinit(&preparer);
    ck_assert_str_eq(done, "MRM");
    memory_destroy(memory);
}
END_TEST

UNIT_MAIN("preparer")
