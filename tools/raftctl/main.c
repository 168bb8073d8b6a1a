/* main.c - raftctl, the administration tool: selects a command (subcommand.h) and runs it.
 *
 * raftctl talks to the client ports like any other client. */
#include <stdio.h>
#include <string.h>

#include "common/nearest.h"
#include "common/process.h"
#include "server/include/mailraft.h"
#include "server/settings/overrides.h"
#include "tools/raftctl/locate.h"
#include "tools/raftctl/subcommand.h"
#include "tools/raftctl/url.h"

const char *argp_program_version = "mailraft " MAILRAFT_VERSION;

/* In the order of --help. */
#define COMMANDS(X)       \
    X(status_command)     \
    X(health_command)     \
    X(ok_to_stop_command) \
    X(why_command)        \
    X(top_command)        \
    X(web_command)        \
    X(watch_command)      \
    X(slowlog_command)    \
    X(log_command)        \
    X(servers_command)    \
    X(deploy_command)     \
    X(conf_command)       \
    X(data_files_command) \
    X(member_command)     \
    X(transfer_command)   \
    X(snapshot_command)   \
    X(repair_command)     \
    X(upgrade_command)    \
    X(backup_command)     \
    X(writes_command)     \
    X(undelete_command)   \
    X(import_command)     \
    X(export_command)     \
    X(fault_command)      \
    X(trace_command)

#define DECLARE(command) extern const struct subcommand command;
COMMANDS(DECLARE)
#define ADDRESS_OF(command) &(command),
static const struct subcommand *const commands[] = {COMMANDS(ADDRESS_OF)};

static void fail_without_command(struct argp_state *state)
{
    struct buffer names = {0};
    for (size_t i = 0; i < ARRAY_LENGTH(commands); i++) {
        const char *separator = i + 1 == ARRAY_LENGTH(commands) ? " or " : ", ";
        buffer_append_format(&names, "%s%s", i > 0 ? separator : "", commands[i]->name);
    }
    argp_error(state, "a command is missing: %.*s", (int)names.size, (const char *)names.data);
    buffer_deinit(&names);
}

/* argp's help filter: puts the list of commands after the options. argp frees the result. */
static char *add_command_list(int key, const char *text, void *input)
{
    (void)input;
    char *result = NULL;
    size_t size = 0;
    FILE *out = text != NULL ? open_memstream(&result, &size) : NULL;
    if (out == NULL)
        return NULL;
    if (key == ARGP_KEY_HELP_POST_DOC) {
        (void)fputs("Commands:\n", out);
        for (size_t i = 0; i < ARRAY_LENGTH(commands); i++)
            (void)fprintf(out, "  %-10s %s\n", commands[i]->name, commands[i]->summary);
        (void)fputc('\n', out);
    }
    (void)fputs(text, out);
    (void)fclose(out);
    return result;
}

struct choice {
    struct raftctl *raftctl;
    const struct subcommand *command;
    int first; /* position of the command's name in argv */
};

static void fail_unknown_command(const char *word, struct argp_state *state)
{
    struct nearest nearest = nearest_begin(word);
    for (size_t i = 0; i < ARRAY_LENGTH(commands); i++)
        nearest_offer(&nearest, commands[i]->name);
    if (nearest.name != NULL)
        argp_error(state, "unknown command \"%s\"; did you mean \"%s\"?", word, nearest.name);
    argp_error(state, "unknown command \"%s\"", word);
}

static error_t parse_main(int key, char *value, struct argp_state *state)
{
    struct choice *choice = state->input;
    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = choice->raftctl;
        return 0;
    case ARGP_KEY_ARG:
        for (size_t i = 0; i < ARRAY_LENGTH(commands); i++) {
            if (strcmp(commands[i]->name, value) == 0)
                choice->command = commands[i];
        }
        if (choice->command == NULL && url_is_meant(value))
            argp_error(state, "expected a command; give a URL with -s");
        if (choice->command == NULL)
            fail_unknown_command(value, state);
        choice->first = state->next - 1;
        state->next = state->argc; /* the rest is the command's */
        return 0;
    case ARGP_KEY_NO_ARGS:
        fail_without_command(state);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* argp knows only --help and -?. Rewrites "-h", "help" and "help COMMAND" to that. */
static void accept_help_spellings(int argc, char **argv)
{
    static char help[] = "--help";
    if (argc > 1 && strcmp(argv[1], "help") == 0) {
        argv[1] = argc > 2 ? argv[2] : help;
        argv[argc > 2 ? 2 : 1] = help;
    }
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++) {
        if (strcmp(argv[i], "-h") == 0)
            argv[i] = help;
    }
}

static ssize_t write_masked(void *stream, const char *bytes, size_t size)
{
    struct buffer text = {};
    buffer_append(&text, bytes, size);
    buffer_append(&text, "", 1);
    url_mask((char *)text.data);
    (void)fputs((const char *)text.data, stream);
    buffer_deinit(&text);
    return (ssize_t)size;
}

/* getopt and the parsers quote a wrong argument on stderr, and that can be a URL. */
static void parse_masked(const struct argp *argp, int argc, char **argv, unsigned flags,
                         void *input)
{
    FILE *plain = stderr;
    FILE *masked = fopencookie(plain, "w", (cookie_io_functions_t){.write = write_masked});
    ASSERT(masked != nullptr);
    setlinebuf(masked);
    stderr = masked;
    (void)argp_parse(argp, argc, argv, flags, nullptr, input);
    stderr = plain;
    (void)fclose(masked);
}

static void parse_arguments(int argc, char **argv, struct choice *choice)
{
    static const struct argp argp = {
        NULL,
        parse_main,
        "COMMAND [OPTION...]",
        "Inspect and administer a mailraft cluster.\v"
        "Run \"raftctl COMMAND --help\" for a command's options and exit status.\n\n"
        "Examples:\n"
        "  $ raftctl status\n"
        "  $ raftctl -s 10.0.0.1:6001 member list\n"
        "  $ raftctl -c /etc/mailraft/cluster.conf backup backup.snap\n\n"
        "Environment:\n"
        "The password comes from the URL of -s, else from REDISCLI_AUTH, else from the first line "
        "of the file named by "
        "MAILRAFT_PASSWORD_FILE, else from requirepass in the configuration file. MAILRAFT_USER "
        "names the user. MAILRAFT_CACERT, MAILRAFT_CERT and MAILRAFT_KEY are the defaults of the "
        "TLS options.",
        connection_options,
        add_command_list,
        NULL};
    argp_err_exit_status = error_exit_code(ERROR_USAGE);
    accept_help_spellings(argc, argv);
    parse_masked(&argp, argc, argv, ARGP_IN_ORDER, choice);
    static char name[64]; /* argp keeps it, for its messages */
    (void)snprintf(name, sizeof(name), "raftctl %s", choice->command->name);
    argv[choice->first] = name;
    parse_masked(&choice->command->argp, argc - choice->first, argv + choice->first, 0,
                 choice->raftctl);
}

int main(int argc, char **argv)
{
    struct raftctl raftctl = {.timeout_ns = NS_PER_S};
    struct choice choice = {.raftctl = &raftctl};
    struct error error = {0};
    process_begin("raftctl");
    settings_init(&raftctl.settings);
    parse_arguments(argc, argv, &choice);
    enum error_code code = ERROR_NONE;
    if (choice.command->is_offline == NULL || !choice.command->is_offline())
        code = ask_prepare(&raftctl, &error);
    if (code == ERROR_NONE)
        code = choice.command->run(&raftctl, &error);
    if (code == ERROR_UNAVAILABLE && raftctl.standalone && !raftctl.targets[0].refuses &&
        !target_is_valid(&raftctl.targets[0]))
        code = error_set(&error, ERROR_MISSING,
                         "no configuration (specify -c FILE, or a server with -s): there is no "
                         "cluster.conf here, and no server at " STANDALONE_CLIENT_ADDRESS);
    if (code != ERROR_NONE && error.text[0] != '\0' && raftctl.standalone &&
        !target_is_valid(&raftctl.targets[0]))
        locate_explain_failure(&error);
    (void)fflush(stdout);
    url_mask(error.text);
    if (code != ERROR_NONE && error.text[0] != '\0')
        error_print("raftctl", &error);
    targets_forget(&raftctl);
    settings_deinit(&raftctl.settings);
    return error_exit_code(code);
}
