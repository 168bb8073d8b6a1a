/* model.h - a sequential specification of the key-value store.
 *
 * It shares only the encodings of commands and HyperLogLogs with server/kv. It covers the commands
 * and options that simulated clients send, and asserts on any other. Memory comes from the
 * simulator. */
#ifndef MAILRAFT_TEST_SIM_MODEL_H
#define MAILRAFT_TEST_SIM_MODEL_H

#include "server/kv/kv.h"

enum { MODEL_KEY_GROUPS = 4096, MODEL_NAMED_REMOVALS = 16384, MODEL_USERS_MAX = 8 };

/* A fingerprint of a reply. */
struct model_answer {
    bool refused; /* the reply is an error */
    i64 number;   /* an integer itself; 0 for OK; -1 for null; a checksum of a string or an error
                     code; an array's elements combined by model_answer_add */
};

struct model_removal {
    u64 written; /* a WATCH from before this index has missed a change */
    u64 number;  /* of earlier removals by name */
    u32 group;
};

struct model_item {
    u8 *key; /* NULL: a free slot */
    u32 key_size;
    u32 hash;
    u8 *value; /* NULL: the key is absent */
    u32 value_size;
    bool paged;           /* a string whose changes watchers get without the value */
    enum kv_type type;    /* a collection's value is in the form of model_collections.c */
    u64 collection_bytes; /* its logical size */
    u64 index_bytes;      /* the part of that for the order and expiry times of a hash */
    bool ordered;         /* a hash that keeps insertion order */
    bool has_totals; /* a stream that has been trimmed or given a group, from FEATURE_REFUSALS on */
    struct model_consumer_group *group; /* of a stream, in one allocation; NULL: none */
    u64 revision;                       /* index of the entry that wrote the value */
    u64 modified;                       /* the same for the value or the expiry */
    struct model_removal removal; /* the latest that the store recorded by name; outlasts a flush */
    u64 end_ns;                   /* expiry in log time; 0: none */
    u64 date_ms;                  /* expiry date; 0: none */
    u64 session;                  /* that the key is bound to; 0: none */
    bool was_evicted;             /* it is absent for that reason, or was */
};

struct model_reply {
    bool executed;
    struct model_answer answer;
};

struct model_session {
    u64 id;
    u32 owner; /* checksum of the user's name; 0: none */
    u64 ttl_ns;
    u64 end_ns;                  /* 0: its owner was deleted */
    u64 acknowledged;            /* replies up to this sequence number are evicted */
    struct model_reply *replies; /* by sequence number */
    u64 reply_capacity;
};

struct model_user {
    u32 name;   /* its checksum; 0: a free slot */
    u8 allowed; /* calls that its rules allow; see model_users.c */
    bool has_redis_categories;
};

struct model_eviction {
    struct eviction_rule rule; /* set by RAFT.EVICTION, */
    bool has_policy;           /* if these say so */
    bool has_databases;
    u64 mark_bytes; /* the ceiling is an eighth above this, or above the quota */
};

/* All zeros is the empty store. */
struct model {
    struct model_item *items; /* hash table, a power of two; removed keys keep their slots */
    u32 capacity;
    u32 used;        /* slots */
    u32 present;     /* keys that have a value */
    u64 next_end_ns; /* no key or field expires earlier */
    u64 flushes;     /* FLUSHALL commands executed */
    u64 changes;     /* sum of model_change over all changes so far */

    u64 port_bytes;     /* logical size of the keys that came through the client port */
    u64 used_bytes;     /* logical size of all keys */
    u64 maxmemory;      /* set by RAFT.MAXMEMORY */
    struct quota quota; /* logged by the leader; the caller sets it */
    u64 quota_index;    /* of its entry */
    struct model_eviction eviction;

    /* Before FEATURE_LIBRARIES, a removal aborts a WATCH on any missing key of its group. Later
     * ones do so only after MODEL_NAMED_REMOVALS more (server/kv/kv_removals.h). */
    struct model_removal *named; /* a ring, by number; lacks the keys of the port's clients */
    u64 named_capacity;
    u64 named_count;               /* including those that have left the ring */
    u64 removed[MODEL_KEY_GROUPS]; /* the greatest `written` that is not in the ring */
    u64 cleared;                   /* index of the latest FLUSHALL that removed a key */

    struct model_session *sessions; /* by rising ID */
    u32 session_count;
    u64 session_capacity;
    struct model_user users[MODEL_USERS_MAX];
    bool has_users; /* a user was created at some time */

    struct machine_context now; /* of the current entry or read */

    /* From FEATURE_DUE_KEYS on, what is due by these is hidden. */
    u64 passed_ns;
    u64 passed_date_ms;       /* 0 while no date is due */
    bool is_writing;          /* the current command is a write */
    struct model_item absent; /* what a read finds in the place of a due key */
};

void model_deinit(struct model *model);

/* Begins an entry, with or without a command: expires keys and sessions. */
void model_pass_time(struct model *model, const struct machine_context *context, bool is_tick);
/* Whether the key is hidden, and waits to be deleted. */
bool model_is_due(const struct model *model, const struct model_item *item);
/* Executes the entry's command or transaction. */
struct model_answer model_apply(struct model *model, const u8 *command, size_t size);
/* Executes a read between entries. */
struct model_answer model_read(struct model *model, const struct machine_context *context,
                               const u8 *command, size_t size);

/* Call this after a quota has changed. */
void model_settle_eviction(struct model *model);
/* The smaller quota; UINT64_MAX: none. */
u64 model_eviction_target(const struct model *model);
/* Whether any key may be evicted. */
bool model_has_victim(const struct model *model);

/* The reply to a read of a whole collection, with scores for a sorted set. */
struct model_answer model_contents(const struct model *model, const struct model_item *item);

/* The fingerprint of a server's reply. `unordered` ignores the order of elements, for SCAN. */
struct model_answer model_answer_of(const u8 *reply, size_t size, bool unordered);
/* Adds an element to an array's fingerprint. */
i64 model_answer_add(i64 answers, i64 next);
/* The fingerprint of a RAFT.WATCH event. `value` is NULL for a removal; FLUSHALL's key is empty. */
u64 model_change(u64 revision, const struct kv_argument *key, const struct kv_argument *value);

#endif
