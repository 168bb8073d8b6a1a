/* votes.c - see votes.h. */
#include "server/rules/votes.h"

bool votes_answer(struct raft *raft, const struct message *request, bool hears_leader,
                  struct outbox *outbox, struct election_news *news)
{
    struct message reply;
    const char *why;
    bool pre_vote = request->kind == MESSAGE_PRE_VOTE;
    if (pre_vote)
        election_answer_pre_vote(raft, request, hears_leader, &reply, &why);
    else
        election_answer_vote(raft, request, hears_leader, &reply, &why);
    bool granted = reply.as.vote_reply.granted;
    *news = (struct election_news){.kind = NEWS_VOTE_GIVEN,
                                   .pre_vote = pre_vote,
                                   .probe = request->as.vote_request.probe,
                                   .granted = granted,
                                   .peer = request->from,
                                   .term = request->term,
                                   .why = why};
    outbox_put(outbox, &reply);
    return granted && !pre_vote;
}

void votes_begin_campaign(struct raft *raft, struct election *election, enum campaign campaign,
                          u64 now_ns, struct outbox *outbox)
{
    raft->leader = SERVER_NONE;
    raft->leader_heard_ns = 0;
    if (campaign == CAMPAIGN_PRE_VOTE && !raft->paper_only)
        election_begin_pre_vote(raft, election, now_ns);
    else
        election_begin(raft, election, campaign == CAMPAIGN_FORCED && !raft->paper_only);
    const struct configuration *configuration = &raft->configuration;
    for (u32 position = 0; position < configuration->count; position++)
        votes_request_again(raft, election, configuration->members[position].id, outbox);
}

void votes_request_again(struct raft *raft, const struct election *election, server_id peer,
                         struct outbox *outbox)
{
    if (!election_asks(raft, election, peer))
        return;
    struct message request;
    election_request(raft, election, peer, &request);
    outbox_put(outbox, &request);
}

bool votes_count(struct raft *raft, struct election *election, const struct message *reply,
                 struct election_news *news)
{
    member_set before = election_heard(raft, election, reply);
    election_count(raft, election, reply);
    if (election_heard(raft, election, reply) == before)
        return false; /* nobody waits for it any more */
    *news = election_counted(raft, election, reply);
    return true;
}
