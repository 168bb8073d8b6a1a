/* check_library_events.c - what happens to a server, as a program hears it by mailraft.h. */
#include "common/sync.h"
#include "test/unit/support/library_unit.h"

enum { HEARD_MAX = 4096 };

static struct mutex lock;
static struct condition changed;
/* Guarded by lock. */
static struct mailraft_event heard[HEARD_MAX];
static u32 heard_count;
static enum mailraft_result from_within;

static void hear(void *context, const struct mailraft_event *event)
{
    struct mailraft *server = context;
    enum mailraft_result result = mailraft_do(server, "x", 1, NULL, NULL);
    mutex_lock(&lock);
    ck_assert_uint_lt(heard_count, HEARD_MAX);
    heard[heard_count++] = *event;
    from_within = result;
    condition_broadcast(&changed);
    mutex_unlock(&lock);
}

static struct mailraft_listener *listen_to(struct mailraft *server, u64 kinds)
{
    struct mailraft_listener *listener;
    mutex_init(&lock);
    condition_init(&changed);
    ck_assert_int_eq(mailraft_listen(server, kinds, hear, server, &listener), MAILRAFT_OK);
    return listener;
}

/* Waits for this event, about this server, from `from` on; returns its place. */
static u32 await(u32 from, enum mailraft_event_kind kind, u32 about, u64 now)
{
    u64 deadline_ns = clock_monotonic_ns() + CLUSTER_PATIENCE_NS;
    mutex_lock(&lock);
    for (;; from++) {
        while (from == heard_count)
            ck_assert_msg(condition_wait_until(&changed, &lock, deadline_ns), "no %s %llu came",
                          mailraft_event_word(kind), (unsigned long long)now);
        const struct mailraft_event *event = &heard[from];
        if (event->kind == kind && event->server == about && event->now == now)
            break;
    }
    mutex_unlock(&lock);
    return from;
}

/* ---- mailraft_event_word, mailraft_event_parse ---- */

START_TEST(mailraft_event_word__there_and_back)
{
    for (int kind = 0; kind < (int)MAILRAFT_EVENT_KINDS; kind++)
        ck_assert_int_eq(mailraft_event_parse(mailraft_event_word((enum mailraft_event_kind)kind)),
                         kind);
    ck_assert_str_eq(mailraft_event_word(MAILRAFT_EVENT_HEARTBEAT_LATE), "heartbeat-late");
    ck_assert_str_eq(mailraft_event_word(MAILRAFT_EVENT_KINDS), "none");
    ck_assert_int_eq(mailraft_event_parse("nonsense"), -1);
}
END_TEST

/* ---- mailraft_listen ---- */

/* Each value is the next one's value before, from start to stop. */
static void check_values(void)
{
    u64 last[MAILRAFT_EVENT_KINDS] = {0};
    for (u32 i = 0; i < heard_count; i++) {
        const struct mailraft_event *event = &heard[i];
        if (event->kind != MAILRAFT_EVENT_STATE && event->kind != MAILRAFT_EVENT_TERM &&
            event->kind != MAILRAFT_EVENT_COMMIT)
            continue;
        if (event->kind == MAILRAFT_EVENT_STATE && event->before == MAILRAFT_STATE_STOPPED)
            memset(last, 0, sizeof(last));
        ck_assert_uint_ne(event->now, event->before);
        if (last[event->kind] != 0)
            ck_assert_uint_eq(event->before, last[event->kind]);
        last[event->kind] = event->now;
    }
    ck_assert_uint_ne(last[MAILRAFT_EVENT_COMMIT], 0);
}

static void live(void)
{
    cluster_make(1, &cluster_machine);
    struct mailraft_listener *listener = listen_to(cluster[0], 0);
    cluster_start(0);
    cluster_do(0, "a");
    u32 leads = await(0, MAILRAFT_EVENT_STATE, 0, MAILRAFT_STATE_LEADER);
    ck_assert_int_eq(mailraft_stop(cluster[0], NULL), MAILRAFT_OK);
    u32 stopped = await(leads, MAILRAFT_EVENT_STATE, 0, MAILRAFT_STATE_STOPPED);
    cluster_start(0);
    (void)await(stopped, MAILRAFT_EVENT_STATE, 0, MAILRAFT_STATE_LEADER);
    cluster_do(0, "b");
    mailraft_unlisten(listener);
    u32 count = heard_count;
    cluster_do(0, "c");
    ck_assert_uint_eq(heard_count, count);
    ck_assert_int_eq(from_within, MAILRAFT_MISUSE);
    check_values();
    cluster_end();
}

START_TEST(mailraft_listen__a_life_from_start_to_stop_and_again)
{
    for (cluster_first_design = 0; cluster_first_design < 3; cluster_first_design++) {
        heard_count = 0;
        live();
    }
}
END_TEST

START_TEST(mailraft_listen__others_come_and_go)
{
    const u64 kinds = 1U << MAILRAFT_EVENT_CONNECTED | 1U << MAILRAFT_EVENT_DISCONNECTED;
    cluster_make(3, &cluster_machine);
    (void)listen_to(cluster[1], kinds); /* which ends with the server */
    cluster_start_all();
    cluster_do(1, "a");
    (void)await(0, MAILRAFT_EVENT_CONNECTED, 1, 1);
    u32 connected = await(0, MAILRAFT_EVENT_CONNECTED, 3, 1);
    ck_assert_int_eq(mailraft_stop(cluster[2], NULL), MAILRAFT_OK);
    (void)await(connected, MAILRAFT_EVENT_DISCONNECTED, 3, 0);
    cluster_end();
    for (u32 i = 0; i < heard_count; i++)
        ck_assert((kinds & 1U << heard[i].kind) != 0);
}
END_TEST

UNIT_MAIN("library_events")
