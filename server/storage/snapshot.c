/* snapshot.c - files that hold the machine's state as of one entry.
 *
 * A snapshot is `snapshots/` + 20 decimal digits of the last entry's index + `-` + 20 of its term +
 * `.snap`. All numbers are little-endian. The file is a head, blocks, and an end, one after the
 * other without a gap.
 *
 * Head:
 *
 *   offset size
 *        0    8  magic "mrSNAPSH"
 *        8    4  crc32c of bytes 12 .. 127
 *       12    4  format version, 1 to 3
 *       16    8  index of the last entry that the state includes, 1 and up
 *       24    8  term of that entry, 1 and up
 *       32    8  time of that entry in ns; no entry behind it has an earlier one
 *       40    8  index of the entry that the configuration came in, 1 and up, at most the last's
 *       48   64  cluster id, NUL-terminated and filled up with NULs, or at the end with a
 *                backup's date (common/backup_date.h)
 *      112    4  size of the configuration, at most 65,536
 *      116    4  crc32c of the configuration
 *      120    4  size of the sessions, at most 4,096; before version 3: zero
 *      124    4  crc32c of the sessions; before version 3: zero
 *      128    -  the configuration, in the form of rules/membership/configuration.h
 *        -    -  the sessions, in the form of rules/requests/sessions.h
 *
 * Version 2 differs only in that its configuration is one that can change (feature level 2). It is
 * there for older programs: these refuse to start on it. By the configuration alone they would take
 * the snapshot for damaged, and the log behind it for useless. For the same reason a configuration
 * whose checksum is right, and which cannot be read, is no damage: a newer program has written it.
 * Version 3 is written when there are sessions.
 *
 * Block: size of its data, 1 .. 262,144 (4 bytes), crc32c of the data (4), the data. The data of
 * all blocks, one after the other, are what the machine gave; only the machine knows their form.
 *
 * End, 32 bytes:
 *
 *        0    4  zero: no block
 *        4    4  magic "mrSE"
 *        8    8  bytes of data in all blocks
 *       16    8  size of the file
 *       24    4  zero
 *       28    4  crc32c of all of the file before these four bytes
 *
 * A snapshot is valid if and only if all of this holds and nothing follows the end. Each block has
 * a checksum of its own so that nothing damaged is ever handed on, and damage has a place; the one
 * at the end names the file, together with index, term and size: followers that receive it know by
 * these whether a piece belongs to what they have. It would not, if the other checksums stood
 * behind what they are of: a CRC goes on from bytes that their own CRC follows as from any others
 * of that length, so that nothing of them would be left in it. Hence each stands in front.
 *
 * Writing. The file is made as `new.tmp`, or `received.tmp` when it comes from a leader; synced;
 * renamed; and the directory is synced (snapshot_draft.h). A crash before the rename leaves a file
 * without a name of its own, which snapshot_clean removes. */
#include "server/storage/snapshot.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/crc32c.h"
#include "common/crc32c_join.h"
#include "common/memory.h"
#include "common/sync.h"
#include "server/storage/data_files.h"
#include "server/storage/remove_file.h"
#include "server/storage/snapshot_draft.h"
#include "server/storage/snapshot_scan.h"
#include "server/storage/snapshot_stream.h"

static const char directory[] = DATA_SNAPSHOTS;
static const char new_path[] = DATA_SNAPSHOTS "/new.tmp";
static const char received_path[] = DATA_SNAPSHOTS "/received.tmp";

enum {
    DIGITS = 20,
    PIECE_SIZE_MAX = 1024 * 1024 /* read at once */
};

/* ---- names ---- */

void snapshot_path(struct entry_id last, char path[SNAPSHOT_PATH_SIZE])
{
    snprintf(path, SNAPSHOT_PATH_SIZE, "%s/%0*" PRIu64 "-%0*" PRIu64 ".snap", directory, DIGITS,
             last.index, DIGITS, last.term);
}

static bool digits_parse(const char *text, u64 *number)
{
    u64 value = 0;
    for (int i = 0; i < DIGITS; i++) {
        if (text[i] < '0' || text[i] > '9')
            return false;
        u64 digit = (u64)(text[i] - '0');
        if (value > (UINT64_MAX - digit) / 10)
            return false;
        value = value * 10 + digit;
    }
    *number = value;
    return value > 0;
}

bool snapshot_name_parse(const char *name, struct entry_id *last)
{
    return strlen(name) == 2 * DIGITS + strlen("-.snap") && digits_parse(name, &last->index) &&
           name[DIGITS] == '-' && digits_parse(name + DIGITS + 1, &last->term) &&
           strcmp(name + 2 * DIGITS + 1, ".snap") == 0;
}

/* ---- writing ---- */

struct snapshot_writer {
    struct snapshot_draft draft;
    struct entry_id last;
    u64 state_bytes;
    struct buffer block; /* head and data of the block that is being filled */
};

static enum error_code write_head(struct snapshot_writer *writer, const struct snapshot_head *head,
                                  struct error *error)
{
    u8 bytes[SNAPSHOT_HEAD_SIZE];
    struct buffer configuration;
    struct buffer sessions;
    buffer_init(&configuration);
    buffer_init(&sessions);
    configuration_encode(&head->configuration, &configuration);
    sessions_encode(&head->sessions, &sessions);
    ASSERT(configuration.size <= SNAPSHOT_CONFIGURATION_MAX);
    ASSERT(sessions.size <= SNAPSHOT_SESSIONS_MAX);
    snapshot_head_encode(head, &configuration, &sessions, bytes);
    enum error_code code = snapshot_draft_write(&writer->draft, bytes, SNAPSHOT_HEAD_SIZE, error);
    if (code == ERROR_NONE)
        code = snapshot_draft_write(&writer->draft, configuration.data, configuration.size, error);
    if (code == ERROR_NONE && sessions.size > 0)
        code = snapshot_draft_write(&writer->draft, sessions.data, sessions.size, error);
    buffer_deinit(&sessions);
    buffer_deinit(&configuration);
    return code;
}

static void begin_block(struct snapshot_writer *writer)
{
    buffer_clear(&writer->block);
    buffer_reserve(&writer->block, SNAPSHOT_BLOCK_HEAD_SIZE + SNAPSHOT_BLOCK_SIZE);
    writer->block.size = SNAPSHOT_BLOCK_HEAD_SIZE;
}

static enum error_code end_block(struct snapshot_writer *writer, struct error *error)
{
    struct buffer *block = &writer->block;
    u32 size = (u32)block->size - SNAPSHOT_BLOCK_HEAD_SIZE;
    if (size == 0)
        return ERROR_NONE;
    store_u32(block->data, size);
    store_u32(block->data + 4, crc32c(0, block->data + SNAPSHOT_BLOCK_HEAD_SIZE, size));
    writer->state_bytes += size;
    u32 crc = crc32c_join(crc32c(0, block->data, SNAPSHOT_BLOCK_HEAD_SIZE),
                          load_u32(block->data + 4), size);
    enum error_code code =
        snapshot_draft_write_summed(&writer->draft, block->data, block->size, crc, error);
    begin_block(writer);
    return code;
}

static void writer_free(struct snapshot_writer *writer)
{
    snapshot_draft_drop(&writer->draft);
    buffer_deinit(&writer->block);
    memory_free(writer);
}

enum error_code snapshot_writer_create(struct vfs *vfs, const struct snapshot_head *head,
                                       struct snapshot_writer **writer, struct error *error)
{
    ASSERT(head->last.index > 0 && head->last.term > 0 &&
           head->configuration.index <= head->last.index);
    struct snapshot_writer *made = memory_alloc_zero(1, sizeof(*made));
    made->last = head->last;
    buffer_init(&made->block);
    begin_block(made);
    *writer = NULL;
    enum error_code code =
        snapshot_draft_begin(&made->draft, vfs, new_path, DRAFT_PART_TAKEN, error);
    if (code == ERROR_NONE)
        code = write_head(made, head, error);
    if (code != ERROR_NONE) {
        writer_free(made);
        return error_add(error, "begin a snapshot");
    }
    *writer = made;
    return ERROR_NONE;
}

enum error_code snapshot_writer_add(struct snapshot_writer *writer, const void *data, size_t size,
                                    struct error *error)
{
    const u8 *from = data;
    while (size > 0) {
        size_t fits = SNAPSHOT_BLOCK_HEAD_SIZE + SNAPSHOT_BLOCK_SIZE - writer->block.size;
        size_t taken = fits < size ? fits : size;
        buffer_append(&writer->block, from, taken);
        from += taken;
        size -= taken;
        if (taken < fits)
            return ERROR_NONE;
        if (end_block(writer, error) != ERROR_NONE)
            return error_add(error, "write a snapshot");
    }
    return ERROR_NONE;
}

enum error_code snapshot_writer_finish(struct snapshot_writer *writer, struct snapshot_info *info,
                                       struct error *error)
{
    u8 end[SNAPSHOT_END_SIZE];
    struct snapshot_draft *draft = &writer->draft;
    *info = (struct snapshot_info){.last = writer->last};
    enum error_code code = end_block(writer, error);
    if (code == ERROR_NONE) {
        info->checksum = snapshot_end_encode(writer->state_bytes, draft->size, draft->crc, end);
        code = snapshot_draft_write(draft, end, SNAPSHOT_END_SIZE, error);
    }
    if (code == ERROR_NONE)
        code = snapshot_draft_sync(draft, error);
    if (code == ERROR_NONE)
        code = snapshot_draft_publish(draft, writer->last, error);
    info->size = draft->size;
    writer_free(writer);
    return code == ERROR_NONE ? code : error_add(error, "finish a snapshot");
}

void snapshot_writer_measure(struct snapshot_writer *writer, struct histogram *syncs)
{
    writer->draft.syncs = syncs;
}

void snapshot_writer_abandon(struct snapshot_writer *writer)
{
    writer_free(writer);
}

/* ---- reading ---- */

enum error_code snapshot_load_file(struct vfs *vfs, const char *path,
                                   const struct snapshot_taker *taker, struct snapshot_info *info,
                                   struct error *error)
{
    struct snapshot_scan scan;
    enum snapshot_found found = SNAPSHOT_BLOCK;
    enum error_code code = snapshot_scan_open(&scan, vfs, path, error);
    if (code == ERROR_NONE && !taker->head(taker->context, &scan.head))
        code = error_set(error, ERROR_CORRUPT, "%s: offset 0: corrupt: invalid header", path);
    if (code == ERROR_NONE && taker->piece == NULL) {
        info->last = scan.head.last;
        code = snapshot_scan_peek_end(scan.file, path, info, error);
        found = SNAPSHOT_END;
    }
    while (code == ERROR_NONE && found == SNAPSHOT_BLOCK) {
        code = snapshot_scan_next(&scan, &found, error);
        if (code != ERROR_NONE)
            break;
        switch (found) {
        case SNAPSHOT_BLOCK:
            if (!taker->piece(taker->context, scan.data, scan.size))
                code =
                    error_set(error, ERROR_CORRUPT,
                              "%s: offset %" PRIu64 ": corrupt: the state machine rejected a block",
                              path, scan.offset);
            break;
        case SNAPSHOT_END:
            *info = scan.info;
            break;
        case SNAPSHOT_DAMAGED:
            code = snapshot_scan_refuse(&scan, error);
            break;
        }
    }
    snapshot_scan_close(&scan);
    return code;
}

enum error_code snapshot_explain_foreign(struct vfs *vfs, const char *path, struct error *error)
{
    struct error ignored;
    struct vfs_file *file = NULL;
    char magic[7] = "";
    size_t got;
    if (vfs_open(vfs, path, VFS_READ, &file, &ignored) == ERROR_NONE)
        (void)!vfs_read_at(file, magic, sizeof(magic) - 1, 0, &got, &ignored);
    vfs_close(file);
    if (strcmp(magic, "REDIS0") != 0 && strcmp(magic, "VALKEY") != 0)
        return error->code;
    return error_set(error, ERROR_FORMAT,
                     "%s is a Redis RDB file, not a mailraft backup: start an empty cluster, and "
                     "run \"raftctl import FILE\"",
                     path);
}

/* A taker that asks for one entry's snapshot before another gets to see anything. */
struct named_taker {
    const struct snapshot_taker *taker;
    struct entry_id wanted;
    bool other; /* it was another's */
};

static bool named_head(void *context, const struct snapshot_head *head)
{
    struct named_taker *named = context;
    named->other = head->last.index != named->wanted.index || head->last.term != named->wanted.term;
    return !named->other && named->taker->head(named->taker->context, head);
}

static bool named_piece(void *context, const u8 *data, size_t size)
{
    struct named_taker *named = context;
    return named->taker->piece(named->taker->context, data, size);
}

enum error_code snapshot_load(struct vfs *vfs, struct entry_id last,
                              const struct snapshot_taker *taker, struct snapshot_info *info,
                              struct error *error)
{
    char path[SNAPSHOT_PATH_SIZE];
    struct named_taker named = {.taker = taker, .wanted = last};
    const struct snapshot_taker guard = {named_head, taker->piece != NULL ? named_piece : NULL,
                                         &named};
    snapshot_path(last, path);
    enum error_code code = snapshot_load_file(vfs, path, &guard, info, error);
    if (named.other)
        code = error_set(error, ERROR_CORRUPT,
                         "%s: offset 16: corrupt: the snapshot does not match its file name", path);
    return code;
}

/* What fails in a file that is being removed says nothing of the disk: it is missing. */
static enum error_code check_removed(struct vfs *vfs, const char *path, enum error_code code,
                                     struct error *error)
{
    struct vfs_file *file = NULL;
    struct error missing;
    if (code != ERROR_NONE && vfs_open(vfs, path, VFS_READ, &file, &missing) == ERROR_MISSING) {
        *error = missing;
        code = ERROR_MISSING;
    }
    vfs_close(file);
    return code;
}

enum error_code snapshot_read_at(struct vfs *vfs, struct entry_id last, u64 offset, u64 bytes_max,
                                 struct span *piece, struct snapshot_info *info,
                                 struct error *error)
{
    char path[SNAPSHOT_PATH_SIZE];
    struct vfs_file *file = NULL;
    *piece = (struct span){0};
    *info = (struct snapshot_info){.last = last};
    snapshot_path(last, path);
    enum error_code code = vfs_open(vfs, path, VFS_READ, &file, error);
    if (code == ERROR_NONE)
        code = snapshot_scan_peek_end(file, path, info, error);
    if (code == ERROR_NONE && offset < info->size) {
        u64 size = u64_min(u64_min(bytes_max, PIECE_SIZE_MAX), info->size - offset);
        struct block *block = block_create((u32)size);
        size_t got = 0;
        code = vfs_read_at(file, block->data, block->size, offset, &got, error);
        if (code == ERROR_NONE && got < size)
            code = error_set(error, ERROR_CORRUPT, "%s: it ends at %" PRIu64, path, offset + got);
        if (code == ERROR_NONE)
            *piece = span_of(block, block->data, (u32)got);
        block_release(block);
    }
    vfs_close(file);
    return check_removed(vfs, path, code, error);
}

/* ---- receiving ---- */

struct snapshot_receiver {
    struct snapshot_draft draft;
    struct snapshot_info info;
    struct snapshot_stream *stream; /* to the loader */
    struct thread loader;

    /* The loader's, until it has ended. */
    struct snapshot_taker taker;
    struct snapshot_info loaded;
    struct error error; /* ERROR_NONE: it was loaded, and is whole */
};

static void load(void *argument)
{
    struct snapshot_receiver *receiver = argument;
    receiver->error.code =
        snapshot_load_file(snapshot_stream_vfs(receiver->stream), receiver->draft.path,
                           &receiver->taker, &receiver->loaded, &receiver->error);
}

/* Waits until the loader has read what there is of the file. */
static void end_loading(struct snapshot_receiver *receiver)
{
    snapshot_stream_end(receiver->stream);
    thread_join(&receiver->loader);
}

static void receiver_free(struct snapshot_receiver *receiver)
{
    snapshot_draft_drop(&receiver->draft);
    snapshot_stream_destroy(receiver->stream);
    memory_free(receiver);
}

enum error_code snapshot_receiver_create(struct vfs *vfs, const struct snapshot_info *info,
                                         const struct snapshot_taker *taker,
                                         struct snapshot_receiver **receiver, struct error *error)
{
    struct snapshot_receiver *made = memory_alloc_zero(1, sizeof(*made));
    made->info = *info;
    made->taker = *taker;
    made->stream = snapshot_stream_create(info->size);
    *receiver = NULL;
    enum error_code code =
        snapshot_draft_begin(&made->draft, vfs, received_path, DRAFT_PART_RECEIVED, error);
    if (code == ERROR_NONE)
        code = thread_start(&made->loader, "load", load, made, error);
    if (code != ERROR_NONE) {
        receiver_free(made);
        return error_add(error, "begin to receive a snapshot");
    }
    *receiver = made;
    return ERROR_NONE;
}

enum error_code snapshot_receiver_add(struct snapshot_receiver *receiver, const struct span *piece,
                                      struct error *error)
{
    struct snapshot_draft *draft = &receiver->draft;
    if (piece->size > receiver->info.size - draft->size)
        return error_set(error, ERROR_CORRUPT,
                         "%s: received more than the declared %" PRIu64 " bytes", draft->path,
                         receiver->info.size);
    snapshot_stream_put(receiver->stream, piece);
    enum error_code code = snapshot_draft_write(draft, piece->data, piece->size, error);
    return code == ERROR_NONE ? code : error_add(error, "receive a snapshot");
}

/* What the loader has found, when it has ended: whole, and the one that was announced. */
static enum error_code check_loaded(const struct snapshot_receiver *receiver, struct error *error)
{
    const struct snapshot_info *wanted = &receiver->info, *loaded = &receiver->loaded;
    if (receiver->error.code != ERROR_NONE) {
        *error = receiver->error;
        return error->code;
    }
    if (loaded->last.index != wanted->last.index || loaded->last.term != wanted->last.term ||
        loaded->size != wanted->size || loaded->checksum != wanted->checksum)
        return error_set(error, ERROR_CORRUPT, "%s: it is not the snapshot that was announced",
                         receiver->draft.path);
    return ERROR_NONE;
}

enum error_code snapshot_receiver_finish(struct snapshot_receiver *receiver, struct error *error)
{
    struct snapshot_draft *draft = &receiver->draft;
    enum error_code code = ERROR_NONE;
    if (draft->size != receiver->info.size)
        code = error_set(error, ERROR_CORRUPT, "%s: it ends at %" PRIu64, draft->path, draft->size);
    if (code == ERROR_NONE)
        code = snapshot_draft_sync(draft, error);
    end_loading(receiver);
    if (code == ERROR_NONE)
        code = check_loaded(receiver, error);
    if (code == ERROR_NONE)
        code = snapshot_draft_publish(draft, receiver->info.last, error);
    receiver_free(receiver);
    return code == ERROR_NONE ? code : error_add(error, "finish a received snapshot");
}

void snapshot_receiver_measure(struct snapshot_receiver *receiver, struct histogram *syncs)
{
    receiver->draft.syncs = syncs;
}

void snapshot_receiver_abandon(struct snapshot_receiver *receiver)
{
    end_loading(receiver);
    receiver_free(receiver);
}

/* ---- the directory ---- */

struct listing {
    struct entry_id *ids;
    size_t count;
    size_t capacity;
};

static void list_name(void *context, const char *name)
{
    struct listing *listing = context;
    struct entry_id id;
    if (!snapshot_name_parse(name, &id))
        return;
    if (listing->count == listing->capacity) {
        listing->capacity = listing->capacity * 2 + 8;
        listing->ids = memory_resize(listing->ids, listing->capacity * sizeof(*listing->ids));
    }
    listing->ids[listing->count++] = id;
}

static int compare_ids(const void *a, const void *b)
{
    const struct entry_id *left = a;
    const struct entry_id *right = b;
    if (left->index != right->index)
        return left->index < right->index ? -1 : 1;
    return left->term < right->term ? -1 : left->term > right->term;
}

enum error_code snapshot_list(struct vfs *vfs, struct entry_id **ids, size_t *count,
                              struct error *error)
{
    struct listing listing = {0};
    enum error_code code = vfs_list(vfs, directory, list_name, &listing, error);
    code = error_forgive(error, code, ERROR_MISSING);
    if (code != ERROR_NONE) {
        memory_free(listing.ids);
        listing = (struct listing){0};
    }
    if (listing.count > 0)
        qsort(listing.ids, listing.count, sizeof(*listing.ids), compare_ids);
    *ids = listing.ids;
    *count = listing.count;
    return code;
}

enum error_code snapshot_disk_bytes(struct vfs *vfs, u64 *bytes, struct error *error)
{
    struct entry_id *ids;
    size_t count;
    *bytes = 0;
    enum error_code code = snapshot_list(vfs, &ids, &count, error);
    for (size_t i = 0; i <= count && code == ERROR_NONE; i++) {
        char path[SNAPSHOT_PATH_SIZE];
        struct vfs_file *file = NULL;
        u64 size = 0;
        if (i < count)
            snapshot_path(ids[i], path);
        code = vfs_open(vfs, i < count ? path : received_path, VFS_READ, &file, error);
        if (code == ERROR_NONE)
            code = vfs_size(file, &size, error);
        code = error_forgive(error, code, ERROR_MISSING);
        vfs_close(file);
        *bytes += size;
    }
    memory_free(ids);
    return code;
}

enum error_code snapshot_remove(struct vfs *vfs, struct entry_id last, struct error *error)
{
    char path[SNAPSHOT_PATH_SIZE];
    u64 size;
    snapshot_path(last, path);
    return remove_file(vfs, directory, path, &size, error);
}

enum error_code snapshot_clean(struct vfs *vfs, struct error *error)
{
    static const char *const paths[] = {new_path, received_path};
    for (size_t i = 0; i < ARRAY_LENGTH(paths); i++) {
        enum error_code code = vfs_remove(vfs, paths[i], error);
        code = error_forgive(error, code, ERROR_MISSING);
        if (code != ERROR_NONE)
            return code;
    }
    return ERROR_NONE;
}
