/* kv_level.h - the prices and behaviours of the store at each feature level.
 *
 * The store reads a field here instead of comparing levels; test/lint/levels checks that. To change
 * what an entry does, add a field and set it in the open level's row in kv_level.c.
 *
 * Thread: any. */
#ifndef MAILRAFT_KV_LEVEL_H
#define MAILRAFT_KV_LEVEL_H

#include "common/feature.h"
#include "common/types.h"

struct kv_level {
    /* Prices */
    u32 call_steps;          /* for each command that a script calls */
    u32 argument_steps;      /* for each of its words */
    u32 bytes_per_step;      /* of its arguments, writes and reply */
    u32 rule_bytes_per_step; /* of the user's command rules */
    u32 leaf_bytes;          /* the most that one change of a tree copies */
    u32 record_bytes;        /* for a script's first change of a key */
    u32 change_bytes;        /* half of an undo record and an event */
    u32 script_heap_max;     /* bytes */

    /* Keys */
    bool has_revisions;      /* keys have revisions and expiry times, and removals are dated */
    bool has_session_owners; /* a session belongs to the user who opened it */
    bool has_databases;      /* COPY accepts a DB other than 0 */
    bool watches_expiry;     /* a change of expiry aborts a WATCH */
    bool records_removals;   /* by name (kv_removals.h) */
    bool pages_setrange;     /* see kv_setrange_pages */
    bool hides_due_keys;     /* and due fields and sessions, until they are deleted */

    /* Commands */
    bool has_set_session;        /* SET accepts SESSION */
    bool has_set_conditions;     /* SET accepts IFEQ, IFNE, IFDEQ and IFDNE */
    bool has_rank_scores;        /* ZRANK and ZREVRANK accept WITHSCORE */
    bool has_hscan_novalues;     /* HSCAN accepts NOVALUES */
    bool orders_hashes;          /* small hashes keep insertion order (kv_fields.h) */
    bool has_xread_last;         /* XREAD accepts the ID + */
    bool counts_stream_removals; /* for the lag of consumer groups */
    bool cuts_stream_replies;    /* XREAD and XAUTOCLAIM return the entries that fit */
    bool counts_skipped_entries; /* a group's lag omits the entries that trimming removed */
    bool has_active_times;       /* of consumers, in XINFO */
    bool orders_zscan;           /* a small sorted set is scanned by score */
    bool dates_first_save;       /* LASTSAVE begins at the log's time, not at 0 */
    bool has_atomic_keys;        /* a lone KEYS has no limit on keys or steps */
    bool has_logged_reads;       /* an entry may be a read-only command */
    bool completes_info;         /* see kv_key_counts.h */
    bool rewords_errors;         /* see kv_wording.h */
    bool has_lanes;              /* see lanes/kv_lane_entry.h */
    bool counts_messages;        /* see struct kv_messages */
    bool draws_independently;    /* see kv_random.h */

    /* Users */
    bool skips_known_passwords; /* adding a hash that the user has changes nothing */
    bool has_command_rules;     /* and RAFT.USER LOAD */
    bool denies_new_channels;   /* a new or reset user has no channels */
    bool follows_key_specs;     /* otherwise KV_ONCE_STRICTER reads need %R, and writes %RW */

    /* Quotas */
    bool has_quotas;         /* they are enforced, and stored in snapshots */
    bool deducts_structures; /* a new derived quota shrinks with the number of keys */
    bool has_overdraft;      /* consumers and moves may exceed a quota */
    bool has_eviction;       /* see eviction/kv_eviction.h */

    /* Limits */
    bool undoes_refusals;      /* a refusal aborts the whole entry (kv_refusal.h) */
    bool has_budgets;          /* limits arrive with the command (kv_budget.h) */
    bool limits_floats;        /* extreme floats count against a limit */
    bool exempts_plain_scores; /* from that limit */
    bool rebuilds_sorted_sets; /* ZREMRANGEBY* may pay for the remaining members instead */
    bool charges_undo_copies;  /* to the memory budget */
    bool checks_copies_early;  /* in scripts and XREADGROUP, before the command ends */

    /* Transactions */
    bool reports_unsure_watch; /* see KV_WATCH_UNSURE */
    bool charges_padding;      /* of SETRANGE */
    bool charges_listings;     /* see kv_listing_cost.h */
    bool charges_exact_ranges; /* of GETRANGE, also with negative indexes */
    bool charges_undo_records; /* see kv_journal.kept_bytes */
    bool limits_copies_apart;  /* copied values do not count as replies */
    bool limits_all_replies;   /* scripts' replies and small ones share the limit */

    /* Scripts */
    bool has_scripts;
    bool has_struct_library;
    bool has_script_usage;        /* scripts can call MEMORY USAGE */
    bool pages_script_scans;      /* SCAN returns pages, not all keys */
    bool renews_scripts;          /* the cache evicts by last use, not by age */
    bool charges_reruns;          /* for the source of a script that an entry runs again */
    bool charges_partial_matches; /* of a plain string.find */
    bool charges_subnormals;      /* instructions cost more while a register holds one */
    bool charges_renewals;        /* for each repeated change of a key's expiry */
    bool aborts_deep_nesting;     /* pcall cannot catch SCRIPT_DEPTH */
    bool hashes_whole_strings;    /* see lua/intern.c */
    bool reserves_strings;        /* compiling a large script leaves space in Lua's string table */
    bool records_script_cluster;  /* see kv_quota.script_cluster */
};

extern const struct kv_level kv_levels[];

static inline const struct kv_level *kv_level_at(u32 level)
{
    return &kv_levels[u64_min(level, FEATURE_NEWEST)];
}

/* Whether a command, encoding or ACL rule that was introduced at `since` exists at `level`. */
static inline bool kv_level_includes(u32 level, u32 since)
{
    return level >= since;
}

#endif
