/* import_job.c - see import_job.h. */
#include "tools/raftctl/migrate/import_job.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>

#include "common/clock.h"
#include "tools/lib/explain/judge.h"
#include "tools/raftctl/migrate/field_ttls.h"
#include "tools/raftctl/migrate/import_plan.h"
#include "tools/raftctl/permanent.h"

enum { NAME_SHOWN_MAX = 100 };

/* ---- output ---- */

void import_clear_progress(const struct import *import)
{
    if (import->progress.shown_ns != 0 || import->shows_status)
        (void)fputs("\r\033[K", stderr);
}

void import_print_key(const struct import *import, const char *verdict, const struct key *key,
                      const char *reason)
{
    import_clear_progress(import);
    u32 source = database_map_source(&import->options->map, import->database);
    printf("%s: db %u", verdict, source);
    if (source != import->database)
        printf(" (db %u of the cluster)", import->database);
    printf(", key \"");
    for (u32 i = 0; i < key->name.size && i < NAME_SHOWN_MAX; i++) {
        u8 byte = key->name.data[i];
        if (byte >= ' ' && byte <= '~' && byte != '"' && byte != '\\')
            (void)putchar(byte);
        else
            printf("\\x%02x", byte);
    }
    printf("\"%s%s%s\n", key->name.size > NAME_SHOWN_MAX ? "..." : "",
           reason[0] != '\0' ? ": " : "", reason);
}

/* ---- connections ---- */

u64 import_patience_ns(const struct import *import)
{
    return u64_max(import->raftctl->timeout_ns, 30 * NS_PER_S);
}

static enum error_code attend(const struct import *import, struct error *error)
{
    return import->attend != NULL ? import->attend(import->follow, error) : ERROR_NONE;
}

static bool has_server(const struct import *import)
{
    return import->source.machine == NULL;
}

static enum error_code connect_source(struct import *import, struct error *error)
{
    endpoint_close(&import->source);
    import->source.pace = &import->pace;
    return source_connect(&import->url, import_patience_ns(import), &import->source, error);
}

static enum error_code connect_both(struct import *import, struct error *error)
{
    u64 timeout_ns = import_patience_ns(import);
    endpoint_close(&import->cluster);
    key_writer_reset(&import->writer);
    import->is_selected = false;
    enum error_code code = has_server(import) ? connect_source(import, error) : ERROR_NONE;
    if (code != ERROR_NONE)
        return code;
    const struct target *leader = ask_for_leader(import->raftctl);
    if (leader == NULL) {
        code = no_leader_error(import->raftctl, error);
        return refused_by_majority(import->raftctl) != NULL ? code : (error->code = ERROR_BUSY);
    }
    memcpy(import->cluster.name, leader->address, ADDRESS_SIZE);
    if (ask_connect(leader, timeout_ns, &import->cluster.caller, error) != ERROR_NONE)
        return error->code = ERROR_BUSY;
    return ERROR_NONE;
}

static enum error_code select_database(struct import *import, struct error *error)
{
    enum error_code code = endpoint_select(&import->cluster, import->database, error);
    if (code == ERROR_NONE && import->survey.databases[import->database].exists)
        code = endpoint_select(&import->source,
                               database_map_source(&import->options->map, import->database), error);
    import->is_selected = code == ERROR_NONE;
    return code;
}

static enum error_code send_commands(void *context, const struct buffer *commands, u32 count,
                                     struct error *error)
{
    struct import *import = context;
    enum error_code code = ERROR_NONE;
    if (import->options->dry_run)
        return code;
    caller_put_encoded(import->cluster.caller, commands);
    for (u32 i = 0; i < count && code == ERROR_NONE; i++)
        code = endpoint_expect(&import->cluster, NULL, error);
    return code == ERROR_NONE ? attend(import, error) : code;
}

/* ---- what both sides say of themselves ---- */

bool import_is_wanted(const struct import *import, u32 database)
{
    return database_map_source(&import->options->map, database) != DATABASE_NONE;
}

/* A node of a Redis Cluster answers only for the keys in its own slots, and a replica for none. */
static enum error_code accept_shard(struct import *import, const struct answer *info,
                                    struct error *error)
{
    const char *name = import->source.name;
    if (strncmp(survey_field(info, "role"), "slave", 5) == 0)
        return error_set(error, ERROR_USAGE,
                         "%s is a replica in a Redis Cluster: import each master instead", name);
    if (import->options->follows_source)
        return error_set(error, ERROR_USAGE,
                         "%s is one node of a Redis Cluster, which --follow does not support: stop "
                         "the writers, and import each master without it",
                         name);
    if (import->options->prune)
        return error_set(error, ERROR_USAGE,
                         "%s is one node of a Redis Cluster, and --prune would delete the keys of "
                         "the others: import each master without it",
                         name);
    printf("%s is one node of a Redis Cluster: import each of its masters\n", name);
    import->is_shard = true;
    return ERROR_NONE;
}

static enum error_code take_destination(struct import *import, const struct answer *info,
                                        struct error *error)
{
    const char *quota = survey_field(info, "raft_memory_quota_source");
    import->limits = (struct kv_limits){(u32)survey_number(info, "max_key_bytes"),
                                        (u32)survey_number(info, "max_value_bytes"), UINT32_MAX};
    import->destination = (struct destination){
        .level = survey_number(info, "raft_feature_level"),
        .used_bytes =
            survey_number(info, "raft_state_bytes") - survey_number(info, "raft_evictable_bytes"),
        .maxmemory = survey_number(info, "maxmemory"),
        .is_quota_derived = strncmp(quota, "derived", 7) == 0,
        .disk_quota_bytes =
            strncmp(quota, "advisory", 8) == 0 ? 0 : survey_number(info, "raft_disk_quota_bytes")};
    for (u32 database = 0; database < KV_DATABASES; database++) {
        if (import_is_wanted(import, database))
            import->destination.keys += survey_counts(info, database, database).all;
    }
    if (import->limits.key_bytes_max == 0)
        return error_set(error, ERROR_UNAVAILABLE, "%s does not report its limits: upgrade it",
                         import->cluster.name);
    enum error_code code = field_ttls_probe(&import->cluster, word_of(""), error);
    import->writer.command_bytes_max = survey_number(info, "max_command_bytes");
    import->writer.lacks_field_ttls = import->cluster.field_ttls != FIELD_TTLS_SUPPORTED;
    import->writer.lacks_stream_counters = import->destination.level < FEATURE_REFUSALS;
    return code;
}

enum error_code import_check_functions(const struct import *import, const struct answer *info,
                                       struct error *error)
{
    u64 count = survey_number(info, "number_of_functions");
    if (count == 0 || import->options->skips_functions)
        return ERROR_NONE;
    return error_set(error, ERROR_FORMAT,
                     "the source has %" PRIu64
                     " functions, which mailraft lacks: replace FCALL with EVAL in the "
                     "application, and add --skip-functions",
                     count);
}

static enum error_code take_info(struct import *import, const struct answer *source,
                                 const struct answer *cluster, struct error *error)
{
    const char *uuid = survey_field(source, "raft_incarnation");
    size_t size = strcspn(uuid, "\r");
    if (size > 0 && strncmp(uuid, survey_field(cluster, "raft_incarnation"), size) == 0)
        return error_set(error, ERROR_USAGE, "%s belongs to the destination cluster",
                         import->source.name);
    import_plan_print_source(import, source);
    if (size == 0 && survey_number(source, "cluster_enabled") != 0 &&
        accept_shard(import, source, error) != ERROR_NONE)
        return error->code;
    enum error_code code =
        survey_begin(&import->survey, &import->source, source, &import->options->map, error);
    import->unfit = import->survey.unfit;
    (void)!import_check_functions(import, source, &import->functions);
    return code;
}

enum error_code import_survey(struct import *import, struct error *error)
{
    struct answer *source = NULL;
    struct answer *cluster = NULL;
    import->writer.send = send_commands;
    import->writer.context = import;
    import->writer.limits = &import->limits;
    enum error_code code = connect_both(import, error);
    bool surveys_source = has_server(import);
    if (code == ERROR_NONE && surveys_source)
        code = endpoint_ask(&import->source, "INFO", "all", &source, error);
    if (code == ERROR_NONE && surveys_source)
        code = pace_measure(&import->source, error);
    if (code == ERROR_NONE)
        code = endpoint_ask(&import->cluster, "INFO", "all", &cluster, error);
    if (code == ERROR_NONE)
        code = take_destination(import, cluster, error);
    if (code == ERROR_NONE && surveys_source)
        code = take_info(import, source, cluster, error);
    answer_free(source);
    answer_free(cluster);
    return code;
}

/* ---- pages ---- */

enum error_code import_describe_source(struct import *import, struct key_page *page,
                                       struct error *error)
{
    const struct kv_limits *limits = &import->limits;
    enum error_code code = keys_describe(&import->source, page->keys, page->count, error);
    for (struct key *key = page->keys; key < page->keys + page->count; key++) {
        if (key->type != KEY_MISSING && key->name.size > limits->key_bytes_max)
            key_set_problem(key, "its name has %u bytes, and max-key-bytes is %u", key->name.size,
                            limits->key_bytes_max);
        else if (key->type == KEY_STRING && key->size > limits->value_bytes_max)
            key_set_problem(key, "its value has %" PRIu64 " bytes, and max-value-bytes is %u",
                            key->size, limits->value_bytes_max);
    }
    return code;
}

static bool is_extra(const struct key *key)
{
    return key->type == KEY_MISSING && key->problem[0] == '\0';
}

enum error_code import_find_extra(struct import *import, struct key_page *page, struct error *error)
{
    bool prune = import->options->prune || import->follow != NULL;
    enum error_code code = ERROR_NONE;
    if (import->survey.databases[import->database].exists)
        code = keys_describe(&import->source, page->keys, page->count, error);
    for (u32 i = 0; i < page->count && code == ERROR_NONE && prune; i++) {
        if (is_extra(&page->keys[i]))
            key_writer_delete(&import->writer, &page->keys[i]);
    }
    if (code == ERROR_NONE)
        code = key_writer_flush(&import->writer, error);
    for (u32 i = 0; i < page->count && code == ERROR_NONE; i++) {
        if (is_extra(&page->keys[i]) && import->extra++ < LISTED_MAX && import->follow == NULL)
            import_print_key(import, "only in the cluster", &page->keys[i], "");
    }
    return code;
}

/* ---- passes ---- */

static enum error_code try_step(struct import *import, import_step step, void *context,
                                struct error *error)
{
    enum error_code code = attend(import, error);
    if (code == ERROR_NONE && import->retrying)
        code = connect_both(import, error);
    if (code == ERROR_NONE && import->retrying && has_server(import))
        code = survey_resume(&import->survey, &import->source, error);
    if (code == ERROR_NONE && !import->is_selected)
        code = select_database(import, error);
    if (code != ERROR_NONE)
        return code;
    code = step(import, context, error);
    if (code == ERROR_BUSY) /* the source may have a limit on replies that it does not reveal */
        pace_slow_down(&import->pace);
    return code;
}

enum error_code import_retry(struct import *import, u32 database, import_step step, void *context,
                             struct error *error)
{
    import->is_selected &= import->database == database;
    import->database = database;
    import->retrying = false;
    enum error_code code = try_step(import, step, context, error);
    u64 deadline_ns = clock_monotonic_ns() + import_patience_ns(import);
    if (code == ERROR_BUSY) {
        import_clear_progress(import);
        (void)fprintf(stderr, "retrying: %s\n", error->text);
    }
    while (code == ERROR_BUSY && clock_monotonic_ns() < deadline_ns) {
        error_clear(error);
        (void)poll(NULL, 0, IMPORT_RETRY_MS);
        import->retrying = true;
        code = try_step(import, step, context, error);
    }
    return code;
}

struct scan {
    const struct pass *pass;
    char cursor[CURSOR_SIZE];
    u64 done; /* keys */
};

/* Advances the scan if it succeeds. */
static enum error_code scan_page(struct import *import, void *context, struct error *error)
{
    struct scan *scan = context;
    struct key_page page;
    enum error_code code = key_page_scan(
        scan->pass->scans_cluster ? &import->cluster : &import->source, scan->cursor, &page, error);
    if (code == ERROR_NONE)
        code = scan->pass->run(import, &page, error);
    if (code == ERROR_NONE) {
        memcpy(scan->cursor, page.next, CURSOR_SIZE);
        scan->done += page.count;
    }
    key_page_free(&page);
    return code;
}

enum error_code import_run_pass(struct import *import, const struct pass *pass, struct error *error)
{
    enum error_code code = ERROR_NONE;
    struct scan scan = {pass, "0", 0};
    (void)fflush(stdout);
    progress_bar_begin(&import->progress, pass->name, 0, import->survey.keys);
    import->progress.counts_keys = true;
    for (u32 database = 0; database < KV_DATABASES && code == ERROR_NONE; database++) {
        if (!import_is_wanted(import, database) ||
            (!pass->scans_cluster && !import->survey.databases[database].is_read))
            continue;
        u64 before = scan.done;
        import->is_selected = false;
        do {
            code = import_retry(import, database, scan_page, &scan, error);
            progress_bar_note(&import->progress, scan.done);
        } while (code == ERROR_NONE && strcmp(scan.cursor, "0") != 0);
        if (!pass->scans_cluster)
            import->survey.databases[database].scanned = scan.done - before;
    }
    progress_bar_end(&import->progress);
    return code;
}
