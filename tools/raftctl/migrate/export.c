/* export.c - raftctl export: the keys of a backup, as commands for redis-cli --pipe. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "common/backup_date.h"
#include "common/clock.h"
#include "common/progress_bar.h"
#include "common/quantity.h"
#include "server/kv/snapshot/kv_export.h"
#include "tools/raftctl/backup/backup.h"
#include "tools/raftctl/migrate/key_writer.h"
#include "tools/raftctl/subcommand.h"

static struct {
    const char *file;
    bool has_age;
    u64 age_ns;
} options;

enum { OPTION_AGE = 256 };

static const struct argp_option option_table[] = {
    {"subtract-age", OPTION_AGE, "TIME", 0,
     "shorten TTLs by TIME, and let them run from the import (default: they become the dates at "
     "which they would have expired)",
     0},
    {0}};

struct export {
    struct endpoint backup;
    struct key_writer writer;
    struct progress_bar progress;
    u64 keys;
    u64 expiring_fields;
    struct buffer alias;
    u64 bound_keys; /* left out: without its session, a lock would never be released */
    enum error_code code;
    struct error *error;
};

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    if (key == OPTION_AGE) {
        options.has_age = true;
        if (!quantity_parse_duration(value, &options.age_ns) || options.age_ns > INT64_MAX)
            argp_error(state, "--subtract-age %s: expected a duration, such as 36h", value);
        return 0;
    }
    if (key == ARGP_KEY_NO_ARGS)
        argp_error(state, "FILE is missing: create one with \"raftctl backup FILE\"");
    if (key != ARGP_KEY_ARG)
        return ARGP_ERR_UNKNOWN;
    if (options.file != NULL)
        argp_error(state, "expected one FILE; the commands go to standard output");
    options.file = value;
    return 0;
}

static enum error_code write_out(void *context, const struct buffer *commands, u32 count,
                                 struct error *error)
{
    (void)context;
    (void)count;
    if (fwrite(commands->data, 1, commands->size, stdout) != commands->size || fflush(stdout) != 0)
        return error_set_errno(error, ERROR_IO, errno, "standard output");
    return ERROR_NONE;
}

/* A stream is built under another name, so that its readers see no placeholder entries. The name
 * has the key's hash slot, unless the key has a brace but no hash tag. */
static struct kv_argument alias_of(struct export *export, const struct key *key)
{
    bool adds_tag = memchr(key->name.data, '}', key->name.size) == NULL;
    buffer_clear(&export->alias);
    buffer_append_format(&export->alias, "%s", adds_tag ? "{" : "");
    buffer_append(&export->alias, key->name.data, key->name.size);
    buffer_append_format(&export->alias, "%s:raftctl-export", adds_tag ? "}" : "");
    return (struct kv_argument){export->alias.data, (u32)export->alias.size};
}

static void publish_stream(struct key_writer *writer, const struct key *key)
{
    u8 digits[VALUE_NUMBER_SIZE];
    i64 expiry_ms = key->date_ms != 0 ? (i64)key->date_ms : key->ttl_ms;
    const struct kv_argument rename[] = {word_of("RENAME"), writer->alias, key->name};
    const struct kv_argument expire[] = {word_of(key->date_ms != 0 ? "PEXPIREAT" : "PEXPIRE"),
                                         key->name,
                                         {digits, value_format_number(expiry_ms, digits)}};
    key_writer_put(writer, rename, ARRAY_LENGTH(rename));
    if (expiry_ms >= 0)
        key_writer_put(writer, expire, ARRAY_LENGTH(expire));
}

static enum error_code export_key(struct export *export, const struct kv_exported *exported,
                                  struct error *error)
{
    const struct key_visitor visitor = key_writer_visitor(&export->writer);
    struct key key = {.name = exported->key};
    /* Only databases with keys are selected: the destination may have fewer. */
    if (export->keys == 0 || exported->database != export->backup.database)
        key_writer_select(&export->writer, exported->database);
    export->backup.database = exported->database;
    enum error_code code = keys_describe(&export->backup, &key, 1, error);
    key.date_ms = key_writer_date_ms(&export->writer, exported->date_ms, key.ttl_ms);
    /* An expiry before the RENAME would make that fail, so it is set afterwards. */
    const struct key described = key;
    export->writer.alias = (struct kv_argument){0};
    if (key.type == KEY_STREAM) {
        export->writer.alias = alias_of(export, &key);
        key.ttl_ms = -1;
        key.date_ms = 0;
    }
    if (code == ERROR_NONE)
        code = keys_read(&export->backup, &key, 1, true, &visitor, error);
    if (code == ERROR_NONE && key.problem[0] != '\0')
        code = error_set(error, ERROR_FORMAT, "key \"%.*s\": %s", (int)u64_min(key.name.size, 100),
                         (const char *)key.name.data, key.problem);
    if (code == ERROR_NONE && key.type == KEY_STREAM)
        publish_stream(&export->writer, &described);
    export->expiring_fields += key.expiring_fields;
    progress_bar_note(&export->progress, ++export->keys);
    return code;
}

static bool visit_key(void *context, const struct kv_exported *exported)
{
    struct export *export = context;
    export->bound_keys += exported->is_bound;
    if (!exported->is_bound)
        export->code = export_key(export, exported, export->error);
    return export->code == ERROR_NONE;
}

/* The date of the backup's last entry, by the earlier of its stored date and its anchor; 0: it has
 * neither. */
static u64 date_of_state_ms(const struct loaded_backup *loaded)
{
    struct backup_date stored = {0};
    u64 date_ms = backup_date_read(options.file, &stored) && stored.is_stored ? stored.date_ms : 0;
    const struct machine_anchor anchor = loaded->machine->ops->anchor(loaded->machine);
    if (anchor.date_ms == 0 || anchor.time_ns > loaded->time_ns)
        return date_ms;
    u64 anchored_ms = anchor.date_ms + (loaded->time_ns - anchor.time_ns) / NS_PER_MS;
    return date_ms != 0 ? u64_min(date_ms, anchored_ms) : anchored_ms;
}

static bool has_due_keys(const struct machine *machine, const struct machine_context *now)
{
    u64 due_ns = machine->ops->due_ns(machine);
    u64 due_date_ms = machine->ops->due_date_ms(machine);
    return (due_ns != 0 && due_ns <= now->time_ns) ||
           (due_date_ms != 0 && due_date_ms <= now->date_ms);
}

/* Advances the state by its age, and deletes what has expired since. An explicit age does not trust
 * this host's clock, so the destination judges the expiry dates. */
static void subtract_age(struct export *export, const struct loaded_backup *loaded)
{
    struct machine_context now = {.id = loaded->info.last, .level = FEATURE_NEWEST};
    u64 date_ms = options.has_age ? 0 : date_of_state_ms(loaded);
    u64 age_ns = options.age_ns;
    now.date_ms = options.has_age ? 1 : clock_wall_ns() / NS_PER_MS;
    if (date_ms != 0) {
        export->writer.ttl_start_ms = u64_max(date_ms, now.date_ms);
        age_ns = (export->writer.ttl_start_ms - date_ms) * NS_PER_MS;
    } else if (!options.has_age && loaded->machine->ops->due_ns(loaded->machine) != 0) {
        (void)fprintf(stderr,
                      "raftctl: warning: %s stores no date, so TTLs resume where they were; give "
                      "its age with --subtract-age\n",
                      options.file);
    }
    now.time_ns = loaded->time_ns + age_ns;
    while (has_due_keys(loaded->machine, &now))
        loaded->machine->ops->pass_time(loaded->machine, &now);
    now.date_ms = 0;
    export->backup.context = now;
}

static enum error_code export_all(const struct loaded_backup *loaded, struct error *error)
{
    struct export export = {
        .backup = {.name = "backup", .machine = loaded->machine},
        .writer = {.send = write_out,
                   .command_bytes_max = UINT64_MAX,
                   .lacks_stream_counters = true,
                   .guards_field_ttls = true},
        .error = error,
    };
    subtract_age(&export, loaded);
    progress_bar_begin(&export.progress, "export", 0, kv_key_count(loaded->machine));
    export.progress.counts_keys = true;
    kv_export(loaded->machine, visit_key, &export);
    enum error_code code = export.code;
    if (code == ERROR_NONE)
        code = key_writer_flush(&export.writer, error);
    progress_bar_end(&export.progress);
    if (code == ERROR_NONE)
        (void)fprintf(stderr, "exported %" PRIu64 " keys of cluster %s, as of entry %" PRIu64 "\n",
                      export.keys, loaded->cluster_id, loaded->info.last.index);
    if (code == ERROR_NONE && export.bound_keys > 0)
        (void)fprintf(stderr, "left out %" PRIu64 " keys that are bound to sessions\n",
                      export.bound_keys);
    if (code == ERROR_NONE && export.expiring_fields > 0)
        (void)fprintf(stderr,
                      "%" PRIu64 " hash fields have a TTL: a server before Redis 7.4 or Valkey 9 "
                      "will reject their hashes\n",
                      export.expiring_fields);
    buffer_deinit(&export.alias);
    key_writer_reset(&export.writer);
    endpoint_close(&export.backup);
    return code;
}

static enum error_code export_run(struct raftctl *raftctl, struct error *error)
{
    (void)raftctl;
    if (isatty(STDOUT_FILENO) == 1)
        return error_set(error, ERROR_USAGE,
                         "export: standard output is a terminal; redirect it to a file, or pipe it "
                         "into redis-cli --pipe");
    struct loaded_backup loaded;
    enum error_code code = backup_load(options.file, &loaded, error);
    if (code == ERROR_NONE && loaded.custom)
        code = error_set(error, ERROR_USAGE, "%s: a custom state machine has no keys to export",
                         options.file);
    if (code == ERROR_NONE)
        code = export_all(&loaded, error);
    loaded.machine->ops->destroy(loaded.machine);
    return code == ERROR_NONE ? code : error_add(error, "export");
}

const struct subcommand export_command = {
    .name = "export",
    .summary = "write a backup as commands for redis-cli --pipe",
    .run = export_run,
    .is_offline = always_offline,
    .argp = {
        .options = option_table,
        .parser = parse_option,
        .args_doc = "FILE",
        .doc = "Write the keys of a backup to standard output, as commands for redis-cli --pipe.\v"
               "FILE comes from \"raftctl backup\" and is loaded into memory. No server is "
               "contacted. The "
               "commands replace keys of the same name. Users, sessions, scripts and expired "
               "keys are not exported.\n\n"
               "Example:\n"
               "  $ raftctl export backup.snap | redis-cli -h 10.0.0.9 --pipe\n\n"
               "Exit status: 0 success; 65 corrupt data; 66 no such file; 74 cannot write; 64 "
               "usage error."}};
