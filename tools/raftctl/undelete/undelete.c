/* undelete.c - raftctl undelete: loads an earlier state, and restores the keys that the running
 * cluster lacks (restorer.h). */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/backup_date.h"
#include "common/clock.h"
#include "tools/raftctl/backup/backup.h"
#include "tools/raftctl/backup/logged_write.h"
#include "tools/raftctl/backup/recover.h"
#include "tools/raftctl/subcommand.h"
#include "tools/raftctl/undelete/restorer.h"

/* ---- the command line ---- */

static struct {
    struct backup_job recovery;
    struct import_options import;
    struct key_patterns matches; /* none: all keys, after a flush */
    struct key_patterns excludes;
    u32 databases; /* a bit for each; 0: all */
    const char *suffix;
    bool ignores_later_writes;
    bool ignores_gap;
    bool has_age;
    u64 age_ns;
} options = {.recovery.needs_point = true};

enum {
    OPTION_BEFORE = 512,
    OPTION_THROUGH,
    OPTION_MATCH,
    OPTION_EXCLUDE,
    OPTION_DB,
    OPTION_SUFFIX,
    OPTION_IGNORE_LATER,
    OPTION_IGNORE_GAP,
    OPTION_AGE
};

static const struct argp_option option_table[] = {
    {"before", OPTION_BEFORE, "POINT", 0, "use the state before this log index or time", 0},
    {"through", OPTION_THROUGH, "POINT", 0, "use the state after this log index or time", 0},
    {"dry-run", 'n', NULL, 0, "write nothing; count the keys and list the conflicts", 0},
    {"match", OPTION_MATCH, "PATTERN", 0,
     "restore only keys that match this glob pattern; may be repeated. Required, unless the entry "
     "after POINT is a flush",
     0},
    {"exclude", OPTION_EXCLUDE, "PATTERN", 0,
     "skip keys that match this glob pattern; may be repeated", 0},
    {"db", OPTION_DB, "N", 0, "restore only this database; may be repeated", 0},
    {"suffix", OPTION_SUFFIX, "TEXT", 0, "restore a conflicting key under its name plus TEXT", 0},
    {"all-missing", OPTION_IGNORE_LATER, NULL, 0,
     "also restore missing keys that were written again after their loss", 0},
    {"ignore-gap", OPTION_IGNORE_GAP, NULL, 0,
     "proceed although some later writes are unknown, so that keys that were deleted on purpose "
     "can return",
     0},
    {"subtract-age", OPTION_AGE, "TIME", 0,
     "shorten TTLs by TIME (default: the time since POINT, or since the backup was taken)", 0},
    {0}};

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    u64 database;
    switch (key) {
    case OPTION_BEFORE:
    case OPTION_THROUGH:
        recover_set_point(&options.recovery, key == OPTION_BEFORE, value, state);
        return 0;
    case 'n':
        options.import.dry_run = true;
        return 0;
    case OPTION_MATCH:
    case OPTION_EXCLUDE:
        key_patterns_add(key == OPTION_MATCH ? &options.matches : &options.excludes, value, state);
        return 0;
    case OPTION_DB:
        if (quantity_parse_u64(value, &database) && database < KV_DATABASES)
            options.databases |= 1U << database;
        else
            argp_error(state, "--db %s: expected a number from 0 to %d", value, KV_DATABASES - 1);
        return 0;
    case OPTION_SUFFIX:
        if (value[0] == '\0')
            argp_error(state, "--suffix: expected a text, such as :old");
        options.suffix = value;
        return 0;
    case OPTION_IGNORE_LATER:
        options.ignores_later_writes = true;
        return 0;
    case OPTION_IGNORE_GAP:
        options.ignores_gap = true;
        return 0;
    case OPTION_AGE:
        options.has_age = true;
        if (!quantity_parse_duration(value, &options.age_ns) || options.age_ns > INT64_MAX)
            argp_error(state, "--subtract-age %s: expected a duration, such as 36h", value);
        return 0;
    case ARGP_KEY_ARG:
    case ARGP_KEY_NO_ARGS:
        if (key == ARGP_KEY_NO_ARGS || options.recovery.from != NULL)
            argp_error(state, "expected one archive, data directory or backup file");
        options.recovery.from = value;
        return 0;
    default:
        return parse_no_arguments(key, value, state);
    }
}

/* ---- the earlier state ---- */

struct undelete {
    struct salvage state;
    struct log_source source; /* while restorer.log.source points to it */
    u64 mistake_index;        /* as in struct later_writes */
    u64 date_ms;              /* of that state; 0: unknown */
    u64 age_ns;               /* at began_ns */
    u64 began_ns;
    struct restorer restorer;
    struct kv_exported batch[RESTORE_BATCH_KEYS];
    u32 batch_count;
    u64 visited;
    u64 bound_keys; /* left out: without its session, a lock would never be released */
    struct error *error;
};

static enum error_code needs_match(const char *reason, struct error *error)
{
    return error_set(error, ERROR_USAGE,
                     "%s, so keys that were deleted on purpose would return too: select the lost "
                     "keys with --match PATTERN, or all with --match '*'",
                     reason);
}

static enum error_code load_file(struct undelete *undelete, const char *path, struct error *error)
{
    struct loaded_backup loaded = {.head = &undelete->state.head};
    if (options.recovery.point.text != NULL)
        return error_set(
            error, ERROR_USAGE,
            "%s is a backup file, which has only one state: omit --before and --through", path);
    loaded.machine = undelete->state.machine = kv_create();
    enum error_code code = backup_read(path, &loaded, error);
    if (code == ERROR_NONE && loaded.custom)
        return error_set(error, ERROR_USAGE, "%s: a custom state machine has no keys", path);
    if (code == ERROR_NONE && options.matches.count == 0)
        return needs_match("a backup file does not show the mistake", error);
    struct backup_date date;
    if (code != ERROR_NONE || !backup_date_read(path, &date))
        return code;
    undelete->date_ms = date.date_ms;
    if (!date.is_stored && !options.has_age)
        (void)fprintf(stderr,
                      "raftctl: warning: %s stores no date, so its modification time is used; if "
                      "it is a copy, give its age with --subtract-age\n",
                      path);
    return code;
}

static enum error_code load_directory(struct undelete *undelete, const char *path,
                                      struct error *error)
{
    const struct snapshot_head *head = &undelete->state.head;
    struct log_source *source = &undelete->source;
    if (options.recovery.point.text == NULL)
        return error_set(error, ERROR_USAGE,
                         "--before is missing: \"raftctl writes %s\" lists the index of each write",
                         path);
    undelete->restorer.log.source = source;
    if (log_source_open(source, path, error) != ERROR_NONE ||
        recover_state(&options.recovery, source, &undelete->state, error) != ERROR_NONE)
        return error->code;
    undelete->date_ms = recover_date_ms(source, head);
    undelete->mistake_index = head->last.index + 1;
    return ERROR_NONE;
}

/* A data directory is locked until then. */
static void close_source(struct undelete *undelete)
{
    if (undelete->restorer.log.source != NULL)
        log_source_close(&undelete->source);
    undelete->restorer.log.source = NULL;
}

static void print_unknown_writes(const struct later_writes *later)
{
    printf("later writes are known through entry %" PRIu64 "\n", later->last.index);
    if (later->keyless_writes > 0)
        printf("warning: %" PRIu64 " later scripts or flushes may have changed keys without naming "
               "them; such keys are not listed\n",
               later->keyless_writes);
}

static enum error_code load_state(struct undelete *undelete, struct error *error)
{
    const char *path = options.recovery.from;
    struct stat status;
    if (stat(path, &status) != 0)
        return error_set_errno(error, vfs_error_code(errno), errno, "%s", path);
    enum error_code code = S_ISDIR(status.st_mode) ? load_directory(undelete, path, error)
                                                   : load_file(undelete, path, error);
    undelete->restorer.import.source.machine = undelete->state.machine;
    return code;
}

static enum error_code load(struct undelete *undelete, struct error *error)
{
    char date[DATE_TEXT_SIZE];
    if (load_state(undelete, error) != ERROR_NONE)
        return error->code;
    if (undelete->date_ms == 0 && !options.has_age)
        return error_set(
            error, ERROR_USAGE,
            "that state has no date, which its TTLs need: give its age with --subtract-age");
    u64 wall_ns = clock_wall_ns();
    undelete->began_ns = clock_monotonic_ns();
    undelete->age_ns = options.has_age ? options.age_ns
                                       : wall_ns - u64_min(wall_ns, undelete->date_ms * NS_PER_MS);
    printf("using the state of cluster %s through entry %" PRIu64
           " (%s); TTLs are shortened by %" PRIu64 " s\n",
           undelete->state.head.cluster_id, undelete->state.head.last.index,
           date_format(undelete->date_ms, date), (u64)(undelete->age_ns / NS_PER_S));
    return ERROR_NONE;
}

/* Reads everything since the earlier state. `replay`: as in struct later_writes. */
static enum error_code follow(struct undelete *undelete, struct salvage *replay,
                              struct error *error)
{
    struct restorer *restorer = &undelete->restorer;
    later_writes_begin(&restorer->later, &undelete->state, undelete->mistake_index);
    restorer->later.replay = replay;
    if (restorer->log.source != NULL &&
        later_writes_read(&restorer->later, restorer->log.source, error) != ERROR_NONE) {
        error_print("raftctl: warning", error); /* the cluster has the rest, or it is a gap */
        error_clear(error);
        close_source(undelete);
    }
    enum error_code code = import_survey(&restorer->import, error);
    if (code == ERROR_NONE)
        code = restorer_follow(restorer, error);
    restorer->later.replay = nullptr;
    return code;
}

/* A replay uses up the earlier state. Loading that again needs less memory than a copy. */
static enum error_code follow_with_replay(struct undelete *undelete, struct error *error)
{
    const struct entry_id last = undelete->state.head.last;
    undelete->restorer.log.refusal = nullptr;
    if (follow(undelete, &undelete->state, error) != ERROR_NONE)
        return error->code;
    close_source(undelete);
    salvage_deinit(&undelete->state);
    if (load_state(undelete, error) != ERROR_NONE)
        return error->code;
    if (undelete->state.head.last.index != last.index)
        return error_set(error, ERROR_MISSING, "%s has changed meanwhile: run this again",
                         options.recovery.from);
    return ERROR_NONE;
}

static enum error_code read_later_writes(struct undelete *undelete, struct error *error)
{
    const struct snapshot_head *head = &undelete->state.head;
    struct restorer *restorer = &undelete->restorer;
    restorer->log.incarnation = head->configuration.incarnation;
    restorer->import.source =
        (struct endpoint){.name = "backup",
                          .machine = undelete->state.machine,
                          .context = {.id = head->last, .level = FEATURE_NEWEST}};
    if (follow(undelete, nullptr, error) != ERROR_NONE ||
        (restorer->later.needs_replay && follow_with_replay(undelete, error) != ERROR_NONE))
        return error->code;
    if (options.matches.count == 0 && !restorer->later.begins_with_flush)
        return needs_match("the entry after that state is not a flush", error);
    if (restorer_check_gap(restorer, error) != ERROR_NONE)
        return error->code;
    print_unknown_writes(&restorer->later);
    return ERROR_NONE;
}

/* ---- its keys ---- */

static bool run_batch(struct undelete *undelete)
{
    struct import *import = &undelete->restorer.import;
    u32 count = undelete->batch_count;
    undelete->batch_count = 0;
    import->source.context.time_ns = undelete->state.head.time_ns + undelete->age_ns +
                                     (clock_monotonic_ns() - undelete->began_ns);
    progress_bar_note(&import->progress, undelete->visited);
    return count == 0 ||
           restorer_run(&undelete->restorer, undelete->batch, count, undelete->error) == ERROR_NONE;
}

static bool is_selected(const struct kv_exported *key)
{
    return (options.databases == 0 || (options.databases >> key->database & 1) != 0) &&
           (options.matches.count == 0 || key_patterns_match(&options.matches, &key->key)) &&
           !key_patterns_match(&options.excludes, &key->key);
}

static bool visit_key(void *context, const struct kv_exported *key)
{
    struct undelete *undelete = context;
    undelete->visited++;
    if (!is_selected(key))
        return true;
    undelete->bound_keys += key->is_bound;
    if (key->is_bound)
        return true;
    if ((undelete->batch_count == RESTORE_BATCH_KEYS ||
         undelete->batch[0].database != key->database) &&
        !run_batch(undelete))
        return false;
    undelete->batch[undelete->batch_count++] = *key;
    return true;
}

static void print_summary(const struct undelete *undelete)
{
    const u64 *counts = undelete->restorer.counts;
    printf("%s %" PRIu64 " keys; %" PRIu64 " conflicts, %" PRIu64 " unchanged, %" PRIu64
           " expired\n",
           options.import.dry_run ? "dry run: would restore" : "restored", counts[RESTORE_DONE],
           counts[RESTORE_CONFLICT], counts[RESTORE_UNCHANGED], counts[RESTORE_EXPIRED]);
    if (undelete->restorer.named_later > 0)
        printf("Later writes named %" PRIu64
               " of the restored keys, so removed elements may return. \"raftctl writes --key\" "
               "lists those writes, and --exclude skips a key.\n",
               undelete->restorer.named_later);
    if (counts[RESTORE_EVICTED] > 0)
        printf("left out %" PRIu64 " keys that were evicted; --all-missing restores them\n",
               counts[RESTORE_EVICTED]);
    if (undelete->bound_keys > 0)
        printf("left out %" PRIu64 " keys that were bound to sessions\n", undelete->bound_keys);
    if (counts[RESTORE_CONFLICT] > 0 && options.suffix == NULL)
        printf("Conflicting keys stay as they are. --suffix restores their earlier values under "
               "other names, and --all-missing restores the missing ones.\n");
}

static enum error_code restore_all(struct undelete *undelete, struct error *error)
{
    struct restorer *restorer = &undelete->restorer;
    struct import *import = &restorer->import;
    struct error ignored = {0};
    if (restorer_clean(restorer, error) != ERROR_NONE)
        return error->code;
    progress_bar_begin(&import->progress, "undelete", 0, kv_key_count(undelete->state.machine));
    import->progress.counts_keys = true;
    error_clear(error);
    kv_export(undelete->state.machine, visit_key, undelete);
    (void)run_batch(undelete); /* empty after an error */
    progress_bar_end(&import->progress);
    if (restorer->has_leftovers && (import_survey(import, &ignored) != ERROR_NONE ||
                                    restorer_clean(restorer, &ignored) != ERROR_NONE))
        printf("temporary keys named " STAGING_PREFIX "* may remain; the next run deletes them\n");
    print_summary(undelete);
    if (error->code != ERROR_NONE)
        return error_add(error, "incomplete, run it again");
    if (restorer->counts[RESTORE_FAILED] > 0)
        return error_set(error, ERROR_FORMAT, "%" PRIu64 " keys cannot be restored, see above",
                         restorer->counts[RESTORE_FAILED]);
    return ERROR_NONE;
}

static enum error_code undelete_run(struct raftctl *raftctl, struct error *error)
{
    struct undelete undelete = {
        .restorer = {.import = {.raftctl = raftctl, .options = &options.import},
                     .suffix = options.suffix,
                     .restores_all_missing = options.ignores_later_writes,
                     .ignores_gap = options.ignores_gap},
        .error = error};
    struct import *import = &undelete.restorer.import;
    /* A pattern given as --key would otherwise be ignored, and all keys restored. */
    if (raftctl->tls.key != NULL && access(raftctl->tls.key, F_OK) != 0)
        return error_set(error, ERROR_USAGE,
                         "--key names a TLS key file: select keys with --match");
    enum error_code code = load(&undelete, error);
    if (code == ERROR_NONE)
        code = read_later_writes(&undelete, error);
    close_source(&undelete);
    if (code == ERROR_NONE)
        code = restore_all(&undelete, error);
    key_writer_reset(&import->writer);
    endpoint_close(&import->source);
    endpoint_close(&import->cluster);
    cluster_log_deinit(&undelete.restorer.log);
    later_writes_deinit(&undelete.restorer.later);
    salvage_deinit(&undelete.state);
    if (code == ERROR_BUSY)
        error->code = ERROR_UNAVAILABLE;
    return code == ERROR_NONE ? code : error_add(error, "undelete");
}

const struct subcommand undelete_command = {
    .name = "undelete",
    .summary = "restore missing keys from an archive or a backup",
    .run = undelete_run,
    .argp = {
        .options = option_table,
        .parser = parse_option,
        .args_doc = "DIR --before POINT\nFILE",
        .doc = "Restore the keys of an earlier state that the running cluster lacks.\v"
               "The application may keep running. Each key appears atomically. An existing key is "
               "never changed, and is listed as a conflict if it differs. Every other key that a "
               "later write named is listed for you to check. Later writes are read from DIR and "
               "from the cluster's log.\n\n"
               "DIR is an archive or a stopped server's data directory, and FILE a backup. The "
               "earlier state is loaded into memory. POINT is a log index from \"raftctl writes\", "
               "or a time such as " DATE_EXAMPLE ".\n\n"
               "Examples:\n"
               "  $ raftctl undelete archive --before 48211 --dry-run\n"
               "  $ raftctl undelete backup.snap --match 'user:*'\n\n"
               "Exit status: 0 all keys but the conflicts are restored; 65 corrupt data, or some "
               "keys do not fit; 66 no such file, or DIR does not cover POINT; 69 the cluster is "
               "unreachable or refuses; 75 a server is running on DIR; 64 usage error, or a gap in "
               "the later writes; 78 invalid configuration, or another build of Lua.",
        .children = connection_options}};
