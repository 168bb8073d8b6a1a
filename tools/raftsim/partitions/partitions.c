/* partitions.c - see partitions.h. */
#include "tools/raftsim/partitions/partitions.h"

#include <argp.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/quantity.h"
#include "tools/raftsim/partitions/trial.h"

/* The Makefile assembles this file in the build directory. */
static const unsigned char report_page[] = {
#embed "tools/page/partitions.html"
};

static const char default_playground[] = "playground/index.html";

enum { OPTION_LIST = 256, OPTION_SCENARIO, OPTION_PLAYGROUND, OPTION_PREFER };

static const struct argp_option option_table[] = {
    {"servers", 'n', "N", 0, "only the patterns of 3 or of 5 servers", 0},
    {"design", 'd', "D", 0, "per-state (default), dispatch, dispatch-mailbox, step or mixed", 0},
    {"seed", 's', "N", 0, "seed for timers and delays (default: 1)", 0},
    {"paper", 'P', NULL, 0, "run without pre-vote and the quorum check, and judge only safety", 0},
    {"prefer", OPTION_PREFER, "N", 0,
     "then raise the leader-priority of server N, and check that no server stops serving", 0},
    {"html", 'H', "FILE", 0, "write a report with a graph of each pattern, beside paper mode", 0},
    {"playground", OPTION_PLAYGROUND, "URL", 0,
     "where the report opens a run (default: playground/index.html, beside FILE)", 0},
    {"json", 'J', NULL, 0, "print one JSON object per pattern", 0},
    {"list", OPTION_LIST, NULL, 0, "print the patterns, and run none", 0},
    {"scenario", OPTION_SCENARIO, NULL, 0,
     "print the run of one PATTERN, for raftsim play, why or live", 0},
    {0}};

static const char documentation[] =
    "Break the links between servers in every pattern, and check which servers serve.\v"
    "Where the leader keeps a majority, or a majority is fully connected, writes must resume "
    "within 10 election timeouts. Every "
    "server with a two-way link to the leader must serve, and the others must be unready.\n\n"
    "PATTERN is a name or a shape from --list. In 3/1-2,3to1/lag there are three servers, 1 and 2 "
    "are separated, 3 cannot send to 1, "
    "and a minority's logs lag. Server 1 leads at first.\n\n"
    "Examples:\n"
    "  $ raftsim partitions --html partitions.html\n"
    "  $ raftsim partitions --paper chain\n"
    "  $ raftsim partitions --scenario 3/1-2 >chain.scn\n\n"
    "Exit status: 0 all checks passed; 1 a check failed; 64 usage error; 74 cannot write FILE.";

struct request {
    struct trial_options trial;
    u64 servers; /* 0: any */
    const char *html;
    const char *playground;
    bool json;
    bool lists;
    bool prints_scenario;
    bool names_patterns;
    bool is_named[PATTERNS_MAX];
    struct pattern patterns[PATTERNS_MAX];
    u32 count;
};

/* ---- the command line ---- */

static void name_pattern(struct request *request, const char *name, struct argp_state *state)
{
    bool found = false;
    for (u32 i = 0; i < request->count && name[0] != '\0'; i++) {
        if (strcmp(request->patterns[i].name, name) == 0 ||
            strcmp(request->patterns[i].shape, name) == 0)
            found = request->is_named[i] = true;
    }
    if (!found)
        argp_error(state, "no pattern is named \"%s\"; --list prints one name for all renamings",
                   name);
    request->names_patterns = true;
}

static void select_patterns(struct request *request, struct argp_state *state)
{
    u32 count = 0;
    for (u32 i = 0; i < request->count; i++) {
        if ((!request->names_patterns || request->is_named[i]) &&
            (request->servers == 0 || request->servers == request->patterns[i].servers))
            request->patterns[count++] = request->patterns[i];
    }
    request->count = count;
    if (count == 0)
        argp_error(state, "no such pattern has %" PRIu64 " servers", request->servers);
    if (request->prints_scenario && count > 1)
        argp_error(state, "--scenario needs the name of one pattern, such as %s",
                   request->patterns[0].name);
    if (request->html != NULL && (request->lists || request->trial.paper))
        argp_error(state, "--html runs both modes, and excludes --list and --paper");
}

static enum cluster_design design_of(const char *word, struct argp_state *state)
{
    for (u32 i = 0; i < CLUSTER_DESIGNS; i++) {
        if (strcmp(play_design_word((enum cluster_design)i), word) == 0)
            return (enum cluster_design)i;
    }
    argp_error(state, "--design %s: expected per-state, dispatch, dispatch-mailbox, step or mixed",
               word);
    return CLUSTER_PER_STATE;
}

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    struct request *request = state->input;
    switch (key) {
    case 'n':
        if (!quantity_parse_u64(value, &request->servers) ||
            (request->servers != 3 && request->servers != 5))
            argp_error(state, "--servers %s: expected 3 or 5", value);
        return 0;
    case 'd':
        request->trial.design = design_of(value, state);
        return 0;
    case 's':
        if (!quantity_parse_u64(value, &request->trial.seed) || request->trial.seed > UINT32_MAX)
            argp_error(state, "--seed %s: expected a number up to %u", value, UINT32_MAX);
        return 0;
    case 'P':
        request->trial.paper = true;
        return 0;
    case OPTION_PREFER:
        if (!quantity_parse_u64(value, &request->trial.preferred) ||
            request->trial.preferred == 0 || request->trial.preferred > PATTERN_SERVERS_MAX)
            argp_error(state, "--prefer %s: expected a server ID from 1 to %d", value,
                       PATTERN_SERVERS_MAX);
        return 0;
    case 'H':
        request->html = value;
        return 0;
    case OPTION_PLAYGROUND:
        request->playground = value;
        return 0;
    case 'J':
        request->json = true;
        return 0;
    case OPTION_LIST:
        request->lists = true;
        return 0;
    case OPTION_SCENARIO:
        request->prints_scenario = true;
        return 0;
    case ARGP_KEY_ARG:
        name_pattern(request, value, state);
        return 0;
    case ARGP_KEY_END:
        select_patterns(request, state);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* ---- the sweep ---- */

struct totals {
    u32 failed;
    u32 guaranteed; /* patterns for which pattern_must_serve holds */
    u32 guaranteed_served;
    u32 others_served;
    u64 outage_ms; /* the longest among the guaranteed */
};

static u64 number_of(const json_t *result, const char *key)
{
    return (u64)json_integer_value(json_object_get(result, key));
}

static json_t *run_and_check(const struct pattern *pattern, const struct trial_options *options,
                             struct totals *totals)
{
    json_t *result = trial_run(pattern, options);
    const char *failure = json_string_value(json_object_get(result, "failure"));
    char prefer[32] = "";
    if (options->preferred != 0)
        (void)snprintf(prefer, sizeof(prefer), " --prefer %" PRIu64, options->preferred);
    if (isatty(STDERR_FILENO))
        (void)fputs("\r\033[K", stderr);
    if (failure != NULL)
        (void)fprintf(stderr,
                      "FAILED %s: %s\n  raftsim partitions --design %s --seed %" PRIu64
                      "%s%s --scenario %s\n",
                      pattern->name, failure, play_design_word(options->design), options->seed,
                      options->paper ? " --paper" : "", prefer, pattern->name);
    totals->failed += failure != NULL;
    return result;
}

/* Returns a new row of the report. */
static json_t *run_pattern(const struct request *request, const struct pattern *pattern,
                           struct totals *totals)
{
    json_t *result = run_and_check(pattern, &request->trial, totals);
    json_t *results = json_pack("[o]", result);
    size_t served = json_array_size(json_object_get(result, "served"));
    if (pattern_must_serve(pattern)) {
        totals->guaranteed++;
        totals->guaranteed_served += served > 0;
        totals->outage_ms = u64_max(totals->outage_ms, number_of(result, "outage_ms"));
    } else {
        totals->others_served += served > 0;
    }
    if (request->html != NULL) {
        struct trial_options paper = request->trial;
        paper.paper = true;
        (void)json_array_append_new(results, run_and_check(pattern, &paper, totals));
    }
    json_t *row = JSON_FIELDS({"pattern", pattern_json(pattern)}, {"results", results});
    if (request->prints_scenario)
        (void)fputs(json_string_value(json_object_get(result, "scenario")), stdout);
    else if (request->json)
        json_print(json_incref(row));
    else if (request->names_patterns)
        printf("%s: %zu of %u servers serve, outage %" PRIu64 " ms, %" PRIu64 " new terms. %s\n",
               pattern->name, served, pattern->servers, number_of(result, "outage_ms"),
               number_of(result, "terms"), pattern_prospect(pattern));
    return row;
}

static void show_progress(u32 done, u32 count)
{
    if (isatty(STDERR_FILENO))
        (void)fprintf(stderr, "\r%u of %u patterns", done, count);
    else if (done > 0 && done % 100 == 0)
        (void)fprintf(stderr, "%u of %u patterns\n", done, count);
}

/* Closes the file. Returns false if it could not be written. */
static bool write_report(const struct request *request, json_t *rows, FILE *file)
{
    json_t *method = json_sprintf(
        "Simulated, design %s, seed %" PRIu64
        ". Each partition lasts %d ms, while a client at each server writes every %d ms. "
        "Paper mode has neither pre-vote nor the leader's quorum check.",
        play_design_word(request->trial.design), request->trial.seed, TRIAL_PARTITION_MS,
        TRIAL_WRITE_EVERY_MS);
    struct buffer data = {0};
    json_write(JSON_FIELDS({"method", method}, {"playground", json_text(request->playground)},
                           {"columns", json_pack("[ss]", "mailraft", "Paper mode")},
                           {"rows", json_incref(rows)}),
               &data);
    (void)fwrite(report_page, 1, sizeof(report_page), file);
    (void)fputs("<script type=\"application/json\" id=\"data\">", file);
    for (size_t i = 0; i < data.size; i++)
        (void)(data.data[i] == '<' ? fputs("\\u003c", file) : fputc(data.data[i], file));
    (void)fputs("</script>\n", file);
    buffer_deinit(&data);
    bool is_whole = ferror(file) == 0;
    return fclose(file) == 0 && is_whole;
}

static int fail_to_write(const char *path)
{
    struct error error;
    (void)error_set_errno(&error, ERROR_IO, errno, "cannot write %s", path);
    error_print("raftsim", &error);
    return error_exit_code(ERROR_IO);
}

/* Only the default location is checked: --playground may be any URL. */
static void warn_without_playground(const struct request *request)
{
    const char *slash = strrchr(request->html, '/');
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%.*s%s",
                   slash != NULL ? (int)(slash + 1 - request->html) : 0, request->html,
                   default_playground);
    if (request->playground == default_playground && access(path, F_OK) != 0)
        (void)fprintf(
            stderr,
            "raftsim: the report links to %s, which does not exist. Put the playground there, use "
            "--playground URL, or open a downloaded scenario with raftsim live.\n",
            path);
}

static int sweep(const struct request *request)
{
    FILE *file = request->html != NULL ? fopen(request->html, "we") : NULL;
    if (request->html != NULL && file == NULL)
        return fail_to_write(request->html);
    if (request->html != NULL)
        warn_without_playground(request);
    struct totals totals = {0};
    json_t *rows = json_array();
    for (u32 i = 0; i < request->count; i++) {
        show_progress(i, request->count);
        (void)json_array_append_new(rows, run_pattern(request, &request->patterns[i], &totals));
    }
    if (!request->json && !request->prints_scenario)
        printf("With a connected majority: service in %u of %u patterns, longest outage %" PRIu64
               " ms\n"
               "Without one: service in %u of %u patterns\n%u patterns, %u failed\n",
               totals.guaranteed_served, totals.guaranteed, totals.outage_ms, totals.others_served,
               request->count - totals.guaranteed, request->count, totals.failed);
    int status =
        file != NULL && !write_report(request, rows, file) ? fail_to_write(request->html) : 0;
    json_decref(rows);
    return totals.failed > 0 ? 1 : status;
}

int partitions_main(int argc, char **argv)
{
    static const struct argp parser = {.options = option_table,
                                       .parser = parse_option,
                                       .args_doc = "[PATTERN...]",
                                       .doc = documentation};
    static char name[] = "raftsim partitions";
    static struct request request; /* large */
    request.trial.seed = 1;
    request.playground = default_playground;
    request.count = patterns_enumerate(request.patterns);
    argv[0] = name;
    (void)argp_parse(&parser, argc, argv, 0, NULL, &request);
    if (!request.lists)
        return sweep(&request);
    for (u32 i = 0; i < request.count; i++) {
        const struct pattern *pattern = &request.patterns[i];
        if (request.json)
            json_print(pattern_json(pattern));
        else
            printf("%s%s%s\n", pattern->name, pattern->shape[0] != '\0' ? " " : "", pattern->shape);
    }
    return 0;
}
