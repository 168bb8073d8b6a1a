/* login.c - see login.h. */
#include "server/clients/requests/login.h"

#include "common/memory.h"
#include "server/clients/requests/checks.h"
#include "server/clients/requests/gateway_marks.h"
#include "server/clients/requests/publishing.h"
#include "server/clients/requests/revocation.h"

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
    connection->login = (struct login){.saved = connection->login.saved};
    if (password != NULL)
        connection->login.password = *password;
}

void login_save(struct connection *connection)
{
    const struct kv_user *user = connection->user;
    if (connection->login.saved != NULL)
        return;
    struct saved_login *saved = connection->login.saved = memory_alloc_zero(1, sizeof(*saved));
    saved->password = connection->login.password;
    if (user != NULL) {
        saved->name_size = user->name.size;
        memcpy(saved->name, user->name.data, user->name.size);
    }
}

void login_end_transaction(struct clients *clients, struct connection *connection,
                           bool was_executed)
{
    struct saved_login *saved = connection->login.saved;
    if (saved != NULL && !was_executed) {
        const struct kv_argument name = {saved->name, saved->name_size};
        login_begin(connection, access_admit(&clients->access, &name, &saved->password),
                    &saved->password);
    }
    if (saved != NULL && connection_is_lane(connection))
        gateway_end_transaction(connection, was_executed);
    memory_free(saved);
    connection->login.saved = NULL;
}

bool login_has_caught_up(struct clients *clients)
{
    if (clients->options.logins.users == NULL)
        return true;
    if (!clients->users.were_current && !service_is_stopped(&clients->service)) {
        struct server_status status = {0};
        status_take_stalled(clients->options.liveness, clients->now_ns, &status);
        /* The session of this start is registered by an entry that was appended after it. */
        clients->users.were_current =
            status.raft_session != 0 &&
            clients->options.logins.users->changes == clients->access.changes;
    }
    return clients->users.were_current;
}

bool login_may_receive(struct clients *clients)
{
    return login_has_caught_up(clients) && !revocation_stops_pubsub(clients);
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

static bool is_replicated_setting(const struct kv_argument *arguments, u32 count)
{
    return is_config_set(arguments, count, "maxmemory") ||
           is_config_set(arguments, count, "maxmemory-policy") ||
           is_config_set(arguments, count, "eviction-databases") ||
           is_config_set(arguments, count, "notify-keyspace-events");
}

/* These settings decide where data is sent and who can read it in transit. */
static bool reroutes(const struct kv_argument *arguments, u32 count)
{
    return is_config_set(arguments, count, "dial") || is_config_set(arguments, count, "peer-tls") ||
           is_config_set(arguments, count, "client-tls");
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

/* A check would last until the election ends, and so the subscriber would miss its result. */
static bool subscribes_to_sentinel(const struct connection *connection,
                                   const struct local_command *local)
{
    return connection->is_sentinel && strcmp(local->group, "pubsub") == 0;
}

/* These cover the cluster only once this server has caught up (fan_out.h). They must also work
 * while it cannot. */
static bool delays_fan_out(struct clients *clients, const struct kv_argument *arguments, u32 count)
{
    static const char *const names[] = {"list", "kill", "unblock"};
    return clients->options.mode == REDIS_MODE_STANDALONE && count > 1 &&
           kv_word_is(&arguments[0], "client") &&
           kv_word_index(&arguments[1], names, ARRAY_LENGTH(names)) < ARRAY_LENGTH(names) &&
           clients->configuration.feature >= FEATURE_VOLUME && !clients->service.failure.failed &&
           !login_has_caught_up(clients);
}

/* Whether an earlier confirmation covers the command. A transaction is checked at its EXEC. */
static bool stays_confirmed(const struct clients *clients, const struct connection *connection,
                            const struct local_command *local)
{
    if (!revocation_doubts_users(clients) || connection->transaction != NULL)
        return true;
    bool is_pubsub = local != NULL && strcmp(local->group, "pubsub") == 0 &&
                     !publishing_is_logged(clients, connection);
    return is_pubsub && !revocation_stops_pubsub(clients);
}

/* Whether the command administers only this server, and so must also work in an outage. */
static bool controls_server(struct clients *clients, const struct local_command *local,
                            const struct kv_argument *arguments, u32 count)
{
    if (local == NULL || count < 2 ||
        access_right_of(&local->access, arguments + 1, count - 1) != KV_MAY_ADMIN)
        return false;
    if (strcmp(local->name, "client") == 0)
        return !delays_fan_out(clients, arguments, count);
    if (strcmp(local->name, "config") != 0 || kv_word_is(&arguments[1], "get") ||
        is_replicated_setting(arguments, count))
        return false;
    if (reroutes(arguments, count))
        return !clients->access.guarded && login_has_caught_up(clients);
    return count != 4 || !is_config_set(arguments, count, "fault"); /* it ends an injected lag */
}

static bool is_outdated(const struct clients *clients)
{
    return clients->access.changes < clients->users.outdated_until;
}

bool login_is_waived(struct clients *clients, const struct connection *connection,
                     const struct local_command *local, const struct kv_argument *arguments,
                     u32 count)
{
    if (controls_server(clients, local, arguments, count))
        return !is_outdated(clients);
    if (clients->access.guarded || !command_has(local, LOCAL_OWN_DATA) ||
        !login_has_caught_up(clients))
        return false;
    bool needs_quorum = clients->tunables.sheds_clients && strcmp(local->group, "pubsub") == 0;
    return connection->login.is_confirmed ||
           (clients->service.failure.failed && !needs_quorum && !is_outdated(clients));
}

bool login_is_due(struct clients *clients, const struct connection *connection,
                  const struct local_command *local, const struct kv_argument *arguments, u32 count)
{
    if (clients->options.logins.users == NULL || connection->user == NULL ||
        (connection->is_sentinel && connection->user == access_guest(&clients->access)))
        return false;
    /* Passwords are translated into the salted digests of the table, which must be current. */
    if (local != NULL && count > 2 && strcmp(local->name, "acl") == 0 &&
        kv_word_is(&arguments[1], "setuser"))
        return true;
    if (access_is_rescuer(&clients->access, connection->user))
        return false;
    if (connection->login.is_confirmed && local != NULL && connection->transaction != NULL &&
        strcmp(local->name, "exec") == 0)
        return revocation_doubts_users(clients);
    if (connection->login.is_confirmed && stays_confirmed(clients, connection, local))
        return false;
    if (local == NULL || is_replicated_setting(arguments, count))
        return true;
    if (!connection->is_sentinel && delays_fan_out(clients, arguments, count))
        return true;
    if (is_broadcast_tracking(arguments, count)) /* it reveals key names */
        return clients->access.guarded || !login_has_caught_up(clients);
    if (controls_server(clients, local, arguments, count))
        return !connection->login.is_confirmed &&
               (is_outdated(clients) ||
                (revocation_doubts_users(clients) && !clients->service.failure.failed));
    if (reroutes(arguments, count))
        return true;
    if (command_has(local, LOCAL_NO_DATA) || subscribes_to_sentinel(connection, local) ||
        access_right_of(&local->access, arguments + 1, count - 1) == 0)
        return false;
    if (clients->access.guarded)
        return true;
    return !command_has(local, LOCAL_APPLIED_DATA) &&
           !login_is_waived(clients, connection, local, arguments, count);
}

static bool rejects(const struct access *access, const struct kv_argument *name,
                    const struct kv_argument *password)
{
    const struct digest digest = sha256_of(password->data, password->size);
    return access_admit(access, name, &digest) == NULL;
}

bool login_doubts_users(const struct clients *clients, const struct local_command *local,
                        const struct kv_argument *arguments, u32 count)
{
    static const struct kv_argument default_name = {(const u8 *)"default", 7};
    static const char *const readers[] = {"dryrun", "getuser", "list", "users"};
    const struct access *access = &clients->access;
    if (count < 2)
        return false;
    if (strcmp(local->name, "acl") == 0)
        return kv_word_index(&arguments[1], readers, ARRAY_LENGTH(readers)) < ARRAY_LENGTH(readers);
    if (strcmp(local->name, "auth") == 0)
        return count == 2 ? access->is_open || rejects(access, &default_name, &arguments[1])
                          : rejects(access, &arguments[1], &arguments[2]);
    if (strcmp(local->name, "client") == 0 && kv_word_is(&arguments[1], "kill"))
        for (u32 i = 2; i + 1 < count; i += 2)
            if (kv_word_is(&arguments[i], "user"))
                return kv_users_find(access->users, &arguments[i + 1]) == NULL;
    for (u32 i = 2; strcmp(local->name, "hello") == 0 && i + 2 < count; i += 2)
        if (kv_word_is(&arguments[i], "auth"))
            return rejects(access, &arguments[i + 1], &arguments[i + 2]);
    return false;
}

/* Stores the leader's version, or -1 if it is too old to know the probe. A leader from before users
 * does not know the barrier either. Returns false for any other reply. */
static bool read_version(const struct suspension *suspension, i64 *version)
{
    static const char unknown[] = "-ERR the bytes are no command";
    const struct buffer *reply = &suspension->result;
    *version = -1;
    if (reply->size > 3 && reply->data[0] == ':')
        return kv_number_parse(reply->data + 1, reply->size - 3, version);
    return reply->size > strlen(unknown) && memcmp(reply->data, unknown, strlen(unknown)) == 0;
}

/* Always definite, because the client's own command was not submitted. */
static struct command_outcome failure_of(struct command_outcome step)
{
    return step.failed && failure_is_definite(step.why) ? step
                                                        : outcome_of_failure(COMMAND_LEADER_LOST);
}

bool login_check_users(struct clients *clients, struct connection *connection)
{
    struct login *login = &connection->login;
    const struct suspension *suspension = connection->suspension;
    const struct access *access = &clients->access;
    if (login->checked_at == connection->input.received &&
        (login->check.failed || !revocation_doubts_users(clients)))
        return true;
    if (!suspension_checks_users(connection)) {
        /* All lanes of a gateway arrive at once, and may leave before their reads return. */
        if (connection_is_lane(connection) &&
            !checks_has_turn(clients, connection, LANE_READS, REPLY_SHORT))
            return false;
        suspension_submit(
            clients, connection, STEP_USERS_VERSION,
            (struct submission){.class = COMMAND_READ, .body = submit_probe_body(clients)});
        connection->suspension->received = connection->input.received;
        connection->suspension->began_ns = clients->now_ns;
        return false;
    }
    i64 version = -1;
    if (!read_version(suspension, &version)) {
        login->check = failure_of(suspension->outcome);
        login->checked_at = connection->input.received; /* these commands make no new attempt */
        return true;
    }
    if (suspension->step == STEP_USERS_VERSION &&
        version != kv_users_version(access->is_of_log ? access->users : NULL)) {
        clients->users.outdated_until = access->changes + 1;
        suspension_submit(clients, connection, STEP_USERS_BARRIER,
                          (struct submission){.class = COMMAND_READ}); /* an empty read */
        return false;
    }
    login->check = (struct command_outcome){0};
    login->checked_at = suspension->received;
    clients->users.were_current = true;
    clients->users.outdated_until = 0;
    revocation_note_check(clients, suspension->began_ns);
    return true;
}
