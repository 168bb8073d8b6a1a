/* check_history_wakeups.c - the history wakes a sleeping port for each kind of reader.
 *
 * The test acts as the server thread. That thread stores a revision and then wakes the port. If it
 * is preempted in between, the port reads the revision first, and the wake-up brings nothing new.
 * Publishing the same revision again has the same effect. */
#include "server/clients/push/keyspace_classes.h"
#include "server/kv/kv_history.h"
#include "test/unit/support/clients_unit.h"

enum { ATTEMPTS_MAX = 20000 }; /* one per millisecond */

struct wakeups {
    struct kv_history *history;
    struct rig *rig;
    int reader;
    u32 count;
};

static void count_wakeup(void *context)
{
    struct wakeups *wakeups = context;
    wakeups->count++;
    clients_wake(wakeups->rig->clients);
}

static void begin(struct wakeups *wakeups)
{
    struct clients_options options = rig_usual_options();
    options.history = kv_history_create(MIB);
    kv_history_begin(options.history, 0);
    *wakeups = (struct wakeups){.history = options.history, .rig = rig_create_from(options)};
    kv_history_serve(wakeups->history, count_wakeup, wakeups);
    wakeups->reader = dial(wakeups->rig);
}

static void end(struct wakeups *wakeups)
{
    close(wakeups->reader);
    rig_destroy(wakeups->rig);
    kv_history_destroy(wakeups->history);
}

/* Returns false if the port never requests a wake-up. */
static bool publish_until_woken(struct wakeups *wakeups, u64 revision)
{
    u32 before = wakeups->count;
    for (u32 i = 0; i < ATTEMPTS_MAX && wakeups->count == before; i++) {
        usleep(1000);
        kv_history_publish(wakeups->history, revision);
    }
    return wakeups->count > before;
}

/* Only the first wake-up can bring a new revision. The third needs a request after an empty one. */
static void expect_repeated_requests(struct wakeups *wakeups)
{
    for (u32 i = 1; i <= 3; i++)
        ck_assert_msg(publish_until_woken(wakeups, 1), "wake-up %u was never requested", i);
}

START_TEST(keyspace_subscriber__is_woken_after_a_late_wakeup)
{
    struct wakeups wakeups;
    begin(&wakeups);
    u32 classes = 0;
    ck_assert(keyspace_classes_parse("EA", &classes));
    clients_tell_keyspace(wakeups.rig->clients, classes);
    ask(wakeups.reader, "PSUBSCRIBE *\r\n", "*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n");
    expect_repeated_requests(&wakeups);
    end(&wakeups);
}
END_TEST

START_TEST(watch__is_woken_after_a_late_wakeup)
{
    struct wakeups wakeups;
    begin(&wakeups);
    ask(wakeups.reader, "RAFT.WATCH k FROM 0\r\n", "*2\r\n");
    expect_repeated_requests(&wakeups);
    end(&wakeups);
}
END_TEST

START_TEST(tracking_client__is_woken_after_a_late_wakeup)
{
    struct wakeups wakeups;
    begin(&wakeups);
    ask(wakeups.reader, "CLIENT TRACKING on BCAST\r\n", "+OK\r\n");
    expect_repeated_requests(&wakeups);
    end(&wakeups);
}
END_TEST

UNIT_MAIN("history_wakeups")
