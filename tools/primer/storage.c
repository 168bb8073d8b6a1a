/* storage.c - a journal: one file, to which every change is appended as a record.
 *
 * Nothing is ever overwritten, so a crash can tear only the records written since the last sync.
 * No other server has heard of those, and recovery may discard them. */
#include "tools/primer/storage.h"

#include <assert.h>
#include <err.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pb_decode.h>
#include <pb_encode.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "tools/primer/system.h"

/* Each record fills one block, so a torn record does not hide where the next one starts. */
struct block {
    uint32_t checksum;  /* of `bytes` */
    uint8_t bytes[508]; /* the record's length, the record, and zeros */
};
static_assert(2 + Record_size <= sizeof((struct block){0}.bytes), "a record must fit in a block");

static uint32_t checksum_of(const struct block *block)
{
    uint32_t hash = 2166136261; /* FNV-1a */
    for (size_t i = 0; i < sizeof block->bytes; i++)
        hash = (hash ^ block->bytes[i]) * 16777619;
    return hash;
}

/* Makes a change in memory, both when it is new and when it is recovered. */
static void apply_record(struct storage *storage, const Record *record)
{
    storage->written_count++;
    storage->current_term = record->current_term;
    storage->voted_for = record->voted_for;
    if (record->index == 0)
        return;
    assert(record->index <= storage->last_index + 1);
    if (record->index == storage->capacity) {
        storage->capacity *= 2;
        storage->log = allocated(realloc(storage->log, storage->capacity * sizeof(Entry)));
    }
    storage->log[record->index] = record->entry;
    storage->last_index = record->index;
}

static void write_record(struct storage *storage, Record record)
{
    record.synced_count = storage->synced_count;
    struct block block = {0};
    pb_ostream_t stream = pb_ostream_from_buffer(block.bytes, sizeof block.bytes);
    bool is_encoded = pb_encode_ex(&stream, Record_fields, &record, PB_ENCODE_DELIMITED);
    block.checksum = checksum_of(&block);
    if (!is_encoded || !write_all(storage->fd, &block, sizeof block))
        err(1, "cannot write the journal");
    apply_record(storage, &record);
}

void storage_set_term_and_vote(struct storage *storage, uint64_t term, uint32_t voted_for)
{
    write_record(storage, (Record){.current_term = term, .voted_for = voted_for});
}

void storage_set_last_entry(struct storage *storage, uint64_t index, const Entry *entry)
{
    write_record(storage, (Record){.current_term = storage->current_term,
                                   .voted_for = storage->voted_for,
                                   .index = index,
                                   .entry = *entry});
}

void storage_sync(struct storage *storage)
{
    if (storage->synced_count < storage->written_count && fdatasync(storage->fd) != 0)
        err(1, "cannot sync the journal");
    storage->synced_count = storage->written_count;
}

static bool decode_block(const struct block *block, Record *record)
{
    pb_istream_t stream = pb_istream_from_buffer(block->bytes, sizeof block->bytes);
    return block->checksum == checksum_of(block) &&
           pb_decode_ex(&stream, Record_fields, record, PB_DECODE_DELIMITED);
}

/* Applies the records up to the first invalid one. If a later record shows that this one had been
 * synced, it is not torn but corrupt, and continuing without it could undo a vote or a commit. */
static void replay(struct storage *storage, const char *name)
{
    struct block block;
    bool is_torn = false;
    ssize_t size;
    while ((size = read(storage->fd, &block, sizeof block)) == sizeof block) {
        Record record;
        if (!decode_block(&block, &record))
            is_torn = true;
        else if (!is_torn)
            apply_record(storage, &record);
        else if (record.synced_count > storage->written_count)
            errx(1, "%s: record %" PRIu64 " is corrupt; this server cannot safely rejoin", name,
                 storage->written_count + 1);
    }
    if (size < 0)
        err(1, "cannot read %s", name);
}

void storage_open(struct storage *storage, const char *directory, uint32_t id)
{
    char name[32];
    snprintf(name, sizeof name, "primer-%" PRIu32 ".journal", id);
    int directory_fd = open(directory, O_RDONLY | O_DIRECTORY);
    if (directory_fd < 0)
        err(1, "cannot open the directory %s", directory);
    int fd = openat(directory_fd, name, O_RDWR | O_CREAT | O_APPEND, 0600);
    if (fd < 0)
        err(1, "cannot open %s/%s", directory, name);
    if (flock(fd, LOCK_EX | LOCK_NB) != 0)
        errx(1, "another server is using %s/%s", directory, name);

    *storage = (struct storage){.fd = fd, .capacity = 1};
    storage->log = allocated(calloc(1, sizeof(Entry)));
    replay(storage, name);

    /* Cut off the torn tail. Then sync the rest, which a killed process may have left in the page
     * cache, and the directory, which holds the file's name. */
    off_t size = (off_t)(storage->written_count * sizeof(struct block));
    if (ftruncate(fd, size) != 0 || fsync(fd) != 0 || fsync(directory_fd) != 0)
        err(1, "cannot sync %s/%s", directory, name);
    storage->synced_count = storage->written_count;
    close(directory_fd);
}
