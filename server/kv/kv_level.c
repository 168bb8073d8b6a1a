/* kv_level.c - one row per feature level. Never change the row of a released level. */
#include "server/kv/kv_level.h"

/* A row repeats the previous one, and then adds or overrides fields. */
#pragma GCC diagnostic ignored "-Woverride-init"

/* clang-format off */
#define LEVEL_0 \
    .call_steps = 30, \
    .argument_steps = 8, \
    .bytes_per_step = 16, \
    .rule_bytes_per_step = 64, \
    .leaf_bytes = 2048, \
    .record_bytes = 128, \
    .change_bytes = 64, \
    .script_heap_max = 128 * MIB

#define LEVEL_4 LEVEL_0, \
    .has_revisions = true

#define LEVEL_6 LEVEL_4, \
    .has_session_owners = true

#define LEVEL_7 LEVEL_6, \
    .has_databases = true, \
    .watches_expiry = true, \
    .has_set_session = true, \
    .skips_known_passwords = true, \
    .has_quotas = true, \
    .limits_floats = true, \
    .charges_padding = true, \
    .has_scripts = true

#define LEVEL_8 LEVEL_7, \
    .records_removals = true, \
    .rebuilds_sorted_sets = true, \
    .has_struct_library = true, \
    .has_script_usage = true, \
    .pages_script_scans = true, \
    .charges_reruns = true, \
    .charges_partial_matches = true, \
    .charges_subnormals = true

#define LEVEL_9 LEVEL_8, \
    .has_set_conditions = true, \
    .has_rank_scores = true, \
    .has_hscan_novalues = true, \
    .counts_stream_removals = true, \
    .has_logged_reads = true, \
    .rewords_errors = true, \
    .has_command_rules = true, \
    .deducts_structures = true, \
    .has_overdraft = true, \
    .undoes_refusals = true, \
    .has_budgets = true, \
    .exempts_plain_scores = true, \
    .charges_undo_copies = true, \
    .charges_listings = true, \
    .limits_copies_apart = true, \
    .limits_all_replies = true, \
    .aborts_deep_nesting = true, \
    .hashes_whole_strings = true, \
    .records_script_cluster = true, \
    .script_heap_max = 1024 * MIB

#define LEVEL_10 LEVEL_9, \
    .follows_key_specs = true, \
    .pages_setrange = true, \
    .orders_hashes = true, \
    .has_xread_last = true, \
    .cuts_stream_replies = true, \
    .checks_copies_early = true, \
    .charges_exact_ranges = true, \
    .charges_undo_records = true, \
    .charges_renewals = true

#define LEVEL_11 LEVEL_10, \
    .has_active_times = true, \
    .orders_zscan = true, \
    .dates_first_save = true

#define LEVEL_12 LEVEL_11, \
    .hides_due_keys = true, \
    .reports_unsure_watch = true, \
    .has_atomic_keys = true, \
    .completes_info = true, \
    .counts_skipped_entries = true, \
    .denies_new_channels = true, \
    .renews_scripts = true

#define LEVEL_13 LEVEL_12, \
    .counts_messages = true, \
    .draws_independently = true, \
    .reserves_strings = true, \
    .has_lanes = true, \
    .has_eviction = true

const struct kv_level kv_levels[] = {
    [FEATURE_NONE] = {LEVEL_0},
    [FEATURE_IDENTITY] = {LEVEL_0},
    [FEATURE_MEMBERSHIP] = {LEVEL_0},
    [FEATURE_SESSIONS] = {LEVEL_0},
    [FEATURE_LIVES] = {LEVEL_4},
    [FEATURE_USERS] = {LEVEL_4},
    [FEATURE_OWNERS] = {LEVEL_6},
    [FEATURE_QUOTAS] = {LEVEL_7},
    [FEATURE_LIBRARIES] = {LEVEL_8},
    [FEATURE_REFUSALS] = {LEVEL_9},
    [FEATURE_VOLUME] = {LEVEL_10},
    [FEATURE_VERSIONS] = {LEVEL_11},
    [FEATURE_DUE_KEYS] = {LEVEL_12},
    [FEATURE_EVICTION] = {LEVEL_13},
};
/* clang-format on */

static_assert(ARRAY_LENGTH(kv_levels) == FEATURE_END, "add a row for the new level");
