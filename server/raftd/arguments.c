/* arguments.c - see arguments.h. */
#include "server/raftd/arguments.h"

#include <argp.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "common/backup_date.h"
#include "common/clock.h"
#include "common/error.h"
#include "common/feature.h"
#include "common/quantity.h"
#include "common/redis_hints.h"
#include "server/include/mailraft.h"
#include "server/settings/overrides.h"
#include "server/settings/settings.h"

const char *argp_program_version = "mailraft " MAILRAFT_VERSION;

static const char doc[] =
    "Run one server of a replicated, durable, linearizable key-value store.\v"
    "Without arguments and without a cluster.conf, raftd runs a single server on loopback. For a "
    "cluster, start every server with --auto-init. "
    "Recovery procedures are in docs/runbooks.md, installed under share/doc/mailraft.\n\n"
    "Examples:\n"
    "  $ raftd                               # run a single server\n"
    "  $ raftd --id 2 --auto-init            # run one server of cluster.conf\n"
    "  $ raftd --init --join 10.0.0.1:6001   # join a running cluster\n"
    "  $ raftd --id 1 --restore backup.snap  # create a cluster from a backup\n\n"
    "Settings:\n"
    "Every setting of cluster.conf is also a flag of the same name and a variable such as "
    "MAILRAFT_HEARTBEAT. Flags override variables, which override the file. MAILRAFT_SERVERS takes "
    "server lines separated by commas. MAILRAFT_ID, MAILRAFT_DATA and MAILRAFT_CONFIG are the "
    "defaults of those options.\n\n"
    "Signals:\n"
    "SIGTERM, SIGINT and SIGXCPU shut down gracefully: the server transfers leadership and "
    "completes commands in flight (see stop-timeout and stop-grace). A second signal stops it "
    "immediately. SIGHUP reloads run-time settings and certificates. SIGUSR1 reopens the log file. "
    "SIGQUIT dumps core. SIGHUP and SIGINT stay ignored if they were at startup, as under nohup. "
    "SIGPIPE and SIGXFSZ are ignored, job control works as usual, and other signals are logged and "
    "ignored.\n\n"
    "Exit status: 0 success; 64 usage error; 65 corrupt data; 66 missing file; 69 address "
    "unavailable; 71 out of memory, threads or file descriptors; 73 data directory not empty; 74 "
    "disk failure; 75 data directory in use; 77 removed from the cluster; 78 invalid "
    "configuration, or data of another cluster, server or build of Lua.";

enum {
    OPTION_INIT = 256,
    OPTION_JOIN,
    OPTION_LISTEN,
    OPTION_LEARNER,
    OPTION_VOTER,
    OPTION_REPLACE,
    OPTION_BOOTSTRAP,
    OPTION_RESTORE,
    OPTION_SUBTRACT_AGE,
    OPTION_KEEP_USERS,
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
    OPTION_FULL_CORE,
    OPTION_AUTO_INIT,
    OPTION_LUA_FINGERPRINT,
    OPTION_SETTING = 1024 /* plus the position in the table of settings */
};

static const struct argp_option argp_options[] = {
    {NULL, 0, NULL, 0, "Running a server:", 1},
    {"config", 'c', "FILE", 0, "configuration file (default: cluster.conf)", 0},
    {"id", 'i', "N", 0,
     "this server's ID in the configuration file (default: the only server, or the one with this "
     "host's name)",
     0},
    {"data", 'd', "DIR", 0, "data directory (default: data/N)", 0},
    {"auto-init", OPTION_AUTO_INIT, NULL, 0,
     "create the data directory if it is empty, as --init does, and run. Safe on every server at "
     "every start. Can be combined with --join, or for a single server with --bootstrap",
     0},
    {"design", OPTION_DESIGN, "NAME", 0,
     "control flow: per-state (default), dispatch, dispatch-mailbox or step", 0},
    {NULL, 0, NULL, 0, "Creating a data directory (raftd exits afterwards):", 2},
    {"bootstrap", OPTION_BOOTSTRAP, NULL, 0, "create a new cluster; use on ONE server only", 0},
    {"init", OPTION_INIT, NULL, 0,
     "create an empty server, which joins the cluster when started. If all servers are empty, they "
     "create the cluster once all of them run",
     0},
    {NULL, 0, NULL, 0, "Joining a running cluster (with --init or --auto-init):", 3},
    {"join", OPTION_JOIN, "HOST:PORT,...", 0,
     "register with the cluster through any of these client addresses. Assigns an ID unless --id "
     "is given, and adds this server to the configuration file, creating it if needed. If the "
     "cluster uses passwords or TLS, copy a member's file first",
     0},
    {"listen", OPTION_LISTEN, "PEER,CLIENT", 0,
     "this server's peer and client addresses, each HOST:PORT (default: this host, with the ports "
     "of the member contacted)",
     0},
    {"learner", OPTION_LEARNER, NULL, 0, "join as a non-voting member", 0},
    {"voter", OPTION_VOTER, NULL, 0, "become a voter after catching up (default)", 0},
    {"replace", OPTION_REPLACE, "N", 0,
     "take the place of the dead server N, which is removed when this server has caught up. "
     "Refused while N answers the leader; does nothing once this server has joined",
     0},
    {NULL, 0, NULL, 0, "Recovery (raftd exits afterwards):", 4},
    {"restore", OPTION_RESTORE, "FILE", 0,
     "create a new cluster from a backup or snapshot, with the name and members in the "
     "configuration file",
     0},
    {"subtract-age", OPTION_SUBTRACT_AGE, "AGE", 0,
     "with --restore, shorten every TTL by this duration, such as 36h, or with 'file' by the "
     "file's "
     "age; 0s resumes them where they were (default: the time since the backup was taken)",
     0},
    {"keep-users", OPTION_KEEP_USERS, "SOURCE", 0,
     "with --restore, keep the users of the 'backup', or replace them all by those of the "
     "'config'; needed if the two differ",
     0},
    {"force-new-cluster", OPTION_FORCE_NEW_CLUSTER, "DIR", 0,
     "after permanent loss of a majority, create a one-server cluster from the old data directory "
     "DIR",
     0},
    {"yes", OPTION_YES, NULL, 0,
     "confirm --force-new-cluster, which otherwise only reports what may be lost", 0},
    {"incomplete", OPTION_INCOMPLETE, NULL, 0,
     "allow --force-new-cluster from a diverged directory or one lacking acknowledged writes", 0},
    {"rescue", OPTION_RESCUE, NULL, 0,
     "print a password for the administrator \"rescue\", valid on this server during its next run "
     "only",
     0},
    {NULL, 0, NULL, 0, "Logging:", 5},
    {"log-level", OPTION_LOG_LEVEL, "LEVEL", 0, "error, warn, info or debug", 0},
    {"log-format", OPTION_LOG_FORMAT, "FORMAT", 0, "logfmt or json", 0},
    {"log-file", OPTION_LOG_FILE, "FILE", 0, "append the log to FILE instead of standard error", 0},
    {"verbose", 'v', NULL, 0, "same as --log-level debug", 0},
    {NULL, 0, NULL, 0, "Testing and debugging:", 6},
    {"trace", OPTION_TRACE, "FILE", 0, "append an event trace to FILE as JSON lines", 0},
    {"allow-faults", OPTION_ALLOW_FAULTS, NULL, 0,
     "accept fault injection by raftctl fault; never use in production", 0},
    {"lua-fingerprint", OPTION_LUA_FINGERPRINT, NULL, 0,
     "print the fingerprint of this build of Lua for each feature level, and exit", 0},
    {"full-core", OPTION_FULL_CORE, NULL, 0,
     "include all memory in core dumps, exposing keys, values and passwords", 0},
    {0}};

static u64 file_age_ns(const char *path, const struct argp_state *state)
{
    const u64 skew_ms_max = 60000; /* another host may have dated the backup */
    struct backup_date date;
    if (!backup_date_read(path, &date)) {
        argp_failure(state, EX_NOINPUT, errno, "--restore %s", path);
        return 0;
    }
    u64 now_ms = clock_wall_ns() / NS_PER_MS;
    if (date.date_ms == 0 || date.date_ms > now_ms + skew_ms_max)
        argp_error(state,
                   "--subtract-age file: the date of %s is unset or in the future; "
                   "give the age as a duration",
                   path);
    if (!date.is_stored)
        argp_failure(state, 0, 0, "warning: %s stores no date, so its modification time is used",
                     path);
    return (now_ms - u64_min(now_ms, date.date_ms)) * NS_PER_MS;
}

static void resolve_age(struct arguments *arguments, const struct argp_state *state)
{
    const char *text = arguments->subtract_age;
    u64 age_ns = 0;
    if (text == NULL)
        return;
    if (arguments->restore == NULL)
        argp_error(state, "--subtract-age requires --restore FILE");
    else if (strcmp(text, "file") == 0)
        age_ns = file_age_ns(arguments->restore, state);
    else if (!quantity_parse_duration(text, &age_ns))
        argp_error(state, "--subtract-age %s: expected a duration such as 36h, or 'file'", text);
    arguments->restore_age_ms = u64_max(age_ns / NS_PER_MS, 1); /* 0 selects the default */
}

enum { USERS_CHOICES = MAILRAFT_BACKUP_USERS | MAILRAFT_CONFIG_USERS };

static void choose_users(struct arguments *arguments, const char *source,
                         const struct argp_state *state)
{
    bool is_backup = strcmp(source, "backup") == 0;
    if (!is_backup && strcmp(source, "config") != 0)
        argp_error(state, "--keep-users %s: expected backup or config", source);
    arguments->consent &= ~(unsigned)USERS_CHOICES;
    arguments->consent |= is_backup ? MAILRAFT_BACKUP_USERS : MAILRAFT_CONFIG_USERS;
}

static void check_ways(const struct arguments *arguments, const struct argp_state *state)
{
    bool forced = arguments->force_new_cluster != NULL;
    if (arguments->init + arguments->bootstrap + (arguments->restore != NULL) + forced > 1)
        argp_error(state,
                   "--bootstrap, --init, --restore and --force-new-cluster are mutually exclusive");
    if (arguments->auto_init && (arguments->init || arguments->restore != NULL || forced ||
                                 (arguments->bootstrap && arguments->join != NULL)))
        argp_error(
            state,
            "--auto-init can be combined with either --join or --bootstrap; run --init, --restore "
            "and --force-new-cluster once, by themselves");
    if ((arguments->consent & USERS_CHOICES) != 0 && arguments->restore == NULL)
        argp_error(state, "--keep-users requires --restore FILE");
    if ((arguments->consent & ~(unsigned)USERS_CHOICES) != 0 && !forced)
        argp_error(state, "--yes and --incomplete require --force-new-cluster DIR");
    if (arguments->join != NULL
            ? !arguments->init && !arguments->auto_init
            : arguments->listen != NULL || arguments->learner || arguments->voter)
        argp_error(state, "--join requires --init or --auto-init; --listen, --learner and --voter "
                          "require --join");
    if (arguments->join != NULL && strchr(arguments->join, '@') != NULL) /* may hold a password */
        argp_error(state, "--join: expected HOST:PORT,...; give the password in REDISCLI_AUTH");
    if (arguments->replace != 0 && arguments->join == NULL)
        argp_error(state, "--replace requires --join");
    if (arguments->learner && arguments->voter)
        argp_error(state, "--learner and --voter are mutually exclusive");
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
    case OPTION_AUTO_INIT:
        arguments->auto_init = true;
        return 0;
    case OPTION_RESCUE:
        arguments->rescue = true;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

[[noreturn]] static void print_lua_fingerprints(void)
{
    for (u32 level = FEATURE_QUOTAS; level <= FEATURE_NEWEST; level++)
        (void)printf("level %u: %08x\n", level, mailraft_lua_fingerprint(level));
    exit(fflush(stdout) == 0 ? EXIT_SUCCESS : error_exit_code(ERROR_IO));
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
    case OPTION_LUA_FINGERPRINT:
        print_lua_fingerprints();
    case OPTION_FULL_CORE:
        arguments->full_core = true;
        return 0;
    default:
        return parse_more(key, value, arguments);
    }
}

/* A stray word may be part of an unquoted secret, as in --cluster-secret NEW OLD. */
static const char *redact(struct arguments *arguments, const char *word)
{
    const char *given = overrides_text(&arguments->settings);
    bool has_secret = config_has_key(given, "cluster-secret") ||
                      config_has_key(given, "requirepass") || config_has_key(given, "user");
    return has_secret ? "(hidden; quote a value of several words)" : word;
}

static u32 parse_id(const char *option, const char *value, const struct argp_state *state)
{
    u64 id = 0;
    if (!quantity_parse_u64(value, &id) || id == 0 || id > UINT32_MAX)
        argp_error(state, "%s %s: expected a server ID, 1 or more", option, value);
    return (u32)id;
}

static char *parse_design(char *value, const struct argp_state *state)
{
    if (strcmp(value, "per-state") != 0 && strcmp(value, "dispatch") != 0 &&
        strcmp(value, "dispatch-mailbox") != 0 && strcmp(value, "step") != 0)
        argp_error(state, "--design %s: expected per-state, dispatch, dispatch-mailbox or step",
                   value);
    return value;
}

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    switch (key) {
    case 'c':
        arguments->config = value;
        return 0;
    case 'i':
        arguments->id = parse_id("--id", value, state);
        return 0;
    case OPTION_REPLACE:
        arguments->replace = parse_id("--replace", value, state);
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
    case OPTION_KEEP_USERS:
        choose_users(arguments, value, state);
        return 0;
    case OPTION_SUBTRACT_AGE:
        arguments->subtract_age = value;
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
        arguments->design = parse_design(value, state);
        return 0;
    case ARGP_KEY_ARG:
        argp_error(state, "unexpected argument \"%s\"", redact(arguments, value));
        return 0;
    case ARGP_KEY_END:
        check_ways(arguments, state);
        resolve_age(arguments, state);
        return 0;
    default:
        return parse_trial(key, value, arguments);
    }
}

static void parse_variable(const char *name, int key, struct argp_state *state)
{
    char *value = getenv(name);
    if (value != NULL && value[0] != '\0')
        (void)parse_option(key, value, state);
}

static error_t parse_any(int key, char *value, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    const struct config_table *table = settings_table();
    struct error error;
    if (key == ARGP_KEY_END) {
        if (arguments->config == NULL)
            parse_variable("MAILRAFT_CONFIG", 'c', state);
        if (arguments->id == 0)
            parse_variable("MAILRAFT_ID", 'i', state);
        if (arguments->data == NULL)
            parse_variable("MAILRAFT_DATA", 'd', state);
    }
    if (key < OPTION_SETTING || key >= OPTION_SETTING + (int)table->count)
        return parse_option(key, value, state);
    if (overrides_add(&arguments->settings, &table->keys[key - OPTION_SETTING], value,
                      "command line", &error) != ERROR_NONE)
        argp_error(state, "%s", error.text);
    return 0;
}

/* The first option that the name may abbreviate, or NULL. */
static const struct argp_option *find_option(const struct argp_option *options, size_t count,
                                             const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (options[i].name != NULL && strncmp(options[i].name, name, strlen(name)) == 0)
            return &options[i];
    return NULL;
}

/* Exits with advice for all flags of redis-server. As hidden options, they would make abbreviations
 * ambiguous. */
static void refuse_redis_flags(int argc, char **argv, const struct argp_option *options,
                               size_t count)
{
    bool found = false;
    for (int i = 1; i < argc; i++) {
        char name[64];
        if (strncmp(argv[i], "--", 2) != 0)
            continue;
        (void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(argv[i] + 2, "="), argv[i] + 2);
        const struct argp_option *option = find_option(options, count, name);
        const char *advice = redis_hint_for_setting(name);
        if (option != NULL) {
            i += option->arg != NULL && strchr(argv[i], '=') == NULL;
        } else if (advice != NULL) {
            (void)fprintf(stderr, "raftd: --%s is an option of Redis; %s\n", name, advice);
            found = true;
        }
    }
    if (found)
        exit(error_exit_code(ERROR_USAGE));
}

void arguments_parse(int argc, char **argv, struct arguments *arguments)
{
    static struct argp_option options[ARRAY_LENGTH(argp_options) + CONFIG_KEYS_MAX];
    static const struct argp argp = {options, parse_any, NULL, doc, NULL, NULL, NULL};
    const struct config_table *table = settings_table();
    size_t count = ARRAY_LENGTH(argp_options) - 1;
    memcpy(options, argp_options, sizeof(argp_options));
    for (size_t i = 0; i < table->count; i++) {
        const char *name = table->keys[i].name;
        if (strcmp(name, "log-level") != 0 && strcmp(name, "log-format") != 0)
            options[count++] = (struct argp_option){
                name, OPTION_SETTING + (int)i, "VALUE", OPTION_HIDDEN, NULL, 0};
    }
    refuse_redis_flags(argc, argv, options, count);
    buffer_init(&arguments->settings);
    argp_err_exit_status = error_exit_code(ERROR_USAGE);
    (void)argp_parse(&argp, argc, argv, 0, NULL, arguments);
}
