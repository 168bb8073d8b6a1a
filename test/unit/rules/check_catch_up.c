/* check_catch_up.c - rounds, and when a server is ready for a vote (thesis §4.2.1). */
#include "server/rules/identity/trust.h"
#include "server/rules/membership/catch_up.h"
#include "test/unit/support/leader_unit.h"

/* Server 3 catches up: it holds everything through `match_index` at this time. */
static void comes_to(u64 match_index, u64 now_ns)
{
    struct progress *progress = peer(3);
    progress->match_index = match_index;
    progress->contact_ns = now_ns;
    progress->mode = PROGRESS_PIPELINE;
    catch_up_look(&raft, progress, now_ns);
}

START_TEST(catch_up_look__a_round_ends_where_the_log_did_when_it_began)
{
    lead(3, "1 1 1 1", 2);
    const struct catch_up *catch_up = &peer(3)->catch_up;
    comes_to(0, T_BEGIN);
    append_commands(2);
    comes_to(4, T_BEGIN + 10 * T_MS);
    ck_assert_uint_eq(catch_up->rounds, 0);
    comes_to(5, T_BEGIN + 500 * T_MS);
    ck_assert_uint_eq(catch_up->rounds, 1);
    ck_assert_uint_eq(catch_up->took_ns, 500 * T_MS);
    ck_assert_uint_eq(catch_up->target, 7);
    release();
}
END_TEST

/* [Changes 2, thesis §4.2.1] */
START_TEST(catch_up_is_ready__when_a_round_takes_less_than_an_election_timeout)
{
    lead(3, "1 1 1 1", 2);
    u64 now_ns = T_BEGIN + 500 * T_MS;
    comes_to(0, T_BEGIN);
    ck_assert(!catch_up_is_ready(&raft, peer(3), T_BEGIN));
    append_commands(2);
    comes_to(5, now_ns); /* it took half a second */
    ck_assert(!catch_up_is_ready(&raft, peer(3), now_ns));
    now_ns += 149 * T_MS;
    comes_to(7, now_ns);
    ck_assert(catch_up_is_ready(&raft, peer(3), now_ns));
    /* The next one takes long already. */
    append_commands(1);
    comes_to(7, now_ns + 10 * T_MS);
    append_commands(1);
    peer(3)->contact_ns = now_ns + 170 * T_MS;
    ck_assert(!catch_up_is_ready(&raft, peer(3), now_ns + 170 * T_MS));
    release();
}
END_TEST

START_TEST(catch_up_is_ready__only_who_is_there_and_whole)
{
    lead(3, "1", 2);
    comes_to(2, T_BEGIN);
    struct progress *progress = peer(3);
    const struct progress well = *progress;
    ck_assert(catch_up_is_ready(&raft, progress, T_BEGIN));
#define NOT_WITH(field, value)                               \
    progress->field = value;                                 \
    ck_assert(!catch_up_is_ready(&raft, progress, T_BEGIN)); \
    *progress = well
    NOT_WITH(gone, true);
    NOT_WITH(lost_acked, true);
    NOT_WITH(repairing, true);
    NOT_WITH(no_space, true);
    NOT_WITH(full, true);
    NOT_WITH(mode, PROGRESS_SNAPSHOT);
    NOT_WITH(contact_ns, T_BEGIN - 150 * T_MS);
    struct identity shown = {.directory_id = 103, .start_count = 2, .starts = {1, 2}};
    (void)trust_meet(&raft, 3, &shown);
    ck_assert(catch_up_is_ready(&raft, progress, T_BEGIN));
    shown.start_count = 1; /* an older copy of its directory */
    (void)trust_meet(&raft, 3, &shown);
    ck_assert(!catch_up_is_ready(&raft, progress, T_BEGIN));
    release();
}
END_TEST

START_TEST(catch_up_is_hopeless__not_after_one_slow_round)
{
    lead(3, "1", 2);
    u64 now_ns = T_BEGIN;
    for (u32 round = 0; round < 20; round++)
        comes_to(raft.log.last_index, now_ns += T_MS);
    comes_to(raft.log.last_index, now_ns + 400 * T_MS);
    ck_assert(!catch_up_is_hopeless(peer(3)));
    release();
}
END_TEST

START_TEST(catch_up_is_hopeless__when_rounds_get_no_shorter)
{
    lead(3, "1", 2);
    u64 now_ns = T_BEGIN;
    comes_to(0, now_ns);
    for (u32 round = 0; round < 10; round++) {
        u64 end = raft.log.last_index;
        ck_assert(!catch_up_is_hopeless(peer(3)));
        append_commands(5);
        comes_to(end, now_ns += (400 - round) * T_MS); /* it comes nearer, slowly */
    }
    ck_assert(!catch_up_is_hopeless(peer(3)));
    comes_to(raft.log.last_index, now_ns + 400 * T_MS);
    ck_assert(catch_up_is_hopeless(peer(3)));
    release();
}
END_TEST

UNIT_MAIN("catch_up")
