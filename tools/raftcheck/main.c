/* main.c - says whether a recorded history is linearizable.
 *
 * Reads JSON lines (tools/lib/history/history_json.h) or Jepsen's (history_edn.h), judges them
 * (tools/lib/history/linearizability.h) and prints the verdict: exit 0 linearizable, 1 not, with
 * the smallest contradicting part found, 2 gave up at a limit. Other exits as in sysexits.h. One
 * thread. Transactions on lists are checked by their dependencies instead (isolation.h), and
 * queues and sets by counting (collection.h).
 *
 * Memory is bounded as a whole: while the file is read, what it has become is compared with the
 * bound; what is left then is the judge's. */
#include <argp.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/process.h"
#include "common/text_file.h"
#include "server/include/mailraft.h"
#include "tools/lib/history/collection.h"
#include "tools/lib/history/history_edn.h"
#include "tools/lib/history/history_json.h"
#include "tools/lib/history/isolation.h"
#include "tools/lib/history/linearizability.h"

enum {
    SECONDS_DEFAULT = 60,
    MEMORY_MIB_DEFAULT = 1024,
    EXIT_NOT_LINEARIZABLE = 1,
    EXIT_GAVE_UP = 2,
    EXIT_NEEDS_SEARCH = -1, /* no exit status: the dependencies do not decide the history */
    KEY_SECONDS = 's',
    KEY_MEMORY = 'm',
    KEY_VERBOSE = 'v',
    KEY_PROGRESS = 'p',
    KEY_FORMAT = 'f',
    KEY_INITIAL = 'i',
    KEY_ISOLATION = 256,
    KEY_DELIVERY,
    KEY_ORDERED
};

struct options {
    const char *file;
    u64 seconds_max;
    u64 memory_mib_max;
    bool verbose;
    bool progress;
    const char *format; /* NULL: detect it */
    struct history_edn_options edn;
    enum isolation isolation;
    bool has_isolation; /* --isolation was given, so the history must be of lists or a set */
    struct collection_promise promise;
    bool needs_queue; /* --delivery or --ordered was given */
};

/* What was done so far, told twice a second on a terminal, else every five seconds. */
struct run {
    const struct options *options;
    struct history history;
    u64 start_ns;
    u64 deadline_ns; /* of the judge */
    bool terminal;
    u64 told_ns;
    u64 reads; /* calls of reader_goes_on */
    char doing[80];
};

const char *argp_program_version = "mailraft " MAILRAFT_VERSION;

static const struct argp_option option_table[] = {
    {"max-seconds", KEY_SECONDS, "N", 0, "give up after N seconds (default: 60; 0: no limit)", 0},
    {"max-memory", KEY_MEMORY, "MIB", 0,
     "give up above this memory use in MiB (default: 1024; 0: no limit)", 0},
    {"progress", KEY_PROGRESS, NULL, 0, "report progress even if standard error is not a terminal",
     0},
    {"format", KEY_FORMAT, "NAME", 0,
     "jsonl, edn, json (Jepsen's), or edn-register for one register whose values are pairs "
     "(default: detected)",
     0},
    {"initial", KEY_INITIAL, "VALUE", 0,
     "Jepsen: the value of every key at the start (default: nil)", 0},
    {"isolation", KEY_ISOLATION, "LEVEL", 0,
     "check transactions on lists for read-committed, snapshot-isolation, serializable or "
     "strictly-serializable (default: the last, which is linearizability)",
     0},
    {"delivery", KEY_DELIVERY, "PROMISE", 0,
     "check a queue for at-least-once or exactly-once delivery (default: at-least-once)", 0},
    {"ordered", KEY_ORDERED, NULL, 0, "check that a queue keeps each sender's messages in order",
     0},
    {"verbose", KEY_VERBOSE, NULL, 0, "print search statistics", 0},
    {0}};

static const char documentation[] =
    "Check a client history for linearizability, an isolation level or lost messages.\v"
    "FILE (\"-\" for standard input) has one JSON object per operation and line:\n"
    "  {\"c\":client, \"op\":\"get|put|append|cas|del|incr\", \"k\":key, \"v\":value,\n"
    "   \"old\":expected, \"out\":read, \"found\":bool, \"ok\":bool, \"t0\":ns, \"t1\":ns,\n"
    "   \"st\":\"ok|unknown|fail\"}\n"
    "A put of null deletes the key. Lines with the same \"tx\" number form one transaction, in "
    "file order.\n\n"
    "FILE may also be a Jepsen history in EDN:\n"
    "  {:process 0, :type :invoke, :f :cas, :value [1 2]}\n"
    "  {:process 0, :type :ok, :f :cas, :value [1 2]}\n"
    ":f is :read, :get, :write, :put, :set, :cas, :append, :delete or :txn; for a lock, "
    ":acquire or :release; for a queue, :enqueue, :dequeue or :drain; for a set, :add or :read. "
    "A key is given as :key, "
    "or by a :value of the form [key value]. The history may also be one JSON array:\n"
    "  [{\"process\":0, \"type\":\"invoke\", \"f\":\"read\", \"value\":null}, ...]\n\n"
    "On a violation, the report names the first reply that nothing explains, the values that the "
    "key could have held, and a small set of contradictory operations. Earlier operations may be "
    "summarised by the value they leave. \"any time, or never\" marks an operation whose outcome "
    "does not matter.\n\n"
    "With --isolation, every operation must be a read or an append of a list, as in Jepsen's "
    "list-append test, and no element may be appended to a key twice. In JSON lines, a space ends "
    "each element: \"v\":\"3 \", \"out\":\"1 2 3 \". A read with \"final\":true must contain "
    "every append that was committed before it. The report says which levels the history rules "
    "out, and explains an example of each forbidden anomaly that it has found.\n\n"
    "In JSON lines, a queue has the operations send and acknowledge, with a unique message in "
    "\"v\", and receive, with a message or null in \"out\". The empty receive that ends the "
    "drain has \"final\":true. The report counts lost, unexpected, duplicate and reordered "
    "messages, and follows an example of each.\n\n"
    "Examples:\n"
    "  $ raftcheck --max-seconds 600 history.jsonl\n"
    "  $ raftcheck store/latest/history.edn\n"
    "  $ raftcheck --isolation snapshot-isolation transactions.jsonl\n"
    "  $ raftcheck --delivery exactly-once --ordered queue.edn\n\n"
    "Exit status: 0 no violation; 1 a violation; 2 gave up, or too little to check; 64 "
    "usage error; 65 invalid line; "
    "66 no such file.";

static const char FORMATS[] =
    "raftcheck reads these formats (see --help, and --format to choose one):\n"
    "  jsonl  one operation per line, as raftstress and raftrecord write them:\n"
    "         {\"c\":1, \"op\":\"put\", \"k\":\"x\", \"v\":\"1\", \"t0\":1, \"t1\":2, "
    "\"st\":\"ok\"}\n"
    "  edn    a Jepsen history: {:process 0, :type :invoke, :f :write, :value 1}\n"
    "  json   a Jepsen history as one array:\n"
    "         [{\"process\":0, \"type\":\"invoke\", \"f\":\"write\", \"value\":1}, ...]\n";

static u64 number_parse(const char *text, struct argp_state *state)
{
    char *end;
    errno = 0;
    unsigned long long number = strtoull(text, &end, 10);
    if (*text < '0' || *text > '9' || *end != '\0' || errno != 0 || number > UINT32_MAX)
        argp_error(state, "not a number from 0 to %" PRIu32 ": %s", UINT32_MAX, text);
    return number;
}

static error_t option_parse(int key, char *argument, struct argp_state *state)
{
    struct options *options = state->input;
    switch (key) {
    case KEY_SECONDS:
        options->seconds_max = number_parse(argument, state);
        return 0;
    case KEY_MEMORY:
        options->memory_mib_max = number_parse(argument, state);
        return 0;
    case KEY_VERBOSE:
        options->verbose = true;
        return 0;
    case KEY_PROGRESS:
        options->progress = true;
        return 0;
    case KEY_FORMAT:
        options->format = argument;
        options->edn.one_register = strcmp(argument, "edn-register") == 0;
        options->edn.json = strcmp(argument, "json") == 0;
        if (!options->edn.one_register && !options->edn.json && strcmp(argument, "edn") != 0 &&
            strcmp(argument, "jsonl") != 0)
            argp_error(state, "--format must be jsonl, edn, json or edn-register: %s", argument);
        return 0;
    case KEY_INITIAL:
        options->edn.initial = strcmp(argument, "nil") == 0 ? NULL : argument;
        return 0;
    case KEY_ISOLATION:
        options->has_isolation = true;
        if (!isolation_parse(argument, &options->isolation))
            argp_error(state,
                       "--isolation must be read-committed, snapshot-isolation, serializable or "
                       "strictly-serializable: %s",
                       argument);
        return 0;
    case KEY_DELIVERY:
        options->needs_queue = true;
        options->promise.is_exactly_once = strcmp(argument, "exactly-once") == 0;
        if (!options->promise.is_exactly_once && strcmp(argument, "at-least-once") != 0)
            argp_error(state, "--delivery must be at-least-once or exactly-once: %s", argument);
        return 0;
    case KEY_ORDERED:
        options->needs_queue = options->promise.is_ordered = true;
        return 0;
    case ARGP_KEY_ARG:
        if (options->file != NULL)
            argp_error(state, "expected only one FILE");
        options->file = argument;
        return 0;
    case ARGP_KEY_END:
        if (options->file == NULL)
            argp_error(state, "missing FILE");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* ---- progress ---- */

static void progress_show(struct run *run)
{
    u64 now_ns = clock_monotonic_ns();
    u64 rest_ns = run->terminal ? NS_PER_S / 2 : 5 * NS_PER_S;
    if ((!run->terminal && !run->options->progress) || now_ns - run->told_ns < rest_ns)
        return;
    run->told_ns = now_ns;
    fprintf(stderr, "%sraftcheck: %" PRIu64 " s: %s%s", run->terminal ? "\r" : "",
            (now_ns - run->start_ns) / NS_PER_S, run->doing, run->terminal ? "\033[K" : "\n");
}

static void progress_end(struct run *run)
{
    if (run->terminal && run->told_ns != run->start_ns)
        fputs("\r\033[K", stderr);
}

static void judge_progress(void *context, size_t done, size_t all, bool together)
{
    struct run *run = context;
    (void)snprintf(run->doing, sizeof(run->doing), "%zu of %zu operations checked%s", done, all,
                   together ? ", transactions jointly" : "");
    progress_show(run);
}

static bool judge_is_late(void *context)
{
    struct run *run = context;
    progress_show(run);
    return clock_monotonic_ns() >= run->deadline_ns;
}

/* ---- reading ---- */

static size_t memory_max(const struct run *run)
{
    return run->options->memory_mib_max == 0 ? SIZE_MAX : run->options->memory_mib_max * MIB;
}

static bool reader_goes_on(void *context, const struct history *history)
{
    struct run *run = context;
    constexpr u64 READS_A_LOOK = 64; /* formatting costs as much as reading a short line */
    if (run->reads++ % READS_A_LOOK == 0) {
        (void)snprintf(run->doing, sizeof(run->doing), "%zu operations read", history->count);
        progress_show(run);
    }
    return history_memory(history) < memory_max(run);
}

static bool is_jepsen(const struct options *options, enum history_syntax syntax)
{
    const char *suffix = strrchr(options->file, '.');
    if (options->format != NULL)
        return strcmp(options->format, "jsonl") != 0;
    return (suffix != NULL && strcmp(suffix, ".edn") == 0) || syntax != HISTORY_OTHER;
}

static const char *file_name(const struct options *options)
{
    return strcmp(options->file, "-") == 0 ? "standard input" : options->file;
}

static enum error_code file_read(struct run *run, struct error *error)
{
    const char *name = file_name(run->options);
    bool standard = strcmp(run->options->file, "-") == 0;
    FILE *file = standard ? stdin : fopen(name, "r");
    struct history_reader reader = {
        .go_on = reader_goes_on, .context = run, .memory_max = memory_max(run)};
    if (file == NULL)
        return error_set_errno(error, errno == ENOENT ? ERROR_MISSING : ERROR_IO, errno, "%s",
                               name);
    enum error_code code;
    text_file_skip_bom(file);
    enum history_syntax syntax = history_edn_detect(file);
    struct history_edn_options jepsen = run->options->edn;
    u32 fall_line = 0;
    jepsen.json |= syntax == HISTORY_JSON_ARRAY;
    if (is_jepsen(run->options, syntax))
        code = history_edn_read(&run->history, file, name, &jepsen, &reader, &fall_line, error);
    else if (run->options->edn.initial != NULL)
        code = error_set(error, ERROR_USAGE, "--initial applies only to Jepsen's histories");
    else
        code = history_json_read(&run->history, file, name, &reader, error);
    if (code == ERROR_NONE && fall_line != 0)
        fprintf(stderr,
                "raftcheck: %s:%" PRIu32 ": :time falls, so it orders the operations instead of "
                "the lines; remove it if the clients had different clocks\n",
                name, fall_line);
    if (!standard)
        fclose(file);
    return code;
}

/* ---- the verdict ---- */

static int verdict_print(const struct linearizability_result *result)
{
    switch (result->verdict) {
    case LINEARIZABLE:
        puts("linearizable");
        return EXIT_SUCCESS;
    case NOT_LINEARIZABLE:
        puts("not linearizable");
        fwrite(result->text.data, 1, result->text.size, stdout);
        return EXIT_NOT_LINEARIZABLE;
    case GAVE_UP:
        if (result->keys == 0)
            printf("gave up at the limit of %s before a key was checked\n", result->limit);
        else
            printf("gave up at the limit of %s on %zu of %zu keys; the others are linearizable\n",
                   result->limit, result->keys_given_up, result->keys);
        return EXIT_GAVE_UP;
    }
    UNREACHABLE();
}

/* Operations that failed or have an unknown outcome cannot contradict each other. */
static bool has_evidence(const struct history *history)
{
    for (size_t i = 0; i < history->count; i++) {
        if (history->operations[i].status == OPERATION_OK)
            return true;
    }
    return false;
}

/* Returns the exit status, or EXIT_NEEDS_SEARCH. */
static int lists_judge(struct run *run, const struct linearizability_limits *limits)
{
    const struct options *options = run->options;
    const char *name = options->has_isolation ? isolation_name(options->isolation) : "linearizable";
    u64 start_ns = clock_monotonic_ns();
    struct isolation_result result;
    isolation_check(&run->history, options->isolation, limits, &result);
    progress_end(run);
    bool is_kept = result.verdict == ISOLATION_KEPT;
    int code = is_kept ? EXIT_SUCCESS : EXIT_NOT_LINEARIZABLE;
    if (is_kept || result.verdict == ISOLATION_VIOLATED) {
        printf("%s%s\n", is_kept ? "" : "not ", name);
        if (!is_kept || options->has_isolation)
            fwrite(result.text.data, 1, result.text.size, stdout);
        if (options->verbose)
            fprintf(stderr,
                    "raftcheck: %zu operations, %zu committed transactions, %" PRIu64 " ms\n",
                    run->history.count, result.committed,
                    (clock_monotonic_ns() - start_ns) / NS_PER_MS);
    } else if (!options->has_isolation) {
        code = EXIT_NEEDS_SEARCH;
    } else if (result.verdict == ISOLATION_GAVE_UP) {
        printf("gave up at the limit of %s\n", result.limit);
        code = EXIT_GAVE_UP;
    } else {
        fprintf(stderr,
                "raftcheck: %s:%" PRIu32 ": %.*s; --isolation needs reads and unique appends of "
                "lists (see --help)\n",
                file_name(options), result.line, (int)result.text.size,
                (const char *)result.text.data);
        code = error_exit_code(ERROR_FORMAT);
    }
    isolation_result_deinit(&result);
    return code;
}

static int collection_judge(struct run *run, size_t memory_left)
{
    const struct options *options = run->options;
    struct collection_promise promise = options->promise;
    promise.is_fresh = options->has_isolation && options->isolation == ISOLATION_STRICT;
    struct buffer report;
    buffer_init(&report);
    enum collection_verdict verdict =
        collection_check(&run->history, promise, memory_left, &report);
    progress_end(run);
    if (verdict == COLLECTION_NOT_UNIQUE)
        fprintf(stderr, "raftcheck: %s:", file_name(options));
    fwrite(report.data, 1, report.size, verdict == COLLECTION_NOT_UNIQUE ? stderr : stdout);
    buffer_deinit(&report);
    switch (verdict) {
    case COLLECTION_KEPT:
        return EXIT_SUCCESS;
    case COLLECTION_VIOLATED:
        return EXIT_NOT_LINEARIZABLE;
    case COLLECTION_UNDECIDED:
        return EXIT_GAVE_UP;
    case COLLECTION_NOT_UNIQUE:
        return error_exit_code(ERROR_FORMAT);
    }
    UNREACHABLE();
}

/* Why the options do not fit the history, or NULL. */
static const char *options_mismatch(const struct options *options, enum history_model model)
{
    if (options->needs_queue && model != HISTORY_OF_QUEUE)
        return "--delivery and --ordered apply only to the history of a queue";
    if (options->has_isolation && model == HISTORY_OF_QUEUE)
        return "--isolation does not apply to a queue; use --delivery and --ordered";
    if (options->edn.initial != NULL && model != HISTORY_OF_KEYS)
        return "--initial does not apply to a queue or a set, which start empty";
    return NULL;
}

static int history_judge(struct run *run)
{
    const char *mismatch = options_mismatch(run->options, run->history.model);
    if (mismatch != NULL && run->history.count > 0) {
        progress_end(run);
        fprintf(stderr, "raftcheck: %s: %s\n", file_name(run->options), mismatch);
        return error_exit_code(ERROR_USAGE);
    }
    if (!has_evidence(&run->history)) {
        progress_end(run);
        printf(
            "nothing to check: the history has %zu operations, and none completed successfully\n",
            run->history.count);
        return EXIT_GAVE_UP;
    }
    const struct options *options = run->options;
    u64 start_ns = clock_monotonic_ns();
    run->deadline_ns =
        options->seconds_max == 0 ? UINT64_MAX : start_ns + options->seconds_max * NS_PER_S;
    struct linearizability_limits limits = {
        .memory_max =
            options->memory_mib_max == 0 ? 0 : memory_max(run) - history_memory(&run->history),
        .stop = judge_is_late,
        .progress = judge_progress,
        .context = run};
    if (run->history.model != HISTORY_OF_KEYS)
        return collection_judge(run, limits.memory_max);
    int code = lists_judge(run, &limits);
    if (code != EXIT_NEEDS_SEARCH)
        return code;
    struct linearizability_result result;
    judge_progress(run, 0, run->history.count, false);
    linearizability_check(&run->history, &limits, &result);
    u64 took_ms = (clock_monotonic_ns() - start_ns) / NS_PER_MS;
    progress_end(run);
    code = verdict_print(&result);
    if (options->verbose)
        fprintf(stderr,
                "raftcheck: %zu operations, %zu keys, %" PRIu64 " steps, %zu MiB, %" PRIu64 " ms\n",
                run->history.count, result.keys, result.steps,
                (history_memory(&run->history) + result.memory_peak) / MIB, took_ms);
    linearizability_result_deinit(&result);
    return code;
}

static int run_end(struct run *run, const struct error *error)
{
    progress_end(run);
    if (error->code == ERROR_BUSY && history_memory(&run->history) < memory_max(run)) {
        printf("gave up at the limit of memory (--max-memory %" PRIu64 "): %s\n",
               run->options->memory_mib_max, error->text);
        return EXIT_GAVE_UP;
    }
    if (error->code == ERROR_BUSY) {
        printf("gave up at the limit of memory: %zu operations alone need more than %" PRIu64
               " MiB\n",
               run->history.count, run->options->memory_mib_max);
        return EXIT_GAVE_UP;
    }
    fprintf(stderr, "raftcheck: %s\n", error->text);
    if (error->code == ERROR_FORMAT && run->history.count == 0)
        fputs(FORMATS, stderr);
    return error_exit_code(error->code);
}

int main(int argc, char **argv)
{
    static const struct argp parser = {
        .options = option_table, .parser = option_parse, .args_doc = "FILE", .doc = documentation};
    struct options options = {.seconds_max = SECONDS_DEFAULT,
                              .memory_mib_max = MEMORY_MIB_DEFAULT,
                              .isolation = ISOLATION_STRICT};
    struct run run = {.options = &options, .terminal = isatty(STDERR_FILENO) == 1};
    struct error error;
    process_begin("raftcheck");
    argp_err_exit_status = error_exit_code(ERROR_USAGE);
    argp_parse(&parser, argc, argv, 0, NULL, &options);
    error_clear(&error);
    history_init(&run.history);
    run.start_ns = run.told_ns = clock_monotonic_ns();
    int code = file_read(&run, &error) == ERROR_NONE ? history_judge(&run) : run_end(&run, &error);
    history_deinit(&run.history);
    return code;
}
