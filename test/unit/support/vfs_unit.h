/* vfs_unit.h - an empty file system of each kind, and short ways to write and compare files. */
#ifndef MAILRAFT_TEST_UNIT_VFS_UNIT_H
#define MAILRAFT_TEST_UNIT_VFS_UNIT_H

#include "common/vfs.h"
#include "test/unit/support/directory.h"
#include "test/unit/support/unit.h"

enum kind { ON_DISK, IN_MEMORY, KINDS };

struct world {
    char *root; /* NULL: in memory */
    struct vfs *vfs;
    struct error error;
};

UNIT_HELPER void world_init(struct world *world, int kind)
{
    world->root = kind == ON_DISK ? directory_make() : NULL;
    if (kind == ON_DISK)
        ck_assert_int_eq(vfs_posix_create(world->root, &world->vfs, &world->error), ERROR_NONE);
    else
        world->vfs = vfs_memory_create(MIB);
}

UNIT_HELPER void world_deinit(struct world *world)
{
    if (world->root == NULL) {
        vfs_memory_destroy(world->vfs);
    } else {
        vfs_posix_destroy(world->vfs);
        directory_remove(world->root);
    }
}

#define OK(call)          ck_assert_msg((call) == ERROR_NONE, "%s: %s", #call, error->text)
#define FAILS(code, call) ck_assert_int_eq((call), (code))

UNIT_HELPER void write_text(struct vfs *vfs, const char *path, enum vfs_open_mode mode,
                            const char *text, u64 offset)
{
    struct error at;
    struct error *error = &at;
    struct vfs_file *file;
    OK(vfs_open(vfs, path, mode, &file, error));
    char copy[256];
    size_t size = strlen(text);
    memcpy(copy, text, size);
    struct iovec piece = {copy, size};
    OK(vfs_write_at(file, &piece, 1, offset, error));
    OK(vfs_sync(file, error));
    vfs_close(file);
}

UNIT_HELPER void expect_text(struct vfs *vfs, const char *path, const char *text)
{
    struct error at;
    struct error *error = &at;
    struct vfs_file *file;
    OK(vfs_open(vfs, path, VFS_READ, &file, error));
    char got_text[256];
    size_t got;
    OK(vfs_read_at(file, got_text, sizeof(got_text), 0, &got, error));
    ck_assert_uint_eq(got, strlen(text));
    ck_assert_mem_eq(got_text, text, got);
    vfs_close(file);
}

#endif
