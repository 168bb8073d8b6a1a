/* users.c - keeps the connections in step with the cluster's users: protected mode, a new table,
 * and the first password. */
#include "server/clients/commands/commands.h"
#include "server/clients/connection/transaction.h"
#include "server/clients/port/port.h"

enum { SEED_AGAIN_MS = 1000 };

static const struct kv_argument default_name = {(const u8 *)"default", 7};

bool users_are_protected(const struct clients *clients)
{
    return clients->access.is_open &&
           atomic_load_explicit(&clients->users.is_protected, memory_order_relaxed);
}

const char *users_refuse_remote(struct clients *clients)
{
    REPORT_LIMITED(
        clients->report, &clients->lines.denials, REPORT_WARN, "clients",
        "remote client refused: no password is set (requirepass) and protected-mode is on");
    return "-DENIED This server is in protected mode: no password is set, so it accepts loopback "
           "connections only. Set requirepass in its cluster.conf or, on a trusted network only, "
           "protected-mode no.\r\n";
}

bool users_keep_out(struct clients *clients, int fd)
{
    if (!users_are_protected(clients))
        return false;
    struct sockaddr_storage peer;
    if (!sockets_address(fd, true, &peer)) { /* it was reset before it was accepted */
        sockets_close(fd);
        return true;
    }
    if (hosts_is_local(&peer))
        return false;
    const char *error = users_refuse_remote(clients);
    (void)sockets_send(fd, error, strlen(error));
    sockets_close(fd);
    return true;
}

/* ---- a new table of users ---- */

/* A subscription ends if the new table may not allow it. */
static void follow(struct clients *clients, struct connection *connection)
{
    const struct kv_user *before = connection->user;
    if (before == NULL || before == access_guest(&clients->access))
        return;
    const struct login *login = &connection->login;
    const struct kv_user *now = access_follow(&clients->access, before, &login->password);
    connection->user = now;
    if (now != NULL && !login->is_confirmed &&
        access_admit(&clients->access, &now->name, &login->password) != now)
        connection->user = NULL;
    if (connection->user != NULL && kv_user_keeps_rights(before, now))
        return;
    if (connection->transaction != NULL)
        connection->transaction->spoilt = true;
    if (now == NULL || connection_is_streaming(connection) || tracking_is_broadcast(connection))
        port_close(clients, connection, END_USER_REVOKED);
    else if (connection->user == NULL)
        bounds_note(clients, connection); /* starts the timeout for AUTH */
}

void users_take(struct clients *clients)
{
    struct kv_users_board *board = clients->options.logins.users;
    if (board == NULL || atomic_load(&board->changes) == clients->access.changes)
        return;
    struct kv_users *before = access_take(&clients->access, board);
    if (before == NULL)
        return;
    struct connection *next;
    for (struct connection *at = clients->connections; at != NULL; at = next) {
        next = at->next;
        follow(clients, at);
    }
    kv_users_release(before);
    REPORT(clients->report, REPORT_INFO, "clients", "ACL table applied index=%llu users=%u",
           (unsigned long long)clients->access.users->revision, clients->access.users->count);
}

/* ---- requirepass becomes the cluster's ---- */

int users_timeout_ms(struct clients *clients)
{
    bool seeds = clients->options.logins.password.is_set && !clients->access.is_of_log &&
                 clients->options.logins.users != NULL && clients->service.period == PERIOD_NONE &&
                 !service_is_stopped(&clients->service);
    return seeds ? SEED_AGAIN_MS / 4 : -1;
}

void users_seed(struct clients *clients)
{
    if (users_timeout_ms(clients) < 0 || service_is_stalled(&clients->service) ||
        clients->now_ns < clients->users.seed_ns)
        return;
    dispatch_take_members(clients);
    if (clients->configuration.feature < FEATURE_USERS)
        return;
    clients->users.seed_ns = clients->now_ns + SEED_AGAIN_MS * NS_PER_MS;
    const struct kv_user *user = kv_users_find(clients->access.users, &default_name);
    char texts[2][KV_PASSWORD_TEXT_SIZE + 2] = {"#", "#"};
    struct kv_argument words[4] = {{(const u8 *)"seed", 4}, default_name};
    u32 count = 2;
    for (u32 i = 0; i < user->password_count && i < ARRAY_LENGTH(texts); i++) {
        kv_password_format(&user->passwords[i], texts[i] + 1);
        words[count++] = (struct kv_argument){(const u8 *)texts[i], 1 + KV_PASSWORD_TEXT_SIZE};
    }
    /* The result shows in the table of users. */
    submit_without_reply(clients, COMMAND_WRITE, users_encode(clients, words, count));
}
