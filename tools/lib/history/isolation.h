/* isolation.h - checks transactions on lists against an isolation level.
 *
 * It applies to a history of gets and appends in which every appended value is one element: text
 * without spaces, followed by one space, and unique for its key. Each read then shows the order of
 * the appends before it, so the dependencies between transactions are known, and each level forbids
 * certain cycles among them (Adya, "Weak Consistency", 1999; Kingsbury and Alvaro, "Elle", 2020).
 *
 * A transaction whose outcome is unknown counts as committed only if one of its appends was read.
 * A `final` read must contain every append that was known to be committed when it began.
 *
 * The verdict is exact, and takes time in proportion to the history, apart from sorting. Only
 * snapshot isolation may need a search, for the order of appends that no transaction has read.
 *
 * Thread: one at a time for one history. */
#ifndef MAILRAFT_HISTORY_ISOLATION_H
#define MAILRAFT_HISTORY_ISOLATION_H

#include "tools/lib/history/linearizability.h"

/* Each level forbids everything that the ones before it do. */
enum isolation {
    ISOLATION_READ_COMMITTED,
    ISOLATION_SNAPSHOT,
    ISOLATION_SERIALIZABLE,
    ISOLATION_STRICT,
    ISOLATION_COUNT
};

/* X(name, the weakest level that forbids it, title) */
#define ANOMALIES(X)                                                                      \
    X(ANOMALY_LOST_APPEND, ISOLATION_READ_COMMITTED, "lost append")                       \
    X(ANOMALY_ABORTED_READ, ISOLATION_READ_COMMITTED, "aborted read (G1a)")               \
    X(ANOMALY_INTERMEDIATE_READ, ISOLATION_READ_COMMITTED, "intermediate read (G1b)")     \
    X(ANOMALY_UNWRITTEN_VALUE, ISOLATION_READ_COMMITTED, "unwritten value")               \
    X(ANOMALY_MISSED_OWN_APPEND, ISOLATION_READ_COMMITTED, "missed own append")           \
    X(ANOMALY_FUTURE_READ, ISOLATION_READ_COMMITTED, "future read")                       \
    X(ANOMALY_DUPLICATE_APPEND, ISOLATION_READ_COMMITTED, "duplicate append")             \
    X(ANOMALY_REORDERED_APPENDS, ISOLATION_READ_COMMITTED, "reordered appends")           \
    X(ANOMALY_DIVERGENT_READS, ISOLATION_READ_COMMITTED, "divergent reads")               \
    X(ANOMALY_WRITE_CYCLE, ISOLATION_READ_COMMITTED, "write cycle (G0)")                  \
    X(ANOMALY_CIRCULAR_FLOW, ISOLATION_READ_COMMITTED, "circular information flow (G1c)") \
    X(ANOMALY_READ_SKEW, ISOLATION_SNAPSHOT, "read skew (G-single)")                      \
    X(ANOMALY_LOST_UPDATE, ISOLATION_SNAPSHOT, "lost update")                             \
    X(ANOMALY_NON_REPEATABLE_READ, ISOLATION_SNAPSHOT, "non-repeatable read")             \
    X(ANOMALY_LONG_FORK, ISOLATION_SNAPSHOT, "long fork (G-nonadjacent)")                 \
    X(ANOMALY_CONCURRENT_APPENDS, ISOLATION_SNAPSHOT, "concurrent appends")               \
    X(ANOMALY_WRITE_SKEW, ISOLATION_SERIALIZABLE, "write skew (G2-item)")                 \
    X(ANOMALY_STALE_SNAPSHOT, ISOLATION_STRICT, "stale snapshot")                         \
    X(ANOMALY_TIME_REVERSAL, ISOLATION_STRICT, "commits out of real-time order")

enum anomaly {
#define X(name, level, title) name,
    ANOMALIES(X)
#undef X
        ANOMALY_COUNT
};

enum isolation_verdict {
    ISOLATION_KEPT,
    ISOLATION_VIOLATED,
    ISOLATION_GAVE_UP,
    ISOLATION_NOT_LISTS /* the history does not have the form that this checker needs */
};

struct isolation_result {
    enum isolation_verdict verdict;
    u32 anomalies;      /* bit N: there is an example of anomaly N, whether forbidden or not */
    size_t committed;   /* transactions */
    const char *limit;  /* GAVE_UP: "memory" or "time" */
    u32 line;           /* NOT_LISTS: of the operation that does not fit */
    struct buffer text; /* the report; NOT_LISTS: what is wrong with that operation */
};

/* Initialises `result`. Of the limits, only memory_max and stop apply. */
void isolation_check(const struct history *history, enum isolation level,
                     const struct linearizability_limits *limits, struct isolation_result *result);
void isolation_result_deinit(struct isolation_result *result);

/* Such as "snapshot isolation". */
const char *isolation_name(enum isolation level);

/* Also accepts Elle's names. Ignores case, and accepts hyphens and underscores for spaces. */
WARN_UNUSED bool isolation_parse(const char *name, enum isolation *level);

enum isolation anomaly_level(enum anomaly anomaly);
const char *anomaly_title(enum anomaly anomaly);

#endif
