/* leader.c - the leader's loop (§5.3, §5.4, §8: "Leaders" under Figure 2's Rules for Servers).
 *
 * Entered: from a candidate with a quorum of votes, its own saved.
 * Left:    as FOLLOWER when a newer term begins, or when a quorum has not answered for an election
 *          timeout; as STOPPED.
 * Trusted: this server is the only leader of current_term; its log only grows.
 * Lives here: next_index and match_index of the peers, a transfer that goes on, and all clients who
 * wait (lead.h). */
#include "common/clock.h"
#include "server/per_state/per_state.h"
#include "server/replica/commands/commands.h"
#include "server/replica/commands/lead.h"
#include "server/replica/commands/pending.h"
#include "server/replica/elections.h"
#include "server/replica/flush.h"
#include "server/replica/identity.h"
#include "server/replica/replica.h"
#include "server/replica/round.h"
#include "server/rules/replicate.h"
#include "server/rules/term.h"

static enum raft_state leave(struct server *server, struct leader_pending *lead,
                             enum raft_state next, const char *why)
{
    lead_stop(server, lead);
    if (next != RAFT_STOPPED)
        server_enter(server, next, why);
    return next;
}

static u64 wake_ns(const struct server *server, const struct leader_pending *lead)
{
    if (lead->reads_left)
        return 0; /* only a look into the mailbox between two batches */
    return pending_next_ns(&server->raft, lead);
}

/* Speaks, saves, commits and answers. Returns false when the disk has failed. */
static bool end_pile(struct server *server, struct leader_pending *lead, u64 now_ns)
{
    do {
        lead_hand_over(server, lead, now_ns);
        lead_replicate(server, lead, now_ns);
        if (!server_flush(server, lead))
            return false;
    } while (lead_must_hand_over(server, lead, now_ns));
    return true;
}

/* Nobody has answered for long. What the mail has committed, if there was any, is answered, and who
 * waited is told before anybody waits for mail again. */
static enum raft_state step_down(struct server *server, struct leader_pending *lead, u64 now_ns,
                                 bool silence)
{
    if (!silence && !end_pile(server, lead, now_ns))
        return leave(server, lead, RAFT_STOPPED, "the disk failed, or it was removed");
    enum raft_state next = leave(server, lead, RAFT_FOLLOWER, "no contact with a quorum");
    return server_flush(server, NULL) ? next : RAFT_STOPPED;
}

enum raft_state leader_run(struct server *server)
{
    struct raft *raft = &server->raft;
    struct leader_pending lead;
    u64 now_ns = clock_monotonic_ns();
    lead_begin(server, &lead, now_ns);
    for (;;) {
        if (!end_pile(server, &lead, now_ns))
            return leave(server, &lead, RAFT_STOPPED, "the disk failed, or it was removed");
        if (lead.transfer.over) {
            enum raft_state next = leave(server, &lead, RAFT_FOLLOWER, "it has no vote any more");
            return server_flush(server, NULL) ? next : RAFT_STOPPED;
        }

        u64 heard_ns = server_collect(server, wake_ns(server, &lead), &now_ns);
        leadership_note_poll(raft, &lead.leadership, now_ns);
        lead_begin_pile(server, &lead);
        bool silence = mail_pile_is_empty(&server->pile);

        struct mail *mail;
        enum term_verdict term;
        while ((mail = loop_next_mail(server, &lead, now_ns, &term)) != NULL) {
            const struct message *message = &mail->as.message;
            switch (mail->kind) {
            case MAIL_PRE_VOTE:
                (void)elections_answer(server, message,
                                       leadership_has_quorum(raft, &lead.leadership, now_ns));
                continue;
            case MAIL_REQUEST_VOTE: /* the vote of this term went to this server itself */
                term_refuse(raft, message, &server->outbox);
                continue;
            case MAIL_APPEND_ENTRIES:
            case MAIL_INSTALL_SNAPSHOT:
                (void)server_stop_because(server, "a second leader of the same term",
                                          message->from);
                return leave(server, &lead, RAFT_STOPPED, "a second leader of the same term");
            case MAIL_APPEND_ENTRIES_REPLY:
                lead_take_append_reply(server, &lead, message, now_ns);
                continue;
            case MAIL_INSTALL_SNAPSHOT_REPLY:
                replicate_take_install_reply(raft, &lead.leadership, message, now_ns);
                continue;
            case MAIL_FORWARD:
                lead_take_forward(server, &lead, message, now_ns);
                continue;
            case MAIL_ENTRIES_READ:
                lead_take_entries(server, &lead, &mail->as.read, now_ns);
                continue;
            case MAIL_PIECE_READ:
                replicate_take_piece(raft, &lead.leadership, &mail->as.piece, now_ns,
                                     &server->outbox);
                continue;
            case MAIL_COMMANDS: /* [Leaders 2, §5.3] */
                commands_take(server, NULL, &lead, &mail->as.commands, now_ns);
                continue;
            case MAIL_UNRECOGNISED:
                if (identity_handle_unrecognised(server, message))
                    return leave(server, &lead, RAFT_FOLLOWER, "it may not vote");
                continue;
            case MAIL_CONNECTED:
                replicate_peer_connected(raft, &lead.leadership, mail->as.peer);
                continue;
            case MAIL_DISCONNECTED:
                replicate_peer_disconnected(&lead.leadership, mail->as.peer);
                continue;
            case MAIL_STOP:
                return leave(server, &lead, RAFT_STOPPED, "it was told to");
            case MAIL_PRE_VOTE_REPLY: /* a vote more than was needed */
            case MAIL_REQUEST_VOTE_REPLY:
            case MAIL_FORWARD_REPLY: /* nobody waits for it any more */
            case MAIL_TIMEOUT_NOW:   /* it leads already */
            case MAIL_CAMPAIGN:
            case MAIL_ELECTION_TIMEOUT:
            case MAIL_ROOM:     /* the end of this pile answers the reads that wait for it */
            case MAIL_SNAPSHOT: /* housekeeping */
            case MAIL_SYNCED:
            case MAIL_MET:
            case MAIL_JOIN:
                continue;
            }
        }
        if (term == TERM_NEWER) /* [All Servers 2, §5.1] */
            return leave(server, &lead, RAFT_FOLLOWER, "a newer term has begun");

        /* Thesis §6.2. What came in while this server was stalled has been read by now. */
        if (heard_ns >= leadership_quorum_until_ns(raft, &lead.leadership))
            return step_down(server, &lead, now_ns, silence);
    }
}
