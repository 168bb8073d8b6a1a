/* health.h - what a server's status means for whoever relies on it: a list of checks, each with its
 * verdict and, where something is wrong, one sentence that says what.
 *
 * A status that is old, since the server's thread has stalled, is judged as it is: the stall itself
 * is what is wrong then. Thread: any. */
#ifndef MAILRAFT_MAIL_HEALTH_H
#define MAILRAFT_MAIL_HEALTH_H

#include <inttypes.h>

#include "server/rules/membership/configuration.h"
#include "server/status/status.h"

/* X(name, word, whether a server that fails it cannot serve clients as it should) */
#define HEALTH_CHECKS(X)                 \
    X(THREAD, "thread", true)            \
    X(DISK, "disk", true)                \
    X(LEADER, "leader", true)            \
    X(APPLIED, "applied", true)          \
    X(ROOM, "room", true)                \
    X(CLOCK, "clock", false)             \
    X(VOTE, "vote", false)               \
    X(RECOGNISED, "recognised", false)   \
    X(MEMBERS, "members", false)         \
    X(CERTIFICATE, "certificate", false) \
    X(MEMORY, "memory", false)           \
    X(DIGEST, "digest", true)            \
    X(HISTORY, "history", true)          \
    X(CLIENTS, "clients", false)         \
    X(PASSWORD, "password", false)       \
    X(DIRECTORY, "directory", true)      \
    X(LINKS, "links", false)             \
    X(EXPIRY, "expiry", false)           \
    X(RESTART, "restart", false)         \
    X(CLUSTERS, "clusters", false)       \
    X(ADDRESS, "address", false)         \
    X(PROMOTION, "promotion", false)

enum health_kind {
#define X(name, word, serves) HEALTH_##name,
    HEALTH_CHECKS(X)
#undef X
        HEALTH_KINDS
};

/* X(name, word) */
#define HEALTH_VERDICTS(X)                                            \
    X(OK, "ok")                                                       \
    X(WARN, "warn") /* it serves clients, and somebody should look */ \
    X(FAIL, "fail") /* it does not serve them as it should */

enum health_verdict {
#define X(name, word) HEALTH_IS_##name,
    HEALTH_VERDICTS(X)
#undef X
};

enum {
    HEALTH_WHY_SIZE = 224,
    /* So long may the thread be busy with one thing before somebody had better start it anew. */
    HEALTH_ALIVE_MS = 10 * 1000,
    /* So long may it take until what is committed is applied here. */
    HEALTH_APPLY_MS = 5 * 1000,
    /* A follower that lacks entries must acknowledge one within this time. */
    HEALTH_STUCK_MS = 5 * 1000,
    /* Commands that wait this long for overdue keys to expire cause a warning. */
    HEALTH_EXPIRY_MS = 1000,
    /* A wait for the disk that took so long, lately, is worth a look. */
    HEALTH_SLOW_MS = 1000,
    /* So far may the clock's rate be from the leader's, in millionths. */
    HEALTH_CLOCK_PPM = 10 * 1000,
    /* The offset from the majority's wall clock that causes a warning. */
    HEALTH_CLOCK_OFFSET_MS = 1000
};

/* What is also said of a server by those who look at it from outside (raftctl status, raftctl why);
 * %s is for how long, %u its number. */
#define HEALTH_DISK_STALLED   "the disk has been stalled for %s"
#define HEALTH_WORK_STALLED   "the server thread has been busy for %s"
#define HEALTH_FULL           "the disk is full: writes are rejected"
#define HEALTH_NO_DESCRIPTORS "out of file descriptors for the log: raise the limit on open files"
#define HEALTH_DAMAGED        "the disk has lost entries; recovering them from the leader"
#define HEALTH_UNRECOGNISED \
    "identity mismatch, its vote does not count: raftctl member readmit %" PRIu32 " restores it"
#define HEALTH_DIVERGED    "its state has diverged from the majority: run raftctl repair %" PRIu32
#define HEALTH_LOST_COMMIT "a majority has lost data, see \"Volume snapshots\" in runbooks.md"
#define HEALTH_DISPUTED    "replicas have diverged: state digests differ and no majority agrees"

#define HEALTH_CORRUPT "its snapshots fail verification, see \"Memory is corrupt\" in runbooks.md"

#define HEALTH_DELETED \
    "its log or metadata has been deleted or replaced: a restart may lose this server's data"
#define HEALTH_NO_SNAPSHOT \
    "its newest snapshot is missing or replaced: run raftctl snapshot %" PRIu32
#define HEALTH_STUCK \
    "has acknowledged no new entries for %s: the link is slow or drops large packets (MTU)"
#define HEALTH_MEMORY_QUOTA "the data exceeds maxmemory: writes that add data get -OOM"
#define HEALTH_DISK_QUOTA   "the data exceeds the disk quota: writes that add data get -NOSPACE"
#define HEALTH_OVERSIZED                                        \
    "maxmemory of %" PRIu64 " bytes does not fit into %" PRIu64 \
    " bytes of memory: add memory, or lower it to %" PRIu64
#define HEALTH_REMOVE_DEAD                                    \
    "if its host is lost, run raftctl member remove %" PRIu32 \
    ", because dead voters raise the quorum"
#define HEALTH_ON_LOOPBACK "resolves to loopback"
#define HEALTH_SET_BIND    "set peer-bind and client-bind to 0.0.0.0"
/* %s is from health_quota_drop. */
#define HEALTH_HELD "stays a learner: its vote would lower %s, below the stored data"
#define HEALTH_HELD_ADVICE \
    "enlarge it, delete keys, or run raftctl member promote %" PRIu32 " --force"

struct health_check {
    enum health_verdict verdict;
    char why[HEALTH_WHY_SIZE]; /* "": it is ok */
};

struct health {
    /* Its thread looks into its mailbox, or waits for the disk, which no new start would mend. */
    bool alive;
    bool ready; /* no check fails, except for a lack of space that the leader shares */
    struct health_check checks[HEALTH_KINDS];
};

/* What is known beside the server's thread. */
struct health_world {
    u32 connected[SERVERS_MAX]; /* members that this server is connected with */
    u32 connected_count;
    u32 unreachable[SERVERS_MAX]; /* members that it cannot send to, beyond a reconnection */
    u32 unreachable_count;
    const struct configuration *written; /* the members by cluster.conf; NULL: it names none */
    char certificate[HEALTH_WHY_SIZE];   /* what is wrong with it; "": nothing, or there is none */
    char restart[HEALTH_WHY_SIZE];       /* what a restart would change; "": nothing */
    u32 clients;                         /* connections */
    u32 clients_max;                     /* 0: there is no client port */
    char logins[HEALTH_WHY_SIZE];        /* how the configured ones differ; "": they do not */
    u64 free_bytes;                      /* where the data directory is; */
    u64 log_file_bytes;                  /* the log's next file takes so much; 0: not known */
    u64 resident_bytes;                  /* of this process */
    u64 memory_bytes;                    /* available to it; 0: unknown */
    server_id other_server;              /* of another cluster, in a recent handshake; 0: none */
    u64 other_cluster;                   /* that cluster's UUID */
    char address[HEALTH_WHY_SIZE];       /* why its name does not lead to it; "": it does */
};

void health_judge(const struct server_status *status, const struct health_world *world,
                  struct health *health);

/* The largest memory quota that a server with this much memory (0: unknown) can hold. It is above
 * the derived quota, which also leaves space for fragmentation. */
static inline u64 health_quota_max(u64 memory_bytes)
{
    u64 reserve = u64_min(256 * MIB, memory_bytes / 4);
    return memory_bytes != 0 ? (memory_bytes - reserve) * 2 / 3 : UINT64_MAX;
}

/* Whether the other voters can remove the dead ones, and then need a smaller quorum. */
static inline bool health_removal_helps(u32 voters, u32 dead)
{
    return dead * 2 < voters && (voters - dead) / 2 < voters / 2;
}

enum { QUOTA_DROP_TEXT_SIZE = 80 };
/* "the memory quota from 3968MiB to 64MiB". `from_bytes` is 0 for no limit. Returns `text`. */
const char *health_quota_drop(const char *quota, u64 from_bytes, u64 to_bytes,
                              char text[QUOTA_DROP_TEXT_SIZE]);

const char *health_word(enum health_kind kind);
const char *health_verdict_word(enum health_verdict verdict);

/* Appends "alive:1", "ready:0" and a line for each check: "disk:ok", "room:fail no space ...". */
void health_write(const struct health *health, struct buffer *to);

#endif
