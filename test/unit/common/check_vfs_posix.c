/* check_vfs_posix.c - what only the file system of a disk does. */
#include <sys/stat.h>

#include "test/unit/support/vfs_unit.h"

START_TEST(posix_create__needs_a_directory)
{
    struct vfs *vfs;
    struct error error;
    FAILS(ERROR_MISSING, vfs_posix_create("/nowhere/at/all", &vfs, &error));
    ck_assert_str_eq(error.text, "open directory /nowhere/at/all: No such file or directory");
    ck_assert_ptr_null(vfs);
    FAILS(ERROR_IO, vfs_posix_create("/dev/null", &vfs, &error));
    vfs_posix_destroy(NULL);
}
END_TEST

START_TEST(posix_create_read_only__reads_and_cannot_change_anything)
{
    struct world world;
    world_init(&world, ON_DISK);
    struct error *error = &world.error;
    struct vfs *reader;
    struct vfs_file *file;
    char byte = 'x';
    const struct iovec piece = {&byte, 1};
    write_text(world.vfs, "a", VFS_CREATE, "kept", 0);
    OK(vfs_posix_create_read_only(world.root, &reader, error));
    FAILS(ERROR_IO, vfs_open(reader, "a", VFS_READ_WRITE, &file, error));
    FAILS(ERROR_IO, vfs_open(reader, "b", VFS_CREATE, &file, error));
    FAILS(ERROR_IO, vfs_rename(reader, "a", "b", error));
    FAILS(ERROR_IO, vfs_remove(reader, "a", error));
    FAILS(ERROR_IO, vfs_make_directory(reader, "b", error));
    OK(vfs_open(reader, "a", VFS_READ, &file, error));
    FAILS(ERROR_IO, vfs_write_at(file, &piece, 1, 0, error));
    FAILS(ERROR_IO, vfs_truncate(file, 0, error));
    vfs_close(file);
    expect_text(reader, "a", "kept");
    FAILS(ERROR_MISSING, vfs_open(reader, "b", VFS_READ, &file, error));
    OK(vfs_lock(reader, "a", error));
    FAILS(ERROR_LOCKED, vfs_lock(world.vfs, "a", error));
    vfs_posix_destroy(reader);
    world_deinit(&world);
}
END_TEST

/* Bytes that a file takes on the disk. */
static u64 place_of(const struct world *world, const char *name)
{
    char path[256];
    struct stat status;
    snprintf(path, sizeof(path), "%s/%s", world->root, name);
    ck_assert_int_eq(stat(path, &status), 0);
    return (u64)status.st_blocks * 512;
}

START_TEST(reserve__takes_its_place_on_the_disk)
{
    enum { SIZE = 300000 };
    struct world world;
    world_init(&world, ON_DISK);
    struct error *error = &world.error;
    struct vfs_file *file;
    bool reserved;
    OK(vfs_open(world.vfs, "a", VFS_CREATE, &file, error));
    OK(vfs_reserve(file, SIZE, &reserved, error));
    ck_assert(!reserved || place_of(&world, "a") >= SIZE);
    vfs_close(file);
    world_deinit(&world);
}
END_TEST

START_TEST(write_at__no_space_is_told_apart)
{
    /* The device that is always full stands in for a full disk. */
    struct vfs *vfs;
    struct error at;
    struct error *error = &at;
    OK(vfs_posix_create("/dev", &vfs, error));
    struct vfs_file *file;
    OK(vfs_open(vfs, "full", VFS_READ_WRITE, &file, error));
    struct iovec piece = {(char[]){'x'}, 1};
    FAILS(ERROR_NO_SPACE, vfs_write_at(file, &piece, 1, 0, error));
    ck_assert_str_eq(error->text, "write /dev/full: No space left on device");
    FAILS(ERROR_IO, vfs_sync(file, error)); /* a device without a disk behind it */
    vfs_close(file);
    vfs_posix_destroy(vfs);
}
END_TEST

START_TEST(lock__one_holder_of_two_servers)
{
    struct world world;
    world_init(&world, ON_DISK);
    struct error *error = &world.error;
    struct vfs *other;
    OK(vfs_posix_create(world.root, &other, error));
    FAILS(ERROR_MISSING, vfs_lock(world.vfs, "LOCK", error));
    write_text(world.vfs, "LOCK", VFS_CREATE, "", 0);
    OK(vfs_lock(world.vfs, "LOCK", error));
    FAILS(ERROR_LOCKED, vfs_lock(other, "LOCK", error));
    ck_assert_ptr_nonnull(strstr(error->text, "LOCK: another process holds it"));
    write_text(world.vfs, "LOCK", VFS_READ_WRITE, "closing another descriptor", 0);
    FAILS(ERROR_LOCKED, vfs_lock(other, "LOCK", error));
    vfs_posix_destroy(world.vfs);
    world.vfs = other;
    OK(vfs_lock(other, "LOCK", error)); /* the first holder is gone */
    world_deinit(&world);
}
END_TEST

UNIT_MAIN("vfs_posix")
