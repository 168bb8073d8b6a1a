/* status.h - what a server knows of itself, as plain data.
 *
 * The server's thread fills it (replica/reporting/status.h). Whoever shows it goes by the tables
 * below: INFO and RAFT.STATUS print "key:value" lines (clients/commands/status_text.h), raftctl
 * finds in them what type a key has. A field is a row of statistics.def.
 * Keys never change their meaning; new ones are added.
 *
 * A status may be copied as bytes, the first status_size() of them: it owns nothing, and the words
 * in it are constants of the program. Thread: one at a time a status. */
#ifndef MAILRAFT_MAIL_STATUS_H
#define MAILRAFT_MAIL_STATUS_H

#include "common/histogram.h"
#include "common/liveness.h"
#include "server/rules/identity/identity.h"

enum status_kind {
    STATUS_GAUGE,   /* u64: a number that may fall */
    STATUS_COUNTER, /* u64: a number that rises, until the process or CONFIG RESETSTAT begins anew
                     */
    STATUS_FLAG,    /* u64: 0 or 1 */
    STATUS_HEX,     /* u64: an id, 16 hexadecimal digits */
    STATUS_WORD,    /* const char *: a constant of the program */
    STATUS_TEXT     /* char[ADDRESS_SIZE] */
};

enum status_unit { STATUS_PLAIN, STATUS_BYTES, STATUS_US, STATUS_MS, STATUS_SECONDS, STATUS_PPM };

/* A number that is not known, though it belongs there. */
#define STATUS_UNKNOWN UINT64_MAX

/* Parts of a status that are not always there: a bit each in its `parts`. */
enum status_part {
    STATUS_ALWAYS = 0,
    STATUS_SERVER = 1,     /* the server's thread has said something, now or before it stalled */
    STATUS_STALL = 2,      /* that thread has stalled */
    STATUS_REPAIR = 4,     /* the disk has lost entries */
    STATUS_LEADER = 8,     /* it leads */
    STATUS_TRANSFER = 16,  /* and hands leadership over */
    STATUS_SNAPSHOT = 32,  /* of a peer: it gets a snapshot */
    STATUS_PREFERRED = 64, /* of a peer: it has a higher priority than the leader */
    STATUS_LOWERS = 128    /* of a member: its vote lowers a quota, or would */
};

#define STATUS_DURATIONS(name, help)                       \
    STATISTIC(GAUGE, name##_us_mean, US, SERVER, "", help) \
    STATISTIC(GAUGE, name##_us_p50, US, SERVER, "", help)  \
    STATISTIC(GAUGE, name##_us_p99, US, SERVER, "", help)  \
    STATISTIC(GAUGE, name##_us_p999, US, SERVER, "", help) \
    STATISTIC(GAUGE, name##_us_max, US, SERVER, "", help)

/* The lists: X(kind, key, which is also the field's name, unit, part) */

/* raft_member_N: the configuration that the server goes by. */
#define STATUS_MEMBER_FIELDS(X)                       \
    X(TEXT, peer, STATUS_PLAIN, STATUS_ALWAYS)        \
    X(TEXT, client, STATUS_PLAIN, STATUS_ALWAYS)      \
    X(FLAG, voter, STATUS_PLAIN, STATUS_ALWAYS)       \
    X(HEX, directory, STATUS_PLAIN, STATUS_ALWAYS)    \
    X(GAUGE, readmitted, STATUS_PLAIN, STATUS_ALWAYS) \
    X(GAUGE, change, STATUS_PLAIN, STATUS_ALWAYS)     \
    X(WORD, becomes, STATUS_PLAIN, STATUS_ALWAYS)     \
    X(WORD, lowers, STATUS_PLAIN, STATUS_LOWERS)      \
    X(GAUGE, quota_from, STATUS_BYTES, STATUS_LOWERS) \
    X(GAUGE, quota_to, STATUS_BYTES, STATUS_LOWERS)   \
    X(FLAG, held, STATUS_PLAIN, STATUS_LOWERS)

/* raft_peer_N: the leader's view of another server. */
#define STATUS_PEER_FIELDS(X)                                \
    X(WORD, mode, STATUS_PLAIN, STATUS_ALWAYS)               \
    X(GAUGE, match, STATUS_PLAIN, STATUS_ALWAYS)             \
    X(GAUGE, next, STATUS_PLAIN, STATUS_ALWAYS)              \
    X(GAUGE, trails, STATUS_PLAIN, STATUS_ALWAYS)            \
    X(GAUGE, in_flight_bytes, STATUS_BYTES, STATUS_ALWAYS)   \
    X(GAUGE, contact_ms, STATUS_MS, STATUS_ALWAYS)           \
    X(GAUGE, trip_us, STATUS_US, STATUS_ALWAYS)              \
    X(FLAG, gone, STATUS_PLAIN, STATUS_ALWAYS)               \
    X(FLAG, no_space, STATUS_PLAIN, STATUS_ALWAYS)           \
    X(FLAG, full, STATUS_PLAIN, STATUS_ALWAYS)               \
    X(FLAG, set_back, STATUS_PLAIN, STATUS_ALWAYS)           \
    X(FLAG, recognised, STATUS_PLAIN, STATUS_ALWAYS)         \
    X(GAUGE, snapshot_offset, STATUS_BYTES, STATUS_SNAPSHOT) \
    X(GAUGE, snapshot_bytes, STATUS_BYTES, STATUS_SNAPSHOT)  \
    X(GAUGE, stuck_ms, STATUS_MS, STATUS_ALWAYS)             \
    X(GAUGE, priority, STATUS_PLAIN, STATUS_ALWAYS)          \
    X(WORD, obstacle, STATUS_PLAIN, STATUS_PREFERRED)        \
    X(GAUGE, unreached, STATUS_PLAIN, STATUS_PREFERRED)      \
    X(GAUGE, wait_ms, STATUS_MS, STATUS_PREFERRED)

/* raft_unrecognised_N: why a server is not recognised. */
#define STATUS_STRANGER_FIELDS(X) X(WORD, why, STATUS_PLAIN, STATUS_ALWAYS)

/* raft_vote_N: what this server said last when server N asked for its vote. */
#define STATUS_VOTE_FIELDS(X)                      \
    X(GAUGE, term, STATUS_PLAIN, STATUS_ALWAYS)    \
    X(FLAG, pre_vote, STATUS_PLAIN, STATUS_ALWAYS) \
    X(FLAG, granted, STATUS_PLAIN, STATUS_ALWAYS)  \
    X(GAUGE, ago_ms, STATUS_MS, STATUS_ALWAYS)     \
    X(WORD, why, STATUS_PLAIN, STATUS_ALWAYS)

#define STATUS_TYPE_GAUGE(name)   u64 name;
#define STATUS_TYPE_COUNTER(name) u64 name;
#define STATUS_TYPE_FLAG(name)    u64 name;
#define STATUS_TYPE_HEX(name)     u64 name;
#define STATUS_TYPE_WORD(name)    const char *name;
#define STATUS_TYPE_TEXT(name)    char name[ADDRESS_SIZE];
#define X(kind, name, unit, part) STATUS_TYPE_##kind(name)

/* Each begins with what the tables need. */
struct status_head {
    server_id server; /* whom it is about: N */
    u32 parts;        /* bits of enum status_part */
};

struct status_member {
    struct status_head head;
    STATUS_MEMBER_FIELDS(X)
};

struct status_peer {
    struct status_head head;
    STATUS_PEER_FIELDS(X)
};

struct status_stranger {
    struct status_head head;
    STATUS_STRANGER_FIELDS(X)
};

struct status_vote {
    struct status_head head;
    STATUS_VOTE_FIELDS(X)
};

#undef X

/* Durations of which there is more than a few figures, for who gathers them. */
enum status_histogram_kind {
    STATUS_HISTOGRAM_SYNC,
    STATUS_HISTOGRAM_METADATA,
    STATUS_HISTOGRAM_ROUND,
    STATUS_HISTOGRAM_COMMIT,
    STATUS_HISTOGRAM_READ,
    STATUS_HISTOGRAM_APPLY,
    STATUS_HISTOGRAM_SNAPSHOT_SYNC,
    STATUS_HISTOGRAMS
};

struct status_histogram {
    u64 count;
    u64 total_ns;
    u64 below[HISTOGRAM_BOUNDS]; /* histogram_below */
};

/* Changes of state. */
enum { STATUS_TRANSITIONS = 32 };

struct status_transition {
    const char *state; /* that it came into */
    const char *why;
    u64 times;
};

struct server_status {
    struct status_head head;
#define STATISTIC(kind, name, unit, part, metric, help) STATUS_TYPE_##kind(name)
#define DURATIONS                                       STATUS_DURATIONS
#include "server/status/statistics.def"
#undef DURATIONS
#undef STATISTIC
    struct status_histogram histograms[STATUS_HISTOGRAMS];
    u64 last_save_s;               /* the reply to LASTSAVE */
    bool leader_lacks_space;       /* full logs or the disk quota make it refuse growing writes */
    const char *eviction_conflict; /* a setting whose local value is not in force; NULL: none */
    /* Only for Redis' sections of INFO. The times are monotonic; 0: never since the start. */
    u64 snapshot_taken_ns;
    u64 snapshot_failed_ns;
    u64 leader_heard_ns; /* also 0 while there is no connection to the leader */
    u32 transition_count;
    struct status_transition transitions[STATUS_TRANSITIONS];
    u32 peer_count;
    u32 stranger_count;
    u32 vote_count;
    struct status_peer peers[SERVERS_MAX];
    struct status_stranger strangers[KNOWN_PEERS_MAX];
    struct status_vote votes[SERVERS_MAX];
    struct status_member member[SERVERS_MAX]; /* `raft_members` of them; the rest is not copied */
};

/* The bytes that are in use. */
size_t status_size(const struct server_status *status);
static inline bool status_leads(const struct server_status *status)
{
    return (status->head.parts & STATUS_LEADER) != 0;
}

/* What is known of a server whose thread has stalled: its last copy, and since when that is all.
 * Thread: any. */
void status_take_stalled(struct liveness *liveness, u64 now_ns, struct server_status *status);

/* ---- for those who show it ---- */

struct status_field {
    const char *key;
    enum status_kind kind;
    enum status_unit unit;
    u32 part;           /* shown when the head has this bit; 0: always */
    size_t offset;      /* in the struct that the table is of */
    const char *metric; /* "": none */
    const char *help;
};

struct status_table {
    const struct status_field *fields;
    size_t count;
};

extern const struct status_table status_table;

/* The lists: a key for each row, "raft_peer_2", with a table of its own for what is in it. */
struct status_list {
    const char *key; /* without the number */
    struct status_table table;
    const struct status_head *(*row)(const struct server_status *status, u32 n); /* NULL: no more */
};

enum { STATUS_LISTS = 4 };
extern const struct status_list status_lists[STATUS_LISTS];

/* Whether the status has the field, and then its value: a number, or else text. */
bool status_has(const struct status_head *of, const struct status_field *field);
u64 status_number(const struct status_head *of, const struct status_field *field);
const char *status_words(const struct status_head *of, const struct status_field *field);
/* Whether fields of this kind are numbers. */
bool status_is_number(enum status_kind kind);

/* The field of status_table with this key, or NULL. */
const struct status_field *status_find(const char *key);

#endif
