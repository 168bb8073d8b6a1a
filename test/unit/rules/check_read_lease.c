/* check_read_lease.c - reads that need no round of messages. */
#include "server/rules/requests/read_lease.h"

#include "server/rules/election.h"
#include "server/rules/install.h"
#include "server/rules/transfer.h"
#include "test/unit/support/leader_unit.h"

#define LEASE (100 * T_MS)
#define SAFE  (97 * T_MS) /* of it */

/* Server 1 of three leads, and asks for promises. */
static void lead_with_leases(void)
{
    lead(3, "1", 2);
    raft.lease_ns = LEASE;
}

static void promises(const struct message *request, u64 now_ns)
{
    ck_assert_uint_eq(request->as.append_request.lease_ns, LEASE);
    struct message reply = reply_to(request, APPEND_ACCEPTED);
    reply.as.append_reply.promised = true;
    replicate_reply(&raft, peer(request->to), &reply, now_ns);
}

static bool covered(u64 now_ns)
{
    leadership.round_due = false;
    return read_lease_covers(&raft, &leadership, now_ns);
}

/* ---- the leader ---- */

START_TEST(read_lease__counts_from_before_the_question)
{
    lead_with_leases();
    struct message message = sent_to(2, T_BEGIN);
    ck_assert(!covered(T_BEGIN));
    promises(&message, T_BEGIN + 30 * T_MS);
    ck_assert(covered(T_BEGIN + 30 * T_MS));
    ck_assert(!leadership.round_due);
    ck_assert(covered(T_BEGIN + SAFE - 1));
    ck_assert(leadership.round_due); /* the next one should be there in time */
    ck_assert(!covered(T_BEGIN + SAFE));
    ck_assert_str_eq(read_lease_state(&raft, &leadership, T_BEGIN + SAFE - 1), "held");
    ck_assert_str_eq(read_lease_state(&raft, &leadership, T_BEGIN + SAFE), "expired");
    release();
}
END_TEST

/* An answer names the round: it may belong to the first message that had it. */
START_TEST(read_lease__counts_from_the_first_message_of_a_round)
{
    lead_with_leases();
    (void)sent_to(2, T_BEGIN);
    struct message again = sent_to(2, T_BEGIN + 50 * T_MS);
    promises(&again, T_BEGIN + 60 * T_MS);
    ck_assert(!covered(T_BEGIN + SAFE));
    (void)reads_begin(&leadership);
    leadership.peers[0].round_acked = 0;
    leadership_begin_round(&raft, &leadership);
    struct message next = sent_to(2, T_BEGIN + 110 * T_MS);
    promises(&again, T_BEGIN + 111 * T_MS); /* late: says nothing of this round */
    ck_assert(!covered(T_BEGIN + 111 * T_MS));
    promises(&next, T_BEGIN + 112 * T_MS);
    ck_assert(covered(T_BEGIN + 110 * T_MS + SAFE - 1));
    release();
}
END_TEST

/* One server of five has promised, and that is no quorum; nor is who answers without a promise. */
START_TEST(read_lease__needs_a_quorum)
{
    lead(5, "1", 2);
    raft.lease_ns = LEASE;
    struct message message = sent_to(2, T_BEGIN);
    promises(&message, T_BEGIN);
    message = sent_to(3, T_BEGIN);
    accepts(&message, T_BEGIN);
    ck_assert(!covered(T_BEGIN));
    message = sent_to(4, T_BEGIN);
    promises(&message, T_BEGIN);
    ck_assert(covered(T_BEGIN));
    release();
}
END_TEST

START_TEST(read_lease__ends_when_leadership_is_handed_over)
{
    lead_with_leases();
    struct transfer transfer = {0};
    struct message message = sent_to(2, T_BEGIN);
    accepts(&message, T_BEGIN);
    promises(&message, T_BEGIN);
    ck_assert(covered(T_BEGIN));
    log_saved(&raft.log, raft.log.last_index);
    ck_assert(commit_advance(&raft, &leadership));
    raft.last_applied = raft.commit_index;
    server_id who;
    enum transfer_result result;
    ck_assert_int_eq(transfer_begin(&raft, &leadership, &transfer, 2, T_BEGIN, &who),
                     TRANSFER_BEGUN);
    ck_assert_int_eq(
        transfer_go_on(&raft, &leadership, &transfer, T_BEGIN, &message, &result, &who),
        TRANSFER_SEND);
    ck_assert(!covered(T_BEGIN));
    ck_assert_str_eq(read_lease_state(&raft, &leadership, T_BEGIN), "ended-by-transfer");
    ck_assert_uint_eq(read_lease_renewal_ns(&raft, &leadership), UINT64_MAX);
    /* For good: the order may still be on its way when the transfer is given up. */
    message = sent_to(3, T_BEGIN + 60 * T_MS);
    ck_assert_uint_eq(message.as.append_request.lease_ns, 0);
    release();
}
END_TEST

/* ---- the follower ---- */

/* Server 1 of three follows server 2, and has promised. */
static void follow(void)
{
    raft_of(&raft, 3, 1, "1");
    raft_hear_leader(&raft, 2, T_BEGIN);
    struct append_request request = {.lease_ns = LEASE};
    struct append_reply reply = {0};
    read_lease_promise(&raft, &request, T_BEGIN, &reply);
    ck_assert(reply.promised);
    /* What else it knows of a leader does not hold it back. */
    election_leader_gone(&raft, T_BEGIN);
}

START_TEST(read_lease__who_has_promised_votes_for_nobody_else)
{
    follow();
    struct message request = vote_of(3, raft.current_term + 1, log_last(&raft.log));
    ck_assert_int_eq(check_term(&raft, &request, raft_hears_leader(&raft, T_BEGIN + LEASE - 1)),
                     TERM_IGNORE);
    ck_assert_int_eq(check_term(&raft, &request, raft_hears_leader(&raft, T_BEGIN + LEASE)),
                     TERM_NEWER);
    /* Another message has brought the term. */
    adopt_term(&raft, request.term);
    struct message reply;
    const char *why;
    bool hears = raft_hears_leader(&raft, T_BEGIN + LEASE - 1);
    election_answer_vote(&raft, &request, hears, &reply, &why);
    ck_assert(!reply.as.vote_reply.granted);
    /* Its leader wishes it. */
    request.as.vote_request.transfer = true;
    election_answer_vote(&raft, &request, hears, &reply, &why);
    ck_assert(reply.as.vote_reply.granted);
    release();
}
END_TEST

static bool would_win(u64 begun_ns)
{
    struct election election = {0};
    election_begin_pre_vote(&raft, &election, begun_ns);
    struct message request, yes;
    election_request(&raft, &election, 3, &request);
    yes = (struct message){.kind = MESSAGE_PRE_VOTE_REPLY, .from = 3, .call = request.call};
    yes.as.vote_reply.granted = true;
    election_count(&raft, &election, &yes);
    return election_would_win(&raft, &election);
}

START_TEST(read_lease__who_has_promised_does_not_vote_for_itself)
{
    follow();
    ck_assert(!would_win(T_BEGIN + LEASE - 1));
    ck_assert(would_win(T_BEGIN + LEASE));
    struct rng rng;
    rng_init(&rng, 1);
    ck_assert_uint_ge(election_follower_deadline_ns(&raft, &rng, T_BEGIN), T_BEGIN + LEASE);
    release();
}
END_TEST

START_TEST(read_lease__no_promise_is_longer_than_a_start_remembers)
{
    raft_of(&raft, 3, 1, "1");
    struct append_request request = {.lease_ns = READ_LEASE_NS_MAX + 1};
    struct append_reply reply = {0};
    read_lease_promise(&raft, &request, T_BEGIN, &reply);
    ck_assert(!reply.promised);
    ck_assert(!raft_is_bound(&raft, T_BEGIN));
    release();
}
END_TEST

START_TEST(read_lease__lowered_during_a_round)
{
    lead_with_leases();
    (void)sent_to(2, T_BEGIN); /* lost */
    raft.lease_ns = 10 * T_MS;
    struct message request = sent_to(2, T_BEGIN + 50 * T_MS);
    struct message reply = reply_to(&request, APPEND_ACCEPTED);
    reply.as.append_reply.promised = true;
    replicate_reply(&raft, peer(2), &reply, T_BEGIN + 51 * T_MS);
    ck_assert(covered(T_BEGIN + 52 * T_MS));
    ck_assert(!covered(T_BEGIN + 60 * T_MS));
    release();
}
END_TEST

/* Older releases echo the round of a request that they refuse for its term. */
START_TEST(reads__a_refusal_of_an_earlier_term_confirms_nothing)
{
    lead(3, "1", 2);
    struct message append = {.as.append_reply = {.result = APPEND_REFUSED_TERM, .round = 30}};
    struct message install = {.as.install_reply = {.result = INSTALL_REFUSED_TERM, .round = 30}};
    replicate_reply(&raft, peer(2), &append, T_BEGIN + T_MS);
    install_reply(&raft, peer(3), &install, T_BEGIN + T_MS);
    ck_assert_uint_eq(reads_confirmed_round(&raft, &leadership), 0);
    ck_assert(!progress_has_replied(&leadership, peer(2)));
    ck_assert(!progress_has_replied(&leadership, peer(3)));
    release();
}
END_TEST

UNIT_MAIN("read_lease")
