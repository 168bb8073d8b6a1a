/* follower.c - the follower's loop (§5.2: "Followers" under Figure 2's Rules for Servers).
 *
 * Entered: at the start, from a candidate that lost or met a leader, from a leader deposed.
 * Left:    as CANDIDATE when the leader is not heard any more, its connection has ended, or an
 *          election was ordered; as FOLLOWER when a newer term begins; as STOPPED.
 * Trusted: raft->leader, once it is set, is the leader of current_term. What was forwarded went to
 *          it.
 * Lives here: the election deadline. The commands under way to the leader are the server's: those
 * to a leader that has handed over outlive its term. */
#include "common/clock.h"
#include "server/per_state/per_state.h"
#include "server/replica/commands/commands.h"
#include "server/replica/commands/follow.h"
#include "server/replica/commands/hold.h"
#include "server/replica/commands/parked.h"
#include "server/replica/elections.h"
#include "server/replica/flush.h"
#include "server/replica/identity.h"
#include "server/replica/replica.h"
#include "server/replica/round.h"
#include "server/replica/snapshots/install.h"
#include "server/rules/term.h"

/* ---- entering and leaving ---- */

static void forward_unsent(void *context, u64 call)
{
    struct server *server = context;
    follow_forward_unsent(server, &server->forwarding, call);
}

/* Returns the election deadline: it is a candidate then, if no leader was heard. */
static u64 begin(struct server *server)
{
    server->outbox.unsent_forward = forward_unsent;
    server->outbox.context = server;
    return elections_follower_timer_ns(server, clock_monotonic_ns());
}

static enum raft_state leave(struct server *server, enum raft_state next, const char *why)
{
    server->outbox.unsent_forward = NULL;
    follow_end(server, &server->forwarding, next, clock_monotonic_ns());
    if (next != RAFT_STOPPED)
        server_enter(server, next, why);
    return next;
}

/* Until when it waits for mail. Not at all while there is some that ended the loop before; and
 * nobody is given up before that is read: it may tell of a leader. */
static u64 wake_time_ns(const struct server *server, u64 deadline_ns)
{
    if (!mail_pile_is_empty(&server->pile))
        return UINT64_MAX;
    u64 parked_ns = parked_until_ns(&server->parked, server->options.leader_wait_ns);
    return u64_min(deadline_ns, u64_min(forwarding_deadline_ns(&server->forwarding), parked_ns));
}

/* ---- mail ---- */

/* Takes what the leader of this term sends. Returns false when it breaks the protocol, which only a
 * bug can cause; `*why` says how. */
static bool take_from_leader(struct server *server, const struct message *request, u64 now_ns,
                             const char **why)
{
    if (request->kind == MESSAGE_INSTALL_SNAPSHOT
            ? server_take_piece(server, request, now_ns, why)
            : follow_take_entries(server, request, now_ns, why))
        return true;
    (void)server_stop_because(server, *why, request->from);
    return false;
}

/* What was under way to the old leader has come to its end: the order is there for the candidate,
 * as if it had come now. */
static void put_order(struct server *server)
{
    struct mail *order = mail_create(MAIL_TIMEOUT_NOW);
    order->opened = true;
    mail_pile_put_back(&server->pile, order);
}

/* The connection to the leader is new, so that what was on its way on the old one may be lost; or
 * the one from the leader has ended, and most likely it is dead. */
static void reconnect(struct server *server, enum mail_kind kind, u64 *deadline_ns, u64 now_ns)
{
    if (kind == MAIL_CONNECTED) {
        follow_forwarding_lost(server, &server->forwarding);
        return;
    }
    election_leader_gone(&server->raft, now_ns);
    forwarding_wait_no_longer(&server->forwarding, now_ns);
    *deadline_ns =
        u64_min(*deadline_ns, election_follower_deadline_ns(&server->raft, &server->rng, now_ns));
}

/* It is to campaign, if it may. Returns RAFT_FOLLOWER when it stays one. */
static enum raft_state take_order(struct server *server, const struct mail *mail, u64 now_ns)
{
    const struct raft *raft = &server->raft;
    if (!raft_may_campaign(raft))
        return RAFT_FOLLOWER;
    if (mail->kind == MAIL_ELECTION_TIMEOUT)
        return leave(server, RAFT_CANDIDATE, "the election timer was fired");
    if (mail->kind == MAIL_CAMPAIGN) {
        server_put_back(server); /* the candidate finds the order on the pile */
        return leave(server, RAFT_CANDIDATE, "an election was ordered");
    }
    /* Thesis §3.10: the leader's order, as far as this server knows. */
    if (raft->leader != SERVER_NONE && mail->as.message.from != raft->leader)
        return RAFT_FOLLOWER;
    if (server->forwarding.first != NULL) {
        forwarding_close(&server->forwarding, raft, now_ns);
        return RAFT_FOLLOWER;
    }
    server_put_back(server);
    return leave(server, RAFT_CANDIDATE, "leadership was handed over");
}

/* Clients' commands go to the leader, what is unsaved to the disk, and messages to the others.
 * Returns false when the disk has failed. */
static bool end_pile(struct server *server, u64 *deadline_ns, u64 now_ns)
{
    follow_forward(server, &server->forwarding, now_ns);
    elections_take_settings(server, deadline_ns, now_ns);
    return server_flush(server, NULL);
}

/* ---- the loop ---- */

enum raft_state follower_run(struct server *server)
{
    struct raft *raft = &server->raft;
    u64 deadline_ns = begin(server);
    for (;;) {
        u64 now_ns;
        u64 wake_ns = wake_time_ns(server, deadline_ns);
        u64 heard_ns = server_collect(server, wake_ns, &now_ns);

        struct mail *mail;
        enum term_verdict term;
        while ((mail = loop_next_mail(server, NULL, now_ns, &term)) != NULL) {
            const struct message *message = &mail->as.message;
            const char *why;
            switch (mail->kind) {
            case MAIL_PRE_VOTE:
            case MAIL_REQUEST_VOTE: /* [Followers 2, §5.2] who got the vote gets time to win, too */
                if (elections_answer(server, message, raft_hears_leader(raft, now_ns)))
                    deadline_ns = election_timeout_ns(raft, &server->rng, now_ns);
                continue;
            case MAIL_APPEND_ENTRIES:
            case MAIL_INSTALL_SNAPSHOT:
                if (!take_from_leader(server, message, now_ns, &why))
                    return leave(server, RAFT_STOPPED, why);
                /* [Followers 2, §5.2] */
                deadline_ns = election_timeout_ns(raft, &server->rng, now_ns);
                continue;
            case MAIL_TIMEOUT_NOW:
            case MAIL_CAMPAIGN:
            case MAIL_ELECTION_TIMEOUT:
                if (take_order(server, mail, now_ns) == RAFT_CANDIDATE)
                    return RAFT_CANDIDATE;
                continue;
            case MAIL_COMMANDS:
                commands_take(server, &server->forwarding, NULL, &mail->as.commands, now_ns);
                continue;
            case MAIL_FORWARD: /* only a leader takes it; nothing was executed */
                term_refuse(raft, message, &server->outbox);
                continue;
            case MAIL_FORWARD_REPLY:
                follow_take_forward_reply(server, &server->forwarding, message);
                continue;
            case MAIL_CONNECTED:
            case MAIL_DISCONNECTED:
                if (mail->as.peer == raft->leader)
                    reconnect(server, mail->kind, &deadline_ns, now_ns);
                continue;
            case MAIL_UNRECOGNISED: /* it does not campaign any more */
                (void)identity_handle_unrecognised(server, message);
                continue;
            case MAIL_STOP:
                return leave(server, RAFT_STOPPED, "it was told to");
            case MAIL_PRE_VOTE_REPLY: /* of a candidacy that is over */
            case MAIL_REQUEST_VOTE_REPLY:
            case MAIL_APPEND_ENTRIES_REPLY: /* of a leadership that is over */
            case MAIL_INSTALL_SNAPSHOT_REPLY:
            case MAIL_ENTRIES_READ:
            case MAIL_PIECE_READ:
            case MAIL_ROOM:
            case MAIL_SNAPSHOT: /* housekeeping */
            case MAIL_SYNCED:
            case MAIL_MET:
            case MAIL_JOIN:
                continue;
            }
        }
        if (term == TERM_NEWER) /* [All Servers 2, §5.1] */
            return leave(server, RAFT_FOLLOWER, "a newer term has begun");

        /* Not what this mail has put among those that wait: a leader is known, and gets it now. */
        if (heard_ns >= wake_ns)
            (void)hold_expire(server, heard_ns);
        if (!end_pile(server, &deadline_ns, now_ns))
            return leave(server, RAFT_STOPPED, "the disk failed, or it was removed");
        if (forwarding_settle(&server->forwarding, heard_ns) && raft_may_campaign(raft)) {
            put_order(server);
            return leave(server, RAFT_CANDIDATE, "leadership was handed over");
        }
        /* [Followers 2, §5.2] All that came before the deadline has been read. */
        if (elections_time_is_up(server, raft_may_campaign(raft), &deadline_ns, heard_ns, now_ns))
            return leave(server, RAFT_CANDIDATE,
                         raft->leader_gone_ns != 0 ? "the leader's connection ended"
                                                   : "no leader was heard");
    }
}
