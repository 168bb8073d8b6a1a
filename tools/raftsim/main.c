/* raftsim - plays scenarios and random chaos on simulated clusters of the shipped servers.
 *
 * Everything happens in virtual time and follows from one seed; see tools/raftsim/README.md.
 * Exit: 0 all held, 1 something failed, 64 wrong usage, 65 a scenario that cannot be read, 130
 * interrupted before anything failed. */
#include <argp.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/process.h"
#include "common/quantity.h"
#include "server/include/mailraft.h"
#include "tools/page/page.h"
#include "tools/raftsim/checks/availability.h"
#include "tools/raftsim/clients/again.h"
#include "tools/raftsim/differ/differential.h"
#include "tools/raftsim/explore/command.h"
#include "tools/raftsim/live/live.h"
#include "tools/raftsim/parse.h"
#include "tools/raftsim/partitions/partitions.h"
#include "tools/raftsim/play/cpu_limit.h"
#include "tools/raftsim/play/scenario_play.h"
#include "tools/raftsim/play/sweep.h"
#include "tools/raftsim/port/port.h"
#include "tools/raftsim/predict.h"
#include "tools/raftsim/why.h"
#include "tools/raftsim/world/guest.h"
#include "tools/raftsim/world/world.h"

const char *argp_program_version = "mailraft " MAILRAFT_VERSION;

enum { LEFT_OUT_MAX = 4096, EXIT_INTERRUPTED = 130 };
enum {
    OPTION_SHRINK = 256,
    OPTION_WITHOUT,
    OPTION_LOAD,
    OPTION_SCHEDULE,
    OPTION_MACHINE,
    OPTION_ONCE,
    OPTION_AT,
    OPTION_PORT,
    OPTION_CPU_TIME
};

struct arguments {
    struct sweep_options sweep;
    struct play_request play;
    struct differ_sweep differ;
    const char *command;
    bool designs[CLUSTER_DESIGNS]; /* chaos, replay: which */
    const char *trace;
    const char *html;
    const char *machine; /* a shared object; NULL: the key-value store */
    struct guest guest;
    bool once;
    char **words; /* the command line, before it was read */
    int word_count;
    bool story;
    bool json;
    bool left_out[LEFT_OUT_MAX];
    char **files;
    u32 file_count;
};

/* ---- numbers on the command line ---- */

static u64 parse_number(struct argp_state *state, const char *text, u64 least, u64 most)
{
    char *end = NULL;
    unsigned long long number = strtoull(text, &end, 10);
    if (*text < '0' || *text > '9' || *end != '\0' || number < least || number > most)
        argp_error(state, "\"%s\" is not a number from %" PRIu64 " to %" PRIu64, text, least, most);
    return number;
}

/* "7" or "1..20" */
static void parse_seeds(struct argp_state *state, const char *text, u64 *first, u64 *last)
{
    char copy[64];
    (void)snprintf(copy, sizeof(copy), "%s", text);
    char *dots = strstr(copy, "..");
    if (dots != NULL)
        *dots = '\0';
    *first = parse_number(state, copy, 0, UINT64_MAX);
    *last = dots != NULL ? parse_number(state, dots + 2, *first, UINT64_MAX) : *first;
}

/* "1,4-6" */
static void parse_left_out(struct argp_state *state, struct arguments *arguments, char *text)
{
    char *rest = NULL;
    for (char *item = strtok_r(text, ",", &rest); item != NULL; item = strtok_r(NULL, ",", &rest)) {
        char *dash = strchr(item, '-');
        if (dash != NULL)
            *dash = '\0';
        u64 first = parse_number(state, item, 0, LEFT_OUT_MAX - 1);
        u64 last = dash != NULL ? parse_number(state, dash + 1, first, LEFT_OUT_MAX - 1) : first;
        for (u64 i = first; i <= last; i++)
            arguments->left_out[i] = true;
    }
    arguments->sweep.chaos.left_out = arguments->left_out;
    arguments->sweep.chaos.left_out_count = LEFT_OUT_MAX;
}

static void parse_design(struct argp_state *state, struct arguments *arguments, const char *word)
{
    arguments->play.design_given = true;
    if (!scenario_design_parse(word, &arguments->play.design))
        argp_error(
            state,
            "\"%s\" is not a design: per-state, dispatch, dispatch-mailbox, step, mixed or all",
            word);
    bool all = strcmp(word, "all") == 0; /* as in a scenario: each by itself */
    for (u32 design = 0; design < CLUSTER_DESIGNS; design++)
        arguments->designs[design] =
            all ? design < CLUSTER_MIXED
                : strcmp(word, play_design_word((enum cluster_design)design)) == 0;
}

static error_t parse_port(struct argp_state *state, const char *word)
{
    struct arguments *arguments = state->input;
    for (enum chaos_port port = CHAOS_PORT_ALWAYS; port <= CHAOS_PORT_GATEWAY; port++) {
        if (strcmp(word, chaos_port_words[port]) == 0) {
            arguments->sweep.chaos.port = port;
            return 0;
        }
    }
    argp_error(state, "--port %s: expected always, never or gateway", word);
    return 0;
}

static error_t parse_cpu_time(struct argp_state *state, const char *text)
{
    struct arguments *arguments = state->input;
    if (strcmp(arguments->command, "why") == 0)
        argp_error(state, "why does not accept --cpu-time");
    if (!quantity_parse_duration(text, &arguments->sweep.cpu_ns) || arguments->sweep.cpu_ns == 0)
        argp_error(state, "--cpu-time %s: expected a time above zero, such as 300s", text);
    return 0;
}

static const struct argp_option options[] = {
    {"design", 'd', "D", 0,
     "per-state (default for chaos and replay), dispatch, dispatch-mailbox, step, mixed, or all to "
     "run each design "
     "in turn",
     0},
    {"seeds", 's', "A..B", 0, "a seed or range of seeds", 0},
    {"seed", 's', NULL, OPTION_ALIAS, NULL, 0},
    {"trace", 't', "FILE", 0, "play, replay: write the event trace as JSON lines", 0},
    {"html", 'H', "FILE", 0, "play, replay: write an HTML timeline of the first seed", 0},
    {"story", 'S', NULL, 0, "play, replay, differ: print a text trace", 0},
    {"paper", 'P', NULL, 0,
     "play, why FILE: run Raft as in the paper, without pre-vote or session entries", 0},
    {NULL, 0, NULL, 0, "Random faults (chaos, replay):", 1},
    {"servers", 'n', "N", 0, "number of servers (default: 5; for differ: 3)", 1},
    {"seconds", 'T', "N", 0, "virtual seconds of faults (default: 30)", 1},
    {"load", OPTION_LOAD, "N", 0, "commands per second (default: 100)", 1},
    {"port", OPTION_PORT, "WHEN", 0,
     "test the client port: always, never, or always through the gateway (default: in two of "
     "seven seeds)",
     1},
    {"cpu-time", OPTION_CPU_TIME, "TIME", 0,
     "fail a seed that uses more CPU time (default: 60s, and more for a longer or busier run)", 1},
    {"jobs", 'j', "N", 0, "chaos: parallel processes (default: 1)", 1},
    {"keep-going", 'k', NULL, 0, "chaos: continue after a failure", 1},
    {"no-shrink", OPTION_SHRINK, NULL, 0, "chaos, differ: do not minimise a failure", 1},
    {NULL, 0, NULL, 0, "Comparing designs (differ):", 2},
    {"events", 'e', "N", 0, "events per schedule (default: 300)", 2},
    {"pile", 'p', "N", 0, "maximum events delivered at once (default: 1)", 2},
    {"schedule", OPTION_SCHEDULE, "TEXT", 0, "run this schedule; \"help\" lists the events", 2},
    {NULL, 0, NULL, 0, "Your own state machine (play, chaos, replay):", 3},
    {"machine", OPTION_MACHINE, "FILE", 0,
     "test the state machine in this shared object; see docs/library.md", 3},
    {NULL, 0, NULL, 0, "Diagnosis (why):", 4},
    {"at", OPTION_AT, "TIME", 0, "virtual time of the question (default: the end of the run)", 4},
    {"json", 'J', NULL, 0, "print one JSON object", 4},
    {"once", OPTION_ONCE, NULL, 0, "skip the determinism check in a second process", 3},
    {"without", OPTION_WITHOUT, "LIST", 0, "replay: omit these faults, such as \"1,4-6\"", 1},
    {0}};

/* Which options a command has a use for; any other is refused, and not passed over. */
static const struct {
    const char *command;
    const char *keys; /* those below 256 */
    bool load, shrink, schedule, without, machine, at;
} uses[] = {
    {"play", "dstSHP", false, false, false, false, true, false},
    {"why", "dsJnTP", true, false, false, true, false, true},
    {"chaos", "dsnTjk", true, true, false, false, true, false},
    {"replay", "dstSnTH", true, false, false, true, true, false},
    {"differ", "sSnep", false, true, true, false, false, false},
};

static bool is_command(const char *word)
{
    for (size_t i = 0; i < ARRAY_LENGTH(uses); i++) {
        if (strcmp(uses[i].command, word) == 0)
            return true;
    }
    return false;
}

static const char *option_word(int key)
{
    for (const struct argp_option *option = options; option->name != NULL || option->doc != NULL;
         option++) {
        if (option->key == key && (option->flags & OPTION_ALIAS) == 0)
            return option->name;
    }
    UNREACHABLE();
}

static void check_use(struct argp_state *state, const struct arguments *arguments, int key)
{
    for (size_t i = 0; i < ARRAY_LENGTH(uses); i++) {
        if (strcmp(arguments->command, uses[i].command) != 0)
            continue;
        bool used = key == OPTION_LOAD || key == OPTION_PORT ? uses[i].load
                    : key == OPTION_CPU_TIME                 ? uses[i].load
                    : key == OPTION_SHRINK                   ? uses[i].shrink
                    : key == OPTION_SCHEDULE                 ? uses[i].schedule
                    : key == OPTION_WITHOUT                  ? uses[i].without
                    : key == OPTION_MACHINE                  ? uses[i].machine
                    : key == OPTION_ONCE                     ? uses[i].machine
                    : key == OPTION_AT                       ? uses[i].at
                                                             : strchr(uses[i].keys, key) != NULL;
        if (used)
            continue;
        bool one = strcmp(arguments->command, "chaos") == 0 && strchr("tSH", key) != NULL;
        argp_error(state, "%s does not accept --%s%s", arguments->command, option_word(key),
                   one ? ", because it runs many seeds in parallel: raftsim replay --seed N (and "
                         "the same --servers, --seconds, --load, --design) repeats one of them"
                       : "");
    }
}

/* The options of why; play shares --paper. */
static error_t parse_why(int key, const char *value, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    if (key == 'J')
        arguments->json = true;
    else if (key == 'P')
        arguments->play.paper = true;
    else if (key != OPTION_AT)
        return ARGP_ERR_UNKNOWN;
    else if (!quantity_parse_duration(value, &arguments->play.look.time_ns))
        argp_error(state, "--at %s: expected a time, such as 2300ms", value);
    return 0;
}

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    struct chaos_options *chaos = &arguments->sweep.chaos;
    if (key < ARGP_KEY_END && key != ARGP_KEY_ARG)
        check_use(state, arguments, key);
    switch (key) {
    case 'd':
        parse_design(state, arguments, value);
        return 0;
    case 's':
        parse_seeds(state, value, &arguments->sweep.seed_first, &arguments->sweep.seed_last);
        if (strcmp(arguments->command, "replay") == 0 &&
            arguments->sweep.seed_first != arguments->sweep.seed_last)
            argp_error(state, "replay repeats one seed, not several: raftsim chaos runs many");
        arguments->play.seed_given = true;
        arguments->play.seed_first = arguments->sweep.seed_first;
        arguments->play.seed_last = arguments->sweep.seed_last;
        return 0;
    case 't':
        arguments->trace = value;
        return 0;
    case 'H':
        arguments->html = value;
        return 0;
    case 'S':
        arguments->story = true;
        return 0;
    case 'n':
        chaos->servers = (u32)parse_number(state, value, 1, CLUSTER_SERVERS_MAX);
        arguments->differ.options.servers = chaos->servers;
        return 0;
    case 'T':
        chaos->duration_ns = parse_number(state, value, 1, 1000000) * NS_PER_S;
        return 0;
    case 'j':
        arguments->sweep.jobs = (u32)parse_number(state, value, 1, 256);
        return 0;
    case 'k':
        arguments->sweep.keep_going = true;
        return 0;
    case OPTION_LOAD:
        chaos->load_per_second = parse_number(state, value, 0, 100000);
        return 0;
    case OPTION_SHRINK:
        arguments->sweep.shrink = false;
        return 0;
    case 'e':
        arguments->differ.options.events = (u32)parse_number(state, value, 1, DIFFER_EVENTS_MAX);
        return 0;
    case 'p':
        arguments->differ.options.pile_max = (u32)parse_number(state, value, 1, DIFFER_EVENTS_MAX);
        return 0;
    case OPTION_SCHEDULE:
        arguments->differ.schedule = value;
        return 0;
    case OPTION_WITHOUT:
        parse_left_out(state, arguments, value);
        return 0;
    case OPTION_MACHINE:
        arguments->machine = value;
        return 0;
    case OPTION_CPU_TIME:
        return parse_cpu_time(state, value);
    case OPTION_ONCE:
        arguments->once = true;
        return 0;
    case ARGP_KEY_ARGS:
        arguments->files = state->argv + state->next;
        arguments->file_count = (u32)(state->argc - state->next);
        return 0;
    default:
        return key == OPTION_PORT ? parse_port(state, value) : parse_why(key, value, state);
    }
}

static const char description[] =
    "Run mailraft servers in a deterministic simulator.\v"
    "Commands:\n"
    "  play       run scenario files (see docs/scenarios.md)\n"
    "  parse      print a scenario as JSON (see raftsim parse --help)\n"
    "  chaos      inject random faults under load, then heal and check\n"
    "  replay     repeat one chaos run, as printed by a failure\n"
    "  explore    search sequences of faults (see raftsim explore --help)\n"
    "  partitions break links in every pattern (see raftsim partitions --help)\n"
    "  why        diagnose a scenario or a chaos run (see raftctl why --help)\n"
    "  differ     check that the three designs behave identically\n"
    "  live       interactive cluster in a browser (see raftsim live --help)\n"
    "  predict    estimate performance (see raftsim predict --help)\n\n"
    "Examples:\n"
    "  $ raftsim play test/scenarios/17-figure-8.scn --html figure-8.html\n"
    "  $ raftsim chaos --servers 5 --seeds 1..1000 -j 2\n"
    "  $ raftsim why test/scenarios/16-figure-7.scn vote 4 1\n"
    "  $ raftsim differ --schedule \"timeout 1; deliver 1 2 0\"\n\n"
    "Exit status: 0 all checks passed; 1 a check failed; 64 usage error; 65 invalid scenario; 130 "
    "interrupted before any failure.";

static const struct argp parser = {
    options,
    parse_option,
    "play FILE...\nwhy [FILE] [QUESTION...]\nchaos "
    "[OPTION...]\nreplay [OPTION...]\ndiffer [OPTION...]\n"
    "explore [OPTION...]\npartitions [OPTION...] "
    "[PATTERN...]\npredict [OPTION...]\nlive [OPTION...] [FILE]\nparse",
    description,
    NULL,
    NULL,
    NULL};

/* ---- what it does ---- */

static void write_line(void *context, const char *line, size_t size)
{
    (void)fwrite(line, 1, size, context);
}

static int play(struct arguments *arguments, FILE *trace)
{
    arguments->play.trace = trace;
    arguments->play.one_seed = arguments->html != NULL;
    arguments->play.story = arguments->story ? stdout : NULL;
    arguments->play.complaints = stdout;
    int worst = 0;
    for (u32 i = 0; i < arguments->file_count; i++) {
        int code = scenario_play_file(arguments->files[i], &arguments->play);
        if (arguments->file_count > 1)
            (void)printf("%s %s\n", code == 0 ? "ok    " : "FAILED", arguments->files[i]);
        worst = code > worst ? code : worst;
    }
    if (worst == 0)
        (void)fprintf(arguments->play.story != NULL ? stderr : stdout,
                      "%" PRIu64 " played, all held\n", arguments->play.plays);
    return worst;
}

static int chaos_of_design(struct arguments *arguments, bool *interrupted)
{
    struct sweep_result result;
    sweep_run(&arguments->sweep, &result);
    *interrupted = result.interrupted;
    u64 count = arguments->sweep.seed_last - arguments->sweep.seed_first + 1;
    for (u32 i = 0; arguments->sweep.keep_going && i < SWEEP_CHECKS_MAX; i++) {
        const struct sweep_check *check = &result.checks[i];
        if (check->failures > 0)
            (void)printf("%6" PRIu64 " x %s (first: seed %" PRIu64 ")\n", check->failures,
                         check->name, check->seed);
    }
    if (result.interrupted)
        (void)printf("interrupted: %" PRIu64 " of ", result.seeds);
    (void)printf("%" PRIu64 " seeds, %" PRIu64 " failed, %" PRIu64 " virtual s, %" PRIu64
                 " operations, %" PRIu64 " events (%" PRIu64 " a second)",
                 result.interrupted ? count : result.seeds, result.failures,
                 result.virtual_ns / NS_PER_S, result.operations, result.events,
                 result.events * 1000 / u64_max(1, result.wall_ns / NS_PER_MS));
    if (result.tally.lost_jobs > 0)
        (void)printf("; jobs lost by blocking pops: %" PRIu64, result.tally.lost_jobs);
    (void)printf("\n");
    port_tally_print(&result.tally, stdout);
    (void)fflush(stdout);
    return result.failures == 0 ? 0 : 1;
}

static int replay_of_design(struct arguments *arguments, FILE *trace)
{
    struct chaos_options *chaos_options = &arguments->sweep.chaos;
    char line[4096];
    chaos_options->seed = arguments->sweep.seed_first;
    sweep_replay_line(chaos_options, line, sizeof(line));
    chaos_options->complaints = stdout;
    chaos_options->replay = line;
    chaos_options->trace = trace != NULL ? write_line : NULL;
    chaos_options->trace_context = trace;
    chaos_options->story = arguments->story ? write_line : NULL;
    chaos_options->story_context = stdout;
    if (trace != NULL)
        play_trace_begin(trace, "chaos", chaos_options->design, chaos_options->seed);
    struct chaos_result result;
    (void)fflush(NULL);
    cpu_limit_set_reporting(arguments->sweep.cpu_ns, line);
    chaos_run(chaos_options, &result);
    cpu_limit_set(0);
    if (result.held && arguments->machine != NULL)
        again_note(line, result.digest);
    (void)printf("%s: %" PRIu64 " virtual s, %" PRIu64 " events\n", result.held ? "held" : "failed",
                 result.virtual_ns / NS_PER_S, result.events);
    return result.held ? 0 : 1;
}

/* Chaos, or the repetition of one run of it, in each of the designs. Like the seeds of one, they
 * end with the first failure, unless chaos is to keep going. */
static int in_designs(struct arguments *arguments, bool replays, FILE *trace)
{
    u32 count = 0;
    int worst = 0;
    bool interrupted = false;
    if (arguments->sweep.cpu_ns == 0)
        arguments->sweep.cpu_ns = cpu_limit_default_ns(&arguments->sweep.chaos);
    for (u32 design = 0; design < CLUSTER_DESIGNS; design++)
        count += arguments->designs[design];
    for (u32 design = 0; design < CLUSTER_DESIGNS && !interrupted; design++) {
        if (!arguments->designs[design] || (worst != 0 && !replays && !arguments->sweep.keep_going))
            continue;
        arguments->sweep.chaos.design = (enum cluster_design)design;
        if (count > 1)
            (void)printf("%s:\n", play_design_word((enum cluster_design)design));
        int code =
            replays ? replay_of_design(arguments, trace) : chaos_of_design(arguments, &interrupted);
        worst = code > worst ? code : worst;
    }
    return interrupted && worst == 0 ? EXIT_INTERRUPTED : worst;
}

static int differ(struct arguments *arguments)
{
    struct differ_sweep *sweep = &arguments->differ;
    sweep->seed_first = arguments->sweep.seed_first;
    sweep->seed_last = arguments->sweep.seed_last;
    sweep->shrink = arguments->sweep.shrink;
    sweep->to = stdout;
    sweep->options.story = arguments->story ? stdout : NULL;
    if (sweep->schedule != NULL)
        sweep->options.events = 0;
    return differ_sweep(sweep);
}

/* ---- a machine of somebody's own ---- */

/* Returns what the program is to end with, or 0. */
static int load_machine(struct arguments *arguments)
{
    struct error error = {0};
    if (arguments->machine == NULL)
        return 0;
    enum chaos_port port = arguments->sweep.chaos.port;
    if (port == CHAOS_PORT_ALWAYS || port == CHAOS_PORT_GATEWAY) {
        (void)fprintf(stderr, "raftsim: --port %s needs the key-value store: omit --machine\n",
                      chaos_port_words[port]);
        return error_exit_code(ERROR_USAGE);
    }
    if (guest_load(arguments->machine, stderr, &arguments->guest, &error) != ERROR_NONE) {
        (void)fprintf(stderr, "raftsim: %s\n", error.text);
        return error_exit_code(error.code);
    }
    arguments->sweep.chaos.guest = &arguments->guest;
    arguments->sweep.played = again_note;
    arguments->play.guest = &arguments->guest;
    arguments->play.played = again_note;
    if (arguments->once)
        arguments->sweep.progress_ns = 0;
    return 0;
}

/* Who looks at one run's story or trace has no use for a second one. */
static bool is_same_again(const struct arguments *arguments)
{
    if (arguments->machine == NULL || arguments->trace != NULL || arguments->html != NULL ||
        arguments->story)
        return true;
    if (!arguments->once)
        return again_run(arguments->words, arguments->word_count, stdout);
    again_print(stdout);
    return true;
}

/* Of a scenario, or of the run of chaos that these options repeat. */
static int why(struct arguments *arguments)
{
    struct cluster_look *look = &arguments->play.look;
    u32 files = arguments->file_count > 0 && access(arguments->files[0], R_OK) == 0;
    if (!why_begin(files > 0 ? arguments->files[0] : NULL,
                   (const char *const *)arguments->files + files, arguments->file_count - files,
                   arguments->json, look))
        return error_exit_code(ERROR_USAGE);
    arguments->play.complaints = stderr;
    if (files > 0)
        return why_end(scenario_play_file(arguments->files[0], &arguments->play));
    if (arguments->play.paper) {
        (void)fprintf(stderr, "raftsim why: --paper needs a scenario FILE\n");
        return error_exit_code(ERROR_USAGE);
    }
    struct chaos_options *chaos = &arguments->sweep.chaos;
    struct chaos_result result;
    chaos->seed = arguments->sweep.seed_first;
    chaos->look = *look;
    for (u32 design = 0; design < CLUSTER_DESIGNS; design++) {
        if (arguments->designs[design])
            chaos->design = (enum cluster_design)design;
    }
    chaos_run(chaos, &result);
    return why_end(0);
}

static void set_defaults(struct arguments *arguments)
{
    arguments->sweep = (struct sweep_options){
        .chaos = {.servers = 5, .duration_ns = 30 * NS_PER_S, .load_per_second = 100},
        .seed_first = 1,
        .seed_last = 100,
        .jobs = 1,
        .shrink = true,
        .terminal = isatty(STDERR_FILENO) != 0,
    };
    arguments->sweep.progress_ns = arguments->sweep.terminal ? NS_PER_S / 2 : 10 * NS_PER_S;
    arguments->designs[CLUSTER_PER_STATE] = true;
    arguments->play.port = &port_ops;
    arguments->differ.options = (struct differ_options){.servers = 3, .events = 300, .pile_max = 1};
}

/* Commands that parse their own options. */
static const struct {
    const char *command;
    int (*run)(int argc, char **argv);
} separate[] = {{"explore", explore_main},
                {"live", live_main},
                {"parse", parse_command_main},
                {"partitions", partitions_main},
                {"predict", predict_main}};

int main(int argc, char **argv)
{
    static struct arguments arguments; /* large, and zero */
    set_defaults(&arguments);
    process_begin("raftsim");
    argp_err_exit_status = 64;
    const char *command = argc > 1 ? argv[1] : "";
    for (size_t i = 0; i < ARRAY_LENGTH(separate); i++) {
        if (strcmp(command, separate[i].command) == 0)
            return separate[i].run(argc - 1, argv + 1);
    }
    arguments.word_count = argc;
    arguments.words = calloc((size_t)argc + 1, sizeof(*arguments.words));
    ASSERT(arguments.words != NULL);
    memcpy(arguments.words, argv, (size_t)argc * sizeof(*arguments.words));
    arguments.command = command;
    bool asks_why = strcmp(command, "why") == 0;
    bool known = is_command(command);
    bool asks = argc > 1 && command[0] == '-'; /* --help and the like */
    if (!known && !asks) {
        argp_help(&parser, stderr, ARGP_HELP_STD_USAGE, argv[0]);
        return 64;
    }
    char name[32]; /* for advice that can be followed */
    (void)snprintf(name, sizeof(name), "raftsim %s", command);
    struct argp parser_of_command = parser;
    if (known) {
        argv[1] = name;
        parser_of_command.args_doc = strcmp(command, "play") == 0 ? "FILE..."
                                     : asks_why                   ? "[FILE] [QUESTION...]"
                                                                  : "";
    }
    (void)argp_parse(&parser_of_command, known ? argc - 1 : argc, known ? argv + 1 : argv, 0, NULL,
                     &arguments);
    bool plays = strcmp(command, "play") == 0;
    if (!known || (plays && arguments.file_count == 0) ||
        (!plays && !asks_why && arguments.file_count > 0)) {
        argp_help(&parser, stderr, ARGP_HELP_STD_USAGE, argv[0]);
        return 64;
    }
    if (asks_why)
        return why(&arguments);
    int code = load_machine(&arguments);
    if (code != 0)
        return code;
    FILE *trace = NULL;
    struct error error;
    if (arguments.trace != NULL && arguments.html != NULL) {
        (void)fprintf(stderr, "raftsim: --trace and --html are mutually exclusive\n");
        return 64;
    }
    if (arguments.trace != NULL && (trace = process_create_shared(arguments.trace)) == NULL) {
        (void)fprintf(stderr, "raftsim: cannot write %s\n", arguments.trace);
        return 74;
    }
    if (arguments.html != NULL && page_open(arguments.html, &trace, &error) != ERROR_NONE) {
        error_print("raftsim", &error);
        return error_exit_code(error.code);
    }
    code = plays ? play(&arguments, trace)
           : strcmp(command, "differ") == 0
               ? differ(&arguments)
               : in_designs(&arguments, strcmp(command, "replay") == 0, trace);
    if (arguments.html != NULL && page_close(trace, arguments.html, &error) != ERROR_NONE) {
        error_print("raftsim", &error);
        return error_exit_code(error.code);
    }
    if (arguments.trace != NULL)
        (void)fclose(trace);
    if (code == 0 && !is_same_again(&arguments))
        code = 1;
    guest_print_untested(arguments.play.guest, stdout);
    free(arguments.words);
    return code;
}
