/* admission.c - see admission.h. */
#include "server/clients/port/admission.h"

enum {
    DESCRIPTORS_KEPT = 128,      /* for peers, files, the port itself and the reserve */
    ADMIN_CONNECTIONS_MAX = 128, /* few enough to fit an embedding program's open file limit */
    CHECK_INTERVAL_MS = 500,
    RESERVE_IDLE_S = 2
};

void admission_follow_limit(struct clients *clients)
{
    struct admission *admission = &clients->port->admission;
    u32 configured = clients->tunables.connections_max;
    if (configured == admission->configured)
        return;
    admission->configured = configured;
    u64 wanted =
        clients->options.admin_only ? u64_min(configured, ADMIN_CONNECTIONS_MAX) : configured;
    u64 descriptors = sockets_obtain_descriptors(wanted + DESCRIPTORS_KEPT);
    u64 kept = descriptors == wanted + DESCRIPTORS_KEPT
                   ? DESCRIPTORS_KEPT
                   : u64_min(DESCRIPTORS_KEPT, descriptors - descriptors / 2);
    clients->connection_limit = (u32)u64_min(wanted, descriptors - kept);
    admission->reserve_max = (u32)(ADMISSION_RESERVE_MAX * kept / DESCRIPTORS_KEPT);
    if (clients->connection_limit < wanted)
        REPORT(clients->report, REPORT_WARN, "clients",
               "the limit on open files allows %u clients instead of %u", clients->connection_limit,
               (u32)wanted);
}

/* ---- the reserve ---- */

bool admission_is_full(const struct clients *clients)
{
    u32 count = clients->connection_count + clients->gateway_link_count;
    return count - clients->port->admission.reserve_count >= clients->connection_limit;
}

void admission_refuse(struct clients *clients, struct connection *connection)
{
    clients->counters.rejected++;
    connection_reply(connection, (const u8 *)ADMISSION_ERROR, strlen(ADMISSION_ERROR));
    connection_end(connection, END_CLIENT_LIMIT);
}

/* A client that has sent commands would take an error for the reply to its next one. */
static void dismiss(struct clients *clients, struct connection *connection)
{
    if (connection->commands == 0 && !connection_has_ended(connection) &&
        connection->replies.tls == NULL) {
        admission_refuse(clients, connection);
        (void)connection_send(connection);
    }
    port_close(clients, connection, END_CLIENT_LIMIT);
}

bool admission_make_room(struct clients *clients)
{
    const struct admission *admission = &clients->port->admission;
    if (!admission_is_full(clients) || admission->reserve_count < admission->reserve_max)
        return true;
    for (u32 i = 0; i < admission->reserve_count; i++) {
        if (admission->reserve[i]->commands == 0) {
            dismiss(clients, admission->reserve[i]);
            return true;
        }
    }
    return false;
}

void admission_enter(struct clients *clients, struct connection *connection)
{
    struct admission *admission = &clients->port->admission;
    connection->is_reserved = admission_is_full(clients);
    if (!connection->is_reserved)
        return;
    ASSERT(admission->reserve_count < ADMISSION_RESERVE_MAX);
    admission->reserve[admission->reserve_count++] = connection;
}

void admission_forget(struct admission *admission, struct connection *connection)
{
    if (!connection->is_reserved)
        return;
    u32 kept = 0;
    for (u32 i = 0; i < admission->reserve_count; i++)
        if (admission->reserve[i] != connection)
            admission->reserve[kept++] = admission->reserve[i];
    admission->reserve_count = kept;
    connection->is_reserved = false;
}

bool admission_promote(struct clients *clients, struct connection *connection)
{
    if (!admission_is_full(clients))
        admission_forget(&clients->port->admission, connection);
    return !connection->is_reserved;
}

/* ---- idle connections ---- */

/* Counts from the first check that found it idle, so the command path keeps no time for this. */
static bool has_been_idle(const struct clients *clients, struct connection *connection, u32 seconds)
{
    if (connection->blocked != NULL || connection_is_streaming(connection) ||
        !connection_is_quiet(connection)) {
        connection->idle.since_ns = 0;
        return false;
    }
    struct connection_progress progress = connection_progress(connection);
    if (connection->idle.since_ns == 0 ||
        connection->idle.bytes != progress.received + progress.sent) {
        connection->idle.since_ns = clients->now_ns;
        connection->idle.bytes = progress.received + progress.sent;
    }
    return clients->now_ns - connection->idle.since_ns >= seconds * NS_PER_S;
}

static bool has_checks(const struct clients *clients)
{
    return clients->port->admission.reserve_count > 0 ||
           (clients->tunables.idle_timeout_s > 0 && clients->connections != NULL);
}

void admission_work(struct clients *clients)
{
    struct admission *admission = &clients->port->admission;
    if (!has_checks(clients) || clients->now_ns < admission->next_check_ns)
        return;
    admission->next_check_ns = clients->now_ns + CHECK_INTERVAL_MS * NS_PER_MS;
    u32 timeout_s = clients->tunables.idle_timeout_s;
    for (struct connection *at = clients->connections, *next; at != NULL; at = next) {
        next = at->next;
        if (at->is_reserved && !admission_promote(clients, at)) {
            if (has_been_idle(clients, at, RESERVE_IDLE_S))
                dismiss(clients, at);
        } else if (timeout_s > 0 && has_been_idle(clients, at, timeout_s)) {
            clients->counters.idle++;
            port_close(clients, at, END_IDLE);
        }
    }
}

int admission_timeout_ms(struct clients *clients)
{
    u64 due_ns = clients->port->admission.next_check_ns;
    return has_checks(clients) ? poller_timeout_ms(due_ns, clients->now_ns) : -1;
}
