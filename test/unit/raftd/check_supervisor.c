/* check_supervisor.c - what systemd hears of a server, at a socket of our own. */
#include "server/raftd/supervisor.h"

#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "test/unit/support/library_unit.h"

enum { HEARD_MAX = 512 };

static struct supervisor supervisor;
static int ear;
static atomic_bool held; /* the machine is busy with a command */

/* An abstract address, which goes with the socket. */
static void begin(const char *watchdog_us, pid_t watched)
{
    char text[64];
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int size = snprintf(text, sizeof(text), "@mailraft-check-%d", (int)getpid());
    memcpy(address.sun_path + 1, text + 1, (size_t)size - 1);
    ear = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    ck_assert_int_ge(ear, 0);
    socklen_t address_size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + (size_t)size);
    ck_assert_int_eq(bind(ear, (const struct sockaddr *)&address, address_size), 0);
    ck_assert_int_eq(setenv("NOTIFY_SOCKET", text, 1), 0);
    if (watchdog_us != NULL)
        ck_assert_int_eq(setenv("WATCHDOG_USEC", watchdog_us, 1), 0);
    (void)snprintf(text, sizeof(text), "%d", (int)watched);
    ck_assert_int_eq(setenv("WATCHDOG_PID", text, 1), 0);
    supervisor_begin(&supervisor);
    ck_assert_ptr_null(getenv("NOTIFY_SOCKET"));
    ck_assert_ptr_null(getenv("WATCHDOG_USEC"));
    ck_assert_ptr_null(getenv("WATCHDOG_PID"));
}

/* The next message that comes within the time; false: none does. */
static bool hear_next(char *heard, u64 timeout_ns)
{
    struct pollfd polled = {.fd = ear, .events = POLLIN};
    if (poll(&polled, 1, (int)(timeout_ns / NS_PER_MS)) <= 0)
        return false;
    ssize_t size = recv(ear, heard, HEARD_MAX - 1, 0);
    ck_assert_int_gt(size, 0);
    heard[size] = '\0';
    return true;
}

/* Waits for a message that begins so. */
static void await(const char *beginning)
{
    char heard[HEARD_MAX];
    do {
        ck_assert_msg(hear_next(heard, CLUSTER_PATIENCE_NS), "\"%s\" was never said", beginning);
    } while (strncmp(heard, beginning, strlen(beginning)) != 0);
}

static void hold_up(void *state, const struct mailraft_entry *entry, const void *command,
                    size_t size, struct mailraft_writer *answer)
{
    while (atomic_load(&held))
        usleep(1000);
    told_apply(state, entry, command, size, answer);
}

static void ignore(void *context, enum mailraft_result result, const struct mailraft_answer *answer,
                   const struct mailraft_error *error)
{
    (void)context, (void)result, (void)answer, (void)error;
}

static void start(void)
{
    struct error error;
    struct mailraft_machine machine = cluster_machine;
    machine.apply = hold_up;
    cluster_make(1, &machine);
    cluster_start(0);
    ck_assert_int_eq(supervisor_ready(&supervisor, cluster[0], &error), ERROR_NONE);
}

static void end(void)
{
    supervisor_end(&supervisor);
    cluster_end();
    (void)close(ear);
}

START_TEST(supervisor__says_that_it_is_ready_and_how_it_is)
{
    char heard[HEARD_MAX];
    begin(NULL, getpid());
    start();
    ck_assert(hear_next(heard, CLUSTER_PATIENCE_NS));
    ck_assert_str_eq(heard, "READY=1");
    await("STATUS=leader in term ");
    supervisor_reloading(&supervisor);
    await("RELOADING=1\nMONOTONIC_USEC=");
    supervisor_reloaded(&supervisor, &(struct mailraft_error){.result = MAILRAFT_OK});
    await("READY=1");
    supervisor_stopping(&supervisor);
    await("STOPPING=1\nSTATUS=stopping");
    end();
}
END_TEST

/* Whoever has been told to stop while it started never says that it is ready. */
START_TEST(supervisor__stopped_before_it_was_ready)
{
    char heard[HEARD_MAX];
    begin(NULL, getpid());
    supervisor_stopping(&supervisor);
    start();
    while (hear_next(heard, NS_PER_S / 2))
        ck_assert_ptr_null(strstr(heard, "READY"));
    end();
}
END_TEST

/* Fed again and again, but not while the server's thread does not come back from something. */
START_TEST(supervisor__the_watchdog)
{
    char heard[HEARD_MAX];
    begin("300000", getpid());
    start();
    for (int i = 0; i < 5; i++)
        await("WATCHDOG=1");
    cluster_do(0, "a");
    atomic_store(&held, true);
    ck_assert_int_eq(mailraft_submit(cluster[0], "b", 1, ignore, NULL), MAILRAFT_OK);
    await("STATUS=busy for ");
    /* On a busy machine nobody may have looked for a while, and a stall begins anew. */
    u64 deadline_ns = clock_monotonic_ns() + CLUSTER_PATIENCE_NS;
    bool fed = true;
    while (fed && clock_monotonic_ns() < deadline_ns) {
        u64 until_ns = clock_monotonic_ns() + 2 * NS_PER_S;
        fed = false;
        while (clock_monotonic_ns() < until_ns) {
            if (hear_next(heard, NS_PER_S / 10))
                fed = fed || strcmp(heard, "WATCHDOG=1") == 0;
        }
    }
    ck_assert(!fed);
    atomic_store(&held, false);
    await("STATUS=leader");
    await("WATCHDOG=1");
    end();
}
END_TEST

START_TEST(supervisor__a_watchdog_for_another_process)
{
    begin("300000", getpid() + 1);
    ck_assert_uint_eq(supervisor.watchdog_ns, 0);
    supervisor_end(&supervisor);
    (void)close(ear);
}
END_TEST

START_TEST(supervisor__nobody_wants_to_know)
{
    struct error error;
    ck_assert_int_eq(unsetenv("NOTIFY_SOCKET"), 0);
    supervisor_begin(&supervisor);
    ck_assert_int_eq(supervisor_ready(&supervisor, NULL, &error), ERROR_NONE);
    supervisor_reloading(&supervisor);
    supervisor_stopping(&supervisor);
    supervisor_end(&supervisor);
}
END_TEST

UNIT_MAIN("supervisor")
