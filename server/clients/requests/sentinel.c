/* sentinel.c - see sentinel.h. */
#include "server/clients/requests/sentinel.h"

#include "server/clients/requests/locations.h"
#include "server/clients/requests/master_switch.h"
#include "server/clients/requests/submit.h"

enum { CHECK_INTERVAL_MS = 100 };
/* Longer than a drain with the default stop-grace. */
enum { EVENT_DELAY_MS = 2000 };

bool sentinel_note_event(struct sentinel *sentinel, const struct mailraft_event *event)
{
    if (event->kind == MAILRAFT_EVENT_TERM || event->kind == MAILRAFT_EVENT_LEADER)
        atomic_store(&sentinel->term, event->term);
    if (event->kind == MAILRAFT_EVENT_LEADER)
        atomic_store(&sentinel->leader, (server_id)event->now);
    else if (event->kind == MAILRAFT_EVENT_DIVERGED)
        atomic_store(&sentinel->diverged, event->now == MAILRAFT_DIVERGENCE_MINORITY);
    else
        return false;
    return true;
}

/* The leader, provided that this server can serve clients. */
static server_id reachable_leader(const struct clients *clients)
{
    const struct sentinel *sentinel = &clients->sentinel;
    return service_is_stalled(&clients->service) || atomic_load(&sentinel->diverged)
               ? SERVER_NONE
               : atomic_load(&sentinel->leader);
}

static void append_address(struct buffer *text, const char *address)
{
    char host[ADDRESS_SIZE];
    u32 port = 0;
    address_split(address, host, &port);
    buffer_append_format(text, " %s %u", host, port);
}

/* Consumes `text`. */
static void publish(struct clients *clients, const char *name, struct buffer *text)
{
    const struct kv_argument channel = {(const u8 *)name, (u32)strlen(name)};
    const struct kv_argument message = {text->data, (u32)text->size};
    (void)pubsub_deliver(&clients->feeds.sentinel_pubsub, &channel, &message, false);
    buffer_deinit(text);
}

static void publish_master(struct clients *clients, const char *channel)
{
    struct buffer text;
    buffer_init(&text);
    buffer_append_format(&text, "master %s", clients->options.sentinel.name);
    append_address(&text, clients->sentinel.address);
    publish(clients, channel, &text);
}

static void publish_switch(struct clients *clients, const char *from, const char *to)
{
    struct buffer text;
    buffer_init(&text);
    buffer_append_string(&text, clients->options.sentinel.name);
    append_address(&text, from);
    append_address(&text, to);
    publish(clients, "+switch-master", &text);
}

static void publish_replica(struct clients *clients, const char *address)
{
    struct buffer text;
    buffer_init(&text);
    buffer_append_format(&text, "slave %s", address);
    append_address(&text, address);
    buffer_append_format(&text, " @ %s", clients->options.sentinel.name);
    append_address(&text, clients->sentinel.address);
    publish(clients, "+slave", &text);
}

static void publish_delayed_events(struct clients *clients)
{
    struct sentinel *sentinel = &clients->sentinel;
    if (sentinel->settles_ns == 0 || clients->now_ns < sentinel->settles_ns)
        return;
    bool is_down = sentinel->down_since_ns != 0;
    if (is_down != sentinel->is_down_published)
        publish_master(clients, is_down ? "+sdown" : "-sdown");
    if (sentinel->replaced[0] != '\0')
        publish_replica(clients, sentinel->replaced);
    sentinel->is_down_published = is_down;
    sentinel->replaced[0] = '\0';
    sentinel->settles_ns = 0;
}

/* With `redirect`, the old leader serves nothing, so its clients must leave at once. */
static void delay_events(struct clients *clients)
{
    struct sentinel *sentinel = &clients->sentinel;
    bool waits = sentinel->in_use && !clients->options.redirect;
    if (sentinel->master != SERVER_NONE)
        sentinel->settles_ns = clients->now_ns + (waits ? EVENT_DELAY_MS * NS_PER_MS : 0);
}

void sentinel_greet_peers(struct clients *clients)
{
    static const struct kv_argument hello = {(const u8 *)SENTINEL_HELLO,
                                             sizeof(SENTINEL_HELLO) - 1};
    if (!service_is_stopped(&clients->service))
        pubsub_send_to_peers(&clients->feeds.pubsub, &hello,
                             &(const struct kv_argument){hello.data, 0}, false);
}

/* Returns false if that must wait. */
static bool announce_switch(struct clients *clients, const struct member *leader)
{
    struct sentinel *sentinel = &clients->sentinel;
    enum master_switch_state state =
        leader->id != sentinel->master ? master_switch_advance(clients) : MASTER_SWITCH_FORCED;
    delay_events(clients);
    if (state == MASTER_SWITCH_PENDING)
        return false;
    publish_switch(clients, sentinel->address, leader->client_address);
    memcpy(sentinel->replaced, sentinel->address, ADDRESS_SIZE);
    sentinel->is_down_published = false;
    if (state == MASTER_SWITCH_RELEASED)
        sentinel->settles_ns = clients->now_ns;
    else if (clients->master_switch.began_ns != 0) /* the wait counts as part of the delay */
        sentinel->settles_ns -= clients->now_ns - clients->master_switch.began_ns;
    if (sentinel->in_use) /* the new master may have restarted since the last query */
        sentinel_greet_peers(clients);
    return true;
}

static void track_leader(struct clients *clients)
{
    struct sentinel *sentinel = &clients->sentinel;
    const struct member *leader =
        configuration_member(&clients->configuration, reachable_leader(clients));
    if (leader == NULL || leader->client_address[0] == '\0') {
        if (sentinel->down_since_ns != 0)
            return;
        master_switch_end(clients);
        sentinel->down_since_ns = clients->now_ns;
        delay_events(clients);
        return;
    }
    if (sentinel->master != SERVER_NONE && strcmp(sentinel->address, leader->client_address) != 0) {
        sentinel->down_since_ns = 0;
        if (!announce_switch(clients, leader))
            return;
    } else if (sentinel->down_since_ns != 0) {
        delay_events(clients);
    }
    master_switch_end(clients);
    if (sentinel->master == SERVER_NONE)
        clients->master_switch.first_ns = clients->now_ns;
    sentinel->master = leader->id;
    sentinel->down_since_ns = 0;
    memcpy(sentinel->address, leader->client_address, ADDRESS_SIZE);
}

void sentinel_refresh(struct clients *clients)
{
    dispatch_take_members(clients);
    track_leader(clients);
    publish_delayed_events(clients);
}

bool sentinel_defers_reply(struct clients *clients, const struct connection *connection)
{
    if (!connection->input.asks_master)
        return false;
    sentinel_refresh(clients);
    bool defers = master_switch_defers_queries(clients);
    clients->master_switch.has_deferred |= defers;
    return defers;
}

void sentinel_work(struct clients *clients)
{
    struct sentinel *sentinel = &clients->sentinel;
    if (sentinel->down_since_ns != 0 || sentinel->settles_ns != 0 ||
        sentinel->master != reachable_leader(clients))
        sentinel_refresh(clients);
    if (!clients->master_switch.has_deferred || master_switch_defers_queries(clients))
        return;
    clients->master_switch.has_deferred = false;
    for (struct connection *at = clients->connections; at != NULL; at = at->next) {
        if (!at->input.asks_master)
            continue;
        dispatch_resume(clients, at);
        push_schedule(&clients->feeds.push, at);
    }
}

int sentinel_timeout_ms(const struct clients *clients)
{
    return clients->sentinel.settles_ns != 0 && !service_is_stopped(&clients->service)
               ? CHECK_INTERVAL_MS
               : -1;
}
