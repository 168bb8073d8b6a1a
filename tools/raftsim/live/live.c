/* live.c - the command line, and the page's requests, which README.md lists. */
#include "tools/raftsim/live/live.h"

#include <argp.h>
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "common/quantity.h"
#include "tools/lib/explain/json.h"
#include "tools/page/site.h"
#include "tools/raftsim/live/session.h"
#include "tools/raftsim/play/scene.h"
#include "tools/raftsim/why.h"

enum { SCENARIO_BYTES_MAX = 512 * 1024, SPARES = 2, SERVERS_SHOWN_MAX = 9 };

/* The linker makes these of the assembled page. */
extern const char _binary_tools_raftsim_live_page_html_start[];
extern const char _binary_tools_raftsim_live_page_html_end[];

/* ---- answers ---- */

static void append_line(void *context, const char *line, size_t size)
{
    buffer_append(context, line, size);
}

static void write_state(const struct live_session *session, struct buffer *to)
{
    const struct scenario *scenario = session->scenario;
    struct trace sink = {.write = append_line, .context = to};
    struct trace_line line;
    trace_line_init(&line);
    trace_begin(&line);
    trace_u64(&line, "now", cluster_now_ns(session->cluster));
    trace_u64(&line, "end", session->script.end_ns);
    trace_u64(&line, "runs", session->runs);
    trace_u64(&line, "told", session->told);
    trace_u64(&line, "orders", session->done);
    trace_bool(&line, "full", session_is_full(session));
    trace_bool(&line, "failed", cluster_failure(session->cluster) != NULL);
    trace_string(&line, "head", session->script.head);
    trace_bool(&line, "paper", scenario->paper);
    trace_u64(&line, "timeout", scenario->election_timeout.max_ns);
    trace_u64(&line, "latencyMin", scenario->latency.min_ns);
    trace_u64(&line, "latencyMax", scenario->latency.max_ns);
    trace_u64(&line, "leader", cluster_leader(session->cluster));
    scene_write(session->cluster, &line);
    trace_end(&line, &sink);
    trace_line_deinit(&line);
}

static void write_story(const struct live_session *session, struct buffer *to)
{
    u64 first = session->told - u64_min(session->told, SESSION_STORY_LINES);
    buffer_append_string(to, "[");
    for (u64 i = first; i < session->told; i++)
        buffer_append_format(to, "%s%s", i > first ? "," : "",
                             session->story[i % SESSION_STORY_LINES]);
    buffer_append_string(to, "]\n");
}

static enum error_code write_why(struct live_session *session, const char *text, struct buffer *to,
                                 struct error *error)
{
    static struct reasons reasons; /* large */
    struct question question;
    const char *strange;
    if (!question_parse(&text, 1, &question, &strange))
        return error_set(error, ERROR_USAGE,
                         "expected a question such as: leader, vote 2 3, index 7, lag 3, leader in "
                         "term 2, vote 2 3 in term 2");
    why_answer(session->cluster, &session->past, &question, &reasons);
    json_write(reasons_json(&reasons), to);
    return ERROR_NONE;
}

/* The requests that change the session. */
static enum error_code change(struct live_session *session, const char *path, const char *text,
                              struct error *error)
{
    static const struct {
        const char *path;
        bool from_now;
        enum session_stop stop;
    } moves[] = {{"/seek", false, STOP_AT_TIME},
                 {"/run", true, STOP_AT_TIME},
                 {"/step", true, STOP_AT_EVENT},
                 {"/skip", true, STOP_AT_STORY}};
    if (strcmp(path, "/order") == 0)
        return session_order(session, text, error);
    if (strcmp(path, "/open") == 0)
        return session_open(session, text, "scenario", error);
    if (strcmp(path, "/undo") == 0) {
        session_undo(session);
        return ERROR_NONE;
    }
    for (size_t i = 0; i < ARRAY_LENGTH(moves); i++) {
        u64 time_ns;
        if (strcmp(path, moves[i].path) != 0)
            continue;
        if (!quantity_parse_duration(text, &time_ns) || time_ns > INT64_MAX)
            return error_set(error, ERROR_USAGE, "expected a time, such as 20ms");
        session_go(session, time_ns + (moves[i].from_now ? cluster_now_ns(session->cluster) : 0),
                   moves[i].stop);
        return ERROR_NONE;
    }
    return error_set(error, ERROR_MISSING, "there is no such request");
}

static void respond(void *context, const char *path, const char *text, struct site_answer *answer)
{
    struct live_session *session = context;
    struct error error = {0};
    answer->type = "application/json";
    if (text == NULL) {
        (void)error_set(&error, ERROR_MISSING, "the page is at /");
    } else if (strcmp(path, "/save") == 0) {
        answer->type = "text/plain; charset=utf-8";
        session_save(session, &answer->text);
    } else if (strcmp(path, "/story") == 0) {
        write_story(session, &answer->text);
    } else if (strcmp(path, "/why") == 0) {
        (void)write_why(session, text, &answer->text, &error);
    } else if (change(session, path, text, &error) == ERROR_NONE) {
        write_state(session, &answer->text);
    }
    if (session->trace != NULL && fflush(session->trace) != 0) {
        perror("raftsim live: the trace ends here");
        (void)fclose(session->trace);
        session->trace = NULL;
    }
    if (error.code == ERROR_NONE)
        return;
    /* A mistyped order is an ordinary answer, which a browser should not log as an error. */
    answer->status = error.code == ERROR_MISSING ? SITE_NOT_FOUND : SITE_OK;
    json_write(JSON_FIELDS({"error", json_text(error.text)}), &answer->text);
}

/* ---- the command line ---- */

struct arguments {
    u64 port, servers, seed;
    enum scenario_design design;
    bool paper, head_given;
    const char *file, *trace;
};

static const struct argp_option options[] = {
    {"design", 'd', "D", 0, "per-state (default), dispatch, dispatch-mailbox, step or mixed", 0},
    {"servers", 'n', "N", 0, "number of servers, 1 to 9 (default: 5)", 0},
    {"seed", 's', "N", 0, "random seed (default: 1)", 0},
    {"paper", 'P', NULL, 0, "run Raft as in the paper, without pre-vote or session entries", 0},
    {"port", 'p', "PORT", 0, "port on 127.0.0.1 (default: any free port)", 0},
    {"trace", 't', "FILE", 0, "write the session's event trace to FILE", 0},
    {0}};

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    arguments->head_given |= key == 'd' || key == 'n' || key == 's' || key == 'P';
    switch (key) {
    case 'd':
        if (!scenario_design_parse(value, &arguments->design) || arguments->design == SCENARIO_ALL)
            argp_error(state,
                       "--design %s: expected per-state, dispatch, dispatch-mailbox, step or mixed",
                       value);
        return 0;
    case 'n':
        if (!quantity_parse_u64(value, &arguments->servers) || arguments->servers < 1 ||
            arguments->servers > SERVERS_SHOWN_MAX)
            argp_error(state, "--servers %s: expected 1 to %d", value, SERVERS_SHOWN_MAX);
        return 0;
    case 's':
        if (!quantity_parse_u64(value, &arguments->seed))
            argp_error(state, "--seed %s: expected a number", value);
        return 0;
    case 'p':
        if (!quantity_parse_u64(value, &arguments->port) || arguments->port > UINT16_MAX)
            argp_error(state, "--port %s: expected 0 to 65535", value);
        return 0;
    case 'P':
        arguments->paper = true;
        return 0;
    case 't':
        arguments->trace = value;
        return 0;
    case ARGP_KEY_ARG:
        if (arguments->file != NULL || arguments->head_given)
            argp_error(state,
                       "expected one FILE, which brings its own design, servers, seed and mode");
        arguments->file = value;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static enum error_code open_first(const struct arguments *arguments, struct live_session *session,
                                  struct error *error)
{
    static char text[SCENARIO_BYTES_MAX + 1];
    if (arguments->file == NULL) {
        /* The network is slow enough to watch a message and a timer at the same speed. */
        (void)snprintf(text, sizeof(text),
                       "cluster %" PRIu64 "\nspares %d\ndesign %s\nseed %" PRIu64
                       "\nlatency 10ms..15ms\ndisk-sync 1ms..3ms\n%s",
                       arguments->servers, SPARES, scenario_design_word(arguments->design),
                       arguments->seed, arguments->paper ? "paper\n" : "");
        return session_open(session, text, "live", error);
    }
    FILE *file = fopen(arguments->file, "re");
    if (file == NULL)
        return error_set_errno(error, ERROR_MISSING, errno, "open %s", arguments->file);
    bool whole = fread(text, 1, SCENARIO_BYTES_MAX, file) < SCENARIO_BYTES_MAX && !ferror(file);
    (void)fclose(file);
    if (!whole)
        return error_set(error, ERROR_FORMAT, "%s: expected a readable file of less than 512 KiB",
                         arguments->file);
    return session_open(session, text, arguments->file, error);
}

int live_main(int argc, char **argv)
{
    static const struct argp parser = {
        .options = options,
        .parser = parse_option,
        .args_doc = "[FILE]",
        .doc = "Serve an interactive, slow-motion simulated cluster to a browser.\v"
               "Click servers to kill, pause or isolate them, and send commands. FILE is a session "
               "saved from the page.\n\n"
               "Examples:\n"
               "  $ raftsim live --servers 3 --design mixed\n\n"
               "Exit status: 64 usage error; 65 invalid FILE; 66 missing FILE; 71 port in use."};
    static char name[] = "raftsim live";
    static struct live_session session; /* large */
    struct arguments arguments = {.servers = 5, .seed = 1};
    struct error error = {0};
    argv[0] = name;
    (void)argp_parse(&parser, argc, argv, 0, NULL, &arguments);
    const struct site site = {
        .port = (u16)arguments.port,
        .page = _binary_tools_raftsim_live_page_html_start,
        .page_end = _binary_tools_raftsim_live_page_html_end,
        .takes_orders = true,
        .order_size_max = SCENARIO_BYTES_MAX,
        .refusal =
            "Open the whole address that raftsim live has printed, including the part after #.\n",
        .answer = respond,
        .context = &session};
    if ((arguments.trace == NULL ||
         session_keep_trace(&session, arguments.trace, &error) == ERROR_NONE) &&
        open_first(&arguments, &session, &error) == ERROR_NONE)
        (void)site_serve(&site, &error);
    if (session.trace != NULL)
        (void)fclose(session.trace);
    error_print(name, &error);
    return error_exit_code(error.code);
}
