/* snapshot_stream.c - see snapshot_stream.h. It is a vfs of one file, so that whoever reads files
 * needs to know nothing of it. */
#include "server/storage/snapshot_stream.h"

#include <inttypes.h>

#include "common/memory.h"
#include "common/sync.h"

struct piece {
    struct piece *next;
    struct span bytes; /* holds a reference */
};

struct snapshot_stream {
    struct vfs vfs;
    struct vfs_file file;
    u64 size;          /* of the whole file, some time */
    struct mutex lock; /* a leaf */
    struct condition changed;

    /* Guarded by lock, as all below. */
    struct piece *first; /* what is there and may be read yet, oldest first */
    struct piece *last;
    u64 start; /* offset in the file of `first`, or of what comes next */
    u64 end;   /* the same behind `last` */
    u64 read;  /* where the newest read began: nothing before that is read any more */
    bool ended;
    bool closed;
};

static void drop_first_locked(struct snapshot_stream *stream)
{
    struct piece *piece = stream->first;
    stream->first = piece->next;
    stream->start += piece->bytes.size;
    span_release(&piece->bytes);
    memory_free(piece);
}

/* ---- as a file ---- */

static struct snapshot_stream *stream_of(struct vfs_file *file)
{
    return CONTAINER_OF(file, struct snapshot_stream, file);
}

static enum error_code stream_open(struct vfs *vfs, const char *path, enum vfs_open_mode mode,
                                   struct vfs_file **file, struct error *error)
{
    (void)path;
    (void)error;
    ASSERT(mode == VFS_READ);
    *file = &CONTAINER_OF(vfs, struct snapshot_stream, vfs)->file;
    return ERROR_NONE;
}

static void stream_close(struct vfs_file *file)
{
    struct snapshot_stream *stream = stream_of(file);
    mutex_lock(&stream->lock);
    stream->closed = true;
    while (stream->first != NULL)
        drop_first_locked(stream);
    condition_broadcast(&stream->changed);
    mutex_unlock(&stream->lock);
}

static enum error_code stream_size(struct vfs_file *file, u64 *size, struct error *error)
{
    (void)error;
    *size = stream_of(file)->size;
    return ERROR_NONE;
}

/* What is wanted is there. */
static void copy_locked(const struct snapshot_stream *stream, u8 *to, size_t size, u64 offset)
{
    u64 at = stream->start;
    for (const struct piece *piece = stream->first; size > 0; piece = piece->next) {
        u64 end = at + piece->bytes.size;
        if (offset < end) {
            size_t part = (size_t)u64_min(size, end - offset);
            memcpy(to, piece->bytes.data + (offset - at), part);
            to += part;
            offset += part;
            size -= part;
        }
        at = end;
    }
}

static enum error_code stream_read_at(struct vfs_file *file, void *data, size_t size, u64 offset,
                                      size_t *got, struct error *error)
{
    struct snapshot_stream *stream = stream_of(file);
    enum error_code code = ERROR_NONE;
    size = (size_t)u64_min(size, stream->size - u64_min(offset, stream->size));
    *got = 0;
    mutex_lock(&stream->lock);
    ASSERT(offset >= stream->read); /* who reads a snapshot never goes back */
    stream->read = offset;
    while (stream->first != NULL && stream->start + stream->first->bytes.size <= offset)
        drop_first_locked(stream);
    condition_broadcast(&stream->changed);
    while (stream->end < offset + size && !stream->ended)
        condition_wait(&stream->changed, &stream->lock);
    if (stream->end < offset + size) {
        code =
            error_set(error, ERROR_IO, "the snapshot stream ends at offset %" PRIu64, stream->end);
    } else {
        copy_locked(stream, data, size, offset);
        *got = size;
    }
    mutex_unlock(&stream->lock);
    return code;
}

static const struct vfs_ops stream_ops = {
    .open = stream_open, .close = stream_close, .read_at = stream_read_at, .size = stream_size};

/* ---- who puts ---- */

struct snapshot_stream *snapshot_stream_create(u64 size)
{
    struct snapshot_stream *stream = memory_alloc_zero(1, sizeof(*stream));
    stream->vfs = (struct vfs){.ops = &stream_ops, .root = "incoming snapshot"};
    stream->file.vfs = &stream->vfs;
    stream->size = size;
    mutex_init(&stream->lock);
    condition_init(&stream->changed);
    return stream;
}

void snapshot_stream_destroy(struct snapshot_stream *stream)
{
    mutex_lock(&stream->lock);
    while (stream->first != NULL)
        drop_first_locked(stream);
    mutex_unlock(&stream->lock);
    condition_deinit(&stream->changed);
    mutex_deinit(&stream->lock);
    memory_free(stream);
}

void snapshot_stream_put(struct snapshot_stream *stream, const struct span *bytes)
{
    struct piece *piece = memory_alloc(sizeof(*piece));
    *piece = (struct piece){.bytes = span_of(bytes->block, bytes->data, bytes->size)};
    mutex_lock(&stream->lock);
    while (!stream->closed && stream->end - stream->read > SNAPSHOT_STREAM_BYTES_MAX)
        condition_wait(&stream->changed, &stream->lock);
    if (stream->first != NULL)
        stream->last->next = piece;
    else
        stream->first = piece;
    stream->last = piece;
    stream->end += bytes->size;
    if (stream->closed)
        drop_first_locked(stream);
    condition_broadcast(&stream->changed);
    mutex_unlock(&stream->lock);
}

void snapshot_stream_end(struct snapshot_stream *stream)
{
    mutex_lock(&stream->lock);
    stream->ended = true;
    condition_broadcast(&stream->changed);
    mutex_unlock(&stream->lock);
}

struct vfs *snapshot_stream_vfs(struct snapshot_stream *stream)
{
    return &stream->vfs;
}
