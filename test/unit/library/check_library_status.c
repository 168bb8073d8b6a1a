/* check_library_status.c - how a server is, and when it has seen enough, by mailraft.h. */
#include "server/status/health.h"
#include "test/unit/support/library_unit.h"

/* One machine can be held up in the midst of a command: its server's thread waits as it would for a
 * disk. */
static _Atomic bool held;
static _Atomic u32 waiting;

static void apply_slowly(void *state, const struct mailraft_entry *entry, const void *command,
                         size_t size, struct mailraft_writer *answer)
{
    told_apply(state, entry, command, size, answer);
    atomic_fetch_add(&waiting, 1);
    while (atomic_load(&held))
        continue;
    atomic_fetch_sub(&waiting, 1);
}

static struct mailraft_status status_of(u32 place, enum mailraft_result wanted)
{
    struct mailraft_status status = MAILRAFT_STATUS;
    struct mailraft_error error = MAILRAFT_ERROR;
    enum mailraft_result result = mailraft_status(cluster[place], &status, &error);
    ck_assert_msg(result == wanted, "%s: %s", mailraft_result_word(result), error.text);
    return status;
}

/* ---- mailraft_status ---- */

START_TEST(mailraft_status__of_one_that_does_not_run)
{
    cluster_make(1, &cluster_machine);
    struct mailraft_status status = status_of(0, MAILRAFT_STOPPED);
    ck_assert_uint_eq(status.id, 1);
    ck_assert_int_eq(status.state, MAILRAFT_STATE_STOPPED);
    ck_assert_ptr_nonnull(strstr(status.data, cluster_root));
    cluster_end();
}
END_TEST

START_TEST(mailraft_status__of_a_leader_and_who_follows)
{
    cluster_begin(3);
    cluster_do(0, "a");
    ck_assert_int_eq(mailraft_barrier(cluster[0], NULL), MAILRAFT_OK);
    u32 leader = status_of(0, MAILRAFT_OK).leader;
    ck_assert_uint_ne(leader, 0);
    struct mailraft_status status = status_of(leader - 1, MAILRAFT_OK);
    ck_assert_int_eq(status.state, MAILRAFT_STATE_LEADER);
    ck_assert_uint_eq(status.voted_for, leader);
    ck_assert_uint_ge(status.commit_index, 2);
    ck_assert_uint_ge(status.last_index, status.commit_index);
    ck_assert_int_gt(status.last_entry[0], '-'); /* a word: others may have come behind */
    ck_assert_uint_eq(status.member_count, 3);
    ck_assert_uint_eq(status.quorum, 2);
    ck_assert_uint_gt(status.election_timeout_ns, status.heartbeat_ns);
    ck_assert_uint_gt(status.heartbeat_ns, 0);
    u32 connected = 0;
    for (u32 i = 0; i < 3; i++) {
        ck_assert_uint_eq(status.members[i].id, i + 1);
        ck_assert(status.members[i].voter);
        ck_assert_ptr_eq(strstr(status.members[i].address, "127.0.0.1:"),
                         status.members[i].address);
        connected += status.members[i].connected;
    }
    ck_assert_uint_ge(connected, 1); /* whoever has voted */
    cluster_end();
}
END_TEST

static void note_done(void *context, enum mailraft_result result,
                      const struct mailraft_answer *answer, const struct mailraft_error *error)
{
    (void)answer, (void)error;
    atomic_store((_Atomic int *)context, (int)result);
}

START_TEST(mailraft_status__of_one_that_has_stalled)
{
    _Atomic int done = -1;
    struct mailraft_machine slow = cluster_machine;
    slow.apply = apply_slowly;
    cluster_make(1, &slow);
    cluster_start(0);
    cluster_do(0, "a");
    atomic_store(&held, true);
    ck_assert_int_eq(mailraft_submit(cluster[0], "b", 1, note_done, &done), MAILRAFT_OK);
    while (!atomic_load(&waiting))
        continue;
    struct mailraft_status status = status_of(0, MAILRAFT_OK);
    ck_assert_int_eq(atomic_load(&done), -1);
    ck_assert_uint_eq(status.member_count, 1);
    ck_assert_uint_gt(status.last_index, 0);
    atomic_store(&held, false);
    while (atomic_load(&done) == -1)
        continue;
    ck_assert_int_eq(atomic_load(&done), MAILRAFT_OK);
    cluster_end();
}
END_TEST

/* ---- mailraft_health ---- */

static struct mailraft_health health_of(u32 place, enum mailraft_result wanted)
{
    struct mailraft_health health = MAILRAFT_HEALTH;
    struct mailraft_error error = MAILRAFT_ERROR;
    enum mailraft_result result = mailraft_health(cluster[place], &health, &error);
    ck_assert_msg(result == wanted, "%s: %s", mailraft_result_word(result), error.text);
    return health;
}

static const struct mailraft_check *check_of(const struct mailraft_health *health, const char *name)
{
    for (u32 i = 0; i < health->check_count; i++) {
        if (strcmp(health->checks[i].name, name) == 0)
            return &health->checks[i];
    }
    ck_abort_msg("there is no check %s", name);
    return NULL;
}

START_TEST(mailraft_health__of_one_that_runs_or_does_not)
{
    cluster_make(1, &cluster_machine);
    struct mailraft_health health = health_of(0, MAILRAFT_STOPPED);
    ck_assert(!health.alive && !health.ready);
    cluster_start(0);
    cluster_do(0, "a");
    health = health_of(0, MAILRAFT_OK);
    ck_assert(health.alive);
    ck_assert_uint_eq(health.check_count, HEALTH_KINDS);
    for (u32 kind = 0; kind < HEALTH_KINDS; kind++)
        ck_assert_str_eq(health.checks[kind].name, health_word((enum health_kind)kind));
    ck_assert_int_eq(check_of(&health, "leader")->verdict, MAILRAFT_CHECK_OK);
    ck_assert_int_eq(check_of(&health, "members")->verdict, MAILRAFT_CHECK_OK);
    cluster_end();
}
END_TEST

/* Release 0.6.0 had space for 16 checks, and `voting` after them. */
START_TEST(mailraft_health__refuses_the_size_of_another_release)
{
    cluster_make(1, &cluster_machine);
    cluster_start(0);
    struct mailraft_health health = {.size = offsetof(struct mailraft_health, checks[16]) + 8};
    struct mailraft_error error = MAILRAFT_ERROR;
    ck_assert_int_eq(mailraft_health(cluster[0], &health, &error), MAILRAFT_MISUSE);
    ck_assert_ptr_nonnull(strstr(error.text, "recompile"));
    ck_assert_uint_eq(health.check_count, 0);
    cluster_end();
}
END_TEST

/* Seen while it lasts, by a thread that does not wait for the server's. */
START_TEST(mailraft_health__of_one_that_has_stalled)
{
    _Atomic int done = -1;
    struct mailraft_machine slow = cluster_machine;
    slow.apply = apply_slowly;
    cluster_make(1, &slow);
    cluster_start(0);
    cluster_do(0, "a");
    atomic_store(&held, true);
    ck_assert_int_eq(mailraft_submit(cluster[0], "b", 1, note_done, &done), MAILRAFT_OK);
    struct mailraft_health health;
    do {
        health = health_of(0, MAILRAFT_OK);
    } while (check_of(&health, "thread")->verdict == MAILRAFT_CHECK_OK);
    ck_assert(!health.ready);
    ck_assert_int_eq(check_of(&health, "disk")->verdict, MAILRAFT_CHECK_OK);
    ck_assert_ptr_nonnull(strstr(check_of(&health, "thread")->why, "server thread has been busy"));
    atomic_store(&held, false);
    while (atomic_load(&done) == -1)
        continue;
    while (!health.ready)
        health = health_of(0, MAILRAFT_OK);
    cluster_end();
}
END_TEST

/* ---- mailraft_barrier ---- */

static void barrier(u32 place)
{
    struct mailraft_error error = MAILRAFT_ERROR;
    u64 deadline_ns = clock_monotonic_ns() + CLUSTER_PATIENCE_NS;
    enum mailraft_result result;
    do {
        result = mailraft_barrier(cluster[place], &error);
    } while ((result == MAILRAFT_NO_LEADER || result == MAILRAFT_BUSY) &&
             clock_monotonic_ns() < deadline_ns);
    ck_assert_msg(result == MAILRAFT_OK, "%s: %s", mailraft_result_word(result), error.text);
}

START_TEST(mailraft_barrier__this_machine_has_seen_what_others_have_done)
{
    cluster_begin(3);
    for (u32 round = 0; round < 30; round++) {
        cluster_do(round % 3, "x");
        barrier((round + 1) % 3);
        ck_assert_uint_eq(cluster_told[(round + 1) % 3]->size, round + 1);
    }
    cluster_end();
}
END_TEST

static void note_installed(void *context, const struct mailraft_event *event)
{
    (void)event;
    atomic_fetch_add((_Atomic u32 *)context, 1);
}

START_TEST(mailraft_barrier__by_way_of_a_snapshot)
{
    enum { LARGE = 100 * 1000, COUNT = 40 };
    static char large[LARGE + 1];
    struct mailraft_listener *listener;
    _Atomic u32 installed = 0;
    memset(large, 'b', LARGE);
    cluster_begin(3);
    ck_assert_int_eq(mailraft_listen(cluster[2], 1U << MAILRAFT_EVENT_SNAPSHOT_INSTALLED,
                                     note_installed, &installed, &listener),
                     MAILRAFT_OK);
    cluster_do(0, "a");
    barrier(2);
    ck_assert_int_eq(mailraft_stop(cluster[2], NULL), MAILRAFT_OK);
    for (u32 i = 0; i < COUNT; i++)
        cluster_do(0, large);
    for (u32 i = 0; i < 2; i++) {
        barrier(i);
        ck_assert_int_eq(mailraft_snapshot(cluster[i], NULL), MAILRAFT_OK);
    }
    for (u32 i = 0; i < 2; i++) { /* what the snapshot stands for is in no memory any more */
        ck_assert_int_eq(mailraft_stop(cluster[i], NULL), MAILRAFT_OK);
        cluster_start(i);
    }
    cluster_start(2);
    barrier(2);
    ck_assert_uint_eq(cluster_told[2]->size, 1 + COUNT);
    ck_assert_int_eq(cluster_told[2]->text[0], 'a');
    u64 deadline_ns = clock_monotonic_ns() + CLUSTER_PATIENCE_NS;
    while (atomic_load(&installed) == 0) /* it came in no other way, and is told soon */
        ck_assert_uint_lt(clock_monotonic_ns(), deadline_ns);
    cluster_end();
}
END_TEST

UNIT_MAIN("library_status")
