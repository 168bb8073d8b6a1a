/* live.c - see live.h. */
#include "tools/raftctl/deploy/live.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/memory.h"
#include "server/settings/overrides.h"
#include "tools/lib/explain/judge.h"

#define CONNECT_NS (2 * NS_PER_S)
#define REPLY_NS   (10 * NS_PER_S)

enum { RETRY_MS = 100, LEADER_WAIT_S = 60, SERVER_WAIT_S = 120, FULL_WAIT_S = 3 };

enum error_code live_init(struct live *live, const struct deployment *deployment,
                          struct error *error)
{
    live->deployment = deployment;
    live_use_password(live, deployment->password);
    return settings_tool_tls(&deployment->settings.values, (struct tls_files){0}, SERVER_NONE, true,
                             &live->tls, error);
}

void live_deinit(struct live *live)
{
    targets_forget(&live->view);
    tls_destroy(live->tls.tls);
    (void)unsetenv("MAILRAFT_SERVERS");
}

void live_use_password(struct live *live, const char *password)
{
    live->login = (struct credentials){.are_given = true, .may_trim = true, .user = "default"};
    (void)snprintf(live->login.password, sizeof(live->login.password), "%s", password);
    (void)unsetenv("MAILRAFT_USER");
    (void)setenv("REDISCLI_AUTH", password, 1);
}

static enum error_code connect_to(const struct live *live, const char *address, u64 timeout_ns,
                                  struct caller **connection, struct error *error)
{
    if (caller_begin(address, timeout_ns, connection, error) != ERROR_NONE)
        return error->code;
    caller_secure_tool(*connection, &live->tls);
    caller_say_who(*connection, &live->login);
    return caller_connect(*connection, CONNECT_NS, error);
}

/* `words` ends with NULL. An error reply is ERROR_UNAVAILABLE. The caller frees `*reply`. */
static enum error_code ask(struct caller *connection, const char *const *words,
                           struct answer **reply, struct error *error)
{
    u32 count = 0;
    while (words[count] != NULL)
        count++;
    answer_free(*reply);
    *reply = NULL;
    if (caller_ask(connection, count, words, reply, error) != ERROR_NONE)
        return error->code;
    return (*reply)->kind == VALUE_ERROR ? error_set(error, ERROR_UNAVAILABLE, "%s", (*reply)->text)
                                         : ERROR_NONE;
}

static enum error_code ask_at(const struct live *live, const char *address, u64 timeout_ns,
                              const char *const *words, struct answer **reply, struct error *error)
{
    struct caller *connection = NULL;
    enum error_code code = connect_to(live, address, timeout_ns, &connection, error);
    if (code == ERROR_NONE)
        code = ask(connection, words, reply, error);
    caller_end(connection);
    return code;
}

static const char *const info_words[] = {"INFO", "raft", NULL};

static void ask_target(const struct live *live, struct target *target, const char *address)
{
    struct answer *reply = NULL;
    struct error error;
    char cluster_id[WORD_SIZE];
    memory_free(target->info);
    *target = (struct target){.id = target->id};
    (void)snprintf(target->address, sizeof(target->address), "%s", address);
    if (ask_at(live, address, CONNECT_NS, info_words, &reply, &error) != ERROR_NONE) {
        (void)snprintf(target->trouble, sizeof(target->trouble), "%.*s", WORD_SIZE - 1, error.text);
    } else {
        ASSERT(reply != NULL);
        target_take_info(target, reply->text);
        if (target->answered_id != target->id ||
            strcmp(info_value(target, "raft_cluster_id", cluster_id),
                   live->deployment->settings.values.cluster_id) != 0)
            (void)snprintf(target->trouble, sizeof(target->trouble), "another server replies");
    }
    answer_free(reply);
}

/* A field of the line raft_member_N, or "". */
static const char *member_field(const struct target *by, server_id id, const char *name,
                                char value[WORD_SIZE])
{
    char key[32];
    (void)snprintf(key, sizeof(key), "raft_member_%u", id);
    (void)info_value(by, key, value);
    for (const char *field; (field = strsep(&value, ",")) != NULL;) {
        if (strncmp(field, name, strlen(name)) == 0)
            return field + strlen(name);
    }
    return "";
}

static void ask_elsewhere(const struct live *live, struct target *target, const char *address)
{
    if (target_is_valid(target) || address[0] == '\0' || strcmp(address, target->address) == 0)
        return;
    struct target other = {.id = target->id};
    ask_target(live, &other, address);
    bool is_there = target_is_valid(&other) || strstr(other.trouble, "WRONGPASS") != NULL;
    memory_free(is_there ? target->info : other.info);
    if (is_there)
        *target = other;
}

void live_refresh(struct live *live)
{
    const struct configuration *members = &live->deployment->settings.values.configuration;
    struct target *targets = live->view.targets;
    const struct target *witness = NULL;
    live->view.target_count = members->count;
    for (u32 i = 0; i < members->count; i++) {
        targets[i].id = members->members[i].id;
        ask_target(live, &targets[i], members->members[i].client_address);
        ask_elsewhere(live, &targets[i], live->installed_addresses[i]);
        witness = target_is_valid(&targets[i]) ? &targets[i] : witness;
    }
    struct buffer lines = {0};
    char value[WORD_SIZE];
    for (u32 i = 0; i < members->count; i++) {
        if (witness != NULL)
            ask_elsewhere(live, &targets[i],
                          member_field(witness, targets[i].id, "client=", value));
        buffer_append_format(&lines, "%u %s client=%s\n", targets[i].id,
                             members->members[i].peer_address, targets[i].address);
    }
    (void)setenv("MAILRAFT_SERVERS", overrides_text(&lines), 1);
    buffer_deinit(&lines);

    /* The leader may be a server that is about to be removed. */
    if (ask_leader(&live->view) == NULL && witness != NULL && witness->leader != SERVER_NONE &&
        configuration_member(members, witness->leader) == NULL && members->count < SERVERS_MAX) {
        struct target *extra = &targets[live->view.target_count++];
        extra->id = witness->leader;
        ask_target(live, extra, member_field(witness, extra->id, "client=", value));
    } else if (members->count < SERVERS_MAX) {
        memory_free(targets[members->count].info);
        targets[members->count].info = NULL;
    }
    live->leader = ask_leader(&live->view);
}

bool live_rejects_password(const struct live *live)
{
    bool is_rejected = false;
    for (u32 i = 0; i < live->view.target_count; i++)
        is_rejected |= strstr(live->view.targets[i].trouble, "WRONGPASS") != NULL;
    return is_rejected && live->leader == NULL;
}

bool live_is_voter(const struct live *live, server_id id)
{
    char value[WORD_SIZE];
    return live->leader != NULL && member_field(live->leader, id, "voter=", value)[0] == '1';
}

static bool may_retry(u64 start_ns, u64 limit_s)
{
    (void)poll(NULL, 0, RETRY_MS);
    return clock_monotonic_ns() - start_ns < limit_s * NS_PER_S;
}

void live_peer_address(const struct live *live, server_id id, char address[ADDRESS_SIZE])
{
    char value[WORD_SIZE];
    (void)snprintf(address, ADDRESS_SIZE, "%s",
                   live->leader != NULL ? member_field(live->leader, id, "peer=", value) : "");
}

enum error_code live_await_address(struct live *live, u32 position, const char *address,
                                   struct error *error)
{
    const struct target *target = &live->view.targets[position];
    u64 start_ns = clock_monotonic_ns();
    char value[WORD_SIZE];
    do {
        live_refresh(live);
        if (target_is_valid(target) &&
            strcmp(member_field(target, target->id, "peer=", value), address) == 0)
            return ERROR_NONE;
    } while (may_retry(start_ns, LEADER_WAIT_S));
    return error_set(error, ERROR_BUSY,
                     "server %u has not received its address %s within %d s. See raftctl why, and "
                     "then repeat this command",
                     target->id, address, LEADER_WAIT_S);
}

enum error_code live_await_leader(struct live *live, struct error *error)
{
    u64 start_ns = clock_monotonic_ns();
    do {
        live_refresh(live);
        if (live->leader != NULL)
            return ERROR_NONE;
    } while (!live_rejects_password(live) && may_retry(start_ns, LEADER_WAIT_S));
    for (u32 i = 0; i < live->view.target_count; i++) {
        const struct target *target = &live->view.targets[i];
        if (!target_is_valid(target))
            return error_set(error, ERROR_UNAVAILABLE,
                             "this machine finds no leader (%s: %s). See raftctl why, and check "
                             "the firewall. Then repeat this command",
                             target->address, target->trouble);
    }
    return error_set(error, ERROR_UNAVAILABLE,
                     "the cluster has no leader. See raftctl why, and then repeat this command");
}

/* The leader must have recorded a new address before the next server moves. */
static bool has_rejoined(const struct live *live, u32 position)
{
    const struct member *member =
        &live->deployment->settings.values.configuration.members[position];
    const struct target *target = &live->view.targets[position];
    const struct target *leader = live->leader;
    char value[WORD_SIZE];
    if (leader == NULL || !target_is_valid(target) || target->leader != leader->answered_id)
        return false;
    const char *installed = live->installed_addresses[position];
    if (installed[0] != '\0' && strcmp(installed, member->client_address) != 0 &&
        strcmp(member_field(leader, member->id, "client=", value), member->client_address) != 0)
        return false;
    return answers_leader(target, leader) &&
           (!live_is_voter(live, member->id) || is_voting(target));
}

enum error_code live_await_server(struct live *live, u32 position, struct error *error)
{
    u64 start_ns = clock_monotonic_ns();
    do {
        live_refresh(live);
        if (has_rejoined(live, position))
            return ERROR_NONE;
    } while (may_retry(start_ns, SERVER_WAIT_S));
    return error_set(error, ERROR_BUSY,
                     "server %u has not caught up within %d s. See raftctl why, and then repeat "
                     "this command",
                     live->view.targets[position].id, SERVER_WAIT_S);
}

enum error_code live_ask_leader(struct live *live, const char *const *words, struct error *error)
{
    struct answer *reply = NULL;
    enum error_code code = live_await_leader(live, error);
    if (code == ERROR_NONE)
        code = ask_at(live, live->leader->address, REPLY_NS, words, &reply, error);
    answer_free(reply);
    return code;
}

enum error_code live_set_password(struct live *live, bool alone, struct error *error)
{
    const struct deployment *deployment = live->deployment;
    char rule[sizeof(deployment->password) + 1];
    (void)snprintf(rule, sizeof(rule), ">%s", deployment->password);
    const char *const words[] = {
        "ACL", "SETUSER", "default", alone ? "resetpass" : rule, alone ? rule : NULL, NULL};
    if (live_ask_leader(live, words, error) != ERROR_NONE)
        return error_add(error, "set the password");
    live_use_password(live, deployment->password);
    return ERROR_NONE;
}

u32 live_password_count(const struct live *live)
{
    static const char *const words[] = {"ACL", "GETUSER", "default", NULL};
    struct answer *reply = NULL;
    struct error ignored;
    u32 count = 0;
    if (live->leader != NULL &&
        ask_at(live, live->leader->address, REPLY_NS, words, &reply, &ignored) == ERROR_NONE &&
        reply->count > 3) {
        /* "flags", its list and the items of that, "passwords", and its list. */
        count = reply->items[3 + reply->items[1].count].count;
    }
    answer_free(reply);
    return count;
}

/* An empty store accepts one write under any memory limit, so this makes two. */
static enum error_code write_and_read(struct caller *connection, struct error *error)
{
    char key[80];
    (void)snprintf(key, sizeof(key), "mailraft:deploy-probe:%" PRIx64 "-%x", clock_wall_ns(),
                   (unsigned)getpid());
    const char *const set[] = {"SET", key, key, "NX", "EX", "60", NULL};
    char second[sizeof(key) + 2];
    (void)snprintf(second, sizeof(second), "%s-2", key);
    const char *const set_second[] = {"SET", second, key, "NX", "EX", "60", NULL};
    const char *const get[] = {"GET", key, NULL};
    const char *const delete[] = {"DEL", key, second, NULL};
    struct answer *reply = NULL;
    struct error later;
    enum error_code code = ask(connection, set, &reply, error);
    bool has_written = code == ERROR_NONE;
    if (code == ERROR_NONE)
        code = ask(connection, set_second, &reply, error);
    if (code == ERROR_NONE)
        code = ask(connection, get, &reply, error);
    if (code == ERROR_NONE && strcmp(reply->text, key) != 0)
        code = error_set(error, ERROR_UNAVAILABLE, "a read did not return what was written");
    if (code == ERROR_NONE)
        code = ask(connection, delete, &reply, error);
    else if (has_written && reply != NULL)
        (void)ask(connection, delete, &reply, &later);
    answer_free(reply);
    return code;
}

static enum error_code probe_once(const struct live *live, const char *address, server_id id,
                                  struct error *error)
{
    struct caller *connection = NULL;
    struct answer *reply = NULL;
    struct target reached = {0};
    char cluster_id[WORD_SIZE];
    enum error_code code = connect_to(live, address, REPLY_NS, &connection, error);
    if (code == ERROR_NONE)
        code = ask(connection, info_words, &reply, error);
    if (code == ERROR_NONE) {
        target_take_info(&reached, reply->text);
        if (strcmp(info_value(&reached, "raft_cluster_id", cluster_id),
                   live->deployment->settings.values.cluster_id) != 0)
            code = error_set(error, ERROR_UNAVAILABLE, "it leads to another cluster");
        else if (id != SERVER_NONE && reached.answered_id != id)
            code = error_set(error, ERROR_BUSY, "it sends no client to server %u", id);
        else
            code = write_and_read(connection, error);
    }
    memory_free(reached.info);
    answer_free(reply);
    caller_end(connection);
    return code;
}

enum error_code live_probe(const struct live *live, const char *address, server_id id, u64 wait_s,
                           struct error *error)
{
    u64 start_ns = clock_monotonic_ns();
    do {
        enum error_code code = ERROR_BUSY;
        for (u32 i = 0; code == ERROR_BUSY && i < live->view.target_count; i++)
            code = probe_once(live, address, id, error);
        if (code == ERROR_NONE) {
            error_clear(error);
            return code;
        }
        /* Clients are refused meanwhile, and only a new limit that is on its way can help. */
        if (strncmp(error->text, "OOM", 3) == 0)
            wait_s = u64_min(wait_s, FULL_WAIT_S);
    } while (may_retry(start_ns, wait_s));
    error->code = ERROR_UNAVAILABLE;
    return error_add(error, "%s", address);
}
