/* check_listeners.c - events for whoever listens: in order, each in its own time, and nobody waits
 * for one who is slow. */
#include "server/library/listeners.h"

#include <string.h>

#include "common/clock.h"
#include "test/unit/support/unit.h"

enum { HEARD_MAX = 4096 };

/* One who listens; the test can hold it up within its call. */
struct ear {
    struct mutex lock;
    struct condition changed;
    struct mailraft_event heard[HEARD_MAX];
    u32 count;
    bool held;
    struct mailraft_listener *ends; /* it ends this one when it is called */
};

static struct listeners listeners;

static void hear(void *context, const struct mailraft_event *event)
{
    struct ear *ear = context;
    mutex_lock(&ear->lock);
    ck_assert_uint_lt(ear->count, HEARD_MAX);
    ear->heard[ear->count++] = *event;
    condition_broadcast(&ear->changed);
    while (ear->held)
        condition_wait(&ear->changed, &ear->lock);
    struct mailraft_listener *ends = ear->ends;
    ear->ends = NULL;
    mutex_unlock(&ear->lock);
    ck_assert(listeners_are_inside());
    if (ends != NULL)
        listeners_remove(ends);
}

static void ear_init(struct ear *ear)
{
    *ear = (struct ear){0};
    mutex_init(&ear->lock);
    condition_init(&ear->changed);
}

static void ear_deinit(struct ear *ear)
{
    condition_deinit(&ear->changed);
    mutex_deinit(&ear->lock);
}

static void hold(struct ear *ear, bool held)
{
    mutex_lock(&ear->lock);
    ear->held = held;
    condition_broadcast(&ear->changed);
    mutex_unlock(&ear->lock);
}

static void await(struct ear *ear, u32 count)
{
    u64 deadline_ns = clock_monotonic_ns() + 60 * NS_PER_S;
    mutex_lock(&ear->lock);
    while (ear->count < count)
        ck_assert_msg(condition_wait_until(&ear->changed, &ear->lock, deadline_ns),
                      "%u of %u events came", ear->count, count);
    mutex_unlock(&ear->lock);
}

static struct mailraft_listener *add(struct ear *ear, u64 kinds)
{
    struct error error;
    struct mailraft_listener *listener;
    ck_assert_int_eq(listeners_add(&listeners, kinds, hear, ear, &listener, &error), ERROR_NONE);
    return listener;
}

static void tell(enum mailraft_event_kind kind, u64 now)
{
    const struct mailraft_event event = {
        .size = sizeof(event), .kind = kind, .term = 7, .before = now - 1, .now = now};
    listeners_tell(&listeners, &event);
}

/* ---- listeners_tell ---- */

START_TEST(listeners_tell__each_hears_what_it_wants_in_order)
{
    struct ear all, terms;
    ear_init(&all);
    ear_init(&terms);
    listeners_init(&listeners);
    tell(MAILRAFT_EVENT_TERM, 1); /* nobody listens */
    u64 before_ns = clock_monotonic_ns();
    struct mailraft_listener *one = add(&all, 0);
    struct mailraft_listener *other = add(&terms, 1U << MAILRAFT_EVENT_TERM);
    for (u64 i = 2; i < 200; i++)
        tell(i % 2 == 0 ? MAILRAFT_EVENT_TERM : MAILRAFT_EVENT_COMMIT, i);
    await(&all, 198);
    await(&terms, 99);
    listeners_remove(one);
    listeners_remove(other);
    tell(MAILRAFT_EVENT_TERM, 200);
    ck_assert_uint_eq(all.count, 198);
    ck_assert_uint_eq(terms.count, 99);
    for (u32 i = 0; i < 198; i++)
        ck_assert_uint_eq(all.heard[i].now, i + 2);
    for (u32 i = 0; i < 99; i++)
        ck_assert_uint_eq(terms.heard[i].now, 2 * i + 2);
    ck_assert_uint_ge(all.heard[0].time_ns, before_ns);
    ck_assert_uint_eq(all.heard[0].before, 1);
    listeners_deinit(&listeners);
    ear_deinit(&all);
    ear_deinit(&terms);
}
END_TEST

START_TEST(listeners_tell__a_slow_one_loses_and_hears_how_many)
{
    struct ear slow, quick;
    ear_init(&slow);
    ear_init(&quick);
    listeners_init(&listeners);
    (void)add(&slow, 0);
    (void)add(&quick, 0);
    hold(&slow, true);
    tell(MAILRAFT_EVENT_TERM, 1);
    await(&slow, 1);
    for (u64 i = 2; i <= 1500; i++) {
        tell(MAILRAFT_EVENT_TERM, i);
        await(&quick, (u32)i);
    }
    /* 1,024 wait for it, and 475 found no room. */
    hold(&slow, false);
    await(&slow, LISTENER_EVENTS_MAX + 2);
    ck_assert_uint_eq(slow.heard[LISTENER_EVENTS_MAX].now, LISTENER_EVENTS_MAX + 1);
    const struct mailraft_event *lost = &slow.heard[LISTENER_EVENTS_MAX + 1];
    ck_assert_int_eq(lost->kind, MAILRAFT_EVENT_LOST);
    ck_assert_uint_eq(lost->now, 1500 - LISTENER_EVENTS_MAX - 1);
    ck_assert_uint_eq(lost->term, 7);
    tell(MAILRAFT_EVENT_TERM, 1501);
    await(&slow, LISTENER_EVENTS_MAX + 3);
    ck_assert_uint_eq(slow.heard[LISTENER_EVENTS_MAX + 2].now, 1501);
    await(&quick, 1501);
    listeners_deinit(&listeners);
    ck_assert_uint_eq(quick.count, 1501);
    ear_deinit(&slow);
    ear_deinit(&quick);
}
END_TEST

START_TEST(listeners_tell__what_was_lost_is_told_in_its_place)
{
    struct ear slow;
    ear_init(&slow);
    listeners_init(&listeners);
    (void)add(&slow, 0);
    hold(&slow, true);
    tell(MAILRAFT_EVENT_TERM, 1);
    await(&slow, 1);
    for (u64 i = 2; i <= LISTENER_EVENTS_MAX + 4; i++) /* three too many */
        tell(MAILRAFT_EVENT_TERM, i);
    /* It goes on for one event, and there is room for the next. */
    mutex_lock(&slow.lock);
    slow.held = false;
    condition_broadcast(&slow.changed);
    while (slow.count < 2)
        condition_wait(&slow.changed, &slow.lock);
    slow.held = true;
    mutex_unlock(&slow.lock);
    tell(MAILRAFT_EVENT_TERM, 5000);
    hold(&slow, false);
    await(&slow, LISTENER_EVENTS_MAX + 3);
    for (u32 i = 0; i <= LISTENER_EVENTS_MAX; i++)
        ck_assert_uint_eq(slow.heard[i].now, i + 1);
    ck_assert_int_eq(slow.heard[LISTENER_EVENTS_MAX + 1].kind, MAILRAFT_EVENT_LOST);
    ck_assert_uint_eq(slow.heard[LISTENER_EVENTS_MAX + 1].now, 3);
    ck_assert_uint_eq(slow.heard[LISTENER_EVENTS_MAX + 2].now, 5000);
    listeners_deinit(&listeners);
    ear_deinit(&slow);
}
END_TEST

/* ---- listeners_remove ---- */

START_TEST(listeners_remove__also_from_within_its_own_call)
{
    struct ear brief, other;
    ear_init(&brief);
    ear_init(&other);
    listeners_init(&listeners);
    struct mailraft_listener *listener = add(&brief, 0);
    mutex_lock(&brief.lock);
    brief.ends = listener;
    mutex_unlock(&brief.lock);
    tell(MAILRAFT_EVENT_TERM, 1);
    await(&brief, 1);
    while (atomic_load(&listeners.kinds) != 0)
        continue;
    tell(MAILRAFT_EVENT_TERM, 2);
    listeners_remove(add(&other, 0)); /* whoever comes or goes next waits for its thread */
    listeners_deinit(&listeners);
    ck_assert_uint_eq(brief.count, 1);
    ck_assert(!listeners_are_inside());
    ear_deinit(&brief);
    ear_deinit(&other);
}
END_TEST

/* Some come and go while two threads tell. */
static _Atomic bool enough;

static void tell_on(void *argument)
{
    for (u64 i = 1; !atomic_load(&enough); i++)
        tell(argument == NULL ? MAILRAFT_EVENT_TERM : MAILRAFT_EVENT_COMMIT, i);
}

static void count_calls(void *context, const struct mailraft_event *event)
{
    (void)event;
    atomic_fetch_add((_Atomic u64 *)context, 1);
}

START_TEST(listeners_remove__it_is_not_called_any_more)
{
    struct error error;
    struct thread tellers[2];
    listeners_init(&listeners);
    ck_assert_int_eq(thread_start(&tellers[0], "one", tell_on, NULL, &error), ERROR_NONE);
    ck_assert_int_eq(thread_start(&tellers[1], "other", tell_on, &tellers, &error), ERROR_NONE);
    for (u32 i = 0; i < 100; i++) {
        _Atomic u64 calls = 0;
        struct mailraft_listener *listener;
        ck_assert_int_eq(listeners_add(&listeners, 0, count_calls, &calls, &listener, &error),
                         ERROR_NONE);
        while (atomic_load(&calls) == 0)
            continue;
        listeners_remove(listener);
        u64 last = atomic_load(&calls);
        for (u32 look = 0; look < 1000; look++)
            ck_assert_uint_eq(atomic_load(&calls), last);
    }
    atomic_store(&enough, true);
    thread_join(&tellers[0]);
    thread_join(&tellers[1]);
    listeners_deinit(&listeners);
}
END_TEST

UNIT_MAIN("listeners")
