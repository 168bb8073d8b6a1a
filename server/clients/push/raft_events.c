/* raft_events.c - see raft_events.h. */
#include "server/clients/push/raft_events.h"

#include "common/clock.h"
#include "common/memory.h"

/* A client that listens. */
struct ear {
    struct connection *connection;
    struct ear *next;
    u32 kinds; /* a bit each */
};

static const char *const words[] = {
#define X(name, word, what) [MAILRAFT_EVENT_##name] = (word),
    MAILRAFT_EVENTS(X)
#undef X
};

void raft_events_init(struct raft_events *events, struct push *push, server_id self)
{
    events->push = push;
    events->self = self;
    mutex_init(&events->lock);
}

void raft_events_deinit(struct raft_events *events)
{
    ASSERT(events->first == NULL);
    mutex_deinit(&events->lock);
}

/* ---- from the server ---- */

static bool is_wanted(const struct raft_events *events, const struct mailraft_event *event)
{
    return (atomic_load_explicit(&events->kinds, memory_order_relaxed) & 1U << event->kind) != 0;
}

bool raft_events_put(struct raft_events *events, const struct mailraft_event *event)
{
    if (!is_wanted(events, event))
        return false;
    mutex_lock(&events->lock);
    if (!is_wanted(events, event)) { /* the last listener may have left and emptied the queue */
        mutex_unlock(&events->lock);
        return false;
    }
    bool first = events->count == 0;
    bool fits = events->count < RAFT_EVENTS_MAX;
    if (fits) {
        events->waiting[events->count] = *event;
        events->waiting[events->count++].time_ns = clock_monotonic_ns();
    }
    events->lost += !fits;
    mutex_unlock(&events->lock);
    return first;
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
static void tell(struct raft_events *events, const struct mailraft_event *event)
{
    struct reply reply = push_begin(events->push, 3, 8, "raft.events");
    u64 age_ns = clock_monotonic_ns() - event->time_ns;
    reply_string(&reply, words[event->kind]);
    reply_integer(&reply, events->self);
    reply_integer(&reply, event->server);
    reply_integer(&reply, (i64)event->term);
    put_value(&reply, event->kind, event->before);
    put_value(&reply, event->kind, event->now);
    reply_integer(&reply, (i64)((clock_wall_ns() - age_ns) / NS_PER_MS));
    for (const struct ear *ear = events->first; ear != NULL; ear = ear->next) {
        if (event->kind == MAILRAFT_EVENT_LOST || (ear->kinds & 1U << event->kind) != 0)
            push_send(events->push, ear->connection);
    }
}

void raft_events_work(struct raft_events *events)
{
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
    if (count == 0) /* events are lost only while the ring is full */
        return;
    for (u32 i = 0; i < count; i++)
        tell(events, &taken[i]);
    if (lost.now > 0) {
        lost.term = taken[count - 1].term;
        lost.time_ns = taken[count - 1].time_ns;
        tell(events, &lost);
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

void raft_events_select(struct raft_events *events, struct connection *connection, u32 kinds)
{
    struct ear *ear = connection->ear;
    if (ear == NULL && kinds == 0)
        return;
    if (ear == NULL) {
        ear = memory_alloc(sizeof(*ear));
        *ear = (struct ear){.connection = connection, .next = events->first};
        events->first = connection->ear = ear;
    }
    ear->kinds = kinds;
    if (kinds == 0) {
        struct ear **at = &events->first;
        while (*at != ear)
            at = &(*at)->next;
        *at = ear->next;
        connection->ear = NULL;
        memory_free(ear);
    }
    note_kinds(events);
}

u32 raft_events_kind(const struct kv_argument *name)
{
    for (u32 kind = 0; kind < ARRAY_LENGTH(words); kind++)
        if (kv_word_is(name, words[kind]))
            return 1U << kind;
    return 0;
}
