/* import_follow.c - see import_follow.h. */
#include "tools/raftctl/migrate/import_follow.h"

#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <termios.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/memory.h"
#include "tools/raftctl/migrate/import_tracker.h"
#include "tools/raftctl/migrate/key_compare.h"

enum {
    BATCH_NAMES = 1000,
    ROUND_MS = 100,
    QUIET_MS = 500,  /* for which the cutover watches for writers */
    SWEEP_SHARE = 10 /* reading consumer groups takes one part in so many of the time, at most */
};

/* One attempt. A restart begins with a new one. */
struct follow {
    struct import *import;
    struct tracker tracker;
    bool is_active[KV_DATABASES]; /* the source's database has held a key */
    bool has_copied;              /* the scans are complete */

    struct name_set round;   /* being processed; these are no longer in tracker.changed */
    struct name_set streams; /* in any database */
    struct name_set failed;  /* the latest copy did not fit, or did not compare equal */
    struct name_set warned;  /* reported as too large */
    /* Were being written when a connection broke. A former leader may still forward those writes,
     * and so overwrite newer ones. */
    struct name_set suspect;

    u64 swept_calls; /* tracker.group_calls before the latest sweep of the streams */
    u64 sweep_due_ns;
    u64 current_ns; /* every change before this time has been copied */
    u64 status_due_ns;
    u64 differences; /* found by the latest check */
};

typedef enum error_code (*page_step)(struct import *import, struct key_page *page,
                                     struct error *error);

/* ---- the operator ---- */

static volatile sig_atomic_t wants_cutover;

static void request_cutover(int number)
{
    (void)number;
    wants_cutover = true;
}

void import_follow_catch_signal(void)
{
    const struct sigaction action = {.sa_handler = request_cutover, .sa_flags = SA_RESTART};
    (void)sigaction(SIGUSR1, &action, NULL);
}

/* A background job that used the terminal would be stopped. */
static bool has_terminal(void)
{
    return tcgetpgrp(STDIN_FILENO) == getpgrp();
}

/* Discards what was typed before. */
static void prompt(void)
{
    if (has_terminal())
        (void)tcflush(STDIN_FILENO, TCIFLUSH);
    printf("To cut over, stop all writers and consumers, then %srun: kill -USR1 %ld\n",
           has_terminal() ? "press Enter or " : "", (long)getpid());
}

static void wait_for_operator(u64 until_ns)
{
    struct pollfd input = {.fd = has_terminal() ? STDIN_FILENO : -1, .events = POLLIN};
    u64 left_ns = until_ns - u64_min(until_ns, clock_monotonic_ns());
    char line[256];
    if (!wants_cutover && poll(&input, 1, (int)(left_ns / NS_PER_MS)) > 0 &&
        read(STDIN_FILENO, line, sizeof(line)) > 0)
        wants_cutover = true;
}

static double seconds_since(u64 then_ns)
{
    return (double)(clock_monotonic_ns() - then_ns) / (double)NS_PER_S;
}

static void show_status(struct follow *follow)
{
    struct import *import = follow->import;
    if (!follow->has_copied || clock_monotonic_ns() < follow->status_due_ns)
        return;
    import->shows_status = isatty(STDERR_FILENO) && isatty(STDOUT_FILENO);
    follow->status_due_ns = clock_monotonic_ns() + (import->shows_status ? 1 : 5) * NS_PER_S;
    import_clear_progress(import);
    (void)fprintf(
        import->shows_status ? stderr : stdout, "following: lag %.1f s, %" PRIu64 " keys waiting%s",
        seconds_since(follow->current_ns), follow->round.count + follow->tracker.changed.count,
        import->shows_status ? "  " : "\n");
}

/* Keeps the source from buffering reports, or closing an idle connection, during long work. */
static enum error_code attend(struct follow *follow, struct error *error)
{
    show_status(follow);
    bool is_due = clock_monotonic_ns() - follow->tracker.synced_ns >= NS_PER_S;
    return is_due || follow->import->retrying ? tracker_sync(&follow->tracker, error) : ERROR_NONE;
}

/* ---- steps on one page ---- */

static void delete_if_possible(struct import *import, const struct key *key)
{
    if (key->name.size <= import->limits.key_bytes_max)
        key_writer_delete(&import->writer, key);
}

static enum error_code flush_page(struct import *import, const struct key_page *page,
                                  enum error_code code, struct error *error)
{
    if (code == ERROR_NONE)
        code = key_writer_flush(&import->writer, error);
    for (u32 i = 0; i < page->count && code != ERROR_NONE; i++)
        (void)name_set_add(&import->follow->suspect, page->keys[i].name);
    return code;
}

static enum error_code write_page(struct import *import, struct key_page *page, struct error *error)
{
    struct follow *follow = import->follow;
    const struct key_visitor visitor = key_writer_visitor(&import->writer);
    if (import_describe_source(import, page, error) != ERROR_NONE)
        return error->code;
    for (const struct key *key = page->keys; key < page->keys + page->count; key++) {
        if (key->type == KEY_MISSING || key->problem[0] != '\0')
            delete_if_possible(import, key);
        if (key->type == KEY_STREAM)
            (void)name_set_add(&follow->streams, key->name);
    }
    enum error_code code =
        keys_read(&import->source, page->keys, page->count, import->retrying, &visitor, error);
    for (const struct key *key = page->keys; key < page->keys + page->count; key++) {
        if (key->problem[0] != '\0' && !key->is_unreadable &&
            name_set_add(&follow->warned, key->name))
            import_print_key(import, "does not fit", key, key->problem);
    }
    return flush_page(import, page, code, error);
}

static enum error_code compare_page(struct import *import, struct key_page *page,
                                    enum comparison comparison, struct error *error)
{
    if (import_describe_source(import, page, error) != ERROR_NONE)
        return error->code;
    return keys_compare(&import->source, &import->cluster, page->keys, page->count,
                        import->retrying, comparison, error);
}

/* A key that changes meanwhile fails too, until the next round copies it. */
static enum error_code copy_page(struct import *import, struct key_page *page, struct error *error)
{
    enum error_code code = write_page(import, page, error);
    if (code == ERROR_NONE)
        code = compare_page(import, page, COMPARE_EXACT, error);
    for (u32 i = 0; i < page->count && code == ERROR_NONE; i++) {
        if (page->keys[i].problem[0] != '\0')
            (void)name_set_add(&import->follow->failed, page->keys[i].name);
    }
    return code;
}

/* A key that stays may be gone from the source before a round finds its database in use. */
static enum error_code prune_page(struct import *import, struct key_page *page, struct error *error)
{
    enum error_code code = import_find_extra(import, page, error);
    for (u32 i = 0; i < page->count && code == ERROR_NONE; i++)
        import->follow->is_active[import->database] |= page->keys[i].type != KEY_MISSING;
    return flush_page(import, page, code, error);
}

/* Finds the streams that have changed unreported, and registers all that still exist again. */
static enum error_code sweep_page(struct import *import, struct key_page *page, struct error *error)
{
    enum error_code code = import_describe_source(import, page, error);
    for (u32 i = 0; i < page->count && code == ERROR_NONE; i++) {
        if (page->keys[i].type == KEY_STREAM)
            (void)name_set_add(&import->follow->streams, page->keys[i].name);
    }
    if (code == ERROR_NONE)
        code = keys_compare(&import->source, &import->cluster, page->keys, page->count,
                            import->retrying, COMPARE_GROUPS, error);
    for (u32 i = 0; i < page->count && code == ERROR_NONE; i++) {
        if (page->keys[i].problem[0] != '\0')
            (void)name_set_add(&import->follow->tracker.changed, page->keys[i].name);
    }
    return code;
}

/* Reports the keys that differ, and makes them wait. Deletes those that have expired. */
static enum error_code check_page(struct import *import, struct key_page *page,
                                  enum comparison comparison, struct error *error)
{
    struct follow *follow = import->follow;
    if (compare_page(import, page, comparison, error) != ERROR_NONE)
        return error->code;
    for (const struct key *key = page->keys; key < page->keys + page->count; key++) {
        if (key->problem[0] == '\0' && key->type == KEY_MISSING)
            delete_if_possible(import, key);
        if (key->problem[0] == '\0')
            continue;
        (void)name_set_add(&follow->tracker.changed, key->name);
        if (follow->differences++ < LISTED_MAX)
            import_print_key(import, "differs", key, key->problem);
    }
    return flush_page(import, page, ERROR_NONE, error);
}

static enum error_code check_changed_page(struct import *import, struct key_page *page,
                                          struct error *error)
{
    return check_page(import, page, COMPARE_RECENT, error);
}

static enum error_code check_failed_page(struct import *import, struct key_page *page,
                                         struct error *error)
{
    return check_page(import, page, COMPARE_EXACT, error);
}

/* ---- rounds ---- */

/* Sets `found` for each of the databases that has a key. `map` gives the endpoint's own numbers.
 * Changes the selected database. */
static enum error_code find_keys(struct endpoint *endpoint, const struct database_map *map,
                                 const bool *asked, bool *found, struct error *error)
{
    const struct kv_argument count = word_of("DBSIZE");
    for (u32 database = 0; database < KV_DATABASES; database++) {
        u8 digits[VALUE_NUMBER_SIZE];
        const struct kv_argument select[] = {
            word_of("SELECT"),
            {digits, value_format_number(database_map_source(map, database), digits)}};
        if (!asked[database])
            continue;
        endpoint_put(endpoint, select, ARRAY_LENGTH(select));
        endpoint_put(endpoint, &count, 1);
    }
    for (u32 database = 0; database < KV_DATABASES; database++) {
        struct answer *size = NULL;
        if (!asked[database])
            continue;
        if (endpoint_expect(endpoint, NULL, error) != ERROR_NONE ||
            endpoint_expect(endpoint, &size, error) != ERROR_NONE)
            return error->code;
        found[database] = size->integer > 0;
        answer_free(size);
    }
    return ERROR_NONE;
}

/* INFO is only a hint (import_survey.h), so this asks each database that was empty so far. */
static enum error_code find_databases(struct import *import, void *context, struct error *error)
{
    bool *is_active = context;
    bool asked[KV_DATABASES];
    for (u32 database = 0; database < KV_DATABASES; database++)
        asked[database] = import->survey.databases[database].exists && !is_active[database];
    import->is_selected = false;
    return find_keys(&import->source, &import->options->map, asked, is_active, error);
}

struct batch {
    struct key_page page;
    page_step step;
};

static enum error_code run_batch(struct import *import, void *context, struct error *error)
{
    struct batch *batch = context;
    return batch->step(import, &batch->page, error);
}

/* Empties the set, and runs the step on its names in each active database. */
static enum error_code run_round(struct follow *follow, struct name_set *names, page_step step,
                                 struct error *error)
{
    struct import *import = follow->import;
    if (names->count == 0)
        return ERROR_NONE;
    follow->round = *names;
    *names = (struct name_set){0};
    struct key *keys = memory_alloc_zero(BATCH_NAMES, sizeof(*keys));
    enum error_code code = import_retry(import, 0, find_databases, follow->is_active, error);
    while (code == ERROR_NONE && follow->round.count > 0) {
        struct kv_argument *taken[BATCH_NAMES];
        u32 count = (u32)u64_min(follow->round.count, BATCH_NAMES);
        struct batch batch = {{.keys = keys, .count = count}, step};
        for (u32 i = 0; i < count; i++) {
            taken[i] = name_set_take(&follow->round);
            keys[i].name = *taken[i];
            if (step == copy_page)
                name_set_remove(&follow->failed, keys[i].name);
        }
        for (u32 database = 0; database < KV_DATABASES && code == ERROR_NONE; database++) {
            if (follow->is_active[database])
                code = import_retry(import, database, run_batch, &batch, error);
        }
        for (u32 i = 0; i < count; i++)
            memory_free(taken[i]);
    }
    memory_free(keys);
    return code;
}

static enum error_code sweep_streams(struct follow *follow, struct error *error)
{
    if (follow->swept_calls == follow->tracker.group_calls)
        return ERROR_NONE;
    u64 began_ns = clock_monotonic_ns();
    follow->swept_calls = follow->tracker.group_calls;
    enum error_code code = run_round(follow, &follow->streams, sweep_page, error);
    follow->sweep_due_ns =
        began_ns + u64_max(NS_PER_S, SWEEP_SHARE * (clock_monotonic_ns() - began_ns));
    return code;
}

static enum error_code collect_changes(struct follow *follow, struct error *error)
{
    const struct import *import = follow->import;
    if (tracker_sync(&follow->tracker, error) != ERROR_NONE)
        return error->code;
    if (import_check_functions(import, follow->tracker.info, error) != ERROR_NONE)
        return error->code;
    if (import->options->map.count > 0)
        return survey_check_map(&import->options->map, follow->tracker.info, error);
    if (import->survey.unfit == 0 &&
        survey_counts(follow->tracker.info, KV_DATABASES, UINT64_MAX).all == 0)
        return ERROR_NONE;
    return error_set(
        error, ERROR_FORMAT,
        "%s has keys in a database above %d, which mailraft lacks: add --into-db, or end "
        "the URL with a database number",
        import->url.address, KV_DATABASES - 1);
}

static enum error_code catch_up(struct follow *follow, bool sweeps, struct error *error)
{
    enum error_code code = collect_changes(follow, error);
    u64 synced_ns = follow->tracker.synced_ns;
    if (code == ERROR_NONE && sweeps)
        code = sweep_streams(follow, error);
    if (code == ERROR_NONE)
        code = run_round(follow, &follow->tracker.changed, copy_page, error);
    follow->current_ns = synced_ns;
    return code;
}

/* ---- the cutover ---- */

static enum error_code confirm_source(struct import *import, void *context, struct error *error)
{
    (void)context;
    return survey_resume(&import->survey, &import->source, error);
}

/* A check that does not rely on the tracking. The context is the counts of the source. Keys with a
 * TTL expire at different moments on the two sides. */
static enum error_code compare_counts(struct import *import, void *context, struct error *error)
{
    const struct key_counts *expected = context;
    struct answer *info = NULL;
    enum error_code code = endpoint_ask(&import->cluster, "INFO", "keyspace", &info, error);
    for (u32 database = 0; database < KV_DATABASES && code == ERROR_NONE; database++) {
        u64 found = survey_counts(info, database, database).persistent;
        bool is_counted = expected[database].all > 0 || !import->follow->is_active[database];
        if (import_is_wanted(import, database) && is_counted &&
            u64_max(found, expected[database].persistent) -
                    u64_min(found, expected[database].persistent) >
                expected[database].with_field_ttls)
            code = error_set(
                error, ERROR_FORMAT,
                "db %u has %" PRIu64 " keys without a TTL in the source and %" PRIu64
                " in the cluster: check that no client writes to db %u of the cluster, and "
                "run it again with --prune",
                database_map_source(&import->options->map, database), expected[database].persistent,
                found, database);
    }
    answer_free(info);
    return code;
}

/* Compares what has changed since the last round. Only expiry passes, and what resembles it: the
 * deletion or a shorter TTL of a key that is about to expire. `counts` gets the source's. */
static enum error_code find_writers(struct follow *follow, struct key_counts *counts,
                                    struct error *error)
{
    while (clock_monotonic_ns() < follow->current_ns + QUIET_MS * NS_PER_MS)
        (void)poll(NULL, 0, 10);
    enum error_code code = collect_changes(follow, error);
    for (u32 database = 0; database < KV_DATABASES; database++)
        counts[database] =
            survey_source_counts(&follow->import->options->map, follow->tracker.info, database);
    follow->differences = 0;
    if (code == ERROR_NONE)
        code = sweep_streams(follow, error);
    if (code == ERROR_NONE)
        code = run_round(follow, &follow->tracker.changed, check_changed_page, error);
    return code;
}

static enum error_code cut_over(struct follow *follow, bool *is_done, struct error *error)
{
    struct import *import = follow->import;
    struct key_counts counts[KV_DATABASES];
    u64 began_ns = clock_monotonic_ns();
    import_clear_progress(import);
    printf("cutover: copying and comparing the last changes\n");
    name_set_absorb(&follow->tracker.changed, &follow->failed);
    name_set_absorb(&follow->tracker.changed, &follow->suspect);
    if (catch_up(follow, true, error) != ERROR_NONE ||
        find_writers(follow, counts, error) != ERROR_NONE)
        return error->code;
    if (follow->differences > 0) {
        wants_cutover = false;
        import_clear_progress(import);
        printf("cutover cancelled: the source is still being written\n");
        prompt();
        return ERROR_NONE;
    }
    if (run_round(follow, &follow->failed, check_failed_page, error) != ERROR_NONE ||
        import_retry(import, 0, confirm_source, NULL, error) != ERROR_NONE)
        return error->code;
    if (follow->differences > 0)
        return error_set(error, ERROR_FORMAT, "%" PRIu64 " keys do not fit or differ, see above",
                         follow->differences);
    if (follow->suspect.count > 0) /* a connection has broken meanwhile: repeat the cutover */
        return ERROR_NONE;
    if (import_retry(import, 0, compare_counts, counts, error) != ERROR_NONE)
        return error->code;
    u64 keys = 0;
    for (u32 database = 0; database < KV_DATABASES; database++)
        keys += counts[database].all;
    import_clear_progress(import);
    printf("cutover complete in %.1f s: %" PRIu64
           " keys are equal. Start the application on the cluster.\n",
           seconds_since(began_ns), keys);
    *is_done = true;
    return ERROR_NONE;
}

/* ---- attempts ---- */

static enum error_code copy_all(struct follow *follow, struct error *error)
{
    static const struct pass copying = {"copy", false, copy_page};
    static const struct pass pruning = {"prune", true, prune_page};
    struct import *import = follow->import;
    follow->swept_calls = follow->tracker.group_calls;
    follow->current_ns = follow->tracker.synced_ns;
    if (collect_changes(follow, error) != ERROR_NONE ||
        import_retry(import, 0, find_databases, follow->is_active, error) != ERROR_NONE)
        return error->code;
    for (u32 database = 0; database < KV_DATABASES; database++)
        import->survey.databases[database].is_read = follow->is_active[database];
    import->extra = 0;
    if (import_run_pass(import, &copying, error) != ERROR_NONE ||
        import_run_pass(import, &pruning, error) != ERROR_NONE)
        return error->code;
    u64 keys = 0;
    for (u32 database = 0; database < KV_DATABASES; database++)
        keys += import->survey.databases[database].scanned;
    printf("copied and compared %" PRIu64 " keys; deleted %" PRIu64 " that the source lacks\n",
           keys, import->extra);
    follow->has_copied = true;
    if (!wants_cutover)
        prompt();
    return ERROR_NONE;
}

static enum error_code run_attempt(struct follow *follow, struct error *error)
{
    enum error_code code = copy_all(follow, error);
    bool is_done = false;
    while (code == ERROR_NONE && !is_done) {
        u64 began_ns = clock_monotonic_ns();
        if (wants_cutover) {
            code = cut_over(follow, &is_done, error);
            continue;
        }
        code = catch_up(follow, began_ns >= follow->sweep_due_ns, error);
        show_status(follow);
        wait_for_operator(began_ns + ROUND_MS * NS_PER_MS);
    }
    /* A restart of the source may have been noticed on the other connection first. */
    struct error cause = {0};
    if (code == ERROR_UNAVAILABLE && !follow->tracker.is_lost &&
        tracker_sync(&follow->tracker, &cause) != ERROR_NONE)
        *error = cause;
    return code;
}

/* Tracking begins before the survey, whose counts are then those of the tracked instance. */
static enum error_code begin_attempt(struct follow *follow, struct error *error)
{
    struct import *import = follow->import;
    u64 deadline_ns = clock_monotonic_ns() + import_patience_ns(import);
    for (;;) {
        enum error_code code =
            tracker_open(&follow->tracker, &import->url, import_patience_ns(import), error);
        if (code == ERROR_NONE)
            code = import_survey(import, error);
        if (code != ERROR_BUSY || clock_monotonic_ns() >= deadline_ns)
            return code;
        tracker_close(&follow->tracker);
        error_clear(error);
        (void)poll(NULL, 0, IMPORT_RETRY_MS);
    }
}

/* Only the suspects outlive an attempt. */
static void end_attempt(struct follow *follow)
{
    tracker_close(&follow->tracker);
    name_set_clear(&follow->round);
    name_set_clear(&follow->streams);
    name_set_clear(&follow->failed);
    name_set_clear(&follow->warned);
    *follow = (struct follow){.import = follow->import, .suspect = follow->suspect};
}

/* What the latest INFO says of the source's data. */
struct holdings {
    /* Changes in a restart or failover, and when a replica takes another master's data. */
    char origin[128];
    u64 persistent; /* keys without a TTL in the wanted databases */
};

static struct holdings holdings_of(const struct follow *follow)
{
    const struct import *import = follow->import;
    const struct answer *info = follow->tracker.info;
    const char *history = survey_field(info, "master_replid");
    struct holdings holdings = {0};
    (void)snprintf(holdings.origin, sizeof(holdings.origin), "%s %.*s", import->survey.instance,
                   (int)strcspn(history, "\r\n"), history);
    for (u32 database = 0; database < KV_DATABASES; database++)
        holdings.persistent +=
            survey_source_counts(&import->options->map, info, database).persistent;
    return holdings;
}

/* If the source or its master has lost its data, the cluster may hold the only copy. */
static enum error_code restart(struct follow *follow, struct error *error)
{
    struct import *import = follow->import;
    const struct holdings had = holdings_of(follow);
    import_clear_progress(import);
    printf("restarting the copy: %s\n", error->text);
    error_clear(error);
    end_attempt(follow);
    (void)poll(NULL, 0, IMPORT_RETRY_MS);
    if (begin_attempt(follow, error) != ERROR_NONE)
        return error->code;
    const struct holdings has = holdings_of(follow);
    if (strcmp(had.origin, has.origin) == 0 || 2 * has.persistent >= had.persistent)
        return ERROR_NONE;
    return error_set(error, ERROR_UNAVAILABLE,
                     "%s has restarted or failed over, and has %" PRIu64 " keys without a TTL "
                     "instead of %" PRIu64 ": the cluster keeps its copy, which --prune would "
                     "replace",
                     import->url.address, has.persistent, had.persistent);
}

enum error_code import_follow(struct import *import, struct error *error)
{
    struct follow follow = {.import = import};
    import->follow = &follow;
    import->attend = attend;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    printf("Copying from %s. Writers may continue until the cutover.\n", import->url.address);
    enum error_code code = begin_attempt(&follow, error);
    while (code == ERROR_NONE && run_attempt(&follow, error) != ERROR_NONE)
        code = follow.tracker.is_lost ? restart(&follow, error) : error->code;
    import_clear_progress(import);
    end_attempt(&follow);
    name_set_clear(&follow.suspect);
    import->follow = NULL;
    import->attend = NULL;
    return code == ERROR_NONE ? code : error_add(error, "no cutover");
}

enum error_code import_follow_check(struct import *import, struct error *error)
{
    struct tracker tracker;
    enum error_code code = tracker_open(&tracker, &import->url, import_patience_ns(import), error);
    tracker_close(&tracker);
    bool asked[KV_DATABASES];
    bool found[KV_DATABASES] = {0};
    for (u32 database = 0; database < KV_DATABASES; database++)
        asked[database] = !import->options->prune && import_is_wanted(import, database);
    if (code == ERROR_NONE)
        code = find_keys(&import->cluster, &(struct database_map){}, asked, found, error);
    for (u32 database = 0; database < KV_DATABASES && code == ERROR_NONE; database++) {
        if (found[database])
            code = error_set(error, ERROR_USAGE,
                             "the cluster has keys in db %u, and --follow deletes those that the "
                             "source lacks: add --prune to allow that",
                             database);
    }
    return code;
}
