/* housekeeping.c - see housekeeping.h. */
#include "server/replica/housekeeping.h"

#include "server/replica/commands/follow.h"
#include "server/replica/founding.h"
#include "server/replica/identity.h"
#include "server/replica/persist.h"
#include "server/replica/snapshots/install.h"
#include "server/rules/peer_identity.h"
#include "server/rules/term.h"

/* Returns whether that was all that the mail means. */
static bool is_alike(struct server *server, struct leader_pending *lead, const struct mail *mail,
                     u64 now_ns)
{
    switch (mail->kind) {
    case MAIL_SNAPSHOT:
        server_take_snapshot_news(server, &mail->as.snapshot);
        return true;
    case MAIL_SYNCED:
        return server_take_synced(server, false); /* after a failure, the flush stops the server */
    case MAIL_MET:
        identity_handle_hello(server, lead, &mail->as.met, now_ns);
        return true;
    case MAIL_JOIN:
        founding_meet(server, &mail->as.joining, now_ns);
        return true;
    case MAIL_CONNECTED: /* and what else that means in a state */
        identity_notify_again(&server->raft, mail->as.peer, now_ns, &server->outbox);
        return false;
    case MAIL_PRE_VOTE:
    case MAIL_PRE_VOTE_REPLY:
    case MAIL_REQUEST_VOTE:
    case MAIL_REQUEST_VOTE_REPLY:
    case MAIL_APPEND_ENTRIES:
    case MAIL_APPEND_ENTRIES_REPLY:
    case MAIL_FORWARD:
    case MAIL_FORWARD_REPLY:
    case MAIL_TIMEOUT_NOW:
    case MAIL_INSTALL_SNAPSHOT:
    case MAIL_INSTALL_SNAPSHOT_REPLY:
    case MAIL_UNRECOGNISED:
    case MAIL_COMMANDS:
    case MAIL_DISCONNECTED:
    case MAIL_ROOM:
    case MAIL_ENTRIES_READ:
    case MAIL_PIECE_READ:
    case MAIL_CAMPAIGN:
    case MAIL_ELECTION_TIMEOUT:
    case MAIL_STOP:
        return false; /* what it means depends on the state */
    }
    UNREACHABLE();
}

static enum term_verdict look_at_message(struct server *server, struct leader_pending *lead,
                                         const struct message *message, u64 now_ns)
{
    struct raft *raft = &server->raft;
    bool hears_leader = lead != NULL ? leadership_has_quorum(raft, &lead->leadership, now_ns)
                                     : raft_hears_leader(raft, now_ns);
    identity_notify(raft, message->from, now_ns, &server->outbox);
    if (lead != NULL)
        leadership_hear_candidate(raft, &lead->leadership, message);
    enum term_verdict verdict = term_check(raft, message, hears_leader, &server->outbox);
    if (verdict == TERM_NEWER) /* [All Servers 2, §5.1] */
        adopt_term(raft, message->term);
    return verdict;
}

enum term_verdict housekeeping(struct server *server, struct leader_pending *lead,
                               const struct mail *mail, u64 now_ns)
{
    follow_note_mail(server, mail);
    if (mail_is_message(mail))
        return look_at_message(server, lead, &mail->as.message, now_ns);
    return is_alike(server, lead, mail, now_ns) ? TERM_IGNORE : TERM_CURRENT;
}
