/* check_snapshot_stream.c - a file that is read while it comes. */
#include "server/storage/snapshot_stream.h"

#include "common/sync.h"
#include "test/unit/support/unit.h"

enum { SIZE = 3 * SNAPSHOT_STREAM_BYTES_MAX, PIECE = 1024 * 1024 };

static u8 byte_at(u64 offset)
{
    return (u8)(offset * 31 + offset / 4099);
}

static void put(struct snapshot_stream *stream, u64 offset, u32 size)
{
    struct block *block = block_create(size);
    for (u32 i = 0; i < size; i++)
        block->data[i] = byte_at(offset + i);
    const struct span piece = {block, block->data, size};
    snapshot_stream_put(stream, &piece);
    block_release(block); /* the stream has a reference of its own */
}

static struct vfs_file *open_stream(struct snapshot_stream *stream)
{
    struct vfs_file *file;
    struct error error;
    ck_assert_int_eq(vfs_open(snapshot_stream_vfs(stream), "any", VFS_READ, &file, &error),
                     ERROR_NONE);
    return file;
}

static void must_read(struct vfs_file *file, u64 offset, size_t wanted, size_t expected)
{
    static u8 data[PIECE + 4096];
    struct error error;
    size_t got;
    ck_assert_int_eq(vfs_read_at(file, data, wanted, offset, &got, &error), ERROR_NONE);
    ck_assert_uint_eq(got, expected);
    bool same = true;
    for (size_t i = 0; i < got; i++)
        same = same && data[i] == byte_at(offset + i);
    ck_assert(same);
}

START_TEST(read_at__across_pieces_and_at_the_end)
{
    struct snapshot_stream *stream = snapshot_stream_create(1000);
    struct vfs_file *file = open_stream(stream);
    struct error error;
    u64 size;
    ck_assert_int_eq(vfs_size(file, &size, &error), ERROR_NONE);
    ck_assert_uint_eq(size, 1000); /* though nothing is there */
    for (u64 offset = 0; offset < 1000; offset += 100)
        put(stream, offset, 100);
    must_read(file, 0, 50, 50);
    must_read(file, 50, 1, 1);
    must_read(file, 150, 500, 500);
    must_read(file, 150, 250, 250); /* once more from the same place */
    must_read(file, 700, 900, 300);
    must_read(file, 1000, 10, 0);
    vfs_close(file);
    snapshot_stream_destroy(stream);
}
END_TEST

START_TEST(end__whoever_wants_more_fails)
{
    struct snapshot_stream *stream = snapshot_stream_create(1000);
    struct vfs_file *file = open_stream(stream);
    struct error error;
    u8 data[200];
    size_t got;
    put(stream, 0, 100);
    snapshot_stream_end(stream);
    must_read(file, 0, 100, 100);
    ck_assert_int_eq(vfs_read_at(file, data, 200, 0, &got, &error), ERROR_IO);
    ck_assert_ptr_nonnull(strstr(error.text, "offset 100"));
    vfs_close(file);
    snapshot_stream_destroy(stream);
}
END_TEST

static void read_all(void *argument)
{
    struct vfs_file *file = argument;
    for (u64 offset = 0; offset < SIZE; offset += PIECE / 2)
        must_read(file, offset, PIECE / 2, PIECE / 2);
    vfs_close(file);
}

/* More than fits: the one that puts waits for the one that reads, and that one for the bytes. */
START_TEST(put__waits_for_the_reader)
{
    struct snapshot_stream *stream = snapshot_stream_create(SIZE);
    struct thread reader = {0};
    struct error error;
    ck_assert_int_eq(thread_start(&reader, "reader", read_all, open_stream(stream), &error),
                     ERROR_NONE);
    for (u64 offset = 0; offset < SIZE; offset += PIECE)
        put(stream, offset, PIECE);
    thread_join(&reader);
    snapshot_stream_destroy(stream);
}
END_TEST

/* The reader has found damage, say: what comes is dropped, and nobody waits for ever. */
START_TEST(put__does_not_wait_when_nobody_reads_any_more)
{
    struct snapshot_stream *stream = snapshot_stream_create(SIZE);
    struct vfs_file *file = open_stream(stream);
    put(stream, 0, PIECE);
    vfs_close(file);
    for (u64 offset = PIECE; offset < SIZE; offset += PIECE)
        put(stream, offset, PIECE);
    snapshot_stream_destroy(stream);
}
END_TEST

UNIT_MAIN("snapshot_stream")
