/* slow_log.h - the newest commands that took long, for SLOWLOG.
 *
 * What counts is what command_times.h measures: all that a client waits for, on this server. A
 * command that another server forwards here is in the log of that one, which has the client.
 *
 * An entry keeps the beginning of each word, and of the words the first ones, as Redis does. When
 * everything is slow, that must not make it slower: of the answers that are given together, at most
 * SLOW_AT_ONCE_MAX come in.
 *
 * Thread: any; the lock is a leaf. */
#ifndef MAILRAFT_CLIENTS_SLOW_LOG_H
#define MAILRAFT_CLIENTS_SLOW_LOG_H

#include <stdatomic.h>

#include "common/bytes.h"
#include "common/sync.h"
#include "server/kv/kv.h"

enum {
    SLOW_WORDS_MAX = 32,       /* of a command; the last one says how many more there were */
    SLOW_WORD_BYTES_MAX = 128, /* the same of a word */
    SLOW_AT_ONCE_MAX = 8,
    SLOW_LENGTH_MAX = 1000000
};

/* `slowlog-log-slower-than` and `slowlog-max-len`. */
struct slow_log_bounds {
    i64 us_min; /* what takes longer comes in; below 0: nothing does */
    u32 length_max;
};

struct slow_entry {
    struct slow_entry *older;
    struct slow_entry *newer;
    u64 id;
    u64 wall_s; /* since 1970 */
    u64 took_us;
    struct buffer words; /* RESP bulk strings, one behind the other */
    u32 word_count;
    char address[64];
    char name[64]; /* of the client, cut */
};

/* For LATENCY LATEST: the slow commands since the last LATENCY RESET. */
struct slow_spike {
    u64 wall_s; /* of the latest; 0: there was none */
    u64 latest_us;
    u64 longest_us;
};

struct slow_log {
    _Atomic i64 ns_min; /* INT64_MAX: nothing comes in */
    struct mutex lock;
    /* ---- Guarded by lock ---- */
    struct slow_entry *newest;
    struct slow_entry *oldest;
    u32 length;
    u32 length_max;
    u64 next_id;
    struct slow_spike spike;
};

void slow_log_init(struct slow_log *log, const struct slow_log_bounds *bounds);
void slow_log_deinit(struct slow_log *log);
void slow_log_bound(struct slow_log *log, const struct slow_log_bounds *bounds);

/* Whether a command that took so long is slow. */
static inline bool slow_log_wants(struct slow_log *log, u64 took_ns)
{
    return took_ns > (u64)atomic_load_explicit(&log->ns_min, memory_order_relaxed);
}

/* A new entry with the time of now, of a command with this name and these words behind it; the
 * caller says who sent it, and puts it into the log. */
struct slow_entry *slow_entry_create(u64 took_ns, const char *name, const struct kv_argument *words,
                                     u32 count);
/* Consumes the entry. The oldest one goes when there are too many. */
void slow_log_put(struct slow_log *log, struct slow_entry *entry);
void slow_log_clear(struct slow_log *log);

#endif
