/* main.c - asks a running cluster about itself, and orders.
 *
 *     raftctl status       who leads, who follows, how far behind; waits for a leader if told to
 *     raftctl health       whether they serve as they should, for scripts
 *     raftctl ok-to-stop   whether the quorum survives stopping some servers
 *     raftctl why          what is not as it should be, and why, in sentences
 *     raftctl transfer     hands leadership to another server
 *     raftctl member       who the members are, and orders to change that
 *     raftctl top          all of that on a page of the terminal, always new
 *     raftctl web          the same on a page for a browser
 *     raftctl slowlog      which commands took long
 *     raftctl watch        what happens to the servers, a line each, as it happens
 *     raftctl log          entries of a running server's log
 *     raftctl snapshot     makes a server write its state to a file, and forget the log before it
 *     raftctl backup       fetches such a file from the running cluster
 *     raftctl writes       lists the writes in an archive or a data directory
 *     raftctl import       copies the data of a Redis server into the cluster
 *     raftctl export       writes a backup as Redis commands
 *     raftctl repair       replaces the state of a diverged server
 *     raftctl upgrade      raises a feature level that is held
 *     raftctl fault        makes the network between the servers worse, for trials
 *     raftctl servers      the servers of cluster.conf, one a line, for scripts
 *
 * It talks to the client ports like any other client and needs nothing else. A command is a row of
 * `commands`, with options of its own; the options that say which cluster is meant are shared by
 * all. What the commands do stands in tools/raftctl/. */
#include <argp.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/process.h"
#include "server/include/mailraft.h"
#include "server/settings/overrides.h"
#include "server/storage/data_files.h"
#include "tools/raftctl/backup/archiver.h"
#include "tools/raftctl/backup/backup.h"
#include "tools/raftctl/backup/coverage.h"
#include "tools/raftctl/backup/log_dates.h"
#include "tools/raftctl/backup/recover.h"
#include "tools/raftctl/backup/writes.h"
#include "tools/raftctl/conf.h"
#include "tools/raftctl/fault.h"
#include "tools/raftctl/health.h"
#include "tools/raftctl/log.h"
#include "tools/raftctl/member.h"
#include "tools/raftctl/migrate/export.h"
#include "tools/raftctl/migrate/import.h"
#include "tools/raftctl/ok_to_stop.h"
#include "tools/raftctl/repair.h"
#include "tools/raftctl/secure.h"
#include "tools/raftctl/slow.h"
#include "tools/raftctl/status.h"
#include "tools/raftctl/top.h"
#include "tools/raftctl/trace.h"
#include "tools/raftctl/transfer.h"
#include "tools/raftctl/upgrade.h"
#include "tools/raftctl/watch.h"
#include "tools/raftctl/web/web.h"
#include "tools/raftctl/why.h"

const char *argp_program_version = "mailraft " MAILRAFT_VERSION;

/* ---- small commands ---- */

static enum error_code run_data_files(struct raftctl *raftctl, struct error *error)
{
    static const char *const names[] = {DATA_FILES};
    (void)raftctl;
    (void)error;
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        puts(names[i]);
    return ERROR_NONE;
}

static enum error_code run_servers(struct raftctl *raftctl, struct error *error)
{
    const struct configuration *configuration = &raftctl->settings.values.configuration;
    if (raftctl->standalone)
        return error_set(error, ERROR_MISSING, "no cluster.conf here; name the file with -c FILE");
    if (configuration->count == 0)
        return error_set(error, ERROR_USAGE, "servers: reads cluster.conf, not -s");
    for (u32 i = 0; i < configuration->count; i++) {
        const struct member *member = &configuration->members[i];
        printf("%u %s %s\n", member->id, member->peer_address, member->client_address);
    }
    return ERROR_NONE;
}

static enum error_code run_backup(struct raftctl *raftctl, struct error *error)
{
    struct stat file;
    if (raftctl->follows_log)
        return archiver_run(raftctl, error);
    if (raftctl->from != NULL)
        return recover_run(raftctl, error);
    if (raftctl->verify && stat(raftctl->file, &file) == 0 && S_ISDIR(file.st_mode))
        return coverage_run(raftctl, error);
    return backup_run(raftctl, error);
}

/* ---- options ---- */

enum {
    OPTION_WAIT = 256,
    OPTION_WITH,
    OPTION_VOTER,
    OPTION_LEARNER,
    OPTION_NO_WAIT,
    OPTION_EVERY,
    OPTION_KEEP,
    OPTION_METRICS,
    OPTION_VERIFY,
    OPTION_FOLLOW,
    OPTION_FROM,
    OPTION_BEFORE,
    OPTION_THROUGH
};

static const struct argp_option common_options[] = {
    {"config", 'c', "FILE", 0, "configuration file (default: cluster.conf)", 0},
    {"server", 's', "HOST:PORT", 0,
     "client address to use instead of the configuration file; repeatable", 0},
    {"timeout", 't', "TIME", 0, "reply timeout (default: 1s)", 0},
    {0}};

static const struct argp_option status_options[] = {
    {"write-out", 'w', "FORMAT", 0, "output format: table (default) or json", 0},
    {"wait", OPTION_WAIT, "TIME", OPTION_ARG_OPTIONAL,
     "wait up to TIME for a majority to follow one leader (default: 10s)", 0},
    {"with", OPTION_WITH, "N", 0, "also require server N to follow the leader; repeatable", 0},
    {0}};

static const struct argp_option health_options[] = {
    {"voter", OPTION_VOTER, NULL, 0, "also require a caught-up voter whose vote counts", 0}, {0}};

static const struct argp_option ok_to_stop_options[] = {
    {"wait", OPTION_WAIT, "TIME", OPTION_ARG_OPTIONAL,
     "retry until it is safe, for at most TIME (default: 10s)", 0},
    {0}};

static const struct argp_option member_options[] = {
    {"learner", OPTION_LEARNER, NULL, 0, "add the server as a non-voting member", 0},
    {"force", 'f', NULL, 0,
     "proceed even if the remaining voters have no reachable majority; writes fail until they do",
     0},
    {"no-wait", OPTION_NO_WAIT, NULL, 0, "do not wait for the change to complete", 0},
    {"write-out", 'w', "FORMAT", 0, "output format of list: table (default) or json", 0},
    {0}};

static const struct argp_option repair_options[] = {
    {"force", 'f', NULL, 0, "adopt the leader's state even if no majority agrees with it", 0}, {0}};

static const struct argp_option backup_options[] = {
    {"force", 'f', NULL, 0, "overwrite FILE", 0},
    {"every", OPTION_EVERY, "TIME", 0, "back up into the existing DIR now and at this interval", 0},
    {"keep", OPTION_KEEP, "N", 0, "keep only the newest N backups in DIR", 0},
    {"metrics", OPTION_METRICS, "PATH", 0,
     "write the time of the last backup to PATH, for node_exporter's textfile collector", 0},
    {"verify", OPTION_VERIFY, NULL, 0,
     "verify FILE offline by restoring it in memory, or list what DIR can recover", 0},
    {"follow", OPTION_FOLLOW, NULL, 0,
     "also archive every committed write in the existing DIR, until stopped", 0},
    {"from", OPTION_FROM, "DIR", 0,
     "make FILE offline, from an archive or a stopped server's data directory", 0},
    {"before", OPTION_BEFORE, "POINT", 0, "with --from: stop before this log index or time", 0},
    {"through", OPTION_THROUGH, "POINT", 0, "with --from: stop after this log index or time", 0},
    {0}};

static const struct argp_option line_options[] = {
    {"json", 'j', NULL, 0, "print one JSON object per line", 0}, {0}};

static void add_address(struct raftctl *raftctl, server_id id, const char *address,
                        struct argp_state *state)
{
    const char *colon = strrchr(address, ':');
    u64 port;
    if (colon == NULL || colon == address || strlen(address) >= ADDRESS_SIZE ||
        !quantity_parse_u64(colon + 1, &port) || port == 0 || port > 65535)
        argp_error(state, "\"%.130s\": expected HOST:PORT, with a port of 1..65535", address);
    if (raftctl->target_count == SERVERS_MAX)
        argp_error(state, "more than %d servers", SERVERS_MAX);
    struct target *target = &raftctl->targets[raftctl->target_count++];
    target->id = id;
    (void)snprintf(target->address, sizeof(target->address), "%s", address);
}

static u64 time_of(const char *text, const char *option, struct argp_state *state)
{
    u64 ns = 0;
    if (!quantity_parse_duration(text, &ns) || ns > 3600 * NS_PER_S)
        argp_error(state, "%s %s: expected a time up to 1h, such as 500ms or 10s", option, text);
    return ns;
}

static error_t parse_common(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    switch (key) {
    case 'c':
        raftctl->config = value;
        return 0;
    case 's':
        add_address(raftctl, 0, value, state);
        return 0;
    case 't':
        raftctl->timeout_ns = time_of(value, "--timeout", state);
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = raftctl;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp common_argp = {common_options, parse_common, NULL, NULL,
                                        secure_options, NULL,         NULL};
static const struct argp_child children[] = {{&common_argp, 0, "Connection:", 1}, {0}};

static void add_with(struct raftctl *raftctl, const char *what, const char *text,
                     struct argp_state *state)
{
    u64 id = 0;
    if (!quantity_parse_u64(text, &id) || id == 0 || id > UINT32_MAX)
        argp_error(state, "%s %s: expected a server ID", what, text);
    for (u32 i = 0; i < raftctl->with_count; i++) {
        if (raftctl->with[i] == id)
            return;
    }
    if (raftctl->with_count == SERVERS_MAX)
        argp_error(state, "more than %d servers", SERVERS_MAX);
    raftctl->with[raftctl->with_count++] = (server_id)id;
}

static error_t parse_status(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    switch (key) {
    case 'w':
        raftctl->json = strcmp(value, "json") == 0;
        if (!raftctl->json && strcmp(value, "table") != 0)
            argp_error(state, "-w %s: expected table or json", value);
        return 0;
    case OPTION_WAIT:
        raftctl->wait = true;
        raftctl->wait_ns = value == NULL ? 10 * NS_PER_S : time_of(value, "--wait", state);
        return 0;
    case OPTION_WITH:
        add_with(raftctl, "--with", value, state);
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = raftctl;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* "1,2,5" is three words. */
static void add_words(struct raftctl *raftctl, char *value, struct argp_state *state)
{
    char *word;
    while ((word = strsep(&value, ",")) != NULL) {
        if (raftctl->word_count == ARRAY_LENGTH(raftctl->words))
            argp_error(state, "more than %d servers", SERVERS_MAX);
        if (word[0] != '\0')
            raftctl->words[raftctl->word_count++] = word;
    }
}

static error_t parse_member(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    switch (key) {
    case 'f':
        raftctl->force = true;
        return 0;
    case 'w':
        return parse_status(key, value, state);
    case OPTION_LEARNER:
        raftctl->learner = true;
        return 0;
    case OPTION_NO_WAIT:
        raftctl->no_wait = true;
        return 0;
    case ARGP_KEY_ARG:
        if (state->arg_num == 0 && !member_knows_order(value))
            argp_error(state,
                       "%s: expected list, add, remove, promote, demote, replace, move, set "
                       "or readmit",
                       value);
        add_words(raftctl, value, state);
        return 0;
    case ARGP_KEY_END:
        if (raftctl->word_count == 0)
            argp_error(state, "missing subcommand; \"member list\" shows the members");
        member_check_words(raftctl, state);
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = raftctl;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static error_t parse_transfer(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    u64 id = 0;
    switch (key) {
    case ARGP_KEY_ARG:
        if (raftctl->to != SERVER_NONE)
            argp_error(state, "expected at most one target server");
        if (!quantity_parse_u64(value, &id) || id == 0 || id > UINT32_MAX)
            argp_error(state, "%s: expected a server ID", value);
        raftctl->to = (server_id)id;
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = raftctl;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static error_t parse_snapshot(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    switch (key) {
    case 'f':
        raftctl->force = true;
        return 0;
    case ARGP_KEY_ARG:
        if (raftctl->where != NULL)
            argp_error(state, "expected at most one server");
        raftctl->where = value;
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = raftctl;
        return 0;
    case ARGP_KEY_END:
        /* An address says enough: no configuration is needed then. */
        if (raftctl->where != NULL && strchr(raftctl->where, ':') != NULL &&
            raftctl->config == NULL && raftctl->target_count == 0)
            add_address(raftctl, 0, raftctl->where, state);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static error_t parse_health(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    if (key != OPTION_VOTER)
        return parse_snapshot(key, value, state);
    raftctl->voter = true;
    return 0;
}

static error_t parse_ok_to_stop(int key, char *value, struct argp_state *state)
{
    if (key == ARGP_KEY_NO_ARGS)
        argp_error(state, "expected the ID of the server to stop");
    if (key != ARGP_KEY_ARG)
        return parse_status(key, value, state);
    add_with(state->input, "server", value, state);
    return 0;
}

static void set_point(struct raftctl *raftctl, bool before, const char *text,
                      struct argp_state *state)
{
    struct log_point *point = &raftctl->point;
    if (point->text != NULL)
        argp_error(state, "expected only one of --before and --through");
    point->text = text;
    raftctl->excludes_point = before;
    if (quantity_parse_u64(text, &point->index) ? point->index == 0
                                                : !date_parse(text, &point->date_ms))
        argp_error(state, "%s %s: expected a log index, or a time with a zone such as %s",
                   before ? "--before" : "--through", text, DATE_EXAMPLE);
}

static void check_backup_options(const struct raftctl *raftctl, struct argp_state *state)
{
    if (raftctl->point.text != NULL && raftctl->from == NULL)
        argp_error(state, "--before and --through need --from DIR");
    if (raftctl->follows_log && (raftctl->verify || raftctl->force))
        argp_error(state, "--follow cannot be combined with --verify or --force");
    if (raftctl->from != NULL &&
        (raftctl->follows_log || raftctl->verify || raftctl->every_ns != 0 || raftctl->keep != 0 ||
         raftctl->metrics_file != NULL || raftctl->where != NULL))
        argp_error(state, "--from takes one FILE, and only --before, --through and --force");
}

static error_t parse_backup(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    if (key == OPTION_FOLLOW) {
        raftctl->follows_log = true;
        return 0;
    }
    if (key == OPTION_FROM) {
        raftctl->from = value;
        return 0;
    }
    if (key == OPTION_BEFORE || key == OPTION_THROUGH) {
        set_point(raftctl, key == OPTION_BEFORE, value, state);
        return 0;
    }
    if (key == ARGP_KEY_END)
        check_backup_options(raftctl, state);
    if (key == 'f') {
        raftctl->force = true;
        return 0;
    }
    if (key == OPTION_VERIFY) {
        raftctl->verify = true;
        return 0;
    }
    if (key == OPTION_METRICS) {
        raftctl->metrics_file = value;
        return 0;
    }
    if (key == OPTION_EVERY) {
        if (!quantity_parse_duration(value, &raftctl->every_ns) || raftctl->every_ns < NS_PER_S)
            argp_error(state, "--every %s: expected a duration of at least 1s, such as 1h", value);
        return 0;
    }
    if (key == OPTION_KEEP) {
        if (!quantity_parse_u64(value, &raftctl->keep) || raftctl->keep == 0)
            argp_error(state, "--keep %s: expected a positive number", value);
        return 0;
    }
    if (key == ARGP_KEY_ARG && raftctl->file == NULL) {
        raftctl->file = value;
        return 0;
    }
    if (key == ARGP_KEY_NO_ARGS)
        argp_error(state, "FILE is missing: the backup destination");
    if (key == ARGP_KEY_END && raftctl->verify && raftctl->where != NULL)
        argp_error(state, "%s: --verify takes one FILE; run it once for each", raftctl->where);
    return parse_snapshot(key, value, state);
}

static error_t parse_plain(int key, char *value, struct argp_state *state)
{
    (void)value;
    if (key != ARGP_KEY_INIT)
        return ARGP_ERR_UNKNOWN;
    state->child_inputs[0] = state->input;
    return 0;
}

static error_t parse_conf(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    if (key != ARGP_KEY_ARG)
        return parse_plain(key, value, state);
    if (raftctl->word_count == ARRAY_LENGTH(raftctl->words))
        argp_error(state, "too many arguments");
    else
        raftctl->words[raftctl->word_count++] = value;
    return 0;
}

static error_t parse_watch(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    if (key == 'j') {
        raftctl->json = true;
        return 0;
    }
    if (key == ARGP_KEY_ARG) {
        add_words(raftctl, value, state);
        return 0;
    }
    return parse_plain(key, value, state);
}

static error_t parse_log(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    if (key == 'j') {
        raftctl->json = true;
        return 0;
    }
    if (key != ARGP_KEY_ARG || strstr(value, "..") == NULL)
        return parse_snapshot(key, value, state);
    if (!log_parse_range(value, &raftctl->range))
        argp_error(state, "%s: expected FROM..TO, indexes of entries", value);
    return 0;
}

struct command_row {
    const char *name;
    enum error_code (*run)(struct raftctl *raftctl, struct error *error);
    struct argp argp;
};

static const struct command_row commands[] = {
    {"status",
     status_run,
     {status_options, parse_status, NULL,
      "Show each server's state, term, leader, commit index and lag.\v"
      "With -s, the other members are discovered from the given servers.\n\n"
      "Examples:\n"
      "  $ raftctl status --wait=20s\n"
      "  $ raftctl status -s 10.0.0.1:6001 -w json\n\n"
      "Exit status: 0 a majority follows one leader and has free space, and no server is stalled "
      "or diverged; "
      "69 otherwise, or a --with server does not follow; 64 usage error; 78 invalid configuration.",
      children, NULL, NULL}},
    {"health",
     health_run,
     {health_options, parse_health, "[SERVER]",
      "Run health checks and print any problems.\v"
      "SERVER is an ID or HOST:PORT (default: all members, or the servers given with -s).\n\n"
      "Exit status: 0 healthy, possibly with warnings; 69 a server is unhealthy or unreachable; 64 "
      "usage error; 78 invalid configuration.",
      children, NULL, NULL}},
    {"ok-to-stop",
     ok_to_stop_run,
     {ok_to_stop_options, parse_ok_to_stop, "N...",
      "Check that the cluster keeps its quorum without these servers.\v"
      "Run it before each step of a rolling restart, upgrade or replacement. Only caught-up voters "
      "that follow the leader and have disk space count. The check reserves nothing.\n\n"
      "Exit status: 0 safe; 69 not safe; 64 usage error or no such member; 78 invalid "
      "configuration.",
      children, NULL, NULL}},
    {"why",
     why_run,
     {why_options, why_parse, "[leader]\nvote 2 3\nindex 17\nlag 3\nrefused [ERROR]\nQUESTION...",
      "Diagnose the cluster or answer one question, citing the Raft rule involved.\v"
      "With --trace, questions about leaders and votes may end with \"in term N\".\n\n"
      "Examples:\n"
      "  $ raftctl why is there no leader\n"
      "  $ raftctl why did server 2 not vote for server 3\n"
      "  $ raftctl why is index 17 not committed\n"
      "  $ raftctl why does server 3 lag\n"
      "  $ raftctl why refused CLUSTERDOWN\n\n"
      "Exit status: 0 no problem found; 69 a problem was reported; 64 usage error; 78 invalid "
      "configuration.",
      children, NULL, NULL}},
    {"transfer",
     transfer_run,
     {NULL, parse_transfer, "[N]",
      "Transfer leadership to server N, or to the follower that can take over soonest.\v"
      "Writes pause during the transfer. If it fails, the old leader continues.\n\n"
      "Exit status: 0 success; 69 the transfer was rejected or failed; 64 usage error; 78 invalid "
      "configuration.",
      children, NULL, NULL}},
    {"member",
     member_run,
     {member_options, parse_member,
      "list\nadd [N] HOST:PORT [HOST:PORT]\nreplace N M [HOST:PORT [HOST:PORT]]\nremove N\n"
      "promote N\ndemote N\nmove N HOST:PORT [HOST:PORT]\nset N...\nreadmit N",
      "List or change the members of a running cluster.\v"
      "Addresses are the peer address, then the client address; both default to those in the "
      "configuration file. A new server catches up as a learner before it votes. \"replace N M\" "
      "swaps server N, running or not, for M in one step. Server IDs are never reused. A change "
      "continues if raftctl is interrupted.\n\n"
      "\"set\" names the complete set of voters. WARNING: every other voter leaves the cluster "
      "permanently. Use \"demote\" to keep a server as a learner.\n\n"
      "\"readmit\" restores the vote of a server whose data directory was wiped, rolled back or "
      "lost entries. If its latest directory still exists, put that back instead. If a copy of the "
      "directory ran elsewhere, first stop the copy and restart the server.\n\n"
      "Examples:\n"
      "  $ raftctl member add 4 10.0.0.4:7001 10.0.0.4:6001\n"
      "  $ raftctl member replace 3 4\n"
      "  $ raftctl member readmit 2\n\n"
      "Exit status: 0 success; 69 no leader, or the change was rejected or failed; 64 usage error; "
      "78 invalid configuration.",
      children, NULL, NULL}},
    {"top",
     top_run,
     {NULL, parse_plain, NULL,
      "Show a live dashboard of servers, command latencies and events. Press q to quit.\v"
      "Exit status: 0 success; 64 usage error or no terminal; 78 invalid configuration.",
      children, NULL, NULL}},
    {"web",
     web_run,
     {web_options, web_parse, "[PORT]",
      "Serve a live cluster dashboard on a loopback port (default: 8080).\v"
      "The dashboard is read-only without --allow-faults. Press Ctrl-C to stop.\n\n"
      "Exit status: 69 built without the dashboard; 71 port in use; 64 usage error; 78 invalid "
      "configuration.",
      children, NULL, NULL}},
    {"slowlog",
     slow_run,
     {NULL, parse_snapshot, "[SERVER]",
      "List recent slow commands with their time, server, duration and client.\v"
      "SERVER is an ID or HOST:PORT (default: all servers). The setting slowlog-log-slower-than is "
      "the threshold.\n\n"
      "Exit status: 0 success; 69 a server is unreachable; 64 usage error; 78 invalid "
      "configuration.",
      children, NULL, NULL}},
    {"watch",
     watch_run,
     {line_options, parse_watch, "[KIND...]",
      "Stream cluster events until interrupted.\v"
      "Kinds: state, leader, term, commit, member-added, member-removed, change-begun, "
      "change-done, change-failed, connected, disconnected, heartbeat, heartbeat-late, silent, "
      "snapshot-taken, snapshot-installed, disk-slow, disk-full, lost, diverged. "
      "The default omits commit "
      "and heartbeat; \"all\" includes them. Unreachable servers are retried.\n\n"
      "Exit status: 69 the servers reject the credentials; 64 usage error; 78 invalid "
      "configuration.",
      children, NULL, NULL}},
    {"log",
     log_run,
     {line_options, parse_log, "[FROM..TO] [SERVER]",
      "Print log entries: index, term, log time in seconds, origin server and content.\v"
      "The default range is the last 20 entries. SERVER is an ID or HOST:PORT (default: the "
      "leader). For a stopped server, use \"raftdump log DIR\".\n\n"
      "Exit status: 0 success; 65 corrupt data; 69 no such server, or the entries were compacted; "
      "64 usage error; 78 invalid configuration.",
      children, NULL, NULL}},
    {"snapshot",
     snapshot_run,
     {NULL, parse_snapshot, "[SERVER]",
      "Take a snapshot in a server's data directory, allowing log compaction.\v"
      "SERVER is an ID or HOST:PORT (default: the leader). Returns when the snapshot is "
      "durable.\n\n"
      "Exit status: 0 success; 69 no such server, or the snapshot failed; 64 usage error; 78 "
      "invalid configuration.",
      children, NULL, NULL}},
    {"repair",
     repair_run,
     {repair_options, parse_snapshot, "SERVER",
      "Replace a diverged server's state with a snapshot from the leader.\v"
      "SERVER is an ID or HOST:PORT. Its old state is kept as snapshots/*.diverged in its data "
      "directory. The repair continues if raftctl is interrupted.\n\n"
      "Exit status: 0 the server matches the majority again; 69 the repair was rejected or failed; "
      "64 usage error; 78 invalid configuration.",
      children, NULL, NULL}},
    {"upgrade",
     upgrade_run,
     {NULL, parse_plain, NULL,
      "Raise the feature level that the setting hold-feature-level holds.\v"
      "WARNING: afterwards the servers cannot go back to the previous release. Every member must "
      "be running this release.\n\n"
      "Exit status: 0 the cluster is at the newest level; 69 a member is older or unreachable, or "
      "there is no leader; 64 usage error; 78 invalid configuration.",
      children, NULL, NULL}},
    {"backup",
     run_backup,
     {backup_options, parse_backup,
      "FILE [SERVER]\n--every TIME [--keep N] DIR [SERVER]\n"
      "--follow [--every TIME] [--keep N] DIR [SERVER]\n"
      "--from DIR [--before POINT | --through POINT] FILE\n--verify FILE\n--verify DIR",
      "Back up a running cluster, including every write acknowledged so far.\v"
      "FILE - is standard output. "
      "SERVER is an ID or HOST:PORT (default: the leader). Backups in DIR are named by time, index "
      "and checksum, and are skipped while nothing changes. Restore with \"raftd --restore "
      "FILE\". After its first backup, --every retries while the cluster is unavailable or the "
      "disk is full, and exits on other errors.\n\n"
      "--follow allows point-in-time recovery with --from. POINT is a log index from \"raftctl "
      "writes\", or a time such as " DATE_EXAMPLE ". The default is the last entry.\n\n"
      "Examples:\n"
      "  $ raftctl backup backup.snap\n"
      "  $ raftctl backup --every 1h --keep 24 backups\n"
      "  $ raftctl backup --follow --every 1h --keep 24 archive\n"
      "  $ raftctl backup --from archive --before 48211 undo.snap\n\n"
      "Exit status: 0 the backup is complete and synced; 65 corrupt data; 66 no such file or "
      "directory, or DIR does not cover POINT; 69 no leader, or server unreachable; 73 FILE "
      "exists; 74 disk failed or full; 75 DIR is in use; 64 usage error; 78 invalid configuration, "
      "or DIR belongs to another cluster.",
      children, NULL, NULL}},
    {"writes",
     writes_run,
     {writes_options, writes_parse, "DIR [FROM..TO]",
      "List logged writes with their index, time, database, command and keys.\v"
      "DIR is an archive from \"raftctl backup --follow\", or a stopped server's data directory. "
      "It is only read, and no server is contacted. Commands that failed are listed too. A script "
      "is listed with its declared keys.\n\n"
      "Example:\n"
      "  $ raftctl writes archive --around " DATE_EXAMPLE "\n\n"
      "Exit status: 0 success; 65 corrupt data; 66 no such directory; 75 a server is running on "
      "DIR; 64 usage error; 78 DIR mixes clusters, or has a custom state machine.",
      NULL, NULL, NULL}},
    {"import",
     import_run,
     {import_options, import_parse, "URL",
      "Copy all keys of a Redis server into the cluster, then compare the two.\v"
      "WARNING: stop all writers first, or use --follow. The copy is not atomic, and replaces keys "
      "of the same name. It can be repeated.\n\n"
      "--follow needs Redis 6 or later, and an empty cluster or --prune. For the cutover, stop all "
      "writers, press Enter or send SIGUSR1, and wait for exit status 0.\n\n"
      "URL is redis://[[USER]:PASSWORD@]HOST[:PORT][/DB], or rediss://... for TLS. Without DB, all "
      "databases are copied. MAILRAFT_SOURCE_PASSWORD keeps the password off the command line.\n\n"
      "Examples:\n"
      "  $ raftctl import --dry-run redis://10.0.0.9\n"
      "  $ raftctl import --follow redis://10.0.0.9\n"
      "  $ raftctl import redis://10.0.0.9:6379/2\n\n"
      "Exit status: 0 success; 65 some keys do not fit or differ, or --dry-run found an obstacle; "
      "69 a server is unreachable or refuses; 64 usage error; 78 invalid configuration.",
      children, NULL, NULL}},
    {"export",
     export_run,
     {NULL, export_parse, "FILE",
      "Write the keys of a backup to standard output, as commands for redis-cli --pipe.\v"
      "FILE comes from \"raftctl backup\" and is loaded into memory. No server is contacted. The "
      "commands replace keys of the same name. Users, sessions and scripts are not exported.\n\n"
      "Example:\n"
      "  $ raftctl export backup.snap | redis-cli -h 10.0.0.9 --pipe\n\n"
      "Exit status: 0 success; 65 corrupt data; 66 no such file; 74 cannot write; 64 usage error.",
      NULL, NULL, NULL}},
    {"fault",
     fault_run,
     {NULL, fault_parse,
      "[status]\npartition 1,2 / 3,4,5\nisolate leader\ncut 1 to 3\njoin 1 to 3\nring\nbridge 3\n"
      "delay all 5ms..20ms\nloss 2 to 4 10%\nduplicate all 2%\nreorder all 10%\ncorrupt 2 1%\n"
      "clock 2 rate 1.2\n-- clock 2 jump -10s\nheal",
      "Inject, list or clear network and clock faults in a test cluster.\v"
      "The servers must run with --allow-faults. The syntax is that of raftsim scenarios. Name "
      "servers by ID, or as leader, followers, majority, minority, random or all. Client "
      "connections are unaffected.\n\n"
      "Exit status: 0 success; 69 a server is unreachable or does not allow faults; 64 usage "
      "error; 78 invalid configuration.",
      children, NULL, NULL}},
    {"trace",
     trace_run,
     {trace_options, trace_parse, "--html PAGE TRACE...",
      "Render event traces as an HTML timeline of leaders, messages and logs.\v"
      "Each TRACE is a file written by \"raftd --trace FILE\", on any host. No server is "
      "contacted.\n\n"
      "Exit status: 0 success; 64 usage error; 66 missing TRACE; 74 cannot write PAGE.",
      children, NULL, NULL}},
    {"conf",
     conf_run,
     {NULL, parse_conf,
      "get KEY\nset KEY VALUE [KEY VALUE...]\nadd-server N PEER CLIENT\nremove-server N\nnext-id",
      "Read or edit the configuration file, without contacting a server.\v"
      "An edit keeps all other lines, and is refused if the result is invalid. remove-server turns "
      "the line into a comment; next-id prints an ID above all servers, including those.\n\n"
      "Exit status: 0 success; 64 usage error; 66 missing file; 74 cannot write; 78 invalid "
      "configuration.",
      children, NULL, NULL}},
    {"data-files",
     run_data_files,
     {NULL, parse_plain, NULL, "Print the names that a server may create in its data directory.",
      children, NULL, NULL}},
    {"servers",
     run_servers,
     {NULL, parse_plain, NULL,
      "Print the ID, peer address and client address of each configured server.", children, NULL,
      NULL}},
};

struct choice {
    struct raftctl *raftctl;
    const struct command_row *command;
    int first; /* position of the command's name in argv */
};

static error_t parse_main(int key, char *value, struct argp_state *state)
{
    struct choice *choice = state->input;
    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = choice->raftctl;
        return 0;
    case ARGP_KEY_ARG:
        for (size_t i = 0; i < ARRAY_LENGTH(commands); i++) {
            if (strcmp(commands[i].name, value) == 0)
                choice->command = &commands[i];
        }
        if (choice->command == NULL)
            argp_error(state, "unknown command \"%s\"", value);
        choice->first = state->next - 1;
        state->next = state->argc; /* the rest is the command's */
        return 0;
    case ARGP_KEY_NO_ARGS:
        argp_error(state,
                   "a command is missing: status, health, ok-to-stop, why, transfer, "
                   "member, top, web, slowlog, "
                   "watch, log, snapshot, repair, upgrade, "
                   "backup, writes, import, export, fault, trace, conf, data-files or servers");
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

static void parse_arguments(int argc, char **argv, struct choice *choice)
{
    static const struct argp argp = {
        NULL,
        parse_main,
        "COMMAND [OPTION...]",
        "Inspect and administer a mailraft cluster.\v"
        "Commands:\n"
        "  status     show the leader, followers and replication lag\n"
        "  health     run health checks\n"
        "  ok-to-stop check that stopping a server keeps the quorum\n"
        "  why        diagnose a problem\n"
        "  top        live cluster dashboard in the terminal\n"
        "  web        live cluster dashboard in a browser\n"
        "  watch      stream cluster events\n"
        "  slowlog    list slow commands\n"
        "  log        print log entries\n"
        "  servers    list the configured servers\n"
        "  conf       read or edit the configuration file\n"
        "  data-files list the names in a data directory\n"
        "  member     list, add, remove, replace or move members\n"
        "  transfer   transfer leadership\n"
        "  snapshot   take a snapshot on one server\n"
        "  repair     replace a diverged server's state\n"
        "  upgrade    raise a feature level that is held\n"
        "  backup     create or verify a backup, archive the log, or recover\n"
        "  writes     list the writes in an archive or a data directory\n"
        "  import     copy the data of a Redis server into the cluster\n"
        "  export     write a backup as commands for redis-cli --pipe\n"
        "  fault      inject network and clock faults\n"
        "  trace      render event traces as an HTML timeline\n\n"
        "Run \"raftctl COMMAND --help\" for a command's options and exit status.\n\n"
        "Examples:\n"
        "  $ raftctl status\n"
        "  $ raftctl -s 10.0.0.1:6001 member list\n"
        "  $ raftctl -c /etc/mailraft/cluster.conf backup backup.snap\n\n"
        "Environment:\n"
        "The password comes from REDISCLI_AUTH, else from the first line of the file named by "
        "MAILRAFT_PASSWORD_FILE, else from requirepass in the configuration file. MAILRAFT_USER "
        "names the user. MAILRAFT_CACERT, MAILRAFT_CERT and MAILRAFT_KEY are the defaults of the "
        "TLS options.",
        children,
        NULL,
        NULL};
    argp_err_exit_status = error_exit_code(ERROR_USAGE);
    accept_help_spellings(argc, argv);
    (void)argp_parse(&argp, argc, argv, ARGP_IN_ORDER, NULL, choice);
    static char name[64]; /* argp keeps it, for its messages */
    (void)snprintf(name, sizeof(name), "raftctl %s", choice->command->name);
    argv[choice->first] = name;
    (void)argp_parse(&choice->command->argp, argc - choice->first, argv + choice->first, 0, NULL,
                     choice->raftctl);
}

int main(int argc, char **argv)
{
    struct raftctl raftctl = {.timeout_ns = NS_PER_S, .port = 8080};
    struct choice choice = {.raftctl = &raftctl};
    struct error error = {0};
    process_begin("raftctl");
    settings_init(&raftctl.settings);
    parse_arguments(argc, argv, &choice);
    enum error_code code = ERROR_NONE;
    /* These read files, and ask nobody. */
    if (choice.command->run != trace_run && choice.command->run != conf_run &&
        choice.command->run != export_run && choice.command->run != run_data_files &&
        !raftctl.verify && raftctl.from == NULL && raftctl.question.term == 0)
        code = ask_prepare(&raftctl, &error);
    if (code == ERROR_NONE)
        code = choice.command->run(&raftctl, &error);
    if (code == ERROR_UNAVAILABLE && raftctl.standalone && !raftctl.targets[0].refuses &&
        !target_is_valid(&raftctl.targets[0]))
        code = error_set(&error, ERROR_MISSING,
                         "no configuration (specify -c FILE, or a server with -s): there is no "
                         "cluster.conf here, and no server at " STANDALONE_CLIENT_ADDRESS);
    (void)fflush(stdout);
    if (code != ERROR_NONE && error.text[0] != '\0')
        error_print("raftctl", &error);
    targets_forget(&raftctl);
    settings_deinit(&raftctl.settings);
    return error_exit_code(code);
}
