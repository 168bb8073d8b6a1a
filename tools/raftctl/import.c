/* import.c - see import.h. */
#include "tools/raftctl/import.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/clock.h"
#include "common/progress_bar.h"
#include "common/quantity.h"
#include "tools/raftctl/import_source.h"
#include "tools/raftctl/import_survey.h"
#include "tools/raftctl/key_compare.h"
#include "tools/raftctl/key_writer.h"

enum {
    RETRY_MS = 200,
    LISTED_MAX = 20, /* keys that differ, and keys that only the cluster has */
    NAME_SHOWN_MAX = 100
};

/* For a reply, and for the retries of one page. */
#define PATIENCE_NS (30 * NS_PER_S)

struct import {
    struct raftctl *raftctl;
    struct source url;
    struct endpoint source;
    struct endpoint cluster;
    struct kv_limits limits; /* the cluster's */
    u64 maxmemory;
    struct survey survey;
    struct key_writer writer;
    struct progress_bar progress;
    u32 database;
    bool retrying; /* the current page */
    bool is_shard; /* the source is one master of a Redis Cluster */

    u64 copied;
    u64 bytes; /* of their names and elements */
    u64 unfit; /* keys that cannot be copied whole */
    u64 equal;
    u64 different;
    u64 extra; /* keys that only the cluster has */
};

/* ---- the command line ---- */

enum { OPTION_PRUNE = 512, OPTION_SOURCE_CACERT, OPTION_SOURCE_CERT, OPTION_SOURCE_KEY };

const struct argp_option import_options[] = {
    {"dry-run", 'n', NULL, 0,
     "write nothing; list the keys that will not fit and the commands in use that mailraft lacks",
     0},
    {"prune", OPTION_PRUNE, NULL, 0, "delete the cluster's keys that the source does not have", 0},
    {"source-cacert", OPTION_SOURCE_CACERT, "FILE", 0,
     "CA of the source, for rediss:// (default: the system's CAs)", 0},
    {"source-cert", OPTION_SOURCE_CERT, "FILE", 0, "client certificate for the source", 0},
    {"source-key", OPTION_SOURCE_KEY, "FILE", 0, "private key of that certificate", 0},
    {0}};

error_t import_parse(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    if (key == ARGP_KEY_INIT)
        state->child_inputs[0] = raftctl;
    else if (key == 'n')
        raftctl->dry_run = true;
    else if (key == OPTION_PRUNE)
        raftctl->prune = true;
    else if (key == OPTION_SOURCE_CACERT)
        raftctl->source_tls.authorities = value;
    else if (key == OPTION_SOURCE_CERT)
        raftctl->source_tls.certificate = value;
    else if (key == OPTION_SOURCE_KEY)
        raftctl->source_tls.key = value;
    else if (key == ARGP_KEY_ARG && raftctl->source == NULL)
        raftctl->source = value;
    else if (key == ARGP_KEY_ARG || key == ARGP_KEY_NO_ARGS)
        argp_error(state, "expected one URL, such as redis://localhost:6379");
    else
        return ARGP_ERR_UNKNOWN;
    return 0;
}

/* ---- output ---- */

static void clear_progress(const struct import *import)
{
    if (import->progress.shown_ns != 0)
        (void)fputs("\r\033[K", stderr);
}

static void print_key(const struct import *import, const char *verdict, const struct key *key,
                      const char *reason)
{
    clear_progress(import);
    printf("%s: db %u, key \"", verdict, import->database);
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

static enum error_code connect_both(struct import *import, struct error *error)
{
    u64 timeout_ns = u64_max(import->raftctl->timeout_ns, PATIENCE_NS);
    endpoint_close(&import->source);
    endpoint_close(&import->cluster);
    key_writer_reset(&import->writer);
    enum error_code code = source_connect(&import->url, timeout_ns, &import->source, error);
    if (code != ERROR_NONE)
        return code;
    const struct target *leader = ask_for_leader(import->raftctl);
    const struct target *first = &import->raftctl->targets[0];
    if (leader == NULL && !target_is_valid(first))
        return error_set(error, ERROR_BUSY, "the cluster has no reachable leader; %s: %s",
                         first->address, first->trouble);
    if (leader == NULL)
        return error_set(error, ERROR_BUSY, "the cluster has no leader");
    memcpy(import->cluster.name, leader->address, ADDRESS_SIZE);
    if (ask_connect(leader, timeout_ns, &import->cluster.caller, error) != ERROR_NONE)
        return error->code = ERROR_BUSY;
    return ERROR_NONE;
}

static enum error_code select_database(struct import *import, struct error *error)
{
    enum error_code code = endpoint_select(&import->cluster, import->database, error);
    if (code != ERROR_NONE || !import->survey.databases[import->database].exists)
        return code;
    return endpoint_select(&import->source, import->database, error);
}

static enum error_code send_commands(void *context, const struct buffer *commands, u32 count,
                                     struct error *error)
{
    struct import *import = context;
    enum error_code code = ERROR_NONE;
    if (import->raftctl->dry_run)
        return code;
    caller_put_encoded(import->cluster.caller, commands);
    for (u32 i = 0; i < count && code == ERROR_NONE; i++)
        code = endpoint_expect(&import->cluster, NULL, error);
    return code;
}

/* ---- what both sides say of themselves ---- */

static bool is_wanted(const struct import *import, u64 database)
{
    return import->url.database < 0 || database == (u64)import->url.database;
}

/* A node of a Redis Cluster answers only for the keys in its own slots, and a replica for none. */
static enum error_code accept_shard(struct import *import, const struct answer *info,
                                    struct error *error)
{
    const char *name = import->source.name;
    if (strncmp(survey_field(info, "role"), "slave", 5) == 0)
        return error_set(error, ERROR_USAGE,
                         "%s is a replica in a Redis Cluster: import each master instead", name);
    if (import->raftctl->prune)
        return error_set(error, ERROR_USAGE,
                         "%s is one node of a Redis Cluster, and --prune would delete the keys of "
                         "the others: import each master without it",
                         name);
    printf("%s is one node of a Redis Cluster: import each of its masters\n", name);
    import->is_shard = true;
    return ERROR_NONE;
}

static enum error_code take_info(struct import *import, const struct answer *source,
                                 const struct answer *cluster, struct error *error)
{
    const char *uuid = survey_field(source, "raft_incarnation");
    size_t size = strcspn(uuid, "\r");
    if (size > 0 && strncmp(uuid, survey_field(cluster, "raft_incarnation"), size) == 0)
        return error_set(error, ERROR_USAGE, "%s belongs to the destination cluster",
                         import->source.name);
    import->limits = (struct kv_limits){(u32)survey_number(cluster, "max_key_bytes"),
                                        (u32)survey_number(cluster, "max_value_bytes"), UINT32_MAX};
    import->writer.command_bytes_max = survey_number(cluster, "max_command_bytes");
    import->maxmemory = survey_number(cluster, "maxmemory");
    if (import->limits.key_bytes_max == 0)
        return error_set(error, ERROR_UNAVAILABLE, "%s does not report its limits: upgrade it",
                         import->cluster.name);
    if (size == 0 && survey_number(source, "cluster_enabled") != 0 &&
        accept_shard(import, source, error) != ERROR_NONE)
        return error->code;
    enum error_code code =
        survey_begin(&import->survey, &import->source, source, import->url.database, error);
    import->unfit = import->survey.unfit;
    return code;
}

static enum error_code survey(struct import *import, struct error *error)
{
    struct answer *source = NULL;
    struct answer *cluster = NULL;
    enum error_code code = connect_both(import, error);
    if (code == ERROR_NONE)
        code = endpoint_ask(&import->source, "INFO", "all", &source, error);
    if (code == ERROR_NONE)
        code = endpoint_ask(&import->cluster, "INFO", "all", &cluster, error);
    if (code == ERROR_NONE)
        code = take_info(import, source, cluster, error);
    answer_free(source);
    answer_free(cluster);
    return code;
}

/* ---- one page of each pass. Nothing is counted or printed until it has succeeded. ---- */

/* Describes the source's keys, and marks those that are too large to be worth reading. */
static enum error_code describe_source(struct import *import, struct key_page *page,
                                       struct error *error)
{
    const struct kv_limits *limits = &import->limits;
    enum error_code code = keys_describe(&import->source, page->keys, page->count, error);
    for (struct key *key = page->keys; key < page->keys + page->count; key++) {
        if (key->name.size > limits->key_bytes_max)
            key_set_problem(key, "its name has %u bytes, and max-key-bytes is %u", key->name.size,
                            limits->key_bytes_max);
        else if (key->type == KEY_STRING && key->size > limits->value_bytes_max)
            key_set_problem(key, "its value has %" PRIu64 " bytes, and max-value-bytes is %u",
                            key->size, limits->value_bytes_max);
    }
    return code;
}

static enum error_code copy_page(struct import *import, struct key_page *page, struct error *error)
{
    const struct key_visitor visitor = key_writer_visitor(&import->writer);
    import->writer.bytes = 0;
    enum error_code code = describe_source(import, page, error);
    if (code == ERROR_NONE)
        code =
            keys_read(&import->source, page->keys, page->count, import->retrying, &visitor, error);
    if (code == ERROR_NONE)
        code = key_writer_flush(&import->writer, error);
    if (code != ERROR_NONE)
        return code;
    import->bytes += import->writer.bytes;
    for (const struct key *key = page->keys; key < page->keys + page->count; key++) {
        if (key->problem[0] != '\0') {
            print_key(import, "does not fit", key, key->problem);
        } else if (key->type != KEY_MISSING) {
            import->copied++;
            import->bytes += key->name.size;
        }
        import->unfit += key->problem[0] != '\0';
    }
    return ERROR_NONE;
}

static enum error_code compare_page(struct import *import, struct key_page *page,
                                    struct error *error)
{
    enum error_code code = describe_source(import, page, error);
    if (code == ERROR_NONE)
        code = keys_compare(&import->source, &import->cluster, page->keys, page->count,
                            import->retrying, error);
    for (u32 i = 0; i < page->count && code == ERROR_NONE; i++) {
        const struct key *key = &page->keys[i];
        if (key->problem[0] == '\0')
            import->equal += key->type != KEY_MISSING;
        else if (import->different++ < LISTED_MAX)
            print_key(import, "differs", key, key->problem);
    }
    return code;
}

static bool is_extra(const struct key *key)
{
    return key->type == KEY_MISSING && key->problem[0] == '\0';
}

/* The page is the cluster's. */
static enum error_code find_extra(struct import *import, struct key_page *page, struct error *error)
{
    bool prune = import->raftctl->prune;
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
        if (is_extra(&page->keys[i]) && import->extra++ < LISTED_MAX)
            print_key(import, "only in the cluster", &page->keys[i], "");
    }
    return code;
}

/* ---- passes ---- */

struct pass {
    const char *name;
    bool scans_cluster;
    enum error_code (*run)(struct import *import, struct key_page *page, struct error *error);
};

/* Advances the cursor and `*done` if it succeeds. */
static enum error_code try_page(struct import *import, const struct pass *pass,
                                char cursor[CURSOR_SIZE], u64 *done, struct error *error)
{
    struct key_page page = {0};
    enum error_code code = import->retrying ? connect_both(import, error) : ERROR_NONE;
    if (code == ERROR_NONE && import->retrying)
        code = survey_resume(&import->survey, &import->source, error);
    if (code == ERROR_NONE && (import->retrying || strcmp(cursor, "0") == 0))
        code = select_database(import, error);
    if (code == ERROR_NONE)
        code = key_page_scan(pass->scans_cluster ? &import->cluster : &import->source, cursor,
                             &page, error);
    if (code == ERROR_NONE)
        code = pass->run(import, &page, error);
    if (code == ERROR_NONE) {
        memcpy(cursor, page.next, CURSOR_SIZE);
        *done += page.count;
    }
    key_page_free(&page);
    return code;
}

static enum error_code run_page(struct import *import, const struct pass *pass,
                                char cursor[CURSOR_SIZE], u64 *done, struct error *error)
{
    import->retrying = false;
    enum error_code code = try_page(import, pass, cursor, done, error);
    u64 deadline_ns = clock_monotonic_ns() + PATIENCE_NS;
    if (code == ERROR_BUSY) {
        clear_progress(import);
        (void)fprintf(stderr, "retrying: %s\n", error->text);
    }
    while (code == ERROR_BUSY && clock_monotonic_ns() < deadline_ns) {
        error_clear(error);
        (void)poll(NULL, 0, RETRY_MS);
        import->retrying = true;
        code = try_page(import, pass, cursor, done, error);
    }
    return code;
}

static enum error_code run_pass(struct import *import, const struct pass *pass, struct error *error)
{
    enum error_code code = ERROR_NONE;
    u64 done = 0;
    (void)fflush(stdout);
    progress_bar_begin(&import->progress, pass->name, 0, import->survey.keys);
    import->progress.counts_keys = true;
    for (u32 database = 0; database < KV_DATABASES && code == ERROR_NONE; database++) {
        if (!is_wanted(import, database) ||
            (!pass->scans_cluster && !import->survey.databases[database].is_read))
            continue;
        char cursor[CURSOR_SIZE] = "0";
        u64 before = done;
        import->database = database;
        do {
            code = run_page(import, pass, cursor, &done, error);
            progress_bar_note(&import->progress, done);
        } while (code == ERROR_NONE && strcmp(cursor, "0") != 0);
        if (!pass->scans_cluster)
            import->survey.databases[database].scanned = done - before;
    }
    progress_bar_end(&import->progress);
    return code;
}

static enum error_code run_extra_pass(struct import *import, struct error *error)
{
    static const struct pass pass = {"scan", true, find_extra};
    if (import->is_shard)
        return ERROR_NONE;
    enum error_code code = run_pass(import, &pass, error);
    const char *outcome = !import->raftctl->prune    ? "--prune deletes them"
                          : import->raftctl->dry_run ? "they would be deleted"
                                                     : "they were deleted";
    if (code == ERROR_NONE && import->extra > 0)
        printf("%" PRIu64 " keys exist only in the cluster; %s\n", import->extra, outcome);
    return code;
}

static enum error_code check(struct import *import, struct error *error)
{
    static const struct pass pass = {"check", false, copy_page};
    char size[QUANTITY_TEXT_SIZE];
    u32 missing = 0;
    enum error_code code =
        source_list_missing_commands(&import->source, &import->cluster, &missing, error);
    if (code == ERROR_NONE)
        code = run_pass(import, &pass, error);
    if (code == ERROR_NONE)
        code = survey_confirm(&import->survey, &import->source, true, error);
    if (code == ERROR_NONE)
        code = run_extra_pass(import, error);
    if (code != ERROR_NONE)
        return code;
    printf("dry run: would copy %" PRIu64 " keys, %" PRIu64 " bytes; %" PRIu64
           " keys do not fit; %u commands in use are unsupported\n",
           import->copied, import->bytes, import->unfit, missing);
    printf("Stop all writers to %s before the import.\n", import->source.name);
    if (import->maxmemory != 0 && import->bytes > import->maxmemory)
        return error_set(error, ERROR_FORMAT, "the data exceeds the cluster's maxmemory of %s",
                         quantity_format_bytes(import->maxmemory, size));
    if (import->unfit > 0 || missing > 0)
        return error_set(error, ERROR_FORMAT, "some keys or commands need attention, see above");
    return ERROR_NONE;
}

static enum error_code copy(struct import *import, struct error *error)
{
    static const struct pass copying = {"copy", false, copy_page};
    static const struct pass comparing = {"compare", false, compare_page};
    printf("Copying from %s. All writers must be stopped: later changes are not copied.\n",
           import->source.name);
    enum error_code code = run_pass(import, &copying, error);
    if (code != ERROR_NONE)
        return error_add(error, "incomplete after %" PRIu64 " keys, run it again", import->copied);
    printf("copied %" PRIu64 " keys, %" PRIu64 " bytes\n", import->copied, import->bytes);
    code = run_pass(import, &comparing, error);
    if (code == ERROR_NONE)
        code = survey_confirm(&import->survey, &import->source, false, error);
    if (code == ERROR_NONE)
        code = run_extra_pass(import, error);
    if (code != ERROR_NONE)
        return error_add(error, "comparison");
    printf("compared: %" PRIu64 " keys are equal, %" PRIu64 " differ\n", import->equal,
           import->different);
    if (import->unfit > 0)
        return error_set(error, ERROR_FORMAT, "%" PRIu64 " keys do not fit, see above",
                         import->unfit);
    if (import->different > 0)
        return error_set(error, ERROR_FORMAT,
                         "%" PRIu64 " keys differ: stop all writers on both sides and run it again",
                         import->different);
    return ERROR_NONE;
}

enum error_code import_run(struct raftctl *raftctl, struct error *error)
{
    const struct tls_files *files = &raftctl->source_tls;
    struct import import = {.raftctl = raftctl};
    import.writer =
        (struct key_writer){.send = send_commands, .context = &import, .limits = &import.limits};
    enum error_code code = source_parse(raftctl->source, &import.url, error);
    if (code == ERROR_NONE && import.url.uses_tls)
        code = tls_create(files, NULL, &import.url.tls, error);
    else if (code == ERROR_NONE && (files->authorities || files->certificate || files->key))
        code = error_set(error, ERROR_USAGE, "the --source options need a rediss:// URL");
    if (code == ERROR_NONE)
        code = survey(&import, error);
    if (code == ERROR_NONE)
        code = raftctl->dry_run ? check(&import, error) : copy(&import, error);
    key_writer_reset(&import.writer);
    endpoint_close(&import.source);
    endpoint_close(&import.cluster);
    tls_destroy(import.url.tls);
    if (code == ERROR_BUSY)
        error->code = ERROR_UNAVAILABLE;
    return code == ERROR_NONE ? code : error_add(error, "import");
}
