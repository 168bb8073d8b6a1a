/* ask.c - see ask.h. */
#include "tools/raftctl/ask.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/memory.h"
#include "server/settings/overrides.h"
#include "tools/lib/explain/judge.h"
#include "tools/raftctl/conf.h"
#include "tools/raftctl/own_server.h"
#include "tools/raftctl/secure.h"

enum { ALIVE_MS = 1000 }; /* how often it is tried whether a server that takes its time is alive */

#define set_trouble(target, ...) \
    (void)snprintf((target)->trouble, sizeof((target)->trouble), __VA_ARGS__)

static void hang_up(struct target *target)
{
    caller_end(target->connection);
    target->connection = NULL;
}

static void give_up(struct target *target, const char *why)
{
    set_trouble(target, "%.*s", WORD_SIZE - 1, why);
    hang_up(target);
}

/* Who the one who uses this program is: the same for all that it asks. */
static struct credentials own;

/* Takes the servers of cluster.conf, unless the command line has named some. */
static enum error_code choose_targets(struct raftctl *raftctl, struct error *error)
{
    if (raftctl->target_count > 0 && raftctl->config == NULL)
        return conf_load_environment(raftctl, error);
    if (raftctl->target_count > 0)
        return error_set(error, ERROR_USAGE, "-c and -s are mutually exclusive");
    enum error_code code = conf_load(raftctl, error);
    if (raftctl->standalone) {
        (void)snprintf(raftctl->targets[raftctl->target_count++].address, ADDRESS_SIZE, "%s",
                       STANDALONE_CLIENT_ADDRESS);
        return code;
    }
    if (code == ERROR_MISSING)
        (void)error_add(error, "no configuration (specify -c FILE, or a server with -s)");
    const struct configuration *configuration = &raftctl->settings.values.configuration;
    for (u32 i = 0; code == ERROR_NONE && i < configuration->count; i++) {
        struct target *target = &raftctl->targets[raftctl->target_count++];
        target->id = configuration->members[i].id;
        memcpy(target->address, configuration->members[i].client_address, ADDRESS_SIZE);
    }
    return code;
}

static void prefer_login(const struct credentials *login)
{
    if (login->user[0] != '\0')
        memcpy(own.user, login->user, sizeof(own.user));
    if (login->password[0] != '\0') {
        memcpy(own.password, login->password, sizeof(own.password));
        own.may_trim = false;
    }
    own.are_given |= login->are_given;
}

enum error_code ask_prepare(struct raftctl *raftctl, struct error *error)
{
    enum error_code code = choose_targets(raftctl, error);
    if (code == ERROR_NONE)
        code = credentials_find(&own, raftctl->settings.values.requirepass, error);
    prefer_login(&raftctl->login);
    if (code == ERROR_NONE)
        code = secure_begin(raftctl, own.are_given, error);
    if (code == ERROR_NONE)
        own_server_find(raftctl, &own);
    return code;
}

static enum error_code begin_call(const struct target *target, u64 timeout_ns,
                                  struct caller **connection, struct error *error)
{
    char local[ADDRESS_SIZE];
    bool is_own = own_server_is(target->address, local);
    enum error_code code =
        caller_begin(is_own ? local : target->address, timeout_ns, connection, error);
    if (code == ERROR_NONE)
        secure_caller(*connection, is_own);
    return code;
}

enum error_code ask_begin(const struct raftctl *raftctl, const struct target *target,
                          struct caller **connection, struct error *error)
{
    enum error_code code = begin_call(target, raftctl->timeout_ns, connection, error);
    if (code == ERROR_NONE)
        caller_say_who(*connection, &own);
    return code;
}

static void begin_question(const struct raftctl *raftctl, struct target *target)
{
    static const char *const words[] = {"INFO", "raft", "server"};
    struct error error;
    memory_free(target->info);
    target->info = NULL;
    target->trouble[0] = '\0';
    target->refuses = false;
    if (ask_begin(raftctl, target, &target->connection, &error) == ERROR_NONE)
        caller_put(target->connection, ARRAY_LENGTH(words), words);
    else
        give_up(target, error.text);
}

/* Another server behind a port than the configuration says is worse than none: it is no member. */
static void check_who_answers(const struct raftctl *raftctl, struct target *target)
{
    char cluster_id[WORD_SIZE];
    info_value(target, "raft_cluster_id", cluster_id);
    if (target->state[0] == '\0')
        set_trouble(target, "not a mailraft server");
    else if (target->id != 0 && strcmp(cluster_id, raftctl->settings.values.cluster_id) != 0)
        set_trouble(target, "that address belongs to cluster %.64s", cluster_id);
    else if (target->id != 0 && target->id != target->answered_id)
        set_trouble(target, "that address belongs to server %u", target->answered_id);
    else if (target->told_id != 0 && strcmp(cluster_id, target->told_cluster) != 0)
        set_trouble(target, "that address belongs to cluster %.64s", cluster_id);
    else if (target->told_id != 0 && target->told_id != target->answered_id)
        set_trouble(target, "that address belongs to server %u", target->answered_id);
}

static void take_answer(const struct raftctl *raftctl, struct target *target,
                        const struct answer *reply)
{
    if (reply->kind != VALUE_BYTES) {
        target->refuses = true;
        give_up(target, reply->kind == VALUE_ERROR ? reply->text : "invalid reply to INFO");
        return;
    }
    target_take_info(target, reply->text);
    check_who_answers(raftctl, target);
    hang_up(target);
}

/* Goes on with a question as far as the socket lets it. */
static void go_on(const struct raftctl *raftctl, struct target *target)
{
    struct error error;
    struct error ignored;
    struct answer *reply;
    enum error_code code = caller_serve(target->connection, &error);
    enum error_code taken =
        caller_take(target->connection, &reply, code == ERROR_NONE ? &error : &ignored);
    target->refuses = code == ERROR_MISMATCH;
    if (reply != NULL)
        take_answer(raftctl, target, reply);
    else if (code != ERROR_NONE || taken != ERROR_NONE)
        give_up(target, error.text);
    answer_free(reply);
}

void ask_all(struct raftctl *raftctl)
{
    own_server_find(raftctl, &own);
    u64 deadline_ns = clock_monotonic_ns() + raftctl->timeout_ns;
    for (u32 i = 0; i < raftctl->target_count; i++)
        begin_question(raftctl, &raftctl->targets[i]);
    for (;;) {
        struct pollfd polled[SERVERS_MAX];
        struct target *who[SERVERS_MAX];
        nfds_t count = 0;
        for (u32 i = 0; i < raftctl->target_count; i++) {
            struct target *target = &raftctl->targets[i];
            if (target->connection == NULL)
                continue;
            who[count] = target;
            polled[count++] = (struct pollfd){
                .fd = caller_socket(target->connection),
                .events = caller_events(target->connection),
            };
        }
        u64 now_ns = clock_monotonic_ns();
        if (count == 0)
            return;
        if (now_ns >= deadline_ns) {
            for (nfds_t i = 0; i < count; i++)
                give_up(who[i], "timed out waiting for a reply");
            return;
        }
        if (poll(polled, count, (int)((deadline_ns - now_ns) / NS_PER_MS) + 1) < 0)
            continue;
        for (nfds_t i = 0; i < count; i++) {
            if (polled[i].revents != 0)
                go_on(raftctl, who[i]);
        }
    }
}

/* The client port of that member, as this server says; "" when it knows none. */
static void member_address(const struct target *target, server_id id, char address[ADDRESS_SIZE])
{
    char key[32];
    char value[WORD_SIZE];
    (void)snprintf(key, sizeof(key), "raft_member_%u", id);
    const char *client = strstr(info_value(target, key, value), ",client=");
    address[0] = '\0';
    if (client == NULL)
        return;
    client += strlen(",client=");
    size_t size = strcspn(client, ",");
    if (size < ADDRESS_SIZE && memchr(client, ':', size) != NULL)
        (void)snprintf(address, ADDRESS_SIZE, "%.*s", (int)size, client);
}

static bool add_leader_told(struct raftctl *raftctl)
{
    char address[ADDRESS_SIZE] = "";
    for (u32 i = 0; i < raftctl->target_count && address[0] == '\0'; i++) {
        if (target_is_valid(&raftctl->targets[i]) && raftctl->targets[i].leader != SERVER_NONE)
            member_address(&raftctl->targets[i], raftctl->targets[i].leader, address);
    }
    for (u32 i = 0; i < raftctl->target_count; i++) {
        if (strcmp(raftctl->targets[i].address, address) == 0)
            return false;
    }
    if (address[0] == '\0' || raftctl->target_count == SERVERS_MAX)
        return false;
    struct target *target = &raftctl->targets[raftctl->target_count++];
    *target = (struct target){.id = 0};
    memcpy(target->address, address, sizeof(address));
    return true;
}

/* Whether this member is among the targets: configured, by its own word, or by its address. */
static bool is_asked(const struct raftctl *raftctl, const struct target *told_by, server_id id,
                     const char *address)
{
    char ours[WORD_SIZE];
    char theirs[WORD_SIZE];
    info_value(told_by, "raft_cluster_id", theirs);
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        server_id expected = target->id != SERVER_NONE ? target->id : target->told_id;
        if (expected != SERVER_NONE && expected <= info_number(told_by, "raft_highest_id") &&
            !is_member(told_by, expected))
            continue; /* a member may have taken over the address of this removed server */
        if (strcmp(target->address, address) == 0 || target->id == id)
            return true;
        if (target_is_valid(target) && target->answered_id == id &&
            strcmp(info_value(target, "raft_cluster_id", ours), theirs) == 0)
            return true;
    }
    return false;
}

/* The members that this one names. */
static bool add_members_of(struct raftctl *raftctl, const struct target *told_by)
{
    static const char key[] = "raft_member_";
    bool added = false;
    if (info_number(told_by, "raft_lines_unmatched") != 0)
        return false; /* a copy names the originals */
    for (const char *at = told_by->info; (at = strstr(at, key)) != NULL; at++) {
        server_id id = (server_id)strtoul(at + sizeof(key) - 1, NULL, 10);
        char address[ADDRESS_SIZE];
        member_address(told_by, id, address);
        if (id == SERVER_NONE || address[0] == '\0' || raftctl->target_count == SERVERS_MAX ||
            is_asked(raftctl, told_by, id, address))
            continue;
        struct target *target = &raftctl->targets[raftctl->target_count++];
        *target = (struct target){.id = 0};
        memcpy(target->address, address, sizeof(address));
        target->told_id = id;
        info_value(told_by, "raft_cluster_id", target->told_cluster);
        added = true;
    }
    return added;
}

void ask_members(struct raftctl *raftctl)
{
    u32 named = raftctl->target_count;
    ask_all(raftctl);
    bool added = false;
    for (u32 i = 0; i < named; i++) {
        if (target_is_valid(&raftctl->targets[i]))
            added = add_members_of(raftctl, &raftctl->targets[i]) || added;
    }
    if (added)
        ask_all(raftctl);
}

const struct target *ask_for_leader(struct raftctl *raftctl)
{
    ask_all(raftctl);
    if (ask_leader(raftctl) == NULL && add_leader_told(raftctl))
        ask_all(raftctl);
    return ask_leader(raftctl);
}

void ask_follow_members(struct raftctl *raftctl, u32 named)
{
    const struct target *found = ask_for_leader(raftctl);
    if (found == NULL)
        return;
    struct target leader = {.info = memory_copy_string(found->info)};
    while (raftctl->target_count > named)
        memory_free(raftctl->targets[--raftctl->target_count].info);
    for (u32 i = 0; i < named; i++) {
        struct target *target = &raftctl->targets[i];
        char address[ADDRESS_SIZE];
        member_address(&leader, target->id, address);
        if (!target_is_valid(target) && address[0] != '\0') /* it may have moved */
            memcpy(target->address, address, sizeof(address));
    }
    (void)add_members_of(raftctl, &leader);
    memory_free(leader.info);
}

enum error_code ask_for_server(struct raftctl *raftctl, const struct target **chosen,
                               struct error *error)
{
    *chosen = ask_for_leader(raftctl);
    if (raftctl->where == NULL)
        return *chosen != NULL ? ERROR_NONE : no_leader_error(raftctl, error);
    u64 id = 0;
    bool by_id = quantity_parse_u64(raftctl->where, &id);
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        bool is_meant =
            by_id ? target_known_id(target) == id : strcmp(target->address, raftctl->where) == 0;
        if (!is_meant)
            continue;
        *chosen = target;
        if (target_is_valid(target))
            return ERROR_NONE;
        return error_set(error, ERROR_UNAVAILABLE, "%s: %s", target->address, target->trouble);
    }
    return error_set(error, ERROR_USAGE, "%s: there is no such server", raftctl->where);
}

enum error_code ask_connect(const struct target *target, u64 timeout_ns, struct caller **connection,
                            struct error *error)
{
    enum error_code code = begin_call(target, timeout_ns, connection, error);
    if (code == ERROR_NONE)
        code = caller_connect(*connection, timeout_ns, error);
    if (code == ERROR_NONE) {
        caller_say_who(*connection, &own);
        return code;
    }
    caller_end(*connection);
    *connection = NULL;
    (void)error_add(error, "%s", target->address);
    return ERROR_UNAVAILABLE;
}

/* An error that is answered is one here. */
static enum error_code check_reply(const struct target *target, enum error_code code,
                                   struct answer **reply, struct error *error)
{
    if (code != ERROR_NONE) {
        (void)error_add(error, "%s", target->address);
        code = ERROR_UNAVAILABLE;
    } else if ((*reply)->kind == VALUE_ERROR) {
        code = error_set(error, ERROR_UNAVAILABLE, "%s", (*reply)->text);
    }
    if (code != ERROR_NONE) {
        answer_free(*reply);
        *reply = NULL;
    }
    return code;
}

enum error_code ask_on(struct caller *connection, const struct target *target, u32 count,
                       const char *const *words, struct answer **reply, struct error *error)
{
    enum error_code code = caller_ask(connection, count, words, reply, error);
    return check_reply(target, code, reply, error);
}

/* Whether the server answers at all. */
static enum error_code check_alive(const struct target *target, u64 timeout_ns, struct error *error)
{
    static const char *const words[] = {"RAFT.STATUS"};
    struct answer *reply;
    enum error_code code = ask_one(target, timeout_ns, 1, words, &reply, error);
    answer_free(reply);
    return code;
}

enum error_code ask_patiently(const struct target *target, u64 timeout_ns, u32 count,
                              const char *const *words, struct answer **reply, struct error *error)
{
    struct caller *connection;
    *reply = NULL;
    enum error_code code = ask_connect(target, timeout_ns, &connection, error);
    if (code != ERROR_NONE)
        return code;
    caller_put(connection, count, words);
    bool alive = true;
    while (code == ERROR_NONE && *reply == NULL && alive) {
        struct pollfd polled = {.fd = caller_socket(connection),
                                .events = caller_events(connection)};
        if (poll(&polled, 1, ALIVE_MS) > 0)
            code = caller_serve(connection, error);
        else
            alive = check_alive(target, timeout_ns, error) == ERROR_NONE;
        if (code == ERROR_NONE && alive)
            code = caller_take(connection, reply, error);
    }
    caller_end(connection);
    return alive ? check_reply(target, code, reply, error) : ERROR_UNAVAILABLE;
}

enum error_code ask_one(const struct target *target, u64 timeout_ns, u32 count,
                        const char *const *words, struct answer **reply, struct error *error)
{
    struct caller *connection;
    *reply = NULL;
    enum error_code code = ask_connect(target, timeout_ns, &connection, error);
    if (code != ERROR_NONE)
        return code;
    code = ask_on(connection, target, count, words, reply, error);
    caller_end(connection);
    return code;
}
