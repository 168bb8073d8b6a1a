/* live.c - the command line of raftsim live. */
#include "tools/raftsim/live/live.h"

#include <argp.h>
#include <errno.h>

#include "common/process.h"
#include "common/quantity.h"
#include "tools/raftsim/live/tabs.h"

enum { SCENARIO_BYTES_MAX = 512 * 1024, SERVERS_SHOWN_MAX = 9, USUAL_PORT = 7238 };

/* live.mk assembles this file in the build directory. */
static const unsigned char live_page[] = {
#embed "tools/raftsim/live/page.html"
};

struct arguments {
    u64 port;
    struct session_setup setup;
    bool head_given, port_given;
    const char *file, *trace;
};

static const struct argp_option options[] = {
    {"design", 'd', "D", 0, "per-state (default), dispatch, dispatch-mailbox, step or mixed", 0},
    {"servers", 'n', "N", 0, "number of servers, 1 to 9 (default: 5)", 0},
    {"seed", 's', "N", 0, "random seed (default: 1)", 0},
    {"paper", 'P', NULL, 0, "run Raft as in the paper, without pre-vote or session entries", 0},
    {"port", 'p', "PORT", 0, "port on 127.0.0.1 (default: 7238, or any free port if that is taken)",
     0},
    {"trace", 't', "FILE", 0, "write the session's event trace to FILE", 0},
    {0}};

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    arguments->head_given |= key == 'd' || key == 'n' || key == 's' || key == 'P';
    switch (key) {
    case 'd':
        if (!scenario_design_parse(value, &arguments->setup.design) ||
            arguments->setup.design == SCENARIO_ALL)
            argp_error(state,
                       "--design %s: expected per-state, dispatch, dispatch-mailbox, step or mixed",
                       value);
        return 0;
    case 'n':
        if (!quantity_parse_u64(value, &arguments->setup.servers) || arguments->setup.servers < 1 ||
            arguments->setup.servers > SERVERS_SHOWN_MAX)
            argp_error(state, "--servers %s: expected 1 to %d", value, SERVERS_SHOWN_MAX);
        return 0;
    case 's':
        if (!quantity_parse_u64(value, &arguments->setup.seed))
            argp_error(state, "--seed %s: expected a number", value);
        return 0;
    case 'p':
        arguments->port_given = true;
        if (!quantity_parse_u64(value, &arguments->port) || arguments->port > UINT16_MAX)
            argp_error(state, "--port %s: expected 0 to 65535", value);
        return 0;
    case 'P':
        arguments->setup.paper = true;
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
    if (arguments->file == NULL)
        return session_open_new(session, &arguments->setup, error);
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

static enum error_code keep_trace(struct live_session *session, const char *path,
                                  struct error *error)
{
    session->trace = process_create_shared(path);
    return session->trace != NULL ? ERROR_NONE
                                  : error_set_errno(error, ERROR_IO, errno, "write %s", path);
}

/* The usual port keeps the page's links valid after a restart. */
static void serve(const struct arguments *arguments, struct tabs *tabs, struct error *error)
{
    struct site site = {
        .port = arguments->port_given ? (u16)arguments->port : USUAL_PORT,
        .page = (const char *)live_page,
        .page_end = (const char *)live_page + sizeof(live_page),
        .takes_orders = true,
        .order_size_max = (size_t)2 * SCENARIO_BYTES_MAX, /* a tab's script, and a file to open */
        .refusal = "Open the whole address that raftsim live has printed, including the part "
                   "after #. This page then works again.\n",
        .answer = tabs_respond,
        .context = tabs};
    live_begin(&tabs->live);
    if (site_serve(&site, error) != ERROR_SYSTEM || arguments->port_given)
        return;
    site.port = 0;
    error_clear(error);
    (void)site_serve(&site, error);
}

int live_main(int argc, char **argv)
{
    static const struct argp parser = {
        .options = options,
        .parser = parse_option,
        .args_doc = "[FILE]",
        .doc = "Serve an interactive, slow-motion simulated cluster to a browser.\v"
               "The page opens with a lesson, unless options or FILE describe a cluster. In free "
               "play, click servers to kill, pause or isolate them, and send commands. FILE is a "
               "session saved from the page.\n\n"
               "Examples:\n"
               "  $ raftsim live --servers 3 --design mixed\n\n"
               "Exit status: 64 usage error; 65 invalid FILE; 66 missing FILE; 71 port in use."};
    static char name[] = "raftsim live";
    static struct tabs tabs; /* large */
    struct live_session *session = &tabs.live.session;
    struct arguments arguments = {.setup = {.servers = 5, .seed = 1}};
    struct error error = {0};
    argv[0] = name;
    check_tell(probe_assertion_failed);
    (void)argp_parse(&parser, argc, argv, 0, NULL, &arguments);
    tabs.live.is_chosen = arguments.head_given || arguments.file != NULL;
    if ((arguments.trace == NULL || keep_trace(session, arguments.trace, &error) == ERROR_NONE) &&
        open_first(&arguments, session, &error) == ERROR_NONE)
        serve(&arguments, &tabs, &error);
    if (session->trace != NULL)
        (void)fclose(session->trace);
    error_print(name, &error);
    return error_exit_code(error.code);
}
