/* member.c - see member.h. */
#include "tools/raftctl/member.h"
#include "tools/lib/explain/installation.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "common/clock.h"
#include "common/progress_bar.h"
#include "tools/lib/explain/json.h"
#include "tools/lib/explain/judge.h"
#include "tools/lib/explain/voter_quotas.h"
#include "tools/raftctl/subcommand.h"

static struct {
    bool json;
    bool force;
    bool settles_dispute;
    bool learner;
    bool no_wait;
    const char *words[WORDS_MAX];
    u32 word_count;
} options;

/* The entry that begins a change must be committed. */
#define ANSWER_NS (10 * NS_PER_S)
/* How long an order is given again while another one is being committed, and a leader is waited for
 * while a change goes on. */
#define PATIENCE_NS (30 * NS_PER_S)
#define LOOK_NS     (100 * NS_PER_MS)
/* How long a server that has just been started may take to reply to the leader. */
#define FIRST_REPLY_NS (2 * NS_PER_S)

enum { ORDER_WORDS_MAX = SERVERS_MAX + 8, SENTENCE_SIZE = 256 };

static void rest(void)
{
    struct timespec pause = {.tv_nsec = LOOK_NS};
    (void)nanosleep(&pause, NULL);
}

/* ---- members, as a server lists them ---- */

/* The part of "name=value,..." behind "name=". */
static const char *field_text(const char *fields, const char *name, char text[ADDRESS_SIZE])
{
    size_t size = strlen(name);
    text[0] = '\0';
    for (const char *at = fields; at != NULL; at = strchr(at, ',')) {
        at += *at == ',';
        if (strncmp(at, name, size) != 0 || at[size] != '=')
            continue;
        at += size + 1;
        (void)snprintf(text, ADDRESS_SIZE, "%.*s", (int)strcspn(at, ","), at);
        break;
    }
    return text;
}

struct listed {
    server_id id;
    u64 voter;
    u64 change;
    char becomes[ADDRESS_SIZE];
    char peer[ADDRESS_SIZE];
    char client[ADDRESS_SIZE];
};

/* The next member in the target's list, from `*at` on, which is its info at first. */
static bool next_listed(const struct target *target, const char **at, struct listed *listed)
{
    static const char key[] = "raft_member_";
    char line_key[32];
    char value[WORD_SIZE];
    *at = strstr(*at, key);
    if (*at == NULL)
        return false;
    *at += sizeof(key) - 1;
    *listed = (struct listed){.id = (server_id)strtoul(*at, NULL, 10)};
    (void)snprintf(line_key, sizeof(line_key), "%s%u", key, listed->id);
    info_value(target, line_key, value);
    (void)field_number(value, "voter", &listed->voter);
    (void)field_number(value, "change", &listed->change);
    field_text(value, "becomes", listed->becomes);
    field_text(value, "peer", listed->peer);
    field_text(value, "client", listed->client);
    return true;
}

/* How far a server has come that is to get a vote; "" when it has all. Writes nothing about a
 * server that has not replied yet if it `may_be_starting`. */
static void progress_words(const struct target *leader, server_id id, bool may_be_starting,
                           char words[SENTENCE_SIZE])
{
    char key[32];
    char value[WORD_SIZE];
    u64 contact_ms = 0;
    u64 trails = 0;
    u64 match = 0;
    u64 offset = 0;
    u64 bytes = 0;
    (void)snprintf(key, sizeof(key), "raft_peer_%u", id);
    info_value(leader, key, value);
    (void)field_number(value, "contact_ms", &contact_ms);
    (void)field_number(value, "trails", &trails);
    (void)field_number(value, "match", &match);
    if (match == 0 && field_number(value, "snapshot_bytes", &bytes) && bytes > 0 &&
        field_number(value, "snapshot_offset", &offset))
        (void)snprintf(words, SENTENCE_SIZE,
                       "server %u is receiving a snapshot: %" PRIu64 " of %" PRIu64 " KiB", id,
                       offset / KIB, bytes / KIB);
    else if (match == 0 && may_be_starting)
        return;
    else if (match == 0 && installation_kind() == INSTALLATION_DEPLOYED)
        (void)snprintf(words, SENTENCE_SIZE,
                       "server %u has not replied yet: start it. If it has never run, see "
                       "membership.md#add-a-server",
                       id);
    else if (match == 0)
        (void)snprintf(words, SENTENCE_SIZE,
                       "server %u has not replied yet: start it. If it has never run, first create "
                       "its directory with %s --init --id %u",
                       id, installation_is_packaged() ? PACKAGED_RAFTD " --data DIR" : "raftd", id);
    else if (contact_ms > 1000)
        (void)snprintf(words, SENTENCE_SIZE, "server %u has not replied for %" PRIu64 " s", id,
                       contact_ms / 1000);
    else
        (void)snprintf(words, SENTENCE_SIZE, "server %u is catching up: %" PRIu64 " entries to go",
                       id, trails);
}

/* ---- raftctl member list ---- */

static void print_listed(const struct target *leader, const struct listed *listed)
{
    char words[SENTENCE_SIZE] = "";
    struct member_quota quota = voter_quotas_of(leader, listed->id);
    if (quota.is_held)
        (void)snprintf(words, sizeof(words), HEALTH_HELD, quota.drop);
    else if (strcmp(listed->becomes, "voter") == 0 && listed->voter == 0)
        progress_words(leader, listed->id, false, words);
    else if (strcmp(listed->becomes, "gone") == 0)
        (void)snprintf(words, sizeof(words), "leaves with change %" PRIu64, listed->change);
    else if (quota.drop[0] != '\0')
        (void)snprintf(words, sizeof(words), "%s %s",
                       listed->voter != 0 ? "lowers" : "its vote would lower", quota.drop);
    printf("%3u  %-7s  %-21s  %-21s  %s\n", listed->id, listed->voter != 0 ? "voter" : "learner",
           listed->peer, listed->client[0] != '\0' ? listed->client : "-", words);
}

static json_t *listed_json(const struct listed *listed)
{
    return JSON_FIELDS({"id", json_u64(listed->id)}, {"voter", json_boolean(listed->voter != 0)},
                       {"peer", json_text(listed->peer)}, {"client", json_text(listed->client)},
                       {"change", json_u64(listed->change)},
                       {"becomes", json_text(listed->change != 0 ? listed->becomes : "")});
}

static void print_members(const struct target *leader)
{
    const char *at = leader->info;
    struct listed listed;
    if (options.json) {
        json_t *members = json_array();
        while (next_listed(leader, &at, &listed))
            json_array_append_new(members, listed_json(&listed));
        json_print(members);
    } else {
        printf(" ID  VOTE     PEERS                  CLIENTS\n");
        while (next_listed(leader, &at, &listed))
            print_listed(leader, &listed);
    }
}

static enum error_code list(struct raftctl *raftctl, struct error *error)
{
    const struct target *leader = ask_for_leader(raftctl);
    if (leader == NULL)
        return no_leader_error(raftctl, error);
    print_members(leader);
    return ERROR_NONE;
}

/* ---- following a change to its end ---- */

/* Whether the change has ended, as far as this leader's log says; then `*error` says how, if it
 * came to nothing. */
static bool has_ended(const struct target *leader, u64 change, struct error *error)
{
    struct listed listed;
    char how[WORD_SIZE];
    if (info_number(leader, "raft_change_joint") == change)
        return false;
    for (const char *at = leader->info; next_listed(leader, &at, &listed);) {
        if (listed.change == change)
            return false;
    }
    error->code = ERROR_NONE;
    info_value(leader, "raft_change_end", how);
    if (info_number(leader, "raft_change_ended") != change || strcmp(how, "done") == 0)
        return true;
    u64 who = info_number(leader, "raft_change_end_server");
    if (strcmp(how, "cancelled") == 0)
        (void)error_set(error, ERROR_UNAVAILABLE,
                        "server %" PRIu64
                        ", for which the change waited, was removed; the voters are unchanged",
                        who);
    else
        (void)error_set(error, ERROR_UNAVAILABLE,
                        "server %" PRIu64 " did not catch up%s: its log reached entry %" PRIu64
                        ". It stays a learner, and the voters are unchanged",
                        who, strcmp(how, "late") == 0 ? " in time" : "; its lag is growing",
                        info_number(leader, "raft_change_end_reached"));
    return true;
}

/* At a terminal, how much of a snapshot the server has. Returns whether that is shown. */
static bool show_snapshot(const struct target *leader, server_id id, struct progress_bar *progress)
{
    char key[32];
    char value[WORD_SIZE];
    u64 bytes = 0;
    u64 offset = 0;
    (void)snprintf(key, sizeof(key), "raft_peer_%u", id);
    info_value(leader, key, value);
    (void)field_number(value, "snapshot_offset", &offset);
    if (!field_number(value, "snapshot_bytes", &bytes) || bytes == 0)
        return false;
    if (progress->total != bytes)
        progress_bar_begin(progress, "snapshot", offset, bytes);
    progress_bar_note(progress, offset);
    return progress->what != NULL;
}

static void say_progress(const struct target *leader, u64 change, bool is_early,
                         char said[SENTENCE_SIZE], struct progress_bar *progress)
{
    struct listed listed;
    char words[SENTENCE_SIZE] = "";
    for (const char *at = leader->info; next_listed(leader, &at, &listed) && words[0] == '\0';) {
        if (listed.change != change || listed.voter != 0 || strcmp(listed.becomes, "voter") != 0)
            continue;
        if (show_snapshot(leader, listed.id, progress))
            return;
        progress_words(leader, listed.id, is_early, words);
    }
    progress_bar_end(progress);
    if (words[0] == '\0' || strcmp(words, said) == 0)
        return;
    memcpy(said, words, SENTENCE_SIZE);
    printf("%s\n", words);
    (void)fflush(stdout);
}

/* Fails if the change waits for a held learner. With --force, it repeats the force instead: a new
 * leader does not know of it. */
static enum error_code check_held(const struct target *leader, u64 change, struct error *error)
{
    struct listed listed;
    for (const char *at = leader->info; next_listed(leader, &at, &listed);) {
        struct member_quota quota = voter_quotas_of(leader, listed.id);
        if (listed.change != change || !quota.is_held)
            continue;
        if (!options.force)
            return error_set(error, ERROR_UNAVAILABLE,
                             "server %u " HEALTH_HELD "; " HEALTH_HELD_ADVICE, listed.id,
                             quota.drop, listed.id);
        char id[16];
        const char *const words[] = {"RAFT.MEMBER", "PROMOTE", id, "FORCE"};
        struct answer *reply = NULL;
        struct error ignored; /* the next look tries again */
        (void)snprintf(id, sizeof(id), "%u", listed.id);
        (void)!ask_one(leader, ANSWER_NS, ARRAY_LENGTH(words), words, &reply, &ignored);
        answer_free(reply);
    }
    return ERROR_NONE;
}

/* Fails if the leader holds the change because of a dispute. Asking for its learner's vote again
 * tells that, and repeats --settle-dispute to a new leader. */
static enum error_code check_dispute(const struct target *leader, u64 change, struct error *error)
{
    static const char refusal[] = "ERR the servers are in dispute";
    struct listed listed;
    if (info_number(leader, "raft_disputed") == 0)
        return ERROR_NONE;
    for (const char *at = leader->info; next_listed(leader, &at, &listed);) {
        if (listed.change != change || listed.voter != 0 || strcmp(listed.becomes, "voter") != 0)
            continue;
        char id[16];
        const char *const words[] = {"RAFT.MEMBER", "PROMOTE", id, "SETTLE-DISPUTE"};
        struct answer *reply = NULL;
        struct error told;
        (void)snprintf(id, sizeof(id), "%u", listed.id);
        enum error_code code =
            ask_one(leader, ANSWER_NS, options.settles_dispute ? 4 : 3, words, &reply, &told);
        answer_free(reply);
        if (code == ERROR_NONE || strncmp(told.text, refusal, strlen(refusal)) != 0)
            break;
        *error = told;
        return error_add(error, "change %" PRIu64 " waits; \"member promote %u\" repeats it",
                         change, listed.id);
    }
    return ERROR_NONE;
}

/* Prints how it goes on, and returns when it is committed how it has ended. Blocks. */
static enum error_code follow(struct raftctl *raftctl, u64 change, struct error *error)
{
    char said[SENTENCE_SIZE] = "";
    struct progress_bar progress = {0};
    u64 ended_by = 0; /* what must be committed before its end is certain */
    const u64 began_ns = clock_monotonic_ns();
    u64 heard_ns = began_ns;
    for (;; rest()) {
        const struct target *leader = ask_for_leader(raftctl);
        u64 now_ns = clock_monotonic_ns();
        if (leader == NULL && now_ns >= heard_ns + PATIENCE_NS)
            return error_add(error, "change %" PRIu64 " resumes as soon as there is a leader",
                             change);
        if (leader == NULL) {
            (void)no_leader_error(raftctl, error);
            continue;
        }
        heard_ns = now_ns;
        if (!has_ended(leader, change, error)) {
            ended_by = 0;
            if (check_dispute(leader, change, error) != ERROR_NONE ||
                check_held(leader, change, error) != ERROR_NONE) {
                progress_bar_end(&progress);
                return error->code;
            }
            say_progress(leader, change, now_ns < began_ns + FIRST_REPLY_NS, said, &progress);
            continue;
        }
        progress_bar_end(&progress);
        if (ended_by == 0)
            ended_by = info_number(leader, "raft_last_index");
        if (leader->commit < ended_by)
            continue;
        /* From this reply: a leader that has lost its vote may be gone before the next. */
        if (error->code == ERROR_NONE)
            print_members(leader);
        return error->code;
    }
}

/* ---- orders ---- */

struct order {
    const char *words[ORDER_WORDS_MAX];
    u32 count;
};

static bool is_number(const char *word)
{
    u64 number;
    return quantity_parse_u64(word, &number);
}

/* Where a server is that the order brings, when only its number was given: cluster.conf may know.
 * Errors: ERROR_USAGE, nobody says where a server is that must be somewhere. */
static enum error_code add_addresses(const struct raftctl *raftctl, struct order *order,
                                     struct error *error)
{
    const char *what = order->words[1];
    ASSERT(what != NULL);
    bool needed = strcasecmp(what, "add") == 0 || strcasecmp(what, "move") == 0;
    bool brings = needed || (strcasecmp(what, "replace") == 0 && order->count > 3);
    const char *last = NULL;
    for (u32 i = 2; i < order->count; i++) {
        if (strchr(order->words[i], ':') != NULL)
            return ERROR_NONE;
        last = is_number(order->words[i]) ? order->words[i] : last;
    }
    server_id id = last != NULL ? (server_id)strtoul(last, NULL, 10) : SERVER_NONE;
    const struct member *member = configuration_member(&raftctl->settings.values.configuration, id);
    if (needed && member == NULL)
        return error_set(
            error, ERROR_USAGE,
            "unknown server address. Specify its peer and client addresses (member %s N HOST:PORT "
            "HOST:PORT), or add it to cluster.conf: server N HOST:PORT client=HOST:PORT",
            what);
    if (!brings || member == NULL)
        return ERROR_NONE;
    order->words[order->count++] = member->peer_address;
    if (member->client_address[0] != '\0')
        order->words[order->count++] = member->client_address;
    return ERROR_NONE;
}

/* A leader of an older version knows no such order, and would say so in words that help nobody. */
static enum error_code check_level(const struct target *leader, const struct order *order,
                                   struct error *error)
{
    if (strcasecmp(order->words[1], "readmit") == 0 ||
        info_number(leader, "raft_feature_level") >= FEATURE_MEMBERSHIP)
        return ERROR_NONE;
    return error_set(error, ERROR_UNAVAILABLE,
                     "membership changes require all servers to run this version; at least one is "
                     "older or unreachable");
}

/* Gives the order to the leader, again while another one is in its way. `*change`: its number; 0:
 * it was so already, or is done. Blocks. */
static enum error_code give(struct raftctl *raftctl, struct order *order, u64 *change,
                            struct error *error)
{
    u64 deadline_ns = clock_monotonic_ns() + PATIENCE_NS;
    enum error_code code;
    *change = 0;
    for (;; rest()) {
        const struct target *leader = ask_for_leader(raftctl);
        struct answer *reply = NULL;
        code = leader == NULL ? no_leader_error(raftctl, error) : check_level(leader, order, error);
        if (code == ERROR_NONE)
            code = ask_one(leader, ANSWER_NS, order->count, order->words, &reply, error);
        if (reply != NULL && reply->kind == VALUE_INTEGER)
            *change = (u64)reply->integer;
        answer_free(reply);
        /* Only this answer says that nothing was done, and that it may be soon. */
        if (code == ERROR_NONE || strncmp(error->text, "BUSY ", 5) != 0 ||
            clock_monotonic_ns() >= deadline_ns)
            return code;
    }
}

/* To an order that a change in progress already fulfils, the leader replies with the server's ID.
 * Returns that change, or else the reply. */
static u64 change_of_reply(const struct target *leader, u64 reply)
{
    struct listed listed;
    u64 change = reply;
    for (const char *at = leader != NULL ? leader->info : ""; next_listed(leader, &at, &listed);) {
        if (listed.id == reply && listed.change != 0 && strcmp(listed.becomes, "voter") == 0)
            change = listed.change;
    }
    return change;
}

/* The leader's refusal has no figures. */
static void print_refused_drop(const struct target *leader, const struct error *refusal)
{
    static const char start[] = "ERR as a voter, server ";
    if (leader == NULL || strncmp(refusal->text, start, strlen(start)) != 0)
        return;
    server_id id = (server_id)strtoul(refusal->text + strlen(start), NULL, 10);
    struct member_quota quota = voter_quotas_of(leader, id);
    if (quota.drop[0] != '\0')
        (void)fprintf(stderr, "server %u would lower %s; the data takes %" PRIu64 " bytes\n", id,
                      quota.drop, info_number(leader, "raft_state_bytes"));
}

static enum error_code member_run(struct raftctl *raftctl, struct error *error)
{
    struct order order = {.words = {"RAFT.MEMBER"}, .count = 1};
    if (strcasecmp(options.words[0], "list") == 0)
        return list(raftctl, error);
    for (u32 i = 0; i < options.word_count; i++)
        order.words[order.count++] = options.words[i];
    if (options.force)
        order.words[order.count++] = "FORCE";
    if (options.settles_dispute)
        order.words[order.count++] = "SETTLE-DISPUTE";
    if (options.learner)
        order.words[order.count++] = "LEARNER";
    u64 change;
    ask_members(raftctl); /* the server that was named may be the one that leaves */
    enum error_code code = add_addresses(raftctl, &order, error);
    if (code == ERROR_NONE)
        code = give(raftctl, &order, &change, error);
    if (code != ERROR_NONE) {
        print_refused_drop(ask_leader(raftctl), error);
        return code;
    }
    change = change_of_reply(ask_leader(raftctl), change);
    if (strcasecmp(options.words[0], "readmit") == 0) {
        printf("server %s is readmitted: it votes as soon as its log has caught up\n",
               options.words[1]);
        return code;
    }
    if (options.no_wait) {
        printf("change %" PRIu64
               " continues in the background: raftctl member list shows its progress\n",
               change);
        return code;
    }
    return follow(raftctl, change, error);
}

enum { OPTION_LEARNER = 256, OPTION_NO_WAIT, OPTION_SETTLE };

static const struct argp_option option_table[] = {
    {"learner", OPTION_LEARNER, NULL, 0, "add the server as a non-voting member", 0},
    {"force", 'f', NULL, 0,
     "proceed even if writes then fail: the remaining voters have no reachable majority, or a new "
     "voter lowers a quota below the stored data",
     0},
    {"settle-dispute", OPTION_SETTLE, NULL, 0,
     "remove, replace or demote servers although their states differ and no majority agrees; that "
     "can decide which state survives",
     0},
    {"no-wait", OPTION_NO_WAIT, NULL, 0, "do not wait for the change to complete", 0},
    {"write-out", 'w', "FORMAT", 0, "output format of list: table (default) or json", 0},
    {0}};

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    switch (key) {
    case 'f':
        options.force = true;
        return 0;
    case 'w':
        options.json = argument_is_json(value, state);
        return 0;
    case OPTION_LEARNER:
        options.learner = true;
        return 0;
    case OPTION_SETTLE:
        options.settles_dispute = true;
        return 0;
    case OPTION_NO_WAIT:
        options.no_wait = true;
        return 0;
    case ARGP_KEY_ARG:
        if (state->arg_num == 0 && !member_knows_order(value))
            argp_error(state,
                       "%s: expected list, add, remove, promote, demote, replace, move, set "
                       "or readmit",
                       value);
        if (strpbrk(value, "@/") != NULL) /* the log would keep its password */
            argp_error(state, "a member's address is HOST:PORT, not a URL");
        argument_add_words(options.words, &options.word_count, value, state);
        return 0;
    case ARGP_KEY_END:
        if (options.word_count == 0)
            argp_error(state, "missing subcommand; \"member list\" shows the members");
        member_check_words(options.words, options.word_count, state);
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = state->input;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

const struct subcommand member_command = {
    .name = "member",
    .summary = "list, add, remove, replace or move members",
    .run = member_run,
    .argp = {
        .options = option_table,
        .parser = parse_option,
        .args_doc =
            "list\nadd [N] HOST:PORT [HOST:PORT]\nreplace N M [HOST:PORT [HOST:PORT]]\nremove N\n"
            "promote N\ndemote N\nmove N HOST:PORT [HOST:PORT]\nset N...\nreadmit N",
        .doc =
            "List or change the members of a running cluster.\v"
            "Addresses are the peer address, then the client address; both default to those in the "
            "configuration file. A new server catches up as a learner before it votes. \"replace N "
            "M\" "
            "swaps server N, running or not, for M in one step. Server IDs are never reused. A "
            "change "
            "continues if raftctl is interrupted.\n\n"
            "\"set\" names the complete set of voters. WARNING: every other voter leaves the "
            "cluster "
            "permanently. Use \"demote\" to keep a server as a learner.\n\n"
            "\"readmit\" restores the vote of a server whose data directory was wiped, rolled back "
            "or "
            "lost entries. If its latest directory still exists, put that back instead. If a copy "
            "of the "
            "directory ran elsewhere, first stop the copy and restart the server.\n\n"
            "Examples:\n"
            "  $ raftctl member add 4 10.0.0.4:7001 10.0.0.4:6001\n"
            "  $ raftctl member replace 3 4\n"
            "  $ raftctl member readmit 2\n\n"
            "Exit status: 0 success; 69 no leader, or the change was rejected or failed; 64 usage "
            "error; "
            "78 invalid configuration.",
        .children = connection_options}};
