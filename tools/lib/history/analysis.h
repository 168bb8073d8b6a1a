/* analysis.h - the state that the stages of the isolation checker share, in the order of the
 * stages.
 *
 * An operation is named by its position in the history, and a transaction by its index here. */
#ifndef MAILRAFT_HISTORY_ANALYSIS_H
#define MAILRAFT_HISTORY_ANALYSIS_H

#include "tools/lib/history/digraph.h"
#include "tools/lib/history/isolation.h"

#define NONE UINT32_MAX

struct transaction {
    u32 first; /* of its operations in by_transaction */
    u32 count;
    u64 known_at; /* the earliest reply that shows that it committed; UINT64_MAX: there is none */
    u32 witness;  /* the read that gave that reply; NONE: the reply was its own */
};

/* What is inferred about an operation. */
struct step {
    u32 transaction;
    /* An append: its index in its key's list; NONE if no other transaction has read it.
     * A read: the number of elements before those of its own transaction; NONE if it is invalid. */
    u32 place;
    u32 previous;  /* the latest earlier append of its transaction to this key, or NONE */
    u32 next;      /* an append: the following one of its transaction to this key, or NONE */
    bool in_final; /* an append that the key's final read contains */
};

struct list {
    u32 first; /* of its operations in by_key */
    u32 count;
    u32 final;      /* its last final read, or NONE */
    u32 length;     /* of the longest read */
    bool is_broken; /* its reads show no single order of committed appends */
};

enum dependency_kind {
    WRITE_WRITE, /* `to` appended after `from` */
    WRITE_READ,  /* `to` read an append of `from` */
    /* As READ_WRITE, but `from` also appended to that list. From snapshot isolation up, its append
     * then directly follows what it read, so this counts as WRITE_WRITE. */
    UPDATE_WRITE,
    READ_WRITE, /* `from` read a list without an append of `to`: an anti-dependency */
    REAL_TIME   /* `from` was acknowledged before `to` began */
};

/* Nodes from transaction_count up are junctions. They connect many transactions to many others with
 * few edges, and a path through them stands for one dependency. */
struct dependency {
    enum dependency_kind kind;
    u32 from, to;
    u32 from_operation, to_operation; /* NONE at a junction, and for REAL_TIME */
};

struct example {
    u32 operations[3];   /* if it is no cycle; NONE where unused */
    u32 offset;          /* of the offending element in the list that operations[0] read */
    struct buffer cycle; /* of struct dependency, without junctions */
    u64 cost;            /* of reading the cycle */
};

struct analysis {
    const struct history *history;
    const char *misfit; /* why the history is not one of lists */
    u32 misfit_line;
    struct step *steps; /* one for each operation */
    struct transaction *transactions;
    u32 transaction_count;
    struct list *lists;
    u32 list_count;
    u32 *by_transaction; /* all operations */
    u32 *by_key;         /* the same; those of one key are in the order of by_transaction */
    u32 node_count;
    struct buffer dependencies; /* of struct dependency */
    struct buffer unread;       /* of u32, by key: an unread append of each committed transaction */
    u32 anomalies;              /* bit N: examples[N] is set */
    struct example examples[ANOMALY_COUNT];
};

static inline const struct operation *analysis_operation(const struct analysis *analysis, u32 at)
{
    return &analysis->history->operations[at];
}

/* The first operation of a transaction. All of them have the same status and times. */
static inline const struct operation *analysis_head(const struct analysis *analysis, u32 index)
{
    return analysis_operation(analysis,
                              analysis->by_transaction[analysis->transactions[index].first]);
}

static inline struct dependency *dependencies_in(const struct buffer *buffer, u32 *count)
{
    *count = (u32)(buffer->size / sizeof(struct dependency));
    return (struct dependency *)(void *)buffer->data;
}

/* analysis.c: groups the operations. Returns false after analysis_reject. */
WARN_UNUSED bool analysis_index(struct analysis *analysis);
void analysis_deinit(struct analysis *analysis);
/* Records that the history is not one of lists, and returns false. */
bool analysis_reject(struct analysis *analysis, u32 operation, const char *why);
/* Keeps the first example of an anomaly that is no cycle. */
void analysis_note(struct analysis *analysis, enum anomaly anomaly, struct example example);
bool analysis_rules_out(const struct analysis *analysis, enum isolation level);

/* versions.c: orders each key's appends, and checks its reads. Returns as analysis_index. */
WARN_UNUSED bool versions_infer(struct analysis *analysis);

/* dependencies.c */
void dependencies_infer(struct analysis *analysis);
/* The graph of the dependencies up to kind `last`. An arc's label is the index of its dependency.
 *
 * If it is `split`, transaction T is two nodes: its snapshot 2T, and then its commit 2T + 1. An
 * anti-dependency leads from a snapshot to a commit, and the others from a commit to a snapshot. So
 * the cycles are exactly those without two adjacent anti-dependencies. */
void dependencies_graph(const struct analysis *analysis, enum dependency_kind last, bool split,
                        struct digraph *graph);

/* cycles.c: finds an example for the weakest level that a cycle rules out, and tries for others. */
void cycles_find(struct analysis *analysis);
/* Keeps the cycle if it is the simplest example of its anomaly so far. */
void cycles_note(struct analysis *analysis, enum anomaly anomaly, const struct dependency *cycle,
                 u32 length);

/* unread_appends.c: notes an anomaly unless snapshot isolation allows some order of the appends
 * that were not read. Returns false if it was stopped. */
WARN_UNUSED bool unread_appends_order(struct analysis *analysis,
                                      const struct linearizability_limits *limits);

/* anomalies.c: the levels that are ruled out, and the examples that `level` forbids. */
void anomalies_describe(const struct analysis *analysis, enum isolation level, struct buffer *to);

#endif
