/* sentinel_client.c - finds the master as go-redis 9 does.
 *
 * It asks a sentinel whenever its pool opens a connection, and listens to +switch-master. As soon
 * as either names another master, it closes its connection to the old one, with commands in flight.
 */
#include <stdlib.h>

#include "tools/raftsim/port/app.h"

#define RETRY_NS (50 * NS_PER_MS)

/* The server of the last host name in the text; SERVER_NONE: it has none. */
static server_id named_server(const struct resp_value *text)
{
    static const char prefix[] = "sim-";
    server_id id = SERVER_NONE;
    for (size_t at = 0; at + strlen(prefix) < text->size; at++) {
        if (memcmp(text->text + at, prefix, strlen(prefix)) == 0) /* a CRLF follows the text */
            id = (server_id)strtoul((const char *)text->text + at + strlen(prefix), NULL, 10);
    }
    return id;
}

static void follow(struct app *app, server_id master)
{
    if (app->connection != NULL && app_server(app) != master)
        app_part(app, PARTING_SWITCH);
    if (app->connection == NULL)
        app->master = master;
}

/* Another thread of the application may need a new connection at any time. */
static void take_answer(struct sentinel_link *link, server_id master)
{
    struct app *app = link->app;
    link->asked_ns = 0;
    link->next_query_ns = apps_now_ns(app->apps) + rng_range(&app->apps->rng, 1, 2 * NS_PER_S);
    if (master != SERVER_NONE)
        follow(app, master);
    else
        link->client.ending = ENDING_CLOSE; /* it tries the next sentinel */
    resp_client_wake(&link->client, 0);
}

static void take(struct resp_client *client, struct resp_cursor reply)
{
    struct sentinel_link *link = CONTAINER_OF(client, struct sentinel_link, client);
    const struct resp_value whole = {.text = reply.at, .size = (size_t)(reply.end - reply.at)};
    if (resp_is_push(reply))
        follow(link->app, named_server(&whole));
    else if (reply.at[0] == '-' || client->ending != ENDING_NONE) /* it may not be subscribed */
        take_answer(link, SERVER_NONE);
    else if (link->setup_replies > 0)
        link->setup_replies--;
    else
        take_answer(link, reply.at[0] == '*' ? named_server(&whole) : SERVER_NONE);
}

static void moved(struct resp_client *client)
{
    app_wake(CONTAINER_OF(client, struct sentinel_link, client)->app, 0);
}

static void destroy(struct resp_client *client)
{
    sim_free(CONTAINER_OF(client, struct sentinel_link, client));
}

static void connect_to_any(struct app *app)
{
    static const struct resp_client_ops ops = {take, moved, destroy};
    struct apps *apps = app->apps;
    struct sentinel_link *link = sim_alloc_zero(1, sizeof(*link));
    if (!app_connect(app, &link->client, &ops,
                     cluster_pick(&apps->rng, apps->ports->cluster->members.all))) {
        sim_free(link);
        return;
    }
    link->client.socket.is_for_sentinel = true;
    buffer_append_string(&link->client.unsent, "SUBSCRIBE +switch-master\r\n");
    link->app = app;
    link->setup_replies = 2;
    app->sentinel = link;
}

static void ask(struct sentinel_link *link)
{
    link->asked_ns = apps_now_ns(link->app->apps);
    buffer_append_string(&link->client.unsent,
                         "SENTINEL get-master-addr-by-name " APP_MASTER_NAME "\r\n");
    resp_client_wake(&link->client, 0);
}

void sentinel_client_work(struct app *app)
{
    u64 now_ns = apps_now_ns(app->apps);
    struct sentinel_link *link = app->sentinel;
    if (link != NULL && link->asked_ns != 0 && now_ns >= link->asked_ns + APP_TIMEOUT_NS)
        resp_client_close(&link->client, false);
    if (link != NULL && link->client.is_closed)
        app->sentinel = NULL;
    if (app->sentinel == NULL && now_ns >= app->asks_from_ns) {
        app->asks_from_ns = now_ns + RETRY_NS;
        connect_to_any(app);
    }
    link = app->sentinel;
    if (link == NULL) {
        app_wake(app, app->asks_from_ns);
        return;
    }
    bool needs_master = app->connection == NULL && app->master == SERVER_NONE;
    if (link->asked_ns == 0 && link->client.ending == ENDING_NONE &&
        (needs_master || now_ns >= link->next_query_ns))
        ask(link);
    app_wake(app, link->asked_ns != 0 ? link->asked_ns + APP_TIMEOUT_NS : link->next_query_ns);
}
