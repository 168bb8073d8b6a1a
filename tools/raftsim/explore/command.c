/* command.c - see command.h. */
#include "tools/raftsim/explore/command.h"

#include <argp.h>
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/quantity.h"
#include "tools/raftsim/explore/summary.h"

enum { OPTION_DEPTH = 256, OPTION_START, OPTION_CPU };
enum { JOBS_MAX = 256, EXIT_INTERRUPTED = 130 };

static const struct argp_option option_list[] = {
    {"time", 'T', "TIME", 0, "stop after this much real time, such as 90s or 1h (default: 60s)", 0},
    {"cpu", OPTION_CPU, NULL, 0, "count --time as the CPU time of all processes together", 0},
    {"depth", OPTION_DEPTH, "N", 0, "at most this many moves in a sequence (default: 16)", 0},
    {"start", OPTION_START, "LIST", 0, "search only from these starts, such as 3,grown", 0},
    {"jobs", 'j', "N", 0, "parallel processes (default: 1)", 0},
    {"design", 'd', "D", 0, "per-state, dispatch, step or mixed (default)", 0},
    {"seed", 's', "N", 0, "seed for message delays, timeouts and torn writes (default: 1)", 0},
    {"output", 'o', "FILE", 0, "also write the scenario of the first failure to this file", 0},
    {"keep-going", 'k', NULL, 0, "continue after a failure; print one scenario per invariant", 0},
    {0}};

static u64 parse_number(struct argp_state *state, const char *option, const char *text, u64 least,
                        u64 most)
{
    char *end = NULL;
    errno = 0;
    unsigned long long number = strtoull(text, &end, 10);
    if (*text < '0' || *text > '9' || *end != '\0' || errno != 0 || number < least || number > most)
        argp_error(state, "--%s %s: expected a number from %" PRIu64 " to %" PRIu64, option, text,
                   least, most);
    return number;
}

static u32 parse_starts(struct argp_state *state, const char *list)
{
    u32 starts = 0;
    for (const char *name = list;; name++) {
        size_t size = strcspn(name, ",");
        u32 start = 0;
        while (start < STARTS && (strlen(explore_starts[start].name) != size ||
                                  strncmp(explore_starts[start].name, name, size) != 0))
            start++;
        if (start == STARTS)
            argp_error(state, "--start %s: there is no start \"%.*s\"", list, (int)size, name);
        starts |= 1U << start;
        name += size;
        if (*name == '\0')
            return starts;
    }
}

static enum cluster_design parse_design(struct argp_state *state, const char *word)
{
    for (u32 design = 0; design < CLUSTER_MIXED; design++) {
        if (strcmp(word, play_design_word(design)) == 0)
            return design;
    }
    if (strcmp(word, play_design_word(CLUSTER_MIXED)) != 0)
        argp_error(state, "--design %s: expected per-state, dispatch, step or mixed", word);
    return CLUSTER_MIXED;
}

/* Now, rather than after an hour of searching. */
static void check_output(struct argp_state *state, const char *path)
{
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof(copy), "%s", path);
    if (access(path, W_OK) != 0 && (errno != ENOENT || access(dirname(copy), W_OK) != 0))
        argp_error(state, "--output %s: %s", path, strerror(errno));
}

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    struct search_options *options = state->input;
    switch (key) {
    case 'T':
        if (!quantity_parse_duration(value, &options->budget_ns) || options->budget_ns == 0)
            argp_error(state, "--time %s: expected a time above zero, such as 90s or 1h", value);
        return 0;
    case OPTION_CPU:
        options->counts_cpu = true;
        return 0;
    case OPTION_DEPTH:
        options->depth_max = (u32)parse_number(state, "depth", value, 1, PATH_MOVES_MAX);
        return 0;
    case OPTION_START:
        options->starts |= parse_starts(state, value);
        return 0;
    case 'j':
        options->jobs = (u32)parse_number(state, "jobs", value, 1, JOBS_MAX);
        return 0;
    case 'd':
        options->walk.design = parse_design(state, value);
        return 0;
    case 's':
        options->walk.seed = parse_number(state, "seed", value, 0, UINT64_MAX);
        return 0;
    case 'o':
        check_output(state, value);
        options->output = value;
        return 0;
    case 'k':
        options->keep_going = true;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static void describe(struct script *text)
{
    script_add(text,
               "Search sequences of faults and operator actions for a violated invariant, and "
               "print a short scenario that repeats it.\vStarts:\n");
    for (u32 start = 0; start < STARTS; start++)
        script_add(text, "  %-6s %s\n", explore_starts[start].name,
                   explore_starts[start].description);
    script_add(text, "\nExamples:\n"
                     "  $ raftsim explore --time 10m -j 2 --output failure.scn\n"
                     "  $ raftsim explore --start 3 --depth 2\n\n"
                     "Exit status: 0 no failure found; 1 a check failed; 64 usage error; 71 out of "
                     "memory or processes; 130 interrupted before any failure.");
}

int explore_main(int argc, char **argv)
{
    static char name[] = "raftsim explore";
    static struct script description;
    struct search_options options = {.walk = {.design = CLUSTER_MIXED, .seed = 1},
                                     .depth_max = 16,
                                     .jobs = 1,
                                     .budget_ns = 60 * NS_PER_S,
                                     .terminal = isatty(STDERR_FILENO) != 0};
    options.progress_ns = options.terminal ? NS_PER_S / 2 : 30 * NS_PER_S;
    describe(&description);
    const struct argp parser = {
        .options = option_list, .parser = parse_option, .doc = description.text};
    argv[0] = name;
    (void)argp_parse(&parser, argc, argv, 0, NULL, &options);
    if (options.starts == 0)
        options.starts = (1U << STARTS) - 1;
    struct search_result result;
    explore_search(&options, &result);
    summary_print(&options, &result);
    return result.failures > 0 ? 1 : result.interrupted ? EXIT_INTERRUPTED : 0;
}
