/* check_remove_file.c - a large file goes name first, and then piece by piece. */
#include <check.h>

#include "server/storage/remove_file.h"
#include "test/unit/support/memory_vfs.h"
#include "test/unit/support/unit.h"

#define LARGE_BYTES (3 * REMOVE_PIECE_BYTES + 1000)

/* "log/old", of so many bytes of 7, all of it durable. */
static struct memory_vfs *with_file(u64 size)
{
    struct memory_vfs *memory = memory_create();
    struct error error;
    struct vfs_file *file;
    ck_assert_int_eq(vfs_make_directory(&memory->vfs, "log", &error), ERROR_NONE);
    ck_assert_int_eq(vfs_open(&memory->vfs, "log/old", VFS_CREATE, &file, &error), ERROR_NONE);
    u8 *bytes = malloc(size);
    ck_assert_ptr_nonnull(bytes);
    memset(bytes, 7, size);
    struct iovec piece = {.iov_base = bytes, .iov_len = size};
    ck_assert_int_eq(vfs_write_at(file, &piece, 1, 0, &error), ERROR_NONE);
    ck_assert_int_eq(vfs_sync(file, &error), ERROR_NONE);
    ck_assert_int_eq(vfs_sync_directory(&memory->vfs, "log", &error), ERROR_NONE);
    vfs_close(file);
    free(bytes);
    return memory;
}

static enum error_code remove_old(struct memory_vfs *memory, u64 *size)
{
    struct error error = {0};
    return remove_file(&memory->vfs, "log", "log/old", size, &error);
}

START_TEST(remove_file__after_a_power_cut_it_is_whole_or_gone)
{
    enum error_code code = ERROR_IO;
    bool whole = false, gone = false;
    for (u64 nth = 1; code != ERROR_NONE; nth++) {
        struct memory_vfs *memory = with_file(LARGE_BYTES);
        u64 size;
        memory_fault_after(memory, nth, MEMORY_POWER_CUT, ERROR_IO);
        u64 changes = memory->changes;
        (void)remove_old(memory, &size);
        if (memory->changes < changes + nth)
            code = ERROR_NONE; /* there was no such change */
        for (int keep_names = 0; keep_names <= 1; keep_names++) {
            struct memory_vfs *image = memory_crash(memory, NULL, NULL, keep_names);
            bool found = memory_find(image, "log/old") >= 0;
            if (found)
                ck_assert_uint_eq(memory_content_of(image, "log/old")->size, LARGE_BYTES);
            whole |= found;
            gone |= !found;
            memory_destroy(image);
        }
        memory_destroy(memory);
    }
    ck_assert(whole && gone);
}
END_TEST

START_TEST(remove_file__gives_back_a_piece_and_syncs)
{
    u64 before = LARGE_BYTES;
    bool ended = false;
    for (u64 nth = 1; !ended; nth++) {
        struct memory_vfs *memory = with_file(LARGE_BYTES);
        int inode = memory_find(memory, "log/old");
        u64 size;
        memory_fault_after(memory, nth, MEMORY_POWER_CUT, ERROR_IO);
        u64 changes = memory->changes;
        (void)remove_old(memory, &size);
        ended = memory->changes < changes + nth;
        ck_assert_uint_eq(size, LARGE_BYTES);
        u64 left = memory->inodes[inode].now.size;
        ck_assert_uint_le(before - left, REMOVE_PIECE_BYTES);
        ck_assert_uint_le(memory->inodes[inode].disk.size - left, REMOVE_PIECE_BYTES);
        before = left;
        memory_destroy(memory);
    }
    ck_assert_uint_le(before, REMOVE_PIECE_BYTES); /* closing it gives back the rest */
}
END_TEST

START_TEST(remove_file__a_small_one_goes_at_once)
{
    struct memory_vfs *memory = with_file(REMOVE_PIECE_BYTES);
    u64 changes = memory->changes;
    u64 size;
    ck_assert_int_eq(remove_old(memory, &size), ERROR_NONE);
    ck_assert_uint_eq(size, REMOVE_PIECE_BYTES);
    ck_assert_uint_eq(memory->changes, changes + 2); /* its name, and the directory */
    memory_destroy(memory);
}
END_TEST

START_TEST(remove_file__what_is_missing_is_gone_for_good)
{
    struct memory_vfs *memory = with_file(100);
    u64 size;
    memory_fault_after(memory, 2, MEMORY_FAIL_ONCE, ERROR_IO); /* the directory's sync */
    ck_assert_int_eq(remove_old(memory, &size), ERROR_IO);
    ck_assert_int_eq(remove_old(memory, &size), ERROR_MISSING);
    ck_assert_uint_eq(size, 0);
    struct memory_vfs *image = memory_crash(memory, NULL, NULL, false);
    ck_assert_int_eq(memory_find(image, "log/old"), -1);
    memory_destroy(image);
    memory_destroy(memory);
}
END_TEST

UNIT_MAIN("remove_file")
