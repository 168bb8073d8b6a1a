/* candidate.c - "Candidates" in Figure 2 (§5.2).
 *
 * A candidate asks for votes until it wins, finds a leader or is refused. Each election follows a
 * pre-vote (thesis §9.6), in which it asks whether it would win, without raising its term. */
#include "server/per_state/per_state.h"
#include "server/replica/commands/hold.h"
#include "server/rules/votes.h"

/* The votes outlast a single attempt, because a reply may take longer than an election timeout. */
struct next_state candidate_run(struct server *server, enum campaign campaign)
{
    struct election election = {0};
    struct next_state next = candidate_try(server, &election, campaign);
    while (next.state == RAFT_CANDIDATE) {
        server_enter(server, next.state, next.why);
        next = candidate_try(server, &election, next.campaign);
    }
    return next;
}

struct next_state candidate_try(struct server *server, struct election *election,
                                enum campaign campaign)
{
    /* [Candidates 1, §5.2] Increment currentTerm, vote for self, send RequestVote to all, and reset
     * the election timer. The flush persists the term and the vote before the requests leave. */
    struct raft *raft = &server->raft;
    votes_begin_campaign(raft, election, campaign, clock_monotonic_ns(), &server->outbox);
    if (!server_flush(server, NULL))
        return DISK_FAILED;
    u64 deadline_ns = elections_candidate_timer_ns(server, clock_monotonic_ns());
    const struct role role = {RAFT_CANDIDATE, .deadline_ns = &deadline_ns, .election = election};
    for (;;) {
        /* [Candidates 2, §5.2] If votes are received from a majority, become leader. */
        if (!raft->metadata_unsaved && election_is_won(raft, election))
            return unless_log_is_full(raft, to_leader("a quorum voted for it"));
        if (election_would_win(raft, election))
            return to_candidate(CAMPAIGN_ELECTION, "a quorum would vote for it");
        if (election_is_lost(raft, election))
            return to_follower("a quorum refused");

        struct round round = round_collect(server, &role);
        u64 now_ns = round.now_ns;
        for (struct mail *mail; (mail = round_next_mail(server, &role, now_ns)) != NULL;) {
            const struct message *message = &mail->as.message;
            struct next_state next;
            switch (input_of(raft, &role, mail, now_ns)) {
            case INPUT_NEWER_TERM: /* [All Servers 2, §5.1] */
                adopt_term(raft, message->term);
                server_put_back(server); /* the follower handles it */
                return keep_timer(&role, to_follower("a newer term has begun"));
            case INPUT_STALE_TERM: /* [AppendEntries 1, §5.1] [RequestVote 1, §5.1] */
                term_refuse(raft, message, &server->outbox);
                break;
            case INPUT_VOTE_REPLY:
                elections_count(server, election, message);
                break;
            case INPUT_APPEND_ENTRIES: /* [Candidates 3, §5.2] */
            case INPUT_INSTALL_SNAPSHOT:
                server_put_back(server);
                return to_follower("there is a leader");
            case INPUT_REQUEST_VOTE: /* [RequestVote 2, §5.2, §5.4] */
                (void)elections_answer(server, message, raft_hears_leader(raft, now_ns));
                break;
            case INPUT_COMMANDS: /* they wait for a leader */
                hold_commands(server, &mail->as.commands);
                break;
            case INPUT_APPEND_REPLY: /* a late reply to an earlier state */
                break;
            case INPUT_EXTENSION:
                next = extensions_handle(server, &role, mail, now_ns);
                if (is_transition(next))
                    return next;
                break;
            }
        }
        round_end(server, &round, &deadline_ns);

        /* [Candidates 4, §5.2] If the election timeout elapses, start a new election. */
        if (elections_time_is_up(server, true, &deadline_ns, round.heard_ns, now_ns))
            return to_candidate(CAMPAIGN_PRE_VOTE, "the election timed out");

        /* Persist, then reply. [All Servers 1, §5.3] Apply the committed entries. */
        if (!server_flush(server, NULL))
            return DISK_FAILED;
    }
}
