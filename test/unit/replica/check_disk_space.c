/* check_disk_space.c - when the log takes a segment from the next snapshot's space. */
#include "server/replica/disk_space.h"

#include <unistd.h>

#include "server/storage/inside.h"
#include "test/unit/support/server_unit.h"

static u64 free_space(struct vfs *vfs)
{
    (void)vfs;
    return disk->space;
}

static void await_segment(void)
{
    struct preparer *preparer = &server->storage->preparer;
    preparer_hurry(preparer);
    while (preparer_largest(preparer) == 0 || preparer_stable_bytes(preparer) == 0)
        (void)usleep(1000);
}

static void spend_segment(void)
{
    await_segment();
    vfs_close(preparer_take(&server->storage->preparer).file);
}

/* Ends a pile at this time with a full log. Returns whether the log may exceed its limit. */
static bool borrows_at(u64 now_ns)
{
    server->raft.room_bytes = 0;
    server->loop_time.began_ns = now_ns;
    do {
        server->disk_space.measure_ns = 0;
        server_manage_disk_space(server);
    } while (server->disk_space.measure_ns == 0); /* a background thread was busy */
    return server->storage->preparer.limit_bytes > server->disk_space.budget.log_bytes;
}

START_TEST(server_manage_disk_space__borrows_one_segment_for_each_wait)
{
    with_kv = true;
    begin("1 1");
    await_segment();
    static struct vfs_ops ops;
    ops = memory_ops;
    ops.free_bytes = free_space;
    disk->vfs.ops = &ops;
    disk->space = 4 * server->options.segment_bytes;
    ck_assert(!borrows_at(NS_PER_S));
    spend_segment();
    ck_assert(!borrows_at(10 * NS_PER_S));
    ck_assert(borrows_at(12 * NS_PER_S));
    spend_segment();
    ck_assert(!borrows_at(12 * NS_PER_S + T_MS));
    ck_assert(borrows_at(14 * NS_PER_S + T_MS));
    end();
}
END_TEST

UNIT_MAIN("disk_space")
