/* login.c - see login.h. */
#include "server/clients/requests/login.h"

#include "common/memory.h"

/* By name, because the table of users can change in the meantime. */
struct saved_login {
    struct digest password;
    u32 name_size;
    u8 name[KV_USER_NAME_MAX];
};

void login_begin(struct connection *connection, const struct kv_user *user,
                 const struct digest *password)
{
    connection->user = user;
    connection->login = (struct login){0};
    if (password != NULL)
        connection->login.password = *password;
}

void login_save(struct connection *connection)
{
    const struct kv_user *user = connection->user;
    if (connection->saved_login != NULL)
        return;
    struct saved_login *saved = connection->saved_login = memory_alloc_zero(1, sizeof(*saved));
    saved->password = connection->login.password;
    if (user != NULL) {
        saved->name_size = user->name.size;
        memcpy(saved->name, user->name.data, user->name.size);
    }
}

void login_end_transaction(struct clients *clients, struct connection *connection,
                           bool was_executed)
{
    struct saved_login *saved = connection->saved_login;
    if (saved != NULL && !was_executed) {
        const struct kv_argument name = {saved->name, saved->name_size};
        login_begin(connection, access_admit(&clients->access, &name, &saved->password),
                    &saved->password);
        if (connection->user == NULL)
            bounds_note(clients, connection); /* starts the timeout for AUTH */
    }
    memory_free(saved);
    connection->saved_login = NULL;
}

bool login_has_caught_up(struct clients *clients)
{
    if (clients->options.users == NULL)
        return true;
    if (!clients->users.were_current && !clients->stopping) {
        struct server_status status = {0};
        status_take_stalled(clients->options.liveness, clients->now_ns, &status);
        /* The session of this start is registered by an entry that was appended after it. */
        clients->users.were_current =
            status.raft_session != 0 && clients->options.users->changes == clients->access.changes;
    }
    return clients->users.were_current;
}

/* "require" does not count: it exposes nothing, and a server may need it to reach its peers. */
static bool is_config_set(const struct kv_argument *arguments, u32 count, const char *key)
{
    if (count < 4 || !kv_word_is(&arguments[0], "config") || !kv_word_is(&arguments[1], "set"))
        return false;
    for (u32 i = 2; i + 1 < count; i += 2)
        if (kv_word_is(&arguments[i], key) && !kv_word_is(&arguments[i + 1], "require"))
            return true;
    return false;
}

static bool is_broadcast_tracking(const struct kv_argument *arguments, u32 count)
{
    if (count < 4 || !kv_word_is(&arguments[0], "client") || !kv_word_is(&arguments[1], "tracking"))
        return false;
    for (u32 i = 3; i < count; i++)
        if (kv_word_is(&arguments[i], "bcast"))
            return true;
    return false;
}

/* These cover the cluster only once this server has caught up (fan_out.h). They must also work
 * while it cannot. */
static bool delays_fan_out(struct clients *clients, const struct kv_argument *arguments, u32 count)
{
    static const char *const names[] = {"list", "kill", "unblock"};
    return clients->options.mode == REDIS_MODE_STANDALONE && count > 1 &&
           kv_word_is(&arguments[0], "client") &&
           kv_word_index(&arguments[1], names, ARRAY_LENGTH(names)) < ARRAY_LENGTH(names) &&
           clients->configuration.feature >= FEATURE_VOLUME &&
           clients->shedding.failing_since_ns == 0 && !login_has_caught_up(clients);
}

bool login_is_due(struct clients *clients, const struct connection *connection,
                  const struct local_command *local, const struct kv_argument *arguments, u32 count)
{
    if (clients->options.users == NULL || connection->user == NULL ||
        (connection->is_sentinel && connection->user == access_guest(&clients->access)))
        return false;
    /* Passwords are translated into the salted digests of the table, which must be current. */
    if (local != NULL && count > 2 && strcmp(local->name, "acl") == 0 &&
        kv_word_is(&arguments[1], "setuser"))
        return true;
    if (connection->login.is_confirmed || access_is_rescuer(&clients->access, connection->user))
        return false;
    if (local == NULL || is_config_set(arguments, count, "maxmemory")) /* a replicated write */
        return true;
    if (is_config_set(arguments, count, "notify-keyspace-events")) /* likewise */
        return true;
    if (!connection->is_sentinel && delays_fan_out(clients, arguments, count))
        return true;
    if (is_broadcast_tracking(arguments, count)) /* it reveals key names */
        return clients->access.guarded || !login_has_caught_up(clients);
    /* These decide where data is sent and who can read it in transit. */
    if (is_config_set(arguments, count, "dial") || is_config_set(arguments, count, "peer-tls") ||
        is_config_set(arguments, count, "client-tls"))
        return clients->access.guarded || !login_has_caught_up(clients);
    if (command_has(local, LOCAL_NO_DATA) ||
        access_right_of(&local->access, arguments + 1, count - 1) == 0)
        return false;
    if (clients->access.guarded)
        return true;
    return !command_has(local, LOCAL_APPLIED_DATA) &&
           !(command_has(local, LOCAL_OWN_DATA) && login_has_caught_up(clients));
}

static bool is_error(const u8 *reply, size_t size, const char *text)
{
    return size > strlen(text) && reply[0] == '-' && memcmp(reply + 1, text, strlen(text)) == 0;
}

/* Always a definite failure: the client's own command was not submitted. */
static enum command_failure failure_of(const u8 *reply, size_t size)
{
    static const enum command_failure known[] = {COMMAND_NO_LEADER, COMMAND_BUSY,
                                                 COMMAND_STOPPING,  COMMAND_STALLED,
                                                 COMMAND_BEHIND,    COMMAND_DIVERGED};
    for (size_t i = 0; i < ARRAY_LENGTH(known); i++)
        if (is_error(reply, size, failure_words(known[i])))
            return known[i];
    return size == 0 ? COMMAND_STALLED : COMMAND_LEADER_LOST;
}

static void take_reply(struct completion *completion)
{
    struct connection *connection = completion->connection;
    const u8 *reply = completion->value;
    size_t size = completion->size;
    struct login *login = &connection->login;
    login->version = -1;
    bool is_number =
        size > 3 && reply[0] == ':' && kv_number_parse(reply + 1, size - 3, &login->version);
    /* An older leader does not know the probe, and one from before users not even the barrier. */
    if (is_number || is_error(reply, size, "ERR the bytes are no command")) {
        login->stage = login->stage == LOGIN_IDLE ? LOGIN_VERSION : LOGIN_CURRENT;
        return;
    }
    login->stage = LOGIN_FAILED;
    login->failure = failure_of(reply, size);
    login->failed_at = connection->received;
}

enum login_result login_advance(struct clients *clients, struct connection *connection)
{
    struct login *login = &connection->login;
    const struct access *access = &clients->access;
    i64 own = kv_users_version(access->is_of_log ? access->users : NULL);
    if (login->stage == LOGIN_CURRENT || (login->stage == LOGIN_VERSION && login->version == own)) {
        login->stage = LOGIN_IDLE;
        login->is_confirmed = true;
        clients->users.were_current = true;
        return LOGIN_CONFIRMED;
    }
    if (login->stage == LOGIN_FAILED && login->failed_at == connection->received)
        return LOGIN_UNAVAILABLE;
    struct span body = {0}; /* an empty read is a barrier */
    if (login->stage != LOGIN_VERSION) {
        body = submit_probe_body(clients);
        login->stage = LOGIN_IDLE;
    }
    static const struct continuation then = {.resume = take_reply};
    submit(clients, connection,
           &(struct submission){.class = COMMAND_READ, .body = body, .then = &then});
    return LOGIN_PENDING;
}
