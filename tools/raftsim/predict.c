/* predict.c - see predict.h.
 *
 * Several values of an option are a sweep: each with each of the others. */
#include "tools/raftsim/predict.h"

#include <argp.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/raftsim/play/scenario_play.h"
#include "tools/raftsim/world/predict.h"

enum { VALUES_MAX = 32 };

/* What can be swept over, in the order of the table's columns. */
enum swept { ROUND_TRIP, SYNC, CLIENTS, PIPELINE, RATE, VALUE, WINDOW, MESSAGE, SWEPT_COUNT };

enum kind { KIND_TIME, KIND_BYTES, KIND_NUMBER };

static const struct {
    const char *option; /* as on the command line, and in JSON */
    const char *title;
    enum kind kind;
    u64 least, most;
} swept[SWEPT_COUNT] = {
    {"round-trip", "round trip", KIND_TIME, 0, 10 * NS_PER_S},
    {"sync", "sync", KIND_TIME, 0, NS_PER_S},
    {"clients", "clients", KIND_NUMBER, 1, 100000},
    {"pipeline", "pipeline", KIND_NUMBER, 1, 1000},
    {"rate", "due/s", KIND_NUMBER, 0, 10000000},
    {"value-bytes", "value", KIND_BYTES, 16, MIB},
    {"window-bytes", "window", KIND_BYTES, KIB, 1024 * MIB},
    {"message-bytes", "message", KIND_BYTES, KIB, 32 * MIB},
};

struct list {
    u64 values[VALUES_MAX];
    u32 count; /* 0: the default, which is the first value */
};

struct arguments {
    struct predict_options options;
    struct list lists[SWEPT_COUNT];
    bool sync_given;
    const char *json;
    const char *plot;
};

struct row {
    u64 at[SWEPT_COUNT];
    struct prediction found;
};

enum {
    OPTION_SWEPT = 256, /* and SWEPT_COUNT from here */
    OPTION_COSTS = OPTION_SWEPT + SWEPT_COUNT,
    OPTION_PROCESSORS,
    OPTION_ONE_MACHINE,
    OPTION_CLIENT_TRIP,
    OPTION_BANDWIDTH,
    OPTION_MILLISECONDS,
    OPTION_JSON,
    OPTION_PLOT
};

/* ---- the command line ---- */

static bool parse_value(enum kind kind, const char *text, u64 *value)
{
    switch (kind) {
    case KIND_TIME:
        return quantity_parse_duration(text, value);
    case KIND_BYTES:
        return quantity_parse_bytes(text, value);
    case KIND_NUMBER:
        break;
    }
    return quantity_parse_u64(text, value);
}

static u64 parse_one(struct argp_state *state, enum kind kind, const char *text, u64 least,
                     u64 most)
{
    static const char *const examples[] = {"a time such as 0.5ms", "a size such as 64KiB",
                                           "a number"};
    u64 value = 0;
    if (!parse_value(kind, text, &value))
        argp_error(state, "\"%s\" is not %s", text, examples[kind]);
    if (value < least || value > most)
        argp_error(state, "%s is not between %" PRIu64 " and %" PRIu64 "%s", text, least, most,
                   kind == KIND_TIME ? " ns" : "");
    return value;
}

/* "1,16,64" */
static void parse_list(struct argp_state *state, enum swept what, char *text, struct list *list)
{
    char *rest = NULL;
    list->count = 0;
    for (char *item = strtok_r(text, ",", &rest); item != NULL; item = strtok_r(NULL, ",", &rest)) {
        if (list->count == VALUES_MAX)
            argp_error(state, "--%s: at most %d values", swept[what].option, VALUES_MAX);
        list->values[list->count++] =
            parse_one(state, swept[what].kind, item, swept[what].least, swept[what].most);
    }
    if (list->count == 0)
        argp_error(state, "--%s: a value is missing", swept[what].option);
}

static void parse_design(struct argp_state *state, const char *word, enum cluster_design *design)
{
    for (u32 each = 0; each < CLUSTER_DESIGNS; each++) {
        *design = (enum cluster_design)each;
        if (strcmp(word, play_design_word(*design)) == 0)
            return;
    }
    argp_error(state,
               "\"%s\" is not a design: per-state, dispatch, dispatch-mailbox, step or mixed",
               word);
}

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    struct predict_options *options = &arguments->options;
    struct error error;
    if (key >= OPTION_SWEPT && key < OPTION_SWEPT + SWEPT_COUNT) {
        enum swept what = (enum swept)(key - OPTION_SWEPT);
        parse_list(state, what, value, &arguments->lists[what]);
        arguments->sync_given |= what == SYNC;
        return 0;
    }
    switch (key) {
    case OPTION_COSTS:
        if (costs_load(&options->costs, value, &error) != ERROR_NONE) {
            error_print("raftsim", &error);
            exit(error_exit_code(error.code));
        }
        return 0;
    case 'n':
        options->servers = (u32)parse_one(state, KIND_NUMBER, value, 1, CLUSTER_SERVERS_MAX);
        return 0;
    case 'd':
        parse_design(state, value, &options->design);
        return 0;
    case 's':
        options->seed = parse_one(state, KIND_NUMBER, value, 0, UINT64_MAX);
        return 0;
    case OPTION_PROCESSORS:
        options->processors = (u32)parse_one(state, KIND_NUMBER, value, 1, 1024);
        return 0;
    case OPTION_ONE_MACHINE:
        options->one_machine = true;
        return 0;
    case OPTION_CLIENT_TRIP:
        options->client_trip_ns = parse_one(state, KIND_TIME, value, 0, 10 * NS_PER_S);
        return 0;
    case OPTION_BANDWIDTH:
        options->bytes_per_s = parse_one(state, KIND_BYTES, value, KIB, UINT64_MAX);
        return 0;
    case OPTION_MILLISECONDS:
        options->duration_ns = parse_one(state, KIND_TIME, value, NS_PER_MS, 60 * NS_PER_S);
        return 0;
    case OPTION_JSON:
        arguments->json = value;
        return 0;
    case OPTION_PLOT:
        arguments->plot = value;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp_option known_options[] = {
    {NULL, 0, NULL, 0, "Parameters to sweep:", 1},
    {"round-trip", OPTION_SWEPT + ROUND_TRIP, "TIME,...", 0,
     "round-trip time between servers (default: 0ms, as on one host)", 0},
    {"sync", OPTION_SWEPT + SYNC, "TIME,...", 0, "disk sync time (default: from the cost table)",
     0},
    {"clients", OPTION_SWEPT + CLIENTS, "N,...", 0, "number of writing clients (default: 64)", 0},
    {"pipeline", OPTION_SWEPT + PIPELINE, "N,...", 0, "pipelined writes per client (default: 1)",
     0},
    {"rate", OPTION_SWEPT + RATE, "N,...", 0, "open-loop rate in writes per second", 0},
    {"value-bytes", OPTION_SWEPT + VALUE, "SIZE,...", 0, "value size (default: 256)", 0},
    {"window-bytes", OPTION_SWEPT + WINDOW, "SIZE,...", 0,
     "replication window per peer (default: 8MiB)", 0},
    {"message-bytes", OPTION_SWEPT + MESSAGE, "SIZE,...", 0,
     "maximum size of the entries in one message (default: 1MiB)", 0},
    {NULL, 0, NULL, 0, "Cluster:", 2},
    {"client-trip", OPTION_CLIENT_TRIP, "TIME", 0,
     "round-trip time between clients and the leader (default: 0ms)", 0},
    {"bandwidth", OPTION_BANDWIDTH, "SIZE", 0, "bytes per second between two servers", 0},
    {"servers", 'n', "N", 0, "number of servers (default: 3)", 0},
    {"processors", OPTION_PROCESSORS, "N", 0, "CPUs per host (default: 2)", 0},
    {"one-machine", OPTION_ONE_MACHINE, NULL, 0,
     "put all servers and clients on one host, as raftbench does", 0},
    {"design", 'd', "D", 0, "per-state (default), dispatch, dispatch-mailbox, step or mixed", 0},
    {NULL, 0, NULL, 0, "Simulation:", 3},
    {"costs", OPTION_COSTS, "FILE", 0, "cost table from raftbench --only costs", 0},
    {"duration", OPTION_MILLISECONDS, "TIME", 0, "virtual time to measure (default: 500ms)", 0},
    {"seed", 's', "N", 0, "random seed", 0},
    {NULL, 0, NULL, 0, "Output:", 4},
    {"json", OPTION_JSON, "FILE", 0, "write the results as JSON", 0},
    {"plot", OPTION_PLOT, "FILE", 0,
     "plot throughput against the last swept option as SVG; needs gnuplot", 0},
    {0}};

static const char description[] =
    "Predict write throughput and latency for given CPUs, disks and networks.\v"
    "The servers run in virtual time, with costs measured on a real host. Every combination of the "
    "listed values is run.\n\n"
    "Examples:\n"
    "  $ raftsim predict --round-trip 0.5ms,30ms --sync 1ms --clients 1,64,256";

/* ---- a sweep ---- */

static void set_up(const struct arguments *arguments, const u64 *at,
                   struct predict_options *options)
{
    *options = arguments->options;
    options->round_trip_ns = at[ROUND_TRIP];
    options->clients = (u32)at[CLIENTS];
    options->pipeline = (u32)at[PIPELINE];
    options->rate = at[RATE];
    options->value_bytes = (u32)at[VALUE];
    options->window_bytes = at[WINDOW];
    options->message_bytes = at[MESSAGE];
    if (arguments->sync_given) {
        options->costs.sync = (struct quantity_range){at[SYNC], at[SYNC]};
        options->costs.sync_apart_ns = u64_min(options->costs.sync_apart_ns, at[SYNC]);
    }
}

/* The values of row `number`: the last list turns fastest. */
static void values_of(const struct arguments *arguments, u32 number, u64 *at)
{
    for (u32 what = SWEPT_COUNT; what-- > 0;) {
        const struct list *list = &arguments->lists[what];
        u32 count = list->count > 0 ? list->count : 1;
        at[what] = list->values[number % count];
        number /= count;
    }
}

static const char *value_text(enum swept what, u64 value, char *text)
{
    switch (swept[what].kind) {
    case KIND_TIME:
        (void)snprintf(text, QUANTITY_TEXT_SIZE, "%g ms", (double)value / (double)NS_PER_MS);
        return text;
    case KIND_BYTES:
        return quantity_format_bytes(value, text);
    case KIND_NUMBER:
        break;
    }
    (void)snprintf(text, QUANTITY_TEXT_SIZE, "%" PRIu64, value);
    return text;
}

/* ---- what is printed ---- */

static double in_ms(u64 ns)
{
    return (double)ns / (double)NS_PER_MS;
}

static bool is_column(const struct arguments *arguments, u32 what)
{
    return arguments->lists[what].count > 0 || what == CLIENTS;
}

static void print_head(const struct arguments *arguments)
{
    u32 columns = 5;
    for (u32 what = 0; what < SWEPT_COUNT; what++) {
        if (!is_column(arguments, what))
            continue;
        (void)printf("| %s ", swept[what].title);
        columns++;
    }
    (void)printf("| writes/s | p50, p99, p99.9 ms | writes a message | processors |\n");
    for (u32 i = 1; i < columns; i++)
        (void)printf("|---");
    (void)printf("|\n");
}

static void print_row(const struct arguments *arguments, const struct row *row)
{
    char text[QUANTITY_TEXT_SIZE];
    const struct prediction *found = &row->found;
    for (u32 what = 0; what < SWEPT_COUNT; what++) {
        if (is_column(arguments, what))
            (void)printf("| %s ", value_text((enum swept)what, row->at[what], text));
    }
    (void)printf("| %.0f | %.3g, %.3g, %.3g | %.1f | %.2f |\n", found->rate, in_ms(found->p50_ns),
                 in_ms(found->p99_ns), in_ms(found->p999_ns), found->commands_a_frame, found->busy);
    (void)fflush(stdout);
}

static bool write_json(const char *path, const struct row *rows, u32 count)
{
    json_t *all = json_array();
    for (const struct row *row = rows; row < rows + count; row++) {
        const struct prediction *found = &row->found;
        json_t *one =
            json_pack("{sf sf sf sf sf sf sf}", "rate", found->rate, "p50", in_ms(found->p50_ns),
                      "p99", in_ms(found->p99_ns), "p999", in_ms(found->p999_ns), "longest",
                      in_ms(found->longest_ns), "writes-a-message", found->commands_a_frame,
                      "processors", found->busy);
        for (u32 what = 0; what < SWEPT_COUNT; what++) {
            json_t *field =
                swept[what].kind == KIND_TIME
                    ? json_pack("{s+f}", swept[what].option, "-ms", in_ms(row->at[what]))
                    : json_pack("{sI}", swept[what].option, (json_int_t)row->at[what]);
            ASSERT(json_object_update_new(one, field) == 0);
        }
        ASSERT(json_array_append_new(all, one) == 0);
    }
    bool written = json_dump_file(all, path, JSON_INDENT(1) | JSON_REAL_PRECISION(10)) == 0;
    json_decref(all);
    return written;
}

/* ---- the plot ---- */

/* The last option with several values is the x axis; every combination of the others is a line. */
static u32 axis_of(const struct arguments *arguments)
{
    for (u32 what = SWEPT_COUNT; what-- > 0;) {
        if (arguments->lists[what].count > 1)
            return what;
    }
    return CLIENTS;
}

static void title_line(const struct arguments *arguments, u32 axis, const struct row *row, FILE *to)
{
    char text[QUANTITY_TEXT_SIZE];
    const char *comma = "";
    for (u32 what = 0; what < SWEPT_COUNT; what++) {
        if (what == axis || arguments->lists[what].count < 2)
            continue;
        (void)fprintf(to, "%s%s %s", comma, swept[what].title,
                      value_text((enum swept)what, row->at[what], text));
        comma = ", ";
    }
}

static bool draw(const struct arguments *arguments, const struct row *rows, u32 count)
{
    u32 axis = axis_of(arguments);
    u32 points = arguments->lists[axis].count > 0 ? arguments->lists[axis].count : 1;
    bool bytes = swept[axis].kind == KIND_BYTES;
    FILE *to = popen("gnuplot", "we");
    if (to == NULL)
        return false;
    for (u32 i = 0; i < count; i++) {
        if (i % points == 0)
            (void)fprintf(to, "$d%u << end\n", i / points);
        double x = swept[axis].kind == KIND_TIME ? in_ms(rows[i].at[axis])
                                                 : (double)rows[i].at[axis] / (bytes ? KIB : 1);
        (void)fprintf(to, "%.10g %.1f\n%s", x, rows[i].found.rate,
                      i % points == points - 1 ? "end\n" : "");
    }
    (void)fprintf(to,
                  "set terminal svg size 800,400 font \"sans-serif,13\" background \"white\"\n"
                  "set output \"%s\"\nset grid\nset key outside top center horizontal\n"
                  "set yrange [0:*]\nset ylabel \"writes a second\"\nset xlabel \"%s%s\"\n"
                  "%splot ",
                  arguments->plot, swept[axis].title,
                  bytes                           ? ", KiB"
                  : swept[axis].kind == KIND_TIME ? ", ms"
                                                  : "",
                  swept[axis].kind == KIND_TIME ? "" : "set logscale x 2\n");
    for (u32 line = 0; line < count / points; line++) {
        (void)fprintf(to, "%s$d%u with linespoints lw 2 title \"", line == 0 ? "" : ", ", line);
        title_line(arguments, axis, &rows[line * points], to);
        (void)fprintf(to, "\"");
    }
    (void)fprintf(to, "\n");
    return pclose(to) == 0;
}

/* ---- all of it ---- */

static int run(const struct arguments *arguments)
{
    u32 count = 1;
    for (u32 what = 0; what < SWEPT_COUNT; what++)
        count *= arguments->lists[what].count > 0 ? arguments->lists[what].count : 1;
    struct row *rows = calloc(count, sizeof(*rows));
    ASSERT(rows != NULL);
    print_head(arguments);
    int code = 0;
    for (u32 i = 0; i < count && code == 0; i++) {
        struct predict_options one;
        struct error error = {0};
        values_of(arguments, i, rows[i].at);
        set_up(arguments, rows[i].at, &one);
        if (predict(&one, &rows[i].found, &error) == ERROR_NONE) {
            print_row(arguments, &rows[i]);
        } else {
            error_print("raftsim", &error);
            code = error_exit_code(error.code);
        }
    }
    if (code == 0 && arguments->json != NULL && !write_json(arguments->json, rows, count)) {
        (void)fprintf(stderr, "raftsim: cannot write %s\n", arguments->json);
        code = 74;
    }
    if (code == 0 && arguments->plot != NULL && !draw(arguments, rows, count)) {
        (void)fprintf(stderr, "raftsim: gnuplot failed to draw %s\n", arguments->plot);
        code = 69;
    }
    free(rows);
    return code;
}

int predict_main(int argc, char **argv)
{
    static char name[] = "raftsim predict"; /* for advice that can be followed */
    static const struct argp parser = {known_options, parse_option, "",  description,
                                       NULL,          NULL,         NULL};
    struct arguments arguments = {.json = NULL};
    predict_options_init(&arguments.options);
    arguments.options.one_machine = false;
    const struct predict_options *defaults = &arguments.options;
    arguments.lists[CLIENTS].values[0] = defaults->clients;
    arguments.lists[PIPELINE].values[0] = defaults->pipeline;
    arguments.lists[VALUE].values[0] = defaults->value_bytes;
    arguments.lists[WINDOW].values[0] = defaults->window_bytes;
    arguments.lists[MESSAGE].values[0] = defaults->message_bytes;
    argv[0] = name;
    if (argp_parse(&parser, argc, argv, 0, NULL, &arguments) != 0)
        return 64;
    if (!arguments.sync_given)
        arguments.lists[SYNC].values[0] = arguments.options.costs.sync.low;
    return run(&arguments);
}
