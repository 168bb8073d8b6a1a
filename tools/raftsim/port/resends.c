/* resends.c - checks that no application writes twice, is overtaken by its own earlier write,
 * loses a job, or writes without its WATCH or MULTI.
 *
 * Each of these has one copy to blame, which took effect although the application had given up on
 * it. That copy needs one of the excuses in tally.h. They rest on what the simulator has injected
 * and seen on the wire, never on what a server reports. */
#include <stdlib.h>

#include "tools/raftsim/port/app.h"

/* The end of stop-timeout, which a server keeps for its last replies. */
#define STOP_RESERVE_NS (800 * NS_PER_MS)
/* After an election: for how long the old master tries to finish, and its peers wait for that. */
#define FINISH_NS (1400 * NS_PER_MS)
#define AWAIT_NS  (1500 * NS_PER_MS)
/* For the outcome of a pop; with a margin for fast clocks. */
#define OUTCOME_WAIT_NS (59 * NS_PER_S)

/* ---- tokens ---- */

/* The copy of the next token, which the cursor then follows; NULL: there is none. */
static struct copy *next_copy(const struct apps *apps, struct resp_cursor *cursor)
{
    for (; cursor->end - cursor->at >= APP_TOKEN_SIZE; cursor->at++) {
        const u8 *at = cursor->at;
        if (at[0] != '~' || at[1] != '@' || at[APP_TOKEN_SIZE - 1] != '@')
            continue;
        unsigned long id = strtoul((const char *)at + 2, NULL, 16);
        if (id >= 1 && id <= apps->copy_count) {
            cursor->at += APP_TOKEN_SIZE;
            return apps->copies[id];
        }
    }
    return NULL;
}

static struct copy *first_copy(const struct apps *apps, const u8 *bytes, size_t size)
{
    return next_copy(apps, &(struct resp_cursor){bytes, bytes + size});
}

/* A server sends what it has decided only after the round's sync, during which it may be frozen. */
static u64 round_began_ns(const struct sim_server *server)
{
    u64 now_ns = server->cluster->world.now_ns;
    if (server->server == NULL || server->server->loop_time.began_ns == 0) /* it has ended */
        return now_ns;
    return now_ns -
           (skewed_clock_local_ns(&server->clock, now_ns) - server->server->loop_time.began_ns);
}

void resends_note_passed_on(struct cluster *cluster, const u8 *commands, size_t size)
{
    const struct apps *apps = cluster->ports->apps;
    if (apps == NULL || size == 0)
        return;
    struct resp_cursor cursor = {commands, commands + size};
    for (struct copy *copy; (copy = next_copy(apps, &cursor)) != NULL;) {
        if (copy->passed_ns == 0)
            copy->passed_ns = round_began_ns(copy->connection->client.socket.port->server);
    }
}

/* ---- excuses ---- */

/* When the sentinels' wait for the old master has run out; 0: it has not. */
static u64 wait_ended_ns(struct cluster *cluster)
{
    server_id leader = cluster_leader(cluster);
    u64 elected_ns = cluster->checks.servers[leader].led_since_ns;
    bool has_passed = leader != SERVER_NONE && cluster->world.now_ns >= elected_ns + FINISH_NS;
    return has_passed ? u64_min(cluster->world.now_ns, elected_ns + AWAIT_NS) : 0;
}

/* A sentinel waits only while it is linked to the old master. */
static u64 release_ends_ns(const struct app_connection *connection)
{
    struct cluster *cluster = connection->app->apps->ports->cluster;
    struct sim_port *sentinel = connection->app->sentinel->client.socket.port;
    server_id master = connection->client.socket.port->server->id;
    if (sentinel->server->id != master && !port_links_are_connected(sentinel, master))
        return cluster->world.now_ns;
    return u64_max(wait_ended_ns(cluster), connection->replaced_ns);
}

void resends_note_return(struct apps *apps, server_id id, bool was_linked)
{
    struct cluster *cluster = apps->ports->cluster;
    server_id leader = cluster_leader(cluster);
    if (leader == SERVER_NONE || leader == id || (was_linked && wait_ended_ns(cluster) == 0))
        return;
    for (struct app *app = apps->all; app < apps->all + APP_COUNT; app++) {
        if (app_server(app) == id)
            app->connection->replaced_ns = cluster->world.now_ns;
    }
}

void resends_note_parting(struct app_connection *connection)
{
    const struct sim_port *port = connection->client.socket.port;
    connection->failed_ns = connection->app->apps->failed_ns[port->server->id];
    connection->is_beyond_stop =
        port->is_draining && connection->parted_ns + STOP_RESERVE_NS >= port->drain_ends_ns;
    if (connection->parting == PARTING_SWITCH)
        connection->release_ended_ns = release_ends_ns(connection);
}

static enum port_excuse excuse_for_close(const struct copy *copy)
{
    const struct app_connection *connection = copy->connection;
    if (connection->client.socket.port->is_draining &&
        (connection->is_beyond_stop || copy->has_pause))
        return EXCUSE_SLOW_PIPELINE;
    bool has_waited = connection->parted_ns >= copy->sent_ns + OUTCOME_WAIT_NS;
    return has_waited && connection->app->kind == APP_WORKER ? EXCUSE_WAIT_BOUND : EXCUSE_NONE;
}

/* For a WATCH or MULTI whose connection has ended before the transaction. */
static enum port_excuse excuse_for_opening(const struct copy *copy)
{
    const struct app_connection *connection = copy->connection;
    if (connection->parting == PARTING_TIMEOUT || connection->parting == PARTING_NO_ANSWER)
        return EXCUSE_CLIENT_TIMEOUT;
    if (connection->client.socket.closer == CLOSED_BY_EXIT &&
        connection->failed_ns >= copy->sent_ns)
        return EXCUSE_SERVER_FAILED;
    return connection->parting == PARTING_CLOSED ? excuse_for_close(copy) : EXCUSE_NONE;
}

static enum port_excuse excuse_of(const struct copy *copy)
{
    const struct app_connection *connection = copy->connection;
    if (copy->opening == copy)
        return excuse_for_opening(copy);
    if (copy->reply == COPY_TIMED_OUT && connection->app->kind == APP_WRITER)
        return EXCUSE_TIMEOUT_REPLY;
    if (connection->parting == PARTING_NONE || copy->passed_ns == 0 ||
        copy->reply == COPY_REFUSED || copy->reply == COPY_TIMED_OUT)
        return EXCUSE_NONE;
    if (copy->passed_ns <= connection->failed_ns)
        return EXCUSE_SERVER_FAILED;
    /* The server cannot know of the close while that is on its way. */
    bool precedes_close = copy->passed_ns <= connection->parted_ns + connection->app->latency_ns;
    switch (connection->parting) {
    case PARTING_CLOSED:
        return excuse_for_close(copy);
    case PARTING_TIMEOUT:
    case PARTING_NO_ANSWER:
        return precedes_close ? EXCUSE_CLIENT_TIMEOUT : EXCUSE_NONE;
    case PARTING_SWITCH:
        if (connection->release_ended_ns != 0 && precedes_close)
            return EXCUSE_SENTINEL_BOUND;
        return connection->replaced_ns != 0 ? EXCUSE_MISSED_SWITCH : EXCUSE_NONE;
    case PARTING_UNREADY:
    case PARTING_NONE:
        return EXCUSE_NONE;
    }
    UNREACHABLE();
}

static void blame(struct copy *copy, const char *property, const char *what)
{
    static const char *const partings[] = {[PARTING_NONE] = "stayed open",
                                           [PARTING_CLOSED] = "was closed by the server",
                                           [PARTING_TIMEOUT] = "timed out",
                                           [PARTING_NO_ANSWER] = "was cut at a silent server",
                                           [PARTING_UNREADY] = "was cut at an unready server",
                                           [PARTING_SWITCH] = "was dropped for a new master"};
    static const char *const replies[] = {[COPY_UNANSWERED] = "no reply",
                                          [COPY_SUCCEEDED] = "its reply",
                                          [COPY_TIMED_OUT] = "-TIMEOUT",
                                          [COPY_REFUSED] = "a refusal"};
    const struct app_connection *connection = copy->connection;
    const struct sim_port *port = connection->client.socket.port;
    struct apps *apps = connection->app->apps;
    enum port_excuse excuse = excuse_of(copy);
    if (copy->is_judged)
        return;
    copy->is_judged = true;
    if (excuse != EXCUSE_NONE) {
        apps->tally.excused[excuse]++;
        return;
    }
    PORT_FAIL(port, property,
              "after %s, %s: it got %s, and its connection %s (application %u at server %u; sent "
              "at %" PRIu64 " ms, forwarded or logged at %" PRIu64 ", left at %" PRIu64 ")",
              apps->incident, what, replies[copy->reply], partings[connection->parting],
              connection->app->number, port->server->id, copy->sent_ns / NS_PER_MS,
              copy->passed_ns / NS_PER_MS, connection->parted_ns / NS_PER_MS);
}

/* ---- effects ---- */

static bool has_ended(const struct copy *copy)
{
    return copy->reply != COPY_UNANSWERED || copy->connection->parting != PARTING_NONE;
}

void resends_note_end(struct copy *copy)
{
    if (copy->has_job && copy->reply != COPY_SUCCEEDED)
        blame(copy, "port: no application loses a job", "a pop took a job");
}

static void note_write(struct app *app, struct copy *copy)
{
    app->executed = sim_grow(app->executed, &app->executed_capacity, copy->command, sizeof(copy));
    struct copy *other = app->executed[copy->command];
    struct copy *earlier = other != NULL && other->id < copy->id ? other : copy;
    if (copy->command < app->newest_executed && earlier == copy && has_ended(copy))
        blame(copy, "port: no write follows its successor", "a write ran after a later one");
    else if (other != NULL)
        blame(earlier, "port: no application writes twice", "a write ran twice");
    if (other == NULL || earlier == other)
        app->executed[copy->command] = copy;
    app->newest_executed = (u32)u64_max(app->newest_executed, copy->command);
}

void resends_note_applied(struct apps *apps, const u8 *command, size_t size,
                          const struct buffer *reply)
{
    struct copy *copy = first_copy(apps, command, size);
    if (copy == NULL || reply->data[0] == '-')
        return;
    if (copy->opening != NULL) {
        if (copy->opening->connection != copy->connection)
            blame(copy->opening, "port: no application loses its WATCH or MULTI",
                  "a write ran without the command that began its transaction");
    } else if (copy->connection->app->kind == APP_WRITER) {
        note_write(copy->connection->app, copy);
    } else if (first_copy(apps, reply->data, reply->size) == NULL) {
        copy->passed_ns = 0; /* the queue was empty, so the port may try again */
    } else {
        copy->has_job = true;
        if (has_ended(copy))
            resends_note_end(copy);
    }
}
