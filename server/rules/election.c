/* election.c - see election.h. */
#include "server/rules/election.h"

#include <inttypes.h>
#include <stdio.h>

#include "server/rules/identity/trust.h"

const struct vote_reason_row vote_reasons[VOTE_REASONS_END] = {
#define X(name, words, rule) [name] = {words, rule},
    VOTE_REASONS(X)
#undef X
};

/* [RequestVote 2, §5.4.1] The log with the later last term is more up to date; of two with the same
 * last term, the longer one. */
static bool is_up_to_date(const struct raft *raft, struct entry_id candidate)
{
    RULE("[RequestVote 2, §5.4.1]");
    return entry_id_is_up_to_date(candidate, raft_last_acked(raft));
}

/* A server that has forgotten its votes has none to give. One that has forgotten entries must not
 * lead, however good its log looks, since its own vote would be part of the quorum (trust.h). */
static bool may_vote_for(const struct raft *raft, const struct message *request, const char **why)
{
    if (raft->trust.own.non_voter) {
        *why = vote_reasons[VOTE_IS_VOID].words;
        return false;
    }
    if (!trust_accepts_candidate(raft, request)) {
        *why = vote_reasons[VOTE_STRANGER].words;
        return false;
    }
    return true;
}

void election_answer_pre_vote(struct raft *raft, const struct message *request, bool hears_leader,
                              struct message *reply, const char **why)
{
    raft_message(raft, MESSAGE_PRE_VOTE_REPLY, request->from, request, reply);
    if (!may_vote_for(raft, request, why))
        return;
    /* The refusal carries our term, which the sender then adopts (check_term). */
    if (request->term <= raft->current_term)
        *why = vote_reasons[VOTE_OLD_TERM].words;
    else if (hears_leader)
        *why = vote_reasons[VOTE_HEARS_LEADER].words;
    else if (!is_up_to_date(raft, request->as.vote_request.last))
        *why = vote_reasons[VOTE_LOG_BEHIND].words;
    else {
        *why = vote_reasons[VOTE_WOULD_GET].words;
        reply->as.vote_reply.granted = true;
    }
}

void election_answer_vote(struct raft *raft, const struct message *request, bool hears_leader,
                          struct message *reply, const char **why)
{
    ASSERT(request->term == raft->current_term);
    raft_message(raft, MESSAGE_REQUEST_VOTE_REPLY, request->from, request, reply);
    if (!may_vote_for(raft, request, why))
        return;
    /* The term may have come by another message than this one, which check_term let pass. */
    if (hears_leader && !request->as.vote_request.transfer) {
        *why = vote_reasons[VOTE_HEARS_LEADER].words;
        return;
    }
    RULE("[RequestVote 2, §5.2]");
    /* One vote a term, first come first served; a repeated request gets the
     * same answer. */
    if (raft->voted_for != SERVER_NONE && raft->voted_for != request->from)
        *why = vote_reasons[VOTE_GIVEN_AWAY].words;
    /* Without this a server that lacks committed entries could win. */
    else if (!is_up_to_date(raft, request->as.vote_request.last))
        *why = vote_reasons[VOTE_LOG_BEHIND].words;
    else {
        *why = vote_reasons[VOTE_GETS].words;
        reply->as.vote_reply.granted = true;
        if (raft->voted_for == SERVER_NONE) {
            raft->voted_for = request->from;
            raft->metadata_unsaved = true;
        }
    }
}

/* A voter counts only while the newest configuration contains it. So does the candidate itself. */
static member_set positions_of(const struct raft *raft, const struct voters *voters)
{
    member_set positions = 0;
    for (u32 i = 0; i < voters->count; i++) {
        int position = configuration_position(&raft->configuration, voters->ids[i]);
        positions |= position >= 0 ? (member_set)1 << position : 0;
    }
    return positions;
}

/* Adds a member once. Former members are dropped, so there is always space. */
static void add_voter(const struct raft *raft, struct voters *voters, server_id member)
{
    u32 kept = 0;
    for (u32 i = 0; i < voters->count; i++) {
        server_id id = voters->ids[i];
        if (id != member && configuration_position(&raft->configuration, id) >= 0)
            voters->ids[kept++] = id;
    }
    voters->ids[kept] = member;
    voters->count = kept + 1;
}

/* Too old to count is what a voter has said so many longest timeouts ago. */
enum { PRE_VOTES_TIMEOUTS = 2 };

void election_begin_pre_vote(struct raft *raft, struct election *election, u64 now_ns)
{
    /* A server that never had a peer has promised nothing, whatever it assumes after a start. The
     * last voter of a cluster that shrank is bound: the removed leader may still hold a lease. */
    bool always_alone = raft->configuration.count == 1 && raft->configuration.ended.change == 0;
    election->first_call = raft->next_call;
    election->pre_vote = true;
    election->transfer = false;
    election->is_bound = raft_is_bound(raft, now_ns) && !always_alone;
    election->refused.count = 0;
    if (election->pre_votes_ns != 0 &&
        now_ns < election->pre_votes_ns + PRE_VOTES_TIMEOUTS * raft->election_timeout_ns_max)
        return;
    election->pre_votes = (struct voters){1, {raft->self}};
    election->pre_votes_call = raft->next_call;
    election->pre_votes_ns = now_ns;
}

/* [Candidates 1, §5.2] The messages that follow are the caller's to send. */
void election_begin(struct raft *raft, struct election *election, bool transfer)
{
    RULE("[Candidates 1, §5.2]");
    adopt_term(raft, raft->current_term + 1);
    raft->voted_for = raft->self;
    raft->campaigns++;
    raft->elections++;
    *election = (struct election){.first_call = raft->next_call,
                                  .transfer = transfer,
                                  .term = raft->current_term,
                                  .votes = {1, {raft->self}},
                                  .votes_call = raft->next_call};
}

void election_request(struct raft *raft, const struct election *election, server_id to,
                      struct message *request)
{
    enum message_kind kind = election->pre_vote ? MESSAGE_PRE_VOTE : MESSAGE_REQUEST_VOTE;
    raft_message(raft, kind, to, NULL, request);
    if (election->pre_vote)
        request->term = raft->current_term + 1;
    request->as.vote_request.last = log_last(&raft->log);
    request->as.vote_request.transfer = election->transfer;
    request->as.vote_request.recorded = trust_is_recorded(raft);
}

/* Who has said yes to what it asks now. */
static member_set granted(const struct raft *raft, const struct election *election)
{
    return positions_of(raft, election->pre_vote ? &election->pre_votes : &election->votes);
}

bool election_asks(const struct raft *raft, const struct election *election, server_id id)
{
    const struct configuration *configuration = &raft->configuration;
    int position = configuration_position(configuration, id);
    member_set answered = granted(raft, election) | positions_of(raft, &election->refused);
    /* A request to an unverified peer makes both repeat their questions (rollback.h). */
    return position >= 0 && id != raft->self && configuration_is_voter(configuration, id) &&
           trust_mismatch(raft, id) == DISTRUST_NONE && (answered >> position & 1) == 0;
}

/* [Candidates 2, §5.2] The votes of which a majority makes a leader. */
void election_count(struct raft *raft, struct election *election, const struct message *reply)
{
    int position = configuration_position(&raft->configuration, reply->from);
    bool pre_vote = reply->kind == MESSAGE_PRE_VOTE_REPLY;
    if (position < 0 || (!pre_vote && reply->kind != MESSAGE_REQUEST_VOTE_REPLY))
        return;
    /* A stale copy can campaign in the same term as its later run, whose calls may be higher. A
     * vote for that run was granted to another log. */
    if (reply->call >= raft->next_call)
        return;
    if (!reply->as.vote_reply.granted) {
        /* What was refused before may be granted now: an earlier try's refusal says nothing. */
        if (pre_vote == election->pre_vote && reply->call >= election->first_call)
            add_voter(raft, &election->refused, reply->from);
    } else if (!trust_counts(raft, reply->from)) {
        return; /* or it would count once the original directory has returned */
    } else if (pre_vote) {
        if (election->pre_votes_ns != 0 && reply->call >= election->pre_votes_call)
            add_voter(raft, &election->pre_votes, reply->from);
    } else if (election->term == raft->current_term && reply->call >= election->votes_call) {
        add_voter(raft, &election->votes, reply->from);
    }
}

bool election_is_won(const struct raft *raft, const struct election *election)
{
    if (election->term != raft->current_term || raft->voted_for != raft->self ||
        !trust_quorum(raft, positions_of(raft, &election->votes)))
        return false;
    RULE("[Candidates 2, §5.2]");
    return true;
}

bool election_would_win(const struct raft *raft, const struct election *election)
{
    return election->pre_vote && !election->is_bound &&
           trust_quorum(raft, positions_of(raft, &election->pre_votes));
}

bool election_is_lost(const struct raft *raft, const struct election *election)
{
    member_set may_still =
        (member_set) ~(positions_of(raft, &election->refused) & ~granted(raft, election));
    return !raft->paper_only && !trust_quorum(raft, may_still);
}

/* ---- for people ---- */

static member_set votes_of_kind(const struct raft *raft, const struct election *election,
                                const struct message *reply)
{
    bool pre_vote = reply->kind == MESSAGE_PRE_VOTE_REPLY;
    return positions_of(raft, pre_vote ? &election->pre_votes : &election->votes);
}

member_set election_heard(const struct raft *raft, const struct election *election,
                          const struct message *reply)
{
    return votes_of_kind(raft, election, reply) | positions_of(raft, &election->refused);
}

struct election_news election_counted(const struct raft *raft, const struct election *election,
                                      const struct message *reply)
{
    struct election_news news = {.kind = NEWS_VOTE_COUNTED,
                                 .pre_vote = reply->kind == MESSAGE_PRE_VOTE_REPLY,
                                 .granted = reply->as.vote_reply.granted,
                                 .peer = reply->from,
                                 .term = raft->current_term + election->pre_vote};
    const struct configuration *configuration = &raft->configuration;
    for (u32 position = 0; position < configuration->count; position++) {
        if (!configuration_is_voter(configuration, configuration->members[position].id))
            continue;
        news.voters++;
        news.votes += (votes_of_kind(raft, election, reply) >> position & 1) != 0;
    }
    return news;
}

void election_tell(const struct election_news *news, char *text, size_t size)
{
    const char *what = news->pre_vote ? "pre-vote" : "vote";
    const char *answer = news->granted ? "yes" : "no";
    switch (news->kind) {
    case NEWS_VOTE_GIVEN:
        (void)snprintf(text, size, "%s for server %" PRIu32 " in term %" PRIu64 ": %s, %s", what,
                       news->peer, news->term, answer, news->why);
        return;
    case NEWS_VOTE_COUNTED:
        (void)snprintf(text, size,
                       "%s of server %" PRIu32 " in term %" PRIu64 ": %s; this server has %" PRIu32
                       " of %" PRIu32,
                       what, news->peer, news->term, answer, news->votes, news->voters);
        return;
    case NEWS_TIMEOUT:
        (void)snprintf(text, size, "the election timeout drawn is %" PRIu64 ".%" PRIu64 " ms",
                       news->timeout_ns / NS_PER_MS,
                       news->timeout_ns % NS_PER_MS / (NS_PER_MS / 10));
        return;
    }
}
