/* kv_store.h - the key space itself: keys, values, and the digest of both. Private to this room.
 *
 * A key's hash is computed once for each command; it says which table the key is in, and where
 * there. It begins with the cluster's secret (machine_ops.seed): whoever could tell where keys go
 * could send many to one place. All servers have the same, since a SCAN begun at one may go on at
 * another.
 *
 * The digest is the wrapping sum of a hash of each (key, value, revision, due time), so it does not
 * depend on the order in which they came, and a change costs the hash of the one new value. It
 * knows no secret: states are restored by others than those who took them. Without revision and due
 * time it is what it was when keys had neither.
 *
 * Expired keys are deleted in the log, and nowhere else: each entry first deletes some of those
 * that are due, in the order of kv_dues.h. From FEATURE_DUE_KEYS on, the others are hidden until
 * their turn (struct kv_passed), and a write command deletes those that it looks up.
 *
 * What is removed is not freed at once where it may be much: it becomes garbage, and each command
 * frees some of that.
 *
 * Thread: the machine's. */
#ifndef MAILRAFT_MACHINE_KV_STORE_H
#define MAILRAFT_MACHINE_KV_STORE_H

#include "common/memory.h"
#include "server/kv/acl/kv_users.h"
#include "server/kv/kv.h"
#include "server/kv/kv_channels.h"
#include "server/kv/kv_dues.h"
#include "server/kv/kv_history.h"
#include "server/kv/kv_item.h"
#include "server/kv/kv_origin.h"
#include "server/kv/kv_reads.h"
#include "server/kv/kv_removals.h"
#include "server/kv/kv_scripts.h"
#include "server/kv/kv_table.h"
#include "server/kv/lanes/kv_lanes.h"
#include "server/kv/sessions/kv_sessions.h"

#define KV_VALUE_SIZE_MAX ((u32)INT32_MAX - 64 * KIB) /* with what kv_grow.c adds */

enum {
    /* One SCAN call stops behind the table in which it has looked at so many keys, or gathered so
     * many bytes, whatever COUNT says: the server thread has other things to do. */
    KV_SCAN_KEYS_MAX = 10000,
    KV_SCAN_BYTES_MAX = 1024 * 1024,
    KV_STATE_BYTES_MAX = 256 * 1024, /* the same of RAFT.SCAN */
    /* So many steps may the comparing with a pattern take in one table; a call that has taken half
     * of them stops behind its table. */
    KV_SCAN_STEPS_MAX = 4 * 1024 * 1024,
    /* One piece of a snapshot takes so many keys, whatever their bytes, since a key is some cache
     * misses; and goes through so many places of tables. */
    KV_SNAPSHOT_KEYS_MAX = 256,
    KV_SNAPSHOT_PLACES_MAX = 8192,
    /* A key that is looked up costs a few cache misses, whatever its size: as much as to go through
     * so many bytes. */
    KV_KEY_WORK = 512,
    /* The same of a character that a pattern is compared with. */
    KV_GLOB_WORK = 8,
    /* What a command frees of the garbage: a little each time. */
    KV_GARBAGE_EACH_COMMAND = 8,
    /* So many keys end at most before a command is executed: it does not wait long for that, and
     * they never pile up, since it makes fewer that will end. And when an entry comes for nothing
     * but that time passes. All servers have to have the same numbers. */
    KV_END_EACH_COMMAND = 32,
    KV_END_EACH_TICK = 1000,
    /* The limit of kv_budget.work before FEATURE_REFUSALS, and the cost of a lookup, insertion or
     * removal there. */
    KV_BUDGET_WORK_MAX = 128 * 1024 * 1024,
    KV_UPDATE_WORK = 2 * KV_DESCENT_WORK
};

/* A large value that is to be an item's. */
struct kv_value {
    struct block *block; /* one reference is taken over */
    u32 size;            /* of its first bytes */
    bool grows;
    u64 hash; /* of them */
};

enum { KV_NAME_CLASSES = 33, KV_GROUP_TABLES = 64 };

/* Lets scans and random picks skip adjacent tables. */
struct kv_table_group {
    u64 filled; /* a bit for each table that has a key */
    u64 keys;
};

struct kv_tables {
    u32 names[KV_NAME_CLASSES]; /* number of keys, by the bit width of their name's size */
    struct kv_table_group groups[KV_TABLES / KV_GROUP_TABLES];
    struct kv_table tables[KV_TABLES];
    struct kv_dues dues;      /* of the items in them; stale once they are not in use */
    struct kv_dues dates;     /* the same of items with an expiry date */
    struct kv_node *timeline; /* of hashes whose fields expire: kv_field_schedule.h */
    struct kv_tables *next;   /* while garbage */
    u32 freed;                /* the tables before this one are gone; 0 while in use */
    u32 freed_places;         /* the items at so many places of that one, too */
};

/* Shared by all databases that have no keys yet. Never written. */
extern struct kv_tables kv_no_tables;

struct kv_database {
    struct kv_tables *tables; /* never NULL */
    u64 count;                /* its parts of the totals in struct kv */
    u64 digest_sum;
    u64 used_bytes;
    u64 structure_bytes;
    u64 expiring_bytes; /* the part of used_bytes in keys with a TTL or an expiry date, */
    u64 bound_bytes;    /* and in keys that are bound to a session */
    u64 flushed;        /* index of the last FLUSHDB that removed a key; 0: none */
};

/* See kv_journal.c. */
struct kv_journal {
    bool active;
    struct buffer undo;
    struct buffer events;
    struct buffer removed;      /* struct kv_removal, for kv->removals once the entry commits */
    u64 cleared;                /* kv->cleared before the entry */
    u32 flushes;                /* databases whose tables are kept for undo */
    u64 shared_bytes;           /* of collections that the entry may copy, node by node */
    u64 changes_before;         /* forest.changes before the entry */
    u64 copies_charged;         /* see kv_journal_copies */
    struct buffer used_scripts; /* SHA-1s, to renew in the cache once the entry commits */
    bool has_scripts;
    struct kv_scripts scripts; /* the cache before the entry, if has_scripts */
    /* What the command that a script is calling has cost, the same on every server. */
    u64 bytes; /* stored, or kept for undo */
    u64 work;  /* bytes touched by arithmetic */
    /* What a transaction is charged for its current command from FEATURE_VOLUME on: half of the
     * memory for records, events and versions of values that did not arrive as arguments. */
    u64 kept_bytes;
};

/* The scripts of the current entry. */
struct kv_scripting {
    struct kv_script_limits limits;
    struct script_budget budget;
    size_t answer_start;
    u64 written_bytes;
    u64 used_before;         /* quota.used_bytes before the entry */
    u64 draws;               /* of random numbers */
    const char *quota_error; /* for a first write that enlarges the state; NULL: none */
    bool refused;            /* by a quota, or because the script is not cached */
    bool wrote;              /* a write command was called */
    bool consumed;           /* a command took an element from a queue */
};

/* See kv_budget.h. */
struct kv_budget {
    struct kv_script_limits limits; /* all zeros before FEATURE_REFUSALS */
    u64 work_max;                   /* of this entry, read, or call from a script */
    u64 work;                       /* reserved so far, in bytes touched */
    u64 float_work;                 /* counted apart before FEATURE_REFUSALS */
    u64 memory_left;                /* bytes */
    u64 reply_bytes;                /* reserved by the current command */
    u64 reply_room;                 /* what its transaction has left; UINT64_MAX outside one */
    bool has_script;                /* so the limits are those of scripts */
    bool charges_listings;          /* see kv_listing_cost.h */
};
#define KV_BUDGET_UNUSED \
    ((struct kv_budget){ \
        .work_max = KV_BUDGET_WORK_MAX, .memory_left = UINT64_MAX, .reply_room = UINT64_MAX})

/* See kv_refusal.h. */
struct kv_refusal {
    bool aborts;     /* the current entry or read */
    char error[200]; /* without '-' and line end */
};

/* A snapshot that is being taken. */
struct kv_taking {
    bool active;
    bool with_lives;      /* in the form of level FEATURE_LIVES */
    struct buffer head;   /* all that is not of a key, as of begin */
    u64 head_taken;       /* bytes of it that went out */
    struct kv_items kept; /* as of begin, changed or removed since: these go out first */
    u64 first_taken;      /* bytes that went out of the record of kept's first */
    u64 first_entries;    /* entries that went out after it, if it is a collection */
    u64 entry_taken;      /* bytes that went out of the next entry */
    struct kv_tables *detached[KV_DATABASES]; /* flushed; NULL: it walks the tables in use */
    u8 database;                              /* where the cursor is */
    u32 table;                                /* where the cursor is; KV_TABLES: at the end */
    u32 place; /* of that table; those before it hold nothing to be taken */
};

/* A state that is being put into an empty machine. */
struct kv_restoring {
    bool head_read;
    bool with_lives; /* it has the form of level FEATURE_LIVES */
    bool with_quota; /* and of FEATURE_QUOTAS */
    bool failed;
    u64 count; /* what its head says */
    u64 digest_sum;
    struct buffer pending; /* of a record, an entry or the head that came in part */
    u64 entries_left;      /* of the collection that is being read; 0: none is */
    u64 field_records;     /* so many of its last entries belong to the index of a hash */
    struct kv_collection collection;
    u32 paged_size;       /* if that is the pages of a string: its size; else 0 */
    struct buffer record; /* that it belongs to */
};

/* Logical bytes per key, on top of its name and value. A change needs a feature level. */
enum { KV_KEY_OVERHEAD = 80 };

/* Memory that a key can need beyond its logical bytes: for an expiry, and for the roots of its
 * trees. A change needs a feature level. */
enum { KV_STRING_STRUCTURE = 32, KV_COLLECTION_STRUCTURE = 128 };

struct kv_quota {
    struct quota logged;        /* by the leader */
    u64 maxmemory;              /* set by RAFT.MAXMEMORY; takes precedence unless MAXMEMORY_AUTO */
    u64 used_bytes;             /* of all keys; recomputed when a snapshot is loaded */
    u64 structure_bytes;        /* likewise */
    bool deducts_structure;     /* from the derived quota; not in an upgraded cluster */
    u64 overdraft_bytes;        /* net growth since the data passed the margin (kv_quota.c) */
    u64 script_cluster;         /* as in struct quota_usage */
    struct kv_quota_view *view; /* borrowed; may be NULL */
};

/* The replicated state of eviction (eviction/kv_eviction.h). */
struct kv_eviction {
    struct eviction_rule chosen; /* by RAFT.EVICTION */
    bool has_policy;             /* chosen.policy overrides the logged one; otherwise it is 0 */
    bool has_databases;          /* likewise for chosen.spared, which otherwise adds to it */
    u64 mark_bytes;              /* as in struct evictable */
    /* Derived from those and the logged quota: */
    struct eviction_rule rule; /* in force */
    u16 databases;             /* a bit for each that evicts */
};

struct kv_sweep {
    u32 table;
    u32 place; /* in that table, or in the expiry heaps */
};

/* The leader's choice of victims. It is no part of the state: see eviction/kv_victims.c. */
struct kv_chooser {
    u64 term;        /* whose unapplied eviction entries are counted here: */
    u64 named_keys;  /* their victims, */
    u64 named_bytes; /* the logical size of those, */
    u64 entry_bytes; /* and kv_growth_of the entries themselves */
    struct kv_sweep cursors[KV_DATABASES];
};

/* No part of the state either: see eviction/kv_recency.c. */
struct kv_recency {
    bool reports;       /* another server chooses the victims */
    u64 victim_age;     /* from the last eviction entry; 0: none was applied */
    struct buffer hits; /* not reported yet */
};

/* What is due by these clocks no longer exists. Only commands and ticks advance them. The clocks of
 * a read are the leader's current ones, which its successor need not reach: a key that they hid
 * could come back. All zeros before FEATURE_DUE_KEYS. */
struct kv_passed {
    u64 time_ns; /* of the last such entry */
    /* The greatest date of a tick. It is 0 while nothing is due by it: otherwise a clock that was
     * briefly ahead would hide new keys. */
    u64 date_ms;
};

/* What the store shows to the client port, set aside by machine_ops.begin_replay. */
struct kv_replay {
    bool active;
    struct kv_view *view;
    struct kv_users_board *board;
    struct kv_quota_view *quota_view;
};

/* A result of PFCOUNT. It is no part of the state: see kv_execute_hll.c. */
struct kv_estimate {
    uintptr_t item; /* with its revision and digest, this address identifies the value; 0: none */
    u64 revision;
    u64 digest;
    i64 count;
};

enum { KV_ESTIMATES = 1024 };

struct kv {
    struct machine machine;
    struct machine_context now; /* of the entry, or read, that is being executed */
    u64 seed_next;              /* machine.seed as soon as there are no keys */
    struct kv_passed passed;
    struct kv_database databases[KV_DATABASES];
    u8 database;      /* selected for the current command */
    u8 database_last; /* no later database has ever had a key */
    u64 count;        /* keys in all tables */
    u64 digest_sum;   /* of all items' digests */
    u64 cleared; /* index of the last FLUSHALL that removed a key; 0: none since FEATURE_LIVES */
    struct kv_removals removals;
    u32 epoch; /* number of snapshots begun */
    struct kv_taking taking;
    struct kv_quota quota;
    struct kv_eviction eviction;
    struct kv_chooser chooser;
    struct kv_recency recency;
    struct kv_restoring restoring;
    struct kv_replay replay;
    struct kv_scripts scripts;
    struct kv_scripting scripting;
    struct kv_journal journal;
    struct kv_reads reads;
    struct kv_lanes lanes;
    struct kv_lane_replies *lane_replies; /* the view's, also during a replay; may be NULL */
    struct buffer unheard;                /* scratch: a lane's reply that no client awaits */
    bool is_unheard;                      /* the current reply goes there */
    struct kv_origin origin;              /* of the current command */
    struct kv_view *view;                 /* borrowed; may be NULL */
    struct kv_sessions sessions;          /* of clients */
    struct kv_users *users;               /* who may do what; NULL: nobody has said anything yet */
    struct kv_users_board *board;         /* where that is shown; borrowed; NULL: nowhere */
    struct kv_items garbage;              /* in no table */
    struct kv_tables *garbage_tables;     /* linked by next */
    u64 table_keys_expected;              /* how many keys a new table should have room for */
    struct kv_argument *arguments;        /* scratch: of the command that is being executed */
    struct kv_argument user;              /* who gave it (kv_command_user) */
    u32 arguments_capacity;
    struct buffer gathered; /* scratch: the keys of a SCAN's answer */
    struct kv_item **found; /* scratch: what the keys of an MGET have */
    u32 found_capacity;
    struct kv_argument hinted; /* a key of the command that is being executed; data NULL: none */
    u64 hinted_hash;           /* its hash */
    enum kv_command executing; /* KV_NONE: none; what changes then does so by itself */
    bool expiring_fields;      /* the current change is the expiry of hash fields */
    /* The arguments of a read-only command that no lookup has passed; otherwise empty. */
    const struct kv_argument *uncounted;
    const struct kv_argument *uncounted_end;
    struct kv_history *history;      /* where changes are noted; NULL: nowhere, or not yet */
    struct kv_history *history_next; /* the same as soon as it is known which state this is */
    u64 work;                        /* bytes touched since that was last asked */
    u64 draws;                       /* random reads answered: no part of the state */
    u64 picks;                       /* input of the next kv_random; reset for each entry */
    struct kv_forest forest;
    struct kv_budget budget;
    struct kv_refusal refusal;
    struct machine_save save;
    struct machine_anchor anchor;
    bool anchor_is_stale; /* a plain no-op has followed it, so the next command drops it */
    u32 string_bytes_max; /* of the longest string that this state has ever held */
    bool announced;       /* view->ready was told that this is a new state */
    bool is_replacement;  /* of another state, and not in use yet */
    u32 notify; /* KV_NOTIFY_IS_SET and the event classes; 0: each server uses its setting */
    struct kv_messages messages;
    struct kv_estimate estimates[KV_ESTIMATES]; /* by the hash of the key */
};

/* The level of the current entry or read. */
static inline const struct kv_level *kv_level(const struct kv *kv)
{
    return kv_level_at(kv->now.level);
}

/* Something has cost about as much as to touch so many bytes. */
static inline void kv_note_work(struct kv *kv, u64 bytes)
{
    kv->work += bytes;
    machine_note_progress(kv->forest.progress, kv->work - bytes, kv->work, KV_PROGRESS_WORK);
}

static inline struct kv *kv_of(struct machine *machine)
{
    return CONTAINER_OF(machine, struct kv, machine);
}

static inline const struct kv_database *kv_selected(const struct kv *kv)
{
    return &kv->databases[kv->database];
}

/* Where a key is, among those who have this seed. Thread: any. */
u64 kv_hash(u64 seed, const struct kv_argument *key);
/* The same in this machine, or what a hint says it is. */
u64 kv_hash_here(const struct kv *kv, const struct kv_argument *key);
/* A hash of both numbers, for digests. */
u64 kv_hash_pair(u64 first, u64 second);
/* A key's part of digest_sum. `key_hash` is seeded with the number of its database. */
u64 kv_key_digest(u64 key_hash, u64 value_hash, u64 revision, u64 due_ms, u64 retimed);
/* The item with this key in the selected database, or NULL. Borrowed until the next change. A due
 * key is not found, and a write command deletes it. So a write must look up the same keys whether
 * or not a client waits for its reply. */
struct kv_item *kv_find(struct kv *kv, const struct kv_argument *key, u64 hash);
/* The same, but it returns a due key too, and changes nothing. */
struct kv_item *kv_find_stored(struct kv *kv, const struct kv_argument *key, u64 hash);

/* A date in the form of kv_life.due_ms. */
static inline u64 kv_due_at_date(u64 date_ms)
{
    return KV_DUE_DATED + u64_min(date_ms, KV_DATE_MAX);
}

static inline bool kv_session_is_over(const struct kv *kv, const struct kv_session *session)
{
    return session->due_ns == KV_SESSION_OVER || session->due_ns <= kv->passed.time_ns;
}

/* Whether kv->passed has reached this kv_life.due_ms. */
static inline bool kv_has_passed(const struct kv *kv, u64 due_ms)
{
    if (due_ms == 0)
        return false;
    if (due_ms >= KV_DUE_DATED)
        return due_ms - KV_DUE_DATED <= kv->passed.date_ms;
    if (due_ms < KV_DUE_BOUND)
        return due_ms <= kv->passed.time_ns / NS_PER_MS;
    return kv_sessions_find(&kv->sessions, due_ms - KV_DUE_BOUND)->due_ns <= kv->passed.time_ns;
}

static inline bool kv_is_due(const struct kv *kv, const struct kv_item *item)
{
    return kv_has_passed(kv, kv_item_due(item));
}

/* Gives the key this value, and a due time (0: none, whatever it had). `item` is what kv_find found
 * for the key; NULL: it is new. */
void kv_put_due(struct kv *kv, const struct kv_argument *key, u64 hash, struct kv_item *item,
                const struct kv_argument *value, u64 due_ms);
/* The same for a key that begins anew: what it had is gone, its due time as well. */
static inline void kv_put(struct kv *kv, const struct kv_argument *key, u64 hash,
                          struct kv_item *item, const struct kv_argument *value)
{
    kv_put_due(kv, key, hash, item, value, 0);
}
/* The same for a key whose value is changed: it ends when it would have ended. */
static inline void kv_change(struct kv *kv, const struct kv_argument *key, u64 hash,
                             struct kv_item *item, const struct kv_argument *value)
{
    kv_put_due(kv, key, hash, item, value, item == NULL ? 0 : kv_item_due(item));
}
/* Gives the key what the item has, with `tail` behind it: a small value. Its due time stays. */
void kv_put_longer(struct kv *kv, const struct kv_argument *key, u64 hash, struct kv_item *item,
                   const struct kv_argument *tail);
/* Gives the key a large value. Its due time stays. */
void kv_put_block(struct kv *kv, const struct kv_argument *key, u64 hash, struct kv_item *item,
                  const struct kv_value *value);
/* Gives the key its value with `tail` behind it; that is no more than KV_VALUE_SIZE_MAX. No value
 * will have much more than `size_max`. Its due time stays. */
void kv_append(struct kv *kv, const struct kv_argument *key, u64 hash, struct kv_item *item,
               const struct kv_argument *tail, u32 size_max);
/* Gives the key the first bytes of a block, whose reference is taken over; they change no more.
 * `due_ms` is as for kv_put_due. */
void kv_put_taken(struct kv *kv, const struct kv_argument *key, u64 hash, struct kv_item *item,
                  struct block *block, u32 size, u64 due_ms);
/* Gives the key the value that `from`, the item of another key, has, and a due time. */
void kv_put_copy(struct kv *kv, const struct kv_argument *key, u64 hash, struct kv_item *item,
                 const struct kv_item *from, u64 due_ms);
/* Gives the key a collection, whose references are taken over, and a due time. `event` is for
 * keyspace notifications. */
void kv_put_collection(struct kv *kv, const struct kv_argument *key, u64 hash, struct kv_item *item,
                       const struct kv_collection *collection, u64 due_ms, const char *event);
/* Whether the item's collection may be changed through the item's own references: neither a
 * snapshot nor the journal needs it as it is. */
bool kv_may_edit_in_place(const struct kv *kv, const struct kv_item *item);
/* Completes such a change. `size_before` is the earlier kv_collection_size. */
void kv_update_collection(struct kv *kv, struct kv_item *item,
                          const struct kv_collection *collection, u64 size_before,
                          const char *event);
/* As kv_put_collection and kv_update_collection, for a paged string of `size` bytes. */
void kv_put_pages(struct kv *kv, const struct kv_argument *key, u64 hash, struct kv_item *item,
                  const struct kv_collection *pages, u32 size, u64 due_ms, const char *event);
void kv_update_pages(struct kv *kv, struct kv_item *item, const struct kv_collection *pages,
                     u32 size, const char *event);
/* Emits a keyspace event for a collection in the selected database. */
void kv_note_event(struct kv *kv, const struct kv_argument *key, enum kv_type type, bool is_new,
                   const char *event);
/* Gives the item's key a due time (0: none) and leaves all else of it, its revision as well: who
 * holds a lock and renews it still holds the same. */
void kv_set_due(struct kv *kv, u64 hash, struct kv_item *item, u64 due_ms);
/* The same with an explicit kv_life.retimed, and without an event for watchers. */
void kv_set_life(struct kv *kv, u64 hash, struct kv_item *item, u64 due_ms, u64 retimed);
/* Notes for the history that a command has said when the key ends, or that it does not any more.
 * kv_set_due does it itself; the others give keys due times that nobody may have asked for. */
void kv_note_due(struct kv *kv, const struct kv_argument *key, bool ends);
/* Takes the item away. */
void kv_remove(struct kv *kv, struct kv_item *item, u64 hash);
/* The same as an eviction, unless the key is due. */
void kv_remove_victim(struct kv *kv, struct kv_item *item, u64 hash);
/* What the item counts towards the quotas; 0 for NULL. */
static inline u64 kv_logical_size(const struct kv_item *item)
{
    return item == NULL ? 0 : (u64)item->key_size + kv_item_value_size(item) + KV_KEY_OVERHEAD;
}
/* Removes all keys, in a time that does not depend on how many there are. */
void kv_clear(struct kv *kv);
/* The same of the selected database. */
void kv_clear_selected(struct kv *kv);
/* Whether the key may have been created in the selected database after this index, and removed
 * again. Entries before FEATURE_LIVES do not count. */
bool kv_was_removed(const struct kv *kv, struct kv_removal_search *search,
                    const struct kv_argument *key, u64 index);

/* The first table, from this one on, that has a key; else KV_TABLES. */
u32 kv_tables_next_filled(const struct kv_tables *tables, u32 number);
/* The same in the selected database. */
static inline u32 kv_next_filled_table(const struct kv *kv, u32 number)
{
    return kv_tables_next_filled(kv_selected(kv)->tables, number);
}
/* Calls `each` for all items of a table, including those that are due. */
void kv_table_visit(const struct kv *kv, u32 table,
                    void (*each)(void *context, const struct kv_item *item), void *context);

/* ---- undoing an entry ---- */

void kv_journal_begin(struct kv *kv);
void kv_journal_end(struct kv *kv, bool commits);
/* While the journal is active, call these before a key is created, its value is overwritten in
 * place, its expiry changes, a flush unbinds it from its session, a database is flushed, and a
 * session is renewed. */
void kv_journal_created(struct kv *kv, const struct kv_item *item);
void kv_journal_overwritten(struct kv *kv, const struct kv_item *item);
void kv_journal_retimed(struct kv *kv, const struct kv_item *item);
void kv_journal_unbound(struct kv *kv, struct kv_item *item);
void kv_journal_flushed(struct kv *kv, u8 number);
void kv_journal_renewed(struct kv *kv, struct kv_session *session);
/* Likewise before an item leaves its table. Returns whether the journal takes it over. */
bool kv_journal_take(struct kv *kv, struct kv_item *item);
/* The memory to charge for the copies that the journal has caused since the last call. It is the
 * same on every server, and 0 before FEATURE_REFUSALS. */
u64 kv_journal_copies(struct kv *kv);
/* What that would return after so many further changes. */
u64 kv_journal_copies_after(const struct kv *kv, u64 changes);
/* Call this before the script cache changes. */
void kv_journal_scripts(struct kv *kv);
/* Passes a change to the history, or a message (kind 0) to subscribers, unless it is undone. */
void kv_emit(struct kv *kv, const struct kv_change *change, struct block *block);

/* The inverse operations, which emit nothing. The first two consume `saved`. */
void kv_revert_key(struct kv *kv, struct kv_item *saved, bool existed);
void kv_revert_life(struct kv *kv, struct kv_item *saved);
void kv_revert_binding(struct kv *kv, struct kv_item *item);
void kv_revert_database(struct kv *kv, u8 number, const struct kv_database *saved);
/* Consumes an item that has left its table. */
void kv_retire_item(struct kv *kv, struct kv_item *item);
/* Consumes the tables of a flushed database. */
void kv_retire_tables(struct kv *kv, u8 number, struct kv_tables *tables);
/* Logs a flush of a database that held so many keys, once it cannot be undone. */
void kv_log_flush(const struct kv *kv, u8 number, u64 keys);
/* The item's element of kv->removals.groups. */
u64 *kv_removal_of(struct kv *kv, const struct kv_item *item);

/* These enclose an entry that contains scripts. If it exceeds a limit or is aborted, the end undoes
 * it and replaces its reply with an error. `unit` is as for kv_reply_aborted. */
void kv_scripting_begin(struct kv *kv, const struct kv_script_limits *limits,
                        const struct buffer *answer);
void kv_scripting_end(struct kv *kv, const char *unit, struct buffer *answer);

/* ---- quotas ---- */

#define KV_NO_SPACE \
    "NOSPACE the data exceeds the cluster's disk quota; delete keys or add disk space"

/* The error for a write that kv_quota_refuses, or NULL if the quotas admit every write. */
const char *kv_quota_error(const struct kv *kv);

/* The error for an entry that has enlarged the data from `used_before`, or is about to, although
 * it began by deleting or moving. `consumes`: it takes an element from a queue. */
const char *kv_quota_margin_error(const struct kv *kv, u64 used_before, bool consumes);

/* Applies a quota entry. */
void kv_quota_set(struct kv *kv, const struct quota *logged);

/* These enclose every other entry. Pass the first one's result to the second. */
u64 kv_quota_begin_entry(const struct kv *kv);
void kv_quota_end_entry(struct kv *kv, u64 base_bytes);

/* Whether this call gets the error of kv_quota_error. */
bool kv_quota_refuses(const struct kv *kv, const struct kv_command_info *info,
                      const struct kv_argument *arguments, u32 count);

struct quota_usage kv_quota_usage(const struct kv *kv);

/* The smaller of the two quotas as enforced; UINT64_MAX: none. */
u64 kv_quota_target(const struct kv_quota *quota);

/* Reads "auto" or a number of bytes, where 0 is no limit. */
bool kv_maxmemory_parse(const struct kv_argument *word, u64 *maxmemory);

/* Updates the view. */
void kv_quota_publish(const struct kv *kv);
/* Tells the view of the messages that it has not been given, if there are any. */
void kv_show_messages(const struct kv *kv);
/* Updates view->notify, as of the entry with this index. */
void kv_show_notify(const struct kv *kv, u64 index);

/* The contribution to the state's digest; 0 until a quota is set. */
u64 kv_quota_digest(const struct kv *kv);

/* ---- garbage ---- */

/* Frees an item that is in no table, or what is cheap to free of it; the rest becomes garbage. */
void kv_discard(struct kv *kv, struct kv_item *item);
/* Puts off freeing the item, which is in no table; the tables with all that is in them (NULL is a
 * no-op). */
void kv_garbage_item(struct kv *kv, struct kv_item *item);
void kv_garbage_tables(struct kv *kv, struct kv_tables *tables);
/* All items of the row, which is empty then. */
void kv_garbage_items(struct kv *kv, struct kv_items *items);
static inline bool kv_garbage_is_any(const struct kv *kv)
{
    return kv->garbage.first != NULL || kv->garbage_tables != NULL || kv->forest.garbage != NULL;
}
/* Frees about so many items, or fewer large ones, and more until the entry has freed as much as it
 * allocated. Returns whether garbage is left. */
bool kv_garbage_free(struct kv *kv, u32 items_max);
void kv_garbage_free_all(struct kv *kv);

/* ---- snapshots ---- */

/* Whether the item is to be in the snapshot that is being taken, and has not been taken yet: then
 * it goes there when it leaves its table, and does not change. */
static inline bool kv_snapshot_wants(const struct kv *kv, const struct kv_item *item)
{
    return kv->taking.active && item->epoch != kv->epoch;
}
/* Items of this table in use may have got other places. */
void kv_snapshot_note_moved(struct kv *kv, u8 database, u32 table);

void kv_snapshot_begin(struct machine *machine);
bool kv_snapshot_next(struct machine *machine, u64 bytes_max, struct buffer *to);
void kv_snapshot_end(struct machine *machine);
bool kv_restore(struct machine *machine, const u8 *data, size_t size);
bool kv_restore_end(struct machine *machine);

/* ---- parsing that checking and executing share ---- */

#define KV_NO_FLOAT "ERR value is not a valid float"

struct kv_scan_options {
    u64 cursor;
    u64 count;                       /* 1 and up */
    const struct kv_argument *match; /* NULL: all keys */
    bool has_type;
    u32 type;       /* enum kv_type, or KV_TYPES for an unknown name */
    bool no_values; /* HSCAN's NOVALUES */
};

static inline bool kv_scan_wants_type(const struct kv_scan_options *options,
                                      const struct kv_item *item)
{
    return !options->has_type || item->type == options->type;
}

/* "numkeys key [key ...] end [COUNT count]" of LMPOP and ZMPOP. */
struct kv_multi_pop {
    u32 first_key; /* position among the arguments */
    u32 keys;
    bool from_back; /* the second of the two words was given */
    u64 count;
};

/* These return an error, or NULL. `numkeys` is a position; `front` and `back` are lower case. */
const char *kv_multi_pop_parse(const struct kv_argument *arguments, u32 count, u32 numkeys,
                               const char *front, const char *back, struct kv_multi_pop *pop);
const char *kv_directions_parse(const struct kv_argument arguments[2], bool right[2]);
/* As kv_timeout_parse, and stores its cost in bytes. */
const char *kv_timeout_parse_counting(const struct kv_argument *argument, u64 *ms, u64 *work);
/* Checks all arguments of a blocking pop or move. */
const char *kv_blocking_check(const struct kv_command_info *info,
                              const struct kv_argument *arguments, u32 count);

struct kv_copy_options {
    bool replaces;
    bool has_database;
    bool needs_databases; /* some DB option, even an overridden one, is not 0 */
    u8 database;
};

#define KV_SAME_OBJECTS "ERR source and destination objects are the same"

/* Of a value, both included; negative ones are counted from its end, where -1 is the last. */
struct kv_range {
    i64 first;
    i64 last;
};

/* Read all arguments of SCAN, FLUSHALL and COPY; a range, an offset, a revision. Return NULL,
 * or the text of the error without '-' and line end. */
const char *kv_scan_options_parse(const struct kv_argument *arguments, u32 count,
                                  struct kv_scan_options *options);
/* As kv_scan_options_parse, but also accepts NOVALUES. */
const char *kv_hash_scan_options_parse(const struct kv_argument *arguments, u32 count,
                                       struct kv_scan_options *options);
const char *kv_flushall_parse(const struct kv_argument *arguments, u32 count);
const char *kv_copy_options_parse(const struct kv_argument *arguments, u32 count,
                                  struct kv_copy_options *options);
/* Reads the numkeys of a script. */
const char *kv_key_count_parse(const struct kv_argument *arguments, u32 count, u32 *keys);
/* Checks the name and arity of a subcommand of SCRIPT. If they are wrong, replies with an error. */
bool kv_script_subcommand_check(const struct kv_argument *arguments, u32 count,
                                struct buffer *answer);
/* Each key of MSET and MSETNX has a value. A client that queues another row is told when it is
 * executed, as by Redis. */
const char *kv_pairs_check(enum kv_command command, u32 count);
const char *kv_range_parse(const struct kv_argument arguments[2], struct kv_range *range);
const char *kv_revision_parse(const struct kv_argument *argument, u64 *revision);
const char *kv_offset_parse(const struct kv_argument *argument, u64 *offset);

/* Parses an integer of 1 or more. */
bool kv_positive_parse(const struct kv_argument *argument, u64 *number);

/* RAFT.SESSION */
struct kv_session_call {
    enum kv_session_verb {
        KV_SESSION_OPEN,
        KV_SESSION_KEEPALIVE,
        KV_SESSION_CLOSE,
        KV_SESSION_LIST
    } verb;
    u64 session; /* LIST: those behind it */
    u64 number;  /* OPEN: the time to live in milliseconds; KEEPALIVE: the serial, 0 for none */
};
const char *kv_session_parse(const struct kv_argument *arguments, u32 count,
                             struct kv_session_call *call);

/* RAFT.DO */
struct kv_do {
    u64 session;
    u64 serial;
    const struct kv_command_info *info; /* of what is to be done, which nobody has checked */
    const struct kv_argument *arguments;
    u32 count;
};
const char *kv_do_parse(const struct kv_argument *arguments, u32 count, struct kv_do *call);

/* RAFT.BIND: the session's number. */
const char *kv_bind_parse(const struct kv_argument *arguments, u64 *session);

/* RAFT.USER: what is wrong with it, or NULL. */
const char *kv_user_call_check(const struct kv_argument *arguments, u32 count, u32 level);

/* Whether the command may have so many arguments. */
bool kv_command_takes(const struct kv_command_info *info, u32 count);

/* ---- executing ---- */

/* One command being executed. */
struct execution {
    struct kv *kv;
    u32 limit; /* came with the command: what APPEND may make, what MGET may answer */
    const struct kv_argument *arguments;
    u32 count;
    struct buffer *answer; /* NULL: nobody waits */
};

/* Executes a decoded command; `limit` came with it, `answer` may be NULL. */
void kv_execute(struct kv *kv, enum kv_command command, u32 limit,
                const struct kv_argument *arguments, u32 count, struct buffer *answer);
/* Whether the quotas allow this command. If not, replies with an error. */
bool kv_admit(const struct kv *kv, enum kv_command command, const struct kv_argument *arguments,
              u32 count, struct buffer *answer);
/* Executes what kv_transaction_is. */
void kv_execute_transaction(struct kv *kv, const u8 *data, size_t size, struct buffer *answer);

/* The feature level at which every server can decode this valid encoding. */
u32 kv_encoding_level(const u8 *data);
/* Decodes into kv->arguments. Returns false when the bytes are no command. */
bool kv_decode(struct kv *kv, const u8 *data, size_t size, enum kv_command *command, u32 *count);
/* Whether all servers know what that level brought; if not, the answer says so. */
bool kv_knows(const struct kv *kv, u32 level, struct buffer *answer);
/* The same for a field of struct kv_level. */
bool kv_require(bool is_available, struct buffer *answer);

/* Advances kv->passed to the current entry. Deletes the keys and hash fields that are due, in
 * order, at most so many of each. */
void kv_lives_end(struct kv *kv, u32 count_max);
/* The earliest date, or else log time, of a key or field, as a kv_life.due_ms; 0: none. */
u64 kv_first_due_ms(const struct kv *kv, bool dated);
/* Whether any key, field or session is due and not deleted yet. */
bool kv_has_backlog(const struct kv *kv);
/* The key whose TTL, or else whose date, expires first in any database; NULL: none. */
struct kv_item *kv_first_due(const struct kv *kv, bool dated);
/* The time of the current command, by the log's clock and as the majority's date. */
struct kv_instant {
    i64 log_ms;
    i64 date_ms;
};
struct kv_instant kv_instant_of(const struct kv *kv);
/* The kv_life.due_ms for a command's expiry date. If the clocks were set back during a backlog,
 * kv->passed would hide some future dates, so those become TTLs. */
u64 kv_due_of_date(const struct kv *kv, i64 date);
struct kv_due_option;
/* When a key ends whose option is this; `item` is what it has now, or NULL. Returns false when that
 * time has come already: then there is no such key. */
bool kv_due_of(const struct kv *kv, const struct kv_due_option *option, const struct kv_item *item,
               u64 *due_ms);
/* Ends some of the sessions whose time has come, the same on all servers. An entry does it before
 * anything else. */
void kv_end_due_sessions(struct kv *kv);

#endif
