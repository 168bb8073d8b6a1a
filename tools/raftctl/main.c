/* main.c - asks a running cluster about itself, and orders.
 *
 *     raftctl status       who leads, who follows, how far behind; waits for a leader if told to
 *     raftctl health       whether they serve as they should, for scripts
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

#include "common/process.h"
#include "common/version.h"
#include "tools/raftctl/backup.h"
#include "tools/raftctl/fault.h"
#include "tools/raftctl/health.h"
#include "tools/raftctl/log.h"
#include "tools/raftctl/member.h"
#include "tools/raftctl/secure.h"
#include "tools/raftctl/slow.h"
#include "tools/raftctl/status.h"
#include "tools/raftctl/top.h"
#include "tools/raftctl/trace.h"
#include "tools/raftctl/transfer.h"
#include "tools/raftctl/watch.h"
#include "tools/raftctl/web/web.h"
#include "tools/raftctl/why.h"

const char *argp_program_version = "mailraft " MAILRAFT_VERSION;

/* ---- small commands ---- */

static enum error_code run_servers(struct raftctl *raftctl, struct error *error)
{
    const struct configuration *configuration = &raftctl->settings.values.configuration;
    if (configuration->count == 0)
        return error_set(error, ERROR_USAGE, "servers: reads cluster.conf, not -s");
    for (u32 i = 0; i < configuration->count; i++) {
        const struct member *member = &configuration->members[i];
        printf("%u %s %s\n", member->id, member->peer_address, member->client_address);
    }
    return ERROR_NONE;
}

/* ---- options ---- */

enum {
    OPTION_WAIT = 256,
    OPTION_WITH,
    OPTION_LEARNER,
    OPTION_NO_WAIT,
    OPTION_EVERY,
    OPTION_KEEP,
    OPTION_VERIFY
};

static const struct argp_option common_options[] = {
    {"config", 'c', "FILE", 0, "the cluster's configuration (default: cluster.conf)", 0},
    {"server", 's', "HOST:PORT", 0, "ask this client port instead; may be repeated", 0},
    {"timeout", 't', "TIME", 0, "how long to wait for a server's answer (default: 1s)", 0},
    {0}};

static const struct argp_option status_options[] = {
    {"write-out", 'w', "FORMAT", 0, "table (default), or json: one object on one line", 0},
    {"wait", OPTION_WAIT, "TIME", OPTION_ARG_OPTIONAL,
     "ask again until a majority follows one leader, for TIME at most (default: 10s)", 0},
    {"with", OPTION_WITH, "N", 0, "server N must follow it too; may be repeated", 0},
    {0}};

static const struct argp_option member_options[] = {
    {"learner", OPTION_LEARNER, NULL, 0, "add: it gets the data, and never a vote", 0},
    {"force", 'f', NULL, 0,
     "also when too few of the voters that are left answer now: then nothing can be written until "
     "more do",
     0},
    {"no-wait", OPTION_NO_WAIT, NULL, 0, "do not wait for the end of the change", 0},
    {"write-out", 'w', "FORMAT", 0, "list: table (default), or json", 0},
    {0}};

static const struct argp_option backup_options[] = {
    {"force", 'f', NULL, 0, "replace FILE if it is there", 0},
    {"every", OPTION_EVERY, "TIME", 0,
     "FILE is a directory: make a backup in it now, and so often from then on", 0},
    {"keep", OPTION_KEEP, "N", 0, "the same; with each new one, remove all but the newest N", 0},
    {"verify", OPTION_VERIFY, NULL, 0,
     "ask no server: read all of FILE, and restore it in memory, for a trial", 0},
    {0}};

static const struct argp_option line_options[] = {{"json", 'j', NULL, 0, "a JSON object a line", 0},
                                                  {0}};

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
static const struct argp_child children[] = {{&common_argp, 0, "Which cluster:", 1}, {0}};

static void add_with(struct raftctl *raftctl, const char *text, struct argp_state *state)
{
    u64 id = 0;
    if (!quantity_parse_u64(text, &id) || id == 0 || id > UINT32_MAX)
        argp_error(state, "--with %s: expected the number of a server", text);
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
        add_with(raftctl, value, state);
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
            argp_error(state, "what about the members? \"member list\" shows them");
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
            argp_error(state, "one server can lead, not two");
        if (!quantity_parse_u64(value, &id) || id == 0 || id > UINT32_MAX)
            argp_error(state, "%s: expected the number of a server", value);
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
    case ARGP_KEY_ARG:
        if (raftctl->where != NULL)
            argp_error(state, "one server, not two");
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

static error_t parse_backup(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    if (key == 'f') {
        raftctl->force = true;
        return 0;
    }
    if (key == OPTION_VERIFY) {
        raftctl->verify = true;
        return 0;
    }
    if (key == OPTION_EVERY) {
        if (!quantity_parse_duration(value, &raftctl->every_ns) || raftctl->every_ns < NS_PER_S)
            argp_error(state, "--every %s: expected a time from 1s up, such as 1h", value);
        return 0;
    }
    if (key == OPTION_KEEP) {
        if (!quantity_parse_u64(value, &raftctl->keep) || raftctl->keep == 0)
            argp_error(state, "--keep %s: expected a number from 1 up", value);
        return 0;
    }
    if (key == ARGP_KEY_ARG && raftctl->file == NULL) {
        raftctl->file = value;
        return 0;
    }
    if (key == ARGP_KEY_NO_ARGS)
        argp_error(state, "FILE is missing: where the backup goes");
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
      "Shows every server: its state and term, the leader it follows, its commit index, and, from "
      "the leader, by how many entries it trails and when it was last heard of.\vWith -s the "
      "members are asked, too, that those servers name. Exit status: 0 a majority follows one "
      "leader, has room for writes, and no server has stalled; 69 not so, or one of --with does "
      "not follow; 64 wrong usage; 78 wrong configuration.",
      children, NULL, NULL}},
    {"health",
     health_run,
     {NULL, parse_snapshot, "[SERVER]",
      "Asks SERVER (HOST:PORT, or its number; else all) how well it is, and prints what is wrong."
      "\vExit status: 0 it serves as it should, though there may be warnings; 69 it does not, or "
      "does not answer; 64 wrong usage; 78 wrong configuration.",
      children, NULL, NULL}},
    {"why",
     why_run,
     {why_options, why_parse, "[leader]\nvote 2 3\nindex 17\nlag 3\nrefused [ERROR]\nQUESTION...",
      "Says in sentences what is not as it should be, or answers one question, each with the rule "
      "behind it.\vThe questions are: why is there no leader, why did server 2 not vote for server "
      "3, why is index 17 not committed, why does server 3 lag, why was a command refused (with "
      "the error that came). With --trace, the first two may end with \"in term 4\". "
      "Exit status: 0 nothing is wrong there; 69 something is, and was said; "
      "64 wrong usage; 78 wrong configuration.",
      children, NULL, NULL}},
    {"transfer",
     transfer_run,
     {NULL, parse_transfer, "[N]",
      "Hands leadership to server N, or to the one that can take over soonest; waits until it "
      "leads, and says who does.\vWrites wait meanwhile, mostly some milliseconds. Exit status: 0 "
      "done; 69 refused, or it did not take over: then the old leader leads on; 64 wrong usage; 78 "
      "wrong configuration.",
      children, NULL, NULL}},
    {"member",
     member_run,
     {member_options, parse_member,
      "list\nadd [N] HOST:PORT [HOST:PORT]\nreplace N M [HOST:PORT [HOST:PORT]]\nremove N\n"
      "promote N\ndemote N\nmove N HOST:PORT [HOST:PORT]\nset N...\nreadmit N",
      "Shows the members, or changes who they are while the cluster works, and prints how far that "
      "is.\vThe addresses are those for its peers and for its clients; when they are left out, "
      "those of cluster.conf count. A new server, on a directory made with raftd --init, gets the "
      "data first and its vote when it has them; \"replace 3 6\" gives 6 the place of 3 in one "
      "step, dead or alive. No number is used twice. A change goes on when this command is "
      "interrupted.\n\n\"set 1 2 6\" makes these the voters, all at once. WARNING: every other "
      "voter leaves the cluster for good, ends, and its number is used up. \"demote N\" takes a "
      "server's vote, and keeps the server.\n\n\"readmit N\" makes server N a voter again, on the "
      "data directory that it runs on now: one that was not recognised any more, because its "
      "directory was lost and made anew with raftd --init, set back to an older copy, or lacks "
      "entries. When its own newest directory still exists, put that one back instead. Where a "
      "copy of its directory ran somewhere, end that first, then restart server N.\n\n"
      "Exit status: 0 done; 69 refused, no leader, or the change came to nothing; 64 wrong usage; "
      "78 wrong configuration.",
      children, NULL, NULL}},
    {"top",
     top_run,
     {NULL, parse_plain, NULL,
      "Shows the servers, what their commands cost, and what happens to them, on a page that is "
      "new "
      "each second. q ends it.\vExit status: 0 ended; 64 wrong usage, or no terminal; 78 wrong "
      "configuration.",
      children, NULL, NULL}},
    {"web",
     web_run,
     {web_options, web_parse, "[PORT]",
      "Shows the cluster on a page for browsers of this machine, at PORT (default: 8080), until "
      "Ctrl-C: who leads, each log, what is wrong and why.\vThe page is always new, and changes "
      "nothing without --allow-faults. Exit status: 69 this raftctl has no page; 71 the port is "
      "taken; 64 wrong usage; 78 wrong configuration.",
      children, NULL, NULL}},
    {"slowlog",
     slow_run,
     {NULL, parse_snapshot, "[SERVER]",
      "Prints the newest commands that took long at SERVER (HOST:PORT, or its number; else at "
      "all): "
      "when, where, how long, who sent it (its name, if it has one), and the command.\v"
      "\"redis-cli config set slowlog-log-slower-than N\" says what is long, in microseconds. Exit "
      "status: 0 done; 69 a server does not answer; 64 wrong usage; 78 wrong configuration.",
      children, NULL, NULL}},
    {"watch",
     watch_run,
     {line_options, parse_watch, "[KIND...]",
      "Prints what happens to the servers, a line each, as it happens: events of these kinds, or "
      "all but commit and heartbeat, which come many times a second (\"all\": these, too).\v"
      "Kinds: state, leader, term, commit, member-added, member-removed, change-begun, "
      "change-done, change-failed, connected, disconnected, heartbeat, heartbeat-late, silent, "
      "snapshot-taken, snapshot-installed, disk-slow, disk-full, lost. A server that cannot be "
      "reached is tried until it is back. Ends with Ctrl-C. Exit status: 64 wrong usage; 78 wrong "
      "configuration.",
      children, NULL, NULL}},
    {"log",
     log_run,
     {line_options, parse_log, "[FROM..TO] [SERVER]",
      "Prints entries of the log of SERVER (HOST:PORT, or its number; else the leader), the last "
      "20 if it is not said which: index, term, the log's time in seconds, by way of which server "
      "it came, and what it is.\vWhat a snapshot stands for may be gone. Of a server that is "
      "stopped \"raftdump log DIR\" shows the same. Exit status: 0 done; 69 no such server, or the "
      "entries are gone; 65 what came is damaged; 64 wrong usage; 78 wrong configuration.",
      children, NULL, NULL}},
    {"snapshot",
     snapshot_run,
     {NULL, parse_snapshot, "[SERVER]",
      "Makes SERVER (HOST:PORT, or its number; else the leader) write its state to a file in its "
      "data directory, and waits until it is on disk.\vThe file stands for the log before it, "
      "which may then go. Exit status: 0 done; 69 no such server, or it could not; 64 wrong usage; "
      "78 wrong configuration.",
      children, NULL, NULL}},
    {"backup",
     backup_run,
     {backup_options, parse_backup,
      "FILE [SERVER]\n--every TIME [--keep N] DIR [SERVER]\n--verify FILE",
      "Writes the state of the running cluster to FILE, with everything in it that was "
      "acknowledged before; from SERVER (HOST:PORT, or its number; else the leader).\vThe servers "
      "go on serving. \"raftd --restore FILE\" makes a new cluster of it. In a DIR each has a name "
      "of its own, which says when it was made, and its checksum; nothing is fetched when nothing "
      "was written since. Exit status: 0 FILE is there, whole and synced; 69 no leader, or the "
      "server is gone; 73 FILE is there already; 65 what came, or FILE, is damaged; 66 no such "
      "file or directory; 74 the disk failed or is full; 64 wrong usage; 78 wrong configuration.",
      children, NULL, NULL}},
    {"fault",
     fault_run,
     {NULL, fault_parse,
      "[status]\npartition 1,2 / 3,4,5\nisolate leader\ncut 1 to 3\njoin 1 to 3\nring\nbridge 3\n"
      "delay all 5ms..20ms\nloss 2 to 4 10%\nduplicate all 2%\nreorder all 10%\ncorrupt 2 1%\n"
      "clock 2 rate 1.2\n-- clock 2 jump -10s\nheal",
      "Makes the network between the servers worse, and their clocks, and all well again, while "
      "they run; shows what is in force.\vFor lessons and trials: the servers must have been "
      "started with --allow-faults "
      "(raftcluster start --allow-faults). The words are those of the scenarios that raftsim "
      "plays; servers are named by number, or as leader, followers, majority, minority, random and "
      "all. Clients still reach every server. Exit status: 0 done; 69 a server does not answer, or "
      "takes no faults; 64 wrong usage; 78 wrong configuration.",
      children, NULL, NULL}},
    {"trace",
     trace_run,
     {trace_options, trace_parse, "--html PAGE TRACE...",
      "Shows what servers did on a page for a browser: who led, every message, each log at any "
      "time.\vEach TRACE is a file that \"raftd --trace FILE\" has written; they may come from "
      "several machines. No server is asked. Exit status: 0 PAGE is there; 66 a TRACE is missing; "
      "74 PAGE cannot be written; 64 wrong usage.",
      children, NULL, NULL}},
    {"servers",
     run_servers,
     {NULL, parse_plain, NULL,
      "Prints the servers of the configuration: number, peer address, client address.", children,
      NULL, NULL}},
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
        argp_error(
            state,
            "a command is missing: status, health, why, transfer, member, top, web, slowlog, "
            "watch, log, snapshot, "
            "backup, fault, trace or servers");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static void parse_arguments(int argc, char **argv, struct choice *choice)
{
    static const struct argp argp = {
        NULL,
        parse_main,
        "COMMAND [OPTION...]",
        "Asks a running cluster about itself.\vCommands:\n"
        "  status     who leads, who follows, how far behind (-w json, --wait)\n"
        "  health     whether they serve as they should, for scripts\n"
        "  why        what is not as it should be, and why\n"
        "  transfer   hands leadership to another server\n"
        "  member     shows the members; adds, removes, replaces and moves them\n"
        "  top        all of that, on a page of the terminal that is always new\n"
        "  web        the same on a page for a browser\n"
        "  slowlog    which commands took long\n"
        "  watch      what happens to the servers, as it happens\n"
        "  log        entries of a running server's log\n"
        "  snapshot   makes a server write its state to a file\n"
        "  backup     fetches the state of the running cluster into a file\n"
        "  fault      makes the network between the servers worse, for trials\n"
        "  trace      shows what servers did, on a page for a browser\n"
        "  servers    the servers of the configuration, for scripts\n\n"
        "\"raftctl COMMAND --help\" tells more.\n\n"
        "A password comes from REDISCLI_AUTH in the environment, or from the first line of the "
        "file "
        "that MAILRAFT_PASSWORD_FILE names, or else from cluster.conf (requirepass); its user from "
        "MAILRAFT_USER. Likewise MAILRAFT_CACERT, MAILRAFT_CERT and MAILRAFT_KEY stand for "
        "--cacert, "
        "--cert and --key.",
        children,
        NULL,
        NULL};
    argp_err_exit_status = error_exit_code(ERROR_USAGE);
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
    if (choice.command->run != trace_run && !raftctl.verify && raftctl.question.term == 0)
        code = ask_prepare(&raftctl, &error);
    if (code == ERROR_NONE)
        code = choice.command->run(&raftctl, &error);
    (void)fflush(stdout);
    if (code != ERROR_NONE && error.text[0] != '\0')
        error_print("raftctl", &error);
    targets_forget(&raftctl);
    settings_deinit(&raftctl.settings);
    return error_exit_code(code);
}
