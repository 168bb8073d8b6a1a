/* check_vfs_memory.c - what only the file system in memory does: it has a bound. */
#include "common/sync.h"
#include "test/unit/support/vfs_unit.h"

enum { PAGE = 64 * 1024 };

static enum error_code write_one(struct vfs_file *file, u64 offset, struct error *error)
{
    struct iovec piece = {(char[]){'x'}, 1};
    return vfs_write_at(file, &piece, 1, offset, error);
}

START_TEST(write_at__is_full_at_its_bound)
{
    struct vfs *vfs = vfs_memory_create(2 * PAGE);
    struct error at;
    struct error *error = &at;
    struct vfs_file *file, *other;
    bool reserved;
    u64 size;
    OK(vfs_open(vfs, "a", VFS_CREATE, &file, error));
    OK(vfs_open(vfs, "b", VFS_CREATE, &other, error));
    OK(write_one(file, 5 * PAGE, error)); /* the hole before it takes nothing */
    OK(write_one(file, 0, error));
    FAILS(ERROR_NO_SPACE, write_one(file, PAGE, error));
    ck_assert_str_eq(error->text, "write memory/a: No space left on device");
    FAILS(ERROR_NO_SPACE, vfs_reserve(other, 1, &reserved, error));
    ck_assert(!reserved);
    OK(vfs_size(other, &size, error));
    ck_assert_uint_eq(size, 0);
    OK(write_one(file, 1, error)); /* where it has its place it can go on */

    OK(vfs_truncate(file, PAGE, error));
    OK(vfs_reserve(other, PAGE, &reserved, error));
    ck_assert(reserved);
    FAILS(ERROR_NO_SPACE, write_one(file, PAGE, error));
    OK(write_one(other, PAGE - 1, error)); /* what was reserved is there */

    OK(vfs_remove(vfs, "b", error));
    FAILS(ERROR_NO_SPACE, write_one(file, PAGE, error)); /* it is still open */
    vfs_close(other);
    OK(write_one(file, PAGE, error));
    vfs_close(file);
    vfs_memory_destroy(vfs);
    vfs_memory_destroy(NULL);
}
END_TEST

START_TEST(rename__of_directories)
{
    struct world world;
    world_init(&world, IN_MEMORY);
    struct error *error = &world.error;
    OK(vfs_make_directory(world.vfs, "a", error));
    OK(vfs_make_directory(world.vfs, "a/b", error));
    write_text(world.vfs, "a/b/c", VFS_CREATE, "text", 0);
    FAILS(ERROR_IO, vfs_rename(world.vfs, "a", "a/b/d", error)); /* into itself */
    OK(vfs_rename(world.vfs, "a/b", "e", error));
    expect_text(world.vfs, "e/c", "text");
    OK(vfs_rename(world.vfs, "e/c", "e/c", error));
    expect_text(world.vfs, "e/c", "text");
    FAILS(ERROR_EXISTS, vfs_rename(world.vfs, "a", "e", error));
    FAILS(ERROR_IO, vfs_remove(world.vfs, ".", error));
    struct vfs_file *file;
    FAILS(ERROR_IO, vfs_open(world.vfs, "e", VFS_READ, &file, error));
    world_deinit(&world); /* with what is in it */
}
END_TEST

struct writer {
    struct thread thread;
    struct vfs *vfs;
    char name[2];
};

static void write_and_remove(void *argument)
{
    enum { ROUNDS = 200 };
    struct writer *writer = argument;
    struct error error;
    for (int i = 0; i < ROUNDS; i++) {
        write_text(writer->vfs, writer->name, VFS_CREATE, writer->name, PAGE - 1);
        struct vfs_file *file;
        ck_assert_int_eq(vfs_open(writer->vfs, "shared", VFS_READ_WRITE, &file, &error), 0);
        ck_assert_int_eq(write_one(file, (u64)i, &error), ERROR_NONE);
        vfs_close(file);
        ck_assert_int_eq(vfs_remove(writer->vfs, writer->name, &error), ERROR_NONE);
    }
}

START_TEST(threads__each_has_its_files_and_all_share_one)
{
    enum { WRITERS = 4 };
    struct world world;
    world_init(&world, IN_MEMORY);
    struct error *error = &world.error;
    struct writer writers[WRITERS];
    write_text(world.vfs, "shared", VFS_CREATE, "", 0);
    for (int i = 0; i < WRITERS; i++) {
        writers[i] = (struct writer){.vfs = world.vfs, .name = {(char)('a' + i), '\0'}};
        OK(thread_start(&writers[i].thread, "writer", write_and_remove, &writers[i], error));
    }
    for (int i = 0; i < WRITERS; i++)
        thread_join(&writers[i].thread);
    struct vfs_file *file;
    u64 size;
    OK(vfs_open(world.vfs, "shared", VFS_READ, &file, error));
    OK(vfs_size(file, &size, error));
    ck_assert_uint_eq(size, 200);
    vfs_close(file);
    world_deinit(&world);
}
END_TEST

UNIT_MAIN("vfs_memory")
