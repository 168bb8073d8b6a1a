/* arguments.c - see arguments.h. */
#include "server/raftd/arguments.h"

#include <argp.h>
#include <string.h>

#include "common/error.h"
#include "common/quantity.h"
#include "common/version.h"
#include "server/include/mailraft.h"

const char *argp_program_version = "mailraft " MAILRAFT_VERSION;

static const char doc[] =
    "A replicated, durable, linearizable key-value server: one member of a Raft cluster.\v"
    "A data directory is made once, and used by one server ever after. A new cluster is founded by "
    "ONE of its servers, whose directory is made with --bootstrap; those of all others are made "
    "with "
    "--init: they are blank, and join it when they meet it. (tools/raftcluster start does all that "
    "on "
    "one machine.) A server whose directory was lost, in a cluster that goes on, gets a new one "
    "with "
    "--init, never with --bootstrap: that would found another cluster, which the others refuse to "
    "talk to.\n\n"
    "With --init --join HOST:PORT a server joins a cluster that runs, and needs nothing but the "
    "address at which any member takes clients: it gets its number, the configuration file is "
    "written, and it is a learner until it runs and has caught up. Where there are passwords or "
    "certificates, give it a copy of a member's file: it gets this server's line.\n\n"
    "With --restore FILE instead of --bootstrap the new cluster begins with the state in a "
    "snapshot "
    "file, such as one that raftctl backup has made; again on ONE server, and the others, made "
    "with "
    "--init, get the state from it. The cluster's id and members are those of the "
    "configuration.\n\n"
    "When a majority of the servers is lost for good, --force-new-cluster DIR makes a new cluster "
    "of "
    "one that is left: README.md has the whole procedure.\n\n"
    "SIGTERM and SIGINT end it in an orderly way: it hands leadership over, answers what is under "
    "way, and lets its clients go (stop-timeout and stop-grace in the configuration); a second "
    "one ends it at once.\n\n"
    "SIGHUP makes it read the configuration again: keys that can change at run time take effect as "
    "if by CONFIG SET, the others are named; where SIGHUP or SIGINT was ignored at the start, as "
    "by nohup, "
    "it "
    "stays so. SIGUSR1 makes it open the file of --log-file again, after that was renamed. SIGXCPU "
    "is as SIGTERM. SIGPIPE and SIGXFSZ do nothing, SIGQUIT ends it with a core "
    "file, job control works as ever, and any other signal is said and does nothing.\n\n"
    "Exit status: 0 after SIGTERM or SIGINT; 64 wrong usage; 65 damaged data; 66 a file is "
    "missing; "
    "69 an address cannot be used; 71 the system refused memory, a thread or a descriptor; 73 "
    "--bootstrap, --init, --restore or --force-new-cluster found data; 74 the disk failed; 75 the "
    "data directory is in "
    "use; 77 it was removed from the cluster; 78 wrong "
    "configuration, or data of another cluster or server.";

enum {
    OPTION_INIT = 256,
    OPTION_JOIN,
    OPTION_LISTEN,
    OPTION_LEARNER,
    OPTION_VOTER,
    OPTION_BOOTSTRAP,
    OPTION_RESTORE,
    OPTION_FORCE_NEW_CLUSTER,
    OPTION_YES,
    OPTION_INCOMPLETE,
    OPTION_LOG_LEVEL,
    OPTION_LOG_FORMAT,
    OPTION_LOG_FILE,
    OPTION_TRACE,
    OPTION_DESIGN,
    OPTION_ALLOW_FAULTS,
    OPTION_RESCUE,
    OPTION_FULL_CORE
};

static const struct argp_option argp_options[] = {
    {"config", 'c', "FILE", 0, "the cluster's configuration (default: cluster.conf)", 0},
    {"id", 'i', "N", 0, "which of the servers in it this one is", 0},
    {"data", 'd', "DIR", 0, "the data directory (default: data/N)", 0},
    {"bootstrap", OPTION_BOOTSTRAP, NULL, 0,
     "make the data directory, which must be empty, and end: on ONE server, which founds the "
     "cluster",
     0},
    {"init", OPTION_INIT, NULL, 0,
     "make the data directory and end: on all other servers, which join that cluster", 0},
    {"join", OPTION_JOIN, "HOST:PORT,...", 0,
     "with --init: become a member of the cluster that runs, through any of these addresses for "
     "clients. It gives the number, if --id does not, and this server's line in the configuration "
     "FILE, which is made if there is none",
     0},
    {"listen", OPTION_LISTEN, "PEER,CLIENT", 0,
     "with --join: where this server is to be, as HOST:PORT,HOST:PORT for the others and for "
     "clients (default: this machine's address, and the ports of the member that answers)",
     0},
    {"learner", OPTION_LEARNER, NULL, 0, "with --join: get no vote", 0},
    {"voter", OPTION_VOTER, NULL, 0, "with --join: get one when it has caught up (default)", 0},
    {"restore", OPTION_RESTORE, "FILE", 0,
     "as --bootstrap, and end; the new cluster begins with the state in this backup or snapshot",
     0},
    {"force-new-cluster", OPTION_FORCE_NEW_CLUSTER, "DIR", 0,
     "when a majority is lost for good: make the data directory of a new cluster, which is this "
     "server alone, and begins with all that is in DIR, its old one; and end",
     0},
    {"yes", OPTION_YES, NULL, 0, "do it: without this, only say what may be lost", 0},
    {"incomplete", OPTION_INCOMPLETE, NULL, 0, "also if DIR is known to lack what was acknowledged",
     0},
    {"rescue", OPTION_RESCUE, NULL, 0,
     "when no administrator's password is known: make one, print it, and end. User rescue has it "
     "at "
     "this server from its next start until the one after that",
     0},
    {"design", OPTION_DESIGN, "NAME", 0, "the control flow: per-state (default), dispatch or step",
     0},
    {"log-level", OPTION_LOG_LEVEL, "LEVEL", 0, "error, warn, info or debug", 0},
    {"log-format", OPTION_LOG_FORMAT, "FORMAT", 0, "logfmt or json", 0},
    {"log-file", OPTION_LOG_FILE, "FILE", 0,
     "append to this file what else goes to standard error; SIGUSR1 opens it again", 0},
    {"verbose", 'v', NULL, 0, "the same as --log-level debug", 0},
    {"trace", OPTION_TRACE, "FILE", 0, "append the event trace to this file, as JSON lines", 0},
    {"allow-faults", OPTION_ALLOW_FAULTS, NULL, 0,
     "obey raftctl fault: for lessons and trials, never for what matters", 0},
    {"full-core", OPTION_FULL_CORE, NULL, 0,
     "a core file is to have all memory, with keys, values and passwords in it", 0},
    {0}};

static void check_ways(const struct arguments *arguments, const struct argp_state *state)
{
    bool forced = arguments->force_new_cluster != NULL;
    if (arguments->init + arguments->bootstrap + (arguments->restore != NULL) + forced > 1)
        argp_error(state, "--bootstrap, --init, --restore, --force-new-cluster: a data directory "
                          "is made in one of these ways, once");
    if (arguments->consent != 0 && !forced)
        argp_error(state, "--yes, --incomplete: these belong to --force-new-cluster DIR");
    if (arguments->join != NULL
            ? !arguments->init
            : arguments->listen != NULL || arguments->learner || arguments->voter)
        argp_error(state,
                   "--join belongs to --init, and --listen, --learner and --voter to --join");
    if (arguments->learner && arguments->voter)
        argp_error(state, "--learner, --voter: one of them");
}

static error_t parse_more(int key, const char *value, struct arguments *arguments)
{
    switch (key) {
    case OPTION_JOIN:
        arguments->join = value;
        return 0;
    case OPTION_LISTEN:
        arguments->listen = value;
        return 0;
    case OPTION_LEARNER:
        arguments->learner = true;
        return 0;
    case OPTION_VOTER:
        arguments->voter = true;
        return 0;
    case OPTION_RESCUE:
        arguments->rescue = true;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* What only trials and searches for mistakes need. */
static error_t parse_trial(int key, const char *value, struct arguments *arguments)
{
    switch (key) {
    case OPTION_TRACE:
        arguments->trace = value;
        return 0;
    case OPTION_ALLOW_FAULTS:
        arguments->allow_faults = true;
        return 0;
    case OPTION_FULL_CORE:
        arguments->full_core = true;
        return 0;
    default:
        return parse_more(key, value, arguments);
    }
}

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    switch (key) {
    case 'c':
        arguments->config = value;
        return 0;
    case 'i':
        if (!quantity_parse_u64(value, &arguments->id) || arguments->id == 0 ||
            arguments->id > UINT32_MAX)
            argp_error(state, "--id %s: expected the number of a server, 1 or more", value);
        return 0;
    case 'd':
        if (value[0] == '\0' || strlen(value) >= DATA_PATH_SIZE)
            argp_error(state, "--data: expected a path of 1 to %d bytes", DATA_PATH_SIZE - 1);
        arguments->data = value;
        return 0;
    case 'v':
        arguments->log_level = "debug";
        return 0;
    case OPTION_INIT:
        arguments->init = true;
        return 0;
    case OPTION_BOOTSTRAP:
        arguments->bootstrap = true;
        return 0;
    case OPTION_RESTORE:
        if (value[0] == '\0' || value[strlen(value) - 1] == '/' || strlen(value) >= DATA_PATH_SIZE)
            argp_error(state, "--restore: expected the path of a file");
        arguments->restore = value;
        return 0;
    case OPTION_FORCE_NEW_CLUSTER:
        if (value[0] == '\0' || strlen(value) >= DATA_PATH_SIZE)
            argp_error(state, "--force-new-cluster: expected the path of a data directory");
        arguments->force_new_cluster = value;
        return 0;
    case OPTION_YES:
        arguments->consent |= MAILRAFT_MAY_LOSE;
        return 0;
    case OPTION_INCOMPLETE:
        arguments->consent |= MAILRAFT_MAY_LACK;
        return 0;
    case OPTION_LOG_LEVEL:
        arguments->log_level = value;
        return 0;
    case OPTION_LOG_FORMAT:
        arguments->log_format = value;
        return 0;
    case OPTION_LOG_FILE:
        arguments->log_file = value;
        return 0;
    case OPTION_DESIGN:
        if (strcmp(value, "per-state") != 0 && strcmp(value, "dispatch") != 0 &&
            strcmp(value, "step") != 0)
            argp_error(state, "--design %s: expected per-state, dispatch or step", value);
        arguments->design = value;
        return 0;
    case ARGP_KEY_ARG:
        argp_error(state, "unexpected argument \"%s\"", value);
        return 0;
    case ARGP_KEY_END:
        if (arguments->id == 0 && arguments->join == NULL)
            argp_error(state, "--id N is missing: which server of the configuration is this?");
        check_ways(arguments, state);
        return 0;
    default:
        return parse_trial(key, value, arguments);
    }
}

void arguments_parse(int argc, char **argv, struct arguments *arguments)
{
    static const struct argp argp = {argp_options, parse_option, NULL, doc, NULL, NULL, NULL};
    argp_err_exit_status = error_exit_code(ERROR_USAGE);
    (void)argp_parse(&argp, argc, argv, 0, NULL, arguments);
}
