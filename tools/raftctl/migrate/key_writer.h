/* key_writer.h - turns the keys that key_reader.h reads into commands that recreate them.
 *
 * A key's commands begin by replacing what has its name, so they can be repeated from there. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_KEY_WRITER_H
#define MAILRAFT_TOOLS_RAFTCTL_KEY_WRITER_H

#include "tools/raftctl/migrate/key_reader.h"

struct key_writer {
    /* Takes `count` encoded commands. */
    enum error_code (*send)(void *context, const struct buffer *commands, u32 count,
                            struct error *error);
    void *context;
    /* The destination's limits; a key that exceeds one gets a problem and is deleted. NULL: none.
     */
    const struct kv_limits *limits;
    u64 command_bytes_max;
    bool lacks_field_ttls;      /* the destination; a key that has one gets a problem */
    bool lacks_stream_counters; /* it may: then only streams with groups keep theirs */
    /* Add fields and their TTLs in one transaction, so that an unknown destination takes both or
     * neither. */
    bool guards_field_ttls;
    bool batches_strings;     /* write neighbouring strings without a TTL with one MSET */
    u64 ttl_start_ms;         /* write each TTL as a date, counted from this one; 0: as a TTL */
    struct kv_argument alias; /* write the key under this name; borrowed; size 0: under its own */
    u64 bytes;                /* of all elements so far */

    struct buffer commands; /* not sent yet */
    u32 command_count;
    struct buffer arguments; /* encoded elements of the command that is being gathered */
    u32 argument_count;
    struct buffer strings; /* encoded names and values of the MSET that follows `commands` */
    u32 string_count;
    struct buffer deferred; /* TTLs of the gathered fields, or positions of the stream's groups */
    u32 deferred_count;
    char newest_id[CURSOR_SIZE]; /* of the stream that is being written */
};

struct key_visitor key_writer_visitor(struct key_writer *writer);
/* The date to write for a key or field with this date and TTL; 0: none. */
u64 key_writer_date_ms(const struct key_writer *writer, u64 date_ms, i64 ttl_ms);
void key_writer_put(struct key_writer *writer, const struct kv_argument *words, u32 count);
void key_writer_select(struct key_writer *writer, u32 database);
void key_writer_delete(struct key_writer *writer, const struct key *key);
WARN_UNUSED enum error_code key_writer_flush(struct key_writer *writer, struct error *error);
/* Drops what is not sent, and frees the buffers. The writer remains usable. */
void key_writer_reset(struct key_writer *writer);

#endif
