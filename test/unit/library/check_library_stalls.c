/* check_library_stalls.c - long commands, stuck leaders and the timeouts of calls. */
#include "test/unit/support/library_unit.h"

static _Atomic bool held;
static _Atomic u32 stuck_place = CLUSTER_MAX;
static _Atomic u32 waiting;

/* While `held`, "long" reports progress on every server, and "stuck" hangs on one. */
static void apply(void *state, const struct mailraft_entry *entry, const void *command, size_t size,
                  struct mailraft_writer *answer)
{
    char kind = *(const char *)command;
    bool waits = kind == 'l' || (kind == 's' && state == cluster_told[stuck_place]);
    told_apply(state, entry, command, size, answer);
    waiting += waits;
    while (waits && held) {
        if (kind == 'l')
            entry->progress->report(entry->progress);
        usleep(2000);
    }
}

/* What a program that runs a job on the leader knows. */
struct job {
    _Atomic u64 state;
    _Atomic u64 leader;
    _Atomic u64 term;     /* of the latest event that made it the leader */
    _Atomic u32 starts;   /* how many did */
    _Atomic bool is_torn; /* an event did not begin where the one before had ended */
};

static struct job jobs[CLUSTER_MAX];

static void hear(void *context, const struct mailraft_event *event)
{
    struct job *job = context;
    _Atomic u64 *known = event->kind == MAILRAFT_EVENT_STATE ? &job->state : &job->leader;
    if (event->before != *known || event->now == event->before)
        job->is_torn = true;
    if (event->kind == MAILRAFT_EVENT_STATE && event->now == MAILRAFT_STATE_LEADER) {
        job->term = event->term;
        job->starts++;
    }
    *known = event->now;
}

static u32 begin(int design, u32 count, const char *settings)
{
    struct mailraft_machine machine = cluster_machine;
    u64 kinds = 1ULL << MAILRAFT_EVENT_STATE | 1ULL << MAILRAFT_EVENT_LEADER;
    machine.apply = apply;
    cluster_first_design = (u32)design;
    cluster_settings = settings;
    cluster_make(count, &machine);
    for (u32 i = 0; i < count; i++)
        ck_assert_int_eq(mailraft_listen(cluster[i], kinds, hear, &jobs[i], NULL), MAILRAFT_OK);
    cluster_start_all();
    u32 leader = 0;
    CLUSTER_AWAIT((leader = cluster_status(0).leader) != 0 &&
                  jobs[leader - 1].state == MAILRAFT_STATE_LEADER);
    return leader - 1;
}

static void ignore(void *context, enum mailraft_result result, const struct mailraft_answer *answer,
                   const struct mailraft_error *error)
{
    (void)context, (void)result, (void)answer, (void)error;
}

static void hold(u32 place, const char *command)
{
    stuck_place = place;
    held = true;
    ck_assert_int_eq(mailraft_submit(cluster[place], command, 1, ignore, NULL), MAILRAFT_OK);
    CLUSTER_AWAIT(waiting > 0);
}

/* Without reports, the leader's repeated heartbeats would end after 4 s. */
START_TEST(progress__a_long_command_keeps_the_leader)
{
    u32 leader = begin(_i, 3, "election-timeout 900ms..1s\n");
    u64 term = cluster_status(leader).term;
    hold(leader, "long");
    ck_assert_int_eq(mailraft_barrier_within(cluster[leader], 6 * NS_PER_S, NULL),
                     MAILRAFT_UNKNOWN);
    ck_assert_uint_eq(jobs[leader].state, MAILRAFT_STATE_LEADER);
    held = false;
    cluster_do((leader + 1) % 3, "a");
    ck_assert_uint_eq(cluster_status((leader + 1) % 3).term, term);
    cluster_end();
}
END_TEST

START_TEST(events__a_stuck_leader_is_reported_as_a_follower)
{
    u32 old = begin(_i, 3, "election-timeout 400ms..600ms\n");
    u32 next = 0;
    hold(old, "stuck");
    CLUSTER_AWAIT(jobs[old].state == MAILRAFT_STATE_FOLLOWER && jobs[old].leader == 0);
    ck_assert_int_eq(cluster_status(old).state, MAILRAFT_STATE_FOLLOWER);
    CLUSTER_AWAIT(jobs[next = (next + 1) % 3].state == MAILRAFT_STATE_LEADER);
    ck_assert_uint_gt(jobs[next].term, jobs[old].term);
    u64 old_term = jobs[old].term;
    u32 starts = jobs[old].starts;
    held = false;
    CLUSTER_AWAIT(jobs[old].leader != 0);
    ck_assert(jobs[old].starts == starts || jobs[old].term > old_term);
    ck_assert(!jobs[old].is_torn);
    cluster_end();
}
END_TEST

START_TEST(events__a_leader_that_outlasts_its_stall_is_reported_again)
{
    (void)begin(_i, 1, "");
    u64 term = jobs[0].term;
    hold(0, "stuck");
    CLUSTER_AWAIT(jobs[0].state == MAILRAFT_STATE_FOLLOWER);
    held = false;
    CLUSTER_AWAIT(jobs[0].state == MAILRAFT_STATE_LEADER && jobs[0].leader == 1);
    ck_assert_uint_eq(jobs[0].term, term);
    ck_assert_int_eq(cluster_status(0).state, MAILRAFT_STATE_LEADER);
    ck_assert(!jobs[0].is_torn);
    cluster_end();
}
END_TEST

START_TEST(within__ends_at_the_timeout_of_the_call)
{
    struct mailraft_error error = MAILRAFT_ERROR;
    struct mailraft_answer answer = MAILRAFT_ANSWER;
    (void)begin(_i, 1, "forward-timeout 600s\n");
    ck_assert_int_eq(mailraft_do_within(cluster[0], 0, "a", 1, NULL, NULL), MAILRAFT_MISUSE);
    hold(0, "long");
    ck_assert_int_eq(mailraft_do_within(cluster[0], NS_PER_MS, "a", 1, &answer, &error),
                     MAILRAFT_UNKNOWN);
    ck_assert_ptr_nonnull(strstr(error.text, "timeout expired"));
    ck_assert_int_eq(mailraft_read_within(cluster[0], NS_PER_MS, "?", 1, &answer, NULL),
                     MAILRAFT_UNKNOWN);
    held = false;
    ck_assert_int_eq(mailraft_read_within(cluster[0], UINT64_MAX, "?", 1, &answer, NULL),
                     MAILRAFT_OK);
    CLUSTER_AWAIT(cluster_reads(0, "la"));
    mailraft_answer_free(&answer);
    cluster_end();
}
END_TEST

START_TEST(within__waits_for_a_leader_beyond_the_setting)
{
    cluster_first_design = (u32)_i;
    cluster_settings = "election-timeout 300ms..400ms\nleader-wait 10ms\n";
    cluster_make(2, &cluster_machine);
    cluster_start(0);
    cluster_start(1);
    ck_assert_int_eq(mailraft_barrier_within(cluster[1], CLUSTER_PATIENCE_NS, NULL), MAILRAFT_OK);
    cluster_end();
}
END_TEST

UNIT_MAIN_TIMES(3, "library_stalls")
