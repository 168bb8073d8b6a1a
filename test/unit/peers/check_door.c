/* check_door.c - connections by a transport of the program's: one that does as the test says. */
#include "server/peers/door.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/clock.h"
#include "test/unit/support/unit.h"

/* What the transport was told, and what it is to do. */
struct fake {
    struct mailraft_transport transport;
    mailraft_take *take;
    void *taker;
    bool refuses;
    bool waits; /* connect: until it is cancelled */
    int other_end;
    int timeout_ms;
    char caller[ADDRESS_SIZE];
    char called[ADDRESS_SIZE];
};

static bool fake_listen(void *context, const char *address, mailraft_take *take, void *taker,
                        void **port, char *trouble)
{
    struct fake *fake = context;
    ck_assert_str_eq(address, "own:1");
    fake->take = take;
    fake->taker = taker;
    *port = &fake->take;
    if (fake->refuses)
        strcpy(trouble, "not today");
    return !fake->refuses;
}

static void fake_unlisten(void *context, void *port)
{
    struct fake *fake = context;
    ck_assert_ptr_eq(port, &fake->take);
    fake->take = NULL;
}

static int fake_connect(void *context, const char *caller, const char *address, int timeout_ms,
                        int cancel, char *trouble)
{
    struct fake *fake = context;
    strcpy(fake->caller, caller);
    strcpy(fake->called, address);
    fake->timeout_ms = timeout_ms;
    struct pollfd polled = {.fd = cancel, .events = POLLIN};
    if (fake->waits && poll(&polled, 1, timeout_ms) >= 0)
        return -1;
    int ends[2];
    if (fake->refuses) {
        strcpy(trouble, "not today");
        return -1;
    }
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    fake->other_end = ends[1];
    return ends[0];
}

static void begin(struct fake *fake, struct door *door)
{
    *fake = (struct fake){.transport = {.size = sizeof(fake->transport),
                                        .context = fake,
                                        .listen = fake_listen,
                                        .unlisten = fake_unlisten,
                                        .connect = fake_connect}};
    struct error error;
    ck_assert_int_eq(door_open(door, &fake->transport, "own:1", &error), ERROR_NONE);
}

static bool is_closed(int other_end)
{
    char byte;
    return recv(other_end, &byte, 1, MSG_DONTWAIT) == 0;
}

START_TEST(door_open__the_transport_cannot)
{
    struct fake fake = {.refuses = true, .transport = {.listen = fake_listen, .context = &fake}};
    struct door door;
    struct error error;
    ck_assert_int_eq(door_open(&door, &fake.transport, "own:1", &error), ERROR_UNAVAILABLE);
    ck_assert_str_eq(error.text, "listen at own:1: not today");
    door_close(&door);
}
END_TEST

START_TEST(door_accept__in_order_with_names)
{
    struct fake fake;
    struct door door;
    char name[SOCKET_NAME_SIZE];
    int ends[2];
    begin(&fake, &door);
    ck_assert_int_eq(door_accept(&door, name), -1);
    ck_assert_int_eq(errno, EAGAIN);
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    fake.take(fake.taker, ends[0], "first");
    fake.take(fake.taker, ends[1],
              "a name that is longer than anybody has room for where it is to be said to people");
    struct pollfd polled = {.fd = door.waiting, .events = POLLIN};
    ck_assert_int_eq(poll(&polled, 1, 0), 1);
    int socket = door_accept(&door, name);
    ck_assert_int_eq(socket, ends[0]);
    ck_assert_str_eq(name, "first");
    ck_assert_int_ne(fcntl(socket, F_GETFD) & FD_CLOEXEC, 0);
    ck_assert_int_eq(door_accept(&door, name), ends[1]);
    ck_assert_uint_eq(strlen(name), SOCKET_NAME_SIZE - 1);
    door_hang_up(&ends[0]);
    door_hang_up(&ends[1]);
    door_close(&door);
    ck_assert(fake.take == NULL);
}
END_TEST

/* Nobody accepts: what is too much ends at once, and the rest with the door. */
START_TEST(door_close__ends_who_was_not_accepted)
{
    enum { COUNT = 100 };
    static int others[COUNT];
    struct fake fake;
    struct door door;
    begin(&fake, &door);
    u32 count = 0;
    do {
        int ends[2];
        ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
        others[count] = ends[1];
        fake.take(fake.taker, ends[0], "caller");
    } while (!is_closed(others[count++]) && count < COUNT);
    ck_assert(!is_closed(others[0]));
    door_close(&door);
    for (u32 i = 0; i < count; i++) {
        ck_assert(is_closed(others[i]));
        (void)close(others[i]);
    }
}
END_TEST

START_TEST(door_call__who_calls_whom)
{
    struct fake fake;
    struct door door;
    struct resolver resolver = {0};
    struct error error;
    int wake, socket;
    begin(&fake, &door);
    ck_assert_int_eq(wake_create(&wake, &error), ERROR_NONE);
    u64 deadline_ns = clock_monotonic_ns() + 10 * NS_PER_S;
    ck_assert_int_eq(door_call(&door, &resolver, "other:2", wake, deadline_ns, &socket, &error),
                     ERROR_NONE);
    ck_assert_str_eq(fake.caller, "own:1");
    ck_assert_str_eq(fake.called, "other:2");
    ck_assert_int_gt(fake.timeout_ms, 5000);
    ck_assert_int_le(fake.timeout_ms, 10000);
    int duplicate = dup(socket);
    door_hang_up(&socket);
    ck_assert_int_eq(socket, -1);
    ck_assert(is_closed(fake.other_end)); /* though somebody has a duplicate */
    (void)close(duplicate);
    (void)close(fake.other_end);

    fake.refuses = true;
    ck_assert_int_eq(door_call(&door, &resolver, "other:2", wake, deadline_ns, &socket, &error),
                     ERROR_UNAVAILABLE);
    ck_assert_str_eq(error.text, "connect to other:2: not today");
    ck_assert_int_eq(socket, -1);
    (void)close(wake);
    door_close(&door);
}
END_TEST

START_TEST(door_call__is_interrupted)
{
    struct fake fake;
    struct door door;
    struct resolver resolver = {0};
    struct error error;
    int wake, socket;
    begin(&fake, &door);
    ck_assert_int_eq(wake_create(&wake, &error), ERROR_NONE);
    fake.waits = true;
    wake_post(wake);
    u64 deadline_ns = clock_monotonic_ns() + UNIT_TIMEOUT_S * NS_PER_S;
    ck_assert_int_eq(door_call(&door, &resolver, "other:2", wake, deadline_ns, &socket, &error),
                     ERROR_BUSY);
    /* That was all of it: next time it waits until its time is up. */
    deadline_ns = clock_monotonic_ns() + 10 * NS_PER_MS;
    ck_assert_int_eq(door_call(&door, &resolver, "other:2", wake, deadline_ns, &socket, &error),
                     ERROR_UNAVAILABLE);
    (void)close(wake);
    door_close(&door);
}
END_TEST

UNIT_MAIN("door")
