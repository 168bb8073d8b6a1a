/* check_read_rounds.c - which peers are sent a read round at once. */
#include "test/unit/support/leader_unit.h"

/* Servers 1 to 3 vote, server 4 is a learner, and a round has begun. */
static u64 begin_round(void)
{
    lead(4, "1", 2);
    log_saved(&raft.log, raft.log.last_index);
    for (server_id id = 2; id <= 4; id++)
        catch_up(id);
    (void)commit_advance(&raft, &leadership);
    raft.configuration.voters = 0x7;
    u64 round = reads_begin(&leadership);
    leadership_begin_round(&raft, &leadership);
    return round;
}

static void confirms(server_id id)
{
    struct message message = sent_to(id, T_BEGIN);
    accepts(&message, T_BEGIN);
}

START_TEST(replicate__a_round_skips_a_learner)
{
    u64 round = begin_round();
    nothing_to(4, T_BEGIN);
    confirms(2);
    ck_assert_uint_eq(reads_confirmed_round(&raft, &leadership), round);
    release();
}
END_TEST

START_TEST(replicate__a_change_in_mid_round_asks_both_configurations)
{
    u64 round = begin_round();
    nothing_to(4, T_BEGIN);
    raft.configuration.joint = 1;
    raft.configuration.voters_old = 0x7;
    raft.configuration.voters = 0x9; /* servers 1 and 4 */
    confirms(2);
    ck_assert_uint_lt(reads_confirmed_round(&raft, &leadership), round);
    confirms(4);
    ck_assert_uint_eq(reads_confirmed_round(&raft, &leadership), round);
    release();
}
END_TEST

UNIT_MAIN("read_rounds")
