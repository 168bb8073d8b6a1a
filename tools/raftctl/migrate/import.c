/* import.c - see import.h. */
#include "tools/raftctl/migrate/import.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/quantity.h"
#include "tools/raftctl/migrate/import_follow.h"
#include "tools/raftctl/migrate/key_compare.h"

/* ---- the command line ---- */

enum {
    OPTION_PRUNE = 512,
    OPTION_FOLLOW,
    OPTION_SOURCE_CACERT,
    OPTION_SOURCE_CERT,
    OPTION_SOURCE_KEY
};

const struct argp_option import_options[] = {
    {"dry-run", 'n', NULL, 0,
     "write nothing; list the keys that will not fit and the commands in use that mailraft lacks",
     0},
    {"follow", OPTION_FOLLOW, NULL, 0,
     "copy while the application writes, and keep copying its changes until the cutover", 0},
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
    else if (key == OPTION_FOLLOW)
        raftctl->follows_source = true;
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

/* ---- one page of each pass. Nothing is counted or printed until it has succeeded. ---- */

static enum error_code copy_page(struct import *import, struct key_page *page, struct error *error)
{
    const struct key_visitor visitor = key_writer_visitor(&import->writer);
    import->writer.bytes = 0;
    enum error_code code = import_describe_source(import, page, error);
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
            import_print_key(import, "does not fit", key, key->problem);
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
    enum error_code code = import_describe_source(import, page, error);
    if (code == ERROR_NONE)
        code = keys_compare(&import->source, &import->cluster, page->keys, page->count,
                            import->retrying, COMPARE_COPIED, error);
    for (u32 i = 0; i < page->count && code == ERROR_NONE; i++) {
        const struct key *key = &page->keys[i];
        if (key->problem[0] == '\0')
            import->equal += key->type != KEY_MISSING;
        else if (import->different++ < LISTED_MAX)
            import_print_key(import, "differs", key, key->problem);
    }
    return code;
}

/* ---- passes ---- */

static enum error_code run_extra_pass(struct import *import, struct error *error)
{
    static const struct pass pass = {"scan", true, import_find_extra};
    if (import->is_shard)
        return ERROR_NONE;
    enum error_code code = import_run_pass(import, &pass, error);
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
        code = import_run_pass(import, &pass, error);
    if (code == ERROR_NONE)
        code = survey_confirm(&import->survey, &import->source, true, error);
    if (code == ERROR_NONE)
        code = run_extra_pass(import, error);
    if (code != ERROR_NONE)
        return code;
    printf("dry run: would copy %" PRIu64 " keys, %" PRIu64 " bytes; %" PRIu64
           " keys do not fit; %u commands in use are unsupported\n",
           import->copied, import->bytes, import->unfit, missing);
    if (!import->raftctl->follows_source)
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
    enum error_code code = import_run_pass(import, &copying, error);
    if (code != ERROR_NONE)
        return error_add(error, "incomplete after %" PRIu64 " keys, run it again", import->copied);
    printf("copied %" PRIu64 " keys, %" PRIu64 " bytes\n", import->copied, import->bytes);
    code = import_run_pass(import, &comparing, error);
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
    if (raftctl->follows_source)
        import_follow_catch_signal();
    enum error_code code = source_parse(raftctl->source, &import.url, error);
    if (code == ERROR_NONE && import.url.uses_tls)
        code = tls_create(files, NULL, &import.url.tls, error);
    else if (code == ERROR_NONE && (files->authorities || files->certificate || files->key))
        code = error_set(error, ERROR_USAGE, "the --source options need a rediss:// URL");
    if (code == ERROR_NONE)
        code = import_survey(&import, error);
    if (code == ERROR_NONE && raftctl->follows_source)
        code = import_follow_check(&import, error);
    if (code == ERROR_NONE)
        code = raftctl->dry_run          ? check(&import, error)
               : raftctl->follows_source ? import_follow(&import, error)
                                         : copy(&import, error);
    key_writer_reset(&import.writer);
    endpoint_close(&import.source);
    endpoint_close(&import.cluster);
    tls_destroy(import.url.tls);
    if (code == ERROR_BUSY)
        error->code = ERROR_UNAVAILABLE;
    return code == ERROR_NONE ? code : error_add(error, "import");
}
