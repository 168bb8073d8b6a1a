/* listeners.c - see listeners.h. */
#include "server/library/listeners.h"

#include "common/clock.h"
#include "common/memory.h"

struct waiting {
    struct mailraft_event event;
    u64 lost; /* so many before it were left out */
};

struct mailraft_listener {
    struct listeners *listeners;
    void (*hear)(void *context, const struct mailraft_event *event);
    void *context;
    struct thread thread;
    /* Guarded by listeners->lock, as all below. */
    struct condition changed;
    struct mailraft_listener *next;
    u64 kinds;
    bool ended; /* it is not to be called any more, */
    bool left;  /* and its thread calls nobody any more */
    u32 first;
    u32 count;
    struct waiting latest_lost; /* how many behind those in the queue; the last of them */
    struct waiting queue[LISTENER_EVENTS_MAX];
};

static thread_local bool is_listener;

bool listeners_are_inside(void)
{
    return is_listener;
}

/* ---- telling ---- */

static void put(struct mailraft_listener *listener, const struct mailraft_event *event)
{
    struct waiting *lost = &listener->latest_lost;
    if (listener->count == LISTENER_EVENTS_MAX) {
        lost->event = *event;
        lost->lost++;
        return;
    }
    u32 place = (listener->first + listener->count++) % LISTENER_EVENTS_MAX;
    listener->queue[place] = (struct waiting){*event, lost->lost};
    lost->lost = 0;
    if (listener->count == 1)
        condition_signal(&listener->changed);
}

void listeners_tell(void *context, const struct mailraft_event *event)
{
    struct listeners *listeners = context;
    u64 kind = 1ULL << event->kind;
    if ((atomic_load_explicit(&listeners->kinds, memory_order_relaxed) & kind) == 0)
        return;
    struct mailraft_event told = *event;
    told.time_ns = clock_monotonic_ns();
    mutex_lock(&listeners->lock);
    for (struct mailraft_listener *at = listeners->first; at != NULL; at = at->next) {
        if (!at->ended && (at->kinds & kind) != 0)
            put(at, &told);
    }
    mutex_unlock(&listeners->lock);
}

/* ---- hearing ---- */

/* Waits for what comes next; of those that were lost at the end only their number is left. Returns
 * false when nothing is to come any more. */
static bool take(struct mailraft_listener *listener, struct waiting *next, bool *is_event)
{
    struct mutex *lock = &listener->listeners->lock;
    mutex_lock(lock);
    while (!listener->ended && listener->count == 0 && listener->latest_lost.lost == 0)
        condition_wait(&listener->changed, lock);
    bool goes_on = !listener->ended;
    *is_event = listener->count > 0;
    if (*is_event) {
        *next = listener->queue[listener->first];
        listener->first = (listener->first + 1) % LISTENER_EVENTS_MAX;
        listener->count--;
    } else {
        *next = listener->latest_lost;
        listener->latest_lost.lost = 0;
    }
    mutex_unlock(lock);
    return goes_on;
}

static void run(void *argument)
{
    struct mailraft_listener *listener = argument;
    struct waiting next;
    bool is_event;
    is_listener = true;
    while (take(listener, &next, &is_event)) {
        if (next.lost > 0) {
            struct mailraft_event lost = next.event;
            lost.kind = MAILRAFT_EVENT_LOST;
            lost.server = 0;
            lost.before = 0;
            lost.now = next.lost;
            listener->hear(listener->context, &lost);
        }
        if (is_event)
            listener->hear(listener->context, &next.event);
    }
    mutex_lock(&listener->listeners->lock);
    listener->left = true;
    mutex_unlock(&listener->listeners->lock);
}

/* ---- coming and going ---- */

static void note_kinds(struct listeners *listeners) REQUIRES(listeners->lock)
{
    u64 kinds = 0;
    for (const struct mailraft_listener *at = listeners->first; at != NULL; at = at->next)
        kinds |= at->ended ? 0 : at->kinds;
    atomic_store_explicit(&listeners->kinds, kinds, memory_order_relaxed);
}

static void destroy(struct mailraft_listener *listener)
{
    thread_join(&listener->thread);
    condition_deinit(&listener->changed);
    memory_free(listener);
}

/* Takes it out of the list. */
static void leave(struct listeners *listeners, const struct mailraft_listener *listener)
    REQUIRES(listeners->lock)
{
    struct mailraft_listener **at = &listeners->first;
    while (*at != listener)
        at = &(*at)->next;
    *at = listener->next;
}

/* Frees those that have ended themselves, and whose threads are at their end. */
static void free_left(struct listeners *listeners)
{
    struct mailraft_listener *left;
    do {
        mutex_lock(&listeners->lock);
        left = listeners->first;
        while (left != NULL && !left->left)
            left = left->next;
        if (left != NULL)
            leave(listeners, left);
        mutex_unlock(&listeners->lock);
        if (left != NULL)
            destroy(left);
    } while (left != NULL);
}

void listeners_init(struct listeners *listeners)
{
    *listeners = (struct listeners){0};
    mutex_init(&listeners->lock);
}

void listeners_deinit(struct listeners *listeners)
{
    struct mailraft_listener *listener;
    while ((listener = listeners->first) != NULL) /* nobody else comes or goes any more */
        listeners_remove(listener);
    mutex_deinit(&listeners->lock);
}

enum error_code listeners_add(struct listeners *listeners, u64 kinds,
                              void (*hear)(void *context, const struct mailraft_event *event),
                              void *context, struct mailraft_listener **listener,
                              struct error *error)
{
    free_left(listeners);
    struct mailraft_listener *made = memory_alloc_zero(1, sizeof(*made));
    made->listeners = listeners;
    made->hear = hear;
    made->context = context;
    made->kinds = kinds != 0 ? kinds : UINT64_MAX;
    condition_init(&made->changed);
    *listener = made; /* before it is called: it may want to end itself */
    enum error_code code = thread_start(&made->thread, "listener", run, made, error);
    if (code != ERROR_NONE) {
        destroy(made);
        *listener = NULL;
        return code;
    }
    mutex_lock(&listeners->lock);
    made->next = listeners->first;
    listeners->first = made;
    note_kinds(listeners);
    mutex_unlock(&listeners->lock);
    return ERROR_NONE;
}

void listeners_remove(struct mailraft_listener *listener)
{
    struct listeners *listeners = listener->listeners;
    mutex_lock(&listeners->lock);
    listener->ended = true;
    note_kinds(listeners);
    condition_signal(&listener->changed);
    if (!is_listener)
        leave(listeners, listener);
    mutex_unlock(&listeners->lock);
    if (!is_listener)
        destroy(listener);
}
