/* revocation.c - see revocation.h. */
#include "server/clients/requests/revocation.h"

#include "server/clients/clients.h"
#include "server/clients/requests/submit.h"

enum { CHECKS_PER_LIMIT = 4 };

static u64 limit_ns(const struct clients *clients)
{
    return clients->tunables.election_ns + clients->tunables.leader_wait_ns;
}

/* From when on only a recent check can vouch for the table; UINT64_MAX: never. */
static u64 unconfirmed_from_ns(const struct clients *clients)
{
    u64 stale_ns = clients->service.stale_from_ns; /* first: the server stores it last */
    if (service_is_stopped(&clients->service) || clients->options.liveness == NULL)
        return stale_ns;
    return clients->users.checked_ns < clients->options.liveness->recovered_ns ? 0 : stale_ns;
}

bool revocation_doubts_users(const struct clients *clients)
{
    return clients->now_ns >= unconfirmed_from_ns(clients) &&
           clients->now_ns >= clients->users.checked_ns + limit_ns(clients);
}

bool revocation_stops_pubsub(const struct clients *clients)
{
    u64 leaderless_ns = clients->service.leaderless_ns;
    return clients->access.guarded && revocation_doubts_users(clients) &&
           (leaderless_ns == 0 || clients->service.sheds ||
            clients->now_ns > leaderless_ns + clients->tunables.election_ns);
}

void revocation_note_check(struct clients *clients, u64 submitted_ns)
{
    clients->users.checked_ns = u64_max(clients->users.checked_ns, submitted_ns);
}

/* ---- checks in the background ---- */

/* Thread: any. */
static void take_version(struct command_sink *sink, struct command *command, const u8 *value,
                         size_t size)
{
    struct clients *clients = CONTAINER_OF(sink, struct clients, users.sink);
    struct users_version version = {.asked_ns = command->arrived_ns};
    command_destroy(command);
    if (size <= 3 || value[0] != ':' || !kv_number_parse(value + 1, size - 3, &version.number))
        return;
    mutex_lock(&clients->shared.lock);
    clients->shared.leader_users = version;
    mutex_unlock(&clients->shared.lock);
    clients_wake(clients);
}

static void flush_nothing(struct command_sink *sink)
{
    (void)sink;
}

/* The checks begin before the doubt does, so that subscribers notice nothing. */
int revocation_timeout_ms(struct clients *clients)
{
    u64 from_ns = unconfirmed_from_ns(clients);
    if (from_ns == UINT64_MAX || !clients->access.guarded ||
        service_is_stalled(&clients->service) || clients->options.logins.users == NULL ||
        !clients->feeds.pubsub.has_subscribers)
        return -1;
    u64 due_ns = u64_max(from_ns - u64_min(from_ns, limit_ns(clients) / 2),
                         clients->users.asked_ns + limit_ns(clients) / CHECKS_PER_LIMIT);
    return poller_timeout_ms(due_ns, clients->now_ns);
}

void revocation_work(struct clients *clients)
{
    static const struct command_sink_ops ops = {.answer = take_version, .flush = flush_nothing};
    struct users_state *users = &clients->users;
    const struct access *access = &clients->access;
    if (users->asked_ns > users->checked_ns) {
        mutex_lock(&clients->shared.lock);
        const struct users_version version = clients->shared.leader_users;
        mutex_unlock(&clients->shared.lock);
        if (version.number == kv_users_version(access->is_of_log ? access->users : NULL))
            revocation_note_check(clients, version.asked_ns);
    }
    if (revocation_timeout_ms(clients) != 0)
        return;
    if (users->asked_ns == 0)
        users->sink.ops = &ops;
    users->asked_ns = clients->now_ns;
    submit_to_sink(clients, COMMAND_READ, submit_probe_body(clients), &users->sink);
}
