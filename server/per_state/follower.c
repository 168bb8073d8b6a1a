/* follower.c - "Followers" in Figure 2 (§5.2).
 *
 * A follower only responds. If it hears from no leader and grants no vote for an election timeout,
 * it becomes a candidate. Its only data is the election deadline. A newer term ends the loop but
 * must not restart the timer, so the next loop receives the deadline as `kept_ns`. */
#include "server/per_state/per_state.h"
#include "server/replica/commands/follow.h"
#include "server/replica/persist.h"
#include "server/replica/snapshots/install.h"

struct next_state follower_run(struct server *server, u64 kept_ns)
{
    struct raft *raft = &server->raft;
    u64 deadline_ns = elections_follower_timer_ns(server, kept_ns, clock_monotonic_ns());
    const struct role role = {RAFT_FOLLOWER, .deadline_ns = &deadline_ns};
    for (;;) {
        struct round round = round_collect(server, &role);
        u64 now_ns = round.now_ns;

        /* [Followers 1, §5.2] Respond to RPCs from candidates and leaders. */
        for (struct mail *mail; (mail = round_next_mail(server, &role, now_ns)) != NULL;) {
            const struct message *message = &mail->as.message;
            struct message reply;
            struct next_state next;
            const char *why;
            switch (input_of(raft, &role, mail, now_ns)) {
            case INPUT_NEWER_TERM: /* [All Servers 2, §5.1] */
                adopt_term(raft, message->term);
                server_put_back(server); /* the follower of the new term handles it */
                return keep_timer(&role, to_follower("a newer term has begun"));
            case INPUT_STALE_TERM: /* [AppendEntries 1, §5.1] [RequestVote 1, §5.1] */
                term_refuse(raft, message, &server->outbox);
                break;
            case INPUT_APPEND_ENTRIES: /* [AppendEntries 2-5, §5.3] */
                if (!append_entries(raft, message, server_room(server), now_ns, &reply, &why))
                    return protocol_violation(server, message->from, why);
                outbox_put(&server->outbox, &reply);
                deadline_ns = election_timeout_ns(raft, &server->rng, now_ns);
                break;
            case INPUT_INSTALL_SNAPSHOT: /* §7 */
                if (!server_take_piece(server, message, now_ns, &why))
                    return protocol_violation(server, message->from, why);
                deadline_ns = election_timeout_ns(raft, &server->rng, now_ns);
                break;
            case INPUT_REQUEST_VOTE: /* [RequestVote 2, §5.2, §5.4] */
                if (elections_answer(server, message, raft_hears_leader(raft, now_ns)))
                    deadline_ns = election_timeout_ns(raft, &server->rng, now_ns);
                break;
            case INPUT_COMMANDS: /* they are forwarded to the leader (§8) */
                follow_take_commands(server, &mail->as.commands);
                break;
            case INPUT_APPEND_REPLY: /* late replies to an earlier state */
            case INPUT_VOTE_REPLY:
                break;
            case INPUT_EXTENSION:
                next = extensions_handle(server, &role, mail, now_ns);
                if (is_transition(next))
                    return next;
                break;
            }
        }
        round_end(server, &round, &deadline_ns);
        follow_forward(server, now_ns);

        /* Persist, then reply. [All Servers 1, §5.3] Apply the committed entries. */
        if (!server_flush(server, NULL))
            return DISK_FAILED;
        if (follow_finish_takeover(server, round.heard_ns)) /* thesis §3.10 */
            return LEADERSHIP_RECEIVED;

        /* [Followers 2, §5.2] If the election timeout elapses, convert to candidate. */
        bool may_campaign = raft_may_campaign(raft);
        if (elections_time_is_up(server, may_campaign, &deadline_ns, round.heard_ns, now_ns))
            return to_candidate(CAMPAIGN_PRE_VOTE, timeout_reason(raft));
    }
}
