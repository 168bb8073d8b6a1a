/* check_read_quorum.c - reads that are confirmed with less than a full round. */
#include "server/rules/requests/read_quorum.h"

#include "server/rules/identity/trust.h"
#include "test/unit/support/leader_unit.h"

static struct message request;

/* Server 1 leads and has committed its log. Server 2 asks for a read index. */
static void begin(u32 servers)
{
    lead(servers, "1", 2);
    raft.configuration.feature = FEATURE_VOLUME;
    for (server_id id = 2; id <= servers; id++)
        catch_up(id);
    ck_assert(commit_advance(&raft, &leadership));
    (void)trust_meet(&raft, 2,
                     &(struct identity){.directory_id = 7, .start_count = 1, .starts = {9}});
    request = (struct message){.from = 2, .term = 2, .as.forward_request.start = 1};
}

START_TEST(confirms__only_if_the_two_are_a_quorum_of_each_voter_set)
{
    static const struct {
        member_set voters, voters_old;
        bool confirms;
    } cases[] = {{0x07, 0, true},  {0x0f, 0, false},   {0x1f, 0, false},    {0x0d, 0, false},
                 {0x0e, 0, false}, {0x07, 0x0b, true}, {0x07, 0x0d, false}, {0x0d, 0x07, false}};
    begin(5);
    for (u32 i = 0; i < ARRAY_LENGTH(cases); i++) {
        raft.configuration.voters = cases[i].voters;
        raft.configuration.voters_old = cases[i].voters_old;
        ck_assert_int_eq(read_quorum_confirms(&raft, peer(2), &request), cases[i].confirms);
    }
    release();
}
END_TEST

START_TEST(confirms__only_for_a_verified_follower_of_this_term)
{
    enum { NONE, TERM, START, LEVEL, AHEAD, RECONNECTED, DISTRUSTED, END };
    for (u32 flaw = NONE; flaw < END; flaw++) {
        begin(3);
        request.term -= flaw == TERM;
        request.as.forward_request.start += flaw == START;
        peer(2)->ahead.index = flaw == AHEAD;
        if (flaw == LEVEL)
            raft.configuration.feature = FEATURE_REFUSALS;
        if (flaw == RECONNECTED)
            replicate_connected(&raft, peer(2));
        if (flaw == DISTRUSTED)
            (void)trust_lost(&raft, 2, DISTRUST_TOLD);
        ck_assert_int_eq(read_quorum_confirms(&raft, peer(2), &request), flaw == NONE);
        release();
    }
}
END_TEST

UNIT_MAIN("read_quorum")
