/* web.c - raftctl web: a page that shows a running cluster, for any browser of this machine.
 *
 * The page asks once a second; each time all servers are asked, and what they say is judged and
 * explained as by raftctl status and raftctl why. */
#include <stdio.h>
#include <string.h>

#include "tools/page/site.h"
#include "tools/raftctl/fault.h"
#include "tools/raftctl/subcommand.h"
#include "tools/raftctl/web/tell.h"

static struct {
    u64 port; /* 0: any free port */
    bool allows_faults;
} options = {.port = 8080};

static const u8 page[] = {
#embed "live.html"
};

static void order_fault(struct raftctl *raftctl, const char *order, struct site_answer *answer)
{
    struct error error = {0};
    if (fault_order(raftctl, order, &error) == ERROR_NONE) {
        buffer_append_string(&answer->text, "done\n");
        return;
    }
    answer->status = SITE_CONFLICT;
    buffer_append_format(&answer->text, "%s\n", error.text);
}

static void respond(void *context, const char *path, const char *order, struct site_answer *answer)
{
    static struct changes changes;
    if (order != NULL && strcmp(path, "/fault") == 0) {
        order_fault(context, order, answer);
    } else if (order == NULL && strcmp(path, "/state") == 0) {
        answer->type = "application/json";
        tell_cluster(context, options.allows_faults, &changes, &answer->text);
    } else {
        answer->status = SITE_NOT_FOUND;
        buffer_append_string(&answer->text, "Not found. Try / or /state.\n");
    }
}

static enum error_code web_run(struct raftctl *raftctl, struct error *error)
{
    const struct site site = {.port = (u16)options.port,
                              .page = (const char *)page,
                              .page_end = (const char *)page + sizeof(page),
                              .takes_orders = options.allows_faults,
                              .order_size_max = FAULT_TEXT_SIZE - 1,
                              .refusal = "Fault injection requires raftctl web --allow-faults and "
                                         "the full URL that it prints.\n",
                              .answer = respond,
                              .context = raftctl};
    return site_serve(&site, error);
}

static const struct argp_option option_table[] = {
    {"allow-faults", 'f', NULL, 0,
     "add fault injection controls, usable only through the printed URL", 0},
    {0}};

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = state->input;
        return 0;
    case 'f':
        options.allows_faults = true;
        return 0;
    case ARGP_KEY_ARG:
        if (state->arg_num > 0 || !quantity_parse_u64(value, &options.port) ||
            options.port > UINT16_MAX)
            argp_error(state, "%s: expected one port, 0..65535 (0: any that is free)", value);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

const struct subcommand web_command = {
    .name = "web",
    .summary = "live cluster dashboard in a browser",
    .run = web_run,
    .argp = {.options = option_table,
             .parser = parse_option,
             .args_doc = "[PORT]",
             .doc = "Serve a live cluster dashboard on a loopback port (default: 8080).\v"
                    "The dashboard is read-only without --allow-faults. Press Ctrl-C to stop.\n\n"
                    "Exit status: 69 built without the dashboard; 71 port in use; 64 usage error; "
                    "78 invalid "
                    "configuration.",
             .children = connection_options}};
