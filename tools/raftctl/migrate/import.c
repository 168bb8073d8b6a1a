/* import.c - raftctl import: copies the keys of a Redis server into the cluster.
 *
 * It reads with ordinary commands rather than DUMP or SYNC, so it depends on no version of the RDB
 * format and works with hosted Redis. Four passes follow each other: count, copy, compare, and find
 * keys that only the cluster has. Each works on pages of keys, and repeats a page after a failover.
 * import_follow.h describes --follow. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "server/kv/kv_xxh3.h"
#include "tools/raftctl/migrate/file_server.h"
#include "tools/raftctl/migrate/import_follow.h"
#include "tools/raftctl/migrate/import_plan.h"
#include "tools/raftctl/migrate/key_compare.h"
#include "tools/raftctl/migrate/rehearsal.h"
#include "tools/raftctl/subcommand.h"

static struct import_options options;

/* ---- the command line ---- */

enum {
    OPTION_PRUNE = 512,
    OPTION_FOLLOW,
    OPTION_INSECURE,
    OPTION_INTO_DB,
    OPTION_REDIS_SERVER,
    OPTION_SKIP_FUNCTIONS,
    OPTION_SOURCE_CACERT,
    OPTION_SOURCE_CERT,
    OPTION_SOURCE_KEY
};

static const struct argp_option option_table[] = {
    {"dry-run", 'n', NULL, 0,
     "write nothing; list the keys that will not fit and the commands in use that mailraft lacks",
     0},
    {"follow", OPTION_FOLLOW, NULL, 0,
     "copy while the application writes, and keep copying its changes until the cutover", 0},
    {"into-db", OPTION_INTO_DB, "N", 0,
     "copy the source's db 0, or the URL's, into db N; or map several, as in 0=3,1=4,2=none", 0},
    {"prune", OPTION_PRUNE, NULL, 0, "delete the cluster's keys that the source does not have", 0},
    {"yes", 'y', NULL, 0, "do not ask before importing into a cluster that has keys", 0},
    {"insecure", OPTION_INSECURE, NULL, 0, "do not verify the source's TLS certificate", 0},
    {"redis-server", OPTION_REDIS_SERVER, "PROGRAM", 0,
     "server that loads FILE (default: redis-server, then valkey-server)", 0},
    {"skip-functions", OPTION_SKIP_FUNCTIONS, NULL, 0,
     "accept that the source's functions are not copied", 0},
    {"source-cacert", OPTION_SOURCE_CACERT, "FILE", 0,
     "CA of the source, for rediss:// (default: the system's CAs)", 0},
    {"source-cert", OPTION_SOURCE_CERT, "FILE", 0, "client certificate for the source", 0},
    {"source-key", OPTION_SOURCE_KEY, "FILE", 0, "private key of that certificate", 0},
    {0}};

static void add_databases(const char *value, struct argp_state *state)
{
    struct error error = {};
    if (database_map_add(&options.map, value, &error) != ERROR_NONE)
        argp_error(state, "%s", error.text);
}

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    if (key == ARGP_KEY_INIT)
        state->child_inputs[0] = state->input;
    else if (key == 'n')
        options.dry_run = true;
    else if (key == 'y')
        options.is_confirmed = true;
    else if (key == OPTION_FOLLOW)
        options.follows_source = true;
    else if (key == OPTION_PRUNE)
        options.prune = true;
    else if (key == OPTION_INTO_DB)
        add_databases(value, state);
    else if (key == OPTION_INSECURE)
        options.insecure = true;
    else if (key == OPTION_REDIS_SERVER)
        options.server_program = value;
    else if (key == OPTION_SKIP_FUNCTIONS)
        options.skips_functions = true;
    else if (key == OPTION_SOURCE_CACERT)
        options.source_tls.authorities = value;
    else if (key == OPTION_SOURCE_CERT)
        options.source_tls.certificate = value;
    else if (key == OPTION_SOURCE_KEY)
        options.source_tls.key = value;
    else if (key == ARGP_KEY_ARG && options.source == NULL)
        options.source = value;
    else if (key == ARGP_KEY_ARG || key == ARGP_KEY_NO_ARGS)
        argp_error(state, "expected one URL, such as redis://localhost:6379, or one file");
    else
        return ARGP_ERR_UNKNOWN;
    return 0;
}

/* ---- one page of each pass. Nothing is counted or printed until it has succeeded. ---- */

static enum error_code copy_page(struct import *import, struct key_page *page, struct error *error)
{
    const struct key_visitor visitor = key_writer_visitor(&import->writer);
    import->writer.bytes = 0;
    enum error_code code = import_describe_source(import, page, error);
    if (code == ERROR_NONE && import->rehearsal != NULL)
        code = rehearsal_run(import->rehearsal, page, error);
    else if (code == ERROR_NONE)
        code =
            keys_read(&import->source, page->keys, page->count, import->retrying, &visitor, error);
    if (code == ERROR_NONE)
        code = key_writer_flush(&import->writer, error);
    if (code != ERROR_NONE)
        return code;
    import->bytes +=
        import->rehearsal != NULL ? import->rehearsal->writer.bytes : import->writer.bytes;
    for (const struct key *key = page->keys; key < page->keys + page->count; key++) {
        if (key->problem[0] != '\0') {
            import_print_key(import, "does not fit", key, key->problem);
        } else if (key->type != KEY_MISSING) {
            import->copied++;
            import->bytes += key->name.size;
        }
        import->unfit += key->problem[0] != '\0';
    }
    return ERROR_NONE;
}

static u64 hash_name(const struct import *import, const struct key *key)
{
    return XXH3_64bits_withSeed(key->name.data, key->name.size, import->database);
}

static enum error_code compare_page(struct import *import, struct key_page *page,
                                    struct error *error)
{
    enum error_code code = import_describe_source(import, page, error);
    if (code == ERROR_NONE)
        code = keys_compare(&import->source, &import->cluster, page->keys, page->count,
                            import->retrying, COMPARE_WRITTEN, error);
    for (u32 i = 0; i < page->count && code == ERROR_NONE; i++) {
        const struct key *key = &page->keys[i];
        if (key->type != KEY_MISSING)
            import->source_names += hash_name(import, key);
        if (key->problem[0] == '\0')
            import->equal += key->type != KEY_MISSING;
        else if (import->different++ < LISTED_MAX)
            import_print_key(import, "differs", key, key->problem);
    }
    return code;
}

static enum error_code sum_names_page(struct import *import, struct key_page *page,
                                      struct error *error)
{
    (void)error;
    for (u32 i = 0; i < page->count; i++)
        import->cluster_names += hash_name(import, &page->keys[i]);
    return ERROR_NONE;
}

static enum error_code find_extra_page(struct import *import, struct key_page *page,
                                       struct error *error)
{
    bool all_exist = false;
    if (import->survey.databases[import->database].exists &&
        keys_all_exist(&import->source, page->keys, page->count, &all_exist, error) != ERROR_NONE)
        return error->code;
    return all_exist ? ERROR_NONE : import_find_extra(import, page, error);
}

/* ---- passes ---- */

static enum error_code run_extra_pass(struct import *import, struct error *error)
{
    static const struct pass pass = {"scan", true, find_extra_page};
    if (import->is_shard)
        return ERROR_NONE;
    enum error_code code = import_run_pass(import, &pass, error);
    const char *outcome = !import->options->prune    ? "--prune deletes them"
                          : import->options->dry_run ? "they would be deleted"
                                                     : "they were deleted";
    if (code == ERROR_NONE && import->extra > 0)
        printf("%" PRIu64 " keys exist only in the cluster; %s\n", import->extra, outcome);
    return code;
}

/* If the cluster has exactly the names that were compared, the source need not be asked again. */
static enum error_code find_extra_after_copy(struct import *import, struct error *error)
{
    static const struct pass pass = {"scan", true, sum_names_page};
    if (import->is_shard)
        return ERROR_NONE;
    enum error_code code = import_run_pass(import, &pass, error);
    if (code != ERROR_NONE || import->cluster_names == import->source_names)
        return code;
    return run_extra_pass(import, error);
}

/* With --follow, evictions are changes like any other. */
static enum error_code check_evictions(struct import *import, struct error *error)
{
    enum error_code code = pace_measure(&import->source, error);
    if (code != ERROR_NONE || import->pace.evictions == 0 || import->options->follows_source)
        return code;
    return error_set(
        error, ERROR_FORMAT,
        "the source is evicting keys: raise its maxmemory, or import from a replica or a file");
}

static enum error_code check(struct import *import, struct error *error)
{
    static const struct pass pass = {"check", false, copy_page};
    u32 missing = 0;
    enum error_code code =
        source_list_missing_commands(&import->source, &import->cluster, &missing, error);
    if (code == ERROR_NONE)
        code = import_run_pass(import, &pass, error);
    if (code == ERROR_NONE)
        code = rehearsal_check_commands(import->rehearsal, error);
    if (code == ERROR_NONE)
        code = survey_confirm(&import->survey, &import->source, true, error);
    if (code == ERROR_NONE)
        code = run_extra_pass(import, error);
    if (code != ERROR_NONE)
        return code;
    printf("dry run: would copy %" PRIu64 " keys, %" PRIu64 " bytes; %" PRIu64
           " keys do not fit; %u commands in use are unsupported\n",
           import->copied, import->bytes, import->unfit, missing);
    if (!import->options->follows_source && import->url.socket_path == NULL)
        printf("Stop all writers to %s before the import.\n", import->source.name);
    if (import->functions.code != ERROR_NONE)
        printf("does not fit: %s\n", import->functions.text);
    if (rehearsal_check_quotas(import->rehearsal, error) != ERROR_NONE ||
        check_evictions(import, error) != ERROR_NONE)
        return error->code;
    if (import->unfit > 0 || missing > 0 || import->functions.code != ERROR_NONE)
        return error_set(error, ERROR_FORMAT, "some keys or commands need attention, see above");
    return ERROR_NONE;
}

static enum error_code rehearse(struct import *import, struct error *error)
{
    struct rehearsal rehearsal;
    rehearsal_init(&rehearsal, import);
    import->rehearsal = &rehearsal;
    enum error_code code = check(import, error);
    import->rehearsal = NULL;
    rehearsal_deinit(&rehearsal);
    return code;
}

/* An MSET that lacks its last value writes nothing. A user who may not run it gets -NOPERM instead
 * of -ERR. */
static enum error_code probe_mset(struct import *import, void *context, struct error *error)
{
    (void)context;
    const struct kv_argument words[] = {word_of("MSET"), word_of(""), word_of(""), word_of("")};
    struct answer *reply = NULL;
    endpoint_put(&import->cluster, words, ARRAY_LENGTH(words));
    enum error_code code = endpoint_take_optional(&import->cluster, &reply, error);
    import->writer.batches_strings = code == ERROR_NONE && strncmp(reply->text, "ERR ", 4) == 0;
    answer_free(reply);
    return code;
}

static enum error_code copy(struct import *import, struct error *error)
{
    static const struct pass copying = {"copy", false, copy_page};
    static const struct pass comparing = {"compare", false, compare_page};
    if (import->url.socket_path == NULL)
        printf("Copying from %s. All writers must be stopped: later changes are not copied.\n",
               import->source.name);
    enum error_code code = import_retry(import, 0, probe_mset, NULL, error);
    if (code == ERROR_NONE)
        code = import_run_pass(import, &copying, error);
    if (code != ERROR_NONE)
        return error_add(error, "incomplete after %" PRIu64 " keys, run it again", import->copied);
    printf("copied %" PRIu64 " keys, %" PRIu64 " bytes\n", import->copied, import->bytes);
    code = import_run_pass(import, &comparing, error);
    if (code == ERROR_NONE)
        code = check_evictions(import, error);
    if (code == ERROR_NONE)
        code = survey_confirm(&import->survey, &import->source, false, error);
    if (code == ERROR_NONE)
        code = find_extra_after_copy(import, error);
    if (code != ERROR_NONE)
        return error_add(error, "comparison");
    bool has_functions = import->functions.code != ERROR_NONE;
    if (has_functions)
        printf("differs: %s\n", import->functions.text);
    printf("compared: %" PRIu64 " keys are equal, %" PRIu64 " differ\n", import->equal,
           import->different + import->survey.unfit + has_functions);
    if (import->unfit > 0)
        return error_set(error, ERROR_FORMAT, "%" PRIu64 " keys do not fit, see above",
                         import->unfit);
    if (import->different > 0)
        return error_set(error, ERROR_FORMAT,
                         "%" PRIu64 " keys differ: stop all writers on both sides and run it again",
                         import->different);
    return has_functions
               ? error_set(error, ERROR_FORMAT, "the functions were not copied, see above")
               : ERROR_NONE;
}

static enum error_code open_source(struct server_url *source, struct file_server *server,
                                   struct error *error)
{
    static const struct url_use use = {"MAILRAFT_SOURCE_PASSWORD",
                                       "--source-cacert, --source-cert or --source-key",
                                       "no such file: expected an RDB file, an AOF directory"};
    const struct tls_files *files = &options.source_tls;
    bool is_file = access(options.source, F_OK) == 0 ||
                   (errno == EACCES && strchr(options.source, ':') == NULL);
    if (!is_file && url_parse(options.source, &use, source, error) != ERROR_NONE)
        return error->code;
    if (database_map_finish(&options.map, is_file ? -1 : source->database, error) != ERROR_NONE)
        return error->code;
    if (!source->uses_tls &&
        (files->authorities || files->certificate || files->key || options.insecure))
        return error_set(error, ERROR_USAGE,
                         "--insecure and the --source options need a rediss:// URL");
    if (is_file && options.follows_source)
        return error_set(error, ERROR_USAGE, "--follow needs a running server, not a file");
    if (is_file)
        return file_server_start(server, options.source, options.server_program, source, error);
    if (options.server_program != NULL)
        return error_set(error, ERROR_USAGE, "--redis-server needs a file, not a URL");
    /* A CA on the command line overrides a pasted URL. */
    source->insecure =
        source->uses_tls && (options.insecure || (source->insecure && files->authorities == NULL));
    if (source->insecure)
        (void)fputs("raftctl: warning: the source's certificate is not verified\n", stderr);
    return source->uses_tls ? tls_create(files, NULL, &source->tls, error) : ERROR_NONE;
}

static enum error_code import_run(struct raftctl *raftctl, struct error *error)
{
    struct import import = {.raftctl = raftctl, .options = &options};
    struct file_server server = {0};
    if (raftctl->database > 0 && options.map.count == 0)
        return error_set(error, ERROR_USAGE,
                         "the URL of -s does not choose the destination: add --into-db %u",
                         raftctl->database);
    /* The copy must not stop halfway when the reader of its output exits. */
    (void)signal(SIGPIPE, SIG_IGN);
    if (options.follows_source)
        import_follow_catch_signal();
    enum error_code code = open_source(&import.url, &server, error);
    if (code == ERROR_NONE)
        code = import_survey(&import, error);
    if (code == ERROR_NONE && options.follows_source)
        code = import_follow_check(&import, error);
    if (code == ERROR_NONE)
        code = import_plan_confirm(&import, error);
    if (code == ERROR_NONE)
        code = options.dry_run          ? rehearse(&import, error)
               : options.follows_source ? import_follow(&import, error)
                                        : copy(&import, error);
    if (import.pace.evictions > 0)
        printf("warning: the source evicted %" PRIu64 " keys during this run\n",
               import.pace.evictions);
    file_server_stop(&server);
    key_writer_reset(&import.writer);
    endpoint_close(&import.source);
    endpoint_close(&import.cluster);
    tls_destroy(import.url.tls);
    if (code == ERROR_BUSY)
        error->code = ERROR_UNAVAILABLE;
    return code == ERROR_NONE ? code : error_add(error, "import");
}

const struct subcommand import_command = {
    .name = "import",
    .summary = "copy the data of a Redis server or file into the cluster",
    .run = import_run,
    .argp = {
        .options = option_table,
        .parser = parse_option,
        .args_doc = "URL\nFILE",
        .doc =
            "Copy all keys of a Redis server into the cluster, then compare the two.\v"
            "WARNING: stop all writers first, or use --follow. The copy is not atomic, and "
            "replaces keys "
            "of the same name. Repeating it after the cutover undoes the application's writes.\n\n"
            "It first prints the source, its age, what is left out, and how many keys would be "
            "replaced or deleted. If the cluster has keys, it asks at a terminal, and otherwise "
            "needs --yes to replace or delete any, or to follow the source.\n\n"
            "--follow needs Redis 6 or later, and empty destination databases or --prune. For the "
            "cutover, stop all "
            "writers, press Enter or send SIGUSR1, and wait for exit status 0.\n\n"
            "URL is redis://[[USER]:PASSWORD@]HOST[:PORT][/DB], or rediss://... for TLS. "
            "Without DB, all "
            "databases are copied, and keep their numbers unless --into-db maps them. "
            "MAILRAFT_SOURCE_PASSWORD keeps the password off the "
            "command line.\n\n"
            "FILE is an RDB file, an AOF file or an AOF directory. A private redis-server "
            "loads a copy of it, in TMPDIR.\n\n"
            "Examples:\n"
            "  $ raftctl import --dry-run redis://10.0.0.9\n"
            "  $ raftctl import dump.rdb\n"
            "  $ raftctl import --follow redis://10.0.0.9\n"
            "  $ raftctl import redis://10.0.0.9:6379/2\n"
            "  $ raftctl import --into-db 1 redis://10.0.0.10\n\n"
            "Exit status: 0 success; 65 some keys do not fit or differ, or --dry-run found an "
            "obstacle; "
            "69 a server is unreachable or refuses; 64 usage error, or cancelled; 78 invalid "
            "configuration.",
        .children = connection_options}};
