/* raft_events.c - see raft_events.h. */
#include "server/clients/push/raft_events.h"

#include "common/clock.h"
#include "common/memory.h"
#include "server/clients/commands.h"

static const char *const words[] = {
#define X(name, word, what) [MAILRAFT_EVENT_##name] = (word),
    MAILRAFT_EVENTS(X)
#undef X
};

void raft_events_init(struct raft_events *events)
{
    mutex_init(&events->lock);
}

void raft_events_deinit(struct raft_events *events)
{
    ASSERT(events->first == NULL);
    mutex_deinit(&events->lock);
}

/* ---- from the server ---- */

void clients_tell_event(struct clients *clients, const struct mailraft_event *event)
{
    struct raft_events *events = &clients->events;
    sentinel_note_event(clients, event);
    if ((atomic_load_explicit(&events->kinds, memory_order_relaxed) & 1U << event->kind) == 0)
        return;
    mutex_lock(&events->lock);
    bool first = events->count == 0;
    bool fits = events->count < RAFT_EVENTS_MAX;
    if (fits) {
        events->waiting[events->count] = *event;
        events->waiting[events->count++].time_ns = clock_monotonic_ns();
    }
    events->lost += !fits;
    mutex_unlock(&events->lock);
    if (first)
        clients_wake(clients);
}

/* ---- to clients ---- */

static void put_value(struct reply *reply, enum mailraft_event_kind kind, u64 value)
{
    static const char *const states[] = {[MAILRAFT_STATE_STOPPED] = "stopped",
                                         [MAILRAFT_STATE_FOLLOWER] = "follower",
                                         [MAILRAFT_STATE_CANDIDATE] = "candidate",
                                         [MAILRAFT_STATE_LEADER] = "leader"};
    if (kind == MAILRAFT_EVENT_STATE)
        reply_string(reply, states[value]);
    else
        reply_integer(reply, (i64)value);
}

/* Who hears that something was lost may have wanted none of it: nobody knows any more. */
static void tell(struct clients *clients, const struct mailraft_event *event)
{
    struct reply reply = {&clients->told, 3};
    u64 age_ns = clock_monotonic_ns() - event->time_ns;
    buffer_clear(reply.to);
    reply_array(&reply, 8);
    reply_string(&reply, "raft.events");
    reply_string(&reply, words[event->kind]);
    reply_integer(&reply, clients->options.self);
    reply_integer(&reply, event->server);
    reply_integer(&reply, (i64)event->term);
    put_value(&reply, event->kind, event->before);
    put_value(&reply, event->kind, event->now);
    reply_integer(&reply, (i64)((clock_wall_ns() - age_ns) / NS_PER_MS));
    for (const struct ear *ear = clients->events.first; ear != NULL; ear = ear->next) {
        if (event->kind == MAILRAFT_EVENT_LOST || (ear->kinds & 1U << event->kind) != 0)
            push_tell(clients, ear->connection, reply.to);
    }
}

void raft_events_work(struct clients *clients)
{
    struct raft_events *events = &clients->events;
    if (events->first == NULL)
        return;
    mutex_lock(&events->lock);
    u32 count = events->count;
    struct mailraft_event lost = {.kind = MAILRAFT_EVENT_LOST, .now = events->lost};
    struct mailraft_event *taken = count > 0 ? memory_alloc(count * sizeof(*taken)) : NULL;
    if (count > 0)
        memcpy(taken, events->waiting, count * sizeof(*taken));
    events->count = 0;
    events->lost = 0;
    mutex_unlock(&events->lock);
    for (u32 i = 0; i < count; i++)
        tell(clients, &taken[i]);
    if (lost.now > 0) {
        lost.term = taken[count - 1].term;
        lost.time_ns = taken[count - 1].time_ns;
        tell(clients, &lost);
    }
    memory_free(taken);
}

/* ---- who listens ---- */

static void note_kinds(struct raft_events *events)
{
    u32 kinds = 0;
    for (const struct ear *ear = events->first; ear != NULL; ear = ear->next)
        kinds |= ear->kinds;
    atomic_store_explicit(&events->kinds, kinds, memory_order_relaxed);
    if (kinds != 0)
        return;
    /* What waits was for those who listened so far. */
    mutex_lock(&events->lock);
    events->count = 0;
    events->lost = 0;
    mutex_unlock(&events->lock);
}

void raft_events_forget(struct clients *clients, struct connection *connection)
{
    struct ear *ear = connection->ear;
    if (ear == NULL)
        return;
    struct ear **at = &clients->events.first;
    while (*at != ear)
        at = &(*at)->next;
    *at = ear->next;
    connection->ear = NULL;
    memory_free(ear);
    note_kinds(&clients->events);
}

static void begin(struct clients *clients, struct connection *connection, u32 kinds)
{
    struct ear *ear = connection->ear;
    if (ear == NULL) {
        ear = memory_alloc_zero(1, sizeof(*ear));
        ear->connection = connection;
        ear->next = clients->events.first;
        clients->events.first = ear;
        connection->ear = ear;
    }
    ear->kinds = kinds;
    note_kinds(&clients->events);
}

/* RAFT.EVENTS [kind ...]: of these kinds from now on, or of all; RAFT.EVENTS off: of none. */
void command_run_raft_events(struct call *call)
{
    u32 kinds = call->count == 1 ? UINT32_MAX : 0;
    raft_events_work(call->clients); /* what was before is nothing to it */
    if (call->count == 2 && argument_is(&call->arguments[1], "off")) {
        raft_events_forget(call->clients, call->connection);
        reply_simple(&call->reply, "OK");
        return;
    }
    for (u32 i = 1; i < call->count; i++) {
        u32 kind = 0;
        while (kind < ARRAY_LENGTH(words) && !argument_is(&call->arguments[i], words[kind]))
            kind++;
        if (kind == ARRAY_LENGTH(words)) {
            char word[64];
            (void)argument_text(&call->arguments[i], word, sizeof(word));
            reply_error(&call->reply, "ERR unknown event kind '%s'", word);
            return;
        }
        kinds |= 1U << kind;
    }
    begin(call->clients, call->connection, kinds);
    reply_simple(&call->reply, "OK");
}
