/* check_port_wakeups.c - a change by another thread reaches a port that has no other events. */
#include <sys/syscall.h>

#include "server/clients/requests/state.h"
#include "test/unit/support/clients_unit.h"

enum { PATIENCE_S = 20, SETTLE_US = 20000 };

static atomic_int wake_fd = -1;
static atomic_uint wakeups_read;
static struct rig *_Atomic rig_to_stall;

/* Replaces libc's function, to act just before the port consumes its wake-ups. */
ssize_t read(int fd, void *buf, size_t nbytes)
{
    if (fd == atomic_load(&wake_fd)) {
        struct rig *rig = atomic_exchange(&rig_to_stall, NULL);
        if (rig != NULL)
            rig_stall(rig);
        (void)atomic_fetch_add(&wakeups_read, 1);
    }
    return syscall(SYS_read, fd, buf, nbytes);
}

/* The pause keeps an earlier round from hiding a lost wake-up. It cannot make a test fail. */
static void observe(const struct rig *rig)
{
    usleep(SETTLE_US);
    atomic_store(&wakeups_read, 0);
    atomic_store(&wake_fd, rig->clients->poller.wake);
}

static void expect_wakeup(void)
{
    for (u32 ms = 0; ms < PATIENCE_S * 1000 && atomic_load(&wakeups_read) == 0; ms++)
        usleep(1000);
    ck_assert_msg(atomic_load(&wakeups_read) > 0, "the port was not woken");
}

START_TEST(port__sees_a_stall_whose_wakeup_merges_with_an_earlier_one)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    const struct timeval patience = {.tv_sec = PATIENCE_S};
    ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)), 0);
    rig_set(rig, &rig->held, true);
    say(fd, "RAFT.STATUS\r\n");
    rig_wait_posted(rig, 1);
    observe(rig);
    atomic_store(&rig_to_stall, rig);
    clients_wake(rig->clients);
    char *text = hear_bulk(fd);
    ck_assert_ptr_nonnull(strstr(text, "raft_stalled_ms:"));
    free(text);
    close(fd);
    rig_destroy(rig);
}
END_TEST

START_TEST(port__wakes_for_a_new_memory_limit)
{
    struct rig *rig = rig_create_usual();
    observe(rig);
    clients_bound_memory(rig->clients, 64 * MIB);
    expect_wakeup();
    rig_destroy(rig);
}
END_TEST

START_TEST(port__wakes_for_a_new_configuration)
{
    struct rig *rig = rig_create_usual();
    observe(rig);
    clients_follow_members(rig->clients, &rig->configuration);
    expect_wakeup();
    rig_destroy(rig);
}
END_TEST

static void put_event(void *events)
{
    const struct mailraft_event event = {.size = sizeof(event), .kind = MAILRAFT_EVENT_TERM};
    (void)raft_events_put(events, &event);
}

/* Only an event that finds the queue empty wakes the port, so none may stay without a listener. */
START_TEST(events__none_is_queued_after_the_last_listener_has_left)
{
    static struct raft_events events;
    struct thread server;
    struct error error;
    raft_events_init(&events, NULL, 1);
    atomic_store(&events.kinds, UINT32_MAX);
    mutex_lock(&events.lock);
    ck_assert_int_eq(thread_start(&server, "server", put_event, &events, &error), ERROR_NONE);
    usleep(SETTLE_US);
    atomic_store(&events.kinds, 0);
    mutex_unlock(&events.lock);
    thread_join(&server);
    ck_assert_uint_eq(events.count, 0);
    raft_events_deinit(&events);
}
END_TEST

UNIT_MAIN("port_wakeups")
